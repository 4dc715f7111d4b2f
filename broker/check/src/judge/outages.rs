//! Finds the periods in which clients waited for a service without success.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use ottla_base::collect::FromItems;

use crate::{
    history::{History, Moment, Name, Operation, Read, Request, Status, TopicPartition},
    report::{Outage, Service, Time},
};

/// Requests that are served together: if one succeeds, the service is there for all.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Stream {
    /// A partition may accept `acks=1` while `acks=all` waits, and plain records while transactional ones wait.
    Produce {
        to: TopicPartition,
        acks: Option<i16>,
        is_transactional: bool,
    },
    Transactions {
        producer: Name,
    },
    Offsets {
        group: Name,
        commits: bool,
    },
}

/// An outage of one partition, group or producer.
struct Period {
    service: Service,
    start: u64,
    end: u64,
    recovered: bool,
    affected: String,
    error: Option<Name>,
}

/// Returns the outages of at least `length_min`, in the order of their starts. Those of one service that overlap are merged.
pub(super) fn find(history: &History, length_min: Duration) -> Vec<Outage> {
    let length_min_ms = u64::try_from(length_min.as_millis()).unwrap_or(u64::MAX).max(1);
    let mut streams: BTreeMap<Stream, Vec<&Request>> = BTreeMap::new();
    for request in &history.requests {
        streams.entry(stream(history, request)).or_default().push(request);
    }
    let mut periods = Vec::new();
    for (stream, requests) in streams {
        periods.extend(of_requests(history, stream, &requests, length_min_ms));
    }
    for partition in history.partitions.keys() {
        periods.extend(of_reads(history, *partition, length_min_ms));
    }
    merge(history, periods)
}

fn stream(history: &History, request: &Request) -> Stream {
    match request.operation {
        Operation::Send { to, transaction } => {
            let acks = history.producers[&request.client].acks;
            Stream::Produce { to, acks, is_transactional: transaction.is_some() }
        }
        Operation::EndTransaction { .. } => Stream::Transactions { producer: request.client },
        Operation::CommitOffset { group, .. } => Stream::Offsets { group, commits: true },
        Operation::FetchOffset { group, .. } => Stream::Offsets { group, commits: false },
    }
}

/// A period begins with a request, or with a success while others wait, and ends with the next success.
fn of_requests(history: &History, stream: Stream, requests: &[&Request], length_min_ms: u64) -> Vec<Period> {
    let (service, affected) = match stream {
        Stream::Produce { to, .. } => (Service::Produce, history.partition_name(to)),
        Stream::Transactions { producer } => {
            (Service::Transactions, format!("producer {}", history.name(producer)))
        }
        Stream::Offsets { group, .. } => (Service::Offsets, format!("group {}", history.name(group))),
    };
    // Each event has the change in the number of requests that wait. Nobody waits for a response that never comes.
    let mut events: Vec<(Moment, i32, Option<Status>)> = Vec::new();
    for request in requests {
        events.push((request.at, i32::from(request.response.is_some()), None));
        events.extend(request.response.map(|(at, status)| (at, -1, Some(status))));
    }
    events.sort_unstable_by_key(|(at, ..)| at.line);
    let mut periods = Vec::new();
    let mut add = |since: Option<u64>, end: u64, recovered: bool, error: Option<Name>| {
        if let Some(start) = since.filter(|start| length_min_ms <= end.saturating_sub(*start)) {
            periods.push(Period { service, start, end, recovered, affected: affected.clone(), error });
        }
    };
    let (mut waiting, mut since, mut error) = (0, None, None);
    for &(at, change, status) in &events {
        waiting += change;
        match status {
            None => since = since.or(Some(at.time)),
            Some(Status::Ok(_)) => {
                add(since, at.time, true, error.take());
                since = (0 < waiting).then_some(at.time);
            }
            Some(Status::Failed(why) | Status::Unknown(why)) => error = error.or(why),
        }
    }
    add(since, events.last().map_or(0, |(at, ..)| at.time), false, error);
    periods
}

/// A period lasts while a group or a single consumer gets nothing from a partition, although its next record is confirmed.
fn of_reads(history: &History, of: TopicPartition, length_min_ms: u64) -> Vec<Period> {
    let partition = &history.partitions[&of];
    let mut periods = Vec::new();
    let mut add = |start: u64, end: u64, recovered: bool| {
        if length_min_ms <= end.saturating_sub(start) {
            let affected = history.partition_name(of);
            periods.push(Period { service: Service::Consume, start, end, recovered, affected, error: None });
        }
    };
    let mut latest: BTreeMap<Name, &Read> = BTreeMap::new();
    for read in &partition.reads {
        let before = latest.insert(read.group.unwrap_or(read.client), read);
        // Most reads follow closely on the one before, and need no look at their record.
        let Some(before) =
            before.filter(|before| length_min_ms <= read.at.time.saturating_sub(before.at.time))
        else {
            continue;
        };
        if let Some(confirmed) = history.sent(read.value, of).and_then(|sent| sent.confirmed()) {
            add(before.at.time.max(confirmed.time), read.at.time, true);
        }
    }
    // A reader that never came back was without service for as long as the producer of its next record went on.
    let mut last_confirmed: BTreeMap<Name, u64> = BTreeMap::new();
    for sent in history.sent_to(of) {
        last_confirmed.extend(sent.confirmed().map(|at| (sent.request.client, at.time)));
    }
    for last in latest.into_values() {
        let unread =
            &partition.stored[partition.stored.partition_point(|(offset, _)| *offset <= last.offset)..];
        let next = unread.iter().find_map(|(_, value)| {
            let sent = history.sent(*value, of)?;
            Some((sent.request.client, sent.confirmed()?))
        });
        if let Some((producer, confirmed)) = next {
            add(last.at.time.max(confirmed.time), last_confirmed[&producer], false);
        }
    }
    periods
}

fn merge(history: &History, mut periods: Vec<Period>) -> Vec<Outage> {
    periods.sort_by_key(|period| (period.service, period.start));
    let mut merged: Vec<(Period, BTreeSet<String>)> = Vec::new();
    for period in periods {
        match merged.last_mut() {
            Some((last, affected)) if last.service == period.service && period.start < last.end => {
                last.end = last.end.max(period.end);
                last.recovered &= period.recovered;
                last.error = last.error.or(period.error);
                affected.insert(period.affected);
            }
            _ => {
                let affected = BTreeSet::from_items([period.affected.clone()]);
                merged.push((period, affected));
            }
        }
    }
    merged.sort_by_key(|(period, _)| period.start);
    let outage = |(period, affected): (Period, BTreeSet<String>)| Outage {
        service: period.service,
        start: Time(period.start),
        end: Time(period.end),
        duration_ms: period.end - period.start,
        recovered: period.recovered,
        affected: affected.into_iter().collect(),
        error: period.error.map(|error| history.name(error).to_owned()),
    };
    merged.into_iter().map(outage).collect()
}
