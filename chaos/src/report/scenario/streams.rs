//! The first wrong transaction of the scenario `streams`. Its topology copies and counts each order, whatever its features are.

use std::collections::BTreeMap;

use ottla_core::collect::CollectTree;

use crate::{
    journal::Entry,
    report::{
        logs::{BROKERS, Commit, Logs, Record, topic_of},
        step::{Cause, Step},
    },
};

const ORDERS: &str = "orders";
/// It gets one record for each order, in the same partition.
const COPIES: &str = "copies";
/// It gets a customer's count after each order.
const COUNTS: &str = "counts";
const CHANGELOG: &str = "app-counts-changelog";

/// A committed count of a customer.
struct Count<'a> {
    value: i64,
    record: &'a Record<'a>,
    /// The last change that its transaction has written to the changelog of its task.
    change: Option<&'a Record<'a>>,
    decision: &'a Step,
}

pub(super) fn cause(journal: &[Entry]) -> Option<Cause> {
    let logs = Logs::read(journal, BROKERS);
    let mut commits = logs.commits();
    commits.retain(|commit| commit.record.is_visible() && topic_of(&commit.partition) == ORDERS);
    let mut counts = BTreeMap::<&[u8], Count<'_>>::new();
    for (decision, records) in logs.transactions() {
        if let Some(cause) = unbalanced(&commits, decision, &records) {
            return Some(cause);
        }
        for &record in records.iter().filter(|record| record.topic() == COUNTS) {
            let value = i64::from_be_bytes(record.value.as_deref()?.try_into().ok()?);
            let changelog = record.partition.replacen(COUNTS, CHANGELOG, 1);
            let change = records.iter().copied().rfind(|other| other.partition == changelog);
            let count = Count { value, record, change, decision };
            let earlier = counts.get(&record.key[..]);
            if value != earlier.map_or(0, |earlier| earlier.value) + 1 {
                return wrong_state(earlier, &count);
            }
            counts.insert(&record.key, count);
        }
    }
    None
}

/// Whether a transaction has the results of other orders than those that its offsets pass.
fn unbalanced(commits: &[Commit<'_>], decision: &Step, records: &[&Record<'_>]) -> Option<Cause> {
    let first = records.first()?;
    let own = || commits.iter().filter(|commit| commit.record.transaction == first.transaction);
    let mut results: BTreeMap<String, Vec<&Record<'_>>> =
        own().map(|commit| (commit.partition.clone(), Vec::new())).collect_tree();
    for &record in records.iter().filter(|record| record.topic() == COPIES) {
        results.entry(record.partition.replacen(COPIES, ORDERS, 1)).or_default().push(record);
    }
    results.into_iter().find_map(|(input, results)| {
        let after = own().rfind(|commit| commit.partition == input);
        let before = commits.iter().rfind(|commit| {
            let is_earlier = commit.record.transaction != first.transaction && commit.step().at < decision.at;
            commit.partition == input && is_earlier
        });
        let from = before.map_or(0, |commit| commit.offset);
        let passed = after.map_or(0, |commit| commit.offset - from);
        (passed != results.len() as i64).then_some(())?;
        let finding = format!(
            "a transaction has committed the results of {} records of {input}, and moved the committed offset by {passed}",
            results.len()
        );
        let offsets = before.into_iter().chain(after).map(Commit::step);
        let result = results.first().map(|record| record.step("the first of those results"));
        Cause::new(finding, offsets.chain(result).chain([decision.clone()]))
    })
}

/// Explains the first count that does not follow the `earlier` one, in a transaction that has processed new input.
fn wrong_state(earlier: Option<&Count<'_>>, count: &Count<'_>) -> Option<Cause> {
    let steps = |count: &Count<'_>| {
        let customer = String::from_utf8_lossy(&count.record.key);
        [count.record.step(&format!("the count {} of {customer}", count.value)), count.decision.clone()]
    };
    let finding = match earlier {
        Some(earlier) if earlier.record.transaction == count.record.transaction => {
            "within one transaction, a task's count does not follow its previous one"
        }
        Some(earlier) if count.value <= earlier.value && earlier.change.is_none() => {
            "a transaction has committed a result without the change of its store"
        }
        Some(earlier) if count.value <= earlier.value => {
            "a task has counted new input, and its count does not exceed that of an earlier transaction"
        }
        _ => "a task has counted new input, and its count does not follow from the committed counts",
    };
    let change = earlier
        .and_then(|earlier| earlier.change)
        .map(|record| record.step("the last change of its transaction"));
    Cause::new(finding, earlier.into_iter().flat_map(steps).chain(change).chain(steps(count)))
}
