//! Topics that are deleted, and created again with the same name.

use std::time::Duration;

use ottla_chaos::serve;
use ottla_client::{
    Client, ClientConfig,
    consumer::{Consumer, ConsumerConfig, Position},
    producer::{Producer, ProducerConfig},
};
use ottla_core::{config::BrokerConfig, env::Env};
use ottla_sim::{Crash, World};

use super::nodes::{ALL, NODES, cluster, controller, roles, until_so, write};
use crate::simulate;

/// A coordinator that took in the end of a topic and the beginning of the next one with its name at once kept what groups had
/// committed: they skipped the records of the new topic.
#[test]
fn a_topic_that_is_created_again_has_no_offsets_of_the_old_one() {
    let tried = (10..20).filter(|seed| {
        simulate(*seed, 0, |world| async move {
            let client = cluster(&world, 2).await;
            let deadline = client.env().now() + Duration::from_secs(20);
            let found = client.retry(deadline, || client.find_coordinator("g")).await.expect("there is one");
            let offsets = [(("t".to_owned(), 0), 7)].into();
            client.retry(deadline, || client.commit_for("g", &offsets)).await.expect("it is committed");
            let controller = NODES[controller(&client).await as usize - 1];
            if found[..2] == *controller {
                return false;
            }
            world.hold(&found[..2]);
            // A client that knows no other broker asks this one.
            let config = ClientConfig::new(&format!("{controller}:9092"));
            let asks = || Client::new(client.env().clone(), config.clone());
            asks().delete_topic("t").await.expect("the controller is there");
            asks().create_topic("t", 6, 3, &[]).await.expect("the controller is there");
            world.release(&found[..2]);
            let are_gone = || async { client.committed("g").await.is_ok_and(|left| left.is_empty()) };
            until_so(client.env(), Duration::from_secs(10), "its offsets are gone", are_gone).await;
            true
        })
    });
    assert!(0 < tried.count(), "no coordinator was on another node than the controller");
}

/// A consumer went on where it stood in the old topic, and skipped the first records of the new one.
#[test]
fn a_topic_that_is_created_again_is_read_from_its_start() {
    simulate(1, 0, |world| async move {
        let client = cluster(&world, 2).await;
        let producer = Producer::create(client.clone(), ProducerConfig::default()).expect("it can be");
        write(&world, &producer, "t", 0, "old").await;
        let mut consumer = Consumer::new(
            Client::new(client.env().clone(), ClientConfig::new(ALL)),
            ConsumerConfig::default(),
        );
        consumer.assign("t", 0, Position::Earliest).await.expect("it has a leader");
        assert!(consumer.next().await.expect("it can be read").is_some());
        client.delete_topic("t").await.expect("it is there");
        let deadline = client.env().now() + Duration::from_secs(20);
        client.retry(deadline, || client.create_topic("t", 6, 3, &[])).await.expect("it is made");
        for value in ["first", "second"] {
            write(&world, &producer, "t", 0, value).await;
        }
        let mut values = Vec::new();
        while values.len() < 2 {
            assert!(client.env().now() < deadline, "only {values:?} came");
            // While the client learns of the new topic, reads fail.
            match consumer.next().await {
                Ok(Some(record)) => values.push(record.value.expect("a value")),
                _ => client.env().sleep(Duration::from_millis(100)).await,
            }
        }
        assert_eq!(values, ["first", "second"]);
    });
}

/// A partition that was opened with nothing in it was not known to stand in the checkpoints later: what they said of it was
/// taken for the next topic of its name.
#[test]
fn a_topic_that_is_created_again_keeps_its_records_through_a_crash() {
    for seed in 0..16u64 {
        simulate(seed, 0, move |world| async move {
            let chosen = |bit: u32| seed & (1 << bit) != 0;
            start_alone(&world);
            let env = world.boot("client");
            let client = Client::new(env.clone(), ClientConfig::new("b1:9092"));
            let deadline = || env.now() + Duration::from_secs(30);
            client.retry(deadline(), || client.create_topic("t", 1, 1, &[])).await.expect("it is made");
            let restart = async |how| {
                world.crash("b1", how).await;
                start_alone(&world);
            };
            if chosen(0) {
                restart(Crash::Process).await;
            }
            let producer = Producer::create(client.clone(), ProducerConfig::default()).expect("it can be");
            let written = async |count: usize| {
                for _ in 0..count {
                    write(&world, &producer, "t", 0, "kept").await;
                }
            };
            written(20).await;
            if chosen(1) {
                client.delete_records("t", 0, 10).await.expect("they are there");
            }
            // A checkpoint comes within a minute.
            env.sleep(Duration::from_secs(70)).await;
            client.delete_topic("t").await.expect("it is there");
            client.retry(deadline(), || client.create_topic("t", 1, 1, &[])).await.expect("it is made");
            let count = if chosen(2) { 15 } else { 25 };
            written(count).await;
            restart(if chosen(3) { Crash::Process } else { Crash::Power }).await;
            client.retry(deadline(), || client.list_offset("t", 0, -1)).await.expect("it is led");
            assert_eq!(client.list_offset("t", 0, -2).await.expect("it is led"), 0, "seed {seed}");
            assert_eq!(client.list_offset("t", 0, -1).await.expect("it is led"), count as i64, "seed {seed}");
        });
    }
}

/// One broker alone, with Kafka's intervals.
fn start_alone(world: &World) {
    let mut config = BrokerConfig::default();
    for (name, value) in
        [("listeners", "PLAINTEXT://b1:9092"), ("log.dirs", "data"), ("ottla.http.listener", "")]
    {
        config.set(name, value).expect("it is legal");
    }
    let env = world.boot("b1");
    world.spawn("b1", serve(env, config));
}

/// A broker that had no answer from the controller sent the deletion again, and with it went the next topic of the name.
#[test]
fn a_deletion_whose_answer_is_lost_is_not_repeated() {
    simulate(1, 0, |world| async move {
        let client = cluster(&world, 2).await;
        let env = client.env().clone();
        let [controller, _, other] = roles(&client).await;
        let of = |node: i32| Client::new(env.clone(), ClientConfig::new(&format!("b{node}:9092")));
        let (through, beside) = (of(other), of(controller));
        // From now on there is a connection for what is passed on.
        through.create_topic("other", 1, 3, &[]).await.expect("it is made");
        let [answers, to] = [controller, other].map(|node| NODES[node as usize - 1]);
        world.block(answers, to, true);
        world.spawn("client", async move { drop(through.delete_topic("t").await) });
        let is_gone = || async { beside.topic_configs("t").await.is_err() };
        until_so(&env, Duration::from_secs(10), "the topic is deleted", is_gone).await;
        let deadline = env.now() + Duration::from_secs(30);
        beside.retry(deadline, || beside.create_topic("t", 1, 3, &[])).await.expect("it is made");
        env.sleep(Duration::from_secs(5)).await;
        world.block(answers, to, false);
        env.sleep(Duration::from_secs(20)).await;
        beside.topic_configs("t").await.expect("nobody has deleted the new topic");
    });
}
