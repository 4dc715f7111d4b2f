//! The topology that the members of a streams group run, and the partition counts that follow from it.

use std::collections::{BTreeMap, BTreeSet};

use crate::{collect::CollectTree, limits::STREAMS_TASKS_MAX};

/// The topics that an application reads and writes, as its members describe them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Topology {
    /// The topology's version, which the application sets.
    pub epoch: i32,
    /// The subtopologies, by id. Each runs as one task per partition.
    pub subtopologies: BTreeMap<String, Subtopology>,
}

/// A part of a topology that exchanges records with the others only through topics.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Subtopology {
    /// The topics of other applications that it reads.
    pub sources: Vec<String>,
    /// The topics that back its state.
    pub changelogs: Vec<InternalTopic>,
    /// The repartition topics that it writes.
    pub repartition_sinks: Vec<String>,
    /// The repartition topics that it reads.
    pub repartition_sources: Vec<InternalTopic>,
    /// The sets of topics that must have equal partition counts.
    pub copartitioned: Vec<Copartitioned>,
}

/// A topic that the broker creates for an application.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct InternalTopic {
    /// The topic's name.
    pub name: String,
    /// The partition count, or 0 to derive it.
    pub partitions: i32,
    /// The replication factor, or 0 or -1 for the broker's default.
    pub replication_factor: i16,
    /// The topic's configuration.
    pub configs: Vec<(String, String)>,
}

/// Topics that are joined, as positions in the lists of their subtopology.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Copartitioned {
    /// Positions in [`Subtopology::sources`].
    pub sources: Vec<i16>,
    /// Positions in [`Subtopology::repartition_sources`].
    pub repartition_sources: Vec<i16>,
}

/// A condition that is reported to a member without removing it from the group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    /// The member's topology is older than the group's.
    StaleTopology = 0,
    /// A topic that the topology reads does not exist.
    MissingSourceTopics = 1,
    /// Topics do not have the partition counts that the topology needs.
    IncorrectlyPartitionedTopics = 2,
    /// Internal topics are being created.
    MissingInternalTopics = 3,
    /// A member has requested a shutdown of the application.
    ShutdownApplication = 4,
    /// The next assignment is not due yet.
    AssignmentDelayed = 5,
}

/// The tasks and internal topics of a topology, derived from the existing topics.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Layout {
    /// The number of tasks of each subtopology. Empty if it cannot be derived.
    pub tasks: BTreeMap<String, i32>,
    /// The partition count of each internal topic.
    pub counts: BTreeMap<String, i32>,
    /// The internal topics to create.
    pub missing: Vec<InternalTopic>,
    /// Why no task can run.
    pub problem: Option<(Status, String)>,
}

type Counts<'a> = BTreeMap<&'a str, i32>;

impl Subtopology {
    /// All topics that its tasks consume.
    pub fn inputs(&self) -> impl Iterator<Item = &str> {
        self.sources
            .iter()
            .chain(self.repartition_sources.iter().map(|topic| &topic.name))
            .map(|name| &**name)
    }

    /// The largest partition count among its inputs, once all are known.
    fn width(&self, counts: &Counts<'_>) -> Option<i32> {
        self.inputs().map(|name| counts.get(name).copied()).try_fold(0, |most, count| Some(most.max(count?)))
    }
}

impl Topology {
    /// Returns every topic in the topology, possibly with duplicates.
    pub fn topics(&self) -> impl Iterator<Item = &str> {
        self.subtopologies.values().flat_map(|part| {
            let changelogs = part.changelogs.iter().map(|topic| &topic.name);
            part.inputs().chain(part.repartition_sinks.iter().chain(changelogs).map(|name| &**name))
        })
    }

    /// Derives the numbers of tasks and the internal topics. `existing` returns the partition count of a
    /// topic.
    ///
    /// # Errors
    /// The topology is invalid, whichever topics exist.
    pub fn layout(&self, existing: &dyn Fn(&str) -> Option<i32>) -> Result<Layout, String> {
        let unready = |status, why| Ok(Layout { problem: Some((status, why)), ..Layout::default() });
        let parts = || self.subtopologies.values();
        let sources: BTreeSet<&str> =
            parts().flat_map(|part| &part.sources).map(|name| &**name).collect_tree();
        let absent: Vec<&str> = sources.iter().copied().filter(|name| existing(name).is_none()).collect();
        if !absent.is_empty() {
            return unready(
                Status::MissingSourceTopics,
                format!("Source topics {} are missing.", summary(&absent)),
            );
        }
        let mut counts: Counts<'_> =
            sources.into_iter().filter_map(|name| Some((name, existing(name)?))).collect_tree();
        self.count_repartitions(&mut counts)?;
        for part in parts() {
            for group in &part.copartitioned {
                if let Some(why) = equalize(part, group, &mut counts)? {
                    return unready(Status::IncorrectlyPartitionedTopics, why);
                }
            }
        }
        let mut layout = Layout::default();
        let mut internal: BTreeMap<&str, InternalTopic> = BTreeMap::new();
        for (id, part) in &self.subtopologies {
            let width = part.width(&counts).filter(|width| 0 < *width);
            let width = width.ok_or_else(|| format!("No source topics found for subtopology {id}"))?;
            layout.tasks.insert(id.clone(), width);
            let repartitions = part.repartition_sources.iter().map(|topic| (topic, counts[&*topic.name]));
            for (topic, partitions) in repartitions.chain(part.changelogs.iter().map(|topic| (topic, width)))
            {
                let known =
                    internal.entry(&topic.name).or_insert(InternalTopic { partitions, ..topic.clone() });
                known.partitions = known.partitions.max(partitions);
            }
        }
        let tasks: i64 = layout.tasks.values().map(|count| i64::from(*count)).sum();
        if STREAMS_TASKS_MAX < tasks as usize {
            let why = format!(
                "The topology has {tasks} tasks, and the limit is {STREAMS_TASKS_MAX}: use fewer partitions."
            );
            return unready(Status::IncorrectlyPartitionedTopics, why);
        }
        for (name, topic) in internal {
            layout.counts.insert(name.to_owned(), topic.partitions);
            match existing(name) {
                Some(count) if count == topic.partitions => {}
                Some(count) => {
                    let expected = topic.partitions;
                    let why = format!(
                        "Existing topic {name} has different number of partitions: expected {expected}, found {count}"
                    );
                    return unready(Status::IncorrectlyPartitionedTopics, why);
                }
                None => layout.missing.push(topic),
            }
        }
        if !layout.missing.is_empty() {
            let names: Vec<&str> = layout.missing.iter().map(|topic| &*topic.name).collect();
            let why = format!("Internal topics are missing: {}", summary(&names));
            layout.problem = Some((Status::MissingInternalTopics, why));
        }
        Ok(layout)
    }

    /// Sets each repartition topic's partition count: the configured count, or else that of the subtopology
    /// that writes to it.
    fn count_repartitions<'a>(&'a self, counts: &mut Counts<'a>) -> Result<(), String> {
        let read = || self.subtopologies.values().flat_map(|part| &part.repartition_sources);
        counts.extend(
            read().filter(|topic| 0 < topic.partitions).map(|topic| (&*topic.name, topic.partitions)),
        );
        let mut waiting: Vec<&Subtopology> = self.subtopologies.values().collect();
        while !waiting.is_empty() {
            let before = counts.len();
            waiting.retain(|part| {
                // As in Kafka, one known input is enough, so that a topology may feed its own output back.
                let width = part.inputs().filter_map(|name| counts.get(name).copied()).max();
                for sink in &part.repartition_sinks {
                    width.into_iter().for_each(|width| _ = counts.entry(sink).or_insert(width));
                }
                part.repartition_sinks.iter().any(|sink| !counts.contains_key(&**sink))
            });
            if !waiting.is_empty() && counts.len() == before {
                return Err("Failed to compute number of partitions for all repartition topics. There may be loops in the topology that cannot be resolved.".into());
            }
        }
        match read().find(|topic| !counts.contains_key(&*topic.name)) {
            Some(_) => Err("Failed to compute number of partitions for all repartition topics, because a repartition source topic is never used as a sink topic.".into()),
            None => Ok(()),
        }
    }
}

/// Gives the repartition topics of a copartition group the partition count of its other topics. Returns the
/// reason if that is impossible.
fn equalize<'a>(
    part: &'a Subtopology,
    group: &Copartitioned,
    counts: &mut Counts<'a>,
) -> Result<Option<String>, String> {
    fn pick<'a, T>(all: &'a [T], positions: &[i16]) -> Result<Vec<&'a T>, String> {
        let one = |at: &i16| usize::try_from(*at).ok().and_then(|at| all.get(at));
        let picked: Option<_> = positions.iter().map(one).collect();
        picked
            .ok_or_else(|| "A copartition group refers to a topic that its subtopology does not have.".into())
    }
    let repartitions = pick(&part.repartition_sources, &group.repartition_sources)?;
    let (fixed, flexible): (Vec<&InternalTopic>, Vec<_>) =
        repartitions.into_iter().partition(|topic| 0 < topic.partitions);
    let given = pick(&part.sources, &group.sources)?.into_iter().chain(fixed.iter().map(|topic| &topic.name));
    let given: Counts<'_> = given.map(|name| (&**name, counts[&**name])).collect_tree();
    if 1 < given.values().collect_tree::<BTreeSet<_>>().len() {
        let each: Vec<String> = given.iter().map(|(name, count)| format!("{name}={count}")).collect();
        return Ok(Some(format!(
            "Following topics do not have the same number of partitions: [{{{}}}]",
            each.join(", ")
        )));
    }
    let largest = flexible.iter().map(|topic| counts[&*topic.name]).max();
    if let Some(count) = given.into_values().next().or(largest) {
        counts.extend(flexible.into_iter().map(|topic| (&*topic.name, count)));
    }
    Ok(None)
}

fn summary(names: &[&str]) -> String {
    const SHOWN: usize = 3;
    match names.split_at_checked(SHOWN) {
        Some((shown, rest @ [_, ..])) => format!("{} and {} additional topics", shown.join(", "), rest.len()),
        _ => names.join(", "),
    }
}
