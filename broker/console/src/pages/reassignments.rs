//! The reassignments that are under way, with their progress.

use ottla_admin::sizes::Sizes;
use ottla_client::{Env, messages::generated::describe_log_dirs::request::DescribableLogDirTopic};

use super::cluster_page;
use crate::{
    failure::Failure,
    format::{bytes, counted, list},
    params::topic_url,
    view::{Cell, Page, Pager, Table},
    visit::Visit,
};

pub(super) async fn show<E: Env>(visit: &Visit<E>) -> Result<Page, Failure> {
    let page = cluster_page("Reassignments");
    let mut all = match visit.ask(|| visit.client().reassignments()).await {
        Ok(all) => all,
        Err(why) => return Ok(page.failed(&why.into())),
    };
    all.sort_by(|a, b| a.0.cmp(&b.0));
    let (shown, pager) = Pager::cut(&all, &visit.params);
    let topics = shown.chunk_by(|a, b| a.0.0 == b.0.0).map(|same| DescribableLogDirTopic {
        topic: same[0].0.0.as_str().into(),
        partitions: same.iter().map(|((_, index), _)| *index).collect(),
    });
    let topics = Some(topics.collect());
    let metadata = visit.ask(|| visit.client().describe_topics(Some(&[]))).await?;
    let sizes = Sizes::of(visit.nodes(), &visit.responding(&metadata), topics).await;
    let rows = shown.iter().map(|(place @ (topic, index), state)| {
        let without = |others: &[i32]| {
            list(&state.replicas.iter().copied().filter(|node| !others.contains(node)).collect::<Vec<_>>())
        };
        let left = sizes.left_to_copy(place, &state.adding_replicas);
        let progress = sizes.of_partition(place).zip(left).map_or("".into(), |(size, left)| {
            let total = size * state.adding_replicas.len() as u64;
            Cell::Meter(
                1.0 - left as f64 / total.max(1) as f64,
                format!("{} of {} left", bytes(left), bytes(total)),
            )
        });
        vec![
            Cell::link(format!("{topic}-{index}"), topic_url(topic)),
            without(&state.adding_replicas).into(),
            without(&state.removing_replicas).into(),
            progress,
            Cell::actions([visit.action(
                "Cancel",
                "cancel-reassignment",
                &[("topic", topic), ("partition", &index.to_string())],
            )]),
        ]
    });
    let table = Table::new(counted(all.len(), "reassignment"), &["Partition", "From brokers", "To brokers", "Progress", "Actions"], rows)
        .or("No partition is being reassigned. Start on a topic's Partitions tab, or with `ottla reassign balance`.");
    Ok(page.live(vec![table.pager(pager).into()]))
}
