//! Finds the brokers, disks and links that explain the delays which brokers report.

use std::{collections::BTreeMap, time::Duration};

use crate::{
    collect::CollectTree,
    health::{
        meter::Latency,
        report::{Latencies, PeerLatency},
        verdict::{Suspect, Symptom},
    },
};

/// A suspect is an outlier if its delay is at least this multiple of its peers' delay.
pub const OUTLIER_FACTOR: u32 = 3;

/// The time without a metadata fetch after which the controller considers a node out of contact. Every node
/// fetches twice a second.
pub(super) const UNHEARD_AFTER: Duration = Duration::from_millis(1_500);

/// The observations about one active broker.
pub(super) struct Evidence<'a> {
    pub(super) latencies: &'a Latencies,
    /// Stale measurements are used for comparison, but never cause a demotion.
    pub(super) is_recent: bool,
    /// Whether the broker is in contact with the controller, or `None` if a new controller does not know yet.
    pub(super) is_heard: Option<bool>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Finding {
    pub(super) symptom: Symptom,
    pub(super) delay_ms: u32,
    /// The median delay of the other brokers, if there are any.
    pub(super) peers_ms: Option<u32>,
}

impl Finding {
    pub(super) fn is_outlier(&self) -> bool {
        crate::planted!("health/demotes-without-comparing", return true;);
        self.peers_ms.map_or(self.symptom == Symptom::Silent, |ms| self.delay_ms / OUTLIER_FACTOR >= ms)
    }
}

pub(super) struct Diagnosis<'a> {
    pub(super) brokers: BTreeMap<i32, Evidence<'a>>,
    pub(super) limit_ms: u32,
}

impl Diagnosis<'_> {
    pub(super) fn findings(&self) -> BTreeMap<Suspect, Finding> {
        let mut found = BTreeMap::new();
        // Ignore the links of an unreachable broker: their failures are not evidence against its peers.
        let mut rest = Vec::new();
        for (&node, evidence) in &self.brokers {
            let silent_ms =
                self.others(node).map(|other| self.seen_by(other, node).silent_ms).max().unwrap_or(0);
            match evidence.is_heard {
                Some(false) if silent_ms > 0 => {
                    _ = found.insert(Suspect::broker(node), (Symptom::Silent, silent_ms))
                }
                None if silent_ms > 0 => {}
                _ => rest.push(node),
            }
        }
        found.extend(
            rest.iter().filter_map(|node| Some((Suspect::broker(*node), self.of_broker(*node, &rest)?))),
        );
        found.extend(rest.iter().flat_map(|node| self.of_disks(*node)));
        rest.retain(|node| !found.contains_key(&Suspect::broker(*node)));
        for (at, &node) in rest.iter().enumerate() {
            found.extend(
                rest[..at]
                    .iter()
                    .filter_map(|peer| Some((Suspect::link(node, *peer), self.of_link(node, *peer)?))),
            );
        }
        // Cache the comparisons: they are expensive, and under overload every broker is a suspect.
        let mut compared = BTreeMap::new();
        let finding = |(suspect, (symptom, delay_ms)): (Suspect, _)| {
            let peers_ms =
                *compared.entry((suspect.node, suspect.peer)).or_insert_with(|| self.peers_ms(&suspect));
            (suspect, Finding { symptom, delay_ms, peers_ms })
        };
        found.into_iter().map(finding).collect_tree()
    }

    /// Whether `node` is out of contact with the controller but responds to another broker.
    pub(super) fn is_cut_from_controller(&self, node: i32) -> bool {
        self.brokers.get(&node).is_some_and(|evidence| evidence.is_heard == Some(false))
            && self.others(node).any(|other| self.seen_by(other, node).responds)
    }

    fn others(&self, node: i32) -> impl Iterator<Item = i32> {
        self.brokers.keys().copied().filter(move |other| *other != node)
    }

    fn seen_by(&self, observer: i32, node: i32) -> PeerLatency {
        let Evidence { latencies, is_recent, .. } = &self.brokers[&observer];
        latencies.peers.get(&node).copied().filter(|_| *is_recent).unwrap_or_default()
    }

    fn is_starved(&self, node: i32) -> bool {
        self.brokers[&node].latencies.process.high_ms >= self.limit_ms
    }

    fn of_link(&self, one: i32, other: i32) -> Option<(Symptom, u32)> {
        let [there, back] = [self.seen_by(one, other), self.seen_by(other, one)];
        // A broker pings more often once it has seen a delay. Until both ends do, their other links are not
        // comparable, unless the end that saw the delay finds all of its other links healthy.
        let confirms = |observer: i32, node: i32| {
            let Evidence { latencies, is_heard, .. } = &self.brokers[&observer];
            *is_heard == Some(false)
                || latencies
                    .peers
                    .get(&node)
                    .is_some_and(|peer| peer.latency.high_ms >= self.limit_ms / OUTLIER_FACTOR)
        };
        let singles_out = |observer: i32, seen: PeerLatency| {
            seen.latency.usual_ms >= self.limit_ms && self.brokers[&observer].latencies.peers.len() == 1
        };
        let is_confirmed = || {
            confirms(one, other) && confirms(other, one)
                || singles_out(one, there)
                || singles_out(other, back)
        };
        match (there.silent_ms.max(back.silent_ms), there.latency.usual_ms.max(back.latency.usual_ms)) {
            (0, delay_ms) => {
                (delay_ms >= self.limit_ms && is_confirmed()).then_some((Symptom::SlowNetwork, delay_ms))
            }
            (silent_ms, _) => Some((Symptom::Silent, silent_ms)),
        }
    }

    /// A broker is at fault if its own timers are late, or if most of its links are bad.
    fn of_broker(&self, node: i32, peers: &[i32]) -> Option<(Symptom, u32)> {
        let Evidence { latencies, is_recent, .. } = &self.brokers[&node];
        let mut bad = Vec::from_iter(peers.iter().filter_map(|peer| self.of_link(node, *peer)));
        bad.sort_by_key(|(symptom, delay_ms)| std::cmp::Reverse((*symptom == Symptom::Silent, *delay_ms)));
        match bad.get(((peers.len() - 1) / 2).max(1)).copied() {
            silent @ Some((Symptom::Silent, _)) => silent,
            Some(_) if self.is_starved(node) => Some((Symptom::Starved, latencies.process.high_ms)),
            None if *is_recent && latencies.process.usual_ms >= self.limit_ms => {
                Some((Symptom::Starved, latencies.process.usual_ms))
            }
            other => other,
        }
    }

    /// Returns the broker's slow disks. Scheduling delay is subtracted, because every disk seems slow to a
    /// starved process.
    fn of_disks(&self, node: i32) -> impl Iterator<Item = (Suspect, (Symptom, u32))> {
        let Evidence { latencies, is_recent, .. } = &self.brokers[&node];
        let is_slow = move |disk: &Latency| {
            *is_recent
                && disk.usual_ms.saturating_sub(latencies.process.high_ms.saturating_mul(2)) >= self.limit_ms
        };
        let slow = latencies.disks.iter().filter(move |(_, disk)| is_slow(disk));
        slow.map(move |(id, disk)| (Suspect::disk(node, id), (Symptom::SlowDisk, disk.usual_ms)))
    }

    /// Returns the upper median of the other brokers' delays of any kind, so that only a minority can be
    /// outliers.
    fn peers_ms(&self, suspect: &Suspect) -> Option<u32> {
        let peers = self.brokers.iter().filter(|(node, _)| suspect.nodes().all(|own| own != **node));
        let mut delays = Vec::from_iter(peers.map(|(&node, Evidence { latencies, .. })| {
            let others = self.others(node).filter(|other| suspect.peer.is_some() || *other != suspect.node);
            let high_ms = |other| {
                latencies.peers.get(&other).map_or(0, |peer| peer.latency.high_ms.max(peer.silent_ms))
            };
            let mut links = Vec::from_iter(others.map(high_ms));
            links.sort_unstable();
            let link_ms = links.get(links.len().saturating_sub(1) / 2).copied().unwrap_or(0);
            latencies
                .disks
                .values()
                .chain([&latencies.process])
                .map(|own| own.high_ms)
                .fold(link_ms, u32::max)
        }));
        delays.sort_unstable();
        // Smaller delays are not reported.
        delays.get(delays.len() / 2).map(|ms| (self.limit_ms / OUTLIER_FACTOR).max(*ms))
    }
}
