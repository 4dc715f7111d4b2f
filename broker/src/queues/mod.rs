//! The leader's side of share groups. A *queue* is one group's share partition in its leader's memory.
//!
//! ```text
//! ShareFetch ────────► acquire ──► reader ──► the partition's log
//!                         │
//! ShareAcknowledge ──► queue ──► the share coordinator
//!                         │
//!                      driver ──► dead_letters ──► the dead-letter topic
//! ```
//!
//! The rules are in `ottla_core::share`. Locks are taken in this order: the table, a queue, then the sessions or a partition.

mod acquire;
mod context;
mod counters;
mod dead_letters;
mod decoded;
mod describe;
mod driver;
mod due;
mod holds;
mod leaders;
mod lease;
mod limits;
mod load;
mod losses;
mod queue;
mod read_ahead;
mod reader;
mod redriven;
pub(crate) mod refusals;
mod sparse;
mod table;

use std::sync::{Arc, atomic::Ordering::Relaxed};

use ottla_core::{acl::Policy, share::state::ShareStates, types::Mono};
use ottla_core::{
    env::Env,
    share::{
        Refusal,
        sessions::{SessionKey, ShareSessions},
        state::ShareKey,
    },
    types::PartitionId,
};
use ottla_net::messages::generated::count_queues::response::QueueCounts;
use ottla_net::messages::generated::describe_queues::response::DescribedQueuePartition;
use parking_lot::MutexGuard;

pub(crate) use self::{
    acquire::{Attempt, Delivery, Demand},
    counters::EVENTS,
    describe::AT_LOCK_LIMIT,
    queue::{Check, Queue, Waiting},
};
use self::{context::Context, limits::IDLE_MAX, refusals::NOT_LEADER, table::Table};
use crate::{
    controller::Common, coordinators::share_state::StateClient, remote::read::Reads,
    storage::partition::Partition,
};

/// The queues and the share sessions of a broker.
pub(crate) struct Queues<E: Env> {
    table: Arc<Table<E>>,
    /// When the stored states were last searched for unwritten letters.
    searched_at: parking_lot::Mutex<Mono>,
}

impl<E: Env> Queues<E> {
    pub(crate) fn new(
        common: &Common<E>,
        states: Arc<StateClient<E>>,
        reads: Arc<Reads<E>>,
        policy: Policy,
    ) -> Queues<E> {
        Queues {
            table: Arc::new(Table::new(Arc::new(Context::new(common, states, reads, policy)))),
            searched_at: common.env.now().into(),
        }
    }

    /// Locks the sessions. The caller must not use a queue meanwhile.
    pub(crate) fn sessions(&self) -> MutexGuard<'_, ShareSessions> {
        self.table.context.sessions()
    }

    /// Returns a queue for a member's request, and begins to load it if necessary.
    ///
    /// # Errors
    /// This broker does not lead the partition, or has too many queues.
    pub(crate) fn open(&self, group: &Arc<str>, partition: PartitionId) -> Result<Arc<Queue<E>>, Refusal> {
        self.table.open(&ShareKey { group: group.clone(), partition }, true)
    }

    /// Releases the records of a session that has closed.
    pub(crate) fn release(&self, session: &SessionKey, partitions: &[PartitionId]) {
        for queue in partitions.iter().filter_map(|partition| self.table.get(&session.group, *partition)) {
            // A queue that is not loaded has no locks.
            let _ = queue.with(|active, _| active.machine.release_member(&session.member));
        }
    }

    /// Closes the sessions of a connection that has ended.
    pub(crate) fn disconnect(&self, connection: u64) {
        let closed = self.sessions().disconnect(connection);
        // A broker that stops closes all connections. That is no failed delivery, and must not exhaust a record.
        if !self.table.context.common.stopping.is_cancelled() {
            closed.iter().for_each(|(session, partitions)| self.release(session, partitions));
        }
    }

    /// Ends the queues of the `changed` partitions that this broker does not lead in the same epoch any more.
    pub(crate) fn settle(&self, changed: &[Arc<Partition<E>>]) {
        for queue in changed.iter().flat_map(|partition| self.table.of_partition(partition.id())) {
            match self.table.led(queue.key.partition) {
                Ok((log, epoch)) if Arc::ptr_eq(&log, &queue.log) && epoch == queue.epoch => {}
                Ok(_) => queue.end(NOT_LEADER),
                Err(why) => queue.end(why),
            }
        }
    }

    /// Applies the current settings of the broker and of the groups to all queues.
    pub(crate) fn reconfigure(&self) {
        self.table.all().iter().for_each(|queue| queue.reconfigure());
    }

    /// Counts what retention has deleted, and unloads idle queues. This follows retention's runs, and so needs no timer.
    pub(crate) fn sweep(&self) {
        for queue in self.table.all() {
            // A queue that is loading looks at the log start itself.
            let _ = queue.follow_log();
        }
        self.table.unload_idle(IDLE_MAX);
        self.table.context.counts.forget_unused();
    }

    /// Describes share partitions, in order, and loads them for that. One for which the group has no state gives `None`.
    pub(crate) async fn describe(&self, keys: &[ShareKey]) -> Vec<Option<DescribedQueuePartition>> {
        describe::describe_all(&self.table, keys).await
    }

    /// Counts the offsets of a queue that is loaded.
    pub(crate) fn count(&self, group: &Arc<str>, partition: PartitionId) -> Result<QueueCounts, Refusal> {
        describe::count(&self.table, group, partition)
    }

    /// Describes share partitions that any broker leads.
    pub(crate) async fn ask_leaders(&self, keys: &[ShareKey]) -> leaders::Described {
        leaders::ask(&self.table, keys).await
    }

    /// Keeps retention and compaction from the records that they must wait for.
    pub(crate) async fn hold_unfinished(&self) -> holds::Holds<E> {
        holds::update(&self.table).await
    }

    /// From time to time, has the leaders load the queues whose states here have unwritten letters. Those may have no workers.
    pub(crate) fn resume_letters(&self) {
        let Context { common, states, .. } = &*self.table.context;
        let mut searched_at = self.searched_at.lock();
        if common.env.now().since(*searched_at) < limits::LETTER_SEARCH_INTERVAL {
            return;
        }
        *searched_at = common.env.now();
        states.shards.start_all();
        let keys = Vec::from_iter(
            states
                .shards
                .running()
                .iter()
                .filter_map(|shard| shard.inspect(ShareStates::keys_with_letters))
                .flatten(),
        );
        if !keys.is_empty() {
            let table = self.table.clone();
            common.env.spawn("resume-letters", async move { drop(leaders::ask(&table, &keys).await) });
        }
    }

    /// How many queues are in memory.
    pub(crate) fn loaded(&self) -> usize {
        self.table.count()
    }

    /// How many queues were loaded since the start.
    pub(crate) fn loads(&self) -> u64 {
        self.table.context.loads.load(Relaxed)
    }

    /// How many records of each group have met each of the [`EVENTS`].
    pub(crate) fn counts(&self) -> Vec<(Arc<str>, [u64; EVENTS.len()])> {
        self.table.context.counts.read()
    }
}
