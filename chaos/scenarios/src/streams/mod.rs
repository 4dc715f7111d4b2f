//! Runs an application of `ottla-streams` in the simulator: three brokers and several instances, under crashes, power losses, network
//! partitions and rebalances. A seed decides all of that, so a failure replays.

mod expectation;
#[cfg(test)]
mod generated;
mod instances;
mod shop;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use futures_util::future::{BoxFuture, join3, try_join_all};
use ottla_chaos_plan::{Fault, Plan};
use ottla_chaos_run::run::scenario::Control;
use ottla_client::{
    Client,
    partitioner::partition_of,
    producer::{Producer, ProducerConfig, ProducerRecord},
};
use ottla_core::{collect::FromItems, env::Env};
use ottla_sim::SimEnv;
use ottla_streams::{Config, Streams, TestRecord, Topic, Topology};

pub(crate) use self::shop::SCENARIO;
use self::{expectation::Expectation, instances::Instances};
use crate::{
    Outcome,
    cluster::{client_of, create_topic, eventually, wait_for_brokers},
    faults::loses_replicas,
    logs::read,
};

const APPLICATION: &str = "app";
/// How long no topic must have grown before correct output counts as complete. Results can follow the commit of their input: windows
/// after a repartitioning close when their task learns that the others have caught up, and asynchronous calls end later.
const QUIET: Duration = Duration::from_secs(5);
/// The same for output that differs from what is expected. Each further repartitioning can delay a result, without a record in between.
const QUIET_IF_WRONG: Duration = Duration::from_secs(20);

/// The end offsets of topics, by name and partition.
type Ends = BTreeMap<(String, i32), i64>;

/// Queries an instance, which has this host, for as long as it runs.
type Query = Arc<dyn Fn(Streams, String) -> BoxFuture<'static, ()> + Send + Sync>;

/// The conditions of a [`Simulation`] that its plan depends on.
struct Conditions {
    instances: usize,
    /// How long faults strike, if they do.
    faults_last: Option<Duration>,
}

/// Runs the simulation that `build` makes for a seed. It tests the application, so the costly checks of the cluster are left out.
fn simulate(
    seed: u64,
    conditions: &Conditions,
    build: impl FnOnce(&Control) -> Result<Simulation, String> + Send + 'static,
) -> Outcome {
    let seconds = conditions.faults_last.map_or(1, |time| time.as_secs().clamp(1, 86_400));
    let mut plan = Plan { seconds, ..SCENARIO.plan(seed) };
    plan.scenario_mut().processes = conditions.instances;
    plan.set_feature("rebalances", &conditions.faults_last.is_some().to_string());
    // They make runs longer, and an application chooses its commit interval itself.
    ["evictions", "slow_commits"].into_iter().for_each(|feature| plan.set_feature(feature, "false"));
    let mut plan = SCENARIO.with_faults(plan);
    let (nodes, has_faults) = (plan.nodes, conditions.faults_last.is_some());
    // An application may choose fewer replicas for its topics.
    let is_of_instance = |fault: &Fault| matches!(fault, Fault::LoseDisk { node, .. } if nodes < *node);
    plan.events.retain(|event| has_faults && (!loses_replicas(&event.fault) || is_of_instance(&event.fault)));
    if let Err(why) = plan.validate() {
        return Outcome { result: Err(why), trace_hash: 0, trace: Vec::new() };
    }
    SCENARIO.run_alone(&plan, 200, move |run| {
        Box::pin(async move {
            let simulation = build(&run)?;
            simulation.run(run).await
        })
    })
}

/// A topology, its input, and the output that it must give whatever fails.
///
/// Records of one partition keep their order. The order between partitions, and after a repartitioning, depends on the seed.
#[derive(Clone)]
pub struct Simulation {
    topology: Topology,
    partitions: i32,
    instances: usize,
    has_faults: bool,
    faults_last: Duration,
    partitioner: fn(&[u8], usize) -> i32,
    configure: Arc<dyn Fn(&mut Config) + Send + Sync>,
    preloaded: Vec<TestRecord>,
    input: Vec<TestRecord>,
    /// The first record that could not be encoded.
    mistake: Option<String>,
    expectations: Vec<Expectation>,
    query: Option<Query>,
}

impl Simulation {
    /// A simulation with 2 partitions for each topic, 3 instances and 30 simulated seconds of faults.
    pub fn new(topology: &Topology) -> Simulation {
        Simulation {
            topology: topology.clone(),
            partitions: 2,
            instances: 3,
            has_faults: true,
            faults_last: Duration::from_secs(30),
            partitioner: partition_of,
            configure: Arc::new(|_| {}),
            preloaded: Vec::new(),
            input: Vec::new(),
            mistake: None,
            expectations: Vec::new(),
            query: None,
        }
    }

    /// Sets the partition count of the input and output topics.
    pub fn partitions(self, partitions: u16) -> Simulation {
        Simulation { partitions: partitions.max(1).into(), ..self }
    }

    /// Sets the number of instances.
    pub fn instances(self, instances: usize) -> Simulation {
        Simulation { instances: instances.max(1), ..self }
    }

    /// Sets how long faults strike and input arrives, in simulated time.
    pub fn faults_last(self, faults_last: Duration) -> Simulation {
        Simulation { faults_last, ..self }
    }

    /// Injects no faults. The seed still decides the schedule, and input still arrives for the time of [`faults_last`](Self::faults_last).
    pub fn without_faults(self) -> Simulation {
        Simulation { has_faults: false, ..self }
    }

    /// Sets the function that gives an input record's partition, from its key and the partition count. Default: that of Java's producer.
    pub fn partitioner(self, partitioner: fn(&[u8], usize) -> i32) -> Simulation {
        Simulation { partitioner, ..self }
    }

    /// Changes each instance's configuration, after the seed has chosen its storage and its intervals.
    pub fn configure(self, configure: impl Fn(&mut Config) + Send + Sync + 'static) -> Simulation {
        Simulation { configure: Arc::new(configure), ..self }
    }

    /// Adds input: keys, values and times. It is written while the faults strike, with the topics merged by time.
    pub fn input<K: 'static, V: 'static>(
        mut self,
        topic: impl Into<Topic<K, V>>,
        records: impl IntoIterator<Item = (K, V, i64)>,
    ) -> Simulation {
        let mut added = self.encode(&topic.into(), records).into_iter().peekable();
        let mut merged = Vec::new();
        for known in std::mem::take(&mut self.input) {
            merged.extend(std::iter::from_fn(|| added.next_if(|record| record.time < known.time)));
            merged.push(known);
        }
        self.input = merged.into_iter().chain(added).collect();
        self
    }

    /// Adds input that is there before any instance starts, such as that of a global table.
    pub fn preloaded<K: 'static, V: 'static>(
        mut self,
        topic: impl Into<Topic<K, V>>,
        records: impl IntoIterator<Item = (K, V, i64)>,
    ) -> Simulation {
        let records = self.encode(&topic.into(), records);
        self.preloaded.extend(records);
        self
    }

    /// Requires that a topic gets exactly these keys and values, each as often as given, in any order. Compute them from the input with
    /// a reference function.
    pub fn expect_records<K, V>(
        mut self,
        topic: impl Into<Topic<K, V>>,
        records: impl IntoIterator<Item = (K, V)>,
    ) -> Simulation
    where
        K: std::fmt::Debug + 'static,
        V: std::fmt::Debug + 'static,
    {
        let topic = topic.into();
        let records = self.encode(&topic, records.into_iter().map(|(key, value)| (key, value, 0)));
        self.expectations.push(Expectation::new(topic, records, false));
        self
    }

    /// Requires that the last value of each key in a topic is this one, and that any other key was deleted.
    pub fn expect_table<K, V>(
        self,
        topic: impl Into<Topic<K, V>>,
        rows: impl IntoIterator<Item = (K, V)>,
    ) -> Simulation
    where
        K: std::fmt::Debug + 'static,
        V: std::fmt::Debug + 'static,
    {
        let mut simulation = self.expect_records(topic, rows);
        simulation.expectations.last_mut().expect("it was just added").is_table = true;
        simulation
    }

    /// Runs one seed. Its result is an error if an instance fails, the input is not processed once the faults have ended, or the output
    /// differs from what is expected.
    pub fn simulate(&self, seed: u64) -> Outcome {
        let simulation = self.clone();
        let faults_last = self.has_faults.then_some(self.faults_last);
        simulate(seed, &Conditions { instances: self.instances, faults_last }, move |_| Ok(simulation))
    }

    fn encode<K: 'static, V: 'static>(
        &mut self,
        topic: &Topic<K, V>,
        records: impl IntoIterator<Item = (K, V, i64)>,
    ) -> Vec<TestRecord> {
        let encoded: Result<_, _> =
            records.into_iter().map(|(key, value, time)| TestRecord::new(topic, key, value, time)).collect();
        encoded.map_err(|error| self.mistake.get_or_insert(error.to_string())).unwrap_or_default()
    }

    async fn run(self, run: Control) -> Result<(), String> {
        self.mistake.clone().map_or(Ok(()), Err)?;
        let written_topics =
            BTreeSet::from_items(self.input.iter().chain(&self.preloaded).map(|record| &*record.topic));
        if let Some(topic) = written_topics.iter().find(|topic| !self.topology.reads(topic)) {
            return Err(format!("the topology does not read {topic}"));
        }
        let (env, world) = (run.env(), run.world());
        let admin = client_of(&run, env, run.brokers());
        let mut outputs = self.topology.output_topics();
        outputs.extend(self.expectations.iter().map(|expectation| expectation.topic.as_str()));
        let inputs = self.topology.input_topics();
        wait_for_brokers(&run, &admin).await?;
        let (topics, shape) =
            (&(&inputs | &written_topics) | &outputs, (self.partitions, run.plan().replicas()));
        try_join_all(topics.into_iter().map(|topic| create_topic(&admin, topic, shape, &[]))).await?;
        self.write(&admin, &self.preloaded, Duration::ZERO).await?;

        let instances = Instances::start(&run, &self);
        let input = self.write(&admin, &self.input, self.faults_last);
        join3(input, instances.come_and_go(), instances.evict()).await.0?;
        run.heal().await;
        // The topology does not list the topics that match its patterns.
        let mut consumed = self.topology.consumed_topics(APPLICATION);
        consumed.extend(written_topics.difference(&inputs).map(|topic| topic.to_string()));
        let (mut last_ends, mut last_growth) = (Ends::new(), world.elapsed());
        let verdict = eventually(env, async || {
            let mut ends = processed_ends(&admin, &consumed).await?;
            ends.extend(end_offsets(&admin, outputs.iter().copied()).await?);
            if ends != last_ends {
                (last_ends, last_growth) = (ends, world.elapsed());
            }
            let quiet = world.elapsed() - last_growth;
            (QUIET <= quiet).then_some(()).ok_or("the topics still grow")?;
            match self.check(&self.read_output(&admin).await?) {
                Err(difference) if quiet < QUIET_IF_WRONG => Err(difference),
                verdict => Ok(verdict),
            }
        })
        .await;
        run.count("records checked", verdict??);
        instances.finish();
        Ok(())
    }

    /// Compares the output with the expectations, and returns the number of its records.
    fn check(&self, output: &[Vec<crate::logs::Record>]) -> Result<u64, String> {
        self.expectations
            .iter()
            .zip(output)
            .try_for_each(|(expectation, records)| expectation.check(records))?;
        Ok(output.iter().map(|records| records.len() as u64).sum())
    }

    async fn read_output(&self, admin: &Client<SimEnv>) -> Result<Vec<Vec<crate::logs::Record>>, String> {
        let mut all = Vec::new();
        for expectation in &self.expectations {
            let mut records = Vec::new();
            for partition in 0..self.partitions {
                records.extend(read(admin, &expectation.topic, partition, true).await?);
            }
            all.push(records);
        }
        Ok(all)
    }

    /// Writes records once each, spread over `time`.
    async fn write(
        &self,
        client: &Client<SimEnv>,
        records: &[TestRecord],
        time: Duration,
    ) -> Result<(), String> {
        let producer = Producer::create(
            client.clone(),
            ProducerConfig { delivery_timeout: time + Duration::from_secs(600), ..ProducerConfig::default() },
        )
        .map_err(|error| error.to_string())?;
        let mut receipts = Vec::new();
        for TestRecord { topic, key, value, time: timestamp, .. } in records.iter().cloned() {
            client.env().sleep(time / records.len() as u32).await;
            let record = ProducerRecord {
                partition: key.as_ref().map(|key| (self.partitioner)(key, self.partitions as usize)),
                key: key.map(Into::into),
                value: value.map(Into::into),
                ..ProducerRecord::new(&topic, "")
            };
            receipts.push(producer.post(record.with_timestamp(timestamp)).await);
        }
        for receipt in receipts {
            receipt.await.map_err(|error| format!("the input cannot be written: {error}"))?;
        }
        Ok(())
    }
}

async fn end_offsets(admin: &Client<SimEnv>, topics: impl IntoIterator<Item = &str>) -> Result<Ends, String> {
    let mut ends = Ends::new();
    for topic in topics {
        let failed = |error| format!("{topic}: {error}");
        for partition in 0..admin.partitions(topic).await.map_err(failed)? {
            ends.insert(
                (topic.to_owned(), partition),
                admin.list_offset(topic, partition, -1).await.map_err(failed)?,
            );
        }
    }
    Ok(ends)
}

/// The ends of topics that the application consumes, if it has committed them all.
async fn processed_ends(admin: &Client<SimEnv>, topics: &BTreeSet<String>) -> Result<Ends, String> {
    let committed = admin.stable_offsets(APPLICATION).await.map_err(|error| error.to_string())?;
    let ends = end_offsets(admin, topics.iter().map(String::as_str)).await?;
    for (place @ (topic, partition), end) in &ends {
        let offset = committed.get(place).copied().unwrap_or(0);
        if offset != *end {
            return Err(format!("{topic}-{partition} is processed up to offset {offset} of {end}"));
        }
    }
    Ok(ends)
}
