//! `ottla topic`.

mod attach;
mod propagation;
mod show;
mod tiers;

use std::time::Duration;
use std::{
    collections::BTreeMap,
    io::{Write as _, stderr},
};

use clap::{Args, Subcommand};
use ottla_admin::fallback::{self, Subject};
use ottla_admin::queues::topic_deletion_risk;
use ottla_client::ClientError;
use ottla_core::env::{Env, until};
use ottla_core::{
    collect::CollectTree,
    config::{self, Setting},
    errors::ErrorCode,
    types::is_internal,
};
use ottla_net::env::TokioEnv;

use self::propagation::await_brokers;
use super::{
    Connect, Failure, Output, complete, configuration, consent, missing,
    reassign::{self, Pace},
    terminal::done,
};

/// How long a deletion asks whether a queue needs the topic.
const QUEUES_WITHIN: Duration = Duration::from_secs(3);

#[derive(Args)]
pub(super) struct TopicArguments {
    #[command(flatten)]
    pub(super) connect: Connect,
    #[command(subcommand)]
    command: TopicCommand,
}

#[derive(Subcommand)]
enum TopicCommand {
    /// Creates topics.
    Create {
        /// The topics.
        #[arg(required = true, value_name = "NAME")]
        names: Vec<String>,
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
    /// Changes the configuration, partition count or replication factor of topics.
    Alter {
        /// The topics.
        #[arg(required = true, value_name = "NAME", add = complete::topics())]
        names: Vec<String>,
        /// The new number of replicas per partition. This starts a reassignment.
        #[arg(long, short, value_parser = clap::value_parser!(u16).range(1..), conflicts_with = "partitions")]
        replication_factor: Option<u16>,
        #[command(flatten)]
        pace: Pace,
        /// The new partition count, which must be higher than the current one.
        #[arg(long, short)]
        partitions: Option<i32>,
        /// A setting, as name=value.
        #[arg(long = "config", short)]
        configs: Vec<String>,
        /// Removes a topic setting, so that the broker's default applies.
        #[arg(long = "delete-config", value_name = "NAME")]
        deleted: Vec<String>,
        /// Confirms retention on an internal topic, a default that keeps less than a removed setting, more partitions for a
        /// compacted topic, or fewer replicas than min.insync.replicas.
        #[arg(long)]
        yes: bool,
    },
    /// Removes the oldest records of a partition.
    Trim {
        /// The topic's name.
        #[arg(add = complete::topics())]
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
    /// Brings a deleted topic, or the deleted records of a tiered one, back from the object store.
    Attach(attach::AttachArguments),
    /// Lists the topics with their sizes.
    List,
    /// Shows a topic's whole configuration, with the origin of each value.
    Config {
        /// The topic's name.
        #[arg(add = complete::topics())]
        name: String,
    },
    /// Describes a topic: partitions, leaders, offsets and non-default settings.
    Describe {
        /// The topic's name.
        #[arg(add = complete::topics())]
        name: String,
    },
    /// Deletes topics.
    Delete {
        /// The topics.
        #[arg(required = true, value_name = "NAME", add = complete::topics())]
        names: Vec<String>,
        /// Skips the confirmation when deleting an internal topic, or one that a queue still needs.
        #[arg(long)]
        yes: bool,
    },
}

pub(super) async fn main(env: TokioEnv, arguments: TopicArguments, output: Output) -> Result<(), Failure> {
    let client = arguments.connect.client(&env).await?;
    match arguments.command {
        TopicCommand::Create { names, partitions, replication_factor, configs, if_not_exists } => {
            let configs = settings(&configs)?;
            for name in names {
                match client.create_topic(&name, partitions, replication_factor, &configs).await {
                    Ok(()) => {
                        await_brokers(&client, &name, |partitions| 0 < partitions).await;
                        done(output, "created", &name)?;
                    }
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
        }
        TopicCommand::Delete { names, yes } => {
            for name in names {
                if !yes {
                    confirm_internal(&name, "delete it")?;
                    // A topic must be deletable while coordinators fail, since that may free their disk.
                    let asked = until(client.env().sleep(QUEUES_WITHIN), topic_deletion_risk(&client, &name));
                    if let Some(Ok(Some(risk))) = asked.await {
                        return Err(
                            format!("{name} was not deleted, because {risk}: confirm with --yes").into()
                        );
                    }
                }
                client.delete_topic(&name).await.map_err(|e| missing(&name, e))?;
                await_brokers(&client, &name, |partitions| partitions == 0).await;
                done(output, "deleted", &name)?;
            }
        }
        TopicCommand::Alter { names, replication_factor, pace, partitions, configs, deleted, yes } => {
            let configs = settings(&configs)?;
            let forgets = |(setting, value): &(String, String)| {
                setting == "cleanup.policy" && value.split(',').any(|policy| policy.trim() == "delete")
            };
            let forgets_by_default = deleted.iter().any(|setting| setting == "cleanup.policy");
            for name in names.iter().filter(|_| !yes && (forgets_by_default || configs.iter().any(forgets))) {
                confirm_internal(name, "let retention delete its old records")?;
            }
            let alters = partitions.is_some() || !configs.is_empty() || !deleted.is_empty();
            if !alters && replication_factor.is_none() {
                return Err("nothing to change: specify --partitions, --replication-factor, --config or --delete-config".into());
            }
            note_settings(&configs, &deleted, config::topic_setting, |setting| {
                !config::TOPIC_NOT_HONOURED.contains(&setting)
            })?;
            let changes = changes(&configs, &deleted)?;
            for name in names.iter().filter(|_| !yes) {
                if let Some(risk) = fallback::risk(&client, Subject::Topic(name), &deleted).await? {
                    consent(false, &risk, "let the default remove records")?;
                }
            }
            if partitions.is_some() && !yes {
                let metadata =
                    client.describe_topics(Some(&Vec::from_iter(names.iter().map(String::as_str)))).await?;
                let policies =
                    ottla_admin::configuration::of_topics(&client, &metadata, "cleanup.policy").await?;
                for (name, _) in policies.iter().filter(|(_, policy)| policy.contains("compact")) {
                    let risk = format!(
                        "{name} is compacted, and with more partitions its keys map to other ones, so their old values are never \
                         replaced or deleted"
                    );
                    consent(false, &risk, "add partitions anyway")?;
                }
            }
            let moves = match replication_factor {
                Some(count) => Some(reassign::plan_replication(&client, &names, count.into(), yes).await?),
                None => None,
            };
            for name in names.iter().filter(|_| alters) {
                if !changes.is_empty() {
                    client.alter_topic_configs(name, &changes).await.map_err(|e| missing(name, e))?;
                }
                if let Some(count) = partitions {
                    let but = if changes.is_empty() {
                        ""
                    } else {
                        "the settings were changed, but no partition was added: "
                    };
                    let added = client.create_partitions(name, count).await;
                    added.map_err(|e| format!("{but}{}", missing(name, e)))?;
                    await_brokers(&client, name, |partitions| count as usize <= partitions).await;
                }
                done(output, "altered", name)?;
            }
            if let Some(moves) = moves {
                reassign::start(&client, &moves, &pace, output).await?;
            }
        }
        TopicCommand::Trim { name, partition, before, yes } => {
            if !yes {
                confirm_internal(&name, "delete records from it")?;
            }
            let deleted = client.delete_records(&name, partition, before).await;
            let is_in = |link: &ottla_client::link::LinkStatus| {
                link.partitions.contains_key(&(name.as_str().into(), partition))
            };
            let is_linked =
                deleted.is_err() && client.links().await.is_ok_and(|links| links.iter().any(is_in));
            deleted.map_err(|e| match e {
                ClientError::Broker(ErrorCode::PolicyViolation, _) if is_linked => {
                    format!("{name} follows a link: trim it at its source")
                }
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
                        "{name} has cleanup.policy=compact: set cleanup.policy=compact,delete and \
                         retention.ms=-1 to delete records"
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
        TopicCommand::Attach(arguments) => attach::attach(&client, &arguments, output).await?,
        TopicCommand::List => show::list(&client, output).await?,
        TopicCommand::Describe { name } => show::describe(&client, &name, output).await?,
        TopicCommand::Config { name } => {
            let entries = client.topic_configs(&name).await.map_err(|e| missing(&name, e))?;
            configuration::print(entries.into_iter().map(|entry| (None, entry)).collect(), output)?;
        }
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
    Ok(all.collect_tree::<BTreeMap<_, _>>().into_iter().collect())
}

/// Asks before something happens to a topic of the cluster's own that cannot be taken back.
fn confirm_internal(name: &str, action: &str) -> Result<(), Failure> {
    let holds =
        format!("{name} is an internal topic that stores client state, such as the offsets of every group");
    consent(!is_internal(name), &holds, action)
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
    for (name, value) in configs.iter().filter(|(name, _)| known(name).is_some()) {
        if !has_effect(name) {
            note(format!("{name} has no effect in this release"));
        }
        let has_policy =
            |policy| name.ends_with("cleanup.policy") && value.split(',').any(|p| p.trim() == policy);
        if has_policy("delete") {
            note("retention removes old records, even the last one of a key".to_owned());
        }
    }
    Ok(())
}
