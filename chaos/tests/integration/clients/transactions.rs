//! Transactions whose partitions change, or whose replicas were away.

use std::time::Duration;

use bytes::Bytes;
use ottla_client::{
    Client, ClientConfig,
    consumer::{Consumer, ConsumerConfig, Position},
    group::{Commits, GroupConfig, GroupConsumer, Protocol},
    producer::{ProducerConfig, ProducerRecord},
    transaction::{TransactionError, TransactionalProducer},
};
use ottla_core::{env::Env, errors::ErrorCode};
use ottla_net::messages::{
    ApiKey,
    generated::{
        end_txn::{EndTxnRequest, EndTxnResponse},
        fetch::{
            FetchRequest, FetchResponse,
            request::{FetchPartition, FetchTopic},
        },
        init_producer_id::{InitProducerIdRequest, InitProducerIdResponse},
    },
};
use ottla_sim::{Crash, SimEnv};

use super::nodes::{
    ALL, NODES, all_are_in, all_are_in_sync, cluster, connect, controller, leaders, read, start, start_with,
    until_so,
};
use crate::simulate;

fn record(topic: &str, partition: i32, key: &str, value: &str) -> ProducerRecord {
    ProducerRecord {
        topic: topic.to_owned(),
        partition: Some(partition),
        key: Some(Bytes::copy_from_slice(key.as_bytes())),
        value: Some(Bytes::copy_from_slice(value.as_bytes())),
        ..ProducerRecord::default()
    }
}

async fn producer(client: &Client<SimEnv>, id: &str) -> TransactionalProducer<SimEnv> {
    let config = ProducerConfig::default();
    TransactionalProducer::create(client.clone(), id, config).await.expect("there is a coordinator")
}

/// A transactional id could never be used again: the coordinator asked for the leader of a partition that the next topic with
/// its name did not have.
#[test]
fn a_transaction_ends_though_its_topic_has_fewer_partitions_now() {
    simulate(1, 0, |world| async move {
        let client = cluster(&world, 2).await;
        let mut first = producer(&client, "id").await;
        first.begin().expect("none is open");
        first.post(record("t", 5, "k", "v")).await.await.expect("it is written");
        client.delete_topic("t").await.expect("it is there");
        client.create_topic("t", 1, 3, &[]).await.expect("the name is free");
        let mut next = producer(&client, "id").await;
        next.begin().expect("none is open");
        next.post(record("t", 0, "k", "next")).await.await.expect("it is written");
        next.commit().await.expect("its outcome is known");
        assert_eq!(read(&client, "t", 0).await, ["next"]);
    });
}

/// The producer is still connected to a coordinator that is cut off, and that has never heard of the transaction.
#[test]
fn a_coordinator_that_was_replaced_refuses_no_commit() {
    simulate(1, 0, |world| async move {
        let client = cluster(&world, 2).await;
        drop(producer(&client, "id").await);
        let coordinators = leaders(&client, "__transaction_state").await;
        let old = coordinators[ottla_core::group::partition_of("id", coordinators.len() as _) as usize].0;
        let connection = connect(&client, old).await;
        let transactional_id = ottla_net::wire::Str::from("id");
        let init = InitProducerIdRequest {
            transactional_id: Some(transactional_id.clone()),
            transaction_timeout_ms: 60_000,
            ..Default::default()
        };
        let InitProducerIdResponse { producer_id, producer_epoch, .. } =
            connection.call(ApiKey::InitProducerId, &init).await.unwrap();
        let request = EndTxnRequest { transactional_id, producer_id, producer_epoch, committed: true };
        let commit = async || {
            let ended: EndTxnResponse = connection.call(ApiKey::EndTxn, &request).await.unwrap();
            ErrorCode::from_code(ended.error_code)
        };
        assert_eq!(commit().await, ErrorCode::InvalidTxnState, "no transaction is open");
        (1..=3).filter(|node| *node != old).for_each(|node| super::cut(&world, [old, node], true));
        client.env().sleep(3 * super::SESSION).await;
        assert_eq!(commit().await, ErrorCode::NotCoordinator, "its successor may have opened one");
    });
}

/// A record that the producer itself refused was missing from a transaction that was committed.
#[test]
fn a_transaction_that_lacks_a_record_is_not_committed() {
    simulate(4, 0, |world| async move {
        let client = cluster(&world, 2).await;
        let mut producer = producer(&client, "id").await;
        for refused in [record("t", 99, "k", "no such partition"), record("t", 1, "k", &"x".repeat(40 << 20))]
        {
            producer.begin().expect("none is open");
            drop(producer.post(record("t", 0, "k", "half")).await);
            drop(producer.post(refused.clone()).await);
            let ended = producer.commit().await;
            assert!(matches!(ended, Err(TransactionError::Abort(_))), "{ended:?}");
            producer.abort().await.expect("it can be aborted");
            producer.begin().expect("none is open");
            assert!(matches!(producer.send(refused).await, Err(TransactionError::Abort(_))));
            producer.abort().await.expect("it can be aborted");
        }
        producer.begin().expect("none is open");
        producer.send(record("t", 0, "k", "whole")).await.expect("it is taken");
        producer.commit().await.expect("all of it is there");
        let mut consumer = Consumer::new(client.clone(), ConsumerConfig::default());
        consumer.assign("t", 0, Position::Earliest).await.expect("it is there");
        let mut committed = Vec::new();
        while !consumer.is_at_end() {
            committed.extend(consumer.poll().await.expect("it can be read"));
        }
        let values: Vec<Bytes> = committed.into_iter().filter_map(|record| record.value).collect();
        assert_eq!(values, ["whole"]);
    });
}

/// The marker of a transaction that had to wait for a replica made the leader refuse the next transaction of the same producer,
/// which its coordinator had let in.
#[test]
fn a_late_marker_ends_no_later_transaction() {
    simulate(3, 0, |world| async move {
        let client = cluster(&world, 2).await;
        let min_in_sync = [("min.insync.replicas".to_owned(), "3".to_owned())];
        client.create_topic("late", 1, 3, &min_in_sync).await.expect("it is made");
        let in_sync = async |count: usize| {
            let are =
                || async { leaders(&client, "late").await.iter().any(|(_, in_sync)| *in_sync == count) };
            until_so(client.env(), Duration::from_secs(60), "so many are in sync", are).await;
        };
        in_sync(3).await;
        let mut producer = producer(&client, "id").await;
        producer.begin().expect("none is open");
        producer.post(record("late", 0, "k", "first")).await.await.expect("it is written");
        let leader = leaders(&client, "late").await[0].0;
        let away = (1..=3).find(|node| *node as i32 != leader).expect("there are three");
        world.crash(NODES[away - 1], Crash::Process).await;
        in_sync(2).await;
        producer.commit().await.expect("the coordinator has decided");
        producer.begin().expect("none is open");
        let second = producer.post(record("late", 0, "k", "second")).await;
        client.env().sleep(Duration::from_secs(2)).await;
        start(&world, away, 2);
        second.await.expect("the coordinator lets it in");
        producer.commit().await.expect("the coordinator has decided");
        assert_eq!(read(&client, "late", 0).await, ["first", "second"]);
    });
}

/// A broker was away while the others compacted the end of an aborted transaction away. When it came back, the next commit of
/// the same producer counted for the aborted record too.
#[test]
fn an_aborted_record_stays_aborted_where_its_marker_was_missed() {
    simulate(2, 0, |world| async move {
        let settings = [
            ("log.cleaner.backoff.ms", "100"),
            ("log.flush.offset.checkpoint.interval.ms", "200"),
            ("transaction.state.log.num.partitions", "1"),
        ];
        (1..=3).for_each(|node| start_with(&world, node, 1, 9093, &settings));
        let env = world.boot("client");
        let client = Client::new(env.clone(), ClientConfig::new(ALL));
        all_are_in(&client).await;
        let configs = [
            ("cleanup.policy", "compact"),
            ("segment.ms", "100"),
            ("min.cleanable.dirty.ratio", "0.01"),
            ("delete.retention.ms", "0"),
        ]
        .map(|(name, value)| (name.to_owned(), value.to_owned()));
        client.create_topic("t", 1, 3, &configs).await.expect("it is made");
        all_are_in_sync(&client).await;
        let mut producer = producer(&client, "id").await;
        producer.begin().expect("none is open");
        producer.post(record("t", 0, "a", "aborted")).await.await.expect("it is written");
        let staying = [controller(&client).await, leaders(&client, "t").await[0].0];
        let away = (1..=3).find(|node| !staying.contains(node)).expect("there are three");
        world.crash(NODES[away as usize - 1], Crash::Process).await;
        producer.abort().await.expect("the others go on");
        // The segments with the transaction are sealed, compacted, and compacted again once the marker may go.
        for n in 0..40 {
            producer.begin().expect("none is open");
            producer.post(record("t", 0, "b", &n.to_string())).await.await.expect("it is written");
            producer.commit().await.expect("the others go on");
            env.sleep(Duration::from_millis(200)).await;
        }
        start_with(&world, away as usize, 1, 9093, &settings);
        all_are_in_sync(&client).await;
        client.reassign(&[(("t".to_owned(), 0), Some(vec![away]))]).await.expect("it is in sync");
        let leads = || async { leaders(&client, "t").await == [(away, 1)] };
        until_so(&env, Duration::from_secs(60), "the broker that was away leads", leads).await;
        // A new client knows no earlier leader.
        let client = Client::new(env.clone(), ClientConfig::new(ALL));
        let mut consumer = Consumer::new(client.clone(), ConsumerConfig::default());
        consumer.assign("t", 0, Position::Earliest).await.expect("it has a leader");
        let (mut last, end) = (Bytes::new(), client.list_offset("t", 0, -1).await.expect("it is led"));
        while consumer.position("t", 0).is_some_and(|at| at < end) {
            for record in consumer.poll().await.expect("it can be read") {
                last = record.value.expect("each has one");
                assert_ne!(last, "aborted");
            }
        }
        assert_eq!(last, "39");
    });
}

#[test]
fn a_follower_in_the_readers_rack_serves_what_is_committed() {
    simulate(5, 0, |world| async move {
        let selector = ("replica.selector.class", "org.apache.kafka.common.replica.RackAwareReplicaSelector");
        let start =
            |node: usize| start_with(&world, node, 2, 9093, &[selector, ("broker.rack", NODES[node - 1])]);
        (1..=3).for_each(start);
        let env = world.boot("client");
        let client = Client::new(env.clone(), ClientConfig::new(ALL));
        all_are_in(&client).await;
        client.create_topic("t", 1, 3, &[]).await.expect("it is made");
        all_are_in_sync(&client).await;
        let leader = leaders(&client, "t").await[0].0;
        let near = leader % 3 + 1;
        let fetch = async |node, fetch_offset| {
            let partition = FetchPartition { fetch_offset, partition_max_bytes: 9_999, ..Default::default() };
            let request = FetchRequest {
                topics: vec![FetchTopic {
                    topic: "t".into(),
                    partitions: vec![partition],
                    ..Default::default()
                }],
                rack_id: NODES[near as usize - 1].into(),
                isolation_level: 1,
                ..Default::default()
            };
            let answer = connect(&client, node).await.call_version(ApiKey::Fetch, 11, &request).await;
            answer
                .map(|mut answer: FetchResponse| answer.responses[0].partitions.remove(0))
                .expect("it answers")
        };
        // Offsets 0 and 1 are aborted, 3 is committed, and 5 stays open.
        let mut producer = producer(&client, "id").await;
        for (count, commits) in [(2, Some(false)), (1, Some(true)), (1, None)] {
            producer.begin().expect("none is open");
            for _ in 0..count {
                producer.post(record("t", 0, "k", "v")).await.await.expect("it is written");
            }
            match commits {
                Some(true) => producer.commit().await.expect("it ends"),
                Some(false) => producer.abort().await.expect("it ends"),
                None => {}
            }
        }
        let serves_from = async |from| {
            let sent = fetch(leader, from).await;
            assert_eq!((sent.preferred_read_replica, sent.records.unwrap_or_default().len()), (near, 0));
            let read = fetch(near, from).await;
            assert_eq!((read.error_code, read.last_stable_offset, read.high_watermark), (0, 5, 6));
            let aborted = read.aborted_transactions.iter().flatten().map(|aborted| aborted.first_offset);
            assert_eq!(aborted.collect::<Vec<_>>(), [0]);
            let records = read.records.unwrap_or_default();
            assert!(
                ottla_core::record::batch::batches(&records)
                    .map(|(_, batch)| batch.base_offset().0)
                    .eq(from..5)
            );
        };
        // Far less than a follower's fetch waits.
        env.sleep(Duration::from_millis(50)).await;
        serves_from(0).await;
        client.delete_records("t", 0, 1).await.expect("it is committed");
        world.crash(NODES[near as usize - 1], Crash::Power).await;
        env.sleep(Duration::from_secs(10)).await;
        assert_eq!(fetch(leader, 1).await.preferred_read_replica, -1);
        start(near as usize);
        all_are_in_sync(&client).await;
        env.sleep(Duration::from_secs(1)).await;
        serves_from(1).await;
        for (node, offset) in [(near, 0), (near, 99), (6 - leader - near, 1)] {
            assert_eq!(fetch(node, offset).await.error_code, ErrorCode::NotLeaderOrFollower.code());
        }
    });
}

/// KIP-447: each member has its own transactional id, so only the group can fence it.
#[test]
fn a_member_that_was_replaced_commits_no_offsets_in_a_transaction() {
    for protocol in [Protocol::Classic, Protocol::Consumer] {
        simulate(6, 0, move |world| async move {
            let client = cluster(&world, 2).await;
            let mut producer = producer(&client, "id").await;
            producer.begin().expect("none is open");
            producer.send(record("t", 0, "k", "v")).await.expect("it is taken");
            producer.commit().await.expect("it ends");
            let member = async || {
                let config = GroupConfig { protocol, auto_commit: None, ..GroupConfig::new("g", &["t"]) };
                let mut member = GroupConsumer::with(client.clone(), config);
                loop {
                    if let Some(record) = member.poll().await.expect("it reads").first() {
                        break (member, Commits::from_iter([record.done()]));
                    }
                }
            };
            let (first, done) = member().await;
            let replaced = first.membership();
            first.leave().await.expect("it leaves");
            let (second, _) = member().await;
            producer.begin().expect("none is open");
            assert!(matches!(producer.send_offsets(&replaced, &done).await, Err(TransactionError::Abort(_))));
            producer.abort().await.expect("it ends");
            assert!(client.stable_offsets("g").await.expect("none is open").is_empty());
            producer.begin().expect("none is open");
            producer.send_offsets(&second.membership(), &done).await.expect("it has the partition");
            producer.commit().await.expect("it ends");
            assert_eq!(
                client.stable_offsets("g").await.expect("none is open"),
                [(("t".to_owned(), 0), 1)].into()
            );
        });
    }
}
