//! A share coordinator with its log, driven as a broker drives it.

use ottla_core::{
    log::retention_clock::Expiry,
    shard::{Decision, LogRecord, Now, Shard, Ticket},
    share::state::{
        EpochHistory, Record, Reply, Request, ShareKey, ShareStates, StateWrite, StoredState, Totals,
    },
    types::{LeaderEpoch, Mono, Offset, PartitionId, PartitionIndex, Timestamp, Uuid},
};

/// A time at which every delayed record counts as delayed.
pub(crate) const NOTHING_DUE: Timestamp = Timestamp(i64::MIN);

pub(crate) fn key(index: i32) -> ShareKey {
    let partition = PartitionId { topic: Uuid([7; 16]), index: PartitionIndex(index) };
    ShareKey { group: "jobs".into(), partition }
}

type Encoded = (Option<Vec<u8>>, Option<Vec<u8>>);

pub(crate) struct Store {
    pub(crate) shard: ShareStates,
    pub(crate) log: Vec<(Offset, Encoded)>,
    end: Offset,
    updates_per_snapshot: u32,
}

impl Store {
    pub(crate) fn new(updates_per_snapshot: u32) -> Store {
        let shard = ShareStates::new(updates_per_snapshot);
        Store { shard, log: Vec::new(), end: Offset(0), updates_per_snapshot }
    }

    pub(crate) fn ask(&mut self, request: Request) -> Reply {
        let now = Now { mono: Mono(0), wall: Timestamp(9), expiry: Expiry::by(Timestamp(9)) };
        let (mut decision, only_reads) = (Decision::default(), self.shard.only_reads(&request));
        self.shard.handle(now, Ticket(1), request, &mut decision);
        assert!(!only_reads || decision.records.is_empty());
        for record in &decision.records {
            self.shard.replays_from(self.end);
            self.shard.replay(record);
            self.log.push((self.end, record.encode()));
            self.end = self.end + 1;
        }
        let (_, reply) = decision.replies.pop().expect("each request is answered at once");
        if let Reply::Pruned(needed) = reply {
            self.log.retain(|(offset, _)| needed <= *offset);
        } else if self.shard.needs_pruning() {
            self.ask(Request::Prune);
        }
        reply
    }

    pub(crate) fn initialize(&mut self, key: ShareKey, state_epoch: i32, start: Option<i64>) -> Reply {
        self.ask(Request::Initialize { key, state_epoch, start: start.map(Offset), leader_epoch: None })
    }

    /// Writes without a history, totals or packing.
    pub(crate) fn write(&mut self, key: ShareKey, write: StateWrite) -> Reply {
        let history = EpochHistory::default();
        self.ask(Request::Write { key, write, history, totals: Totals::default(), may_pack: false })
    }

    pub(crate) fn read(&mut self, key: ShareKey, leader_epoch: i32) -> StoredState {
        match self.ask(Request::Read(key, LeaderEpoch(leader_epoch))) {
            Reply::State(state, ..) => state,
            other => panic!("the read got {other:?}"),
        }
    }

    /// Replaces the shard with the replay of its log, which must be the same.
    pub(crate) fn reload(&mut self) {
        let mut shard = ShareStates::new(self.updates_per_snapshot);
        for (offset, (key, value)) in &self.log {
            shard.replays_from(*offset);
            shard.replay(&Record::decode(key.as_deref(), value.as_deref()).unwrap().unwrap());
        }
        assert!(shard.stores_the_same_as(&self.shard), "the replay differs");
        self.shard = shard;
    }
}
