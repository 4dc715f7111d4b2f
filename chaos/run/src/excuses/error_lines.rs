//! The ERROR lines of brokers. Each needs a fault that excuses it, and any other fails the run.

use std::collections::BTreeSet;

use ottla_chaos_check::Violation;
use ottla_core::{env::disk::parent, log::journal};
use ottla_sim::observer::LogLine;

use self::Cause::{
    Damage, DamageElsewhere, Disk, JournalDamage, MetadataDamage, ReplacedDisk, Store, Unclean,
};
use super::{
    DiskFault::{FailedReads, FailedWrites, FullDisk, HungDisk},
    Excuses,
    disks::DiskFault,
};
use crate::common::settings::METADATA_LOG;

/// A fault that explains a line.
enum Cause {
    /// The node has this disk fault now.
    Disk(DiskFault),
    /// The node's replica of a partition that the line names is damaged.
    Damage,
    /// Another node's replica of that partition is damaged, or that node has reported the partition after
    /// damage to its checkpoints or its journal.
    DamageElsewhere,
    MetadataDamage,
    JournalDamage,
    /// A scenario has exchanged one of the node's disks. The replicas on the one that is out are missing.
    ReplacedDisk,
    /// A partition that the line names has had an unclean election.
    Unclean,
    /// The node's requests to the object store may fail now.
    Store,
}

/// The causes of the lines with this id, which is the `name:` of their statement.
fn causes(id: &str) -> &'static [Cause] {
    match id {
        "sync" | "directory-offline" => &[Disk(FailedWrites)],
        "write-file" | "move-replica" => &[Disk(FailedWrites), Disk(FullDisk)],
        "clean-marker" => &[Disk(FailedWrites), Disk(FailedReads), Disk(FullDisk)],
        "disk-full" | "start-waits-for-space" => &[Disk(FullDisk)],
        "disk-stalled" => &[Disk(HungDisk), Disk(FullDisk)],
        "truncate-replica" => &[Disk(FailedWrites), Disk(FailedReads)],
        "metadata-log" | "read-snapshot" => &[Disk(FailedWrites), Disk(FailedReads), MetadataDamage],
        "disk-failing" | "rebuild-replica" | "replica-offline" | "coordinator-load" => {
            &[Disk(FailedWrites), Disk(FailedReads), Damage]
        }
        "replica-io" | "open-replica" | "coordinator-append" => {
            &[Disk(FailedWrites), Disk(FailedReads), Disk(FullDisk), Damage]
        }
        "directory-missing" => &[ReplacedDisk],
        "log-cut" | "files-lost" => &[Damage],
        "journal-damaged" => &[JournalDamage],
        "fetched-batch" => &[DamageElsewhere],
        "records-lost" => &[Unclean],
        "store-access" => &[Store],
        "tiering-stopped" | "restart-from-store" => {
            &[Store, Disk(FailedWrites), Disk(FailedReads), Disk(FullDisk), Damage]
        }
        _ => &[],
    }
}

/// The partitions that each node has named in a line while it had a damaged checkpoint or journal.
type Reported = BTreeSet<(usize, String)>;

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split([' ', ':', '/', ',', ';'])
}

fn names(text: &str, partition: &str) -> bool {
    words(text).any(|word| word == partition)
}

impl Cause {
    fn explains(&self, excuses: &Excuses, reported: &Reported, node: usize, text: &str) -> bool {
        let Excuses { disks, elections, store, .. } = excuses;
        let is_named = |path| parent(path).is_empty() || names(text, parent(path));
        match self {
            Disk(ailment) => disks.has(node, *ailment),
            Damage => disks.damaged().any(|(of, path)| of == node && is_named(path)),
            DamageElsewhere => {
                disks.damaged().any(|(of, path)| of != node && !parent(path).is_empty() && is_named(path))
                    || reported.iter().any(|(of, partition)| {
                        *of != node && names(text, partition) && disks.is_damaged(*of, partition)
                    })
            }
            MetadataDamage => disks.is_damaged(node, METADATA_LOG),
            JournalDamage => disks.damaged().any(|(of, path)| of == node && journal::FILES.contains(&path)),
            Unclean => elections.unclean().any(|partition| names(text, partition)),
            ReplacedDisk => disks.exchanged.contains(&node),
            Store => store.affects(node),
        }
    }
}

/// Records the first ERROR line or blocking disk access that no fault excuses.
#[derive(Default)]
pub(crate) struct ErrorLines {
    /// Parts of lines that a user's scenario expects.
    pub(crate) expected: BTreeSet<&'static str>,
    pub(crate) unexpected: Option<Violation>,
    reported: Reported,
}

impl ErrorLines {
    /// THREAD-1: a thread that serves connections does not wait for the disk.
    ///
    /// Errors are handled under a partition's lock, so damage excuses waits for that replica. On a failing
    /// disk, any read that should have filled the cache may have failed.
    pub(crate) fn blocked(&mut self, excuses: &Excuses, node: usize, task: &str, path: &str) {
        let is_of_topic = !path.starts_with(METADATA_LOG) && path.contains('/');
        let is_damaged = excuses.disks.damaged().any(|(of, file)| of == node && parent(file) == parent(path));
        if is_of_topic && !is_damaged && !excuses.disks.is_failing(node) {
            self.unexpected.get_or_insert(Violation::new(format!(
                "THREAD-1: the task {task} of node {node} waits for {path} on a thread that serves connections"
            )).node(node));
        }
    }

    pub(crate) fn logged(&mut self, excuses: &Excuses, node: usize, id: &str, line: &LogLine) {
        let LogLine { source: (file, number), is_error, text } = line;
        if excuses.disks.is_damaged(node, "") {
            let is_partition =
                |word: &&str| word.rsplit_once('-').is_some_and(|(_, index)| index.parse::<u32>().is_ok());
            self.reported
                .extend(words(text).filter(is_partition).map(|partition| (node, partition.to_owned())));
        }
        if *is_error
            && !self.expected.iter().any(|part| text.contains(part))
            && !causes(id).iter().any(|cause| cause.explains(excuses, &self.reported, node, text))
        {
            self.unexpected.get_or_insert(
                Violation::new(format!("ERROR LOGGED: node {node} logs \"{text}\" at {file}:{number}"))
                    .node(node),
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_needs_its_id_its_node_and_its_partition() {
        let mut excuses = Excuses::default();
        excuses.disks.damage(1, "t-1/00000000000000000000.log");
        let is_excused = |node, id, text: &str| {
            let mut lines = ErrorLines::default();
            lines.logged(&excuses, node, id, &LogLine { source: ("", 0), is_error: true, text: text.into() });
            lines.unexpected.is_none()
        };
        assert!(is_excused(1, "open-replica", "t-1 is damaged"));
        assert!(!is_excused(2, "open-replica", "t-1 is damaged"));
        assert!(!is_excused(1, "open-replica", "t-10 is damaged"));
        assert!(!is_excused(1, "sync", "t-1 is damaged"));
    }

    #[test]
    fn a_damaged_journal_excuses_other_nodes_only_for_the_partitions_that_it_has_harmed() {
        let (mut excuses, mut lines) = (Excuses::default(), ErrorLines::default());
        excuses.disks.damage(1, journal::FILES[0]);
        let mut is_excused = |node, id, text: &str| {
            lines.logged(&excuses, node, id, &LogLine { source: ("", 0), is_error: true, text: text.into() });
            lines.unexpected.take().is_none()
        };
        assert!(is_excused(1, "log-cut", "t-1 is cut") && is_excused(2, "fetched-batch", "t-1: rejected"));
        assert!(!is_excused(2, "fetched-batch", "t-2: rejected"));
    }
}
