//! A member's positions in its partitions: where it begins, and how the program moves or holds them.

use std::{collections::BTreeSet, time::Duration};

use ottla_base::{collect::CollectTree, env::Env, errors::ErrorCode};
use ottla_net::{
    messages::{
        ApiKey,
        generated::offset_fetch::{
            OffsetFetchRequest, OffsetFetchResponse, request::OffsetFetchRequestTopic,
        },
    },
    wire::Str,
};

use super::{GroupConsumer, LOOK_AGAIN};
use crate::{
    ClientError,
    api::UpTo,
    check,
    consumer::{Position, Rewind},
    position::LogPosition,
    topic_partition::Place,
};

/// The last version that names topics by their names.
const FETCH: UpTo = UpTo(ApiKey::OffsetFetch, 7);

/// The pause before an offset is asked for again that an open transaction has. Most transactions end within it.
const TRANSACTION_PAUSE: Duration = Duration::from_millis(100);

impl<E: Env> GroupConsumer<E> {
    /// Returns the offset of the next record to be consumed from an assigned partition.
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, group::GroupConsumer};
    /// # async fn look(packer: &mut GroupConsumer, order: (i32, i64)) -> Result<(), ClientError> {
    /// // Check whether the consumer has reached a particular record.
    /// let (partition, offset) = order;
    /// if let Some(next) = packer.position("orders", partition) {
    ///     println!("{}", if offset < next { "your order is being packed" } else { "your order waits" });
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn position(&self, topic: &str, partition: i32) -> Option<i64> {
        self.consumer.position(topic, partition)
    }

    /// Works like [`Consumer::log_position`](crate::consumer::Consumer::log_position).
    pub fn log_position(&self, topic: &str, partition: i32) -> Option<LogPosition> {
        self.consumer.log_position(topic, partition)
    }

    /// Moves an assigned partition to a position that was stored with its leader epoch.
    pub fn seek_to(&mut self, topic: &str, partition: i32, position: LogPosition) {
        if self.position(topic, partition).is_some() {
            self.consumer.assign_at(topic, partition, position);
        }
    }

    /// Works like [`Consumer::take_rewinds`](crate::consumer::Consumer::take_rewinds).
    pub fn take_rewinds(&mut self) -> Vec<Rewind> {
        self.consumer.take_rewinds()
    }

    /// Resets all positions to the group's committed offsets. Call this after aborting a transaction to consume its
    /// input again.
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, group::GroupConsumer, transaction::{TransactionError, TransactionalProducer}};
    /// # async fn end(producer: &mut TransactionalProducer, worker: &mut GroupConsumer) -> Result<(), TransactionError> {
    /// if let Err(TransactionError::Abort(_)) = producer.commit().await {
    ///     producer.abort().await?;
    ///     worker.rewind();
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn rewind(&mut self) {
        self.consumer.forget_positions();
        self.has_begun = false;
    }

    /// Changes the position of an assigned partition.
    ///
    /// # Errors
    /// The partition is not assigned to this member, or the position cannot be looked up.
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, consumer::Position, group::GroupConsumer};
    /// # async fn repair(packer: &mut GroupConsumer, morning: i64) -> Result<(), ClientError> {
    /// // Reprocess everything since this morning.
    /// for (topic, partitions) in packer.assignment().clone() {
    ///     for partition in partitions {
    ///         packer.seek(&topic, partition, Position::Timestamp(morning)).await?;
    ///     }
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub async fn seek(&mut self, topic: &str, partition: i32, to: Position) -> Result<(), ClientError> {
        self.consumer.seek(topic, partition, to).await
    }

    /// Pauses a partition until it is [resumed](GroupConsumer::resume) or assigned to another member. Pausing does
    /// not change the assignment.
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, group::GroupConsumer};
    /// # async fn work(sender: &mut GroupConsumer) -> Result<(), ClientError> {
    /// // While the mail server is down, consume only the other topics.
    /// for partition in sender.assignment().get("mails").cloned().unwrap_or_default() {
    ///     sender.pause("mails", partition);
    /// }
    /// let texts = sender.poll().await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn pause(&mut self, topic: &str, partition: i32) {
        self.consumer.pause(topic, partition);
    }

    /// Resumes a paused partition.
    ///
    /// ```no_run
    /// # use ottla_client::group::GroupConsumer;
    /// # fn look(sender: &mut GroupConsumer) {
    /// // Consumption continues where it was paused.
    /// for partition in sender.assignment().get("mails").cloned().unwrap_or_default() {
    ///     sender.resume("mails", partition);
    /// }
    /// # }
    /// ```
    pub fn resume(&mut self, topic: &str, partition: i32) {
        self.consumer.resume(topic, partition);
    }

    /// Returns the lag of an assigned partition, as of the last fetch response.
    ///
    /// ```no_run
    /// # use ottla_client::group::GroupConsumer;
    /// # fn look(packer: &GroupConsumer) {
    /// // Warn when the consumer falls behind.
    /// if packer.lag("orders", 0).is_some_and(|lag| 1_000 < lag) {
    ///     println!("more packers are needed");
    /// }
    /// # }
    /// ```
    pub fn lag(&self, topic: &str, partition: i32) -> Option<i64> {
        self.consumer.lag(topic, partition)
    }

    /// Sets the positions that are not set: what the group has committed, or where the configuration says.
    pub(super) async fn begin(&mut self) -> Result<(), ClientError> {
        if self.config.from == Position::Latest {
            self.count_partitions().await?;
        }
        let mut topics = Vec::new();
        for (topic, indexes) in &self.assigned {
            let has_none = |index: &&i32| self.consumer.position(topic, **index).is_none();
            let partition_indexes: Vec<i32> = indexes.iter().filter(has_none).copied().collect();
            if !partition_indexes.is_empty() {
                let name = Str::from(topic.as_str());
                topics.push(OffsetFetchRequestTopic { name, partition_indexes });
            }
        }
        if topics.is_empty() {
            (self.has_begun, self.unset) = (true, None);
            return Ok(());
        }
        let request = OffsetFetchRequest {
            group_id: Str::from(self.config.group.as_str()),
            topics: Some(topics),
            require_stable: true,
            ..Default::default()
        };
        let within = self.client.config().request_timeout;
        let code = |answer: &OffsetFetchResponse| answer.error_code;
        let fetched = self.coordinator.ask_once(FETCH, &request, within, code).await?;
        check(fetched.error_code, None)?;
        let (mut unset, mut pause) = (None, LOOK_AGAIN);
        let mut uncommitted = Vec::new();
        for topic in &fetched.topics {
            for partition in &topic.partitions {
                let index = partition.partition_index;
                // The other partitions are read meanwhile.
                if partition.error_code == ErrorCode::UnstableOffsetCommit.code() {
                    let why = format!(
                        "{}-{index} is waiting for an open transaction with a pending offset commit",
                        topic.name
                    );
                    unset = Some(ClientError::Broker(ErrorCode::UnstableOffsetCommit, why));
                    pause = TRANSACTION_PAUSE;
                    continue;
                }
                check(partition.error_code, None)?;
                // The answer may be to a poll that was dropped, and another has set the position.
                if self.consumer.position(&topic.name, index).is_some() {
                    continue;
                }
                match partition.committed_offset {
                    offset @ 0.. => {
                        self.beginnings.remove(&(topic.name.to_string(), index));
                        let leader_epoch = partition.committed_leader_epoch;
                        let position = LogPosition { leader_epoch, ..LogPosition::at(offset) };
                        self.committed.insert((topic.name.to_string(), index), position);
                        self.consumer.assign_at(&topic.name, index, position);
                    }
                    _ => uncommitted.push((topic.name.clone(), index)),
                }
            }
        }
        for e in self.begin_uncommitted(uncommitted).await {
            if !e.is_retriable() {
                return Err(e);
            }
            unset.get_or_insert(e);
        }
        let again = self.client.env().now() + pause;
        (self.has_begun, self.unset) = (true, unset.map(|e| (e, again)));
        Ok(())
    }

    /// Begins with the partitions for which nothing was committed, and returns the errors of those that have no position yet. One
    /// that came while this member was there has nothing that is older than the member: it is read from its beginning.
    async fn begin_uncommitted(&mut self, places: Vec<Place>) -> Vec<ClientError> {
        let mut runs: Vec<(Position, Vec<Place>)> = Vec::new();
        for place in places {
            let key = (place.0.to_string(), place.1);
            let is_new = self.counts.get(&key.0).is_some_and(|count| *count <= key.1);
            let from = match self.config.from {
                // The end has moved since: what was read and not committed comes again.
                Position::Latest if let Some(offset) = self.beginnings.get(&key) => Position::Offset(*offset),
                Position::Latest if is_new => Position::Earliest,
                from => from,
            };
            match runs.last_mut() {
                Some((same, run)) if *same == from => run.push(place),
                _ => runs.push((from, vec![place])),
            }
        }
        let mut errors = Vec::new();
        for (from, run) in runs {
            errors.extend(self.consumer.assign_all(&run, from).await);
            for (topic, index) in run {
                if let Some(offset) = self.position(&topic, index) {
                    self.beginnings.insert((topic.to_string(), index), offset);
                }
            }
        }
        errors
    }

    /// Notes how many partitions the topics have that are new to this member, whether it reads them yet or not.
    async fn count_partitions(&mut self) -> Result<(), ClientError> {
        let named = self.config.topics.iter().chain(self.assigned.keys());
        let new: BTreeSet<String> =
            named.filter(|topic| !self.counts.contains_key(*topic)).cloned().collect_tree();
        for topic in new {
            let count = match self.client.partitions(&topic).await {
                // A topic that comes later has no record that is older than the member.
                Err(ClientError::Broker(ErrorCode::UnknownTopicOrPartition, _)) => 0,
                count => count?,
            };
            self.counts.insert(topic, count);
        }
        Ok(())
    }
}
