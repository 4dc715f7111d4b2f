//! Admin calls for share groups. [`Client::list_groups`] and [`Client::delete_group`] cover them too.
//!
//! ```no_run
//! # use ottla_client::{Client, ClientError};
//! # async fn example(client: &Client) -> Result<(), ClientError> {
//! // The total is unknown if the lag of any partition is.
//! let waiting: Option<i64> = client.share_offsets("mailers").await?.values().map(|offset| offset.lag).sum();
//! # Ok(())
//! # }
//! ```

use std::collections::BTreeMap;

use futures_util::future::join_all;
use ottla_base::{collect::CollectTree, env::Env};
use ottla_net::messages::generated::count_queues::{
    CountQueuesRequest, CountQueuesResponse, request::CountedPartition, response::QueueCounts,
};
use ottla_net::{
    messages::{
        ApiKey,
        generated::{
            alter_share_group_offsets::{
                AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse,
                request::{AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic},
            },
            delete_share_group_offsets::{
                DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsResponse,
                request::DeleteShareGroupOffsetsRequestTopic,
            },
            describe_queues::{
                DescribeQueuesRequest, DescribeQueuesResponse, request::QueueTopic,
                response::DescribedQueuePartition,
            },
            describe_share_group_offsets::{
                DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsResponse,
                request::DescribeShareGroupOffsetsRequestGroup,
            },
            share_group_describe::{ShareGroupDescribeRequest, ShareGroupDescribeResponse, response::Member},
        },
    },
    wire::Str,
};

use crate::{
    Client, ClientError,
    api::UpTo,
    check,
    connection::Connection,
    group_admin::{GroupDescription, GroupMember, Offsets},
};

/// A share group's progress in a partition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ShareOffset {
    /// The stored offset of the first unfinished record, or `None` if the group has no start yet.
    pub start: Option<i64>,
    /// The unfinished offsets up to the end of the partition, or `None` if the broker does not know.
    pub lag: Option<i64>,
}

/// What the leader of a partition knows of a share group's records. Only Ottla reports this.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct QueueStatus {
    /// The offset of the first unfinished record, or `None` if the group has no start yet.
    pub start_offset: Option<i64>,
    /// Records that members hold.
    pub in_flight: i64,
    /// Records that were delivered, and wait for another delivery.
    pub awaiting_retry: i64,
    /// Unfinished records that were delivered more than once.
    pub redelivered: i64,
    /// Delayed records that the leader has found not to be due yet.
    pub not_due: i64,
    /// Records that wait for their dead letter to be written.
    pub archiving: i64,
    /// Why the last attempt to write a dead letter failed.
    pub dead_letter_error: Option<String>,
    /// When the oldest unfinished record arrived at the broker, in milliseconds since the Unix epoch.
    pub oldest_timestamp: Option<i64>,
    /// Offsets that retention, DeleteRecords or compaction removed before they were finished.
    pub removed_unfinished: i64,
    /// The earliest due time of the records that are not due, in milliseconds since the Unix epoch.
    pub next_due_timestamp: Option<i64>,
    /// Records whose delay header held no time, since the leader loaded the partition. They get dead letters.
    pub invalid_due_times: i64,
    /// Records that are due after the topic's `retention.ms`, since the leader loaded the partition.
    pub due_beyond_retention: i64,
    /// The limit that keeps new records from being delivered, if one is reached.
    pub limit_reached: Option<String>,
    /// Whether the group delivers each key's records in order.
    pub is_ordered: bool,
    /// Records that the leader has found to wait for an earlier one with their key.
    pub waiting_for_key: i64,
    /// Failed records that block their keys until [`Client::resolve_blocked`] is called.
    pub blocked: i64,
    /// The offsets of the first 1,000 of them.
    pub blocked_offsets: Vec<i64>,
    /// What has become of the group's records. Brokers before 0.3.0 do not say.
    pub totals: Option<QueueTotals>,
}

/// The fate of each offset since a share group began in a partition. An offset that a reset brings back is counted again.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct QueueTotals {
    /// Waiting, or in flight.
    pub unfinished: i64,
    /// Accepted by a worker.
    pub accepted: i64,
    /// Their dead letters are stored.
    pub dead_lettered: i64,
    /// Rejected in a group without dead letters.
    pub rejected: i64,
    /// Dropped at the delivery limit in such a group.
    pub exhausted: i64,
    /// Deleted by retention or a trim.
    pub removed: i64,
    /// Removed by compaction.
    pub compacted: i64,
    /// Dropped while they waited for their dead letters.
    pub letters_dropped: i64,
    /// Transaction markers, and aborted records that the group does not read.
    pub without_job: i64,
    /// A loss has yet to reach the cluster's health.
    pub has_unreported_loss: bool,
    /// Compaction has passed unfinished records, and may have removed more than are counted so far.
    pub is_compacted_ahead: bool,
    /// A worker has fetched within three lock durations.
    pub is_fetched: bool,
    /// None has, although records are available.
    pub is_neglected: bool,
}

impl QueueTotals {
    /// The records that have left the queue neither accepted nor as a dead letter.
    pub fn dropped(&self) -> i64 {
        self.rejected + self.exhausted + self.removed + self.compacted + self.letters_dropped
    }

    fn of(counts: &QueueCounts) -> Option<QueueTotals> {
        (counts.error_code == 0).then_some(QueueTotals {
            unfinished: counts.unfinished,
            accepted: counts.accepted,
            dead_lettered: counts.dead_lettered,
            rejected: counts.rejected,
            exhausted: counts.exhausted,
            removed: counts.removed,
            compacted: counts.compacted,
            letters_dropped: counts.letters_dropped,
            without_job: counts.without_job,
            has_unreported_loss: counts.has_unreported_loss,
            is_compacted_ahead: counts.is_compacted_ahead,
            is_fetched: counts.is_fetched,
            is_neglected: counts.is_neglected,
        })
    }
}

/// The status of each partition, or why it is not known.
pub type QueueStatuses = BTreeMap<(String, i32), Result<QueueStatus, ClientError>>;

/// The protocol has -1 for a number that is not known.
fn known(number: i64) -> Option<i64> {
    (0 <= number).then_some(number)
}

impl<E: Env> Client<E> {
    /// Describes a share group and its members. [`Client::describe_group`] does so too, after it has tried the other kinds.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError};
    /// # async fn show(client: &Client) -> Result<(), ClientError> {
    /// println!("{} workers send mails", client.describe_share_group("mailers").await?.members.len());
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// There is no share group of this name, or its coordinator cannot be reached.
    pub async fn describe_share_group(&self, group: &str) -> Result<GroupDescription, ClientError> {
        let request = ShareGroupDescribeRequest { group_ids: vec![Str::from(group)], ..Default::default() };
        let mut response: ShareGroupDescribeResponse =
            self.ask_coordinator(group, UpTo(ApiKey::ShareGroupDescribe, 1), &request).await?;
        let described = response.groups.pop().ok_or(ClientError::Decode)?;
        check(described.error_code, described.error_message.as_ref())?;
        let member = |m: Member| GroupMember {
            id: m.member_id.to_string(),
            instance: None,
            client_id: m.client_id.to_string(),
            client_host: m.client_host.to_string(),
            assigned: m
                .assignment
                .topic_partitions
                .into_iter()
                .map(|t| (t.topic_name.to_string(), t.partitions))
                .collect_tree(),
        };
        Ok(GroupDescription {
            kind: "share",
            state: described.group_state.to_string(),
            protocol: described.assignor_name.to_string(),
            members: described.members.into_iter().map(member).collect(),
        })
    }

    /// Returns a share group's start and lag in each of its partitions.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError};
    /// # async fn show(client: &Client) -> Result<(), ClientError> {
    /// for ((topic, partition), offset) in client.share_offsets("mailers").await? {
    ///     println!("{topic}-{partition}: {:?} mails wait", offset.lag);
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// The coordinator cannot be reached, or cannot read the state of a partition.
    pub async fn share_offsets(
        &self,
        group: &str,
    ) -> Result<BTreeMap<(String, i32), ShareOffset>, ClientError> {
        let groups = vec![DescribeShareGroupOffsetsRequestGroup { group_id: Str::from(group), topics: None }];
        let request = DescribeShareGroupOffsetsRequest { groups };
        let mut response: DescribeShareGroupOffsetsResponse =
            self.ask_coordinator(group, UpTo(ApiKey::DescribeShareGroupOffsets, 1), &request).await?;
        let described = response.groups.pop().ok_or(ClientError::Decode)?;
        check(described.error_code, described.error_message.as_ref())?;
        let mut offsets = BTreeMap::new();
        for topic in &described.topics {
            for p in &topic.partitions {
                check(p.error_code, p.error_message.as_ref())?;
                let offset = ShareOffset { start: known(p.start_offset), lag: known(p.lag) };
                offsets.insert((topic.topic_name.to_string(), p.partition_index), offset);
            }
        }
        Ok(offsets)
    }

    /// Sets where a share group without members starts. It forgets all acknowledgements and delivery counts in these
    /// partitions. A group that does not exist is created.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError, group_admin::Offsets};
    /// # async fn repeat(client: &Client) -> Result<(), ClientError> {
    /// client.alter_share_offsets("mailers", &Offsets::from([(("mails".into(), 0), 1042)])).await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// The group has members, a partition does not exist, or the coordinator cannot be reached. Other partitions may have changed.
    pub async fn alter_share_offsets(&self, group: &str, offsets: &Offsets) -> Result<(), ClientError> {
        let mut topics: Vec<AlterShareGroupOffsetsRequestTopic> = Vec::new();
        for ((topic, index), offset) in offsets {
            let partition =
                AlterShareGroupOffsetsRequestPartition { partition_index: *index, start_offset: *offset };
            match topics.last_mut().filter(|last| *last.topic_name == **topic) {
                Some(last) => last.partitions.push(partition),
                None => topics.push(AlterShareGroupOffsetsRequestTopic {
                    topic_name: Str::from(topic.as_str()),
                    partitions: vec![partition],
                }),
            }
        }
        let request = AlterShareGroupOffsetsRequest { group_id: Str::from(group), topics };
        let response: AlterShareGroupOffsetsResponse =
            self.ask_coordinator(group, UpTo(ApiKey::AlterShareGroupOffsets, 0), &request).await?;
        check(response.error_code, response.error_message.as_ref())?;
        let mut partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
        partitions.try_for_each(|p| check(p.error_code, p.error_message.as_ref()))
    }

    /// Deletes the state of a share group without members for some topics.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError};
    /// # async fn retire(client: &Client) -> Result<(), ClientError> {
    /// client.delete_share_offsets("mailers", &["newsletters"]).await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// The group has members or no state for a topic, or the coordinator cannot be reached.
    pub async fn delete_share_offsets(&self, group: &str, topics: &[&str]) -> Result<(), ClientError> {
        let topics = topics
            .iter()
            .map(|topic| DeleteShareGroupOffsetsRequestTopic { topic_name: Str::from(*topic) })
            .collect();
        let request = DeleteShareGroupOffsetsRequest { group_id: Str::from(group), topics };
        let response: DeleteShareGroupOffsetsResponse =
            self.ask_coordinator(group, UpTo(ApiKey::DeleteShareGroupOffsets, 0), &request).await?;
        check(response.error_code, response.error_message.as_ref())?;
        response.responses.iter().try_for_each(|topic| check(topic.error_code, topic.error_message.as_ref()))
    }

    /// Asks the leaders of these partitions for a share group's status. Apache Kafka gives `UNSUPPORTED_VERSION` for each.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError};
    /// # async fn watch(client: &Client) -> Result<(), ClientError> {
    /// let partitions: Vec<_> = client.share_offsets("mailers").await?.into_keys().collect();
    /// for ((topic, partition), status) in client.describe_queues("mailers", &partitions).await {
    ///     println!("{topic}-{partition}: {} mails are being sent", status?.in_flight);
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub async fn describe_queues(&self, group: &str, partitions: &[(String, i32)]) -> QueueStatuses {
        let (mut statuses, mut by_leader) = (QueueStatuses::new(), BTreeMap::new());
        for partition in partitions {
            match self.leader(&partition.0, partition.1).await {
                Ok((leader, _)) => {
                    let address = leader.address().to_owned();
                    by_leader.entry(address).or_insert((leader, Vec::new())).1.push(partition.clone());
                }
                Err(e) => _ = statuses.insert(partition.clone(), Err(e)),
            }
        }
        let mut calls = Vec::new();
        for (leader, partitions) in by_leader.values() {
            calls.push(describe_at(leader, group, partitions));
        }
        for (partition, status) in join_all(calls).await.into_iter().flatten() {
            let status = self.doubt(&partition.0, status);
            statuses.insert(partition, status);
        }
        statuses
    }
}

async fn describe_at<E: Env>(
    leader: &Connection<E>,
    group: &str,
    partitions: &[(String, i32)],
) -> QueueStatuses {
    let topic = |run: &[(String, i32)]| QueueTopic {
        name: Str::from(run[0].0.as_str()),
        partitions: Some(run.iter().map(|(_, index)| *index).collect()),
    };
    let topics = Some(partitions.chunk_by(|a, b| a.0 == b.0).map(topic).collect());
    let request = DescribeQueuesRequest { group_id: Str::from(group), topics };
    let response: Result<DescribeQueuesResponse, _> = leader.call(ApiKey::DescribeQueues, &request).await;
    let response = response.and_then(|r| check(r.error_code, r.error_message.as_ref()).map(|()| r));
    let missing = response.as_ref().err().cloned().unwrap_or(ClientError::Decode);
    let mut statuses: QueueStatuses =
        partitions.iter().map(|partition| (partition.clone(), Err(missing.clone()))).collect_tree();
    let described = Vec::from_iter(
        response
            .iter()
            .flat_map(|response| &response.topics)
            .flat_map(|topic| topic.partitions.iter().map(move |partition| (topic, partition))),
    );
    let partitions = described
        .iter()
        .map(|(topic, partition)| CountedPartition { topic_id: topic.topic_id, index: partition.index })
        .collect();
    let request = CountQueuesRequest { group_id: request.group_id, partitions };
    let counted: CountQueuesResponse = if described.is_empty() {
        Default::default()
    } else {
        leader.call(ApiKey::CountQueues, &request).await.unwrap_or_default()
    };
    for (at, (topic, partition)) in described.into_iter().enumerate() {
        let totals = counted.partitions.get(at).and_then(QueueTotals::of);
        statuses.insert(
            (topic.name.to_string(), partition.index),
            status_of(partition).map(|status| QueueStatus { totals, ..status }),
        );
    }
    statuses
}

fn status_of(partition: &DescribedQueuePartition) -> Result<QueueStatus, ClientError> {
    check(partition.error_code, partition.error_message.as_ref())?;
    Ok(QueueStatus {
        totals: None,
        is_ordered: partition.is_ordered,
        waiting_for_key: partition.waiting_for_key,
        blocked: partition.blocked,
        blocked_offsets: partition.blocked_offsets.clone(),
        start_offset: known(partition.start_offset),
        in_flight: partition.in_flight,
        awaiting_retry: partition.awaiting_retry,
        redelivered: partition.redelivered,
        not_due: partition.not_due,
        archiving: partition.archiving,
        dead_letter_error: partition.dead_letter_error.as_ref().map(Str::to_string),
        oldest_timestamp: known(partition.oldest_timestamp),
        removed_unfinished: partition.removed_unfinished,
        next_due_timestamp: known(partition.next_due_timestamp),
        invalid_due_times: partition.invalid_due_times,
        due_beyond_retention: partition.due_beyond_retention,
        limit_reached: partition.limit_reached.as_ref().map(Str::to_string),
    })
}
