//! Finds stored records that a consumer or a group has passed over, by reading on or by committing an offset beyond them.
//!
//! A group may start anywhere, as `auto.offset.reset=latest` makes it. Aborted records and markers leave gaps too, but are not stored.

use std::collections::{BTreeMap, BTreeSet};

use ottla_base::collect::CollectTree;

use super::findings::{Findings, Subject, fact, read_fact, stored_fact};
use crate::{
    history::{Name, Operation, Read, Request, Scan, TopicPartition},
    report::{Fact, Kind},
};

pub(super) fn check(findings: &mut Findings<'_>) {
    let history = findings.history;
    let mut commits: BTreeMap<(TopicPartition, Name), Vec<Commit<'_>>> = BTreeMap::new();
    for request in history.requests.iter().filter(|request| !request.has_failed()) {
        if let Operation::CommitOffset { group, of, offset, assignment } = request.operation {
            commits.entry((of, group)).or_default().push(Commit { request, offset, assignment });
        }
    }
    for (&of, partition) in &history.partitions {
        let start = if let Scan::Complete { start, .. } = partition.scan { start } else { 0 };
        let mut skips = Skips { findings, of, start, is_in_doubt: false };
        let mut latest: BTreeMap<Name, &Read> = BTreeMap::new();
        let mut groups: BTreeMap<Name, Vec<&Read>> = BTreeMap::new();
        for read in &partition.reads {
            let before =
                latest.insert(read.client, read).filter(|before| before.assignment == read.assignment);
            match (read.group, before) {
                (Some(group), _) => groups.entry(group).or_default().push(read),
                (None, Some(before)) => skips.check_gap(before, read.offset, || read_fact(history, read)),
                (None, None) => {}
            }
        }
        for (group, mut reads) in groups {
            reads.sort_by_key(|read| read.offset);
            for pair in reads.windows(2) {
                skips.findings.allowed.redelivered += usize::from(pair[0].offset == pair[1].offset);
                skips.check_gap(pair[0], pair[1].offset, || read_fact(history, pair[1]));
            }
            skips.check_commits(&reads, commits.get(&(of, group)).map_or(&[], Vec::as_slice));
        }
        if skips.is_in_doubt {
            findings.incomplete.push(format!(
                "{} starts at offset {start}, so a consumer that passed over records may have been reset after their \
                 predecessors were deleted",
                history.partition_name(of)
            ));
        }
    }
}

/// A commit that has not certainly failed.
struct Commit<'a> {
    request: &'a Request,
    offset: i64,
    assignment: u32,
}

/// The search in one partition.
struct Skips<'a, 'h> {
    findings: &'a mut Findings<'h>,
    of: TopicPartition,
    /// The log start offset.
    start: i64,
    /// A consumer has passed over records, but its position may have been out of range.
    is_in_doubt: bool,
}

impl Skips<'_, '_> {
    /// Finds a stored record between a read and the offset `next`, which should be neighbours.
    fn check_gap(&mut self, before: &Read, next: i64, next_fact: impl FnOnce() -> Fact) {
        if next - before.offset < 2 {
            return;
        }
        let (history, of) = (self.findings.history, self.of);
        let stored = &history.partitions[&of].stored;
        let index = stored.partition_point(|(offset, _)| *offset <= before.offset);
        let Some(&(offset, value)) = stored.get(index).filter(|(offset, _)| *offset < next) else { return };
        // A group may have gone back to any earlier commit.
        let position_min = if before.group.is_some() { 0 } else { before.offset + 1 };
        if position_min < self.start {
            self.is_in_doubt = true;
            return;
        }
        self.findings.add(Kind::Skipped, Subject::record(of, offset, value), || {
            vec![read_fact(history, before), next_fact(), stored_fact(history, of, index)]
        });
    }

    /// Finds records after a group's highest read that it will never get. `reads` are in the order of their offsets.
    ///
    /// Only a member that has read from the partition since its last `assign` counts: any other may have been moved on purpose.
    fn check_commits(&mut self, reads: &[&Read], commits: &[Commit<'_>]) {
        let Some(&highest) = reads.last() else { return };
        let history = self.findings.history;
        let readers: BTreeSet<(Name, u32)> =
            reads.iter().map(|read| (read.client, read.assignment)).collect_tree();
        // A later commit may take the group back. `lowest` is as far as it stays.
        let (mut lowest, mut found) = (i64::MAX, None);
        for commit in commits.iter().rev() {
            lowest = lowest.min(commit.offset);
            if let Some((at, _)) = commit.request.success()
                && readers.contains(&(commit.request.client, commit.assignment))
            {
                found = Some((commit, at));
                break;
            }
        }
        let Some((commit, at)) = found else { return };
        self.check_gap(highest, lowest, || {
            let client = history.name(commit.request.client);
            fact(at, &format!("the commit of offset {} by {client} was acknowledged", commit.offset))
        });
    }
}
