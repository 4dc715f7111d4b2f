//! `ottla topic`.

use std::{
    collections::BTreeMap,
    io::{IsTerminal as _, Write as _, stderr, stdin, stdout},
};

use clap::{Args, Subcommand};
use ottla_client::{Client, ClientError};
use ottla_core::{
    config::{self, Setting},
    errors::ErrorCode,
    types::is_internal,
};
use ottla_net::env::TokioEnv;
use serde_json::json;

use super::{Connect, Failure, Output, confirm};

#[derive(Args)]
pub(super) struct TopicArguments {
    #[command(flatten)]
    pub(super) connect: Connect,
    #[command(subcommand)]
    command: TopicCommand,
}

#[derive(Subcommand)]
enum TopicCommand {
    /// Creates a topic.
    Create {
        /// The topic's name.
        name: String,
        /// Number of partitions (default: num.partitions).
        #[arg(long, short, default_value_t = -1)]
        partitions: i32,
        /// Number of replicas per partition (default: default.replication.factor).
        #[arg(long, short, default_value_t = -1)]
        replication_factor: i16,
        /// A setting, as name=value.
        #[arg(long = "config", short)]
        configs: Vec<String>,
        /// Does nothing if the topic exists.
        #[arg(long)]
        if_not_exists: bool,
    },
    /// Adds partitions to a topic or changes its settings.
    Alter {
        /// The topic's name.
        name: String,
        /// The new partition count, which must be higher than the current one.
        #[arg(long, short)]
        partitions: Option<i32>,
        /// A setting, as name=value.
        #[arg(long = "config", short)]
        configs: Vec<String>,
        /// Removes a topic setting, so that the broker's default applies.
        #[arg(long = "delete-config", value_name = "NAME")]
        deleted: Vec<String>,
        /// Skips the confirmation when enabling retention on an internal topic.
        #[arg(long)]
        yes: bool,
    },
    /// Removes the oldest records of a partition.
    Trim {
        /// The topic's name.
        name: String,
        /// The partition.
        #[arg(long, short, default_value_t = 0)]
        partition: i32,
        /// The offset of the first record to keep.
        #[arg(long, value_name = "OFFSET", value_parser = clap::value_parser!(i64).range(0..))]
        before: i64,
        /// Skips the confirmation when trimming an internal topic.
        #[arg(long)]
        yes: bool,
    },
    /// Lists the topics.
    List,
    /// Describes a topic: partitions, leaders, offsets and non-default settings.
    Describe {
        /// The topic's name.
        name: String,
    },
    /// Deletes a topic.
    Delete {
        /// The topic's name.
        name: String,
        /// Skips the confirmation when deleting an internal topic.
        #[arg(long)]
        yes: bool,
    },
}

pub(super) async fn main(env: TokioEnv, arguments: TopicArguments, output: Output) -> Result<(), Failure> {
    let client = arguments.connect.client(&env).await?;
    match arguments.command {
        TopicCommand::Create { name, partitions, replication_factor, configs, if_not_exists } => {
            let configs = settings(&configs)?;
            match client.create_topic(&name, partitions, replication_factor, &configs).await {
                Ok(()) => done(output, "created", &name)?,
                Err(ClientError::Broker(ErrorCode::TopicAlreadyExists, _)) if if_not_exists => {
                    done(output, "exists", &name)?;
                }
                Err(ClientError::Broker(ErrorCode::InvalidReplicationFactor, why))
                    if replication_factor < 0 =>
                {
                    let help = "Use --replication-factor, or change default.replication.factor";
                    return Err(format!("{why} {help}").into());
                }
                Err(e) => return Err(e.into()),
            }
        }
        TopicCommand::Delete { name, yes } => {
            if !yes {
                confirm_internal(&name, "delete it", &format!("{name} was not deleted"))?;
            }
            client.delete_topic(&name).await.map_err(|e| missing(&name, e))?;
            done(output, "deleted", &name)?;
        }
        TopicCommand::Alter { name, partitions, configs, deleted, yes } => {
            let configs = settings(&configs)?;
            let forgets = |(setting, value): &(String, String)| {
                setting == "cleanup.policy" && value.split(',').any(|policy| policy.trim() == "delete")
            };
            let forgets_by_default = deleted.iter().any(|setting| setting == "cleanup.policy");
            if !yes && (forgets_by_default || configs.iter().any(forgets)) {
                confirm_internal(
                    &name,
                    "let retention delete its old records",
                    &format!("{name} was not altered"),
                )?;
            }
            if partitions.is_none() && configs.is_empty() && deleted.is_empty() {
                return Err("nothing to change: specify --partitions, --config or --delete-config".into());
            }
            note_settings(&configs, &deleted, config::topic_setting, |setting| {
                !config::TOPIC_NOT_HONOURED.contains(&setting)
            })?;
            let changes = changes(&configs, &deleted)?;
            if !changes.is_empty() {
                client.alter_topic_configs(&name, &changes).await.map_err(|e| missing(&name, e))?;
            }
            if let Some(count) = partitions {
                let but = if changes.is_empty() {
                    ""
                } else {
                    "the settings were changed, but no partition was added: "
                };
                let added = client.create_partitions(&name, count).await;
                added.map_err(|e| format!("{but}{}", missing(&name, e)))?;
            }
            done(output, "altered", &name)?;
        }
        TopicCommand::Trim { name, partition, before, yes } => {
            if !yes {
                confirm_internal(&name, "delete records from it", &format!("{name} was not trimmed"))?;
            }
            client.delete_records(&name, partition, before).await.map_err(|e| match e {
                ClientError::Broker(ErrorCode::UnknownTopicOrPartition, _) => {
                    format!("there is no partition {name}-{partition}: see `ottla topic list`")
                }
                ClientError::Broker(ErrorCode::OffsetOutOfRange, _) => {
                    format!(
                        "--before {before} is past the end of {name}-{partition}: see `ottla topic \
                         describe {name}`"
                    )
                }
                ClientError::Broker(ErrorCode::PolicyViolation, _) => {
                    format!(
                        "{name} has cleanup.policy=compact: set cleanup.policy=compact,delete to \
                         delete records"
                    )
                }
                ClientError::Broker(ErrorCode::InvalidTopicException, _) if name.starts_with("__") => {
                    format!("{name} is an internal topic whose records cannot be deleted")
                }
                e => missing(&name, e),
            })?;
            let what = if output == Output::Text { format!("{name}-{partition}") } else { name };
            done(output, "trimmed", &what)?;
        }
        TopicCommand::List => list(&client, output).await?,
        TopicCommand::Describe { name } => describe(&client, &name, output).await?,
    }
    Ok(())
}

/// Names and values that were given as `name=value`.
pub(super) fn settings(configs: &[String]) -> Result<Vec<(String, String)>, Failure> {
    let pair = |given: &String| match given.split_once('=') {
        Some((name, value)) => Ok((name.to_owned(), value.to_owned())),
        None => Err(format!("--config {given}: expected name=value").into()),
    };
    let pairs: Vec<(String, String)> = configs.iter().map(pair).collect::<Result<_, Failure>>()?;
    for (at, (name, value)) in pairs.iter().enumerate() {
        if pairs[at + 1..].iter().any(|(later, _)| later == name) {
            // The reader of standard error may be gone.
            let _ = writeln!(
                stderr(),
                "{name}={value} is ignored: the last value wins. Write a list as {name}=a,b"
            );
        }
    }
    Ok(pairs)
}

/// Returns the changes of one request: half of them could remove records. The last value of a name counts.
pub(super) fn changes<'a>(
    configs: &'a [(String, String)],
    deleted: &'a [String],
) -> Result<Vec<(&'a str, Option<&'a str>)>, Failure> {
    if let Some((name, _)) = configs.iter().find(|(name, _)| deleted.contains(name)) {
        return Err(format!("{name} appears in both --config and --delete-config: use only one").into());
    }
    let set = configs.iter().map(|(name, value)| (name.as_str(), Some(value.as_str())));
    let all = set.chain(deleted.iter().map(|name| (name.as_str(), None)));
    Ok(all.collect::<BTreeMap<_, _>>().into_iter().collect())
}

/// Asks before something happens to a topic of the cluster's own that cannot be taken back.
fn confirm_internal(name: &str, what: &str, unless: &str) -> Result<(), Failure> {
    if !is_internal(name) {
        return Ok(());
    }
    let holds =
        format!("{name} is an internal topic that stores client state, such as the offsets of every group");
    if !stdin().is_terminal() {
        return Err(format!("{holds}. Use --yes to {what}").into());
    }
    confirm(&holds, &format!("Do you want to {what}?"), unless)
}

/// Refuses to take back a setting that there is not, and says of others what may surprise.
pub(super) fn note_settings(
    configs: &[(String, String)],
    deleted: &[String],
    known: impl Fn(&str) -> Option<&'static Setting>,
    has_effect: impl Fn(&str) -> bool,
) -> Result<(), Failure> {
    if let Some(name) = deleted.iter().find(|name| known(name).is_none()) {
        return Err(format!(
            "--delete-config {name}: there is no such setting, see docs/reference/configuration.md"
        )
        .into());
    }
    let note = |what: String| {
        // The reader of standard error may be gone.
        let _ = writeln!(stderr(), "{what}");
    };
    if deleted.iter().any(|name| name.ends_with("cleanup.policy")) {
        note(
            "the default policy applies again: with `delete`, retention removes even the last record of a \
             key"
            .to_owned(),
        );
    }
    for (name, value) in configs.iter().filter(|(name, _)| known(name).is_some()) {
        if !has_effect(name) {
            note(format!("{name} has no effect in this release"));
        }
        let has_policy =
            |policy| name.ends_with("cleanup.policy") && value.split(',').any(|p| p.trim() == policy);
        if has_policy("delete") {
            note("retention removes old records, even the last one of a key".to_owned());
        }
        if has_policy("compact") {
            note("records without a key are removed once a log is compacted".to_owned());
        }
    }
    Ok(())
}

/// Names a topic that does not exist, or cannot.
pub(super) fn missing(name: &str, e: ClientError) -> String {
    match e {
        ClientError::Broker(ErrorCode::UnknownTopicOrPartition, _) => {
            format!("there is no topic {name}: see `ottla topic list`")
        }
        ClientError::Broker(ErrorCode::InvalidTopicException, _) => {
            format!(
                "'{name}' is not a valid topic name: use letters, digits, '.', '_' and '-', at most \
                 249 characters"
            )
        }
        ClientError::Broker(ErrorCode::CorruptMessage, _) => format!(
            "{e}: {name} has damaged data. If another replica is in sync, the broker rebuilds this one \
             from it: try again in a few minutes. Otherwise see the broker's log"
        ),
        e => e.to_string(),
    }
}

fn done(output: Output, what: &str, name: &str) -> std::io::Result<()> {
    match output {
        Output::Text => writeln!(stdout(), "{what} {name}")?,
        Output::Json => writeln!(stdout(), "{}", json!({ what: name }))?,
    }
    Ok(())
}

async fn list(client: &Client<TokioEnv>, output: Output) -> Result<(), Failure> {
    let metadata = client.describe_topics(None).await?;
    let rows: Vec<(String, String, usize)> = metadata
        .topics
        .iter()
        .map(|t| {
            (t.name.as_deref().unwrap_or_default().to_owned(), t.topic_id.to_string(), t.partitions.len())
        })
        .collect();
    match output {
        Output::Json => {
            let rows: Vec<_> = rows
                .iter()
                .map(|(name, id, partitions)| json!({ "name": name, "id": id, "partitions": partitions }))
                .collect();
            writeln!(stdout(), "{}", json!(rows))?;
        }
        Output::Text => {
            writeln!(stdout(), "{:<40} {:>10}  ID", "TOPIC", "PARTITIONS")?;
            for (name, id, partitions) in &rows {
                writeln!(stdout(), "{name:<40} {partitions:>10}  {id}")?;
            }
        }
    }
    Ok(())
}

async fn describe(client: &Client<TokioEnv>, name: &str, output: Output) -> Result<(), Failure> {
    let metadata = client.describe_topics(Some(&[name])).await?;
    let topic = metadata.topics.first().ok_or("the broker's response does not include the topic")?;
    ottla_client::check(topic.error_code, topic.name.as_ref()).map_err(|e| missing(name, e))?;
    let mut partitions = Vec::new();
    for p in &topic.partitions {
        // A partition without a leader tells nothing.
        let start = client.list_offset(name, p.partition_index, -2).await.unwrap_or(-1);
        let end = client.list_offset(name, p.partition_index, -1).await.unwrap_or(-1);
        partitions.push((p, start, end));
    }
    // 5 is a default, 4 a setting of the broker.
    let configs = client.topic_configs(name).await?.into_iter().filter(|c| c.config_source == 1);
    let configs: Vec<(String, String)> =
        configs.map(|c| (c.name.to_string(), c.value.unwrap_or_default().to_string())).collect();
    match output {
        Output::Json => {
            let partitions: Vec<_> = partitions
                .iter()
                .map(|(p, start, end)| json!({ "partition": p.partition_index, "leader": p.leader_id, "leader_epoch": p.leader_epoch, "replicas": p.replica_nodes, "in_sync": p.isr_nodes, "start": start, "end": end }))
                .collect();
            let configs: serde_json::Map<_, _> = configs.into_iter().map(|(n, v)| (n, json!(v))).collect();
            writeln!(
                stdout(),
                "{}",
                json!({ "name": name, "id": topic.topic_id.to_string(), "partitions": partitions, "configs": configs })
            )?;
        }
        Output::Text => {
            writeln!(stdout(), "{name}  id {}", topic.topic_id)?;
            for (name, value) in configs {
                writeln!(stdout(), "  {name}={value}")?;
            }
            writeln!(
                stdout(),
                "{:>9} {:>6} {:>5} {:>10} {:>12} {:>12}  REPLICAS",
                "PARTITION",
                "LEADER",
                "EPOCH",
                "IN SYNC",
                "START",
                "END"
            )?;
            let without_leader = partitions.iter().filter(|(p, ..)| p.leader_id < 0).count();
            for (p, start, end) in partitions {
                let in_sync = format!("{:?}", p.isr_nodes);
                let behind: Vec<_> =
                    p.replica_nodes.iter().filter(|node| !p.isr_nodes.contains(node)).collect();
                let behind =
                    if behind.is_empty() { String::new() } else { format!("  not in sync: {behind:?}") };
                let shown = |offset: i64| if offset < 0 { "-".to_owned() } else { offset.to_string() };
                let (start, end) = (shown(start), shown(end));
                writeln!(
                    stdout(),
                    "{:>9} {:>6} {:>5} {in_sync:>10} {start:>12} {end:>12}  {:?}{behind}",
                    p.partition_index,
                    p.leader_id,
                    p.leader_epoch,
                    p.replica_nodes
                )?;
            }
            if 0 < without_leader {
                let partitions = super::partitions_that(without_leader, ["has", "have"]);
                writeln!(stdout(), "{partitions} no leader: see `ottla cluster status`")?;
            }
        }
    }
    Ok(())
}
