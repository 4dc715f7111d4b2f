//! The voters and their addresses as this node knows them: from the log, the settings, and other nodes.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use ottla_core::{
    env::{Env, until},
    errors::ErrorCode,
    raft::{
        Input, Membership, NoChange, ReplicaKey, VoterEndpoint, VoterHistory, VoterSet,
        control::{Control, control_batch, controls_of},
    },
    record::batch::batches,
    types::{LeaderEpoch, NodeId, Offset},
};
use parking_lot::Mutex;
use tokio::sync::oneshot;

use super::Quorum;
use crate::common::topology::Topology;

/// The timeout for appending a voter change.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(5);

/// The maximum number of entries in `Members::learned`.
const LEARNED_MAX: usize = 100;

/// The voters as this node knows them.
pub(super) struct Voters {
    history: VoterHistory,
    /// The membership at the end of the log.
    latest: Arc<Membership>,
    /// Incremented on every update of `latest`.
    version: u64,
}

/// The voters of a quorum, and the addresses by which this node finds them.
pub(crate) struct Members {
    node: NodeId,
    /// The voters from the log, or from the configuration until the log has a voter set.
    pub(super) voters: Mutex<Voters>,
    /// Endpoints reported by other nodes, which are newer than those in the log.
    learned: Mutex<BTreeMap<NodeId, VoterEndpoint>>,
    /// `controller.quorum.bootstrap.servers`.
    pub(super) bootstrap: Vec<String>,
    /// The configured addresses of voters and bootstrap servers.
    contacts: Vec<String>,
    /// Where this node's own controller listens.
    pub(super) own: Vec<VoterEndpoint>,
    /// The task that waits for a change of voters to be written.
    changing: Mutex<Option<oneshot::Sender<Result<Offset, NoChange>>>>,
}

impl Members {
    pub(super) fn new(first: Membership, topology: &Topology) -> Members {
        let given = topology.voters.nodes().filter_map(|node| topology.voters.address(node));
        let contacts = topology.bootstrap.iter().cloned().chain(given).collect();
        let (bootstrap, own) = (topology.bootstrap.clone(), topology.controller.clone());
        let latest = Arc::new(first.clone());
        let voters = Voters { history: VoterHistory::new(first), latest, version: 0 };
        let (learned, changing) = (Mutex::default(), Mutex::default());
        Members {
            node: topology.node,
            voters: Mutex::new(voters),
            learned,
            bootstrap,
            contacts,
            own,
            changing,
        }
    }

    fn latest(&self) -> Arc<Membership> {
        self.voters.lock().latest.clone()
    }

    /// Where this node's own controller listens.
    pub(crate) fn own_endpoint(&self) -> Option<&VoterEndpoint> {
        self.own.first()
    }

    /// Returns the controller endpoint of `node`, if it is known.
    pub(crate) fn endpoint_of(&self, node: NodeId) -> Option<VoterEndpoint> {
        if node == self.node
            && let Some(own) = self.own_endpoint()
        {
            return Some(own.clone());
        }
        // A reported address is newer than the one in the log.
        let learned = self.learned.lock().get(&node).cloned();
        learned.or_else(|| self.latest().voters.get(node)?.endpoints.first().cloned())
    }

    /// The address of a node's controller, as `host:port`.
    pub(crate) fn address_of(&self, node: NodeId) -> Option<String> {
        Some(self.endpoint_of(node)?.address())
    }

    /// Records an endpoint of `node`, reported by that node or another.
    pub(crate) fn learn(&self, node: NodeId, host: &str, port: u16) {
        if !host.is_empty() && 0 <= node.0 {
            let endpoint = VoterEndpoint { listener: String::new(), host: host.to_owned(), port };
            let mut learned = self.learned.lock();
            if learned.len() < LEARNED_MAX || learned.contains_key(&node) {
                learned.insert(node, endpoint);
            }
        }
    }

    /// Discards the reported endpoint of each voter whose endpoints in the log have changed.
    pub(super) fn forget_moved(&self, before: &Membership, now: &Membership) {
        let place =
            |members: &Membership, node| members.voters.get(node).map(|voter| voter.endpoints.clone());
        let mut learned = self.learned.lock();
        learned.retain(|node, _| place(before, *node) == place(now, *node));
    }

    /// Returns the other voters whose addresses are known.
    pub(super) fn others(&self) -> Vec<(NodeId, String)> {
        let voters = &self.latest().voters;
        let others = voters.nodes().filter(|node| *node != self.node);
        others.filter_map(|node| Some((node, self.address_of(node)?))).collect()
    }

    /// Returns the addresses to ask for the leader: those of the other voters, and those in the settings.
    pub(super) fn contacts(&self) -> Vec<String> {
        let own: Vec<String> = self.own.iter().map(VoterEndpoint::address).collect();
        let voters = &self.latest().voters;
        let others = voters.nodes().filter(|node| *node != self.node);
        let mut contacts: Vec<String> = others.filter_map(|node| voters.address(node)).collect();
        let given = self.contacts.iter().filter(|contact| !own.contains(contact));
        contacts.extend(given.cloned());
        contacts.sort_unstable();
        contacts.dedup();
        contacts
    }

    /// Sends the result of a voter change to the task that requested it.
    pub(super) fn complete_change(&self, answer: Result<Offset, NoChange>) {
        if let Some(waiting) = self.changing.lock().take() {
            // A caller that has stopped waiting can find the result in the voter set.
            let _ = waiting.send(answer);
        }
    }
}

impl Voters {
    /// Returns the membership at the end of the log, and a version that increases with each change.
    pub(super) fn latest(&self) -> (&Arc<Membership>, u64) {
        (&self.latest, self.version)
    }

    /// Returns the membership according to the records below `end`.
    pub(super) fn up_to(&self, end: Offset) -> Membership {
        self.history.up_to(end)
    }

    fn change(&mut self, change: impl FnOnce(&mut VoterHistory)) {
        change(&mut self.history);
        self.latest = Arc::new(self.history.latest());
        self.version += 1;
    }

    /// Applies the control records in `bytes` whose offsets are in `from..to`.
    ///
    /// # Errors
    /// There is a control record that this release does not know.
    pub(super) fn apply(&mut self, bytes: &[u8], from: Offset, to: Offset) -> Result<(), String> {
        for (_, batch) in batches(bytes) {
            for (at, control) in controls_of(&batch)?.into_iter().filter(|(at, _)| from <= *at && *at < to) {
                self.change(|history| {
                    history.note(at, &control);
                });
            }
        }
        Ok(())
    }

    /// Discards the changes at or after `to`, where the log is truncated.
    pub(super) fn truncate(&mut self, to: Offset) {
        self.change(|history| history.cut(to));
    }

    /// Discards the history and starts a new one from `first`.
    pub(super) fn restart(&mut self, first: Membership) {
        self.change(|history| *history = VoterHistory::new(first));
    }
}

impl<E: Env> Quorum<E> {
    /// Returns the membership at the end of the log.
    pub(crate) fn members(&self) -> Arc<Membership> {
        self.members.latest()
    }

    /// Returns this node's id with its directory's id.
    pub(crate) fn replica(&self) -> ReplicaKey {
        ReplicaKey { node: self.node, directory: self.directory }
    }

    /// Where the leader of the quorum listens, if it is known.
    pub(crate) fn leader_address(&self) -> Option<String> {
        self.members.address_of(self.leader().1?)
    }

    /// Rebuilds the voter history from the log. `from` is the start of the log or the end of the snapshot.
    ///
    /// # Errors
    /// The log cannot be read, or has control records that this release does not know.
    pub(super) fn read_members(&self, from: Offset, to: Offset) -> Result<(), String> {
        // Hold the lock while reading: no task may see the voters before the log is read to its end.
        let mut voters = self.members.voters.lock();
        let mut again = Voters { history: voters.history.clone(), latest: voters.latest.clone(), version: 0 };
        again.truncate(from);
        let mut unknown = Ok(());
        let read = self.partition.read_between(from, to, |batch| {
            if unknown.is_ok() {
                unknown = again.apply(batch, from, to);
            }
        });
        read.map_err(|code| format!("the metadata log cannot be read: {code}"))?;
        unknown?;
        voters.change(|history| *history = again.history);
        Ok(())
    }

    /// Rebuilds the voter history after a failed truncation, so that it matches the log again.
    pub(super) fn read_members_again(&self) {
        let from = self.snapshots.newest().map_or(Offset(0), |id| id.offset);
        if let Err(why) = self.read_members(from, self.ends().0) {
            self.leave_quorum(&why);
        }
    }

    /// Appends a membership record as the leader, and makes it visible to the state machine. Returns `false`
    /// if the append fails.
    pub(super) fn write_members(&self, epoch: LeaderEpoch, control: &Control) -> bool {
        let append = || {
            let mut voters = self.members.voters.lock();
            let is_change = voters.latest.is_formed;
            let now = self.env.wall();
            let batch = control_batch(std::slice::from_ref(control), Offset(0), epoch, now);
            let appended = self.partition.append_own(batch, epoch, now, None)?;
            voters.change(|history| {
                history.note(appended.base, control);
            });
            let nodes: Vec<String> = voters.latest.voters.nodes().map(|node| node.to_string()).collect();
            tracing::info!(%epoch, "the quorum voters are {}", nodes.join(", "));
            if is_change {
                self.members.complete_change(Ok(appended.end));
            }
            Ok(appended)
        };
        self.controller.append_control(epoch, append).is_ok()
    }

    /// Changes the voter set to `to`, and waits until the change is committed and applied locally. Voters
    /// change one at a time.
    ///
    /// # Errors
    /// This node is not the leader, another change is in progress, or another reason in [`NoChange`] applies.
    pub(crate) async fn change_voters(&self, to: VoterSet) -> Result<(), NoChange> {
        let (sender, answer) = oneshot::channel();
        {
            let mut changing = self.members.changing.lock();
            if changing.as_ref().is_some_and(|waiting| !waiting.is_closed()) {
                return Err(NoChange::NotYet);
            }
            *changing = Some(sender);
        }
        let epoch = self.leader().0;
        self.enqueue(Input::Change(to.clone()));
        let answer = until(self.env.sleep(CHANGE_TIMEOUT), answer).await;
        let end = answer.and_then(Result::ok).unwrap_or(Err(NoChange::NotLeader))?;
        if self.wait_applied_as_leader(end, epoch).await.is_ok() {
            return Ok(());
        }
        // A leader whose own removal has committed no longer leads, and applies the change as an observer.
        let is_committed = until(self.env.sleep(CHANGE_TIMEOUT), self.wait_applied(end)).await.is_some();
        if is_committed && self.members().voters == to { Ok(()) } else { Err(NoChange::NotLeader) }
    }

    /// Waits until no fetch from before this call counts as recent. The wait is capped so that a forwarded
    /// request is not retried.
    pub(crate) async fn wait_for_fetches_to_expire(&self) {
        self.env.sleep(self.settings.timing.recent().min(Duration::from_secs(3))).await;
    }

    /// Returns an observer's fetch offset, if it has fetched recently.
    pub(crate) fn observer_end(&self, replica: ReplicaKey) -> Option<Offset> {
        let (now, recent) = (self.env.now(), self.settings.timing.recent());
        let observers = &self.state.lock().followers.observers;
        observers.get(&replica).filter(|(_, at)| now.since(*at) < recent).map(|(end, _)| *end)
    }
}

/// Returns the error code and message for a rejected voter change.
pub(crate) fn refusal(why: NoChange) -> (ErrorCode, &'static str) {
    match why {
        NoChange::NotLeader => (ErrorCode::NotLeaderOrFollower, "This node does not lead the quorum."),
        NoChange::NotYet => (
            ErrorCode::RequestTimedOut,
            "A voter change is already in progress, or the leader has not committed a record in its epoch \
             yet: try again.",
        ),
        NoChange::TooFew => (
            ErrorCode::InvalidRequest,
            "The new set of voters would have no reachable majority. Remove the lost voters first, or start \
             the others.",
        ),
        NoChange::TooMuch => (
            ErrorCode::InvalidRequest,
            "Only one voter can be added or removed at a time, and at least one must remain.",
        ),
    }
}
