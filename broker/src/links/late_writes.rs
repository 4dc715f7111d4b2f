//! Notices records that the source receives after a planned promotion. Nothing copies them.

use std::collections::BTreeSet;

use ottla_client::{
    ClientError, Str,
    batches::{Place, Scan, Scanner},
    link::settings::{RETURNED, SWITCHED_BACK, WAY_BACK_POSITIONS},
    offsets::LATEST,
};
use ottla_core::{
    env::Env,
    link::Selection,
    record::{batch::batches, marker::Marker},
    types::{PartitionIndex, Uuid},
};

use super::{
    link::{LATE_WRITES, Link},
    source::Source,
};

const TOPICS_MAX: usize = 20;
/// During the way back, each look reads so much of a partition's new records.
const SAMPLE_BYTES: i32 = 1 << 20;

/// Looks at the source, if this broker is in charge. What was found stays while the source is unavailable, or gone for good.
pub(super) async fn check<E: Env>(link: &Link<E>) {
    let is_due = link.is_in_charge(&link.common.replicas.image());
    match &link.source {
        Ok(source) if is_due => {
            _ = find(link, source).await.map(|problems| link.report(LATE_WRITES, problems))
        }
        _ => link.report(LATE_WRITES, Vec::new()),
    }
}

async fn find<E: Env>(link: &Link<E>, source: &Source<E>) -> Result<Vec<String>, ClientError> {
    let image = link.common.replicas.image();
    let (mut places, mut copied) = (Vec::new(), Vec::new());
    let switched_back = link.settings.get(SWITCHED_BACK).and_then(|list| Selection::new(list.expose()).ok());
    let is_watched = |name: &str| !switched_back.as_ref().is_some_and(|topics| topics.has(name));
    for (name, entry) in image.links().topics_of(&link.name).filter(|(name, _)| is_watched(name)) {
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
    for ((place @ (topic, index), (id, copied_end)), end) in places.iter().zip(copied).zip(ends) {
        let end = end.unwrap_or_else(|error| {
            failure = failure.take().or(Some(error).filter(|error| !is_absence(error)));
            0
        });
        if end <= copied_end || judged == Some(id) || problems.len() == TOPICS_MAX {
            continue;
        }
        let late = match link.settings.contains_key(RETURNED) {
            true => Box::pin(beside_way_back(link, source, place, end)).await?,
            false => Some(copied_end),
        };
        let Some(late) = late else { continue };
        judged = Some(id);
        // A source that fails back copies this cluster's records.
        let origin = source.client.topic_origin(topic).await?;
        if !origin.is_some_and(|origin| origin.ancestor_ids().any(|ancestor| ancestor == id)) {
            problems.push(format!(
                "{topic}-{index} has received records at the source after its promotion, from offset {late} on. They are \
                 not copied: stop their producer, and write them here too. Then remove the link"
            ));
        }
    }
    failure.filter(|_| problems.is_empty()).map_or(Ok(problems), Err)
}

/// The way back writes to the source too, always in transactions. Returns the offset of another producer's record.
async fn beside_way_back<E: Env>(
    link: &Link<E>,
    source: &Source<E>,
    place: &Place,
    end: i64,
) -> Result<Option<i64>, ClientError> {
    let known = link.watched.lock().get(place).copied();
    let from = match known {
        Some(Err(late)) => return Ok(Some(late)),
        Some(Ok(read)) if end <= read => return Ok(None),
        Some(Ok(read)) => read,
        None => end - 1,
    };
    let chunk =
        Scanner::new(source.client.clone(), place.clone(), Uuid::ZERO, SAMPLE_BYTES).read(from).await?;
    let mut late = batches(&chunk.records)
        .find(|(_, batch)| !batch.is_transactional())
        .map(|(_, batch)| batch.base_offset().0);
    let commits = batches(&chunk.records)
        .filter(|(_, batch)| Marker::of(batch).is_some_and(|marker| marker.is_committed));
    let commits = Vec::from_iter(
        commits.filter_map(|(_, batch)| Some((batch.producer_id()?.0, batch.base_offset().0))),
    );
    // The source forgets idle producers, so only a new commit can be attributed.
    if late.is_none()
        && known.is_some()
        && !commits.is_empty()
        && let Ok(own) = producers_of_way_back(source).await
    {
        late = commits.iter().find(|(producer, _)| !own.contains(producer)).map(|(_, offset)| *offset);
    }
    link.watched.lock().insert(place.clone(), late.map_or(Ok(end), Err));
    Ok(late)
}

async fn producers_of_way_back<E: Env>(source: &Source<E>) -> Result<BTreeSet<i64>, ClientError> {
    let mut producers = BTreeSet::new();
    for topic in source.client.describe_topics(Some(&[WAY_BACK_POSITIONS])).await?.topics {
        for index in 0..topic.partitions.len().max(1) as i32 {
            let described = source.client.describe_producers(WAY_BACK_POSITIONS, index).await?;
            producers.extend(described.iter().map(|producer| producer.producer_id));
        }
    }
    Ok(producers)
}

fn is_absence(error: &ClientError) -> bool {
    matches!(error, ClientError::Broker(ottla_client::ErrorCode::UnknownTopicOrPartition, _))
}
