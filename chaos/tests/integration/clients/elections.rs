//! Elections that follow from a change of settings.

use super::{
    nodes::{leaders, until_so},
    queues::crash,
    workers::{Setup, Site, WITHIN},
};
use crate::simulate;

const UNCLEAN: &str = "unclean.leader.election.enable";

#[test]
fn a_leaderless_partition_follows_the_unclean_setting_in_the_controllers_file() {
    simulate(9, 0, |world| async move {
        let setup = Setup {
            broker: &[(UNCLEAN, "true")],
            topic: &[(UNCLEAN, "false"), ("min.insync.replicas", "1")],
            has_two_replicas: true,
            ..Setup::default()
        };
        let site = Site::start(world, setup).await;
        let leader = site.leader().await;
        let described = site.client.describe_topics(Some(&["t"])).await.unwrap();
        let follower = described.topics[0].partitions[0].replica_nodes.iter().sum::<i32>() - leader;
        crash(&site, follower).await;
        let is_alone = || async { leaders(&site.client, "t").await == [(leader, 1)] };
        until_so(site.client.env(), WITHIN, "the follower is out of sync", is_alone).await;
        crash(&site, leader).await;
        site.start_node(follower);
        site.sleep(330).await;
        // The first request may go to the crashed node.
        let is_leaderless = || async { matches!(leaders(&site.client, "t").await[..], [(-1, _)]) };
        until_so(site.client.env(), WITHIN, "the topic forbids the election", is_leaderless).await;

        site.client.retry_for(WITHIN, || site.client.alter_topic_config("t", UNCLEAN, None)).await.unwrap();
        site.sleep(300).await;
        assert_eq!(leaders(&site.client, "t").await, [(follower, 1)]);
    });
}
