//! `ottla quorum`: who votes about the metadata, who leads, and how far each has come; and voters that come and go.

use std::{
    io::{Write as _, stderr, stdout},
    time::Duration,
};

use clap::{Args, Subcommand};
use ottla_client::{Client, ClientConfig};
use ottla_core::{
    env::{Env as _, net::split_address},
    types::Uuid,
};
use ottla_net::{
    env::TokioEnv,
    messages::{
        ApiKey,
        generated::{
            describe_configs::{
                DescribeConfigsRequest, DescribeConfigsResponse, request::DescribeConfigsResource,
            },
            describe_quorum::{
                DescribeQuorumResponse,
                response::{PartitionData, ReplicaState},
            },
        },
    },
};
use serde_json::json;

use super::{Connect, Failure, Output, address};

#[derive(Args)]
pub(super) struct QuorumArguments {
    #[command(flatten)]
    pub(super) connect: Connect,
    #[command(subcommand)]
    command: Option<QuorumCommand>,
}

#[derive(Subcommand)]
enum QuorumCommand {
    /// Adds a running controller as a voter once it has caught up
    Add {
        /// The node id and its controller address: id@host:port
        voter: String,
        /// The node's directory id (default: the one in its fetch requests)
        #[arg(long, value_parser = parse_id)]
        directory: Option<Uuid>,
        /// The name of the node's controller listener
        #[arg(long, default_value = "CONTROLLER")]
        listener: String,
    },
    /// Removes a voter from the quorum
    Remove {
        /// The node id
        node: i32,
        /// The voter's directory id (default: the one recorded in the quorum)
        #[arg(long, value_parser = parse_id)]
        directory: Option<Uuid>,
    },
}

type Env = TokioEnv;

fn parse_id(text: &str) -> Result<Uuid, String> {
    text.parse().map_err(|()| "a directory id has 22 characters: see `ottla quorum`".to_owned())
}

fn partition(quorum: &DescribeQuorumResponse) -> Result<&PartitionData, Failure> {
    let told = quorum.topics.first().and_then(|t| t.partitions.first());
    Ok(told.ok_or("the broker's response does not include the quorum")?)
}

/// The number of brokers among the kinds of settings.
const BROKER: i8 = 4;
const AUTO_JOIN: &str = "controller.quorum.auto.join.enable";

/// Whether a node runs that asks for a vote by itself.
async fn joins_again(client: &Client<Env>, node: i32) -> bool {
    let brokers = client.describe_cluster().await.map(|cluster| cluster.brokers).unwrap_or_default();
    let Some(broker) = brokers.iter().find(|broker| broker.broker_id == node && !broker.is_fenced) else {
        return false;
    };
    // Each tells of its own settings alone.
    let config = ClientConfig::new(&address(broker));
    let own = client.reconfigured(ClientConfig { request_timeout: STARTED_WITHIN, ..config });
    let resource = DescribeConfigsResource {
        resource_type: BROKER,
        resource_name: node.to_string().as_str().into(),
        configuration_keys: Some(vec![AUTO_JOIN.into()]),
    };
    let request = DescribeConfigsRequest { resources: vec![resource], ..Default::default() };
    let told: Result<DescribeConfigsResponse, _> = own.call(ApiKey::DescribeConfigs, &request).await;
    let configs = told.into_iter().flat_map(|told| told.results).flat_map(|result| result.configs);
    configs.into_iter().any(|config| config.value.as_deref() == Some("true"))
}

/// How long a node that is to vote has until it fetches the metadata.
const STARTED_WITHIN: Duration = Duration::from_secs(3);
/// The pause between two looks.
const EVERY: Duration = Duration::from_millis(200);

/// The directory of a node that is in a list, and in none but that one.
async fn directory(client: &Client<Env>, node: i32, is_voter: bool) -> Result<Uuid, Failure> {
    let deadline = client.env().now() + STARTED_WITHIN;
    loop {
        let quorum = client.describe_quorum().await?;
        let partition = partition(&quorum)?;
        let votes = partition.current_voters.iter().any(|s| s.replica_id == node);
        let list = if is_voter { &partition.current_voters } else { &partition.observers };
        let of_node: Vec<Uuid> =
            list.iter().filter(|s| s.replica_id == node).map(|s| s.replica_directory_id).collect();
        return match of_node[..] {
            [one] => Ok(one),
            [] if is_voter => Err(format!("node {node} is not a voter").into()),
            [] if votes => Err(format!("node {node} is already a voter: see ottla quorum").into()),
            // A node that was just started takes a moment.
            [] if client.env().now() < deadline => {
                client.env().sleep(EVERY).await;
                continue;
            }
            [] => Err(format!(
                "node {node} is not fetching metadata: start it with controller.quorum.bootstrap.servers, \
                 and see ottla quorum"
            )
            .into()),
            _ => Err(format!(
                "node {node} has recently fetched with several directory ids: specify --directory"
            )
            .into()),
        };
    }
}

async fn change(client: &Client<Env>, command: QuorumCommand) -> Result<(), Failure> {
    match command {
        QuorumCommand::Add { voter, directory: given, listener } => {
            let wrong = || format!("'{voter}' is not of the form id@host:port");
            let (node, address) = voter.split_once('@').ok_or_else(wrong)?;
            let (host, port) = split_address(address).ok_or_else(wrong)?;
            let node: i32 = node.parse().map_err(|_| wrong())?;
            let directory = match given {
                Some(given) => given,
                None => directory(client, node, false).await?,
            };
            client.add_voter(node, directory, (&listener, host, port)).await?;
            writeln!(stdout(), "node {node} votes, by its directory {directory}")?;
        }
        QuorumCommand::Remove { node, directory: given } => {
            let directory = match given {
                Some(given) => given,
                None => directory(client, node, true).await?,
            };
            client.remove_voter(node, directory).await?;
            writeln!(stdout(), "node {node} no longer votes")?;
            if joins_again(client, node).await {
                let _ = writeln!(
                    stderr(),
                    "node {node} runs with {AUTO_JOIN}=true and will rejoin the voters within seconds: \
                     stop it, or restart it without that setting"
                );
            }
        }
    }
    Ok(())
}

pub(super) async fn main(env: TokioEnv, arguments: QuorumArguments, output: Output) -> Result<(), Failure> {
    let client = arguments.connect.client_of(&env, arguments.command.is_none()).await?;
    if let Some(command) = arguments.command {
        return change(&client, command).await;
    }
    let quorum = client.describe_quorum().await?;
    let partition = partition(&quorum)?;
    let address = |node: i32| {
        let listener = quorum.nodes.iter().find(|n| n.node_id == node).and_then(|n| n.listeners.first());
        listener.map_or(String::new(), |l| format!("{}:{}", l.host, l.port))
    };
    let voters = partition.current_voters.iter().map(|state| ("voter", state));
    let all: Vec<(&str, &ReplicaState)> =
        voters.chain(partition.observers.iter().map(|state| ("observer", state))).collect();
    match output {
        Output::Json => {
            let node = |(role, state): &(&str, &ReplicaState)| {
                json!({ "node": state.replica_id, "role": role, "end": state.log_end_offset,
                        "address": address(state.replica_id),
                        "directory": state.replica_directory_id.to_string(), "last_fetch": state.last_fetch_timestamp })
            };
            writeln!(
                stdout(),
                "{}",
                json!({ "leader": partition.leader_id, "epoch": partition.leader_epoch,
                        "high_watermark": partition.high_watermark,
                        "nodes": all.iter().map(node).collect::<Vec<_>>() })
            )?;
        }
        Output::Text => {
            writeln!(
                stdout(),
                "leader {}, epoch {}, committed up to {}",
                partition.leader_id,
                partition.leader_epoch,
                partition.high_watermark
            )?;
            writeln!(
                stdout(),
                "{:>5}  {:<9} {:<22}  {:<24} {:>12} {:>8}",
                "NODE",
                "ROLE",
                "DIRECTORY",
                "ADDRESS",
                "END",
                "BEHIND"
            )?;
            for (role, state) in all {
                let end = state.log_end_offset;
                let (end, behind) = if end < 0 {
                    ("-".to_owned(), "-".to_owned())
                } else {
                    (end.to_string(), (partition.high_watermark - end).max(0).to_string())
                };
                let (node, directory) = (state.replica_id, state.replica_directory_id);
                let at = address(node);
                writeln!(stdout(), "{node:>5}  {role:<9} {directory:<22}  {at:<24} {end:>12} {behind:>8}")?;
            }
        }
    }
    Ok(())
}
