//! Waits for what a broker does for share groups after it has responded, so that no case depends on timing.

use super::{SETTLED, Target, structs};
use crate::{
    compare::error_codes,
    value::{Value, parse},
    wait::{QUICKLY, wait_until},
};

/// Consecutive partitions of a topic have consecutive share coordinators, so this many reach all of the default number.
const COORDINATORS_MAX: i64 = 50;
/// COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE and NOT_COORDINATOR.
const NOT_READY: [i64; 3] = [14, 15, 16];

impl Target<'_> {
    /// Waits until the topic of the share coordinators is there, and every coordinator.
    pub(crate) fn ready_for_share_groups(&mut self) -> Result<(), String> {
        let find = parse(r#"{key_type: 2, coordinator_keys: ["twin:AAAAAAAAAAAAAAAAAAAAAQ:0"]}"#);
        let partitions = structs("partition", (0..COORDINATORS_MAX).map(Value::Int));
        let topic = format!("{{topic_id: {}, partitions: {partitions}}}", Value::Uuid([1; 16]));
        let read = parse(&format!("{{group_id: \"twin\", topics: [{topic}]}}"));
        let is_ready = |codes: Vec<i64>| !codes.is_empty() && !codes.iter().any(|c| NOT_READY.contains(c));
        self.ready(3 * SETTLED, "has no share coordinator", |target| {
            let answers =
                [target.ask("FindCoordinator", 6, &find), target.ask("ReadShareGroupStateSummary", 0, &read)];
            answers.iter().map(error_codes).all(is_ready)
        })
    }

    /// Kafka responds to a heartbeat before it has initialized the partitions that the group subscribes to, and assigns only
    /// initialized ones.
    pub(super) fn wait_until_initialized(&mut self, group: &Value) {
        let Some(subscribed) = self.subscribed_topics(group).filter(|topics| !topics.is_empty()) else {
            return;
        };
        let describe = format!("{{groups: [{{group_id: {group}, topics: null}}]}}");
        wait_until(SETTLED, QUICKLY, || {
            let Some(reply) = self.request("DescribeShareGroupOffsets", 0, &describe) else { return true };
            subscribed.iter().all(|topic| {
                reply.items("groups[0].topics").iter().any(|known| {
                    known.get("topic_name") == topic.get("name")
                        && known.items("partitions").len() == topic.items("partitions").len()
                })
            })
        });
    }

    /// The metadata of the existing topics that a group's members subscribe to.
    fn subscribed_topics(&mut self, group: &Value) -> Option<Vec<Value>> {
        let reply = self.request("ShareGroupDescribe", 1, &format!("{{group_ids: [{group}]}}"))?;
        let names = reply.items("groups[0].members").iter().flat_map(|m| m.items("subscribed_topic_names"));
        let list =
            format!("{{topics: {}, allow_auto_topic_creation: false}}", structs("name", names.cloned()));
        let reply = self.request("Metadata", 4, &list)?;
        Some(
            reply
                .items("topics")
                .iter()
                .filter(|topic| !topic.items("partitions").is_empty())
                .cloned()
                .collect(),
        )
    }
}
