//! Reads a [`Shape`] with Kafka's standard APIs.

use std::{collections::BTreeMap, time::Duration};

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
            metadata::{MetadataResponse, response::MetadataResponseTopic},
        },
    },
};
use ottla_core::env::{net::join_address, until};

use super::{Broker, Partition, Quorum, Shape, Topic};
use crate::{
    configuration::{self, BROKER, TOPIC},
    nodes::Nodes,
    status::missing_voters,
};

/// How long a request is retried, and how long one that may need a failed node is waited for.
const WITHIN: Duration = Duration::from_secs(10);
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
        let metadata = client.retry_for(WITHIN, || client.describe_topics(None)).await?;
        let mut shape = Shape {
            is_ottla: None,
            session_ms: None,
            brokers: brokers(client, &metadata).await,
            quorum: None,
            topics: metadata.topics.iter().map(topic).collect(),
            groups: Vec::new(),
            may_hide_topics: true,
            errors: Vec::new(),
        };
        shape.topics.sort_by(|a, b| a.name.cmp(&b.name));
        let results = [
            ("the quorum", shape.read_quorum(client).await),
            ("the settings of topics", shape.read_topic_settings(client).await),
            ("the eligible replicas", shape.read_eligible(client).await),
            ("the settings of brokers", shape.read_broker_settings(client, &metadata).await),
            ("the permission to describe topics", shape.read_permission(client).await),
            ("the groups", shape.read_groups(client).await),
        ];
        let errors = results.into_iter().filter_map(|(what, result)| Some((what, result.err()?)));
        shape.errors = errors.map(|(what, error)| format!("{what}: {error}")).collect();
        Ok(shape)
    }

    async fn read_quorum<E: Env>(&mut self, client: &Client<E>) -> Result<(), ClientError> {
        // A request that waits for a controller would hold up later ones on its connection.
        let client = client.reconfigured(client.config().clone());
        let asked = until(client.env().sleep(WITHIN), client.retry_for(WITHIN, || client.describe_quorum()));
        let response = asked.await.ok_or(ClientError::Timeout)??;
        let partitions = response.topics.first().map(|topic| &topic.partitions);
        let quorum = partitions.and_then(|partitions| partitions.first()).ok_or(ClientError::Decode)?;
        self.quorum = Some(Quorum {
            voters: quorum.current_voters.iter().map(|voter| voter.replica_id).collect(),
            leader: Some(quorum.leader_id).filter(|leader| 0 <= *leader),
            missing: missing_voters(quorum).into_keys().filter(|voter| *voter != quorum.leader_id).collect(),
        });
        Ok(())
    }

    /// Reads the settings of as many topics as it can, and returns the first error.
    async fn read_topic_settings<E: Env>(&mut self, client: &Client<E>) -> Result<(), ClientError> {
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
                let value = |key: &str| {
                    let entry = result.configs.iter().find(|entry| &*entry.name == key)?;
                    Some(entry.value.as_ref()?.trim().to_lowercase())
                };
                topic.min_in_sync = value(MIN_IN_SYNC).and_then(|value| value.parse().ok());
                topic.unclean = value(UNCLEAN).and_then(|value| value.parse().ok());
                topic.flush_messages = value(FLUSH_MESSAGES).and_then(|value| value.parse().ok());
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

    /// Asks the first of up to three brokers that responds. A broker describes only itself.
    async fn read_broker_settings<E: Env>(
        &mut self,
        client: &Client<E>,
        metadata: &MetadataResponse,
    ) -> Result<(), ClientError> {
        let (nodes, mut outcome) = (Nodes::new(client), Ok(()));
        for broker in metadata.brokers.iter().take(3) {
            let request = configuration::request(BROKER, &broker.node_id.to_string(), None);
            let address = join_address(&broker.host, broker.port);
            match nodes.call(&address, ApiKey::DescribeConfigs, &request).await {
                Ok(response) => {
                    let entries = configuration::entries(response)?;
                    let session = entries.iter().find(|entry| &*entry.name == "broker.session.timeout.ms");
                    self.session_ms = session.and_then(|entry| entry.value.as_ref()?.parse().ok());
                    self.is_ottla = Some(entries.iter().any(|entry| entry.name.starts_with("ottla.")));
                    return Ok(());
                }
                Err(error) => outcome = Err(error),
            }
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
        let groups = until(client.env().sleep(WITHIN), client.list_groups()).await;
        let groups = groups.ok_or(ClientError::Timeout)??;
        self.groups = groups.iter().map(|group| group.group_id.to_string()).collect();
        self.groups.sort();
        self.groups.dedup();
        Ok(())
    }
}

/// Metadata omits fenced brokers, and so does DescribeCluster before Kafka 4.0. They are then known only as replicas.
async fn brokers<E: Env>(client: &Client<E>, metadata: &MetadataResponse) -> Vec<Broker> {
    let mut brokers = BTreeMap::new();
    let mut add = |id: i32, rack: Option<&str>, is_fenced: bool| {
        let rack = rack.filter(|rack| !rack.is_empty()).map(str::to_owned);
        brokers.insert(id, Broker { id, rack, is_fenced });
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

fn topic(described: &MetadataResponseTopic) -> Topic {
    let partitions = described.partitions.iter().map(|partition| Partition {
        index: partition.partition_index,
        replicas: partition.replica_nodes.clone(),
        leader: partition.leader_id,
        in_sync: partition.isr_nodes.clone(),
        eligible: Vec::new(),
    });
    let mut partitions: Vec<Partition> = partitions.collect();
    partitions.sort_by_key(|partition| partition.index);
    let name = described.name.as_deref().unwrap_or_default().to_owned();
    Topic { name, min_in_sync: None, unclean: None, flush_messages: None, partitions }
}
