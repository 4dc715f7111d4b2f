//! Finds the topics to copy, and creates their copies and partitions. Every instance does so for itself.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use ottla_base::env::Env;
use ottla_client::{
    Client, ClientError, Str, check, messages::generated::metadata::MetadataResponse, table::NewTopic,
};

use crate::{
    flow::{Flow, Topic},
    settings_sync::{CONFIGS_AT_ONCE, copied_configs},
};

/// MirrorMaker's default replication factor for copies.
const COPY_REPLICAS: i16 = 2;
const RETRY_AFTER: Duration = Duration::from_secs(1);
/// How often the copies' size limits are looked up again.
const LIMITS_EVERY: Duration = Duration::from_secs(30);

/// Keeps the flow's catalog current. Returns only if the flow must not run, with the reason.
pub(crate) async fn run<E: Env>(flow: &Flow<E>) -> String {
    let (env, mut limits_at, mut failures) = (flow.env(), flow.env().now(), 0);
    loop {
        let listed = async {
            let source = flow.source.describe_topics(None).await.map_err(|e| flow.at_source(&e))?;
            Ok::<_, String>((
                source,
                flow.target.describe_topics(None).await.map_err(|e| flow.at_target(&e))?,
            ))
        };
        let problems = match listed.await {
            Ok((source, target)) if is_one_cluster(&source, &target) => {
                return format!(
                    "{}: both names lead to the same cluster, so it would copy its own copies: check bootstrap.servers",
                    flow.config().name()
                );
            }
            Ok((source, target)) => {
                let rereads_limits = limits_at <= env.now();
                if rereads_limits {
                    limits_at = env.now() + LIMITS_EVERY;
                }
                refresh(flow, &source, &target, rereads_limits).await
            }
            Err(why) => vec![why],
        };
        failures = if problems.is_empty() { 0 } else { failures + 1 };
        flow.report("topics", problems);
        match flow.config().refresh_topics {
            period if 0 < failures => {
                env.sleep((RETRY_AFTER * failures.min(10)).min(period.unwrap_or(Duration::MAX))).await
            }
            Some(period) => env.sleep(period).await,
            None => std::future::pending().await,
        }
    }
}

/// Clusters from one template can share an id, but not the addresses too.
fn is_one_cluster(source: &MetadataResponse, target: &MetadataResponse) -> bool {
    let is_shared =
        source.brokers.iter().any(|a| target.brokers.iter().any(|b| (&a.host, a.port) == (&b.host, b.port)));
    is_shared && source.cluster_id == target.cluster_id
}

fn partition_counts(metadata: &MetadataResponse) -> BTreeMap<&Str, i32> {
    let listed = metadata
        .topics
        .iter()
        .filter(|topic| !topic.partitions.is_empty() || check(topic.error_code, None).is_ok());
    listed.filter_map(|topic| Some((topic.name.as_ref()?, topic.partitions.len() as i32))).collect()
}

/// Returns the problems of single topics.
async fn refresh<E: Env>(
    flow: &Flow<E>,
    source: &MetadataResponse,
    target: &MetadataResponse,
    rereads_limits: bool,
) -> Vec<String> {
    let (known, existing) = (flow.topics().unwrap_or_default(), partition_counts(target));
    let (mut topics, mut problems) = (BTreeMap::new(), Vec::new());
    for (name, partitions) in partition_counts(source) {
        let copy = match known.get(name) {
            Some(topic) => topic.target.clone(),
            None => {
                let Some(copy) = flow.config().copy_of(name) else { continue };
                if let Some(why) = flow.all.circle(flow.config(), name) {
                    problems.push(why);
                    continue;
                }
                copy.into()
            }
        };
        let present = existing.get(&copy).copied().unwrap_or(0);
        if present == 0 && known.contains_key(name) {
            tracing::warn!(
                "{}: {copy} is gone: it is created again, without the records that were copied before",
                flow.config().name()
            );
        }
        let prepared = prepare(flow, name, &copy, present, partitions).await;
        problems.extend(
            prepared.as_ref().err().map(|why| format!("{copy} cannot be created or extended: {why}")),
        );
        let partitions = if prepared.is_ok() { partitions } else { partitions.min(present) };
        let batch_max_bytes = known.get(name).map_or(0, |topic| topic.batch_max_bytes);
        topics.extend(
            (0 < partitions).then(|| (name.clone(), Topic { target: copy, partitions, batch_max_bytes })),
        );
    }
    let mut unread: Vec<&mut Topic> =
        topics.values_mut().filter(|topic| rereads_limits || topic.batch_max_bytes == 0).collect();
    for chunk in unread.chunks_mut(CONFIGS_AT_ONCE) {
        problems.extend(
            read_limits(&flow.target, chunk)
                .await
                .err()
                .map(|e| format!("the configuration of a copy cannot be read: {}", flow.at_target(&e))),
        );
    }
    topics.retain(|_, topic| 0 < topic.batch_max_bytes);
    let (name, mut catalog) = (flow.config().name(), flow.catalogs[flow.index].lock());
    if catalog.as_deref() != Some(&topics) {
        known
            .keys()
            .filter(|topic| !topics.contains_key(*topic))
            .for_each(|topic| tracing::warn!("{name}: {topic} is gone, and its copy stays"));
        let size = |topics: &BTreeMap<Str, Topic>| {
            (topics.len(), topics.values().map(|topic| topic.partitions).sum::<i32>())
        };
        if catalog.is_none() || size(&known) != size(&topics) {
            let (topics, partitions) = size(&topics);
            tracing::info!(topics, partitions, "{name}: copying");
        }
        *catalog = Some(Arc::new(topics));
    }
    problems
}

async fn prepare<E: Env>(
    flow: &Flow<E>,
    name: &str,
    copy: &str,
    present: i32,
    partitions: i32,
) -> Result<(), String> {
    if partitions <= present {
        return Ok(());
    }
    let prepared = if present == 0 {
        let configs = flow.source.topic_configs(name).await.map_err(|e| flow.at_source(&e))?;
        let mut topic = NewTopic::new(partitions, flow.config().factors.topics);
        topic.default_replicas_max = COPY_REPLICAS;
        topic.configs.extend(copied_configs(flow.config(), &configs));
        flow.target.create_topic_if_absent(copy, &topic).await
    } else {
        flow.target.create_partitions(copy, partitions).await
    };
    prepared.map_err(|e| flow.at_target(&e))
}

async fn read_limits<E: Env>(target: &Client<E>, topics: &mut [&mut Topic]) -> Result<(), ClientError> {
    let names: Vec<&str> = topics.iter().map(|topic| &*topic.target).collect();
    let (results, mut outcome) = (target.configs_of_topics(&names).await?, Ok(()));
    for (topic, result) in topics.iter_mut().zip(results) {
        match result {
            Ok(configs) => {
                let limit = configs
                    .iter()
                    .find(|config| config.name == "max.message.bytes")
                    .and_then(|config| config.value.as_deref()?.parse().ok());
                topic.batch_max_bytes = limit.unwrap_or(1 << 20).max(1);
            }
            Err(e) => outcome = Err(e),
        }
    }
    outcome
}
