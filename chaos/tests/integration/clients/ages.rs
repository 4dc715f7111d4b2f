//! When records and offsets begin to age, and that idle partitions age too.

use std::time::Duration;

use ottla_client::{
    Client, ClientConfig,
    producer::{Producer, ProducerConfig, ProducerRecord},
};
use ottla_core::env::Env;
use ottla_net::messages::{
    ApiKey,
    generated::consumer_group_heartbeat::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse},
};
use ottla_sim::{Crash, SimEnv, World};

use super::nodes::{ALL, NODES, all_are_in, leaders, read, start_with, until_so};
use crate::simulate;

const SETTINGS: [(&str, &str); 3] = [
    ("log.flush.offset.checkpoint.interval.ms", "1000"),
    ("log.cleaner.backoff.ms", "1000"),
    ("offsets.retention.minutes", "1"),
];
const TIMEOUT: Duration = Duration::from_secs(20);

async fn start(world: &World, replicas: i16, settings: &[(&str, &str)]) -> Client<SimEnv> {
    (1..=3).for_each(|node| start_with(world, node, 2, 9093, &SETTINGS));
    let client = Client::new(world.boot("client"), ClientConfig::new(ALL));
    all_are_in(&client).await;
    let settings = Vec::from_iter(settings.iter().map(|(name, value)| (name.to_string(), value.to_string())));
    client.retry_for(TIMEOUT, || client.create_topic("t", 1, replicas, &settings)).await.unwrap();
    client
}

async fn write(world: &World, client: &Client<SimEnv>, record: ProducerRecord) {
    let producer = Producer::create(client.clone(), ProducerConfig::default()).unwrap();
    world.spawn("client", async move { _ = producer.deliver(record).await.unwrap() });
    client.env().sleep(Duration::from_secs(1)).await;
}

async fn lose_power(world: &World, client: &Client<SimEnv>) {
    for node in NODES {
        world.crash(node, Crash::Power).await;
    }
    (1..=3).for_each(|node| start_with(world, node, 2, 9093, &SETTINGS));
    all_are_in(client).await;
}

#[test]
fn old_records_age_from_their_first_arrival_also_after_a_move_and_a_restart() {
    simulate(1, 0, |world| async move {
        let client = start(&world, 1, &[("retention.ms", "60000")]).await;
        let env = client.env().clone();
        let (arrived, month_ago) = (env.now(), env.wall().0 - 30 * 86_400_000);
        let at = |seconds| env.sleep_until(arrived + Duration::from_secs(seconds));
        write(
            &world,
            &client,
            ProducerRecord { timestamp: Some(month_ago), ..ProducerRecord::new("t", "old") },
        )
        .await;

        at(30).await;
        let other = leaders(&client, "t").await[0].0 % 3 + 1;
        client.reassign(&[(("t".to_owned(), 0), Some(vec![other]))]).await.unwrap();
        until_so(&env, TIMEOUT, "the move", || async { leaders(&client, "t").await[0].0 == other }).await;
        at(40).await;
        lose_power(&world, &client).await;

        at(55).await;
        assert_eq!(read(&client, "t", 0).await, ["old"]);
        at(70).await;
        assert_eq!(read(&client, "t", 0).await, [""; 0]);
    });
}

#[test]
fn an_idle_partition_is_compacted_by_its_deadline_and_keeps_records_without_keys() {
    simulate(2, 0, |world| async move {
        let client = start(&world, 3, &[("max.compaction.lag.ms", "30000")]).await;
        // A timestamp in the future does not move the deadline.
        let timestamp = Some(client.env().wall().0 + 1_800_000);
        write(&world, &client, ProducerRecord { timestamp, ..ProducerRecord::new("t", "no key") }).await;
        client.alter_topic_configs("t", &[("cleanup.policy", Some("compact"))]).await.unwrap();
        for value in ["secret", "erased"] {
            write(
                &world,
                &client,
                ProducerRecord { key: Some("a".into()), ..ProducerRecord::new("t", value) },
            )
            .await;
        }
        assert_eq!(read(&client, "t", 0).await, ["no key", "secret", "erased"]);
        client.env().sleep(Duration::from_secs(35)).await;
        assert_eq!(read(&client, "t", 0).await, ["no key", "erased"]);
    });
}

#[test]
fn the_offsets_of_a_consumer_group_age_from_when_it_emptied() {
    simulate(3, 0, |world| async move {
        let client = start(&world, 3, &[]).await;
        let env = client.env().clone();
        let offsets = [(("t".to_owned(), 0), 0)].into();
        client.retry_for(TIMEOUT, || client.commit_for("g", &offsets)).await.unwrap();
        let connection = client.connection_to(&client.find_coordinator("g").await.unwrap()).await.unwrap();
        let heartbeat = async |member_epoch| {
            let request = ConsumerGroupHeartbeatRequest {
                group_id: "g".into(),
                member_id: "member".into(),
                member_epoch,
                rebalance_timeout_ms: 10_000,
                subscribed_topic_names: Some(vec!["t".into()]),
                topic_partitions: (member_epoch == 0).then(Vec::new),
                ..Default::default()
            };
            let response: ConsumerGroupHeartbeatResponse =
                connection.call(ApiKey::ConsumerGroupHeartbeat, &request).await.unwrap();
            assert_eq!(response.error_code, 0);
            response.member_epoch
        };
        let mut epoch = 0;
        for _ in 0..20 {
            epoch = heartbeat(epoch).await;
            env.sleep(Duration::from_secs(5)).await;
        }
        heartbeat(-1).await;
        let left = env.now();
        let committed_at = async |seconds| {
            env.sleep_until(left + Duration::from_secs(seconds)).await;
            client.retry_for(TIMEOUT, || client.committed("g")).await.unwrap()
        };
        assert_eq!(committed_at(25).await, offsets);
        lose_power(&world, &client).await;
        assert_eq!(committed_at(50).await, offsets);
        assert!(committed_at(70).await.is_empty());
    });
}
