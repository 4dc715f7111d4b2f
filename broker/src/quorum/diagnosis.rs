//! Explains to an operator why this node has no leader or no vote.

use std::time::Duration;

use ottla_core::{env::Env, raft::VoterEndpoint};

use super::Quorum;

/// How long a starting node looks for a leader before it warns, and the interval between later warnings.
const MISSED_AFTER: Duration = Duration::from_secs(3);
const MISSED_EVERY: Duration = Duration::from_secs(10);
/// The number of `MISSED_EVERY` intervals between warnings that this node is not a voter.
const VOTELESS_ROUNDS: u32 = 30;

impl<E: Env> Quorum<E> {
    /// Logs periodic warnings while there is no leader, or while this node should be a voter and is not.
    pub(crate) async fn warn_while_waiting(&self) {
        if self.leader().1.is_none() && !self.members.contacts().is_empty() {
            tracing::info!("looking for the controllers at {}", self.members.contacts().join(", "));
        }
        let (mut pause, mut rounds) = (MISSED_AFTER, 0u32);
        while !self.has_left() {
            self.stopping.run_until_cancelled(self.env.sleep(pause)).await;
            pause = MISSED_EVERY;
            if self.has_left() {
                return;
            } else if self.leader().1.is_none() {
                tracing::warn!("{}", self.why_waiting());
            } else if let Some(why) = self.lost_vote().or_else(|| self.missing_vote()) {
                if rounds.is_multiple_of(VOTELESS_ROUNDS) {
                    tracing::warn!("{why}");
                }
                rounds += 1;
            } else {
                rounds = 0;
            }
        }
    }

    /// Describes the nodes that this node is waiting for while there is no active controller.
    pub(crate) fn why_waiting(&self) -> String {
        let contacts = self.members.contacts();
        let asked = if contacts.is_empty() {
            "no controllers, because none are configured".into()
        } else {
            let describe = |contact: &String| match self.peers.why_failed(contact) {
                Some(why) => why,
                None if self.peers.serves_clients(contact) => {
                    format!("{contact}, which is a client port: use the controller listener's port")
                }
                None => contact.clone(),
            };
            contacts.iter().map(describe).collect::<Vec<_>>().join("; ")
        };
        let since = match self.time_since_leader_contact() {
            None => "yet".to_owned(),
            Some(silence) => format!("(last contact {} s ago)", silence.as_secs()),
        };
        let stranger = self.state.lock().contact.foreign_node.clone();
        if let (Some(address), Some(cluster)) = (stranger, self.cluster_id()) {
            return format!(
                "{address} belongs to a different cluster than this node, whose log directory or setting \
                 cluster.id names cluster {cluster}: check log.dirs, or specify the address of a node of \
                 that cluster. Only if the other cluster was formed by mistake, after a restore or a boot \
                 without the disks (it may have the same id): stop all its nodes, move their directories \
                 aside, and name this node in their controller.quorum.bootstrap.servers. If this \
                 directory's records are not needed, use an empty one"
            );
        }
        if self.awaits_cluster() {
            return format!(
                "there is no active controller {since}: this node has no metadata, and ottla.form.cluster=false \
                 forbids forming a new cluster. It is contacting {asked}. Start a majority of the controllers \
                 with their data. If that is lost, see 'Most controllers are lost' in \
                 docs/operations/repair.md, or set ottla.form.cluster=true to start an empty cluster"
            );
        }
        let changed = self.state.lock().contact.changed_disks.clone();
        if !changed.is_empty() {
            let changed: Vec<String> = changed.into_values().collect();
            return format!(
                "there is no active controller {since}: {} responds, but its node id or directory id \
                 differs from the voter registered at that address. This node is contacting {asked}. Start \
                 all controllers, each with its own directory. If too many of those are lost for a \
                 majority, see 'Most controllers are lost' in docs/operations/repair.md",
                changed.join(", ")
            );
        }
        let awaited = match self.members().voters.is_empty() {
            true => {
                "all configured controllers, because it has not joined a cluster yet (remove any that no \
                 longer exist from controller.quorum.bootstrap.servers)"
            }
            false if !self.members().is_formed => {
                "a majority of the controllers, or all of them at a cluster's first start. Each needs a \
                 unique node.id and the same list of controllers, itself included"
            }
            false => "a majority of the controllers",
        };
        format!(
            "there is no active controller {since}: this node is waiting for {awaited}. It is \
             contacting {asked}"
        )
    }

    /// Returns a warning if the voter set has this node's id with a different directory id, so that it cannot
    /// vote.
    pub(crate) fn lost_vote(&self) -> Option<String> {
        let (members, node) = (self.members(), self.node);
        if self.settings.joins || members.voters.has(self.replica()) {
            return None;
        }
        let lost = members.voters.get(node)?;
        let at = self.members.own.first().map(VoterEndpoint::address).unwrap_or_default();
        Some(format!(
            "this node is not a voter: the quorum knows it by log directory {}, but it was started with \
             another. Run `ottla quorum remove {node}`, then `ottla quorum add {node}@{at}`",
            lost.directory
        ))
    }

    /// Returns a warning if this node is configured as a voter but is not in the voter set.
    pub(crate) fn missing_vote(&self) -> Option<String> {
        let (members, node) = (self.members(), self.node);
        let is_missing =
            self.is_configured_voter && !self.settings.joins && members.voters.get(node).is_none();
        let at = self.members.own.first().map(VoterEndpoint::address).unwrap_or_default();
        is_missing.then(|| {
            format!(
                "this node is not a voter, although controller.quorum.voters names it: the cluster was \
                 formed without it, or has removed it. Run `ottla quorum add {node}@{at}`"
            )
        })
    }
}
