//! The safety properties of Raft, checked at each election and each commit.

use ottla_core::{raft::majority, types::LeaderEpoch};

use super::{
    COMMITTED, Quorum, REELECTED, id,
    node::{Entry, log_end},
};
use crate::machine::{Checked, Notes, check};

/// What the quorum has promised so far.
#[derive(Clone, Hash)]
pub(super) struct History {
    /// The epochs that had a leader, in order, each with that node.
    leaders: Vec<(LeaderEpoch, usize)>,
    pub(super) committed: Vec<Entry>,
    /// The epoch in which each record was committed.
    committed_in: Vec<LeaderEpoch>,
    /// Whether the voters and their disks stay the same throughout.
    has_fixed_voters: bool,
}

impl History {
    pub(super) fn new(committed: Vec<Entry>, has_fixed_voters: bool) -> History {
        let committed_in = committed.iter().map(|entry| entry.epoch).collect();
        History { leaders: Vec::new(), committed, committed_in, has_fixed_voters }
    }
}

/// Checks the node at `at`, which has won the election of `epoch`.
pub(super) fn elected(quorum: &mut Quorum, at: usize, epoch: LeaderEpoch, notes: &mut Notes) -> Checked {
    let (history, log) = (&mut *quorum.history, &quorum.nodes[at].log);
    for (known, other) in &history.leaders {
        check!(
            *known != epoch,
            "RAFT-2",
            "node {} is elected in epoch {epoch}, which node {} has led",
            id(at),
            id(*other)
        );
        notes.reach_if(*known < epoch && *other != at, REELECTED);
    }
    // A late vote can elect a node in an epoch that is over. It owes only what was committed before that epoch.
    let owed = history.committed_in.iter().rposition(|known| *known < epoch).map_or(0, |last| last + 1);
    check!(
        log.starts_with(&history.committed[..owed]),
        "RAFT-3",
        "node {} leads, and lacks a committed record",
        id(at)
    );
    history.leaders.push((epoch, at));
    history.leaders.sort_unstable();
    Ok(())
}

/// Checks the node at `at`, which takes its first `end` records for committed.
pub(super) fn committed(quorum: &mut Quorum, at: usize, end: usize, notes: &mut Notes) -> Checked {
    let (node, known) = (&quorum.nodes[at], quorum.history.committed.len().min(end));
    notes.log_effect(format_args!("node {} raises its high watermark to {end}", id(at)));
    check!(end <= node.log.len(), "RAFT-4", "node {} commits beyond the end of its log", id(at));
    let records = &node.log[..end];
    let agrees = records[..known] == quorum.history.committed[..known];
    check!(agrees, "RAFT-4", "node {} commits another record than was committed at that offset", id(at));
    if known == end {
        return Ok(());
    }
    notes.reach(COMMITTED);
    let voters = || quorum.nodes.iter().filter(|other| node.members.voters.has(other.key));
    let (count, synced) =
        (node.members.voters.len(), voters().filter(|voter| voter.has_synced(records)).count());
    // A voter may have reported the record before it lost its disk.
    check!(
        majority(count) <= synced + (count - voters().count()),
        "RAFT-9",
        "node {} commits offset {}, which only {synced} of {count} voters have on disk",
        id(at),
        end - 1
    );
    // This finds the case of figure 8 in the Raft paper one election before a record is lost.
    for rival in voters().filter(|voter| quorum.history.has_fixed_voters && !voter.log.starts_with(records)) {
        check!(
            voters().filter(|voter| log_end(&voter.log) <= log_end(&rival.log)).count() < majority(count),
            "RAFT-3",
            "node {} commits offset {}, although node {} lacks it and can still be elected",
            id(at),
            end - 1,
            rival.key.node
        );
    }
    let history = &mut *quorum.history;
    history.committed.extend_from_slice(&records[known..]);
    history.committed_in.resize(end, node.raft.leader().0);
    Ok(())
}
