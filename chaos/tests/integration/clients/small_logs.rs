//! A broker with many partitions checkpoints a small log without a producer snapshot.

use std::{future::ready, time::Duration};

use ottla_client::{
    Client, ClientConfig,
    producer::{Producer, ProducerConfig},
};
use ottla_core::log::checkpoint::RECOVERY_POINT_FILE;

use super::nodes::{start_with, until_so, write};
use crate::simulate;

const ALONE: [(&str, &str); 4] = [
    ("controller.quorum.voters", "1@b1:9093"),
    ("default.replication.factor", "1"),
    ("ottla.lazy.partitions", "0"),
    ("log.flush.offset.checkpoint.interval.ms", "120000"),
];

#[test]
fn deleted_records_leave_the_disk_before_the_next_checkpoint_and_their_producer_stays() {
    simulate(1, 0, |world| async move {
        start_with(&world, 1, 1, 9093, &ALONE);
        let client = Client::new(world.boot("client"), ClientConfig::new("b1:9092"));
        let (env, patience) = (client.env(), Duration::from_secs(300));
        client.retry_for(patience, || client.create_topic("t", 1, 1, &[])).await.unwrap();
        let producer = Producer::create(client.clone(), ProducerConfig::default()).unwrap();
        write(&world, &producer, "t", 0, "value").await;
        let find = |ending: &str| world.files("b1").into_iter().find(|(path, _)| path.ends_with(ending));
        let is_covered = || {
            let text = find(RECOVERY_POINT_FILE).and_then(|(path, _)| world.read_file("b1", &path));
            ready(text.is_some_and(|text| String::from_utf8_lossy(&text).contains("\nt 0 1\n")))
        };
        until_so(env, patience, "a checkpoint", is_covered).await;
        let (segment, snapshot) = ("t-0/00000000000000000000.log", "t-0/00000000000000000001.snapshot");
        assert!(find(segment).is_some() && find(snapshot).is_none());

        client.delete_records("t", 0, 1).await.unwrap();
        until_so(env, Duration::from_secs(10), "the segment is deleted", || ready(find(segment).is_none()))
            .await;
        assert!(find(snapshot).is_some_and(|(_, size)| 0 < size));
    });
}
