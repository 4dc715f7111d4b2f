//! Writes offset syncs, and translates the offsets of groups by them.

use std::{collections::BTreeMap, mem::take, time::Duration};

use ottla_base::env::Env;
use ottla_client::{
    Client, ClientError, ErrorCode, Str,
    batches::Place,
    consumer::ConsumerRecord,
    group_admin::OffsetsWithMetadata,
    producer::Producer,
    table::{ReaderConfig, TopicReader, View},
};

use crate::{
    config::Cluster,
    flow::{Flow, deliver, explain, producer},
    formats::{Checkpoint, OffsetSync},
    settings_sync::while_leading,
    translation::Syncs,
};

const WRITE_SYNCS_EVERY: Duration = Duration::from_secs(1);

/// The cluster that holds the offset syncs.
fn home_of_syncs<E: Env>(flow: &Flow<E>) -> (&Client<E>, &Cluster) {
    if flow.config().syncs_on_target {
        (&flow.target, &flow.config().target)
    } else {
        (&flow.source, &flow.config().source)
    }
}

/// Writes the offset syncs that the lanes have queued, whose records are committed.
pub(crate) async fn write_syncs<E: Env>(flow: &Flow<E>) {
    let ((client, cluster), topic) = (home_of_syncs(flow), flow.config().syncs_topic());
    let (producer, mut exists) = (producer(client), false);
    loop {
        flow.env().sleep(WRITE_SYNCS_EVERY).await;
        let queued = take(&mut *flow.syncs.lock());
        let records: Vec<_> = queued
            .iter()
            .flat_map(|(place, syncs)| syncs.0.iter().map(|sync| (0, sync.encode(place))))
            .collect();
        if records.is_empty() {
            continue;
        }
        let written = async {
            if !exists {
                flow.ensure_state_topic(client, &topic, flow.config().factors.offset_syncs).await?;
            }
            deliver(&producer, &topic, records).await
        };
        let written = written.await;
        exists = written.is_ok();
        if !exists {
            let newer = take(&mut *flow.syncs.lock());
            for (place, syncs) in queued.into_iter().chain(newer) {
                syncs.0.into_iter().for_each(|sync| flow.queue_sync(&place, sync));
            }
        }
        let problem = |e| {
            format!("offset syncs are not written: {}. See offset-syncs.topic.location", explain(cluster, &e))
        };
        flow.report("offset syncs", written.err().map(problem));
    }
}

/// Translates the offsets of the source's groups while this instance leads.
pub(crate) async fn run<E: Env>(flow: &Flow<E>) {
    let config = flow.config();
    let topic = config.policy.checkpoints(&config.source.alias);
    let mut reading = ReaderConfig::default();
    // A group whose records are gone is translated again as soon as there are new ones.
    reading.accepts_recreation = true;
    let translator = tokio::sync::Mutex::new(Translator {
        flow,
        syncs: SyncsByPartition::default(),
        syncs_reader: TopicReader::new(home_of_syncs(flow).0.clone(), &config.syncs_topic(), reading),
        checkpoints: Checkpoints::default(),
        checkpoints_reader: TopicReader::new(flow.target.clone(), &topic, reading),
        producer: producer(&flow.target),
        topic,
    });
    let period =
        config.checkpoints.into_iter().chain(config.sync_groups).min().filter(|_| config.emits_syncs);
    while_leading(flow, "checkpoints", period, || async {
        translator.lock().await.round().await.unwrap_or_else(|why| vec![why])
    })
    .await;
}

/// The offset syncs, by the partitions of the source.
#[derive(Default)]
struct SyncsByPartition(BTreeMap<Place, Syncs>);

impl View for SyncsByPartition {
    fn apply(&mut self, record: &ConsumerRecord) {
        let pair = record.key.as_deref().zip(record.value.as_deref());
        if let Some((place, sync)) = pair.and_then(|(key, value)| OffsetSync::decode(key, value)) {
            self.0.entry(place).or_default().add(sync);
        }
    }
}

/// The latest checkpoints, by group and partition of the target.
#[derive(Default)]
struct Checkpoints(BTreeMap<Str, BTreeMap<Place, Checkpoint>>);

impl View for Checkpoints {
    fn apply(&mut self, record: &ConsumerRecord) {
        let pair = record.key.as_deref().zip(record.value.as_deref());
        if let Some((group, place, checkpoint)) = pair.and_then(|(key, value)| Checkpoint::decode(key, value))
        {
            self.0.entry(group).or_default().insert(place, checkpoint);
        }
    }
}

struct Translator<'a, E: Env> {
    flow: &'a Flow<E>,
    syncs: SyncsByPartition,
    syncs_reader: TopicReader<E>,
    checkpoints: Checkpoints,
    checkpoints_reader: TopicReader<E>,
    producer: Producer<E>,
    topic: String,
}

impl<E: Env> Translator<'_, E> {
    /// Returns the problems of single groups.
    async fn round(&mut self) -> Result<Vec<String>, String> {
        let (flow, config) = (self.flow, self.flow.config());
        let unread = |cluster: &Cluster, e: ClientError| {
            format!("the offsets of groups are not translated: {}", explain(cluster, &e))
        };
        self.read_syncs().await.map_err(|e| unread(home_of_syncs(flow).1, e))?;
        self.read_checkpoints().await.map_err(|e| unread(&config.target, e))?;
        let mut problems = Vec::new();
        for listed in flow.source.list_groups().await.map_err(|e| unread(&config.source, e))? {
            let group = &listed.group_id;
            if config.copies_group(group) && ["", "consumer"].contains(&&*listed.protocol_type) {
                problems.extend(
                    self.translate(group)
                        .await
                        .err()
                        .map(|why| format!("the offsets of group {group} are not copied: {why}")),
                );
            }
        }
        Ok(problems)
    }

    async fn read_syncs(&mut self) -> Result<(), ClientError> {
        let config = self.flow.config();
        let client = home_of_syncs(self.flow).0;
        self.flow.ensure_state_topic(client, &config.syncs_topic(), config.factors.offset_syncs).await?;
        self.syncs_reader.refresh(&mut self.syncs).await
    }

    async fn read_checkpoints(&mut self) -> Result<(), ClientError> {
        if self.flow.config().checkpoints.is_none() {
            return Ok(());
        }
        self.flow
            .ensure_state_topic(&self.flow.target, &self.topic, self.flow.config().factors.checkpoints)
            .await?;
        self.checkpoints_reader.refresh(&mut self.checkpoints).await
    }

    async fn translate(&mut self, group: &Str) -> Result<(), String> {
        let (flow, topics) = (self.flow, self.flow.topics().unwrap_or_default());
        let committed = match flow.source.committed_with_metadata(group, false).await {
            Err(ClientError::Broker(ErrorCode::GroupIdNotFound, _)) => return Ok(()),
            fetched => fetched.map_err(|e| flow.at_source(&e))?,
        };
        let before = self.checkpoints.0.get(group).cloned().unwrap_or_default();
        let (mut latest, mut shared) = (BTreeMap::new(), None);
        for ((name, index), (source, metadata)) in committed {
            let Some(topic) = topics.get(&*name) else { continue };
            // The records of another source lie between this one's, so no single offset is right for both.
            if flow.others_into(&name).next().is_some() {
                shared = Some(name);
                continue;
            }
            let place = (topic.target.clone(), index);
            let syncs = self.syncs.0.get(&(name.into(), index));
            let known =
                before.get(&place).filter(|known| syncs.is_none_or(|syncs| syncs.reaches(known.target)));
            // A translation can fall as syncs are thinned out. It counts only if the group has gone back.
            let checkpoint = match (syncs.and_then(|syncs| syncs.translate(source)), known) {
                (Some(target), known)
                    if known.is_none_or(|known| known.target < target || source < known.source) =>
                {
                    Checkpoint { source, target, metadata }
                }
                (_, Some(known)) if known.source <= source => known.clone(),
                _ => continue,
            };
            latest.insert(place, checkpoint);
        }
        if flow.config().sync_groups.is_some() && !latest.is_empty() {
            self.commit(group, &latest, &before).await.map_err(|e| flow.at_target(&e))?;
        }
        if flow.config().checkpoints.is_some() {
            let changed = latest.iter().filter(|(place, checkpoint)| before.get(*place) != Some(checkpoint));
            let records = changed.map(|(place, checkpoint)| (0, checkpoint.encode(group, place))).collect();
            deliver(&self.producer, &self.topic, records).await.map_err(|e| flow.at_target(&e))?;
        }
        self.checkpoints.0.entry(group.clone()).or_default().extend(latest);
        match shared.filter(|_| flow.config().sync_groups.is_some()) {
            Some(topic) => Err(format!(
                "several flows write into {topic}, so its offsets cannot be translated: use DefaultReplicationPolicy, or groups.exclude"
            )),
            None => Ok(()),
        }
    }

    /// Gives the group on the target its offsets, unless it has members there or has come further on its own.
    async fn commit(
        &self,
        group: &str,
        latest: &BTreeMap<Place, Checkpoint>,
        before: &BTreeMap<Place, Checkpoint>,
    ) -> Result<(), ClientError> {
        let present = match self.flow.target.committed(group).await {
            Err(ClientError::Broker(ErrorCode::GroupIdNotFound, _)) => BTreeMap::new(),
            fetched => fetched?,
        };
        let mut due = OffsetsWithMetadata::new();
        for (place, checkpoint) in latest {
            let key = (place.0.to_string(), place.1);
            let is_ours = |offset: i64| before.get(place).is_some_and(|earlier| earlier.target == offset);
            if present.get(&key).is_none_or(|offset| {
                *offset < checkpoint.target || checkpoint.target < *offset && is_ours(*offset)
            }) {
                due.insert(key, (checkpoint.target, checkpoint.metadata.clone()));
            }
        }
        if due.is_empty() {
            return Ok(());
        }
        match self.flow.target.commit_with_metadata(group, &due).await {
            Err(ClientError::Broker(ErrorCode::UnknownMemberId, _)) => Ok(()),
            committed => committed,
        }
    }
}
