//! Transactions on a partition: verifying them with their coordinators, and appending their markers.

use std::{collections::BTreeMap, sync::Arc};

use ottla_core::{
    env::Env,
    errors::ErrorCode,
    log::producer_state::{ActiveProducer, ProducerState},
    planted,
    record::{BatchView, marker::Marker},
    types::{LeaderEpoch, ProducerId, Timestamp},
};

use super::{Appended, Partition};

/// The end of a producer's transaction.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TransactionEnd {
    pub(crate) producer: ProducerId,
    /// The producer epoch. From transaction version 2 on, it is later than the epoch of the transaction's
    /// records.
    pub(crate) epoch: i16,
    pub(crate) marker: Marker,
    /// The transaction protocol version.
    pub(crate) version: i8,
}

/// Verification guards, by producer id and epoch, for transactions that are being verified with their
/// coordinators or have been verified.
///
/// A transaction's marker removes its guard. A batch that arrived after the marker would otherwise begin a
/// hanging transaction.
#[derive(Default)]
pub(crate) struct VerificationGuards {
    guards: BTreeMap<(ProducerId, i16), Guard>,
    count: u64,
}

struct Guard {
    number: u64,
    /// The number of requests that took the guard and were not rejected.
    holders: usize,
}

impl VerificationGuards {
    /// Drops all guards when the leader or its epoch changes, because markers may then be written that this
    /// broker does not see.
    pub(super) fn forget(&mut self) {
        self.guards.clear();
    }

    /// Returns the producer's guard. Concurrent requests share it.
    fn take(&mut self, producer: ProducerId, epoch: i16) -> u64 {
        self.count += 1;
        let guard = self.guards.entry((producer, epoch)).or_insert(Guard { number: self.count, holders: 0 });
        guard.holders += 1;
        guard.number
    }

    fn release(&mut self, producer: ProducerId, epoch: i16, number: Option<u64>) {
        if let Some(guard) = self.guards.get_mut(&(producer, epoch)).filter(|g| Some(g.number) == number) {
            guard.holders -= 1;
            if guard.holders == 0 {
                self.guards.remove(&(producer, epoch));
            }
        }
    }

    /// Removes the producer's guards up to the marker's epoch. From transaction version 2 on, the marker
    /// carries the epoch of the next transaction. That epoch's guard stays, because its verification may have
    /// begun already.
    fn end(&mut self, ending: &TransactionEnd) {
        let last = if 2 <= ending.version { ending.epoch.saturating_sub(1) } else { ending.epoch };
        let ended = (ending.producer, i16::MIN)..=(ending.producer, last);
        while let Some((&place, _)) = self.guards.range(ended.clone()).next() {
            self.guards.remove(&place);
        }
    }

    /// Whether a batch may be appended. A transactional batch needs an open transaction or a valid guard. A
    /// non-transactional batch is rejected while its producer has an open transaction.
    #[inline]
    pub(super) fn may_append(
        &self,
        batch: &BatchView<'_>,
        known: &ProducerState,
        guard: Option<u64>,
    ) -> bool {
        let Some(producer) = batch.producer_id() else { return true };
        let epoch = batch.producer_epoch();
        let is_open = known.is_open_in(producer, epoch);
        planted!("transaction/lets-anybody-write", return true;);
        match batch.is_transactional() {
            true => {
                is_open || guard.is_some() && self.guards.get(&(producer, epoch)).map(|g| g.number) == guard
            }
            false => !known.is_open(producer),
        }
    }
}

impl<E: Env> Partition<E> {
    /// Returns a guard for a producer whose transaction must be verified with its coordinator, or `None` if
    /// the transaction is already open here.
    pub(crate) fn guard(&self, producer: ProducerId, epoch: i16) -> Option<u64> {
        let mut inner = self.lock();
        if inner.log.as_ref().is_ok_and(|log| log.producers().is_open_in(producer, epoch)) {
            return None;
        }
        Some(inner.verified.take(producer, epoch))
    }

    /// Releases the guard of a rejected request, because no marker would ever remove it.
    pub(crate) fn release(&self, producer: ProducerId, epoch: i16, guard: Option<u64>) {
        self.lock().verified.release(producer, epoch, guard);
    }

    /// Whether the log has producer state for `producer`.
    pub(crate) fn knows(&self, producer: ProducerId) -> bool {
        self.lock().log.as_ref().is_ok_and(|log| log.producers().is_known(producer))
    }

    /// Appends the marker that ends a producer's transaction, unless it is a duplicate. Returns the log end
    /// in either case.
    ///
    /// # Errors
    /// Another broker leads, the leader epoch is not `led_in`, too few replicas are in sync, or the marker is
    /// stale.
    pub(crate) fn append_marker(
        self: &Arc<Self>,
        ending: &TransactionEnd,
        led_in: Option<LeaderEpoch>,
        now: Timestamp,
    ) -> Result<Appended, ErrorCode> {
        let TransactionEnd { producer, epoch, marker, version } = *ending;
        let mut inner = self.lock();
        let leader_epoch = inner.epoch;
        if led_in.is_some_and(|led_in| led_in != leader_epoch) {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        inner.may_append(true)?;
        if !inner.is_linked() {
            inner.check_writable()?;
        }
        let log = inner.log.as_ref().map_err(|_| ErrorCode::KafkaStorageError)?;
        // A marker that is refused must not end the verification of a later transaction. A linked partition
        // has only the source's batches, although a producer may have added it to a transaction.
        let is_new = !inner.is_linked() && log.producers().check_marker(producer, epoch, marker, version)?;
        inner.verified.end(ending);
        let log = inner.log.as_mut().map_err(|_| ErrorCode::KafkaStorageError)?;
        let log_start = log.log_start();
        if is_new {
            let staged = log.stage(marker.batch(producer, epoch, now), leader_epoch, now);
            inner.disk_result("making a segment", staged)?;
            self.submit(&mut inner);
        }
        let end = inner.log.as_ref().map_err(|_| ErrorCode::KafkaStorageError)?.log_end();
        Ok(Appended { base: end, end, epoch: leader_epoch, log_start, append_time: -1 })
    }

    /// Returns the active producers for `DescribeProducers`, which followers also serve (KIP-664).
    ///
    /// # Errors
    /// The log is offline.
    pub(crate) fn producers(&self) -> Result<Vec<ActiveProducer>, ErrorCode> {
        let inner = self.lock();
        let active = inner.log.as_ref().map_err(|_| ErrorCode::KafkaStorageError)?.producers().active();
        // Omit a linked partition's producers. They belong to the source, and would appear to have hanging
        // transactions here.
        Ok(active.filter(|_| !inner.is_linked()).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_guard_goes_with_the_last_request_that_is_refused() {
        let (mut verified, producer) = (VerificationGuards::default(), ProducerId(7));
        let earlier = verified.take(producer, 0);
        verified.forget();
        let [first, second] = [(); 2].map(|()| verified.take(producer, 0));
        for (guard, left) in [(earlier, 1), (first, 1), (second, 0)] {
            verified.release(producer, 0, Some(guard));
            assert_eq!(verified.guards.len(), left);
        }
    }
}
