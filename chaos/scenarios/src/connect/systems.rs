//! The systems outside the cluster: a database with a log of changes in shards, and a target that stores its offsets.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use ottla_chaos_plan::Plan;
use ottla_chaos_run::{journal::Fact, run::scenario::Control};
use ottla_connect::{
    Connector, Context, Error, Partition, Plugins, Result, Sink, SinkBatch, Source, SourceBatch, async_trait,
    data::{Data, Record, Value},
};
use ottla_core::{collect::CollectTree, env::Env};
use ottla_sim::SimEnv;
use parking_lot::Mutex;
use serde_json::json;

use crate::features::Features;

pub(super) const TOPIC: &str = "changes";
pub(super) const DEAD_LETTERS: &str = "rejected";
pub(super) const SHARDS: usize = 3;

/// Whether a connector that rejects records rejects this change.
pub(super) fn is_bad(change: i64) -> bool {
    change % 13 == 5
}

/// How far the changes of each shard have arrived somewhere.
#[derive(Clone, Copy, Default)]
pub(super) struct Progress {
    next: [i64; SHARDS],
    lacks_bad_ones: bool,
    may_repeat: bool,
}

impl Progress {
    pub(super) fn new(lacks_bad_ones: bool, may_repeat: bool) -> Progress {
        Progress { next: [0; SHARDS], lacks_bad_ones, may_repeat }
    }

    /// Records the next change. One that is repeated, missing or out of order is an error.
    pub(super) fn add(&mut self, shard: usize, change: i64) -> Result<(), String> {
        let next = &mut self.next[shard];
        if change == *next {
            *next += 1 + i64::from(self.lacks_bad_ones && is_bad(change + 1));
        } else if *next < change || !self.may_repeat {
            return Err(format!("has change {change} of shard-{shard} where {next} belongs"));
        }
        Ok(())
    }

    pub(super) fn missing(&self, place: &str, written: [i64; SHARDS]) -> Option<String> {
        let shard = (0..SHARDS).find(|shard| self.next[*shard] < written[*shard])?;
        Some(format!("{place} has {} of {} changes of shard-{shard}", self.next[shard], written[shard]))
    }
}

/// Both outlive the workers. The changes of a shard are the numbers from 0.
#[derive(Default)]
pub(super) struct Systems {
    /// How many changes each shard has.
    pub(super) written: [i64; SHARDS],
    /// Below this, a shard's changes were confirmed and are gone.
    forgotten: [i64; SHARDS],
    /// What the target has of each shard.
    pub(super) stored: Progress,
    offsets: BTreeMap<Partition, i64>,
    /// Calls now and then fail or take long.
    pub(super) is_unreliable: bool,
}

pub(super) type Shared = Arc<Mutex<Systems>>;

pub(super) fn new(plan: &Plan) -> Shared {
    let stored = Progress::new(plan.word("bad_records") != "none", plan.word("sink") == "group");
    Arc::new(Mutex::new(Systems { stored, ..Systems::default() }))
}

struct Task {
    run: Control,
    /// Such as `task in-0`.
    name: String,
    env: SimEnv,
    systems: Shared,
    /// The next change of each of a source's shards.
    next: BTreeMap<usize, i64>,
    /// What a sink has last seen of the target's offsets.
    known: BTreeMap<Partition, Option<i64>>,
}

pub(super) fn plugins(run: &Control, env: &SimEnv, systems: &Shared) -> Plugins {
    let (run, env, systems, mut plugins) = (run.clone(), env.clone(), systems.clone(), Plugins::default());
    let start = move |context: Context| {
        run.count("task starts", 1);
        let resumed = |shard| {
            (
                shard,
                context
                    .offset(&json!({"shard": shard}))
                    .and_then(|offset| offset["next"].as_i64())
                    .unwrap_or(0),
            )
        };
        let next: BTreeMap<usize, i64> =
            (0..SHARDS).filter(|shard| shard % context.tasks == context.task).map(resumed).collect_tree();
        for (shard, next) in next.iter().filter(|_| context.name == "in") {
            run.note(
                &format!("task in-{}", context.task),
                format_args!("starts at change {next} of shard-{shard}"),
            );
        }
        std::future::ready(Ok(Task {
            run: run.clone(),
            name: format!("task {}-{}", context.name, context.task),
            env: env.clone(),
            systems: systems.clone(),
            next,
            known: BTreeMap::new(),
        }))
    };
    plugins.add_connector(Connector::source("Database", Vec::new(), start.clone()).with_tasks(SHARDS));
    plugins.add_connector(Connector::sink("Target", Vec::new(), start));
    plugins
}

impl Task {
    /// Stores changes in the target. If it has offsets, it stores those with them, and refuses a late task.
    fn store(&mut self, changes: &[(usize, i64)], ends: &BTreeMap<Partition, i64>) -> Result<()> {
        let mut systems = self.systems.lock();
        if self.run.plan().word("sink") == "own" {
            if ends
                .keys()
                .any(|partition| self.known.get(partition) != Some(&systems.offsets.get(partition).copied()))
            {
                self.run.count("late batches", 1);
                return Err(Error::task("another task has written meanwhile"));
            }
            systems.offsets.extend(ends.clone());
            self.known.extend(ends.iter().map(|(partition, end)| (partition.clone(), Some(*end))));
        }
        for run in changes.chunk_by(|one, other| one.0 == other.0) {
            let ((shard, first), count) = (run[0], run.len());
            self.run
                .note(&self.name, format_args!("stores {count} changes of shard-{shard}, from {first} on"));
        }
        let name = |(shard, change): &(usize, i64)| format!("change {change} of shard-{shard}");
        self.run.record(&self.name, || Fact::Stored(changes.iter().map(name).collect()));
        if let Err(why) = changes.iter().try_for_each(|(shard, change)| systems.stored.add(*shard, *change)) {
            self.run.fail(format!("CONNECT-2: the target {why}"));
        }
        Ok(())
    }

    /// A long call lets another worker take the task over meanwhile.
    async fn call(&self) -> Result<()> {
        let (draw, is_unreliable) = (self.env.random_u64(), self.systems.lock().is_unreliable);
        let millis = if is_unreliable && draw.is_multiple_of(61) { 4_000 } else { draw % 400 };
        self.env.sleep(Duration::from_millis(millis)).await;
        if is_unreliable && draw.is_multiple_of(67) {
            Err(Error::task("the connection was lost"))
        } else {
            Ok(())
        }
    }
}

#[async_trait]
impl Source for Task {
    async fn poll(&mut self, batch: &mut SourceBatch) -> Result<()> {
        self.call().await?;
        let rejects = self.run.plan().word("bad_records") == "source";
        let (systems, draw) = (self.systems.lock(), self.env.random_u64());
        for (shard, next) in self.next.iter_mut().filter(|(shard, next)| **next < systems.written[**shard]) {
            if *next < systems.forgotten[*shard] {
                return Err(Error::task(format_args!("shard {shard} no longer has change {next}")));
            }
            let (end, key) =
                (systems.written[*shard].min(*next + 40), Data::schemaless(Value::Int(*shard as i64)));
            for change in *next..end {
                if rejects && is_bad(change) {
                    batch.reject(TOPIC, json!([shard, change]).to_string(), "the change is bad".into());
                } else {
                    batch
                        .records
                        .push(Record::new(TOPIC, Data::schemaless(Value::Int(change))).with_key(key.clone()));
                }
            }
            *next = end;
            batch.set_offset(&json!({"shard": shard}), json!({"next": end}));
        }
        (batch.has_more, batch.is_unfinished) = (draw.is_multiple_of(3), draw.is_multiple_of(5));
        Ok(())
    }

    /// Only every other shard forgets, so that on the others a stale offset shows as a duplicate.
    async fn committed(&mut self) -> Result<()> {
        let forgotten = &mut self.systems.lock().forgotten;
        self.next
            .iter()
            .filter(|(shard, _)| *shard % 2 == 1)
            .for_each(|(shard, next)| forgotten[*shard] = forgotten[*shard].max(*next));
        for (shard, next) in &self.next {
            self.run.note(&self.name, format_args!("has committed shard-{shard} below change {next}"));
        }
        Ok(())
    }
}

#[async_trait]
impl Sink for Task {
    async fn put(&mut self, batch: SinkBatch<'_>) -> Result<()> {
        self.call().await?;
        let (rejects, mut changes) = (self.run.plan().word("bad_records") == "sink", Vec::new());
        for (index, record) in batch.records.iter().enumerate() {
            let (Value::Int(shard), Value::Int(change)) = (&record.key.value, &record.value.value) else {
                panic!("a record has changed: {record:?}")
            };
            if rejects && is_bad(*change) {
                batch.rejections.reject(index, "the change is bad".into()).await?;
            } else {
                changes.push((*shard as usize, *change));
            }
        }
        self.store(&changes, batch.ends)?;
        // The response may be lost too.
        self.call().await
    }

    async fn resume(&mut self, partition: &Partition) -> Result<Option<i64>> {
        let offset = self.systems.lock().offsets.get(partition).copied();
        self.known.insert(partition.clone(), offset);
        if let (Some(offset), (topic, index)) = (offset, partition) {
            self.run.record(&self.name, || Fact::Resumed { partition: format!("{topic}-{index}"), offset });
        }
        Ok(offset)
    }
}
