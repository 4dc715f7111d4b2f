//! Generated requests about streams groups. A group has at most two members, so that the assignment has no ties to break.

use crate::draw::Draw;

/// The APIs of streams groups.
pub(crate) const APIS: [&str; 2] = ["StreamsGroupHeartbeat", "StreamsGroupDescribe"];

const NO_TASKS: &str = "active_tasks: [], standby_tasks: [], warmup_tasks: []";
/// The internal topics exist already, because Kafka creates them some time after its response.
const STATEFUL: &str =
    "{subtopology_id: \"0\", source_topics: [\"~a\"], state_changelog_topics: [{name: \"~log\"}]}";
const SUBTOPOLOGIES: &[&str] = &[
    STATEFUL,
    STATEFUL,
    STATEFUL,
    STATEFUL,
    "",
    "{subtopology_id: \"0\", source_topics: [\"~none\"]}",
    "{subtopology_id: \"0\", source_topics: [\"~b\"], state_changelog_topics: [{name: \"~log\"}]}",
    "{subtopology_id: \"0\", source_topics: [\"~a\", \"~b\"], copartition_groups: [{source_topics: [0, 1]}]}",
    "{subtopology_id: \"0\", source_topics: [\"~a\"], repartition_sink_topics: [\"~log\"]}, {subtopology_id: \"1\", repartition_source_topics: [{name: \"~log\"}]}",
    "{subtopology_id: \"0\", repartition_source_topics: [{name: \"~log\"}]}",
    "{subtopology_id: \"0\", source_topics: [\"__consumer_offsets\"]}",
    "{subtopology_id: \"0\", source_topics: [\"a b\"]}",
    "{subtopology_id: \"0\", source_topic_regex: [\".*\"]}",
    "{subtopology_id: \"0\", source_topics: [\"~a\"], state_changelog_topics: [{name: \"~log\", partitions: 2}]}",
];

fn join(group: &str, member: &str, subtopologies: &str) -> String {
    format!(
        "{{group_id: {group:?}, member_id: {member:?}, member_epoch: 0, rebalance_timeout_ms: 60000, process_id: {member:?}, {NO_TASKS}, \
         topology: {{epoch: 0, subtopologies: [{subtopologies}]}}}}"
    )
}

/// The group that a case works on.
pub(crate) fn setup() -> [String; 2] {
    [
        "s CreateTopics 7 {topics: [{name: \"~log\", num_partitions: 2, replication_factor: 1}]}".into(),
        format!("s StreamsGroupHeartbeat 0 {}\n  epoch = member_epoch", join("~app", "~x", STATEFUL)),
    ]
}

/// A request that changes the group between two generated ones.
pub(crate) fn change(draw: &mut Draw) -> String {
    match draw.below(3) {
        0 => format!("s StreamsGroupHeartbeat 0 {}", join("~app", "~y", STATEFUL)),
        1 => format!("s StreamsGroupHeartbeat 0 {}\n  epoch = member_epoch", join("~app", "~x", STATEFUL)),
        _ => "s StreamsGroupHeartbeat 0 {group_id: \"~app\", member_id: \"~y\", member_epoch: -1}".into(),
    }
}

/// The body of a request, if the API is one of these.
pub(crate) fn request(api: &str, draw: &mut Draw, number: usize) -> Option<String> {
    APIS.contains(&api).then_some(())?;
    let group = draw.pick(&["~app", "~app", "~app", "~app", "~app", "~none", ""]);
    let member = draw.pick(&["~x", "~x", "~x", "~y", ""]);
    Some(match api {
        "StreamsGroupDescribe" => {
            format!("{{group_ids: [{group:?}], include_authorized_operations: {}}}", draw.one_in(2))
        }
        "StreamsGroupHeartbeat" if draw.one_in(3) => {
            join(&format!("~alone{number}"), member, draw.pick(SUBTOPOLOGIES))
        }
        "StreamsGroupHeartbeat" if draw.one_in(5) => join("~app", member, draw.pick(SUBTOPOLOGIES)),
        "StreamsGroupHeartbeat" => {
            let epoch = draw.pick(&["$epoch", "$epoch", "$epoch", "0", "-1", "-2", "-3", "1", "3", "99"]);
            let more = draw.pick(&[
                "",
                "",
                NO_TASKS,
                "active_tasks: [{subtopology_id: \"0\", partitions: [0]}], standby_tasks: [], warmup_tasks: []",
                "active_tasks: [{subtopology_id: \"0\", partitions: [7]}], standby_tasks: [], warmup_tasks: []",
                "active_tasks: []",
                "instance_id: \"~i\"",
                "rack_id: \"\"",
                "rack_id: \"r\"",
                "task_offsets: []",
            ]);
            format!(
                "{{group_id: {group:?}, member_id: {member:?}, member_epoch: {epoch}{}{more}}}",
                if more.is_empty() { "" } else { ", " }
            )
        }
        _ => return None,
    })
}
