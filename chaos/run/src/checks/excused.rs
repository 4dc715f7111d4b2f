//! Measures how much of a run its faults excuse, in partition-seconds.

use std::{collections::BTreeMap, ops::AddAssign, sync::Arc, time::Duration};

use ottla_core::controller::Image;

use super::Checker;
use crate::{cluster::Cluster, excuses::Relaxed};

const SAMPLE: Duration = Duration::from_millis(500);

/// Durations, each summed over all partitions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Excused {
    /// How long the partitions have existed.
    pub total: Duration,
    /// How long a fault has relaxed any check of them.
    pub any: Duration,
    /// How long each check was relaxed, by its description.
    pub checks: BTreeMap<&'static str, Duration>,
}

impl AddAssign<&Excused> for Excused {
    fn add_assign(&mut self, other: &Excused) {
        self.total += other.total;
        self.any += other.any;
        other.checks.iter().for_each(|(check, time)| *self.checks.entry(check).or_default() += *time);
    }
}

#[derive(Default)]
pub(crate) struct Meter {
    sampled: Duration,
    /// The newest metadata. It is retained because partitions still exist while no node is serving.
    image: Arc<Image>,
    pub(crate) excused: Excused,
}

impl Checker<'_> {
    pub(super) fn measure_excuses(&mut self, cluster: &Cluster<'_>) {
        let now = self.world.elapsed();
        if now < self.meter.sampled + SAMPLE {
            return;
        }
        let (of_cluster, healthy) = (self.excuse_of_progress(cluster, now), self.healthy_nodes(cluster));
        let (Meter { sampled, image, excused }, excuses) = (&mut self.meter, &self.watch.lock().excuses);
        *sampled = now;
        if let Some((_, newest)) = cluster.quorum().into_iter().max_by_key(|(_, view)| view.replayed) {
            *image = newest.image;
        }
        for topic in image.topics() {
            for (index, partition) in topic.indexed() {
                let own = excuses.of_partition(&format!("{}-{index}", topic.name), &partition.replicas);
                let progress = of_cluster.filter(|_| !Self::is_self_sufficient(cluster, &healthy, partition));
                let checks = Vec::from_iter(own.chain(progress).map(Relaxed::describe));
                excused.total += SAMPLE;
                excused.any += SAMPLE * u32::from(!checks.is_empty());
                checks.into_iter().for_each(|check| *excused.checks.entry(check).or_default() += SAMPLE);
            }
        }
    }
}
