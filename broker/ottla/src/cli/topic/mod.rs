//! `ottla topic`.

mod attach;
mod show;
mod tiers;

use clap::{Args, Subcommand};
use ottla_admin::{
    settings::{Edits, Scope},
    topics::{self, Creation, Review},
};
use ottla_net::env::TokioEnv;

use super::{
    Connect, Failure, Output, complete, configuration,
    consent::{apply, carry_out},
    missing,
    reassign::{self, Pace},
    terminal::done,
};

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
            let settings = Edits::parse(Scope::Topic, &configs, &[])?;
            let creation = Creation { partitions, replicas: replication_factor, settings, if_not_exists };
            carry_out(topics::create(&client, &names, creation).await?, false, output).await?;
        }
        TopicCommand::Delete { names, yes } => {
            carry_out(topics::delete(&client, &names, Review::Skipped).await?, yes, output).await?;
        }
        TopicCommand::Alter { names, replication_factor, pace, partitions, configs, deleted, yes } => {
            let edits = Edits::parse(Scope::Topic, &configs, &deleted)?;
            let mut plan = None;
            if partitions.is_some() || !edits.values.is_empty() {
                plan = Some(topics::alter(&client, &names, &edits, partitions).await?);
            } else if replication_factor.is_none() {
                return Err("nothing to change: specify --partitions, --replication-factor, --config or --delete-config".into());
            }
            // Nothing is changed before all risks have consent.
            let moves = match replication_factor {
                Some(count) => Some(
                    reassign::plan_replication(&client, &names, count.into(), &edits.values, &pace, yes)
                        .await?,
                ),
                None => None,
            };
            if let Some(plan) = plan {
                carry_out(plan, yes, output).await?;
            }
            if let Some(moves) = moves {
                reassign::begin(&client, moves, yes, &pace, output).await?;
            }
        }
        TopicCommand::Trim { name, partition, before, yes } => {
            apply(topics::trim(&client, &name, partition, before, Review::Skipped).await?, yes, output)
                .await?;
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
