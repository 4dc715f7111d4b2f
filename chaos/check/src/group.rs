//! Checks the history of a consumer group's members: ownership of partitions, reads and offset commits.

use std::collections::{BTreeMap, BTreeSet};

use crate::Violation;
use ottla_base::collect::CollectTree;
use ottla_client::{assignor::Partitions, group::Protocol, group_admin::Offsets};

use crate::workload::MemberPlan;

/// An action of a member, or a response that it received.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MemberEvent {
    /// The member owns these partitions in a generation.
    Owns(i32, Partitions),
    /// The member no longer owns these partitions.
    GaveUp(Partitions),
    /// The member received the record at this offset of a partition.
    Read((String, i32), i64),
    /// The member asked to commit: the request's number, the generation and the offsets.
    Commits(usize, i32, Offsets),
    /// The member's commit of this number was acknowledged.
    Committed(usize),
    /// The member's partitions were assigned to others before it could revoke them.
    Lost,
}

/// The group's generations, by the offset of their records. All of them are in one partition of
/// `__consumer_offsets`.
pub type Generations = BTreeMap<i64, i32>;

/// Stands in [`Generations`] for a tombstone of the group before its first committed offset. Coordinators remove an empty
/// group without offsets, and the next member starts the generations again.
pub const REMOVED: i32 = -1;

/// Counts from the members' history, for the sweep's totals.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Seen {
    /// The number of generations in which a member received an assignment.
    pub generations: u64,
    /// Commits that were acknowledged.
    pub commits: u64,
}

/// The group's final state, as its coordinator has stored it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StoredGroup {
    /// The committed offsets.
    pub committed: Offsets,
    /// The group's generations, or epochs, also those that compaction has removed since.
    pub generations: Generations,
}

/// The commits that are refused once a newer generation has committed.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Fence {
    /// All commits of an older generation: all members are in one generation.
    Group,
    /// Commits of an older generation to the same partition: each member has an epoch of its own.
    Partition,
    /// No commits: generation numbers do not show which member came first.
    None,
}

/// What unclean elections may have lost.
#[derive(Clone, Copy, Debug, Default)]
pub struct Losses {
    /// Records of the group's topic. Members then go back, and commit lower offsets.
    pub records: bool,
    /// The end of the coordinator's log, with its commits and generations.
    pub commits: bool,
}

/// Checks the members' history against the group's final state.
///
/// An empty group is replaced when its next member uses the other protocol. Generation numbers then restart,
/// and members of the old group are fenced by their unknown member ids. In such a run, generation numbers do
/// not show which member came first. If all members use one protocol, the generation decreases only when an
/// empty group is removed before its first commit.
///
/// # Errors
/// Returns the first violation. Its message begins with its id.
pub fn check(
    history: &[(usize, MemberEvent)],
    kept: &StoredGroup,
    members: &[MemberPlan],
    losses: Losses,
) -> Result<Seen, Violation> {
    let has = |protocol: Protocol| members.iter().any(|member| member.protocol == protocol);
    let generations: Vec<i32> = kept.generations.values().copied().collect();
    let fallen = generations.windows(2).find(|two| two[1] < two[0] && two[1] != REMOVED);
    let fence = match (fallen, has(Protocol::Consumer)) {
        _ if losses.commits => Fence::None,
        (Some(_), true) if has(Protocol::Classic) => Fence::None,
        (Some(two), _) => {
            return Err(Violation::new(format!("GENERATION FELL: {} was written after {}", two[1], two[0])));
        }
        (None, true) => Fence::Partition,
        (None, false) => Fence::Group,
    };
    if fence != Fence::None {
        check_single_owner(history, &reused(&generations))?;
    }
    if !losses.records {
        check_nothing_skipped(history)?;
    }
    let acknowledged = check_commits(history, &kept.committed, fence, losses.records || losses.commits)?;
    let generations: BTreeSet<i32> = history
        .iter()
        .filter_map(
            |(_, event)| if let MemberEvent::Owns(generation, _) = event { Some(*generation) } else { None },
        )
        .collect_tree();
    Ok(Seen { generations: generations.len() as u64, commits: acknowledged })
}

/// The generations that were written both before and after a removal of the group.
fn reused(generations: &[i32]) -> BTreeSet<i32> {
    let (mut earlier, mut reused) = (BTreeSet::new(), BTreeSet::new());
    for between_removals in generations.split(|generation| *generation == REMOVED) {
        reused.extend(between_removals.iter().filter(|generation| earlier.contains(*generation)));
        earlier.extend(between_removals.iter().copied());
    }
    reused
}

/// Checks that a partition has at most one owner in each generation or member epoch. A static member that has
/// restarted counts as the same member.
fn check_single_owner(history: &[(usize, MemberEvent)], reused: &BTreeSet<i32>) -> Result<(), Violation> {
    let mut owners: BTreeMap<(i32, String, i32), usize> = BTreeMap::new();
    for (member, event) in history {
        let MemberEvent::Owns(generation, partitions) = event else { continue };
        if reused.contains(generation) {
            continue;
        }
        for (topic, indexes) in partitions {
            for index in indexes {
                let owner = *owners.entry((*generation, topic.clone(), *index)).or_insert(*member);
                if owner != *member {
                    return Err(Violation::new(format!(
                        "TWO OWNERS: {topic}-{index} belongs to member {owner} and to member {member} in generation {generation}"
                    )).partition_of(topic, index));
                }
            }
        }
    }
    Ok(())
}

/// Checks that members skip no record, and commit no offset beyond the records that were read.
fn check_nothing_skipped(history: &[(usize, MemberEvent)]) -> Result<(), Violation> {
    let mut read: BTreeMap<(String, i32), i64> = BTreeMap::new();
    for (member, event) in history {
        match event {
            MemberEvent::Read(partition, offset) => {
                let next = read.entry(partition.clone()).or_default();
                // Records arrive in order, and a new owner starts at or before the position that earlier
                // owners reached.
                if *next < *offset {
                    return Err(Violation::new(format!(
                        "SKIPPED: member {member} received {}-{} at offset {offset}, and no member has received offset {next}",
                        partition.0, partition.1
                    )).partition_of(&partition.0, partition.1));
                }
                *next = (*next).max(offset + 1);
            }
            MemberEvent::Commits(_, _, offsets) => {
                for (partition, offset) in offsets {
                    let next = read.get(partition).copied().unwrap_or(0);
                    if next < *offset {
                        return Err(Violation::new(format!(
                            "SKIPPED: member {member} commits {}-{} up to {offset}, and it was read up to {next}",
                            partition.0, partition.1
                        )).partition_of(&partition.0, partition.1));
                    }
                }
            }
            _ => {}
        }
    }
    Ok(())
}

/// A commit request. It includes the newest generations that had committed when it was sent: for the whole
/// group, and for each partition.
struct CommitRequest {
    generation: i32,
    offsets: Offsets,
    newest: i32,
    newest_of: BTreeMap<(String, i32), i32>,
    is_acknowledged: bool,
}

/// Checks that stale commits are fenced and acknowledged commits are not lost. Returns the number of
/// acknowledged commits.
///
/// A commit of an older generation must be refused once a newer generation has committed. That applies to the
/// whole group if all members share one generation, and to each partition if every member has its own epoch.
///
/// An acknowledged commit may be overwritten only by an unacknowledged request of the same or a newer
/// generation. Such a request can arrive late on an abandoned connection. As in Kafka, the coordinator cannot
/// detect that later commits have overtaken it.
fn check_commits(
    history: &[(usize, MemberEvent)],
    committed: &Offsets,
    fence: Fence,
    may_fall: bool,
) -> Result<u64, Violation> {
    let mut requests: BTreeMap<(usize, usize), CommitRequest> = BTreeMap::new();
    // The newest generation that has committed, and the highest acknowledged offsets.
    let (mut newest, mut highest, mut acknowledged) = (-1, Offsets::new(), 0);
    let mut newest_of: BTreeMap<(String, i32), i32> = BTreeMap::new();
    // The highest acknowledged offsets of each generation.
    let mut highest_by_generation: BTreeMap<(String, i32), BTreeMap<i32, i64>> = BTreeMap::new();
    let mut incarnations: BTreeMap<usize, usize> = BTreeMap::new();
    // The lowest offset at which each new owner may start reading.
    let mut floors: BTreeMap<(usize, (String, i32)), i64> = BTreeMap::new();
    for (member, event) in history {
        let incarnation = incarnations.entry(*member).or_default();
        match event {
            MemberEvent::Owns(generation, partitions) => {
                for (topic, indexes) in partitions {
                    for index in indexes {
                        let partition = (topic.clone(), *index);
                        // A member may learn late of its partitions, when a newer generation owns them. Only
                        // commits up to the member's own generation count.
                        let before = highest_by_generation
                            .get(&partition)
                            .map(|by| by.range(..=generation).map(|(_, at)| *at));
                        let floor = before.and_then(Iterator::max).unwrap_or(0);
                        floors.insert((*member, partition), floor);
                    }
                }
            }
            MemberEvent::Read(partition, offset) => {
                let floor = floors.remove(&(*member, partition.clone())).unwrap_or(0);
                if *offset < floor && !may_fall && !may_arrive_late(&requests, &newest_of, partition, *offset)
                {
                    return Err(Violation::new(format!(
                        "COMMIT LOST: member {member} begins {}-{} at offset {offset}, and {floor} was committed before",
                        partition.0, partition.1
                    )));
                }
            }
            MemberEvent::Commits(number, generation, offsets) => {
                if *number == 1 {
                    *incarnation += 1;
                }
                let newest_of = newest_of.clone();
                let (generation, offsets) = (*generation, offsets.clone());
                let commit = CommitRequest { generation, offsets, newest, newest_of, is_acknowledged: false };
                requests.insert((*member, (*incarnation << 32) + number), commit);
            }
            MemberEvent::Committed(number) => {
                let Some(commit) = requests.get_mut(&(*member, (*incarnation << 32) + number)) else {
                    continue;
                };
                commit.is_acknowledged = true;
                let generation = commit.generation;
                acknowledged += 1;
                let before = match fence {
                    Fence::Group => commit.newest,
                    Fence::Partition => {
                        let of = |partition| commit.newest_of.get(partition).copied();
                        commit.offsets.keys().filter_map(of).max().unwrap_or(-1)
                    }
                    Fence::None => -1,
                };
                if generation < before {
                    return Err(Violation::new(format!(
                        "TWO OWNERS: member {member} committed in generation {generation} after generation {before} had committed"
                    )));
                }
                newest = newest.max(generation);
                for (partition, offset) in &commit.offsets {
                    let newest = newest_of.entry(partition.clone()).or_insert(generation);
                    *newest = generation.max(*newest);
                    let by = highest_by_generation
                        .entry(partition.clone())
                        .or_default()
                        .entry(generation)
                        .or_default();
                    *by = (*by).max(*offset);
                    let at = highest.entry(partition.clone()).or_default();
                    *at = (*at).max(*offset);
                }
            }
            _ => {}
        }
    }
    for (partition, offset) in &highest {
        let found = committed.get(partition).copied().unwrap_or(-1);
        if found < *offset && !may_fall && !may_arrive_late(&requests, &newest_of, partition, found) {
            return Err(Violation::new(format!(
                "COMMIT LOST: {}-{} was committed up to {offset}, and {found} is committed",
                partition.0, partition.1
            )));
        }
        let farthest = requests.values().filter_map(|commit| commit.offsets.get(partition)).max();
        if farthest.is_none_or(|farthest| *farthest < found) {
            return Err(Violation::new(format!(
                "COMMIT FABRICATED: {}-{} is committed up to {found}, which no member has requested",
                partition.0, partition.1
            )));
        }
    }
    Ok(acknowledged)
}

/// Whether an unacknowledged commit of `offset` may have arrived late. Its generation must be at least the
/// newest one that has committed for the partition.
fn may_arrive_late(
    requests: &BTreeMap<(usize, usize), CommitRequest>,
    newest_of: &BTreeMap<(String, i32), i32>,
    partition: &(String, i32),
    offset: i64,
) -> bool {
    let newest = newest_of.get(partition).copied().unwrap_or(-1);
    let mut of_the_newest = requests.values().filter(|commit| newest <= commit.generation);
    of_the_newest.any(|commit| !commit.is_acknowledged && commit.offsets.get(partition) == Some(&offset))
}

/// Whether the running members, `up`, own every partition exactly once in one generation.
pub fn is_stable(history: &[(usize, MemberEvent)], up: &[usize], topic: &str, partitions: i32) -> bool {
    let mut owned: BTreeMap<usize, Option<(i32, Partitions)>> = BTreeMap::new();
    for (member, event) in history {
        match event {
            MemberEvent::Owns(generation, partitions) => {
                owned.insert(*member, Some((*generation, partitions.clone())));
            }
            MemberEvent::GaveUp(gone) => {
                if let Some(Some((_, partitions))) = owned.get_mut(member) {
                    for (topic, indexes) in gone {
                        partitions.entry(topic.clone()).or_default().retain(|index| !indexes.contains(index));
                    }
                }
            }
            MemberEvent::Lost => {
                owned.insert(*member, None);
            }
            MemberEvent::Read(..) | MemberEvent::Commits(..) | MemberEvent::Committed(_) => {}
        }
    }
    // Members without partitions do not count: their last generation may belong to a group that has since
    // been replaced.
    let owners = || {
        let owned = up.iter().filter_map(|member| owned.get(member)?.as_ref());
        owned.filter(|(_, partitions)| partitions.values().any(|indexes| !indexes.is_empty()))
    };
    let newest = owners().map(|(generation, _)| *generation).max().unwrap_or(-1);
    let current = owners().filter(|(generation, _)| *generation == newest);
    let mut indexes: Vec<i32> =
        current.flat_map(|(_, partitions)| partitions.get(topic).cloned().unwrap_or_default()).collect();
    indexes.sort_unstable();
    indexes.into_iter().eq(0..partitions)
}

#[cfg(test)]
mod tests {
    use super::*;

    const T: &str = "t";

    fn owns(generation: i32, indexes: &[i32]) -> MemberEvent {
        MemberEvent::Owns(generation, Partitions::from([(T.to_owned(), indexes.to_vec())]))
    }

    fn member(protocol: Protocol) -> MemberPlan {
        MemberPlan {
            protocol,
            is_static: false,
            has_pattern: false,
            takes_turns: false,
            cooperates: false,
            heartbeat_ms: 1,
            work_ms: 1,
            commits_one_in: 1,
        }
    }

    fn gave_up(indexes: &[i32]) -> MemberEvent {
        MemberEvent::GaveUp(Partitions::from([(T.to_owned(), indexes.to_vec())]))
    }

    fn read(index: i32, offset: i64) -> MemberEvent {
        MemberEvent::Read((T.to_owned(), index), offset)
    }

    fn commits(number: usize, generation: i32, offset: i64) -> MemberEvent {
        MemberEvent::Commits(number, generation, Offsets::from([((T.to_owned(), 0), offset)]))
    }

    fn written(generations: &[i32]) -> Generations {
        (0..).zip(generations.iter().copied()).collect()
    }

    fn verdict(history: &[(usize, MemberEvent)], committed: i64) -> String {
        verdict_of(history, committed, &[Protocol::Classic], &[1, 2])
    }

    fn verdict_of(
        history: &[(usize, MemberEvent)],
        committed: i64,
        protocols: &[Protocol],
        generations: &[i32],
    ) -> String {
        let offsets = Offsets::from([((T.to_owned(), 0), committed)]);
        let kept = StoredGroup { committed: offsets, generations: written(generations) };
        let members: Vec<MemberPlan> = protocols.iter().map(|protocol| member(*protocol)).collect();
        let result = check(history, &kept, &members, Losses::default());
        result.map_or_else(|e| e.split(':').next().unwrap_or_default().to_owned(), |_| "holds".into())
    }

    #[test]
    fn good_histories_pass_and_each_bad_one_is_named() {
        let moved = [
            (0, owns(1, &[0, 1])),
            (0, read(0, 0)),
            (0, commits(1, 1, 1)),
            (0, MemberEvent::Committed(1)),
            (0, gave_up(&[0, 1])),
            (1, owns(2, &[0])),
            (1, read(0, 1)),
            (1, commits(1, 2, 2)),
            (1, MemberEvent::Committed(1)),
        ];
        assert_eq!(verdict(&moved, 2), "holds");
        assert_eq!(verdict(&moved, 1), "COMMIT LOST");
        assert_eq!(verdict(&moved, 3), "COMMIT FABRICATED");
        assert_eq!(verdict(&[(0, owns(1, &[0])), (1, owns(1, &[0]))], 0), "TWO OWNERS");
        assert_eq!(verdict(&[(0, read(0, 1))], 0), "SKIPPED");
        assert_eq!(verdict(&[(0, read(0, 0)), (0, commits(1, 1, 5))], 0), "SKIPPED");
        // An unacknowledged commit may arrive after a later one, unless it is from an older generation.
        let late = |generation: i32| {
            [
                (0, owns(1, &[0])),
                (0, read(0, 1)),
                (0, commits(1, 1, 1)),
                (0, commits(2, generation, 2)),
                (0, MemberEvent::Committed(2)),
            ]
        };
        let read_first = |history: &[(usize, MemberEvent)]| [&[(0, read(0, 0))], history].concat();
        assert_eq!(verdict(&read_first(&late(1)), 1), "holds");
        assert_eq!(verdict(&read_first(&late(2)), 1), "COMMIT LOST");
        let mut back = moved.to_vec();
        back.insert(6, (1, read(0, 0)));
        assert_eq!(verdict(&back, 2), "COMMIT LOST");
        // Member 3 got the partition in an earlier generation, and learns of that only after later commits.
        let mut replaced = moved.to_vec();
        replaced.extend([(2, owns(1, &[2])), (2, MemberEvent::Read((T.to_owned(), 2), 0))]);
        replaced.splice(..0, [(3, MemberEvent::Read((T.to_owned(), 0), 0))]);
        replaced.extend([(3, owns(0, &[0])), (3, read(0, 0))]);
        assert_eq!(verdict(&replaced, 2), "holds");
        let mut late = moved.to_vec();
        late.extend([(0, commits(2, 1, 2)), (0, MemberEvent::Committed(2))]);
        assert_eq!(verdict(&late, 2), "TWO OWNERS");
        assert_eq!(verdict_of(&late, 2, &[Protocol::Consumer], &[1, 2]), "TWO OWNERS");
        // A member that has not learned its next epoch yet may still commit for the partitions that it
        // retains.
        let of_another = MemberEvent::Commits(2, 1, Offsets::from([((T.to_owned(), 1), 0)]));
        let mut beside = moved.to_vec();
        beside.extend([(0, of_another), (0, MemberEvent::Committed(2))]);
        assert_eq!(verdict(&beside, 2), "TWO OWNERS");
        let both = Offsets::from([((T.to_owned(), 0), 2), ((T.to_owned(), 1), 0)]);
        let kept = StoredGroup { committed: both, generations: written(&[1, 2]) };
        assert!(check(&beside, &kept, &[member(Protocol::Consumer)], Losses::default()).is_ok());
    }

    #[test]
    fn generations_may_restart_only_in_a_group_with_both_protocols() {
        let restarted = [(0, owns(2, &[0])), (1, owns(2, &[0])), (1, read(0, 0)), (1, commits(1, 2, 1))];
        let both = [Protocol::Classic, Protocol::Consumer];
        assert_eq!(verdict_of(&restarted, 1, &both, &[1, 2, 3, 1, 2]), "holds");
        assert_eq!(verdict_of(&restarted, 1, &both, &[1, 2, 3]), "TWO OWNERS");
        assert_eq!(verdict_of(&restarted, 1, &both[..1], &[1, 2, 3, 1, 2]), "GENERATION FELL");
        assert_eq!(verdict_of(&restarted, 1, &both[1..], &[1, 2, 3, 1, 2]), "GENERATION FELL");
        let mut lost = restarted.to_vec();
        lost.push((1, MemberEvent::Committed(1)));
        assert_eq!(verdict_of(&lost, 0, &both, &[1, 2, 3, 1, 2]), "COMMIT LOST");
    }

    #[test]
    fn a_removal_excuses_only_the_restart_and_the_generations_that_it_repeats() {
        let two_owners = |generation| [(0, owns(generation, &[0])), (1, owns(generation, &[0]))];
        for protocol in [Protocol::Classic, Protocol::Consumer] {
            let verdict =
                |history: &[(usize, MemberEvent)], written| verdict_of(history, 0, &[protocol], written);
            assert_eq!(verdict(&two_owners(2), &[2, 3, REMOVED, 2, 3, 4]), "holds");
            assert_eq!(verdict(&two_owners(4), &[2, 3, REMOVED, 2, 3, 4]), "TWO OWNERS");
            assert_eq!(verdict(&two_owners(3), &[2, 3, REMOVED, 2]), "TWO OWNERS");
            assert_eq!(verdict(&[], &[2, 3, REMOVED, 2, 3, 2]), "GENERATION FELL");
        }
    }
}

#[cfg(test)]
mod stability_tests {
    use super::*;

    const T: &str = "t";

    fn assignment(indexes: &[i32]) -> Partitions {
        Partitions::from([(T.to_owned(), indexes.to_vec())])
    }

    #[test]
    fn a_group_is_stable_when_its_members_share_everything() {
        let owns = |generation: i32, indexes: &[i32]| MemberEvent::Owns(generation, assignment(indexes));
        let gave_up = |indexes: &[i32]| MemberEvent::GaveUp(assignment(indexes));
        let history = [(0, owns(1, &[0, 1])), (0, gave_up(&[0, 1])), (0, owns(2, &[0])), (1, owns(2, &[1]))];
        assert!(is_stable(&history, &[0, 1], T, 2));
        assert!(!is_stable(&history, &[0], T, 2));
        assert!(!is_stable(&history[..3], &[0, 1], T, 2));
        assert!(is_stable(&history[..1], &[0, 1], T, 2));
        let less = [(0, owns(2, &[0, 1])), (0, gave_up(&[1]))];
        assert!(!is_stable(&less, &[0], T, 2));
        // An empty group restarts its generations when its next member uses the other protocol.
        let restarted = [(0, owns(7, &[0, 1])), (0, gave_up(&[0, 1])), (1, owns(1, &[0, 1]))];
        assert!(is_stable(&restarted, &[0, 1], T, 2));
        assert!(!is_stable(&[(0, owns(7, &[0])), (1, owns(1, &[0, 1]))], &[0, 1], T, 2));
    }
}
