//! Wrong decisions. A check has caught each when it was made, so it needs no search, and precedes what it leads to.

use std::time::Duration;

use super::{
    culprit::words,
    step::{Cause, Kind, Step},
};
use crate::journal::{Entry, Fact};

/// Splits the violation of such a check into its sentence and the time of the decision.
pub(crate) fn timed(violation: &str) -> Option<(&str, Duration)> {
    let (sentence, seconds) = violation.strip_suffix(" s)")?.rsplit_once(" (at ")?;
    Some((sentence, Duration::try_from_secs_f64(seconds.parse().ok()?).ok()?))
}

/// The earliest wrong decision of a run. It is taken from the trace, since a verdict has none after a failed assertion.
pub(super) fn first_wrong(trace: &[String], journal: &[Entry]) -> Option<Cause> {
    let found = trace.iter().filter_map(|line| timed(line.split_once("# check: ")?.1));
    // A missed deadline is itself the consequence of something.
    let (sentence, at) = found.min_by_key(|(sentence, at)| (sentence.starts_with("OVERDUE"), *at))?;
    let (id, sentence) = sentence.split_once(": ")?;
    let finding = match id {
        "OVERDUE" => "a component has not reacted in time".to_owned(),
        _ => format!("the first wrong decision breaks {id}"),
    };
    Cause::new(finding, [step(sentence, at, journal)])
}

/// Makes the subject of a sentence the node of its step.
fn step(sentence: &str, at: Duration, journal: &[Entry]) -> Step {
    let step = |node: &str, what: &str| Step::new(at, node, Kind::Decision, what);
    let numbered = sentence.strip_prefix("node ").and_then(|rest| Some((words(rest).next()?, rest)));
    if let Some((number, rest)) = numbered {
        let what = &rest[number.len()..];
        return match what.strip_prefix(", ") {
            Some(what) => step(&format!("b{number}"), &format!("({}", what.replacen(',', ")", 1))),
            None => step(&format!("b{number}"), what.trim_start()),
        };
    }
    let controller =
        journal.iter().rfind(|entry| entry.at <= at && matches!(entry.fact, Fact::LeadsQuorum(_)));
    match (sentence.strip_prefix("the controller "), controller) {
        (Some(what), Some(controller)) => step(&controller.node, &format!("(the controller) {what}")),
        _ => match (sentence.strip_prefix("the coordinator "), writer(at, journal)) {
            (Some(what), Some(writer)) => step(writer, &format!("(the coordinator) {what}")),
            (Some(what), None) => step("the coordinator", what),
            (None, Some(writer)) => step(writer, &format!("writes to a log when a check finds: {sentence}")),
            (None, None) => step("a check", &format!("finds: {sentence}")),
        },
    }
}

/// The only broker that has written to a log at a time, which a violation gives to a tenth of a millisecond.
fn writer(at: Duration, journal: &[Entry]) -> Option<&str> {
    let is_then = |entry: &&Entry| {
        entry.at.abs_diff(at) <= Duration::from_micros(50)
            && matches!(&entry.fact, Fact::Wrote { path, .. } if path.ends_with(".log"))
    };
    let mut writers = journal.iter().filter(is_then).map(|entry| entry.node.as_str());
    let first = writers.next()?;
    writers.all(|other| other == first).then_some(first)
}

#[cfg(test)]
mod tests {
    use super::first_wrong;

    #[test]
    fn the_earliest_decision_is_the_cause() {
        let trace = [
            "   1000.000000 plan # check: OVERDUE: since 0.1s, node 1 waits (at 1.0000 s)",
            "   3000.000000 plan # check: REPL-9: node 1 has committed too much (at 3.0000 s)",
            "   3010.000000 plan # check: REPL-12: node 2, which is in sync, truncates offset 4 (at 2.5000 s)",
        ];
        let cause = first_wrong(&trace.map(String::from), &[]).unwrap();
        assert_eq!(cause.finding, "the first wrong decision breaks REPL-12");
        assert_eq!(cause.steps[0].to_string(), "at 2.500 s b2 (which is in sync) truncates offset 4");
    }
}
