//! The metadata log as the nodes have written it: what each controller decided, and where the nodes came to disagree.

use std::collections::{BTreeMap, BTreeSet};

use ottla_core::{
    controller::records::Record,
    record::{
        BatchView,
        batch::{batches, records},
    },
};

use super::step::{Kind, Step};
use crate::{
    journal::{Entry, Fact},
    plan::File,
};

/// The batches in a write to the metadata log of a node.
fn written(entry: &Entry) -> impl Iterator<Item = BatchView<'_>> {
    let bytes: &[u8] = match &entry.fact {
        Fact::Wrote { path, bytes, .. }
            if entry.node.starts_with('b') && File::of(path) == File::MetadataSegment =>
        {
            bytes
        }
        _ => &[],
    };
    batches(bytes).map(|(_, batch)| batch)
}

/// Each record with its first write, which is the controller's. It may never have been committed.
pub(super) fn appended(journal: &[Entry]) -> Vec<(&Entry, Record)> {
    let (mut seen, mut appended) = (BTreeSet::new(), Vec::new());
    for entry in journal {
        for batch in written(entry).filter(|batch| !batch.is_control()) {
            if seen.insert((batch.base_offset().0, batch.leader_epoch().0)) {
                let decoded =
                    records(batch.payload()).filter_map(|record| Record::decode(record.value?).ok());
                appended.extend(decoded.map(|record| (entry, record)));
            }
        }
    }
    appended
}

/// A leader whose log lacks a batch that an earlier leader has committed.
pub(super) struct Disagreement {
    pub(super) offset: i64,
    /// The epoch in which the batch was written.
    pub(super) written_in: i32,
    /// The epoch in which it was committed, and the step that did it.
    pub(super) committed_in: i32,
    pub(super) commit: Step,
    /// The epoch of the leader that lacks it, and its first write.
    pub(super) epoch: i32,
    pub(super) beginning: Step,
}

/// The epoch of each batch of a log, by its base offset.
type Log = BTreeMap<i64, i32>;

/// Finds the first epoch that began without a committed batch, and the first such batch.
pub(super) fn first_disagreement(journal: &[Entry]) -> Option<Disagreement> {
    let mut logs = BTreeMap::<&str, (Log, i64)>::new();
    // For each epoch: its first write, the offset of that, and the leader's log before it.
    let mut epochs = BTreeMap::<i32, (&Entry, i64, Log)>::new();
    // For each offset: the epochs of its batch and of its commit, and the commit.
    let mut commits = BTreeMap::<i64, (i32, i32, &Entry)>::new();
    for entry in journal {
        for batch in written(entry) {
            let (base, epoch) = (batch.base_offset().0, batch.leader_epoch().0);
            let (log, end) = logs.entry(entry.node.as_str()).or_default();
            // After a gap, a snapshot has replaced what came before.
            let is_contiguous = base <= *end;
            log.retain(|offset, _| is_contiguous && *offset < base);
            epochs.entry(epoch).or_insert_with(|| (entry, base, log.clone()));
            log.insert(base, epoch);
            *end = batch.last_offset().0 + 1;
        }
        if let Fact::CommittedMetadata { end, epoch } = entry.fact
            && let Some((log, _)) = logs.get(entry.node.as_str())
        {
            for (offset, written_in) in log.range(..end) {
                commits.entry(*offset).or_insert((*written_in, epoch, entry));
            }
        }
    }
    epochs.iter().find_map(|(&epoch, (first, start, log))| {
        let (&offset, &(written_in, committed_in, commit)) =
            commits.iter().find(|&(offset, &(written_in, committed_in, _))| {
                let is_other = log.get(offset).is_some_and(|own| *own != written_in);
                committed_in < epoch && (start <= offset || is_other)
            })?;
        let committed =
            format!("commits offset {offset} of epoch {written_in}, as the leader of epoch {committed_in}");
        let has = match log.range(..=offset).next_back().filter(|_| offset < *start) {
            Some((_, own)) => format!("a log that has offset {offset} from epoch {own}"),
            None => format!("a log that ends at offset {start}"),
        };
        Some(Disagreement {
            offset,
            written_in,
            committed_in,
            commit: Step::of(commit, Kind::Commit, committed),
            epoch,
            beginning: Step::of(first, Kind::Decision, format!("begins epoch {epoch} with {has}")),
        })
    })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use ottla_core::{
        record::{BatchBuilder, Codec},
        types::{LeaderEpoch, Offset},
    };

    use super::first_disagreement;
    use crate::journal::{Entry, Fact};

    fn entry(node: &str, fact: Fact) -> Entry {
        Entry { at: Duration::ZERO, node: node.to_owned(), fact }
    }

    fn write(node: &str, offset: i64, epoch: i32) -> Entry {
        let mut batch = BatchBuilder::new(Codec::None);
        (batch.base_offset, batch.leader_epoch) = (Offset(offset), LeaderEpoch(epoch));
        batch.push(0, None, None, &[]);
        let path = "__cluster_metadata-0/00000000000000000000.log".into();
        entry(node, Fact::Wrote { path, at: 0, bytes: batch.build() })
    }

    #[test]
    fn only_a_committed_batch_must_survive_an_election() {
        let journal = |end| {
            let commit = entry("b1", Fact::CommittedMetadata { end, epoch: 1 });
            [write("b1", 0, 1), write("b2", 0, 1), write("b1", 1, 1), commit, write("b2", 1, 2)]
        };
        assert!(first_disagreement(&journal(1)).is_none());
        let found = first_disagreement(&journal(2)).unwrap();
        assert_eq!((found.offset, &*found.commit.node, &*found.beginning.node), (1, "b1", "b2"));
        assert_eq!(found.beginning.what, "begins epoch 2 with a log that ends at offset 1");
    }
}
