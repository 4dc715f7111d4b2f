//! `ottla group`.

mod queue;
mod redrive;
mod settings;
mod show;

use std::io::{Write as _, stdout};

use clap::{Args, Subcommand};
use ottla_admin::{
    groups,
    reset::{self, Request, Reset},
};
use ottla_client::Env;
use ottla_net::env::TokioEnv;
use serde_json::json;

use super::{
    Connect, Failure, Output, complete, consent, offsets_file, table,
    terminal::{note, print_json},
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
    /// Deletes a group's offsets in topics that it no longer reads. Its members can go on reading others.
    DeleteOffsets {
        /// The group's name.
        #[arg(add = complete::groups())]
        name: String,
        /// The topic; can be repeated.
        #[arg(long, required = true, add = complete::topics())]
        topic: Vec<String>,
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
            consent::carry_out(groups::configure(&client, &name, &configs, &deleted).await?, false, output)
                .await
        }
        GroupCommand::Config { name } => settings::show(&client, &name, output).await,
        GroupCommand::Redrive(arguments) => redrive::main(&client, &arguments, output).await,
        GroupCommand::Delete { name, yes } => {
            consent::carry_out(groups::delete(&client, &name).await?, yes, output).await
        }
        GroupCommand::DeleteOffsets { name, topic } => {
            consent::carry_out(groups::delete_offsets(&client, &name, &topic).await?, false, output).await
        }
        GroupCommand::ResetOffsets { name, topic, partition, target, share, yes, execute } => {
            let target = target.read(client.env().wall().0)?;
            let request =
                Request { group: name, topics: topic, partitions: partition, target, wants_share: share };
            let (mut plan, rows) = reset::plan(&client, request).await?;
            // They follow the table.
            let notes = std::mem::take(&mut plan.notes);
            if execute {
                consent::apply(plan, yes, output).await?;
            } else {
                plan.risks.iter().for_each(|risk| note(&risk.harm));
            }
            print_reset(&rows, execute, output)?;
            notes.iter().for_each(note);
            Ok(())
        }
    }
}

impl Target {
    fn read(&self, now_ms: i64) -> Result<reset::Target, Failure> {
        Ok(match (&self.to_time, self.to_offset, &self.from_file) {
            _ if self.to_earliest => reset::Target::Earliest,
            _ if self.to_latest => reset::Target::Latest,
            (Some(text), ..) => reset::Target::Time(
                ottla_input::time::parse_argument(text, now_ms).map_err(|why| format!("--to-time: {why}"))?,
            ),
            (_, Some(offset), _) => reset::Target::Offset(offset),
            (.., Some(file)) => {
                reset::Target::Listed(offsets_file::read(file).map_err(|e| format!("{file}: {e}"))?)
            }
            _ => reset::Target::Shift(self.shift_by.unwrap_or(0)),
        })
    }
}

fn print_reset(rows: &[Reset], executed: bool, output: Output) -> Result<(), Failure> {
    if output == Output::Json {
        let row =
            |r: &Reset| json!({ "topic": r.place.0, "partition": r.place.1, "from": r.from, "to": r.to });
        let rows: Vec<_> = rows.iter().map(row).collect();
        return print_json(json!({ "executed": executed, "offsets": rows }));
    }
    writeln!(stdout(), "{:<30} {:>9} {:>12} {:>12}", "TOPIC", "PARTITION", "FROM", "TO")?;
    for Reset { place: (topic, partition), from, to, .. } in rows {
        writeln!(stdout(), "{topic:<30} {partition:>9} {:>12} {to:>12}", table::number(*from))?;
    }
    if !executed {
        writeln!(stdout(), "nothing was changed: --execute commits these offsets")?;
    }
    Ok(())
}
