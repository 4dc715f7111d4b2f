//! The consumers of a check: two members of a group that commit their offsets, and one without a group. All read only committed records.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures_util::future::join3;
use ottla_base::env::{Env, until};
use ottla_client::{
    Client, ClientConfig, ClientError,
    consumer::{Consumer, ConsumerConfig, ConsumerRecord, Position},
    group::{Commits, GroupConfig, GroupConsumer},
};

use super::{RETRY_AFTER, Run, progress::FINAL};
use crate::event::{Event, LineNumber};

const SESSION_TIMEOUT: Duration = Duration::from_secs(10);
const REBALANCE_TIMEOUT: Duration = Duration::from_secs(30);
const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(300);
const COMMIT_INTERVAL: Duration = Duration::from_millis(250);
/// How long a member waits for its coordinator before it polls again.
const COORDINATOR_TIMEOUT: Duration = Duration::from_secs(5);
const GROUP: &str = "the consumer group";
const READER: &str = "the consumer without a group";

pub(super) async fn run<E: Env>(run: &Run<'_, E>) {
    run.startup.register(GROUP);
    run.startup.register(READER);
    let reader = until(run.stop_consumers.cancelled(), read(run));
    join3(consume(run, "member-1"), consume(run, "member-2"), reader).await;
}

/// Waits until the reader has read the last record of every partition, and the group has read and committed it.
///
/// # Errors
/// They had not when `limit` completed.
pub(super) async fn catch_up<E: Env>(
    run: &Run<'_, E>,
    limit: impl Future<Output = ()>,
) -> Result<(), String> {
    run.operator.notify("waiting for the consumers to reach the end");
    let client = run.new_client();
    let waiting = async {
        while find_lag(run).is_some() {
            run.env().sleep(RETRY_AFTER).await;
            // A commit may have taken effect without an acknowledgement. A failure is in the history.
            let _ = fetch_offsets(run, &client, FINAL).await;
        }
    };
    until(limit, waiting).await;
    find_lag(run).map_or(Ok(()), Err)
}

fn find_lag<E: Env>(run: &Run<'_, E>) -> Option<String> {
    run.resources.all_partitions().into_iter().find_map(|(topic, partition)| {
        let key = (topic.to_owned(), partition);
        let (client, verb) = match run.group_progress.end(&key) {
            None => (GROUP, "read"),
            Some(end) if run.committed.borrow().get(&key) < Some(&end) => (GROUP, "commit"),
            Some(_) if run.reader_progress.end(&key).is_none() => (READER, "read"),
            Some(_) => return None,
        };
        Some(format!("{client} did not {verb} the last record of {topic}-{partition}"))
    })
}

fn add_reads<E: Env>(run: &Run<'_, E>, client: &str, group: Option<&str>, records: &[ConsumerRecord]) {
    for record in records {
        let value = String::from_utf8_lossy(record.value.as_deref().unwrap_or_default());
        let (topic, partition, offset) = (&*record.topic, record.partition, record.offset);
        run.recorder.add(Event::Read { client, group, topic, partition, offset, value: &value });
    }
}

async fn read<E: Env>(run: &Run<'_, E>) {
    let mut consumer = Consumer::new(run.new_client(), ConsumerConfig::default());
    for (topic, partition) in run.resources.all_partitions() {
        consumer.assign(topic, partition, Position::Offset(0)).await.expect("an offset needs no lookup");
    }
    loop {
        match consumer.poll().await {
            Ok(records) if records.is_empty() => {}
            Ok(mut records) => {
                run.reader_progress.take(&mut records);
                add_reads(run, "reader", None, &records);
                run.startup.note_success(READER);
            }
            Err(e) => {
                run.startup.note_error(READER, &e);
                run.env().sleep(RETRY_AFTER).await;
            }
        }
    }
}

async fn consume<E: Env>(run: &Run<'_, E>, name: &str) {
    let config = GroupConfig {
        session_timeout: SESSION_TIMEOUT,
        rebalance_timeout: REBALANCE_TIMEOUT,
        heartbeat_interval: HEARTBEAT_INTERVAL,
        auto_commit: None,
        ..GroupConfig::new(&run.resources.id, &run.resources.topics())
    };
    let (client, is_reassigned) = (run.new_client(), Arc::new(AtomicBool::new(false)));
    let flag = is_reassigned.clone();
    let mut member =
        GroupConsumer::new(client.clone(), config, Box::new(move |_| flag.store(true, Ordering::Relaxed)));
    let (mut uncommitted, mut commit_at) = (Commits::new(), run.env().now());
    while let Some(polled) = until(run.stop_consumers.cancelled(), member.poll()).await {
        if is_reassigned.swap(false, Ordering::Relaxed) {
            run.recorder.add(Event::Assign { client: name });
            uncommitted.clear();
        }
        if let Some(e) = polled.as_ref().err().or(member.last_retriable_error()) {
            run.startup.note_error(GROUP, e);
        }
        let mut records = polled.unwrap_or_default();
        run.group_progress.take(&mut records);
        add_reads(run, name, Some(&run.resources.id), &records);
        uncommitted.extend(records.iter().map(ConsumerRecord::done));
        if run.stop_consumers.is_cancelled() {
            break;
        }
        if !uncommitted.is_empty() && commit_at <= run.env().now() {
            // A new commit would hide that the one before it was lost, so the offsets are fetched first.
            if fetch_offsets(run, &client, name).await.is_ok()
                && commit(run, &client, name, &mut member, &uncommitted).await.is_ok()
            {
                uncommitted.clear();
            }
            commit_at = run.env().now() + COMMIT_INTERVAL;
        }
    }
    // A member that cannot leave is removed when its session expires.
    let _ = member.leave_uncommitted().await;
}

async fn commit<E: Env>(
    run: &Run<'_, E>,
    client: &Client<E>,
    name: &str,
    member: &mut GroupConsumer<E>,
    offsets: &Commits,
) -> Result<(), ClientError> {
    let add_requests = || -> Vec<LineNumber> {
        let requests = offsets.iter().map(|((topic, partition), offset)| {
            let (group, partition, offset) = (run.resources.id.as_str(), *partition, *offset);
            run.recorder.add(Event::CommitOffset { client: name, group, topic, partition, offset })
        });
        requests.collect()
    };
    let (requests, retries) = (add_requests(), client.retries());
    let result = until(run.env().sleep(COORDINATOR_TIMEOUT), member.commit_offsets(offsets)).await;
    if let Err(e) = result.unwrap_or(Err(ClientError::Timeout)) {
        run.startup.note_error(GROUP, &e);
        requests.into_iter().for_each(|request| run.recorder.add_unknown(request, &e.to_string()));
        return Err(e);
    }
    if retries < client.retries() {
        // An attempt without a response may still arrive, and replace later commits.
        add_requests()
            .into_iter()
            .for_each(|request| run.recorder.add_unknown(request, "the commit was retried"));
    }
    for request in requests {
        run.recorder.add(Event::Ok { request, offset: None });
    }
    run.committed.borrow_mut().extend(offsets.clone());
    run.startup.note_success(GROUP);
    Ok(())
}

/// Fetches the group's offsets for the partitions that have commits, and adds them to the history.
pub(super) async fn fetch_offsets<E: Env>(
    run: &Run<'_, E>,
    client: &Client<E>,
    name: &str,
) -> Result<(), ClientError> {
    let (group, expected) = (run.resources.id.as_str(), run.committed.borrow().clone());
    let add_request = |(topic, partition): &(String, i32)| {
        run.recorder.add(Event::FetchOffset { client: name, group, topic, partition: *partition })
    };
    let requests: Vec<LineNumber> = expected.keys().map(add_request).collect();
    let result = until(run.env().sleep(COORDINATOR_TIMEOUT), current_offsets(client, group, &expected)).await;
    let result = result.unwrap_or(Err(ClientError::Timeout));
    for (key, request) in expected.keys().zip(requests) {
        match &result {
            Ok(offsets) => {
                run.recorder
                    .add(Event::Ok { request, offset: Some(offsets.get(key).copied().unwrap_or(-1)) });
            }
            Err(e) => run.recorder.add_unknown(request, &e.to_string()),
        }
    }
    let fetched = result.inspect_err(|e| run.startup.note_error(GROUP, e))?;
    raise(&mut run.committed.borrow_mut(), fetched);
    Ok(())
}

fn raise(offsets: &mut Commits, others: Commits) {
    for (key, offset) in others {
        let highest = offsets.entry(key).or_insert(offset);
        *highest = offset.max(*highest);
    }
}

/// A coordinator that has been replaced may still respond with its old offsets, which Kafka allows. So offsets below the `expected` ones
/// count only if no broker leads to higher ones.
async fn current_offsets<E: Env>(
    client: &Client<E>,
    group: &str,
    expected: &Commits,
) -> Result<Commits, ClientError> {
    let is_current =
        |offsets: &Commits| expected.iter().all(|(key, offset)| Some(offset) <= offsets.get(key));
    let mut offsets = client.committed(group).await?;
    if is_current(&offsets) {
        return Ok(offsets);
    }
    for broker in client.describe_topics(Some(&[])).await?.brokers {
        let bootstrap = vec![format!("{}:{}", broker.host, broker.port)];
        let through_broker = client.reconfigured(ClientConfig { bootstrap, ..client.config().clone() });
        raise(&mut offsets, through_broker.committed(group).await?);
        if is_current(&offsets) {
            break;
        }
    }
    Ok(offsets)
}
