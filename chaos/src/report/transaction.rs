//! The story of a transaction: what its client was told, and the records and markers in the logs.

use std::collections::BTreeSet;

use super::trace::{Event, Kind, Step, Story, crashes, logs, number_after, remarks, words};

/// The markers among which the replacement of a lost one is looked for.
const REPLACED_WITHIN: usize = 32;

/// The writes of one record that are followed. A copier that is stuck repeats them without end.
const STEPS_MAX: usize = 40;
const UNENDED: &str = ", and no marker ever follows";

/// The story of a violation, if that names a record of a transaction, or a transaction is stuck.
pub(super) fn story(violation: &str, events: &[Event<'_>]) -> Option<Story> {
    let mut seen = BTreeSet::new();
    let mut writes = remarks(events, "batch", Kind::Disk);
    // The leader writes first. Followers and compaction write the same again.
    writes.retain(|write| seen.insert(write.what.clone()));
    let is_stuck = violation.starts_with("STUCK") && !violation.contains("after the last fault");
    let open = |of: Option<i64>| {
        let mut ended = BTreeSet::new();
        let open = writes.iter().rev().filter(|write| {
            let place = (producer(write), partition(write));
            if is_marker(write) {
                ended.insert(place);
            }
            !ended.contains(&place) && (of.is_none() || of == place.0)
        });
        open.min_by_key(|write| write.at)
    };
    let last = || {
        let writer = format!("writes t{}-", words(violation).find_map(|word| word.strip_prefix("writer-"))?);
        writes.iter().rfind(|write| write.what.starts_with(&writer) && !write.what.contains(" to copied-"))
    };
    let open = if is_stuck { open(last().and_then(producer)) } else { None };
    let records = records_in(if is_stuck { &open.or_else(last)?.what } else { violation });
    let transactions: Vec<&str> =
        records.iter().filter_map(|record| Some(record.rsplit_once('-')?.0)).collect();
    let is_part = |step: &&Step| transactions.iter().any(|name| step.what.contains(name));
    let told = remarks(events, "transaction", Kind::Client);
    let own = [&writes, &told].into_iter().flat_map(|steps| steps.iter().filter(is_part).take(STEPS_MAX));
    let own: Vec<&Step> = own.chain(open).collect();
    let producers: BTreeSet<_> = own.iter().map(|own| producer(own)).collect();
    let markers = own.iter().filter_map(|write| marker_of(write, &writes));
    let times =
        || own.iter().copied().filter(|step| !is_read(step)).chain(markers.clone()).map(|step| step.at);
    let during = times().min()?..=times().max()?;
    let is_beside = |step: &&Step| {
        let is_alike = || match step.kind {
            Kind::Disk => producers.contains(&producer(step)),
            _ => own.iter().any(|own| own.node == step.node),
        };
        own.contains(step) || !is_read(step) && during.contains(&step.at) && is_alike()
    };
    let mut life: Vec<Step> = writes.iter().chain(&told).filter(is_beside).cloned().collect();
    let is_of_them = |state: &Step| {
        let is_late = *during.end() < state.at && !is_stuck;
        *during.start() <= state.at && !is_late && producers.contains(&producer(state))
    };
    life.extend(remarks(events, "state", Kind::Decision).into_iter().filter(is_of_them));
    life.extend(crashes(events).into_iter().filter(|crash| *during.start() <= crash.at));
    life.extend(troubles(violation, events).into_iter().filter(|step| during.contains(&step.at)));
    let Some(open) = open else {
        return Some(Story::new("the transaction", life, |life| guilty(violation, &records, life)));
    };
    life.iter_mut().filter(|step| *step == open).for_each(|step| step.what += UNENDED);
    Some(Story::new("the transaction", life, |life| {
        let state = life.iter().rfind(|step| step.kind == Kind::Decision && producer(step) == producer(open));
        let is_later =
            |step: &&Step| state.is_some_and(|state| state.node == step.node && state.at < step.at);
        let crash = life.iter().filter(is_later).find(|step| matches!(step.kind, Kind::Fault | Kind::End));
        life.iter().filter(|step| step.what.ends_with(UNENDED)).chain(state).chain(crash).collect()
    }))
}

/// The errors of brokers. For a wrong copy also the changes to the logs that hold the copier's offsets.
fn troubles(violation: &str, events: &[Event<'_>]) -> Vec<Step> {
    let mut steps = logs(events);
    steps.retain(|log| log.what.starts_with("logs ERROR"));
    steps.extend(events.iter().filter(|_| violation.starts_with("COPIED")).filter_map(|event| {
        let (index, what) = event.what.strip_prefix("# __consumer_offsets-")?.split_once(": ")?;
        match words(what).next()? {
            "loses" => Some(event.step(Kind::Damage, what)),
            "compacts" | "truncates" => {
                Some(event.step(Kind::Trouble, format!("{what} in __consumer_offsets-{index}")))
            }
            _ => None,
        }
    }));
    steps
}

/// The values of records in a sentence, such as `t0-00013-2`: writer, transaction and record.
fn records_in(sentence: &str) -> Vec<&str> {
    let is_record = |word: &&str| {
        let numbers = word.strip_prefix(['t', 'z']).unwrap_or_default().split('-');
        numbers.map(|number| number.parse::<u32>().is_ok()).eq([true; 3])
    };
    words(sentence).filter(is_record).collect()
}

fn producer(write: &Step) -> Option<i64> {
    number_after(&write.what, "producer")
}

fn partition(write: &Step) -> Option<&str> {
    words(write.what.split_once(" to ")?.1).next()
}

fn is_read(step: &Step) -> bool {
    step.what.starts_with("reads")
}

fn is_marker(write: &Step) -> bool {
    write.kind == Kind::Disk && write.what.contains(" marker ")
}

/// The marker that decides the fate of a write: its producer's next in the partition.
fn marker_of<'a>(write: &Step, steps: &'a [Step]) -> Option<&'a Step> {
    let later = &steps[steps.partition_point(|step| step.at < write.at)..];
    let first = later.iter().find(|s| {
        is_marker(s)
            && (producer(s), partition(s)) == (producer(write), partition(write))
            && number_after(&write.what, "offset") < number_after(&s.what, "offset")
    })?;
    // Another marker may take the place of one that was lost.
    let place = |s: &'a Step| (producer(s), partition(s), number_after(&s.what, "offset"));
    later
        .iter()
        .filter(|s| is_marker(s))
        .take(REPLACED_WITHIN)
        .filter(|s| place(s) == place(first))
        .last()
        .or(Some(first))
}

/// A state that the coordinator has forgotten or left unfinished, with the one that followed.
fn unfinished(life: &[Step], is_stuck: bool) -> Vec<&Step> {
    let states = || life.iter().filter(|step| step.kind == Kind::Decision);
    if is_stuck {
        return states().next_back().into_iter().collect();
    }
    let broken = states().enumerate().find_map(|(at, state)| {
        let next = states().skip(at + 1).find(|next| producer(next) == producer(state))?;
        let follows = match words(&state.what).nth(2)? {
            "Ongoing" => next.what.contains("Ongoing") || next.what.contains("Prepare"),
            status => next.what.contains(status.strip_prefix("Prepare")?),
        };
        (!follows).then(|| vec![state, next])
    });
    broken.unwrap_or_default()
}

fn guilty<'a>(violation: &str, records: &[&str], life: &'a [Step]) -> Vec<&'a Step> {
    let id = violation.split(':').next().unwrap_or_default();
    let names = |step: &&Step| records.iter().any(|record| step.what.contains(record));
    let told = || life.iter().filter(|step| step.kind == Kind::Client);
    let writes = life.iter().filter(|step| step.kind == Kind::Disk).filter(names);
    let writes = writes.filter(|write| (id == "COPIED") == write.what.contains(" to copied-"));
    match id {
        "READ OPEN" => {
            let read = told().filter(names).find(|step| is_read(step));
            let markers = writes.clone().filter_map(|write| marker_of(write, life));
            markers
                .filter(|marker| read.is_some_and(|read| marker.at <= read.at))
                .chain(writes)
                .chain(read)
                .collect()
        }
        "ZOMBIE" => {
            let accepted = told().rfind(|step| step.what.starts_with("has succeeded"));
            let before = || told().filter(|step| accepted.is_some_and(|accepted| step.at <= accepted.at));
            before().rfind(|step| step.what.starts_with("starts")).into_iter().chain(accepted).collect()
        }
        _ => {
            let mut steps: Vec<&Step> =
                writes.flat_map(|write| [Some(write), marker_of(write, life)]).flatten().collect();
            let is_own = |step: &&Step| {
                words(&step.what)
                    .any(|word| records[0].rsplit_once('-').is_some_and(|(name, _)| name == word))
            };
            steps.extend(
                told().filter(is_own).filter(|step| id != "COPIED" && !step.what.starts_with("begins")),
            );
            if id == "ABORTED" || id == "COPIED" {
                steps.extend(told().filter(names).find(|step| is_read(step)));
            }
            steps.extend(unfinished(life, id == "STUCK"));
            steps.extend(life.iter().find(|step| step.kind == Kind::Damage));
            // A node that starts again rebuilds what it knows of transactions.
            let last = steps.iter().map(|step| step.at).max().filter(|_| id != "STUCK").unwrap_or(u64::MAX);
            let is_of_a_writer =
                |crash: &&Step| steps.iter().any(|s| s.node == crash.node && s.at < crash.at);
            let crash = life
                .iter()
                .filter(|s| matches!(s.kind, Kind::Fault | Kind::End) && s.at < last)
                .find(is_of_a_writer);
            steps.into_iter().chain(crash).collect()
        }
    }
}
