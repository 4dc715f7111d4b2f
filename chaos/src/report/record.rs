//! The story of a record or a partition: sent, appended here and there, committed, gone.

use std::{collections::BTreeMap, time::Duration};

use ottla_chaos_run::{TOPIC, record_name};
use ottla_core::collect::CollectTree;

use super::{
    copies::{Copy, copies},
    culprit::{Culprit, numbers_after},
    nodes::{self, Decision, decisions},
    recovery,
    step::{Cause, Kind, Step, Story},
};
use crate::{
    history::{Outcome, Sent},
    run::{Moment, Observed},
};

/// What the journal has about one record.
struct Record<'a> {
    copies: Vec<Copy>,
    decisions: &'a [Decision<'a>],
    /// When a leader first had it below its high watermark.
    commit: Option<Step>,
    acknowledgement: Option<Step>,
}

/// The story of the violation `sentence`, which is about the partition `name` and perhaps one of its offsets.
pub(super) fn story(
    sentence: &str,
    culprit: &Culprit,
    name: &str,
    observed: &Observed,
    moments: &[&Moment],
) -> Story {
    let (journal, id) = (&observed.journal[..], sentence.split(':').next().unwrap_or_default());
    let (decisions, node) = (decisions(journal, name), culprit.node.map(|node| format!("b{node}")));
    let mut life =
        [nodes::faults(journal), nodes::logs(journal, name), of_replicas(culprit.offset, moments)].concat();
    life.extend(decisions.iter().map(|decision| decision.step.clone()));
    let recoveries = recovery::steps(journal, name);
    life.extend(recoveries.iter().cloned());
    let mut cause = None;
    if let Some(offset) = culprit.offset {
        let client = of_client(culprit, observed);
        let commit = life.iter().find(|step| step.kind == Kind::Commit).cloned();
        let acknowledgement = client.get(1).cloned();
        let record =
            Record { copies: copies(journal, name, offset), decisions: &decisions, commit, acknowledgement };
        life.extend(client.into_iter().chain(record.copies.iter().flat_map(Copy::steps)));
        let earlier = numbers_after(sentence, "offset").nth(1).map(|earlier| copies(journal, name, earlier));
        cause = match (id, node.as_deref()) {
            ("LOST" | "CHANGED" | "READ AND LOST" | "REMOVED" | "INCONSISTENT" | "MISSED", _) => {
                record.lost()
            }
            ("DISK-1" | "DISK-2", Some(node)) => record.unsynced(node, sentence),
            ("LOG-8" | "LOG-9", Some(node)) => record.compacted(node),
            ("REPL-5" | "REPL-6", Some(node)) => record.lacking(node),
            _ => earlier.and_then(|earlier| record.repeated(earlier.first()?, &life, &recoveries)),
        };
    }
    if matches!(id, "STUCK" | "UNSERVED" | "UNREADABLE") {
        let until = if id == "UNREADABLE" { Duration::MAX } else { nodes::final_restart(journal) };
        cause = nodes::outage(journal, culprit.partition.map(|_| name), until);
    }
    // Without a cause, anything that has happened to the files may matter.
    life.extend(cause.is_none().then(|| nodes::files(journal, name, node.as_deref())).into_iter().flatten());
    Story::new(if culprit.offset.is_some() { "the record" } else { name }, life, cause)
}

impl Record<'_> {
    /// The copies of the record that was acknowledged or committed. Later leaders may have given its offset to others.
    fn promised(&self) -> Vec<&Copy> {
        let epoch = match (&self.acknowledgement, &self.commit) {
            (Some(step), _) => {
                self.copies.iter().filter(|copy| copy.written.at <= step.at).map(|copy| copy.epoch).max()
            }
            (None, Some(step)) => self
                .copies
                .iter()
                .rfind(|copy| copy.node() == step.node && copy.written.at <= step.at)
                .map(|copy| copy.epoch),
            (None, None) => None,
        };
        self.copies.iter().filter(|copy| Some(copy.epoch) == epoch).collect()
    }

    /// The steps that have taken a copy away. A truncation comes with the last election, if that began a later epoch.
    fn removal(&self, copy: &Copy) -> Vec<Step> {
        if copy.is_lost_by_recovery {
            // The crash before it was allowed, and has left the record on the disk.
            return copy.synced.iter().chain(copy.removal.last()).cloned().collect();
        }
        let cut = copy.removal.last().filter(|step| step.kind == Kind::Cut);
        let election = cut
            .and_then(|cut| self.decisions.iter().rfind(|d| d.is_election() && d.step.at <= cut.at + 10_000))
            .filter(|election| election.after.leader_epoch.0 > copy.epoch);
        let steps =
            copy.failed_sync.iter().chain(election.map(|election| &election.step)).chain(&copy.removal);
        steps.cloned().collect()
    }

    fn lost(&self) -> Option<Cause> {
        let copies = self.promised();
        // A node that has written the record twice counts with its last copy.
        let last: BTreeMap<&str, &Copy> = copies.iter().map(|copy| (copy.node(), *copy)).collect_tree();
        let promise = self.acknowledgement.clone().or(self.commit.clone())?;
        if last.is_empty() || last.values().any(|copy| copy.removal.is_empty()) {
            return None;
        }
        let nodes = last.keys().copied().collect::<Vec<_>>().join(", ");
        let steps = last.values().flat_map(|copy| self.removal(copy)).chain([promise]);
        let how = if last.values().all(|copy| copy.is_lost_by_recovery) {
            " in its recovery"
        } else if last.values().any(|copy| copy.is_damaged()) {
            " or had its file damaged"
        } else {
            ""
        };
        Cause::new(format!("every node that had the record has lost it{how}: {nodes}"), steps)
    }

    /// Why a record that counts as durable is not. Only the `violation` says whether the device lacks its bytes or its file's name.
    fn unsynced(&self, node: &str, violation: &str) -> Option<Cause> {
        let copy = self.copies.iter().rfind(|copy| copy.node() == node)?;
        let lacks_name = violation.contains("lacks the name of the file");
        let finding = match (&copy.synced, &copy.failed_sync) {
            (Some(_), _) if lacks_name => "the record was synced, but not the directory that has its file",
            (None, _) if lacks_name => "the device has the record, but not the directory entry of its file",
            // The journal is enough for DISK-1, but not for a recovery point.
            (Some(_), _) if copy.is_synced_only_in_journal && violation.starts_with("DISK-2") => {
                "the record was synced in the journal, but not in its segment"
            }
            (Some(_), _) => return None,
            (None, Some(_)) => "the record counts as durable after its sync has failed",
            (None, None) => "the record counts as durable before any sync of it has completed",
        };
        Cause::new(finding, copy.steps())
    }

    fn compacted(&self, node: &str) -> Option<Cause> {
        let copy = self.copies.iter().rfind(|copy| copy.node() == node)?;
        let step = copy.removal.last().filter(|step| step.kind == Kind::Compaction)?;
        Cause::new("compaction has removed the record", [copy.written.clone(), step.clone()])
    }

    /// Why a node that may lead lacks a committed record.
    fn lacking(&self, node: &str) -> Option<Cause> {
        let (commit, id) = (self.commit.clone()?, node.strip_prefix('b')?.parse::<i32>().ok()?);
        let is_trusted =
            |p: &ottla_core::controller::PartitionImage| p.in_sync.contains(&id) || p.eligible.contains(&id);
        let trust = self.decisions.iter().rfind(|d| is_trusted(d.after) && !d.before.is_some_and(is_trusted));
        let last = self.decisions.last().map(|decision| decision.step.clone());
        let promised = self.promised();
        if promised.is_empty() {
            // Not even the leader's write was found, so a missing write of this node proves nothing.
            return None;
        }
        match promised.into_iter().rfind(|copy| copy.node() == node) {
            Some(copy) if !copy.removal.is_empty() => {
                let steps = self.removal(copy).into_iter().chain([commit]).chain(last);
                Cause::new(
                    format!("{node} has lost the committed record, and still counts as having it"),
                    steps,
                )
            }
            Some(copy) if copy.synced.as_ref().is_none_or(|synced| commit.at < synced.at) => Cause::new(
                format!("the record was committed before {node} had synced it"),
                copy.steps().chain([commit]),
            ),
            Some(_) => None,
            None => match trust.filter(|trust| commit.at < trust.step.at) {
                Some(trust) => Cause::new(
                    format!("{node} was let in without the committed record"),
                    [commit, trust.step.clone()],
                ),
                None if self.decisions.last().is_some_and(|last| is_trusted(last.after)) => Cause::new(
                    format!("the record was committed without {node}, which may lead"),
                    last.into_iter().chain([commit]),
                ),
                None => Cause::new(format!("the record was committed without {node}"), [commit]),
            },
        }
    }

    /// Whether this record and an `earlier` one were sent as the same batch.
    fn repeated(&self, earlier: &Copy, life: &[Step], recoveries: &[Step]) -> Option<Cause> {
        let again = self.copies.iter().find(|copy| copy.batch().crc() == earlier.batch().crc())?;
        if again.batch().base_offset() == earlier.batch().base_offset() {
            // Both offsets are in one batch, which was appended once.
            return None;
        }
        let is_between = |step: &&Step| (earlier.written.at..again.written.at).contains(&step.at);
        let elections =
            self.decisions.iter().filter(|decision| decision.is_election()).map(|decision| &decision.step);
        let restarts = life.iter().filter(|step| step.kind == Kind::Fault && step.node == again.node());
        let recovered: Vec<&Step> =
            recoveries.iter().filter(|step| step.node == again.node()).filter(is_between).collect();
        let after = if recovered.is_empty() { "" } else { " after a recovery" };
        let between = elections.chain(restarts).filter(is_between).chain(recovered).cloned();
        Cause::new(
            format!("a client has sent a batch again, and a leader has appended it again{after}"),
            between.chain([earlier.written.clone(), again.written.clone()]),
        )
    }
}

/// When a producer of the plan sent the record, and when it got its acknowledgement.
fn of_client(culprit: &Culprit, observed: &Observed) -> Vec<Step> {
    let is_it =
        |sent: &&Sent| matches!(sent.outcome, Outcome::Acknowledged(at) if Some(at) == culprit.offset);
    let at = observed.histories.iter().position(|history| Some(history.partition) == culprit.partition);
    let found = at
        .filter(|_| culprit.topic() == TOPIC)
        .and_then(|at| Some((at, observed.histories[at].records.iter().find(is_it)?)));
    let Some((at, sent)) = found else { return Vec::new() };
    let client = format!("c{at}");
    let told = sent.told.map(|at| Step::new(at, &client, Kind::Client, "gets its acknowledgement"));
    [Step::new(sent.sent, &client, Kind::Client, format!("sends {}", record_name(&sent.value)))]
        .into_iter()
        .chain(told)
        .collect()
}

/// The steps that show in the states of replicas, which are looked at every 10 ms.
fn of_replicas(offset: Option<i64>, moments: &[&Moment]) -> Vec<Step> {
    let (mut steps, mut last) = (Vec::new(), BTreeMap::<usize, Moment>::new());
    for moment in moments {
        let Moment { at, node, epoch, leads, high_watermark, .. } = **moment;
        let before = last.insert(node, **moment);
        let mut add = |kind, what| steps.push(Step::new(at, &format!("b{node}"), kind, what));
        if leads && !before.is_some_and(|before| before.leads && before.epoch == epoch) {
            add(Kind::Replica, format!("leads in epoch {epoch}"));
        }
        if let Some(offset) = offset.filter(|offset| leads && *offset < high_watermark)
            && before.is_none_or(|before| before.high_watermark <= offset)
        {
            add(Kind::Commit, format!("commits offset {offset}: its high watermark is {high_watermark}"));
        }
    }
    steps
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use ottla_core::{
        log::journal::FILES,
        record::{BatchBuilder, Codec},
        types::{LeaderEpoch, Offset},
    };

    use super::{Kind, Record, Step, copies};
    use crate::journal::{Entry, Fact};

    const SEGMENT: &str = "t-0/00000000000000000000.log";

    /// Writes one batch with the offsets 0 and 1.
    fn write(path: &str) -> Fact {
        let mut batch = BatchBuilder::new(Codec::None);
        batch.base_offset = Offset(0);
        batch.leader_epoch = LeaderEpoch(0);
        batch.push(0, None, None, &[]);
        batch.push(0, None, None, &[]);
        Fact::Wrote { path: path.into(), at: 0, bytes: batch.build() }
    }

    fn sync(path: &str) -> Fact {
        Fact::Synced { paths: vec![path.into()], began: Duration::ZERO, has_failed: false }
    }

    /// The record at `offset`, which b1 commits after these events.
    fn record(offset: i64, facts: &[Fact]) -> Record<'static> {
        let entry = |fact: &Fact| Entry { at: Duration::ZERO, node: "b1".to_owned(), fact: fact.clone() };
        let journal: Vec<Entry> = facts.iter().map(entry).collect();
        let commit = Some(Step::new(Duration::from_secs(1), "b1", Kind::Commit, "commits"));
        Record { copies: copies(&journal, "t-0", offset), decisions: &[], commit, acknowledgement: None }
    }

    #[test]
    fn the_directory_is_blamed_only_for_a_missing_name() {
        let synced = record(0, &[write(SEGMENT), sync(SEGMENT)]);
        assert!(synced.unsynced("b1", "DISK-1: its device lacks the bytes of offset 0").is_none());
        let cause = synced.unsynced("b1", "DISK-1: its device lacks the name of the file with offset 0");
        assert!(cause.unwrap().finding.contains("but not the directory"));
    }

    #[test]
    fn the_segment_is_blamed_only_until_it_is_synced() {
        let facts = [write(SEGMENT), write(FILES[0]), sync(FILES[0]), sync(SEGMENT)];
        let violation = "DISK-2: its device lacks the bytes of offset 0";
        let cause = record(0, &facts[..3]).unsynced("b1", violation);
        assert!(cause.unwrap().finding.ends_with("but not in its segment"));
        assert!(record(0, &facts).unsynced("b1", violation).is_none());
    }

    #[test]
    fn the_loss_of_a_synced_record_has_no_reason() {
        let loss = Fact::Lost { path: SEGMENT.to_owned(), from: Some(0) };
        let lost = record(0, &[write(SEGMENT), sync(SEGMENT), loss]);
        assert_eq!(
            lost.copies[0].removal[0].what,
            format!("loses {SEGMENT} from byte 0 on, which has offset 0")
        );
    }

    #[test]
    fn a_missing_replica_implies_no_proposal() {
        let cause = record(0, &[write(SEGMENT)]).lacking("b2");
        assert_eq!(cause.unwrap().finding, "the record was committed without b2");
        assert!(record(0, &[]).lacking("b2").is_none());
    }

    #[test]
    fn two_offsets_of_one_batch_are_no_repetition() {
        let facts = [write(SEGMENT)];
        let earlier = record(0, &facts);
        assert!(record(1, &facts).repeated(&earlier.copies[0], &[], &[]).is_none());
    }
}
