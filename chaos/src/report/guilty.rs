//! The steps of a record's life that are to blame for a violation.

use std::collections::BTreeSet;

use ottla_chaos_run::is_invariant;

use super::{
    life::Culprit,
    trace::{Kind, LOSES_DISK, Step, number_after},
};

/// The step of the record's life that broke the promise, behind those that led to it.
pub(super) fn of<'a>(violation: &str, culprit: &Culprit, life: &'a [Step]) -> Vec<&'a Step> {
    let is_unserved = violation.starts_with("STUCK") || violation.starts_with("UNREADABLE");
    if let Some(at) = life.iter().position(|step| is_unserved && step.kind == Kind::Refusal) {
        let fault =
            life[..at].iter().rfind(|s| matches!(s.kind, Kind::Fault | Kind::End) && s.node == life[at].node);
        return fault.into_iter().chain([&life[at]]).collect();
    }
    if culprit.partition.is_none() {
        return Vec::new();
    }
    let named = culprit.node.map(|node| format!("b{node}"));
    let last = |kind| life.iter().rposition(|step| step.kind == kind);
    let found = if is_unserved {
        // The partition has stayed as the last decision left it.
        // Records are read after the restart at the end.
        let end = life
            .iter()
            .position(|step| step.kind == Kind::End && violation.starts_with("STUCK"))
            .unwrap_or(life.len());
        life[..end].iter().rposition(|step| step.kind == Kind::Decision)
    } else if violation.starts_with("LOG-8") {
        life.iter().position(|step| step.kind == Kind::Compaction && Some(&step.node) == named.as_ref())
    } else if violation.starts_with("REPEATED") || violation.starts_with("REFUSED") {
        life.iter()
            .position(|step| step.kind == Kind::Disk && number_after(&step.what, "offset") == culprit.offset)
    } else if is_invariant(violation) && !violation.starts_with("LOG") {
        // An invariant is noticed at once: the last change that concerns it has broken it.
        life.iter().rposition(|step| match step.kind {
            Kind::Commit | Kind::Decision => true,
            Kind::Loss | Kind::Cut => named.as_ref().is_none_or(|named| *named == step.node),
            _ => false,
        })
    } else {
        // Once no node has the record, a later one may take its offset, and be lost too.
        let sent = life.iter().position(|step| step.kind == Kind::Client);
        sent.and_then(|sent| last_copy(life, sent, culprit.offset))
            .or(last(Kind::Loss))
            .or_else(|| last(Kind::Cut).filter(|_| violation.starts_with("CHANGED")))
    };
    match found {
        Some(at) if violation.starts_with("REPL-5") => {
            // A leader counts a replica from its proposal on.
            let last = life.iter().rfind(|step| matches!(step.kind, Kind::Proposal | Kind::Decision));
            let proposal = last.filter(|step| step.kind == Kind::Proposal);
            with_causes(&life[at], &life[..at], named.as_deref()).into_iter().chain(proposal).collect()
        }
        Some(at) if violation.starts_with("REPL-6") && life[at].kind == Kind::Loss => {
            // The loss is a violation because the controller still counts on the node.
            let mut steps = with_causes(&life[at], &life[..at], named.as_deref());
            let trust = life[..at].iter().rfind(|step| step.kind == Kind::Decision);
            steps.extend(trust.filter(|trust| steps[0].at < trust.at));
            steps
        }
        Some(at) => with_causes(&life[at], &life[..at], named.as_deref()),
        None if violation.starts_with("CHANGED") || violation.starts_with("LOST") => unseen_loss(life),
        None => Vec::new(),
    }
}

/// The loss after the step `sent` that leaves the record to no node.
fn last_copy(life: &[Step], sent: usize, offset: Option<i64>) -> Option<usize> {
    let told = life.iter().rposition(|step| step.kind == Kind::Client)?;
    let (mut holders, mut losses, mut is_replaced) = (BTreeSet::new(), Vec::new(), false);
    for (at, step) in life.iter().enumerate().skip(sent) {
        match step.kind {
            // A leader without the record gives its offset to another.
            Kind::Replica if told < at && step.what.starts_with("leads") => {
                is_replaced |= !holders.contains(&step.node)
            }
            Kind::Disk if !is_replaced => _ = holders.insert(&step.node),
            // The log may have grown again before it is looked at.
            Kind::Cut if is_replaced && cut_to(step) <= offset && holders.remove(&step.node) => {
                losses.push(at)
            }
            Kind::Loss if holders.remove(&step.node) && told < at => losses.push(at),
            _ => {}
        }
        if holders.is_empty() && !losses.is_empty() {
            // A loss is seen when its node is back, which may be long after its cause.
            let cause = |at: &usize| {
                life[..=*at].iter().rposition(|s| {
                    s.node == life[*at].node && matches!(s.kind, Kind::Fault | Kind::End | Kind::Cut)
                })
            };
            return losses.into_iter().max_by_key(cause);
        }
    }
    None
}

fn cut_to(cut: &Step) -> Option<i64> {
    number_after(&cut.what, "to").or_else(|| number_after(&cut.what, "offset"))
}

/// A step, and the `earlier` ones that led to it. The violation may have `named` the node that lacks the record.
fn with_causes<'a>(step: &'a Step, earlier: &'a [Step], named: Option<&str>) -> Vec<&'a Step> {
    let last = |is_it: &dyn Fn(&Step) -> bool| earlier.iter().rfind(|s| is_it(s));
    let election =
        |by: u64| last(&|s| s.at <= by && s.kind == Kind::Decision && s.what.contains(" is elected"));
    let of_named = |s: &Step| Some(&*s.node) == named;
    let causes = match step.kind {
        Kind::Loss => {
            let cause =
                last(&|s| s.node == step.node && matches!(s.kind, Kind::Fault | Kind::End | Kind::Cut));
            let before = cause.and_then(|cause| match cause.kind {
                Kind::Cut => election(cause.at),
                // A node may crash again before it is seen without its disk.
                _ => {
                    let had = last(&|s| s.node == step.node && s.kind == Kind::Disk).map_or(0, |s| s.at);
                    last(&|s| s.node == step.node && s.what == LOSES_DISK && (had..cause.at).contains(&s.at))
                        .or_else(|| failing_syncs(earlier, cause))
                        .or_else(|| damage(earlier, cause))
                }
            });
            [before, cause]
        }
        Kind::Cut => [election(step.at), None],
        Kind::Disk => [
            earlier.iter().find(|s| s.kind == Kind::Disk),
            last(&|s| s.what.starts_with("sends a batch again")),
        ],
        Kind::Commit => {
            // An early fetch or a cut says why the node lacks the record, whatever sync follows.
            let is_own = |s: &Step| of_named(s) && matches!(s.kind, Kind::Disk | Kind::Cut);
            let why = last(&|s| is_own(s) && !s.what.starts_with("begins a sync"))
                .filter(|s| !s.what.starts_with("writes"));
            [last(&|s| s.kind == Kind::Decision), why.or_else(|| last(&is_own))]
        }
        Kind::Decision if named.is_none() => [last(&|s| s.kind == Kind::Fault), None],
        // The node has a record that it should have cut after the election.
        Kind::Decision => {
            match last(&|s| of_named(s) && s.kind == Kind::Replica && s.what.starts_with("has ")) {
                Some(kept) => [Some(kept), election(step.at).filter(|election| kept.at < election.at)],
                None => [None, None],
            }
        }
        _ => [None, None],
    };
    // A commit behind a failed sync has believed that sync.
    let failed = last(&|s| step.kind == Kind::Loss && s.node == step.node && s.what.contains(" is to fail "));
    let commit = failed.and_then(|failed| last(&|s| s.kind == Kind::Commit && failed.at <= s.at));
    causes.into_iter().chain([commit.and(failed), commit]).flatten().chain([step]).collect()
}

/// The change by a power loss in the last file that begins before the record.
fn damage<'a>(life: &'a [Step], fault: &Step) -> Option<&'a Step> {
    life.iter().rfind(|s| s.kind == Kind::Damage && s.node == fault.node && s.at == fault.at)
}

/// The failure of syncs that a process met before it ended by `fault`.
fn failing_syncs<'a>(life: &'a [Step], fault: &Step) -> Option<&'a Step> {
    let is_earlier = |s: &&Step| s.node == fault.node && s.at < fault.at;
    let last = life.iter().filter(is_earlier).rfind(|s| matches!(s.kind, Kind::Fault | Kind::FailingSyncs));
    last.filter(|s| s.kind == Kind::FailingSyncs)
}

/// The acknowledgement of a record that no look found in a log, and the fault that followed.
fn unseen_loss(life: &[Step]) -> Vec<&Step> {
    let Some(at) = life.iter().rposition(|step| step.kind == Kind::Client) else { return Vec::new() };
    let Some(fault) = life[at..].iter().find(|step| step.kind == Kind::Fault) else { return Vec::new() };
    let disks = life[at..].iter().filter(|step| step.what == LOSES_DISK);
    failing_syncs(life, fault)
        .into_iter()
        .chain(disks)
        .chain([&life[at], fault])
        .chain(damage(life, fault))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The last copy of a life that begins with b1's write and the acknowledgement, as a number in `later`.
    fn lost_at(later: &[(&str, Kind)]) -> Option<usize> {
        let all = [("b1", Kind::Disk), ("c0", Kind::Client)].iter().chain(later).zip(0..);
        let life: Vec<Step> = all
            .map(|(&(node, kind), at)| Step { at, node: node.into(), kind, what: "leads".into() })
            .collect();
        last_copy(&life, 0, None).map(|at| at - 2)
    }

    #[test]
    fn later_records_at_the_offset_and_late_restarts_are_not_blamed() {
        use Kind::{Disk, Fault, Loss, Replica};
        assert_eq!(lost_at(&[("b1", Loss), ("b1", Disk), ("b1", Loss)]), Some(0));
        assert_eq!(lost_at(&[("b2", Replica), ("b2", Disk), ("b1", Loss), ("b2", Loss)]), Some(2));
        assert_eq!(
            lost_at(&[("b2", Disk), ("b2", Fault), ("b1", Fault), ("b1", Loss), ("b2", Loss)]),
            Some(3)
        );
    }
}
