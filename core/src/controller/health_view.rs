//! A read-only view of an image's health state. Entries from earlier broker epochs are ignored.

use super::{image::Image, records::Feature};
use crate::{
    health::{
        Condition,
        directory::{DirState, Directory, PRIMARY},
        report::{BrokerState, Description},
        verdict::{Suspect, Verdict},
    },
    types::{NodeId, PartitionId},
};

/// Read-only queries on the broker states, verdicts and conditions in a metadata image.
#[derive(Clone, Copy)]
pub struct HealthView<'a>(&'a Image);

impl<'a> HealthView<'a> {
    /// Borrows `image` without copying anything.
    pub fn of(image: &'a Image) -> HealthView<'a> {
        HealthView(image)
    }

    /// Whether the format version tracks health. A controller of an earlier release would not keep it
    /// current.
    pub fn is_tracked(self) -> bool {
        self.0.feature(Feature::VERSION) >= Feature::VERSION_HEALTH
    }

    /// The state that a broker has reported in its current epoch, if any.
    pub fn broker(self, node: NodeId) -> Option<&'a BrokerState> {
        let epoch = self.0.broker(node)?.epoch;
        self.0.health.brokers.get(&node).filter(|state| state.epoch == epoch.0)
    }

    /// The directory of a replica. `None` until its broker has reported.
    pub fn directory_of(self, node: NodeId, partition: PartitionId) -> Option<&'a Directory> {
        let placement = self.0.health.placements.get(&(node, partition.topic));
        let mut secondaries = placement.into_iter().flat_map(|placement| &placement.directories);
        let found = secondaries.find(|(_, held)| held.indexes.binary_search(&partition.index.0).is_ok());
        self.directory(node, found.map_or(PRIMARY, |(id, _)| id))
    }

    fn directory(self, node: NodeId, id: &str) -> Option<&'a Directory> {
        self.broker(node)?.directories.iter().find(|dir| dir.id == id)
    }

    /// Returns the broker epoch that a verdict about `suspect` must have to be current.
    pub(super) fn epoch_of(self, suspect: &Suspect) -> Option<i64> {
        suspect.nodes().try_fold(-1, |latest, node| Some(self.0.broker(NodeId(node))?.epoch.0.max(latest)))
    }

    /// The current verdicts. Those from before a suspect's restart are left out.
    pub fn verdicts(self) -> impl Iterator<Item = (&'a Suspect, &'a Verdict)> {
        self.0
            .health
            .verdicts
            .iter()
            .filter(move |(suspect, verdict)| self.epoch_of(suspect) == Some(verdict.epoch))
    }

    /// The current verdicts that demote their suspect, including those in recovery.
    pub fn demotions(self) -> impl Iterator<Item = (&'a Suspect, &'a Verdict)> {
        self.verdicts().filter(|(_, verdict)| verdict.is_demoted())
    }

    /// Whether a node should leave the quorum's leadership to others.
    pub fn is_unfit_to_control(self, node: NodeId) -> bool {
        self.demotions().any(|(suspect, _)| {
            suspect.nodes().any(|own| own == node.0)
                && suspect.directory.as_deref().is_none_or(|id| id == PRIMARY)
        })
    }

    /// Whether there is no verdict, and no directory that elections avoid.
    pub fn is_calm(self) -> bool {
        let mut states =
            self.0.health.brokers.values().flat_map(|state| &state.directories).map(Directory::state);
        self.0.health.verdicts.is_empty()
            && !states.any(|state| state.is_offline() || state == DirState::Full)
    }

    /// Describes a verdict for the operator, with the path of a suspect disk if it is known.
    pub fn condition_of(self, suspect: &Suspect, verdict: &Verdict) -> Condition {
        let directory = self.directory(NodeId(suspect.node), suspect.directory());
        verdict.condition(suspect, directory.map_or("", |dir| &dir.path))
    }

    /// Returns the stored data loss and balancer conditions.
    pub fn stored(self) -> impl Iterator<Item = &'a Condition> {
        self.0.health.conditions.values()
    }

    /// Whether the metadata may be older than the data, so that its settings must delete nothing.
    pub fn pauses_deletion(self) -> bool {
        self.stored().any(|condition| condition.id == crate::health::METADATA_OUTDATED)
    }

    /// Describes the cluster. `own` replaces the stored state of one broker with a more recent one.
    pub fn describe(self, own: Option<(NodeId, BrokerState)>) -> Description {
        let mut description = Description::default();
        for broker in self.0.brokers() {
            let Some(mut state) = self.broker(broker.node).cloned() else { continue };
            if broker.is_fenced {
                // The report may be stale, because the broker may have stopped long ago. Keep only bad disks,
                // which can explain the fencing.
                state.directories.retain(|dir| dir.state().is_offline() || dir.state() == DirState::Full);
                state.conditions.clear();
            }
            description.brokers.insert(broker.node.0, state);
        }
        description.brokers.extend(own.map(|(node, state)| (node.0, state)));
        for (suspect, verdict) in self.verdicts() {
            description.conditions.push(self.condition_of(suspect, verdict));
            description.demoted.extend((suspect.is_broker() && verdict.is_demoted()).then_some(suspect.node));
            let directories = description
                .brokers
                .get_mut(&suspect.node)
                .into_iter()
                .flat_map(|state| &mut state.directories);
            for dir in
                directories.filter(|dir| dir.id == suspect.directory() && dir.state() == DirState::Online)
            {
                dir.set_state(DirState::Slow);
            }
        }
        description.conditions.extend(self.stored().cloned());
        description.conditions.extend(super::retention_defaults::disagreements(self.0));
        description
    }
}
