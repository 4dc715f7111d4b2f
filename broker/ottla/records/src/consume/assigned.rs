//! Reads partitions directly, without a group.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::{self, Write},
    time::Duration,
};

use ottla_admin::{
    reading::{Bounds, Latecomers, Ranges, Start},
    topics::missing,
};
use ottla_cli_common::{Failure, SAID_AFTER, terminal::note, topics::LEADER_WITHIN};
use ottla_client::{
    Client, ClientError,
    cluster_admin::Place,
    consumer::{Consumer, Position},
};
use ottla_core::{env::Env, types::Mono};
use ottla_net::env::TokioEnv;

use super::{ConsumeArguments, HeldUp, format::Renderer, is_unread, patience_with, selection::Selection};

/// The pause after a read that failed.
const RETRY_AFTER: Duration = Duration::from_millis(100);

struct Assignment {
    consumer: Consumer,
    /// The partitions that are being read, each with the offset at which it is done.
    ends: BTreeMap<Place, i64>,
    latecomers: Latecomers,
}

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

impl Assignment {
    async fn add(&mut self, ranges: Ranges) -> Result<(), ClientError> {
        for (place, range) in ranges {
            self.consumer.assign(&place.0, place.1, Position::Offset(range.start)).await?;
            self.ends.insert(place, range.end);
        }
        Ok(())
    }

    fn has_leaderless(&self) -> bool {
        !self.latecomers.waiting().is_empty()
    }

    fn remove_finished(&mut self) {
        self.ends.retain(|(topic, partition), end| {
            let has_more = self.consumer.position(topic, *partition).is_some_and(|at| at < *end);
            if !has_more {
                self.consumer.unassign_one(topic, *partition);
            }
            has_more
        });
    }

    fn check_start(&self, from: Start) -> Result<(), String> {
        match (from, self.ends.iter().max_by_key(|(_, end)| **end)) {
            (Start::At(Position::Offset(offset)), Some(((topic, partition), end))) if *end < offset => {
                let what = if self.ends.len() == 1 { format!("{topic}-{partition}") } else { topic.clone() };
                Err(format!("--from {offset}: {what} ends at {end}"))
            }
            _ => Ok(()),
        }
    }

    fn describe_leaderless(&self) -> String {
        let names: Vec<String> = self
            .latecomers
            .waiting()
            .iter()
            .map(|(topic, partition)| format!("{topic}-{partition}"))
            .collect();
        format!(
            "no broker leads {}: start the brokers with its replicas (see `ottla cluster status`)",
            names.join(", ")
        )
    }
}

pub(super) async fn consume(
    client: &Client<TokioEnv>,
    bounds: Bounds,
    arguments: &ConsumeArguments,
    selection: &Selection<'_>,
    renderer: &Renderer,
) -> Result<(), Failure> {
    let (env, topics, consumer) = (client.env(), arguments.topics.join(" or "), bounds.consumer(client));
    let started_ms = env.wall().0;
    let found = selection.find(client).await??;
    let ranges = resolve(client, bounds, with_leader(&found, true)).await.map_err(|e| missing(&topics, e))?;
    let leaderless: BTreeSet<Place> = with_leader(&found, false).into_iter().collect();
    let mut latecomers = Latecomers::new(bounds, ranges.keys().cloned().collect(), leaderless);
    if arguments.follow {
        latecomers.follow(started_ms);
    }
    let mut assignment = Assignment { consumer, ends: BTreeMap::new(), latecomers };
    // This command says itself what it waits for.
    assignment.consumer.set_patience(Duration::ZERO);
    assignment.add(ranges).await?;
    if assignment.has_leaderless() {
        note(format_args!("waiting: {}", assignment.describe_leaderless()));
    } else if arguments.until.is_none() {
        assignment.check_start(bounds.from)?;
    } else if let Position::Offset(offset) = bounds.until
        && assignment.ends.values().all(|end| *end < offset)
    {
        note(format_args!(
            "--until {offset} is an offset past the end. Write a time as a date, or as @ and milliseconds"
        ));
    }
    let (mut left, leaders_by) = (arguments.count.unwrap_or(u64::MAX), env.now() + LEADER_WITHIN);
    let mut out = io::BufWriter::with_capacity(64 * 1024, io::stdout().lock());
    let (mut fails_at, mut explains_at) = (None, None);
    let mut held = HeldUp::new(arguments, env.now());
    while 0 < left && !is_unread() {
        // A request that fails is repeated next time.
        if assignment.latecomers.is_due(env.now())
            && let Ok(Ok(found)) = selection.find(client).await
        {
            let ranges = assignment.latecomers.look(client, with_leader(&found, true)).await;
            assignment.add(ranges).await?;
        }
        if !arguments.follow {
            assignment.remove_finished();
        }
        if assignment.ends.is_empty() {
            if !assignment.has_leaderless() {
                break;
            } else if !arguments.follow && leaders_by <= env.now() {
                return Err(assignment.describe_leaderless().into());
            }
            env.sleep(RETRY_AFTER).await;
            continue;
        }
        let records = match assignment.consumer.poll().await {
            // Another broker will lead soon, or has an intact replica.
            Err(e)
                if e.is_retriable() && env.now() < *fails_at.get_or_insert(env.now() + patience_with(&e)) =>
            {
                if *explains_at.get_or_insert(env.now() + SAID_AFTER) <= env.now() {
                    explains_at = Some(Mono::NEVER);
                    let within = patience_with(&e).as_secs();
                    note(format_args!("waiting: {} (for {within} s at most)", missing(&topics, e)));
                }
                env.sleep(RETRY_AFTER).await;
                continue;
            }
            records => records.map_err(|e| missing(&topics, e))?,
        };
        (fails_at, explains_at) = (None, None);
        held.look(records.is_empty() && !assignment.has_leaderless(), env.now());
        for run in records.chunk_by(|a, b| a.partition == b.partition && a.topic == b.topic) {
            let end =
                assignment.ends.get(&(run[0].topic.to_string(), run[0].partition)).copied().unwrap_or(0);
            for record in run.iter().filter(|record| arguments.follow || record.offset < end) {
                left -= u64::from(0 < left && renderer.render(&mut out, record).await?);
            }
        }
        out.flush()?;
    }
    Ok(())
}
