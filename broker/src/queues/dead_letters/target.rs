//! The partition of a dead-letter topic that a queue writes to, on this broker or another.

use std::{sync::Arc, time::Duration};

use bytes::{Bytes, BytesMut};
use ottla_core::{
    controller::NewTopic,
    env::{Env, until},
    errors::ErrorCode,
    record::{BatchError, check::check, recompression::recompress},
    share::config::ACCEPTS_DEAD_LETTERS,
    types::{NodeId, PartitionIndex, Uuid},
};
use ottla_net::{
    messages::{
        ApiKey,
        generated::produce::{
            ProduceRequest, ProduceResponse,
            request::{PartitionProduceData, TopicProduceData},
        },
    },
    wire::Str,
};
use tokio::sync::Notify;

use crate::{
    common::peers::ConnectionPurpose,
    controller::Common,
    storage::partition::{Incoming, Partition, Slot},
};

/// How long a batch may take until it is committed.
const WITHIN: Duration = Duration::from_secs(10);

/// Why a batch was not acknowledged: the code, and the same for people.
type Failure = (ErrorCode, String);

pub(super) struct Target<'a> {
    name: &'a str,
    id: Uuid,
    index: PartitionIndex,
    leader: NodeId,
}

impl<'a> Target<'a> {
    /// Finds the partition of the topic `name` for the letters of the partition `source`. Creates the topic if that is allowed,
    /// or if it is a group's default one.
    ///
    /// # Errors
    /// A sentence with the cause and the remedy.
    pub(super) async fn find<E: Env>(
        common: &Common<E>,
        name: &'a str,
        source: PartitionIndex,
        is_default: bool,
    ) -> Result<Target<'a>, String> {
        let (settings, quorum) = (common.settings.latest(), &common.channel.quorum);
        let is_missing = settings.share.dead_letter_topic(&quorum.image(), name)?.is_none();
        if is_missing && (is_default || settings.share.creates_dead_letter_topics) {
            create(common, name).await?;
        }
        let image = quorum.image();
        let Some(topic) = settings.share.dead_letter_topic(&image, name)? else {
            return Err(format!(
                "The dead-letter topic '{name}' does not exist: create it with {ACCEPTS_DEAD_LETTERS}=true."
            ));
        };
        let policy = topic.configs.get("cleanup.policy").map(String::as_str);
        if policy
            .or_else(|| settings.config.get("log.cleanup.policy"))
            .is_some_and(|policy| policy.contains("compact"))
        {
            return Err(format!(
                "The dead-letter topic '{name}' is compacted, which would delete letters: set cleanup.policy=delete."
            ));
        }
        let index = PartitionIndex(source.0 % topic.partitions.len().max(1) as i32);
        let leader = topic.partition(index).and_then(|partition| partition.leader);
        let leader = leader.ok_or_else(|| format!("Partition {index} of '{name}' has no leader."))?;
        Ok(Target { name, id: topic.id, index, leader })
    }

    /// Writes a batch with `acks=all`.
    pub(super) async fn send<E: Env>(&self, common: &Common<E>, batch: Bytes) -> Result<(), Failure> {
        // A single broker may be unable to reach its own listener. Only the Produce handler validates schema ids.
        let here = common.replicas.find_by_id(self.id, self.index).filter(|partition| {
            self.leader == common.channel.node && !partition.validated.get().contains(&true)
        });
        match here {
            Some(partition) => {
                append(&common.env, &partition, &batch).await.map_err(|code| (code, format!("{code}.")))
            }
            None => self.produce(common, batch).await,
        }
    }

    async fn produce<E: Env>(&self, common: &Common<E>, batch: Bytes) -> Result<(), Failure> {
        let partition_data = vec![PartitionProduceData { index: self.index.0, records: Some(batch) }];
        let request = ProduceRequest {
            transactional_id: None,
            acks: -1,
            timeout_ms: WITHIN.as_millis() as i32,
            topic_data: vec![TopicProduceData {
                name: Str::from(self.name),
                topic_id: self.id,
                partition_data,
            }],
            ..Default::default()
        };
        let purpose = ConnectionPurpose::DeadLetters;
        let asked = common.channel.ask_broker(self.leader, purpose, ApiKey::Produce, &request, 2 * WITHIN);
        let response: ProduceResponse = asked
            .await
            .map_err(|e| (ErrorCode::NetworkException, format!("broker {}: {e}.", self.leader)))?;
        let result = response.responses.first().and_then(|topic| topic.partition_responses.first());
        match result.map_or(ErrorCode::UnknownServerError, |result| ErrorCode::from_code(result.error_code)) {
            ErrorCode::None => Ok(()),
            code => Err((code, format!("broker {}: {code}.", self.leader))),
        }
    }
}

/// Appends a batch to a partition of this broker under the topic's rules, and waits until it is committed.
async fn append<E: Env>(env: &E, partition: &Arc<Partition<E>>, batch: &[u8]) -> Result<(), ErrorCode> {
    let (config, now) = (partition.config().ok_or(ErrorCode::KafkaStorageError)?, env.wall());
    let mut batch = BytesMut::from(batch);
    let code = |e: BatchError| e.code();
    check(&mut batch, &config.rules(), now, &mut 0).map_err(code)?;
    if let Some(codec) = config.codec {
        batch = recompress(&batch, codec, config.levels, config.max_message_bytes)
            .map_err(code)?
            .unwrap_or(batch);
    }
    let slot = Slot { request: 0, part: 0 };
    let mut batches = [Incoming { batch, slot, acks_all: true, guard: None, result: Err(ErrorCode::None) }];
    partition.append(&mut batches, now, &Arc::new(Notify::new()));
    let appended = batches[0].result?;
    until(env.sleep(WITHIN), partition.committed(&appended)).await.unwrap_or(Err(ErrorCode::RequestTimedOut))
}

/// Creates a dead-letter topic with the broker's defaults, and waits a moment for this broker to learn of it.
async fn create<E: Env>(common: &Common<E>, name: &str) -> Result<(), String> {
    let Common { env, channel, .. } = common;
    let topic = NewTopic {
        name: name.to_owned(),
        partitions: -1,
        replication_factor: -1,
        assignments: Vec::new(),
        configs: vec![(ACCEPTS_DEAD_LETTERS.to_owned(), Some("true".to_owned()))],
    };
    let id = Uuid::from_random(|| env.random_u64());
    if let Some(Err(refusal)) = channel.create_topics(vec![(topic, id)]).await.pop()
        && refusal.code != ErrorCode::TopicAlreadyExists
    {
        let cause = refusal.message.trim_end_matches('.');
        return Err(format!(
            "The dead-letter topic '{name}' cannot be created: {cause}. To use another topic, set the group's \
             errors.deadletterqueue.topic.name."
        ));
    }
    let known = async {
        while common.replicas.partition_count(name) == 0 {
            env.sleep(Duration::from_millis(10)).await;
        }
    };
    until(env.sleep(Duration::from_secs(1)), known).await;
    Ok(())
}
