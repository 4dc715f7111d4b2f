//! Chooses the leader and the in-sync replicas of a partition so that writes avoid bad brokers, disks and
//! links.
//!
//! These rules only choose among replicas that have all committed records, and never leave fewer than
//! `min.insync.replicas`. A demotion also leaves the leader a follower. Wrong or stale health data can therefore
//! cause delays, but not data loss.

use super::{
    health_view::HealthView,
    image::{Image, TopicImage},
};
use crate::{
    health::{
        directory::{DirState, Directory},
        verdict::{Action, Suspect, Symptom},
    },
    planted,
    types::{NodeId, PartitionId, PartitionIndex, is_internal},
};

/// A demotion leaves this many replicas in sync, whatever `min.insync.replicas` allows.
const DISKS_MIN: usize = 2;

/// How severely a replica delays writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Impairment {
    None,
    Slow,
    /// The replica rejects writes but serves reads.
    Full,
    /// The replica is currently unresponsive.
    Blocked,
    /// The replica's directory is offline until its broker restarts.
    Offline,
}

/// The rules for one partition.
#[derive(Clone, Copy)]
pub struct Routing<'a> {
    image: &'a Image,
    topic: &'a TopicImage,
    index: usize,
}

impl<'a> Routing<'a> {
    /// Creates the rules for partition `index`, which must exist in `topic`.
    pub fn of(image: &'a Image, topic: &'a TopicImage, index: usize) -> Routing<'a> {
        Routing { image, topic, index }
    }

    fn replicas(self) -> impl Iterator<Item = i32> {
        self.topic.partitions[self.index].replicas.iter().copied()
    }

    fn by_verdicts(self, applies: impl Fn(&Suspect) -> bool) -> Impairment {
        planted!("health/ignores-demotions", return Impairment::None;);
        let verdicts = HealthView::of(self.image).demotions().filter(|(suspect, _)| applies(suspect));
        let levels = verdicts.map(|(_, verdict)| match (verdict.symptom(), verdict.action()) {
            (Symptom::Silent, Action::Demoted) => Impairment::Blocked,
            _ => Impairment::Slow,
        });
        levels.max().unwrap_or(Impairment::None)
    }

    fn directory(self, node: i32) -> Option<&'a Directory> {
        let id = PartitionId { topic: self.topic.id, index: PartitionIndex(self.index as i32) };
        let directory = HealthView::of(self.image).directory_of(NodeId(node), id);
        planted!("dirs/keeps-leading": directory = directory.filter(|_| false));
        directory
    }

    /// What the replica's broker reports about its own disk.
    fn of_disk(self, node: i32) -> Impairment {
        match self.directory(node).map_or(DirState::Online, Directory::state) {
            DirState::Failed | DirState::Absent => Impairment::Offline,
            DirState::Hung => Impairment::Blocked,
            state if state != DirState::Full && self.image.has_room(node) => Impairment::None,
            // A full disk has some space left for the logs of coordinators.
            _ if is_internal(self.topic.name.as_str()) && HealthView::of(self.image).is_tracked() => {
                Impairment::Slow
            }
            _ => Impairment::Full,
        }
    }

    fn of_replica(self, node: i32) -> Impairment {
        self.of_disk(node).max(self.by_verdicts(|suspect| {
            suspect.node == node
                && (suspect.is_broker()
                    || self.directory(node).is_some_and(|dir| dir.id == suspect.directory()))
        }))
    }

    fn of_link(self, one: i32, other: i32) -> Impairment {
        self.by_verdicts(|suspect| *suspect == Suspect::link(one, other))
    }

    fn under(self, leader: i32, node: i32) -> Impairment {
        self.of_replica(node).max(self.of_link(leader, node))
    }

    fn bad_links(self, node: i32) -> usize {
        self.replicas().filter(|other| self.of_link(node, *other) != Impairment::None).count()
    }

    /// Whether a replica, or its link to another one, delays writes.
    pub fn is_impaired(self, node: i32) -> bool {
        self.of_replica(node) != Impairment::None || self.bad_links(node) > 0
    }

    /// Whether a replica is barred from leading, even if that leaves the partition without a leader.
    pub fn cannot_lead(self, node: i32) -> bool {
        self.replicas().count() > 1 && self.of_replica(node) == Impairment::Offline
    }

    /// The first of the least impaired replicas.
    pub(super) fn least_impaired(self, nodes: impl Iterator<Item = i32>) -> Option<i32> {
        nodes.min_by_key(|node| self.of_replica(*node))
    }

    /// Returns the candidate that would delay writes least as the leader. Ties go to the earliest.
    pub(super) fn leader(
        self,
        mut candidates: impl Iterator<Item = i32>,
        in_sync: &[i32],
        min_in_sync: usize,
    ) -> Option<i32> {
        let first = candidates.next()?;
        if !self.is_impaired(first) {
            return Some(first);
        }
        [first].into_iter().chain(candidates).min_by_key(|leader| {
            let mut levels = Vec::from_iter(in_sync.iter().map(|node| self.under(*leader, *node)));
            levels.sort_unstable();
            let own = self.of_replica(*leader);
            (levels.into_iter().take(min_in_sync).fold(own, Impairment::max), own, self.bad_links(*leader))
        })
    }

    /// Removes the replicas that are more impaired than the leader, the worst first, as long as enough stay.
    /// The last follower leaves only if its disk takes no writes.
    pub(super) fn shrink(self, leader: i32, in_sync: &mut Vec<i32>, min_in_sync: usize) {
        let disks_min = DISKS_MIN;
        planted!("health/shrinks-below-the-minimum": min_in_sync = 1);
        planted!("health/shrinks-below-the-minimum": disks_min = 1);
        while in_sync.len() > min_in_sync
            && let Some((worst, at)) = in_sync.iter().map(|node| self.under(leader, *node)).zip(0..).max()
            && worst > self.of_replica(leader)
            && (in_sync.len() > disks_min || self.of_disk(in_sync[at]) >= Impairment::Full)
        {
            in_sync.remove(at);
        }
    }

    /// Whether a replica that has caught up may join the in-sync set. A slow one may if there are too few
    /// without it.
    pub fn may_join(self, node: i32) -> bool {
        let partition = &self.topic.partitions[self.index];
        let Some(NodeId(leader)) = partition.leader else { return false };
        match self.under(leader, node) {
            Impairment::None => true,
            Impairment::Full | Impairment::Offline => false,
            level => {
                let as_sound =
                    partition.in_sync.iter().filter(|other| self.under(leader, **other) <= level).count();
                let min_in_sync =
                    self.image.min_in_sync(self.topic, partition.replicas.len() - partition.adding.len());
                let is_writable = self.of_disk(node) < Impairment::Full;
                level <= self.of_replica(leader)
                    || as_sound < min_in_sync
                    || is_writable && as_sound < DISKS_MIN
            }
        }
    }
}
