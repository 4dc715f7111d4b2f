//! How far the stream has come, for a snapshot that waits for it.

use ottla_base::types::Mono;

const PAGE_BYTES: u64 = 8 << 10;

#[derive(Default)]
pub(super) struct Frontier {
    /// The stream's position, unless it is within a transaction or a replay.
    pub(super) lsn: Option<u64>,
    /// The position that is awaited, the stream's, and since when both are so.
    awaited: Option<(u64, Option<u64>, Mono)>,
}

impl Frontier {
    /// Whether the server should be asked how far it is.
    pub(super) fn is_awaited(&self) -> bool {
        self.awaited.is_some()
    }

    /// Whether all transactions that commit before `lsn` have been read.
    pub(super) fn has_passed(&mut self, lsn: u64, now: Mono) -> bool {
        let since = self
            .awaited
            .filter(|(awaited, own, _)| (*awaited, *own) == (lsn, self.lsn))
            .map_or(now, |(.., since)| since);
        // Without a commit the server flushes only whole pages. It cannot read past the record that the last one ends in.
        let is_stalled = |own| {
            lsn.is_multiple_of(PAGE_BYTES) && lsn < own + 8 * PAGE_BYTES && 1 <= now.since(since).as_secs()
        };
        let has_passed = self.lsn.is_some_and(|own| lsn <= own || is_stalled(own));
        self.awaited = (!has_passed).then_some((lsn, self.lsn, since));
        has_passed
    }

    pub(super) fn stop_waiting(&mut self) {
        self.awaited = None;
    }
}
