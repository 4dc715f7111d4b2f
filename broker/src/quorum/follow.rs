//! The follower's side of replication: fetches the leader's metadata log, and truncates the local log where
//! it diverges.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use ottla_client::ClientError;
use ottla_core::{
    env::Env,
    errors::ErrorCode,
    raft::{Input, LogEnd},
    types::{LeaderEpoch, NodeId, Offset, Timestamp},
};
use ottla_net::messages::{
    ApiKey,
    generated::fetch::{FetchResponse, response::PartitionData},
};

use super::{Quorum, requests};
use crate::{common::peers::ConnectionPurpose, storage::partition::replication::FollowerPosition};

/// The longest that the leader holds a fetch without new records. The empty response serves as a heartbeat.
pub(super) const WAIT_MAX: Duration = Duration::from_millis(500);
/// The backoff after a snapshot could not be fetched or installed.
const SNAPSHOT_BACKOFF: Duration = Duration::from_millis(500);
/// The backoff after fetched records could not be appended to the local log.
const APPEND_BACKOFF: Duration = Duration::from_secs(1);
/// The backoff after a failed fetch.
const BACKOFF: Duration = Duration::from_millis(20);

/// Fetches from a leader for as long as it leads.
pub(super) async fn follow<E: Env>(quorum: Arc<Quorum<E>>, epoch: LeaderEpoch, leader: NodeId) {
    let generation = quorum.state.lock().tasks.next_follower();
    Follower { quorum, epoch, leader, generation }.run().await;
}

/// The task that replicates one leader's log in one epoch.
struct Follower<E: Env> {
    quorum: Arc<Quorum<E>>,
    epoch: LeaderEpoch,
    leader: NodeId,
    generation: u64,
}

impl<E: Env> Follower<E> {
    /// A node that loses this leader and rediscovers it starts a new task. The old one must stop, or each
    /// could truncate the log based on a response that the other has made stale.
    fn is_current(&self) -> bool {
        self.quorum.state.lock().tasks.follower == self.generation
    }

    /// Whether a response to a fetch from `at` still applies.
    fn is_still_at(&self, at: &FollowerPosition) -> bool {
        self.is_current() && self.quorum.position() == Some(*at)
    }

    async fn run(self) {
        let Follower { epoch, leader, .. } = self;
        let address = self.quorum.members.address_of(leader).unwrap_or_default();
        while self.is_current() && self.quorum.leader() == (epoch, Some(leader)) && !self.quorum.has_left() {
            let Some(at) = self.quorum.position() else { return };
            // Sync first: records that this node appended as a leader may not be on disk yet.
            if self.quorum.partition.wait_until_persisted(at.end).await.is_err() {
                return;
            }
            match self.quorum.fetch(&address, epoch, &at, self.fetch_wait()).await {
                Ok(response) if self.is_still_at(&at) => self.handle_fetch_response(&at, &response).await,
                Ok(_) | Err(ClientError::Timeout) => {}
                Err(e) => {
                    tracing::debug!(%leader, "fetching metadata failed: {e}");
                    self.quorum.state.lock().contact.lost = Some((epoch, leader));
                    self.quorum.enqueue(Input::Lost(epoch, leader));
                    self.quorum.env.sleep(BACKOFF).await;
                }
            }
        }
    }

    /// How long the leader may hold a fetch. A request queued behind the fetch times out after half of the
    /// fetch timeout and closes the connection, so the wait must be shorter than that.
    fn fetch_wait(&self) -> Duration {
        ottla_core::planted!("quorum/long-poll-outlasts-timeout", return WAIT_MAX;);
        (self.quorum.settings.timing.fetch_timeout / 4).clamp(BACKOFF, WAIT_MAX)
    }

    async fn handle_fetch_response(&self, at: &FollowerPosition, response: &PartitionData) {
        let Follower { epoch, leader, .. } = *self;
        match ErrorCode::from_code(response.error_code) {
            ErrorCode::None => {}
            code => {
                tracing::debug!(%leader, %epoch, "fetching metadata was refused: {code}");
                self.quorum
                    .observe_leader(response.current_leader.leader_id, response.current_leader.leader_epoch);
                return self.quorum.env.sleep(BACKOFF).await;
            }
        }
        self.quorum.on_leader_response(epoch);
        if 0 <= response.snapshot_id.end_offset {
            let (of, end) =
                (LeaderEpoch(response.snapshot_id.epoch), Offset(response.snapshot_id.end_offset));
            let id = LogEnd { epoch: of, offset: end };
            if !self.quorum.fetch_and_install_snapshot(epoch, leader, id, || self.is_still_at(at)).await {
                self.quorum.env.sleep(SNAPSHOT_BACKOFF).await;
            }
            return;
        }
        let turn = Some(self.quorum.applying.lock().await);
        if !self.is_still_at(at) {
            return;
        }
        ottla_core::planted!("quorum/truncates-twice": turn = turn.filter(|_| false));
        if 0 <= response.diverging_epoch.end_offset {
            let reported = &response.diverging_epoch;
            let to = self
                .quorum
                .partition
                .as_follower()
                .divergence(LeaderEpoch(reported.epoch), Offset(reported.end_offset));
            if !self.quorum.keeps_committed(leader, to).await {
                return;
            }
            tracing::info!(%to, "truncating the metadata log: it diverges from the leader's");
            self.quorum.members.voters.lock().truncate(to);
            // If this node now follows another leader, that leader's responses determine where to truncate.
            if self.quorum.flusher.truncate(&self.quorum.partition, epoch, to, false).await.is_err() {
                self.quorum.read_members_again();
            }
            return;
        }
        let high_watermark = Offset(response.high_watermark);
        let records = response.records.clone().unwrap_or_default();
        let now = self.quorum.env.wall();
        let appended = self.append_fetched(at.end, &records, high_watermark, now);
        drop(turn);
        let Some(end) = appended else {
            // Back off, because an immediate retry would fetch the same records.
            return self.quorum.env.sleep(APPEND_BACKOFF).await;
        };
        if self.quorum.partition.wait_until_persisted(end).await.is_ok() {
            // A new leader's high watermark is behind until it has committed a record of its own epoch.
            if Offset(0) < high_watermark && self.epoch_before(high_watermark) == Some(epoch) {
                self.quorum.state.lock().contact.first_commit.get_or_insert(high_watermark);
            }
            // The driver reports the new log end to the state machine before this high watermark.
            self.quorum.enqueue(Input::Heard(epoch, high_watermark));
            self.quorum.join_or_update_voter(epoch, leader);
        }
    }

    /// The epoch of the record before `offset`, if this node has it.
    fn epoch_before(&self, offset: Offset) -> Option<LeaderEpoch> {
        let at = self.quorum.position().filter(|at| offset <= at.end)?;
        if offset == at.end { Some(at.last_epoch) } else { self.quorum.partition.epoch_at(offset + -1) }
    }

    /// Appends the records fetched from offset `from` and applies their voter changes. Returns the new log
    /// end offset.
    fn append_fetched(
        &self,
        from: Offset,
        records: &Bytes,
        high_watermark: Offset,
        now: Timestamp,
    ) -> Option<Offset> {
        // Hold the lock across both updates, so that readers always see the voter set that matches the log.
        let mut voters = self.quorum.members.voters.lock();
        let end = self
            .quorum
            .partition
            .as_follower()
            .append_fetched(self.epoch, records, None, high_watermark, now)
            .ok()?;
        let noted = voters.apply(records, from, end);
        drop(voters);
        if let Err(why) = noted {
            self.quorum.leave_quorum(&why);
            return None;
        }
        Some(end)
    }
}

impl<E: Env> Quorum<E> {
    async fn fetch(
        &self,
        address: &str,
        epoch: LeaderEpoch,
        at: &FollowerPosition,
        wait: Duration,
    ) -> Result<PartitionData, ClientError> {
        let high_watermark = self.ends().1;
        let mut request = requests::fetch(self.cluster_id(), self.replica(), epoch, at, high_watermark, wait);
        request.founder = self.founder();
        request.version_max = ottla_core::controller::records::Feature::VERSION_MAX;
        let within = self.settings.timing.fetch_timeout / 2 + wait;
        let mut response: FetchResponse =
            self.peers.ask(address, ConnectionPurpose::Metadata, ApiKey::Fetch, &request, within).await?;
        ottla_client::check(response.error_code, None)?;
        for node in &response.node_endpoints {
            self.members.learn(NodeId(node.node_id), &node.host, node.port as u16);
        }
        let partition = response.responses.pop().and_then(|mut topic| topic.partitions.pop());
        partition.ok_or(ClientError::Decode)
    }

    /// Asks the node at `address` for the current leader.
    pub(super) async fn request_leader(&self, address: &str) {
        let Some(at) = self.position() else { return };
        // Sync first: the leader takes the fetch offset as proof of what is on disk.
        if self.partition.wait_until_persisted(at.end).await.is_err() {
            return;
        }
        let (epoch, _) = self.leader();
        match self.fetch(address, epoch, &at, Duration::ZERO).await {
            Ok(response) => {
                let reported = &response.current_leader;
                self.observe_leader(reported.leader_id, reported.leader_epoch);
            }
            Err(e) => {
                if matches!(e, ClientError::Broker(ErrorCode::InconsistentClusterId, _)) {
                    self.state.lock().contact.foreign_node = Some(address.to_owned());
                }
                tracing::debug!(%address, "leader discovery failed: {e}");
            }
        }
    }

    /// Passes a leader reported by another node to the state machine. A negative id means that no leader is
    /// known.
    pub(super) fn observe_leader(&self, leader: i32, epoch: i32) {
        if 0 <= leader {
            self.enqueue(Input::Leads(LeaderEpoch(epoch), NodeId(leader)));
        }
    }

    /// Records a successful response from the leader of `epoch`.
    pub(super) fn on_leader_response(&self, epoch: LeaderEpoch) {
        self.state.lock().contact.lost = None;
        self.record_leader_contact();
        self.note_contact();
        self.enqueue(Input::Heard(epoch, Offset(0)));
    }

    /// Returns whether truncating to `to` preserves every record that this node has seen committed. If not,
    /// the leader has a different log, and this node leaves the quorum with its own log unchanged.
    pub(super) async fn keeps_committed(&self, leader: NodeId, to: Offset) -> bool {
        let committed = self.ends().1.max(self.partition.durable_high_watermark());
        if committed <= to {
            return true;
        }
        // Persist the high watermark, so that the node also refuses after a restart.
        self.flusher.checkpoint_high_watermarks().await;
        self.leave_quorum(&format!(
            "node {leader} is the leader but lacks records committed here: the logs differ from offset \
             {to}, and {committed} is committed. Start node {leader} with its latest log directory or, if \
             that is lost, restore the cluster from the other nodes' directories \
             (docs/operations/backup.md)"
        ))
    }
}
