//! Prints a plan and its outcomes.
//!
//! A reader that has gone away must not stop a run halfway, so errors of standard output are ignored.

use std::{
    fmt::Display,
    io::{Write, stdout},
};

use ottla_admin::{
    apply::{Change, Plan},
    topics::Outcome,
};
use serde_json::{Value, json};

use crate::cli::{Output, acl::to_json, printable, terminal::note};

pub(super) fn line(text: impl Display) {
    let _ = writeln!(stdout(), "{}", printable(&text.to_string()));
}

pub(super) fn print_plan(plan: &Plan) {
    plan.changes.iter().for_each(line);
    plan.notes.iter().for_each(|text| note(format_args!("note: {}", printable(text))));
}

/// `outcomes` belong to the first changes of the plan. It is `None` if the plan is only shown.
pub(super) fn print_outcomes(plan: &Plan, outcomes: Option<&[Outcome]>, output: Output) {
    let status = |at: usize| match outcomes.map(|outcomes| outcomes.get(at)) {
        None => ("planned", None),
        Some(None) => ("skipped", None),
        Some(Some(Ok(()))) => ("done", None),
        Some(Some(Err(e))) => ("failed", Some(e.to_string())),
    };
    let changes = plan.changes.iter().enumerate().map(|(at, change)| (change, status(at)));
    if output == Output::Json {
        let mut all = Vec::new();
        for (change, (status, error)) in changes {
            let (action, kind, name) = change.subject();
            let mut value =
                json!({ "action": action, "kind": kind, "name": name, "details": change.details() });
            if let Change::AddAcl(acl) | Change::DeleteAcl(acl) = change {
                value["acl"] = to_json(acl);
            }
            value["status"] = json!(status);
            value["error"] = json!(error);
            all.push(value);
        }
        let _ = writeln!(stdout(), "{}", json!({ "changes": Value::Array(all), "notes": plan.notes }));
    } else if outcomes.is_some_and(|outcomes| outcomes.iter().any(Result::is_err)) {
        for (change, (status, error)) in changes {
            line(format_args!("{status}: {change}{}", error.map_or(String::new(), |why| format!(": {why}"))));
        }
    }
}
