//! The clients of an idle week: the data that they write, and the queries that show whether it is still
//! retained.

use std::time::Duration;

use ottla_client::{
    Client, ClientError, ErrorCode,
    consumer::ConsumerRecord,
    group::{GroupConfig, GroupConsumer, Protocol},
    group_admin::Offsets,
    producer::{Producer, ProducerConfig, ProducerRecord},
    transaction::TransactionalProducer,
};
use ottla_core::env::{Env, until};
use ottla_sim::SimEnv;

use super::{read_back::read_partition, target::Target};

/// The topic that is written only before and after the week.
const OLD: &str = "days-old";
/// The topic that is written during the week.
const YOUNG: &str = "days-young";
/// The compacted topic.
pub(crate) const TABLE: &str = "days-table";
pub(crate) const TOPICS: [&str; 3] = [OLD, YOUNG, TABLE];

/// The group that has offsets and no member.
const EMPTY_GROUP: &str = "days-empty";
/// The group whose member waits for records of [`OLD`].
const LIVE_GROUP: &str = "days-live";
const TRANSACTIONAL_ID: &str = "days";

const DELETED_KEY: &str = "deleted";
const LIVE_KEY: &str = "live";

/// Something that the cluster retains for a limited time.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Item {
    OldRecords,
    YoungRecords,
    ProducerIds,
    TransactionalId,
    OffsetsOfEmptyGroup,
    OffsetsOfLiveGroup,
    LiveKey,
    /// The value of the deleted key, with or without its tombstone.
    DeletedValue,
    /// That value without its tombstone.
    DeletedKey,
    Tombstone,
}

fn producer_config() -> ProducerConfig {
    ProducerConfig { delivery_timeout: Duration::from_secs(20), ..ProducerConfig::default() }
}

/// Commits whatever it reads, and nothing otherwise, until its node goes down.
async fn run_member(client: Client<SimEnv>, protocol: Protocol) {
    let env = client.env().clone();
    let config = GroupConfig { protocol, auto_commit: None, ..GroupConfig::new(LIVE_GROUP, &[OLD]) };
    let mut member = GroupConsumer::new(client, config, Box::new(|_| {}));
    let mut must_commit = false;
    loop {
        let polled = if must_commit {
            until(env.sleep(Duration::from_secs(1)), member.poll()).await
        } else {
            Some(member.poll().await)
        };
        match polled {
            Some(Ok(records)) => must_commit |= !records.is_empty(),
            Some(Err(_)) => env.sleep(Duration::from_millis(100)).await,
            None => {}
        }
        must_commit = must_commit && member.commit().await.is_err();
    }
}

pub(crate) struct IdleClients {
    client: Client<SimEnv>,
    target: Target,
    /// The idempotent producer that stays idle during the week. It writes only to [`OLD`].
    producer: Producer<SimEnv>,
    transactional: Option<TransactionalProducer<SimEnv>>,
}

impl IdleClients {
    pub(crate) fn new(env: SimEnv, target: Target) -> IdleClients {
        let client = Client::new(env, target.client_config());
        let producer = Producer::create(client.clone(), producer_config()).expect("the settings are valid");
        IdleClients { client, target, producer, transactional: None }
    }

    pub(crate) async fn create_topics(&self) -> Result<(), String> {
        for topic in TOPICS {
            let policy = if topic == TABLE { "compact" } else { "delete" };
            let settings = [("cleanup.policy".to_owned(), policy.to_owned())];
            match self.client.create_topic(topic, 1, self.target.replicas, &settings).await {
                Ok(()) | Err(ClientError::Broker(ErrorCode::TopicAlreadyExists, _)) => {}
                Err(e) => return Err(e.to_string()),
            }
        }
        Ok(())
    }

    pub(crate) fn start_member(&self, protocol: Protocol) {
        let env = self.client.env();
        env.spawn("member", run_member(Client::new(env.clone(), self.target.client_config()), protocol));
    }

    /// Writes a record with the idle producer, and returns its offset.
    pub(crate) async fn write_old(&self) -> Result<i64, String> {
        let delivery = self.producer.deliver(ProducerRecord::new(OLD, "plain")).await;
        delivery.map(|delivery| delivery.offset).map_err(|e| e.to_string())
    }

    /// Commits a transaction. A producer that fails is replaced at the next call, as one whose id has expired must be.
    pub(crate) async fn write_transaction(&mut self) -> Result<(), String> {
        let mut producer = match self.transactional.take() {
            Some(producer) => producer,
            None => TransactionalProducer::create(self.client.clone(), TRANSACTIONAL_ID, producer_config())
                .await
                .map_err(|e| e.to_string())?,
        };
        producer.begin().map_err(|e| e.to_string())?;
        producer.send(ProducerRecord::new(OLD, "transactional")).await.map_err(|e| e.to_string())?;
        producer.commit().await.map_err(|e| e.to_string())?;
        self.transactional = Some(producer);
        Ok(())
    }

    /// Writes records with a new producer.
    async fn write(&self, records: Vec<ProducerRecord>) -> Result<(), String> {
        let producer = Producer::create(self.client.clone(), producer_config()).map_err(|e| e.to_string())?;
        for record in records {
            producer.deliver(record).await.map_err(|e| e.to_string())?;
        }
        Ok(())
    }

    /// Writes the key that will be deleted, and the offsets of the empty group.
    pub(crate) async fn write_state(&self) -> Result<(), String> {
        self.write(vec![ProducerRecord::new(TABLE, "first").with_key(DELETED_KEY)]).await?;
        let offsets = Offsets::from([((OLD.to_owned(), 0), 0)]);
        self.client.commit_for(EMPTY_GROUP, &offsets).await.map_err(|e| e.to_string())
    }

    pub(crate) async fn delete_key(&self) -> Result<(), String> {
        let tombstone =
            ProducerRecord { value: None, ..ProducerRecord::new(TABLE, "").with_key(DELETED_KEY) };
        self.write(vec![tombstone, ProducerRecord::new(TABLE, "first").with_key(LIVE_KEY)]).await
    }

    /// Writes the young record, and an update that triggers compaction of the table.
    pub(crate) async fn write_young(&self) -> Result<(), String> {
        let update = ProducerRecord::new(TABLE, "second").with_key(LIVE_KEY);
        self.write(vec![ProducerRecord::new(YOUNG, "young"), update]).await
    }

    /// Succeeds once the member has committed the record at `offset`.
    pub(crate) async fn has_consumed(&self, offset: i64) -> Result<(), String> {
        let committed = self.client.committed(LIVE_GROUP).await.map_err(|e| e.to_string())?;
        if committed.values().any(|next| *next > offset) {
            return Ok(());
        }
        Err(format!("it has committed {committed:?}, and not the record at {offset}"))
    }

    /// Asks for `replicas` in this order, and for the election of the first.
    pub(crate) async fn prefer(&self, topic: &str, replicas: Vec<i32>) {
        let place = (topic.to_owned(), 0);
        _ = self.client.reassign(&[(place.clone(), Some(replicas))]).await;
        _ = self.client.elect(Some(std::slice::from_ref(&place)), false).await;
    }

    /// The records of the table that have this key.
    async fn records_of(&self, key: &str) -> Result<Vec<ConsumerRecord>, String> {
        let mut records = read_partition(self.client.env(), &self.client, TABLE, 0).await?;
        records.retain(|record| record.key.as_deref() == Some(key.as_bytes()));
        Ok(records)
    }

    /// Whether the cluster has an item now.
    pub(crate) async fn finds(&self, item: Item) -> Result<bool, String> {
        let client = &self.client;
        let has_value = |record: &ConsumerRecord| record.value.is_some();
        let found = match item {
            Item::OldRecords => client.list_offset(OLD, 0, -2).await.map(|start| start == 0),
            Item::YoungRecords => client.list_offset(YOUNG, 0, -2).await.map(|start| start == 0),
            Item::ProducerIds => client.describe_producers(OLD, 0).await.map(|all| !all.is_empty()),
            Item::TransactionalId => match client.describe_transaction(TRANSACTIONAL_ID).await {
                Err(ClientError::Broker(ErrorCode::TransactionalIdNotFound, _)) => Ok(false),
                described => described.map(|_| true),
            },
            Item::OffsetsOfEmptyGroup => client.committed(EMPTY_GROUP).await.map(|all| !all.is_empty()),
            Item::OffsetsOfLiveGroup => client.committed(LIVE_GROUP).await.map(|all| !all.is_empty()),
            Item::LiveKey => Ok(self.records_of(LIVE_KEY).await?.last().is_some_and(has_value)),
            Item::DeletedValue => Ok(self.records_of(DELETED_KEY).await?.iter().any(has_value)),
            Item::DeletedKey => Ok(self.records_of(DELETED_KEY).await?.last().is_some_and(has_value)),
            Item::Tombstone => Ok(!self.records_of(DELETED_KEY).await?.iter().all(has_value)),
        };
        found.map_err(|e| e.to_string())
    }
}
