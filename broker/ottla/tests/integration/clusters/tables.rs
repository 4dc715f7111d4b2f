//! Writes compacted topics, and reads them as an application that builds a table does.

use std::collections::BTreeMap;

use ottla_harness::{run, wait_for};

use super::Broker;

/// The key of the records that only trigger compaction. Tables leave it out.
const FILLER: &str = "filler";

impl Broker {
    /// Creates a topic that is compacted after almost every write, and retains tombstones only briefly.
    pub(super) fn create_compacted(&self, topic: &str) {
        self.run(&format!(
            "topic create {topic} --config cleanup.policy=compact --config segment.ms=1 \
             --config min.cleanable.dirty.ratio=0 --config delete.retention.ms=1"
        ));
    }

    /// Writes each `key=value` as a record, in one batch per partition. The value `-` is a tombstone.
    pub(super) fn write(&self, topic: &str, pairs: &str) {
        let line = format!("produce {topic} --key-separator = --null -");
        run(&mut self.command(&line), &format!("{}\n", pairs.replace(' ', "\n")));
    }

    /// The committed records in the form that `write` takes, or `None` if the topic cannot be read now.
    fn records(&self, topic: &str) -> Option<Vec<String>> {
        let line = format!("consume {topic} --read-committed --format key-value --null -");
        let output = self.command(&line).output().unwrap();
        let text = String::from_utf8_lossy(&output.stdout);
        output.status.success().then(|| text.lines().map(|record| record.replace('\t', "=")).collect())
    }

    /// The latest `key=value` of each key that is not deleted, ordered by key.
    fn table(&self, topic: &str) -> Option<String> {
        let records = self.records(topic)?;
        let mut latest = BTreeMap::new();
        for record in &records {
            let (key, value) = record.split_once('=').unwrap();
            latest.insert(key, value);
        }
        latest.retain(|key, value| *key != FILLER && *value != "-");
        Some(latest.iter().map(|(key, value)| format!("{key}={value}")).collect::<Vec<_>>().join(" "))
    }

    /// Waits until the topic's table is exactly this.
    pub(super) fn has_table(&self, topic: &str, pairs: &str) {
        wait_for(&format!("{topic} to have {pairs}"), || self.table(topic).filter(|table| table == pairs));
    }

    /// Writes other records until compaction has removed all of these.
    pub(super) fn compact_away(&self, topic: &str, pairs: &str) {
        wait_for(&format!("compaction to remove {pairs} from {topic}"), || {
            self.write(topic, &format!("{FILLER}=x"));
            let records = self.records(topic)?;
            pairs.split(' ').all(|pair| records.iter().all(|record| record != pair)).then_some(())
        });
    }
}
