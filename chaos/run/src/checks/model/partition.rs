//! The model of one partition.

use std::{collections::BTreeMap, time::Duration};

use ottla_chaos_check::log::{Clock, CommittedLog};
use ottla_core::{share::config::STATE_TOPIC, types::LeaderEpoch};
use ottla_sim::World;

use super::Context;
use crate::{excuses::Excuses, plan::Topic};

/// The model of a partition.
pub(crate) struct Partition {
    pub(crate) name: String,
    /// `None` once the writes no longer tell what was committed.
    pub(crate) log: Option<CommittedLog>,
    /// The node, incarnation and epoch of a leader that has committed its whole log. While it is seen to lead, nothing is committed
    /// that the model lacks.
    pub(super) witness: Option<(usize, u64, LeaderEpoch)>,
    pub(crate) is_current: bool,
    /// The log start offset that each replica had confirmed when an operator was told that the records below it are removed.
    pub(super) promised_starts: BTreeMap<usize, i64>,
    pub(super) compacts: bool,
    /// An unclean election has ended the model.
    pub(super) was_unclean: bool,
    /// A node with a wrong clock may have removed records.
    pub(super) has_wrong_clock: bool,
    /// The nodes whose replicas may have wrong records.
    pub(super) misled: Vec<usize>,
}

impl Partition {
    /// Takes over what the faults excuse for this partition now.
    pub(super) fn begin_look(&mut self, context: &Context<'_>) {
        let Excuses { disks, clocks, elections, .. } = &context.watch.excuses;
        self.is_current = false;
        self.misled = disks.misled(&self.name).collect();
        self.has_wrong_clock = clocks.has_led(&self.name) || self.compacts && clocks.has_held(&self.name);
        self.was_unclean = elections.was_unclean(&self.name)
            || self.name.starts_with(STATE_TOPIC) && elections.affects(Topic::Shared.name());
        self.log.take_if(|_| self.was_unclean);
        if let Some(log) = &mut self.log {
            let is_any_old = context.plan.producer_expiry < Duration::MAX && clocks.has_held(&self.name);
            log.set_producer_expiry(if is_any_old { Duration::ZERO } else { context.plan.producer_expiry });
        }
    }

    /// The present moment, as far as the nodes that decide about this partition agree on it.
    pub(crate) fn clock(&self, world: &World) -> Clock {
        Clock { elapsed: world.elapsed(), wall_ms: (!self.has_wrong_clock).then(|| world.true_wall_ms()) }
    }

    /// Whether the model has all that is committed.
    pub(super) fn is_complete(&self) -> bool {
        self.log.is_some() && self.is_current
    }
}
