//! The ERROR lines of brokers. Each needs a fault that excuses it, and any other fails the run.

use std::collections::BTreeSet;

use ottla_core::{env::disk::parent, log::journal};
use ottla_sim::observer::LogLine;

use self::Ailment::{Corruption, DiskErrors, FullDisk, HungDisk};
use crate::plan::{Plan, TieringPlan};

/// What a fault has done to a node's disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::run) enum Ailment {
    DiskErrors,
    FullDisk,
    HungDisk,
    /// Files were damaged. Unlike the others, this outlasts the process.
    Corruption,
}

/// The circumstances in which a line is expected.
enum Excuse {
    /// The node has one of these ailments.
    Own(&'static [Ailment]),
    /// The node's journal was damaged.
    JournalDamage,
    /// Any node has this ailment.
    Any(Ailment),
    /// The plan allows unclean elections.
    Unclean,
    /// The plan has faults of the object store.
    StoreFaults,
    /// The plan damages an object.
    StoreDamage,
    /// Leaders of tiered partitions have changed, which any plan may bring about.
    Tiering,
}

/// A part of a line, and what excuses such a line. The first row that matches counts.
const EXCUSES: &[(&str, Excuse)] = &[
    ("are lost: this replica has deleted them from its disk", Excuse::Unclean),
    ("whose markers were lost before their upload", Excuse::Unclean),
    ("this is normal while a leader changes", Excuse::Tiering),
    ("its leader has not committed a manifest", Excuse::Tiering),
    ("its log cannot be restarted: KAFKA_STORAGE_ERROR", Excuse::Own(&[Corruption, DiskErrors, FullDisk])),
    ("its log cannot be restarted", Excuse::Tiering),
    ("the store is unavailable for", Excuse::StoreFaults),
    ("the store throttles requests", Excuse::StoreFaults),
    ("the store denies access", Excuse::StoreFaults),
    ("the bucket does not exist", Excuse::StoreFaults),
    ("the object file:", Excuse::StoreDamage),
    ("cannot be read from the disk for its upload", Excuse::Own(&[Corruption, DiskErrors])),
    ("the local log cannot be uploaded", Excuse::Own(&[Corruption])),
    ("acknowledged records are lost", Excuse::Unclean),
    ("a fetched batch was rejected: Damaged", Excuse::Any(Corruption)),
    ("simulated input/output error while reading a bad sector", Excuse::Own(&[Corruption])),
    ("simulated input/output error", Excuse::Own(&[DiskErrors])),
    ("no space left", Excuse::Own(&[FullDisk])),
    ("no storage space", Excuse::Own(&[FullDisk])),
    ("checkpoints cannot be written", Excuse::Own(&[DiskErrors, FullDisk])),
    ("the disk of log.dirs is full", Excuse::Own(&[FullDisk])),
    ("has not completed a sync", Excuse::Own(&[HungDisk, FullDisk])),
    (".checkpoint is damaged, or cannot be read", Excuse::Own(&[Corruption, DiskErrors])),
    ("its replicas are suspect", Excuse::JournalDamage),
    ("is damaged", Excuse::Own(&[Corruption])),
    ("was damaged or truncated", Excuse::Own(&[Corruption])),
    ("has an unexpected offset", Excuse::Own(&[Corruption])),
    ("has no batch at", Excuse::Own(&[Corruption])),
    ("rebuilding this replica", Excuse::Own(&[Corruption, DiskErrors])),
    ("is offline", Excuse::Own(&[Corruption, DiskErrors])),
    ("has left the quorum", Excuse::Own(&[Corruption, DiskErrors])),
    ("no longer applies metadata", Excuse::Own(&[Corruption, DiskErrors])),
    ("the metadata log cannot be replayed", Excuse::Own(&[Corruption, DiskErrors])),
    ("cannot be loaded", Excuse::Own(&[Corruption, DiskErrors])),
    ("cannot be truncated", Excuse::Own(&[DiskErrors])),
    ("the disk of log.dirs is failing", Excuse::Own(&[DiskErrors])),
    ("cannot append the coordinator's records", Excuse::Own(&[Corruption, DiskErrors, FullDisk])),
    ("the checksum of a batch is wrong", Excuse::Own(&[Corruption])),
];

/// The ailments of the nodes, and the first line that nothing excuses.
pub(in crate::run) struct Errors {
    ailments: BTreeSet<(usize, Ailment)>,
    /// The damaged files of each node.
    damaged: BTreeSet<(usize, String)>,
    is_unclean: bool,
    tiering: Option<TieringPlan>,
    /// Parts of lines that a scenario expects.
    pub(in crate::run) excused: BTreeSet<&'static str>,
    pub(in crate::run) unexpected: Option<String>,
}

impl Errors {
    pub(super) fn new(plan: &Plan) -> Errors {
        Errors {
            ailments: BTreeSet::new(),
            damaged: BTreeSet::new(),
            is_unclean: plan.unclean,
            tiering: plan.tiering(),
            excused: BTreeSet::new(),
            unexpected: None,
        }
    }

    pub(in crate::run) fn afflict(&mut self, node: usize, ailment: Ailment) {
        self.ailments.insert((node, ailment));
    }

    /// Ends the ailments of a node whose process has ended.
    pub(in crate::run) fn restarted(&mut self, node: usize) {
        self.ailments.retain(|(of, ailment)| *of != node || *ailment == Corruption);
    }

    pub(in crate::run) fn has(&self, node: usize, ailment: Ailment) -> bool {
        self.ailments.contains(&(node, ailment))
    }

    /// Whether a node's process has had any ailment.
    pub(in crate::run) fn is_ailing(&self, node: usize) -> bool {
        self.ailments.iter().any(|(of, _)| *of == node)
    }

    /// Notes that a fault has damaged a node's file.
    pub(in crate::run) fn damaged(&mut self, node: usize, path: &str) {
        self.afflict(node, Corruption);
        self.damaged.insert((node, path.to_owned()));
    }

    fn has_damaged(&self, node: usize, is_meant: impl Fn(&str) -> bool) -> bool {
        self.damaged.iter().any(|(of, path)| *of == node && is_meant(path))
    }

    /// THREAD-1. Errors are handled under a partition's lock, so damage excuses waits for that replica. On a failing disk, any read
    /// that should have filled the cache may have failed.
    pub(super) fn blocked(&mut self, node: usize, task: &str, path: &str) {
        let is_of_topic = !path.starts_with(super::writes::METADATA_LOG) && path.contains('/');
        let is_damaged = self.has_damaged(node, |damaged| parent(damaged) == parent(path));
        if is_of_topic && !is_damaged && !self.has(node, DiskErrors) {
            self.unexpected.get_or_insert(format!(
                "THREAD-1: the task {task} of node {node} waits for {path} on a thread that serves connections"
            ));
        }
    }

    pub(super) fn logged(&mut self, node: usize, line: &LogLine) {
        if !line.is_error || self.excused.iter().any(|part| line.text.contains(part)) {
            return;
        }
        let is_excused = match EXCUSES.iter().find(|(part, _)| line.text.contains(part)) {
            Some((_, Excuse::Own(ailments))) => ailments.iter().any(|ailment| self.has(node, *ailment)),
            Some((_, Excuse::Any(wanted))) => self.ailments.iter().any(|(_, ailment)| ailment == wanted),
            Some((_, Excuse::JournalDamage)) => self.has_damaged(node, |path| journal::FILES.contains(&path)),
            Some((_, Excuse::Unclean)) => self.is_unclean,
            Some((_, Excuse::StoreFaults)) => self.tiering.is_some_and(|tiering| tiering.has_store_faults()),
            Some((_, Excuse::StoreDamage)) => self.tiering.is_some_and(|tiering| 0 < tiering.damage_at_ms),
            Some((_, Excuse::Tiering)) => self.tiering.is_some(),
            None => false,
        };
        if !is_excused {
            let (text, (file, number)) = (&line.text, line.source);
            self.unexpected
                .get_or_insert(format!("ERROR LOGGED: node {node} logs \"{text}\" at {file}:{number}"));
        }
    }
}
