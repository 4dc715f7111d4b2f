//! The clients of a rehearsal. They keep sending each broker requests for all partitions that it holds, so they find a new leader at
//! once, and stay with a replaced one for as long as it accepts records.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use ottla_client::{
    ClientConfig, ClientError, Codec,
    connection::Connection,
    messages::{
        ApiKey,
        generated::{
            fetch::{
                FetchRequest, FetchResponse,
                request::{FetchPartition, FetchTopic},
            },
            produce::{
                ProduceRequest, ProduceResponse,
                request::{PartitionProduceData, TopicProduceData},
            },
        },
    },
};
use ottla_core::{env::Env, record::BatchBuilder};
use ottla_sim::{
    SimEnv, World,
    observer::{Delivery, Message, Observer, Step},
};
use parking_lot::Mutex;

use super::nodes::address;
use crate::plan::Plan;

/// The simulated machine of the clients.
pub(super) const CLIENT: &str = "client";
/// The time between two requests, and the time for which a broker may hold one.
pub(super) const PACE: Duration = Duration::from_millis(500);
/// From this long before the faults until [`PACE`] after them, the brokers that they hit get many `acks=1` records.
pub(super) const BURST: Duration = Duration::from_millis(100);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Probe {
    AcksAll,
    AcksOne,
    Read,
}

/// A record that a broker has acknowledged.
pub(super) struct Acknowledged {
    pub(super) probe: Probe,
    pub(super) offset: i64,
    pub(super) number: u64,
    pub(super) at: Duration,
}

/// What the clients have seen. Partitions are known by their index in the plan.
#[derive(Default)]
pub(super) struct History {
    pub(super) acknowledged: BTreeMap<usize, Vec<Acknowledged>>,
    /// When each partition last served each probe, at each broker.
    pub(super) served: BTreeMap<(usize, i32, Probe), Duration>,
    /// When the faults strike.
    pub(super) faults_at: Option<Duration>,
    /// Whether the cluster has settled under the faults. Only then are all probes needed.
    pub(super) has_settled: bool,
    sent: u64,
}

impl History {
    /// When a partition acknowledged its `acks=all` records.
    pub(super) fn commits(&self, partition: usize) -> impl Iterator<Item = Duration> {
        let records = self.acknowledged.get(&partition).into_iter().flatten();
        records.filter(|record| record.probe == Probe::AcksAll).map(|record| record.at)
    }
}

/// Each partition of a plan is a topic of its own, since it has its own settings.
pub(super) fn topic(partition: usize) -> String {
    format!("t{partition}")
}

pub(super) fn partition_of(topic: &str) -> Option<usize> {
    topic.strip_prefix('t')?.parse().ok()
}

/// The value of a record. It is long enough for a few records to span disk sectors.
pub(super) fn value(number: u64) -> Vec<u8> {
    format!("{number:0>200}").into_bytes()
}

pub(super) fn start(world: &World, plan: &Plan, history: &Arc<Mutex<History>>) {
    let env = world.boot(CLIENT);
    for node in &plan.nodes {
        let held = (0..plan.partitions.len()).filter(|at| plan.partitions[*at].replicas.contains(&node.id));
        let topics: Vec<String> = held.map(topic).collect();
        if topics.is_empty() {
            continue;
        }
        for probe in [Probe::AcksAll, Probe::AcksOne, Probe::Read] {
            let (env, topics, history) = (env.clone(), topics.clone(), history.clone());
            let is_hit = plan.hits(node.id);
            world.spawn(CLIENT, Prober { env, broker: node.id, is_hit, topics, probe, history }.run());
        }
    }
}

/// Keeps the followers of stopping brokers a moment behind while those hand over, as they often are under load.
pub(super) struct SlowHandover {
    pub(super) stopping: Vec<String>,
    pub(super) history: Arc<Mutex<History>>,
}

impl Observer for SlowHandover {
    fn step(&self, _: &World, _: &str, _: Step<'_>) {}

    fn delivery(&self, world: &World, from: &str, message: Message<'_>) -> Delivery {
        let is_replication = message.is_response
            && message.api == ApiKey::Fetch as i16
            && self.stopping.iter().any(|name| name == from);
        let is_due = |at: Duration| (at..at + PACE).contains(&world.elapsed());
        match is_replication && self.history.lock().faults_at.is_some_and(is_due) {
            true => Delivery::Delayed(BURST),
            false => Delivery::Normal,
        }
    }
}

struct Prober {
    env: SimEnv,
    broker: i32,
    is_hit: bool,
    topics: Vec<String>,
    probe: Probe,
    history: Arc<Mutex<History>>,
}

impl Prober {
    async fn run(self) {
        let address = address(self.broker);
        let config = ClientConfig { request_timeout: 3 * PACE, ..ClientConfig::new(&address) };
        loop {
            if let Ok(connection) = Connection::open(&self.env, &address, &config).await {
                while self.ask(&connection).await.is_ok() {
                    self.env.sleep(self.pause()).await;
                }
                connection.close();
            }
            self.env.sleep(PACE).await;
        }
    }

    fn pause(&self) -> Duration {
        let (now, faults_at) = (self.env.world().elapsed(), self.history.lock().faults_at);
        match faults_at {
            Some(at) if self.probe == Probe::AcksOne && self.is_hit && now < at + PACE => {
                (at - BURST).saturating_sub(now).clamp(BURST / 5, PACE)
            }
            _ => PACE,
        }
    }

    /// Whether a request now could show anything. Most of a run's time would go into the others.
    fn is_needed(&self) -> bool {
        let (now, history) = (self.env.world().elapsed(), self.history.lock());
        let is_in_burst = history.faults_at.is_some_and(|at| now < at + 2 * PACE);
        match self.probe {
            Probe::AcksAll => true,
            Probe::AcksOne => history.has_settled || is_in_burst,
            Probe::Read => history.has_settled,
        }
    }

    async fn ask(&self, connection: &Connection<SimEnv>) -> Result<(), ClientError> {
        if !self.is_needed() {
            return Ok(());
        }
        match self.probe {
            Probe::AcksAll => self.produce(connection, -1).await,
            Probe::AcksOne => self.produce(connection, 1).await,
            Probe::Read => self.fetch(connection).await,
        }
    }

    async fn produce(&self, connection: &Connection<SimEnv>, acks: i16) -> Result<(), ClientError> {
        let number = {
            let mut history = self.history.lock();
            history.sent += 1;
            history.sent
        };
        let mut batch = BatchBuilder::new(Codec::None);
        batch.push(self.env.wall().0, None, Some(value(number).as_slice()), &[]);
        let batch = batch.build();
        let data = |name: &String| TopicProduceData {
            name: name.as_str().into(),
            partition_data: vec![PartitionProduceData { index: 0, records: Some(batch.clone()) }],
            ..Default::default()
        };
        let request = ProduceRequest {
            transactional_id: None,
            acks,
            timeout_ms: PACE.as_millis() as i32,
            topic_data: self.topics.iter().map(data).collect(),
            ..Default::default()
        };
        let response: ProduceResponse = connection.call_version(ApiKey::Produce, 11, &request).await?;
        let (at, probe, mut history) = (self.env.world().elapsed(), self.probe, self.history.lock());
        for topic in &response.responses {
            let written = topic.partition_responses.first().filter(|written| written.error_code == 0);
            if let Some((partition, written)) = partition_of(&topic.name).zip(written) {
                let record = Acknowledged { probe, offset: written.base_offset, number, at };
                history.acknowledged.entry(partition).or_default().push(record);
                history.served.insert((partition, self.broker, probe), at);
            }
        }
        Ok(())
    }

    async fn fetch(&self, connection: &Connection<SimEnv>) -> Result<(), ClientError> {
        let first =
            FetchPartition { current_leader_epoch: -1, partition_max_bytes: 512, ..Default::default() };
        let wanted = |name: &String| FetchTopic {
            topic: name.as_str().into(),
            partitions: vec![first.clone()],
            ..Default::default()
        };
        let request = FetchRequest {
            replica_id: -1,
            max_bytes: 1 << 20,
            session_epoch: -1,
            topics: self.topics.iter().map(wanted).collect(),
            ..Default::default()
        };
        let response: FetchResponse = connection.call_version(ApiKey::Fetch, 11, &request).await?;
        let (at, mut history) = (self.env.world().elapsed(), self.history.lock());
        for topic in &response.responses {
            let is_served = topic.partitions.first().is_some_and(|read| read.error_code == 0);
            if let Some(partition) = partition_of(&topic.topic).filter(|_| is_served) {
                history.served.insert((partition, self.broker, Probe::Read), at);
            }
        }
        Ok(())
    }
}
