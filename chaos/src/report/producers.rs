//! Compares each snapshot of producers with the log that its replica has written, to find since when that state is wrong.

use std::collections::BTreeMap;

use ottla_core::{
    env::disk::parent,
    log::{producer_state::ProducerState, segment},
    record::{BatchView, batch::batches},
};

use super::step::{Cause, Kind, Step};
use crate::journal::{Entry, Fact};

/// A batch in a replica's file, where it ends at byte `end`.
#[derive(Clone, Copy)]
struct Written<'a> {
    entry: &'a Entry,
    path: &'a str,
    end: u64,
    batch: BatchView<'a>,
}

impl Written<'_> {
    fn step(&self) -> Step {
        let (batch, producer) = (self.batch, self.batch.producer_id().map_or(-1, |id| id.0));
        let what = match (batch.is_control(), batch.is_transactional()) {
            (true, _) => "a marker".to_owned(),
            (_, true) => format!("a transaction's records up to sequence {}", batch.last_sequence()),
            _ => format!("records up to sequence {}", batch.last_sequence()),
        };
        let what = format!("writes {what} of producer {producer} at offset {}", batch.base_offset());
        Step::of(self.entry, Kind::Disk, what)
    }
}

#[derive(Default)]
struct Replica<'a> {
    /// The end of its log, without gaps.
    log: Vec<Written<'a>>,
    /// The batches that it has truncated since its process started, each with that step.
    truncated: Vec<(Written<'a>, Step)>,
    /// The last step at which it had to rebuild the state of its producers, and a name for that.
    rebuilt: Option<(Step, &'static str)>,
}

impl<'a> Replica<'a> {
    fn write(&mut self, written: Written<'a>) {
        let (base, crc) = (written.batch.base_offset(), written.batch.crc());
        let below = self.log.partition_point(|known| known.batch.last_offset() < base);
        // Recovery writes the batches of its journal again.
        if self
            .log
            .get(below)
            .is_some_and(|known| (known.batch.base_offset(), known.batch.crc()) == (base, crc))
        {
            return;
        }
        let follows = self.log[..below].last().is_some_and(|last| last.batch.last_offset() + 1 == base);
        self.log.truncate(if follows { below } else { 0 });
        self.log.push(written);
    }

    /// Records that a segment has lost its bytes from `len` on.
    fn truncate(&mut self, entry: &Entry, path: &str, len: u64) {
        let Some(at) = self.log.iter().position(|known| known.path == path && len < known.end) else {
            return;
        };
        let what = format!("truncates its log to offset {}", self.log[at].batch.base_offset());
        let step = Step::of(entry, Kind::Cut, what);
        self.truncated.extend(self.log.drain(at..).map(|written| (written, step.clone())));
        self.rebuilt = Some((step, "truncation"));
    }

    fn remove(&mut self, entry: &Entry, path: &str) {
        match self.log.iter().rposition(|known| known.path == path) {
            Some(last) if last + 1 == self.log.len() => self.truncate(entry, path, 0),
            Some(last) => drop(self.log.drain(..=last)),
            None => {}
        }
    }

    /// The cause, if the snapshot that `entry` writes for the offset `end` contradicts the log.
    fn check(&self, entry: &Entry, end: i64, state: &ProducerState) -> Option<Cause> {
        let log = &self.log[..self.log.partition_point(|known| known.batch.last_offset().0 < end)];
        log.last().filter(|last| last.batch.last_offset().0 + 1 == end)?;
        // The last batch of each producer, and the first of its open transaction.
        let mut producers = BTreeMap::new();
        for written in log {
            let Some(id) = written.batch.producer_id() else { continue };
            let (last, open) = producers.entry(id).or_insert((written, None));
            *last = written;
            *open = open
                .or(Some(written))
                .filter(|_| written.batch.is_transactional() && !written.batch.is_control());
        }
        producers.into_iter().find_map(|(id, (last, open))| {
            let stored = state.active().find(|stored| stored.id == id);
            let since = stored.and_then(|stored| stored.open_since);
            let is_last = |batch: BatchView<'_>| {
                stored.is_some_and(|stored| {
                    stored.epoch == batch.producer_epoch()
                        && match batch.is_control() {
                            true => since.is_none(),
                            false => {
                                batch.base_sequence() < 0 || stored.last_sequence == batch.last_sequence()
                            }
                        }
                })
            };
            // An idle producer without a transaction may have expired.
            let missing = open
                .filter(|first| since.is_none_or(|since| first.batch.base_offset() < since))
                .or((stored.is_some() && !is_last(last.batch)).then_some(last))?;
            let has = match (stored, since) {
                (None, _) => "nothing".to_owned(),
                (Some(stored), None) => format!("sequence {} and no open transaction", stored.last_sequence),
                (Some(stored), Some(since)) => {
                    format!("sequence {} and a transaction since offset {since}", stored.last_sequence)
                }
            };
            let what = format!("writes a snapshot for offset {end}, which has {has} for producer {}", id.0);
            let (node, snapshot) = (&entry.node, Step::of(entry, Kind::Disk, what));
            let remembered = self
                .truncated
                .iter()
                .rfind(|(gone, _)| gone.batch.producer_id() == Some(id) && is_last(gone.batch));
            if let Some((gone, truncation)) = remembered.filter(|_| !is_last(last.batch)) {
                let finding =
                    format!("{node} has truncated a batch, and kept it in the state of its producers");
                return Cause::new(finding, [gone.step(), truncation.clone(), snapshot]);
            }
            let (step, name) = self.rebuilt.as_ref().filter(|(step, _)| missing.step().at < step.at)?;
            let finding =
                format!("after a {name}, the state of the producers on {node} lacks a batch of its log");
            Cause::new(finding, [missing.step(), step.clone(), snapshot])
        })
    }
}

/// The truncation or recovery since which a replica of a partition, on this node or on any, is wrong about its producers.
pub(super) fn wrong_state(journal: &[Entry], partition: &str, node: Option<&str>) -> Option<Cause> {
    let mut replicas = BTreeMap::<&str, Replica<'_>>::new();
    for entry in
        journal.iter().filter(|entry| node.map_or(entry.node.starts_with('b'), |node| node == entry.node))
    {
        let replica = replicas.entry(&entry.node).or_default();
        match &entry.fact {
            Fact::Wrote { path, at, bytes } if parent(path) == partition => {
                match segment::parse_file_name(&path[partition.len() + 1..]) {
                    Some((_, "log")) => {
                        for (start, batch) in batches(bytes) {
                            let end = at + (start + batch.size().unwrap_or_default()) as u64;
                            replica.write(Written { entry, path, end, batch });
                        }
                    }
                    Some((end, "snapshot")) => {
                        let state = ProducerState::restore(bytes);
                        if let Some(cause) = state.and_then(|(state, _)| replica.check(entry, end.0, &state))
                        {
                            return Some(cause);
                        }
                    }
                    _ => {}
                }
            }
            Fact::Truncated { path, len } => replica.truncate(entry, path, *len),
            Fact::Renamed { from, .. } if from == partition => *replica = Replica::default(),
            Fact::Removed(path) | Fact::Renamed { from: path, .. } => replica.remove(entry, path),
            Fact::DiskLost => *replica = Replica::default(),
            Fact::Booted => {
                let step = Step::of(entry, Kind::Decision, "starts, and rebuilds the state of its producers");
                (replica.truncated, replica.rebuilt) = (Vec::new(), Some((step, "recovery")));
            }
            _ => {}
        }
    }
    None
}
