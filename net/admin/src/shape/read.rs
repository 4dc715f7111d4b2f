//! Reads a [`Shape`] with Kafka's standard APIs.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use futures_util::future::join_all;
use ottla_client::{
    Client, ClientError, Env, ErrorCode, check,
    messages::{
        ApiKey,
        generated::{
            describe_configs::{
                DescribeConfigsRequest, DescribeConfigsResponse, request::DescribeConfigsResource,
            },
            describe_topic_partitions::{
                DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse,
                request::{Cursor, TopicRequest},
            },
            metadata::{
                MetadataResponse,
                response::{MetadataResponseBroker, MetadataResponseTopic},
            },
        },
    },
};
use ottla_core::env::{net::join_address, until};

use super::{Broker, Partition, Quorum, Shape, Topic};
use crate::{
    configuration::{self, BROKER, TOPIC, value_of},
    nodes::Nodes,
    reassign::Ongoing,
    status::missing_voters,
};

/// How long a request is retried, and how long one that may need a failed node is waited for.
const WITHIN: Duration = Duration::from_secs(10);
/// A voter fetches twice a second. One that does not is watched for four seconds.
const QUORUM_SAMPLES: usize = 16;
const SAMPLE_EVERY: Duration = Duration::from_millis(250);
/// The reported time of one fetch varies by less than this.
const JITTER_MS: u64 = 50;
/// The source of a value that a topic sets itself.
const OWN_SETTING: i8 = 1;
const MIN_IN_SYNC: &str = "min.insync.replicas";
const UNCLEAN: &str = "unclean.leader.election.enable";
const FLUSH_MESSAGES: &str = "flush.messages";
/// A topic that does not exist. Only a user who may describe all topics is told so.
const ABSENT_TOPIC: &str = "ottla-shape-permission-check";

impl Shape {
    /// Reads the shape, and changes nothing in the cluster. What cannot be read is left out, with an entry in `errors`.
    ///
    /// # Errors
    /// No broker responds to a Metadata request.
    pub async fn read<E: Env>(client: &Client<E>) -> Result<Shape, ClientError> {
        let mut shape = Shape { may_hide_topics: true, ..Shape::default() };
        // What can wait for a failed node comes first, so that leaders and in-sync sets are as recent as possible.
        let mut results = vec![
            ("the groups", shape.read_groups(client).await),
            ("the permission to describe topics", shape.read_permission(client).await),
            ("the quorum", shape.read_quorum(client).await),
        ];
        let listed = client.retry_for(WITHIN, || client.describe_topics(Some(&[]))).await?;
        let mut reports = BrokerReports::default();
        results.push((
            "the settings of brokers",
            shape.read_broker_settings(client, &listed, &mut reports).await,
        ));
        let metadata = client.retry_for(WITHIN, || client.describe_topics(None)).await?;
        shape.brokers = brokers(client, &metadata, &reports.silent).await;
        // A reassignment that was listed before the metadata might have ended in between, and would lower a minimum.
        let ongoing = reassignments(client, &metadata).await.unwrap_or_else(|error| {
            results.push(("the reassignments", Err(error)));
            Ongoing::default()
        });
        shape.topics = metadata.topics.iter().map(|described| topic(described, &ongoing)).collect();
        shape.topics.sort_by(|a, b| a.name.cmp(&b.name));
        for topic in &shape.topics {
            let reassigning =
                topic.partitions.iter().filter(|p| !p.adding.is_empty() || !p.removing.is_empty());
            shape.reassigning.extend(reassigning.map(|p| format!("{}-{}", topic.name, p.index)));
        }
        results.push(("the eligible replicas", shape.read_eligible(client).await));
        results.push(("the settings of topics", shape.read_topic_settings(client, &reports).await));
        let errors = results.into_iter().filter_map(|(what, result)| Some((what, result.err()?)));
        shape.errors = errors.map(|(what, error)| format!("{what}: {error}")).collect();
        Ok(shape)
    }

    /// A voter counts as present once it has fetched twice. The leader's last record of one that has just died looks healthy.
    async fn read_quorum<E: Env>(&mut self, client: &Client<E>) -> Result<(), ClientError> {
        // A request that waits for a controller would hold up later ones on its connection.
        let client = client.reconfigured(client.config().clone());
        let mut fetches = BTreeMap::<i32, Vec<i64>>::new();
        for _ in 0..QUORUM_SAMPLES {
            let asked =
                until(client.env().sleep(WITHIN), client.retry_for(WITHIN, || client.describe_quorum()));
            // An earlier sample is no substitute if the quorum has just lost its majority.
            self.quorum = None;
            let response = asked.await.ok_or(ClientError::Timeout)??;
            let quorum = &response.topics[0].partitions[0];
            let (voters, known) = (&quorum.current_voters, missing_voters(quorum));
            for voter in voters {
                let (times, at) = (fetches.entry(voter.replica_id).or_default(), voter.last_fetch_timestamp);
                if times.last().is_none_or(|last| JITTER_MS < last.abs_diff(at)) {
                    times.push(at);
                }
            }
            let voters: Vec<i32> = voters.iter().map(|voter| voter.replica_id).collect();
            let is_missing =
                |id: &i32| *id != quorum.leader_id && (known.contains_key(id) || fetches[id].len() < 3);
            let missing: Vec<i32> = voters.iter().copied().filter(is_missing).collect();
            let is_certain = missing.is_empty();
            self.quorum =
                Some(Quorum { voters, leader: Some(quorum.leader_id).filter(|id| 0 <= *id), missing });
            if is_certain {
                break;
            }
            client.env().sleep(SAMPLE_EVERY).await;
        }
        Ok(())
    }

    /// Reads the settings of as many topics as it can, and returns the first error.
    async fn read_topic_settings<E: Env>(
        &mut self,
        client: &Client<E>,
        reports: &BrokerReports,
    ) -> Result<(), ClientError> {
        let mut outcome = Ok(());
        for topics in self.topics.chunks_mut(200) {
            let resource = |topic: &Topic| DescribeConfigsResource {
                resource_type: TOPIC,
                resource_name: topic.name.as_str().into(),
                configuration_keys: Some(vec![MIN_IN_SYNC.into(), UNCLEAN.into(), FLUSH_MESSAGES.into()]),
            };
            let request = DescribeConfigsRequest {
                resources: topics.iter().map(resource).collect(),
                ..Default::default()
            };
            let response: DescribeConfigsResponse =
                client.retry_for(WITHIN, || client.call(ApiKey::DescribeConfigs, &request)).await?;
            for result in &response.results {
                outcome = outcome.and(check(result.error_code, result.error_message.as_ref()));
                let Some(topic) = topics.iter_mut().find(|topic| topic.name == *result.resource_name) else {
                    continue;
                };
                let value = |key: &str| value_of(&result.configs, key).trim().to_lowercase();
                // The broker that responds reports its own default, and the replicas' brokers may have others.
                let number = |key: &str, defaults: &BTreeMap<i32, i64>| {
                    let described: i64 = value(key).parse().ok()?;
                    let is_own = result
                        .configs
                        .iter()
                        .any(|entry| &*entry.name == key && entry.config_source == OWN_SETTING);
                    Some(if is_own { described } else { highest_default(topic, defaults, described) })
                };
                let min_in_sync = number(MIN_IN_SYNC, &reports.min_in_sync);
                let flush_messages = number(FLUSH_MESSAGES, &reports.flush_messages);
                topic.min_in_sync = min_in_sync.and_then(|count| usize::try_from(count).ok());
                topic.unclean = value(UNCLEAN).parse().ok();
                topic.flush_messages = flush_messages;
            }
        }
        outcome
    }

    /// Only a partition with replicas that are out of sync can have eligible ones.
    async fn read_eligible<E: Env>(&mut self, client: &Client<E>) -> Result<(), ClientError> {
        let is_short = |partition: &Partition| partition.in_sync.len() < partition.replicas.len();
        for topic in self.topics.iter_mut().filter(|topic| topic.partitions.iter().any(is_short)) {
            let mut request = DescribeTopicPartitionsRequest {
                topics: vec![TopicRequest { name: topic.name.as_str().into() }],
                response_partition_limit: 2_000,
                cursor: None,
            };
            loop {
                let asked = client.call(ApiKey::DescribeTopicPartitions, &request).await;
                let response: DescribeTopicPartitionsResponse = match asked {
                    // Such a release has no eligible replicas.
                    Err(ClientError::Unsupported(_)) => return Ok(()),
                    asked => asked?,
                };
                for described in response.topics.into_iter().flat_map(|topic| topic.partitions) {
                    let at = topic.partitions.binary_search_by_key(&described.partition_index, |p| p.index);
                    if let Ok(at) = at {
                        topic.partitions[at].eligible =
                            described.eligible_leader_replicas.unwrap_or_default();
                    }
                }
                let reached = request.cursor.as_ref().map_or(0, |cursor| cursor.partition_index);
                let Some(next) = response.next_cursor.filter(|next| reached < next.partition_index) else {
                    break;
                };
                request.cursor =
                    Some(Cursor { topic_name: next.topic_name, partition_index: next.partition_index });
            }
        }
        Ok(())
    }

    /// Asks every active broker, since each describes only itself. Returns the first error.
    async fn read_broker_settings<E: Env>(
        &mut self,
        client: &Client<E>,
        metadata: &MetadataResponse,
        reports: &mut BrokerReports,
    ) -> Result<(), ClientError> {
        let (nodes, mut outcome) = (Nodes::new(client), Ok(()));
        let asked = metadata.brokers.iter().map(|broker| describe_broker(&nodes, broker));
        for (broker, response) in metadata.brokers.iter().zip(join_all(asked).await) {
            if response.is_err() {
                reports.silent.insert(broker.node_id);
            }
            let entries = match response.and_then(configuration::entries) {
                Ok(entries) => entries,
                Err(error) => {
                    outcome = outcome.and(Err(error));
                    continue;
                }
            };
            let number = |name: &str| value_of(&entries, name).trim().parse::<i64>().ok();
            let is_ottla = entries.iter().any(|entry| entry.name.starts_with("ottla."));
            self.is_ottla = Some(is_ottla);
            self.session_ms = number("broker.session.timeout.ms").and_then(|ms| u64::try_from(ms).ok());
            reports.flush_messages.extend(number("log.flush.interval.messages").map(|n| (broker.node_id, n)));
            // In Ottla the controller's value counts, which every broker reports for a topic.
            reports
                .min_in_sync
                .extend(number(MIN_IN_SYNC).filter(|_| !is_ottla).map(|n| (broker.node_id, n)));
        }
        outcome
    }

    async fn read_permission<E: Env>(&mut self, client: &Client<E>) -> Result<(), ClientError> {
        let names = [ABSENT_TOPIC];
        let response = client.retry_for(WITHIN, || client.describe_topics(Some(names.as_slice()))).await?;
        let refused = ErrorCode::TopicAuthorizationFailed.code();
        self.may_hide_topics = response.topics.iter().any(|topic| topic.error_code == refused);
        Ok(())
    }

    async fn read_groups<E: Env>(&mut self, client: &Client<E>) -> Result<(), ClientError> {
        let client = client.reconfigured(client.config().clone());
        let groups = until(client.env().sleep(WITHIN), client.list_groups()).await;
        let groups = groups.ok_or(ClientError::Timeout)??;
        self.groups = groups.iter().map(|group| group.group_id.to_string()).collect();
        self.groups.sort();
        self.groups.dedup();
        Ok(())
    }
}

/// What the brokers have said about themselves.
#[derive(Default)]
struct BrokerReports {
    silent: BTreeSet<i32>,
    /// Each broker's defaults for topics.
    flush_messages: BTreeMap<i32, i64>,
    min_in_sync: BTreeMap<i32, i64>,
}

/// Tries twice, so that a broker which is only busy does not count as silent.
async fn describe_broker<E: Env>(
    nodes: &Nodes<E>,
    broker: &MetadataResponseBroker,
) -> Result<DescribeConfigsResponse, ClientError> {
    let request = configuration::request(BROKER, &broker.node_id.to_string(), None);
    let address = join_address(&broker.host, broker.port);
    let first: Result<DescribeConfigsResponse, _> =
        nodes.call(&address, ApiKey::DescribeConfigs, &request).await;
    match first {
        Err(_) => nodes.call(&address, ApiKey::DescribeConfigs, &request).await,
        responded => responded,
    }
}

async fn reassignments<E: Env>(
    client: &Client<E>,
    metadata: &MetadataResponse,
) -> Result<Ongoing, ClientError> {
    let client = client.reconfigured(client.config().clone());
    let asked = until(client.env().sleep(WITHIN), Ongoing::ask(&client, metadata)).await;
    asked.ok_or(ClientError::Timeout)?
}

/// The highest default among the brokers that hold a topic. One whose default is unknown is given the highest of the cluster, so
/// that the result does not depend on the broker that has `described` the topic.
fn highest_default(topic: &Topic, defaults: &BTreeMap<i32, i64>, described: i64) -> i64 {
    let highest = defaults.values().copied().max().unwrap_or(described);
    let brokers = topic.partitions.iter().flat_map(|partition| &partition.replicas);
    brokers.map(|id| defaults.get(id).copied().unwrap_or(highest)).max().unwrap_or(highest)
}

/// Metadata omits fenced brokers, and so does DescribeCluster before Kafka 4.0. They are then known only as replicas.
async fn brokers<E: Env>(
    client: &Client<E>,
    metadata: &MetadataResponse,
    silent: &BTreeSet<i32>,
) -> Vec<Broker> {
    let mut brokers = BTreeMap::new();
    let mut add = |id: i32, rack: Option<&str>, is_fenced: bool| {
        let rack = rack.filter(|rack| !rack.is_empty()).map(str::to_owned);
        brokers.insert(id, Broker { id, rack, is_fenced, is_silent: !is_fenced && silent.contains(&id) });
    };
    for partition in metadata.topics.iter().flat_map(|topic| &topic.partitions) {
        partition.replica_nodes.iter().for_each(|id| add(*id, None, true));
    }
    for broker in &metadata.brokers {
        add(broker.node_id, broker.rack.as_deref(), false);
    }
    for broker in client.describe_cluster().await.map(|cluster| cluster.brokers).unwrap_or_default() {
        add(broker.broker_id, broker.rack.as_deref(), broker.is_fenced);
    }
    brokers.into_values().collect()
}

fn topic(described: &MetadataResponseTopic, ongoing: &Ongoing) -> Topic {
    let name = described.name.as_deref().unwrap_or_default().to_owned();
    let partitions = described.partitions.iter().map(|partition| {
        let reassignment = ongoing.of(&name, partition);
        Partition {
            index: partition.partition_index,
            replicas: partition.replica_nodes.clone(),
            leader: partition.leader_id,
            in_sync: partition.isr_nodes.clone(),
            eligible: Vec::new(),
            adding: reassignment.map(|found| found.adding_replicas.clone()).unwrap_or_default(),
            removing: reassignment.map(|found| found.removing_replicas.clone()).unwrap_or_default(),
        }
    });
    let mut partitions: Vec<Partition> = partitions.collect();
    partitions.sort_by_key(|partition| partition.index);
    Topic { name, min_in_sync: None, unclean: None, flush_messages: None, partitions }
}
