//! Quotas, measured in simulated time. A client may use ten seconds of its quota at once.

use std::time::Duration;

use ottla_client::{
    Client, ClientConfig, ClientError, ErrorCode,
    producer::{Producer, ProducerConfig},
    quota::{Entity, QuotaKind},
};
use ottla_core::env::Env;
use ottla_sim::{SimEnv, World, run};

use super::nodes::{ALL, all_are_in_sync, cluster, connect, read, roles, start_with, write};

async fn limit(client: &Client<SimEnv>, entity: &str, kind: QuotaKind, rate: Option<f64>) {
    client.alter_quotas(&Entity::from_components([(entity, None)]).unwrap(), &[(kind, rate)]).await.unwrap();
    client.env().sleep(Duration::from_secs(1)).await;
}

async fn seconds(world: &World, work: impl Future) -> u64 {
    let began = world.elapsed();
    work.await;
    (world.elapsed() - began).as_secs()
}

#[test]
fn byte_rates_hold_across_connections_and_spare_replication() {
    run(1, 0, async |world| {
        let (client, value) = (cluster(&world, 2).await, "x".repeat(9_900));
        let produce = async || {
            for _ in 0..30 {
                write(
                    &world,
                    &Producer::create(client.reconfigured(ClientConfig::new(ALL)), ProducerConfig::default())
                        .expect("the defaults are valid"),
                    "t",
                    0,
                    &value,
                )
                .await;
            }
        };
        limit(&client, "client-id", QuotaKind::Produce, Some(10_000.0)).await;
        limit(&client, "user", QuotaKind::Fetch, Some(2_000.0)).await;
        assert!((18..=21).contains(&seconds(&world, produce()).await));
        // A response has ten seconds' worth of the quota, which is two whole batches.
        let took = seconds(&world, async { assert_eq!(read(&client, "t", 0).await.len(), 30) }).await;
        assert!((120..=145).contains(&took), "{took} s");
        limit(&client, "client-id", QuotaKind::Produce, None).await;
        assert!(seconds(&world, produce()).await < 5);
        all_are_in_sync(&client).await;
    });
}

#[test]
fn a_throttle_longer_than_the_request_timeout_is_not_a_failure() {
    run(1, 0, async |world| {
        let client = cluster(&world, 2).await;
        limit(&client, "user", QuotaKind::Produce, Some(1_000.0)).await;
        let producer =
            Producer::create(client.clone(), ProducerConfig::default()).expect("the defaults are valid");
        write(&world, &producer, "t", 0, &"x".repeat(80_000)).await;
        let retries = client.retries();
        assert_eq!(
            (seconds(&world, write(&world, &producer, "t", 0, "x")).await, client.retries()),
            (70, retries)
        );
    });
}

#[test]
fn the_controller_limits_mutations_of_a_forwarded_client() {
    run(1, 0, async |world| {
        let client = cluster(&world, 2).await;
        let [_, leader, other] = roles(&client).await;
        limit(&client, "client-id", QuotaKind::Mutation, Some(1.0)).await;
        let create = async |node: i32, id: &str, name: &str| {
            client
                .reconfigured(ClientConfig {
                    client_id: id.into(),
                    ..ClientConfig::new(&format!("b{node}:9092"))
                })
                .create_topic(name, 20, 1, &[])
                .await
                .map(drop)
        };
        assert_eq!(create(leader, "a", "first").await, Ok(()));
        assert!(matches!(
            create(other, "a", "second").await,
            Err(ClientError::Broker(ErrorCode::ThrottlingQuotaExceeded, _))
        ));
        assert_eq!(create(other, "b", "second").await, Ok(()));
        world.sleep(Duration::from_secs(10)).await;
        assert_eq!(create(other, "a", "third").await, Ok(()));
    });
}

#[test]
fn connection_rates_hold_by_address_and_by_listener() {
    run(1, 0, async |world| {
        for (node, setting) in [
            (1, "max.connection.creation.rate"),
            (2, "listener.name.plaintext.max.connection.creation.rate"),
            (3, "num.partitions"),
        ] {
            start_with(&world, node, 2, 9093, &[(setting, "5")]);
        }
        let client = Client::new(world.boot("client"), ClientConfig::new(ALL));
        world.sleep(Duration::from_secs(10)).await;
        let hundred = async |node| {
            seconds(&world, async {
                for _ in 0..100 {
                    connect(&client, node).await;
                }
            })
            .await
        };
        assert_eq!(
            [hundred(1).await, hundred(2).await, hundred(3).await].map(|time| (9..=10).contains(&time)),
            [true, true, false]
        );
        limit(&client, "ip", QuotaKind::Connection, Some(2.0)).await;
        assert!((39..=41).contains(&hundred(3).await));
        let at_once = futures_util::future::join_all((0..20).map(|_| client.connection_to("b3:9092"))).await;
        assert!((1..=2).contains(&at_once.iter().flatten().count()));
    });
}
