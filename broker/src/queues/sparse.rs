//! Tells the records of a compacted batch from the offsets that have lost theirs.

use ottla_core::{
    record::{BatchView, batch::records, retain::plain},
    share::partition::{Contents, Keys, LogBatch},
};

/// Splits `whole`, which describes `batch`, into its runs of records and an empty rest. The offsets between them are in none.
pub(super) fn split(batch: &BatchView<'_>, whole: &LogBatch) -> Option<Vec<LogBatch>> {
    let plain = plain(batch).ok().filter(|plain| is_well_formed(batch, plain))?;
    let offsets = Vec::from_iter(records(&plain).map(|record| whole.first + record.offset_delta));
    let mut runs = Vec::from_iter(offsets.chunk_by(|a, b| *a + 1 == *b).map(|run| {
        let (first, last) = (run[0], run[run.len() - 1]);
        let [from, to] = [first, last + 1].map(|at| whole.due.partition_point(|(offset, _)| *offset < at));
        LogBatch {
            first,
            last,
            contents: Contents::Records,
            due: whole.due[from..to].to_vec(),
            keys: whole.keys.clone(),
        }
    }));
    let first = *offsets.last()? + 1;
    runs.extend((first <= whole.last).then(|| LogBatch {
        first,
        last: whole.last,
        contents: Contents::Empty,
        due: Vec::new(),
        keys: Keys::None,
    }));
    Some(runs)
}

/// Whether the uncompressed records are as many as the batch says, with ascending offsets inside it.
pub(super) fn is_well_formed(batch: &BatchView<'_>, plain: &[u8]) -> bool {
    let (mut next, mut count) = (0, 0);
    for record in records(plain) {
        if record.offset_delta < next {
            return false;
        }
        (next, count) = (record.offset_delta + 1, count + 1);
    }
    count == batch.record_count() && next <= i64::from(batch.last_offset_delta()) + 1
}
