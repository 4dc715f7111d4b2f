//! The requests of the operator's steps. They use the operations of `ottla-admin`, and report the effect of
//! each success to the checkers.

pub(crate) mod members;
mod shared_topic;

use std::time::Duration;

use bytes::Bytes;
use ottla_admin::{
    operation::{Error, Plan},
    outcomes::PartitionPlan,
    reassign::{self, progress::Progress},
    settings::{Edits, Values},
    topics::{self, Creation},
    upgrade,
};
use ottla_client::{
    Client,
    cluster_admin::Place,
    producer::{Producer, ProducerConfig, ProducerRecord},
};
use ottla_core::{
    env::{Env, until},
    types::Mono,
};
use ottla_sim::SimEnv;

use super::{
    effect::{CORDONED, Effect},
    notebook::Notebook,
    operator::{SIDE_TOPIC, UNSYNCED_TOPIC},
    target::Target,
};
use crate::plan::{self, OperatorStep, SharedPlan, Topic};

/// The partitions of each topic that the operator creates.
const PARTITIONS: i32 = 3;
/// How long the operator waits for a drain.
const DRAINED_WITHIN: Duration = Duration::from_secs(5);
/// How long a step's requests may take, in addition to its pause.
const DONE_WITHIN: Duration = Duration::from_secs(15);
/// The number of attempts for a request that the rest of a step depends on. `PAUSE` separates them.
const ATTEMPTS: usize = 4;
const PAUSE: Duration = Duration::from_millis(200);

/// Makes the requests of one step.
pub(crate) struct Procedure {
    client: Client<SimEnv>,
    notebook: Notebook,
    /// The step's position in the plan, which makes the names of its topics unique.
    number: usize,
    /// The topic whose replicas change.
    topic: &'static str,
    shared: SharedPlan,
    replicas: usize,
    fewest_replicas: usize,
    /// The node that the operator may add.
    last_node: i32,
}

impl Procedure {
    pub(crate) fn new(env: SimEnv, plan: &plan::Plan, notebook: Notebook, number: usize) -> Procedure {
        let topic = if plan.shared.is_some() { Topic::Shared } else { Topic::History };
        Procedure {
            client: Client::new(env, Target::of(plan).client_config()),
            notebook,
            number,
            topic: topic.name(),
            shared: plan.shared.unwrap_or_default(),
            replicas: plan.replicas(),
            fewest_replicas: plan.fewest_replicas(),
            last_node: plan.nodes as i32,
        }
    }

    /// Executes a step, and returns whether it succeeded. After a refusal or a timeout, the cluster is left
    /// as it is.
    pub(crate) async fn carry_out(self, step: OperatorStep) -> bool {
        let env = self.client.env();
        let pause = Duration::from_millis(step.for_ms());
        let result = until(env.sleep(pause + DONE_WITHIN), Box::pin(self.request(step, pause))).await;
        let result = result.map(|result| result.map_err(|error| error.message));
        env.trace(format_args!("{step:?}: {result:?}"));
        matches!(result, Some(Ok(())))
    }

    async fn request(&self, step: OperatorStep, pause: Duration) -> Result<(), Error> {
        match step {
            OperatorStep::Drain { node, gives_up, .. } => {
                let drained = self.drain(node as i32, pause, gives_up).await;
                self.client.alter_broker_config(Some(node as i32), CORDONED, None).await?;
                for name in ["before", "during", "after"] {
                    self.delete(&self.side_topic(name)).await;
                }
                drained
            }
            OperatorStep::AddNode { votes, gives_up } => self.add_node(self.last_node, votes, gives_up).await,
            OperatorStep::MoveAndBack { node, .. } => self.move_and_back(node as i32, pause).await,
            OperatorStep::Replicate { count, gives_up, .. } => {
                self.replicate(count).await?;
                if gives_up {
                    self.cancel().await?;
                }
                self.client.env().sleep(pause).await;
                self.replicate(self.replicas).await
            }
            OperatorStep::Reconfigure { .. } => {
                let topic = self.side_topic("idle");
                let result =
                    self.reconfigure(&topic, &[("flush.messages", "1"), ("segment.ms", "100")]).await;
                self.client.env().sleep(pause).await;
                self.delete(&topic).await;
                result
            }
            OperatorStep::ChangeCleanup { compact, retained_ms, retained_bytes, .. } => {
                self.change_cleanup(SharedPlan { compact, retained_ms, retained_bytes, ..self.shared }, pause)
                    .await
            }
            OperatorStep::AddPartition => self.add_partition().await,
            OperatorStep::Finalize { .. } => {
                let first = self.finalize().await;
                self.client.env().sleep(pause).await;
                first.and(self.finalize().await)
            }
            OperatorStep::ResetFlush => {
                let topic = format!("{UNSYNCED_TOPIC}{}", self.number);
                self.reconfigure(&topic, &[("flush.messages", "1000000")]).await
            }
            // These steps act on machines, or their requests are scheduled by the `faults` module.
            OperatorStep::Wait { .. }
            | OperatorStep::BackUpAndRestore { .. }
            | OperatorStep::Misconfigure { .. }
            | OperatorStep::ReplaceDisk { .. }
            | OperatorStep::RemoveNode { .. }
            | OperatorStep::RemoveVoter { .. } => Ok(()),
        }
    }

    fn side_topic(&self, name: &str) -> String {
        format!("{SIDE_TOPIC}{name}-{}", self.number)
    }

    fn now(&self) -> Mono {
        self.client.env().now()
    }

    fn report(&self, asked: Mono, effect: Effect) {
        self.notebook.confirmed(self.now().since(asked), effect);
    }

    /// Drains a broker, and creates a topic at each of three points: while the operator reviews the plan,
    /// while the reassignments run, and after the drain.
    async fn drain(&self, broker: i32, pause: Duration, gives_up: bool) -> Result<(), Error> {
        let env = self.client.env();
        let change = reassign::drain(&self.client, broker, None).await?;
        self.create(&self.side_topic("before")).await?;
        let asked = self.now();
        apply(change.plan).await?;
        if gives_up {
            return self.cancel().await;
        }
        self.create(&self.side_topic("during")).await?;
        let drained = reassign::await_drained(&self.client, broker, None, ignore);
        let Some(result) = until(env.sleep(DRAINED_WITHIN), Box::pin(drained)).await else {
            return self.cancel().await;
        };
        result?;
        self.report(asked, Effect::Drained(broker));
        env.sleep(pause).await;
        let topic = self.side_topic("after");
        let asked = self.now();
        self.create(&topic).await?;
        self.report(asked, Effect::CreatedAfterDrain { topic, drained: broker });
        Ok(())
    }

    async fn cancel(&self) -> Result<(), Error> {
        let change = reassign::cancel(&self.client, &[]).await?;
        apply(change.plan).await
    }

    /// Reassigns the topic's replicas away from `broker`, and back after `pause`. If no other broker is free,
    /// a partition has one replica fewer meanwhile.
    async fn move_and_back(&self, broker: i32, pause: Duration) -> Result<(), Error> {
        let names = [self.topic];
        let metadata = self.client.describe_topics(Some(&names[..])).await?;
        let mut moves = Vec::new();
        for topic in &metadata.topics {
            for partition in &topic.partitions {
                let before = partition.replica_nodes.clone();
                let mut after = before.clone();
                after.retain(|node| *node != broker);
                let spare = metadata.brokers.iter().find(|other| !before.contains(&other.node_id));
                after.extend(spare.map(|other| other.node_id));
                if before.contains(&broker) && after.len() >= self.fewest_replicas {
                    moves.push(((self.topic.to_owned(), partition.partition_index), before, after));
                }
            }
        }
        for (place, _, after) in &moves {
            self.move_partition(place, after).await?;
        }
        self.client.env().sleep(pause).await;
        for (place, before, _) in &moves {
            self.move_partition(place, before).await?;
        }
        Ok(())
    }

    async fn move_partition(&self, place: &Place, to: &[i32]) -> Result<(), Error> {
        let brokers = Vec::from_iter(to.iter().map(i32::to_string)).join(",");
        let texts = [format!("{}-{}={brokers}", place.0, place.1)];
        let asked = self.now();
        let change = reassign::move_partitions(&self.client, &texts, None).await?;
        apply(change.plan).await?;
        self.report(asked, Effect::Reassigned(place.clone(), to.to_vec()));
        Ok(())
    }

    async fn replicate(&self, count: usize) -> Result<(), Error> {
        let names = [self.topic.to_owned()];
        let settings = Values::new();
        let asked = self.now();
        let PartitionPlan { plan, outcomes } =
            reassign::replicate(&self.client, &names, count, None, &settings).await?;
        apply(plan).await?;
        for (place, _) in outcomes.take() {
            self.report(asked, Effect::Replicated(place, count));
        }
        Ok(())
    }

    /// Creates a topic, sets these settings, writes to each partition, and resets the settings.
    async fn reconfigure(&self, topic: &str, settings: &[(&'static str, &'static str)]) -> Result<(), Error> {
        self.create(topic).await?;
        for &(name, value) in settings {
            self.configure(topic, &[(name, Some(value.to_owned()))]).await?;
        }
        self.client.env().sleep(PAUSE).await;
        self.write(topic).await?;
        for &(name, _) in settings {
            self.configure(topic, &[(name, None)]).await?;
        }
        Ok(())
    }

    async fn write(&self, topic: &str) -> Result<(), Error> {
        let config = ProducerConfig { delivery_timeout: Duration::from_secs(2), ..ProducerConfig::default() };
        let producer = Producer::create(self.client.clone(), config)?;
        let mut receipts = Vec::new();
        for partition in 0..PARTITIONS {
            let record = ProducerRecord {
                partition: Some(partition),
                ..ProducerRecord::new(topic, Bytes::from_static(b"idle"))
            };
            receipts.push(producer.post(record).await);
        }
        // The settings are reset whether or not the records have arrived.
        for receipt in receipts {
            let _ = receipt.await;
        }
        Ok(())
    }

    /// Sets or resets settings of a topic in one request.
    async fn configure(&self, topic: &str, settings: &[(&'static str, Option<String>)]) -> Result<(), Error> {
        let mut edits = Edits::default();
        for (name, value) in settings {
            edits.values.insert((*name).to_owned(), value.clone());
        }
        let asked = self.now();
        self.alter(topic, &edits, None).await?;
        for (name, value) in settings.iter().cloned() {
            let topic = topic.to_owned();
            let effect = match value {
                Some(value) => Effect::Configured { topic, name, value },
                None => Effect::Reset { topic, name },
            };
            self.report(asked, effect);
        }
        Ok(())
    }

    async fn alter(&self, topic: &str, edits: &Edits, partitions: Option<i32>) -> Result<(), Error> {
        let names = [topic.to_owned()];
        let mut attempts = 1;
        while let Err(error) = self.try_alter(&names, edits, partitions).await {
            self.pause_after(error, &mut attempts).await?;
        }
        Ok(())
    }

    /// Alters topics and accepts any risk, because the topic is the operator's own or the checkers follow the
    /// change.
    async fn try_alter(&self, names: &[String], edits: &Edits, partitions: Option<i32>) -> Result<(), Error> {
        let plan = topics::alter(&self.client, names, edits, partitions).await?;
        plan.apply().await.map(drop)
    }

    async fn finalize(&self) -> Result<(), Error> {
        let asked = self.now();
        let mut attempts = 1;
        loop {
            let result = upgrade::finalize(&self.client).apply().await;
            match result {
                Ok((_, level)) => {
                    self.report(asked, Effect::Finalized(level));
                    return Ok(());
                }
                Err(error) => self.pause_after(error, &mut attempts).await?,
            }
        }
    }

    async fn create(&self, topic: &str) -> Result<(), Error> {
        let names = [topic.to_owned()];
        let mut attempts = 1;
        while let Err(error) = self.try_create(&names).await {
            self.pause_after(error, &mut attempts).await?;
        }
        Ok(())
    }

    async fn try_create(&self, names: &[String]) -> Result<(), Error> {
        let creation = Creation {
            partitions: PARTITIONS,
            replicas: self.replicas as i16,
            settings: Edits::default(),
            if_not_exists: true,
        };
        let plan = topics::create(&self.client, names, creation).await?;
        apply(plan).await
    }

    /// Pauses before the next attempt, or returns `error` if no attempt is left.
    async fn pause_after(&self, error: Error, attempts: &mut usize) -> Result<(), Error> {
        if *attempts == ATTEMPTS {
            return Err(error);
        }
        *attempts += 1;
        self.client.env().sleep(PAUSE).await;
        Ok(())
    }

    /// Deletes a topic. Errors are ignored, because the topic may never have been created.
    async fn delete(&self, topic: &str) {
        let asked = self.now();
        if self.client.delete_topic(topic).await.is_ok() {
            self.report(asked, Effect::Deleted(topic.to_owned()));
        }
    }
}

/// Applies an admin plan unless it has a risk, which the run's guarantees would not cover.
async fn apply(plan: Plan) -> Result<(), Error> {
    if let Some(risk) = plan.risks.first() {
        return Err(Error::invalid(risk.harm.clone()));
    }
    plan.apply().await.map(drop)
}

fn ignore(_: &[Progress]) {}
