//! Answers to clients while a part of the cluster is missing: codes that clients know, and leaders in reach.

mod ages;
mod coordinators;
mod elections;
mod erased;
mod fetch_sessions;
mod frozen;
mod isolated;
mod library;
mod mishaps;
mod moves;
mod nodes;
mod operations;
mod pods;
mod queue_order;
mod queue_totals;
mod queues;
mod quotas;
mod recreated;
mod remote_reads;
mod resets;
mod rotten;
mod scaling;
mod schema_ids;
mod settings;
mod share_consumer;
mod share_groups;
mod slow;
mod small_logs;
mod surveys;
mod suspects;
mod tails;
mod topic_reader;
mod transactions;
mod uploads;
mod workers;

use std::time::Duration;

use crate::simulate;
use crate::wire::send;
use bytes::{Buf, BytesMut};
use nodes::{NODES, SESSION, cluster, connect, controller, roles, until_so, write};
use ottla_client::{
    Client, ClientConfig,
    connection::Connection,
    group::{GroupConfig, GroupConsumer, Protocol},
    producer::{Producer, ProducerConfig},
};
use ottla_core::{
    env::{Env, Incoming, Listener, Network, Stream, until},
    errors::ErrorCode,
    record::{BatchBuilder, Codec},
};
use ottla_net::{
    frame::split_frame,
    messages::{
        ApiKey,
        generated::{
            create_topics::{CreateTopicsRequest, CreateTopicsResponse, request::CreatableTopic},
            heartbeat::{HeartbeatRequest, HeartbeatResponse},
            init_producer_id::{InitProducerIdRequest, InitProducerIdResponse},
            list_offsets::{
                ListOffsetsRequest, ListOffsetsResponse,
                request::{ListOffsetsPartition, ListOffsetsTopic},
            },
            metadata::{MetadataRequest, MetadataResponse},
            offset_commit::{
                OffsetCommitRequest, OffsetCommitResponse,
                request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
            },
            offset_fetch::{OffsetFetchRequest, OffsetFetchResponse, request::OffsetFetchRequestTopic},
            produce::{
                ProduceRequest, ProduceResponse,
                request::{PartitionProduceData, TopicProduceData},
            },
        },
    },
    wire::Str,
};
use ottla_sim::{Crash, SimEnv, World};

fn commit(offset: i64) -> OffsetCommitRequest {
    let partition = OffsetCommitRequestPartition { committed_offset: offset, ..Default::default() };
    OffsetCommitRequest {
        group_id: Str::from("g"),
        generation_id_or_member_epoch: -1,
        topics: vec![OffsetCommitRequestTopic {
            name: Str::from("t"),
            partitions: vec![partition],
            ..Default::default()
        }],
        ..Default::default()
    }
}

#[test]
fn offsets_are_read_while_too_few_replicas_are_in_sync_to_commit() {
    simulate(1, 0, |world| async move {
        let client = cluster(&world, 3).await;
        let env = client.env().clone();
        let deadline = env.now() + Duration::from_secs(20);
        let found = client.retry(deadline, || client.find_coordinator("g")).await.expect("there is one");
        let node: i32 = found[1..2].parse().expect("b1:9092");
        let connection = connect(&client, node).await;
        let committed = || async {
            let answer: OffsetCommitResponse =
                connection.call_version(ApiKey::OffsetCommit, 8, &commit(7)).await.expect("it answers");
            ErrorCode::from_code(answer.topics[0].partitions[0].error_code)
        };
        until_so(&env, Duration::from_secs(20), "a commit", || async { committed().await.is_none() }).await;
        // Neither the controller nor the coordinator, where they are not the same.
        let controller = controller(&client).await;
        let lost = (1..=3).find(|n| ![node, controller].contains(n)).expect("there are three");
        world.crash(NODES[lost as usize - 1], Crash::Process).await;
        // A commit that is appended now would wait for the lost replica, and the next fetch for the commit.
        env.sleep(3 * SESSION).await;
        let fetch = OffsetFetchRequest {
            group_id: Str::from("g"),
            topics: Some(vec![OffsetFetchRequestTopic { name: Str::from("t"), partition_indexes: vec![0] }]),
            ..Default::default()
        };
        let fetched: OffsetFetchResponse =
            connection.call_version(ApiKey::OffsetFetch, 7, &fetch).await.expect("it answers");
        let partition = &fetched.topics[0].partitions[0];
        assert_eq!((fetched.error_code, partition.error_code, partition.committed_offset), (0, 0, 7));
        assert_eq!(committed().await, ErrorCode::CoordinatorNotAvailable);
        // The broker also answers that the group has no such member.
        let beat = HeartbeatRequest {
            group_id: Str::from("g"),
            member_id: Str::from("m"),
            generation_id: 1,
            ..Default::default()
        };
        let beaten: HeartbeatResponse =
            connection.call_version(ApiKey::Heartbeat, 3, &beat).await.expect("it answers");
        assert_eq!(ErrorCode::from_code(beaten.error_code), ErrorCode::UnknownMemberId);
    });
}

/// A coordinator that did not know of its successor told old offsets, and a program that copies in transactions copied records
/// twice.
#[test]
fn a_coordinator_that_was_replaced_tells_no_stable_offsets() {
    simulate(1, 0, |world| async move {
        let client = cluster(&world, 2).await;
        let (env, patience) = (client.env().clone(), Duration::from_secs(30));
        let at = |offset| [(("t".to_owned(), 0), offset)].into();
        let (first, second) = (at(7), at(8));
        client.retry_for(patience, || client.commit_for("g", &first)).await.expect("it is committed");
        let old: i32 = client.find_coordinator("g").await.expect("there is one")[1..2].parse().expect("b1");
        let connection = connect(&client, old).await;
        let fetch = async |require_stable| {
            let request = OffsetFetchRequest {
                group_id: Str::from("g"),
                topics: None,
                require_stable,
                ..Default::default()
            };
            let told: OffsetFetchResponse =
                connection.call_version(ApiKey::OffsetFetch, 7, &request).await.expect("it answers");
            let offset = told.topics.first().map(|topic| topic.partitions[0].committed_offset);
            (ErrorCode::from_code(told.error_code), offset)
        };
        assert_eq!(fetch(true).await, (ErrorCode::None, Some(7)));
        (1..=3).filter(|node| *node != old).for_each(|node| cut(&world, [old, node], true));
        env.sleep(3 * SESSION).await;
        let other = Client::new(env.clone(), ClientConfig::new(&format!("b{}:9092", old % 3 + 1)));
        other.retry_for(patience, || other.commit_for("g", &second)).await.expect("another one leads");
        assert_eq!(fetch(false).await, (ErrorCode::None, Some(7)), "it knows of no successor");
        assert_eq!(fetch(true).await, (ErrorCode::CoordinatorLoadInProgress, None));
        assert_eq!(other.stable_offsets("g").await.expect("it is confirmed"), second);
    });
}

/// Returns a broker's metadata of `t`: the leader of each partition, and the brokers.
async fn told(connection: &Connection<SimEnv>) -> (Vec<i32>, Vec<i32>) {
    let all = MetadataRequest { topics: None, ..Default::default() };
    let answer: MetadataResponse = connection.call(ApiKey::Metadata, &all).await.expect("it answers");
    let topic = answer.topics.iter().find(|topic| topic.name.as_deref() == Some("t")).expect("it is there");
    let leaders = topic.partitions.iter().map(|partition| partition.leader_id).collect();
    (leaders, answer.brokers.iter().map(|broker| broker.node_id).collect())
}

/// A connection to a node, and the first partition of `t` that the node leads.
async fn connect_to_leader(client: &Client<SimEnv>, node: i32) -> (std::sync::Arc<Connection<SimEnv>>, i32) {
    let connection = connect(client, node).await;
    let led = told(&connection).await.0.iter().position(|leader| *leader == node).expect("it leads");
    (connection, led as i32)
}

/// Cuts the links between two nodes, or restores them.
fn cut(world: &World, nodes: [i32; 2], is_cut: bool) {
    let [one, other] = nodes.map(|node| NODES[node as usize - 1]);
    world.block(one, other, is_cut);
    world.block(other, one, is_cut);
}

/// Two brokers that did not reach each other told clients that the other's partitions had no leader, for as long as it
/// lasted.
#[test]
fn a_leader_that_one_broker_does_not_reach_is_named_again_after_a_second() {
    simulate(2, 0, |world| async move {
        let client = cluster(&world, 2).await;
        let env = client.env().clone();
        let [_, leader, other] = roles(&client).await;
        let connection = connect(&client, other).await;
        assert!(told(&connection).await.0.contains(&leader));
        cut(&world, [leader, other], true);
        // The silence is noticed after some seconds; from then on clients see it for a second.
        let began = env.now();
        let (mut hidden, mut last) = (Duration::ZERO, env.now());
        while env.now().since(began) < Duration::from_secs(20) {
            env.sleep(Duration::from_millis(50)).await;
            let now = env.now();
            if told(&connection).await.0.contains(&-1) {
                hidden += now.since(last);
            }
            last = now;
        }
        let hidden_ms = hidden.as_millis();
        assert!((1..1_500).contains(&hidden_ms), "leaders were hidden for {hidden_ms} ms");
    });
}

/// A leader that the controller no longer reaches went on as if it led, and clients stayed with it.
#[test]
fn a_leader_that_is_cut_off_from_the_controller_sends_clients_elsewhere() {
    simulate(3, 0, |world| async move {
        let client = cluster(&world, 2).await;
        let env = client.env().clone();
        let [controller, cut_off, _] = roles(&client).await;
        let (connection, led) = connect_to_leader(&client, cut_off).await;
        cut(&world, [controller, cut_off], true);
        let leads_nothing = || async { !told(&connection).await.0.contains(&cut_off) };
        until_so(&env, 3 * SESSION + Duration::from_secs(5), "it says that others lead", leads_nothing).await;
        assert!(!told(&connection).await.1.contains(&cut_off), "it is not to be asked");
        let partition = ListOffsetsPartition { partition_index: led, timestamp: -1, ..Default::default() };
        let request = ListOffsetsRequest {
            topics: vec![ListOffsetsTopic { name: Str::from("t"), partitions: vec![partition] }],
            ..Default::default()
        };
        let answer: ListOffsetsResponse =
            connection.call_version(ApiKey::ListOffsets, 5, &request).await.expect("it answers");
        let code = ErrorCode::from_code(answer.topics[0].partitions[0].error_code);
        assert_eq!(code, ErrorCode::NotLeaderOrFollower);
        cut(&world, [controller, cut_off], false);
        let is_back = || async { told(&connection).await.1.contains(&cut_off) };
        until_so(&env, Duration::from_secs(20), "it serves again", is_back).await;
    });
}

#[test]
fn a_node_without_a_controller_answers_with_errors_that_clients_know() {
    simulate(4, 0, |world| async move {
        let client = cluster(&world, 2).await;
        let connection = connect(&client, 1).await;
        for node in ["b2", "b3"] {
            world.crash(node, Crash::Process).await;
        }
        let ask = InitProducerIdRequest {
            transactional_id: None,
            transaction_timeout_ms: 60_000,
            ..Default::default()
        };
        let id: InitProducerIdResponse =
            connection.call_version(ApiKey::InitProducerId, 1, &ask).await.expect("it answers");
        assert_eq!(ErrorCode::from_code(id.error_code), ErrorCode::CoordinatorLoadInProgress);
        let topic = CreatableTopic { name: Str::from("u"), num_partitions: 1, ..Default::default() };
        let create = CreateTopicsRequest { topics: vec![topic], timeout_ms: 1_000, ..Default::default() };
        let created: CreateTopicsResponse =
            connection.call_version(ApiKey::CreateTopics, 5, &create).await.expect("it answers");
        let refused = &created.topics[0];
        assert_eq!(ErrorCode::from_code(refused.error_code), ErrorCode::RequestTimedOut);
        assert!(
            refused.error_message.as_deref().is_some_and(|why| why.contains("could not reach a controller"))
        );
    });
}

/// Asks for one record to be written to a partition of `t`, and to be in all replicas in sync within so many milliseconds.
async fn produce(connection: &Connection<SimEnv>, index: i32, timeout_ms: i32) -> ErrorCode {
    let mut builder = BatchBuilder::new(Codec::None);
    builder.push(-1, None, Some(b"value"), &[]);
    let data = PartitionProduceData { index, records: Some(builder.build()) };
    let topic = TopicProduceData { name: Str::from("t"), partition_data: vec![data], ..Default::default() };
    let request = ProduceRequest { acks: -1, timeout_ms, topic_data: vec![topic], ..Default::default() };
    let answer: ProduceResponse =
        connection.call_version(ApiKey::Produce, 9, &request).await.expect("it answers");
    ErrorCode::from_code(answer.responses[0].partition_responses[0].error_code)
}

/// A produce request waited for at least 30 s, whatever it said: long after its client had given up.
#[test]
fn a_produce_request_waits_for_other_replicas_as_long_as_it_says() {
    simulate(6, 0, |world| async move {
        let client = cluster(&world, 2).await;
        let env = client.env().clone();
        let [controller, leader, other] = roles(&client).await;
        let (connection, led) = connect_to_leader(&client, leader).await;
        let produce = || produce(&connection, led, 1_000);
        assert_eq!(produce().await, ErrorCode::None);
        for node in [controller, other] {
            world.hold(NODES[node as usize - 1]);
        }
        let began = env.now();
        assert_eq!(produce().await, ErrorCode::RequestTimedOut);
        let took_ms = env.now().since(began).as_millis();
        assert!((950..1_300).contains(&took_ms), "{took_ms} ms");
    });
}

/// A move of other replicas gives a partition another epoch, and its leader stays. Producers were told that another broker
/// leads; librdkafka then sent records that were stored already, as new ones.
#[test]
fn a_move_of_other_replicas_refuses_no_record() {
    simulate(1, 0, |world| async move {
        let client = cluster(&world, 1).await;
        let [controller, leader, other] = roles(&client).await;
        let (connection, led) = connect_to_leader(&client, leader).await;
        let is_moving = || async { client.reassignments().await.is_ok_and(|moving| !moving.is_empty()) };
        for follower in [other, controller, other, controller] {
            let place = ("t".to_owned(), led);
            client.reassign(&[(place, Some(vec![leader, follower]))]).await.expect("the controller is there");
            let mut is_over = false;
            while !is_over {
                is_over = !is_moving().await;
                for _ in 0..50 {
                    assert_eq!(produce(&connection, led, 10_000).await, ErrorCode::None);
                }
            }
        }
    });
}

/// Serves one connection that asks for versions and then for something else, whose answer comes byte by byte: so many,
/// one each second.
async fn dribble(env: SimEnv, bytes: usize) {
    let mut listener = env.network().listen("slow:9092").await.expect("the port is free");
    let stream = listener.accept().await.and_then(Incoming::open).expect("somebody comes");
    let mut received = BytesMut::with_capacity(1 << 16);
    for asked in 0.. {
        let mut frame = loop {
            match split_frame(&mut received, 1 << 16).expect("it is a frame") {
                Some(frame) => break frame,
                None => assert!(0 < stream.recv(&mut received, 1 << 15).await.expect("it sends")),
            }
        };
        frame.advance(4);
        let id = frame.get_i32();
        if asked == 0 {
            // ApiVersions, version 3: no error, Heartbeat up to version 4, no throttle time.
            let body = [&[0, 0, 2, 0, 12, 0, 0, 0, 4, 0][..], &[0; 5]].concat();
            let frame = [&(4 + body.len() as i32).to_be_bytes()[..], &id.to_be_bytes(), &body].concat();
            send(&stream, frame).await.expect("it reads");
            continue;
        }
        // Heartbeat, version 0.
        for byte in [&6i32.to_be_bytes()[..], &id.to_be_bytes(), &[0, 0]].concat().into_iter().take(bytes) {
            env.sleep(Duration::from_secs(1)).await;
            send(&stream, vec![byte]).await.expect("it reads");
        }
        return std::future::pending().await;
    }
}

/// A firewall that forgets a connection tells neither side; a slow link is no such thing.
#[test]
fn an_answer_may_be_slow_but_not_silent() {
    for (bytes, is_answered, took_s) in [(10, true, 10), (4, false, 7)] {
        simulate(5, 0, move |world| async move {
            let env = world.boot("slow");
            world.spawn("slow", dribble(env, bytes));
            let env = world.boot("client");
            env.sleep(Duration::from_millis(10)).await;
            let config = ClientConfig::new("slow:9092");
            let connection = Connection::open(&env, "slow:9092", &config).await.expect("it listens");
            let (beat, began) = (HeartbeatRequest::default(), env.now());
            let api = (ApiKey::Heartbeat, 0);
            let [silence, within] = [3, 30].map(Duration::from_secs);
            let answer: Result<HeartbeatResponse, _> =
                connection.call_while_heard(api, &beat, silence, within).await;
            assert_eq!(answer.is_ok(), is_answered, "{answer:?}");
            // Clocks are a little fast or slow.
            let took = env.now().since(began).as_millis().abs_diff(took_s * 1_000);
            assert!(took < 200, "{bytes} bytes: {took} ms off");
        });
    }
}

#[test]
fn a_wrong_clock_ends_no_offsets() {
    const YEAR_MS: i64 = 365 * 86_400_000;
    // The clock of the coordinator is wrong when the offsets are committed, or when they are looked at.
    let jumps = [(0, 10 * YEAR_MS), (-2 * YEAR_MS, 2 * YEAR_MS)];
    // With some seeds it was the first broker, and has heard of no other clock yet.
    for (seed, (before_ms, after_ms)) in (1..=12).flat_map(|seed| jumps.map(|jump| (seed, jump))) {
        simulate(seed, 0, move |world| async move {
            let client = cluster(&world, 2).await;
            let env = client.env().clone();
            let deadline = env.now() + Duration::from_secs(20);
            let found = client.retry(deadline, || client.find_coordinator("idle")).await;
            let coordinator = found.expect("there is one")[..2].to_owned();
            world.jump_clock(&coordinator, before_ms);
            let offsets = [(("t".to_owned(), 0), 7)].into();
            client.retry(deadline, || client.commit_for("idle", &offsets)).await.expect("it is committed");
            world.jump_clock(&coordinator, after_ms);
            // Each second brings a run of retention, and one that ends old offsets.
            env.sleep(Duration::from_secs(10)).await;
            assert_eq!(client.committed("idle").await.expect("it answers"), offsets);
        });
    }
}

/// A member that printed to a slow reader was taken for lost, and began again at its last commit, for ever.
#[test]
fn a_member_that_works_for_long_stays_in_its_group() {
    for protocol in [Protocol::Classic, Protocol::Consumer] {
        simulate(1, 0, move |world| async move {
            let client = cluster(&world, 2).await;
            let producer = Producer::create(client.clone(), ProducerConfig::default()).expect("it can be");
            for value in ["one", "two"] {
                write(&world, &producer, "t", 0, value).await;
            }
            let config = GroupConfig { protocol, ..GroupConfig::new("g", &["t"]) };
            let mut member = GroupConsumer::new(client.clone(), config, Box::new(|_| {}));
            let mut given = Vec::new();
            while given.is_empty() {
                given = member.poll_up_to(1).await.expect("it is in");
            }
            let generation = member.generation();
            until(client.env().sleep(Duration::from_secs(600)), member.stay()).await;
            let committed = client.committed("g").await.expect("the coordinator answers");
            assert!(committed.is_empty(), "it still works on the first record: {committed:?}");
            let next = member.poll_up_to(1).await.expect("it is in");
            assert_eq!((member.generation(), next.len()), (generation, 1), "{protocol:?}");
            assert_eq!(next[0].value.as_deref(), Some(&b"two"[..]));
            member.leave().await.expect("it is known");
        });
    }
}
