//! The log that a new coordinator has to replay.

use std::time::Duration;

use ottla_client::{Client, ClientConfig};
use ottla_core::{env::Env, limits::INTERNAL_SEGMENT_MAX_BYTES};
use ottla_sim::Crash;

use super::nodes::{ALL, all_are_in, start_with};
use crate::simulate;

#[test]
fn a_log_of_many_commits_waits_for_no_checkpoint_and_no_backoff() {
    const HOUR: &str = "3600000";
    const COMMITS: i64 = 200;
    const PARTITIONS: i32 = 10;
    simulate(1, 0, |world| async move {
        let slow = [("log.flush.offset.checkpoint.interval.ms", HOUR)];
        (1..=3).for_each(|node| start_with(&world, node, 2, 9093, &slow));
        let client = Client::new(world.boot("client"), ClientConfig::new(ALL));
        all_are_in(&client).await;
        client.create_topic("t", PARTITIONS, 3, &[]).await.expect("it is made");
        // Each record has the group's name: the commits fill five segments.
        let group = "g".repeat(10_000);
        let offsets = |at| (0..PARTITIONS).map(|partition| (("t".to_owned(), partition), at)).collect();
        for at in 1..=COMMITS {
            world.sleep(Duration::from_millis(50)).await;
            client.commit_for(&group, &offsets(at)).await.expect("it is committed");
            for node in ["b1", "b2", "b3"] {
                let logs = world.files(node).into_iter().filter(|(path, _)| path.ends_with(".log"));
                let bytes: u64 = logs.map(|(_, bytes)| bytes).sum();
                assert!(
                    bytes < 2 * INTERNAL_SEGMENT_MAX_BYTES,
                    "{node} has {bytes} bytes after {at} commits"
                );
            }
        }
        for node in 1..=3 {
            world.crash(&format!("b{node}"), Crash::Power).await;
        }
        (1..=3).for_each(|node| start_with(&world, node, 2, 9093, &slow));
        let deadline = client.env().now() + Duration::from_secs(60);
        let committed = client.retry(deadline, || client.committed(&group)).await;
        assert_eq!(committed.expect("the group is served"), offsets(COMMITS));
    });
}

#[test]
fn a_pause_for_a_backup_holds_for_a_log_of_many_commits() {
    const BACKOFF: &str = "log.cleaner.backoff.ms";
    const ALONE: [(&str, &str); 3] = [
        ("controller.quorum.voters", "1@b1:9093"),
        ("default.replication.factor", "1"),
        ("offsets.topic.replication.factor", "1"),
    ];
    simulate(1, 0, |world| async move {
        start_with(&world, 1, 1, 9093, &ALONE);
        let client = Client::new(world.boot("client"), ClientConfig::new("b1:9092"));
        let timeout = Duration::from_secs(30);
        client.retry_for(timeout, || client.create_topic("t", 10, 1, &[])).await.expect("it is created");
        client.alter_broker_config(None, BACKOFF, Some("86400000")).await.expect("the setting is dynamic");
        // Each record has the group's name, so the commits fill a segment.
        let group = "g".repeat(10_000);
        let offsets = (0..10).map(|partition| (("t".to_owned(), partition), 1_i64)).collect();
        for _ in 0..50 {
            client.retry_for(timeout, || client.commit_for(&group, &offsets)).await.expect("it is committed");
        }
        let log_bytes = || {
            let logs = world.files("b1").into_iter().filter(|(path, _)| path.ends_with(".log"));
            logs.map(|(_, bytes)| bytes).sum::<u64>()
        };
        world.sleep(Duration::from_secs(20)).await;
        assert!(log_bytes() > INTERNAL_SEGMENT_MAX_BYTES, "the log was compacted during the pause");

        client.alter_broker_config(None, BACKOFF, None).await.expect("the setting is dynamic");
        world.sleep(Duration::from_secs(20)).await;
        assert!(log_bytes() < INTERNAL_SEGMENT_MAX_BYTES, "compaction has not resumed");
    });
}
