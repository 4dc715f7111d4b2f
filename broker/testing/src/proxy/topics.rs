//! Which topics a request is about.

use std::collections::BTreeMap;

use bytes::Bytes;
use ottla_base::types::Uuid;
use ottla_net::{
    messages::{ApiKey, generated as m},
    wire::Str,
};

use super::request::{Request, Topic};

/// The resource type of a topic in the APIs for configuration.
const TOPIC_RESOURCE: i8 = 2;

/// The names of topic ids. A client learns an id from a response, so the proxy has seen each one before it is used. A topic that
/// is deleted and created again has two ids with one name.
#[derive(Default)]
pub(super) struct TopicNames(BTreeMap<Uuid, Str>);

impl TopicNames {
    pub(super) fn learn(&mut self, name: &str, id: Uuid) {
        if id != Uuid::ZERO && !name.is_empty() {
            self.0.entry(id).or_insert_with(|| name.to_owned().into());
        }
    }

    /// Whether one of `topics` has this name.
    pub(super) fn is_among(&self, name: &str, topics: &[Topic]) -> bool {
        topics.iter().any(|topic| **self.0.get(&topic.id).unwrap_or(&topic.name) == *name)
    }
}

/// Whether [`of`] finds topics in the requests of an API.
pub(super) fn are_named_by(api: ApiKey) -> bool {
    finder(api).is_some()
}

pub(super) fn of(request: &Request) -> Vec<Topic> {
    finder(request.api).and_then(|find| find(request)).unwrap_or_default()
}

/// The topics for which the response to a fetch has records.
pub(super) fn with_records(request: &Request, response: &Bytes) -> Vec<Topic> {
    let response: m::fetch::FetchResponse = request.decode_response(response).unwrap_or_default();
    let topics = response.responses.iter().filter(|topic| {
        topic.partitions.iter().flat_map(|partition| &partition.records).any(|records| !records.is_empty())
    });
    topics.map(|topic| Topic::new(&topic.topic, topic.topic_id)).collect()
}

type Find = fn(&Request) -> Option<Vec<Topic>>;

fn finder(api: ApiKey) -> Option<Find> {
    let find: Find = match api {
        ApiKey::Produce => {
            |r| each(&r.body::<m::produce::ProduceRequest>()?.topic_data, |t| Topic::new(&t.name, t.topic_id))
        }
        ApiKey::Fetch => |r| each(&r.fetched, |(topic, _)| topic.clone()),
        ApiKey::ListOffsets => {
            |r| each(&r.body::<m::list_offsets::ListOffsetsRequest>()?.topics, |t| Topic::named(&t.name))
        }
        ApiKey::Metadata => |r| {
            let topics = r.body::<m::metadata::MetadataRequest>()?.topics?;
            each(&topics, |t| Topic::new(t.name.as_deref().unwrap_or_default(), t.topic_id))
        },
        ApiKey::OffsetCommit => |r| {
            each(&r.body::<m::offset_commit::OffsetCommitRequest>()?.topics, |t| {
                Topic::new(&t.name, t.topic_id)
            })
        },
        ApiKey::OffsetFetch => |r| {
            let body: m::offset_fetch::OffsetFetchRequest = r.body()?;
            let of_groups = body.groups.iter().flat_map(|group| group.topics.iter().flatten());
            let of_groups = of_groups.map(|t| Topic::new(&t.name, t.topic_id));
            Some(body.topics.iter().flatten().map(|t| Topic::named(&t.name)).chain(of_groups).collect())
        },
        ApiKey::OffsetDelete => {
            |r| each(&r.body::<m::offset_delete::OffsetDeleteRequest>()?.topics, |t| Topic::named(&t.name))
        }
        ApiKey::AddPartitionsToTxn => |r| {
            let body: m::add_partitions_to_txn::AddPartitionsToTxnRequest = r.body()?;
            let topics = body.transactions.iter().flat_map(|transaction| &transaction.topics);
            Some(topics.chain(&body.v3_and_below_topics).map(|t| Topic::named(&t.name)).collect())
        },
        ApiKey::TxnOffsetCommit => |r| {
            each(&r.body::<m::txn_offset_commit::TxnOffsetCommitRequest>()?.topics, |t| Topic::named(&t.name))
        },
        ApiKey::OffsetForLeaderEpoch => |r| {
            let body: m::offset_for_leader_epoch::OffsetForLeaderEpochRequest = r.body()?;
            each(&body.topics, |t| Topic::named(&t.topic))
        },
        ApiKey::CreateTopics => {
            |r| each(&r.body::<m::create_topics::CreateTopicsRequest>()?.topics, |t| Topic::named(&t.name))
        }
        ApiKey::DeleteTopics => |r| {
            let body: m::delete_topics::DeleteTopicsRequest = r.body()?;
            let topics =
                body.topics.iter().map(|t| Topic::new(t.name.as_deref().unwrap_or_default(), t.topic_id));
            Some(topics.chain(body.topic_names.iter().map(|name| Topic::named(name))).collect())
        },
        ApiKey::CreatePartitions => |r| {
            each(&r.body::<m::create_partitions::CreatePartitionsRequest>()?.topics, |t| {
                Topic::named(&t.name)
            })
        },
        ApiKey::DeleteRecords => {
            |r| each(&r.body::<m::delete_records::DeleteRecordsRequest>()?.topics, |t| Topic::named(&t.name))
        }
        ApiKey::DescribeTopicPartitions => |r| {
            let body: m::describe_topic_partitions::DescribeTopicPartitionsRequest = r.body()?;
            each(&body.topics, |t| Topic::named(&t.name))
        },
        ApiKey::DescribeProducers => |r| {
            each(&r.body::<m::describe_producers::DescribeProducersRequest>()?.topics, |t| {
                Topic::named(&t.name)
            })
        },
        ApiKey::DescribeConfigs => |r| {
            let body: m::describe_configs::DescribeConfigsRequest = r.body()?;
            Some(body.resources.iter().filter_map(|r| resource(r.resource_type, &r.resource_name)).collect())
        },
        ApiKey::AlterConfigs => |r| {
            let body: m::alter_configs::AlterConfigsRequest = r.body()?;
            Some(body.resources.iter().filter_map(|r| resource(r.resource_type, &r.resource_name)).collect())
        },
        ApiKey::IncrementalAlterConfigs => |r| {
            let body: m::incremental_alter_configs::IncrementalAlterConfigsRequest = r.body()?;
            Some(body.resources.iter().filter_map(|r| resource(r.resource_type, &r.resource_name)).collect())
        },
        _ => return None,
    };
    Some(find)
}

fn each<T>(entries: &[T], topic: impl Fn(&T) -> Topic) -> Option<Vec<Topic>> {
    Some(entries.iter().map(topic).collect())
}

fn resource(resource_type: i8, name: &str) -> Option<Topic> {
    (resource_type == TOPIC_RESOURCE).then(|| Topic::named(name))
}
