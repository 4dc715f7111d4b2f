//! Links: topics that follow another cluster's, with the same offsets.
//!
//! Every broker runs each link. It copies the partitions that it leads ([`copier`]) and the offsets of the groups that it
//! coordinates ([`groups`]). The active broker with the lowest id also looks for new topics and configuration ([`topics`]).
//! So a link needs no election or state of its own: a partition continues wherever its log ends.

pub(crate) mod commands;
pub(crate) mod comparison;
mod copier;
mod groups;
mod link;
mod partition_copy;
pub(crate) mod source;
mod topics;

use std::{collections::BTreeMap, sync::Arc};

use ottla_core::{controller::Image, env::Env};
use ottla_net::messages::generated::describe_links::response::DescribedLink;
use parking_lot::Mutex;

use self::link::Link;
use crate::{controller::Common, coordinators::groups::Groups};

/// The links that run on this broker.
pub(crate) struct Links<E: Env> {
    common: Common<E>,
    groups: Arc<Groups<E>>,
    running: Mutex<BTreeMap<String, Arc<Link<E>>>>,
}

impl<E: Env> Links<E> {
    pub(crate) fn new(common: &Common<E>, groups: Arc<Groups<E>>) -> Links<E> {
        Links { common: common.clone(), groups, running: Mutex::default() }
    }

    /// Starts, restarts and stops links to match an image that the replicas have applied.
    pub(crate) fn settle(&self, image: &Image) {
        let (mut running, wanted) = (self.running.lock(), image.links().all());
        for (_, ended) in running.extract_if(.., |name, link| wanted.get(name) != Some(&link.settings)) {
            ended.stopping.cancel();
        }
        for (name, settings) in wanted {
            let start = || {
                let link = Link::new(name, settings, &self.common);
                copier::start(&link);
                topics::start(&link);
                groups::start(&link, self.groups.clone());
                link
            };
            running.entry(name.clone()).or_insert_with(start).metadata_changed();
        }
    }

    /// Describes one link or all, as far as this broker runs them. With `copies_groups`, it copies the offsets of groups first.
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
                if copies_groups { groups::copy(&link, &self.groups).await } else { (0, 0) };
            described.push(DescribedLink { source_groups, copied_groups, ..link.describe().await });
        }
        described
    }
}
