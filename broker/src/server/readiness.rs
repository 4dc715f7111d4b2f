//! The rules of `/readyz`. A rolling restart waits for `/readyz?caught-up` before it stops the next node.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use ottla_core::{env::Env, types::BrokerEpoch};

use crate::{broker::Broker, storage::partition::Partition};

/// A node stays ready without a controller for so long: an election takes less.
const ELECTION_MAX: Duration = Duration::from_secs(10);

pub(super) struct Readiness<E: Env> {
    broker: Arc<Broker<E>>,
    has_caught_up: AtomicBool,
}

impl<E: Env> Readiness<E> {
    pub(super) fn new(broker: Arc<Broker<E>>) -> Self {
        Readiness { broker, has_caught_up: false.into() }
    }

    pub(super) fn why_not_ready(&self) -> Option<String> {
        if self.broker.stopping.is_cancelled() {
            Some("stopping".into())
        } else if self.broker.is_ready.load(Ordering::Relaxed) {
            self.why_unfit()
        } else if self.broker.quorum.leader().1.is_none() {
            Some(self.broker.quorum.why_waiting())
        } else if self.broker.channel.epoch() == BrokerEpoch::NONE {
            Some("waiting to register with the controller".into())
        } else if let Some(why) = self.broker.format_wait.reason() {
            Some(why)
        } else {
            Some("opening the logs".into())
        }
    }

    /// Why a node that has started cannot do all of its work.
    fn why_unfit(&self) -> Option<String> {
        let is_fenced = self.broker.quorum.image().broker(self.broker.node).map(|broker| broker.is_fenced);
        // The failure of a secondary disk must not take the other disks out of service.
        let is_alone =
            |p: &&Arc<Partition<E>>| self.broker.replicas.dir_of(p).is_some_and(|dir| dir.is_online());
        let offline = self.broker.replicas.offline().iter().filter(is_alone).count();
        if self.broker.quorum.leader().1.is_none()
            && self.broker.quorum.time_since_leader_contact().is_some_and(|s| ELECTION_MAX < s)
        {
            Some(self.broker.quorum.why_waiting())
        } else if is_fenced == Some(true) {
            Some("the controller has fenced this broker: see its log".into())
        } else if is_fenced.is_none() && self.broker.channel.epoch() != BrokerEpoch::NONE {
            Some("this broker is no longer registered with the controller: restart it".into())
        } else {
            (0 < offline).then(|| format!("partitions are offline ({offline}): see the log"))
        }
    }

    /// The problems that leave a broker ready, because it still serves its clients.
    pub(super) fn warnings(&self) -> String {
        let leaderless = self.broker.quorum.leader().1.is_none().then(|| self.broker.quorum.why_waiting());
        let (groups, transactions) =
            (self.broker.groups.creation_error(), self.broker.transactions.creation_error());
        let all = [
            leaderless,
            self.broker.quorum.lost_vote(),
            groups,
            transactions,
            self.broker.share_states.shards.creation_error(),
        ];
        all.into_iter()
            .flatten()
            .chain(
                self.broker.health.state().all_conditions(self.broker.node).map(|condition| condition.cause),
            )
            .map(|what| format!("but {what}\n"))
            .collect()
    }

    /// Why a ready node has not caught up since its start. Once it has, this stays `None`: a cluster whose
    /// followers lag must not lose all its endpoints.
    pub(super) fn why_not_caught_up(&self) -> Option<String> {
        if self.has_caught_up.load(Ordering::Relaxed) {
            return None;
        }
        let why = self.broker.quorum.why_behind().or_else(|| self.replicas_behind());
        match &why {
            // A probe without credentials gets only the status.
            Some(why) if self.broker.metrics.may_log("readiness", self.broker.env.now()) => {
                tracing::info!("not caught up yet: {why}");
            }
            Some(_) => {}
            None => {
                self.has_caught_up.store(true, Ordering::Relaxed);
                tracing::info!("this node has caught up");
            }
        }
        why
    }

    /// A partition without a leader has nothing to catch up with, and none depends yet on a replica that a
    /// reassignment adds.
    fn replicas_behind(&self) -> Option<String> {
        let (image, node) = (self.broker.quorum.image(), self.broker.node.0);
        let mut behind = image
            .topics()
            .flat_map(|topic| topic.indexed().map(move |(index, partition)| (topic, index, partition)))
            .filter(|(.., p)| p.leader.is_some() && p.replicas.contains(&node))
            .filter(|(.., p)| !p.in_sync.contains(&node) && !p.adding.contains(&node));
        let (topic, index, _) = behind.next()?;
        Some(format!("replicas are not in sync ({}), such as {}-{}", 1 + behind.count(), topic.name, index.0))
    }
}
