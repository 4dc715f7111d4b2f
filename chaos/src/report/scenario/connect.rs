//! The first wrong step of a source or a sink, in the scenarios `connect` and `s3-sink`.

use std::collections::{BTreeMap, BTreeSet};

use ottla_core::collect::CollectTree;
use serde_json::Value as Json;

use crate::{
    journal::{Entry, Fact},
    report::{
        logs::{BROKERS, Logs, Record},
        step::{Cause, Kind, Step},
    },
};

/// The topics of `connect`. A record's key is a shard, and its value the number of a change.
const CHANGES: &str = "changes";
const DEAD_LETTERS: &str = "rejected";

pub(super) fn cause(violation: &str, journal: &[Entry]) -> Option<Cause> {
    let logs = Logs::read(journal, BROKERS);
    // The last writes to the bucket may be unseen when another check ends the run.
    let skipped = if violation.starts_with("S3-") { None } else { commit_of_unstored(&logs, journal) };
    let causes = [wrong_transaction(&logs), skipped, ignored_position(&logs, journal)];
    causes.into_iter().flatten().min_by_key(|cause| cause.steps.iter().map(|step| step.at).max())
}

/// The shard and the change that a record has.
fn change(record: &Record<'_>) -> Option<(i64, i64)> {
    serde_json::from_slice(&record.key).ok().zip(serde_json::from_slice(record.value.as_ref()?).ok())
}

/// A record's name in [`Fact::Stored`].
fn name(record: &Record<'_>) -> String {
    match change(record) {
        Some((shard, change)) => format!("change {change} of shard-{shard}"),
        None => String::from_utf8_lossy(&record.key).trim_matches('"').to_owned(),
    }
}

/// The shard of a source's offset, and the next change.
fn source_offset(record: &Record<'_>) -> Option<(i64, i64)> {
    let key: Json = serde_json::from_slice(&record.key).ok()?;
    let value: Json = serde_json::from_slice(record.value.as_ref()?).ok()?;
    key[1]["shard"].as_i64().zip(value["next"].as_i64())
}

/// The first transaction of a source that does not begin at the committed offsets, or does not commit its own.
fn wrong_transaction(logs: &Logs<'_>) -> Option<Cause> {
    let mut committed = BTreeMap::<i64, (i64, [Step; 2])>::new();
    for (decision, records) in logs.transactions() {
        let mut changes = BTreeMap::<i64, Vec<(i64, &Record<'_>)>>::new();
        let mut offsets = BTreeMap::<i64, (i64, Step)>::new();
        for record in records {
            if let Some((shard, change)) = change(record).filter(|_| record.topic() == CHANGES) {
                changes.entry(shard).or_default().push((change, record));
            } else if let Some((shard, next)) = source_offset(record) {
                offsets.insert(
                    shard,
                    (next, record.step(&format!("the source offset {next} of shard-{shard}"))),
                );
            }
        }
        for (shard, changes) in &changes {
            let (&(first, first_record), &(last, last_record)) = (changes.first()?, changes.last()?);
            // A bad change goes to the dead letters, so one may be missing.
            if let Some((next, earlier)) = committed.get(shard)
                && !(*next..=next + 1).contains(&first)
            {
                let steps = [first_record.step(&name(first_record)), decision.clone()];
                let finding = format!(
                    "a source task has continued shard-{shard} from another offset than the committed one"
                );
                return Cause::new(finding, earlier.iter().cloned().chain(steps));
            }
            if offsets.get(shard).is_none_or(|(next, _)| *next <= last) {
                let steps = [last_record.step(&name(last_record)), decision.clone()];
                let finding =
                    format!("a source task has committed records of shard-{shard} without their offset");
                return Cause::new(
                    finding,
                    offsets.remove(shard).map(|(_, step)| step).into_iter().chain(steps),
                );
            }
        }
        committed.extend(
            offsets.into_iter().map(|(shard, (next, step))| (shard, (next, [step, decision.clone()]))),
        );
    }
    None
}

/// The first commit of a sink's group that passes a record which neither the target nor the dead letters ever get.
fn commit_of_unstored(logs: &Logs<'_>, journal: &[Entry]) -> Option<Cause> {
    let letters = logs.records.iter().filter(|record| record.topic() == DEAD_LETTERS);
    let mut stored: BTreeSet<String> = letters.map(name).collect_tree();
    for entry in journal {
        if let Fact::Stored(names) = &entry.fact {
            stored.extend(names.iter().cloned());
        }
    }
    let mut commits = logs.commits();
    commits.retain(|commit| commit.record.is_visible() && commit.group.starts_with("connect-"));
    let mut first_missing = BTreeMap::new();
    commits.iter().find_map(|commit| {
        let missing = *first_missing.entry(&commit.partition).or_insert_with(|| {
            let mut own = logs.records.iter().filter(|record| record.partition == commit.partition);
            own.find(|record| record.is_visible() && !stored.contains(&name(record)))
        });
        let missing = missing.filter(|missing| missing.offset < commit.offset)?;
        let finding = format!(
            "a sink task has committed an offset past {}, which its target has not stored",
            name(missing)
        );
        Cause::new(finding, [missing.step(&name(missing)), commit.step()])
    })
}

/// The first record that a sink gets although its target has reported it as stored.
fn ignored_position(logs: &Logs<'_>, journal: &[Entry]) -> Option<Cause> {
    let changes = logs.records.iter().filter(|record| record.topic() == CHANGES && record.is_visible());
    let records: BTreeMap<String, &Record<'_>> = changes.map(|record| (name(record), record)).collect_tree();
    let mut positions = BTreeMap::<(&str, &str), (i64, &Entry)>::new();
    for entry in journal {
        match &entry.fact {
            Fact::Resumed { partition, offset } => {
                positions.insert((entry.node.as_str(), partition.as_str()), (*offset, entry));
            }
            Fact::Stored(names) => {
                for record in names.iter().filter_map(|name| records.get(name)) {
                    if let Some(&(position, told)) = positions.get(&(entry.node.as_str(), record.partition))
                        && record.offset < position
                    {
                        let learns = format!(
                            "learns that its target has {} below offset {position}",
                            record.partition
                        );
                        let stores = format!("stores {}, which is at offset {}", name(record), record.offset);
                        let steps =
                            [Step::of(told, Kind::Client, learns), Step::of(entry, Kind::Client, stores)];
                        return Cause::new("a sink task has not resumed at its target's offset", steps);
                    }
                }
            }
            _ => {}
        }
    }
    None
}
