//! A topic's records: a page of them, a search, or a live tail.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use askama::Template;
use futures_util::future::join;
use ottla_admin::{
    leaders::Leaders,
    reading::{Bounds, Latecomers, Start},
    sizes::Sizes,
};
use ottla_base::collect::CollectTree;
use ottla_client::{
    Env, consumer::Position, group_admin::Offsets, messages::generated::metadata::MetadataResponse,
};
use ottla_http::{StatusCode, text};
use ottla_serde::Part;

use super::topic;
use crate::{
    failure::Failure,
    format,
    params::{Params, url},
    records::{Decoder, Excerpt, Filter, Progress, Reader, Scan, Shown, window},
    view::{Action, Field, Form, Html, Notice, Page, Reply, Tone},
    visit::Visit,
};

type Ranges = BTreeMap<i32, Range<i64>>;

/// A number from here on is taken for milliseconds since 1970, unless the form says that it is an offset.
const TIME_MIN_MS: u64 = 100_000_000_000;

struct Row {
    time: String,
    partition: i32,
    offset: i64,
    href: String,
    key: Shown,
    value: Shown,
    headers: usize,
}

#[derive(Default, Template)]
#[template(path = "record_rows.html")]
struct Rows {
    rows: Vec<Row>,
}

#[derive(Default, Template)]
#[template(path = "records.html")]
struct Records {
    title: &'static str,
    links: Vec<Action>,
    progress: Option<Progress>,
    rows: Rows,
    empty: &'static str,
}

/// The response to a scan's request: its new state, and more rows.
#[derive(Template)]
#[template(path = "slice.html")]
struct Slice {
    progress: Progress,
    rows: Rows,
}

async fn rows<E: Env>(decoder: &mut Decoder<E>, topic: &str, records: Vec<Excerpt>) -> Rows {
    let mut rows = Vec::new();
    for record in records {
        let (partition, offset) = (record.partition, record.offset);
        rows.push(Row {
            time: format::time(record.timestamp),
            partition,
            offset,
            href: url(
                "record",
                &[("topic", topic), ("partition", &partition.to_string()), ("offset", &offset.to_string())],
            ),
            key: decoder.show(&record, Part::Key, false).await,
            value: decoder.show(&record, Part::Value, false).await,
            headers: record.header_count,
        });
    }
    Rows { rows }
}

fn form(params: &Params, partitions: usize) -> Form {
    let starts = [
        ("", "Newest"),
        ("oldest", "Oldest"),
        ("offset", "From an offset"),
        ("time", "From a time"),
        ("tail", "Live tail"),
    ];
    let numbers = (0..partitions).map(|index| (index.to_string(), index.to_string()));
    let fields = vec![
        Field::hidden("topic"),
        Field::choice("from", "Start", starts),
        Field::text("at", "Offset or time").example("1200, -1h, 2013-06-01"),
        Field::choice(
            "partition",
            "Partition",
            [(String::new(), "All".to_owned())].into_iter().chain(numbers),
        ),
        Field::text("key", "Key is"),
        Field::text("text", "Record contains"),
        Field::check("regex", "Regular expression"),
        Field::check("uncommitted", "Include uncommitted"),
    ];
    Form::filter("Show", fields, params)
}

/// Where to start. A value without a choice of its kind is taken for what it looks like.
fn start(params: &Params) -> &str {
    let is_offset = params.get("at").trim().replace(',', "").parse::<u64>().is_ok_and(|at| at < TIME_MIN_MS);
    match params.get("from") {
        "" | "oldest" if is_offset => "offset",
        "" | "oldest" if params.has("at") => "time",
        from => from,
    }
}

/// The ranges that the form selects. A partition whose leader does not respond is reported to `reader`, and is a latecomer.
async fn select<E: Env>(
    visit: &Visit<E>,
    leaders: &Leaders<'_, E>,
    (starts, ends): &(Offsets, Offsets),
    reader: &mut Reader<E>,
) -> Result<(Ranges, Latecomers), Failure> {
    let (params, name) = (&visit.params, visit.params.get("topic"));
    let partitions = leaders.topics.first().map_or(0, |topic| topic.partitions.len()) as i32;
    let chosen = match params.optional_number::<i32>("partition", "Partition")? {
        Some(index) if (0..partitions).contains(&index) => index..index + 1,
        Some(index) => return Err(Failure::missing(format!("the topic has no partition {index}"))),
        None => 0..partitions,
    };
    if start(params) == "tail" && params.has("at") {
        return Err(Failure::invalid("a live tail starts at the end: clear the field “Offset or time”"));
    }
    let offset: i64 = if start(params) == "offset" { params.number("at", "Offset or time")? } else { 0 };
    let by_time = if start(params) == "time" {
        let ms = ottla_input::time::parse_argument(
            &params.required("at", "Offset or time")?,
            visit.env().wall().0,
        );
        reader.since_ms = ms.map_err(Failure::invalid)?.max(0);
        Some(leaders.offsets(reader.since_ms, false).await)
    } else {
        None
    };
    let mut ranges = Ranges::new();
    let mut started = BTreeSet::new();
    let mut waiting = BTreeSet::new();
    for index in chosen {
        let place = (name.to_owned(), index);
        let first = by_time
            .as_ref()
            .map_or(Some(offset), |found| found.get(&place).map(|at| if *at < 0 { i64::MAX } else { *at }));
        match (starts.get(&place), ends.get(&place), first) {
            (Some(start), Some(end), Some(first)) => {
                ranges.insert(index, first.max(*start).min(*end)..*end);
                started.insert(place);
            }
            _ => {
                reader.lacks(index);
                waiting.insert(place);
            }
        }
    }
    let is_backwards = start(params).is_empty();
    for (index, at) in cursor(params) {
        if let Some(range) = ranges.get_mut(&index) {
            *range =
                if is_backwards { range.start..at.min(range.end) } else { at.max(range.start)..range.end };
        }
    }
    let from = match start(params) {
        "tail" => Position::Latest,
        "time" => Position::Timestamp(reader.since_ms),
        _ => Position::Offset(offset.max(0)),
    };
    let bounds =
        Bounds { from: Start::At(from), until: Position::Latest, is_committed: !params.has("uncommitted") };
    Ok((ranges, Latecomers::new(bounds, started, waiting)))
}

/// Writes what [`cursor`] reads.
fn write_cursor(positions: impl Iterator<Item = (i32, i64)>) -> String {
    positions.map(|(index, at)| format!("{index}:{at}")).collect::<Vec<_>>().join(".")
}

/// The position of each partition on a later page, as in `0:120.1:95`.
fn cursor(params: &Params) -> BTreeMap<i32, i64> {
    let pairs = params.get("cursor").split('.').filter_map(|pair| pair.split_once(':'));
    pairs.filter_map(|(index, offset)| Some((index.parse().ok()?, offset.parse().ok()?))).collect_tree()
}

async fn browse<E: Env>(
    visit: &Visit<E>,
    reader: &mut Reader<E>,
    ranges: Ranges,
    record_bytes: u64,
) -> Records {
    let (params, name) = (&visit.params, visit.params.get("topic"));
    let is_backwards = start(params).is_empty();
    let found = window::read(reader, ranges, is_backwards, record_bytes).await;
    let mut links = Vec::new();
    if params.has("cursor") {
        links.push(Action::link("First page", params.link(&[("cursor", "")])));
    }
    if !found.records.is_empty() && found.rest.values().any(|range| !range.is_empty()) {
        // A partition that is unavailable now keeps its position.
        let mut positions = cursor(params);
        positions.extend(
            found
                .rest
                .iter()
                .map(|(index, range)| (*index, if is_backwards { range.end } else { range.start })),
        );
        let cursor = write_cursor(positions.into_iter());
        links.push(Action::link(
            if is_backwards { "Older" } else { "Newer" },
            params.link(&[("cursor", &cursor)]),
        ));
    }
    links.push(Action::link("Live tail", params.link(&[("from", "tail"), ("at", ""), ("cursor", "")])));
    let mut decoder = Decoder::new(visit.client(), &visit.session.services, name);
    Records {
        title: if is_backwards { "Newest first" } else { "Oldest first" },
        links,
        progress: None,
        rows: rows(&mut decoder, name, found.records).await,
        empty: if !reader.problems().is_empty() {
            "No record could be read."
        } else if reader.hidden().is_some() {
            "There are no committed records here."
        } else if is_backwards && !params.has("cursor") {
            "There are no records."
        } else {
            "There are no records from here on."
        },
    }
}

async fn read<E: Env>(visit: &Visit<E>, metadata: &MetadataResponse) -> Result<Vec<Html>, Failure> {
    let (params, name, filter) = (&visit.params, visit.params.get("topic"), Filter::new(&visit.params)?);
    let started_ms = visit.env().wall().0;
    let brokers = visit.responding(metadata);
    let leaders = Leaders { nodes: visit.nodes(), brokers: &brokers, topics: &metadata.topics };
    let sizes = Sizes::of(visit.nodes(), &brokers, metadata.topics.first().and_then(topic::for_sizes));
    let (bounds, sizes) = join(leaders.bounds(), sizes).await;
    let mut reader = Reader::new(visit.client(), name, !params.has("uncommitted"));
    let (ranges, mut latecomers) = select(visit, &leaders, &bounds, &mut reader).await?;

    let is_tail = start(params) == "tail";
    if is_tail || !filter.is_empty() {
        let decoder = Decoder::new(visit.client(), &visit.session.services, name);
        let mut links = Vec::new();
        if is_tail {
            latecomers.follow(started_ms);
            let ends = write_cursor(ranges.iter().map(|(index, range)| (*index, range.end)));
            links.push(Action::link(
                "All since the start",
                params.link(&[("from", "oldest"), ("cursor", &ends)]),
            ));
        }
        let partition = params.optional_number::<i32>("partition", "Partition")?;
        reader.accepts(metadata.topics.first().map(|topic| topic.topic_id).unwrap_or_default());
        let scan = Scan::new(reader, decoder, filter, ranges, is_tail, latecomers, partition);
        let progress = Some(visit.session.scans.start(scan));
        return Ok(vec![
            Records {
                title: if is_tail { "Live tail" } else { "Search, oldest first in each partition" },
                links,
                progress,
                ..Records::default()
            }
            .into(),
        ]);
    }
    let (starts, ends) = &bounds;
    let per_record = ends.iter().filter_map(|(place, end)| {
        Some(sizes.of_partition(place)? / (end - starts.get(place)?).max(1) as u64)
    });
    let record_bytes = per_record.max().unwrap_or(0);
    let records = browse(visit, &mut reader, ranges, record_bytes).await;
    let mut blocks: Vec<Html> = Vec::new();
    let problems = reader.problems();
    if !problems.is_empty() {
        blocks.push(Notice::new(Tone::Bad, "Not all records can be read").lines(problems).into());
    }
    if let Some(hidden) = reader.hidden() {
        blocks.push(Notice::new(Tone::Plain, "Some records are not committed yet").line(&hidden).into());
    }
    blocks.push(records.into());
    Ok(blocks)
}

pub(super) async fn show<E: Env>(visit: &Visit<E>) -> Result<Page, Failure> {
    let (metadata, topic) = visit.topic().await?;
    let page = topic::page(visit, &topic, "Records").with(form(&visit.params, topic.partitions.len()));
    Ok(match read(visit, &metadata).await {
        Ok(blocks) => page.with_all(blocks),
        Err(failure) => page.failed(&failure),
    })
}

pub(super) async fn next_slice<E: Env>(visit: &Visit<E>) -> Result<Reply, Failure> {
    let found = visit.params.get("id").parse().ok().and_then(|id| visit.session.scans.find(id));
    let expired = || Failure::missing("this search has expired: load the page again");
    let running = found.ok_or_else(expired)?;
    if visit.params.has("stop") {
        running.stop();
        return Ok(Reply::Other(text(StatusCode::NO_CONTENT, "")));
    }
    let received: u64 = visit.params.get("received").parse().unwrap_or(0);
    let (found, progress) =
        running.clone().next(received, visit.params.has("resume")).await.ok_or_else(expired)?;
    let mut scan = running.scan.lock().await;
    let topic = scan.topic().to_owned();
    let rows = rows(&mut scan.decoder, &topic, found).await;
    Ok(Reply::Other(Html::from(Slice { progress, rows }).respond(StatusCode::OK)))
}
