//! The clients of the registries. Each request goes to a random instance.

use std::time::Duration;

use ottla_core::env::Env;
use ottla_serde::{Method, escaped};
use serde_json::{Value, json};

use super::{
    changes,
    history::LASTING,
    requests::{Registries, Response, schema},
};
use crate::{cluster::PATIENCE, features::Features};

const NOT_FOUND: u32 = 404;

/// One client.
pub(super) async fn run(at: &Registries, goes_on: &dyn Fn() -> bool) -> Result<(), String> {
    let plan = at.run.plan();
    while goes_on() {
        at.run.env().sleep(Duration::from_millis(at.below(500))).await;
        let context = if plan.is_on("contexts") && at.below(3) == 0 { ":.staging:" } else { "" };
        let subject = format!("{context}{LASTING}{}", at.below(3));
        match at.below(16) {
            0 | 1 if plan.is_on("deletions") => changes::delete_versions(at).await?,
            2 if plan.is_on("conflicts") => changes::conflict(at).await?,
            3 if plan.is_on("references") => changes::refer(at).await?,
            4 if plan.is_on("settings") => changes::restrict(at).await?,
            5 if plan.is_on("imports") => changes::import(at).await?,
            6 | 7 => {
                let definition = schema("int", at.recent_number());
                at.register(at.any(), &subject, (&definition, Value::Null), &[]).await?;
            }
            8 | 9 => read_by_id(at, context).await?,
            10 => read_subject(at, &subject).await?,
            11 => _ = at.list(at.any(), false).await?,
            _ => _ = at.register_new(&subject).await?,
        }
    }
    Ok(())
}

/// Reads one of the latest ids, or one that may be given next, and then the same schema by its guid.
async fn read_by_id(at: &Registries, context: &str) -> Result<(), String> {
    let highest = at.history.borrow().ids(context).last().copied().unwrap_or(0);
    let id = (highest + 2 - at.below(5) as i32).max(1);
    let path = format!("/schemas/ids/{id}?subject={}", escaped(context));
    let Some(body) = at.call(at.any(), (Method::GET, &path), None, &[NOT_FOUND]).await?.done() else {
        return Ok(());
    };
    let path = format!("/schemas/guids/{}", body["guid"].as_str().unwrap_or_default());
    let found = at.observe(body, json!({ "id": id }))?;
    if let Some(body) = at.call(at.any(), (Method::GET, &path), None, &[NOT_FOUND]).await?.done() {
        at.observe(body, json!({ "id": id, "subject": found.subject, "version": found.version }))?;
    }
    Ok(())
}

/// Reads a subject's latest version, and looks its schema up at another instance.
async fn read_subject(at: &Registries, subject: &str) -> Result<(), String> {
    let (instance, path) = (at.any(), format!("/subjects/{}", escaped(subject)));
    let settled =
        at.history.borrow().settled.keys().rfind(|(of, _)| of == subject).map(|(_, version)| *version);
    let found =
        match at.call(instance, (Method::GET, &format!("{path}/versions/latest")), None, &[NOT_FOUND]).await?
        {
            Response::Done(body) => Some(at.observe(body, Value::Null)?),
            Response::Refused(_) => None,
            Response::Unknown => return Ok(()),
        };
    // A subject that the default context lacks is looked up in the others.
    let latest = found.as_ref().filter(|found| found.subject == subject).map(|found| found.version);
    if latest < settled && at.must_be_current() {
        let host = at.host(instance);
        return Err(format!(
            "REG-3: {subject} has had version {settled:?}, and the latest at {host} is {latest:?}"
        ));
    }
    if let Some(found) = found
        && let Response::Done(body) =
            at.call(at.any(), (Method::POST, &path), Some(json!(found.definition)), &[NOT_FOUND]).await?
    {
        at.observe(body, Value::Null)?;
    }
    Ok(())
}

/// After the faults, every instance has to accept a write, and then to show all that was acknowledged.
pub(super) async fn verify(at: &Registries) -> Result<(), String> {
    let (env, subject) = (at.run.env(), format!("{LASTING}last"));
    let deadline = env.now() + PATIENCE;
    for instance in 0..at.count() {
        loop {
            let definition = schema("int", at.new_number());
            if at.register(instance, &subject, (&definition, Value::Null), &[]).await?.done().is_some()
                && at.list(instance, true).await?
                && has_settings(at, instance).await?
            {
                break;
            }
            if deadline < env.now() {
                return Err(format!("STUCK: {} accepts no schema after the faults", at.host(instance)));
            }
            env.sleep(Duration::from_millis(200)).await;
        }
    }
    Ok(())
}

/// Checks the modes and configurations. Returns whether the instance has responded.
async fn has_settings(at: &Registries, instance: usize) -> Result<bool, String> {
    let settings = at.history.borrow().settings.clone();
    for (path, expected) in settings {
        let found = match at.call(instance, (Method::GET, &path), None, &[NOT_FOUND]).await? {
            Response::Done(body) => Some(body.to_string()),
            Response::Refused(_) => None,
            Response::Unknown => return Ok(false),
        };
        let is_right = match (expected, &found) {
            (Some(value), Some(found)) => found.contains(&format!("\"{value}\"")),
            (expected, found) => expected.is_none() && found.is_none(),
        };
        if !is_right {
            let host = at.host(instance);
            return Err(format!(
                "REG-3: {path} was acknowledged as {expected:?}, and is {found:?} at {host}"
            ));
        }
    }
    Ok(true)
}
