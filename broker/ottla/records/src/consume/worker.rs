//! Reads as a member of a share group.

use std::{collections::VecDeque, pin::pin, time::Duration};

use ottla_admin::queues::Queue;
use ottla_admin::words::counted;
use ottla_cli_common::{
    Failure, SAID_AFTER,
    terminal::{interruption, note, printable},
    topics::LEADER_WITHIN,
};
use ottla_client::{
    Client, ClientError,
    cluster_admin::Place,
    offsets::{EARLIEST, LATEST},
    share::{Acknowledgement, AcquireMode, CommitReport, ShareConfig, ShareConsumer, ShareRecord},
};
use ottla_core::{
    env::{Env, until},
    types::Mono,
};

use super::{
    ConsumeArguments,
    format::Renderer,
    is_unread,
    printer::{Printer, is_pipe, is_socket},
    selection::Selection,
};

/// How long a worker without --follow waits for records that are unfinished, but that it does not get.
const IDLE_MAX: Duration = Duration::from_secs(10);
/// How long it waits for its first partition.
const ASSIGNED_WITHIN: Duration = Duration::from_secs(60);
/// How long a worker that is told to stop waits for the reader of its pipe.
const PRINTED_WITHIN: Duration = Duration::from_secs(1);

struct Worker<'a> {
    client: &'a Client,
    group: &'a str,
    places: Vec<Place>,
    consumer: ShareConsumer,
    printer: Printer,
    /// What a printed record gets.
    verdict: Acknowledgement,
    /// The records of the last poll, until they are written out.
    printing: VecDeque<ShareRecord>,
    /// How many of them the printer has the lines of.
    writing: usize,
    /// The most records in one write. In a pipe, nothing shows which of several its reader has taken.
    at_once: usize,
}

/// Prints the records of a queue. It accepts those that were written out, and hands the others back however it ends.
pub(super) async fn consume_queue(
    client: &Client,
    group: &str,
    arguments: &ConsumeArguments,
    selection: &Selection<'_>,
    renderer: &Renderer,
) -> Result<(), Failure> {
    if is_socket() {
        let why = "standard output is a socket, which would lose the jobs that its reader does not take: run `sh -c 'ottla consume ... | \
                   WORKER'`, or redirect to a file";
        return Err(why.into());
    }
    let places: Vec<Place> = selection.find(client).await??.into_keys().collect();
    let mut topics: Vec<&str> = places.iter().map(|(topic, _)| topic.as_str()).collect();
    topics.dedup();
    let mut config = ShareConfig::new(group, &topics);
    config.acquire_mode = AcquireMode::RecordLimit;
    if let Ok(true) = skips_earlier_records(client, group, &places).await {
        note(printable(&format!(
            "{group} is new to this topic, and starts at its end. For the earlier records, stop its workers and run `ottla group reset-offsets {group} \
             --topic {} --to-earliest --execute`",
            topics.join(" --topic ")
        )));
    }
    let (printer, interrupted) = (Printer::new(is_pipe())?, interruption()?);
    let consumer = ShareConsumer::join(client.clone(), config)?;
    let verdict = match (arguments.reject, arguments.release) {
        (true, _) => Acknowledgement::Reject,
        (_, true) => Acknowledgement::Release,
        _ => Acknowledgement::Accept,
    };
    let mut worker = Worker {
        verdict,
        writing: 0,
        at_once: if is_pipe() { 1 } else { usize::MAX },
        client,
        group,
        places,
        consumer,
        printer,
        printing: VecDeque::new(),
    };
    let result = until(interrupted, worker.work(arguments, selection, renderer)).await;
    let is_written = result.is_none()
        && worker.writing > 0
        && matches!(until(client.env().sleep(PRINTED_WITHIN), worker.printer.written()).await, Some(Ok(())));
    for (at, record) in worker.printing.iter().enumerate() {
        let is_done = is_written && at < worker.writing;
        worker.consumer.acknowledge(record, if is_done { verdict } else { Acknowledgement::HandBack });
    }
    note_unconfirmed(&worker.consumer.close().await);
    result.unwrap_or(Ok(()))
}

/// Whether the group is about to start at the end of partitions that have records.
async fn skips_earlier_records(client: &Client, group: &str, places: &[Place]) -> Result<bool, ClientError> {
    let settings = client.group_configs(group).await?;
    let reset = settings.iter().find(|entry| entry.name == "share.auto.offset.reset");
    if reset.and_then(|entry| entry.value.as_deref()) != Some("latest") {
        return Ok(false);
    }
    // The cluster's first group has no coordinator yet.
    let known = client.retry_for(LEADER_WITHIN, || client.share_offsets(group)).await.unwrap_or_default();
    let new = places.iter().filter(|place| !known.keys().any(|(topic, _)| *topic == place.0));
    let new: Vec<_> = new.map(|(topic, index)| (topic.as_str().into(), *index)).collect();
    Ok(!new.is_empty()
        && client.list_offsets(&new, EARLIEST).await? != client.list_offsets(&new, LATEST).await?)
}

fn note_unconfirmed(report: &CommitReport) {
    if let Err(e) = report.check() {
        note(printable(&format!("some of the printed records may be delivered again: {e}")));
    }
}

impl Worker<'_> {
    async fn work(
        &mut self,
        arguments: &ConsumeArguments,
        selection: &Selection<'_>,
        renderer: &Renderer,
    ) -> Result<(), Failure> {
        let env = self.client.env();
        let mut left = arguments.count.unwrap_or(u64::MAX);
        let (mut idle_since, mut assigned_at, mut looked_at) = (env.now(), env.now(), env.now());
        let mut failing_since: Option<Mono> = None;
        while 0 < left && !is_unread() {
            let records = match self.consumer.poll_up_to(usize::try_from(left).unwrap_or(usize::MAX)).await {
                Ok(records) => records,
                Err(e) => {
                    if failing_since.is_none() && e.is_retriable() {
                        note(printable(&format!("waiting: {e}")));
                    }
                    let is_over = *failing_since.get_or_insert(env.now()) + LEADER_WITHIN <= env.now();
                    if !e.is_retriable() || is_over && !arguments.follow {
                        return Err(e.into());
                    }
                    idle_since = env.now();
                    continue;
                }
            };
            if !records.is_empty() {
                left -= records.len() as u64;
                self.print(records, renderer).await?;
                (idle_since, assigned_at, failing_since) = (env.now(), env.now(), None);
            } else if self.consumer.assignment().is_empty() {
                idle_since = env.now();
                if looked_at + SAID_AFTER <= env.now() {
                    looked_at = env.now();
                    // A group waits for ever for a topic that was deleted. A broker that cannot tell now is asked again.
                    if let Ok(found) = selection.find(self.client).await {
                        found?;
                    }
                }
                if !arguments.follow && assigned_at + ASSIGNED_WITHIN <= env.now() {
                    return Err(
                        "the group has assigned no partition within a minute: see the broker's log".into()
                    );
                }
            } else if !arguments.follow
                && !self.consumer.await_fetches().await
                && self.is_done(env.now().since(idle_since)).await?
            {
                break;
            }
        }
        Ok(())
    }

    /// Prints records, accepts them, and commits. Those before one that cannot be decoded are still printed.
    async fn print(&mut self, records: Vec<ShareRecord>, renderer: &Renderer) -> Result<(), Failure> {
        self.printing = records.into();
        let env = self.client.env();
        let renew_every =
            self.printing.iter().map(|record| record.lock_duration / 3).min().unwrap_or(SAID_AFTER);
        let mut renew_at = env.now() + renew_every;
        let mut failure = None;
        while !self.printing.is_empty() {
            let mut lines = Vec::new();
            for at in 0..self.printing.len().min(self.at_once) {
                if let Err(e) = renderer.render(&mut lines, &self.printing[at]).await {
                    // Only the record that cannot be decoded has failed.
                    self.printing.drain(at + 1..).for_each(|record| self.consumer.hand_back(&record));
                    self.printing.pop_back().inspect(|record| self.consumer.release(record));
                    failure = Some(e);
                    break;
                }
            }
            self.writing = self.printing.len().min(self.at_once);
            let mut written = pin!(self.printer.write(lines));
            loop {
                if renew_at <= env.now() {
                    self.printing.iter().for_each(|record| self.consumer.renew(record));
                    renew_at = env.now() + renew_every;
                }
                if let Some(result) = until(env.sleep_until(renew_at), &mut written).await {
                    break result?;
                }
            }
            let done = self.printing.drain(..std::mem::take(&mut self.writing));
            done.for_each(|record| self.consumer.acknowledge(&record, self.verdict));
        }
        note_unconfirmed(&self.consumer.commit().await);
        failure.map_or(Ok(()), Err)
    }

    /// Whether the queue has nothing more for this worker. It says so if records remain.
    async fn is_done(&self, idle: Duration) -> Result<bool, Failure> {
        let has_waited = idle >= IDLE_MAX;
        let mut queue = match Queue::ask(self.client, self.group).await {
            Err(e) if e.is_retriable() && !has_waited => return Ok(false),
            queue => queue?,
        };
        queue.partitions.retain(|partition| self.places.binary_search(&partition.place).is_ok());
        let lag = queue.lag().filter(|_| queue.partitions.len() == self.places.len());
        let elsewhere = queue.total(|status| status.in_flight + status.not_due + status.archiving);
        let has_orphans = queue.partitions.iter().any(|p| {
            p.figure(|s| s.in_flight) == Some(0)
                && p.offset.lag > p.figure(|s| s.not_due + s.archiving)
                && !self.consumer.assignment().get(&p.place.0).is_some_and(|own| own.contains(&p.place.1))
        });
        match lag {
            Some(0) => return Ok(true),
            // A worker that was killed keeps its partitions until its session ends.
            Some(_) if has_orphans && idle < ASSIGNED_WITHIN => return Ok(false),
            Some(lag) if has_waited || elsewhere.is_some_and(|elsewhere| lag <= elsewhere) => {
                note(printable(&format!(
                    "the queue still has {} that this worker cannot get now: see `ottla group describe {}`, or wait with --follow",
                    counted(lag, "unfinished record"),
                    self.group
                )))
            }
            None if has_waited => {}
            _ => return Ok(false),
        }
        Ok(true)
    }
}
