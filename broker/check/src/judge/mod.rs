//! Turns a complete history into a report.

mod findings;
mod offsets;
mod outages;
mod reads;
mod records;
mod skips;

use std::time::Duration;

use ottla_chaos_check::history::Outcome;

use self::findings::Findings;
use crate::{
    history::{History, Operation, Request},
    report::{Report, Totals, Verdict},
};

/// How much a report shows. Neither setting affects the verdict.
#[derive(Clone, Debug)]
pub struct Criteria {
    /// The shortest period without service that is reported. Default: 1 s.
    pub outage_min: Duration,
    /// How many violations of each kind come with their evidence. Default: 5.
    pub examples_max: usize,
}

impl Default for Criteria {
    fn default() -> Criteria {
        Criteria { outage_min: Duration::from_secs(1), examples_max: 5 }
    }
}

pub(crate) fn judge(history: &History, criteria: &Criteria) -> Report {
    let mut findings = Findings::new(history, criteria.examples_max);
    let totals = totals(history);
    findings.incomplete.extend(history.error.map(|error| history.name(error).to_owned()));
    if totals.acknowledged == 0 {
        findings.incomplete.push("no record was acknowledged".into());
    }
    for partition in history.partitions.keys() {
        records::check(&mut findings, *partition);
        reads::check(&mut findings, *partition);
    }
    records::check_transactions(&mut findings);
    skips::check(&mut findings);
    offsets::check(&mut findings);
    let Findings { violations, incomplete, allowed, .. } = findings;
    let verdict = match (violations.is_empty(), incomplete.is_empty()) {
        (false, _) => Verdict::Failed,
        (true, false) => Verdict::Unknown,
        (true, true) => Verdict::Passed,
    };
    let outages = outages::find(history, criteria.outage_min);
    Report { verdict, note: history.note.clone(), incomplete, totals, allowed, violations, outages }
}

fn totals(history: &History) -> Totals {
    let sent = || history.partitions.keys().flat_map(|partition| history.sent_to(*partition));
    let is_commit = |request: &&Request| {
        matches!(request.operation, Operation::CommitOffset { .. }) && request.success().is_some()
    };
    let (partitions, transactions) = (|| history.partitions.values(), || history.transactions.values());
    Totals {
        sent: partitions().map(|partition| partition.sent.len()).sum(),
        acknowledged: sent().filter(|sent| matches!(sent.outcome(), Outcome::Acknowledged(_))).count(),
        read: partitions().map(|partition| partition.reads.len()).sum(),
        stored: partitions().map(|partition| partition.stored.len()).sum(),
        committed_transactions: transactions().filter(|state| state.committed.is_some()).count(),
        aborted_transactions: transactions().filter(|state| state.is_aborted()).count(),
        offset_commits: history.requests.iter().filter(is_commit).count(),
    }
}
