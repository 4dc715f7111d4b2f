//! One of the two clusters, as its clients see it.

use std::{collections::BTreeMap, ops::Range, time::Duration};

use ottla_chaos_run::run::scenario::Control;
use ottla_client::{
    Client, ClientError, ErrorCode,
    consumer::{Consumer, ConsumerConfig, ConsumerRecord, Position},
    group_admin::Offsets,
    offsets::{EARLIEST, LATEST},
};
use ottla_core::{collect::CollectTree, env::Env};
use ottla_sim::SimEnv;

use crate::cluster::{client_of, eventually, insist, insist_once};

/// A topic and a partition.
pub(super) type Place = (String, i32);

/// What a consumer gets from a partition.
pub(super) struct Log {
    pub(super) offsets: Range<i64>,
    pub(super) records: Vec<ConsumerRecord>,
}

pub(super) struct Side {
    pub(super) client: Client<SimEnv>,
    pub(super) nodes: Range<usize>,
}

impl Side {
    pub(super) fn new(run: &Control, nodes: Range<usize>) -> Side {
        Side { client: client_of(run, run.env(), nodes.clone()), nodes }
    }

    pub(super) fn bootstrap(&self) -> String {
        self.client.config().bootstrap.join(",")
    }

    pub(super) async fn delete(&self, topic: &str) -> Result<(), String> {
        let delete = || self.client.delete_topic(topic);
        insist_once(
            self.client.env(),
            &format!("deleting {topic}"),
            ErrorCode::UnknownTopicOrPartition,
            delete,
        )
        .await?;
        // All brokers learn of it.
        self.client.env().sleep(Duration::from_secs(1)).await;
        Ok(())
    }

    pub(super) async fn configure(&self, topic: &str, name: &str, value: Option<&str>) -> Result<(), String> {
        let alter = || self.client.alter_topic_config(topic, name, value);
        insist(self.client.env(), &format!("setting {name} of {topic}"), alter).await
    }

    pub(super) async fn ends(&self, places: &[Place]) -> Result<Offsets, String> {
        self.offsets(places, LATEST).await
    }

    pub(super) async fn starts(&self, places: &[Place]) -> Result<Offsets, String> {
        self.offsets(places, EARLIEST).await
    }

    async fn offsets(&self, places: &[Place], time: i64) -> Result<Offsets, String> {
        let mut offsets = Offsets::new();
        for place @ (topic, index) in places {
            let list = || self.client.list_offset(topic, *index, time);
            let offset = insist(self.client.env(), &format!("listing {topic}-{index}"), list).await?;
            offsets.insert(place.clone(), offset);
        }
        Ok(offsets)
    }

    pub(super) async fn committed(&self, group: &str) -> Result<Offsets, String> {
        insist(self.client.env(), &format!("fetching the offsets of {group}"), || {
            self.client.committed(group)
        })
        .await
    }

    pub(super) async fn commit(&self, group: &str, offsets: &Offsets) -> Result<(), String> {
        let described =
            |(place, offset): (&Place, &i64)| (place.clone(), (*offset, metadata(*offset).into()));
        let offsets = offsets.iter().map(described).collect_tree();
        let commit = || self.client.commit_with_metadata(group, &offsets);
        insist(self.client.env(), &format!("committing for {group}"), commit).await
    }

    /// Reads partitions up to their high watermarks. With `is_committed`, it waits for open transactions.
    pub(super) async fn read(&self, places: &[Place], is_committed: bool) -> Result<Vec<Log>, String> {
        eventually(self.client.env(), async || self.try_read(places, is_committed).await).await
    }

    /// The same in one attempt.
    pub(super) async fn try_read(&self, places: &[Place], is_committed: bool) -> Result<Vec<Log>, String> {
        let (env, mut consumer, mut logs) = (self.client.env(), self.consumer(is_committed), BTreeMap::new());
        for place @ (topic, index) in places {
            let failed = |e: ClientError| format!("reading {topic}-{index}: {e}");
            let end = self.client.list_offset(topic, *index, LATEST).await.map_err(failed)?;
            let start = self.client.list_offset(topic, *index, EARLIEST).await.map_err(failed)?;
            consumer.assign(topic, *index, Position::Offset(start)).await.map_err(failed)?;
            logs.insert(place.clone(), Log { offsets: start..end, records: Vec::new() });
        }
        let deadline = env.now() + Duration::from_secs(3);
        while let Some((topic, index)) =
            places.iter().find(|place| consumer.position(&place.0, place.1) < Some(logs[*place].offsets.end))
        {
            if deadline < env.now() {
                let position = consumer.position(topic, *index).unwrap_or(0);
                return Err(format!("{topic}-{index} cannot be read from offset {position} on"));
            }
            for record in consumer.poll().await.map_err(|e| format!("reading {topic}-{index}: {e}"))? {
                let log = logs.get_mut(&(record.topic.to_string(), record.partition));
                log.expect("it was assigned").records.push(record);
            }
        }
        Ok(places.iter().filter_map(|place| logs.remove(place)).collect())
    }

    pub(super) fn consumer(&self, is_committed: bool) -> Consumer<SimEnv> {
        let mut consumer = Consumer::new(self.client.clone(), ConsumerConfig::default());
        if !is_committed {
            consumer.read_uncommitted();
        }
        consumer
    }
}

/// The text that is committed together with an offset.
pub(super) fn metadata(offset: i64) -> String {
    format!("at {offset}")
}
