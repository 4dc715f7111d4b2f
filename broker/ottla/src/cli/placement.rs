//! `ottla reassign` and `ottla elect`: where partitions are, and who leads them.

use std::{
    collections::BTreeMap,
    io::{IsTerminal as _, Write as _, stdin, stdout},
};

use clap::{Args, Subcommand};
use ottla_client::{
    Client, ClientError, ErrorCode,
    cluster_admin::{Outcome, Place},
};
use ottla_net::env::TokioEnv;
use serde_json::json;

use super::{Connect, Failure, Output};

#[derive(Args)]
pub(super) struct ReassignArguments {
    #[command(flatten)]
    pub(super) connect: Connect,
    #[command(subcommand)]
    command: ReassignCommand,
}

#[derive(Subcommand)]
enum ReassignCommand {
    /// Moves partitions: `greetings-0=2,3,1` puts copies on the brokers 2, 3 and 1. Broker 2 leads after `ottla elect`.
    Move {
        /// A partition, and all brokers that are to hold it: the first one is the preferred leader.
        #[arg(required = true, value_name = "TOPIC-PARTITION=BROKERS")]
        moves: Vec<String>,
    },
    /// Moves everything that a broker holds to the others that are up, so that it can be taken away.
    Drain {
        /// The broker.
        broker: i32,
    },
    /// Gives up moves that are under way.
    Cancel {
        /// The partitions; all that move if absent.
        #[arg(value_name = "TOPIC-PARTITION")]
        partitions: Vec<String>,
    },
    /// Lists moves that are under way.
    List,
}

#[derive(Args)]
pub(super) struct ElectArguments {
    #[command(flatten)]
    pub(super) connect: Connect,
    /// Lets any replica lead where none that has everything is there: what it lacks is lost.
    #[arg(long)]
    unclean: bool,
    /// Does not ask before any replica may lead in all partitions. Without a terminal nobody is asked.
    #[arg(long)]
    yes: bool,
    /// The partitions; all if absent.
    #[arg(value_name = "TOPIC-PARTITION")]
    partitions: Vec<String>,
}

fn place(text: &str) -> Result<Place, Failure> {
    let parsed =
        text.rsplit_once('-').and_then(|(topic, index)| Some((topic.to_owned(), index.parse().ok()?)));
    parsed.ok_or_else(|| format!("{text}: give it as topic-partition").into())
}

fn one_move(text: &str) -> Result<(Place, Option<Vec<i32>>), Failure> {
    let form = || format!("{text}: give it as topic-partition=broker,broker");
    let (partition, brokers) = text.split_once('=').ok_or_else(form)?;
    let brokers: Result<Vec<i32>, _> = brokers.split(',').map(|b| b.trim().parse()).collect();
    Ok((place(partition)?, Some(brokers.map_err(|_| form())?)))
}

pub(super) async fn reassign(
    env: TokioEnv,
    arguments: ReassignArguments,
    output: Output,
) -> Result<(), Failure> {
    let client = arguments.connect.client(&env).await?;
    let moves = match &arguments.command {
        ReassignCommand::Move { moves } => {
            moves.iter().map(|m| one_move(m)).collect::<Result<Vec<_>, _>>()?
        }
        ReassignCommand::Drain { broker } => drained(&client, *broker).await?,
        ReassignCommand::Cancel { partitions } if partitions.is_empty() => {
            client.reassignments().await?.into_iter().map(|(place, _)| (place, None)).collect()
        }
        ReassignCommand::Cancel { partitions } => {
            partitions.iter().map(|p| Ok((place(p)?, None))).collect::<Result<Vec<_>, Failure>>()?
        }
        ReassignCommand::List => return list(&client, output).await,
    };
    if moves.is_empty() {
        let is_moving = !client.reassignments().await?.is_empty();
        let text = if is_moving {
            "nothing more: `ottla reassign list` has what still moves"
        } else {
            "nothing to do"
        };
        writeln!(stdout(), "{}", if output == Output::Json { "[]" } else { text })?;
        return Ok(());
    }
    let begins = !matches!(arguments.command, ReassignCommand::Cancel { .. });
    tell(&client.reassign(&moves).await?, output, if begins { "begun" } else { "done" })?;
    if begins && output == Output::Text {
        writeln!(
            stdout(),
            "The brokers copy now: keep all of them running until `ottla reassign list` is empty."
        )?;
    }
    Ok(())
}

/// Chooses the broker for the copy that `leaving` gives up: the one with the fewest, in a rack without another copy if possible.
fn successor<'a>(
    holds: &BTreeMap<i32, usize>,
    holders: &[i32],
    leaving: i32,
    rack: impl Fn(i32) -> Option<&'a str>,
) -> Option<i32> {
    let taken: Vec<&str> = holders.iter().filter(|id| **id != leaving).filter_map(|id| rack(*id)).collect();
    let free = holds.iter().filter(|(id, _)| !holders.contains(id));
    let best = free.min_by_key(|(id, count)| (rack(**id).is_some_and(|rack| taken.contains(&rack)), **count));
    best.map(|(id, _)| *id)
}

/// Every partition that a broker holds, with another broker in its place: one that is up, and does not hold it yet.
async fn drained(client: &Client<TokioEnv>, broker: i32) -> Result<Vec<(Place, Option<Vec<i32>>)>, Failure> {
    let cluster = client.describe_cluster().await?;
    let metadata = client.describe_topics(None).await?;
    let mut partitions = metadata.topics.iter().flat_map(|topic| &topic.partitions);
    // One that was unregistered too early may still have copies.
    if !cluster.brokers.iter().any(|b| b.broker_id == broker)
        && !partitions.any(|p| p.replica_nodes.contains(&broker))
    {
        return Err(format!("there is no broker {broker}: see `ottla cluster status`").into());
    }
    let up = cluster.brokers.iter().filter(|b| !b.is_fenced && b.broker_id != broker).map(|b| b.broker_id);
    let mut holds: BTreeMap<i32, usize> = up.map(|id| (id, 0)).collect();
    // A copy that another move removes counts for nothing.
    let moving: BTreeMap<Place, _> = client.reassignments().await?.into_iter().collect();
    let partitions = || metadata.topics.iter().flat_map(|t| t.partitions.iter().map(move |p| (t, p)));
    for (_, p) in partitions() {
        p.replica_nodes.iter().for_each(|node| {
            holds.entry(*node).and_modify(|count| *count += 1);
        });
    }
    let rack = |id: i32| cluster.brokers.iter().find(|b| b.broker_id == id).and_then(|b| b.rack.as_deref());
    let mut moves = Vec::new();
    for (topic, p) in partitions() {
        let name = topic.name.as_deref().unwrap_or_default().to_owned();
        let leaving =
            moving.get(&(name.clone(), p.partition_index)).map_or(&[][..], |m| &m.removing_replicas);
        let holders: Vec<i32> = p.replica_nodes.iter().copied().filter(|id| !leaving.contains(id)).collect();
        if !holders.contains(&broker) {
            continue;
        }
        let Some(other) = successor(&holds, &holders, broker, rack) else {
            let copies = holders.len();
            return Err(format!(
                "{name}-{}: no other broker that is up could hold one of its {copies} copies",
                p.partition_index
            )
            .into());
        };
        holds.entry(other).and_modify(|count| *count += 1);
        let replicas = holders.into_iter().map(|node| if node == broker { other } else { node }).collect();
        moves.push(((name, p.partition_index), Some(replicas)));
    }
    Ok(moves)
}

async fn list(client: &Client<TokioEnv>, output: Output) -> Result<(), Failure> {
    let moving = client.reassignments().await?;
    match output {
        Output::Json => {
            let one = |((topic, index), p): &(Place, _)| {
                let p: &ottla_net::messages::generated::list_partition_reassignments::response::OngoingPartitionReassignment = p;
                json!({ "topic": topic, "partition": index, "replicas": p.replicas, "adding": p.adding_replicas,
                        "removing": p.removing_replicas })
            };
            writeln!(stdout(), "{}", json!(moving.iter().map(one).collect::<Vec<_>>()))?;
        }
        Output::Text => {
            writeln!(stdout(), "{:<40} {:<16} {:<12} {:<12}", "PARTITION", "REPLICAS", "ADDING", "REMOVING")?;
            for ((topic, index), p) in moving {
                let name = format!("{topic}-{index}");
                let cells =
                    [p.replicas, p.adding_replicas, p.removing_replicas].map(|nodes| format!("{nodes:?}"));
                writeln!(stdout(), "{name:<40} {:<16} {:<12} {:<12}", cells[0], cells[1], cells[2])?;
            }
        }
    }
    Ok(())
}

pub(super) async fn elect(env: TokioEnv, arguments: ElectArguments, output: Output) -> Result<(), Failure> {
    let client = arguments.connect.client(&env).await?;
    let places = arguments.partitions.iter().map(|p| place(p)).collect::<Result<Vec<_>, _>>()?;
    let places = if places.is_empty() { None } else { Some(&places[..]) };
    // Programs that call this have asked already.
    if arguments.unclean && places.is_none() && !arguments.yes && stdin().is_terminal() {
        let what = "In each partition without a leader any replica may lead from now on, and what it lacks is lost, also where \
                    a broker with all records is only starting again";
        super::confirm(what, "Go on?", "nothing was changed")?;
    }
    let outcomes = client.elect(places, arguments.unclean).await?;
    if outcomes.is_empty() && output == Output::Text {
        writeln!(stdout(), "nothing to do")?;
    }
    tell(&outcomes, output, "done")
}

/// Prints what became of each partition; fails if one was refused.
fn tell(outcomes: &[Outcome], output: Output, success: &str) -> Result<(), Failure> {
    match output {
        Output::Json => {
            let one = |((topic, index), outcome): &Outcome| {
                let error = outcome.as_ref().err().map(ToString::to_string);
                json!({ "topic": topic, "partition": index, "error": error })
            };
            writeln!(stdout(), "{}", json!(outcomes.iter().map(one).collect::<Vec<_>>()))?;
        }
        Output::Text => {
            for ((topic, index), outcome) in outcomes {
                match outcome {
                    Ok(()) => writeln!(stdout(), "{topic}-{index}: {success}")?,
                    Err(e) => writeln!(stdout(), "{topic}-{index}: {e}")?,
                }
            }
        }
    }
    // A partition whose preferred replica leads is as it was wanted.
    let is_needed = |e: &&ClientError| !matches!(e, ClientError::Broker(ErrorCode::ElectionNotNeeded, _));
    let refused = outcomes.iter().filter_map(|(_, outcome)| outcome.as_ref().err()).filter(is_needed).count();
    if refused == 0 { Ok(()) } else { Err(format!("{refused} of {} were refused", outcomes.len()).into()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_drained_copy_goes_to_a_rack_without_another() {
        let holds = BTreeMap::from([(2, 5), (3, 0), (4, 9)]);
        let rack = |id| Some(if id == 2 || id == 3 { "b" } else { "a" });
        assert_eq!(successor(&holds, &[1, 2], 1, rack), Some(4));
        assert_eq!(successor(&holds, &[1, 2], 1, |_| None), Some(3));
        assert_eq!(successor(&holds, &[1, 2, 4], 1, rack), Some(3));
        assert_eq!(successor(&holds, &[1, 2, 3, 4], 1, rack), None);
    }
}
