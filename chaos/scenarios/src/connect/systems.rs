//! The systems outside the cluster: a database with a log of changes in shards, and a target that stores its offsets.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use ottla_connect::{
    Connector, Context, Error, Partition, Plugins, Result, Sink, SinkBatch, Source, SourceBatch, async_trait,
    data::{Data, Record, Value},
};
use ottla_core::env::Env;
use ottla_sim::SimEnv;
use parking_lot::Mutex;
use serde_json::json;

pub(super) const TOPIC: &str = "changes";
pub(super) const SHARDS: usize = 3;

/// Both outlive the workers. The changes of a shard are the numbers from 0.
#[derive(Default)]
pub(super) struct Systems {
    /// How many changes each shard has.
    pub(super) written: [i64; SHARDS],
    /// Below this, a shard's changes were confirmed and are gone.
    forgotten: [i64; SHARDS],
    /// What the target has of each shard.
    pub(super) stored: [Vec<i64>; SHARDS],
    offsets: BTreeMap<Partition, i64>,
    pub(super) starts: u64,
    /// Batches of a late task that the target has refused.
    pub(super) refused: u64,
    /// Calls now and then fail or take long.
    pub(super) is_unreliable: bool,
}

pub(super) type Shared = Arc<Mutex<Systems>>;

struct Task {
    env: SimEnv,
    systems: Shared,
    /// The next change of each of a source's shards.
    next: BTreeMap<usize, i64>,
    /// What a sink has last seen of the target's offsets.
    known: BTreeMap<Partition, Option<i64>>,
}

pub(super) fn plugins(env: &SimEnv, systems: &Shared) -> Plugins {
    let (env, systems, mut plugins) = (env.clone(), systems.clone(), Plugins::default());
    let start = move |context: Context| {
        systems.lock().starts += 1;
        let resumed = |shard| {
            (
                shard,
                context
                    .offset(&json!({"shard": shard}))
                    .and_then(|offset| offset["next"].as_i64())
                    .unwrap_or(0),
            )
        };
        let next = (0..SHARDS).filter(|shard| shard % context.tasks == context.task).map(resumed).collect();
        std::future::ready(Ok(Task {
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
        let (systems, draw) = (self.systems.lock(), self.env.random_u64());
        for (shard, next) in self.next.iter_mut().filter(|(shard, next)| **next < systems.written[**shard]) {
            if *next < systems.forgotten[*shard] {
                return Err(Error::task(format_args!("shard {shard} no longer has change {next}")));
            }
            let (end, key) =
                (systems.written[*shard].min(*next + 40), Data::schemaless(Value::Int(*shard as i64)));
            batch.records.extend((*next..end).map(|change| {
                Record::new(TOPIC, Data::schemaless(Value::Int(change))).with_key(key.clone())
            }));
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
        Ok(())
    }
}

#[async_trait]
impl Sink for Task {
    async fn put(&mut self, batch: SinkBatch<'_>) -> Result<()> {
        self.call().await?;
        {
            let mut systems = self.systems.lock();
            if batch
                .ends
                .keys()
                .any(|partition| self.known.get(partition) != Some(&systems.offsets.get(partition).copied()))
            {
                systems.refused += 1;
                return Err(Error::task("another task has written meanwhile"));
            }
            for record in batch.records {
                let (Value::Int(shard), Value::Int(change)) = (&record.key.value, &record.value.value) else {
                    panic!("a record has changed: {record:?}")
                };
                systems.stored[*shard as usize].push(*change);
            }
            systems.offsets.extend(batch.ends.clone());
            self.known.extend(batch.ends.iter().map(|(partition, end)| (partition.clone(), Some(*end))));
        }
        // The response may be lost too.
        self.call().await
    }

    async fn resume(&mut self, partition: &Partition) -> Result<Option<i64>> {
        let offset = self.systems.lock().offsets.get(partition).copied();
        self.known.insert(partition.clone(), offset);
        Ok(offset)
    }
}
