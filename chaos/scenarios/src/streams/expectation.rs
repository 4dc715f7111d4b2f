//! Compares a topic with the results of a reference function.

use std::{collections::BTreeMap, fmt::Debug, sync::Arc};

use ottla_core::collect::CollectTree;
use ottla_streams::{TestRecord, Topic};

use crate::logs::Record;

/// Differences that a violation names.
const SHOWN: usize = 5;

#[derive(Clone)]
pub(super) struct Expectation {
    pub(super) topic: String,
    /// Whether only the last value of each key counts.
    pub(super) is_table: bool,
    /// Whether a record may be there more often than expected.
    pub(super) may_repeat: bool,
    records: Vec<TestRecord>,
    show: Arc<dyn Fn(&TestRecord) -> String + Send + Sync>,
}

impl Expectation {
    pub(super) fn new<K: Debug + 'static, V: Debug + 'static>(
        topic: Topic<K, V>,
        records: Vec<TestRecord>,
        is_table: bool,
    ) -> Expectation {
        let name = topic.name().to_owned();
        let show = move |record: &TestRecord| {
            record
                .decode(&topic)
                .map_or_else(|_| format!("{:?}", (&record.key, &record.value)), |pair| format!("{pair:?}"))
        };
        Expectation { topic: name, is_table, may_repeat: false, records, show: Arc::new(show) }
    }

    pub(super) fn check(&self, output: &[Record]) -> Result<(), String> {
        let mut found: Vec<_> =
            output.iter().map(|record| (record.key.as_deref(), record.value.as_deref())).collect();
        if self.is_table {
            found = found
                .into_iter()
                .collect_tree::<BTreeMap<_, _>>()
                .into_iter()
                .filter(|(_, value)| value.is_some())
                .collect();
        }
        // How often each record is expected, and how often it is there.
        let mut counts = BTreeMap::<_, [usize; 2]>::new();
        self.records.iter().for_each(|record| {
            counts.entry((record.key.as_deref(), record.value.as_deref())).or_default()[0] += 1
        });
        found.into_iter().for_each(|record| counts.entry(record).or_default()[1] += 1);
        counts.retain(|_, [expected, found]| {
            *found < *expected || *expected < *found && (*expected == 0 || !self.may_repeat)
        });
        let shown = counts.iter().take(SHOWN).map(|((key, value), [expected, found])| {
            let record = TestRecord {
                topic: self.topic.clone(),
                key: key.map(Vec::from),
                value: value.map(Vec::from),
                time: 0,
                headers: Vec::new(),
            };
            format!("{} is there {found} times instead of {expected}", (self.show)(&record))
        });
        match counts.len() {
            0 => Ok(()),
            all => Err(format!(
                "STREAMS-1: {} differs from the reference in {all} records: {}",
                self.topic,
                shown.collect::<Vec<_>>().join("; ")
            )),
        }
    }
}
