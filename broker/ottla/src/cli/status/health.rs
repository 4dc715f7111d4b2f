//! `ottla health`: one sentence on whether all is well.

use std::{
    collections::BTreeMap,
    io::{Write as _, stdout},
};

use clap::Args;
use ottla_client::{Client, ClientConfig, ClientError};
use ottla_net::{
    env::TokioEnv,
    messages::{
        ApiKey,
        generated::describe_configs::{
            DescribeConfigsRequest, DescribeConfigsResponse, request::DescribeConfigsResource,
        },
    },
};
use serde_json::json;

use super::Status;
use crate::cli::{Connect, Failure, Output, counted};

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
    let (brokers, partitions) = (status.brokers.len(), status.partitions);
    let well = format!("all is well: {}, {}", counted(brokers, "broker"), counted(partitions, "partition"));
    match output {
        Output::Text => writeln!(stdout(), "{well}")?,
        Output::Json => {
            writeln!(stdout(), "{}", json!({ "well": true, "brokers": brokers, "partitions": partitions }))?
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
    let client = Client::new(client.env().clone(), ClientConfig::new(&broker.address));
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
