//! The results of a batch's records, on their way to the senders. A [`Receipt`](super::Receipt) allocates nothing of its own:
//! all receipts of a batch share one outcome.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::{Arc, Mutex, MutexGuard},
    task::{Context, Poll, Waker},
};

use tokio::sync::oneshot;

use super::{Delivery, failures::Failures};
use crate::ClientError;

/// The result of each record, as its sender gets it.
pub(super) type Told = Result<Delivery, ClientError>;

/// The outcome of a batch, as far as it is known. Records are counted from the batch's first.
#[derive(Default)]
struct Outcome {
    /// The parts that were sent: where each ends, and the result of its first record.
    parts: Vec<(usize, Told)>,
    /// The tasks that wait, by their records.
    waiting: BTreeMap<usize, Waker>,
    /// Where its first failed part was counted.
    failures: Option<Arc<Failures>>,
}

impl Outcome {
    /// Where the records begin whose result is not known.
    fn known(&self) -> usize {
        self.parts.last().map_or(0, |(end, _)| *end)
    }

    fn of(&self, record: usize) -> Option<Told> {
        let at = self.parts.partition_point(|(end, _)| *end <= record);
        let start = at.checked_sub(1).map_or(0, |before| self.parts[before].0);
        Some(behind(&self.parts.get(at)?.1, record - start))
    }
}

/// The result of the record that lies so far behind the first of its part.
fn behind(first: &Told, distance: usize) -> Told {
    let offset = |first: i64| if first < 0 { -1 } else { first + distance as i64 };
    first.clone().map(|first| Delivery { offset: offset(first.offset), ..first })
}

fn lock(outcome: &Mutex<Outcome>) -> MutexGuard<'_, Outcome> {
    outcome.lock().expect(crate::NO_PANIC)
}

/// The end that the task of a batch holds.
#[derive(Default)]
pub(super) struct Reports {
    count: usize,
    outcome: Arc<Mutex<Outcome>>,
    /// The records whose senders have a channel each.
    channels: VecDeque<(usize, oneshot::Sender<Told>)>,
}

impl Reports {
    /// Adds a record whose sender gets a ticket.
    pub(super) fn ticket(&mut self) -> Ticket {
        self.count += 1;
        Ticket { outcome: self.outcome.clone(), record: self.count - 1 }
    }

    /// Adds a record whose sender waits on a channel.
    pub(super) fn attach(&mut self, sender: oneshot::Sender<Told>) {
        self.channels.push_back((self.count, sender));
        self.count += 1;
    }

    /// How many of the next `count` records have certainly nobody who waits for them.
    pub(super) fn unheard(&self, count: usize) -> usize {
        let channels = self.channels.iter().filter(|(_, sender)| !sender.is_closed()).count();
        count.saturating_sub(Arc::strong_count(&self.outcome) - 1 + channels)
    }

    /// Has the tickets of failed records remove them from `failures` when they return their errors.
    pub(super) fn count_in(&self, failures: Arc<Failures>) {
        lock(&self.outcome).failures.get_or_insert(failures);
    }

    /// Tells the result of the next `count` records, by that of the first of them.
    pub(super) fn tell(&mut self, count: usize, first: &Told) {
        let mut outcome = lock(&self.outcome);
        let start = outcome.known();
        let end = start + count;
        outcome.parts.push((end, first.clone()));
        let later = outcome.waiting.split_off(&end);
        let waiting = std::mem::replace(&mut outcome.waiting, later);
        drop(outcome);
        waiting.into_values().for_each(Waker::wake);
        let told = self.channels.partition_point(|(record, _)| *record < end);
        for (record, sender) in self.channels.drain(..told) {
            // The caller may have dropped the report.
            let _ = sender.send(behind(first, record - start));
        }
    }
}

/// The runtime may end before a batch is settled.
impl Drop for Reports {
    fn drop(&mut self) {
        let left = self.count - lock(&self.outcome).known();
        if 0 < left {
            self.channels.clear();
            self.tell(left, &Err(ClientError::Disconnected));
        }
    }
}

/// The place of a record in the outcome of its batch.
pub(super) struct Ticket {
    outcome: Arc<Mutex<Outcome>>,
    record: usize,
}

impl Ticket {
    pub(super) fn poll(&self, cx: &Context<'_>) -> Poll<Told> {
        let mut outcome = lock(&self.outcome);
        let Some(told) = outcome.of(self.record) else {
            outcome.waiting.insert(self.record, cx.waker().clone());
            return Poll::Pending;
        };
        outcome.failures.iter().filter(|_| told.is_err()).for_each(|failures| failures.remove_one());
        Poll::Ready(told)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_record_gets_the_result_of_its_part() {
        let offset = |ticket: &Ticket| {
            ticket.poll(&Context::from_waker(Waker::noop())).map(|told| told.ok().map(|stored| stored.offset))
        };
        let stored = |offset| Ok(Delivery { partition: 0, offset });
        let mut reports = Reports::default();
        let first = reports.ticket();
        let (sender, mut second) = oneshot::channel();
        reports.attach(sender);
        let [third, fourth, fifth] = [(); 3].map(|()| reports.ticket());
        drop(reports.ticket());
        assert_eq!(reports.unheard(6), 1);
        reports.tell(2, &stored(10));
        assert_eq!((offset(&first), offset(&third)), (Poll::Ready(Some(10)), Poll::Pending));
        assert_eq!(second.try_recv().unwrap().unwrap().offset, 11);
        reports.tell(2, &stored(20));
        assert_eq!((offset(&fourth), offset(&fifth)), (Poll::Ready(Some(21)), Poll::Pending));
        drop(reports);
        assert_eq!(offset(&fifth), Poll::Ready(None));
    }
}
