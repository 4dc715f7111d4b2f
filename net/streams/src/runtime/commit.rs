//! Writes, commits and checkpoints what the tasks have done, or undoes it.

use std::{collections::BTreeMap, time::Duration};

use futures_util::future::join;
use ottla_base::{
    collect::CollectTree,
    env::{Env, until},
    planted,
    record::BatchView,
    types::Uuid,
};
use ottla_client::{
    ClientConfig, ClientError, ErrorCode, Str,
    batches::{BatchWriter, Place},
    offsets::LATEST,
    position::LogPosition,
};

use super::{
    definitions,
    fetching::lost,
    outbox::Outbox,
    partitioning::partition_counts,
    progress::{Note, Progress, hash},
    tail,
    task::{Feed, Phase, Purpose, Task},
    worker::{Setback, Worker},
};
use crate::{
    Error, ErrorKind, Guarantee, Result, TaskId,
    engine::{Graph, Outgoing, WriteOrder},
    store::Store,
};

const REFRESH_EVERY: Duration = Duration::from_secs(3_600);
/// How long the tasks may wait for the periodic check of their changelogs.
const CHECK_TIMEOUT: Duration = Duration::from_secs(1);

/// Where the batches for one partition were written.
struct Written {
    start: i64,
    end: LogPosition,
    /// Fewer than the offsets in between, if another write has come between two batches.
    records: i64,
}

/// Has the tasks start again, so that restoration deals with the records that a task has not seen.
fn unexpected_records(feed: &Feed) -> Setback {
    let ((topic, partition), offset) = (&feed.backlog.place, feed.backlog.position);
    let why =
        format!("{topic}-{partition} has records from offset {offset} on that its task has not written");
    Setback::Retry(ClientError::Misuse(why))
}

impl Task {
    pub(super) fn needs_commit(&self) -> bool {
        let has_moved = || {
            self.feeds[..self.inputs].iter().any(|feed| feed.committed.unwrap_or(0) < feed.backlog.position)
        };
        self.id != TaskId::Global
            && self.phase == Phase::Running
            && (self.has_uncommitted
                || self.has_positions() && (has_moved() || self.feeds.iter().any(Feed::needs_repair)))
    }

    fn write_order<'a>(&self, graph: &'a Graph) -> &'a WriteOrder {
        let TaskId::Of(part, _) = self.id else { unreachable!("the global tables have no changelogs") };
        &graph.write_orders[part]
    }

    /// Adds the changed rows to the outbox, and the rows that stale records have hidden. Without a transaction, it does so only for
    /// the stores of this round.
    fn write_changelogs(
        &mut self,
        graph: &Graph,
        outbox: &mut Outbox,
        is_exact: bool,
        round: usize,
    ) -> Result<()> {
        let order = self.write_order(graph);
        let commit = if self.has_committed && order.unordered.is_empty() { self.last_commit } else { 0 };
        let commit = commit.to_string();
        for feed in &self.feeds {
            let Purpose::Changelog(store) = feed.purpose else { continue };
            if !is_exact && !order.rounds.get(round).is_some_and(|stores| stores.contains(&store)) {
                continue;
            }
            let batches = outbox.changelog(&feed.backlog.place);
            let positions = self.positions_header(feed.topic_id());
            let header = [
                (definitions::HEADER, Some(graph.stores[store].definition.as_bytes())),
                (super::rewinds::HEADER, Some(positions.as_bytes())),
            ];
            let mut headers = &header[..];
            let mut log = |key: &[u8], value: Option<&[u8]>, time: i64| {
                let record = Outgoing { key: Some(key), value, time, headers, routed_by: None };
                if is_exact {
                    batches.push(&record);
                } else {
                    batches.push_with_batch_header(&record, (tail::HEADER, Some(commit.as_bytes())));
                }
                headers = &[];
            };
            if feed.needs_repair() {
                let (topic, partition) = &feed.backlog.place;
                tracing::warn!(
                    "{topic}-{partition} has stale records from an earlier owner or a failed commit, so their keys are written again"
                );
            }
            for (key, time) in feed.tail.iter().flat_map(|tail| &tail.stale_keys) {
                self.stores[store].get(key, |row| {
                    log(key.as_slice(), row.map(|row| row.value), row.map_or(*time, |row| row.time));
                    Ok(())
                })?;
            }
            self.stores[store].changes(log);
        }
        Ok(())
    }

    /// What it commits beside its offsets, given where its changelogs end now.
    fn progress(
        &mut self,
        graph: &Graph,
        ends: &BTreeMap<Place, LogPosition>,
        is_exact: bool,
    ) -> Result<Progress> {
        let writers = self.feeds.iter().filter_map(|feed| {
            Some((hash(feed.backlog.place.0.as_bytes()), feed.merge.as_ref()?.positions()?))
        });
        let mut progress = Progress {
            stream_time: self.times.stream_time,
            is_exact,
            entries: BTreeMap::new(),
            writers: writers.collect_tree(),
        };
        for feed in &self.feeds[self.inputs..] {
            let written =
                ends.get(&feed.backlog.place).map(|end| LogPosition { topic_id: feed.topic_id(), ..*end });
            progress.set_changelog(
                &feed.backlog.place.0,
                written.unwrap_or(feed.history.at(feed.backlog.position)).into(),
            );
        }
        progress.set(Note::Task, definitions::summary(graph, self.id), self.times.latest);
        if !is_exact {
            progress.set(Note::Commit, 0, self.last_commit + 1);
        }
        if !graph.part(self.id).contributions.is_empty() {
            progress.set(Note::Contributions, 0, 0);
        }
        self.note_times(graph, &mut progress)?;
        let mut holding = std::mem::take(&mut self.holding);
        let noted = holding.note(graph, &self.positions(), &self.stores, &self.calls, &mut progress);
        self.holding = holding;
        noted.map(|()| progress)
    }
}

impl<E: Env> Worker<E> {
    /// Tells a failure that starting again from the last commit can overcome from one that needs an operator.
    pub(super) fn judge(&self, error: ClientError, what: &str) -> Setback {
        use ErrorCode::*;
        let remedy = match &error {
            _ if error.is_retriable() => return Setback::Retry(error),
            ClientError::Broker(
                InvalidProducerEpoch
                | ProducerFenced
                | InvalidTxnState
                | InvalidProducerIdMapping
                | TransactionAbortable
                | UnknownProducerId
                | OutOfOrderSequenceNumber
                | UnknownMemberId
                | IllegalGeneration
                | StaleMemberEpoch
                | FencedMemberEpoch
                | GroupIdNotFound
                | BrokerNotAvailable
                | UnknownServerError,
                _,
            ) => return Setback::Retry(error),
            ClientError::Broker(MessageTooLarge | RecordListTooLarge, _) => {
                "raise the topic's max.message.bytes to at least 1 MB and above the largest record"
            }
            ClientError::Broker(InvalidTimestamp, _) => {
                "widen the topic's message.timestamp.before.max.ms and message.timestamp.after.max.ms"
            }
            // Ottla and Kafka say which rule a record breaks.
            ClientError::Broker(InvalidRecord, _) => "correct the records, or the topic's settings",
            ClientError::Broker(OffsetMetadataTooLarge, _) => {
                "the subtopology has too many stores or partitions: split it with Stream::repartition, or raise offset.metadata.max.bytes"
            }
            ClientError::Broker(
                TopicAuthorizationFailed | GroupAuthorizationFailed | TransactionalIdAuthorizationFailed,
                _,
            ) => {
                "allow READ on the group and the inputs, WRITE on the outputs, and all operations on topics and transactional ids that begin with the application id"
            }
            _ => "correct that, and start the instance again",
        };
        Setback::Fatal(Error::new(ErrorKind::Cluster, format!("{what} ({error}): {remedy}")))
    }

    /// The same for a request that is simply repeated.
    pub(super) fn unless_passing(&self, error: ClientError, what: &str) -> Result<(), Setback> {
        match self.judge(error, what) {
            Setback::Retry(_) => Ok(()),
            fatal => Err(fatal),
        }
    }

    pub(super) fn open_writer(&self) -> impl Future<Output = Result<BatchWriter<E>, ClientError>> + use<E> {
        let config = &self.shared.config;
        let id = (config.guarantee == Guarantee::ExactlyOnce)
            .then(|| format!("{}-{}", config.application_id, self.id));
        // A transaction often begins while the coordinator still completes the last one.
        let eager = ClientConfig { retry_backoff: Duration::from_millis(5), ..self.client.config().clone() };
        let (client, timeout) = (self.client.reconfigured(eager), config.transaction_timeout);
        async move { BatchWriter::open_with_timeout(client, id.as_deref(), timeout).await }
    }

    /// Sends the outbox.
    async fn send(&mut self) -> Result<BTreeMap<Place, Written>, Setback> {
        let writes = self.outbox.take();
        let Some(writer) = self.writer.as_mut().filter(|_| !writes.is_empty()) else {
            return Ok(BTreeMap::new());
        };
        let count = |batch: &bytes::BytesMut| {
            BatchView::new(batch).map_or(0, |batch| i64::from(batch.record_count()))
        };
        let counts: Vec<(Place, Vec<i64>)> = writes
            .iter()
            .map(|(place, batches)| (place.clone(), batches.iter().map(count).collect()))
            .collect();
        let written = writer.write(writes).await;
        self.pacing.note_throttle(writer.take_throttle(), self.env.now());
        let written = written.map_err(|failure| {
            let what = failure
                .places
                .first()
                .map_or("the results cannot be written".into(), |(topic, partition)| {
                    format!("{topic}-{partition} cannot be written")
                });
            self.judge(failure.error, &what)
        })?;
        let graph = &self.shared.topology.0;
        let mut results = BTreeMap::new();
        for ((place, counts), batches) in counts.into_iter().zip(written) {
            let last = batches[batches.len() - 1];
            let end = LogPosition {
                topic_id: self.client.topic_id(&place.0).unwrap_or_default(),
                leader_epoch: last.leader_epoch,
                offset: last.offset + counts[counts.len() - 1],
            };
            let is_repartition = graph
                .sources
                .iter()
                .any(|source| source.written_by.is_some() && self.topics.name(source) == *place.0);
            if is_repartition && end.topic_id != Uuid::ZERO {
                self.repartitions.note_write(&place, end);
            }
            results.insert(place, Written { start: batches[0].offset, end, records: counts.iter().sum() });
        }
        Ok(results)
    }

    pub(super) async fn flush(&mut self) -> Result<(), Setback> {
        self.send().await.map(drop)
    }

    /// Sends the changelogs of these tasks, and the rest of the outbox. Without a transaction, each round of their [`WriteOrder`] is
    /// acknowledged before the next begins.
    async fn send_changelogs(
        &mut self,
        ids: &[TaskId],
        is_exact: bool,
    ) -> Result<BTreeMap<Place, Written>, Setback> {
        let shared = self.shared.clone();
        let graph = &shared.topology.0;
        let longest = ids.iter().map(|id| self.tasks[id].write_order(graph).rounds.len()).fold(1, usize::max);
        let rounds = if is_exact { 1 } else { longest };
        let mut written = BTreeMap::new();
        for round in 0..rounds {
            for task in self.tasks.values_mut().filter(|task| ids.contains(&task.id)) {
                task.write_changelogs(graph, &mut self.outbox, is_exact, round)?;
            }
            written.append(&mut self.send().await?);
        }
        Ok(written)
    }

    /// Before their first commit, checks that tasks with several rounds have restored their changelogs to the end.
    ///
    /// An earlier owner may have been writing meanwhile. A task can then have its later round without its earlier one, which this
    /// commit would make stale.
    async fn require_restored_rounds(&mut self, ids: &[TaskId]) -> Result<(), Setback> {
        let mut places: Vec<Place> = Vec::new();
        for task in ids.iter().map(|id| &self.tasks[id]) {
            if !task.has_committed && 1 < task.write_order(&self.shared.topology.0).rounds.len() {
                places.extend(task.feeds[task.inputs..].iter().map(|feed| feed.backlog.place.clone()));
            }
        }
        if places.is_empty() {
            return Ok(());
        }
        places.sort();
        let timeout = self.env.sleep(self.client.config().request_timeout);
        let ends = until(timeout, self.client.list_offsets(&places, LATEST)).await;
        let ends = ends.unwrap_or(Err(ClientError::Timeout));
        self.require_ends(
            &ends.map_err(|error| self.judge(error, "the ends of the changelogs cannot be read"))?,
        )
    }

    /// Fails if one of these changelogs ends after the position of its task.
    fn require_ends(&self, ends: &BTreeMap<Place, i64>) -> Result<(), Setback> {
        let mut feeds = self.tasks.values().flat_map(|task| &task.feeds);
        let behind =
            feeds.find(|feed| ends.get(&feed.backlog.place).is_some_and(|end| feed.backlog.position < *end));
        behind.map_or(Ok(()), |feed| Err(unexpected_records(feed)))
    }

    /// Commits output, state and input offsets together.
    pub(super) async fn commit(&mut self) -> Result<(), Setback> {
        let ids: Vec<TaskId> =
            self.tasks.values().filter(|task| task.needs_commit()).map(|task| task.id).collect();
        if ids.is_empty() {
            self.pacing.end_transaction();
            self.commit_at = None;
            return Ok(());
        }
        self.membership()?;
        if self.partitioning.misplaced.is_some() {
            // A join that has run already may have missed that key.
            return Err(Setback::Retry(ClientError::Misuse("a key is in an unexpected partition".into())));
        }
        let is_exact = self.shared.config.guarantee == Guarantee::ExactlyOnce;
        // A store forgets a record whose result was emitted, such as that of a call. Without a transaction, its changelog must not
        // say so before the result is written: the input's offset may be committed already.
        if !is_exact {
            self.require_restored_rounds(&ids).await?;
            self.flush().await?;
        }
        let shared = self.shared.clone();
        let graph = &shared.topology.0;
        let counts = partition_counts(self.client.clone(), self.partitioning.watched_topics(graph));
        let (written, counts) = join(self.send_changelogs(&ids, is_exact), counts).await;
        self.require_same_counts(|topic| counts.get(topic).copied())?;
        let written = written?;
        for feed in ids.iter().flat_map(|id| &self.tasks[id].feeds).filter(|feed| feed.store().is_some()) {
            let Some(&Written { start, end, records }) = written.get(&feed.backlog.place) else { continue };
            if start < feed.backlog.position {
                return Err(lost(
                    feed,
                    &self.shared.config.application_id,
                    format_args!("the changelog was deleted or truncated, and now ends at offset {start}"),
                )
                .into());
            }
            if !is_exact && feed.backlog.position + records != end.offset {
                return Err(unexpected_records(feed));
            }
        }
        let ends: BTreeMap<Place, LogPosition> =
            written.into_iter().map(|(place, written)| (place, written.end)).collect_tree();
        let mut offsets = Vec::new();
        for task in self.tasks.values_mut().filter(|task| ids.contains(&task.id)) {
            let mut progress = task.progress(graph, &ends, is_exact)?;
            self.partitioning.note(graph, task.id, &mut progress);
            self.repartitions.note(graph, task.id, &shared.config.application_id, &mut progress);
            let text = Str::from(progress.to_string());
            let inputs = task.feeds[..task.inputs].iter();
            offsets.extend(inputs.map(|feed| {
                (feed.backlog.place.clone(), (feed.history.at(feed.backlog.position), text.clone()))
            }));
        }
        planted!("streams/commits-store-before-transaction", {
            self.settle(&ids, &ends);
            self.checkpoint().await?;
        });
        let member = self.membership()?;
        let writer = self.writer.as_mut().expect("tasks run only while there is a writer");
        let committed = async {
            planted!("streams/commits-offsets-apart", {
                writer.commit().await?;
                return self.group.commit(&member, &offsets).await;
            });
            writer.send_offsets(&mut self.group, &member, &offsets).await?;
            writer.commit().await
        };
        committed.await.map_err(|error| self.judge(error, "the results cannot be committed"))?;
        self.settle(&ids, &ends);
        self.commit_at = None;
        self.pacing.end_transaction();
        self.shared.metrics.lock().commits += 1;
        Ok(())
    }

    /// Makes what these tasks have done their committed state.
    fn settle(&mut self, ids: &[TaskId], ends: &BTreeMap<Place, LogPosition>) {
        let wall = self.env.wall().0;
        for task in self.tasks.values_mut().filter(|task| ids.contains(&task.id)) {
            task.has_unsaved = true;
            (task.last_commit, task.has_committed) = (task.last_commit + 1, true);
            task.stores.iter_mut().for_each(Store::commit);
            let (inputs, changelogs) = task.feeds.split_at_mut(task.inputs);
            for feed in inputs {
                feed.committed = Some(feed.backlog.position);
                feed.committed_ahead = feed.merge.as_ref().and_then(|merge| merge.ahead_until()).unwrap_or(0);
                feed.is_moved = false;
            }
            for feed in changelogs {
                if let Some(end) = ends.get(&feed.backlog.place) {
                    feed.seek(end.offset);
                    feed.history.advance(end.leader_epoch, end.offset);
                    let definition =
                        feed.store().map(|store| &self.shared.topology.0.stores[store].definition);
                    if feed.definition.as_ref() != definition {
                        feed.definition = definition.cloned();
                    }
                }
                (feed.current_at, feed.tail) = (wall, None);
            }
            task.has_uncommitted = false;
        }
    }

    /// Undoes everything since the last commit. The next writer aborts the transaction.
    pub(super) fn roll_back(&mut self) {
        self.shared.metrics.lock().rollbacks +=
            u64::from(self.tasks.values().any(|task| task.has_uncommitted));
        for task in self.tasks.values_mut().filter(|task| task.id != TaskId::Global) {
            planted!("streams/keeps-aborted-state", task.stores.iter_mut().for_each(Store::commit););
            task.roll_back();
        }
        self.pending.retain(|(task, ..)| *task == TaskId::Global);
        (self.writer, self.commit_at) = (None, None);
        if let Some(throttle) = self.pacing.end_transaction() {
            let application = &self.shared.config.application_id;
            tracing::warn!(
                "a producer quota has throttled {application} for {throttle:?}, so it continues with smaller commits"
            );
        }
        planted!("streams/rollback-keeps-the-outbox", return;);
        self.outbox.take();
    }

    /// The memory that the stores on disk take.
    pub(super) fn cached_bytes(&self) -> usize {
        let graph = &self.shared.topology.0;
        let of = |task: &Task| {
            graph
                .part(task.id)
                .stores
                .iter()
                .filter(|store| self.is_on_disk(**store))
                .map(|store| task.stores[*store].bytes())
                .sum::<usize>()
        };
        self.tasks.values().map(of).sum()
    }

    /// Saves all tasks, and empties the largest caches if they take too much memory. No transaction may be open.
    pub(super) async fn checkpoint(&mut self) -> Result<()> {
        let (shared, mut sizes) = (self.shared.clone(), Vec::new());
        let is_crowded = shared.config.cache_bytes * 3 / 4 < self.cached_bytes();
        for id in self.tasks.keys().copied().collect::<Vec<_>>() {
            let mut task = self.tasks.remove(&id).expect("it was just listed");
            self.save(&mut task).await?;
            let stores = shared.topology.0.part(id).stores.iter().filter(|store| self.is_on_disk(**store));
            sizes.extend(stores.map(|store| (task.stores[*store].bytes(), id, *store)));
            self.tasks.insert(id, task);
        }
        sizes.sort();
        while is_crowded
            && shared.config.cache_bytes / 4 < self.cached_bytes()
            && let Some((_, id, store)) = sizes.pop()
        {
            let task = self.tasks.get_mut(&id).expect("it was just listed");
            task.database.iter().try_for_each(|database| {
                database.evict(&shared.topology.0.stores[store].name, &mut task.stores[store])
            })?;
        }
        self.checkpoint_at = self.env.now() + shared.config.checkpoint_interval;
        Ok(())
    }

    /// Work that can wait. No transaction may be open.
    pub(super) async fn do_chores(&mut self) -> Result<()> {
        self.tasks.values_mut().flat_map(|task| &mut task.feeds).for_each(|feed| feed.tombstones_last = None);
        // The offsets of an idle task are committed again, or they would expire as soon as the group is empty.
        if self.refresh_at <= self.env.now() {
            self.refresh_at = self.env.now() + REFRESH_EVERY;
            self.tasks
                .values_mut()
                .filter(|task| task.phase == Phase::Running && task.has_positions())
                .for_each(|task| task.has_uncommitted = true);
        }
        let graph = &self.shared.topology.0;
        let is_internal =
            |purpose| matches!(purpose, Purpose::Input(source) if graph.sources[source].written_by.is_some());
        let feeds =
            self.tasks.values().filter(|task| task.phase == Phase::Running).flat_map(|task| &task.feeds);
        let consumed: Vec<_> = feeds
            .filter(|feed| is_internal(feed.purpose))
            .filter_map(|feed| Some((feed.backlog.place.clone(), feed.committed?)))
            .collect();
        let client = self.client.clone();
        self.env.spawn("streams-purge", async move {
            for ((topic, partition), offset) in consumed {
                if let Err(error) = client.delete_records(&topic, partition, offset).await && !error.is_retriable() {
tracing::warn!("{topic}-{partition} keeps growing, because its processed records cannot be deleted: {error}"); }
            }
        });
        if let Some(directory) =
            self.directory.as_mut().filter(|_| self.shared.standing.lock().assigned.is_some())
        {
            directory.tidy(self.tasks.keys().copied(), self.env.now());
        }
        Ok(())
    }

    /// Without transactions, looks for late writes to the changelogs. A commit only notices them in those that it writes to.
    pub(super) async fn check_changelogs(&mut self) -> Result<(), Setback> {
        let mut places: Vec<Place> = Vec::new();
        for task in self.tasks.values().filter(|task| task.phase == Phase::Running) {
            places.extend(task.feeds[task.inputs..].iter().map(|feed| feed.backlog.place.clone()));
        }
        if places.is_empty() || self.shared.config.guarantee == Guarantee::ExactlyOnce {
            return Ok(());
        }
        places.sort();
        let ends = until(self.env.sleep(CHECK_TIMEOUT), self.client.list_offsets(&places, LATEST)).await;
        // The next check or the next restoration finds what this one misses.
        let Some(Ok(ends)) = ends else { return Ok(()) };
        self.require_ends(&ends)
    }

    /// Follows changes of the topics. No transaction may be open.
    pub(super) async fn refresh_topics(&mut self) -> Result<()> {
        if self.writer.is_none() {
            return Ok(());
        }
        match self.look_up_topics().await {
            Ok(()) => self.close_outgrown().await,
            Err(Setback::Fatal(error)) if error.kind() == ErrorKind::Invalid => Err(error),
            Err(_) => Ok(()),
        }
    }
}
