//! `ottla group`.

mod queue;
mod redrive;
pub(super) mod settings;
mod show;

use std::collections::{BTreeMap, BTreeSet};
use std::io::{Write as _, stdout};

use clap::{Args, Subcommand};
use ottla_admin::{
    queues,
    reset::{self, Reset},
};
use ottla_client::{Client, ClientError, Env, group_admin::Offsets};
use ottla_core::{collect::CollectTree, errors::ErrorCode};
use ottla_net::env::TokioEnv;
use serde_json::json;

use super::{
    Connect, Failure, LEADER_WITHIN, Output, check_partition, complete, missing, printable, terminal::note,
};

#[derive(Args)]
pub(super) struct GroupArguments {
    #[command(flatten)]
    pub(super) connect: Connect,
    #[command(subcommand)]
    command: GroupCommand,
}

#[derive(Subcommand)]
enum GroupCommand {
    /// Lists the groups.
    List,
    /// Describes a group: its members, their assignments and their lag. For a share group it also shows the records in flight,
    /// the retries, and the age of the oldest unfinished record.
    Describe {
        /// The group's name.
        #[arg(add = complete::groups())]
        name: String,
    },
    /// Changes the settings of a group, which need not exist yet.
    Alter {
        /// The group's name.
        #[arg(add = complete::groups())]
        name: String,
        /// A setting, as name=value.
        #[arg(long = "config", short)]
        configs: Vec<String>,
        /// Removes a setting of the group, so that the broker's default applies.
        #[arg(long = "delete-config", value_name = "NAME")]
        deleted: Vec<String>,
    },
    /// Lists the settings of a group, and where each value comes from.
    Config {
        /// The group's name.
        #[arg(add = complete::groups())]
        name: String,
    },
    /// Previews which dead letters of a share group can go back to their queue. Add --execute to send them.
    ///
    /// Each record is appended to its partition again, so all other consumers of the topic see it twice. A later run sends only
    /// newer letters: the topic ottla-redrives stores the progress.
    Redrive(redrive::RedriveArguments),
    /// Deletes a group without members, and its offsets.
    Delete {
        /// The group's name.
        #[arg(add = complete::groups())]
        name: String,
        /// Confirms that a share group may drop failed records without their dead letters, or the jobs that retention waits for.
        #[arg(long)]
        yes: bool,
    },
    /// Previews new offsets for a group without members. Add --execute to commit them.
    ResetOffsets {
        /// The group's name.
        #[arg(add = complete::groups())]
        name: String,
        /// The topic to reset; can be repeated (default: all topics with committed offsets).
        #[arg(long, add = complete::topics())]
        topic: Vec<String>,
        /// The partitions to reset, comma-separated (default: all).
        #[arg(long, short, value_delimiter = ',', requires = "topic")]
        partition: Vec<i32>,
        #[command(flatten)]
        target: Target,
        /// Creates a group that does not exist as a share group, instead of a consumer group.
        #[arg(long)]
        share: bool,
        /// Confirms that a share group may drop failed records without their dead letters, or the jobs that retention waits for.
        #[arg(long)]
        yes: bool,
        /// Commits the offsets.
        #[arg(long)]
        execute: bool,
    },
}

#[derive(Args)]
#[group(required = true, multiple = false)]
struct Target {
    /// Resets to the earliest offset.
    #[arg(long)]
    to_earliest: bool,
    /// Resets to the end of the partition.
    #[arg(long)]
    to_latest: bool,
    /// Resets to the first record at or after a time: a date, an offset such as -1h, or milliseconds since 1970.
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    to_time: Option<String>,
    /// Resets to this offset.
    #[arg(long, value_name = "OFFSET")]
    to_offset: Option<i64>,
    /// Shifts the offsets by this many records; negative values go back.
    #[arg(long, value_name = "N", allow_hyphen_values = true)]
    shift_by: Option<i64>,
    /// Resets to the offsets in a CSV file with the columns topic, partition and offset, as kafka-consumer-groups exports it.
    #[arg(long, value_name = "FILE", value_hint = clap::ValueHint::FilePath, conflicts_with = "topic")]
    from_file: Option<String>,
}

pub(super) async fn main(env: TokioEnv, arguments: GroupArguments, output: Output) -> Result<(), Failure> {
    let client = arguments.connect.client(&env).await?;
    match arguments.command {
        GroupCommand::List => show::list(&client, output).await,
        GroupCommand::Describe { name } => show::describe(&client, &name, output).await,
        GroupCommand::Alter { name, configs, deleted } => {
            settings::alter(&client, &name, &configs, &deleted, output).await
        }
        GroupCommand::Config { name } => settings::show(&client, &name, output).await,
        GroupCommand::Redrive(arguments) => redrive::main(&client, &arguments, output).await,
        GroupCommand::Delete { name, yes } => {
            let is_share = client
                .describe_group(&name)
                .await
                .is_ok_and(|group| group.kind == queues::SHARE && group.members.is_empty());
            if is_share
                && !yes
                && let Some(risk) = queues::deletion_risk(&client, &name).await?
            {
                return Err(
                    format!("{risk}: see `ottla group describe {name}`, or confirm with --yes").into()
                );
            }
            queues::delete_group(&client, &name, is_share).await.map_err(|e| match e {
                ClientError::Broker(ErrorCode::GroupIdNotFound, _) => {
                    format!("there is no group {name}: see `ottla group list`")
                }
                e => e.to_string(),
            })?;
            match output {
                Output::Text => writeln!(stdout(), "deleted {}", printable(&name))?,
                Output::Json => writeln!(stdout(), "{}", json!({ "deleted": name }))?,
            }
            Ok(())
        }
        GroupCommand::ResetOffsets { name, topic, partition, target, share, yes, execute } => {
            let (is_share, committed) = offsets_to_reset(&client, &name, share).await?;
            let rows = targets(&client, &committed, &topic, &partition, &target).await?;
            if rows.is_empty() {
                return Err(format!("{name} has no committed offsets: specify topics with --topic").into());
            }
            let offsets: Offsets = rows.iter().map(|row| (row.place.clone(), row.to)).collect_tree();
            if is_share
                && !committed.is_empty()
                && let Some(risk) = queues::reset_risk(&client, &name, &offsets).await?
            {
                if execute && !yes {
                    return Err(
                        format!("{risk}: see `ottla group describe {name}`, or confirm with --yes").into()
                    );
                }
                note(risk);
            }
            match (execute, is_share) {
                (false, _) => {}
                (true, false) => client.commit_for(&name, &offsets).await?,
                (true, true) => {
                    client.retry_for(LEADER_WITHIN, || client.alter_share_offsets(&name, &offsets)).await?
                }
            }
            print_reset(&rows, execute, output)?;
            if is_share {
                note(
                    "a share group gets every record from its new start on, also those that it has finished",
                );
            }
            Ok(())
        }
    }
}

/// Returns whether a group without members is a share group, and its present offsets.
async fn offsets_to_reset(
    client: &Client,
    name: &str,
    wants_share: bool,
) -> Result<(bool, Offsets), Failure> {
    match client.retry_for(LEADER_WITHIN, || client.describe_group(name)).await {
        Ok(group) if !group.members.is_empty() => {
            Err(format!("{name} has members: stop them before resetting its offsets").into())
        }
        Ok(group) if group.kind == queues::SHARE => {
            Ok((true, client.retry_for(LEADER_WITHIN, || queues::starts(client, name)).await?))
        }
        Ok(group) if wants_share => Err(format!("--share: {name} is a {} group", group.kind).into()),
        Err(ClientError::Broker(ErrorCode::GroupIdNotFound, _)) if wants_share => Ok((true, Offsets::new())),
        Err(e) if wants_share || e.is_retriable() => Err(e.into()),
        _ => Ok((false, client.committed(name).await?)),
    }
}

async fn targets(
    client: &Client<TokioEnv>,
    committed: &Offsets,
    topics: &[String],
    partitions: &[i32],
    target: &Target,
) -> Result<Vec<Reset>, Failure> {
    let mut places: BTreeSet<(String, i32)> = BTreeSet::new();
    let listed = target
        .from_file
        .as_deref()
        .map(|file| super::offsets_file::read(file).map_err(|e| format!("{file}: {e}")))
        .transpose()?;
    if topics.is_empty() && listed.is_none() {
        places.extend(committed.keys().cloned());
    }
    let mut named: BTreeMap<&String, Vec<i32>> =
        topics.iter().map(|topic| (topic, partitions.to_vec())).collect_tree();
    listed
        .iter()
        .flat_map(Offsets::keys)
        .for_each(|(topic, partition)| named.entry(topic).or_default().push(*partition));
    for (topic, partitions) in named {
        let metadata = client.describe_topics(Some(&[topic])).await?;
        let found = metadata.topics.first().ok_or("the broker's response does not include the topic")?;
        ottla_client::check(found.error_code, found.name.as_ref()).map_err(|e| missing(topic, e))?;
        let count = found.partitions.len() as i32;
        partitions
            .iter()
            .try_for_each(|partition| check_partition(topic, *partition, found.partitions.len()))?;
        places.extend(
            (0..count)
                .filter(|partition| partitions.is_empty() || partitions.contains(partition))
                .map(|partition| (topic.clone(), partition)),
        );
    }
    let time =
        target.to_time.as_ref().map(|text| ottla_input::time::parse_argument(text, client.env().wall().0));
    let time = time.transpose().map_err(|why| format!("--to-time: {why}"))?;
    let target = match (time, target.to_offset, listed) {
        _ if target.to_earliest => reset::Target::Earliest,
        _ if target.to_latest => reset::Target::Latest,
        (Some(ms), ..) => reset::Target::Time(ms),
        (_, Some(offset), _) => reset::Target::Offset(offset),
        (.., Some(offsets)) => reset::Target::Listed(offsets),
        _ => reset::Target::Shift(target.shift_by.unwrap_or(0)),
    };
    Ok(reset::plan(client, committed, places.into_iter().collect(), &target, LEADER_WITHIN).await?)
}

fn print_reset(rows: &[Reset], executed: bool, output: Output) -> std::io::Result<()> {
    if output == Output::Json {
        let row =
            |r: &Reset| json!({ "topic": r.place.0, "partition": r.place.1, "from": r.from, "to": r.to });
        let rows: Vec<_> = rows.iter().map(row).collect();
        writeln!(stdout(), "{}", json!({ "executed": executed, "offsets": rows }))?;
        return Ok(());
    }
    writeln!(stdout(), "{:<30} {:>9} {:>12} {:>12}", "TOPIC", "PARTITION", "FROM", "TO")?;
    for Reset { place: (topic, partition), from, to, .. } in rows {
        let from = from.map_or("-".to_owned(), |from| from.to_string());
        writeln!(stdout(), "{topic:<30} {partition:>9} {from:>12} {to:>12}")?;
    }
    if !executed {
        writeln!(stdout(), "nothing was changed: --execute commits these offsets")?;
    }
    Ok(())
}
