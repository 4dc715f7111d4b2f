//! The requests of an operator, and the effect that each must have once it is confirmed.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use bytes::Bytes;
use ottla_client::{
    Client, ClientConfig, ClientError,
    cluster_admin::Place,
    producer::{Producer, ProducerConfig, ProducerRecord},
};
use ottla_core::{collect::CollectTree, controller::TopicImage, env::Env, record::Codec, types::Mono};
use parking_lot::Mutex;

use super::{effect::Effect, read_back::read_partition, target::TOPIC};
use crate::{
    common::settings::topic_configs,
    plan::{BrokerSetting, Setting, TieringPlan, Topic},
};

/// The name prefix of the temporary topics that the operator creates and deletes.
pub(crate) const SIDE_TOPIC: &str = "side-";
/// The name prefix of side topics that acknowledge records before they are synced, whatever the plan says.
pub(crate) const UNSYNCED_TOPIC: &str = "side-unsynced-";
/// The setting that marks a topic as recreated under the name of a deleted one. No client writes to such a
/// topic.
const RECREATED: (&str, &str) = ("retention.ms", "123456789");

/// For each partition, the offset below which operators have asked to delete records.
#[derive(Clone, Default)]
pub(crate) struct Trimmed(Arc<Mutex<BTreeMap<Place, i64>>>);

impl Trimmed {
    /// Allows the removal of a partition's records below an offset.
    pub(crate) fn note(&self, place: Place, to: i64) {
        self.0.lock().entry(place).and_modify(|at| *at = to.max(*at)).or_insert(to);
    }

    /// The offsets for the partitions of a topic.
    pub(crate) fn of(&self, topic: &str) -> BTreeMap<i32, i64> {
        let all = self.0.lock();
        all.iter().filter(|((name, _), _)| name == topic).map(|((_, index), to)| (*index, *to)).collect_tree()
    }
}

/// Whether a topic was recreated, and so must be empty although an earlier topic of its name was not.
pub(crate) fn is_recreated(topic: &TopicImage) -> bool {
    topic.configs.get(RECREATED.0).is_some_and(|value| value == RECREATED.1)
}

/// A request of an operator.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Operation {
    /// Reassigns a partition to the nodes that are not 0.
    Reassign(Topic, i32, [i32; 9]),
    GiveUp(i32),
    Elect,
    RemoveVoter(i32),
    Trim(Topic, i32),
    Configure(Setting),
    ConfigureBrokers(usize, BrokerSetting),
    /// Creates, changes and deletes a side topic: its number, its replication factor, and the pause between
    /// the steps.
    SideTopic(u64, i16, Duration),
    /// Reads a partition from its start.
    Read(i32),
}

/// Executes an operation, and does not retry it if it fails. `confirmed` is called with each effect and the
/// time that its request took.
pub(crate) async fn operate<E: Env>(
    env: E,
    config: ClientConfig,
    tiering: Option<TieringPlan>,
    operation: Operation,
    trimmed: Trimmed,
    confirmed: impl Fn(Duration, Effect) + Send + Sync + 'static,
) {
    let confirmed: Confirmed = Arc::new(confirmed);
    let operator = || Operator {
        client: Client::new(env.clone(), config.clone()),
        tiering,
        trimmed: trimmed.clone(),
        confirmed: confirmed.clone(),
    };
    let is_repeatable = matches!(
        operation,
        Operation::Reassign(..) | Operation::Configure(_) | Operation::ConfigureBrokers(..)
    );
    // A second operator sends the same request, which may find the change already made but not yet committed.
    if is_repeatable {
        let most_us = [1_000, 10_000, 300_000][(env.random_u64() % 3) as usize];
        let (pause, second) = (Duration::from_micros(env.random_u64() % most_us), operator());
        env.spawn("second-operator", async move {
            second.client.env().sleep(pause).await;
            carry_out(second, operation).await;
        });
    }
    carry_out(operator(), operation).await;
}

async fn carry_out<E: Env>(operator: Operator<E>, operation: Operation) {
    let env = operator.client.env().clone();
    let result = match operation {
        Operation::Reassign(topic, partition, to) => {
            operator
                .reassign(topic.name(), partition, Some(to.into_iter().filter(|node| *node != 0).collect()))
                .await
        }
        Operation::GiveUp(partition) => operator.reassign(TOPIC, partition, None).await,
        Operation::Elect => operator.elect().await,
        Operation::RemoveVoter(node) => operator.remove_voter(node).await,
        Operation::Trim(topic, partition) => operator.trim(topic.name(), partition).await,
        Operation::Configure(setting) => {
            let (name, value) = match setting {
                Setting::MinInSync(min) => ("min.insync.replicas", min.to_string()),
                Setting::SegmentMs(ms) => ("segment.ms", ms.to_string()),
                Setting::MessageBytes(bytes) => ("max.message.bytes", bytes.to_string()),
                Setting::Compression(Codec::None) => ("compression.type", "uncompressed".to_owned()),
                Setting::Compression(codec) => ("compression.type", codec.name().to_owned()),
            };
            operator.configure(TOPIC, name, value).await
        }
        Operation::ConfigureBrokers(node, setting) => {
            let ((name, value), node) = (setting.named(), (0 < node).then_some(node as i32));
            let effect = Effect::BrokersConfigured { node, name, value: value.to_string() };
            operator
                .confirm(effect, operator.client.alter_broker_config(node, name, Some(&value.to_string())))
                .await
        }
        Operation::SideTopic(number, replicas, pause) => {
            operator.side_topic(&format!("{SIDE_TOPIC}{number}"), replicas, pause).await
        }
        // A leader detects corruption only when somebody reads. The records are checked elsewhere.
        Operation::Read(partition) => {
            drop(read_partition(&env, &operator.client, TOPIC, partition).await);
            Ok(())
        }
    };
    env.trace(format_args!("{operation:?}: {result:?}"));
}

type Confirmed = Arc<dyn Fn(Duration, Effect) + Send + Sync>;

struct Operator<E: Env> {
    client: Client<E>,
    tiering: Option<TieringPlan>,
    trimmed: Trimmed,
    confirmed: Confirmed,
}

impl<E: Env> Operator<E> {
    fn report(&self, asked: Mono, effect: Effect) {
        (self.confirmed)(self.client.env().now().since(asked), effect);
    }

    async fn confirm<T>(
        &self,
        effect: Effect,
        request: impl Future<Output = Result<T, ClientError>>,
    ) -> Result<(), ClientError> {
        let asked = self.client.env().now();
        request.await.map(|_| self.report(asked, effect))
    }

    async fn reassign(&self, topic: &str, partition: i32, to: Option<Vec<i32>>) -> Result<(), ClientError> {
        let place = (topic.to_owned(), partition);
        let effect = match &to {
            Some(to) => Effect::Reassigned(place.clone(), to.clone()),
            None => Effect::Cancelled(place.clone()),
        };
        let request = async {
            self.client.reassign(&[(place, to)]).await?.into_iter().try_for_each(|(_, outcome)| outcome)
        };
        self.confirm(effect, request).await
    }

    async fn elect(&self) -> Result<(), ClientError> {
        let asked = self.client.env().now();
        let elected =
            self.client.elect(None, false).await?.into_iter().filter(|(_, outcome)| outcome.is_ok());
        elected.for_each(|(place, _)| self.report(asked, Effect::PreferredElected(place)));
        Ok(())
    }

    /// Removes a voter, which rejoins by itself through auto-join.
    async fn remove_voter(&self, node: i32) -> Result<(), ClientError> {
        let quorum = self.client.describe_quorum().await?;
        let partition = quorum.topics.first().and_then(|topic| topic.partitions.first());
        let Some(voter) =
            partition.and_then(|p| p.current_voters.iter().find(|voter| voter.replica_id == node))
        else {
            return Ok(());
        };
        self.confirm(Effect::VoterRemoved(node), self.client.remove_voter(node, voter.replica_directory_id))
            .await
    }

    async fn configure(&self, topic: &str, name: &'static str, value: String) -> Result<(), ClientError> {
        let effect = Effect::Configured { topic: topic.to_owned(), name, value: value.clone() };
        self.confirm(effect, self.client.alter_topic_config(topic, name, Some(&value))).await
    }

    /// Deletes the older half of a partition's records.
    async fn trim(&self, topic: &str, partition: i32) -> Result<(), ClientError> {
        let start = self.client.list_offset(topic, partition, -2).await?;
        let end = self.client.list_offset(topic, partition, -1).await?;
        let (place, to) = ((topic.to_owned(), partition), start + (end - start) / 2);
        // Record the offset first, because the deletion may take effect even if its response is lost.
        self.trimmed.note(place.clone(), to);
        self.confirm(Effect::Trimmed(place, to), self.client.delete_records(topic, partition, to)).await
    }

    async fn create(
        &self,
        topic: &str,
        replicas: i16,
        configs: &[(String, String)],
    ) -> Result<(), ClientError> {
        let effect = Effect::Created { topic: topic.to_owned(), partitions: 2, replicas: replicas as usize };
        self.confirm(effect, self.client.create_topic(topic, 2, replicas, configs)).await
    }

    async fn delete(&self, topic: &str) -> Result<(), ClientError> {
        self.confirm(Effect::Deleted(topic.to_owned()), self.client.delete_topic(topic)).await
    }

    /// Creates a topic, writes to it, alters it and deletes it. Then recreates it under the same name, and
    /// deletes it again.
    async fn side_topic(&self, topic: &str, replicas: i16, pause: Duration) -> Result<(), ClientError> {
        let env = self.client.env();
        self.create(topic, replicas, &topic_configs(self.tiering, topic, Vec::new())).await?;
        let config = ProducerConfig { delivery_timeout: Duration::from_secs(2), ..ProducerConfig::default() };
        let producer = Producer::create(self.client.clone(), config)?;
        let record = |partition| ProducerRecord {
            partition: Some(partition),
            ..ProducerRecord::new(topic, Bytes::from_static(b"beside"))
        };
        let receipts = [producer.post(record(0)).await, producer.post(record(1)).await];
        env.sleep(pause).await;
        let effect = Effect::Grown { topic: topic.to_owned(), partitions: 4 };
        let grown = self.confirm(effect, self.client.create_partitions(topic, 4)).await;
        let configured = self.configure(topic, "segment.ms", "1000".to_owned()).await;
        env.sleep(pause).await;
        self.delete(topic).await.and(grown).and(configured)?;
        // A record that is still being retried would reach the new topic.
        for receipt in receipts {
            receipt.await?;
        }
        self.create(topic, replicas, &[(RECREATED.0.to_owned(), RECREATED.1.to_owned())]).await?;
        env.sleep(pause).await;
        self.delete(topic).await
    }
}
