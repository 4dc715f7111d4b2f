//! Translates the offsets of the source's groups, and gives them to the groups on the target.

use std::collections::{BTreeMap, BTreeSet};

use ottla_base::{collect::CollectTree, env::Env};
use ottla_client::{
    Client, ClientError, ErrorCode, Str, Uuid,
    batches::Place,
    consumer::ConsumerRecord,
    group_admin::OffsetsWithMetadata,
    offsets::{EARLIEST, LATEST},
    producer::Producer,
    table::{ReaderConfig, TopicReader, View},
};

use crate::{
    config::{Cluster, Start},
    flow::{Flow, Topic, deliver, explain, producer, record, topic_ids},
    formats::{Checkpoint, Lineage, OffsetSync},
    settings_sync::while_leading,
    syncs::home_of_syncs,
    translation::{Syncs, before_own_records},
};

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
        let began = flow.env().now();
        let mut untranslatable = Vec::new();
        let problems =
            translator.lock().await.round(&mut untranslatable).await.unwrap_or_else(|why| vec![why]);
        if problems.is_empty() {
            *flow.translated_at.lock() = Some(began);
        }
        [problems, untranslatable].concat()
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
            self.0.entry(place).or_default().add_of(Lineage::of(record), sync);
        }
    }
}

/// A group's checkpoints, by the partitions of the target.
type OfGroup = BTreeMap<Place, (Checkpoint, Lineage)>;

/// The latest checkpoints of each group.
#[derive(Default)]
struct Checkpoints(BTreeMap<String, OfGroup>);

impl View for Checkpoints {
    fn apply(&mut self, record: &ConsumerRecord) {
        let pair = record.key.as_deref().zip(record.value.as_deref());
        if let Some((group, place, checkpoint)) = pair.and_then(|(key, value)| Checkpoint::decode(key, value))
        {
            self.0.entry(group.to_string()).or_default().insert(place, (checkpoint, Lineage::of(record)));
        }
    }
}

/// The offsets of many groups.
type ByGroup = BTreeMap<String, OffsetsWithMetadata>;

/// What one round knows of the topics that groups have offsets in.
struct Topics<'a> {
    catalog: &'a BTreeMap<Str, Topic>,
    /// By the names in the source: the ids that both sides have now.
    ids: BTreeMap<Str, Lineage>,
    /// The log start offsets and the end offsets of the copies.
    starts: BTreeMap<Place, i64>,
    ends: BTreeMap<Place, i64>,
    /// The log start offsets in the source, where a copy has deleted records.
    source_starts: BTreeMap<Place, i64>,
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
    /// Returns the problems of single groups, apart from those of `untranslatable` ones, which hold up no other.
    async fn round(&mut self, untranslatable: &mut Vec<String>) -> Result<Vec<String>, String> {
        let (flow, config, mut problems) = (self.flow, self.flow.config(), Vec::new());
        self.read_syncs().await.map_err(|e| unread(home_of_syncs(flow).1, &e))?;
        self.read_checkpoints().await.map_err(|e| unread(&config.target, &e))?;
        let catalog = flow.topics().unwrap_or_default();
        let committed = self.read_source(&catalog, &mut problems, untranslatable).await?;
        let present = match config.sync_groups.is_some() || config.start == Start::TargetEnd {
            true => {
                fetch(&flow.target, &config.target, Vec::from_iter(committed.keys().cloned()), &mut problems)
                    .await
            }
            false => committed.keys().map(|group| (group.clone(), OffsetsWithMetadata::new())).collect_tree(),
        };
        let topics = self.describe(&catalog, &committed).await?;
        let mut latest: BTreeMap<String, OfGroup> = BTreeMap::new();
        for (group, present) in &present {
            let trimmed = config.sync_groups.and_then(|_| self.find_trimmed(&committed[group], &topics));
            untranslatable.extend(trimmed.map(|why| format!("the group {group} would skip records: {why}")));
            latest.insert(group.clone(), self.translate(group, &committed[group], present, &topics));
        }
        if config.sync_groups.is_some() {
            let due = latest
                .iter()
                .map(|(group, latest)| (group.clone(), self.due(group, latest, &present[group])));
            for (group, outcome) in
                flow.target.commit_for_groups(&due.filter(|(_, due)| !due.is_empty()).collect_tree()).await
            {
                match outcome {
                    // A group with members there commits for itself.
                    Ok(()) | Err(ClientError::Broker(ErrorCode::UnknownMemberId, _)) => {}
                    Err(e) => {
                        problems.push(uncopied(&group, &flow.at_target(&e)));
                        latest.remove(&group);
                    }
                }
            }
        }
        self.write(latest).await.map_err(|e| unread(&config.target, &e))?;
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

    /// The offsets that can be translated, of the selected groups of all protocols.
    async fn read_source(
        &self,
        catalog: &BTreeMap<Str, Topic>,
        problems: &mut Vec<String>,
        untranslatable: &mut Vec<String>,
    ) -> Result<ByGroup, String> {
        let (flow, config) = (self.flow, self.flow.config());
        let (names, shared) = flow.groups().await.map_err(|e| unread(&config.source, &e))?;
        let mut committed = fetch(&flow.source, &config.source, names, problems).await;
        let mut report =
            |group: &str, why: &str| untranslatable.extend(config.sync_groups.map(|_| uncopied(group, why)));
        shared
            .iter()
            .filter(|_| config.reports_share_groups)
            .for_each(|group| report(group, "it is a share group, which has none: add it to groups.exclude"));
        // The records of another source lie between this one's, so no single offset is right for both.
        let merged: BTreeSet<&str> = catalog
            .keys()
            .map(|name| &**name)
            .filter(|name| flow.others_into(name).next().is_some())
            .collect_tree();
        for (group, offsets) in &mut committed {
            if let Some((topic, _)) = offsets.keys().find(|(topic, _)| merged.contains(&**topic)) {
                report(
                    group,
                    &format!(
                        "several flows write into {topic}, so its offsets cannot be translated: use DefaultReplicationPolicy, or groups.exclude"
                    ),
                );
            }
            offsets.retain(|(topic, _), _| catalog.contains_key(&**topic) && !merged.contains(&**topic));
        }
        committed.retain(|_, offsets| !offsets.is_empty());
        Ok(committed)
    }

    /// Looks the topics up after their offsets were read. The catalog may be older than a topic that was created again.
    async fn describe<'t>(
        &self,
        catalog: &'t BTreeMap<Str, Topic>,
        committed: &ByGroup,
    ) -> Result<Topics<'t>, String> {
        let (flow, config) = (self.flow, self.flow.config());
        let at_source = |e: ClientError| unread(&config.source, &e);
        let at_target = |e: ClientError| unread(&config.target, &e);
        let offsets = || {
            committed
                .values()
                .flatten()
                .map(|((topic, index), (offset, _))| (topic.as_str(), *index, *offset))
        };
        let names = Vec::from_iter(offsets().map(|(topic, ..)| topic).collect_tree::<BTreeSet<_>>());
        let copies: Vec<&str> = names.iter().map(|name| &*catalog[*name].target).collect();
        let sources = topic_ids(&flow.source, &names).await.map_err(at_source)?;
        let targets = topic_ids(&flow.target, &copies).await.map_err(at_target)?;
        let lineage = |(name, copy): (&&str, &&str)| {
            let (source_id, target_id): (Uuid, Uuid) = (*sources.get(*name)?, *targets.get(*copy)?);
            Some((Str::from(*name), Lineage { source_id, target_id, ..Default::default() }))
        };
        let ids: BTreeMap<Str, Lineage> = names.iter().zip(&copies).filter_map(lineage).collect_tree();
        let exists =
            |(topic, index): &(&str, i32)| ids.contains_key(*topic) && *index < catalog[*topic].partitions;
        let read: BTreeSet<(&str, i32)> =
            offsets().map(|(topic, index, _)| (topic, index)).filter(exists).collect_tree();
        let copies: Vec<Place> =
            read.iter().map(|(topic, index)| (catalog[*topic].target.clone(), *index)).collect();
        let starts = flow.target.list_offsets(&copies, EARLIEST).await.map_err(at_target)?;
        let ends = flow.target.list_offsets(&copies, LATEST).await.map_err(at_target)?;
        let is_trimmed =
            |(_, copy): &(&(&str, i32), &Place)| starts.get(*copy).is_some_and(|start| 0 < *start);
        let trimmed: Vec<Place> = read
            .iter()
            .zip(&copies)
            .filter(is_trimmed)
            .map(|((topic, index), _)| ((*topic).into(), *index))
            .collect();
        let source_starts = flow.source.list_offsets(&trimmed, EARLIEST).await.map_err(at_source)?;
        Ok(Topics { catalog, ids, starts, ends, source_starts })
    }

    /// Names a copy that has deleted records which the source still has for a group with these offsets.
    fn find_trimmed(&self, committed: &OffsetsWithMetadata, topics: &Topics<'_>) -> Option<String> {
        committed.iter().find_map(|((name, index), (offset, _))| {
            let (syncs, copy) = (self.syncs_of(name, *index, topics)?, &topics.catalog[&**name].target);
            let from = *offset.max(topics.source_starts.get(&(name.as_str().into(), *index))?);
            let start = *topics.starts.get(&(copy.clone(), *index))?;
            syncs.has_record_below(from, start).then(|| {
                format!(
                    "{copy}-{index} has deleted records that it has yet to read: let it read them in the source, or delete {copy} to \
                     copy it again"
                )
            })
        })
    }

    /// The syncs of a partition, unless they belong to earlier topics, or to records that the copy has lost.
    fn syncs_of(&self, topic: &str, index: i32, topics: &Topics<'_>) -> Option<&Syncs> {
        let ids = topics.ids.get(topic)?;
        let end = topics.ends.get(&(topics.catalog[topic].target.clone(), index));
        let is_within = |syncs: &Syncs| syncs.0.last().zip(end).is_none_or(|(last, end)| last.target < *end);
        self.syncs.0.get(&(topic.into(), index)).filter(|syncs| syncs.1.fits(ids) && is_within(syncs))
    }

    fn translate(
        &self,
        group: &str,
        committed: &OffsetsWithMetadata,
        present: &OffsetsWithMetadata,
        topics: &Topics<'_>,
    ) -> OfGroup {
        let mut latest = OfGroup::new();
        for ((name, index), (source, metadata)) in committed {
            let Some(syncs) = self.syncs_of(name, *index, topics) else { continue };
            let (place, source) = ((topics.catalog[&**name].target.clone(), *index), *source);
            let lineage = Lineage { fork: syncs.1.fork, ..topics.ids[&**name] };
            // A translation can fall as syncs are thinned out. That counts only if the group has gone back.
            let known = self
                .checkpoints
                .0
                .get(group)
                .and_then(|all| all.get(&place))
                .filter(|(known, of)| known.source <= source && of.fits(&lineage) && syncs.admits(known));
            // A group that is behind all syncs has to read the whole copy.
            let translated = syncs.translate(source).or(topics.starts.get(&place).copied());
            let mut checkpoint = match (translated, known) {
                (_, Some((known, _))) if translated <= Some(known.target) => known.clone(),
                (Some(target), _) => Checkpoint { source, target, metadata: metadata.clone() },
                (None, _) => continue,
            };
            let present = present.get(&(place.0.to_string(), *index)).map(|(offset, _)| *offset);
            checkpoint.target = before_own_records(checkpoint.target, lineage.fork, present);
            latest.insert(place, (checkpoint, lineage));
        }
        latest
    }

    /// The offsets that a group gets on the target. It keeps those to which it has come on its own.
    fn due(&self, group: &str, latest: &OfGroup, present: &OffsetsWithMetadata) -> OffsetsWithMetadata {
        let mut due = OffsetsWithMetadata::new();
        for (place, (checkpoint, _)) in latest {
            let key = (place.0.to_string(), place.1);
            let earlier = self.checkpoints.0.get(group).and_then(|all| all.get(place));
            // Any other offset is a commit of the group itself.
            let may_lower = |offset: i64| earlier.is_some_and(|(earlier, _)| earlier.target == offset);
            let is_due = |(offset, _): &(i64, Str)| {
                *offset < checkpoint.target || checkpoint.target < *offset && may_lower(*offset)
            };
            if present.get(&key).is_none_or(is_due) {
                due.insert(key, (checkpoint.target, checkpoint.metadata.clone()));
            }
        }
        due
    }

    async fn write(&mut self, latest: BTreeMap<String, OfGroup>) -> Result<(), ClientError> {
        let mut records = Vec::new();
        for (group, latest) in latest {
            let known = self.checkpoints.0.entry(group.clone()).or_default();
            for (place, new) in latest {
                if known.get(&place) != Some(&new) {
                    records.push((group.clone(), place, new));
                }
            }
        }
        if self.flow.config().checkpoints.is_some() {
            let encode = |(group, place, (checkpoint, lineage)): &(String, Place, (Checkpoint, Lineage))| {
                record(&self.topic, 0, checkpoint.encode(group, place), Some(*lineage))
            };
            deliver(&self.producer, records.iter().map(encode).collect()).await?;
        }
        records.into_iter().for_each(|(group, place, new)| {
            _ = self.checkpoints.0.entry(group).or_default().insert(place, new)
        });
        Ok(())
    }
}

fn unread(cluster: &Cluster, error: &ClientError) -> String {
    format!("the offsets of groups are not translated: {}", explain(cluster, error))
}

fn uncopied(group: &str, why: &str) -> String {
    format!("the offsets of group {group} are not copied: {why}")
}

/// The offsets of those groups that can be read.
async fn fetch<E: Env>(
    client: &Client<E>,
    cluster: &Cluster,
    groups: Vec<String>,
    problems: &mut Vec<String>,
) -> ByGroup {
    let mut offsets = ByGroup::new();
    for (group, outcome) in client.committed_of_groups(&groups, false).await {
        match outcome {
            Ok(fetched) => _ = offsets.insert(group, fetched),
            Err(e) => problems.push(uncopied(&group, &explain(cluster, &e))),
        }
    }
    offsets
}
