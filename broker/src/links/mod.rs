//! Links: topics that follow another cluster's, with the same offsets.
//!
//! Every broker runs each link. It copies the partitions that it leads ([`copier`]) and the offsets of the groups that it
//! coordinates ([`groups`], [`queues`]). The active broker with the lowest id also looks for new topics and configuration
//! ([`topics`]), for the settings of queues ([`applications`]), and for ACLs and quotas ([`access`]).
//! So a link needs no election or state of its own: a partition continues wherever its log ends.

pub(crate) mod access;
mod acl_gate;
mod applications;
pub(crate) mod commands;
pub(crate) mod comparison;
mod copier;
pub(crate) mod credentials;
mod group_offsets;
mod groups;
mod key_check;
mod keys;
mod late_writes;
mod link;
mod lookups;
mod partition_copy;
mod queues;
mod revived;
pub(crate) mod source;
mod stop;
mod topics;

use std::{collections::BTreeMap, sync::Arc};

use ottla_client::{
    batches::Place,
    link::{Details, KeyReport},
};
use ottla_core::{
    collect::CollectTree,
    controller::{Image, Refusal, refuse},
    env::Env,
    errors::ErrorCode,
    types::PartitionIndex,
};
use ottla_net::messages::generated::describe_links::response::DescribedLink;
use parking_lot::Mutex;

use self::link::Link;
pub(crate) use self::queues::QueueStore;
use crate::controller::Common;
use crate::remote::read::Reads;

/// The links that run on this broker.
pub(crate) struct Links<E: Env> {
    common: Common<E>,
    reads: Arc<Reads<E>>,
    pub(crate) queues: Arc<QueueStore<E>>,
    running: Mutex<BTreeMap<String, Arc<Link<E>>>>,
}

impl<E: Env> Links<E> {
    pub(crate) fn new(common: &Common<E>, queues: QueueStore<E>, reads: Arc<Reads<E>>) -> Links<E> {
        Links { reads, common: common.clone(), queues: queues.into(), running: Mutex::default() }
    }

    /// Starts, restarts and stops links to match an image that the replicas have applied.
    pub(crate) fn settle(&self, image: &Image) {
        let (mut running, wanted) = (self.running.lock(), image.links().all());
        let ended: BTreeMap<_, _> =
            running.extract_if(.., |name, link| wanted.get(name) != Some(&link.settings)).collect_tree();
        ended.values().for_each(|link| link.stopping.cancel());
        for (name, settings) in wanted {
            let start = || {
                let link = Link::new(name, settings, &self.common, self.reads.clone());
                ended.get(name).inspect(|earlier| link.inherit_problems(earlier));
                copier::start(&link);
                topics::start(&link);
                access::start(&link);
                applications::start(&link);
                groups::start(&link, self.queues.clone());
                link
            };
            running.entry(name.clone()).or_insert_with(start).metadata_changed();
        }
    }

    /// Describes one link or all, as far as this broker runs them. With `copies_groups`, it first copies everything but records.
    pub(crate) async fn describe(&self, only: Option<&str>, copies_groups: bool) -> Vec<DescribedLink> {
        let links: Vec<_> = self
            .running
            .lock()
            .values()
            .filter(|link| only.is_none_or(|name| name == link.name))
            .cloned()
            .collect();
        let mut described = Vec::new();
        for link in links {
            let (source_groups, copied_groups) =
                if copies_groups { self.copy_now(&link).await } else { (0, 0) };
            described.push(DescribedLink { source_groups, copied_groups, ..link.describe().await });
        }
        described
    }

    /// Returns how many groups the link selects, or more if anything has failed, and how many this broker has copied.
    async fn copy_now(&self, link: &Link<E>) -> (i32, i32) {
        Box::pin(topics::round(link, true, &mut Vec::new())).await;
        let has_access = Box::pin(access::copy(link)).await;
        let has_settings = Box::pin(applications::copy(link)).await;
        let revived = Box::pin(revived::find(link)).await;
        *link.revived.lock() = revived;
        let (selected, copied) = Box::pin(groups::copy(link, &self.queues)).await;
        (if has_access && has_settings { selected } else { i32::MAX }, copied)
    }

    /// What this broker knows of a link beside its partitions.
    pub(crate) fn details(&self, name: &str) -> Details {
        self.running.lock().get(name).map(|link| link.details()).unwrap_or_default()
    }

    /// Begins or continues a client's comparison of a partition's keys. Returns `None` if it is still running.
    ///
    /// # Errors
    /// This broker does not lead the partition, or a side cannot be read.
    pub(crate) async fn compare_keys(
        &self,
        name: &str,
        place: Place,
        number: i64,
    ) -> Result<Option<KeyReport>, Refusal> {
        let (replicas, index) = (&self.common.replicas, PartitionIndex(place.1));
        let (link, image) = (self.running.lock().get(name).cloned(), replicas.image());
        let found = link.zip(replicas.find(&place.0, index)).and_then(|(link, partition)| {
            let entry = image
                .links()
                .topic(&place.0, partition.topic_id)
                .filter(|entry| entry.link() == Some(name))?;
            Some((link, partition, entry))
        });
        let Some((link, partition, entry)) = found else { return refuse(ErrorCode::NotLeaderOrFollower, "") };
        let end = partition.link_target().offsets().or_else(|code| refuse(code, ""))?.end;
        let copied_end = if entry.is_following() { ottla_core::types::Offset(i64::MAX) } else { end };
        let is_compacted =
            entry.unverified(index).is_some() || partition.config().is_some_and(|config| config.compact);
        let (own, source_id) = (link.clone(), entry.source_id());
        let start = |sender: tokio::sync::watch::Sender<_>| {
            link.spawn("link-keys", async move {
                let outcome = match &own.source {
                    Ok(source) => {
                        own.comparisons.run(source, (&partition, source_id), copied_end, is_compacted).await
                    }
                    Err(why) => Err((ErrorCode::InvalidConfig, why.clone())),
                };
                if outcome.as_ref().is_ok_and(|report| report.first_difference.is_some()) {
                    own.doubted.lock().insert((partition.topic.as_str().into(), index.0));
                    own.signal.notify_one();
                }
                _ = sender.send(Some(outcome));
            });
        };
        let outcome = link.comparisons.poll(&self.common.env, (place, number), start).await;
        outcome.transpose().or_else(|(code, why)| refuse(code, why))
    }
}
