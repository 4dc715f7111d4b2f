//! The production controller, with one partition, for the models that need its decisions.

use std::{
    fmt,
    hash::{Hash, Hasher},
    time::Duration,
};

use ottla_core::{
    controller::{
        BrokerImage, Image, PartitionImage, Sessions, TopicImage,
        brokers::{self, Heartbeat, Registration},
        elections,
        records::{Partition, Record, Topic},
    },
    errors::ErrorCode,
    replica::Proposal,
    types::{BrokerEpoch, Mono, NodeId, PartitionIndex, Uuid},
};

pub(super) const TOPIC: &str = "orders";
pub(super) const TOPIC_ID: Uuid = Uuid([7; 16]);
pub(super) const PARTITION: PartitionIndex = PartitionIndex(0);
/// The clock stands still. A session ends when the schedule says so.
const NOW: Mono = Mono(0);
const SESSION: Duration = Duration::from_secs(9);
/// The metadata offset in every heartbeat: the broker has caught up.
const CAUGHT_UP: i64 = 1_000;

/// Returns an image with a topic whose partitions have these replicas, all in sync.
pub(super) fn with_topic(mut image: Image, partitions: i32, replicas: &[i32]) -> Image {
    image.replay(&Record::Topic(Topic { id: TOPIC_ID.0.to_vec(), name: TOPIC.to_owned() }));
    for index in 0..partitions {
        let (topic_id, replicas, in_sync) = (TOPIC_ID.0.to_vec(), replicas.to_vec(), replicas.to_vec());
        let partition = Partition { topic_id, index, replicas, in_sync, leader: 1, ..Partition::default() };
        image.replay(&Record::Partition(partition));
    }
    image
}

/// Shows who leads a partition, and who could.
pub(super) fn summary(partition: &PartitionImage) -> impl fmt::Display {
    fmt::from_fn(move |f| {
        match partition.leader {
            Some(leader) => write!(f, "broker {leader} leads")?,
            None => f.write_str("no leader")?,
        }
        write!(f, ", replicas {:?}, in sync {:?}", partition.replicas, partition.in_sync)?;
        let others = [
            ("eligible", &partition.eligible),
            ("adding", &partition.adding),
            ("removing", &partition.removing),
        ];
        let mut others = others.into_iter().filter(|(_, nodes)| !nodes.is_empty());
        others.try_for_each(|(name, nodes)| write!(f, ", {name} {nodes:?}"))
    })
}

/// What a starting broker reports about its log directory.
#[derive(Clone, Copy, Default)]
pub(super) struct Directory {
    /// Distinguishes the directories of one broker.
    pub(super) number: u8,
    /// The last broker epoch in which it was used.
    pub(super) last_epoch: BrokerEpoch,
    /// The replica may lack records.
    pub(super) is_suspect: bool,
    /// The replica cannot be opened.
    pub(super) is_corrupt: bool,
}

#[derive(Clone)]
pub(super) struct Controller {
    pub(super) image: Image,
    sessions: Sessions,
    /// Whether the model keeps epochs of the partition anywhere else. If not, their values have no effect.
    epochs_matter: bool,
}

/// Nothing else in the image changes in a model.
impl Hash for Controller {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.image.brokers().for_each(|broker| broker.hash(state));
        let PartitionImage {
            replicas,
            in_sync,
            eligible,
            adding,
            removing,
            damaged,
            absent,
            leader,
            leader_epoch,
            partition_epoch,
        } = self.partition();
        (replicas, in_sync, eligible, adding, removing, damaged, absent, leader).hash(state);
        self.epochs_matter.then_some((leader_epoch, partition_epoch)).hash(state);
        (self.image.controllers_min_in_sync(), &self.sessions).hash(state);
    }
}

impl Controller {
    /// Returns a cluster of active brokers in the broker epoch 1. The first `replicas` hold the partition, and broker 1 leads.
    pub(super) fn new(count: u8, replicas: u8, min_in_sync: u8, epochs_matter: bool) -> Controller {
        let image = Image::default();
        let mut controller =
            Controller { sessions: Sessions::new(&image, SESSION, NOW), image, epochs_matter };
        controller.append(brokers::defaults(&controller.image, min_in_sync.into()));
        for node in 1..=i32::from(count) {
            controller.register(node, Directory::default());
            controller.heartbeat(node, false, false);
        }
        let replicas: Vec<i32> = (1..=i32::from(replicas)).collect();
        Controller { image: with_topic(controller.image, 1, &replicas), ..controller }
    }

    pub(super) fn topic(&self) -> &TopicImage {
        self.image.topic(TOPIC).expect("the topic is never deleted")
    }

    pub(super) fn partition(&self) -> &PartitionImage {
        &self.topic().partitions[0]
    }

    pub(super) fn broker(&self, node: i32) -> &BrokerImage {
        self.image.broker(NodeId(node)).expect("every broker stays registered")
    }

    pub(super) fn min_in_sync(&self) -> usize {
        let partition = self.partition();
        self.image.min_in_sync(self.topic(), partition.replicas.len() - partition.adding.len())
    }

    pub(super) fn append(&mut self, records: impl IntoIterator<Item = Record>) {
        records.into_iter().for_each(|record| self.image.replay(&record));
    }

    /// Registers a broker's next process, after the one before has ended. Returns its broker epoch.
    pub(super) fn register(&mut self, node: i32, directory: Directory) -> BrokerEpoch {
        // Epochs are compared only with those of the same broker, so each broker can count its own.
        let next = self.image.broker(NodeId(node)).map_or(1, |broker| broker.epoch.0 + 1);
        let named = |is_named: bool| if is_named { vec![(TOPIC_ID, vec![PARTITION.0])] } else { Vec::new() };
        let registration = Registration {
            node,
            incarnation: Uuid([next as u8; 16]),
            directories: vec![Uuid([node as u8 * 16 + directory.number; 16])],
            previous_epoch: directory.last_epoch,
            in_doubt: named(directory.is_suspect || directory.is_corrupt),
            damaged: named(directory.is_corrupt),
            ..Registration::default()
        };
        self.sessions.is_gone(NodeId(node), NOW);
        let registered = brokers::register(&self.image, &mut self.sessions, NOW, &registration, next, false);
        let (records, epoch) = registered.expect("a broker can register once its session has ended");
        self.append(records);
        epoch
    }

    pub(super) fn heartbeat(&mut self, node: i32, wants_shutdown: bool, is_disk_full: bool) {
        let request = Heartbeat {
            node: NodeId(node),
            epoch: self.broker(node).epoch,
            metadata_offset: CAUGHT_UP,
            wants_fence: false,
            wants_shutdown,
            is_disk_full,
            wall: None,
            doubted_ms: 0,
            round_trip: None,
            newest_kind: 0,
            connection: 0,
        };
        let handled = brokers::heartbeat(&self.image, &mut self.sessions, NOW, &request, CAUGHT_UP, false);
        self.append(handled.expect("the broker epoch is the current one").0);
    }

    /// Ends a broker's session, and fences those that are overdue.
    pub(super) fn expire(&mut self, node: i32) {
        self.sessions.is_gone(NodeId(node), NOW);
        for node in self.sessions.overdue(&self.image, NOW) {
            self.append(brokers::fence(&self.image, node, false));
        }
    }

    /// Handles an AlterPartition request.
    pub(super) fn alter(&mut self, from: i32, proposal: &Proposal) -> Result<(), ErrorCode> {
        let Proposal { leader_epoch, partition_epoch, in_sync } = proposal.clone();
        let proposal =
            elections::Proposal { topic: TOPIC_ID, index: PARTITION, leader_epoch, partition_epoch, in_sync };
        let (record, result) = elections::decide(&self.image, NodeId(from), &proposal, false);
        self.append(record);
        result
    }
}
