//! ChangeStore, AttachHistory and AdoptStore, which are Ottla's own.

use futures_util::future::join_all;
use ottla_core::{
    acl::Operation::Delete,
    acl::ResourceType::Topic,
    config::is_tiered,
    controller::{Refusal, TopicImage, store::Change},
    env::Env,
    errors::ErrorCode,
    types::{Offset, PartitionIndex, Timestamp, Uuid},
};
use ottla_net::messages::generated::{
    adopt_store::{AdoptStoreRequest, AdoptStoreResponse},
    attach_history::{AttachHistoryRequest, AttachHistoryResponse, response::AttachedPartition},
    change_store::{ChangeStoreRequest, ChangeStoreResponse},
    delete_topics::DeleteTopicsRequest,
};
use prost::Message;

use super::{
    caller::Caller,
    rules::{Error, Refusable},
};
use crate::{
    backup::{
        heartbeat,
        point::{self, CATALOGS, Catalog, POINTS},
    },
    broker::Broker,
    remote::Attachment,
};

const PARTITIONS_AT_ONCE: usize = 32;
/// For this long after the catalog of a topic's deletion, a restore point may write another that still has the topic.
const DELETION_MS: i64 = 2_000;

fn invalid(message: String) -> Error {
    Refusal { code: ErrorCode::InvalidRequest, message }.into()
}

pub(super) async fn change<E: Env>(broker: &Broker<E>, request: &ChangeStoreRequest) -> ChangeStoreResponse {
    let change = Change::decode(&request.change[..]).unwrap_or_default();
    match broker.channel.local.change_store(&change).await {
        Ok(()) => ChangeStoreResponse::default(),
        Err(refusal) => request.refused(&refusal.into()),
    }
}

pub(super) async fn adopt<E: Env>(broker: &Broker<E>, request: &AdoptStoreRequest) -> AdoptStoreResponse {
    let adopted = async {
        let bucket = broker.remote.bucket()?;
        let is_running = Box::pin(async { heartbeat::is_running(&broker.env, bucket).await });
        broker.remote.adopt(request.take_over, is_running).await
    };
    match adopted.await {
        Ok(notes) => {
            AdoptStoreResponse { notes: notes.into_iter().map(Into::into).collect(), ..Default::default() }
        }
        Err(why) => request.refused(&invalid(why)),
    }
}

pub(super) async fn attach<E: Env>(
    broker: &Broker<E>,
    request: &AttachHistoryRequest,
) -> AttachHistoryResponse {
    let attached = async {
        match &request.create_as {
            Some(name) => {
                let (topic, is_flushed) = find_deleted(broker, request).await?;
                let mut attached = broker.remote.undelete(&topic, name, request.validate_only).await?;
                for (_, partition) in attached.iter_mut().filter(|_| !is_flushed) {
                    partition.problem = Some(format!(
                        "any records from offset {} on are lost: nothing shows that all were uploaded before the deletion",
                        partition.offsets.end
                    ));
                }
                Ok(attached)
            }
            None => extend(broker, request).await,
        }
    };
    let describe =
        |(index, Attachment { offsets, problem }): (PartitionIndex, Attachment)| AttachedPartition {
            index: index.0,
            start_offset: offsets.start.0,
            end_offset: offsets.end.0,
            problem: problem.map(Into::into),
        };
    match attached.await {
        Ok(partitions) => AttachHistoryResponse {
            partitions: partitions.into_iter().map(describe).collect(),
            ..Default::default()
        },
        Err(why) => request.refused(&invalid(why)),
    }
}

/// Finds the deleted topic that had the name at the request's time, or else last, as the newest catalog with it describes it.
/// Also returns whether all its records were uploaded.
async fn find_deleted<E: Env>(
    broker: &Broker<E>,
    request: &AttachHistoryRequest,
) -> Result<(TopicImage, bool), String> {
    let bucket = broker.remote.bucket()?;
    let mut found: Option<(TopicImage, bool)> = None;
    let (mut is_chosen, mut newest_ms) = (false, 0);
    for name in point::names(bucket, CATALOGS).await?.into_iter().rev() {
        if is_chosen && name.time_ms < newest_ms - DELETION_MS {
            break;
        }
        let catalog = match Catalog::read(bucket, &name.key(CATALOGS)).await {
            Err(error) if error.is_loss() => continue,
            catalog => catalog?,
        };
        let image = catalog.image()?;
        let deleted =
            image.topic(&request.topic).filter(|topic| broker.quorum.image().topic_by_id(topic.id).is_none());
        if let Some(topic) =
            deleted.filter(|topic| !is_chosen && found.as_ref().is_none_or(|(later, _)| later.id != topic.id))
        {
            (found, newest_ms) = (Some((topic.clone(), false)), name.time_ms);
        }
        if let Some((topic, is_flushed)) = &mut found {
            *is_flushed |= name.time_ms >= newest_ms - DELETION_MS
                && catalog.flushed_topics.contains(&topic.id.0.to_vec());
            is_chosen |= request.timestamp < 0 || name.time_ms <= request.timestamp;
        }
    }
    found.ok_or_else(|| {
        format!(
            "{} has no deleted topic {}: it keeps one for ottla.remote.backup.retention.ms",
            bucket.url(),
            request.topic
        )
    })
}

/// Lowers the log starts of the topic's partitions that this broker leads.
async fn extend<E: Env>(
    broker: &Broker<E>,
    request: &AttachHistoryRequest,
) -> Result<Vec<(PartitionIndex, Attachment)>, String> {
    let image = broker.replicas.image();
    let name = &request.topic;
    let topic = image.topic(name).ok_or_else(|| format!("there is no topic {name}"))?;
    if !is_tiered(&topic.configs) {
        return Err(format!(
            "only a tiered topic serves records from the bucket: run `ottla topic alter {name} -c remote.storage.enable=true` \
             first. For a compacted topic, use `ottla restore --until --to`"
        ));
    }
    let led = broker
        .replicas
        .filter_map(|p| (p.topic_id == topic.id && p.led_epoch().is_some()).then(|| p.clone()));
    if led.iter().any(|partition| partition.follows_link()) {
        return Err(format!("{name} follows a link, and keeps what its source keeps: promote it first"));
    }
    let starts =
        if request.timestamp < 0 { None } else { Some(starts_at(broker, topic, request.timestamp).await?) };
    let mut attached = Vec::new();
    for some in led.chunks(PARTITIONS_AT_ONCE) {
        let wanted = |index: PartitionIndex| {
            starts.as_ref().map(|starts| starts.get(index.0 as usize).copied().unwrap_or_default())
        };
        let results = join_all(Vec::from_iter(
            some.iter().map(|p| broker.remote.attach(p, wanted(p.index), request.validate_only)),
        ))
        .await;
        let failed = |why| Attachment { offsets: Offset(0)..Offset(0), problem: Some(why) };
        attached.extend(
            some.iter()
                .zip(results)
                .map(|(partition, result)| (partition.index, result.unwrap_or_else(failed))),
        );
    }
    Ok(attached)
}

/// The log starts of a topic's partitions at the last restore point before `time_ms`.
async fn starts_at<E: Env>(
    broker: &Broker<E>,
    topic: &TopicImage,
    time_ms: i64,
) -> Result<Vec<Offset>, String> {
    let bucket = broker.remote.bucket()?;
    let name = point::names(bucket, POINTS).await?.into_iter().rfind(|name| name.time_ms <= time_ms);
    let name = name.ok_or_else(|| {
        format!(
            "there is no restore point from before {}: omit --at for all that the bucket has",
            Timestamp(time_ms)
        )
    })?;
    let mut starts = vec![Offset(0); topic.partitions.len()];
    for position in point::read(bucket, name).await?.positions.partitions {
        if position.id().topic == topic.id
            && let Some(start) = starts.get_mut(position.index as usize)
        {
            *start = Offset(position.start);
        }
    }
    Ok(starts)
}

/// The ids of the topics that a request will delete. The controller decides, and writes the audit log.
pub(super) fn deleted_topics(caller: &Caller<'_>, request: &DeleteTopicsRequest) -> Vec<Uuid> {
    let image = caller.image();
    let names =
        request.topic_names.iter().chain(request.topics.iter().filter_map(|topic| topic.name.as_ref()));
    let topics = names
        .filter_map(|name| image.topic(name))
        .chain(request.topics.iter().filter_map(|topic| image.topic_by_id(topic.topic_id)));
    topics
        .filter(|topic| caller.may_on_cluster(Delete) || caller.may(Delete, Topic, topic.name.as_str()))
        .map(|topic| topic.id)
        .collect()
}
