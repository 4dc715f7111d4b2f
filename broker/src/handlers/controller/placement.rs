//! ElectLeaders, AlterPartitionReassignments, ListPartitionReassignments: who leads partitions, and where they are.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use ottla_core::{
    collect::CollectTree,
    controller::{Image, Refusal, TopicImage, partitions::Election, reassign::current},
    env::Env,
    errors::ErrorCode,
    types::{NodeId, PartitionIndex},
};
use ottla_net::{
    messages::{
        ApiKey,
        generated::{
            alter_partition_reassignments::{
                AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse,
            },
            elect_leaders::{
                ElectLeadersRequest, ElectLeadersResponse,
                request::TopicPartitions,
                response::{PartitionResult, ReplicaElectionResult},
            },
            list_offsets::{
                ListOffsetsRequest, ListOffsetsResponse,
                request::{ListOffsetsPartition, ListOffsetsTopic},
            },
            list_partition_reassignments::{
                ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse,
                response::{OngoingPartitionReassignment, OngoingTopicReassignment},
            },
        },
    },
    wire::Str,
};

use super::ControllerApis;
use crate::{
    common::peers::ConnectionPurpose,
    controller::placement::PartitionRequest,
    handlers::{
        offsets::DEBUGGING_REPLICA,
        rules::{Error, Refusable, error_of},
    },
};

/// Kafka's kinds of elections.
const PREFERRED: i8 = 0;
const UNCLEAN: i8 = 1;
/// How long a broker has to tell where its copies end.
const COPIES_WITHIN: Duration = Duration::from_secs(2);

/// Where a copy of a partition ends.
struct CopyEnd {
    /// The epoch of its last record.
    epoch: i32,
    offset: i64,
    node: i32,
}

impl<E: Env> ControllerApis<'_, E> {
    pub(in crate::handlers) async fn elect_leaders(
        &self,
        request: &ElectLeadersRequest,
        version: i16,
    ) -> ElectLeadersResponse {
        let given = request.topic_partitions.clone();
        if given.as_ref().is_some_and(Vec::is_empty) {
            return ElectLeadersResponse::default();
        }
        let election = match election_of(request, version) {
            Ok(election) => election,
            Err(refusal) => return request.refused(&refusal.into()),
        };
        let is_all = given.is_none();
        let longest = match election {
            Election::Unclean => self.longest_copies(given.as_deref()).await,
            _ => BTreeMap::new(),
        };
        let entries = given.unwrap_or_else(|| all_entries(&self.quorum.image()));
        let places = places(&entries);
        let wanted = places.iter().map(|place| {
            let wish = longest.get(place).map_or(election, |node| Election::UncleanBy(*node));
            PartitionRequest { topic: &place.0, index: PartitionIndex(place.1), change: wish }
        });
        let wanted: Vec<_> = wanted.collect();
        let outcomes = match self.channel.local.elect(&wanted).await {
            Ok(outcomes) => outcomes,
            Err(code) => return request.refused(&code.into()),
        };
        let mut outcomes = outcomes.into_iter();
        let mut result = |partition_id: i32| {
            let Error { code, message } = error_of(outcomes.next()?);
            // Of all partitions, those are told that something was to be done for.
            let is_told = !is_all || code != ErrorCode::ElectionNotNeeded.code();
            is_told.then_some(PartitionResult { partition_id, error_code: code, error_message: message })
        };
        let topic = |TopicPartitions { topic, partitions: indexes }| ReplicaElectionResult {
            topic,
            partition_result: indexes.into_iter().filter_map(&mut result).collect(),
        };
        ElectLeadersResponse {
            replica_election_results: entries.into_iter().map(topic).collect(),
            ..Default::default()
        }
    }

    /// Asks the brokers which copies go furthest, of partitions that nobody leads: the others are truncated to the one that is
    /// elected. Kafka takes the first replica that is there.
    async fn longest_copies(&self, given: Option<&[TopicPartitions]>) -> BTreeMap<(Str, i32), i32> {
        let image = self.quorum.image();
        let entries = given.map_or_else(|| all_entries(&image), <[_]>::to_vec);
        let mut asked: BTreeMap<i32, Vec<ListOffsetsTopic>> = BTreeMap::new();
        for TopicPartitions { topic: name, partitions: indexes } in &entries {
            for index in indexes {
                let at = usize::try_from(*index).ok();
                let found = at.and_then(|at| image.topic(name)?.partitions.get(at));
                let Some(partition) = found.filter(|partition| partition.leader.is_none()) else { continue };
                let one = ListOffsetsPartition {
                    partition_index: *index,
                    timestamp: -1,
                    ..ListOffsetsPartition::default()
                };
                for node in partition.replicas.iter().filter(|node| image.is_active(**node)) {
                    let topic = ListOffsetsTopic { name: name.clone(), partitions: vec![one.clone()] };
                    asked.entry(*node).or_default().push(topic);
                }
            }
        }
        let mut ends: BTreeMap<(Str, i32), Vec<CopyEnd>> = BTreeMap::new();
        for (node, topics) in asked {
            let request =
                ListOffsetsRequest { replica_id: DEBUGGING_REPLICA, topics, ..ListOffsetsRequest::default() };
            let answer = self
                .channel
                .ask_broker(
                    NodeId(node),
                    ConnectionPurpose::Forward,
                    ApiKey::ListOffsets,
                    &request,
                    COPIES_WITHIN,
                )
                .await;
            let answer: ListOffsetsResponse = match answer {
                Ok(answer) => answer,
                Err(e) => {
                    tracing::warn!("cannot get log end offsets from broker {node}: {e}");
                    continue;
                }
            };
            for topic in answer.topics {
                for copy in topic.partitions.iter().filter(|copy| copy.error_code == 0) {
                    let place = (topic.name.clone(), copy.partition_index);
                    ends.entry(place).or_default().push(CopyEnd {
                        epoch: copy.leader_epoch,
                        offset: copy.offset,
                        node,
                    });
                }
            }
        }
        let longest = |((topic, index), mut ends): ((Str, i32), Vec<CopyEnd>)| {
            ends.sort_by_key(|end| std::cmp::Reverse((end.epoch, end.offset)));
            let node = ends.first()?.node;
            let told: Vec<String> =
                ends.iter().map(|end| format!("{} at {}", end.node, end.offset)).collect();
            tracing::warn!(
                "{topic}-{index}: unclean election requested; the replicas end on broker {}: broker {node} \
                 is the candidate",
                told.join(", ")
            );
            Some(((topic, index), node))
        };
        ends.into_iter().filter_map(longest).collect_tree()
    }

    pub(in crate::handlers) async fn alter_partition_reassignments(
        &self,
        request: &AlterPartitionReassignmentsRequest,
    ) -> AlterPartitionReassignmentsResponse {
        let may_change = request.allow_replication_factor_change;
        if request.topics.is_empty() {
            return AlterPartitionReassignmentsResponse::default();
        }
        let places = request.topics.iter().flat_map(|t| {
            t.partitions.iter().map(|p| PartitionRequest {
                topic: &t.name,
                index: PartitionIndex(p.partition_index),
                change: p.replicas.as_deref(),
            })
        });
        let places: Vec<_> = places.collect();
        let decided = if request.timeout_ms <= 0 {
            Err(ErrorCode::RequestTimedOut)
        } else {
            self.channel.local.reassign(&places, may_change).await
        };
        let outcomes = match decided {
            Ok(outcomes) => outcomes,
            Err(code) => return request.refused(&code.into()),
        };
        let mut response = request.refused(&ErrorCode::None.into());
        response.allow_replication_factor_change = may_change;
        let results = response.responses.iter_mut().flat_map(|topic| &mut topic.partitions);
        for (result, error) in results.zip(outcomes.into_iter().map(error_of)) {
            (result.error_code, result.error_message) = (error.code, error.message);
        }
        response
    }

    pub(in crate::handlers) async fn list_partition_reassignments(
        &self,
        request: &ListPartitionReassignmentsRequest,
    ) -> ListPartitionReassignmentsResponse {
        let mut response = ListPartitionReassignmentsResponse { error_message: None, ..Default::default() };
        let topics = request.topics.iter().flatten();
        let named: BTreeSet<(&str, PartitionIndex)> = topics
            .flat_map(|t| t.partition_indexes.iter().map(|index| (&*t.name, PartitionIndex(*index))))
            .collect_tree();
        let is_asked = |topic: &str, index: i32| {
            request.topics.is_none() || named.contains(&(topic, PartitionIndex(index)))
        };
        let listed = self.channel.local.read(|image| {
            let mut topics = Vec::new();
            for topic in image.topics() {
                let numbered = topic.partitions.iter().enumerate();
                let asked = numbered.filter(|(index, _)| is_asked(topic.name.as_str(), *index as i32));
                let moving = asked.filter_map(|(index, partition)| {
                    let found = current(partition)?;
                    Some(OngoingPartitionReassignment {
                        partition_index: index as i32,
                        replicas: found.replicas,
                        adding_replicas: found.adding,
                        removing_replicas: found.removing,
                    })
                });
                let partitions: Vec<_> = moving.collect();
                if !partitions.is_empty() {
                    topics.push(OngoingTopicReassignment {
                        name: Str::from(topic.name.to_string()),
                        partitions,
                    });
                }
            }
            topics
        });
        match listed.await {
            Ok(topics) => response.topics = topics,
            Err(code) => response.error_code = code.code(),
        }
        response
    }
}

/// Returns the kind of election that the request asks for.
fn election_of(request: &ElectLeadersRequest, version: i16) -> Result<Election, Refusal> {
    match request.election_type {
        _ if request.timeout_ms <= 0 => {
            Err(Refusal { code: ErrorCode::RequestTimedOut, message: String::new() })
        }
        _ if version == 0 => Ok(Election::Preferred),
        PREFERRED => Ok(Election::Preferred),
        UNCLEAN => Ok(Election::Unclean),
        other => {
            let message = format!("Unknown election type {other}");
            Err(Refusal { code: ErrorCode::InvalidRequest, message })
        }
    }
}

fn all_entries(image: &Image) -> Vec<TopicPartitions> {
    let of = |topic: &TopicImage| TopicPartitions {
        topic: Str::from(topic.name.to_string()),
        partitions: (0..topic.partitions.len() as i32).collect(),
    };
    image.topics().map(of).collect()
}

fn places(entries: &[TopicPartitions]) -> Vec<(Str, i32)> {
    let of = |TopicPartitions { topic, partitions: indexes }: &TopicPartitions| {
        indexes.iter().map(|index| (topic.clone(), *index)).collect::<Vec<_>>()
    };
    entries.iter().flat_map(of).collect()
}
