//! The rule of `/readyz?caught-up`, on which a rolling restart waits before it stops the next node.

use std::sync::atomic::Ordering;

use ottla_core::env::Env;

use crate::broker::Broker;

impl<E: Env> Broker<E> {
    /// Why a ready node has not caught up since its start. Once it has, this stays `None`: a cluster whose followers lag must not
    /// lose all its endpoints.
    pub(super) fn why_not_caught_up(&self) -> Option<String> {
        if self.has_caught_up.load(Ordering::Relaxed) {
            return None;
        }
        let why = self.quorum.why_behind().or_else(|| self.replicas_behind());
        match &why {
            // A probe without credentials gets only the status.
            Some(why) if self.metrics.may_log("readiness", self.env.now()) => {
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

    /// A partition without a leader has nothing to catch up with, and none depends yet on a replica that a reassignment adds.
    fn replicas_behind(&self) -> Option<String> {
        let (image, node) = (self.quorum.image(), self.node.0);
        let mut behind = image
            .topics()
            .flat_map(|topic| topic.indexed().map(move |(index, partition)| (topic, index, partition)))
            .filter(|(.., p)| p.leader.is_some() && p.replicas.contains(&node))
            .filter(|(.., p)| !p.in_sync.contains(&node) && !p.adding.contains(&node));
        let (topic, index, _) = behind.next()?;
        Some(format!("replicas are not in sync ({}), such as {}-{}", 1 + behind.count(), topic.name, index.0))
    }
}
