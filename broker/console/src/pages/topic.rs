//! A topic's partitions on their brokers, and the groups that read it.

use futures_util::future::join;
use ottla_admin::leaders::Leaders;
use ottla_admin::sizes::Sizes;
use ottla_client::{
    Env,
    messages::generated::{
        describe_log_dirs::request::DescribableLogDirTopic,
        metadata::response::{MetadataResponsePartition, MetadataResponseTopic},
    },
};

use super::{figures, groups::state_badge, tiers, topics};
use crate::{
    failure::Failure,
    monitor::Snapshot,
    params::{group_url, topic_url, url},
    view::{Cell, Chip, Facts, PAGE_ROWS, Page, Section, Table},
    visit::Visit,
};

/// The heading and the tabs that a topic's pages share.
pub(super) fn page<E: Env>(visit: &Visit<E>, topic: &MetadataResponseTopic, tab: &str) -> Page {
    let name = visit.params.get("topic");
    let own = [("topic", name)];
    let snapshot = visit.session.monitor.latest();
    let ongoing = snapshot.as_ref().map(|snapshot| &snapshot.survey.ongoing);
    let (tone, state) = topics::state(topic, &visit.session.monitor.silent_brokers(), ongoing);
    let tabs = [
        ("Records", url("records", &own)),
        ("Partitions", topic_url(name)),
        ("Configuration", url("topic-configuration", &own)),
    ];
    Page::new(Section::Topics, name).under("Topics", "topics").badge(tone, state).tabs(tab, tabs).actions([
        visit.action("Produce a record", "produce", &own),
        visit.action("Add partitions", "add-partitions", &own),
        visit.action("Delete topic", "delete-topic", &own),
    ])
}

/// The topic as a request for the sizes of its replicas.
pub(super) fn for_sizes(topic: &MetadataResponseTopic) -> Option<Vec<DescribableLogDirTopic>> {
    let partitions = topic.partitions.iter().map(|partition| partition.partition_index).collect();
    Some(vec![DescribableLogDirTopic { topic: topic.name.clone().unwrap_or_default(), partitions }])
}

fn replicas(partition: &MetadataResponsePartition, silent: &[i32]) -> Cell {
    let chip = |node: &i32| {
        let (class, meaning) = match () {
            () if silent.contains(node) => ("behind", "does not respond"),
            () if *node == partition.leader_id => ("leader", "leader"),
            () if partition.isr_nodes.contains(node) => ("follower", "in sync"),
            () => ("behind", "not in sync"),
        };
        Chip { text: node.to_string(), class, meaning }
    };
    Cell::Chips(partition.replica_nodes.iter().map(chip).collect())
}

pub(super) async fn show<E: Env>(visit: &Visit<E>) -> Result<Page, Failure> {
    let (name, (metadata, topic)) = (visit.params.get("topic"), visit.topic().await?);
    let brokers = visit.responding(&metadata);
    let leaders = Leaders { nodes: visit.nodes(), brokers: &brokers, topics: &metadata.topics };
    let ((starts, ends), sizes) =
        join(leaders.bounds(), Sizes::of(visit.nodes(), &brokers, for_sizes(&topic))).await;
    let (snapshot, silent) = (figures(visit).await, visit.session.monitor.silent_brokers());

    let place = |partition: &MetadataResponsePartition| (name.to_owned(), partition.partition_index);
    let records = |partition: &MetadataResponsePartition| {
        Some(ends.get(&place(partition))? - starts.get(&place(partition))?)
    };
    let ongoing = snapshot.as_ref().map(|snapshot| &snapshot.survey.ongoing);
    let replication_factor = topics::replicas(&topic, ongoing);
    let facts = Facts::default()
        .with("Partitions", Cell::count(Some(topic.partitions.len())))
        .with("Replicas", Cell::count(replication_factor))
        .with("Records", Cell::count(topic.partitions.iter().map(records).sum::<Option<i64>>()))
        .with(
            "Records per second",
            Cell::rate(
                snapshot.as_ref().and_then(|_| visit.session.monitor.with_history(|h| h.rate_of(name))),
            ),
        )
        .with("Size of one replica", Cell::bytes(sizes.of_topic(name, topic.partitions.len())));
    let columns = ["Partition", "Brokers", "Start offset", "End offset", "Records", "Size", "Actions"];
    let partitions = Table::paged("Partitions", &columns, (&topic.partitions, &visit.params), |partition| {
        let (index, now) =
            (partition.partition_index.to_string(), crate::format::list(&partition.replica_nodes));
        vec![
            Cell::link(format!("{name}-{index}"), url("records", &[("topic", name), ("partition", &index)])),
            replicas(partition, &silent).explained(if partition.leader_id < 0 { "No leader" } else { "" }),
            Cell::count(starts.get(&place(partition)).copied()),
            Cell::count(ends.get(&place(partition)).copied()),
            Cell::count(records(partition)),
            Cell::bytes(sizes.of_partition(&place(partition))),
            Cell::actions([
                visit.action(
                    "Reassign",
                    "reassign",
                    &[("partition", &index), ("topic", name), ("brokers", &now)],
                ),
                visit.action("Trim", "trim-topic", &[("partition", &index), ("topic", name)]),
            ]),
        ]
    });
    let partitions = partitions.about("The leader is filled; a replica that is not in sync is dashed");
    let mut blocks = vec![facts.into(), partitions.into()];
    blocks.extend(tiers::blocks(visit, &brokers, &topic).await);
    blocks.extend(snapshot.map(|snapshot| readers(&snapshot, name).into()));
    Ok(page(visit, &topic, "Partitions").live(blocks))
}

fn readers(snapshot: &Snapshot, topic: &str) -> Table {
    let rows = snapshot.groups.iter().filter_map(|(name, group)| {
        let own = group.committed.as_ref()?.range((topic.to_owned(), 0)..=(topic.to_owned(), i32::MAX));
        own.clone().next()?;
        let lag = snapshot.lag_in(own);
        Some(vec![
            Cell::link(name, group_url(name)),
            state_badge(&group.listed.group_state),
            Cell::count(lag),
        ])
    });
    Table::new("Groups that read it", &["Group", "State", "Lag"], rows.take(PAGE_ROWS))
        .or("No group has committed offsets for it.")
}
