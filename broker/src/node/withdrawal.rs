//! Takes this broker out of the in-sync sets of partitions whose log directory hangs or has failed, so that others lead
//! them and no producer waits for this replica. The other directories are not affected.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use ottla_core::types::NodeId;
use ottla_core::{
    controller::{Image, PartitionImage, partitions::Outage},
    env::{Env, until},
    planted,
    types::{Mono, PartitionId},
};
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use super::disk_watch::EVERY;
use crate::controller::Channel;
use crate::quorum::Quorum;
use crate::storage::replicas::ReplicaManager;
use crate::{
    broker::Broker,
    storage::{log_dir::Health, partition::Partition},
};

/// The pause after a request that failed.
const BACKOFF: Duration = Duration::from_millis(50);
/// How long a replica waits before it withdraws again, where the disks of the others may have failed too.
const REST: Duration = Duration::from_secs(10);

/// The task that withdraws the replicas of offline log directories.
pub(super) struct Withdrawals<E: Env> {
    env: E,
    node: NodeId,
    channel: Arc<Channel<E>>,
    quorum: Arc<Quorum<E>>,
    replicas: Arc<ReplicaManager<E>>,
    stopping: CancellationToken,
    wake_withdrawals: Arc<Notify>,
}

impl<E: Env> Withdrawals<E> {
    pub(super) fn of(broker: &Broker<E>) -> Self {
        Withdrawals {
            env: broker.env.clone(),
            node: broker.node,
            channel: broker.channel.clone(),
            quorum: broker.quorum.clone(),
            replicas: broker.replicas.clone(),
            stopping: broker.stopping.clone(),
            wake_withdrawals: broker.wake_withdrawals.clone(),
        }
    }

    /// Withdraws replicas for as long as the broker serves.
    pub(super) async fn run(self) {
        planted!("dirs/keeps-leading", return;);
        let mut rests = BTreeMap::new();
        while !self.stopping.is_cancelled() {
            let mut is_told = true;
            for (outage, partitions) in self.to_withdraw(&mut rests) {
                is_told &= partitions.is_empty() || self.channel.withdraw(&partitions, outage).await.is_ok();
            }
            if is_told {
                until(self.env.next_tick(EVERY), self.wake_withdrawals.notified()).await;
            } else {
                rests.clear();
                self.env.sleep(BACKOFF).await;
            }
        }
    }

    /// `rests` tells until when each replica [rests](REST).
    fn to_withdraw(&self, rests: &mut BTreeMap<PartitionId, Mono>) -> [(Outage, BTreeSet<PartitionId>); 2] {
        let (mut for_now, mut for_good) = (BTreeSet::new(), BTreeSet::new());
        let (image, now) = (self.quorum.image(), self.env.now());
        let has_others = |placed: &PartitionImage| 1 < placed.in_sync.len();
        rests.retain(|_, until| now < *until);
        let mut is_rested =
            |id: PartitionId| !rests.contains_key(&id) && rests.insert(id, now + REST).is_none();
        for partition in self.replicas.offline() {
            match (self.outage_of(&partition), self.in_sync_image(&image, &partition)) {
                (Some(Outage::UntilRestart), Some(placed))
                    if has_others(placed) || is_rested(partition.id()) =>
                {
                    for_good.insert(partition.id())
                }
                (Some(_), Some(placed)) if has_others(placed) => for_now.insert(partition.id()),
                _ => false,
            };
        }
        [(Outage::Temporary, for_now), (Outage::UntilRestart, for_good)]
    }

    /// The metadata of a partition, if this broker is in its in-sync set.
    fn in_sync_image<'a>(&self, image: &'a Image, partition: &Partition<E>) -> Option<&'a PartitionImage> {
        image
            .partition(partition.topic_id, partition.index)
            .filter(|placed| placed.in_sync.contains(&self.node.0))
    }

    /// For how long an offline partition stays so because of its directory. Damage is reported by a registration, and trouble
    /// with the primary disk by heartbeats.
    fn outage_of(&self, partition: &Partition<E>) -> Option<Outage> {
        match self.replicas.dir_of(partition) {
            _ if partition.is_damaged() => None,
            None if partition.is_uncreated() => Some(Outage::Temporary),
            None => Some(Outage::UntilRestart),
            Some(dir) if dir.is_primary() => None,
            Some(dir) => match dir.health() {
                Health::Failed(_) => Some(Outage::UntilRestart),
                Health::Stalled => Some(Outage::Temporary),
                Health::Online => partition.failing().map(|_| Outage::Temporary),
            },
        }
    }
}
