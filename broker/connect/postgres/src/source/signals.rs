//! Adds each table's [`Signal`] to its events.

use std::collections::BTreeMap;

use ottla_connect::{
    Config,
    data::{Data, Record, Str},
};

use crate::headers::{self, Signal};

pub(super) struct Signals {
    is_enabled: bool,
    /// By topic.
    headers: BTreeMap<String, (Str, Data)>,
    /// How many records of the present batch are dealt with.
    stamped: usize,
    /// How many of them are from the stream, once that is known.
    streamed: Option<usize>,
    /// The topics that may have no record yet, and whether the catalog has shown a gap since.
    unwritten: BTreeMap<String, bool>,
}

impl Signals {
    pub(super) fn new(config: &Config) -> Signals {
        // The messages of an outbox are not its rows.
        let is_enabled =
            headers::are_writable(config) && headers::transforms(config).all(|class| class != "EventRouter");
        Signals {
            is_enabled,
            headers: BTreeMap::new(),
            stamped: 0,
            streamed: None,
            unwritten: BTreeMap::new(),
        }
    }

    pub(super) fn is_enabled(&self) -> bool {
        self.is_enabled
    }

    pub(super) fn set(&mut self, topic: &str, signal: Signal) {
        if self.is_enabled && !signal.is_empty() {
            self.headers.insert(topic.into(), signal.header());
        }
    }

    pub(super) fn expect_first_record(&mut self, topic: &str) {
        self.unwritten.insert(topic.into(), false);
    }

    /// Notes a gap that the stream may not have reached. A sink ignores a gap before its first record, so if that record is from the
    /// stream, it goes without.
    pub(super) fn note_gap_ahead(&mut self, topic: &str) {
        self.unwritten.get_mut(topic).into_iter().for_each(|has_gap| *has_gap = true);
    }

    pub(super) fn end_stream(&mut self, records: &[Record]) {
        self.streamed = Some(records.len());
    }

    fn stamp(&mut self, records: &mut [Record]) {
        for (at, record) in records.iter_mut().enumerate().skip(self.stamped) {
            let may_precede_gap = self.unwritten.remove(&*record.topic) == Some(true)
                && self.streamed.is_none_or(|streamed| at < streamed);
            let Some(header) = self.headers.get(&*record.topic) else { continue };
            record.headers.push(header.clone());
            if may_precede_gap {
                let signal = Signal { gap_at: 0, ..Signal::of(record) };
                record.headers.pop();
                record.headers.push(signal.header());
            }
        }
        self.stamped = records.len();
    }

    /// Marks the batch so far as older than a truncation at this time. The producer would give it later timestamps.
    pub(super) fn stamp_before(&mut self, records: &mut [Record], now: i64) {
        records[self.stamped..].iter_mut().for_each(|record| record.timestamp = Some(now));
        self.stamp(records);
    }

    pub(super) fn finish_batch(&mut self, records: &mut [Record]) {
        self.stamp(records);
        self.stamped = 0;
        self.streamed = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_first_record_from_the_stream_comes_before_a_gap_in_the_catalog() {
        for (streamed, expected) in [(2, [0, 7]), (0, [7, 7])] {
            let mut signals = Signals::new(&Config::default());
            signals.expect_first_record("t");
            signals.note_gap_ahead("t");
            signals.set("t", Signal { truncated_at: 0, gap_at: 7 });
            let mut records = [(); 2].map(|()| Record::new("t", Data::default()));
            signals.end_stream(&records[..streamed]);
            signals.finish_batch(&mut records);
            assert_eq!(records.map(|record| Signal::of(&record).gap_at), expected);
        }
    }
}
