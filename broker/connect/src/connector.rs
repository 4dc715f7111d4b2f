//! What the author of a connector implements, and what the worker gives to it.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use async_trait::async_trait;
use futures_util::{FutureExt, TryFutureExt, future::BoxFuture};
use ottla_client::{
    Bytes, Uuid,
    assignor::Partitions,
    consumer::ConsumerRecord,
    position::{Continuity, LogPosition},
    producer::ProducerRecord,
};
use parking_lot::Mutex;
use serde_json::Value as Json;

use crate::comparison::{Comparer, Notes, Round};
use crate::probe::Prober;
use crate::{Command, Config, Outcome, Result, Setting, command::Handler, data::Record};

/// A task that reads from another system.
///
/// The worker may drop a task at any `await`. After an error it creates a new one, from the committed offsets.
#[async_trait]
pub trait Source: Send {
    /// Adds the next records to `batch`, and sets the offsets from which a new task would continue after them. If there are
    /// none, it should wait for them, but for at most about a second.
    async fn poll(&mut self, batch: &mut SourceBatch) -> Result<()>;

    /// All batches so far are committed, so the other system may forget them.
    async fn committed(&mut self) -> Result<()> {
        Ok(())
    }

    /// Whether a record that can never be written leads to [`Source::stop_topic`] instead of failing the task.
    #[doc(hidden)]
    fn stops_topics(&self) -> bool {
        false
    }

    /// The worker has left out a record of the last poll, and all later ones for its `topic`, which is the name before
    /// any transform. The source must store that in the offsets of `batch`, and add no more records for the topic.
    #[doc(hidden)]
    fn stop_topic(&mut self, _topic: &str, _why: String, _batch: &mut SourceBatch) {}
}

/// The result of one poll. Its records and offsets are committed in one transaction, or not at all.
#[derive(Default)]
#[non_exhaustive]
pub struct SourceBatch {
    /// The records. Those with the same topic and key keep their order.
    pub records: Vec<Record>,
    /// The next poll would return at once, so the worker may add it to the same transaction.
    pub has_more: bool,
    /// A task could not continue from here, so the transaction has to stay open.
    pub is_unfinished: bool,
    /// What could not be made a record, and why.
    pub(crate) rejected: Vec<(ProducerRecord, String)>,
    /// By the JSON text of the partition.
    pub(crate) offsets: BTreeMap<String, Json>,
}

impl SourceBatch {
    /// Reports data that was meant for `topic`, but is invalid. The connector's `errors.tolerance` applies to it.
    pub fn reject(&mut self, topic: &str, data: impl Into<Bytes>, why: String) {
        self.rejected.push((ProducerRecord::new(topic, data), why));
    }

    /// Sets the offset of a part of the source, such as a file. Both are JSON objects of the connector's choice.
    pub fn set_offset(&mut self, partition: &Json, offset: Json) {
        self.offsets.insert(partition.to_string(), offset);
    }
}

/// A topic and the index of one of its partitions.
pub type Partition = (String, i32);

/// A task that writes to another system.
///
/// The worker may drop a task at any `await`. After an error it creates a new one, which gets the failed batch again.
#[async_trait]
pub trait Sink: Send {
    /// Stores a batch durably. The worker commits the batch's offsets afterwards, so a crash can repeat it.
    async fn put(&mut self, batch: SinkBatch<'_>) -> Result<()>;

    /// Says that a partition was assigned to this task, and which offset its group has committed. [`Sink::resume`] follows. If that
    /// returns `None`, the partition continues at `committed`.
    fn assigned(&mut self, _partition: &Partition, _committed: Option<i64>) {}

    /// Is called before the first records of a partition that was assigned to this task. A sink that stores
    /// [`SinkBatch::ends`] atomically with the records returns the stored offset, and so gets each record exactly once. It must
    /// also refuse a batch if another task has changed that offset since, and should store and
    /// [check](Context::check_position) the whole [position](SinkBatch::positions), because offsets and names are reused.
    async fn resume(&mut self, _partition: &Partition) -> Result<Option<i64>> {
        Ok(None)
    }

    /// Whether [`Sink::put`] may keep records in memory instead of storing them. The worker then calls the methods for a buffer below,
    /// and commits no offset beyond the first such record. If a topic is recreated, it also resumes its partitions again.
    fn is_buffering(&self) -> bool {
        false
    }

    /// Stores the buffered records that are due, and forgets those of partitions that are not in `assignment`, which has the
    /// indexes of each topic. It is called after each poll, also one without records.
    async fn flush_due(&mut self, _assignment: &Partitions) -> Result<()> {
        Ok(())
    }

    /// Stores all buffered records of the partitions in `assignment`, because the task is about to stop.
    async fn flush_all(&mut self, _assignment: &Partitions) -> Result<()> {
        Ok(())
    }

    /// Says how long a newly assigned topic retains its records. A buffer must be stored well before they expire.
    fn set_retention(&mut self, _topic: &str, _retention: Duration) {}

    /// Whether the sink writes a JSON value as its original text if that has other numbers than 64-bit integers.
    #[doc(hidden)]
    fn keeps_exact_json(&self) -> bool {
        false
    }

    /// Whether the target is incomplete unless the sink has read its topics from their first record.
    #[doc(hidden)]
    fn needs_whole_topics(&self) -> bool {
        false
    }

    /// The offset of a partition's first record that is only in memory.
    fn first_buffered(&self, _partition: &Partition) -> Option<i64> {
        None
    }
}

/// Records for a sink.
#[non_exhaustive]
pub struct SinkBatch<'a> {
    /// The records, in the order of their partitions. There are none if transforms have dropped all.
    pub records: &'a [Record],
    /// The next offset of each partition in the batch.
    pub ends: &'a BTreeMap<Partition, i64>,
    /// Takes the records that the other system refuses.
    pub rejections: &'a mut dyn Rejections,
    /// What each record was converted from. Transforms may have changed its topic.
    pub(crate) origins: &'a [&'a ConsumerRecord],
    /// Includes the records that transforms have dropped.
    pub(crate) consumed: &'a [ConsumerRecord],
    pub(crate) topics: &'a Topics,
}

impl SinkBatch<'_> {
    /// Adds the topic's id and the leader epoch to [`ends`](Self::ends), or to earlier ends within the batch.
    pub fn positions(&self, ends: &BTreeMap<Partition, i64>) -> BTreeMap<Partition, LogPosition> {
        let mut positions = BTreeMap::new();
        for run in self.consumed.chunk_by(|a, b| (&a.topic, a.partition) == (&b.topic, b.partition)) {
            let partition = (run[0].topic.to_string(), run[0].partition);
            let Some(&offset) = ends.get(&partition) else { continue };
            if let Some(last) = run.iter().rfind(|record| record.offset < offset) {
                let topic_id = self.topics.lock().get(&partition.0).map(TopicInfo::uuid).unwrap_or_default();
                positions
                    .insert(partition, LogPosition { topic_id, leader_epoch: last.leader_epoch, offset });
            }
        }
        positions
    }

    /// The topic from which a record was read, before any transform.
    #[doc(hidden)]
    pub fn original_topic(&self, index: usize) -> &str {
        &self.origins[index].topic
    }
}

/// Applies the connector's `errors.tolerance`.
#[async_trait]
pub trait Rejections: Send {
    /// Reports that the record at `index` of the batch cannot be stored. After `Ok` it is skipped or in the dead-letter topic,
    /// and the sink goes on. An error has to be returned from [`Sink::put`].
    async fn reject(&mut self, index: usize, why: String) -> Result<()>;

    /// Says that the records before `index` are stored durably, so that they are not repeated if the rest of the batch fails.
    fn stored_before(&mut self, index: usize);

    /// What [`SinkBatch::ends`] would be for only the records before `index`, if that is known.
    fn ends_before(&self, _index: usize) -> Option<BTreeMap<Partition, i64>> {
        None
    }
}

pub(crate) type Warn = Arc<dyn Fn(&str, Option<String>) + Send + Sync>;

/// A topic that a task uses.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct TopicInfo {
    /// It differs for a topic that was deleted and created again. Brokers before Kafka 2.8 have none.
    pub id: Option<String>,
    /// The number of its partitions.
    pub partitions: usize,
    /// A restored cluster has a new id, although its topics keep theirs.
    pub(crate) cluster_id: Option<String>,
}

impl TopicInfo {
    pub(crate) fn uuid(&self) -> Uuid {
        self.id.as_ref().and_then(|id| id.parse().ok()).unwrap_or_default()
    }
}

pub(crate) type Topics = Arc<Mutex<BTreeMap<String, TopicInfo>>>;

/// What a task is started with.
#[derive(Clone)]
#[non_exhaustive]
pub struct Context {
    /// The name of the connector.
    pub name: String,
    /// The connector's configuration.
    pub config: Config,
    /// The index of this task. The tasks of a source divide its partitions by it.
    pub task: usize,
    /// How many tasks the connector has.
    pub tasks: usize,
    /// This source has written to topics before, even if its offsets were reset since. It is false if the worker does not
    /// track topics.
    pub has_published: bool,
    pub(crate) offsets: BTreeMap<String, Json>,
    pub(crate) topics: Topics,
    pub(crate) warn: Warn,
    pub(crate) notes: Notes,
    /// Only a sink has one.
    pub(crate) prober: Option<Arc<dyn Prober>>,
}

impl Context {
    /// The committed offset of a part of the source.
    pub fn offset(&self, partition: &Json) -> Option<&Json> {
        self.offsets.get(&partition.to_string())
    }

    /// All parts of the source that have a committed offset, with that offset.
    pub fn offsets(&self) -> impl Iterator<Item = (Json, &Json)> {
        self.offsets.iter().filter_map(|(partition, offset)| Some((partition.parse().ok()?, offset)))
    }

    /// A topic of which this sink has been assigned a partition, or to which this source has committed records.
    pub fn topic(&self, name: &str) -> Option<TopicInfo> {
        self.topics.lock().get(name).cloned()
    }

    /// For [`Sink::resume`]: finds out whether a partition continues from a position that the sink has stored.
    ///
    /// If it has diverged, the sink stores the earlier position and returns its offset. The worker then stops the task until an
    /// operator has dismissed the loss.
    ///
    /// # Errors
    /// The partition's leader is unavailable, or this is not the task of a sink.
    pub async fn check_position(&self, partition: &Partition, stored: LogPosition) -> Result<Continuity> {
        let continuity = self.prober()?.check(partition, stored).await?;
        if let Continuity::Diverged(position) = continuity {
            // Once the sink has moved its position, only this note shows the loss.
            self.notes.add_diverged(partition, position.offset);
            self.notes.flush().await?;
        }
        Ok(continuity)
    }

    pub(crate) fn prober(&self) -> Result<&dyn Prober> {
        self.prober.as_deref().ok_or_else(|| crate::Error::task("only the task of a sink has positions"))
    }

    /// Whether this is a sink that reads the topic.
    pub fn reads(&self, topic: &str) -> bool {
        let matches = |pattern| {
            crate::settings::whole_match(pattern).is_ok_and(|regex| regex.is_match(topic).unwrap_or(false))
        };
        self.config.list("topics").contains(&topic) || self.config.get("topics.regex").is_some_and(matches)
    }

    /// The connector's lasting notes.
    #[doc(hidden)]
    pub fn notes(&self) -> &Notes {
        &self.notes
    }

    /// For a command: the topics that the source has written to, as they are now.
    #[doc(hidden)]
    pub fn used_topics(&self) -> BTreeMap<String, TopicInfo> {
        self.topics.lock().clone()
    }

    /// Shows a warning in the task's status. It replaces an earlier one about the same subject, and `None` removes that.
    pub fn warn(&self, subject: &str, warning: Option<String>) {
        (self.warn)(subject, warning);
    }
}

pub(crate) type Start<T> = Box<dyn Fn(Context) -> BoxFuture<'static, Result<Box<T>>> + Send + Sync>;
type Check = Box<dyn Fn(&Config) -> Result<(), (&'static str, String)> + Send + Sync>;

pub(crate) enum Role {
    Source(Start<dyn Source>),
    Sink(Start<dyn Sink>),
}

/// A class of connectors: its settings, and how its tasks are started.
pub struct Connector {
    pub(crate) class: String,
    pub(crate) settings: Vec<Setting>,
    pub(crate) role: Role,
    pub(crate) tasks_max: usize,
    pub(crate) check: Check,
    pub(crate) check_offset: fn(&Json, &Json) -> Result<(), String>,
    pub(crate) transaction_timeout: Option<Duration>,
    pub(crate) offsets_setting: Option<&'static str>,
    /// A setting that nothing defines is an error instead of a warning.
    pub(crate) refuses_unknown_settings: bool,
    /// The exceptions to that, which change no data.
    pub(crate) harmless_settings: &'static [&'static str],
    pub(crate) commands: BTreeMap<&'static str, Handler>,
    pub(crate) comparer: Option<Comparer>,
    pub(crate) survives_reset: fn(&Json) -> bool,
}

impl Connector {
    /// A source with one task.
    pub fn source<S: Source + 'static, F: Future<Output = Result<S>> + Send + 'static>(
        class: &str,
        settings: Vec<Setting>,
        start: impl Fn(Context) -> F + Send + Sync + 'static,
    ) -> Connector {
        let start =
            move |context| start(context).map_ok(|source| Box::new(source) as Box<dyn Source>).boxed();
        Connector::new(class, settings, Role::Source(Box::new(start)), 1)
    }

    /// A sink with `tasks.max` tasks, which share the partitions of its topics.
    pub fn sink<S: Sink + 'static, F: Future<Output = Result<S>> + Send + 'static>(
        class: &str,
        settings: Vec<Setting>,
        start: impl Fn(Context) -> F + Send + Sync + 'static,
    ) -> Connector {
        let start = move |context| start(context).map_ok(|sink| Box::new(sink) as Box<dyn Sink>).boxed();
        Connector::new(class, settings, Role::Sink(Box::new(start)), usize::MAX)
    }

    fn new(class: &str, settings: Vec<Setting>, role: Role, tasks_max: usize) -> Connector {
        Connector {
            class: class.into(),
            settings,
            role,
            tasks_max,
            check: Box::new(|_| Ok(())),
            check_offset: |_, _| Ok(()),
            transaction_timeout: None,
            offsets_setting: None,
            refuses_unknown_settings: false,
            harmless_settings: &[],
            commands: BTreeMap::new(),
            comparer: None,
            survives_reset: |_| false,
        }
    }

    /// Sets how many tasks the connector can use. It gets that many, or `tasks.max` if that is less.
    pub fn with_tasks(self, tasks_max: usize) -> Connector {
        Connector { tasks_max: tasks_max.max(1), ..self }
    }

    /// Adds a check of a configuration whose settings are each valid. Its error names a setting and the problem.
    pub fn with_check(
        self,
        check: impl Fn(&Config) -> Result<(), (&'static str, String)> + Send + Sync + 'static,
    ) -> Connector {
        Connector { check: Box::new(check), ..self }
    }

    /// Adds a check of a partition and its offset, for those that an operator sets through the REST API.
    pub fn with_offset_check(self, check_offset: fn(&Json, &Json) -> Result<(), String>) -> Connector {
        Connector { check_offset, ..self }
    }

    /// Says that the source uses [`SourceBatch::is_unfinished`], and needs transactions that last this long. It should
    /// heed `transaction.boundary=connector`.
    pub fn with_long_transactions(self, timeout: Duration) -> Connector {
        Connector { transaction_timeout: Some(timeout), ..self }
    }

    /// Names the setting with which a sink stores its own offsets. While it has a value, the REST API refuses to change them.
    pub fn with_own_offsets(self, setting: &'static str) -> Connector {
        Connector { offsets_setting: Some(setting), ..self }
    }

    /// Adds the handler of `POST /connectors/NAME/snapshot`, `verify` or `repair`, if `name` is one of these.
    /// It has to return within a minute.
    pub fn with_command<F: Future<Output = Result<Outcome>> + Send + 'static>(
        mut self,
        name: &'static str,
        run: impl Fn(Command) -> F + Send + Sync + 'static,
    ) -> Connector {
        self.commands.insert(name, Box::new(move |command| run(command).boxed()));
        self
    }

    /// Chooses the partitions of a source whose offsets a reset leaves alone.
    #[doc(hidden)]
    pub fn with_lasting_offsets(self, survives_reset: fn(&Json) -> bool) -> Connector {
        Connector { survives_reset, ..self }
    }

    /// Lets a sink compare its copy in the background, beside its first task.
    #[doc(hidden)]
    pub fn with_comparison<F: Future<Output = Result<()>> + Send + 'static>(
        self,
        run: impl Fn(Round) -> F + Send + Sync + 'static,
    ) -> Connector {
        Connector { comparer: Some(Box::new(move |round| run(round).boxed())), ..self }
    }

    pub(crate) fn is_source(&self) -> bool {
        matches!(self.role, Role::Source(_))
    }

    pub(crate) fn kind(&self) -> &'static str {
        if self.is_source() { "source" } else { "sink" }
    }
}
