//! The list of topics.

use std::cmp::Reverse;

use ottla_admin::reassign::Ongoing;
use ottla_client::{
    Env,
    messages::generated::metadata::response::{MetadataResponsePartition, MetadataResponseTopic},
};

use super::figures;
use crate::{
    failure::Failure,
    format::counted,
    params::url,
    view::{Cell, Field, Form, Page, Section, Table, Tone},
    visit::Visit,
};

/// The number of replicas of a partition, without those that a reassignment is adding.
fn replicas_of(
    topic: &MetadataResponseTopic,
    partition: &MetadataResponsePartition,
    ongoing: Option<&Ongoing>,
) -> usize {
    ongoing.map_or(partition.replica_nodes.len(), |ongoing| ongoing.replicas_before(name(topic), partition))
}

/// The replication factor.
pub(super) fn replicas(topic: &MetadataResponseTopic, ongoing: Option<&Ongoing>) -> Option<usize> {
    topic.partitions.iter().map(|partition| replicas_of(topic, partition, ongoing)).min()
}

/// `silent` are the brokers that do not respond.
pub(super) fn state(
    topic: &MetadataResponseTopic,
    silent: &[i32],
    ongoing: Option<&Ongoing>,
) -> (Tone, &'static str) {
    if topic.partitions.iter().any(|p| p.leader_id < 0) {
        (Tone::Bad, "No leader")
    } else if topic.partitions.iter().any(|p| silent.contains(&p.leader_id)) {
        (Tone::Bad, "Leader does not respond")
    } else if topic.partitions.iter().any(|p| {
        p.isr_nodes.iter().filter(|node| !silent.contains(node)).count() < replicas_of(topic, p, ongoing)
    }) {
        (Tone::Warning, "Under-replicated")
    } else {
        (Tone::Good, "In sync")
    }
}

fn name(topic: &MetadataResponseTopic) -> &str {
    topic.name.as_deref().unwrap_or_default()
}

/// By convention, the topics of registries and the like begin with an underscore too.
pub(super) fn is_internal(topic: &MetadataResponseTopic) -> bool {
    topic.is_internal || name(topic).starts_with('_')
}

pub(super) async fn show<E: Env>(visit: &Visit<E>) -> Result<Page, Failure> {
    let mut topics = visit.ask(|| visit.client().describe_topics(None)).await?.topics;
    let (params, snapshot, is_wanted) = (&visit.params, figures(visit).await, visit.name_filter());
    let silent = visit.session.monitor.silent_brokers();
    let ongoing = snapshot.as_ref().map(|snapshot| &snapshot.survey.ongoing);
    topics.retain(|topic| is_wanted(name(topic)) && (params.has("internal") || !is_internal(topic)));
    topics.sort_unstable_by(|a, b| name(a).cmp(name(b)));

    let size = |topic: &MetadataResponseTopic| {
        snapshot.as_ref()?.sizes.of_topic(name(topic), topic.partitions.len())
    };
    let records =
        |topic: &MetadataResponseTopic| snapshot.as_ref()?.records(name(topic), topic.partitions.len());
    let table = visit.session.monitor.with_history(|history| {
        let rate =
            |topic: &MetadataResponseTopic| snapshot.as_ref().and_then(|_| history.rate_of(name(topic)));
        topics.sort_by_cached_key(|topic| {
            Reverse(match params.get("sort") {
                "state" => state(topic, &silent, ongoing).0 as i64,
                "partitions" => topic.partitions.len() as i64,
                "records" => records(topic).unwrap_or(0),
                "rate" => (rate(topic).unwrap_or(0.0) * 1e3) as i64,
                "size" => size(topic).unwrap_or(0) as i64,
                _ => 0,
            })
        });
        let columns = ["Topic", "State", "Partitions", "Replicas", "Records", "Records/s", "Size"];
        Table::paged(counted(topics.len(), "topic"), &columns, (&topics, params), |topic| {
            let (tone, word) = state(topic, &silent, ongoing);
            vec![
                Cell::link(name(topic), url("records", &[("topic", name(topic))])),
                Cell::badge(tone, word),
                Cell::count(Some(topic.partitions.len())),
                Cell::count(replicas(topic, ongoing)),
                Cell::count(records(topic)),
                Cell::rate(rate(topic)),
                Cell::bytes(size(topic)),
            ]
        })
    });
    let keys = [
        ("Topic", ""),
        ("State", "state"),
        ("Partitions", "partitions"),
        ("Records", "records"),
        ("Records/s", "rate"),
        ("Size", "size"),
    ];
    let empty = &visit.none_of("topics");
    Ok(Page::new(Section::Topics, "Topics")
        .actions([visit.action("Create topic", "create-topic", &[])])
        .with(Form::by_name(params, [Field::check("internal", "Show internal topics")]))
        .live(vec![table.sortable(params, &keys).or(empty).into()]))
}

#[cfg(test)]
mod tests {
    use ottla_client::messages::generated::list_partition_reassignments::response::OngoingPartitionReassignment;

    use super::*;

    #[test]
    fn a_replica_that_is_being_added_is_neither_counted_nor_missing() {
        let partition = MetadataResponsePartition {
            leader_id: 1,
            replica_nodes: vec![2, 1],
            isr_nodes: vec![1],
            ..Default::default()
        };
        let topic = MetadataResponseTopic {
            name: Some("t".into()),
            partitions: vec![partition],
            ..Default::default()
        };
        let moving = OngoingPartitionReassignment {
            partition_index: 0,
            replicas: vec![2, 1],
            adding_replicas: vec![2],
            removing_replicas: vec![1],
        };
        let ongoing = Ongoing::new(vec![(("t".to_owned(), 0), moving)]);
        let shown = |ongoing: Option<&Ongoing>| (replicas(&topic, ongoing), state(&topic, &[], ongoing).1);
        assert_eq!(shown(Some(&ongoing)), (Some(1), "In sync"));
        assert_eq!(shown(None), (Some(2), "Under-replicated"));
    }
}
