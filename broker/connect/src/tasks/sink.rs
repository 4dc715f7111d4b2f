//! Runs a sink as a member of its connector's consumer group.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use async_trait::async_trait;
use fancy_regex::Regex;
use ottla_base::{
    collect::CollectTree,
    env::{Env, until},
    planted,
    types::Mono,
};
use ottla_client::{
    Client,
    assignor::Assignor,
    consumer::{ConsumerConfig, ConsumerRecord, Position},
    group::{Change, Commits, GroupConfig, GroupConsumer},
    position::{self, LogPosition},
    producer::{Producer, ProducerConfig, ProducerRecord, Receipt},
};
use parking_lot::Mutex;

use super::{
    Attempt,
    continuity::Continuity,
    grace,
    pipeline::{Fault, Pipeline},
    probe::ClientProber,
    producer_client,
};
use crate::{
    Config, Error, Partition, Rejections, Result, Sink, SinkBatch, Worker,
    common_settings::CLASS,
    connector::{Start, Topics},
    settings::whole_match,
};

const COMMIT_EVERY: Duration = Duration::from_secs(1);
const LIST_TOPICS_EVERY: Duration = Duration::from_secs(5);
/// How long a consumer may fail before the task's status says so.
const GRACE: Duration = Duration::from_secs(5);

/// The client of a sink's consumer, its settings, and its group.
pub(crate) fn group_of<E: Env>(
    worker: &Worker<E>,
    name: &str,
    task: usize,
    config: &Config,
) -> Result<(Client<E>, Config, String)> {
    let settings = worker.config.client_settings("consumer", config);
    let group = config
        .get("consumer.override.group.id")
        .and(settings.get("group.id"))
        .map_or_else(|| format!("connect-{name}"), String::from);
    Ok((
        worker.config.task_client(&worker.env, format!("connector-consumer-{name}-{task}"), &settings)?,
        settings,
        group,
    ))
}

fn group_config(worker: &Config, settings: &Config, base: GroupConfig) -> Result<GroupConfig> {
    let session_timeout = settings
        .optional("session.timeout.ms")?
        .map_or(worker.millis("session.timeout.ms")?, Duration::from_millis);
    Ok(GroupConfig {
        assignor: Assignor::CooperativeSticky,
        session_timeout,
        rebalance_timeout: settings
            .optional("max.poll.interval.ms")?
            .map_or(base.rebalance_timeout, Duration::from_millis),
        heartbeat_interval: Duration::from_secs(1),
        // Each poll comes after the sink has stored the records of the one before.
        auto_commit: Some(COMMIT_EVERY),
        from: if settings.is("auto.offset.reset", "latest") { Position::Latest } else { Position::Earliest },
        fetch: ConsumerConfig {
            max_bytes: settings.optional("fetch.max.bytes")?.unwrap_or(4 << 20),
            partition_max_bytes: settings.optional("max.partition.fetch.bytes")?.unwrap_or(1 << 20),
            ..base.fetch
        },
        ..base
    })
}

pub(super) async fn run<E: Env>(attempt: &Attempt<'_, E>, start: &Start<dyn Sink>) -> Result<()> {
    let (worker, spec, config) = (attempt.worker, attempt.spec, &attempt.config);
    let (client, settings, group) = group_of(worker, &spec.name, spec.task, config)?;
    let (letters, _) = producer_client(worker, &spec.name, spec.task, config)?;
    let topics = Topics::default();
    let prober = Arc::new(ClientProber::new(&client, !settings.is("isolation.level", "read_uncommitted")));
    let prepare = async {
        attempt.create_dead_letter_topic(&letters).await?;
        start(crate::Context {
            prober: Some(prober.clone()),
            ..attempt.context(BTreeMap::new(), topics.clone())
        })
        .await
    };
    let Some(sink) = attempt.stop.run_until_cancelled(Box::pin(prepare)).await.transpose()? else {
        return Ok(());
    };
    let needs_whole_topics = sink.needs_whole_topics() && !settings.is("auto.offset.reset", "latest");
    let continuity = Continuity::new(&client, &group, attempt.notes, topics.clone(), needs_whole_topics);
    let assigned = Arc::<Mutex<BTreeSet<Partition>>>::default();
    let noted = assigned.clone();
    let listener = move |change: Change<'_>| {
        if let Change::Assigned(partitions) = change {
            noted.lock().extend(
                partitions
                    .iter()
                    .flat_map(|(topic, indexes)| indexes.iter().map(|index| (topic.clone(), *index))),
            );
        }
    };
    let mut group =
        group_config(&worker.config.all, &settings, GroupConfig::new(&group, &config.list("topics")))?;
    if sink.is_buffering() {
        group.auto_commit = None;
    }
    let mut consumer = GroupConsumer::new(client.clone(), group, Box::new(listener));
    if settings.is("isolation.level", "read_uncommitted") {
        consumer.read_uncommitted();
    }
    let mut reader = Reader {
        attempt,
        client,
        consumer,
        assigned,
        needs_whole_topics,
        pipeline: Pipeline::new(attempt)?.for_sink(&*sink),
        sink,
        letters: Producer::create(
            letters,
            ProducerConfig { delivery_timeout: Duration::from_secs(30), ..Default::default() },
        )?,
        pattern: config.get("topics.regex").map(whole_match).transpose()?,
        subscribed: Vec::new(),
        stored: Commits::new(),
        commit_at: worker.env.now(),
        continuity,
        prober,
        topics,
    };
    attempt.notes.flush().await?;
    attempt.notes.require_no_stop()?;
    attempt.report.started();
    let outcome = reader.copy(settings.optional("max.poll.records")?.unwrap_or(2_000).max(1)).await;
    let end = async {
        let drained = if outcome.is_ok() { reader.drain().await } else { Ok(()) };
        reader.leave().await;
        drained
    };
    if let Some(Err(e)) = until(worker.env.sleep(grace(&worker.config)), Box::pin(end)).await {
        tracing::warn!(
            "task {}-{}: its buffer is not written, and is read again: {}",
            spec.name,
            spec.task,
            attempt.report.scrub(&e.to_string())
        );
    }
    outcome
}

struct Reader<'a, E: Env> {
    attempt: &'a Attempt<'a, E>,
    client: Client<E>,
    consumer: GroupConsumer<E>,
    /// The partitions for which the sink has not been asked to resume yet.
    assigned: Arc<Mutex<BTreeSet<Partition>>>,
    sink: Box<dyn Sink>,
    needs_whole_topics: bool,
    pipeline: Pipeline,
    letters: Producer<E>,
    pattern: Option<Regex>,
    subscribed: Vec<String>,
    /// Up to where the sink has stored each partition since it was assigned.
    stored: Commits,
    /// When the offsets of a buffering sink are committed next.
    commit_at: Mono,
    continuity: Continuity<E>,
    prober: Arc<ClientProber<E>>,
    topics: Topics,
}

impl<E: Env> Reader<'_, E> {
    async fn copy(&mut self, records_max: usize) -> Result<()> {
        let (attempt, env) = (self.attempt, &self.attempt.worker.env);
        let (mut ready_at, mut healthy_at, mut list_at) = (Mono::NEVER, env.now(), env.now());
        loop {
            if self.pattern.is_some() && list_at <= env.now() {
                self.subscribe().await?;
                list_at = env.now() + LIST_TOPICS_EVERY;
            }
            if self.pattern.is_some() && self.subscribed.is_empty() {
                let Some(()) = attempt.stop.run_until_cancelled(env.sleep_until(list_at)).await else {
                    return Ok(());
                };
                attempt.report.progressed(0);
                continue;
            }
            let Some(polled) = attempt.stop.run_until_cancelled(self.consumer.poll_up_to(records_max)).await
            else {
                return Ok(());
            };
            let mut records = polled?;
            let problem =
                self.consumer.last_retriable_error().map(|e| format!("the topics cannot be read: {e}"));
            if problem.is_none() {
                healthy_at = env.now();
            }
            attempt.report.warn("consumer", problem.filter(|_| GRACE <= env.now().since(healthy_at)));
            let rewinds = self.consumer.take_rewinds();
            let rewound =
                Vec::from_iter(rewinds.iter().map(|rewind| (rewind.topic.clone(), rewind.partition)));
            self.resume(&mut records).await?;
            let mut recreated = self.continuity.identify(&rewound).await?;
            for (partition, rewind) in rewound.iter().zip(&rewinds).filter(|(_, rewind)| !rewind.is_recreated)
            {
                self.stop_at_divergence(partition, rewind.to, &mut records).await?;
            }
            recreated.extend(self.continuity.check(&self.continued(&records), !records.is_empty()).await?);
            for topic in recreated {
                self.begin_again(&topic, &mut records).await?;
            }
            if self.consumer.is_in() {
                ready_at = ready_at.min(env.now());
            }
            // Once the offsets have passed a gap, only its note shows it.
            attempt.notes.flush().await?;
            attempt.notes.require_no_stop()?;
            let put = self.put(&records).await;
            put.and(attempt.notes.flush().await)?;
            for (partition, _) in self.continued(&records) {
                let Some(position) = self.consumer.position(&partition.0, partition.1) else { continue };
                self.continuity.reached(&partition, position);
                if !self.sink.is_buffering() {
                    self.stored.insert(partition, position);
                }
            }
            if self.sink.is_buffering() {
                self.flush().await?;
            }
            attempt.succeeded(records.len(), ready_at);
        }
    }

    /// The broker could match the pattern too, but only with the newer group protocol.
    async fn subscribe(&mut self) -> Result<()> {
        let all = self.client.retry_for(GRACE, || self.client.describe_topics(None)).await?;
        let worker = &self.attempt.worker.config;
        // The configuration topic has passwords.
        let is_own = |name: &str| worker.is_internal(name);
        let names = all
            .topics
            .iter()
            .filter(|topic| !topic.is_internal)
            .filter_map(|topic| topic.name.as_deref())
            .filter(|name| !is_own(name));
        let mut names: Vec<&str> = names
            .filter(|name| self.pattern.iter().all(|pattern| pattern.is_match(*name).unwrap_or(false)))
            .collect();
        names.sort_unstable();
        self.attempt
            .report
            .warn("topics", names.is_empty().then(|| "no topic matches topics.regex yet".into()));
        if names != self.subscribed {
            self.consumer.subscribe(&names);
            self.subscribed = names.into_iter().map(String::from).collect();
        }
        Ok(())
    }

    /// The first offset of each partition in a poll. After a poll without records, the position of each.
    fn continued(&self, records: &[ConsumerRecord]) -> Vec<(Partition, i64)> {
        let mut firsts = BTreeMap::new();
        for run in records.chunk_by(|a, b| (&a.topic, a.partition) == (&b.topic, b.partition)) {
            firsts.entry((run[0].topic.to_string(), run[0].partition)).or_insert(run[0].offset);
        }
        let waiting = self.assigned.lock();
        for (topic, indexes) in self.consumer.assignment().iter().filter(|_| records.is_empty()) {
            let position =
                |index: &i32| Some(((topic.clone(), *index), self.consumer.position(topic, *index)?));
            firsts.extend(
                indexes.iter().filter_map(position).filter(|(partition, _)| !waiting.contains(partition)),
            );
        }
        Vec::from_iter(firsts)
    }

    /// The consumer reads a recreated topic from its start by itself, whatever offsets the sink has stored.
    ///
    /// A buffering sink is moved to its own offset instead, since the polled `records` may be of either topic.
    async fn begin_again(&mut self, topic: &str, records: &mut Vec<ConsumerRecord>) -> Result<()> {
        self.stored.retain(|partition, _| partition.0 != topic);
        for index in self.consumer.assignment().get(topic).cloned().unwrap_or_default() {
            let partition = (topic.into(), index);
            let stored = self.sink.resume(&partition).await?;
            if self.sink.is_buffering() && self.consumer.position(topic, index).is_some() {
                self.seek(&partition, stored.unwrap_or(0), records).await?;
            }
        }
        Ok(())
    }

    /// Notes the loss of records that the sink has taken, and moves all its offsets back, so that one dismissal ends the stop.
    async fn stop_at_divergence(
        &mut self,
        partition: &Partition,
        offset: i64,
        records: &mut Vec<ConsumerRecord>,
    ) -> Result<()> {
        // A buffering sink drops its buffer, and fails if it has stored such records.
        if !self.sink.is_buffering() {
            self.continuity.diverged(partition, offset);
            self.attempt.notes.flush().await?;
            self.stored.insert(partition.clone(), offset);
        }
        let own = self.sink.resume(partition).await?;
        if self.sink.is_buffering() {
            self.seek(partition, own.unwrap_or(offset), records).await?;
        }
        Ok(())
    }

    /// Continues a partition at `offset`, and drops its polled `records`.
    async fn seek(
        &mut self,
        partition: &Partition,
        offset: i64,
        records: &mut Vec<ConsumerRecord>,
    ) -> Result<()> {
        records.retain(|record| (&*record.topic, record.partition) != (&partition.0, partition.1));
        let checked = match self.prober.take_check(partition) {
            Some(position::Continuity::Same(position)) => position,
            Some(position::Continuity::Diverged(position)) if position.offset == offset => {
                self.continuity.diverged(partition, offset);
                self.stored.insert(partition.clone(), offset);
                position
            }
            _ => LogPosition::at(offset),
        };
        let offset = self.continuity.seek(partition, offset).await?;
        // With its epoch, the consumer notices a loss that has happened since the check.
        let position = if checked.offset == offset { checked } else { LogPosition::at(offset) };
        self.consumer.seek_to(&partition.0, partition.1, position);
        Ok(())
    }

    /// Lets a buffering sink store what is due, and commits the offsets before which it has stored everything.
    async fn flush(&mut self) -> Result<()> {
        let (env, assignment) = (&self.attempt.worker.env, self.consumer.assignment().clone());
        let flush = self.sink.flush_due(&assignment);
        until(self.consumer.stay(), flush).await.expect("only the sink ends the wait")?;
        if env.now() < self.commit_at || !self.consumer.is_in() {
            return Ok(());
        }
        self.stored.clear();
        for (partition, position) in self.continued(&[]) {
            let buffered = self.sink.first_buffered(&partition);
            planted!("s3-sink/commits-buffered-records": buffered = None);
            self.stored.insert(partition, buffered.unwrap_or(position));
        }
        // A failure loses nothing, and the next poll reports one that concerns the group.
        _ = until(env.sleep(COMMIT_EVERY), self.consumer.commit_offsets(&self.stored)).await;
        self.commit_at = env.now() + COMMIT_EVERY;
        Ok(())
    }

    /// Continues newly assigned partitions where the sink says that it has stopped.
    async fn resume(&mut self, records: &mut Vec<ConsumerRecord>) -> Result<()> {
        let new: Vec<_> = {
            // A partition can be moved only once it has a position.
            let mut assigned = self.assigned.lock();
            self.stored.retain(|partition, _| !assigned.contains(partition));
            assigned
                .extract_if(.., |(topic, index)| self.consumer.position(topic, *index).is_some())
                .collect()
        };
        if new.is_empty() {
            return Ok(());
        }
        for topic in self.continuity.identify(&new).await? {
            self.stored.retain(|partition, _| partition.0 != topic);
            if self.sink.is_buffering() {
                self.begin_again(&topic, records).await?;
            }
        }
        self.continuity.assign(&new).await?;
        if self.sink.is_buffering() {
            Box::pin(self.look_up_retention(&new)).await;
        }
        for partition in new {
            self.sink.assigned(&partition, self.continuity.committed(&partition));
            let stored = self.sink.resume(&partition).await?;
            planted!("connect/sink-ignores-its-offsets": stored = None);
            if let Some(offset) = stored {
                self.seek(&partition, offset, records).await?;
            } else if self.needs_whole_topics {
                self.continuity.expect_whole(partition);
            }
        }
        Ok(())
    }

    /// The records before one that fails the task are stored, so that its status names the first that is missing.
    async fn put(&mut self, consumed: &[ConsumerRecord]) -> Result<()> {
        let mut rejecter = Rejecter {
            attempt: self.attempt,
            letters: &self.letters,
            originals: Vec::with_capacity(consumed.len()),
            stored: 0,
            notes_gaps: self.needs_whole_topics,
        };
        let (mut records, mut receipts, mut outcome, mut done) =
            (Vec::with_capacity(consumed.len()), Vec::new(), Ok(()), 0);
        for original in consumed {
            match self.pipeline.decode(original).await.and_then(|record| self.pipeline.transform(record)) {
                Ok(None) => {}
                Ok(Some(record)) => {
                    records.push(record);
                    rejecter.originals.push(original);
                }
                Err(fault) => match rejecter.post(fault, original).await {
                    Ok(receipt) => receipts.push((receipt, original)),
                    Err(e) => outcome = Err(e),
                },
            }
            if outcome.is_err() {
                break;
            }
            done += 1;
        }
        for (receipt, original) in receipts {
            rejecter.settle(receipt, original).await?;
        }
        let runs = || consumed[..done].chunk_by(|a, b| (&a.topic, a.partition) == (&b.topic, b.partition));
        let ends: Commits = runs().filter_map(|run| Some(run.last()?.done())).collect_tree();
        if !ends.is_empty() {
            self.attempt.report.used(runs().map(|run| &run[0].topic));
            let origins = rejecter.originals.clone();
            let put = self.sink.put(SinkBatch {
                records: &records,
                ends: &ends,
                rejections: &mut rejecter,
                origins: &origins,
                consumed,
                topics: &self.topics,
            });
            if let Err(e) = until(self.consumer.stay(), put).await.expect("only the sink ends the wait") {
                self.stored
                    .extend(rejecter.originals.iter().take(rejecter.stored).map(|record| record.done()));
                planted!("connect/failed-put-counts-as-stored", self.stored.extend(ends.clone()););
                return Err(e);
            }
            if !self.sink.is_buffering() {
                self.stored.extend(ends);
            }
        }
        outcome
    }

    /// Has a buffering sink store all its records, before the task stops.
    async fn drain(&mut self) -> Result<()> {
        if !self.sink.is_buffering() {
            return Ok(());
        }
        self.sink.flush_all(&self.consumer.assignment().clone()).await?;
        let continued = self.continued(&[]).into_iter();
        self.stored.extend(continued.filter(|(partition, _)| self.sink.first_buffered(partition).is_none()));
        Ok(())
    }

    /// Tells a buffering sink how long these topics retain records. It may not be allowed to ask.
    async fn look_up_retention(&mut self, partitions: &[Partition]) {
        let mut topics = Vec::from_iter(partitions.iter().map(|(topic, _)| &**topic));
        topics.dedup();
        let configs = self.client.configs_of_topics(&topics).await.unwrap_or_default();
        for (topic, configs) in topics.into_iter().zip(configs) {
            let setting =
                configs.unwrap_or_default().into_iter().find(|config| config.name == "retention.ms");
            if let Some(ms) = setting.and_then(|setting| setting.value?.parse().ok()) {
                self.sink.set_retention(topic, Duration::from_millis(ms));
            }
        }
    }

    /// The consumer's own positions may be beyond a batch that has failed.
    async fn leave(mut self) {
        let (assignment, assigned) = (self.consumer.assignment(), self.assigned.lock().clone());
        self.stored.retain(|partition, _| {
            !assigned.contains(partition)
                && assignment.get(&partition.0).is_some_and(|own| own.contains(&partition.1))
        });
        // Offsets are committed by name, and must not pass to a new topic of that name.
        match self.continuity.identify(&Vec::from_iter(self.stored.keys().cloned())).await {
            Ok(recreated) => self.stored.retain(|(topic, _), _| !recreated.contains(topic)),
            Err(_) => self.stored.clear(),
        }
        // If these fail, the next task repeats some records, or starts later.
        _ = self.consumer.commit_offsets(&self.stored).await;
        _ = self.consumer.leave_uncommitted().await;
    }
}

struct Rejecter<'a, E: Env> {
    attempt: &'a Attempt<'a, E>,
    letters: &'a Producer<E>,
    /// What each record of the batch was converted from.
    originals: Vec<&'a ConsumerRecord>,
    /// How many of them the sink has stored already.
    stored: usize,
    /// A skipped record leaves a copy incomplete.
    notes_gaps: bool,
}

impl<E: Env> Rejecter<'_, E> {
    async fn settle(&self, receipt: Option<Receipt>, original: &ConsumerRecord) -> Result<()> {
        if let Some(receipt) = receipt {
            receipt.await.map_err(|e| format!("a dead letter cannot be written: {e}"))?;
        }
        self.attempt.report.lettered(original);
        if self.notes_gaps {
            let warning = "bad records were left out of the copy, and `ottla connect repair` adds their rows. The topics";
            self.attempt.notes.add_gap(warning, &original.topic, &original.topic);
        }
        Ok(())
    }

    async fn post(&self, fault: Fault, original: &ConsumerRecord) -> Result<Option<Receipt>> {
        if self.attempt.report.is_lettered(original) {
            return Ok(None);
        }
        let ConsumerRecord { topic, partition, offset, timestamp, key, value, headers, .. } =
            original.clone();
        let copy = ProducerRecord {
            topic: topic.to_string(),
            partition: Some(partition),
            timestamp: Some(timestamp).filter(|time| 0 <= *time),
            key,
            value,
            headers,
        };
        let Some(letter) = self.attempt.tolerate(fault, copy, Some(offset))? else { return Ok(None) };
        Ok(Some(self.letters.post(letter).await))
    }
}

#[async_trait]
impl<E: Env> Rejections for Rejecter<'_, E> {
    fn stored_before(&mut self, index: usize) {
        self.stored = index;
    }

    fn ends_before(&self, index: usize) -> Option<BTreeMap<Partition, i64>> {
        Some(self.originals.iter().take(index).map(|record| record.done()).collect_tree())
    }

    async fn reject(&mut self, index: usize, why: String) -> Result<()> {
        let original = self
            .originals
            .get(index)
            .ok_or_else(|| Error::task("the sink has rejected a record that is not in its batch"))?;
        let fault = Fault {
            stage: "TASK_PUT",
            class: self.attempt.config.text(CLASS).into(),
            error: Error::Record(why),
        };
        self.settle(self.post(fault, original).await?, original).await
    }
}
