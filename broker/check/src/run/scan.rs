//! Waits for the cluster to serve, and reads all records and the group's offsets back.
//!
//! Each partition first gets a last record with `acks=all`, and is then read up to that record. Asking for its end instead would miss
//! records that were acknowledged with `acks=1` and are not replicated yet, and would trust a leader that has been replaced. The consumers
//! go on until they have reached these records too.

use std::{cell::RefCell, time::Duration};

use futures_util::{
    future::join,
    stream::{self, StreamExt as _},
};
use ottla_base::env::{Env, until};
use ottla_client::{
    Client,
    consumer::{Consumer, ConsumerConfig, Position},
    offsets::EARLIEST,
    producer::Producer,
};

use super::{RETRY_AFTER, Run, consumers, producers, progress::FINAL, recorder::Recorder};
use crate::event::Event;

/// An attempt that makes no progress for this long begins again.
const STALLED_AFTER: Duration = Duration::from_secs(15);
const PARTITIONS_AT_ONCE: usize = 16;

/// A partition from its log start offset on.
struct Contents {
    start: i64,
    records: Vec<(i64, String)>,
}

/// What was read back from a partition, or why it could not be.
pub(super) struct Scan<'a> {
    topic: &'a str,
    partition: i32,
    contents: Result<Contents, String>,
}

impl Scan<'_> {
    /// Adds the scan to the history. No client may use the partition afterwards.
    pub(super) fn record<E: Env>(self, recorder: &Recorder<E>) {
        let Scan { topic, partition, contents } = self;
        for (offset, value) in contents.iter().flat_map(|contents| &contents.records) {
            recorder.add(Event::Stored { topic, partition, offset: *offset, value });
        }
        let start = contents.as_ref().ok().map(|contents| contents.start);
        recorder.add(Event::Scanned { topic, partition, start, error: contents.err().as_deref() });
    }
}

/// Returns the scans, and what else makes the check incomplete. Waits for the consumers only if they `have_started`.
pub(super) async fn read_back<'a, E: Env>(
    run: &Run<'a, E>,
    have_started: bool,
) -> (Vec<Scan<'a>>, Option<String>) {
    if !run.recorder.has_acknowledgements() {
        return (Vec::new(), None);
    }
    let wait = humantime::format_duration(run.config.wait);
    run.operator.notify(&format!(
        "reading everything back, and waiting up to {wait} for the cluster (Ctrl-C gives up)"
    ));
    run.recorder.add(Event::Producer { client: FINAL, idempotent: false, acks: Some(-1) });
    let (client, deadline) = (run.new_client(), run.env().now() + run.config.wait);
    let limit = || async move {
        until(run.operator.give_up.cancelled(), run.env().sleep_until(deadline)).await;
    };
    let scan = |(topic, partition)| scan_partition(run, &client, topic, partition, limit());
    let scans = stream::iter(run.resources.all_partitions()).map(scan).buffer_unordered(PARTITIONS_AT_ONCE);
    let mut last_error = String::from("no response");
    let offsets = until(limit(), async {
        while let Err(e) = consumers::fetch_offsets(run, &client, FINAL).await {
            last_error = e.to_string();
            run.env().sleep(RETRY_AFTER).await;
        }
    });
    // An open transaction would hold up the scans until it times out.
    let abort = async {
        if run.resources.transactions.is_some() {
            let _ = client.retry(deadline, || client.terminate_transaction(&run.resources.id)).await;
        }
        std::future::pending::<()>().await;
    };
    let (scans, fetched) = join(until(abort, scans.collect::<Vec<_>>()), offsets).await;
    let scans = scans.expect("the abort never ends");
    let error = if let Some(topic) = run.find_replaced_topic().await {
        Some(format!(
            "{topic} was deleted and created again during the check, so its earlier records count as lost"
        ))
    } else if fetched.is_none() {
        Some(format!("the group's offsets could not be read back: {last_error}"))
    } else if have_started && scans.iter().all(|scan| scan.contents.is_ok()) {
        consumers::catch_up(run, limit()).await.err()
    } else {
        None
    };
    (scans, error)
}

/// Tries to read a partition until `limit` completes.
async fn scan_partition<'a, E: Env>(
    run: &Run<'_, E>,
    client: &Client<E>,
    topic: &'a str,
    partition: i32,
    limit: impl Future<Output = ()>,
) -> Scan<'a> {
    let obstacle = RefCell::new(String::from("no response"));
    let attempts = async {
        loop {
            match read_partition(run, client, topic, partition, &obstacle).await {
                Ok(contents) => return contents,
                Err(why) => *obstacle.borrow_mut() = why,
            }
            run.env().sleep(RETRY_AFTER).await;
        }
    };
    let why = || if run.operator.give_up.is_cancelled() { "interrupted".into() } else { obstacle.take() };
    Scan { topic, partition, contents: until(limit, attempts).await.ok_or_else(why) }
}

/// One attempt. While it waits, `obstacle` says what for.
async fn read_partition<E: Env>(
    run: &Run<'_, E>,
    client: &Client<E>,
    topic: &str,
    partition: i32,
    obstacle: &RefCell<String>,
) -> Result<Contents, String> {
    let env = run.env();
    let last = write_last_record(run, client, (topic, partition), obstacle).await?;
    let start = client.list_offset(topic, partition, EARLIEST).await.map_err(|e| e.to_string())?;
    let mut consumer = Consumer::new(client.clone(), ConsumerConfig::default());
    consumer.assign(topic, partition, Position::Offset(start)).await.map_err(|e| e.to_string())?;
    let (mut records, mut position, mut advanced_at) = (Vec::new(), start, env.now());
    while position <= last {
        *obstacle.borrow_mut() =
            format!("reading stops at offset {position} of {last}: a transaction may be hanging");
        let polled = until(env.sleep_until(advanced_at + STALLED_AFTER), consumer.poll()).await;
        let polled = polled.ok_or_else(|| obstacle.borrow().clone())?.map_err(|e| e.to_string())?;
        let mut next = position;
        for record in polled.into_iter().filter(|record| record.offset <= last) {
            if record.offset < next {
                return Err(format!("the offset {} followed {} while it was read", record.offset, next - 1));
            }
            next = record.offset + 1;
            let value = String::from_utf8_lossy(record.value.as_deref().unwrap_or_default());
            records.push((record.offset, value.into_owned()));
        }
        let reached = consumer.position(topic, partition).unwrap_or(position);
        if reached < position {
            return Err("its log was truncated while it was read".into());
        }
        if position < reached {
            (position, advanced_at) = (reached, env.now());
        }
    }
    // Retention may have overtaken the consumer.
    let start = client.list_offset(topic, partition, EARLIEST).await.map_err(|e| e.to_string())?;
    Ok(Contents { start: start.max(0), records })
}

/// Returns the offset of the record.
async fn write_last_record<E: Env>(
    run: &Run<'_, E>,
    client: &Client<E>,
    to: (&str, i32),
    obstacle: &RefCell<String>,
) -> Result<i64, String> {
    let producer =
        Producer::create(client.clone(), producers::config(-1, false)).expect("the configuration is valid");
    let refusal = |e| format!("it accepts no record with acks=all: {e}");
    let watch = async {
        loop {
            run.env().sleep(RETRY_AFTER).await;
            if let Some(e) = producer.last_retriable_error() {
                *obstacle.borrow_mut() = refusal(e);
            }
        }
    };
    let (request, record) = producers::new_record(run, FINAL, to, None);
    let result = until(watch, producer.deliver(record)).await.expect("the watch never ends");
    producers::add_delivery(run, request, &result);
    match result.map_err(refusal)?.offset {
        ..0 => Err("it acknowledges records without an offset".into()),
        offset => Ok(offset),
    }
}
