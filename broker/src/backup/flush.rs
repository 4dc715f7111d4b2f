//! Uploads the newest records before a stop or a deletion. Neither waits long for a store that fails.

use std::{collections::BTreeSet, time::Duration};

use futures_util::future::join_all;
use ottla_core::errors::ErrorCode;
use ottla_core::{
    collect::FromItems,
    env::{Env, until},
    types::{NodeId, Uuid},
};
use ottla_net::messages::{
    ApiKey,
    generated::flush_uploads::{FlushUploadsRequest, FlushUploadsResponse},
};

use super::{
    Backup,
    catalog::Schemas,
    point::{CATALOGS, Name},
    writer::{Writer, seal_catalog},
};
use crate::common::peers::ConnectionPurpose;

/// The time for the last restore point and for the last uploads. Supervisors end a process after 10 s and more.
const POINT_MAX: Duration = Duration::from_secs(1);
const STOP_MAX: Duration = Duration::from_secs(2);
const DELETION_MAX: Duration = Duration::from_secs(8);
const CATALOG_MAX: Duration = Duration::from_secs(2);

impl<E: Env> Backup<E> {
    pub(crate) async fn before_stop(&self) {
        let common = &self.member.common;
        let settings = common.settings.latest();
        let Some(config) = &settings.remote else { return };
        if self.is_writer() && self.status().is_some() {
            until(common.env.sleep(POINT_MAX), Writer::default().write(&self.member, config)).await;
        }
        if !self.member.remote.flush(common.replicas.all(), STOP_MAX).await {
            tracing::warn!("this broker stops before its newest records are in the object store");
        }
    }

    /// Saves the records and the settings of topics, so that their deletion can be taken back.
    pub(crate) async fn before_deletion(&self, mut topic_ids: Vec<Uuid>) {
        let common = &self.member.common;
        let image = common.channel.quorum.image();
        topic_ids.retain(|id| image.topic_by_id(*id).is_some_and(|topic| self.member.remote.uploads(topic)));
        if topic_ids.is_empty() {
            return;
        }
        let partitions =
            topic_ids.iter().filter_map(|id| image.topic_by_id(*id)).flat_map(|topic| &topic.partitions);
        let leaders = BTreeSet::from_items(partitions.filter_map(|partition| partition.leader));
        let request = FlushUploadsRequest { topic_ids };
        let flushes = Vec::from_iter(leaders.into_iter().map(|leader| self.flush_on(leader, &request)));
        let is_flushed = until(common.env.sleep(DELETION_MAX), join_all(flushes))
            .await
            .is_some_and(|done| !done.contains(&false));
        let mut flushed = Vec::new();
        for topic in request.topic_ids.iter().filter_map(|id| image.topic_by_id(*id)) {
            let is_paused = common.settings.latest().config.topic_tiering(&topic.configs).is_copy_disabled;
            if is_flushed && !is_paused && topic.partitions.iter().all(|partition| partition.leader.is_some())
            {
                flushed.push(topic.id);
            } else {
                tracing::warn!(
                    "{} is deleted, and its newest records may not be in the object store",
                    topic.name
                );
            }
        }
        let catalog = async {
            let remote = &self.member.remote;
            let name = Name {
                generation: remote.generation().await?,
                time_ms: common.clock.wall(&common.env).0,
                random: common.env.random_u64(),
            };
            let object = seal_catalog(common, &image, &Schemas::default(), &flushed);
            Ok::<(), String>(remote.writable().await?.create(&name.key(CATALOGS), vec![object]).await?)
        };
        if until(common.env.sleep(CATALOG_MAX), catalog).await != Some(Ok(())) {
            tracing::warn!("a topic is deleted before its newest settings are in the object store");
        }
    }

    async fn flush_on(&self, leader: NodeId, request: &FlushUploadsRequest) -> bool {
        let channel = &self.member.common.channel;
        let response = match leader == channel.node {
            true => Ok(self.flush(request).await),
            false => {
                channel
                    .ask_broker(
                        leader,
                        ConnectionPurpose::Backup,
                        ApiKey::FlushUploads,
                        request,
                        DELETION_MAX,
                    )
                    .await
            }
        };
        response.is_ok_and(|response| response.error_code == 0)
    }

    pub(crate) async fn flush(&self, request: &FlushUploadsRequest) -> FlushUploadsResponse {
        let topics = BTreeSet::from_items(&request.topic_ids);
        let partitions = self
            .member
            .common
            .replicas
            .filter_map(|partition| topics.contains(&partition.topic_id).then(|| partition.clone()));
        let is_done = self.member.remote.flush(partitions, DELETION_MAX).await;
        FlushUploadsResponse {
            error_code: if is_done { 0 } else { ErrorCode::RequestTimedOut.code() },
            ..Default::default()
        }
    }
}
