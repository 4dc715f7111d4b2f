//! The commands that end a topic's following, or resume it at a loss: `promote`, `remove` and `resync`.

use std::time::Duration;

use ottla_admin::{
    links::{self, Cutover, Outcome, Resync},
    words::counted,
};
use ottla_client::Client;
use serde_json::json;

use super::show::move_notes;
use crate::cli::{
    Failure, Output,
    consent::apply,
    printable,
    terminal::{done, note, print_result},
};

/// Returns a function that prints each new reason for waiting.
pub(super) fn note_waiting() -> impl FnMut(&str) + Send + 'static {
    let mut said = String::new();
    move |why: &str| {
        // The numbers in a reason change each time.
        let gist = why.replace(char::is_numeric, "");
        if std::mem::replace(&mut said, gist.clone()) != gist {
            note(format_args!("waiting: {}", printable(why)));
        }
    }
}

pub(super) async fn promote(
    client: &Client,
    name: &str,
    only: &[String],
    cutover: Cutover,
    timeout: Duration,
    output: Output,
) -> Result<(), Failure> {
    let plan = links::promote(client, name, only, cutover, timeout, note_waiting()).await?;
    let Outcome { topics, status, notes } = apply(plan, false, output).await?;
    notes.iter().for_each(|text| note(printable(text)));
    move_notes(&status).into_iter().for_each(note);
    let names = if topics.is_empty() { "none was following".into() } else { topics.join(", ") };
    let text = format!("promoted {}: {names}", counted(topics.len(), "topic"));
    print_result(output, text, json!({ "promoted": topics }))
}

pub(super) async fn remove(
    client: &Client,
    name: &str,
    cutover: Cutover,
    output: Output,
) -> Result<(), Failure> {
    let plan = links::remove(client, name, cutover, note_waiting()).await?;
    apply(plan, false, output).await?.notes.iter().for_each(|text| note(printable(text)));
    Ok(done(output, "removed", name)?)
}

pub(super) async fn resync(
    client: &Client,
    name: &str,
    only: &[String],
    is_confirmed: bool,
    output: Output,
) -> Result<(), Failure> {
    let (plan, partitions) = links::resync(client, name, only).await?;
    apply(plan, is_confirmed, output).await?.problem().inspect(|why| note(printable(why)));
    let effects: String = partitions.iter().map(|one| one.effect.clone() + "\n").collect();
    let text = format!("{effects}resynced {}", counted(partitions.len(), "partition"));
    let row = |one: &Resync| json!({ "topic": one.topic, "partition": one.index, "offset": one.offset });
    print_result(output, text, json!({ "resynced": Vec::from_iter(partitions.iter().map(row)) }))
}
