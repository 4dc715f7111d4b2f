//! Tests of the producer, of transactions, and of a consumer without a group.

use std::time::Duration;

use futures_util::{FutureExt, StreamExt};
use ottla_client::{
    Client, ClientError, ErrorCode,
    consumer::{Consumer, ConsumerConfig, Position},
    group::{Commits, GroupConsumer, Membership},
    producer::{Producer, ProducerConfig, ProducerRecord},
    transaction::{TransactionError, TransactionalProducer},
};
use ottla_core::env::{Env, until};

use super::{Name, WITHIN, committed, store, take};

fn to_first(topic: &str, value: impl ToString) -> ProducerRecord {
    ProducerRecord { partition: Some(0), ..ProducerRecord::new(topic, value.to_string()) }
}

pub(super) async fn what_cannot_be_sent_is_refused_at_once<E: Env>(client: Client<E>, name: Name) {
    let env = client.env().clone();
    let config = ProducerConfig { buffer_bytes: 100_000, ..ProducerConfig::default() };
    let producer = Producer::create(client.clone(), config).expect("it can be");
    producer.deliver(ProducerRecord::new(name, "a")).await.expect("it is stored");
    let began = env.now();
    let elsewhere = ProducerRecord { partition: Some(99), ..ProducerRecord::new(name, "a") };
    let refused = producer.deliver(elsewhere).await.expect_err("there is no such partition");
    assert!(matches!(refused, ClientError::Broker(ErrorCode::UnknownTopicOrPartition, _)), "{refused}");
    let large = ProducerRecord::new(name, vec![0; 100_001]);
    let refused = producer.deliver(large).await.expect_err("it never fits");
    assert!(matches!(refused, ClientError::Broker(ErrorCode::MessageTooLarge, _)), "{refused}");
    let config = ProducerConfig { buffer_bytes: 200 << 20, ..ProducerConfig::default() };
    let roomy = Producer::create(client.clone(), config).expect("it can be");
    let larger = ProducerRecord::new(name, vec![0; 101 << 20]);
    let refused = roomy.deliver(larger).await.expect_err("no broker takes it");
    assert!(matches!(refused, ClientError::Broker(ErrorCode::MessageTooLarge, _)), "{refused}");
    assert!(env.now().since(began) < Duration::from_secs(5), "they have waited as for a missing topic");
    let config = ProducerConfig { acks: 1, idempotent: true, ..ProducerConfig::default() };
    assert!(Producer::create(client.clone(), config).is_err());
    _ = producer.close().await;
    assert!(producer.deliver(ProducerRecord::new(name, "a")).await.is_err());
}

/// Records with keys were told that they have none.
pub(super) async fn a_record_that_is_invalid_takes_no_others_with_it<E: Env>(client: Client<E>, name: Name) {
    let topic = format!("{name}-keys");
    client
        .create_topic(&topic, 1, 1, &[("cleanup.policy".into(), "compact".into())])
        .await
        .expect("it is made");
    let producer = Producer::create(client, ProducerConfig::default()).expect("it can be");
    // Kafka may not lead a new partition at the first try. A batch whose earlier try is in doubt fails whole.
    producer.deliver(ProducerRecord::new(&topic, "x").with_key("first")).await.expect("it is stored");
    let mut receipts = Vec::new();
    for key in [Some("a"), None, Some("b")] {
        let record = ProducerRecord { key: key.map(Into::into), ..ProducerRecord::new(&topic, "x") };
        receipts.push(producer.post(record).await);
    }
    let mut offsets = Vec::new();
    for receipt in receipts {
        offsets.push(receipt.await.ok().map(|stored| stored.offset));
    }
    assert_eq!(offsets, [Some(1), None, Some(2)]);
}

/// A record that was too large for the topic took its whole batch with it: where one in five was, nothing was stored any more.
pub(super) async fn a_record_that_is_too_large_takes_no_others_with_it<E: Env>(
    client: Client<E>,
    name: Name,
) {
    let config = ProducerConfig { batch_bytes: 8 << 20, ..ProducerConfig::default() };
    let producer = Producer::create(client.clone(), config).expect("it can be");
    let mut receipts = Vec::new();
    for number in 0..20 {
        let value = vec![b'x'; if number % 5 == 3 { 2 << 20 } else { 10 }];
        let record = ProducerRecord { partition: Some(0), ..ProducerRecord::new(name, value) };
        receipts.push(producer.post(record).await);
    }
    let mut offsets = Vec::new();
    for (number, receipt) in receipts.into_iter().enumerate() {
        match receipt.await {
            Ok(stored) => offsets.push(stored.offset),
            Err(ClientError::Broker(ErrorCode::MessageTooLarge, _)) => assert_eq!(number % 5, 3),
            Err(e) => panic!("record {number}: {e}"),
        }
    }
    assert_eq!(offsets, (0..16).collect::<Vec<_>>());
}

/// A producer that was dropped without `close` took its last records with it.
pub(super) async fn a_producer_that_is_dropped_still_sends_what_it_has_taken<E: Env>(
    client: Client<E>,
    name: Name,
) {
    let config = ProducerConfig { linger: Duration::from_secs(1), ..ProducerConfig::default() };
    let producer = Producer::create(client, config).expect("the settings fit");
    let receipt = producer.post(ProducerRecord::new(name, "last")).await;
    drop(producer);
    assert_eq!(receipt.await.expect("it is stored").offset, 0);
}

/// A consumer that was told to read what is committed gave aborted records that it had fetched before; and a partition that was
/// paused, given up and taken again gave nothing.
pub(super) async fn a_consumer_that_changes_its_mind_begins_anew<E: Env>(client: Client<E>, name: Name) {
    let config = ProducerConfig::default();
    let created = TransactionalProducer::create(client.clone(), name, config).await;
    let mut producer = created.expect("there is a coordinator");
    producer.begin().expect("none is open");
    for number in 0..5 {
        let record = ProducerRecord { partition: Some(0), ..ProducerRecord::new(name, number.to_string()) };
        producer.post(record).await.await.expect("it is written");
    }
    producer.abort().await.expect("it is open");
    let mut consumer = Consumer::new(client.clone(), ConsumerConfig::default());
    consumer.read_uncommitted();
    consumer.assign(name, 0, Position::Earliest).await.expect("it is there");
    assert!(consumer.next().await.expect("it can be read").is_some());
    consumer.read_committed();
    while !consumer.is_at_end() {
        assert_eq!(consumer.poll().await.expect("it can be read"), [], "they were aborted");
    }
    consumer.pause(name, 0);
    consumer.unassign();
    store(&client, name, 0..20).await;
    consumer.assign(name, 0, Position::Earliest).await.expect("it is there");
    while consumer.poll().await.expect("it can be read").is_empty() {}
}

/// Records that were on their way when a partition was paused were given all the same.
pub(super) async fn a_paused_partition_gives_nothing_until_it_goes_on<E: Env>(client: Client<E>, name: Name) {
    let env = client.env().clone();
    store(&client, name, 0..300).await;
    let count = client.topic(name).await.expect("it is there").leaders.len() as i32;
    let mut consumer = Consumer::new(client.clone(), ConsumerConfig::default());
    for partition in 0..count {
        consumer.assign(name, partition, Position::Earliest).await.expect("it is there");
    }
    // The fetches are under way.
    assert!(consumer.poll().now_or_never().is_none());
    consumer.pause(name, 0);
    let (mut others, mut own, began) = (0, 0, env.now());
    while env.now().since(began) < Duration::from_secs(3) {
        let records = consumer.poll().await.expect("nothing is wrong");
        assert!(records.iter().all(|record| record.partition != 0), "it is paused");
        others += records.len();
    }
    consumer.resume(name, 0);
    while others + own < 300 {
        assert!(env.now().since(began) < WITHIN);
        own += consumer.poll().await.expect("nothing is wrong").len();
    }
    assert!(0 < own && 0 < others);
    consumer.seek(name, 0, Position::Earliest).await.expect("it is assigned");
    let again = consumer.stream().take(own).collect::<Vec<_>>().await;
    assert!(again.iter().all(|record| record.as_ref().is_ok_and(|record| record.partition == 0)));
}

pub(super) async fn dropped_futures_lose_nothing_that_was_taken_and_repeat_nothing<E: Env>(
    client: Client<E>,
    name: Name,
) {
    let env = client.env();
    let soon = || env.sleep(Duration::from_micros(env.random_u64() % 3_000));
    let config = ProducerConfig { buffer_bytes: 200, ..ProducerConfig::default() };
    let (producer, mut taken) = (Producer::create(client.clone(), config).expect("it can be"), Vec::new());
    let mut number = 0;
    while taken.len() < 100 || number < taken.len() + 100 {
        number += 1;
        if let Some(receipt) = until(soon(), producer.post(to_first(name, number))).await {
            assert_eq!(receipt.refusal(), None);
            taken.push(number.to_string());
        }
        if number % 10 == 0 {
            until(soon(), producer.flush()).await;
        }
    }
    _ = producer.close().await;
    let mut consumer = Consumer::new(client.clone(), ConsumerConfig::default());
    consumer.assign(name, 0, Position::Latest).await.expect("it is there");
    assert_eq!(consumer.position(name, 0), Some(taken.len() as i64));
    let mut member = GroupConsumer::join(client.clone(), name, &[name]);
    for value in &taken {
        let record = std::pin::pin!(member.stream()).next().await.expect("it never ends");
        assert_eq!(record.expect("it is read").value.as_deref(), Some(value.as_bytes()));
        until(soon(), member.commit()).await.transpose().expect("nothing is wrong");
    }
    member.commit().await.expect("nothing is wrong");
    assert_eq!(committed(&client, name).await, taken.len() as i64);
    member.seek(name, 0, Position::Offset(1)).await.expect("it is the member's");
    member.pause(name, 0);
    assert_eq!(member.poll().await.expect("nothing is wrong").len(), 0);
    member.resume(name, 0);
    take(&mut member, env, taken.len() - 1).await;
}

pub(super) async fn a_transaction_with_a_dropped_call_ends_only_in_the_safe_way<E: Env>(
    client: Client<E>,
    name: Name,
) {
    let created = TransactionalProducer::create(client, name, ProducerConfig::default()).await;
    let (mut producer, offsets) = (created.expect("it begins"), Commits::from([((name.into(), 0), 1)]));
    producer.begin().expect("none is open");
    assert_eq!(producer.send_offsets(&Membership::alone(name), &offsets).now_or_never(), None);
    assert!(matches!(producer.commit().await, Err(TransactionError::Abort(_))));
    producer.abort().await.expect("it ends");
    producer.begin().expect("none is open");
    producer.post(to_first(name, "x")).await.await.expect("it is stored");
    assert_eq!(producer.commit().now_or_never(), None);
    assert!(producer.abort().await.is_err_and(|e| e.to_string().contains("commit again")));
    producer.commit().await.expect("it ends");
}

/// The reader began behind the first record of an open transaction, and got only the rest of it.
pub(super) async fn the_end_of_what_is_committed_lies_before_an_open_transaction<E: Env>(
    client: Client<E>,
    name: Name,
) {
    let created = TransactionalProducer::create(client.clone(), name, ProducerConfig::default()).await;
    let mut producer = created.expect("there is a coordinator");
    producer.begin().expect("none is open");
    producer.post(to_first(name, 0)).await.await.expect("it is written");
    let mut consumer = Consumer::new(client, ConsumerConfig::default());
    consumer.read_committed();
    consumer.assign(name, 0, Position::Latest).await.expect("it is there");
    assert_eq!(consumer.position(name, 0), Some(0));
    producer.commit().await.expect("it counts");
}
