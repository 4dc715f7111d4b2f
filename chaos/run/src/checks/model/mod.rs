//! Models of what is committed, built from the writes that the simulated disks receive, and the checks against them.

pub(crate) mod coordinators;
mod durability;
mod elections;
pub(crate) mod files;
mod groups;
mod metadata;
mod partition;
mod partitions;
mod share_snapshots;
mod share_state;

use std::collections::{BTreeMap, BTreeSet};

use ottla_broker::inspect::{QuorumView, ReplicaState};
use ottla_chaos_check::{Subject, Violation};
use ottla_core::config::BrokerConfig;
use ottla_sim::World;

use self::{coordinators::Coordinators, files::Files, metadata::Metadata};
use super::watch::Watch;
use crate::{
    cluster::view::ClusterView,
    common::spec::Spec,
    plan::Topic,
    workloads::{
        notebook::{Confirmation, Notes, Reading},
        operator::Trimmed,
    },
};

pub(crate) use self::partition::Partition;

/// The inputs of one periodic check.
pub(crate) struct Context<'a> {
    pub(crate) world: &'a World,
    pub(crate) plan: &'a Spec,
    pub(crate) look: &'a ClusterView<'a>,
    pub(crate) watch: &'a mut Watch,
    pub(crate) trimmed: &'a Trimmed,
}

impl Context<'_> {
    fn views(&self) -> impl Iterator<Item = (usize, &QuorumView)> {
        self.look.up.iter().map(|(node, ..)| *node).zip(&self.look.views)
    }

    fn replicas(&self) -> impl Iterator<Item = (usize, &ReplicaState)> {
        self.look.replicas.iter().map(|((node, ..), state)| (*node, state))
    }
}

/// The models of a run.
pub(crate) struct Models {
    config: BrokerConfig,
    metadata: Metadata,
    files: Files,
    pub(crate) coordinators: Coordinators,
    groups: groups::Groups,
    share_states: share_state::ShareStates,
    /// The clients that have owned partitions, with their member ids.
    members: BTreeSet<(String, String)>,
    /// By topic and index. Topics that are created and deleted during the run have no model.
    pub(crate) partitions: BTreeMap<String, BTreeMap<i32, Partition>>,
    /// The responses that cannot be checked until the models have caught up.
    readings: Vec<Reading>,
    confirmations: Vec<Confirmation>,
}

impl Models {
    pub(crate) fn new(config: BrokerConfig) -> Models {
        Models {
            config,
            metadata: Metadata::default(),
            files: Files::default(),
            coordinators: Coordinators::default(),
            groups: groups::Groups::default(),
            share_states: share_state::ShareStates::default(),
            members: BTreeSet::new(),
            partitions: BTreeMap::new(),
            readings: Vec::new(),
            confirmations: Vec::new(),
        }
    }

    /// The logs that no longer have a model.
    pub(crate) fn dropped(&self) -> Vec<String> {
        let partitions = self
            .partitions
            .values()
            .flat_map(BTreeMap::values)
            .filter(|partition| partition.log.is_none() && !partition.was_unclean);
        let metadata = self.metadata.is_lost.then(|| "the metadata".to_owned());
        partitions.map(|partition| partition.name.clone()).chain(metadata).collect()
    }

    /// Adds what has been committed since the last check to the models, and checks nodes and responses
    /// against them.
    ///
    /// # Errors
    /// Returns the first violation.
    pub(crate) fn check(&mut self, context: &mut Context<'_>, notes: &mut Notes) -> Result<(), Violation> {
        let files = self.files.check(context);
        context.watch.findings.note(context.world, files);
        durability::check(context)?;
        self.metadata.advance(context)?;
        self.confirmations.append(&mut notes.confirmations);
        self.members.append(&mut notes.members);
        let (readings, violation) = (std::mem::take(&mut notes.readings), notes.violation.take());
        self.advance_partitions(context)?;
        self.note_markers(&context.watch.writes);
        self.check_compacted(context)?;
        self.readings.extend(readings);
        self.check_readings(context)?;
        self.coordinators.check(context, &self.partitions);
        self.check_members()?;
        if !context.watch.excuses.elections.affects_shared() {
            violation.map_or(Ok(()), Err)?;
        }
        self.check_confirmations(context)
    }

    /// Checks the responses and confirmations that are still pending at the end of a run, when every node has
    /// been observed.
    ///
    /// # Errors
    /// Returns the first violation.
    pub(crate) fn finish(&self) -> Result<(), Violation> {
        self.confirmations
            .iter()
            .try_for_each(|confirmation| self.metadata.verdict(confirmation, true).map(drop))?;
        self.finish_readings()?;

        let logs = self
            .partitions
            .values()
            .flat_map(BTreeMap::values)
            .filter_map(|partition| partition.log.as_ref());
        match (logs.filter_map(|log| log.highest_producer()).max(), self.metadata.image()) {
            (Some(used), Some(image)) if image.next_producer_id() <= used => Err(Violation::new(format!(
                "META-2: producer id {used} is in use, and the committed metadata has not allocated it"
            ))
            .about(Subject::Metadata)),
            _ => Ok(()),
        }
    }

    /// Members are checked as soon as the model allows it: the next rebalance would store them anyway.
    fn check_members(&mut self) -> Result<(), Violation> {
        let offsets = self.partitions.get(Topic::Offsets.name());
        if !offsets.is_some_and(|topic| topic.values().all(Partition::is_complete)) {
            return Ok(());
        }
        std::mem::take(&mut self.members)
            .iter()
            .try_for_each(|(client, id)| self.groups.check_stored(client, id))
    }

    fn check_confirmations(&mut self, context: &Context<'_>) -> Result<(), Violation> {
        for confirmation in std::mem::take(&mut self.confirmations) {
            if self.metadata.is_behind(&context.watch.writes, confirmation.confirmed) {
                self.confirmations.push(confirmation);
                continue;
            }
            self.note_trim(context, &confirmation)?;
            if !self.metadata.verdict(&confirmation, false)? {
                self.confirmations.push(confirmation);
            }
        }
        Ok(())
    }
}
