//! Counts the brokers' steps, begins the faults, and notes what the brokers write and log.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use ottla_core::{env::disk::parent, record::batch::batches};
use ottla_sim::{
    World,
    observer::{LogLine, Observer, Step},
};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::mpsc::UnboundedSender;

use crate::{
    harms::{Event, begin_harm},
    history::{Fault, Harm},
    shape::{Shape, TOPIC, host},
    states::check_truncation,
};

/// Something that a history can reach.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Probe {
    /// The log statement in this file and line.
    Logged(&'static str, u32),
    /// The marked state with this index.
    Situation(usize),
    /// A fault has struck during the operation with this name.
    Struck(Harm, &'static str),
}

/// A batch as a node has written it.
#[derive(Clone)]
pub(crate) struct Written {
    pub(crate) bytes: Bytes,
    pub(crate) at: Duration,
}

#[derive(Default)]
pub(crate) struct Seen {
    /// The operation that the script runs. Steps count only while there is one.
    pub(crate) operation: Option<&'static str>,
    pub(crate) steps: u64,
    pub(crate) struck: usize,
    /// The number of faults, and of operations after which requests may fail for a while.
    pub(crate) disruptions: u64,
    /// When a separate controller last lost power. Heartbeats on its silent connections can then miss a session timeout.
    pub(crate) controller_lost_at: Option<Duration>,
    /// The brokers that may still have a connection to a broker that has lost power. Their next request on it fails.
    pub(crate) with_broken_connection: BTreeSet<usize>,
    /// The number of events that the supervisors have yet to finish.
    pub(crate) pending_events: usize,
    /// The nodes whose disk has had a fault since their process has started.
    pub(crate) faulty: BTreeSet<usize>,
    /// Whether any disk has had one.
    pub(crate) has_failed_writes: bool,
    /// A segment is damaged, so its node and that one's followers may log errors.
    pub(crate) has_damage: bool,
    /// The number of changes of the topic's files.
    pub(crate) file_changes: u64,
    /// By node and directory, the last batch that was written at each offset.
    pub(crate) written: BTreeMap<(usize, String), BTreeMap<i64, Written>>,
    pub(crate) probes: BTreeSet<Probe>,
    pub(crate) violation: Option<String>,
    /// How many more nodes may lose their unsynced records.
    losses_left: u32,
    /// The last one is next.
    faults: Vec<Fault>,
}

impl Seen {
    /// Whether one more node may lose its unsynced records, without the loss of an acknowledged one.
    pub(crate) fn take_loss(&mut self) -> bool {
        self.losses_left.checked_sub(1).map(|left| self.losses_left = left).is_some()
    }

    pub(crate) fn note_faulty(&mut self, node: usize) {
        self.faulty.insert(node);
        self.has_failed_writes = true;
    }

    fn note_write(&mut self, node: usize, path: &str, bytes: &Bytes, at: Duration) {
        let written = self.written.entry((node, parent(path).to_owned())).or_default();
        for (position, batch) in batches(bytes) {
            let bytes = bytes.slice(position..position + batch.size().expect("the batch is complete"));
            written.insert(batch.base_offset().0, Written { bytes, at });
        }
    }

    fn note_line(&mut self, node: usize, LogLine { source: (file, line), is_error, text }: &LogLine) {
        self.probes.insert(Probe::Logged(file, *line));
        // The script fills the coordinator on purpose.
        let is_warning = !text.is_empty() && !text.contains("ottla.groups.max");
        let id = match is_error {
            true if !self.faulty.contains(&node) && !self.has_damage => "ERROR LOGGED",
            false if is_warning && self.operation.is_some() && self.disruptions == 0 => "FALSE ALARM",
            _ => return,
        };
        self.violation.get_or_insert(format!("{id}: node {node} logs \"{text}\" at {file}:{line}"));
    }
}

pub(crate) struct Monitor {
    seen: Mutex<Seen>,
    dirs: &'static [&'static str],
    /// The supervisor of each node, from node 1 on.
    supervisors: Vec<UnboundedSender<Event>>,
}

fn is_of_topic(path: &str) -> bool {
    parent(path).split_once('-').is_some_and(|(topic, index)| topic == TOPIC && index.len() == 1)
}

impl Monitor {
    pub(crate) fn new(shape: &Shape, faults: &[Fault], supervisors: Vec<UnboundedSender<Event>>) -> Monitor {
        let mut faults = faults.to_vec();
        faults.sort_by_key(|fault| fault.step);
        faults.reverse();
        let losses_left = if shape.log.sync_each() { u32::MAX } else { shape.is_replicated().into() };
        Monitor {
            seen: Mutex::new(Seen { faults, losses_left, ..Seen::default() }),
            dirs: shape.dirs,
            supervisors,
        }
    }

    /// The caller lets no node take a step while it holds this.
    pub(crate) fn lock(&self) -> MutexGuard<'_, Seen> {
        self.seen.lock()
    }

    pub(crate) fn disruptions(&self) -> u64 {
        self.lock().disruptions
    }

    pub(crate) fn disrupt(&self) {
        self.lock().disruptions += 1;
    }

    pub(crate) fn notify(&self, node: usize, event: Event) {
        self.lock().pending_events += 1;
        // The supervisors end with the script, before the nodes do.
        _ = self.supervisors[node - 1].send(event);
    }

    /// Counts a step, and returns the harm that is due.
    fn count_step(&self, node: usize) -> Option<Harm> {
        let seen = &mut *self.lock();
        let operation = seen.operation?;
        seen.steps += 1;
        let mut harm = seen.faults.pop_if(|fault| fault.step <= seen.steps)?.harm;
        let may_lose = !matches!(harm, Harm::Process | Harm::FullDisk | Harm::Pause | Harm::Isolate);
        if may_lose && !seen.take_loss() {
            harm = Harm::Process;
        }
        seen.struck += 1;
        seen.disruptions += 1;
        seen.probes.insert(Probe::Struck(harm, operation));
        if matches!(harm, Harm::FailedCall | Harm::FailedSync | Harm::FullDisk | Harm::SpaceTaken) {
            seen.note_faulty(node);
        }
        Some(harm)
    }
}

impl Observer for Monitor {
    fn step(&self, world: &World, name: &str, step: Step<'_>) {
        let Some(node) = name.strip_prefix('b').and_then(|number| number.parse().ok()) else { return };
        let changes_topic = match step {
            Step::Write { path, bytes, .. } => {
                if is_of_topic(path) && path.ends_with(".log") {
                    self.lock().note_write(node, path, bytes, world.elapsed());
                }
                is_of_topic(path)
            }
            Step::Truncate { path, .. } => {
                if is_of_topic(path) && path.ends_with(".log") && !self.lock().has_damage {
                    let violation = check_truncation(world, self.dirs, node, path).err();
                    let seen = &mut *self.lock();
                    seen.violation = seen.violation.take().or(violation);
                }
                is_of_topic(path)
            }
            Step::WriteBuffered(path) | Step::Rename { from: path, .. } | Step::Remove(path) => {
                is_of_topic(path)
            }
            Step::Sync(paths) => paths.iter().map(Arc::as_ref).any(is_of_topic),
            Step::Synced { .. } | Step::Point(_) | Step::Send { .. } => false,
            Step::Log(line) => return self.lock().note_line(node, line),
            _ => return,
        };
        self.lock().file_changes += u64::from(changes_topic);
        if let Some(harm) = self.count_step(node) {
            world.remark(name, format_args!("fault: {}@{}", harm.name(), self.lock().steps));
            begin_harm(world, &host(node), harm);
            self.notify(node, Event::Struck(harm));
        }
    }
}
