//! `ottla-client` with brokers that answer wrongly or move, and clocks that jump.

use std::time::Duration;

use bytes::BytesMut;
use ottla_client::{
    Client, ClientConfig, ClientError, ErrorCode,
    consumer::{Consumer, ConsumerConfig, Position},
    group::GroupConsumer,
    producer::{Producer, ProducerConfig, ProducerRecord},
    transaction::TransactionalProducer,
};
use ottla_core::{
    env::{Env, Incoming, Listener, Network, Stream, until},
    types::Mono,
};
use ottla_sim::{Crash, SimEnv};
use ottla_twin::client::{store, take};

use super::{
    library::program,
    nodes::{NODES, all_are_in_sync, start_with},
    send,
};

const SECOND: Duration = Duration::from_secs(1);

fn to_first(value: impl ToString) -> ProducerRecord {
    ProducerRecord { partition: Some(0), ..ProducerRecord::new("t", value.to_string()) }
}

async fn frame(from: &impl Stream, received: &mut BytesMut) -> Option<Vec<u8>> {
    loop {
        let length = received.first_chunk().map(|length| 4 + u32::from_be_bytes(*length) as usize);
        if let Some(length) = length.filter(|length| *length <= received.len()) {
            return Some(received.split_to(length).to_vec());
        }
        received.reserve(4_096);
        from.recv(received, 4_096).await.ok().filter(|count| 0 < *count)?;
    }
}

/// Turns an answer into the bytes that the client gets.
type Spoil = fn(Vec<u8>) -> Vec<u8>;

/// Passes requests on to a broker, and spoils each answer of a connection but the first.
async fn spoiler(env: SimEnv, spoil: Spoil) {
    let mut listener = env.network().listen("odd:9092").await.expect("the port is free");
    loop {
        let client = listener.accept().await.and_then(Incoming::open).expect("a client comes");
        let broker = env.network().connect("b1:9092").await.expect("it listens");
        env.spawn("spoil", async move {
            let (mut up, mut down, mut is_first) = (BytesMut::new(), BytesMut::new(), true);
            while let Some(request) = frame(&client, &mut up).await {
                send(&broker, request).await.expect("it reads");
                let answer = frame(&broker, &mut down).await.expect("it answers");
                drop(send(&client, if std::mem::take(&mut is_first) { answer } else { spoil(answer) }).await);
            }
        });
    }
}

#[test]
fn a_wrong_answer_is_an_error_and_a_second_one_is_ignored() {
    let cases: [(Spoil, Result<i32, ClientError>); 4] = [
        (|answer| answer.repeat(2), Ok(6)),
        (|answer| [&answer[..4], &[0x7f], &answer[5..]].concat(), Err(ClientError::Timeout)),
        (|answer| [&[0, 0, 0, 6], &answer[4..10]].concat(), Err(ClientError::Decode)),
        (|_| vec![0xff; 8], Err(ClientError::Disconnected)),
    ];
    for (spoil, expected) in cases {
        program(50, move |world, client| async move {
            all_are_in_sync(&client).await;
            world.spawn("odd", spoiler(world.boot("odd"), spoil));
            client.env().sleep(SECOND).await;
            let client = Client::new(client.env().clone(), ClientConfig::new("odd:9092"));
            assert_eq!(client.partitions("t").await, expected);
            assert_eq!(client.describe_cluster().await.is_ok(), expected.is_ok());
        });
    }
}

/// Behaves as a listener of Kafka's that demands a login: it tells its versions and its mechanism, and closes at anything else.
async fn doorman(env: SimEnv) {
    let mut listener = env.network().listen("odd:9092").await.expect("the port is free");
    loop {
        let client = listener.accept().await.and_then(Incoming::open).expect("a client comes");
        env.spawn("door", async move {
            let mut received = BytesMut::new();
            while let Some(request) = frame(&client, &mut received).await {
                let body: &[u8] = match request[5] {
                    // ApiVersions: Metadata 0 to 12, FindCoordinator 0 to 3, SaslHandshake 0 to 1.
                    18 => b"\0\0\x04\0\x03\0\0\0\x0c\0\0\x0a\0\0\0\x03\0\0\x11\0\0\0\x01\0\0\0\0\0\0",
                    17 => b"\0\x21\0\0\0\x01\0\x05PLAIN",
                    _ => return,
                };
                let length = (4 + body.len() as u32).to_be_bytes();
                drop(send(&client, [&length, &request[8..12], body].concat()).await);
            }
        });
    }
}

#[test]
fn a_refused_login_is_told_at_once() {
    program(50, |world, client| async move {
        let env = client.env().clone();
        world.spawn("odd", doorman(world.boot("odd")));
        env.sleep(SECOND).await;
        let (client, began) = (Client::new(env.clone(), ClientConfig::new("odd:9092")), env.now());
        let producer = Producer::create(client.clone(), ProducerConfig::default()).expect("it can be");
        let mut member = GroupConsumer::join(client.clone(), "g", &["t"]);
        let polled = loop {
            if let Err(why) = member.poll().await {
                break why;
            }
            assert!(env.now().since(began) < 2 * SECOND, "the member hears of nothing");
        };
        let asked = client.partitions("t").await.expect_err("nobody is let in");
        let delivered = producer.deliver(to_first("a")).await.expect_err("nobody is let in");
        for why in [polled, asked, delivered] {
            assert!(why.to_string().starts_with("odd:9092 requires authentication (SASL: PLAIN)"), "{why}");
        }
        assert!(env.now().since(began) < 2 * SECOND);
    });
}

#[test]
fn clients_go_on_while_addresses_change_and_their_clock_jumps() {
    program(51, |world, client| async move {
        let mut member = GroupConsumer::join(client.clone(), "g", &["t"]);
        let producer = Producer::create(client.clone(), ProducerConfig::default()).expect("it can be");
        for (at, node) in NODES.iter().enumerate() {
            world.crash(node, Crash::Process).await;
            let listeners = format!("PLAINTEXT://{node}:9192,CONTROLLER://{node}:9093");
            start_with(&world, at + 1, 2, 9093, &[("listeners", &listeners)]);
            world.jump_clock("client", [-86_400_000, 80_000_000, -3_600_000][at]);
            for partition in 0..6 {
                let record = ProducerRecord { partition: Some(partition), ..to_first(at) };
                producer.deliver(record).await.expect("it is stored");
            }
            all_are_in_sync(&client).await;
            take(&mut member, client.env(), 6).await;
        }
        // A failover may need no retry at all. A partition that does not exist always does.
        client
            .retry_for(SECOND, || client.list_offset("t", 99, -1))
            .await
            .expect_err("there are six partitions");
        assert!((1..1_000).contains(&client.retries()), "{} retries", client.retries());
    });
}

#[test]
fn a_producer_hears_of_a_missing_topic_within_seconds() {
    program(56, |world, client| async move {
        for (at, node) in NODES.iter().enumerate() {
            world.crash(node, Crash::Process).await;
            start_with(&world, at + 1, 2, 9093, &[("auto.create.topics.enable", "false")]);
        }
        all_are_in_sync(&client).await;
        let producer = Producer::create(client.clone(), ProducerConfig::default()).expect("it can be");
        let told =
            until(client.env().sleep(12 * SECOND), producer.deliver(ProducerRecord::new("none", "x"))).await;
        assert!(
            matches!(told, Some(Err(ClientError::Broker(ErrorCode::UnknownTopicOrPartition, _)))),
            "{told:?}"
        );
    });
}

/// A transaction that ended between the questions to its partition and its coordinator was reported.
#[test]
fn transactions_that_end_do_not_count_as_hanging() {
    program(59, |_, client| async move {
        let created = TransactionalProducer::create(client.clone(), "id", ProducerConfig::default()).await;
        let mut producer = created.expect("it begins");
        client.env().sleep(SECOND).await;
        let writes = async {
            loop {
                producer.begin().expect("none is open");
                producer.send(to_first("x")).await.expect("it is taken");
                producer.commit().await.expect("it ends");
            }
        };
        let looks = async {
            for _ in 0..100 {
                assert!(client.hanging_transactions("t", 0).await.expect("all answer").is_empty());
            }
        };
        until(writes, looks).await.expect("the writer never ends");
    });
}

/// The transactions of a coordinator that was down passed for hanging, and an operator aborted committed records.
#[test]
fn no_transaction_counts_as_hanging_while_a_coordinator_is_missing() {
    program(60, |world, client| async move {
        let created = TransactionalProducer::create(client.clone(), "id", ProducerConfig::default()).await;
        let mut producer = created.expect("it begins");
        producer.begin().expect("none is open");
        producer.post(to_first("x")).await.await.expect("it is stored");
        client.reassign(&[(("__transaction_state".into(), 0), Some(vec![3]))]).await.expect("it moves");
        client.env().sleep(5 * SECOND).await;
        world.crash(NODES[2], Crash::Process).await;
        client.env().sleep(15 * SECOND).await;
        client.retry_for(10 * SECOND, || client.describe_producers("t", 0)).await.expect("it is led");
        let why = client.hanging_transactions("t", 0).await.expect_err("nobody can tell").to_string();
        assert!(why.contains("__transaction_state-0 has no leader"), "{why}");
    });
}

/// Of two addresses that fail in different ways, the error named one way, or no address.
#[test]
fn the_last_failure_of_each_address_is_told() {
    program(60, |world, client| async move {
        world.crash(NODES[0], Crash::Process).await;
        world.boot(NODES[0]);
        world.hold(NODES[1]);
        let client = Client::new(client.env().clone(), ClientConfig::new("b1:9092,b2:9092"));
        let producer = Producer::create(client.clone(), ProducerConfig::default()).expect("it can be");
        let delivered = producer.deliver(to_first("a")).await.expect_err("no broker answers");
        let mut member = GroupConsumer::join(client.clone(), "g", &["t"]);
        member.poll().await.expect("the next poll tries again");
        let asked = client.partitions("t").await.expect_err("no broker answers");
        for why in [&delivered, &asked, &member.last_retriable_error().expect("it says why").clone()]
            .map(ClientError::to_string)
        {
            let (first, second) = why.split_once("; ").unwrap_or_else(|| panic!("{why}"));
            assert!(first.contains("b1:9092: ") && first.contains("refused"), "{why}");
            assert!(second.starts_with("b2:9092: ") && !second.contains("refused"), "{why}");
        }
    });
}

/// The consumer waited for the connection to one leader before it read the answers of the others.
#[test]
fn a_leader_that_takes_no_connection_holds_up_no_other() {
    program(61, |world, client| async move {
        all_are_in_sync(&client).await;
        store(&client, "t", 0..60).await;
        let mut consumer = Consumer::new(client.clone(), ConsumerConfig::default());
        for partition in 0..6 {
            consumer.assign("t", partition, Position::Earliest).await.expect("it is there");
        }
        world.block("client", NODES[0], true);
        let polled = until(client.env().sleep(SECOND), consumer.poll()).await.expect("the others answer");
        assert!(!polled.expect("nothing is wrong with them").is_empty());
        // Others lead its partitions soon, long before the connection's time is over.
        world.hold(NODES[0]);
        let reads = async {
            while !consumer.is_at_end() {
                drop(consumer.poll().await);
            }
        };
        until(client.env().sleep(15 * SECOND), reads).await.expect("all partitions are read");
    });
}

/// Passes requests on to a broker, until the time `forgets_at` comes: then the connections that are open swallow everything.
async fn firewall(env: SimEnv, forgets_at: Mono) {
    let mut listener = env.network().listen("odd:9092").await.expect("the port is free");
    loop {
        let client = listener.accept().await.and_then(Incoming::open).expect("a client comes");
        let broker = env.network().connect("b1:9092").await.expect("it listens");
        let (own, is_early) = (env.clone(), env.now() < forgets_at);
        env.spawn("pass", async move {
            let (mut up, mut down) = (BytesMut::new(), BytesMut::new());
            while let Some(request) = frame(&client, &mut up).await {
                if !is_early || own.now() < forgets_at {
                    send(&broker, request).await.expect("it reads");
                    drop(send(&client, frame(&broker, &mut down).await.expect("it answers")).await);
                }
            }
        });
    }
}

/// A member waited for one time-out at its coordinator and for another in its search, and lost its place.
#[test]
fn a_question_goes_round_the_only_connection_where_that_is_dead() {
    program(62, |world, client| async move {
        all_are_in_sync(&client).await;
        let env = client.env().clone();
        world.spawn("odd", firewall(world.boot("odd"), env.now() + 20 * SECOND));
        env.sleep(SECOND).await;
        let client = Client::new(env.clone(), ClientConfig::new("odd:9092"));
        client.retry_for(10 * SECOND, || client.find_coordinator("g")).await.expect("there is one");
        env.sleep(20 * SECOND).await;
        until(env.sleep(5 * SECOND), client.find_coordinator("g"))
            .await
            .expect("it asks again")
            .expect("there is one");
    });
}

/// librdkafka waits for up to a second after a response that names no leader.
#[test]
fn the_first_metadata_after_a_crash_names_the_new_leaders() {
    program(63, |world, client| async move {
        all_are_in_sync(&client).await;
        // The election of a controller comes first, and takes longest.
        let crashed = super::nodes::controller(&client).await;
        let other = Client::new(client.env().clone(), ClientConfig::new(NODES[crashed as usize % 3]));
        other.describe_cluster().await.expect("the broker responds");
        client.env().sleep(5 * SECOND).await;
        world.crash(NODES[crashed as usize - 1], Crash::Process).await;
        client.env().sleep(Duration::from_millis(10)).await;
        let leaders = super::nodes::leaders(&other, "t").await;
        assert!(
            leaders.len() == 6 && leaders.iter().all(|(leader, _)| ![-1, crashed].contains(leader)),
            "{leaders:?}"
        );
    });
}
