//! What the brokers have acknowledged, and the check that their logs have it.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use futures_util::future::join_all;
use ottla_chaos_run::{journal::Fact, run::scenario::Control};
use ottla_client::{
    Client,
    cluster_admin::Place,
    producer::{Producer, ProducerConfig, ProducerRecord},
};
use ottla_core::{
    collect::FromItems,
    env::{Env, until},
};
use ottla_sim::SimEnv;
use parking_lot::Mutex;

use crate::{
    cluster::{create_topic, eventually},
    logs,
};

#[derive(Clone, Default)]
struct Partition {
    /// The number of each acknowledged record, by its offset.
    acknowledged: BTreeMap<i64, u64>,
    /// The records below this offset may be deleted.
    may_start: i64,
    /// Those below this one must be.
    must_start: i64,
}

#[derive(Clone)]
pub(crate) struct Ledger {
    run: Control,
    pub(crate) client: Client<SimEnv>,
    partitions: Arc<Mutex<BTreeMap<Place, Partition>>>,
}

fn value(number: u64) -> String {
    format!("{number:<300}")
}

fn producer(client: Client<SimEnv>, delivery_timeout: Duration) -> Producer<SimEnv> {
    let config = ProducerConfig { delivery_timeout, ..Default::default() };
    Producer::create(client, config).expect("the configuration is valid")
}

impl Ledger {
    pub(crate) fn new(run: &Control, client: &Client<SimEnv>) -> Ledger {
        Ledger { run: run.clone(), client: client.clone(), partitions: Arc::default() }
    }

    pub(crate) fn places(&self) -> Vec<Place> {
        self.partitions.lock().keys().cloned().collect()
    }

    pub(crate) async fn create(
        &self,
        topic: &str,
        (partitions, replicas): (i32, usize),
    ) -> Result<(), String> {
        create_topic(&self.client, topic, (partitions, replicas), &[]).await?;
        self.partitions
            .lock()
            .extend((0..partitions).map(|index| ((topic.to_owned(), index), Partition::default())));
        Ok(())
    }

    async fn send(&self, producer: &Producer<SimEnv>, place: &Place) -> Result<(), String> {
        let ((topic, index), number) = (place, self.client.env().random_u64());
        let record = ProducerRecord { partition: Some(*index), ..ProducerRecord::new(topic, value(number)) };
        let report = producer
            .deliver(record)
            .await
            .map_err(|e| format!("DIRS-5: {topic}-{index} takes no record in time: {e}"))?;
        let offset = report.offset;
        self.run.record("clients", || Fact::Acknowledged { partition: format!("{topic}-{index}"), offset });
        let earlier =
            self.partitions.lock().entry(place.clone()).or_default().acknowledged.insert(offset, number);
        if earlier.is_some() {
            self.run.fail(format!("DIRS-3: {topic}-{index} has acknowledged two records at offset {offset}"));
        }
        Ok(())
    }

    /// Does some `work`, and meanwhile writes to any partition, with pauses of up to `pause_max`.
    pub(crate) async fn beside_writes<T>(&self, pause_max: Duration, work: impl Future<Output = T>) -> T {
        until(Box::pin(self.produce(pause_max)), work).await.expect("the writes never end")
    }

    async fn produce(&self, pause_max: Duration) {
        let env = self.client.env();
        let producer = producer(self.client.clone(), Duration::from_secs(5));
        loop {
            let mut places = self.places();
            let place = places.swap_remove((env.random_u64() % places.len() as u64) as usize);
            let (ledger, producer) = (self.clone(), producer.clone());
            env.spawn("send", async move { drop(ledger.send(&producer, &place).await) });
            env.sleep(Duration::from_micros(env.random_u64() % pause_max.as_micros() as u64)).await;
        }
    }

    /// Writes a record to each of these partitions, and fails unless all are acknowledged in time.
    pub(crate) async fn write_each(&self, places: &[Place], within: Duration) -> Result<(), String> {
        self.send_each(&producer(self.client.clone(), within), places).await
    }

    async fn send_each(&self, producer: &Producer<SimEnv>, places: &[Place]) -> Result<(), String> {
        join_all(places.iter().map(|place| self.send(producer, place))).await.into_iter().collect()
    }

    /// Returns the times of several rounds with a record for each of these partitions.
    ///
    /// It has its own connections, because a response waits for those before it, which may be for a sick partition.
    pub(crate) async fn time_writes(
        &self,
        places: &[Place],
        rounds: usize,
        within: Duration,
    ) -> Result<Vec<Duration>, String> {
        let env = self.client.env();
        let producer = producer(self.client.reconfigured(self.client.config().clone()), within);
        let mut times = Vec::new();
        for _ in 0..rounds {
            env.sleep(Duration::from_millis(230)).await;
            let began = env.now();
            self.send_each(&producer, places).await?;
            times.push(env.now().since(began));
        }
        Ok(times)
    }

    /// Deletes the older half of a partition's acknowledged records, if it is one of these. If `must_hold`, no later
    /// leader may have them.
    pub(crate) async fn trim(&self, place: &Place, must_hold: bool) {
        let start = {
            let mut partitions = self.partitions.lock();
            let Some(Partition { acknowledged, may_start, .. }) = partitions.get_mut(place) else { return };
            let middle = acknowledged.iter().nth(acknowledged.len() / 2).map_or(0, |(offset, _)| *offset);
            *may_start = middle.max(*may_start);
            *may_start
        };
        if self.client.delete_records(&place.0, place.1, start).await.is_ok() && must_hold {
            self.partitions.lock().entry(place.clone()).or_default().must_start = start;
        }
    }

    /// Checks that each log has its acknowledged records, none twice, and none that was deleted. Returns their number.
    pub(crate) async fn verify(&self) -> Result<u64, String> {
        let (partitions, mut checked) = (self.partitions.lock().clone(), 0);
        for ((topic, index), Partition { acknowledged, may_start, must_start }) in partitions {
            let records =
                eventually(self.client.env(), async || logs::read(&self.client, &topic, index, false).await)
                    .await?;
            if let Some(first) = records.first().filter(|first| first.offset < must_start) {
                return Err(format!(
                    "DIRS-3: {topic}-{index} starts at {}, but was deleted up to {must_start}",
                    first.offset
                ));
            }
            if BTreeSet::from_items(records.iter().map(|record| &record.value)).len() < records.len() {
                return Err(format!("DIRS-3: {topic}-{index} has a record twice"));
            }
            let values =
                BTreeMap::from_items(records.iter().map(|record| (record.offset, record.value.as_deref())));
            for (offset, number) in acknowledged.range(may_start..) {
                if values.get(offset) != Some(&Some(value(*number).as_bytes())) {
                    return Err(format!(
                        "DIRS-3: {topic}-{index} has lost the acknowledged record at offset {offset}"
                    ));
                }
                checked += 1;
            }
        }
        Ok(checked)
    }
}
