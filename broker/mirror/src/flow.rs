//! What the tasks of one flow share in an instance.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, atomic::AtomicBool},
    time::Duration,
};

pub(crate) use ottla_admin::mirror_status::LANES;
use ottla_base::{collect::CollectTree, env::Env, types::Mono};
use ottla_client::{
    Client, ClientError, ErrorCode, Str, Uuid,
    batches::Place,
    producer::{Producer, ProducerConfig, ProducerRecord},
    table::{NewTopic, ReaderConfig, TopicReader},
};
use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::{
    config::{Cluster, Config, FlowConfig},
    formats::{Lineage, OffsetSync, Pair},
    translation::Syncs,
};

/// A failure that a retry may end is reported once it has lasted this long. Changes of leaders take less.
pub(crate) const GRACE: Duration = Duration::from_secs(5);
/// The most problems that one task reports.
pub(crate) const PROBLEMS_MAX: usize = 10;

/// A topic of the source whose copy exists.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Topic {
    pub(crate) target: Str,
    pub(crate) partitions: i32,
    /// The copy's `max.message.bytes`.
    pub(crate) batch_max_bytes: usize,
    /// The copy's id when it was last listed.
    pub(crate) target_id: Uuid,
    /// The source's `delete.retention.ms` if it is compacted, or zero if that is unknown.
    pub(crate) tombstones_last: Option<Duration>,
}

/// The topics by their names in the source, once they have been listed.
pub(crate) type Catalog = Mutex<Option<Arc<BTreeMap<Str, Topic>>>>;

/// Since when a task has had problems, and each with whether it has been logged.
type TaskProblems = (Mono, Vec<(String, bool)>);

/// What a lane last knew of its partitions.
#[derive(Clone, Debug, Default)]
pub(crate) struct Progress {
    pub(crate) at: Mono,
    /// It has heard from the source about each of them. Until then a lag of zero means nothing.
    pub(crate) is_known: bool,
    pub(crate) partitions: usize,
    pub(crate) lag_records: i64,
    pub(crate) lag: Duration,
    /// Each partition has caught up here. Until then `lag` is only a lower bound.
    pub(crate) is_lag_exact: bool,
    pub(crate) problems: Vec<String>,
}

pub(crate) struct Flow<E: Env> {
    pub(crate) all: Arc<Config>,
    pub(crate) index: usize,
    pub(crate) source: Client<E>,
    pub(crate) target: Client<E>,
    /// The catalogs of all flows, by their indexes.
    pub(crate) catalogs: Arc<[Catalog]>,
    /// This instance owns lane 0.
    pub(crate) leads: AtomicBool,
    /// The lanes that this instance owns.
    pub(crate) lanes: Mutex<BTreeMap<i32, Progress>>,
    /// The records and bytes that this instance has committed.
    pub(crate) copied: Mutex<(u64, u64)>,
    pub(crate) syncs: Mutex<BTreeMap<Place, Syncs>>,
    /// When the offsets of all groups were last translated, if this instance has ever done so.
    pub(crate) translated_at: Mutex<Option<Mono>>,
    /// The id of the source cluster, once it has responded.
    pub(crate) source_cluster: Mutex<Option<String>>,
    /// Has the topics listed at once.
    pub(crate) relist: Notify,
    /// Held while the keys of a partition are compared, which takes much memory.
    pub(crate) comparing: tokio::sync::Mutex<()>,
    /// The problems of copies that lack records.
    pub(crate) shortfalls: Mutex<Vec<String>>,
    /// The settings by which each copy keeps less than its source.
    pub(crate) shorter: Mutex<BTreeMap<Str, Vec<&'static str>>>,
    problems: Mutex<BTreeMap<&'static str, TaskProblems>>,
    /// The topics with state whose retention could not be checked. Each is warned of once.
    unchecked_topics: Mutex<BTreeSet<String>>,
}

pub(crate) fn client_of<E: Env>(env: &E, cluster: &Cluster) -> Client<E> {
    Client::secured(env.clone(), cluster.client.clone(), cluster.security.clone())
}

impl<E: Env> Flow<E> {
    pub(crate) fn new(env: &E, all: Arc<Config>, index: usize, catalogs: Arc<[Catalog]>) -> Flow<E> {
        let (source, target) =
            (client_of(env, &all.flows[index].source), client_of(env, &all.flows[index].target));
        let (leads, lanes, copied, syncs, problems, unchecked_topics) = Default::default();
        let (translated_at, source_cluster, relist, comparing) = Default::default();
        Flow {
            all,
            index,
            source,
            target,
            catalogs,
            leads,
            lanes,
            copied,
            syncs,
            translated_at,
            source_cluster,
            relist,
            comparing,
            shortfalls: Mutex::default(),
            shorter: Mutex::default(),
            problems,
            unchecked_topics,
        }
    }

    pub(crate) fn config(&self) -> &FlowConfig {
        &self.all.flows[self.index]
    }

    pub(crate) fn env(&self) -> &E {
        self.target.env()
    }

    pub(crate) fn topics(&self) -> Option<Arc<BTreeMap<Str, Topic>>> {
        self.catalogs[self.index].lock().clone()
    }

    /// A new reader of the topic with the positions and the flow's other state.
    pub(crate) fn positions_reader(&self) -> TopicReader<E> {
        TopicReader::new(self.target.clone(), &self.config().positions_topic, ReaderConfig::default())
    }

    /// The other flows that write, or may turn out to write, into the same copy as this topic of the source.
    pub(crate) fn others_into(&self, topic: &str) -> impl Iterator<Item = usize> {
        let copy = self.config().copy_of(topic);
        (0..self.all.flows.len()).filter(move |at| {
            let other = &self.all.flows[*at];
            let is_beside = *at != self.index && other.target.alias == self.config().target.alias;
            is_beside
                && other.copy_of(topic) == copy
                && self.catalogs[*at].lock().as_ref().is_none_or(|topics| topics.contains_key(topic))
        })
    }

    /// The selected groups of the source: those with offsets, and share groups.
    pub(crate) async fn groups(&self) -> Result<(Vec<String>, Vec<String>), ClientError> {
        let (mut names, mut shared) = (Vec::new(), Vec::new());
        for group in self
            .source
            .list_groups()
            .await?
            .iter()
            .filter(|group| self.config().copies_group(&group.group_id))
        {
            let list = if group.protocol_type == "share" { &mut shared } else { &mut names };
            list.push(group.group_id.to_string());
        }
        Ok((names, shared))
    }

    /// Creates a topic for the flow's state if it is missing, and refuses one whose records would expire. The mirror needs no
    /// ACL to read the topic's configuration, so a denial is only a warning.
    pub(crate) async fn ensure_state_topic(
        &self,
        client: &Client<E>,
        topic: &str,
        replication_factor: Option<i16>,
    ) -> Result<(), ClientError> {
        client.ensure_topic(topic, &NewTopic::new(1, replication_factor).compacted()).await?;
        if self.unchecked_topics.lock().contains(topic) {
            return Ok(());
        }
        match client.check_compacted(topic).await {
            Err(ClientError::Broker(ErrorCode::TopicAuthorizationFailed, _)) => {
                if self.unchecked_topics.lock().insert(topic.into()) {
                    tracing::warn!(
                        "{}: it is unknown whether the records of {topic} expire: allow DescribeConfigs on that topic, and \
                         restart the mirror",
                        self.config().name()
                    );
                }
                Ok(())
            }
            // Earlier releases accepted any policy, and such a topic has worked.
            Err(ClientError::Misuse(_)) if client.has_unlimited_retention(topic).await? => Ok(()),
            checked => checked,
        }
    }

    pub(crate) fn queue_sync(&self, place: &Place, lineage: Lineage, sync: OffsetSync) {
        if self.config().emits_syncs {
            self.syncs.lock().entry(place.clone()).or_default().add_of(lineage, sync);
        }
    }

    /// Replaces the problems of a task, and logs those that are new and last.
    pub(crate) fn report(&self, task: &'static str, problems: impl IntoIterator<Item = String>) {
        let (mut all, now) = (self.problems.lock(), self.env().now());
        let (since, known) = all.remove(task).unwrap_or((now, Vec::new()));
        let problems: Vec<String> = problems.into_iter().take(PROBLEMS_MAX).collect();
        let is_lasting = GRACE <= now.since(since);
        let is_logged =
            |why: &String| known.iter().any(|(earlier, was_logged)| earlier == why && *was_logged);
        for why in problems.iter().filter(|why| is_lasting && !is_logged(why)) {
            tracing::warn!("{}: {why}", self.config().name());
        }
        if !problems.is_empty() {
            all.insert(task, (since, problems.into_iter().map(|why| (why, is_lasting)).collect()));
        }
    }

    /// The lasting problems of the tasks other than lanes.
    pub(crate) fn problems(&self) -> Vec<String> {
        let now = self.env().now();
        self.problems
            .lock()
            .values()
            .filter(|(since, _)| GRACE <= now.since(*since))
            .flat_map(|(_, all)| all.iter().map(|(why, _)| why.clone()))
            .chain(self.shortfalls.lock().clone())
            .collect()
    }

    /// Says which copies keep less than their sources, by the operator's choice.
    pub(crate) fn notes(&self) -> Vec<String> {
        let shorter = self.shorter.lock();
        let note = |(copy, settings): (&Str, &Vec<&str>)| {
            format!("{copy} keeps less than its source, by its {}", settings.join(" and "))
        };
        let more = (shorter.len() > PROBLEMS_MAX)
            .then(|| format!("so do {} more copies", shorter.len() - PROBLEMS_MAX));
        shorter.iter().take(PROBLEMS_MAX).map(note).chain(more).collect()
    }

    pub(crate) fn at_source(&self, error: &ClientError) -> String {
        explain(&self.config().source, error)
    }

    pub(crate) fn at_target(&self, error: &ClientError) -> String {
        explain(&self.config().target, error)
    }
}

/// Puts an error of a cluster into words, with its remedy.
pub(crate) fn explain(cluster: &Cluster, error: &ClientError) -> String {
    let alias = &cluster.alias;
    match error {
        ClientError::Connect(_) | ClientError::Disconnected | ClientError::Timeout => {
            format!(
                "cluster {alias} is unreachable ({error}): check that it runs, and {alias}.bootstrap.servers"
            )
        }
        ClientError::Broker(ErrorCode::SaslAuthenticationFailed | ErrorCode::UnsupportedSaslMechanism, _) => {
            format!(
                "cluster {alias} refuses the login ({error}): correct {alias}.sasl.jaas.config and {alias}.sasl.mechanism"
            )
        }
        ClientError::Broker(ErrorCode::InvalidTimestamp, _) => format!(
            "cluster {alias}: {error}: raise message.timestamp.after.max.ms or message.timestamp.before.max.ms on the copy"
        ),
        other => format!("cluster {alias}: {other}"),
    }
}

/// A producer for internal topics. It gives up soon, because newer records replace those that fail.
pub(crate) fn producer<E: Env>(client: &Client<E>) -> Producer<E> {
    let config = ProducerConfig {
        delivery_timeout: Duration::from_secs(10),
        buffer_bytes: 4 << 20,
        ..Default::default()
    };
    Producer::create(client.clone(), config).expect("the configuration is valid")
}

/// The present ids of those of the topics that exist.
pub(crate) async fn topic_ids<E: Env>(
    client: &Client<E>,
    names: &[&str],
) -> Result<BTreeMap<Str, Uuid>, ClientError> {
    let topics =
        if names.is_empty() { Vec::new() } else { client.describe_topics(Some(names)).await?.topics };
    Ok(topics
        .into_iter()
        .filter(|topic| !topic.partitions.is_empty())
        .filter_map(|topic| Some((topic.name?, topic.topic_id)))
        .collect_tree())
}

pub(crate) fn record(
    topic: &str,
    partition: i32,
    (key, value): Pair,
    lineage: Option<Lineage>,
) -> ProducerRecord {
    let headers = Vec::from_iter(lineage.map(|lineage| lineage.header()));
    ProducerRecord { partition: Some(partition), headers, ..ProducerRecord::new(topic, value).with_key(key) }
}

/// Writes records, and waits for all of them.
pub(crate) async fn deliver<E: Env>(
    producer: &Producer<E>,
    records: Vec<ProducerRecord>,
) -> Result<(), ClientError> {
    let mut receipts = Vec::new();
    for record in records {
        receipts.push(producer.post(record).await);
    }
    for receipt in receipts {
        receipt.await?;
    }
    Ok(())
}
