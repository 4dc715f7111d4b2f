//! Replica placement. Spreads leaders evenly across brokers, each partition's replicas across racks, and each
//! leader's followers across all other brokers.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::{Image, Refusal, refuse};
use crate::{collect::CollectTree, errors::ErrorCode};

/// A broker that can hold replicas.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Candidate {
    /// The broker's id.
    pub node: i32,
    /// The broker's rack.
    pub rack: Option<String>,
}

/// Assigns `factor` replicas to each of `count` partitions.
///
/// The brokers form a ring in which neighbours are in different racks. The leader of partition `n` is at
/// position `start + n`. Its followers come after it, at a distance that grows with each pass around the
/// ring. Replicas of a partition share a rack only if every rack already has one.
///
/// # Errors
/// Fewer than `factor` brokers are registered, or none is active.
pub fn place(image: &Image, start: u64, count: usize, factor: usize) -> Result<Vec<Vec<i32>>, Refusal> {
    let candidate = |b: &super::BrokerImage| Candidate { node: b.node.0, rack: b.rack.clone() };

    let (mut cordoned, mut active): (Vec<_>, Vec<_>) =
        image.brokers().filter(|b| b.is_active()).partition(|b| image.is_cordoned(b.node));
    let (fenced_cordoned, fenced): (Vec<_>, Vec<_>) =
        image.brokers().filter(|b| !b.is_active()).partition(|b| image.is_cordoned(b.node));
    if active.is_empty() && fenced.len() < factor {
        std::mem::swap(&mut active, &mut cordoned);
    }
    let active: Vec<Candidate> = active.into_iter().map(candidate).collect();
    let registered = image.brokers().count();
    if registered < factor {
        let why = format!(
            "Unable to replicate the partition {factor} time(s): The target replication factor of {factor} cannot be reached because only {registered} broker(s) are registered."
        );
        return refuse(ErrorCode::InvalidReplicationFactor, why);
    }
    if active.is_empty() {
        return refuse(
            ErrorCode::InvalidReplicationFactor,
            format!("Unable to replicate the partition {factor} time(s): All brokers are currently fenced."),
        );
    }
    let here = factor.min(active.len());
    // Fenced brokers hold replicas only where too few are active. Cordoned ones come after them: they may be about to leave
    // for good.
    let spare = fenced.len().max(factor - here);
    crate::planted!("controller/places-on-a-drained-broker": spare = usize::MAX);
    let last: Vec<i32> =
        fenced.into_iter().chain(cordoned).chain(fenced_cordoned).take(spare).map(|b| b.node.0).collect();
    let mut placed = spread(&active, start, count, here);
    for (n, replicas) in placed.iter_mut().enumerate() {
        replicas.extend((0..factor - here).map(|at| last[(n + at) % last.len()]));
    }
    Ok(placed)
}

/// Orders the brokers so that neighbours are in different racks where possible.
fn ring(candidates: &[Candidate]) -> Vec<&Candidate> {
    let mut racks: BTreeMap<Option<&str>, VecDeque<&Candidate>> = BTreeMap::new();
    candidates.iter().for_each(|c| racks.entry(c.rack.as_deref()).or_default().push_back(c));
    let mut ring = Vec::with_capacity(candidates.len());
    while ring.len() < candidates.len() {
        ring.extend(racks.values_mut().filter_map(VecDeque::pop_front));
    }
    ring
}

fn spread(candidates: &[Candidate], start: u64, count: usize, factor: usize) -> Vec<Vec<i32>> {
    let ring = ring(candidates);
    let racks: BTreeSet<Option<&str>> = ring.iter().map(|c| c.rack.as_deref()).collect_tree();
    let start = (start % ring.len() as u64) as usize;
    let one = |n: usize| {
        let leader = (start + n) % ring.len();
        // Shift the followers by one position on each pass around the ring.
        let shift = n / ring.len();
        let others = ring.len().saturating_sub(1).max(1);
        let mut chosen = vec![ring[leader]];
        let mut taken: BTreeSet<Option<&str>> = [ring[leader].rack.as_deref()].into();
        while chosen.len() < factor {
            if taken.len() == racks.len() {
                taken.clear();
            }
            let order = (0..others).map(|at| ring[(leader + 1 + (shift + at) % others) % ring.len()]);
            let is_free = |c: &&Candidate| !chosen.iter().any(|other| other.node == c.node);
            let free: Vec<&Candidate> = order.filter(is_free).collect();
            let elsewhere = free.iter().find(|c| !taken.contains(&c.rack.as_deref()));
            let next = *elsewhere.unwrap_or(&free[0]);
            taken.insert(next.rack.as_deref());
            chosen.push(next);
        }
        chosen.into_iter().map(|c| c.node).collect()
    };
    (0..count).map(one).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn brokers(racks: &[&str]) -> Vec<Candidate> {
        let one = |(at, rack): (usize, &&str)| Candidate {
            node: at as i32 + 1,
            rack: (!rack.is_empty()).then(|| (*rack).to_owned()),
        };
        racks.iter().enumerate().map(one).collect()
    }

    fn counts(placed: &[Vec<i32>], of: impl Fn(&[i32]) -> Vec<i32>) -> Vec<usize> {
        let mut counts = BTreeMap::new();
        placed
            .iter()
            .flat_map(|replicas| of(replicas))
            .for_each(|node| *counts.entry(node).or_insert(0) += 1);
        counts.into_values().collect()
    }

    #[test]
    fn leaders_and_replicas_are_even_and_distinct() {
        for (n, factor) in [(1, 1), (3, 3), (5, 3), (6, 2), (7, 4)] {
            let placed = spread(&brokers(&vec![""; n]), 2, n * (n - 1).max(1), factor);
            for replicas in &placed {
                assert_eq!(replicas.iter().collect::<BTreeSet<_>>().len(), factor);
            }
            let leaders = counts(&placed, |r| vec![r[0]]);
            let all = counts(&placed, <[i32]>::to_vec);
            assert!(
                leaders.iter().all(|c| *c == leaders[0]) && all.iter().all(|c| *c == all[0]),
                "{n} {factor}"
            );
            // If a broker fails, its leaderships are spread across all other brokers.
            if 1 < factor {
                let seconds: BTreeSet<i32> =
                    placed.iter().filter(|r| r[0] == 1).map(|replicas| replicas[1]).collect();
                assert_eq!(seconds.len(), n - 1);
            }
        }
    }

    #[test]
    fn replicas_are_in_different_racks() {
        for racks in [&["a", "a", "b", "b", "c", "c"][..], &["a", "b", "c", "a", "b"], &["a", "b", "", ""]] {
            let candidates = brokers(racks);
            let distinct = candidates.iter().map(|c| &c.rack).collect::<BTreeSet<_>>().len();
            for replicas in spread(&candidates, 0, 30, 3) {
                let used: BTreeSet<_> = replicas.iter().map(|n| &candidates[*n as usize - 1].rack).collect();
                assert_eq!(used.len(), distinct.min(3), "{racks:?} {replicas:?}");
            }
        }
    }
}
