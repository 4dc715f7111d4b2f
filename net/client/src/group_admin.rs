//! Admin calls for consumer groups.
//!
//! ```no_run
//! # use ottla_client::{Client, ClientError};
//! # async fn example(client: &Client) -> Result<(), ClientError> {
//! // Compute a group's total lag.
//! let waiting: i64 = client.lag("packers").await?.values().sum();
//! println!("{waiting} orders wait");
//! # Ok(())
//! # }
//! ```

use std::collections::BTreeMap;

use ottla_base::{collect::CollectTree, env::Env, errors::ErrorCode};
use ottla_net::{
    messages::{
        ApiKey,
        generated::{
            consumer_group_describe::{
                ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, response as consumers,
            },
            delete_groups::{DeleteGroupsRequest, DeleteGroupsResponse},
            describe_groups::{
                DescribeGroupsRequest, DescribeGroupsResponse,
                response::{DescribedGroup, DescribedGroupMember},
            },
            list_groups::{ListGroupsRequest, ListGroupsResponse, response::ListedGroup},
            offset_commit::{OffsetCommitRequest, OffsetCommitResponse},
            offset_delete::{
                OffsetDeleteRequest, OffsetDeleteResponse,
                request::{OffsetDeleteRequestPartition, OffsetDeleteRequestTopic},
            },
            offset_fetch::{OffsetFetchRequest, OffsetFetchResponse},
            streams_group_describe::{
                StreamsGroupDescribeRequest, StreamsGroupDescribeResponse, response as streams,
            },
        },
    },
    wire::Str,
};

use crate::{
    Client, ClientError,
    api::UpTo,
    assignor::{self, Partitions},
    check,
    coordinator::commit_error,
    group::Membership,
    member,
    offsets::LATEST,
    outlined::outlined,
    position::LogPosition,
};

/// Offsets by topic and partition.
///
/// ```
/// let from_the_start = ottla_client::group_admin::Offsets::from([(("orders".into(), 0), 0)]);
/// ```
pub type Offsets = BTreeMap<(String, i32), i64>;

/// The same, each with the text that a consumer stored beside it.
pub type OffsetsWithMetadata = BTreeMap<(String, i32), (i64, Str)>;
/// The same, with the leader epoch of each offset, or -1.
pub type Commits = BTreeMap<(String, i32), (i64, Str, i32)>;

/// The description of a consumer group, for either protocol.
///
/// ```no_run
/// # use ottla_client::{Client, ClientError};
/// # async fn watch(client: &Client) -> Result<(), ClientError> {
/// // Alert if the group has no members.
/// let group = client.describe_group("billing").await?;
/// if group.members.is_empty() {
///     println!("no members: the group is {}", group.state);
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupDescription {
    /// `classic`, `consumer`, `streams` or `share`.
    pub kind: &'static str,
    /// The group's state, such as `Stable` or `Empty`.
    pub state: String,
    /// The name of the group's partition assignor.
    pub protocol: String,
    /// The group's members.
    pub members: Vec<GroupMember>,
}

/// A member of a group.
///
/// ```no_run
/// # use ottla_client::{Client, ClientError, group_admin::GroupMember};
/// # async fn find(client: &Client) -> Result<(), ClientError> {
/// // Find the process that consumes partition 3.
/// let group = client.describe_group("billing").await?;
/// let reads = |member: &&GroupMember| member.assigned.get("orders").is_some_and(|own| own.contains(&3));
/// if let Some(member) = group.members.iter().find(reads) {
///     println!("{} at {}", member.client_id, member.client_host);
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupMember {
    /// The member's id.
    pub id: String,
    /// The member's `group.instance.id`.
    pub instance: Option<String>,
    /// The member's `client.id`.
    pub client_id: String,
    /// The host that the member connects from.
    pub client_host: String,
    /// The partitions assigned to the member.
    pub assigned: Partitions,
}

impl<E: Env> Client<E> {
    /// Lists all groups in the cluster.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError};
    /// # async fn tidy(client: &Client) -> Result<(), ClientError> {
    /// // Delete empty groups left behind by tests.
    /// for group in client.list_groups().await? {
    ///     if group.group_id.starts_with("test-") && group.group_state == "Empty" {
    ///         client.delete_group(&group.group_id).await?;
    ///     }
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// A broker is unreachable or is still loading its groups.
    pub async fn list_groups(&self) -> Result<Vec<ListedGroup>, ClientError> {
        let responses: Vec<ListGroupsResponse> =
            self.call_all(ApiKey::ListGroups, &ListGroupsRequest::default()).await?;
        let mut groups = Vec::new();
        for response in responses {
            check(response.error_code, None)?;
            groups.extend(response.groups);
        }
        Ok(groups)
    }

    /// Describes a group and its members.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError, ErrorCode};
    /// # async fn show(client: &Client) -> Result<(), ClientError> {
    /// match client.describe_group("billing").await {
    ///     Ok(group) => println!("{} workers share the orders", group.members.len()),
    ///     Err(ClientError::Broker(ErrorCode::GroupIdNotFound, _)) => println!("billing was never started here"),
    ///     Err(why) => return Err(why),
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// The group does not exist, or its coordinator cannot be reached.
    pub async fn describe_group(&self, group: &str) -> Result<GroupDescription, ClientError> {
        outlined(async move {
            // The API of each protocol knows only its own groups, and a broker may lack the later ones.
            let is_other = |result: &Result<GroupDescription, ClientError>| {
                matches!(
                    result,
                    Err(ClientError::Unsupported(_)
                        | ClientError::Broker(ErrorCode::GroupIdNotFound | ErrorCode::UnsupportedVersion, _))
                )
            };
            let classic = self.describe_classic(group).await.map(GroupDescription::from);
            if !matches!(classic, Err(ClientError::Broker(ErrorCode::GroupIdNotFound, _))) {
                return classic;
            }
            let mut found = self.describe_consumers(group).await.map(GroupDescription::from);
            if is_other(&found) {
                found = self.describe_streams(group).await.map(GroupDescription::from);
            }
            if is_other(&found) {
                found = self.describe_share_group(group).await;
            }
            if is_other(&found) { classic } else { found }
        })
        .await
    }

    async fn describe_consumers(&self, group: &str) -> Result<consumers::DescribedGroup, ClientError> {
        let request =
            ConsumerGroupDescribeRequest { group_ids: vec![Str::from(group)], ..Default::default() };
        let mut response: ConsumerGroupDescribeResponse =
            self.ask_coordinator(group, UpTo(ApiKey::ConsumerGroupDescribe, 1), &request).await?;
        let described = response.groups.pop().ok_or(ClientError::Decode)?;
        check(described.error_code, described.error_message.as_ref())?;
        Ok(described)
    }

    #[doc(hidden)]
    pub async fn describe_streams(&self, group: &str) -> Result<streams::DescribedGroup, ClientError> {
        let request = StreamsGroupDescribeRequest { group_ids: vec![Str::from(group)], ..Default::default() };
        let mut response: StreamsGroupDescribeResponse =
            self.ask_coordinator(group, UpTo(ApiKey::StreamsGroupDescribe, 0), &request).await?;
        let described = response.groups.pop().ok_or(ClientError::Decode)?;
        check(described.error_code, described.error_message.as_ref())?;
        Ok(described)
    }

    #[doc(hidden)]
    pub async fn describe_classic(&self, group: &str) -> Result<DescribedGroup, ClientError> {
        let request = DescribeGroupsRequest { groups: vec![Str::from(group)], ..Default::default() };
        let mut response: DescribeGroupsResponse =
            self.ask_coordinator(group, UpTo(ApiKey::DescribeGroups, 6), &request).await?;
        let described = response.groups.pop().ok_or(ClientError::Decode)?;
        check(described.error_code, described.error_message.as_ref())?;
        // Versions before 6 have no error for a group that is not there.
        match &*described.group_state {
            "Dead" => {
                Err(ClientError::Broker(ErrorCode::GroupIdNotFound, format!("Group {group} not found.")))
            }
            _ => Ok(described),
        }
    }

    /// Deletes an empty group and its committed offsets.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError, ErrorCode};
    /// # async fn retire(client: &Client) -> Result<(), ClientError> {
    /// // If a consumer is still running, the call fails and the offsets are preserved.
    /// match client.delete_group("billing-v1").await {
    ///     Err(ClientError::Broker(ErrorCode::NonEmptyGroup, _)) => println!("billing-v1 still runs: stop it first"),
    ///     deleted => deleted?,
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// The group has members or does not exist, or its coordinator cannot be reached.
    pub async fn delete_group(&self, group: &str) -> Result<(), ClientError> {
        let request = DeleteGroupsRequest { groups_names: vec![Str::from(group)] };
        let response: DeleteGroupsResponse =
            self.ask_coordinator(group, UpTo(ApiKey::DeleteGroups, 2), &request).await?;
        let result = response.results.first().ok_or(ClientError::Decode)?;
        check(result.error_code, None)
    }

    /// Deletes a group's committed offsets for some partitions.
    ///
    /// # Errors
    /// The group does not exist, or a member still subscribes to one of the topics.
    pub async fn delete_offsets(&self, group: &str, partitions: &[(String, i32)]) -> Result<(), ClientError> {
        let topic = |same: &[(String, i32)]| OffsetDeleteRequestTopic {
            name: same[0].0.as_str().into(),
            partitions: same
                .iter()
                .map(|(_, index)| OffsetDeleteRequestPartition { partition_index: *index })
                .collect(),
        };
        let topics = partitions.chunk_by(|a, b| a.0 == b.0).map(topic).collect();
        let request = OffsetDeleteRequest { group_id: group.into(), topics };
        let response: OffsetDeleteResponse =
            self.ask_coordinator(group, UpTo(ApiKey::OffsetDelete, 0), &request).await?;
        check(response.error_code, None)?;
        response
            .topics
            .iter()
            .flat_map(|topic| &topic.partitions)
            .try_for_each(|partition| check(partition.error_code, None))
    }

    /// Returns a group's committed offsets, for monitoring. To resume consuming from them, use
    /// [`Client::stable_offsets`].
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError};
    /// # async fn note(client: &Client) -> Result<(), ClientError> {
    /// // Save the offsets before a release, so that the group can be reset to them.
    /// for ((topic, partition), offset) in client.committed("billing").await? {
    ///     println!("{topic},{partition},{offset}");
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// The group's coordinator cannot be reached.
    pub async fn committed(&self, group: &str) -> Result<Offsets, ClientError> {
        self.fetch_offsets(group, false).await
    }

    /// Returns committed offsets that are safe to resume from: no open transaction can change them, and no other
    /// coordinator has newer ones.
    ///
    /// ```no_run
    /// # use std::time::Duration;
    /// # use ottla_client::{Client, ClientError, consumer::{Consumer, ConsumerConfig, Position}};
    /// # async fn resume(client: &Client) -> Result<(), ClientError> {
    /// // Resume from the committed offsets without joining the group.
    /// let offsets = client.retry_for(Duration::from_secs(60), || client.stable_offsets("cashier")).await?;
    /// let mut payments = Consumer::new(client.clone(), ConsumerConfig::default());
    /// for ((topic, partition), offset) in offsets {
    ///     payments.assign(&topic, partition, Position::Offset(offset)).await?;
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// The coordinator is unreachable, or an open transaction has pending offsets for the group. Both errors are
    /// retriable.
    pub async fn stable_offsets(&self, group: &str) -> Result<Offsets, ClientError> {
        self.fetch_offsets(group, true).await
    }

    async fn fetch_offsets(&self, group: &str, require_stable: bool) -> Result<Offsets, ClientError> {
        let committed = self.committed_with_metadata(group, require_stable).await?;
        Ok(committed.into_iter().map(|(place, (offset, _))| (place, offset)).collect_tree())
    }

    /// Returns a group's committed offsets with the text that its consumers stored beside them. With `require_stable` it
    /// works like [`Client::stable_offsets`], otherwise like [`Client::committed`].
    ///
    /// # Errors
    /// The same as theirs.
    pub async fn committed_with_metadata(
        &self,
        group: &str,
        require_stable: bool,
    ) -> Result<OffsetsWithMetadata, ClientError> {
        let request = fetch_request(group, require_stable);
        fetched_offsets(&self.ask_coordinator(group, UpTo(ApiKey::OffsetFetch, 7), &request).await?)
            .map(without_epochs)
    }

    /// Returns a group's lag in each partition: the end offset minus the committed offset.
    ///
    /// Partitions without a committed offset are omitted, and transaction markers count as records. A member can get
    /// its own lag without a request from [`GroupConsumer::lag`].
    ///
    /// [`GroupConsumer::lag`]: crate::group::GroupConsumer::lag
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError};
    /// # async fn watch(client: &Client) -> Result<(), ClientError> {
    /// // Warn when the total lag exceeds 10,000 records.
    /// let waiting: i64 = client.lag("billing").await?.values().sum();
    /// if 10_000 < waiting {
    ///     println!("{waiting} orders wait for their bills");
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// A partition has no leader, or a broker is unreachable. Admin calls make one attempt; use [`Client::retry_for`]
    /// to wait out a restart.
    pub async fn lag(&self, group: &str) -> Result<Offsets, ClientError> {
        let mut lag = self.committed(group).await?;
        let places: Vec<(Str, i32)> =
            lag.keys().map(|place| (Str::from(place.0.as_str()), place.1)).collect();
        let ends = self.find_offsets(&places, LATEST, false).await;
        for (offset, end) in lag.values_mut().zip(ends) {
            *offset = end? - *offset;
        }
        Ok(lag)
    }

    /// Sets the committed offsets of a group that has no members.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError, group_admin::Offsets};
    /// # async fn repeat(client: &Client, midnight: i64) -> Result<(), ClientError> {
    /// // With the consumers stopped, reset the group to midnight.
    /// let mut offsets = Offsets::new();
    /// for partition in 0..client.partitions("orders").await? {
    ///     let first = client.list_offset("orders", partition, midnight).await?;
    ///     if 0 <= first {
    ///         offsets.insert(("orders".to_owned(), partition), first);
    ///     }
    /// }
    /// client.commit_for("billing", &offsets).await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// The group has members, a partition does not exist, or the coordinator cannot be reached.
    pub async fn commit_for(&self, group: &str, offsets: &Offsets) -> Result<(), ClientError> {
        let offsets = offsets.iter().map(|(place, offset)| (place.clone(), (*offset, Str::new())));
        self.commit_with_metadata(group, &offsets.collect_tree()).await
    }

    /// Works like [`Client::commit_for`], and stores a text beside each offset.
    ///
    /// # Errors
    /// The same.
    pub async fn commit_with_metadata(
        &self,
        group: &str,
        offsets: &OffsetsWithMetadata,
    ) -> Result<(), ClientError> {
        let request = commit_request(group, offsets);
        let response: OffsetCommitResponse =
            self.ask_coordinator(group, UpTo(ApiKey::OffsetCommit, 9), &request).await?;
        check(commit_error(&response), None)
    }
}

/// Asks for all offsets of one group, up to version 7.
pub(crate) fn fetch_request(group: &str, require_stable: bool) -> OffsetFetchRequest {
    OffsetFetchRequest { group_id: group.into(), topics: None, require_stable, ..Default::default() }
}

/// Reads one group's offsets. The responses for one group and for several have the same fields, in different types.
macro_rules! offsets_in {
    ($group:expr) => {
        $crate::check($group.error_code, None).and_then(|()| {
            $crate::group_admin::collect_offsets($group.topics.iter().flat_map(|topic| {
                topic.partitions.iter().map(|p| {
                    let (offset, epoch) = (p.committed_offset, p.committed_leader_epoch);
                    (&topic.name, p.partition_index, p.error_code, offset, &p.metadata, epoch)
                })
            }))
        })
    };
}
pub(crate) use offsets_in;

pub(crate) fn fetched_offsets(response: &OffsetFetchResponse) -> Result<Commits, ClientError> {
    offsets_in!(response)
}

/// Each entry has a topic, a partition, an error code, an offset, its metadata and its leader epoch.
pub(crate) fn collect_offsets<'a>(
    entries: impl Iterator<Item = (&'a Str, i32, i16, i64, &'a Option<Str>, i32)>,
) -> Result<Commits, ClientError> {
    let mut offsets = Commits::new();
    for (topic, index, code, offset, metadata, epoch) in entries {
        check(code, None)?;
        if 0 <= offset {
            offsets.insert((topic.to_string(), index), (offset, metadata.clone().unwrap_or_default(), epoch));
        }
    }
    Ok(offsets)
}

pub(crate) fn without_epochs(commits: Commits) -> OffsetsWithMetadata {
    commits.into_iter().map(|(key, (offset, metadata, _))| (key, (offset, metadata))).collect_tree()
}

pub(crate) fn commit_request(group: &str, offsets: &OffsetsWithMetadata) -> OffsetCommitRequest {
    let commits = offsets.iter().map(|((topic, index), (offset, text))| {
        (topic.as_str(), *index, (LogPosition::at(*offset), text.clone()))
    });
    member::commit_request(&Membership::alone(group), commits)
}

impl From<DescribedGroup> for GroupDescription {
    fn from(group: DescribedGroup) -> GroupDescription {
        let member = |m: DescribedGroupMember| GroupMember {
            id: m.member_id.to_string(),
            instance: m.group_instance_id.map(|i| i.to_string()),
            client_id: m.client_id.to_string(),
            client_host: m.client_host.to_string(),
            // Other protocols than that of consumers have assignments of their own.
            assigned: assignor::assigned(&m.member_assignment).unwrap_or_default(),
        };
        GroupDescription {
            kind: "classic",
            state: group.group_state.to_string(),
            protocol: group.protocol_data.to_string(),
            members: group.members.into_iter().map(member).collect(),
        }
    }
}

impl From<consumers::DescribedGroup> for GroupDescription {
    fn from(group: consumers::DescribedGroup) -> GroupDescription {
        let topic = |t: consumers::TopicPartitions| (t.topic_name.to_string(), t.partitions);
        let member = |m: consumers::Member| GroupMember {
            id: m.member_id.to_string(),
            instance: m.instance_id.map(|i| i.to_string()),
            client_id: m.client_id.to_string(),
            client_host: m.client_host.to_string(),
            assigned: m.assignment.topic_partitions.into_iter().map(topic).collect_tree(),
        };
        GroupDescription {
            kind: "consumer",
            state: group.group_state.to_string(),
            protocol: group.assignor_name.to_string(),
            members: group.members.into_iter().map(member).collect(),
        }
    }
}

impl From<streams::DescribedGroup> for GroupDescription {
    fn from(group: streams::DescribedGroup) -> GroupDescription {
        let parts = group.topology.and_then(|topology| topology.subtopologies).unwrap_or_default();
        // An active task reads its partition of each input of its subtopology.
        let inputs = |tasks: &streams::TaskIds| {
            let part = parts.iter().filter(|part| part.subtopology_id == tasks.subtopology_id);
            let topics = part.flat_map(|part| {
                part.source_topics
                    .iter()
                    .chain(part.repartition_source_topics.iter().map(|topic| &topic.name))
            });
            topics.map(|topic| (topic.to_string(), tasks.partitions.clone())).collect::<Vec<_>>()
        };
        let member = |m: streams::Member| GroupMember {
            id: m.member_id.to_string(),
            instance: m.instance_id.map(|i| i.to_string()),
            client_id: m.client_id.to_string(),
            client_host: m.client_host.to_string(),
            assigned: m.assignment.active_tasks.iter().flat_map(inputs).collect_tree(),
        };
        GroupDescription {
            kind: "streams",
            state: group.group_state.to_string(),
            protocol: "sticky".into(),
            members: group.members.into_iter().map(member).collect(),
        }
    }
}
