//! The final comparison of a simulated run, with what the run has observed of its leaders.

use ottla_chaos_check::group::Losses;

use super::{
    Checker,
    comparison::{ClientHistories, Comparison, Leaderships, compare},
    invariants::Invariants,
    watch::Watch,
};
use crate::workloads::{clients::Clients, read_back::ReadBack, target::TOPIC};

struct ObservedLeaders<'a> {
    watch: &'a Watch,
    invariants: &'a Invariants,
    read: &'a ReadBack,
    /// The partitions in which unclean elections have lost uploaded records.
    gaps: &'a [i32],
}

fn name_of(partition: i32) -> String {
    format!("{TOPIC}-{partition}")
}

impl Leaderships for ObservedLeaders<'_> {
    fn was_unclean(&self, partition: i32) -> bool {
        self.watch.excuses.elections.was_unclean(&name_of(partition))
    }

    fn group_losses(&self) -> Losses {
        self.watch.excuses.elections.group_losses()
    }

    fn may_be_replaced(&self, partition: i32, offset: i64) -> bool {
        // The last leader's log may end before the committed end.
        let end = if self.was_unclean(partition) {
            self.read
                .contents
                .get(&partition)
                .and_then(|records| records.last())
                .map_or(0, |(last, _)| last + 1)
        } else {
            self.invariants.committed_end(TOPIC, partition)
        };
        offset >= end
            || self.watch.writes.is_contested(&name_of(partition), offset)
            || self.gaps.contains(&partition)
    }

    fn had_wrong_clock(&self, partition: i32) -> bool {
        self.watch.excuses.clocks.held_until(&name_of(partition)).is_some()
    }
}

impl Checker<'_> {
    /// Compares the histories of producers, readers and members with what was read back.
    pub(crate) fn compare_histories(&self, read: &ReadBack) -> Comparison {
        let Clients { histories, group, readings, trimmed, .. } = &self.clients;
        let observed =
            ClientHistories { histories, group, readings, trimmed: trimmed.of(TOPIC), young: self.young() };
        let has_gap =
            |partition: &i32| self.tiering.as_ref().is_some_and(|run| run.has_gap(&name_of(*partition)));
        let gaps: Vec<_> = (0..self.plan.partitions).filter(has_gap).collect();
        let mut watch = self.watch.lock();
        let leaders = ObservedLeaders { watch: &watch, invariants: &self.invariants, read, gaps: &gaps };
        let mut comparison = compare(self.plan, &observed, read, &leaders);
        for partition in gaps {
            comparison
                .violations
                .retain(|violation| !violation.starts_with(&format!("GAP: partition {partition} ")));
        }
        comparison.relaxed.iter().for_each(|relaxed| watch.excuses.note(*relaxed));
        comparison
    }
}
