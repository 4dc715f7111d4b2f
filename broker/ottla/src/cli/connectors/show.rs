//! The commands that show connectors and plugins.

use std::io::{Write, stdout};

use ottla_admin::connectors::{self, Redaction, path};
use ottla_connect_postgres::CAPTURE_STOPPED;
use serde_json::Value as Json;

use super::api::Api;
use crate::cli::{Failure, Output, counted, printable, table};

/// The most lines of a trace that are shown. Those of Kafka Connect are stack traces.
const TRACE_LINES: usize = 24;

fn text(value: &Json) -> String {
    match value {
        Json::Null => String::new(),
        Json::String(text) => text.clone(),
        other => other.to_string(),
    }
}

fn items(list: &Json) -> impl Iterator<Item = &Json> {
    list.as_array().into_iter().flatten()
}

fn members(object: &Json) -> impl Iterator<Item = (&String, &Json)> {
    object.as_object().into_iter().flatten()
}

/// Prints the response itself, or the rows that stand for it.
fn print<const N: usize>(
    output: Output,
    response: &Json,
    head: [&str; N],
    rows: impl Iterator<Item = [String; N]>,
) -> Result<(), Failure> {
    Ok(if output == Output::Json { writeln!(stdout(), "{response}") } else { table::print(head, rows) }?)
}

/// Prints what the sinks know about their copies.
fn print_copies(copies: &[(String, &Json)]) -> Result<(), Failure> {
    let row = |(sink, copy): &(String, &Json)| {
        let result = match copy["state"].as_str() {
            Some("DIFFERENT") => {
                format!("DIFFERENT in {}", counted(copy["different"].as_u64().unwrap_or(0) as usize, "row"))
            }
            Some("STALE") => format!("STALE: {}", text(&copy["reason"])),
            Some("EQUAL") => "equal".into(),
            _ => format!("not compared: {}", text(&copy["reason"])),
        };
        let name = if copy["table"] == "" { &copy["topic"] } else { &copy["table"] };
        [sink.clone(), text(name), copy["last_equal"].as_str().unwrap_or("never").into(), result]
    };
    writeln!(stdout())?;
    Ok(table::print(["SINK", "TABLE", "LAST EQUAL", "COPY"], copies.iter().map(row))?)
}

pub(super) async fn list(api: &Api, output: Output) -> Result<(), Failure> {
    let all = connectors::list(api).await?;
    let row = |(name, about): (&String, &Json)| {
        let (status, class) = (&about["status"], text(&about["info"]["config"]["connector.class"]));
        let count = |state: &str| items(&status["tasks"]).filter(|task| task["state"] == state).count();
        let state = if 0 < count("FAILED") { "FAILED".into() } else { text(&status["connector"]["state"]) };
        [
            name.clone(),
            text(&status["type"]),
            class.rsplit('.').next().unwrap_or_default().into(),
            state,
            format!("{}/{}", count("RUNNING"), items(&status["tasks"]).count()),
        ]
    };
    print(output, &all, ["CONNECTOR", "TYPE", "CLASS", "STATE", "TASKS"], members(&all).map(row))
}

pub(super) async fn status(api: &Api, name: Option<&str>, output: Output) -> Result<(), Failure> {
    let response = match name {
        Some(name) => {
            let mut status = api.get(&path(name, "/status")).await?;
            if status.to_string().contains("\"trace\"") {
                Redaction::of(api, name).await?.scrub_status(&mut status);
            }
            status
        }
        None => {
            let mut all = connectors::list(api).await?;
            let connectors = all.as_object_mut().into_iter().flat_map(|all| all.values_mut());
            for about in connectors.filter_map(Json::as_object_mut) {
                about.remove("info");
            }
            all
        }
    };
    let statuses: Vec<&Json> = if name.is_some() {
        vec![&response]
    } else {
        members(&response).map(|(_, about)| &about["status"]).collect()
    };
    // A connector has a row only if it has no tasks, or a problem of its own.
    let units = statuses.iter().flat_map(|status| {
        let own = Some(&status["connector"])
            .filter(|own| items(&status["tasks"]).next().is_none() || own["state"] == "FAILED");
        own.into_iter().chain(items(&status["tasks"])).map(|unit| (text(&status["name"]), unit))
    });
    let units: Vec<_> = units.collect();
    let rows = units.iter().map(|(name, unit)| {
        [name.clone(), text(&unit["id"]), text(&unit["state"]), text(&unit["worker_id"])]
    });
    print(output, &response, ["CONNECTOR", "TASK", "STATE", "WORKER"], rows)?;
    for (name, unit) in units.iter().filter(|_| output == Output::Text) {
        for line in text(&unit["trace"]).lines().take(TRACE_LINES) {
            writeln!(stdout(), "{}-{}: {}", printable(name), text(&unit["id"]), printable(line.trim()))?;
        }
    }
    for status in statuses.iter().filter(|status| output == Output::Text && status["type"] == "source") {
        if !items(&status["tasks"]).any(|task| task["state"] == "RUNNING") {
            print_slot(api, &text(&status["name"])).await?;
        }
    }
    let copies = Vec::from_iter(
        statuses.iter().flat_map(|status| items(&status["copies"]).map(|copy| (text(&status["name"]), copy))),
    );
    if output == Output::Text && !copies.is_empty() {
        print_copies(&copies)?;
    }
    let different = copies.iter().filter(|(_, copy)| copy["state"] == "DIFFERENT").count();
    let stale = copies.iter().filter(|(_, copy)| copy["state"] == "STALE").count();
    let has_stopped_tables = units.iter().any(|(_, unit)| text(&unit["trace"]).contains(CAPTURE_STOPPED));
    match units.iter().filter(|(_, unit)| unit["state"] == "FAILED").count() {
        0 if different > 0 => Err(format!("the copy differs for {}", counted(different, "table")).into()),
        0 if stale > 0 => Err(format!("the copy is stale for {}", counted(stale, "table")).into()),
        0 if has_stopped_tables => Err(String::from("the capture of some tables has stopped").into()),
        0 => Ok(()),
        failed => Err(format!("{} failed", counted(failed, "task")).into()),
    }
}

/// Says how much of its database's disk a source takes while it does not run.
async fn print_slot(api: &Api, name: &str) -> Result<(), Failure> {
    // Other sources have no slot, and a task's error already says if the server cannot be reached.
    let Ok(slot) = api.get(&path(name, "/slot")).await else { return Ok(()) };
    if let Some(bytes) = slot["retained_bytes"].as_u64() {
        writeln!(
            stdout(),
            "{}: the slot {} retains {} of WAL, which grows until the source runs or the slot is dropped",
            printable(name),
            printable(&text(&slot["slot"])),
            bytesize::ByteSize(bytes)
        )?;
    }
    Ok(())
}

pub(super) async fn config(api: &Api, name: &str, output: Output) -> Result<(), Failure> {
    let mut config = api.get(&path(name, "/config")).await?;
    Redaction::default().mask(api, &mut config).await;
    let rows = members(&config).map(|(name, value)| [name.clone(), text(value)]);
    print(output, &config, ["SETTING", "VALUE"], rows)
}

pub(super) async fn offsets(api: &Api, name: &str, output: Output) -> Result<(), Failure> {
    let offsets = api.get(&path(name, "/offsets")).await?;
    let rows = items(&offsets["offsets"]).map(|one| [text(&one["partition"]), text(&one["offset"])]);
    print(output, &offsets, ["PARTITION", "OFFSET"], rows)
}

pub(super) async fn plugins(api: &Api, class: Option<&str>, output: Output) -> Result<(), Failure> {
    let Some(class) = class else {
        let all = api.get("/connector-plugins?connectorsOnly=false").await?;
        let rows = items(&all).map(|plugin| [text(&plugin["type"]), text(&plugin["class"])]);
        return print(output, &all, ["TYPE", "CLASS"], rows);
    };
    let settings = api.get(&format!("/connector-plugins/{}/config", ottla_serde::escaped(class))).await?;
    let default = |setting: &Json| {
        if setting["required"] == true { "(required)".into() } else { text(&setting["default_value"]) }
    };
    let row = |setting: &Json| [text(&setting["name"]), default(setting), text(&setting["documentation"])];
    print(output, &settings, ["SETTING", "DEFAULT", "DESCRIPTION"], items(&settings).map(row))
}
