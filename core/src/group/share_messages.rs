//! The heartbeat of a share group, and the work that such a group has for the coordinator's driver.

use std::{collections::BTreeSet, sync::Arc};

use super::share_topics::{Deletion, Initialization, Start};
use crate::{
    controller::Image,
    share::config::ShareGroupConfig,
    types::{PartitionId, Uuid},
};

/// A ShareGroupHeartbeat request.
#[derive(Clone, Debug, PartialEq)]
pub struct Heartbeat {
    /// The member's id.
    pub member: String,
    /// The member's epoch; 0 to join, -1 to leave.
    pub epoch: i32,
    /// The member's rack; `None` as before.
    pub rack: Option<String>,
    /// The client's `client.id`.
    pub client_id: String,
    /// The client's host.
    pub client_host: String,
    /// The topics that the member subscribes to; `None` as before.
    pub topics: Option<BTreeSet<String>>,
    /// The cluster's metadata.
    pub image: Arc<Image>,
    /// The group's settings.
    pub config: ShareGroupConfig,
    /// `group.share.max.size`.
    pub members_max: usize,
}

impl Heartbeat {
    /// Returns a heartbeat that changes nothing about its member.
    pub fn new(
        member: String,
        epoch: i32,
        image: Arc<Image>,
        config: ShareGroupConfig,
        members_max: usize,
    ) -> Heartbeat {
        let (client_id, client_host) = (String::new(), String::new());
        Heartbeat {
            member,
            epoch,
            rack: None,
            client_id,
            client_host,
            topics: None,
            image,
            config,
            members_max,
        }
    }
}

/// What a driver has to do in the share coordinator for one group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Work {
    /// The partitions to initialize.
    pub initialize: Vec<(PartitionId, Initialization)>,
    /// The topics whose state is to be deleted.
    pub delete: Vec<(Uuid, Deletion)>,
    /// Partitions that should have state. They are checked once after a load, because the two coordinators' logs may have
    /// been restored from different moments.
    pub verify: Vec<PartitionId>,
}

impl Work {
    /// Whether nothing is to do.
    pub fn is_empty(&self) -> bool {
        self.initialize.is_empty() && self.delete.is_empty() && self.verify.is_empty()
    }
}

/// The part of a [`Work`] that is done. Each entry has the state epoch that the work had, and is ignored if a later change has
/// replaced that.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// The starts that replace [`Start::Latest`]. Only the first one of a partition counts.
    pub chosen: Vec<(PartitionId, i32, Start)>,
    /// The same for [`Start::Since`].
    pub found_since: Vec<(PartitionId, i32, Start)>,
    /// The partitions that are initialized.
    pub initialized: Vec<(PartitionId, i32)>,
    /// The partitions whose initialization was fenced. They get a new epoch above `highest_stored_epoch`.
    pub fenced: Vec<(PartitionId, i32)>,
    /// The highest state epoch that the share coordinator has for those.
    pub highest_stored_epoch: i32,
    /// The topics whose state is deleted.
    pub deleted: Vec<(Uuid, i32)>,
    /// The verified partitions that have no state, once all have been checked. They start at their beginning.
    pub missing: Option<Vec<PartitionId>>,
}
