//! `ottla group redrive`: sends a share group's dead letters back to their queue.

use std::io::{Write as _, stdout};

use clap::Args;
use ottla_admin::{
    dead_letters,
    redrive::{self, Options, Report},
    safe_queue::LETTER_TOPIC,
};
use ottla_client::{Client, ClientError, ErrorCode};
use serde_json::json;

use crate::cli::{Failure, LEADER_WITHIN, Output, complete, counted, missing, printable, terminal::note};

#[derive(Args)]
pub(super) struct RedriveArguments {
    /// The share group's name.
    #[arg(add = complete::groups())]
    name: String,
    /// The topic of the dead letters (default: the group's errors.deadletterqueue.topic.name, or dlq.GROUP).
    #[arg(long, value_name = "TOPIC", add = complete::topics())]
    from: Option<String>,
    /// Sends the records to this topic instead of their own, which may have been deleted or recreated.
    #[arg(long, value_name = "TOPIC", add = complete::topics())]
    to: Option<String>,
    /// Passes over letters whose record or topic is gone, for good. Otherwise each run tries them again, and fails.
    #[arg(long)]
    skip_missing: bool,
    /// Stores the progress in this topic, so that ACLs can keep other groups' operators from changing it. The first run moves it there.
    #[arg(long, value_name = "TOPIC", default_value = redrive::PROGRESS_TOPIC)]
    progress_topic: String,
    /// Sends the records.
    #[arg(long)]
    execute: bool,
}

pub(super) async fn main(
    client: &Client,
    arguments: &RedriveArguments,
    output: Output,
) -> Result<(), Failure> {
    let group = arguments.name.as_str();
    client.retry_for(LEADER_WITHIN, || client.describe_share_group(group)).await.map_err(|e| match e {
        ClientError::Broker(ErrorCode::GroupIdNotFound, _) => {
            format!("there is no share group {group}: see `ottla group list`")
        }
        e => e.to_string(),
    })?;
    let topic = match &arguments.from {
        Some(topic) => topic.clone(),
        None => dead_letters::topic_of(client, group).await?.ok_or_else(|| {
            format!("{group} has no dead-letter topic ({LETTER_TOPIC}): name one with --from")
        })?,
    };
    if arguments.to.as_ref() == Some(&topic) {
        return Err(format!("--to cannot be {topic}, which has the letters").into());
    }
    for topic in arguments.to.iter().chain([&topic]) {
        client.partitions(topic).await.map_err(|e| missing(topic, e))?;
    }
    let options = Options {
        group,
        from: &topic,
        to: arguments.to.as_deref(),
        progress_topic: Some(&arguments.progress_topic),
        skips_missing: arguments.skip_missing,
        executes: arguments.execute,
    };
    let mut report = Report::default();
    let result = redrive::run(client, options, &mut report).await;
    report.notes.iter().chain(&report.failed).for_each(|sentence| note(printable(sentence)));
    report.skipped.iter().for_each(|why| note(printable(&format!("skipping {why}"))));
    let sent = counted(if options.executes { report.sent.values().sum() } else { 0_usize }, "record");
    if let Err(e) = result {
        let doubt = match report.in_doubt {
            0 => String::new(),
            count => format!(", and perhaps {count} more, which the next run finds out"),
        };
        return Err(format!("{e}. This run has sent {sent} back{doubt}").into());
    }
    print(&options, &report, output)?;
    match report.failed.len() {
        0 => Ok(()),
        count => Err(format!(
            "{} cannot be sent back, and will be tried by the next run. This run has sent {sent} back",
            counted(count, "letter")
        )
        .into()),
    }
}

fn print(options: &Options<'_>, report: &Report, output: Output) -> Result<(), Failure> {
    let executed = options.executes;
    if 0 < report.foreign {
        note(format_args!(
            "ignored {} in {} without the headers of a dead letter",
            counted(report.foreign, "record"),
            options.from
        ));
    }
    if output == Output::Json {
        let result = json!({
            "executed": executed, "from": options.from, "sent": report.sent,
            "skipped": report.skipped.len(), "repeated": report.repeated, "removed": report.removed,
            "failed": report.failed.len(), "sent_earlier": report.sent_earlier,
        });
        return Ok(writeln!(stdout(), "{result}")?);
    }
    let (verb, mut out) = (if executed { "sent" } else { "would send" }, stdout());
    for (topic, count) in &report.sent {
        writeln!(out, "{verb} {} from {} back to {topic}", counted(*count, "record"), options.from)?;
    }
    if report.sent_earlier > 0 {
        writeln!(out, "an interrupted run had already sent {}", counted(report.sent_earlier, "record"))?;
    }
    if report.sent.is_empty() && report.failed.is_empty() {
        writeln!(out, "{} has no letters to send back", options.from)?;
    } else if !report.sent.is_empty() {
        writeln!(
            out,
            "they are new records, so every other group and consumer of the topic sees them again"
        )?;
    }
    if 0 < report.repeated {
        let letters = counted(report.repeated, "letter");
        writeln!(
            out,
            "left out {letters} whose record has an earlier letter, as after a failover or a reset"
        )?;
    }
    if !report.skipped.is_empty() {
        writeln!(
            out,
            "{} {}",
            if executed { "skipped" } else { "would skip" },
            counted(report.skipped.len(), "letter")
        )?;
    }
    if !executed && (!report.sent.is_empty() || !report.skipped.is_empty()) {
        writeln!(out, "nothing was changed: --execute sends them")?;
    }
    Ok(())
}
