//! A task: collects the records of its partitions, and commits them when they are due.

use std::{collections::BTreeMap, time::Duration};

use async_trait::async_trait;
use futures_util::future::try_join_all;
use ottla_base::env::Env;
use ottla_client::assignor::Partitions;

use super::{
    bucket::Bucket,
    buffer::Buffer,
    checkpoint::{Checkpoints, Progress},
    format::Lines,
    history::{Fingerprint, difference},
    layout::Clock,
    settings::Options,
};
use super::{container::NewFile, format::Syntax, settings::unused};
use crate::{
    Context, Continuity, Error, LogPosition, Partition, Result, Sink, SinkBatch, TopicInfo,
    connectors::file::Roots, data::Record, probe::Probe,
};

/// The partitions that are committed at the same time.
const CONCURRENT_COMMITS: usize = 8;

pub(super) struct S3Sink<E> {
    target: Target<E>,
    context: Context,
    writers: BTreeMap<Partition, Writer>,
    /// By topic, where it is known and limited.
    retention_ms: BTreeMap<String, i64>,
}

/// What all partitions of a task share.
struct Target<E> {
    env: E,
    options: Options,
    bucket: Bucket<E>,
}

/// The state of one partition.
struct Writer {
    checkpoints: Checkpoints,
    /// Includes the records in the buffer.
    progress: Progress,

    buffer: Option<Buffer>,
}

impl Writer {
    fn buffered_bytes(&self) -> usize {
        self.buffer.as_ref().map_or(0, |buffer| buffer.bytes)
    }
}

/// Memory that is reused for each record.
#[derive(Default)]
struct Scratch {
    folder: String,
    lines: Lines,
}

impl<E: Env> Target<E> {
    async fn commit(&self, writer: &mut Writer) -> Result<()> {
        let Some(buffer) = writer.buffer.take() else { return Ok(()) };
        let objects = buffer.finish(&self.env, &self.options.format).await?;
        writer.checkpoints.commit(&self.bucket, &writer.progress, &objects).await
    }

    fn period(&self, now_ms: i64) -> Option<i64> {
        self.options.schedule_ms.map(|interval_ms| self.options.layout.period(now_ms, interval_ms))
    }

    /// Whether a record with this time is too late for the buffer.
    fn is_rotated(&self, buffer: &Buffer, time_ms: i64) -> bool {
        self.options
            .rotate_ms
            .is_some_and(|interval_ms| interval_ms <= time_ms.saturating_sub(buffer.first_time_ms))
    }

    /// Buffers a record, and commits before or after that as the settings say. An [`Error::Record`] means a bad record.
    async fn add(
        &self,
        writer: &mut Writer,
        (partition, offset, fingerprint): (&Partition, i64, Fingerprint),
        record: &Record,
        now_ms: i64,
        scratch: &mut Scratch,
    ) -> Result<()> {
        let Options { layout, format, .. } = &self.options;
        if record.value.is_null() {
            return match self.options.ignores_tombstones {
                true => Ok(()),
                false => Err(Error::record(
                    "the value is null: behavior.on.null.values=ignore leaves tombstones out",
                )),
            };
        }
        let needs_time = layout.uses_time() || self.options.rotate_ms.is_some();
        let time_ms = if needs_time { layout.time(record, now_ms)? } else { now_ms };
        format.encode(record, &mut scratch.lines)?;
        scratch.folder.clear();
        layout.folder(record, partition.1, time_ms, &mut scratch.folder)?;
        if writer.buffer.as_ref().is_some_and(|buffer| self.is_rotated(buffer, time_ms)) {
            self.commit(writer).await?;
        }
        let incarnation = writer.progress.former_topic_ids.len();
        let buffer =
            writer.buffer.get_or_insert_with(|| Buffer::new(offset, time_ms, now_ms, self.period(now_ms)));
        let stem = || layout.stem(&scratch.folder, partition, offset, incarnation);
        if let Err(error) = buffer.add(&scratch.folder, &scratch.lines, &record.value, format, stem) {
            writer.buffer.take_if(|buffer| buffer.records == 0);
            return Err(error);
        }
        writer.progress.next_offset = offset + 1;
        writer.progress.last_record = Some(fingerprint);
        if self.options.flush_records <= buffer.records || self.options.buffer_bytes <= buffer.bytes {
            self.commit(writer).await?;
        }
        Ok(())
    }
}

impl<E: Env> S3Sink<E> {
    pub(super) async fn start(
        env: E,
        roots: Roots,
        new_file: Option<NewFile>,
        context: Context,
    ) -> Result<S3Sink<E>> {
        let options = Options::new(&context.config, &roots, new_file)
            .map_err(|(name, why)| format!("{name}: {why}"))?;
        let unused = unused(&context.config).join(", ");
        context.warn(
            "unused",
            (!unused.is_empty())
                .then(|| format!("these settings have no effect with this partitioner and format: {unused}")),
        );
        let bucket = Bucket::open(&env, &options, roots).await?;
        let target = Target { env, options, bucket };
        Ok(S3Sink { target, context, writers: BTreeMap::new(), retention_ms: BTreeMap::new() })
    }

    /// Commits the buffers that are due, or all.
    async fn flush(&mut self, assignment: &Partitions, is_all: bool) -> Result<()> {
        // The next owner reads a revoked partition's records again.
        self.writers
            .retain(|(topic, index), _| assignment.get(topic).is_some_and(|indexes| indexes.contains(index)));
        let (target, now_ms) = (&self.target, self.target.env.wall().0);
        let period = target.period(now_ms);
        let is_due = |topic: &str, buffer: &Buffer| {
            let before_expiry = self.retention_ms.get(topic).map_or(i64::MAX, |ms| ms / 2);
            is_all
                || buffer.period != period
                || target
                    .options
                    .wait_max_ms
                    .is_some_and(|ms| now_ms - buffer.began_ms >= ms.min(before_expiry))
                || target.options.layout.clock == Clock::Wall && target.is_rotated(buffer, now_ms)
        };
        let due = self
            .writers
            .iter_mut()
            .filter(|((topic, _), writer)| writer.buffer.as_ref().is_some_and(|own| is_due(topic, own)));
        let mut due = Vec::from_iter(due.map(|(_, writer)| writer));
        while !due.is_empty() {
            let some = due.drain(..due.len().min(CONCURRENT_COMMITS));
            let commits = Vec::from_iter(some.map(|writer| target.commit(writer)));
            try_join_all(commits).await?;
        }
        Ok(())
    }

    /// Returns the progress from which the topic with the id `topic_id` continues after a checkpoint.
    async fn continue_from(
        &self,
        mut stored: Progress,
        partition: &Partition,
        topic_id: Option<String>,
        is_same_cluster: bool,
    ) -> Result<Progress> {
        let topic = &partition.0;
        if stored.connector != self.context.name {
            let folder = self.target.bucket.url_of(&self.target.options.layout.checkpoints(partition));
            return Err(Error::task(format_args!(
                "the checkpoints in {folder} belong to the connector {}: use that name, or another topics.dir",
                stored.connector
            )));
        }
        let prober = self.context.prober()?;
        let position = LogPosition {
            topic_id: stored.topic_id.as_ref().and_then(|id| id.parse().ok()).unwrap_or_default(),
            leader_epoch: stored.last_record.map_or(-1, |last| last.leader_epoch),
            offset: stored.next_offset,
        };
        let continuity = prober.check(partition, position).await?;
        match (stored.topic_id.clone(), &topic_id) {
            (_, Some(id)) if stored.former_topic_ids.contains(id) => Err(Error::task(format_args!(
                "a broker still describes a deleted topic {topic}, or another cluster writes to this topics.dir. If that topic was \
                 attached again, write it to another topics.dir"
            ))),
            (Some(former), Some(id))
                if former != *id && is_same_cluster && continuity == Continuity::Gone =>
            {
                let mut former_topic_ids = stored.former_topic_ids;
                former_topic_ids.push(former);
                let warning = format!(
                    "{topic} is not the topic that the checkpoints describe: it was deleted and created again. \
                     It is written from its start, to objects whose names end with +{}",
                    former_topic_ids.len() + 1
                );
                self.context.warn(&format!("incarnation {topic}"), Some(warning));
                Ok(Progress {
                    connector: stored.connector,
                    topic_id,
                    former_topic_ids,
                    ..Progress::default()
                })
            }
            (known, _) => {
                if let Some(last) = stored.last_record {
                    let probe = prober.probe(partition, stored.next_offset - 1).await?;
                    if let Some(how) = difference(last, continuity, &probe) {
                        return Err(diverged(partition, stored.next_offset, how));
                    }
                    stored.last_record = match &probe {
                        Probe::Record(record) => Some(Fingerprint::of(record)),
                        _ => None,
                    };
                }
                Ok(Progress { topic_id: topic_id.or(known), ..stored })
            }
        }
    }
}

fn diverged((topic, index): &Partition, next_offset: i64, how: &str) -> Error {
    Error::task(format_args!(
        "the sink has taken the offsets of {topic}-{index} below {next_offset}, but the partition {how}, as after a restore or an \
         unclean election. Going on would leave new records out: create a connector with another name and another topics.dir, \
         which writes the whole topic"
    ))
}

#[async_trait]
impl<E: Env> Sink for S3Sink<E> {
    async fn put(&mut self, batch: SinkBatch<'_>) -> Result<()> {
        let (now_ms, mut scratch) = (self.target.env.wall().0, Scratch::default());
        let mut partition = (String::new(), -1);
        for (index, (record, origin)) in batch.records.iter().zip(batch.origins).enumerate() {
            if (&*partition.0, partition.1) != (&*origin.topic, origin.partition) {
                partition = (origin.topic.to_string(), origin.partition);
            }
            let Some(writer) = self.writers.get_mut(&partition) else {
                return Err(Error::task(format_args!(
                    "{}-{} has not been resumed",
                    partition.0, partition.1
                )));
            };
            let found = Fingerprint::of(origin);
            if origin.offset + 1 == writer.progress.next_offset
                && writer.progress.last_record.is_some_and(|last| last.crc == found.crc)
            {
                continue;
            }
            if origin.offset < writer.progress.next_offset {
                return Err(diverged(
                    &partition,
                    writer.progress.next_offset,
                    "has gone back to an earlier one",
                ));
            }
            match self
                .target
                .add(writer, (&partition, origin.offset, found), record, now_ms, &mut scratch)
                .await
            {
                Err(Error::Record(why)) => batch.rejections.reject(index, why).await?,
                result => result?,
            }
        }
        while self.target.options.buffer_bytes
            < self.writers.values().map(Writer::buffered_bytes).sum::<usize>()
        {
            let largest = self.writers.values_mut().max_by_key(|writer| writer.buffered_bytes());
            self.target.commit(largest.expect("some writer holds the bytes")).await?;
        }
        Ok(())
    }

    async fn resume(&mut self, partition: &Partition) -> Result<Option<i64>> {
        let topic = self.context.topic(&partition.0);
        let TopicInfo { id: topic_id, cluster_id, .. } =
            topic.ok_or_else(|| format!("the topic {} does not exist any more", partition.0))?;
        let mut first_dropped = None;
        if let Some(mut earlier) = self.writers.remove(partition) {
            if earlier.progress.topic_id == topic_id {
                first_dropped = earlier.buffer.map(|buffer| buffer.first_offset);
            } else {
                // The topic was deleted, so these records cannot be read again.
                self.target.commit(&mut earlier).await?;
            }
        }
        let folder = self.target.options.layout.checkpoints(partition);
        let (checkpoints, stored) = Checkpoints::load(&self.target.bucket, folder).await?;
        let (offset, mut progress) = match stored {
            Some(stored) => {
                let is_same_cluster = stored.cluster_id == cluster_id;
                let progress = self.continue_from(stored, partition, topic_id, is_same_cluster).await?;
                // The last written record is read again. That gives the consumer the leader epoch by which it notices a truncation.
                (Some(progress.next_offset - i64::from(progress.last_record.is_some())), progress)
            }
            None => (
                first_dropped,
                Progress { connector: self.context.name.clone(), topic_id, ..Progress::default() },
            ),
        };
        progress.cluster_id = cluster_id;
        self.writers.insert(partition.clone(), Writer { checkpoints, progress, buffer: None });
        Ok(offset)
    }

    fn keeps_exact_json(&self) -> bool {
        matches!(self.target.options.format.syntax, Syntax::Json)
    }

    fn is_buffering(&self) -> bool {
        true
    }

    async fn flush_due(&mut self, assignment: &Partitions) -> Result<()> {
        self.flush(assignment, false).await
    }

    async fn flush_all(&mut self, assignment: &Partitions) -> Result<()> {
        // A user who has turned the schedule off wants objects of one size.
        self.flush(assignment, self.target.options.wait_max_ms.is_some()).await
    }

    fn set_retention(&mut self, topic: &str, retention: Duration) {
        self.retention_ms.insert(topic.into(), retention.as_millis() as i64);
    }

    fn first_buffered(&self, partition: &Partition) -> Option<i64> {
        Some(self.writers.get(partition)?.buffer.as_ref()?.first_offset)
    }
}
