//! Judges what a group's members were told.

use std::collections::{BTreeMap, BTreeSet};

use ottla_client::{group::Protocol, group_admin::Offsets};

use super::{Told, generations::Generations};
use crate::plan::MemberPlan;

/// Counts from the members' history, for the sweep's totals.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Seen {
    /// Generations that anybody was in.
    pub generations: u64,
    /// Commits that were acknowledged.
    pub commits: u64,
}

/// The group's state at the end, as its coordinators keep it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Kept {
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
    /// No commits: generations do not tell who came first.
    None,
}

/// Judges the history of members, and what is kept in the end.
///
/// A group that stands empty, and whose next member speaks the other protocol, is replaced: generations begin anew, and
/// who is of the old group is known by ids that the new one does not have. In a run where that happens, generations do
/// not tell who came first. Where all members speak one protocol they never fall.
///
/// # Errors
/// The violation, as a sentence that begins with its name.
pub fn check(history: &[(usize, Told)], kept: &Kept, members: &[MemberPlan]) -> Result<Seen, String> {
    let has = |protocol: Protocol| members.iter().any(|member| member.protocol == protocol);
    let generations: Vec<i32> = kept.generations.values().copied().collect();
    let fallen = generations.windows(2).find(|two| two[1] < two[0]);
    let fence = match (fallen, has(Protocol::Consumer)) {
        (Some(_), true) if has(Protocol::Classic) => Fence::None,
        (Some(two), _) => {
            return Err(format!("GENERATION FELL: {} was written after {}", two[1], two[0]));
        }
        (None, true) => Fence::Partition,
        (None, false) => Fence::Group,
    };
    if fence != Fence::None {
        one_owner_in_each_generation(history)?;
    }
    nothing_skipped(history)?;
    let acknowledged = commits_go_forward(history, &kept.committed, fence)?;
    let generations: BTreeSet<i32> = history
        .iter()
        .filter_map(|(_, told)| if let Told::Owns(generation, _) = told { Some(*generation) } else { None })
        .collect();
    Ok(Seen { generations: generations.len() as u64, commits: acknowledged })
}

/// Of each generation, or member epoch, a partition has one owner; a static member that came back is the same one.
fn one_owner_in_each_generation(history: &[(usize, Told)]) -> Result<(), String> {
    let mut owners: BTreeMap<(i32, String, i32), usize> = BTreeMap::new();
    for (member, told) in history {
        let Told::Owns(generation, partitions) = told else { continue };
        for (topic, indexes) in partitions {
            for index in indexes {
                let owner = *owners.entry((*generation, topic.clone(), *index)).or_insert(*member);
                if owner != *member {
                    return Err(format!(
                        "TWO OWNERS: {topic}-{index} belongs to member {owner} and to member {member} in generation {generation}"
                    ));
                }
            }
        }
    }
    Ok(())
}

/// Checks that members skip no record, and commit no offset beyond the records that were read.
fn nothing_skipped(history: &[(usize, Told)]) -> Result<(), String> {
    let mut read: BTreeMap<(String, i32), i64> = BTreeMap::new();
    for (member, told) in history {
        match told {
            Told::Read(place, offset) => {
                let next = read.entry(place.clone()).or_default();
                // Records come in order; who begins anew begins at or before where others were.
                if *next < *offset {
                    return Err(format!(
                        "SKIPPED: member {member} was given {}-{} at offset {offset}, and nobody the one at {next}",
                        place.0, place.1
                    ));
                }
                *next = (*next).max(offset + 1);
            }
            Told::Commits(_, _, offsets) => {
                for (place, offset) in offsets {
                    let next = read.get(place).copied().unwrap_or(0);
                    if next < *offset {
                        return Err(format!(
                            "SKIPPED: member {member} commits {}-{} up to {offset}, and it was read up to {next}",
                            place.0, place.1
                        ));
                    }
                }
            }
            _ => {}
        }
    }
    Ok(())
}

/// A commit, and the newest generations that had committed when it was asked for: of anything, and of each partition.
struct Asked {
    generation: i32,
    offsets: Offsets,
    newest: i32,
    newest_of: BTreeMap<(String, i32), i32>,
    is_answered: bool,
}

/// Commits of an older generation are refused once a newer one has committed: anything, where all members are in one
/// generation; the same partition, where each has an epoch of its own. What was acknowledged stays, unless the same
/// generation asked before for what is there instead, and never had an answer: on a connection that was given up that may
/// arrive late, and nothing in it tells a coordinator that newer commits have overtaken it, here as in Kafka.
fn commits_go_forward(history: &[(usize, Told)], committed: &Offsets, fence: Fence) -> Result<u64, String> {
    let mut asked: BTreeMap<(usize, usize), Asked> = BTreeMap::new();
    // The newest generation that committed, and the farthest offsets that were acknowledged.
    let (mut newest, mut kept, mut acknowledged) = (-1, Offsets::new(), 0);
    let mut newest_of: BTreeMap<(String, i32), i32> = BTreeMap::new();
    // The same by generations.
    let mut kept_by: BTreeMap<(String, i32), BTreeMap<i32, i64>> = BTreeMap::new();
    let mut lives: BTreeMap<usize, usize> = BTreeMap::new();
    // Where an owner must begin at least.
    let mut floors: BTreeMap<(usize, (String, i32)), i64> = BTreeMap::new();
    for (member, told) in history {
        let life = lives.entry(*member).or_default();
        match told {
            Told::Owns(generation, partitions) => {
                for (topic, indexes) in partitions {
                    for index in indexes {
                        let place = (topic.clone(), *index);
                        // A member may learn late of its partitions, when a newer generation owns them. Only
                        // commits up to the member's own generation count.
                        let before = kept_by.get(&place).map(|by| by.range(..=generation).map(|(_, at)| *at));
                        let floor = before.and_then(Iterator::max).unwrap_or(0);
                        floors.insert((*member, place), floor);
                    }
                }
            }
            Told::Read(place, offset) => {
                let floor = floors.remove(&(*member, place.clone())).unwrap_or(0);
                if *offset < floor && !may_come_late(&asked, &newest_of, place, *offset) {
                    return Err(format!(
                        "COMMIT LOST: member {member} begins {}-{} at offset {offset}, and {floor} was committed before",
                        place.0, place.1
                    ));
                }
            }
            Told::Commits(number, generation, offsets) => {
                if *number == 1 {
                    *life += 1;
                }
                let newest_of = newest_of.clone();
                let (generation, offsets) = (*generation, offsets.clone());
                let commit = Asked { generation, offsets, newest, newest_of, is_answered: false };
                asked.insert((*member, (*life << 32) + number), commit);
            }
            Told::Committed(number) => {
                let Some(commit) = asked.get_mut(&(*member, (*life << 32) + number)) else { continue };
                commit.is_answered = true;
                let generation = commit.generation;
                acknowledged += 1;
                let before = match fence {
                    Fence::Group => commit.newest,
                    Fence::Partition => {
                        let of = |place| commit.newest_of.get(place).copied();
                        commit.offsets.keys().filter_map(of).max().unwrap_or(-1)
                    }
                    Fence::None => -1,
                };
                if generation < before {
                    return Err(format!(
                        "TWO OWNERS: member {member} committed in generation {generation} after generation {before} had committed"
                    ));
                }
                newest = newest.max(generation);
                for (place, offset) in &commit.offsets {
                    let newest = newest_of.entry(place.clone()).or_insert(generation);
                    *newest = generation.max(*newest);
                    let by = kept_by.entry(place.clone()).or_default().entry(generation).or_default();
                    *by = (*by).max(*offset);
                    let at = kept.entry(place.clone()).or_default();
                    *at = (*at).max(*offset);
                }
            }
            _ => {}
        }
    }
    for (place, offset) in &kept {
        let found = committed.get(place).copied().unwrap_or(-1);
        if found < *offset && !may_come_late(&asked, &newest_of, place, found) {
            return Err(format!(
                "COMMIT LOST: {}-{} was committed up to {offset}, and {found} is committed",
                place.0, place.1
            ));
        }
        let farthest = asked.values().filter_map(|commit| commit.offsets.get(place)).max();
        if farthest.is_none_or(|farthest| *farthest < found) {
            return Err(format!(
                "COMMIT FABRICATED: {}-{} is committed up to {found}, which nobody asked for",
                place.0, place.1
            ));
        }
    }
    Ok(acknowledged)
}

/// Whether somebody asked to commit `offset` in the newest generation that has committed the partition, or a newer one,
/// and never had an answer.
fn may_come_late(
    asked: &BTreeMap<(usize, usize), Asked>,
    newest_of: &BTreeMap<(String, i32), i32>,
    place: &(String, i32),
    offset: i64,
) -> bool {
    let newest = newest_of.get(place).copied().unwrap_or(-1);
    let mut of_the_newest = asked.values().filter(|commit| newest <= commit.generation);
    of_the_newest.any(|commit| !commit.is_answered && commit.offsets.get(place) == Some(&offset))
}
