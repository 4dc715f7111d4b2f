//! The list of topics.

use std::cmp::Reverse;

use ottla_client::{Env, messages::generated::metadata::response::MetadataResponseTopic};

use super::figures;
use crate::{
    failure::Failure,
    format::counted,
    params::url,
    view::{Cell, Field, Form, Page, Section, Table, Tone},
    visit::Visit,
};

/// `silent` are the brokers that do not respond.
pub(super) fn state(topic: &MetadataResponseTopic, silent: &[i32]) -> (Tone, &'static str) {
    if topic.partitions.iter().any(|p| p.leader_id < 0) {
        (Tone::Bad, "No leader")
    } else if topic.partitions.iter().any(|p| silent.contains(&p.leader_id)) {
        (Tone::Bad, "Leader does not respond")
    } else if topic
        .partitions
        .iter()
        .any(|p| p.isr_nodes.iter().filter(|node| !silent.contains(node)).count() < p.replica_nodes.len())
    {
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
                "state" => state(topic, &silent).0 as i64,
                "partitions" => topic.partitions.len() as i64,
                "records" => records(topic).unwrap_or(0),
                "rate" => (rate(topic).unwrap_or(0.0) * 1e3) as i64,
                "size" => size(topic).unwrap_or(0) as i64,
                _ => 0,
            })
        });
        let columns = ["Topic", "State", "Partitions", "Replicas", "Records", "Records/s", "Size"];
        Table::paged(counted(topics.len(), "topic"), &columns, (&topics, params), |topic| {
            let (tone, word) = state(topic, &silent);
            vec![
                Cell::link(name(topic), url("records", &[("topic", name(topic))])),
                Cell::badge(tone, word),
                Cell::count(Some(topic.partitions.len())),
                Cell::count(topic.partitions.iter().map(|p| p.replica_nodes.len()).min()),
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
