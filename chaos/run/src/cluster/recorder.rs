//! The course of a run, seen from outside, for a report.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use parking_lot::Mutex;

use crate::{
    history::ClientHistory,
    journal::{Entry, Fact},
};

/// The observations of a run.
#[derive(Clone, Debug, Default)]
pub struct Observed {
    /// The replicas of each topic, by time: those that have changed.
    pub moments: BTreeMap<String, Vec<Moment>>,
    /// The clients' histories.
    pub histories: Vec<ClientHistory>,
    /// Everything that happened, by time.
    pub journal: Vec<Entry>,
}

/// A replica, from this moment on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Moment {
    /// When, in the run's time.
    pub at: Duration,
    /// The node.
    pub node: usize,
    /// The partition.
    pub partition: i32,
    /// The leader epoch that it knows.
    pub epoch: i32,
    /// Whether it leads.
    pub leads: bool,
    /// Where its log ends.
    pub log_end: i64,
    /// The replica's high watermark.
    pub high_watermark: i64,
}

/// Where a run puts what is observed, if it is observed. That outlives a panic.
#[derive(Clone, Default)]
pub(crate) struct Recorder(Option<Arc<Mutex<Recording>>>);

#[derive(Default)]
struct Recording {
    observed: Observed,
    has_stopped: bool,
}

impl Recorder {
    pub(crate) fn on() -> Recorder {
        Recorder(Some(Arc::default()))
    }

    pub(crate) fn is_on(&self) -> bool {
        self.0.is_some()
    }

    pub(crate) fn with(&self, change: impl FnOnce(&mut Observed)) {
        if let Some(mut recording) = self.0.as_ref().map(|recording| recording.lock())
            && !recording.has_stopped
        {
            change(&mut recording.observed);
        }
    }

    pub(crate) fn record(&self, at: Duration, node: &str, fact: impl FnOnce() -> Fact) {
        self.with(|observed| observed.journal.push(Entry { at, node: node.to_owned(), fact: fact() }));
    }

    pub(crate) fn stop(&self) {
        self.0.iter().for_each(|recording| recording.lock().has_stopped = true);
    }

    pub(crate) fn take(&self) -> Observed {
        self.0.as_ref().map(|recording| std::mem::take(&mut recording.lock().observed)).unwrap_or_default()
    }
}
