//! An operator whose requests are invalid in any state of the cluster.

use ottla_client::{Client, ClientError, check};
use ottla_net::messages::{
    ApiKey,
    generated::{
        create_topics::{
            CreateTopicsRequest, CreateTopicsResponse,
            request::{CreatableReplicaAssignment, CreatableTopic},
        },
        update_features::{UpdateFeaturesRequest, UpdateFeaturesResponse, request::FeatureUpdateKey},
    },
};
use ottla_sim::SimEnv;

use super::{pause, pick};
use crate::workloads::{
    notebook::Notebook,
    target::{OFFSETS_TOPIC, TOPIC},
};

/// No plan has a node or a partition with this number, or a topic with this name.
const ABSENT: i32 = 9_999;
const NEW: &str = "invalid";

#[derive(Clone, Copy, Debug)]
enum Request {
    /// A name, and the numbers of partitions and replicas.
    Create(&'static str, i32, i16),
    /// The index and the replicas of each partition.
    Assign(&'static [(i32, &'static [i32])]),
    Grow(&'static str, i32),
    Reassign(i32, &'static [i32]),
    Elect(i32),
    Trim(i64),
    Configure(&'static str, &'static str, &'static str),
    ConfigureBroker(i32, &'static str, &'static str),
    Feature(&'static str, i16),
    Unregister(i32),
}

const ALL: &[Request] = &[
    Request::Create("__cluster_metadata", 1, 1),
    Request::Create("a/b", 1, 1),
    Request::Create(NEW, 0, 1),
    Request::Create(NEW, i32::MAX, 1),
    Request::Create(NEW, -1, 0),
    Request::Create(NEW, 1, 100),
    Request::Assign(&[(0, &[])]),
    Request::Assign(&[(0, &[1, 1])]),
    Request::Assign(&[(0, &[ABSENT])]),
    Request::Assign(&[(1, &[1])]),
    Request::Assign(&[(0, &[1]), (0, &[1])]),
    Request::Assign(&[(0, &[1]), (1, &[1, 2])]),
    Request::Grow(TOPIC, 0),
    Request::Grow(OFFSETS_TOPIC, ABSENT),
    Request::Grow(NEW, 2),
    Request::Reassign(0, &[]),
    Request::Reassign(0, &[1, 1]),
    Request::Reassign(0, &[ABSENT]),
    Request::Reassign(ABSENT, &[1]),
    Request::Elect(ABSENT),
    Request::Trim(-2),
    Request::Trim(i64::MAX),
    Request::Configure("", "segment.ms", "1000"),
    Request::Configure(TOPIC, "min.insync.replicas", "0"),
    Request::Configure(OFFSETS_TOPIC, "remote.storage.enable", "true"),
    Request::ConfigureBroker(1, "min.insync.replicas", "0"),
    Request::Feature(NEW, 1),
    Request::Feature("transaction.version", -1),
    Request::Feature("transaction.version", 100),
    Request::Unregister(ABSENT),
];

pub(super) async fn run(client: Client<SimEnv>, notebook: Notebook) {
    loop {
        pause(client.env()).await;
        let request = pick(client.env(), ALL);
        if send(&client, request).await.is_ok() {
            notebook.found(format!("NOT REFUSED: the cluster accepts the invalid request {request:?}"));
        }
    }
}

async fn send(client: &Client<SimEnv>, request: Request) -> Result<(), ClientError> {
    match request {
        Request::Create(name, partitions, replicas) => {
            client.create_topic(name, partitions, replicas, &[]).await
        }
        Request::Assign(partitions) => assign(client, partitions).await,
        Request::Grow(name, count) => client.create_partitions(name, count).await,
        Request::Reassign(index, to) => {
            let mut outcomes = client.reassign(&[((TOPIC.to_owned(), index), Some(to.to_vec()))]).await?;
            outcomes.pop().ok_or(ClientError::Decode)?.1
        }
        Request::Elect(index) => {
            client.elect(Some(&[(TOPIC.to_owned(), index)]), false).await?.pop().ok_or(ClientError::Decode)?.1
        }
        Request::Trim(offset) => client.delete_records(TOPIC, 0, offset).await.map(drop),
        Request::Configure(topic, name, value) => client.alter_topic_config(topic, name, Some(value)).await,
        Request::ConfigureBroker(node, name, value) => {
            client.alter_broker_config(Some(node), name, Some(value)).await
        }
        Request::Feature(name, max_version_level) => {
            let update = FeatureUpdateKey { feature: name.into(), max_version_level, ..Default::default() };
            let request = UpdateFeaturesRequest { feature_updates: vec![update], ..Default::default() };
            let response: UpdateFeaturesResponse = client.call(ApiKey::UpdateFeatures, &request).await?;
            check(response.error_code, None)
        }
        Request::Unregister(node) => client.unregister_broker(node).await,
    }
}

async fn assign(client: &Client<SimEnv>, partitions: &[(i32, &[i32])]) -> Result<(), ClientError> {
    let assignments = partitions
        .iter()
        .map(|(index, nodes)| CreatableReplicaAssignment {
            partition_index: *index,
            broker_ids: nodes.to_vec(),
        })
        .collect();
    let topic = CreatableTopic {
        name: NEW.into(),
        num_partitions: -1,
        replication_factor: -1,
        assignments,
        configs: Vec::new(),
    };
    let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 1_000, validate_only: false };
    let response: CreateTopicsResponse = client.call(ApiKey::CreateTopics, &request).await?;
    check(response.topics.first().ok_or(ClientError::Decode)?.error_code, None)
}
