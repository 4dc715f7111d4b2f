//! What `ottla cluster shape` and `ottla health` read from a cluster that is not at rest.

use std::time::Duration;

use ottla_admin::{
    shape::{Shape, Topic},
    status::Status,
};
use ottla_chaos::serve;
use ottla_client::{
    Client, ClientConfig,
    producer::{Producer, ProducerConfig},
};
use ottla_sim::{Crash, SimEnv, World};

use super::nodes::{SESSION, all_are_in, config, controller, start_with, until_so, write};
use crate::simulate;

const MINUTE: Duration = Duration::from_secs(60);

/// Starts the dedicated controllers 1 to 3 and the brokers 4 to 6, with `min.insync.replicas=2`. The brokers in `unsynced`
/// acknowledge from the page cache by default. The client starts at broker 4.
async fn cluster(world: &World, unsynced: &[i32]) -> Client<SimEnv> {
    for node in 1..=3 {
        let listeners = format!("CONTROLLER://b{node}:9093");
        start_with(world, node, 2, 9093, &[("process.roles", "controller"), ("listeners", &*listeners)]);
    }
    for node in 4..=6 {
        let (name, id) = (format!("b{node}"), node.to_string());
        let listeners = format!("PLAINTEXT://{name}:9092");
        let mut own = vec![("node.id", &*id), ("process.roles", "broker"), ("listeners", &*listeners)];
        own.extend(unsynced.contains(&node).then_some(("log.flush.interval.messages", "1000")));
        world.spawn(&name, serve(world.boot(&name), config(1, 2, 9093, &own)));
    }
    let client = Client::new(world.boot("client"), ClientConfig::new("b4:9092"));
    all_are_in(&client).await;
    client
}

async fn reassign(client: &Client<SimEnv>, topic: &str, replicas: &[i32]) {
    let outcomes = client.reassign(&[((topic.to_owned(), 0), Some(replicas.to_vec()))]).await;
    assert!(outcomes.expect("the controller responds").iter().all(|(_, outcome)| outcome.is_ok()));
}

/// Creates a topic with one partition on these brokers, and waits until every broker knows it.
async fn create(world: &World, client: &Client<SimEnv>, topic: &str, replicas: &[i32]) {
    client.retry_for(MINUTE, || client.create_topic(topic, 1, 1, &[])).await.expect("the topic is created");
    reassign(client, topic, replicas).await;
    let has_ended = || async { client.reassignments().await.is_ok_and(|ongoing| ongoing.is_empty()) };
    until_so(client.env(), MINUTE, "the reassignment ends", has_ended).await;
    world.sleep(SESSION).await;
}

async fn shape(client: &Client<SimEnv>) -> Shape {
    Shape::read(client).await.expect("a broker responds")
}

fn topic<'a>(shape: &'a Shape, name: &str) -> &'a Topic {
    shape.topics.iter().find(|topic| topic.name == name).expect("the topic is listed")
}

#[test]
fn a_broker_that_has_just_hung_is_not_read_as_healthy() {
    simulate(1, 0, |world| async move {
        let client = cluster(&world, &[]).await;
        create(&world, &client, "t", &[4, 5, 6]).await;
        // Reading waits for the broker longer than its session lasts.
        world.hold("b5");
        let shape = shape(&client).await;
        assert!(shape.brokers.iter().all(|broker| broker.is_fenced == (broker.id == 5)), "{shape:?}");
        assert!(!topic(&shape, "t").partitions[0].in_sync.contains(&5), "{shape:?}");
    });
}

#[test]
fn an_active_broker_that_does_not_respond_is_read_as_silent() {
    simulate(1, 0, |world| async move {
        let client = cluster(&world, &[]).await;
        world.block("client", "b5", true);
        let shape = shape(&client).await;
        let states: Vec<_> = shape.brokers.iter().map(|b| (b.id, b.is_fenced, b.is_silent)).collect();
        assert_eq!(states, [(4, false, false), (5, false, true), (6, false, false)]);
    });
}

#[test]
fn a_voter_that_has_just_died_is_read_as_missing() {
    simulate(1, 0, |world| async move {
        let client = cluster(&world, &[]).await;
        let missing = async || shape(&client).await.quorum.expect("the quorum is described").missing;
        assert!(missing().await.is_empty());
        let follower = controller(&client).await % 3 + 1;
        world.crash(&format!("b{follower}"), Crash::Process).await;
        assert_eq!(missing().await, [follower]);
    });
}

#[test]
fn inherited_settings_do_not_depend_on_the_broker_that_is_asked() {
    simulate(1, 0, |world| async move {
        let client = cluster(&world, &[5, 6]).await;
        for (name, broker) in [("synced", 4), ("unsynced", 6), ("own", 6)] {
            create(&world, &client, name, &[broker]).await;
        }
        client.alter_topic_config("own", "flush.messages", Some("1")).await.expect("the setting is valid");
        for is_down in [false, true] {
            if is_down {
                world.crash("b6", Crash::Process).await;
            }
            world.sleep(2 * SESSION).await;
            for address in ["b4:9092", "b5:9092"] {
                let shape = shape(&client.reconfigured(ClientConfig::new(address))).await;
                let read = ["synced", "unsynced", "own"].map(|name| topic(&shape, name).flush_messages);
                assert_eq!(read, [Some(1), Some(1_000), Some(1)], "through {address}: {shape:?}");
            }
        }
    });
}

#[test]
fn replicas_that_are_being_added_do_not_count_for_min_insync_replicas() {
    simulate(1, 0, |world| async move {
        let client = cluster(&world, &[]).await;
        for (name, replicas) in [("moved", &[4][..]), ("grown", &[4][..]), ("short", &[4, 6][..])] {
            create(&world, &client, name, replicas).await;
        }
        // No reassignment to a broker that is down can end.
        world.crash("b6", Crash::Process).await;
        world.sleep(2 * SESSION).await;
        reassign(&client, "moved", &[6]).await;
        reassign(&client, "grown", &[4, 6]).await;
        world.sleep(SESSION).await;

        let producer = Producer::create(client.clone(), ProducerConfig::default()).expect("a producer");
        for name in ["moved", "grown"] {
            write(&world, &producer, name, 0, "acknowledged with acks=all").await;
        }
        let (status, _) = Status::ask(&client).await.expect("a broker responds");
        assert_eq!(status.below_min_in_sync, ["short-0 (led by 4)"]);
        assert!(status.too_few_replicas.keys().eq(["grown", "moved"]), "{:?}", status.too_few_replicas);

        let shape = shape(&client).await;
        assert_eq!(shape.reassigning, ["grown-0", "moved-0"]);
        let moved = &topic(&shape, "moved").partitions[0];
        assert_eq!((moved.adding.clone(), moved.removing.clone()), (vec![6], vec![4]));
    });
}
