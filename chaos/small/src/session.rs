//! What the operations of a script share.

use std::{collections::BTreeSet, time::Duration};

use ottla_chaos_check::log::Clock;
use ottla_core::{controller::PartitionImage, types::PartitionIndex};
use ottla_sim::{World, draw::Stream};

use crate::{
    Checked,
    expected::Expected,
    monitor::Monitor,
    nodes::Nodes,
    shape::{Shape, TOPIC, pick},
    wire::{RECOVERY_MAX, Wire},
};

pub(crate) struct Session<'a> {
    pub(crate) world: &'a World,
    pub(crate) shape: &'a Shape,
    pub(crate) nodes: &'a Nodes<'a>,
    pub(crate) monitor: &'a Monitor,
    pub(crate) wire: Wire<'a>,
    pub(crate) draw: Stream,
    /// By index.
    pub(crate) partitions: Vec<Expected>,
    /// The script has given the cluster a reason to report a loss, or to pause retention, for the rest of the history.
    pub(crate) has_lasting_condition: bool,
    /// A broker may distrust its clock, because it was down or has crashed when time has leapt.
    pub(crate) may_retain_longer: bool,
    /// A journal gets over one damaged block, and not over two.
    pub(crate) has_damaged_journal: bool,
    /// The number of leaps, each of which counts as a disruption.
    pub(crate) leaps: u64,
    /// The script has deleted the topic, or one of its replicas.
    pub(crate) has_deleted: bool,
    /// The nodes that the script has stopped or cut off.
    pub(crate) interrupted: BTreeSet<usize>,
}

impl<'a> Session<'a> {
    pub(crate) fn new(
        world: &'a World,
        shape: &'a Shape,
        nodes: &'a Nodes<'a>,
        monitor: &'a Monitor,
    ) -> Session<'a> {
        Session {
            world,
            shape,
            nodes,
            monitor,
            wire: Wire::new(world, nodes, monitor),
            draw: world.draws("script"),
            partitions: Vec::new(),
            has_lasting_condition: false,
            may_retain_longer: false,
            has_damaged_journal: false,
            leaps: 0,
            has_deleted: false,
            interrupted: BTreeSet::new(),
        }
    }

    pub(crate) fn pick<T: Copy>(&mut self, among: &[T]) -> T {
        pick(&mut self.draw, among)
    }

    pub(crate) fn one_in(&mut self, count: u64) -> bool {
        self.draw.below(count) == 0
    }

    /// A number from `from` to `to`, both included.
    pub(crate) fn between(&mut self, from: i64, to: i64) -> i64 {
        from + self.draw.below((to - from).max(0) as u64 + 1) as i64
    }

    pub(crate) fn any_partition(&mut self) -> i32 {
        self.between(0, i64::from(self.shape.partitions) - 1) as i32
    }

    pub(crate) fn expected(&mut self, index: i32) -> &mut Expected {
        &mut self.partitions[index as usize]
    }

    pub(crate) fn placement(&self, index: i32) -> Option<PartitionImage> {
        self.nodes.image().topic(TOPIC)?.partition(PartitionIndex(index)).cloned()
    }

    /// A broker that has missed a deletion, or has crashed at the end of a move, may only set a directory aside.
    pub(crate) fn may_have_strays(&self, node: usize) -> bool {
        let is_struck = self.monitor.lock().struck > 0;
        let may_have_missed = self.has_deleted && (self.shape.is_replicated() || is_struck);
        (may_have_missed || self.wire.may_be_moving) && (is_struck || self.interrupted.contains(&node))
    }

    pub(crate) fn clock(&self) -> Clock {
        Clock { elapsed: self.world.elapsed(), wall_ms: self.world.true_wall_ms(), wrong_until: None }
    }

    /// Polls a check until it passes. If it does not in time, its last violation is the result.
    pub(crate) async fn eventually<T>(
        &mut self,
        mut check: impl FnMut(&mut Self) -> Checked<T>,
    ) -> Checked<T> {
        let began = self.world.elapsed();
        loop {
            let waited = self.world.elapsed() - began;
            match check(self) {
                Err(_) if waited < RECOVERY_MAX && self.monitor.lock().violation.is_none() => {}
                result => return result,
            }
            self.world.sleep((waited / 3).clamp(Duration::from_millis(2), Duration::from_millis(500))).await;
        }
    }
}
