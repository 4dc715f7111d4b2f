//! Notices records that the source receives after a planned promotion. Nothing copies them.

use ottla_client::{ClientError, Str, link::settings::RETURNED, offsets::LATEST};
use ottla_core::{env::Env, types::PartitionIndex};

use super::{link::Link, source::Source};

/// The name under which the link reports them.
pub(super) const TASK: &str = "late writes";
const TOPICS_MAX: usize = 20;

/// Looks at the source, if this broker is in charge. What was found stays while the source is unavailable, or gone for good.
pub(super) async fn check<E: Env>(link: &Link<E>) {
    // The way back writes to the source itself.
    let is_due = link.is_in_charge(&link.common.replicas.image()) && !link.settings.contains_key(RETURNED);
    match &link.source {
        Ok(source) if is_due => _ = find(link, source).await.map(|problems| link.report(TASK, problems)),
        _ => link.report(TASK, Vec::new()),
    }
}

async fn find<E: Env>(link: &Link<E>, source: &Source<E>) -> Result<Vec<String>, ClientError> {
    let image = link.common.replicas.image();
    let (mut places, mut copied) = (Vec::new(), Vec::new());
    for (name, entry) in image.links().topics_of(&link.name) {
        let Some(topic) =
            image.topic_by_id(entry.id()).filter(|_| !entry.is_following() && !entry.is_forced())
        else {
            continue;
        };
        for index in 0..topic.partitions.len() as i32 {
            if let Some(end) = entry.copied_end(PartitionIndex(index)) {
                places.push((Str::from(name), index));
                copied.push((topic.id, end.0));
            }
        }
    }
    let ends = source.client.find_offsets(&places, LATEST, false).await;
    let (mut problems, mut judged, mut failure) = (Vec::new(), None, None);
    for (((topic, index), (id, copied_end)), end) in places.iter().zip(copied).zip(ends) {
        let end = end.unwrap_or_else(|error| {
            failure = failure.take().or(Some(error).filter(|error| !is_absence(error)));
            0
        });
        if end <= copied_end || judged.replace(id) == Some(id) || problems.len() == TOPICS_MAX {
            continue;
        }
        // A source that fails back copies this cluster's records.
        let origin = source.client.topic_origin(topic).await?;
        if !origin.is_some_and(|origin| origin.ancestor_ids().any(|ancestor| ancestor == id)) {
            problems.push(format!(
                "{topic}-{index} has received records at the source after its promotion, from offset {copied_end} on. They are \
                 not copied: stop their producer, and write them here too. Then remove the link"
            ));
        }
    }
    failure.filter(|_| problems.is_empty()).map_or(Ok(problems), Err)
}

fn is_absence(error: &ClientError) -> bool {
    matches!(error, ClientError::Broker(ottla_client::ErrorCode::UnknownTopicOrPartition, _))
}
