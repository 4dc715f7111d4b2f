//! The two clusters of a run, what their copier promises, and the faults that the workload adds.

use std::{
    cell::{Cell, RefCell},
    fmt,
    time::Duration,
};

use ottla_chaos_plan::{Fate, Fault};
use ottla_chaos_run::run::scenario::{Control, TopicChecks};
use ottla_core::env::Env;
use ottla_sim::{
    Crash, SimEnv,
    draw::{Draws, Stream},
};

use super::{
    ledger::{Ledger, TABLE},
    side::{Place, Side},
};
use crate::{cluster::create_topic, features::Features};

/// How a copy relates to its source.
#[derive(Clone, Copy)]
pub(super) struct Promise {
    /// Offsets are the same, and deletions are copied. Otherwise it is a mirror.
    pub(super) is_link: bool,
    /// What the target puts before the name of a topic.
    pub(super) prefix: &'static str,
    /// No record is repeated, and the copy has none of its own.
    pub(super) is_exact: bool,
    /// Aborted records become ordinary ones.
    pub(super) copies_aborted: bool,
    /// Deleted records stop no partition if all groups have read them.
    pub(super) skips_consumed: bool,
}

/// The rules that both scenarios check, by their numbers in `docs/internals/invariants.md`.
#[derive(Clone, Copy)]
pub(super) enum Rule {
    Complete = 1,
    Faithful = 2,
    Stops = 3,
    Groups = 4,
    Settings = 5,
    Status = 6,
}

pub(super) struct Pair {
    pub(super) run: Control,
    pub(super) source: Side,
    pub(super) target: Side,
    pub(super) promise: Promise,
    pub(super) ledger: RefCell<Ledger>,
    /// How often the clusters have changed their roles.
    pub(super) reversals: u32,
    /// The number of the present step, from 1 on.
    pub(super) step: u64,
    /// Each step has its own, so that it stays the same when the shrinker removes another.
    draws: RefCell<Stream>,
    is_quiet: Cell<bool>,
}

impl Pair {
    pub(super) fn new(run: &Control, promise: Promise) -> Pair {
        Pair {
            run: run.clone(),
            source: Side::new(run, run.peers()),
            target: Side::new(run, run.brokers()),
            promise,
            ledger: RefCell::default(),
            reversals: 0,
            step: 0,
            draws: RefCell::new(Draws::new(run.plan().seed).stream("operator's step", 0)),
            is_quiet: Cell::new(false),
        }
    }

    pub(super) fn env(&self) -> &SimEnv {
        self.run.env()
    }

    pub(super) fn begin_step(&mut self) {
        self.step += 1;
        self.draws.replace(Draws::new(self.run.plan().seed).stream("operator's step", self.step));
    }

    pub(super) fn reverse(&mut self) {
        std::mem::swap(&mut self.source, &mut self.target);
        self.reversals += 1;
        self.ledger.get_mut().offsets.clear();
        self.note(format_args!("uses {} as the source", self.source.bootstrap()));
    }

    pub(super) fn draw(&self, bound: u64) -> u64 {
        self.draws.borrow_mut().below(bound)
    }

    /// Whether to interrupt the copying during a step.
    pub(super) fn draw_interruption(&self) -> bool {
        0 < self.draw(3) && self.run.plan().is_on("interruptions")
    }

    pub(super) async fn sleep_ms(&self, ms: u64) {
        self.env().sleep(Duration::from_millis(ms)).await;
    }

    pub(super) fn note(&self, words: fmt::Arguments<'_>) {
        self.run.note("clients", words);
    }

    pub(super) fn violation(&self, rule: Rule, sentence: impl fmt::Display) -> String {
        format!("{}-{}: {sentence}", if self.promise.is_link { "LINK" } else { "MIRROR" }, rule as u8)
    }

    /// The partitions of the selected topics.
    pub(super) fn places(&self) -> Vec<Place> {
        let ledger = self.ledger.borrow();
        let all = ledger.topics.iter();
        all.flat_map(|(topic, count)| (0..*count).map(move |index| (topic.clone(), index))).collect()
    }

    pub(super) fn places_of(&self, topic: &str) -> Vec<Place> {
        self.places().into_iter().filter(|place| place.0 == topic).collect()
    }

    pub(super) fn topics(&self) -> Vec<String> {
        self.ledger.borrow().topics.keys().cloned().collect()
    }

    /// The name of a topic on the target.
    pub(super) fn copy_name(&self, topic: &str) -> String {
        format!("{}{topic}", self.promise.prefix)
    }

    pub(super) fn copy_of(&self, (topic, index): &Place) -> Place {
        (self.copy_name(topic), *index)
    }

    /// Creates a selected topic in the source.
    pub(super) async fn create(&self, topic: &str, partitions: i32) -> Result<(), String> {
        self.create_with(topic, (partitions, self.source.nodes.len().min(self.replicas_max())), &[]).await
    }

    pub(super) async fn create_with(
        &self,
        topic: &str,
        shape: (i32, usize),
        more: &[(&str, &str)],
    ) -> Result<(), String> {
        let mut configs =
            vec![("segment.ms", "1000"), ("message.timestamp.type", self.run.plan().word("timestamps"))];
        if topic == TABLE {
            configs.extend([
                ("cleanup.policy", "compact"),
                ("min.cleanable.dirty.ratio", "0.01"),
                ("delete.retention.ms", "2000"),
            ]);
        }
        configs.extend_from_slice(more);
        self.run.check_topic(topic, TopicChecks::None);
        self.note(format_args!("creates {topic} in the source"));
        create_topic(&self.source.client, topic, shape, &configs).await?;
        self.ledger.borrow_mut().topics.insert(topic.to_owned(), shape.0);
        Ok(())
    }

    pub(super) async fn delete_copy(&self, topic: &str) -> Result<(), String> {
        self.note(format_args!("deletes the copy of {topic}"));
        self.ledger.borrow_mut().deleted_copies.insert(topic.to_owned());
        self.target.delete(&self.copy_name(topic)).await
    }

    fn replicas_max(&self) -> usize {
        if self.source.nodes == self.run.brokers() { self.run.plan().replicas() } else { 3 }
    }

    /// Whether the plan's faults, and the requests that they have held up, are known to be over.
    pub(super) fn is_quiet(&self) -> bool {
        self.is_quiet.get()
    }

    /// Waits for that. It must precede a request that an earlier one would undo by arriving late.
    pub(super) async fn quiet(&self) {
        if self.is_quiet() {
            return;
        }
        self.run.calm().await;
        let delays = self.run.plan().events.iter().map(|event| match event.fault {
            Fault::Message { fate: Fate::Delay(ms) | Fate::Repeat(ms), .. } => ms,
            Fault::Stall { by_ms, .. } => by_ms,
            _ => 0,
        });
        self.sleep_ms(delays.max().unwrap_or(0) + 300).await;
        self.is_quiet.set(true);
    }

    /// Whether the workload may add faults now.
    pub(super) fn is_disturbed(&self) -> bool {
        self.is_quiet() && self.step <= super::STEPS.len() as u64 && self.run.plan().is_on("disturbances")
    }

    /// Lets any fault strike any node within this many milliseconds, and waits for its end.
    pub(super) async fn disturb(&self, within_ms: u64) {
        self.strike(within_ms, 8).await;
    }

    /// The same with crashes only, which hold up no request.
    pub(super) async fn crash_any(&self, within_ms: u64) {
        self.strike(within_ms, 4).await;
    }

    async fn strike(&self, within_ms: u64, kinds: u64) {
        if !self.is_disturbed() {
            return;
        }
        self.sleep_ms(self.draw(within_ms)).await;
        let (processes, target) = (self.run.processes(), &self.target.nodes);
        let nodes = match self.draw(4) {
            0 => self.source.nodes.clone(),
            1 | 2 if !processes.is_empty() => processes,
            _ => target.clone(),
        };
        let (node, for_ms) = (nodes.start + self.draw(nodes.len() as u64) as usize, 50 + self.draw(3_000));
        let faults = match self.draw(kinds) {
            0 => vec![Fault::Down { node, how: Crash::Process, for_ms }],
            1 => vec![Fault::Down { node, how: Crash::Power, for_ms }],
            2 => nodes.map(|node| Fault::Down { node, how: Crash::Power, for_ms }).collect(),
            3 => vec![Fault::Reset { node }],
            4 | 5 => vec![Fault::Pause { node, for_ms }],
            6 if 1 < self.run.plan().nodes => vec![Fault::Cut { node, for_ms }],
            _ => vec![Fault::Isolate { node, outward: true, inward: true, for_ms }],
        };
        for fault in faults {
            self.note(format_args!("injects a fault: {}", self.run.plan().in_words(&fault)));
            self.run.inject(fault);
        }
        self.run.count("disturbances", 1);
        self.sleep_ms(for_ms + 100).await;
    }

    /// Repeats a check until it passes, and returns its last violation after this many seconds.
    pub(super) async fn within<T>(
        &self,
        seconds: u64,
        mut check: impl AsyncFnMut() -> Result<T, String>,
    ) -> Result<T, String> {
        let deadline = self.env().now() + Duration::from_secs(seconds);
        loop {
            match check().await {
                Err(_) if self.env().now() < deadline => self.sleep_ms(700).await,
                result => return result,
            }
        }
    }
}
