//! Connectors, with the state of their tasks and the cause of a failure.

use ottla_admin::{
    connectors::{self, HIDDEN, Redaction, path},
    operation::ErrorKind,
};
use ottla_client::{Env, acl::Operation};
use ottla_security::secrets::looks_secret;
use serde_json::Value;

use crate::{
    failure::Failure,
    format::counted,
    params::url,
    services::{has_failed, tasks},
    view::{Cell, Code, Facts, Form, Html, Notice, Page, Section, Table, Tone},
    visit::Visit,
};

fn text(value: &Value) -> String {
    value
        .as_str()
        .map_or_else(|| if value.is_null() { String::new() } else { value.to_string() }, String::from)
}

/// A page is seen by more people than a terminal, so it hides more than [`Redaction`] does.
fn is_secret(name: &str, value: &str) -> bool {
    let has_login =
        value.split("://").skip(1).any(|rest| rest.split('/').next().is_some_and(|host| host.contains('@')));
    value == HIDDEN
        || has_login
        || looks_secret(name, value)
        || [".key", "credential"].iter().any(|word| name.to_lowercase().contains(word))
}

fn badge(state: &str) -> Cell {
    match state {
        "RUNNING" => Cell::badge(Tone::Good, "Running"),
        "FAILED" => Cell::badge(Tone::Bad, "Failed"),
        "PAUSED" => Cell::badge(Tone::Plain, "Paused"),
        "STOPPED" => Cell::badge(Tone::Plain, "Stopped"),
        "UNASSIGNED" => Cell::badge(Tone::Warning, "Unassigned"),
        "RESTARTING" => Cell::badge(Tone::Warning, "Restarting"),
        other => Cell::badge(Tone::Warning, other),
    }
}

fn state(status: &Value) -> Cell {
    badge(&if has_failed(status) { "FAILED".into() } else { text(&status["connector"]["state"]) })
}

fn running(status: &Value) -> String {
    format!(
        "{} of {}",
        tasks(status).iter().filter(|task| task["state"] == "RUNNING").count(),
        tasks(status).len()
    )
}

/// The first report of a problem. A task that retries has one too.
fn trace(status: &Value) -> Option<&str> {
    [&status["connector"]]
        .into_iter()
        .chain(tasks(status))
        .find_map(|unit| unit["trace"].as_str().filter(|trace| !trace.is_empty()))
}

/// The line of a trace that names the cause: in Java's, the last of the chain.
fn cause(trace: &str) -> &str {
    let line = trace
        .lines()
        .rev()
        .find_map(|line| line.strip_prefix("Caused by: "))
        .or(trace.lines().next())
        .unwrap_or_default();
    &line[..line.floor_char_boundary(600)]
}

fn class(config: &Value) -> String {
    text(&config["connector.class"]).rsplit('.').next().unwrap_or_default().into()
}

pub(super) async fn list<E: Env>(visit: &Visit<E>) -> Result<Page, Failure> {
    let worker = visit.session.services.worker(visit.client(), Operation::Describe).await?;
    let all = connectors::list(&worker).await?;
    let is_wanted = visit.name_filter();
    let mut all: Vec<_> = all.as_object().into_iter().flatten().filter(|(name, _)| is_wanted(name)).collect();
    all.sort_by_key(|(name, about)| (!has_failed(&about["status"]), *name));
    let columns = ["Connector", "State", "Type", "Class", "Tasks running"];
    let table =
        Table::paged(counted(all.len(), "connector"), &columns, (&all, &visit.params), |(name, about)| {
            let status = &about["status"];
            vec![
                Cell::link(*name, url("connector", &[("connector", name)])),
                state(status).explained(trace(status).map_or("", cause)),
                text(&status["type"]).into(),
                class(&about["info"]["config"]).into(),
                Cell::Number(running(status)),
            ]
        });
    Ok(Page::new(Section::Connectors, "Connectors")
        .actions([visit.action("Create connector", "create-connector", &[])])
        .with(Form::by_name(&visit.params, []))
        .live(vec![table.into()]))
}

pub(super) async fn show<E: Env>(visit: &Visit<E>) -> Result<Page, Failure> {
    let name = visit.params.get("connector");
    let worker = visit.session.services.worker(visit.client(), Operation::Describe).await?;
    let mut config = worker.get(&path(name, "/config")).await?;
    let mut status = match worker.get(&path(name, "/status")).await {
        // A new connector has no status yet.
        Err(error) if error.kind == ErrorKind::Missing => {
            serde_json::json!({ "connector": { "state": "UNASSIGNED" } })
        }
        status => status?,
    };
    let mut redaction = Redaction::default();
    redaction.mask(&worker, &mut config).await;
    redaction.scrub_status(&mut status);

    let mut blocks: Vec<Html> = Vec::new();
    if let Some(trace) = trace(&status) {
        let (tone, title) = if has_failed(&status) {
            (Tone::Bad, "The connector has failed")
        } else {
            (Tone::Warning, "The connector has a problem")
        };
        blocks.push(Notice::new(tone, title).line(cause(trace)).into());
    }
    let facts = Facts::default()
        .with("State", state(&status))
        .with("Type", text(&status["type"]))
        .with("Class", class(&config));
    blocks.push(facts.with("Tasks running", running(&status)).into());
    let rows = tasks(&status).iter().map(|task| {
        let state = badge(&text(&task["state"])).explained(cause(&text(&task["trace"])));
        vec![format!("Task {}", text(&task["id"])).into(), state, Cell::Code(text(&task["worker_id"]))]
    });
    blocks.push(Table::new("Tasks", &["Task", "State", "Worker"], rows).into());

    if let Some(copies) = status["copies"].as_array().filter(|copies| !copies.is_empty()) {
        let rows = copies.iter().map(|copy| {
            let state = match copy["state"].as_str() {
                Some("EQUAL") => Cell::badge(Tone::Good, "Equal"),
                Some("DIFFERENT") => Cell::badge(Tone::Bad, "Different"),
                Some("STALE") => Cell::badge(Tone::Bad, "Stale"),
                _ => Cell::badge(Tone::Warning, "Not compared"),
            };
            vec![
                Cell::Code(text(&copy["topic"])),
                state.explained(&text(&copy["reason"])),
                text(&copy["last_equal"]).into(),
            ]
        });
        blocks.push(Table::new("Copies", &["Topic", "State", "Last found equal"], rows).into());
    }

    let settings = config.as_object().into_iter().flatten().map(|(name, value)| {
        let value = text(value);
        vec![
            Cell::Code(name.clone()),
            if is_secret(name, &value) { "Hidden".into() } else { Cell::Code(value) },
        ]
    });
    if let Some(trace) = trace(&status).filter(|trace| trace.lines().count() > 1) {
        blocks.push(Code::new("The whole error", trace).into());
    }
    let own = [("connector", name)];
    let actions = [
        visit.action("Restart", "restart-connector", &own),
        visit.action("Pause tasks", "pause-connector", &own),
        visit.action("Resume tasks", "resume-connector", &own),
        visit.action("Delete connector", "delete-connector", &own),
    ];
    Ok(Page::new(Section::Connectors, name)
        .under("Connectors", "connectors")
        .actions(actions)
        .live(blocks)
        .with(Table::new("Configuration", &["Setting", "Value"], settings)))
}

#[cfg(test)]
mod tests {
    use super::is_secret;

    #[test]
    fn credentials_in_urls_and_private_keys_are_hidden() {
        assert!(is_secret("http.api.url", "https://example.com/hook?api_key=1"));
        assert!(is_secret("url", "jdbc:oracle:thin:app/s3cret@db") && is_secret("db.pass", "x"));
        assert!(is_secret("client.pem", "-----BEGIN PRIVATE KEY-----"));
        assert!(is_secret("http.api.url", "https://example.com/services/T01/k3Jx9"));
        assert!(!is_secret("http.api.url", "https://example.com/"));
    }
}
