//! Programs that use `ottla-client` while brokers are away or stand still.

use std::time::Duration;

use ottla_client::{
    Client, ClientConfig, ClientError, ErrorCode,
    consumer::{Consumer, ConsumerConfig, Position},
    group::{GroupConfig, GroupConsumer, Protocol},
    producer::{Producer, ProducerConfig, ProducerRecord},
};
use ottla_core::env::{Env, until};
use ottla_sim::{Crash, SimEnv, World};
use ottla_twin::client::{store, tests};

use super::nodes::{NODES, cluster, leaders, start, until_so};
use crate::simulate;

const WITHIN: Duration = Duration::from_secs(30);

/// Runs a program beside a cluster of three: its tasks belong to its own node, and end with that.
pub(crate) fn program<F: Future<Output = ()> + Send + 'static>(
    seed: u64,
    main: impl FnOnce(World, Client<SimEnv>) -> F + Send + 'static,
) {
    simulate(seed, 0, |world| async move {
        let client = cluster(&world, 2).await;
        let (done, is_done) = tokio::sync::oneshot::channel();
        let main = main(world.clone(), client);
        world.spawn("client", async move {
            main.await;
            done.send(()).expect("the test waits");
        });
        is_done.await.expect("it ends");
    });
}

#[test]
fn the_tests_that_real_brokers_get_too() {
    for (at, test) in tests().into_iter().enumerate() {
        println!("{}", test.name);
        program(21 + at as u64, |_, client| test.run(client));
    }
}

fn member(client: &Client<SimEnv>, protocol: Protocol) -> GroupConsumer<SimEnv> {
    let config = GroupConfig { protocol, auto_commit: None, ..GroupConfig::new("g", &["t"]) };
    GroupConsumer::new(client.clone(), config, Box::new(|_| {}))
}

/// A producer that knew its topic took no record while the brokers were away for a moment.
#[test]
fn records_are_taken_while_brokers_are_away() {
    program(25, |world, client| async move {
        let env = client.env().clone();
        let producer = Producer::create(client.clone(), ProducerConfig::default()).expect("it can be");
        producer.deliver(ProducerRecord::new("t", "before")).await.expect("it is stored");
        for node in NODES {
            world.hold(node);
        }
        let began = env.now();
        let receipt = producer.post(ProducerRecord::new("t", "meanwhile")).await;
        assert!(env.now().since(began) < Duration::from_millis(100));
        env.sleep(Duration::from_secs(4)).await;
        for node in NODES {
            world.release(node);
        }
        receipt.await.expect("it is stored once they are back");
    });
}

/// A record was stored, its answer was lost, and then no broker could be reached. Its error said that nothing had been sent.
#[test]
fn a_record_that_may_be_stored_fails_with_an_error_that_says_so() {
    program(27, |world, client| async move {
        let config = ProducerConfig { delivery_timeout: Duration::from_secs(5), ..ProducerConfig::default() };
        let producer = Producer::create(client.clone(), config).expect("the settings fit");
        let record = |value| ProducerRecord { partition: Some(0), ..ProducerRecord::new("t", value) };
        producer.deliver(record("before")).await.expect("it is stored");
        NODES.iter().for_each(|node| world.block(node, "client", true));
        let mut receipt = producer.post(record("in doubt")).await;
        client.env().sleep(Duration::from_secs(1)).await;
        world.reset_connections("client");
        for node in NODES {
            world.crash(node, Crash::Process).await;
            // The machine is back without a broker, and refuses connections.
            world.boot(node);
            world.block(node, "client", false);
        }
        let mut last_try = None;
        let failed = loop {
            last_try = producer.last_retriable_error().or(last_try);
            if let Some(failed) = until(client.env().sleep(Duration::from_millis(1)), &mut receipt).await {
                break failed;
            }
        };
        assert!(matches!(last_try, Some(ClientError::Connect(_))), "{last_try:?}: {failed:?}");
        assert!(matches!(failed, Err(ClientError::Disconnected | ClientError::Timeout)), "{failed:?}");
    });
}

/// A commit failed at once while its coordinator was away, and the programs that made it ended.
#[test]
fn a_commit_waits_for_its_coordinator() {
    program(38, |world, client| async move {
        store(&client, "t", 0..50).await;
        let mut member = member(&client, Protocol::Classic);
        while member.poll().await.expect("it is in").is_empty() {}
        for node in NODES {
            world.crash(node, Crash::Process).await;
        }
        let restarted = world.clone();
        client.env().spawn("operator", async move {
            restarted.sleep(Duration::from_secs(5)).await;
            (1..=3).for_each(|node| start(&restarted, node, 2));
        });
        member.commit().await.expect("it is tried again");
    });
}

/// Tasks that waited for room all woke for each batch that was stored, and most of them slept again.
#[test]
fn many_tasks_share_a_small_buffer() {
    program(33, |_, client| async move {
        let env = client.env().clone();
        let config = ProducerConfig { buffer_bytes: 200_000, ..ProducerConfig::default() };
        let producer = Producer::create(client, config).expect("it can be");
        let began = env.now();
        let (stored, mut are_stored) = tokio::sync::mpsc::unbounded_channel();
        for _ in 0..5_000 {
            let (producer, stored) = (producer.clone(), stored.clone());
            env.spawn("sender", async move {
                stored
                    .send(producer.deliver(ProducerRecord::new("t", vec![b'x'; 20_000])).await)
                    .expect("the test waits");
            });
        }
        for _ in 0..5_000 {
            are_stored.recv().await.expect("each task answers").expect("it is stored");
        }
        let rate = 5_000.0 / env.now().since(began).as_secs_f64();
        assert!(200.0 < rate, "{rate} records a second");
    });
}

/// With acks=0 nobody waits for the broker, and all that was sent stayed in memory.
#[test]
fn records_that_nobody_acknowledges_wait_for_room_too() {
    program(34, |world, client| async move {
        let env = client.env().clone();
        let config =
            ProducerConfig { acks: 0, idempotent: false, buffer_bytes: 1 << 20, ..ProducerConfig::default() };
        let producer = Producer::create(client, config).expect("it can be");
        producer.deliver(ProducerRecord::new("t", "before")).await.expect("it is sent");
        NODES.iter().for_each(|node| world.hold(node));
        let mut taken = 0;
        let sending = async {
            loop {
                assert_eq!(producer.post(ProducerRecord::new("t", vec![b'x'; 10_000])).await.refusal(), None);
                taken += 1;
            }
        };
        assert!(until(env.sleep(Duration::from_secs(3)), sending).await.is_none());
        assert!((100..2_000).contains(&taken), "{taken} records of 10 kB were taken");
        NODES.iter().for_each(|node| world.release(node));
        until(env.sleep(WITHIN), producer.flush()).await.expect("it goes on").expect("all are stored");
    });
}

/// A program had no way to tell its user why it waits.
#[test]
fn a_producer_tells_why_its_records_wait() {
    program(27, |world, client| async move {
        let env = client.env().clone();
        let producer = Producer::create(client.clone(), ProducerConfig::default()).expect("it can be");
        producer.deliver(ProducerRecord::new("t", "before")).await.expect("it is stored");
        client.alter_topic_config("t", "min.insync.replicas", Some("3")).await.expect("it changes");
        world.crash(NODES[2], Crash::Process).await;
        let is_missed = || async { leaders(&client, "t").await.iter().all(|(_, in_sync)| *in_sync == 2) };
        until_so(&env, WITHIN, "the node is missed", is_missed).await;
        let receipt = producer.post(ProducerRecord::new("t", "meanwhile")).await;
        let is_told = || async {
            matches!(
                producer.last_retriable_error(),
                Some(ClientError::Broker(ErrorCode::NotEnoughReplicas, _))
            )
        };
        until_so(&env, WITHIN, "it tells", is_told).await;
        start(&world, 3, 2);
        receipt.await.expect("it is stored once they are back");
        assert!(producer.last_retriable_error().is_none());
    });
}

/// A consumer without partitions, or without brokers, kept a core busy.
#[test]
fn polls_that_have_nothing_to_do_wait() {
    program(26, |world, client| async move {
        let env = client.env().clone();
        let mut consumer = Consumer::new(client.clone(), ConsumerConfig::default());
        consumer.set_patience(Duration::ZERO);
        let mut polls = 0;
        let began = env.now();
        while env.now().since(began) < Duration::from_secs(5) {
            consumer.poll().await.expect("nothing is assigned");
            polls += 1;
        }
        assert!(polls <= 11, "{polls} polls in 5 s");
        consumer.assign("t", 0, Position::Earliest).await.expect("it is there");
        for node in NODES {
            world.crash(node, Crash::Process).await;
        }
        let (began, mut failures) = (env.now(), 0);
        while env.now().since(began) < Duration::from_secs(10) {
            failures += usize::from(consumer.poll().await.is_err());
        }
        assert!((1..40).contains(&failures), "{failures} failures in 10 s");
    });
}

/// A client that knows nothing yet, and waits so long for an answer.
fn fresh(client: &Client<SimEnv>, request_timeout: Duration) -> Client<SimEnv> {
    Client::new(client.env().clone(), ClientConfig { request_timeout, ..client.config().clone() })
}

/// Each caller tried for itself, one after the other: the last of a hundred heard after an hour that nobody answers.
#[test]
fn all_callers_hear_soon_that_no_broker_answers() {
    program(29, |world, client| async move {
        for node in NODES {
            world.hold(node);
        }
        let (env, client) = (client.env().clone(), fresh(&client, WITHIN));
        let producer = Producer::create(client, ProducerConfig::default()).expect("it can be");
        let began = env.now();
        let calls = (0..20).map(|_| producer.deliver(ProducerRecord::new("t", "a")));
        for called in futures_util::future::join_all(calls).await {
            assert!(matches!(called, Err(ClientError::Connect(_))), "{called:?}");
        }
        assert!(env.now().since(began) < Duration::from_secs(12), "{:?}", env.now().since(began));
    });
}

/// While other leaders answered, or polls were cut, nobody noticed that one was silent: its partitions were read no more.
#[test]
fn partitions_of_a_silent_leader_are_read_from_the_next() {
    for cut in [Duration::from_secs(60), Duration::from_millis(50)] {
        program(30, move |world, client| async move {
            let env = client.env().clone();
            store(&client, "t", 0..30).await;
            let count = client.topic("t").await.expect("it is there").leaders.len() as i32;
            let reader = fresh(&client, Duration::from_secs(3));
            let mut consumer = Consumer::new(reader, ConsumerConfig::default());
            for partition in 0..count {
                consumer.assign("t", partition, Position::Earliest).await.expect("it is there");
            }
            let (mut read, mut is_held, began) = (0, false, env.now());
            while read < 330 {
                assert!(env.now().since(began) < Duration::from_secs(40), "{read} records were read");
                if read == 30 && !is_held {
                    is_held = true;
                    world.hold(NODES[1]);
                    // Once others lead.
                    let (producer, own) = (client.clone(), env.clone());
                    env.spawn("store", async move {
                        own.sleep(Duration::from_secs(5)).await;
                        store(&producer, "t", 30..330).await;
                    });
                }
                let polled = until(env.sleep(cut), consumer.poll()).await;
                read += polled.map_or(0, |polled| polled.map_or(0, |records| records.len()));
            }
        });
    }
}

#[test]
fn a_member_tells_of_one_missing_topic_among_several() {
    for protocol in [Protocol::Classic, Protocol::Consumer] {
        program(75, move |_, client| async move {
            let config = GroupConfig { protocol, ..GroupConfig::new("g", &["t", "misspelt"]) };
            let mut member = GroupConsumer::with(client, config);
            while member.assignment().is_empty() {
                member.poll().await.expect("it joins");
            }
            for _ in 0..3 {
                member.poll().await.expect("the other topic is read");
            }
            assert!(
                member.last_retriable_error().is_some_and(|why| why.to_string().contains("misspelt")),
                "{:?}",
                member.last_retriable_error()
            );
        });
    }
}

/// A static leader restarts without a rebalance, unless its group's assignment lacks partitions.
#[test]
fn a_static_leader_assigns_the_partitions_that_were_added_while_it_was_down() {
    program(76, |world, client| async move {
        let start = || {
            let (protocol, instance) = (Protocol::Classic, Some("only".to_owned()));
            let config = GroupConfig { protocol, instance, ..GroupConfig::new("g", &["t", "later"]) };
            GroupConsumer::with(client.clone(), config)
        };
        let settled = async || {
            let (mut member, until) = (start(), world.elapsed() + Duration::from_secs(15));
            while world.elapsed() < until {
                member.poll().await.expect("it joins");
            }
            (member.generation(), member.assignment().len())
        };
        let (generation, topics) = settled().await;
        assert_eq!(topics, 1);
        assert_eq!(settled().await, (generation, 1));
        client.create_topic("later", 2, 3, &[]).await.expect("the topic is created");
        assert_eq!(settled().await, (generation + 1, 2));
    });
}

/// The answers of the first two leaders were always there, and the third one's partitions were never read.
#[test]
fn a_busy_consumer_gives_each_leader_its_turn() {
    program(76, |_, client| async move {
        let env = client.env().clone();
        let producer = Producer::create(client.clone(), ProducerConfig::default()).expect("it can be");
        let mut consumer = Consumer::new(client.clone(), ConsumerConfig::default());
        client.retry_for(WITHIN, || client.topic("t")).await.expect("it is there");
        consumer.subscribe("t", Position::Earliest).await.expect("it is there");
        let mut read_in = [0; 6];
        for round in 0..30 {
            for partition in 0..6 {
                let record = ProducerRecord { partition: Some(partition), ..ProducerRecord::new("t", "x") };
                producer.deliver(record).await.expect("it is stored");
            }
            env.sleep(Duration::from_millis(200)).await;
            for record in consumer.poll().await.expect("it is read") {
                read_in[record.partition as usize] = round;
            }
        }
        assert!(read_in.iter().all(|round| 27 <= *round), "last read in the rounds {read_in:?}");
    });
}

#[test]
fn a_consumer_outlasts_the_restarts_of_its_leaders() {
    program(77, |world, client| async move {
        let mut consumer = Consumer::new(client.clone(), ConsumerConfig::default());
        store(&client, "t", 0..30).await;
        for (at, node) in NODES.iter().enumerate() {
            world.crash(node, Crash::Process).await;
            world.boot(node);
            for partition in 0..6 {
                consumer.assign("t", partition, Position::Earliest).await.expect("another one leads");
            }
            let mut read = 0;
            while read < 30 {
                read += consumer.poll().await.expect("another one leads").len();
            }
            world.crash(node, Crash::Process).await;
            start(&world, at + 1, 2);
            super::nodes::all_are_in_sync(&client).await;
        }
    });
}

/// A member that left amid its first heartbeat stayed in the group, and its successor read nothing for 45 s.
#[test]
fn a_member_that_ends_amid_a_heartbeat_has_left() {
    program(78, |_, client| async move {
        let env = client.env().clone();
        let mut first = member(&client, Protocol::Consumer);
        while !first.is_in() {
            first.poll().await.expect("it joins");
        }
        first.leave().await.expect("it leaves");
        for step in 0..120 {
            let mut brief = member(&client, Protocol::Consumer);
            until(env.sleep(Duration::from_micros(250 * (step / 2))), brief.poll()).await;
            match step % 2 {
                0 => brief.leave().await.expect("it leaves"),
                _ => drop(brief),
            }
            env.sleep(Duration::from_millis(200)).await;
            // An empty group without offsets ends.
            match client.describe_group("g").await {
                Ok(group) => assert_eq!(group.members.len(), 0, "step {step}"),
                Err(e) => assert!(
                    matches!(e, ClientError::Broker(ottla_client::ErrorCode::GroupIdNotFound, _)),
                    "{e}"
                ),
            }
        }
    });
}

/// A member that left right after its coordinator had moved failed at once, and its group stood still for a session.
#[test]
fn a_member_that_leaves_follows_its_coordinator() {
    for protocol in [Protocol::Classic, Protocol::Consumer] {
        program(79, move |_, client| async move {
            store(&client, "t", 0..30).await;
            let config = GroupConfig { protocol, ..GroupConfig::new("g", &["t"]) };
            let mut member = GroupConsumer::with(client.clone(), config);
            ottla_twin::client::take(&mut member, client.env(), 30).await;
            let old: i32 =
                client.find_coordinator("g").await.expect("there is one")[1..2].parse().expect("b1");
            let others = (1..=3).filter(|node| *node != old).collect();
            client.reassign(&[(("__consumer_offsets".into(), 0), Some(others))]).await.expect("it moves");
            client.env().sleep(Duration::from_millis(500)).await;
            member.leave().await.expect("it finds the next one");
            assert_eq!(client.describe_group("g").await.expect("it is there").members.len(), 0);
            assert_eq!(client.committed("g").await.expect("it is there").values().sum::<i64>(), 30);
        });
    }
}
