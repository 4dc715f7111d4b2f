//! The content of a write to a log, in words for the trace.

use ottla_core::record::{
    BatchView,
    batch::{batches, records},
    marker::Marker,
    retain::plain,
};

/// The longest value that is quoted.
const QUOTED_BYTES: usize = 32;

fn batches_of<'a>(path: &str, bytes: &'a [u8]) -> impl Iterator<Item = BatchView<'a>> + use<'a> {
    batches(if path.ends_with(".log") { bytes } else { &[] }).map(|(_, batch)| batch)
}

/// The file, with the offsets that are written if it is a log.
pub(crate) fn with_offsets(path: String, bytes: &[u8]) -> String {
    match (batches_of(&path, bytes).next(), batches_of(&path, bytes).last()) {
        (Some(first), Some(last)) => {
            format!("{path} offsets {} to {}", first.base_offset(), last.last_offset())
        }
        _ => path,
    }
}

/// A sentence for each record and marker of a transaction. Records whose values are no short texts are left out.
pub(crate) fn of_transactions(path: &str, bytes: &[u8]) -> Vec<String> {
    let (partition, mut told) = (path.split('/').next().unwrap_or_default(), Vec::new());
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
            told.push(format!(
                "writes {what} to {partition} at offset {offset}, for producer {producer} in epoch {epoch}"
            ));
        }
    }
    told
}
