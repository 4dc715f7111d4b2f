//! Describes changes to logs for the trace.

use std::fmt;

use ottla_base::{
    env::disk::parent,
    record::{
        BatchView,
        batch::{batches, records},
        marker::Marker,
        retain::plain,
    },
};

use crate::image::DiskState;

/// The longest value that is quoted.
const QUOTED_BYTES: usize = 32;

fn batches_of<'a>(path: &str, bytes: &'a [u8]) -> impl Iterator<Item = BatchView<'a>> + use<'a> {
    batches(if path.ends_with(".log") { bytes } else { &[] }).map(|(_, batch)| batch)
}

/// Returns `path`, followed by the offset range in `bytes` if the file is a log segment.
pub(crate) fn with_offsets(path: String, bytes: &[u8]) -> String {
    match (batches_of(&path, bytes).next(), batches_of(&path, bytes).last()) {
        (Some(first), Some(last)) => {
            format!("{path} offsets {} to {}", first.base_offset(), last.last_offset())
        }
        _ => path,
    }
}

/// Returns the trace annotations for a write.
pub(crate) fn annotations(path: &str, bytes: &[u8]) -> Vec<String> {
    path.strip_suffix(".cleaned")
        .map_or_else(|| of_transactions(path, bytes), |path| of_compaction(path, bytes))
}

/// Returns an annotation for each offset range that compaction has left without records.
fn of_compaction(path: &str, bytes: &[u8]) -> Vec<String> {
    let mut lines = Vec::new();
    for batch in batches_of(path, bytes) {
        let (plain, mut from) = (plain(&batch).unwrap_or_default(), batch.base_offset());
        let kept = records(&plain).map(|record| batch.base_offset() + record.offset_delta);
        for next in kept.chain([batch.last_offset() + 1]) {
            if from < next {
                lines.push(format!("{}: compacts offsets {from} to {} away", parent(path), next.0 - 1));
            }
            from = next + 1;
        }
    }
    lines
}

/// The data that a log segment has lost in a crash.
pub(crate) struct Loss {
    pub(crate) path: String,
    /// The position of the first changed or missing byte, or `None` if the directory entry was lost.
    pub(crate) from: Option<u64>,
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (path, dir) = (&self.path, parent(&self.path));
        match self.from {
            None => write!(f, "{dir}: loses the file {path}, whose name no sync of a directory covered"),
            Some(_) => write!(f, "{dir}: loses bytes of {path} that no sync covered"),
        }
    }
}

/// The log segments that a crash has changed.
pub(crate) fn losses(before: &DiskState, after: &DiskState) -> Vec<Loss> {
    let logs = before.names.keys().filter(|path| path.ends_with(".log"));
    let lost = |path: &String| {
        let (had, has) = (before.read(path)?, after.read(path));
        let same = has.map(|has| had.iter().zip(&has).take_while(|(old, new)| old == new).count());
        (same != Some(had.len())).then(|| Loss { path: path.clone(), from: same.map(|same| same as u64) })
    };
    logs.filter_map(lost).collect()
}

/// Returns an annotation for each transactional record and marker. Omits records whose values are not short,
/// printable text.
fn of_transactions(path: &str, bytes: &[u8]) -> Vec<String> {
    let (partition, mut lines) = (parent(path), Vec::new());
    for batch in batches_of(path, bytes).filter(BatchView::is_transactional) {
        let (producer, epoch) = (batch.producer_id().map_or(-1, |id| id.0), batch.producer_epoch());
        for record in records(&plain(&batch).unwrap_or_default()) {
            let is_quoted =
                |value: &&[u8]| value.len() <= QUOTED_BYTES && value.iter().all(u8::is_ascii_graphic);
            let what = match (Marker::of(&batch), record.value.filter(is_quoted)) {
                (Some(Marker { is_committed: true, .. }), _) => "a commit marker".into(),
                (Some(_), _) => "an abort marker".into(),
                (None, Some(value)) => String::from_utf8_lossy(value),
                (None, None) => continue,
            };
            let offset = batch.base_offset() + record.offset_delta;
            lines.push(format!(
                "batch: writes {what} to {partition} at offset {offset}, for producer {producer} in epoch {epoch}"
            ));
        }
    }
    lines
}
