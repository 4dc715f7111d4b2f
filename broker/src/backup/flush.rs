//! Uploads the newest records before a stop or a deletion. Neither waits long for a store that fails.

use std::{collections::BTreeSet, time::Duration};

use futures_util::future::{join, join_all};
use ottla_core::errors::ErrorCode;
use ottla_core::{
    controller::store,
    env::{Env, until},
    types::{NodeId, Uuid},
};
use ottla_net::messages::{
    ApiId,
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
const DELETION_MAX: Duration = Duration::from_secs(10);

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
        if topic_ids.is_empty() || !store::is_tracked(&image) {
            return;
        }
        let partitions =
            topic_ids.iter().filter_map(|id| image.topic_by_id(*id)).flat_map(|topic| &topic.partitions);
        let leaders = BTreeSet::from_iter(partitions.filter_map(|partition| partition.leader));
        let request = FlushUploadsRequest { topic_ids };
        let flushes = Vec::from_iter(leaders.into_iter().map(|leader| self.flush_on(leader, &request)));
        let catalog = async {
            let remote = &self.member.remote;
            let name = Name {
                generation: remote.generation().await?,
                time_ms: common.clock.wall(&common.env).0,
                random: common.env.random_u64(),
            };
            let object = seal_catalog(common, &image, &Schemas::default());
            Ok::<(), String>(remote.writable().await?.create(&name.key(CATALOGS), vec![object]).await?)
        };
        let saved = until(common.env.sleep(DELETION_MAX), join(join_all(flushes), catalog)).await;
        if saved.is_none_or(|(flushed, catalog)| flushed.contains(&false) || catalog.is_err()) {
            tracing::warn!("a topic is deleted before its newest records are in the object store");
        }
    }

    async fn flush_on(&self, leader: NodeId, request: &FlushUploadsRequest) -> bool {
        let channel = &self.member.common.channel;
        let response = match leader == channel.node {
            true => Ok(self.flush(request).await),
            false => {
                channel
                    .ask_broker(leader, ConnectionPurpose::Backup, ApiId::FlushUploads, request, DELETION_MAX)
                    .await
            }
        };
        response.is_ok_and(|response| response.error_code == 0)
    }

    pub(crate) async fn flush(&self, request: &FlushUploadsRequest) -> FlushUploadsResponse {
        let topics = BTreeSet::from_iter(&request.topic_ids);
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
