//! The order of partitions in fetches that have no session.

use ottla_base::{planted, types::Uuid};
use ottla_net::messages::generated::fetch::{FetchRequest, FetchResponse, request::FetchTopic};

/// Lets the partitions of a fetch without a session take turns.
///
/// A broker fills a response in the order of the request until it reaches `max_bytes`. Within a session it rotates that order
/// itself. Without one, a partition with a backlog would starve all that are listed after it.
#[derive(Debug, Default)]
pub struct FetchOrder {
    /// The topic's id and name, and the index, of the last partition that had records.
    served: Option<(Uuid, String, i32)>,
}

impl FetchOrder {
    /// Notes how far a response got.
    pub fn note(&mut self, response: &FetchResponse) {
        if response.session_id != 0 {
            self.served = None;
            return;
        }
        let served = response.responses.iter().rev().find_map(|topic| {
            let last =
                topic.partitions.iter().rfind(|p| p.records.as_ref().is_some_and(|r| !r.is_empty()))?;
            Some((topic.topic_id, topic.topic.to_string(), last.partition_index))
        });
        self.served = served.or(self.served.take());
    }

    /// Rotates a request so that it begins after the partition that was served last.
    pub fn apply(&self, request: &mut FetchRequest) {
        let Some((id, name, index)) = &self.served else { return };
        planted!("client/fetches-in-fixed-order", return;);
        let is_served = |topic: &FetchTopic| match *id {
            Uuid::ZERO => *topic.topic == **name,
            id => topic.topic_id == id,
        };
        let topics = &mut request.topics;
        let Some(at) = topics.iter().position(is_served) else { return };
        topics.rotate_left(at + 1);
        let last = topics.last_mut().expect("the topic was found");
        let after = last.partitions.iter().position(|p| p.partition == *index).map_or(0, |at| at + 1);
        if (1..last.partitions.len()).contains(&after) {
            let (topic, topic_id) = (last.topic.clone(), last.topic_id);
            let first = FetchTopic { topic, topic_id, partitions: last.partitions.split_off(after) };
            topics.insert(0, first);
        }
    }
}

#[cfg(test)]
mod tests {
    use ottla_net::messages::generated::fetch::{
        request::FetchPartition,
        response::{FetchableTopicResponse, PartitionData},
    };

    use super::*;

    /// The order of a request for a-0, a-1, b-0 and b-1 after a response with records of one partition.
    fn order_after(topic: &str, partition_index: i32, session_id: i32) -> String {
        let data = PartitionData { partition_index, records: Some("batch".into()), ..Default::default() };
        let served =
            FetchableTopicResponse { topic: topic.into(), partitions: vec![data], ..Default::default() };
        let mut order = FetchOrder::default();
        order.note(&FetchResponse { session_id, responses: vec![served], ..Default::default() });
        let partitions = [0, 1].map(|partition| FetchPartition { partition, ..Default::default() }).to_vec();
        let topic = |name: &str| FetchTopic {
            topic: name.into(),
            partitions: partitions.clone(),
            ..Default::default()
        };
        let mut request = FetchRequest { topics: vec![topic("a"), topic("b")], ..Default::default() };
        order.apply(&mut request);
        let names = request
            .topics
            .iter()
            .flat_map(|t| t.partitions.iter().map(|p| format!("{}{}", &*t.topic, p.partition)));
        names.collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn a_fetch_without_a_session_begins_after_the_last_partition_served() {
        assert_eq!(order_after("a", 0, 0), "a1 b0 b1 a0");
        assert_eq!(order_after("a", 1, 0), "b0 b1 a0 a1");
        assert_eq!(order_after("b", 0, 0), "b1 a0 a1 b0");
        assert_eq!(order_after("b", 1, 0), "a0 a1 b0 b1");
        assert_eq!(order_after("c", 0, 0), "a0 a1 b0 b1");
        assert_eq!(order_after("a", 0, 7), "a0 a1 b0 b1");
    }
}
