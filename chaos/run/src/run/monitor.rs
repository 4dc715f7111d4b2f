//! Watches every step of a run's nodes: for the checkers, for aimed faults, for coverage and for reports.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use ottla_chaos_check::Subject;
use ottla_core::env::decision;
use ottla_sim::{
    World,
    observer::{Delivery, Message, Observer, Segment, Step},
};
use parking_lot::Mutex;

use crate::{
    checks::{
        decisions::{
            Brokers,
            wire::{Sent, Wire},
        },
        probes::Probe,
        watch::{SharedWatch, Watch},
    },
    cluster::{Cluster, recorder::Recorder},
    common::hosts::broker,
    excuses::DiskFault,
    faults::aims::SharedAims,
    journal::Fact,
    logs,
    plan::{self, Api, Fate, File, Plan, Point},
};

type PendingSync = (String, Vec<Arc<str>>);

/// The observer of a run's world.
pub(super) struct Monitor {
    watch: SharedWatch,
    aims: SharedAims,
    /// The start times of the pending syncs, by node and files. Only the journal needs them.
    syncs: Mutex<BTreeMap<PendingSync, Vec<Duration>>>,
    recorder: Recorder,
    /// The brokers and their connections, for the journal.
    brokers: Brokers,
    wire: Mutex<Wire>,
    /// A scenario has peers or processes, which faults can also target.
    has_extra_nodes: bool,
}

/// Calls `visit` with each plan step that corresponds to a step of the world.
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
    pub(super) fn new(plan: &Plan, watch: SharedWatch, aims: SharedAims, cluster: &Cluster<'_>) -> Monitor {
        let recorder = cluster.recorder.clone();
        logs::REPORTS_INFO.set(recorder.is_on());
        Monitor {
            watch,
            aims,
            syncs: Mutex::default(),
            recorder,
            brokers: Brokers::new(cluster.nodes.iter().map(|node| &node.served)),
            wire: Mutex::default(),
            has_extra_nodes: plan.nodes < plan.hosts(),
        }
    }

    /// Triggers the faults that wait for this step of a node.
    fn aim(&self, watch: &mut Watch, world: &World, (node, name): (usize, &str), step: Step<'_>) {
        named_steps(step, |step| {
            if matches!(step, plan::Step::Truncate(_) | plan::Step::Rename(_) | plan::Step::Remove(_)) {
                watch.probes.reach(Probe::Step(step), world.elapsed());
            }
            if let Some(harm) = self.aims.lock().strike(world, node, step) {
                let now = world.elapsed();
                watch.probes.reach(Probe::Struck(step, harm), now);
                self.recorder.record(now, name, || Fact::Struck(format!("{step}, and right then {harm}")));
            }
        });
    }

    /// Adds a step to the journal.
    fn record(&self, now: Duration, node: &str, step: Step<'_>) {
        let mut syncs = self.syncs.lock();
        let fact = match step {
            Step::Write { path, at, bytes, .. } => {
                Fact::Wrote { path: path.clone(), at, bytes: bytes.clone() }
            }
            Step::Sync(paths) => {
                return syncs.entry((node.to_owned(), paths.to_vec())).or_default().push(now);
            }
            Step::Synced { paths, has_failed } => {
                let pending =
                    syncs.get_mut(&(node.to_owned(), paths.to_vec())).filter(|pending| !pending.is_empty());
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
            Step::Decision(decision) => Fact::Decision {
                subject: match decision.subject {
                    decision::Subject::Partition(..) => Subject::Partition(decision.subject.to_string()),
                    decision::Subject::Broker(node) => Subject::Broker(node.0),
                    decision::Subject::Quorum => Subject::Quorum,
                    decision::Subject::Metadata => Subject::Metadata,
                },
                effect: decision.effect,
                peer: decision.peer.map(|peer| peer.0),
                words: decision.words.to_string(),
            },
            Step::Boot => Fact::Booted,
            Step::Crash(how) => {
                syncs.retain(|(of, _), _| of != node);
                Fact::Crashed(how)
            }
            Step::Loss { path, from } => Fact::Lost { path: path.to_owned(), from },
            _ => return,
        };
        self.recorder.record(now, node, || fact);
    }

    /// Adds the messages that a TCP segment completes to the journal. The sender's state is sampled first, so
    /// that the journal shows the state that led to them.
    fn record_segment(&self, now: Duration, from: &str, segment: Segment<'_>) {
        if let Some(node) = broker(from) {
            self.brokers.with(node, |running| self.recorder.sample(now, node, running));
        }
        if broker(if segment.is_response { from } else { segment.to }).is_none() {
            return;
        }
        self.wire.lock().take(segment, now, |sent| {
            let to = segment.to.to_owned();
            self.recorder.record(now, from, || match sent {
                Sent::Request(request) => Fact::Requested { to, request: Arc::new(request.clone()) },
                Sent::Response(call, response) => Fact::Responded {
                    to,
                    request: Arc::new(call.request.clone()),
                    response: Box::new(response.clone()),
                },
            });
        });
    }

    /// Processes a step of a node, or of one of its disks.
    fn take_step(&self, world: &World, name: &str, disk: Option<&Arc<str>>, step: Step<'_>) {
        let node = broker(name);
        if node.is_none() && !self.recorder.is_on() && !self.has_extra_nodes {
            return;
        }
        let (now, watch) = (world.elapsed(), &mut *self.watch.lock());
        if self.recorder.is_on() {
            self.record(now, name, step);
        }
        let Some(node) = node else {
            let Some(node) = self.aims.lock().number(name) else { return };
            if let Step::Log(line) = step {
                watch.probes.reach(Probe::Logged(line.source), now);
            }
            return self.aim(watch, world, (node, name), step);
        };
        watch.note_step(world, node, disk, step);
        self.aim(watch, world, (node, name), step);
    }
}

impl Observer for Monitor {
    fn step(&self, world: &World, name: &str, step: Step<'_>) {
        self.take_step(world, name, None, step);
    }

    fn disk_step(&self, world: &World, name: &str, disk: &Arc<str>, step: Step<'_>) {
        self.take_step(world, name, Some(disk), step);
    }

    fn segment(&self, world: &World, from: &str, segment: Segment<'_>) {
        if self.recorder.is_on() {
            self.record_segment(world.elapsed(), from, segment);
        }
        self.watch.lock().decision_checks().check_segment(world, from, segment);
    }

    fn delivery(&self, world: &World, from: &str, message: Message<'_>) -> Delivery {
        if self.aims.lock().is_early_candidate(from, message) {
            return Delivery::Dropped;
        }
        let mut watch = self.watch.lock();
        let Some((api, fate)) = self.aims.lock().fate(world, from, message) else { return Delivery::Normal };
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
        let mut watch = self.watch.lock();
        let number = self.aims.lock().number(node);
        if let Some(hold) = number.and_then(|number| self.aims.lock().hold(world.elapsed(), number, point)) {
            watch.probes.reach(Probe::Race(point), world.elapsed());
            let words = format_args!("is held for {} ms while {point}", hold.for_ms);
            world.remark(node, format_args!("fault: {words}"));
            self.recorder.record(world.elapsed(), node, || Fact::Struck(words.to_string()));
            return Duration::from_millis(hold.for_ms);
        }
        let Some((point, time)) = self.aims.lock().stall(world, node, point) else { return Duration::ZERO };
        watch.probes.reach(Probe::Stalled(point), world.elapsed());
        // To the broker, a stalled flusher looks like a hung disk.
        if let (Point::Synced, Some(number)) = (point, number) {
            watch.excuses.disks.note_disk_fault(number, DiskFault::HungDisk, world.elapsed() + time);
        }
        let words = format_args!("has a task that waits {time:?} at the race point {point:?}");
        world.remark(node, format_args!("fault: {words}"));
        self.recorder.record(world.elapsed(), node, || Fact::Struck(words.to_string()));
        time
    }
}
