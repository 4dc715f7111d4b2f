//! Reads partitions directly, without a group.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    io::{self, Write},
    time::Duration,
};

use ottla_admin::{
    reading::{Bounds, ENDLESS, Latecomers, Part, Ranges, Reader, Start},
    topics::missing,
};
use ottla_cli_common::{Failure, SAID_AFTER, terminal::note, topics::LEADER_WITHIN};
use ottla_client::{
    Client, ClientError, ErrorCode,
    batches::ReaderConfig,
    cluster_admin::Place,
    consumer::{ConsumerConfig, Position},
};
use ottla_core::{env::Env, types::Mono};
use ottla_net::env::TokioEnv;

use super::{ConsumeArguments, HeldUp, format::Renderer, is_unread, patience_with, selection::Selection};

/// The pause before leaders are looked up again.
const RETRY_AFTER: Duration = Duration::from_millis(100);
/// The longest wait for a response, after which the output and the partitions are checked again.
const POLL_MAX: Duration = Duration::from_secs(1);

/// Looks up the ranges of partitions that have a leader, which may be new and not ready yet.
async fn resolve(
    client: &Client<TokioEnv>,
    bounds: Bounds,
    mut places: Vec<Place>,
) -> Result<Ranges, ClientError> {
    let deadline = client.env().now() + LEADER_WITHIN;
    let mut ranges = Ranges::new();
    loop {
        let (found, failure) = bounds.resolve(client, &places).await;
        ranges.extend(found);
        match failure {
            None => return Ok(ranges),
            Some(e) if e.is_retriable() && client.env().now() < deadline => {}
            Some(e) => return Err(e),
        }
        places.retain(|place| !ranges.contains_key(place));
        client.env().sleep(RETRY_AFTER).await;
    }
}

fn with_leader(found: &BTreeMap<Place, bool>, has_leader: bool) -> Vec<Place> {
    found.iter().filter(|(_, is_led)| **is_led == has_leader).map(|(place, _)| place.clone()).collect()
}

fn assign(reader: &mut Reader<TokioEnv>, ranges: Ranges, follows: bool) {
    for ((topic, partition), range) in ranges {
        reader
            .assign(&(topic.as_str().into(), partition), if follows { range.start..ENDLESS } else { range });
    }
}

fn check_start(ranges: &Ranges, from: Start) -> Result<(), String> {
    match (from, ranges.iter().max_by_key(|(_, range)| range.end)) {
        (Start::At(Position::Offset(offset)), Some(((topic, partition), range))) if range.end < offset => {
            let what = if ranges.len() == 1 { format!("{topic}-{partition}") } else { topic.clone() };
            Err(format!("--from {offset}: {what} ends at {}", range.end))
        }
        _ => Ok(()),
    }
}

fn describe_leaderless(places: &BTreeSet<Place>) -> String {
    let names: Vec<String> = places.iter().map(|(topic, partition)| format!("{topic}-{partition}")).collect();
    format!(
        "no broker leads {}: start the brokers with its replicas (see `ottla cluster status`)",
        names.join(", ")
    )
}

/// The error that holds up reading. A partition whose leader is away does not, as long as another can be read.
fn obstacle(reader: &Reader<TokioEnv>) -> Option<ClientError> {
    let have_all_failed = reader.failures().len() >= reader.ranges().len();
    let is_damage = |e: &ClientError| {
        matches!(e, ClientError::Broker(ErrorCode::CorruptMessage | ErrorCode::KafkaStorageError, _))
    };
    let fatal = reader.failures().find(|(_, e)| !e.is_retriable());
    let ((topic, partition), error) =
        fatal.or_else(|| reader.failures().find(|(_, e)| have_all_failed || is_damage(e)))?;
    Some(match error {
        ClientError::Broker(code, message) if message.is_empty() => {
            ClientError::Broker(*code, format!("{topic}-{partition}"))
        }
        error => error.clone(),
    })
}

pub(super) async fn consume(
    client: &Client<TokioEnv>,
    bounds: Bounds,
    arguments: &ConsumeArguments,
    selection: &Selection<'_>,
    renderer: &Renderer,
) -> Result<(), Failure> {
    let env = client.env();
    let topics = arguments.topics.join(" or ");
    let started_ms = env.wall().0;
    let found = selection.find(client).await??;
    let ranges = resolve(client, bounds, with_leader(&found, true)).await.map_err(|e| missing(&topics, e))?;
    let leaderless: BTreeSet<Place> = with_leader(&found, false).into_iter().collect();
    if !leaderless.is_empty() {
        note(format_args!("waiting: {}", describe_leaderless(&leaderless)));
    } else if arguments.until.is_none() {
        check_start(&ranges, bounds.from)?;
    } else if let Position::Offset(offset) = bounds.until
        && ranges.values().all(|range| range.end < offset)
    {
        note(format_args!(
            "--until {offset} is an offset past the end. Write a time as a date, or as @ and milliseconds"
        ));
    }
    let mut latecomers = Latecomers::new(bounds, ranges.keys().cloned().collect(), leaderless);
    if arguments.follow {
        latecomers.follow(started_ms);
    }
    let mut config = ReaderConfig::default();
    config.read_committed = bounds.is_committed;
    config.max_bytes = ConsumerConfig::default().max_bytes;
    let mut reader = Reader::new(client, config);
    reader.waits_for_transactions = true;
    assign(&mut reader, ranges, arguments.follow);

    let mut left = arguments.count.unwrap_or(u64::MAX);
    let leaders_by = env.now() + LEADER_WITHIN;
    let mut out = io::BufWriter::with_capacity(64 * 1024, io::stdout().lock());
    let mut records = VecDeque::new();
    let mut fails_at = None;
    let mut explains_at = None;
    let mut held = HeldUp::new(arguments, env.now());
    while left > 0 && !is_unread() {
        // A request that fails is repeated next time.
        if latecomers.is_due(env.now())
            && let Ok(Ok(found)) = selection.find(client).await
        {
            let ranges = latecomers.look(client, with_leader(&found, true)).await;
            assign(&mut reader, ranges, arguments.follow);
        }
        if reader.ranges().is_empty() {
            if !arguments.follow && latecomers.waiting().is_empty() {
                break;
            } else if !arguments.follow && env.now() >= leaders_by {
                return Err(describe_leaderless(latecomers.waiting()).into());
            }
            env.sleep(RETRY_AFTER).await;
            continue;
        }
        let recreations = reader.recreated().len();
        let mut is_idle = true;
        for Part { place, wanted, fetched } in reader.next(env.now() + POLL_MAX).await.unwrap_or_default() {
            if left == 0 {
                break;
            }
            records.clear();
            if let Err(e) = fetched.decode(&place, wanted.end, &mut records) {
                let next = records.back().map_or(wanted.start, |record| record.offset + 1);
                reader.fail(&place, next..wanted.end, e);
            }
            is_idle &= records.is_empty();
            for record in records.iter().filter(|record| record.offset < wanted.end) {
                left -= u64::from(left > 0 && renderer.render(&mut out, record).await?);
            }
        }
        out.flush()?;
        for ((topic, partition), gap) in std::mem::take(&mut reader.gaps) {
            note(format_args!("{topic}-{partition} {gap}"));
        }
        for (topic, _) in &reader.recreated()[recreations..] {
            if !arguments.follow {
                return Err(format!("the topic {topic} was deleted and created again").into());
            }
            latecomers.forget(topic);
        }
        let is_held =
            is_idle && latecomers.waiting().is_empty() && reader.lag() == 0 && reader.withheld() > 0;
        held.look(is_held, env.now());
        // Another broker will lead soon, or has an intact replica.
        let Some(e) = obstacle(&reader).filter(|e| left > 0 && (is_idle || !e.is_retriable())) else {
            fails_at = None;
            explains_at = None;
            continue;
        };
        if !e.is_retriable() || env.now() >= *fails_at.get_or_insert(env.now() + patience_with(&e)) {
            return Err(missing(&topics, e).into());
        }
        if env.now() >= *explains_at.get_or_insert(env.now() + SAID_AFTER) {
            explains_at = Some(Mono::NEVER);
            let within = patience_with(&e).as_secs();
            note(format_args!("waiting: {} (for {within} s at most)", missing(&topics, e)));
        }
    }
    Ok(())
}
