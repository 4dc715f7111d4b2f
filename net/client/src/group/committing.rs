//! A member's commits: of what it has done, of offsets that the program chooses, and of partitions that go to others.

use std::{collections::BTreeMap, time::Duration};

use ottla_base::{
    collect::CollectTree,
    env::{Env, until},
    errors::ErrorCode,
    types::Mono,
};
use ottla_net::{
    messages::{
        ApiKey,
        generated::offset_commit::{
            OffsetCommitRequest,
            request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
        },
    },
    wire::Str,
};

use super::{Commits, GroupConsumer, is_rebalance, is_told_to_rejoin};
use crate::{
    Client, ClientError, api::UpTo, assignor::Partitions, backoff::Backoff, check, coordinator::commit_error,
    outlined::outlined, position::LogPosition,
};

/// The last version that names topics by their names.
const COMMIT: UpTo = UpTo(ApiKey::OffsetCommit, 9);

/// The tries of a commit.
pub(super) struct Tries {
    deadline: Mono,
    backoff: Backoff,
}

impl Tries {
    fn new<E: Env>(client: &Client<E>) -> Tries {
        Tries::within(client, Duration::MAX)
    }

    /// The tries of a member that leaves. A coordinator may be moving, and a program that stops has little time.
    pub(super) fn to_leave<E: Env>(client: &Client<E>) -> Tries {
        Tries::within(client, Duration::from_secs(10))
    }

    fn within<E: Env>(client: &Client<E>, time: Duration) -> Tries {
        let deadline = client.env().now() + time.min(client.config().request_timeout);
        Tries { deadline, backoff: Backoff::new(client.config()) }
    }

    /// Pauses before the next try; fails with `e` if that does not help, or there is no time left.
    pub(super) async fn again<E: Env>(
        &mut self,
        client: &Client<E>,
        e: ClientError,
    ) -> Result<(), ClientError> {
        if !e.is_retriable() || is_told_to_rejoin(&e) || self.deadline <= client.env().now() {
            return Err(e);
        }
        client.note_retry(&e);
        self.backoff.wait(client.env(), self.deadline).await;
        Ok(())
    }
}

impl<E: Env> GroupConsumer<E> {
    /// Commits what is done of partitions that go to others. If that fails, others read again what was not committed.
    pub(super) async fn commit_before_revocation(&mut self, gone: &Partitions) {
        let committed = if let Some(finish) = &mut self.finish {
            let mut done = finish(gone);
            // Offsets of partitions that stay are committed later; another member's would be refused with all the others.
            done.retain(|(topic, index), _| gone.get(topic).is_some_and(|gone| gone.contains(index)));
            self.commit_offsets_once(&done).await
        } else if self.config.auto_commit.is_some() {
            self.commit_once().await
        } else {
            Ok(())
        };
        if let Err(e) = committed {
            let group = &self.config.group;
            tracing::warn!(
                "group {group}: the offset commit failed, so the next consumer will read processed records \
                 again: {e}"
            );
        }
    }

    /// Commits the given offsets, retrying until the request timeout expires.
    ///
    /// # Errors
    /// A partition is not assigned to this member. See also [`GroupConsumer::commit`].
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, group::{Commits, GroupConsumer}};
    /// # async fn work(packer: &mut GroupConsumer) -> Result<(), ClientError> {
    /// for order in packer.poll().await? {
    ///     println!("packed: {:?}", order.value);
    ///     // Commit after each record, so that a crash repeats at most one.
    ///     let next = Commits::from([((order.topic.to_string(), order.partition), order.offset + 1)]);
    ///     packer.commit_offsets(&next).await?;
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub async fn commit_offsets(&mut self, offsets: &Commits) -> Result<(), ClientError> {
        let mut tries = Tries::new(&self.client);
        while let Err(e) = self.commit_offsets_once(offsets).await {
            self.before_next_try(&mut tries, e).await?;
        }
        Ok(())
    }

    pub(super) async fn commit_offsets_once(&mut self, offsets: &Commits) -> Result<(), ClientError> {
        if let Some(((topic, index), offset)) = offsets.iter().find(|(_, offset)| **offset < 0) {
            return Err(ClientError::Misuse(format!("{topic}-{index} has no offset {offset}")));
        }
        let is_own =
            |(topic, index): &(String, i32)| self.assigned.get(topic).is_some_and(|own| own.contains(index));
        if let Some((topic, index)) = offsets.keys().find(|place| !is_own(place)) {
            return Err(ClientError::Misuse(format!(
                "{topic}-{index} is not assigned to this member: cannot commit its offset"
            )));
        }
        let at =
            |(key, offset): (&(String, i32), &i64)| (key.clone(), self.consumer.position_at(key, *offset));
        let places = offsets.iter().map(at).collect_tree();
        self.commit_at_places(places).await
    }

    /// Commits the current position of every assigned partition, marking all polled records as processed.
    ///
    /// Retries until [`ClientConfig::request_timeout`](crate::ClientConfig) expires.
    ///
    /// # Errors
    /// The coordinator is unreachable, a rebalance outlasts the timeout, or the member was removed from the group.
    /// Other members may now own its partitions; later polls update the assignment.
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, group::GroupConsumer};
    /// # async fn work(packer: &mut GroupConsumer) -> Result<(), ClientError> {
    /// for order in packer.poll().await? {
    ///     println!("packed: {:?}", order.value);
    /// }
    /// // Commit after processing: uncommitted records are delivered again after a crash.
    /// packer.commit().await?;
    /// # Ok(())
    /// # }
    /// ```
    pub async fn commit(&mut self) -> Result<(), ClientError> {
        let mut tries = Tries::new(&self.client);
        while let Err(e) = self.commit_once().await {
            self.before_next_try(&mut tries, e).await?;
        }
        Ok(())
    }

    /// Commits for a member that leaves: these offsets, or else its positions.
    pub(super) async fn commit_last(
        &mut self,
        offsets: Option<&Commits>,
        tries: &mut Tries,
    ) -> Result<(), ClientError> {
        if !self.is_in {
            // A cooperative member still has its partitions during a rebalance, which takes its time.
            *tries = Tries::new(&self.client);
        }
        loop {
            let committed = match offsets {
                Some(offsets) => self.commit_offsets_once(offsets).await,
                None => self.commit_once().await,
            };
            let Err(e) = committed else { return Ok(()) };
            self.before_next_try(tries, e).await?;
        }
    }

    /// Prepares the next try of a commit; fails with `e` if none would help.
    async fn before_next_try(&mut self, tries: &mut Tries, e: ClientError) -> Result<(), ClientError> {
        // A cooperative member keeps its partitions during a rebalance, and commits for them in the next generation.
        let is_joining = !self.is_in && self.is_cooperative() && !self.assigned.is_empty();
        if !is_joining || !is_rebalance(&e) {
            return tries.again(&self.client, e).await;
        }
        match until(self.client.env().sleep_until(tries.deadline), self.take_place()).await {
            None => Err(e),
            Some(Err(e)) if !is_rebalance(&e) => tries.again(&self.client, e).await,
            Some(_) => Ok(()),
        }
    }

    pub(super) async fn commit_once(&mut self) -> Result<(), ClientError> {
        let pairs =
            self.assigned.iter().flat_map(|(t, indexes)| indexes.iter().map(move |i| (t.clone(), *i)));
        let at = |place: (String, i32)| Some((place.clone(), self.consumer.log_position(&place.0, place.1)?));
        let places = pairs.filter_map(at).collect_tree();
        self.commit_at_places(places).await
    }

    async fn commit_at_places(
        &mut self,
        places: BTreeMap<(String, i32), LogPosition>,
    ) -> Result<(), ClientError> {
        outlined(async move {
            if places.is_empty() {
                return Ok(());
            }
            let mut topics: Vec<OffsetCommitRequestTopic> = Vec::new();
            let mut moved = Vec::new();
            for (key, position) in places {
                if self.committed.get(&key) == Some(&position) {
                    continue;
                }
                if topics.last().is_none_or(|topic| *topic.name != *key.0) {
                    topics.push(OffsetCommitRequestTopic {
                        name: Str::from(key.0.as_str()),
                        ..Default::default()
                    });
                }
                topics.last_mut().expect("it was just made").partitions.push(OffsetCommitRequestPartition {
                    partition_index: key.1,
                    committed_offset: position.offset,
                    committed_leader_epoch: position.leader_epoch,
                    committed_metadata: Some(Str::new()),
                });
                moved.push((key, position));
            }
            if !self.is_in && !topics.is_empty() {
                return Err(ClientError::Broker(
                    ErrorCode::RebalanceInProgress,
                    "the group is rebalancing".into(),
                ));
            }
            if let Some(every) = self.config.auto_commit {
                self.commit_at = self.client.env().now() + every;
            }
            if topics.is_empty() {
                return Ok(());
            }
            let request = OffsetCommitRequest {
                group_id: Str::from(self.config.group.as_str()),
                generation_id_or_member_epoch: self.keeper.generation(),
                member_id: Str::from(self.member.as_str()),
                group_instance_id: self.config.instance.as_deref().map(Str::from),
                topics,
                ..Default::default()
            };
            let within = self.client.config().request_timeout;
            if self.committing.as_ref() != Some(&request) {
                self.coordinator.forget_answer();
            }
            let request = self.committing.insert(request);
            let answer = self.coordinator.ask_once(COMMIT, request, within, commit_error).await;
            self.committing = None;
            let answer = answer?;
            let code = commit_error(&answer);
            self.lost(ErrorCode::from_code(code));
            if code == ErrorCode::UnknownTopicOrPartition.code() {
                let refused =
                    answer.topics.iter().find(|topic| topic.partitions.iter().any(|p| p.error_code != 0));
                check(code, refused.map(|topic| &topic.name))?;
            }
            check(code, None)?;
            if answer.topics.iter().map(|topic| topic.partitions.len()).sum::<usize>() < moved.len() {
                return Err(ClientError::Decode);
            }
            self.committed.extend(moved);
            Ok(())
        })
        .await
    }
}
