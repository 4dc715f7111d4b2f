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
}

impl Signals {
    pub(super) fn new(config: &Config) -> Signals {
        // The messages of an outbox are not its rows.
        let is_enabled =
            headers::are_writable(config) && headers::transforms(config).all(|class| class != "EventRouter");
        Signals { is_enabled, headers: BTreeMap::new(), stamped: 0 }
    }

    pub(super) fn is_enabled(&self) -> bool {
        self.is_enabled
    }

    pub(super) fn set(&mut self, topic: &str, signal: Signal) {
        if self.is_enabled && !signal.is_empty() {
            self.headers.insert(topic.into(), signal.header());
        }
    }

    fn stamp(&mut self, records: &mut [Record]) {
        for record in &mut records[self.stamped..] {
            record.headers.extend(self.headers.get(&*record.topic).cloned());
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
    }
}
