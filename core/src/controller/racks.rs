//! Gives every rack its share of a new partition, also a rack whose brokers are down.
//!
//! A placement outlasts an outage by far. So a new partition gets the replicas that it would have got before the outage, and
//! those in the missing rack catch up when it returns.

use std::collections::BTreeMap;

use super::{BrokerImage, Image};
use crate::{planted, types::NodeId};

/// Moves replicas of new partitions from crowded racks to emptier ones, if all brokers have a rack. Each partition keeps its
/// leader, and as many usable replicas as the topic's `configs` require for a write.
pub(super) fn even_out(image: &Image, configs: &BTreeMap<String, String>, partitions: &mut [Vec<i32>]) {
    planted!("controller/skips-missing-racks", return;);
    if image.brokers().any(|broker| broker.rack.is_none()) {
        return;
    }
    let mut targets = Vec::from_iter(image.brokers().filter(|broker| !image.is_cordoned(broker.node)));
    for replicas in partitions {
        let min_in_sync = image.min_in_sync_with(configs, replicas.len());
        while let Some((slot, node)) = improvement(image, &targets, replicas, min_in_sync) {
            replicas[slot] = node;
            // The brokers of a rack take turns.
            targets.sort_by_key(|broker| broker.node.0 == node);
        }
    }
}

/// Returns the position of a follower, and a broker for it in a rack that has at least two replicas fewer.
fn improvement(
    image: &Image,
    targets: &[&BrokerImage],
    replicas: &[i32],
    min_in_sync: usize,
) -> Option<(usize, i32)> {
    let rack = |node: i32| image.broker(NodeId(node)).and_then(|broker| broker.rack.as_deref());
    let in_rack_of = |node: i32| replicas.iter().filter(|other| rack(**other) == rack(node)).count();
    let is_usable = |node: i32| image.is_active(node) && image.has_room(node);
    let can_spare = replicas.iter().filter(|node| is_usable(**node)).count() > min_in_sync;
    (1..replicas.len()).rev().find_map(|slot| {
        let from = replicas[slot];
        let crowd = in_rack_of(from);
        if crowd < 2 {
            return None;
        }
        let to = targets
            .iter()
            .map(|broker| broker.node.0)
            .filter(|to| !replicas.contains(to) && in_rack_of(*to) + 2 <= crowd)
            .filter(|to| can_spare || is_usable(*to) || !is_usable(from))
            .min_by_key(|to| (in_rack_of(*to), !is_usable(*to)))?;
        Some((slot, to))
    })
}
