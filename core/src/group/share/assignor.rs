//! The assignor `simple` (KIP-932). Every partition gets a member and every member a partition, so a partition is shared
//! when there are more members than partitions. Members keep what they have as far as the balance allows.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet, VecDeque},
};

use crate::{
    collect::CollectTree,
    group::stored::Places,
    types::{PartitionId, Uuid},
};

/// The pairs of a member and a partition up to which all partitions can be shared.
const PAIRS_MAX: usize = 50_000;

/// A member, as the assignor sees it.
pub(super) struct Subscriber<'a> {
    pub(super) topics: BTreeSet<Uuid>,
    /// Its assignment so far.
    pub(super) had: &'a Places,
}

/// Returns the partitions of each member. As in Kafka, topics are balanced together if all members subscribe to the same
/// ones, and otherwise one by one.
pub(super) fn assign(members: &[Subscriber<'_>], partitions: &Places) -> Vec<Places> {
    let mut assigned = vec![Places::new(); members.len()];
    let partitions: Vec<PartitionId> = partitions.iter().copied().collect();
    let is_uniform = members.windows(2).all(|pair| pair[0].topics == pair[1].topics);
    for pool in partitions.chunk_by(|a, b| is_uniform || a.topic == b.topic) {
        let takers = (0..members.len()).filter(|at| members[*at].topics.contains(&pool[0].topic));
        let kept = |at: usize| Vec::from_iter(members[at].had.range(pool[0]..=pool[pool.len() - 1]).copied());
        spread(pool, takers.map(|at| (at, kept(at))).collect(), &mut assigned);
    }
    assigned
}

/// Gives each member all partitions of its topics, unless that is too much to store.
pub(super) fn assign_all(members: &[Subscriber<'_>], partitions: &Places) -> Vec<Places> {
    if members.len() * partitions.len() > PAIRS_MAX {
        return assign(members, partitions);
    }
    members
        .iter()
        .map(|member| {
            partitions
                .iter()
                .copied()
                .filter(|partition| member.topics.contains(&partition.topic))
                .collect_tree()
        })
        .collect()
}

/// Spreads `pool` over `takers`: the positions of members in `assigned`, each with the partitions that it would keep.
fn spread(pool: &[PartitionId], mut takers: Vec<(usize, Vec<PartitionId>)>, assigned: &mut [Places]) {
    if takers.is_empty() {
        return;
    }
    let sharing = takers.len().div_ceil(pool.len());
    let (each, extra) = (sharing * pool.len() / takers.len(), sharing * pool.len() % takers.len());
    // The first `extra` members get one more. That saves a move for a member that has more than its share.
    takers.sort_by_key(|(at, had)| (Reverse(each < had.len()), assigned[*at].len()));
    let mut free: BTreeMap<PartitionId, usize> =
        pool.iter().map(|partition| (*partition, sharing)).collect_tree();
    let mut wanted = Vec::with_capacity(takers.len());
    for (rank, (at, had)) in takers.into_iter().enumerate() {
        let mut count = each + usize::from(rank < extra);
        for partition in had {
            if let Some(seats) = free.get_mut(&partition).filter(|seats| 0 < **seats && 0 < count) {
                *seats -= 1;
                count -= 1;
                assigned[at].insert(partition);
            }
        }
        wanted.push((at, count));
    }
    let mut seats: VecDeque<PartitionId> = VecDeque::new();
    for round in 0..sharing {
        seats.extend(free.iter().filter(|(_, count)| round < **count).map(|(partition, _)| *partition));
    }
    for (at, count) in wanted {
        for _ in 0..count {
            // A seat stays empty only if this member has the partition already.
            let Some(next) = seats.iter().position(|seat| !assigned[at].contains(seat)) else { break };
            assigned[at].extend(seats.remove(next));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::PartitionIndex;

    fn partitions(topic: u8, count: i32) -> Places {
        (0..count)
            .map(|index| PartitionId { topic: Uuid([topic; 16]), index: PartitionIndex(index) })
            .collect()
    }

    fn assign_all(had: &[Places], all: &Places) -> Vec<Places> {
        let topics: BTreeSet<Uuid> = all.iter().map(|partition| partition.topic).collect();
        let members: Vec<_> = had.iter().map(|had| Subscriber { topics: topics.clone(), had }).collect();
        assign(&members, all)
    }

    #[test]
    fn no_member_and_no_partition_is_left_out_while_members_come_and_go() {
        for count in 1..=9 {
            let (all, mut assigned) = (partitions(1, count), Vec::new());
            for size in (1..=20).chain((1..20).rev()) {
                assigned.resize(size, Places::new());
                assigned = assign_all(&assigned, &all);
                assert_eq!(assigned.iter().flatten().copied().collect::<Places>(), all);
                let sizes: BTreeSet<usize> = assigned.iter().map(Places::len).collect();
                let (least, most) = (*sizes.first().unwrap(), *sizes.last().unwrap());
                assert!(0 < least && most <= least + 1, "{count} partitions, {size} members: {sizes:?}");
            }
        }
    }

    #[test]
    fn a_new_member_takes_only_its_share_from_the_others() {
        let all = partitions(1, 7);
        let before = assign_all(&[Places::new(), Places::new()], &all);
        assert_eq!(assign_all(&before, &all), before);
        let after = assign_all(&[before[0].clone(), before[1].clone(), Places::new()], &all);
        assert!(after[0].is_subset(&before[0]) && after[1].is_subset(&before[1]));
        assert_eq!(after[2].len(), 2);
    }

    #[test]
    fn a_member_gets_only_the_topics_that_it_subscribes_to() {
        let none = Places::new();
        let member = |topics: &[u8]| Subscriber {
            topics: topics.iter().map(|topic| Uuid([*topic; 16])).collect(),
            had: &none,
        };
        let all: Places = &partitions(1, 1) | &partitions(2, 2);
        assert_eq!(
            assign(&[member(&[1]), member(&[1, 2]), member(&[])], &all),
            [partitions(1, 1), all, none.clone()]
        );
    }
}
