//! Finds the topics to copy, and creates their copies and partitions. Every instance does so for itself.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use ottla_base::{
    collect::{CollectTree, FromItems},
    env::{Env, until},
};
use ottla_client::messages::generated::describe_configs::response::DescribeConfigsResourceResult as Setting;
use ottla_client::{
    Client, ClientError, Str, Uuid, check, messages::generated::metadata::MetadataResponse, table::NewTopic,
};

use crate::{
    flow::{Flow, Topic},
    loops::Loops,
    settings_sync::{CONFIGS_AT_ONCE, copied_configs},
};
use crate::{
    retention::{Retention, value_of},
    settings_sync::copy_config,
};

pub(crate) const TIMESTAMP_TYPE: &str = "message.timestamp.type";
const APPEND_TIME: &str = "LogAppendTime";
const RETRY_AFTER: Duration = Duration::from_secs(1);
/// How often the copies' limits and retention are looked up again, unless one request can ask for all.
const LIMITS_EVERY: Duration = Duration::from_secs(30);

/// Keeps the flow's catalog current. Returns only if the flow must not run, with the reason.
pub(crate) async fn run<E: Env>(flow: &Flow<E>) -> String {
    let (env, mut limits_at, mut failures) = (flow.env(), flow.env().now(), 0);
    let mut fixed: Option<BTreeSet<Str>> = None;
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
                *flow.source_cluster.lock() = Some(source.cluster_id.as_deref().unwrap_or_default().into());
                let rereads_limits = limits_at <= env.now()
                    || flow.topics().is_some_and(|topics| topics.len() <= CONFIGS_AT_ONCE);
                if rereads_limits {
                    limits_at = env.now() + LIMITS_EVERY;
                }
                refresh(flow, &source, &target, rereads_limits, fixed.as_ref()).await
            }
            Err(why) => vec![why],
        };
        failures = if problems.is_empty() { 0 } else { failures + 1 };
        if problems.is_empty() && flow.config().refresh_topics.is_none() {
            fixed.get_or_insert_with(|| flow.topics().unwrap_or_default().keys().cloned().collect_tree());
        }
        flow.report("topics", problems);
        let pause = match flow.config().refresh_topics {
            period if 0 < failures => {
                Some((RETRY_AFTER * failures.min(10)).min(period.unwrap_or(Duration::MAX)))
            }
            period => period,
        };
        env.sleep(RETRY_AFTER).await;
        match pause {
            Some(pause) => {
                _ = until(env.sleep(pause.saturating_sub(RETRY_AFTER)), flow.relist.notified()).await
            }
            None => flow.relist.notified().await,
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
    listed.filter_map(|topic| Some((topic.name.as_ref()?, topic.partitions.len() as i32))).collect_tree()
}

/// Returns the problems of single topics. If the names are `fixed`, no other topic is added.
async fn refresh<E: Env>(
    flow: &Flow<E>,
    source: &MetadataResponse,
    target: &MetadataResponse,
    rereads_limits: bool,
    fixed: Option<&BTreeSet<Str>>,
) -> Vec<String> {
    let (known, existing) = (flow.topics().unwrap_or_default(), partition_counts(target));
    let (mut topics, mut problems) = (BTreeMap::new(), Vec::new());
    let loops = Loops::find(flow, source, target).await;
    if let Some(why) = &loops.failure {
        problems.push(why.clone());
        if flow.topics().is_none() {
            return problems;
        }
    }
    let revived = match Box::pin(crate::acls::revived(flow)).await {
        Ok(revived) => revived,
        Err(why) => return vec![why],
    };
    let ids: BTreeMap<&Str, Uuid> =
        target.topics.iter().filter_map(|topic| Some((topic.name.as_ref()?, topic.topic_id))).collect_tree();
    for (name, partitions) in partition_counts(source) {
        let copy = match known.get(name) {
            Some(topic) => topic.target.clone(),
            None if loops.failure.is_some() || fixed.is_some_and(|names| !names.contains(name)) => continue,
            None => {
                let Some(copy) = flow.config().copy_of(name) else { continue };
                if let Some(why) = flow.all.circle(flow.config(), name) {
                    problems.push(why);
                    continue;
                }
                copy.into()
            }
        };
        if let Some(why) = loops.check(flow, name) {
            problems.extend((!problems.contains(&why)).then_some(why));
            continue;
        }
        if let Some(acl) = revived.exposing(&copy) {
            problems.push(format!(
                "{copy} is not copied, because only the target has the ACL '{acl}': delete it there, create it in the source, or \
                 use `ottla link reverse`"
            ));
            continue;
        }
        let present = existing.get(&copy).copied().unwrap_or(0);
        if present == 0 && known.contains_key(name) {
            tracing::warn!("{}: {copy} is gone: it is created and copied again", flow.config().name());
        }
        let prepared = prepare(flow, name, &copy, present, partitions).await;
        problems.extend(
            prepared.as_ref().err().map(|why| format!("{copy} cannot be created or extended: {why}")),
        );
        let partitions = if prepared.is_ok() { partitions } else { partitions.min(present) };
        let (batch_max_bytes, tombstones_last) =
            known.get(name).map_or((0, None), |topic| (topic.batch_max_bytes, topic.tombstones_last));
        let target_id = ids.get(&copy).copied().unwrap_or_default();
        let topic = Topic { target: copy, partitions, batch_max_bytes, target_id, tombstones_last };
        topics.extend((0 < partitions).then(|| (name.clone(), topic)));
    }
    let mut unread: Vec<(&Str, &mut Topic)> =
        topics.iter_mut().filter(|(_, topic)| rereads_limits || topic.batch_max_bytes == 0).collect();
    let mut stored = None;
    for chunk in unread.chunks_mut(CONFIGS_AT_ONCE) {
        let sources = read_compaction(&flow.source, chunk).await;
        let (targets, outcome) = read_limits(&flow.target, chunk).await;
        problems.extend(
            outcome
                .err()
                .map(|e| format!("the configuration of a copy cannot be read: {}", flow.at_target(&e))),
        );
        // This comes before a copy's first records, which a shorter retention could remove at once.
        for ((name, topic), (source, target)) in chunk.iter_mut().zip(sources.iter().zip(&targets)) {
            if flow.config().policy.is_way_back && value_of(target, TIMESTAMP_TYPE) == Some(APPEND_TIME) {
                problems.push(format!(
                    "{name} is not copied, because the target would replace its timestamps: set {TIMESTAMP_TYPE}=CreateTime there \
                     until the switch, or use `ottla link reverse`"
                ));
                topic.batch_max_bytes = 0;
                continue;
            }
            let mut shorter = Retention::of(target).shorter_than(&Retention::of(source));
            let is_configured_here = (flow.config().sync_configs.is_some()
                || !existing.contains_key(&topic.target))
                && flow.others_into(name).all(|other| flow.index < other);
            if is_configured_here && !shorter.is_empty() {
                match Box::pin(copy_config(flow, [name, &topic.target], source, target, &mut stored)).await {
                    Ok(left) => shorter = left,
                    Err(why) => problems.push(format!("{} keeps less than its source: {why}", topic.target)),
                }
            }
            flow.shorter.lock().insert(topic.target.clone(), shorter);
        }
    }
    let copies = BTreeSet::from_items(topics.values().map(|topic| &topic.target));
    flow.shorter.lock().retain(|copy, settings| !settings.is_empty() && copies.contains(copy));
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
        topic.configs.extend(copied_configs(flow.config(), &configs));
        flow.target.create_topic_if_absent(copy, &topic).await
    } else {
        flow.target.create_partitions(copy, partitions).await
    };
    prepared.map_err(|e| flow.at_target(&e))
}

/// Also returns the settings of each topic. Those that cannot be read are empty.
async fn read_compaction<E: Env>(source: &Client<E>, topics: &mut [(&Str, &mut Topic)]) -> Vec<Vec<Setting>> {
    let mut all = Vec::new();
    let names: Vec<&str> = topics.iter().map(|(name, _)| &***name).collect();
    let mut results = source.configs_of_topics(&names).await.unwrap_or_default().into_iter();
    for (_, topic) in topics {
        let configs = results.next().and_then(Result::ok).unwrap_or_default();
        let lasts_ms = value_of(&configs, "delete.retention.ms").and_then(|ms| ms.parse().ok()).unwrap_or(0);
        let compacts = value_of(&configs, "cleanup.policy").is_none_or(|policy| policy.contains("compact"));
        topic.tombstones_last = compacts.then_some(Duration::from_millis(lasts_ms));
        all.push(configs);
    }
    all
}

/// Also returns the settings of each copy.
async fn read_limits<E: Env>(
    target: &Client<E>,
    topics: &mut [(&Str, &mut Topic)],
) -> (Vec<Vec<Setting>>, Result<(), ClientError>) {
    let names: Vec<&str> = topics.iter().map(|(_, topic)| &*topic.target).collect();
    let results = target.configs_of_topics(&names).await.unwrap_or_else(|e| vec![Err(e)]);
    for ((_, topic), result) in topics.iter_mut().zip(&results) {
        let Ok(configs) = result else { continue };
        let limit = value_of(configs, "max.message.bytes").and_then(|bytes| bytes.parse().ok());
        topic.batch_max_bytes = limit.unwrap_or(1 << 20).max(1);
    }
    let failure = results.iter().find_map(|result| result.as_ref().err().cloned());
    (results.into_iter().map(Result::unwrap_or_default).collect(), failure.map_or(Ok(()), Err))
}
