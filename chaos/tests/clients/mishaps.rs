//! `ottla-client` with brokers that answer wrongly or move, clocks that jump, and programs that panic, stall or end.

use std::{panic::AssertUnwindSafe, time::Duration};

use bytes::BytesMut;
use futures_util::{FutureExt, StreamExt};
use ottla_client::{
    Client, ClientConfig, ClientError, ErrorCode,
    assignor::Assignor,
    consumer::Position,
    group::{Commits, GroupConfig, GroupConsumer, Membership, Protocol},
    producer::{Producer, ProducerConfig, ProducerRecord},
    transaction::{TransactionError, TransactionalProducer},
};
use ottla_core::env::{Env, Incoming, Listener, Network, Stream, until};
use ottla_sim::{Crash, SimEnv};

use crate::{
    library::{program, store},
    nodes::{NODES, all_are_in_sync, read, start_with},
    wire::send,
};

const SECOND: Duration = Duration::from_secs(1);

fn to_first(value: impl ToString) -> ProducerRecord {
    ProducerRecord { partition: Some(0), ..ProducerRecord::new("t", value.to_string()) }
}

/// Polls until exactly so many records have come, within 30 s.
async fn take(member: &mut GroupConsumer<SimEnv>, env: &SimEnv, count: usize) {
    let (mut taken, deadline) = (0, env.now() + 30 * SECOND);
    while taken < count && env.now() < deadline {
        taken += member.poll().await.expect("nothing is wrong").len();
    }
    assert_eq!(taken, count);
}

async fn committed(client: &Client<SimEnv>) -> i64 {
    client.committed("g").await.expect("it has a coordinator").values().sum()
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
        let producer = Producer::new(client.clone(), ProducerConfig::default());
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
            assert!(why.to_string().starts_with("odd:9092 demands a login (SASL: PLAIN)"), "{why}");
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
        assert!((1..1_000).contains(&client.retries()), "{} retries", client.retries());
    });
}

#[test]
fn a_member_whose_listener_panics_leaves_its_records_to_the_next() {
    program(52, |_, client| async move {
        store(&client, 0..60).await;
        // The simulator would end the run in the hook of `panic!`.
        let panics = Box::new(|_: ottla_client::group::Change<'_>| std::panic::resume_unwind(Box::new(())));
        let mut first = GroupConsumer::new(client.clone(), GroupConfig::new("g", &["t"]), panics);
        let env = client.env().clone();
        let ended = AssertUnwindSafe(async move { take(&mut first, &env, 60).await }).catch_unwind().await;
        assert!(ended.is_err_and(|payload| payload.is::<()>()));
        take(&mut GroupConsumer::join(client.clone(), "g", &["t"]), client.env(), 60).await;
    });
}

#[test]
fn a_member_keeps_its_place_beyond_its_session_and_up_to_the_longest_poll_interval() {
    for protocol in [Protocol::Classic, Protocol::Consumer] {
        program(53, move |_, client| async move {
            store(&client, 0..60).await;
            let config =
                GroupConfig { protocol, rebalance_timeout: 70 * SECOND, ..GroupConfig::new("g", &["t"]) };
            let mut member = GroupConsumer::with(client.clone(), config);
            take(&mut member, client.env(), 60).await;
            member.commit().await.expect("nothing is wrong");
            for (seconds, members) in [(60, 1), (20, 0)] {
                client.env().sleep(seconds * SECOND).await;
                assert_eq!(client.describe_group("g").await.expect("it is there").members.len(), members);
            }
        });
    }
}

/// Its work was read again by the next member, and `leave` said nothing of it.
#[test]
fn a_cooperative_member_that_leaves_during_a_rebalance_commits() {
    program(54, |_, client| async move {
        store(&client, 0..60).await;
        let (assignor, auto_commit) = (Assignor::CooperativeSticky, Some(600 * SECOND));
        let config = GroupConfig { assignor, auto_commit, ..GroupConfig::new("g", &["t"]) };
        let [mut first, mut second] = [(); 2].map(|()| GroupConsumer::with(client.clone(), config.clone()));
        take(&mut first, client.env(), 60).await;
        client.env().spawn("member", async move { while second.poll().await.is_ok() {} });
        while first.is_in() {
            first.poll().await.expect("nothing is wrong");
        }
        first.leave().await.expect("it commits and leaves");
        assert_eq!(committed(&client).await, 60);
    });
}

#[test]
fn dropped_futures_lose_nothing_that_was_taken_and_repeat_nothing() {
    program(55, |_, client| async move {
        let env = client.env();
        let soon = || env.sleep(Duration::from_micros(env.random_u64() % 3_000));
        let config = ProducerConfig { buffer_bytes: 200, ..ProducerConfig::default() };
        let (producer, mut taken) =
            (Producer::create(client.clone(), config).expect("it can be"), Vec::new());
        for number in 0..500 {
            if let Some(sent) = until(soon(), producer.send(to_first(number))).await {
                drop(sent.expect("it is taken"));
                taken.push(number.to_string());
            }
            if number % 10 == 0 {
                until(soon(), producer.flush()).await;
            }
        }
        producer.close().await;
        assert!((50..500).contains(&taken.len()), "some are dropped: {}", taken.len());
        assert_eq!(read(&client, "t", 0).await, taken);
        let mut member = GroupConsumer::join(client.clone(), "g", &["t"]);
        for value in &taken {
            let record = std::pin::pin!(member.stream()).next().await.expect("it never ends");
            assert_eq!(record.expect("it is read").value.as_deref(), Some(value.as_bytes()));
            until(soon(), member.commit()).await.transpose().expect("nothing is wrong");
        }
        member.commit().await.expect("nothing is wrong");
        assert_eq!(committed(&client).await, taken.len() as i64);
        member.seek("t", 0, Position::Offset(1)).await.expect("it is the member's");
        member.pause("t", 0);
        assert_eq!(member.poll().await.expect("nothing is wrong").len(), 0);
        member.resume("t", 0);
        take(&mut member, env, taken.len() - 1).await;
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

#[test]
fn a_member_that_began_at_the_end_reads_its_first_records_again_after_a_rewind() {
    program(57, |_, client| async move {
        store(&client, 0..10).await;
        let config =
            GroupConfig { from: Position::Latest, auto_commit: None, ..GroupConfig::new("g", &["t"]) };
        let mut member = GroupConsumer::with(client.clone(), config);
        while !member.is_in() {
            member.poll().await.expect("nothing is wrong");
        }
        store(&client, 10..30).await;
        take(&mut member, client.env(), 20).await;
        member.rewind();
        take(&mut member, client.env(), 20).await;
    });
}

#[test]
fn a_transaction_with_a_dropped_call_ends_only_in_the_safe_way() {
    program(58, |_, client| async move {
        let created = TransactionalProducer::create(client, "id", ProducerConfig::default()).await;
        let (mut producer, offsets) = (created.expect("it begins"), Commits::from([(("t".into(), 0), 1)]));
        producer.begin().expect("none is open");
        assert_eq!(producer.send_offsets(&Membership::alone("g"), &offsets).now_or_never(), None);
        assert!(matches!(producer.commit().await, Err(TransactionError::Abort(_))));
        producer.abort().await.expect("it ends");
        producer.begin().expect("none is open");
        producer.post(to_first("x")).await.await.expect("it is stored");
        assert_eq!(producer.commit().now_or_never(), None);
        assert!(producer.abort().await.is_err_and(|e| e.to_string().contains("commit again")));
        producer.commit().await.expect("it ends");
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
