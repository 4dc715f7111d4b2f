//! The story of a transaction: its records and markers in the logs, its coordinator's states, and what its client was told.

use std::{collections::BTreeMap, time::Duration};

use ottla_core::{
    env::disk::parent,
    record::{
        BatchView,
        batch::{batches, records},
        marker::Marker,
        retain::plain,
    },
    shard::LogRecord,
    transaction::{Record, Status},
};

use super::{
    culprit::{Culprit, words},
    nodes,
    step::{Cause, Kind, Step, Story},
};
use crate::{
    journal::{Entry, Fact},
    plan::Topic,
};

/// A record or a marker of a transaction, as its leader has appended it.
struct Append {
    partition: String,
    offset: i64,
    producer: i64,
    /// The record's value, or whether the marker commits.
    content: Result<String, bool>,
    step: Step,
}

/// The batches that leaders have appended. Of several at one offset only the last stays: the others were truncated.
fn appended(journal: &[Entry]) -> Vec<(&Entry, &str, BatchView<'_>)> {
    let mut found = BTreeMap::<(&str, i64), (usize, &Entry, BatchView<'_>)>::new();
    for (number, entry) in journal.iter().enumerate().filter(|(_, entry)| entry.node.starts_with('b')) {
        let Fact::Wrote { path, bytes, .. } = &entry.fact else { continue };
        for (_, batch) in batches(if path.ends_with(".log") { bytes } else { &[] }) {
            let place = (parent(path), batch.base_offset().0);
            if found.get(&place).is_none_or(|(.., known)| known.leader_epoch() < batch.leader_epoch()) {
                found.insert(place, (number, entry, batch));
            }
        }
    }
    let mut all: Vec<_> = found.into_iter().collect();
    all.sort_by_key(|(place, (number, ..))| (*number, place.1));
    all.into_iter().map(|((partition, _), (_, entry, batch))| (entry, partition, batch)).collect()
}

/// The transactional records and markers of all logs, and the states of the coordinators with their producers.
fn read(journal: &[Entry]) -> (Vec<Append>, Vec<(i64, Step)>) {
    let (mut appends, mut states) = (Vec::new(), Vec::new());
    for (entry, partition, batch) in appended(journal) {
        let is_state = partition.starts_with(Topic::Transactions.name());
        let plain =
            if is_state || batch.is_transactional() { plain(&batch).unwrap_or_default() } else { continue };
        for record in records(&plain) {
            if is_state {
                if let Ok(Some(Record { id, value: Some(state) })) = Record::decode(record.key, record.value)
                {
                    let what = format!("coordinates {id}: {:?} in epoch {}", state.status, state.epoch);
                    states.push((state.producer.0, Step::of(entry, Kind::Decision, what)));
                }
                continue;
            }
            let (offset, producer) =
                (batch.base_offset().0 + record.offset_delta, batch.producer_id().map_or(-1, |id| id.0));
            let text =
                record.value.filter(|value| value.iter().all(u8::is_ascii_graphic)).unwrap_or_default();
            let content = Marker::of(&batch)
                .map_or(Ok(String::from_utf8_lossy(text).into_owned()), |marker| Err(marker.is_committed));
            let what = match &content {
                Ok(value) if value.is_empty() => "a record",
                Ok(value) => value,
                Err(true) => "a commit marker",
                Err(false) => "an abort marker",
            };
            let what = format!(
                "writes {what} to {partition} at offset {offset}, for producer {producer} in epoch {}",
                batch.producer_epoch()
            );
            appends.push(Append {
                partition: partition.to_owned(),
                offset,
                producer,
                content,
                step: Step::of(entry, Kind::Disk, what),
            });
        }
    }
    (appends, states)
}

/// The story of a violation, if that names a record of a transaction.
pub(super) fn story(violation: &str, culprit: &Culprit, partition: &str, journal: &[Entry]) -> Option<Story> {
    let id = violation.split(':').next()?;
    let is_by_place = match id {
        "ABORTED" | "WRONG FETCH" => true,
        "LOST" => violation.contains("transaction"),
        "STUCK" => violation.contains("stays open"),
        _ => false,
    };
    let (appends, states) = read(journal);
    let is_named = |append: &&Append| {
        let is_of_topic = (id == "COPIED") == append.partition.starts_with("copied");
        let has_value = is_of_topic
            && append.content.as_ref().is_ok_and(|value| words(violation).any(|word| word == value));
        has_value
            || is_by_place
                && append.content.is_ok()
                && append.partition == partition
                && Some(append.offset) == culprit.offset
    };
    let named: Vec<&Append> = appends.iter().filter(is_named).collect();
    let marker_of = |record: &Append| {
        let is_later = |other: &&Append| {
            (other.producer, &other.partition) == (record.producer, &record.partition)
                && record.offset < other.offset
        };
        appends
            .iter()
            .filter(is_later)
            .filter(|other| other.content.is_err())
            .min_by_key(|marker| marker.offset)
    };
    let (first, markers) =
        (*named.first()?, named.iter().map(|record| marker_of(record)).collect::<Vec<_>>());
    let until =
        markers.iter().map(|marker| marker.map_or(u64::MAX, |marker| marker.step.at + 50_000)).max()?;
    let is_during = |step: &Step| (first.step.at.saturating_sub(50_000)..=until).contains(&step.at);
    let is_of_them = |producer: i64| named.iter().any(|record| record.producer == producer);
    let states: Vec<&Step> = states
        .iter()
        .filter(|(producer, step)| is_of_them(*producer) && is_during(step))
        .map(|(_, step)| step)
        .collect();
    let outcome = outcome(journal, first);
    let mut life = [nodes::faults(journal), nodes::logs(journal, &first.partition)].concat();
    life.extend(
        appends
            .iter()
            .filter(|append| is_of_them(append.producer) && is_during(&append.step))
            .map(|append| append.step.clone()),
    );
    life.extend(states.iter().copied().chain(&outcome).cloned());

    let fates: Vec<Option<bool>> = markers
        .iter()
        .map(|marker| marker.and_then(|marker| marker.content.as_ref().err().copied()))
        .collect();
    // Only the last state before the append counts: after an abort, the producer may have begun another transaction.
    let abort = states
        .iter()
        .copied()
        .rfind(|state| state.at < first.step.at)
        .filter(|state| id == "ZOMBIE" && state.what.contains("Abort in epoch"));
    let finding = match (id, &fates[..]) {
        ("STUCK" | "LOST", [None]) => Some("no marker ever follows the record"),
        ("LOST", [Some(false)]) => {
            Some("an abort marker ends the transaction, which its client has committed")
        }
        // A reader can also get a record too early, whose client then commits it.
        ("ABORTED", [Some(true)])
            if violation.contains("has aborted") || violation.contains("to its client") =>
        {
            Some("a commit marker ends the transaction, which its client has not committed")
        }
        ("ABORTED", [Some(false)]) => {
            Some("the log has an abort marker for the record, and a reader has received the record")
        }
        ("WRONG FETCH", [Some(false)]) if violation.contains("shows the aborted") => {
            Some("the log has an abort marker for the record, and the response does not list its transaction")
        }
        ("TORN", [Some(_), None] | [None, Some(_)]) => Some("a marker follows only one of the two records"),
        ("TORN", [Some(one), Some(other)]) if one != other => {
            Some("the records of one transaction have different markers")
        }
        ("TWICE" | "COPIED", [Some(true), Some(true)]) if named[0].content == named[1].content => {
            Some("the record was written and committed twice")
        }
        ("ZOMBIE", [_]) if abort.is_some() => {
            Some("the record was appended after its coordinator had aborted the transaction")
        }
        _ => None,
    };
    let last_state = states.last().filter(|_| fates.contains(&None)).copied();
    let steps = named
        .iter()
        .chain(markers.iter().flatten())
        .map(|append| &append.step)
        .chain(abort)
        .chain(last_state)
        .chain(&outcome)
        .cloned();
    let cause = finding.and_then(|finding| Cause::new(finding, steps));
    life.extend(cause.is_none().then(|| nodes::files(journal, &first.partition, None)).into_iter().flatten());
    Some(Story::new("the transaction", life, cause))
}

/// The last that the client of a record has learned about its transaction.
fn outcome(journal: &[Entry], record: &Append) -> Option<Step> {
    let (name, _) = record.content.as_ref().ok()?.rsplit_once('-')?;
    journal.iter().rev().find_map(|entry| {
        let Fact::Outcome { transaction, is_committed } = &entry.fact else { return None };
        let what = match is_committed {
            Some(true) => "takes {} for committed",
            Some(false) => "takes {} for not committed",
            None => "does not know the outcome of {}",
        };
        (transaction == name).then(|| Step::of(entry, Kind::Client, what.replace("{}", name)))
    })
}

/// A coordinator completes a decided transaction at once, so one that stays decided for this long is stuck.
const COMPLETED_WITHIN: Duration = Duration::from_secs(30);

/// The cause of a stall, if a transaction stays decided to the end of the run.
pub(super) fn incomplete(journal: &[Entry]) -> Option<Cause> {
    let (mut decided, end) = (BTreeMap::new(), journal.last()?.at);
    let is_state =
        |(_, partition, _): &(&Entry, &str, BatchView<'_>)| partition.starts_with(Topic::Transactions.name());
    for (entry, _, batch) in appended(journal).into_iter().filter(is_state) {
        for record in records(&plain(&batch).unwrap_or_default()) {
            let Ok(Some(Record { id, value })) = Record::decode(record.key, record.value) else { continue };
            match value.filter(|state| matches!(state.status, Status::PrepareCommit | Status::PrepareAbort)) {
                Some(state) => decided.insert(id, (entry, state.status)),
                None => decided.remove(&id),
            };
        }
    }
    let (id, (entry, status)) =
        decided.into_iter().find(|(_, (entry, _))| entry.at + COMPLETED_WITHIN < end)?;
    let step = Step::of(entry, Kind::Decision, format!("coordinates {id}: {status:?}"));
    Cause::new("a transaction was decided, and no coordinator has completed it", [step])
}
