//! The story of a queue's record: its life in the shared topic, and the leaders of the share coordinators.

use std::time::Duration;

use ottla_core::{
    shard::LogRecord,
    share::state::{Record, StateBatch},
};

use super::{
    culprit::{Culprit, words},
    logs::{BROKERS, Logs},
    nodes,
    step::{Cause, Kind, Step},
};
use crate::journal::{Entry, Fact};

const STATE_TOPIC: &str = "__share_group_state";
const GROUP: &str = "workers";
const IDS: [&str; 11] = [
    "TWO HOLDERS",
    "RETURNED",
    "WRONG COUNT",
    "DELETED",
    "NOT DUE",
    "UNPROCESSED",
    "UNCOUNTED",
    "WRONG LETTER",
    "NO START",
    "WRONG LAG",
    "EPOCH FELL",
];

/// Whether a violation is about the queue. Its sentence then numbers a partition of the shared topic.
pub(super) fn is_of_queue(violation: &str) -> bool {
    violation.split(':').next().is_some_and(|id| IDS.contains(&id) || id.starts_with("QUEUE"))
}

/// What else decides a delivery: the elections of share coordinators, and the crashes of workers.
pub(super) fn steps(journal: &[Entry]) -> Vec<Step> {
    let (mut steps, end) = (Vec::new(), nodes::final_restart(journal));
    for entry in journal {
        match &entry.fact {
            Fact::Decided { partition, before: Some(before), after, .. }
                if partition.starts_with(STATE_TOPIC) && before.leader != after.leader =>
            {
                let leader = after.leader.map_or("no broker".to_owned(), |leader| format!("b{leader}"));
                let what =
                    format!("decides as the controller: {leader} is the share coordinator of {partition}");
                steps.push(Step::of(entry, Kind::Decision, what));
            }
            Fact::Crashed(_) if entry.node.starts_with('q') && entry.at < end => {
                steps.extend(nodes::crash(entry, end))
            }
            _ => {}
        }
    }
    steps
}

/// Whether a record of the share coordinators says that the workers have finished an offset.
fn finishes(record: &Record, partition: i32, offset: i64) -> bool {
    let (key, start, batches) = match record {
        Record::Snapshot(key, Some(snapshot)) => (key, snapshot.state.start, &snapshot.state.batches),
        Record::Update(key, update) => (key, update.start, &update.batches),
        _ => return false,
    };
    let has_it =
        |batch: &StateBatch| batch.state.is_finished() && (batch.first.0..=batch.last.0).contains(&offset);
    (&*key.group, key.partition.index.0) == (GROUP, partition)
        && (start.is_some_and(|start| offset < start.0) || batches.iter().any(has_it))
}

/// The cause of RETURNED, if the share coordinators' log did not have the acknowledgement when the record was delivered again.
pub(super) fn returned(violation: &str, culprit: &Culprit, journal: &[Entry]) -> Option<Cause> {
    let after = |name: &str| words(violation).skip_while(|word| *word != name).nth(1);
    let (partition, offset, leader) = (culprit.partition?, culprit.offset?, after("from")?);
    let again = Duration::try_from_secs_f64(after("at")?.strip_suffix('s')?.parse().ok()?).ok()?;
    let logs = Logs::read(journal, BROKERS);
    let earlier =
        logs.records.iter().filter(|record| record.topic() == STATE_TOPIC && record.entry.at < again);
    let finishing = earlier.filter(|record| {
        let decoded = Record::decode(Some(&record.key[..]), record.value.as_deref());
        decoded.ok().flatten().is_some_and(|decoded| finishes(&decoded, partition, offset))
    });
    let delivery = Step::new(again, leader, Kind::Client, format!("has delivered offset {offset} again"));
    match finishing.max_by_key(|record| record.is_kept) {
        None => Cause::new(
            "a leader has confirmed an acknowledgement that no share coordinator had written",
            [delivery],
        ),
        Some(record) if record.is_kept => None,
        Some(record) => {
            let loss = logs.replacement(record.entry, record.partition, record.offset)?;
            let steps = [record.step("the acknowledgement"), loss, delivery];
            Cause::new("the next share coordinator's log lacks the confirmed acknowledgement", steps)
        }
    }
}
