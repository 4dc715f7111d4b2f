//! A violation in a few sentences: what was promised, what broke, and which step did it.

use crate::{
    plan::{Oracle, Plan},
    promises::promise,
    report::{Kind, Page},
};

/// The explanation of a run that failed: one sentence a line.
pub fn explain(plan: &Plan, page: &Page) -> Vec<String> {
    let Some(violation) = &page.verdict.violation else { return vec!["holds".to_owned()] };
    let id = page.verdict.id().unwrap_or_default();
    let promised = promise(id).unwrap_or_else(|| "no assertion of the code fails.".to_owned());
    let reach = match plan.oracle {
        Oracle::Promise => "",
        Oracle::Everything => " (oracle=Everything checks this even where the settings do not promise it.)",
    };
    vec![
        format!("broken:   {violation}"),
        format!("promised: {promised}{reach}"),
        format!("by:       {}", cause(plan, page)),
        format!("settings: {}", plan.settings_in_words()),
    ]
}

/// The guilty steps, and the faults that they need.
fn cause(plan: &Plan, page: &Page) -> String {
    let end = page.guilty.last().map_or(page.end, |step| step.at);
    let faults: Vec<String> =
        plan.events.iter().filter(|event| 1_000 * event.at_ms <= end).map(ToString::to_string).collect();
    let steps: Vec<String> = page.guilty.iter().map(ToString::to_string).collect();
    let has_fault = page.guilty.iter().any(|step| matches!(step.kind, Kind::Fault | Kind::FailingSyncs));
    match (steps.len(), faults.len()) {
        (0, 0) => {
            "no fault: the clients' ordinary work does it, or the restart of all nodes that ends each run"
                .to_owned()
        }
        (0, 1..=3) => faults.join("; "),
        (0, count) => format!("not known: some of the {count} faults below"),
        (_, 1) if !has_fault => format!("{} (the only fault before: {})", steps.join("; "), faults[0]),
        _ => steps.join("; "),
    }
}
