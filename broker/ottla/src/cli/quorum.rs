//! `ottla quorum`: who votes about the metadata, who leads, and how far each has come; and voters that come and go.

use std::io::{Write as _, stdout};

use clap::{Args, Subcommand};
use ottla_admin::membership;
use ottla_client::Client;
use ottla_core::types::Uuid;
use ottla_net::{
    env::TokioEnv,
    messages::generated::describe_quorum::response::{PartitionData, ReplicaState},
};
use serde_json::json;

use super::{Connect, Failure, Output, consent::apply, terminal::print_json};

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

fn parse_id(text: &str) -> Result<Uuid, String> {
    text.parse().map_err(|()| "a directory id has 22 characters: see `ottla quorum`".to_owned())
}

async fn change(client: &Client<TokioEnv>, command: QuorumCommand, output: Output) -> Result<(), Failure> {
    match command {
        QuorumCommand::Add { voter, directory, listener } => {
            let plan = membership::add_voter(client, &voter, directory, &listener).await?;
            let (node, directory) = apply(plan, false, output).await?;
            writeln!(stdout(), "node {node} votes, by its directory {directory}")?;
        }
        QuorumCommand::Remove { node, directory } => {
            apply(membership::remove_voter(client, node, directory).await?, false, output).await?;
            writeln!(stdout(), "node {node} no longer votes")?;
        }
    }
    Ok(())
}

pub(super) async fn main(env: TokioEnv, arguments: QuorumArguments, output: Output) -> Result<(), Failure> {
    let client = arguments.connect.client_of(&env, arguments.command.is_none()).await?;
    if let Some(command) = arguments.command {
        return change(&client, command, output).await;
    }
    let quorum = client.describe_quorum().await?;
    let partition = &quorum.topics[0].partitions[0];
    let address = |node: i32| {
        let listener = quorum.nodes.iter().find(|n| n.node_id == node).and_then(|n| n.listeners.first());
        listener.map_or(String::new(), |l| format!("{}:{}", l.host, l.port))
    };
    let voters = partition.current_voters.iter().map(|state| ("voter", state));
    let all: Vec<(&str, &ReplicaState)> =
        voters.chain(partition.observers.iter().map(|state| ("observer", state))).collect();
    let PartitionData { leader_id, leader_epoch, high_watermark, .. } = partition;
    if output == Output::Json {
        let node = |(role, state): &(&str, &ReplicaState)| {
            json!({ "node": state.replica_id, "role": role, "end": state.log_end_offset,
                    "address": address(state.replica_id),
                    "directory": state.replica_directory_id.to_string(), "last_fetch": state.last_fetch_timestamp })
        };
        let nodes = Vec::from_iter(all.iter().map(node));
        return print_json(
            json!({ "leader": leader_id, "epoch": leader_epoch, "high_watermark": high_watermark, "nodes": nodes }),
        );
    }
    let line = |[node, role, directory, at, end, behind]: [&str; 6]| {
        writeln!(stdout(), "{node:>5}  {role:<9} {directory:<22}  {at:<24} {end:>12} {behind:>8}")
    };
    writeln!(stdout(), "leader {leader_id}, epoch {leader_epoch}, committed up to {high_watermark}")?;
    line(["NODE", "ROLE", "DIRECTORY", "ADDRESS", "END", "BEHIND"])?;
    for (role, state) in all {
        let (end, behind) = match state.log_end_offset {
            ..0 => ("-".to_owned(), "-".to_owned()),
            end => (end.to_string(), (high_watermark - end).max(0).to_string()),
        };
        let directory = state.replica_directory_id.to_string();
        line([&state.replica_id.to_string(), role, &directory, &address(state.replica_id), &end, &behind])?;
    }
    Ok(())
}
