//! Shows a plan's notes, gets consent for its risks, and applies it.

use std::{
    io::{IsTerminal, Write, stderr, stdin},
    sync::atomic::{AtomicBool, Ordering},
};

use ottla_admin::operation::{Plan, Step};
use ottla_cli_common::{
    Failure, Output,
    terminal::{done, note},
};

/// Whether the command has waited for an answer, during which any of its plans may have become stale.
static HAS_ASKED: AtomicBool = AtomicBool::new(false);

/// Prints the plan's notes, and gets consent for each of its risks.
pub(super) fn review<T>(plan: &Plan<T>, yes: bool) -> Result<(), Failure> {
    plan.notes.iter().for_each(note);
    plan.risks.iter().try_for_each(|risk| consent(yes, &risk.harm, &risk.action))
}

/// Reviews and applies a plan. After a partial failure, it prints the steps that were made.
pub(super) async fn apply<T>(plan: Plan<T>, yes: bool, output: Output) -> Result<T, Failure> {
    review(&plan, yes)?;
    let plan = if HAS_ASKED.load(Ordering::Relaxed) { plan } else { plan.without_recheck() };
    match plan.apply().await {
        Ok(result) => Ok(result),
        Err(error) => {
            // A closed pipe must not hide the failure.
            let _ = print_steps(&error.steps, output);
            Err(error.into())
        }
    }
}

/// Reviews and applies a plan, and prints its steps.
pub(super) async fn carry_out(plan: Plan, yes: bool, output: Output) -> Result<(), Failure> {
    print_steps(&apply(plan, yes, output).await?.steps, output)
}

fn print_steps(steps: &[Step], output: Output) -> Result<(), Failure> {
    Ok(steps.iter().try_for_each(|step| done(output, step.verb, &step.name))?)
}

/// Gets consent for a `consequence` that a command's name and flags do not state: from `--yes`, or else at a terminal.
fn consent(is_given: bool, consequence: &str, action: &str) -> Result<(), Failure> {
    match is_given {
        true => Ok(()),
        false if stdin().is_terminal() => {
            confirm(consequence, &format!("Do you want to {action}?"), "nothing was changed")
        }
        false => Err(format!("{consequence}. Use --yes to {action}").into()),
    }
}

/// Asks somebody at a terminal whether to go on.
pub(super) fn confirm(what: &str, question: &str, otherwise: &str) -> Result<(), Failure> {
    HAS_ASKED.store(true, Ordering::Relaxed);
    write!(stderr(), "{what}. {question} [y/N] ")?;
    let mut answer = String::new();
    stdin().read_line(&mut answer)?;
    match answer.trim().to_lowercase().as_str() {
        "y" | "yes" => Ok(()),
        _ => Err(otherwise.into()),
    }
}
