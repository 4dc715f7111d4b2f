//! `ottla reassign`: changes which brokers and disks hold the replicas of partitions.

mod dirs;
mod preview;
mod progress;

use std::{
    collections::BTreeMap,
    io::{IsTerminal, Write, stdin, stdout},
};

use bytesize::ByteSize;
use clap::{Args, Subcommand};
use ottla_admin::{
    health::is_balancing,
    reassign::{Partition, Plan, throttle, topics_of},
};
use ottla_client::{Client, cluster_admin::Place};
use ottla_core::{collect::FromItems, env::until};
use ottla_net::env::TokioEnv;

use super::{
    Connect, Failure, Output, complete, confirm, consent,
    elect::{place, print_outcomes},
    terminal::{interruption, note},
};

#[derive(Args)]
pub(super) struct ReassignArguments {
    #[command(flatten)]
    pub(super) connect: Connect,
    #[command(subcommand)]
    command: ReassignCommand,
}

#[derive(Subcommand)]
enum ReassignCommand {
    /// Spreads replicas and leaders over the brokers by size and rack. Shows the plan first.
    Balance {
        /// Moves only this topic; can be repeated.
        #[arg(long, add = complete::topics())]
        topic: Vec<String>,
        /// Carries the plan out without asking.
        #[arg(long, visible_alias = "yes")]
        execute: bool,
        #[command(flatten)]
        pace: Pace,
    },
    /// Moves a partition, as in `greetings-0=2,3,1`, or a whole topic, as in `greetings=2,3,1`.
    Move {
        /// A partition or topic, and all brokers that are to hold it. The first is a partition's preferred leader; in a topic
        /// they take turns.
        #[arg(required = true, value_name = "TOPIC-PARTITION=BROKERS")]
        moves: Vec<String>,
        /// Confirms fewer replicas than min.insync.replicas.
        #[arg(long)]
        yes: bool,
        #[command(flatten)]
        pace: Pace,
    },
    /// Moves all replicas of a broker to the others, so that it can be removed.
    Drain {
        /// The broker.
        broker: i32,
        #[command(flatten)]
        pace: Pace,
    },
    /// Moves replicas between the log directories of a broker.
    #[command(subcommand)]
    Dirs(dirs::DirsCommand),
    /// Cancels reassignments that are under way.
    Cancel {
        /// The partitions (default: all).
        #[arg(value_name = "TOPIC-PARTITION")]
        partitions: Vec<String>,
    },
    /// Lists the reassignments that are under way, with the bytes left to copy.
    List,
    /// Waits for all reassignments, then removes their throttle and elects the preferred leaders.
    Wait {
        /// Sets or changes their throttle first.
        #[arg(long, value_name = "RATE", value_parser = rate)]
        throttle: Option<u64>,
    },
}

#[derive(Args)]
pub(super) struct Pace {
    /// Limits the copying of replicas to this many bytes per second and broker, as in 50MB.
    #[arg(long, value_name = "RATE", value_parser = rate)]
    throttle: Option<u64>,
    /// Waits until the replicas are copied, then removes the throttle. Moves between brokers end with the election of the
    /// preferred leaders.
    #[arg(long)]
    wait: bool,
}

pub(super) fn rate(text: &str) -> Result<u64, &'static str> {
    let bytes = text.trim_end_matches("/s").parse::<ByteSize>().map_or(0, |size| size.0);
    Some(bytes)
        .filter(|bytes| (1_000..1 << 60).contains(bytes))
        .ok_or("expected bytes per second, at least 1kB, as in 50MB")
}

/// A partition and its new replicas; `None` cancels its reassignment.
pub(super) type Move = (Place, Option<Vec<i32>>);

pub(super) async fn main(env: TokioEnv, arguments: ReassignArguments, output: Output) -> Result<(), Failure> {
    let client = &arguments.connect.client(&env).await?;
    match &arguments.command {
        ReassignCommand::Balance { topic, execute, pace } => {
            balance(client, topic, *execute, pace, output).await
        }
        ReassignCommand::Move { moves, yes, pace } => {
            let plan = survey(client, &[]).await?;
            let moves = moves.iter().map(|text| parse_move(text, &plan)).collect::<Result<Vec<_>, _>>()?;
            let moves = moves.concat();
            confirm_shrinking(client, &plan, &moves, *yes).await?;
            start(client, &moves, pace, output).await
        }
        ReassignCommand::Drain { broker, pace } => {
            let mut plan = survey(client, &[]).await?;
            // A broker that was unregistered too early may still have replicas.
            if !plan.racks.contains_key(broker) && !plan.partitions.iter().any(|p| p.before.contains(broker))
            {
                return Err(format!("there is no broker {broker}: see `ottla cluster status`").into());
            }
            let is_running = plan.active.contains(broker);
            plan.drain(*broker)?;
            if is_running && is_balancing(client).await? {
                client.alter_broker_config(Some(*broker), dirs::CORDONED, Some("*")).await?;
                note(format_args!(
                    "broker {broker} is now cordoned, so that the balancer moves nothing back. To undo that, run \
                     `ottla cluster alter --node {broker} --delete-config {}`",
                    dirs::CORDONED
                ));
            }
            start(client, &plan.moves(), pace, output).await
        }
        ReassignCommand::Cancel { partitions } => {
            let mut moves = partitions
                .iter()
                .map(|text| Ok((place(text)?, None)))
                .collect::<Result<Vec<Move>, Failure>>()?;
            if moves.is_empty() {
                moves.extend(client.reassignments().await?.into_iter().map(|(place, _)| (place, None)));
            }
            submit(client, &moves, output, "cancelled").await?;
            if !moves.is_empty() && client.reassignments().await?.is_empty() {
                throttle::remove(client).await?;
            }
            Ok(())
        }
        ReassignCommand::Dirs(command) => dirs::main(client, command, output).await,
        ReassignCommand::List => progress::list(client, output).await,
        ReassignCommand::Wait { throttle: rate } => {
            if rate.is_some() {
                throttle::set(client, &topics_of(&client.reassignments().await?), *rate).await?;
            }
            finish(client, output).await
        }
    }
}

/// Plans a new replication factor for topics. Going below `min.insync.replicas` needs a confirmation.
pub(super) async fn plan_replication(
    client: &Client<TokioEnv>,
    topics: &[String],
    count: usize,
    is_confirmed: bool,
) -> Result<Vec<Move>, Failure> {
    let mut plan = survey(client, topics).await?;
    plan.replicate(topics, count)?;
    confirm_shrinking(client, &plan, &plan.moves(), is_confirmed).await?;
    Ok(plan.moves())
}

/// Gets consent for moves that leave a partition fewer replicas than its `min.insync.replicas`.
async fn confirm_shrinking(
    client: &Client<TokioEnv>,
    plan: &Plan,
    moves: &[Move],
    is_confirmed: bool,
) -> Result<(), Failure> {
    let before = BTreeMap::from_items(plan.partitions.iter().map(|p| (&p.place, p.before.len())));
    let mut fewest = BTreeMap::<&str, usize>::new();
    for (place, count) in moves.iter().filter_map(|(place, replicas)| Some((place, replicas.as_ref()?.len())))
    {
        if before.get(place).is_some_and(|before| count < *before) {
            fewest.entry(&place.0).and_modify(|least| *least = count.min(*least)).or_insert(count);
        }
    }
    if is_confirmed || fewest.is_empty() {
        return Ok(());
    }
    let metadata = client.describe_topics(Some(&Vec::from_iter(fewest.keys().copied()))).await?;
    for (topic, least) in
        ottla_admin::configuration::of_topics(client, &metadata, "min.insync.replicas").await?
    {
        let risk = format!(
            "{topic} would have fewer replicas than its min.insync.replicas of {least}: lower that first"
        );
        consent(fewest[topic.as_str()] >= least.parse().unwrap_or(0), &risk, "go on anyway")?;
    }
    Ok(())
}

async fn balance(
    client: &Client<TokioEnv>,
    topics: &[String],
    execute: bool,
    pace: &Pace,
    output: Output,
) -> Result<(), Failure> {
    let mut plan = survey(client, topics).await?;
    if let Some(down) =
        plan.partitions.iter().flat_map(|p| &p.before).find(|broker| !plan.active.contains(broker))
    {
        return Err(format!(
            "broker {down} has replicas and is not active: start it, or run `ottla reassign drain {down}`"
        )
        .into());
    }
    plan.balance(topics);
    let (moves, is_text) = (plan.moves(), output == Output::Text);
    if moves.is_empty() && !execute {
        return submit(client, &[], output, "").await;
    }
    if !moves.is_empty() && (is_text || !execute) {
        preview::print(&plan, output)?;
    }
    match execute {
        true => {}
        false if !is_text => return Ok(()),
        false if stdin().is_terminal() => {
            confirm("Clients keep working meanwhile", "Carry out this plan?", "nothing was changed")?
        }
        false => return Ok(writeln!(stdout(), "nothing was changed: --execute carries out this plan")?),
    }
    start(client, &moves, pace, output).await
}

/// Fails unless all `topics` exist.
async fn survey(client: &Client<TokioEnv>, topics: &[String]) -> Result<Plan, Failure> {
    let plan = ottla_admin::reassign::survey(client).await?;
    match topics.iter().find(|topic| plan.partitions.iter().all(|p| p.place.0 != **topic)) {
        Some(topic) => Err(format!("there is no topic {topic}: see `ottla topic list`").into()),
        None => Ok(plan),
    }
}

/// A name such as `logs-1` is a partition if there is one, and otherwise a topic.
fn parse_move(text: &str, plan: &Plan) -> Result<Vec<Move>, Failure> {
    let form = || format!("{text}: give it as topic-partition=broker,broker or topic=broker,broker");
    let (name, brokers) = text.split_once('=').ok_or_else(form)?;
    let mut brokers = brokers
        .split(',')
        .map(|id| id.trim().parse())
        .collect::<Result<Vec<i32>, _>>()
        .map_err(|_| form())?;
    for down in
        brokers.iter().filter(|broker| plan.racks.contains_key(broker) && !plan.active.contains(broker))
    {
        note(format_args!("broker {down} is not active: a new replica on it waits until it is started"));
    }
    let of_topic: Vec<&Partition> = plan.partitions.iter().filter(|p| p.place.0 == name).collect();
    match place(name) {
        Ok(place) if of_topic.is_empty() || plan.partitions.iter().any(|p| p.place == place) => {
            Ok(vec![(place, Some(brokers))])
        }
        _ if of_topic.is_empty() => Err(format!("there is no topic {name}: see `ottla topic list`").into()),
        _ => {
            let in_turn = |partition: &Partition| {
                let replicas = brokers.clone();
                brokers.rotate_left(1);
                (partition.place.clone(), Some(replicas))
            };
            Ok(of_topic.into_iter().map(in_turn).collect())
        }
    }
}

async fn submit(
    client: &Client<TokioEnv>,
    moves: &[Move],
    output: Output,
    success: &str,
) -> Result<(), Failure> {
    let text = match output {
        _ if !moves.is_empty() => return print_outcomes(&client.reassign(moves).await?, output, success),
        Output::Json => "[]",
        Output::Text if client.reassignments().await?.is_empty() => "nothing to do",
        Output::Text => "no new reassignment is needed: `ottla reassign list` shows those under way",
    };
    Ok(writeln!(stdout(), "{text}")?)
}

pub(super) async fn start(
    client: &Client<TokioEnv>,
    moves: &[Move],
    pace: &Pace,
    output: Output,
) -> Result<(), Failure> {
    let is_throttled = pace.throttle.is_some();
    if is_throttled
        && let topics = [topics_of(moves), topics_of(&client.reassignments().await?)].concat()
        && !topics.is_empty()
    {
        throttle::set(client, &topics, pace.throttle).await?;
        if moves.is_empty() {
            note(format_args!("the new throttle applies to the reassignments that are under way"));
        }
    }
    let submitted = submit(client, moves, output, "begun").await;
    if submitted.is_err() && is_throttled && client.reassignments().await?.is_empty() {
        throttle::remove(client).await?;
    }
    submitted?;
    if pace.wait {
        finish(client, output).await?;
    } else if output == Output::Text && !moves.is_empty() {
        let also = if is_throttled { " It also removes the throttle." } else { "" };
        writeln!(
            stdout(),
            "The brokers copy now: keep all of them running until `ottla reassign wait` returns.{also}"
        )?;
    }
    Ok(())
}

async fn finish(client: &Client<TokioEnv>, output: Output) -> Result<(), Failure> {
    let waited = until(interruption()?, progress::wait(client)).await;
    waited.ok_or(
        "interrupted. The brokers go on copying, and any throttle stays: run `ottla reassign wait`",
    )??;
    throttle::remove(client).await?;
    // A partition whose preferred leader is not in sync keeps the leader that it has.
    client.elect(None, false).await?;
    if output == Output::Text {
        writeln!(stdout(), "no reassignment is left")?;
    }
    Ok(())
}
