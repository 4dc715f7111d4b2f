//! The rules of a topic's settings for its segments: when they roll, how dense their indexes are, and what retention and
//! compaction leave of them.

use ottla_broker::inspect::ReplicaState;
use ottla_core::{
    log::{
        LogConfig,
        index::{Entry, OffsetEntry},
    },
    record::{
        BatchView,
        batch::records,
        retain::{delete_horizon, plain},
    },
};

use super::{ReplicaFiles, Segment};
use crate::{expected::Expected, session::Session, shape::MARGIN};

const MARGIN_MS: i64 = MARGIN.as_millis() as i64;

/// The id of a violation, and the end of its sentence.
pub(super) type Checked = Result<(), (&'static str, String)>;

pub(super) fn check(
    session: &Session<'_>,
    expected: &Expected,
    files: &ReplicaFiles,
    state: &ReplicaState,
    start: i64,
) -> Checked {
    let config = &session.shape.log;
    if let Some(old) =
        files.segments.iter().find(|segment| !segment.bytes.is_empty() && segment.end() <= start)
    {
        return Err(("STUCK", format!("{} lies below the log start", old.path)));
    }
    // Erasure rewrites the segment in which the log starts.
    for segment in files.segments.iter().filter(|segment| segment.base >= start) {
        check_index(session, files, segment)?;
    }
    if !config.compact {
        let is_undisturbed = session.monitor.disruptions() == 0 && !session.shape.is_tiered;
        check_rolls(config, &files.segments, start, is_undisturbed)?;
    }
    if session.has_lasting_condition {
        return Ok(());
    }
    // After a failure, a log rests for a minute.
    if config.compact && config.min_compaction_lag_ms == 0 && !session.monitor.lock().has_failed_writes {
        check_compacted(session, expected, files)?;
    }
    if session.shape.is_tiered && expected.open.is_empty() && files.segments.len() > 2 {
        return Err(("TIER-6", format!("{} stays on its disk", files.segments[0].path)));
    }
    if state.leads && config.delete && !session.shape.is_tiered {
        check_retention(session, expected, &files.segments)?;
    }
    Ok(())
}

/// The offset index has an entry whenever more than `index.interval.bytes` have passed since the last.
fn check_index(session: &Session<'_>, files: &ReplicaFiles, segment: &Segment) -> Checked {
    let (mut entries, mut last) = (Vec::new(), 0);
    for (position, batch) in segment.batches() {
        if (position - last) as u64 > session.shape.log.index_interval_bytes {
            let relative = (batch.last_offset().0 - segment.base) as u32;
            OffsetEntry { relative, position: position as u32 }.write(&mut entries);
            last = position;
        }
    }
    let path = segment.path.replace(".log", ".index");
    let is_right = match session.world.read_file(&files.disk, &path) {
        // A broker with many partitions writes no index for a small log.
        None if session.shape.is_lazy => true,
        // Recovery rebuilds that of the active segment in memory.
        None if session.monitor.disruptions() > 0 => {
            entries.is_empty() || files.segments.last().is_some_and(|last| last.base == segment.base)
        }
        None => entries.is_empty(),
        Some(stored) if session.monitor.disruptions() == 0 => stored == entries,
        // The count of bytes begins again when a log is opened.
        Some(stored) => (entries.len() / 4 / OffsetEntry::BYTES * OffsetEntry::BYTES..=entries.len())
            .contains(&stored.len()),
    };
    let count = entries.len() / OffsetEntry::BYTES;
    if is_right {
        Ok(())
    } else {
        Err(("FILE-5", format!("{path} does not have the {count} entries of its interval")))
    }
}

/// A segment ends before it exceeds `segment.bytes` or `segment.ms`. Unless something has interrupted it, it ends no earlier.
fn check_rolls(config: &LogConfig, segments: &[Segment], start: i64, is_undisturbed: bool) -> Checked {
    for (at, segment) in segments.iter().enumerate().filter(|(_, segment)| segment.base >= start) {
        let Some((_, first)) = segment.batches().next() else { continue };
        let exceeds = |position: usize, batch: &BatchView<'_>| {
            (position + batch.size().unwrap_or_default()) as u64 > config.segment_bytes
                || batch.max_timestamp() - first.max_timestamp() > config.segment_ms
        };
        if let Some((_, batch)) =
            segment.batches().skip(1).find(|(position, batch)| exceeds(*position, batch))
        {
            return Err((
                "FILE-6",
                format!("{} was not rolled before offset {}", segment.path, batch.base_offset()),
            ));
        }
        let next = segments.get(at + 1).and_then(|next| next.batches().next());
        let may_fill_index = config.segment_index_bytes < 1_024;
        if is_undisturbed
            && !may_fill_index
            && next.is_some_and(|(_, next)| !exceeds(segment.bytes.len(), &next))
        {
            return Err(("FILE-6", format!("{} was rolled without a reason", segment.path)));
        }
    }
    Ok(())
}

/// The sealed segments below the last stable offset have no record that is aborted, or replaced by another of them, and no
/// tombstone that had expired before the last run.
fn check_compacted(session: &Session<'_>, expected: &Expected, files: &ReplicaFiles) -> Checked {
    let stable = expected.log.stable_end(expected.end());
    let sealed = &files.segments[..files.segments.len().saturating_sub(1)];
    let Some(end) = sealed.iter().map(Segment::end).take_while(|end| *end <= stable).last() else {
        return Ok(());
    };
    let obsolete = expected.log.obsolete(expected.written_at(end));
    // The last run has come after this time. Replicas keep their tombstones while another is out of sync.
    let clock = session.clock();
    let run_ms = clock.wall_ms - (clock.elapsed - expected.written_at(end - 1)).as_millis() as i64;
    let removes_tombstones = !session.shape.is_replicated() && !session.may_retain_longer;
    for (_, batch) in
        sealed.iter().flat_map(Segment::batches).take_while(|(_, batch)| batch.last_offset().0 < end)
    {
        let plain = plain(&batch).unwrap_or_default();
        let has_tombstone = !batch.is_control() && records(&plain).any(|record| record.value.is_none());
        let is_decided = !batch.is_transactional() && batch.base_offset().0 >= expected.log.start();
        if has_tombstone
            && is_decided
            && removes_tombstones
            && delete_horizon(&batch).is_none_or(|ms| ms < run_ms - MARGIN_MS)
        {
            return Err((
                "NOT EXPIRED",
                format!("the tombstone in the batch at offset {} does not age", batch.base_offset()),
            ));
        }
        let values = records(&plain).filter(|record| record.value.is_some());
        let mut offsets = values.map(|record| batch.base_offset().0 + record.offset_delta);
        if let Some(offset) =
            offsets.find(|offset| *offset >= expected.log.start() && obsolete.contains(offset))
        {
            return Err(("STUCK", format!("compaction does not remove offset {offset}")));
        }
    }
    Ok(())
}

/// The first segment is not beyond `retention.bytes` or `retention.ms`.
fn check_retention(session: &Session<'_>, expected: &Expected, segments: &[Segment]) -> Checked {
    let config = &session.shape.log;
    let Some(first) = segments.first().filter(|first| !first.bytes.is_empty()) else { return Ok(()) };
    let others: usize = segments[1..].iter().map(|segment| segment.bytes.len()).sum();
    let age_ms = (session.world.elapsed() - expected.written_at(first.end() - 1)).as_millis() as i64;
    let is_large = config.retention_bytes.is_some_and(|bytes| others as u64 >= bytes);
    // After a restart, a segment may count from the time of its last rewrite or its recovery.
    let is_old = config.retention_ms.is_some_and(|ms| age_ms > ms + MARGIN_MS) && !session.may_retain_longer;
    if is_large || is_old && !config.compact {
        return Err(("STUCK", format!("retention does not remove {}", first.path)));
    }
    Ok(())
}
