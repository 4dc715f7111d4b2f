//! One broker of the replication model: its replica, its metadata, and the leader's state machine while it leads.

use ottla_core::{
    controller::PartitionImage,
    replica::Leader,
    types::{BrokerEpoch, LeaderEpoch, Mono, NodeId, Offset},
};

use crate::{fingerprint::Shared, machines::metadata::Controller};

/// The time of every fetch. A follower lags only in a step that looks at a later time.
pub(super) const NOW: Mono = Mono(0);

/// The metadata that a broker has applied.
#[derive(Clone, PartialEq, Hash)]
pub(super) struct View {
    pub(super) partition: PartitionImage,
    min_in_sync: usize,
    /// The active brokers, with their broker epochs.
    pub(super) active: Vec<(NodeId, BrokerEpoch)>,
}

impl View {
    pub(super) fn of(controller: &Controller) -> View {
        let active = controller.image.brokers().filter(|broker| broker.is_active());
        View {
            partition: controller.partition().clone(),
            min_in_sync: controller.min_in_sync(),
            active: active.map(|broker| (broker.node, broker.epoch)).collect(),
        }
    }
}

#[derive(Clone, Hash)]
pub(super) struct Broker {
    pub(super) node: NodeId,
    pub(super) epoch: BrokerEpoch,
    /// The leader epoch of each record. All of them are on disk.
    pub(super) log: Vec<LeaderEpoch>,
    pub(super) high_watermark: usize,
    pub(super) view: Shared<View>,
    /// The broker receives no metadata until it catches up.
    pub(super) is_behind: bool,
    pub(super) leader: Option<Leader>,
}

impl Broker {
    /// Returns a broker that has just registered.
    pub(super) fn new(
        node: NodeId,
        epoch: BrokerEpoch,
        log: Vec<LeaderEpoch>,
        view: &Shared<View>,
    ) -> Broker {
        let mut broker = Broker {
            node,
            epoch,
            log,
            high_watermark: 0,
            view: view.clone(),
            is_behind: false,
            leader: None,
        };
        broker.apply(view);
        broker
    }

    pub(super) fn end(&self) -> Offset {
        Offset(self.log.len() as i64)
    }

    /// Takes the role that `view` gives this broker.
    pub(super) fn apply(&mut self, view: &Shared<View>) {
        (self.view, self.is_behind) = (view.clone(), false);
        let (partition, end) = (&view.partition, self.end());
        match &mut self.leader {
            _ if partition.leader != Some(self.node) => self.leader = None,
            Some(leader) if leader.epoch() == partition.leader_epoch => {
                leader.update(partition, view.min_in_sync)
            }
            _ => self.leader = Some(Leader::new(self.node, partition, view.min_in_sync, end, NOW)),
        }
    }
}
