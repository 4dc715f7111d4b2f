//! `ottla health`: one sentence on whether all is well.

use std::{
    collections::BTreeMap,
    io::{Write as _, stdout},
};

use clap::Args;
use ottla_client::{Client, ClientError};
use ottla_net::{
    env::TokioEnv,
    messages::{
        ApiKey,
        generated::describe_configs::{
            DescribeConfigsRequest, DescribeConfigsResponse, request::DescribeConfigsResource,
        },
        generated::describe_producers::{
            DescribeProducersRequest, DescribeProducersResponse, request::TopicRequest,
        },
    },
};
use serde_json::json;

use super::{Status, copies};
use crate::cli::{Connect, Failure, Output, client_at, counted, printable};

#[derive(Args)]
pub(in crate::cli) struct HealthArguments {
    #[command(flatten)]
    pub(in crate::cli) connect: Connect,
}

/// Says in a sentence how the cluster is.
pub(in crate::cli) async fn main(
    env: &TokioEnv,
    arguments: &HealthArguments,
    output: Output,
) -> Result<(), Failure> {
    let client = arguments.connect.client(env).await?;
    let (mut status, unled) = Status::ask(&client).await?;
    if unled.is_none() && 0 < status.under_replicated {
        // A controller that fails just now leaves the graver picture.
        status.under_replicated -= moving(&client).await.unwrap_or(0).min(status.under_replicated);
    }
    if let Some(why) = unled.or_else(|| status.gravest()) {
        return Err(why.into());
    }
    check_groups(&client, &status).await?;
    check_transactions(&client, &status).await?;
    let copies = copies::check(&client).await?;
    let (brokers, partitions) = (status.brokers.len(), status.partitions);
    let well = format!("all is well: {}, {}", counted(brokers, "broker"), counted(partitions, "partition"));
    match output {
        Output::Text => [well]
            .into_iter()
            .chain(copies.iter().map(|copy| printable(&copy.line())))
            .try_for_each(|line| writeln!(stdout(), "{line}"))?,
        Output::Json => {
            let mut all = json!({ "well": true, "brokers": brokers, "partitions": partitions });
            if !copies.is_empty() {
                all["copies"] = copies.iter().map(copies::Copying::json).collect();
            }
            writeln!(stdout(), "{all}")?
        }
    }
    Ok(())
}

/// Counts the partitions that lack only the replicas which a move adds.
async fn moving(client: &Client<TokioEnv>) -> Result<usize, ClientError> {
    let moves: BTreeMap<_, _> = client.reassignments().await?.into_iter().collect();
    let mut count = 0;
    for topic in client.describe_topics(None).await?.topics {
        for p in topic.partitions.iter().filter(|p| p.isr_nodes.len() < p.replica_nodes.len()) {
            let place = (topic.name.as_deref().unwrap_or_default().to_owned(), p.partition_index);
            let is_added = |node| moves.get(&place).is_some_and(|moved| moved.adding_replicas.contains(node));
            count +=
                usize::from(p.replica_nodes.iter().all(|node| p.isr_nodes.contains(node) || is_added(node)));
        }
    }
    Ok(count)
}

/// Fails if the topic of groups is not there, and a setting asks for more copies of it than there are brokers.
pub(super) async fn check_groups(client: &Client<TokioEnv>, status: &Status) -> Result<(), Failure> {
    const COPIES: &str = "offsets.topic.replication.factor";
    const BROKER: i8 = 4;
    const BY_DEFAULT: i8 = 5;
    let Some((node, broker)) = status.brokers.first_key_value().filter(|_| !status.has_offsets) else {
        return Ok(());
    };
    let resource = DescribeConfigsResource {
        resource_type: BROKER,
        resource_name: node.to_string().as_str().into(),
        configuration_keys: Some(vec![COPIES.into()]),
    };
    let request = DescribeConfigsRequest { resources: vec![resource], ..Default::default() };
    let client = client_at(client, &broker.address);
    let answer: DescribeConfigsResponse = client.call(ApiKey::DescribeConfigs, &request).await?;
    let given =
        answer.results.iter().flat_map(|result| &result.configs).find(|c| c.config_source != BY_DEFAULT);
    match given.and_then(|given| given.value.as_deref()?.parse::<usize>().ok()) {
        Some(copies) if status.brokers.len() < copies => Err(format!(
            "consumer groups are unavailable: {COPIES} is {copies}. Start that many brokers, \
                 or lower the setting"
        )
        .into()),
        _ => Ok(()),
    }
}

/// Fails if a partition has an open transaction that no coordinator will end.
async fn check_transactions(client: &Client<TokioEnv>, status: &Status) -> Result<(), Failure> {
    let metadata = client.describe_topics(None).await?;
    for (node, broker) in &status.brokers {
        let leader = client_at(client, &broker.address);
        for topics in metadata.topics.chunks(200) {
            let led = topics.iter().map(|topic| TopicRequest {
                name: topic.name.clone().unwrap_or_default(),
                partition_indexes: topic
                    .partitions
                    .iter()
                    .filter(|p| p.leader_id == *node)
                    .map(|p| p.partition_index)
                    .collect(),
            });
            let request = DescribeProducersRequest { topics: led.collect() };
            let response: DescribeProducersResponse =
                leader.call(ApiKey::DescribeProducers, &request).await?;
            for (topic, partition) in
                response.topics.iter().flat_map(|topic| topic.partitions.iter().map(|p| (&topic.name, p)))
            {
                let index = partition.partition_index;
                if partition.active_producers.iter().any(|producer| 0 <= producer.current_txn_start_offset)
                    && let Some(hanging) = client.hanging_transactions(topic, index).await?.first()
                {
                    let what = format!(
                        "a hanging transaction blocks read_committed consumers of {topic}-{index} at offset {}",
                        hanging.from
                    );
                    return Err(format!("{what}: see `ottla txn find-hanging`").into());
                }
            }
        }
    }
    Ok(())
}
