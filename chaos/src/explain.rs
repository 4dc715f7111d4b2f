//! A violation in a few sentences: what was promised, what broke, and which step did it.

use crate::{plan::Plan, report::Page};

/// The pages that say what must hold.
const INVARIANTS: &str = include_str!("../../docs/invariants.md");

/// The sentence of `docs/invariants.md` for the id of a violation.
pub fn promise(id: &str) -> Option<String> {
    let mut lines = INVARIANTS.lines();
    let row = format!("| {id} | ");
    let name = format!("**{id}**");
    let is_listed = |line: &str| {
        // Several ids may share a sentence.
        line.strip_prefix("- ")
            .and_then(|line| line.split_once(": "))
            .is_some_and(|(ids, _)| ids.contains(&name))
    };
    while let Some(line) = lines.next() {
        if let Some(rest) = line.strip_prefix(&row) {
            return Some(rest.trim_end_matches([' ', '|']).to_owned());
        }
        if is_listed(line) {
            let first = line.split_once(": ").map_or(line, |(_, rest)| rest);
            let more = lines.take_while(|line| line.starts_with("  ")).map(str::trim);
            let text: Vec<&str> = [first].into_iter().chain(more).collect();
            return Some(text.join(" "));
        }
    }
    None
}

/// The explanation of a run that failed: one sentence a line.
pub fn explain(plan: &Plan, page: &Page) -> Vec<String> {
    let Some(violation) = &page.verdict.violation else { return vec!["holds".to_owned()] };
    let id = page.verdict.id().unwrap_or_default();
    let mut lines = vec![format!("broken:   {violation}")];
    lines.extend(promise(id).map(|promise| format!("promised: {promise}")));
    // What happened to the record says more than the faults, which only let it happen.
    let lost = page.life.iter().rposition(|step| step.is_loss());
    // A run that an assertion has ended does not tell its time.
    let end_ms = page.verdict.simulated.as_millis();
    let last = plan.events.iter().rev().find(|event| end_ms == 0 || u128::from(event.at_ms) <= end_ms);
    match (lost, last) {
        (Some(at), _) => {
            lines.push(format!("by:       {}", page.life[at]));
            let before = page.life[..at].iter().rev().find(|step| step.is_fault());
            lines.extend(before.map(|step| format!("after:    {step}")));
        }
        (None, Some(event)) => lines.push(format!("by:       {event}")),
        (None, None) => lines.push("by:       no fault: the schedule alone does it".to_owned()),
    }
    lines
}
