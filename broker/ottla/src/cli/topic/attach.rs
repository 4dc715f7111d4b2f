//! `ottla topic attach`.

use std::io::{Write as _, stdout};

use clap::Args;
use ottla_admin::topics;
use ottla_client::Client;
use serde_json::json;

use crate::cli::{Failure, Output, printable};

#[derive(Args)]
pub(super) struct AttachArguments {
    /// The topic's name.
    name: String,
    /// A time at which the records still existed: a date such as 2026-12-28T14:30+01:00, or an offset such as -1h (default: all
    /// that the bucket has).
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    at: Option<String>,
    /// Brings a deleted topic back under this name.
    #[arg(long = "as", value_name = "NAME")]
    new_name: Option<String>,
    /// Only prints what would be attached.
    #[arg(long)]
    dry_run: bool,
}

pub(super) async fn attach(
    client: &Client,
    arguments: &AttachArguments,
    output: Output,
) -> Result<(), Failure> {
    let AttachArguments { name, at, new_name, dry_run } = arguments;
    let plan = topics::attach(client, name, new_name.as_deref(), at.as_deref(), *dry_run)?;
    let partitions = plan.apply().await?;
    let topic = new_name.as_ref().unwrap_or(name);
    if output == Output::Json {
        let rows = partitions.iter().map(|p| json!({ "partition": p.index, "start": p.start_offset, "end": p.end_offset, "problem": p.problem.as_deref() }));
        writeln!(
            stdout(),
            "{}",
            json!({ "topic": topic, "dry_run": dry_run, "partitions": Vec::from_iter(rows) })
        )?;
    } else {
        let verb = if *dry_run { "would attach" } else { "attached" };
        for p in &partitions {
            let what = if p.start_offset < p.end_offset {
                format!("offsets {} to {}", p.start_offset, p.end_offset - 1)
            } else {
                "nothing".into()
            };
            let problem = p.problem.as_ref().map_or(String::new(), |why| format!("; {}", printable(why)));
            writeln!(stdout(), "{topic}-{}: {verb} {what}{problem}", p.index)?;
        }
    }
    if !dry_run && partitions.iter().any(|p| p.start_offset < p.end_offset) {
        writeln!(
            std::io::stderr(),
            "note: a link or a mirror does not go back for these records: check any copy of the topic"
        )?;
    }
    match partitions.iter().filter(|p| p.problem.is_some()).count() {
        0 if partitions.iter().all(|p| p.start_offset == p.end_offset) && output == Output::Text => {
            Ok(writeln!(stdout(), "If an earlier topic had this name, attach that one with --as.")?)
        }
        0 => Ok(()),
        count => Err(format!("records may be missing in {count} of {} partitions", partitions.len()).into()),
    }
}
