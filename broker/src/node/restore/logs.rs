//! The logs of copied directories: which of them a new cluster uses, and where each ends.
//!
//! Directories that were copied one after the other contradict each other. A partition may have moved between two copies, and
//! offsets may be newer than the records that they point behind.

use std::{collections::BTreeMap, future::poll_fn, io::ErrorKind};

use bytes::BytesMut;
use ottla_core::{
    config::BrokerConfig,
    controller::{
        Image, TopicImage,
        restore::{Copies, restored_producer_id},
    },
    env::{Disk, Env, disk::is_dir},
    group::{
        offsets::{Offsets as CommittedOffsets, OpenOffsets},
        records::{CommittedOffset, Record},
    },
    log::{
        Log,
        recovery::{Known, OpenError},
    },
    record::{
        BatchBuilder, BatchView, Codec,
        batch::{batches, records},
        marker::Marker,
    },
    shard::{LogRecord, Shard},
    share::{
        config::STATE_TOPIC,
        state::{self, ShareStates},
    },
    transaction::{self, Transaction},
    types::{LeaderEpoch, Offset, PartitionId, PartitionIndex, ProducerId, TopicName, Uuid},
};

use super::{Source, end_of, refused, step};
use crate::{
    common::{
        StartError,
        settings::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC},
    },
    quorum::METADATA_TOPIC,
    storage::replicas::{directory, is_deleted, is_id_of, is_replaced, split, stored_id},
};

/// Records of a coordinator that are written in one batch.
const RECORDS_AT_ONCE: usize = 1_000;

/// The offsets that groups have committed, read from a coordinator's log.
fn offsets_of<D: Disk>(log: &Log<D>) -> Result<CommittedOffsets, String> {
    // Those of a transaction count once that is committed.
    let (mut offsets, mut open) = (CommittedOffsets::default(), OpenOffsets::default());
    read(log, |batch| {
        let producer = batch.producer_id().filter(|_| batch.is_transactional());
        if let Some((marker, producer)) = Marker::of(batch).zip(producer) {
            let ended = open.end(producer, marker.is_committed);
            let counts = ended.iter().filter(|_| marker.is_committed);
            counts.for_each(|(key, offset)| offsets.replay(key, Some(offset)));
            return Ok(());
        }
        for record in records(batch.payload()).filter(|_| !batch.is_control()) {
            let decoded = Record::decode(record.key.unwrap_or_default(), record.value)?;
            let Some(Record::Offset(key, value)) = decoded else { continue };
            match (producer, &value) {
                (Some(producer), Some(offset)) => open.add(producer, &key, offset),
                _ => {
                    open.is_followed(&key);
                    offsets.replay(&key, value.as_ref());
                }
            }
        }
        Ok(())
    })?;
    Ok(offsets)
}

/// The transactional ids of a coordinator's log.
fn transactions_of<D: Disk>(log: &Log<D>) -> Result<BTreeMap<String, Transaction>, String> {
    let mut known = BTreeMap::new();
    read(log, |batch| {
        for record in records(batch.payload()).filter(|_| !batch.is_control()) {
            match transaction::Record::decode(record.key, record.value)? {
                Some(transaction::Record { id, value: Some(state) }) => drop(known.insert(id, state)),
                Some(transaction::Record { id, value: None }) => drop(known.remove(&id)),
                None => {}
            }
        }
        Ok(())
    })?;
    Ok(known)
}

/// The states of share partitions in a share coordinator's log.
fn share_states_of<D: Disk>(log: &Log<D>) -> Result<ShareStates, String> {
    let mut states = ShareStates::new(0);
    read(log, |batch| {
        for record in records(batch.payload()).filter(|_| !batch.is_control()) {
            state::Record::decode(record.key, record.value)?.iter().for_each(|record| states.replay(record));
        }
        Ok(())
    })?;
    Ok(states)
}

/// Shows each batch of a log.
fn read<D: Disk>(
    log: &Log<D>,
    mut visit: impl FnMut(&BatchView<'_>) -> Result<(), String>,
) -> Result<(), String> {
    let mut from = log.local_start();
    while let Some(slice) = log.read(from, 1 << 20, true, log.log_end()).map_err(|e| e.to_string())? {
        let mut bytes = BytesMut::new();
        slice.read_into(&mut bytes).map_err(|e| e.to_string())?;
        for (_, batch) in batches(&bytes) {
            from = batch.last_offset() + 1;
            visit(&batch)?;
        }
    }
    Ok(())
}

/// The end offset of a partition's best copy, or 0 if it has none.
fn best_end(copies: &Copies, partition: PartitionId) -> Offset {
    copies.get(&partition).and_then(|ends| ends.values().max()).map_or(Offset(0), |end| end.offset)
}

/// A copy that was out of use, and cannot be opened.
struct Unused {
    /// The directory's name now.
    name: String,
    /// The directory's name while the copy is in use.
    dir: String,
    place: PartitionId,
    why: OpenError,
}

/// The logs of all directories.
pub(super) struct Logs<'a, E: Env> {
    env: &'a E,
    config: &'a BrokerConfig,
    /// The newest metadata of all directories.
    image: &'a Image,
    /// Where each ends.
    pub(super) copies: Copies,
    /// The damaged ones, by partition: the directory and what is wrong with it.
    damaged: BTreeMap<PartitionId, Vec<(String, OpenError)>>,
    pub(super) notes: Vec<String>,
}

impl<'a, E: Env> Logs<'a, E> {
    pub(super) fn new(env: &'a E, config: &'a BrokerConfig, image: &'a Image) -> Self {
        Logs { env, config, image, copies: Copies::new(), damaged: BTreeMap::new(), notes: Vec::new() }
    }

    /// Recovers the logs of a directory whose topics the metadata knows.
    pub(super) async fn recover(&mut self, source: &mut Source<E::Disk>) -> Result<(), StartError> {
        let path = source.path.clone();
        for dir in step("listing the log directory", &path, source.disk.list(""))? {
            let Some((topic, index)) = dir.rsplit_once('-') else { continue };
            let Ok(index) = index.parse::<i32>() else { continue };
            let is_file = source.disk.list(&dir).is_err_and(|e| e.kind() == ErrorKind::NotADirectory);
            if topic == METADATA_TOPIC || TopicName::new(topic).is_err() || is_file {
                continue;
            }
            let id = step("reading a topic's id", &path, stored_id(&source.disk, &dir))?;
            let is_it = |known: &&TopicImage| {
                usize::try_from(index).is_ok_and(|index| index < known.partitions.len())
                    && id.is_none_or(|id| is_id_of(id, known))
            };
            let Some(known) = self.image.topic(topic).filter(is_it) else {
                self.notes.push(format!("{path}/{dir} is not used: the metadata has no such partition"));
                continue;
            };
            self.take(source, (known, PartitionIndex(index)), false).await?;
        }
        Ok(())
    }

    /// Recovers a log and notes where it ends, or how it is damaged.
    async fn take(
        &mut self,
        source: &mut Source<E::Disk>,
        (topic, index): (&TopicImage, PartitionIndex),
        accepts_damage: bool,
    ) -> Result<(), StartError> {
        let (path, key) = (source.path.clone(), (topic.name.to_string(), index));
        let dir = directory(&key.0, index);
        let settings = (&topic.configs, self.image.links().writable_from(topic, index));
        let opened = source.open_log(self.env, self.config, &key.0, index, settings, accepts_damage);
        let (mut log, mut report) = match opened {
            Ok(opened) => opened,
            Err(why @ (OpenError::Damaged { .. } | OpenError::Beheaded { .. })) if !accepts_damage => {
                self.damaged.entry(PartitionId { topic: topic.id, index }).or_default().push((path, why));
                return Ok(());
            }
            Err(why) => return refused(format!("{path}/{dir} cannot be read: {why}")),
        };
        let log_start = source.log_starts.get(&key).copied().unwrap_or_default();
        let entries = source.journal.entries(PartitionId { topic: topic.id, index });
        step(
            "replaying the journal",
            &path,
            log.replay(entries, log_start, &mut report, self.env.wall()).await,
        )?;
        if let Some(end) = report.copied_to.map(|_| log.log_end()) {
            self.notes.push(format!(
                "{path}/{dir} ends at offset {end}, before its checkpoint, as happens when a running \
                 broker is backed up"
            ));
        }
        let end = source.keep(key, &mut log).await?;
        if report.copied_to.is_none() && 0 < report.cut_bytes {
            let (bytes, offset) = (report.cut_bytes, end.offset);
            self.notes.push(format!(
                "{path}/{dir} ends at offset {offset}: {bytes} bytes after it are not valid records"
            ));
        }
        self.copies.entry(PartitionId { topic: topic.id, index }).or_default().insert(source.node.0, end);
        Ok(())
    }

    /// Uses copies again that were out of use: a partition that moved while the directories were copied, one after the other,
    /// may lie in none of them under its name, or not whole.
    pub(super) async fn take_back(
        &mut self,
        sources: &mut [Source<E::Disk>],
        accepts_loss: bool,
    ) -> Result<(), StartError> {
        let mut damaged = Vec::new();
        for (at, source) in sources.iter_mut().enumerate() {
            let path = source.path.clone();
            let names = step("listing the log directory", &path, source.disk.list(""))?;
            for name in names.into_iter().filter(|name| is_deleted(name) || is_replaced(name)) {
                let id = step("reading a topic's id", &path, stored_id(&source.disk, &name))?;
                // The topic's name may be cut there.
                let index = name.rsplit_once('.').and_then(|(place, _)| Some(split(place)?.1));
                let (Some(topic), Some(index)) = (id.and_then(|id| self.image.topic_by_id(id)), index) else {
                    continue;
                };
                let dir = directory(topic.name.as_str(), index);
                let is_known = (index.0 as usize) < topic.partitions.len();
                if !is_known || step("listing the log directory", &path, is_dir(&source.disk, &dir))? {
                    continue;
                }
                // The whole log counts as durable, so that opening it cuts nothing off behind damage.
                let known = Known { recovery_point: Offset(i64::MAX), ..Known::default() };
                let (place, config_of) =
                    (PartitionId { topic: topic.id, index }, self.config.log_config(&topic.configs));
                // Another directory of the same node has the replica: this copy was left by a move.
                if self.copies.get(&place).is_some_and(|ends| ends.contains_key(&source.node.0)) {
                    continue;
                }
                let best = self.copies.get(&place).and_then(|ends| ends.values().max());
                match Log::open_copy(source.disk.clone(), &name, config_of, known, self.env.wall()) {
                    Ok((log, _)) if best.is_some_and(|best| end_of(&log) <= *best) => continue,
                    Ok(_) => {}
                    Err(why @ OpenError::Disk { .. }) => {
                        return refused(format!("{path}/{name} cannot be read: {why}"));
                    }
                    Err(why) => {
                        damaged.push((at, Unused { name, dir, place, why }));
                        continue;
                    }
                }
                step("renaming a log", &path, source.disk.rename(&name, &dir))?;
                self.take(source, (topic, index), false).await?;
                self.notes.push(format!("{path}/{dir} is used again: it was {name}"));
            }
        }
        damaged.into_iter().try_for_each(|(at, copy)| self.keep_damaged(&sources[at], copy, accepts_loss))
    }

    /// Keeps a damaged copy that was out of use, which the first start would remove. It is used only where no copy is whole.
    fn keep_damaged<D: Disk>(
        &mut self,
        source: &Source<D>,
        copy: Unused,
        accepts_loss: bool,
    ) -> Result<(), StartError> {
        let (Unused { name, dir, place, why }, path) = (copy, &source.path);
        let has_name = step("listing the log directory", path, is_dir(&source.disk, &dir))?;
        if self.copies.contains_key(&place) || has_name {
            let aside = format!("{}-stray", name.rsplit_once('-').map_or(&*name, |(stem, _)| stem));
            step("renaming a log", path, source.disk.rename(&name, &aside))?;
            self.notes.push(format!("{path}/{aside} is not used: {why}"));
            return Ok(());
        }
        // Under its own name no checkpoint covers it, and the next restore would take the damage for its end.
        if accepts_loss {
            step("renaming a log", path, source.disk.rename(&name, &dir))?;
        }
        self.damaged.entry(place).or_default().push((path.clone(), why));
        Ok(())
    }

    /// Lets groups go on at the ends of logs that lack what was committed: offsets may have been copied later than records.
    pub(super) async fn correct_offsets(
        &mut self,
        sources: &mut [Source<E::Disk>],
    ) -> Result<(), StartError> {
        let image = self.image;
        let Some(topic) = image.topic(OFFSETS_TOPIC) else { return Ok(()) };
        let ends = self.copies.clone();
        let log_end = |name: &str, index: PartitionIndex, offset: &CommittedOffset| {
            let known = image.topic(name).filter(|t| [Uuid::ZERO, t.id].contains(&offset.topic_id))?;
            known.partition(index)?;
            Some(best_end(&ends, PartitionId { topic: known.id, index }).0)
        };
        let beyond = |log: &Log<E::Disk>| Ok(offsets_of(log)?.beyond(log_end));
        let count = self.amend(sources, topic, beyond).await?;
        if 0 < count {
            self.notes.push(format!(
                "{count} committed offsets are past the end of the restored logs: these groups resume at \
                 the end of their partitions"
            ));
        }
        Ok(())
    }

    /// Drops what share groups have stored about offsets beyond the ends of the logs; see [`ShareStates::fitted_to`].
    pub(super) async fn fit_share_states(
        &mut self,
        sources: &mut [Source<E::Disk>],
    ) -> Result<(), StartError> {
        let Some(state_topic) = self.image.topic(STATE_TOPIC) else { return Ok(()) };
        let mut ends = BTreeMap::new();
        for topic in self.image.topics() {
            for (index, _) in topic.indexed() {
                let id = PartitionId { topic: topic.id, index };
                ends.insert(id, best_end(&self.copies, id));
            }
        }
        let mut beyond = 0;
        let env = self.env;
        let fitted = |log: &Log<E::Disk>| {
            let states = share_states_of(log)?;
            for (key, stored) in states.keys().filter_map(|key| Some((key, states.state(key)?))) {
                let reached = stored.batches.last().map(|batch| batch.last + 1).max(stored.start);
                beyond += usize::from(ends.get(&key.partition).is_some_and(|end| Some(*end) < reached));
            }
            Ok(states.fitted_to(&ends, env.wall()))
        };
        self.amend(sources, state_topic, fitted).await?;
        if 0 < beyond {
            self.notes.push(format!(
                "{beyond} positions of share groups are past the end of the restored logs: these groups get \
                 all records that are written from now on"
            ));
        }
        Ok(())
    }

    /// Lets each transactional id go on with a producer that no log knows; see [`Transaction::renewed`].
    pub(super) async fn renew_transactions(
        &mut self,
        sources: &mut [Source<E::Disk>],
    ) -> Result<(), StartError> {
        let Some(topic) = self.image.topic(TRANSACTIONS_TOPIC) else { return Ok(()) };
        // The new cluster gives later ids to its producers.
        let mut fresh = (0..restored_producer_id(self.image).0).rev().map(ProducerId);
        let renewed = |log: &Log<E::Disk>| {
            let known = transactions_of(log)?.into_iter();
            let renewed = known
                .zip(&mut fresh)
                .map(|((id, known), fresh)| transaction::Record { id, value: Some(known.renewed(fresh)) });
            Ok(renewed.collect())
        };
        self.amend(sources, topic, renewed).await.map(drop)
    }

    /// Appends records to the best copy of each partition of a coordinator's topic; returns how many.
    async fn amend<R: LogRecord>(
        &mut self,
        sources: &mut [Source<E::Disk>],
        topic: &TopicImage,
        mut missing: impl FnMut(&Log<E::Disk>) -> Result<Vec<R>, String>,
    ) -> Result<usize, StartError> {
        let (name, mut count) = (topic.name.as_str(), 0);
        for index in 0..topic.partitions.len() as i32 {
            let key = PartitionId { topic: topic.id, index: PartitionIndex(index) };
            let copies = self.copies.get(&key);
            let Some(node) =
                copies.and_then(|copies| copies.iter().max_by_key(|(_, end)| **end)).map(|(node, _)| *node)
            else {
                continue;
            };
            let has_copy = |source: &&mut Source<_>| {
                source.node.0 == node && source.kept_points.contains_key(&(name.to_owned(), key.index))
            };
            let source = sources.iter_mut().find(has_copy).expect("it has the copy");
            let opened = source.open_log(
                self.env,
                self.config,
                name,
                key.index,
                (&topic.configs, LeaderEpoch(0)),
                false,
            );
            let (mut log, _) = opened.map_err(|e| StartError::Refused(format!("{}: {e}", source.path)))?;
            let records =
                missing(&log).map_err(|why| StartError::Refused(format!("{}: {why}", source.path)))?;
            for some in records.chunks(RECORDS_AT_ONCE) {
                let (mut batch, now) = (BatchBuilder::new(Codec::None), self.env.wall());
                for record in some {
                    let (key, value) = record.encode();
                    batch.push(now.0, key.as_deref(), value.as_deref(), &[]);
                }
                let epoch = log.epochs().latest().unwrap_or_default();
                let staged = log.stage(BytesMut::from(&batch.build()[..]), epoch, now);
                let doing = format!("writing to {name}");
                step(&doing, &source.path, staged.and_then(|_| log.submit()))?;
                step(&doing, &source.path, poll_fn(|cx| log.poll_writes(cx)).await)?;
            }
            if !records.is_empty() {
                count += records.len();
                let end = source.keep((name.to_owned(), PartitionIndex(index)), &mut log).await?;
                self.copies.entry(key).or_default().insert(node, end);
            }
        }
        Ok(count)
    }

    /// Ends the logs before their damage where no directory has a whole copy, if the operator accepts that.
    pub(super) async fn keep_what_precedes_damage(
        &mut self,
        sources: &mut [Source<E::Disk>],
        accepts_loss: bool,
    ) -> Result<(), StartError> {
        for (PartitionId { topic: id, index }, found) in std::mem::take(&mut self.damaged) {
            let topic = self.image.topic_by_id(id).expect("the metadata was asked for it");
            let is_whole_elsewhere = self.copies.contains_key(&PartitionId { topic: id, index });
            for (path, why) in &found {
                if is_whole_elsewhere {
                    self.notes.push(format!("using another replica instead of the one in {path}: {why}"));
                } else if !accepts_loss {
                    return refused(format!(
                        "{path}: {why}. No directory has an intact replica of this partition: take it from \
                         another backup, or truncate it before the damage with --accept-loss"
                    ));
                }
            }
            if is_whole_elsewhere {
                continue;
            }
            for source in
                sources.iter_mut().filter(|source| found.iter().any(|(path, _)| *path == source.path))
            {
                self.take(source, (topic, index), true).await?;
            }
            let end = best_end(&self.copies, PartitionId { topic: id, index });
            self.notes
                .push(format!("{}-{index} is truncated to offset {end}, before the damage", topic.name));
        }
        Ok(())
    }
}
