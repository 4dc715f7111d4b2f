//! Transactions of `ottla-client` against a real broker, and the commands of an operator.

use std::time::Duration;

use ottla_client::{
    Client, ClientConfig,
    consumer::{Consumer, ConsumerConfig, Position},
    group::{Commits, GroupConsumer},
    producer::{ProducerConfig, ProducerRecord},
    transaction::TransactionalProducer,
};
use ottla_harness::{Node, ottla, port};
use ottla_net::env::TokioEnv;

/// The values of a partition, as somebody reads them who wants what is committed, or everything.
async fn read(client: &Client<TokioEnv>, topic: &str, is_committed: bool) -> Vec<String> {
    let end = client.list_offset(topic, 0, -1).await.expect("it is led");
    let mut consumer = Consumer::new(client.clone(), ConsumerConfig::default());
    if !is_committed {
        consumer.read_uncommitted();
    }
    consumer.assign(topic, 0, Position::Earliest).await.expect("it is there");
    let (mut values, mut polls) = (Vec::new(), 0);
    // Behind an open transaction nothing comes.
    while consumer.position(topic, 0).is_some_and(|at| at < end) && polls < 3 {
        let records = consumer.poll().await.expect("it is read");
        polls = if records.is_empty() { polls + 1 } else { 0 };
        let value = |value: &[u8]| String::from_utf8_lossy(value).into_owned();
        values.extend(records.iter().map(|record| value(record.value.as_deref().unwrap_or_default())));
    }
    values
}

#[test]
fn records_count_together_or_not_at_all() {
    let (dir, at) = (tempfile::tempdir().expect("a directory"), port());
    let mut node = Node::start(&[
        format!("log.dirs={}", dir.path().display()),
        format!("listeners=PLAINTEXT://127.0.0.1:{at}"),
        "transaction.state.log.num.partitions=2".to_owned(),
        "transaction.abort.timed.out.transaction.cleanup.interval.ms=500".to_owned(),
        "group.initial.rebalance.delay.ms=0".to_owned(),
    ]);
    node.serves();
    TokioEnv::run(1, async |env| {
        let client = Client::new(env.clone(), ClientConfig::new(&format!("127.0.0.1:{at}")));
        for topic in ["orders", "bills"] {
            client.create_topic(topic, 1, 1, &[]).await.expect("it is made");
        }
        let create = |id| TransactionalProducer::create(client.clone(), id, ProducerConfig::default());
        let mut producer = create("shop").await.expect("it begins");
        assert!(producer.commit().await.is_err(), "nothing is open");
        for (value, commits) in [("first", true), ("second", false), ("third", true)] {
            producer.begin().expect("nothing is open");
            let stored = producer.post(ProducerRecord::new("orders", value)).await.await;
            assert!(stored.is_ok(), "{stored:?}");
            let ended = if commits { producer.commit().await } else { producer.abort().await };
            ended.expect("it ends");
        }
        assert_eq!(read(&client, "orders", true).await, ["first", "third"]);
        assert_eq!(read(&client, "orders", false).await, ["first", "second", "third"]);
        assert_eq!(ottla(at, &["consume", "orders"], ""), "first\nthird\n");

        // Read, work, write: the offsets count with the records.
        let mut member = GroupConsumer::join(client.clone(), "billing", &["orders"]);
        let mut records = Vec::new();
        while records.len() < 2 {
            records.extend(member.poll().await.expect("it is in"));
        }
        producer.begin().expect("nothing is open");
        for record in &records {
            drop(
                producer.post(ProducerRecord::new("bills", record.value.clone().expect("it has one"))).await,
            );
        }
        let offsets: Commits =
            [(("orders".to_owned(), 0), member.position("orders", 0).expect("it reads"))].into();
        producer.send_offsets(&member.membership(), &offsets).await.expect("it is the member's");
        assert!(client.committed("billing").await.expect("it is there").is_empty(), "not yet");
        producer.commit().await.expect("it ends");
        let committed = client.committed("billing").await.expect("it is there");
        assert_eq!(committed, offsets);
        assert_eq!(read(&client, "bills", true).await, ["first", "third"]);

        create("two\nlines").await.expect("any text is an id");
        assert!(ottla(at, &["txn", "list"], "").contains("two\\nlines"));

        // An operator sees an open transaction and ends it: its producer can write no more.
        producer.begin().expect("nothing is open");
        producer.post(ProducerRecord::new("orders", "open")).await.await.expect("it is stored");
        assert_eq!(read(&client, "orders", true).await, ["first", "third"]);
        assert!(ottla(at, &["txn", "list"], "").contains("Ongoing"));
        let said = ottla(at, &["txn", "describe", "shop"], "");
        assert!(said.contains("open since") && said.contains("orders-0"), "{said}");
        assert_eq!(ottla(at, &["txn", "find-hanging"], ""), "no transaction hangs\n");
        ottla(at, &["txn", "abort", "shop"], "");
        let why = producer.commit().await.expect_err("it was aborted");
        assert!(why.is_fenced(), "{why}");
        let (config, second) = (ProducerConfig::default(), Duration::from_secs(1));
        let too_long = 3600 * second;
        let create_with =
            |timeout| TransactionalProducer::create_with_timeout(client.clone(), "slow", config, timeout);
        assert!(create_with(too_long).await.is_err(), "the broker allows 15 minutes");
        let mut slow = create_with(second).await.expect("it begins");
        slow.begin().expect("nothing is open");
        slow.post(ProducerRecord::new("bills", "late")).await.await.expect("it is stored");
        while !ottla(at, &["txn", "describe", "slow"], "").contains("CompleteAbort") {}
        let why = slow.commit().await.expect_err("its time is over");
        assert!(why.is_fenced(), "{why}");
        let mut slow = create_with(second).await.expect("it begins");
        slow.begin().expect("nothing is open");
        slow.post(ProducerRecord::new("bills", "in time")).await.await.expect("it is stored");
        slow.commit().await.expect("it ends");
        assert_eq!(read(&client, "bills", true).await, ["first", "third", "in time"]);
        assert_eq!(client.lag("billing").await.expect("it is there")[&("orders".to_owned(), 0)], 2);

        let mut next = create("shop").await.expect("it begins");
        next.begin().expect("nothing is open");
        drop(next.post(ProducerRecord::new("orders", "fourth")).await);
        next.commit().await.expect("it ends");
        assert_eq!(read(&client, "orders", true).await, ["first", "third", "fourth"]);
    });
    node.stop();
}

#[test]
fn a_transaction_that_its_coordinator_has_forgotten_is_found_and_aborted() {
    let (dir, at) = (tempfile::tempdir().expect("a directory"), port());
    let mut node = Node::start(&[
        format!("log.dirs={}", dir.path().display()),
        format!("listeners=PLAINTEXT://127.0.0.1:{at}"),
        "transaction.state.log.num.partitions=1".to_owned(),
    ]);
    node.serves();
    TokioEnv::run(1, async |env| {
        let client = Client::new(env.clone(), ClientConfig::new(&format!("127.0.0.1:{at}")));
        ottla(at, &["produce", "orders"], "before\n");
        let created = TransactionalProducer::create(client.clone(), "shop", ProducerConfig::default());
        let mut producer = created.await.expect("it begins");
        producer.begin().expect("nothing is open");
        producer.post(ProducerRecord::new("orders", "hangs")).await.await.expect("it is stored");
        ottla(at, &["produce", "orders"], "after\n");
        ottla(at, &["topic", "delete", "__transaction_state", "--yes"], "");
        assert_eq!(read(&client, "orders", true).await, ["before"]);

        let found = ottla(at, &["txn", "find-hanging"], "");
        let advice = "txn abort --topic orders --partition 0 --from 1";
        assert!(found.contains(advice), "{found}");
        ottla(at, &advice.split(' ').collect::<Vec<_>>(), "");
        assert_eq!(ottla(at, &["txn", "find-hanging"], ""), "no transaction hangs\n");
        assert_eq!(read(&client, "orders", true).await, ["before", "after"]);
    });
    node.stop();
}
