//! The batches that each node has written to its logs, as the simulated disk has received them.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use ottla_core::{
    env::disk::parent,
    log::{checkpoint::RECOVERY_POINT_FILE, local_start::LOCAL_START_FILE},
    record::{BatchView, batch::batches},
};
use ottla_sim::{World, durability::Durability};

use super::{journals::Journals, position::FilePosition};
use crate::common::settings::METADATA_LOG;

/// A batch, and where and when a node has written it.
#[derive(Clone)]
pub(crate) struct Written {
    pub(crate) bytes: Bytes,
    pub(crate) place: FilePosition,
    pub(crate) at: Duration,
    /// When any node first wrote it. That is known only for the batches of transactions and of coordinators.
    pub(crate) first_at: Duration,
    /// The node of that write.
    pub(crate) first_node: usize,
    /// The position of that write among the first writes of all such batches. It orders writes that have the
    /// same time.
    pub(crate) order: usize,
}

impl Written {
    pub(crate) fn batch(&self) -> BatchView<'_> {
        BatchView::new(&self.bytes).expect("the batch is complete")
    }

    pub(crate) fn durability(&self, world: &World) -> Durability {
        self.place.durability(world, &self.bytes)
    }

    /// The offset after its last record.
    pub(crate) fn end(&self) -> i64 {
        self.batch().last_offset().0 + 1
    }
}

/// The latest writes of one node to one log. A write replaces everything from its offset on, so this follows truncations.
#[derive(Default)]
pub(crate) struct Chain {
    /// By base offset.
    pub(crate) batches: BTreeMap<i64, Written>,
    /// The batches below this offset were found in their segments on the device.
    pub(crate) verified: i64,
    /// The batches below this offset were found there, or in a journal file that has not been retired since.
    pub(crate) journaled: i64,
    /// When the node last truncated or removed a segment.
    pub(crate) truncated_at: Duration,
}

impl Chain {
    /// The disk to which the node has last written.
    pub(crate) fn disk(&self) -> Option<&Arc<str>> {
        self.batches.values().next_back().map(|last| &last.place.disk)
    }

    /// The batch that covers an offset.
    pub(crate) fn covering(&self, offset: i64) -> Option<&Written> {
        self.batches
            .range(..=offset)
            .next_back()
            .map(|(_, written)| written)
            .filter(|written| offset < written.end())
    }
}

/// A replica's decision to delete the records below an offset from its disk.
pub(crate) struct LocalStartWrite {
    pub(crate) node: usize,
    pub(crate) partition: String,
    /// The contents of the file.
    pub(crate) bytes: Bytes,
    /// The true time.
    pub(crate) at_ms: i64,
}

/// The writes of all nodes.
#[derive(Default)]
pub(crate) struct Writes {
    /// By the name of the partition, and by node.
    pub(crate) chains: BTreeMap<String, BTreeMap<usize, Chain>>,
    pub(crate) journals: Journals,
    /// The replicas in which compaction has replaced a segment since they were last checked.
    pub(crate) compacted: BTreeSet<(usize, String)>,
    /// The nodes and disks that have replaced their recovery points since they were last checked.
    pub(crate) checkpointed: BTreeSet<(usize, Arc<str>)>,
    /// The offsets that were written in each leader epoch, by partition.
    epochs: BTreeMap<String, BTreeMap<i32, Range<i64>>>,
    /// The local starts that have not been checked.
    pub(crate) local_starts: Vec<LocalStartWrite>,
    /// The snapshots of the metadata that nodes have put in place and that have not been checked, each with its path.
    pub(crate) snapshots: Vec<(usize, String)>,
    /// The time and order of each batch's first write, by the batch's directory and header. A later write may replace that one.
    first_writes: BTreeMap<BatchKey, (Duration, usize, usize)>,
}

/// A directory, and the fields of a header that identify a batch in it.
type BatchKey = (String, i64, i32, u32);

impl Writes {
    pub(crate) fn written(&mut self, node: usize, place: &FilePosition, bytes: &Bytes, at: Duration) {
        let FilePosition { ref disk, ref path, inode, position } = *place;
        if self.journals.written(node, place, bytes) {
            let own = self.chains.values_mut().filter_map(|chains| chains.get_mut(&node));
            own.for_each(|chain| chain.journaled = chain.verified);
        }
        // A move between log directories copies files without regard to batch boundaries.
        if !path.ends_with(".log") || parent(path).ends_with("-future") {
            return;
        }
        if !self.chains.contains_key(parent(path)) {
            self.chains.insert(parent(path).to_owned(), BTreeMap::new());
            self.epochs.insert(parent(path).to_owned(), BTreeMap::new());
        }
        let epochs = self.epochs.get_mut(parent(path)).expect("the partition has epochs");
        let chain =
            self.chains.get_mut(parent(path)).expect("the partition has chains").entry(node).or_default();
        let write_end = batches(bytes).last().map(|(_, batch)| batch.last_offset().0 + 1);
        for (start, batch) in batches(bytes) {
            let (base, size) = (batch.base_offset().0, batch.size().expect("the batch is complete"));
            let (bytes, position) = (bytes.slice(start..start + size), position + start as u64);
            let place = FilePosition { position, ..place.clone() };
            let offsets = epochs.entry(batch.leader_epoch().0).or_insert(base..base);
            *offsets = offsets.start.min(base)..offsets.end.max(batch.last_offset().0 + 1);
            // A write that failed is repeated, and later ones may have succeeded meanwhile.
            let is_retry = match chain.covering(base) {
                Some(old) => old.place == place && old.bytes == bytes,
                None => chain.batches.range(base..).next().is_some_and(
                    |(later_base, Written { place: later, .. })| {
                        let is_before =
                            batch.last_offset().0 < *later_base && position + size as u64 <= later.position;
                        // The log may also have rolled right after the write.
                        let has_rolled =
                            write_end == Some(*later_base) && later.position == 0 && *path < later.path;
                        later.disk == *disk && (later.inode == inode && is_before || has_rolled)
                    },
                ),
            };
            while !is_retry && chain.batches.last_key_value().is_some_and(|(_, last)| base < last.end()) {
                chain.batches.pop_last();
            }
            (chain.verified, chain.journaled) = (chain.verified.min(base), chain.journaled.min(base));
            let is_dated = batch.is_transactional() || path.starts_with("__");
            let (mut first_at, mut first_node, mut order) = (at, node, self.first_writes.len());
            if is_dated {
                let key = (parent(path).to_owned(), base, batch.leader_epoch().0, batch.crc());
                (first_at, first_node, order) = *self.first_writes.entry(key).or_insert((at, node, order));
            }
            chain.batches.insert(base, Written { bytes, place, at, first_at, first_node, order });
        }
    }

    pub(crate) fn note_local_start(&mut self, world: &World, node: usize, path: &str, bytes: &Bytes) {
        if path.strip_suffix(".tmp").is_some_and(|path| path.ends_with(LOCAL_START_FILE)) {
            let (partition, at_ms) = (parent(path).to_owned(), world.true_wall_ms());
            self.local_starts.push(LocalStartWrite { node, partition, bytes: bytes.clone(), at_ms });
        }
    }

    pub(crate) fn renamed(&mut self, node: usize, disk: &Arc<str>, from: &str, to: &str) {
        if from.ends_with(".log.cleaned") {
            self.compacted.insert((node, parent(from).to_owned()));
        } else if to == RECOVERY_POINT_FILE {
            self.checkpointed.insert((node, disk.clone()));
        } else if parent(to) == METADATA_LOG && to.ends_with(".checkpoint") {
            self.snapshots.push((node, to.to_owned()));
        }
    }

    /// Notes that a file or directory is truncated, renamed or removed.
    pub(crate) fn note_truncation(&mut self, node: usize, path: &str, now: Duration) {
        let partition = if path.ends_with(".log") { parent(path) } else { path };
        if let Some(chain) = self.chains.get_mut(partition).and_then(|chains| chains.get_mut(&node)) {
            chain.truncated_at = now;
        }
    }

    /// Forgets what a node has written to a disk that it no longer has.
    pub(crate) fn forget(&mut self, node: usize) {
        self.chains.values_mut().for_each(|chains| drop(chains.remove(&node)));
        self.journals.forget(node);
    }

    pub(crate) fn chain(&self, partition: &str, node: usize) -> Option<&Chain> {
        self.chains.get(partition)?.get(&node)
    }

    /// Whether the leaders of two epochs have each written a record at this offset.
    pub(crate) fn is_contested(&self, partition: &str, offset: i64) -> bool {
        self.epochs
            .get(partition)
            .is_some_and(|epochs| epochs.values().filter(|offsets| offsets.contains(&offset)).count() > 1)
    }

    /// Returns the batches from `from` to `to` that `node` reports as committed, each as its first writer
    /// wrote it.
    ///
    /// Returns `None` if the writes are ambiguous: the node skipped those offsets between two checks, and the
    /// other nodes disagree about them.
    pub(crate) fn committed(&self, partition: &str, node: usize, from: i64, to: i64) -> Option<Vec<Written>> {
        let chains = self.chains.get(partition)?;
        let (mut found, mut next) = (Vec::new(), from);
        while next < to {
            let versions = || chains.values().filter_map(|chain| chain.batches.get(&next));
            let epoch = match chains.get(&node).and_then(|own| own.covering(next)) {
                Some(own) => own.batch().leader_epoch(),
                None => {
                    let epoch = versions().next()?.batch().leader_epoch();
                    versions().all(|other| other.batch().leader_epoch() == epoch).then_some(epoch)?
                }
            };
            let first = versions()
                .filter(|written| written.batch().leader_epoch() == epoch)
                .min_by_key(|written| written.at)?;
            if to < first.end() {
                break;
            }
            next = first.end();
            found.push(first.clone());
        }
        Some(found)
    }

    /// The time by which `count` nodes had written the batch, if that many have.
    pub(crate) fn replicated_at(&self, partition: &str, batch: &Written, count: usize) -> Option<Duration> {
        let copies = self
            .chains
            .get(partition)?
            .values()
            .filter_map(|chain| chain.batches.get(&batch.batch().base_offset().0));
        let mut times: Vec<Duration> =
            copies.filter(|copy| copy.bytes == batch.bytes).map(|copy| copy.at).collect();
        times.sort_unstable();
        times.get(count.checked_sub(1)?).copied()
    }
}
