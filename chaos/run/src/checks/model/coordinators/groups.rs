//! The history of `__consumer_offsets`, against which the statements of group coordinators are checked.

use std::collections::BTreeMap;

use ottla_chaos_check::{Subject, Violation};
use ottla_core::group::{
    records::{Record, StoredGroup},
    stored::{Change, Current},
};

use super::Position;
use crate::checks::decisions::statements::{OfGroup, Statement};

/// The values that a key has had, in the order of the log. `None` is a tombstone.
type History<T> = Vec<(Position, Option<T>)>;

#[derive(Default)]
pub(crate) struct GroupLog {
    /// By group, topic, partition and committed offset.
    offsets: BTreeMap<(String, String, i32, i64), Vec<Position>>,
    /// By group, for the classic protocol.
    generations: BTreeMap<String, History<StoredGroup>>,
    /// By group and member, for the consumer protocol.
    assignments: BTreeMap<(String, String), History<Current>>,
}

/// The last entry before a record.
fn before<T>(history: Option<&History<T>>, record: Position) -> Option<&(Position, Option<T>)> {
    history?.iter().rfind(|(position, _)| position.offset < record.offset)
}

/// Whether `is_stated` holds for a value that the coordinator had committed at the time of its statement.
fn had<T>(history: Option<&History<T>>, statement: &Statement, is_stated: impl Fn(&T) -> bool) -> bool {
    let mut entries = history.into_iter().flatten().rev();
    entries.any(|(at, value)| {
        statement.may_rely_on(at.partition, at.offset) && value.as_ref().is_some_and(&is_stated)
    })
}

impl GroupLog {
    pub(super) fn append(&mut self, position: Position, key: Option<&[u8]>, value: Option<&[u8]>) {
        match Record::decode(key.unwrap_or_default(), value) {
            Ok(Some(Record::Offset(key, Some(committed)))) => {
                self.offsets
                    .entry((key.group, key.topic, key.partition.0, committed.offset))
                    .or_default()
                    .push(position);
            }
            Ok(Some(Record::Group(group, stored))) => {
                self.generations.entry(group).or_default().push((position, stored))
            }
            Ok(Some(Record::Consumers(group, Change::Current(member, current)))) => {
                self.assignments.entry((group, member)).or_default().push((position, current));
            }
            _ => {}
        }
    }

    /// The group and id of each present member of the consumer protocol.
    pub(crate) fn members(&self) -> impl Iterator<Item = (&str, &str)> {
        let present =
            self.assignments.iter().filter(|(_, history)| matches!(history.last(), Some((_, Some(_)))));
        present.map(|((group, member), _)| (group.as_str(), member.as_str()))
    }

    /// Why a member of this generation or epoch was not allowed to commit at a position of the log.
    fn why_fenced(&self, group: &str, member: &str, generation: i32, commit: Position) -> Option<String> {
        let classic = before(self.generations.get(group), commit);
        let own = before(self.assignments.get(&(group.to_owned(), member.to_owned())), commit);
        // A group may change its protocol. The member's later record shows which one applies.
        let is_classic =
            own.is_none_or(|(own, _)| classic.is_some_and(|(classic, _)| own.offset < classic.offset));
        if is_classic {
            let stored = classic?.1.as_ref().filter(|stored| generation < stored.generation)?;
            return Some(format!("the group is in generation {}", stored.generation));
        }
        match own? {
            // Another coordinator may have missed the tombstone while compaction removed it.
            (removal, None) => {
                (removal.epoch == commit.epoch).then(|| "it was removed from the group".to_owned())
            }
            (_, Some(current)) => {
                (current.epoch < generation).then(|| format!("it is in epoch {}", current.epoch))
            }
        }
    }

    /// EARLY RESPONSE: a coordinator states only what its log has committed. GROUP-2: it stores no offset of a fenced member.
    pub(super) fn check(&self, statement: &Statement, group: &str, claim: &OfGroup) -> Result<(), Violation> {
        let assignments = |member: &String| self.assignments.get(&(group.to_owned(), member.clone()));
        let unfounded = match claim {
            OfGroup::Offset { topic, index, offset, member, generation } => {
                let all = self
                    .offsets
                    .get(&(group.to_owned(), topic.clone(), *index, *offset))
                    .into_iter()
                    .flatten();
                let own = all.filter(|at| {
                    statement.requested_at <= at.at && statement.may_rely_on(at.partition, at.offset)
                });
                let reasons: Vec<Option<String>> = own
                    .map(|at| self.why_fenced(group, member, *generation, *at).filter(|_| 0 <= *generation))
                    .collect();
                if let Some(Some(why)) = reasons.first().filter(|_| reasons.iter().all(Option::is_some)) {
                    return Err(Violation::new(format!(
                        "GROUP-2: node {} stores offset {offset} of {topic}-{index} for {member} of group {group} in generation {generation}, although {why}",
                        statement.node
                    )).node(statement.node).about(Subject::Group(group.to_string())));
                }
                reasons.is_empty().then(|| format!("the commit of offset {offset} of {topic}-{index}"))
            }
            OfGroup::Fetched { topic, index, offset } => {
                let mut all = self
                    .offsets
                    .get(&(group.to_owned(), topic.clone(), *index, *offset))
                    .into_iter()
                    .flatten();
                let is_stored =
                    all.any(|at| at.at <= statement.at && statement.may_rely_on(at.partition, at.offset));
                (!is_stored).then(|| format!("the offset {offset} of {topic}-{index}"))
            }
            OfGroup::Synced { member, generation, assignment } => {
                let is_stated = |stored: &StoredGroup| {
                    stored.generation == *generation
                        && stored.members.iter().any(|own| own.id == *member && own.assignment == *assignment)
                };
                let is_stored = had(self.generations.get(group), statement, is_stated)
                    || had(assignments(member), statement, |current| current.epoch == *generation);
                (!is_stored).then(|| format!("the assignment of {member} in generation {generation}"))
            }
            OfGroup::Assigned { member, epoch, partitions } => {
                let is_stated = |current: &Current| {
                    current.epoch == *epoch
                        && partitions.iter().all(|partition| current.assigned.contains_key(partition))
                };
                (!had(assignments(member), statement, is_stated))
                    .then(|| format!("the assignment of {member} in epoch {epoch}"))
            }
        };
        unfounded.map_or(Ok(()), |what| {
            Err(Violation::new(format!(
                "EARLY RESPONSE: node {} confirms {what} for group {group}, which its log has not committed",
                statement.node
            ))
            .node(statement.node)
            .about(Subject::Group(group.to_string())))
        })
    }
}
