//! A violation in a few sentences: what was promised, what broke, and which steps did it.

use crate::{
    plan::{Oracle, Plan},
    promises::promise,
    report::Page,
};

/// The explanation of a run that failed: one sentence a line.
pub fn explain(plan: &Plan, page: &Page) -> Vec<String> {
    let Some(violation) = &page.verdict.violation else { return vec!["holds".to_owned()] };
    let id = page.verdict.id().unwrap_or_default();
    let promised = promise(id).unwrap_or_else(|| match page.verdict.has_panicked {
        true => "no assertion of the code fails.".to_owned(),
        false => format!("docs/internals/invariants.md has no entry for {id}."),
    });
    let reach = match plan.oracle {
        Oracle::Promise => "",
        Oracle::Everything => " (oracle=Everything checks this even where the settings do not promise it.)",
    };
    let steps: Vec<String> = page.guilty.iter().map(ToString::to_string).collect();
    let cause = match &page.finding {
        Some(finding) => format!("{finding}: {}", steps.join("; ")),
        None => format!(
            "not known: no recorded step accounts for it. The faults and the life of {} follow",
            page.subject
        ),
    };
    vec![
        format!("broken:   {violation}"),
        format!("promised: {promised}{reach}"),
        format!("by:       {cause}"),
        format!("settings: {}", plan.settings_in_words()),
    ]
}
