//! What a task tells the rest of its worker: its state, its warnings and its counters.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use ottla_client::consumer::ConsumerRecord;
use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::{
    Partition,
    data::Str,
    secrets::Secrets,
    store::status::{FAILED, RUNNING, UNASSIGNED},
};

const WARNINGS_MAX: usize = 20;
const TEXT_MAX_CHARS: usize = 2_000;

#[derive(Clone, Copy, Default)]
pub(crate) struct Counters {
    pub(crate) records: u64,
    pub(crate) skipped: u64,
    pub(crate) failures: u64,
}

#[derive(Default)]
struct State {
    name: Option<&'static str>,
    failure: Option<String>,
    /// The size of the log that a source retains in its database while it is failed, paused or stopped.
    retained_bytes: Option<u64>,
    warnings: BTreeMap<String, String>,
    /// The warnings from the connector's notes.
    lasting: Vec<String>,
    secrets: Secrets,
    /// Those used since the publisher last asked.
    topics: BTreeSet<Str>,
    counters: Counters,
    /// The bad records of the batch that a sink has not stored yet, whose dead letters are written.
    lettered: BTreeSet<(Partition, i64)>,
}

impl State {
    fn fit_for_display(&self, text: &str) -> String {
        self.secrets.scrub(text).replace(char::is_control, " ").chars().take(TEXT_MAX_CHARS).collect()
    }
}

pub(crate) struct Report {
    /// The task, for the log.
    label: String,
    state: Mutex<State>,
    changed: Arc<Notify>,
}

impl Report {
    pub(crate) fn new(label: String, changed: Arc<Notify>) -> Report {
        Report { label, state: Mutex::default(), changed }
    }

    pub(crate) fn set_state(&self, name: &'static str) {
        self.state.lock().name = Some(name);
        self.changed.notify_one();
    }

    /// The state and the trace: the failure with its time, then the warnings.
    pub(crate) fn status(&self) -> (&'static str, Option<String>) {
        let state = self.state.lock();
        let lines: Vec<_> = state
            .failure
            .iter()
            .cloned()
            .chain(
                state
                    .lasting
                    .iter()
                    .chain(state.warnings.values())
                    .map(|warning| format!("Warning: {warning}")),
            )
            .collect();
        (state.name.unwrap_or(UNASSIGNED), (!lines.is_empty()).then(|| lines.join("\n")))
    }

    pub(crate) fn set_lasting(&self, warnings: &[String]) {
        let mut state = self.state.lock();
        let warnings = Vec::from_iter(warnings.iter().map(|warning| state.fit_for_display(warning)));
        for new in warnings.iter().filter(|warning| !state.lasting.contains(warning)) {
            tracing::warn!("task {}: {new}", self.label);
        }
        state.lasting = warnings;
    }

    pub(crate) fn is_failing(&self) -> bool {
        self.state.lock().failure.is_some()
    }

    pub(crate) fn retained_bytes(&self) -> Option<u64> {
        self.state.lock().retained_bytes
    }

    pub(super) fn set_retained_bytes(&self, bytes: Option<u64>) {
        self.state.lock().retained_bytes = bytes;
        self.changed.notify_one();
    }

    pub(crate) fn counters(&self) -> Counters {
        self.state.lock().counters
    }

    pub(crate) fn take_topics(&self) -> Vec<String> {
        let mut state = self.state.lock();
        std::mem::take(&mut state.topics)
            .iter()
            .filter(|topic| state.secrets.scrub(topic) == ***topic)
            .map(Str::to_string)
            .collect()
    }

    pub(super) fn begin(&self, secrets: Secrets) {
        self.state.lock().secrets = secrets;
    }

    pub(super) fn scrub(&self, text: &str) -> String {
        self.state.lock().fit_for_display(text)
    }

    /// The connector has accepted its configuration. A task that has failed before stays so until it makes progress.
    pub(super) fn started(&self) {
        if !self.is_failing() {
            self.set_state(RUNNING);
        }
    }

    pub(super) fn progressed(&self, records: usize) {
        let mut state = self.state.lock();
        state.counters.records += records as u64;
        if 0 < records {
            state.lettered.clear();
        }
        if state.failure.take().is_some() {
            state.name = Some(RUNNING);
            state.retained_bytes = None;
            self.changed.notify_one();
        }
    }

    /// Returns the reason as it may be logged.
    pub(super) fn failed(&self, why: &str, when: &str, is_tolerated: bool) -> String {
        let mut state = self.state.lock();
        let why = state.fit_for_display(why);
        (state.name, state.failure) =
            (Some(if is_tolerated { RUNNING } else { FAILED }), Some(format!("{why}\n{when}")));
        state.counters.failures += 1;
        self.changed.notify_one();
        why
    }

    /// The publisher sees this with its next comparison, so many bad records cause few writes.
    pub(super) fn skipped(&self, fate: &str, why: &str) {
        let mut state = self.state.lock();
        state.counters.skipped += 1;
        let warning = state
            .fit_for_display(&format!("bad records {fate}: {}. The last: {why}", state.counters.skipped));
        state.warnings.insert(String::new(), warning);
    }

    /// Whether an attempt that has failed since has dealt with a bad record already.
    pub(super) fn is_lettered(&self, record: &ConsumerRecord) -> bool {
        self.state.lock().lettered.contains(&record.done())
    }

    pub(super) fn lettered(&self, record: &ConsumerRecord) {
        self.state.lock().lettered.insert(record.done());
    }

    pub(super) fn used<'a>(&self, topics: impl Iterator<Item = &'a Str>) {
        let mut state = self.state.lock();
        for topic in topics {
            if !state.topics.contains(topic) {
                // A slice could keep a whole fetch response in memory.
                state.topics.insert(Str::from(&**topic));
            }
        }
    }

    pub(super) fn warn(&self, subject: &str, warning: Option<String>) {
        let mut state = self.state.lock();
        let (warning, earlier) =
            (warning.map(|warning| state.fit_for_display(&warning)), state.warnings.remove(subject));
        if warning != earlier {
            warning.iter().for_each(|warning| tracing::warn!("task {}: {warning}", self.label));
            self.changed.notify_one();
        }
        if let Some(warning) = warning.filter(|_| state.warnings.len() < WARNINGS_MAX) {
            state.warnings.insert(subject.into(), warning);
        }
    }
}
