//! Metadata that changes on a controller's disk while it runs.

use std::time::Duration;

use ottla_client::{Client, ClientConfig};
use ottla_sim::{Crash, SimEnv, World};

use super::nodes::{ALL, NODES, all_are_in, controller, start_with, until_so};
use crate::simulate;

const JOINS: (&str, &str) = ("controller.quorum.auto.join.enable", "true");
/// Each change gets a snapshot, and the log starts behind an earlier one.
pub(super) const SNAPSHOTS: [(&str, &str); 2] =
    [("metadata.log.max.record.bytes.between.snapshots", "1"), ("metadata.max.retention.bytes", "1")];
const WITHIN: Duration = Duration::from_secs(30);

async fn with_topics(world: &World, settings: &[(&str, &str)]) -> Client<SimEnv> {
    (1..=3).for_each(|node| start_with(world, node, 2, 9093, settings));
    let client = Client::new(world.boot("client"), ClientConfig::new(ALL));
    all_are_in(&client).await;
    for topic in ["a", "b", "c"] {
        client.retry_for(WITHIN, || client.create_topic(topic, 2, 3, &[])).await.expect("it is made");
    }
    world.sleep(Duration::from_secs(3)).await;
    client
}

/// Changes a byte that the seed chooses in the newest file with this ending, or makes it unreadable.
fn rot(world: &World, name: &str, ending: &str, seed: u64) {
    let is_meant =
        |(path, _): &(String, u64)| path.starts_with("__cluster_metadata-0/") && path.ends_with(ending);
    let (path, size) = world.files(name).into_iter().rfind(is_meant).expect("there is one");
    let at = world.draws("rot").below(size);
    assert!(if seed.is_multiple_of(4) {
        world.break_sector(name, &path, at)
    } else {
        world.corrupt(name, &path, at)
    });
}

/// Starts a node again, which must find all topics on its own disk.
async fn restart(world: &World, node: usize, settings: &[(&str, &str)], client: &Client<SimEnv>) {
    world.crash(NODES[node - 1], Crash::Power).await;
    start_with(world, node, 2, 9093, settings);
    has_all_topics(node, client).await;
}

async fn has_all_topics(node: usize, client: &Client<SimEnv>) {
    let asked = Client::new(client.env().clone(), ClientConfig::new(&format!("b{node}:9092")));
    let has_all = || async { asked.describe_topics(None).await.is_ok_and(|told| told.topics.len() == 3) };
    until_so(client.env(), WITHIN, "the node serves all topics", has_all).await;
}

/// A node with a new disk stuck at the damage, and the leader left the quorum when its vote was needed.
#[test]
fn a_new_disk_is_filled_by_a_controller_with_damaged_metadata() {
    for (seed, ending) in (1..=16).zip([".log", ".log", ".checkpoint"].into_iter().cycle()) {
        simulate(seed, 0, move |world| async move {
            let settings = if ending == ".log" { vec![JOINS] } else { [&SNAPSHOTS[..], &[JOINS]].concat() };
            let client = with_topics(&world, &settings).await;
            let leader = controller(&client).await as usize;
            rot(&world, NODES[leader - 1], ending, seed);
            let replaced = 1 + leader % 3;
            world.crash(NODES[replaced - 1], Crash::Power).await;
            world.lose_disks(NODES[replaced - 1]);
            start_with(&world, replaced, 2, 9093, &settings);
            has_all_topics(replaced, &client).await;
            all_are_in(&client).await;
            restart(&world, leader, &settings, &client).await;
        });
    }
}

/// The scrub logged the damage, and the node did not start again.
#[test]
fn metadata_that_a_scrub_finds_damaged_is_written_again() {
    const SCRUBS: (&str, &str) = ("ottla.scrub.interval.ms", "1000");
    for (seed, ending) in (1..=16).zip([".log", ".log", ".checkpoint"].into_iter().cycle()) {
        simulate(seed, 0, move |world| async move {
            let settings = if ending == ".log" { vec![SCRUBS] } else { [&SNAPSHOTS[..], &[SCRUBS]].concat() };
            let client = with_topics(&world, &settings).await;
            NODES.iter().for_each(|name| rot(&world, name, ending, seed));
            world.sleep(Duration::from_secs(3)).await;
            for node in 1..=3 {
                restart(&world, node, &settings, &client).await;
            }
        });
    }
}

/// Any damaged snapshot stopped the start, though the log had all that it said.
#[test]
fn a_start_passes_over_a_damaged_snapshot() {
    simulate(1, 0, |world| async move {
        let client = with_topics(&world, &SNAPSHOTS[..1]).await;
        rot(&world, NODES[0], ".checkpoint", 1);
        restart(&world, 1, &SNAPSHOTS[..1], &client).await;
    });
}
