//! The story of a broker's membership: its processes, its registrations, and the controllers that decided about them.

use ottla_core::controller::records::Record;

use super::{
    culprit::{Culprit, number_after},
    metadata, nodes, quorum,
    step::{Cause, Kind, Step, Story},
};
use crate::journal::{Entry, Fact};

/// What the controller has decided about a broker.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Change {
    Registered,
    /// Registered at a host other than its own.
    Replaced,
    Fenced,
    Activated,
    Unregistered,
    Other,
}

fn changes(journal: &[Entry], node: i32) -> Vec<(Change, Step)> {
    let change = |(entry, record): (&Entry, Record)| {
        let (change, what) = match record {
            Record::RegisterBroker(broker) if broker.node == node => {
                let host = broker.endpoints.first().map_or("", |endpoint| endpoint.host.as_str());
                let change = if host == format!("b{node}") { Change::Registered } else { Change::Replaced };
                (change, format!("registers broker {node} at {host}, in the broker epoch {}", broker.epoch))
            }
            Record::BrokerChange(broker) if broker.node == node => {
                match (broker.is_fenced, broker.is_stopping) {
                    (Some(true), _) => (Change::Fenced, format!("fences broker {node}")),
                    (Some(false), _) => (Change::Activated, format!("makes broker {node} active")),
                    (None, Some(true)) => (Change::Other, format!("lets broker {node} stop")),
                    (None, _) => return None,
                }
            }
            Record::UnregisterBroker(broker) if broker.node == node => {
                (Change::Unregistered, format!("unregisters broker {node}"))
            }
            _ => return None,
        };
        Some((change, Step::of(entry, Kind::Decision, format!("(the controller) {what}"))))
    };
    metadata::appended(journal).into_iter().filter_map(change).collect()
}

/// The node that a violation says is missing from the cluster, or wrongly part of it.
fn subject(violation: &str) -> Option<i64> {
    let before = |words: &str| violation.split_once(words)?.0.rsplit([' ', 'b']).next()?.parse::<i64>().ok();
    match violation.split(':').next()? {
        "APART" => number_after(violation, "node"),
        "ISR-2" => number_after(violation, "broker"),
        "STUCK" => before(" does not serve").or_else(|| before(" is no voter")),
        _ => None,
    }
}

/// The story of a violation, if that is about one node's membership. `partition` is the one that it names.
pub(super) fn story(violation: &str, culprit: &Culprit, partition: &str, journal: &[Entry]) -> Option<Story> {
    let id = i32::try_from(subject(violation)?).ok()?;
    let end = nodes::final_restart(journal);
    let journal = &journal[..journal.partition_point(|entry| entry.at < end)];
    let (node, copy) = (format!("b{id}"), format!("x{id}"));
    let (changes, leaders) = (changes(journal, id), quorum::leaders(journal));
    let own = journal.iter().filter(|entry| entry.node == node || entry.node == copy).filter_map(|entry| {
        let (kind, what) = match &entry.fact {
            Fact::Booted if entry.node == copy => {
                (Kind::Fault, format!("starts from a copy of the disk of {node}"))
            }
            Fact::Booted => (Kind::Replica, "starts".to_owned()),
            Fact::Serves => (Kind::Replica, "serves".to_owned()),
            // Every simulated node warns of its open listener.
            Fact::Logged { text, .. } | Fact::Informed(text) if !text.starts_with("the listener ") => {
                (Kind::Trouble, format!("logs: {text}"))
            }
            _ => return None,
        };
        Some(Step::of(entry, kind, what))
    });
    let mut life: Vec<Step> = own.collect();
    let is_concerned =
        |step: &Step| step.node == node || leaders.iter().any(|(_, lead)| lead.node == step.node);
    life.extend(nodes::faults(journal).into_iter().filter(is_concerned));
    life.sort_by_key(|step| step.at);
    let cause = match violation.split(':').next()? {
        "APART" => replaced(&node, &changes, &leaders, &life),
        "ISR-2" => fenced_in_sync(id, &changes, &nodes::decisions(journal, partition)),
        _ => nodes::outage(journal, culprit.partition.map(|_| partition), std::time::Duration::MAX)
            .filter(|cause| cause.finding.starts_with(&node))
            .or_else(|| quorum::without_leader(journal))
            .or_else(|| not_admitted(&node, &changes, &life)),
    };
    life.extend(changes.into_iter().map(|(_, step)| step).chain(leaders.into_iter().map(|(_, step)| step)));
    Some(Story::new(&format!("node {id} in the cluster"), life, cause))
}

/// Why a process with a clone of a running broker's disk has replaced that broker.
fn replaced(node: &str, changes: &[(Change, Step)], leaders: &[(i64, Step)], life: &[Step]) -> Option<Cause> {
    let at = changes.iter().rposition(|(change, _)| *change == Change::Replaced)?;
    let registration = &changes[at].1;
    let start = life.iter().rfind(|step| step.node.starts_with('x') && step.kind == Kind::Fault);
    let last = changes[..at].last();
    let lead = leaders.iter().map(|(_, step)| step).rfind(|step| step.at <= registration.at);
    let (finding, before) = match (last, lead) {
        (Some((Change::Fenced, fence)), _) => {
            (format!("the controller has fenced {node}, and then admitted its copy"), Some(fence))
        }
        // The log shows no session of the broker that the copy could have interrupted.
        (None | Some((Change::Unregistered | Change::Replaced, _)), _) => {
            (format!("the controller has admitted the copy of {node}"), None)
        }
        (Some((_, last)), Some(lead)) if last.at < lead.at => {
            (format!("a new controller has admitted the copy without fencing {node}"), Some(lead))
        }
        _ => (format!("the controller has admitted the copy without fencing {node}"), None),
    };
    Cause::new(finding, before.into_iter().chain(start).chain([registration]).cloned())
}

/// Why a fenced broker is in an in-sync set.
fn fenced_in_sync(id: i32, changes: &[(Change, Step)], decisions: &[nodes::Decision<'_>]) -> Option<Cause> {
    // A broker is fenced from its registration until it is made active.
    let at = changes
        .iter()
        .rposition(|(change, _)| matches!(change, Change::Registered | Change::Replaced | Change::Fenced))?;
    let (change, fence) = &changes[at];
    let activation = changes[at..].iter().find(|(change, _)| *change == Change::Activated);
    let verb = if *change == Change::Fenced { "fenced" } else { "registered" };
    let adds = |decision: &&nodes::Decision<'_>| {
        decision.after.in_sync.contains(&id)
            && !decision.before.is_some_and(|before| before.in_sync.contains(&id))
    };
    match decisions.iter().rfind(adds).filter(|decision| fence.at <= decision.step.at) {
        Some(decision) if activation.is_some_and(|(_, step)| step.at <= decision.step.at) => None,
        Some(decision) => Cause::new(
            format!("the controller has let b{id} into the in-sync set while it was fenced"),
            [fence.clone(), decision.step.clone()],
        ),
        None => Cause::new(format!("the controller has {verb} b{id}, and left it in sync"), [fence.clone()]),
    }
}

/// Where the last start of a node has stalled.
fn not_admitted(node: &str, changes: &[(Change, Step)], life: &[Step]) -> Option<Cause> {
    let last = life.iter().rfind(|step| step.node == node && step.kind == Kind::Replica)?;
    if last.what != "starts" {
        return None;
    }
    let (finding, decision) = match changes.last().filter(|(_, step)| last.at <= step.at) {
        None => (format!("no controller has registered {node} since its last start"), None),
        Some((Change::Registered, step)) => {
            (format!("{node} was registered, and never made active"), Some(step))
        }
        Some(_) => return None,
    };
    Cause::new(finding, [last].into_iter().chain(decision).cloned())
}

#[cfg(test)]
mod tests {
    use super::subject;

    #[test]
    fn a_violation_names_the_node() {
        assert_eq!(subject("APART: a copy of node 3 took its place in the cluster, at x3:9092"), Some(3));
        assert_eq!(subject("STUCK: 60s after the last fault node 2 does not serve; c0 waits"), Some(2));
        assert_eq!(subject("STUCK: 60s after the last fault b1 is no voter with its present disk"), Some(1));
        assert_eq!(subject("STUCK: 60s after the last fault history-0 has no leader"), None);
    }
}
