//! Watches every step of a run's nodes: for the checkers, for aimed faults, for coverage and for reports.

pub(super) mod aims;
pub(super) mod errors;
pub(super) mod journals;
pub(super) mod probes;
pub(super) mod scope;
pub(super) mod share_state;
pub(super) mod writes;

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use ottla_sim::{
    World,
    observer::{Delivery, Message, Observer, Segment, Step},
};

use self::{
    aims::Aims,
    errors::Errors,
    probes::{Probe, Probes},
    scope::Scope,
    share_state::StateWrites,
    writes::Writes,
};
use super::{
    decisions::{Decisions, Findings},
    observed::Recorder,
};
use crate::{
    NO_PANIC,
    journal::Fact,
    logs,
    plan::{self, Api, Fate, File, Plan, Point},
};

/// What a monitor has seen, and what it is to do.
pub(super) struct Watch {
    pub(super) writes: Writes,
    pub(super) share_state: StateWrites,
    pub(super) aims: Aims,
    pub(super) errors: Errors,
    pub(super) probes: Probes,
    pub(super) scope: Scope,
    pub(super) decisions: Decisions,
    pub(super) findings: Findings,
    /// When the pending sync of these files of a node began. Only a journal needs that.
    syncs: BTreeMap<(String, Vec<Arc<str>>), Vec<Duration>>,
}

/// The observer of a run's world.
pub(super) struct Monitor {
    watch: Mutex<Watch>,
    recorder: Recorder,
    /// A scenario has peers or processes, at which faults can be aimed.
    has_further_nodes: bool,
}

/// The number of a broker, by the name of its node.
pub(super) fn broker(node: &str) -> Option<usize> {
    node.strip_prefix('b')?.parse().ok()
}

/// Calls `visit` with the steps of a plan that a step of the world stands for.
fn named_steps(step: Step<'_>, mut visit: impl FnMut(plan::Step)) {
    match step {
        Step::Write { path, .. } => visit(plan::Step::Write(File::of(path))),
        Step::WriteBuffered(path) => visit(plan::Step::Write(File::of(path))),
        Step::Sync(paths) => paths.iter().for_each(|path| visit(plan::Step::Sync(File::of(path)))),
        Step::Synced { paths, has_failed: false } => {
            paths.iter().for_each(|path| visit(plan::Step::Synced(File::of(path))))
        }
        Step::Truncate { path, .. } => visit(plan::Step::Truncate(File::of(path))),
        Step::Rename { from, .. } => visit(plan::Step::Rename(File::of(from))),
        Step::Remove(path) => visit(plan::Step::Remove(File::of(path))),
        Step::Point(name) => Point::named(name).into_iter().for_each(|point| visit(plan::Step::Point(point))),
        Step::Send { messages, .. } => {
            for (message, api) in messages.iter().filter_map(|message| Some((message, Api::of(message.api)?)))
            {
                visit(if message.is_response { plan::Step::Response(api) } else { plan::Step::Request(api) });
            }
        }
        _ => {}
    }
}

impl Monitor {
    pub(super) fn new(world: &World, plan: &Plan, recorder: Recorder) -> Monitor {
        logs::REPORTS_INFO.set(recorder.is_on());
        let watch = Watch {
            writes: Writes::default(),
            share_state: StateWrites::default(),
            aims: Aims::new(world, plan),
            errors: Errors::new(plan),
            probes: Probes::default(),
            scope: Scope::new(plan),
            decisions: Decisions::new(plan),
            findings: Findings::default(),
            syncs: BTreeMap::new(),
        };
        Monitor { watch: Mutex::new(watch), recorder, has_further_nodes: plan.nodes < plan.hosts() }
    }

    /// The caller lets no node take a step while it holds this.
    pub(super) fn watch(&self) -> MutexGuard<'_, Watch> {
        self.watch.lock().expect(NO_PANIC)
    }

    /// Lets the faults strike that wait for this step of a node.
    fn aim(&self, watch: &mut Watch, world: &World, (node, name): (usize, &str), step: Step<'_>) {
        named_steps(step, |step| {
            if matches!(step, plan::Step::Truncate(_) | plan::Step::Rename(_) | plan::Step::Remove(_)) {
                watch.probes.reach(Probe::Step(step), world.elapsed());
            }
            if let Some(harm) = watch.aims.strike(world, node, step) {
                let now = world.elapsed();
                watch.probes.reach(Probe::Struck(step, harm), now);
                self.recorder.record(now, name, || Fact::Struck(format!("{step}, and right then {harm}")));
            }
        });
    }

    /// Adds a step to the journal.
    fn record(&self, watch: &mut Watch, now: Duration, node: &str, step: Step<'_>) {
        let fact = match step {
            Step::Write { path, at, bytes, .. } => {
                Fact::Wrote { path: path.clone(), at, bytes: bytes.clone() }
            }
            Step::Sync(paths) => {
                return watch.syncs.entry((node.to_owned(), paths.to_vec())).or_default().push(now);
            }
            Step::Synced { paths, has_failed } => {
                let pending = watch
                    .syncs
                    .get_mut(&(node.to_owned(), paths.to_vec()))
                    .filter(|pending| !pending.is_empty());
                Fact::Synced {
                    paths: paths.to_vec(),
                    began: pending.map_or(now, |pending| pending.remove(0)),
                    has_failed,
                }
            }
            Step::Truncate { path, len } => Fact::Truncated { path: path.to_owned(), len },
            Step::Rename { from, to } => Fact::Renamed { from: from.to_owned(), to: to.to_owned() },
            Step::Remove(path) => Fact::Removed(path.to_owned()),
            Step::Send { to, bytes, takes, messages } => {
                let request = messages
                    .iter()
                    .find(|message| !message.is_response)
                    .and_then(|message| Api::of(message.api));
                Fact::Sent { to: to.to_owned(), bytes, takes, request }
            }
            Step::Log(line) if line.text.starts_with(logs::INFO) => {
                Fact::Informed(line.text[logs::INFO.len()..].to_owned())
            }
            Step::Log(line) if !line.text.is_empty() => {
                Fact::Logged { is_error: line.is_error, text: line.text.clone() }
            }
            Step::Boot => Fact::Booted,
            Step::Crash(how) => {
                watch.syncs.retain(|(of, _), _| of != node);
                Fact::Crashed(how)
            }
            Step::Loss { path, from } => Fact::Lost { path: path.to_owned(), from },
            _ => return,
        };
        self.recorder.record(now, node, || fact);
    }
}

impl Observer for Monitor {
    fn step(&self, world: &World, name: &str, step: Step<'_>) {
        let node = broker(name);
        if node.is_none() && !self.recorder.is_on() && !self.has_further_nodes {
            return;
        }
        let (now, watch) = (world.elapsed(), &mut *self.watch());
        if self.recorder.is_on() {
            self.record(watch, now, name, step);
        }
        let Some(node) = node else {
            let Some(node) = watch.aims.number(name) else { return };
            if let Step::Log(line) = step {
                watch.probes.reach(Probe::Logged(line.source), now);
            }
            return self.aim(watch, world, (node, name), step);
        };
        watch.check_step(world, node, step);
        match step {
            Step::Write { path, inode, at, bytes } => {
                watch.writes.written(node, path, inode, at, bytes, now);
                watch.writes.note_local_start(world, node, path, bytes);
                watch.share_state.written(path, bytes, now);
            }
            Step::Rename { from, to } => {
                watch.writes.renamed(node, from, to);
                watch.writes.note_truncation(node, from, now);
            }
            Step::Truncate { path, .. } | Step::Remove(path) => watch.writes.note_truncation(node, path, now),
            Step::Blocked { task, path } => watch.errors.blocked(node, task, path),
            Step::Log(line) => {
                watch.probes.reach(Probe::Logged(line.source), now);
                watch.errors.logged(node, line);
            }
            _ => {}
        }
        self.aim(watch, world, (node, name), step);
    }

    fn segment(&self, world: &World, from: &str, segment: Segment<'_>) {
        self.watch().check_segment(world, from, segment);
    }

    fn delivery(&self, world: &World, from: &str, message: Message<'_>) -> Delivery {
        let mut watch = self.watch();
        let Some((api, fate)) = watch.aims.fate(world, from, message) else { return Delivery::Normal };
        let (delivery, kind) = match fate {
            Fate::Delay(ms) => (Delivery::Delayed(Duration::from_millis(ms)), Fate::Delay(0)),
            Fate::Drop => (Delivery::Dropped, Fate::Drop),
            Fate::Repeat(ms) => (Delivery::Repeated(Duration::from_millis(ms)), Fate::Repeat(0)),
        };
        watch.probes.reach(Probe::Message { api, is_response: message.is_response, kind }, world.elapsed());
        let what = if message.is_response { "response" } else { "request" };
        let words = format_args!("sends a {api} {what} to {}, which {fate}", message.to);
        world.remark(from, format_args!("fault: {words}"));
        self.recorder.record(world.elapsed(), from, || Fact::Struck(words.to_string()));
        delivery
    }

    fn stall(&self, world: &World, node: &str, point: &'static str) -> Duration {
        let mut watch = self.watch();
        let number = watch.aims.number(node);
        let Some((point, time)) = watch.aims.stall(world, number, point) else { return Duration::ZERO };
        watch.probes.reach(Probe::Stalled(point), world.elapsed());
        let words = format_args!("has a task that waits {time:?} at the race point {point:?}");
        world.remark(node, format_args!("fault: {words}"));
        self.recorder.record(world.elapsed(), node, || Fact::Struck(words.to_string()));
        time
    }
}
