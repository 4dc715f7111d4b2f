//! Reads partitions directly, without a group.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::{self, Write},
    time::Duration,
};

use ottla_cli_common::{
    Failure, SAID_AFTER,
    terminal::note,
    topics::{LEADER_WITHIN, missing},
};
use ottla_client::{
    Client, ClientError,
    cluster_admin::Place,
    consumer::{Consumer, Position},
};
use ottla_core::{env::Env, types::Mono};
use ottla_net::env::TokioEnv;

use super::{
    ConsumeArguments, HeldUp,
    bounds::{Bounds, Start},
    format::Renderer,
    is_unread, patience_with,
    selection::Selection,
};

/// The pause after a read that failed.
const RETRY_AFTER: Duration = Duration::from_millis(100);
/// How often new partitions and new leaders are looked for.
const REFRESH_EVERY: Duration = Duration::from_secs(2);

struct Assignment<'a> {
    client: &'a Client<TokioEnv>,
    consumer: Consumer,
    bounds: Bounds,
    /// The partitions that are being read, each with the offset at which it is done.
    ends: BTreeMap<Place, i64>,
    /// The partitions that had no leader at the start.
    leaderless: BTreeSet<Place>,
}

impl Assignment<'_> {
    async fn add(&mut self, place: &Place, bounds: Bounds) -> Result<(), ClientError> {
        let (from, end) = bounds.resolve(self.client, place).await?;
        self.consumer.assign(&place.0, place.1, from).await?;
        self.leaderless.remove(place);
        self.ends.insert(place.clone(), end);
        Ok(())
    }

    /// Adds the partitions that have a leader by now, and with `follows` also new ones. Failures are tried again next time.
    async fn refresh(&mut self, selection: &Selection<'_>, follows: bool) {
        let Ok(Ok(found)) = selection.find(self.client).await else { return };
        for (place, _) in found.iter().filter(|(_, has_leader)| **has_leader) {
            if self.leaderless.contains(place) {
                let _ = self.add(place, self.bounds).await;
            } else if follows && !self.ends.contains_key(place) {
                let _ = self.add(place, self.bounds.starting_at(Position::Earliest)).await;
            }
        }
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

    fn check_start(&self) -> Result<(), String> {
        match (self.bounds.from, self.ends.iter().max_by_key(|(_, end)| **end)) {
            (Start::At(Position::Offset(offset)), Some(((topic, partition), end))) if *end < offset => {
                let what = if self.ends.len() == 1 { format!("{topic}-{partition}") } else { topic.clone() };
                Err(format!("--from {offset}: {what} ends at {end}"))
            }
            _ => Ok(()),
        }
    }

    fn describe_leaderless(&self) -> String {
        let names: Vec<String> =
            self.leaderless.iter().map(|(topic, partition)| format!("{topic}-{partition}")).collect();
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
    let mut assignment =
        Assignment { client, consumer, bounds, ends: BTreeMap::new(), leaderless: BTreeSet::new() };
    // This command says itself what it waits for.
    assignment.consumer.set_patience(Duration::ZERO);
    for (place, has_leader) in selection.find(client).await?? {
        if has_leader {
            assignment.add(&place, bounds).await.map_err(|e| missing(&place.0, e))?;
        } else {
            assignment.leaderless.insert(place);
        }
    }
    if !assignment.leaderless.is_empty() {
        note(format_args!("waiting: {}", assignment.describe_leaderless()));
    } else if arguments.until.is_none() {
        assignment.check_start()?;
    } else if let Position::Offset(offset) = bounds.until
        && assignment.ends.values().all(|end| *end < offset)
    {
        note(format_args!(
            "--until {offset} is an offset past the end. Write a time as a date, or as @ and milliseconds"
        ));
    }
    let (mut left, leaders_by) = (arguments.count.unwrap_or(u64::MAX), env.now() + LEADER_WITHIN);
    let mut out = io::BufWriter::with_capacity(64 * 1024, io::stdout().lock());
    let (mut fails_at, mut explains_at, mut refreshed_at) = (None, None, env.now());
    let mut held = HeldUp::new(arguments, env.now());
    while 0 < left && !is_unread() {
        if (arguments.follow || !assignment.leaderless.is_empty())
            && refreshed_at + REFRESH_EVERY <= env.now()
        {
            refreshed_at = env.now();
            assignment.refresh(selection, arguments.follow).await;
        }
        if !arguments.follow {
            assignment.remove_finished();
        }
        if assignment.ends.is_empty() {
            if assignment.leaderless.is_empty() {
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
        held.look(records.is_empty() && assignment.leaderless.is_empty(), env.now());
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
