//! Programs that use `ottla-client` far from their brokers: over long links, and over one that takes 50 KB a second.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use bytes::BytesMut;
use ottla_client::{
    Client, ClientConfig,
    consumer::{Consumer, ConsumerConfig, Position},
    group::{GroupConfig, GroupConsumer, Protocol},
    producer::{Producer, ProducerConfig, ProducerRecord},
};
use ottla_core::env::{Env, Incoming, Listener, Network, Stream, until};
use ottla_sim::{SimEnv, World, net::LinkFaults};
use ottla_twin::client::store;

use super::{
    library::program,
    nodes::{start_with, until_so},
    send,
};
use crate::simulate;

const WITHIN: Duration = Duration::from_secs(60);

/// Each poll ended before an answer could be there, and the next one asked anew.
#[test]
fn polls_that_are_shorter_than_a_round_trip_get_on() {
    for protocol in [Protocol::Classic, Protocol::Consumer] {
        program(41, move |world, client| async move {
            let env = client.env().clone();
            store(&client, "t", 0..100).await;
            world.set_link_faults(LinkFaults { latency_min_us: 40_000, latency_max_us: 60_000, loss: 0 });
            let read = Arc::new(Mutex::new(BTreeMap::new()));
            let count = || async { read.lock().unwrap().len() };
            for number in 0..2 {
                // Each member knows nothing yet, as in a process of its own.
                let own = Client::new(env.clone(), client.config().clone());
                let config = GroupConfig { protocol, ..GroupConfig::new("g", &["t"]) };
                let mut member = GroupConsumer::new(own, config, Box::new(|_| {}));
                let (read, own) = (read.clone(), env.clone());
                env.spawn("member", async move {
                    loop {
                        let polled = until(own.sleep(Duration::from_millis(20)), member.poll()).await;
                        for record in polled.map_or(Vec::new(), Result::unwrap_or_default) {
                            *read.lock().unwrap().entry(record.value).or_insert(0) += 1;
                        }
                    }
                });
                // The first gives partitions up for the second, and commits before.
                until_so(&env, WITHIN, "all is read", || async { count().await == 100 * (number + 1) }).await;
                store(&client, "t", 100 * (number + 1)..100 * (number + 2)).await;
            }
            until_so(&env, WITHIN, "all is read", || async { count().await == 300 }).await;
            assert!(read.lock().unwrap().values().all(|times| *times == 1), "some were read twice");
        });
    }
}

/// Passes bytes on, 50 KB a second.
async fn pass<S: Stream>(env: SimEnv, from: Arc<S>, to: Arc<S>) {
    let mut received = BytesMut::with_capacity(1 << 16);
    while let Ok(1..) = from.recv(&mut received, 5_000).await {
        env.sleep(Duration::from_millis(100)).await;
        if send(&*to, received.split().to_vec()).await.is_err() {
            return;
        }
        received.reserve(5_000);
    }
}

async fn relay(env: SimEnv) {
    let mut listener = env.network().listen("slow:9092").await.expect("the port is free");
    loop {
        let client = listener.accept().await.and_then(Incoming::open).expect("somebody comes");
        let broker = env.network().connect("b1:9092").await.expect("it listens");
        let (client, broker) = (Arc::new(client), Arc::new(broker));
        env.spawn("up", pass(env.clone(), client.clone(), broker.clone()));
        env.spawn("down", pass(env.clone(), broker, client));
    }
}

/// Requests and answers that take longer than the time-out on their way were given up, and sent again from the beginning.
#[test]
fn a_link_may_be_slow_but_not_silent() {
    simulate(42, 0, |world: World| async move {
        let settings = [
            ("controller.quorum.voters", "1@b1:9093"),
            ("advertised.listeners", "PLAINTEXT://slow:9092"),
            ("default.replication.factor", "1"),
            ("offsets.topic.replication.factor", "1"),
        ];
        start_with(&world, 1, 1, 9093, &settings);
        world.spawn("slow", relay(world.boot("slow")));
        let env = world.boot("client");
        let (done, is_done) = tokio::sync::oneshot::channel();
        let own = env.clone();
        world.spawn("client", async move {
            let config =
                ClientConfig { request_timeout: Duration::from_secs(3), ..ClientConfig::new("slow:9092") };
            let client = Client::new(own.clone(), config);
            client.retry_for(WITHIN, || client.create_topic("t", 3, 1, &[])).await.expect("it is made");
            // All records take a minute: the time-out counts from the last progress.
            let (delivery_timeout, batch_bytes) = (Duration::from_secs(30), 100_000);
            let producer = Producer::create(
                client.clone(),
                ProducerConfig { delivery_timeout, batch_bytes, ..ProducerConfig::default() },
            )
            .expect("it can be");
            let mut receipts = Vec::new();
            for number in 0..300 {
                let record = ProducerRecord {
                    partition: Some(number % 3),
                    ..ProducerRecord::new("t", vec![b'x'; 10_000])
                };
                receipts.push(producer.post(record).await);
            }
            for receipt in receipts {
                receipt.await.expect("it is stored");
            }
            let mut consumer = Consumer::new(client, ConsumerConfig::default());
            consumer.subscribe("t", Position::Earliest).await.expect("it is there");
            let mut read = 0;
            while !consumer.is_at_end() {
                read += consumer.poll().await.expect("it is slow, and not silent").len();
            }
            assert_eq!(read, 300);
            done.send(()).expect("the test waits");
        });
        until(env.sleep(Duration::from_secs(600)), is_done).await.expect("it ends in time").expect("it ends");
    });
}
