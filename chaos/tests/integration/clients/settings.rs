//! Settings that decide how a broker answers.

use std::time::Duration;

use ottla_client::{
    Client, ClientConfig,
    producer::{Producer, ProducerConfig, ProducerRecord},
};
use ottla_core::{env::Env, errors::ErrorCode};
use ottla_net::messages::{
    ApiKey,
    generated::{
        broker_registration::{BrokerRegistrationRequest, BrokerRegistrationResponse, request::Feature},
        consumer_group_heartbeat::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse},
        metadata::{MetadataRequest, MetadataResponse, request::MetadataRequestTopic},
    },
};

use super::nodes::{
    ALL, NODES, SESSION, all_are_in, all_are_in_sync, cluster, connect, controller, leaders, read,
    start_with, until_so,
};
use crate::simulate;

#[test]
fn a_broker_answers_by_its_own_settings() {
    simulate(1, 0, |world| async move {
        for node in 1..=3 {
            let own = [
                ("num.partitions", &*node.to_string()),
                ("group.coordinator.rebalance.protocols", "classic"),
            ];
            start_with(&world, node, 2, 9093, &own);
        }
        let client = Client::new(world.boot("client"), ClientConfig::new(ALL));
        all_are_in(&client).await;
        for (node, name) in [(1, "a"), (2, "b"), (3, "c")] {
            let connection = connect(&client, node).await;
            let topics = Some(vec![MetadataRequestTopic { name: Some(name.into()), ..Default::default() }]);
            let request = MetadataRequest { topics, allow_auto_topic_creation: true, ..Default::default() };
            let _: MetadataResponse = connection.call(ApiKey::Metadata, &request).await.expect("it answers");
            let is_made = || async { leaders(&client, name).await.len() == node as usize };
            until_so(client.env(), SESSION, "the topic has the partitions of its broker", is_made).await;
            let beat = ConsumerGroupHeartbeatRequest { group_id: "g".into(), ..Default::default() };
            let refused: ConsumerGroupHeartbeatResponse =
                connection.call(ApiKey::ConsumerGroupHeartbeat, &beat).await.expect("it answers");
            assert_eq!(refused.error_code, ErrorCode::UnsupportedVersion.code());
        }
    });
}

#[test]
fn a_setting_without_effect_is_refused_only_if_a_guarantee_depends_on_it() {
    simulate(2, 0, |world| async move {
        let client = cluster(&world, 2).await;
        for (name, value, is_accepted) in [
            ("preallocate", "true", true),
            ("compression.lz4.level", "17", true),
            ("remote.storage.enable", "true", false),
        ] {
            let created = client.create_topic(name, 1, 3, &[(name.into(), value.into())]).await;
            assert_eq!(created.is_ok(), is_accepted, "{name}: {created:?}");
        }
    });
}

#[test]
fn a_broker_that_is_too_old_or_too_new_is_not_registered() {
    simulate(3, 0, |world| async move {
        let client = cluster(&world, 2).await;
        let cluster_id = client.describe_cluster().await.expect("it answers").cluster_id;
        let address = format!("b{}:9093", controller(&client).await);
        let controller = Client::new(client.env().clone(), ClientConfig::new(&address));
        for (level, code) in
            [(6, ErrorCode::UnsupportedVersion), (8, ErrorCode::UnsupportedVersion), (7, ErrorCode::None)]
        {
            let reads = Feature {
                name: "ottla.version".into(),
                min_supported_version: level,
                max_supported_version: level,
            };
            let request = BrokerRegistrationRequest {
                broker_id: 4,
                cluster_id: cluster_id.clone(),
                features: vec![reads],
                ..Default::default()
            };
            let answer: BrokerRegistrationResponse =
                controller.call(ApiKey::BrokerRegistration, &request).await.expect("it answers");
            assert_eq!(answer.error_code, code.code(), "{level}");
        }
    });
}

#[test]
fn a_leader_that_was_paused_removes_nothing_by_its_old_retention() {
    // One of them is the controller.
    for (at, paused) in NODES.into_iter().enumerate() {
        simulate(4, 0, move |world| async move {
            let client = cluster(&world, 2).await;
            let env = client.env().clone();
            client
                .create_topic("kept", 3, 3, &[("retention.ms".into(), "60000".into())])
                .await
                .expect("it is made");
            all_are_in_sync(&client).await;
            let producer = Producer::create(client.clone(), ProducerConfig::default()).expect("it can be");
            for partition in 0..3 {
                let record =
                    ProducerRecord { partition: Some(partition), ..ProducerRecord::new("kept", "x") };
                producer.deliver(record).await.expect("it is acknowledged");
            }
            env.sleep(2 * SESSION).await;
            let before = leaders(&client, "kept").await;
            world.hold(paused);
            env.sleep(5 * SESSION).await;
            let other = Client::new(env.clone(), ClientConfig::new(&format!("{}:9092", NODES[(at + 1) % 3])));
            other.alter_topic_config("kept", "retention.ms", Some("-1")).await.expect("two of three decide");
            env.sleep(Duration::from_secs(60)).await;
            world.release(paused);
            env.sleep(5 * SESSION).await;
            other.elect(None, false).await.expect("it is in sync again");
            let leads_again = || async { leaders(&other, "kept").await == before };
            until_so(&env, SESSION, "the node leads again", leads_again).await;
            for partition in 0..3 {
                assert_eq!(read(&other, "kept", partition).await, ["x"], "{paused} was paused");
            }
        });
    }
}
