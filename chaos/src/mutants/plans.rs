//! Selects the generated plans that suit a kind of bug.

use ottla_client::group::Protocol;

use crate::plan::{Event, Fault, Flush, Harm, Plan};

/// Plans, in the order of their seeds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Plans {
    /// Plans of one node.
    One,
    /// Plans of one node with a group.
    Group,
    /// Plans of one node with a classic group in which a member stands still for 9 s or longer. The member works for long, and
    /// commits most of the time.
    SilentMembers,
    /// Plans of several nodes.
    Several,
    /// Plans of several nodes in which a voter is asked twice.
    SplitVotes,
    /// Plans of several nodes that sync each record, and in which copies are damaged.
    Damages,
    /// Plans of several nodes that acknowledge from the page cache.
    PageCache,
    /// Plans of several nodes in which disks are lost.
    LostDisks,
    /// Plans of several nodes in which partitions move.
    Moves,
    /// Plans of several nodes with many transactions.
    Transactions,
}

impl Plans {
    /// The plan of a seed, if it is one of them.
    pub fn of(self, seed: u64) -> Option<Plan> {
        let has =
            |plan: &Plan, is: fn(&Fault) -> bool| plan.events.iter().any(|Event { fault, .. }| is(fault));
        let plan = match self {
            Plans::One | Plans::Group | Plans::SilentMembers => Plan::single(seed),
            _ => Plan::cluster(seed),
        };
        let is_one = match self {
            Plans::One | Plans::Several => true,
            Plans::Group => !plan.members.is_empty(),
            Plans::SilentMembers => 1 < plan.members.len() && plan.events.iter().any(|e| is_silent(&plan, e)),
            Plans::SplitVotes => has(&plan, |fault| matches!(fault, Fault::SplitVote { .. })),
            Plans::Damages => {
                plan.flush == Flush::Each && has(&plan, |fault| matches!(fault, Fault::Damage { .. }))
            }
            Plans::PageCache => plan.flush == Flush::PageCache,
            Plans::LostDisks => has(&plan, |fault| {
                matches!(fault, Fault::LoseDisk { .. } | Fault::At { harm: Harm::Disk, .. })
            }),
            Plans::Moves => has(&plan, |fault| matches!(fault, Fault::Reassign { .. })),
            Plans::Transactions => 0 < plan.transactional,
        };
        is_one.then_some(plan)
    }

    /// The plans from a seed on.
    pub fn from(self, seed: u64) -> impl Iterator<Item = Plan> {
        (seed..).filter_map(move |seed| self.of(seed))
    }
}

/// Whether a member may go on with a commit after the group has gone on without it.
fn is_silent(plan: &Plan, event: &Event) -> bool {
    let Fault::MemberPause { member, for_ms: 9_000.. } = event.fault else { return false };
    let paused = &plan.members[member];
    paused.protocol == Protocol::Classic && 1_000 <= paused.work_ms && paused.commits_one_in <= 2
}
