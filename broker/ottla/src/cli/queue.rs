//! `ottla queue`.

use std::time::Duration;

use clap::{Args, Subcommand};
use ottla_admin::{
    blocked_jobs::{self, Selection},
    safe_queue::{LETTER_TOPIC, SafeQueue},
    settings::Edits,
};
use ottla_client::{Client, share::Resolution, table::NewTopic};
use ottla_core::{
    config::keys::Scope,
    share::config::{BLOCK_ON_FAILURE, MEMBER_RECORDS_MAX, ORDERED},
};
use ottla_net::env::TokioEnv;
use serde_json::json;

use super::{Connect, Failure, Output, complete, consent, counted, printable, terminal::print_result};

#[derive(Args)]
pub(super) struct QueueArguments {
    #[command(flatten)]
    pub(super) connect: Connect,
    #[command(subcommand)]
    command: QueueCommand,
}

#[derive(Subcommand)]
enum QueueCommand {
    /// Creates a queue that loses no job: a topic, a share group and a dead-letter topic, as far as they are missing.
    ///
    /// The group starts at the beginning, and retries with a backoff. Retention and compaction wait for its unfinished jobs, and its
    /// dead letters do not expire. A group that exists gets these settings, and keeps its progress. `ottla group` does the rest.
    Create(Create),
    /// Gives failed jobs that block their keys one more delivery.
    Retry(Blocked),
    /// Turns failed jobs that block their keys into dead letters, so that their keys continue.
    Skip(Blocked),
}

#[derive(Args)]
struct Blocked {
    /// The share group.
    #[arg(add = complete::groups())]
    group: String,
    /// The jobs' offsets, comma-separated.
    #[arg(long, value_delimiter = ',', required_unless_present = "all")]
    offset: Vec<i64>,
    /// Takes all blocked jobs, up to 1,000 in each partition.
    #[arg(long, conflicts_with = "offset")]
    all: bool,
    /// The jobs' topic (default: any).
    #[arg(long, add = complete::topics())]
    topic: Option<String>,
    /// The jobs' partition (default: any).
    #[arg(long, short)]
    partition: Option<i32>,
}

#[derive(Args)]
struct Create {
    /// The topic of the jobs.
    #[arg(add = complete::topics())]
    topic: String,
    /// The workers' share group (default: the topic's name). Its dead letters go to dlq.GROUP.
    #[arg(long, short, add = complete::groups())]
    group: Option<String>,
    /// The partitions of a new topic (default: the broker's).
    #[arg(long, short, value_parser = clap::value_parser!(i32).range(1..))]
    partitions: Option<i32>,
    /// The replicas of new topics (default: one on each broker, up to three).
    #[arg(long, short, value_parser = clap::value_parser!(i16).range(1..))]
    replication_factor: Option<i16>,
    /// How long a worker has for the jobs that it has taken, such as 45s (default: 30s).
    #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration)]
    lock: Option<Duration>,
    /// How often a job is tried before it gets a dead letter (default: 5).
    #[arg(long, value_name = "N")]
    deliveries: Option<u32>,
    /// The wait before a released job's second delivery. It doubles with each further one (default: 2s).
    #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration)]
    backoff: Option<Duration>,
    /// How many jobs a worker may hold from each broker, or 0 for any number (default: 50).
    #[arg(long, value_name = "N")]
    prefetch: Option<u32>,
    /// Delivers a job only once all earlier jobs with its key are finished.
    #[arg(long)]
    ordered: bool,
    /// Lets a job that fails for good block its key until it is retried or skipped, instead of becoming a dead letter.
    #[arg(long, requires = "ordered")]
    block_on_failure: bool,
    /// Another setting of the group, as name=value.
    #[arg(long = "config", short)]
    configs: Vec<String>,
}

pub(super) async fn main(env: TokioEnv, arguments: QueueArguments, output: Output) -> Result<(), Failure> {
    let (jobs, resolution) = match arguments.command {
        QueueCommand::Create(queue) => return create(&env, &arguments.connect, queue, output).await,
        QueueCommand::Retry(jobs) => (jobs, Resolution::Retry),
        QueueCommand::Skip(jobs) => (jobs, Resolution::Skip),
    };
    resolve(&arguments.connect.client(&env).await?, jobs, resolution, output).await
}

async fn resolve(
    client: &Client,
    jobs: Blocked,
    resolution: Resolution,
    output: Output,
) -> Result<(), Failure> {
    let selection = Selection { topic: jobs.topic, partition: jobs.partition, offsets: jobs.offset };
    let plan = blocked_jobs::resolve(client, &jobs.group, selection, resolution).await?;
    let resolved = consent::apply(plan, false, output).await?;
    let count: usize = resolved.jobs.iter().map(|(_, offsets)| offsets.len()).sum();
    let verb = if resolution == Resolution::Retry { "retried" } else { "skipped" };
    let mut text = format!("{verb} {}", counted(count, "job"));
    if resolved.remaining > 0 {
        text += &format!("; run this again for the other {}", resolved.remaining);
    }
    let partitions = resolved.jobs.iter().map(
        |((topic, partition), offsets)| json!({ "topic": topic, "partition": partition, "offsets": offsets }),
    );
    print_result(output, text, json!({ verb: Vec::from_iter(partitions), "remaining": resolved.remaining }))
}

async fn create(env: &TokioEnv, connect: &Connect, create: Create, output: Output) -> Result<(), Failure> {
    let topic = create.topic.as_str();
    let edits = Edits::parse(Scope::Group, &create.configs, &[])?;
    let mut settings = edits.pairs();
    for (name, value) in [
        ("share.record.lock.duration.ms", create.lock.map(|lock| lock.as_millis())),
        ("share.delivery.count.limit", create.deliveries.map(u128::from)),
        ("share.release.backoff.ms", create.backoff.map(|wait| wait.as_millis())),
        (MEMBER_RECORDS_MAX, create.prefetch.map(u128::from)),
    ] {
        settings.extend(value.map(|value| (name.to_owned(), value.to_string())));
    }
    for (name, is_on) in [(ORDERED, create.ordered), (BLOCK_ON_FAILURE, create.block_on_failure)] {
        settings.extend(is_on.then(|| (name.to_owned(), "true".to_owned())));
    }
    let client = connect.client(env).await?;
    let group = create.group.as_deref().unwrap_or(topic);
    let new_topic = NewTopic::new(create.partitions.unwrap_or(-1), create.replication_factor);
    let plan = SafeQueue { group, topic, new_topic, settings }.plan(&client).await?;
    let settings = consent::apply(plan.with_notes(edits.notes), false, output).await?;
    let letters = &settings[LETTER_TOPIC];
    let text = format!(
        "the queue is ready: topic {topic}, share group {}, dead letters in {letters}",
        printable(group)
    );
    let json = json!({ "topic": topic, "group": group, "dead_letter_topic": letters, "settings": settings });
    print_result(output, text, json)
}
