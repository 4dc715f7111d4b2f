//! Records the events of a run for its report.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use ottla_broker::{Running, inspect::ReplicaState};
use ottla_core::types::{PartitionIndex, Uuid};
use ottla_sim::SimEnv;
use parking_lot::Mutex;

use crate::{
    common::hosts::{broker, name},
    journal::{Entry, Fact, QuorumState},
    plan::Fault,
};

/// The observations of a run.
#[derive(Clone, Debug, Default)]
pub struct Observed {
    /// The faults that have begun, with their start times and the nodes that they resolved to.
    pub faults: Vec<(Duration, Fault)>,
    /// All events, in time order.
    pub journal: Vec<Entry>,
}

/// Collects the observations of a run, if recording is on. The recording is shared, so it survives a panic of
/// the run.
#[derive(Clone, Default)]
pub(crate) struct Recorder(Option<Arc<Mutex<Recording>>>);

#[derive(Default)]
struct Recording {
    observed: Observed,
    /// The last journaled state of each running broker.
    sampled: BTreeMap<usize, Sample>,
    has_stopped: bool,
}

#[derive(Default)]
struct Sample {
    quorum: Option<QuorumState>,
    replicas: BTreeMap<(Uuid, PartitionIndex), ReplicaState>,
}

impl Recorder {
    pub(crate) fn on() -> Recorder {
        Recorder(Some(Arc::default()))
    }

    pub(crate) fn is_on(&self) -> bool {
        self.0.is_some()
    }

    fn with(&self, change: impl FnOnce(&mut Recording)) {
        if let Some(mut recording) = self.0.as_ref().map(|recording| recording.lock())
            && !recording.has_stopped
        {
            change(&mut recording);
        }
    }

    pub(crate) fn record(&self, at: Duration, node: &str, fact: impl FnOnce() -> Fact) {
        self.with(|recording| {
            let fact = fact();
            if let (Fact::Crashed(_), Some(node)) = (&fact, broker(node)) {
                recording.sampled.remove(&node);
            }
            recording.observed.journal.push(Entry { at, node: node.to_owned(), fact });
        });
    }

    /// Records that a fault begins. An aimed fault is recorded later, once its target node is known.
    pub(crate) fn begin_fault(&self, at: Duration, fault: Fault) {
        if !matches!(fault, Fault::At { .. } | Fault::AtStep { .. } | Fault::AtEvent { .. }) {
            self.with(|recording| recording.observed.faults.push((at, fault)));
        }
    }

    /// Records what has changed in a broker's replicas and in its view of the quorum.
    pub(crate) fn sample(&self, at: Duration, node: usize, running: &Running<SimEnv>) {
        self.with(|Recording { observed, sampled, .. }| {
            let (view, last) = (running.quorum(), sampled.entry(node).or_default());
            let mut record = |fact| observed.journal.push(Entry { at, node: name(node), fact });
            let quorum = QuorumState {
                epoch: view.epoch.0,
                leader: view.leader.map(|leader| leader.0),
                is_controller: view.controls.is_some(),
                voters: view.members.voters.iter().map(|(voter, _)| voter.0).collect(),
                replayed: view.replayed.0,
            };
            if last.quorum.replace(quorum.clone()).as_ref() != Some(&quorum) {
                record(Fact::Quorum(quorum));
            }
            for state in running.replicas() {
                if last.replicas.insert((state.topic_id, state.index), state.clone()).as_ref() != Some(&state)
                {
                    record(Fact::Replica { state: Box::new(state), replayed: view.replayed.0 });
                }
            }
        });
    }

    pub(crate) fn stop(&self) {
        self.0.iter().for_each(|recording| recording.lock().has_stopped = true);
    }

    pub(crate) fn take(&self) -> Observed {
        self.0.as_ref().map(|recording| std::mem::take(&mut recording.lock().observed)).unwrap_or_default()
    }
}
