//! Models of what is committed, built from the writes that the simulated disks receive, and the checks against them.

pub(super) mod coordinators;
mod durability;
mod elections;
mod files;
mod groups;
mod metadata;
mod partitions;
mod share_snapshots;
mod share_state;

use std::collections::{BTreeMap, BTreeSet};

use ottla_broker::inspect::{QuorumView, ReplicaState};
use ottla_chaos_check::log::Clock;
use ottla_core::config::BrokerConfig;
use ottla_sim::World;

pub(super) use self::partitions::Partition;
use self::{coordinators::Coordinators, files::Files, metadata::Metadata};
use super::{invariants::Look, monitor::Watch};
use crate::{
    notebook::{Confirmation, Notes, Reading},
    operator::Trimmed,
    plan::{Plan, Topic},
};

/// What the checks of one look need.
pub(super) struct Context<'a> {
    pub(super) world: &'a World,
    pub(super) plan: &'a Plan,
    pub(super) look: &'a Look<'a>,
    pub(super) watch: &'a mut Watch,
    pub(super) trimmed: &'a Trimmed,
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
pub(super) struct Models {
    config: BrokerConfig,
    metadata: Metadata,
    files: Files,
    pub(super) coordinators: Coordinators,
    groups: groups::Groups,
    share_states: share_state::ShareStates,
    /// The clients that have owned partitions, with their member ids.
    members: BTreeSet<(String, String)>,
    /// By topic and index. Topics that come and go have none.
    pub(super) partitions: BTreeMap<String, BTreeMap<i32, Partition>>,
    /// The responses that the models cannot judge yet.
    readings: Vec<Reading>,
    confirmations: Vec<Confirmation>,
    /// A clock has been wrong.
    pub(super) has_wrong_clocks: bool,
    /// The nodes on which a fault has damaged segments: their files and responses may be wrong until they notice.
    pub(super) damaged: BTreeSet<usize>,
}

impl Models {
    pub(super) fn new(config: BrokerConfig) -> Models {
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
            has_wrong_clocks: false,
            damaged: BTreeSet::new(),
        }
    }

    /// The logs that no longer have a model.
    pub(super) fn dropped(&self) -> Vec<String> {
        let partitions =
            self.partitions.values().flat_map(BTreeMap::values).filter(|partition| partition.log.is_none());
        let metadata = self.metadata.is_lost.then(|| "the metadata".to_owned());
        partitions.map(|partition| partition.name.clone()).chain(metadata).collect()
    }

    pub(super) fn clock(&self, world: &World) -> Clock {
        Clock { elapsed: world.elapsed(), wall_ms: (!self.has_wrong_clocks).then(|| world.true_wall_ms()) }
    }

    /// Takes in what has been committed since the last look, and checks nodes and responses against it.
    ///
    /// # Errors
    /// The violation.
    pub(super) fn check(&mut self, context: &mut Context<'_>, notes: &mut Notes) -> Result<(), String> {
        let files = self.files.check(context, self.has_wrong_clocks);
        context.watch.findings.note(context.world, files);
        durability::check(context)?;
        self.metadata.advance(context)?;
        self.confirmations.append(&mut notes.confirmations);
        self.members.append(&mut notes.members);
        let (readings, violation) = (std::mem::take(&mut notes.readings), notes.violation.take());
        // An unclean election may replace committed records.
        if !context.plan.unclean {
            self.advance_partitions(context)?;
            self.coordinators.check(context, &self.partitions, self.has_wrong_clocks);
            self.note_markers(&context.watch.writes);
            self.check_compacted(context)?;
            self.readings.extend(readings);
            self.check_readings(context)?;
            self.check_members()?;
            violation.map_or(Ok(()), Err)?;
        }
        self.check_confirmations(context)
    }

    /// Checks what is left at the end of a run, when every node has shown what it has.
    ///
    /// # Errors
    /// The violation.
    pub(super) fn finish(&self) -> Result<(), String> {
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
            (Some(used), Some(image)) if image.next_producer_id() <= used => Err(format!(
                "META-2: producer id {used} is in use, and the committed metadata has not allocated it"
            )),
            _ => Ok(()),
        }
    }

    /// Members are checked as soon as the model allows it: the next rebalance would store them anyway.
    fn check_members(&mut self) -> Result<(), String> {
        let offsets = self.partitions.get(Topic::Offsets.name());
        if !offsets.is_some_and(|topic| topic.values().all(Partition::is_complete)) {
            return Ok(());
        }
        std::mem::take(&mut self.members)
            .iter()
            .try_for_each(|(client, id)| self.groups.check_stored(client, id))
    }

    fn check_confirmations(&mut self, context: &Context<'_>) -> Result<(), String> {
        for confirmation in std::mem::take(&mut self.confirmations) {
            self.note_trim(context, &confirmation)?;
            if !self.metadata.verdict(&confirmation, false)? {
                self.confirmations.push(confirmation);
            }
        }
        Ok(())
    }
}
