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
    /// `None` once the writes no longer show what was committed.
    pub(crate) log: Option<CommittedLog>,
    /// The node, incarnation and epoch of a leader that has committed its whole log. As long as it remains
    /// the leader, the model has every committed record.
    pub(super) witness: Option<(usize, u64, LeaderEpoch)>,
    pub(crate) is_current: bool,
    /// For each replica, the log start offset that it must have because a deletion of records was confirmed
    /// to an operator.
    pub(super) promised_starts: BTreeMap<usize, i64>,
    pub(super) compacts: bool,
    /// An unclean election has ended the model.
    pub(super) was_unclean: bool,
    /// A node with a wrong clock may have removed the records that were written until then.
    pub(super) wrong_clock_until: Option<Duration>,
    /// The nodes whose replicas may have corrupt records.
    pub(super) corrupt_replicas: Vec<usize>,
}

impl Partition {
    /// Starts a periodic check by updating the excuses that apply to this partition.
    pub(super) fn begin_check(&mut self, context: &Context<'_>) {
        let Excuses { disks, clocks, elections, .. } = &context.watch.excuses;
        self.is_current = false;
        self.corrupt_replicas = disks.corrupt_replicas(&self.name).collect();
        let held_until = clocks.held_until(&self.name);
        self.wrong_clock_until = clocks.led_until(&self.name).max(held_until.filter(|_| self.compacts));
        self.was_unclean = elections.was_unclean(&self.name)
            || self.name.starts_with(STATE_TOPIC) && elections.affects(Topic::Shared.name());
        self.log.take_if(|_| self.was_unclean);
        if let Some(log) = &mut self.log {
            let is_any_old = context.plan.producer_expiry < Duration::MAX && held_until.is_some();
            log.set_producer_expiry(if is_any_old { Duration::ZERO } else { context.plan.producer_expiry });
        }
    }

    /// The current time, with the period in which a node that decides about this partition had a wrong clock.
    pub(crate) fn clock(&self, world: &World) -> Clock {
        Clock { elapsed: world.elapsed(), wall_ms: world.true_wall_ms(), wrong_until: self.wrong_clock_until }
    }

    /// Whether the model has every committed record.
    pub(super) fn is_complete(&self) -> bool {
        self.log.is_some() && self.is_current
    }
}
