//! Programs that use `ottla-client` drop futures half-way, work for long, end without a word, and ask for the impossible.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use futures_util::StreamExt;
use ottla_client::{
    Client, ClientConfig, ClientError, ErrorCode,
    assignor::Assignor,
    consumer::{Consumer, ConsumerConfig, ConsumerRecord, Position},
    group::{Change, Commits, GroupConfig, GroupConsumer, Membership, Protocol},
    producer::{Producer, ProducerConfig, ProducerRecord},
    transaction::TransactionalProducer,
};
use ottla_core::env::{Env, until};
use ottla_sim::{Crash, SimEnv, World, run};

use crate::nodes::{NODES, cluster, leaders, start, until_so};

const WITHIN: Duration = Duration::from_secs(30);

/// Runs a program beside a cluster of three: its tasks belong to its own node, and end with that.
pub(crate) fn program<F: Future<Output = ()> + Send + 'static>(
    seed: u64,
    main: impl FnOnce(World, Client<SimEnv>) -> F + Send + 'static,
) {
    run(seed, 0, |world| async move {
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

/// Stores numbered records, spread over the partitions of `t`.
pub(crate) async fn store(client: &Client<SimEnv>, numbers: std::ops::Range<usize>) {
    let producer = Producer::new(client.clone(), ProducerConfig::default());
    let mut receipts = Vec::new();
    for number in numbers {
        let record = ProducerRecord::new("t", number.to_string()).with_key(number.to_string());
        receipts.push(producer.post(record).await);
    }
    for receipt in receipts {
        receipt.await.expect("it is stored");
    }
}

/// How often each value was read.
type Read = Arc<Mutex<BTreeMap<Vec<u8>, usize>>>;

fn member(client: &Client<SimEnv>, protocol: Protocol) -> GroupConsumer<SimEnv> {
    let config = GroupConfig { protocol, auto_commit: None, ..GroupConfig::new("g", &["t"]) };
    GroupConsumer::new(client.clone(), config, Box::new(|_| {}))
}

/// One of several members of a task has a moment for its poll: a join waits for the others.
async fn turn(member: &mut GroupConsumer<SimEnv>, env: &SimEnv, max: usize) -> Vec<ConsumerRecord> {
    let polled = until(env.sleep(Duration::from_millis(50)), member.poll_up_to(max)).await;
    polled.map_or(Vec::new(), |polled| polled.expect("nothing is wrong"))
}

/// A consumer that was told to read what is committed gave aborted records that it had fetched before; and a partition that was
/// paused, given up and taken again gave nothing.
#[test]
fn a_consumer_that_changes_its_mind_begins_anew() {
    program(22, |_, client| async move {
        let config = ProducerConfig::default();
        let created = TransactionalProducer::create(client.clone(), "id", config).await;
        let mut producer = created.expect("there is a coordinator");
        producer.begin().expect("none is open");
        for number in 0..5 {
            let record =
                ProducerRecord { partition: Some(0), ..ProducerRecord::new("t", number.to_string()) };
            producer.post(record).await.await.expect("it is written");
        }
        producer.abort().await.expect("it is open");
        let mut consumer = Consumer::new(client.clone(), ConsumerConfig::default());
        consumer.assign("t", 0, Position::Earliest).await.expect("it is there");
        assert!(consumer.next().await.expect("it can be read").is_some());
        consumer.read_committed();
        while !consumer.is_at_end() {
            assert_eq!(consumer.poll().await.expect("it can be read"), [], "they were aborted");
        }
        consumer.pause("t", 0);
        consumer.unassign();
        store(&client, 0..20).await;
        consumer.assign("t", 0, Position::Earliest).await.expect("it is there");
        while consumer.poll().await.expect("it can be read").is_empty() {}
    });
}

/// A poll that was dropped on its way into the group joined again: members that poll beside a timer kept each other out.
#[test]
fn a_poll_may_be_dropped_at_any_time() {
    for protocol in [Protocol::Classic, Protocol::Consumer] {
        program(21, move |_, client| async move {
            let env = client.env().clone();
            store(&client, 0..300).await;
            let read = Read::default();
            for at in 0..3 {
                let (mut member, read, env) = (member(&client, protocol), read.clone(), env.clone());
                client.env().spawn("member", async move {
                    loop {
                        let tick = env.sleep(Duration::from_millis(20 + 30 * at));
                        let Some(polled) = until(tick, member.poll()).await else { continue };
                        for record in polled.unwrap_or_default() {
                            let value = record.value.expect("it has one").to_vec();
                            *read.lock().unwrap().entry(value).or_default() += 1;
                        }
                    }
                });
            }
            let all = || async { read.lock().unwrap().len() == 300 };
            until_so(&env, WITHIN, "every record is read", all).await;
        });
    }
}

/// The partitions of a member that ended without a word were read by nobody until its session was over.
#[test]
fn a_member_that_is_dropped_leaves_its_group() {
    for protocol in [Protocol::Classic, Protocol::Consumer] {
        program(22, move |_, client| async move {
            let env = client.env().clone();
            let count = client.topic("t").await.expect("it is there").leaders.len();
            let (mut first, mut second) = (member(&client, protocol), member(&client, protocol));
            let held = |member: &GroupConsumer<SimEnv>| member.assignment().get("t").map_or(0, Vec::len);
            let began = env.now();
            while held(&first) == 0 || held(&second) == 0 || held(&first) + held(&second) < count {
                assert!(env.now().since(began) < WITHIN, "they do not share the partitions");
                turn(&mut first, &env, usize::MAX).await;
                turn(&mut second, &env, usize::MAX).await;
            }
            drop(first);
            let began = env.now();
            while held(&second) < count {
                assert!(env.now().since(began) < Duration::from_secs(20), "{protocol:?}: it has not left");
                turn(&mut second, &env, usize::MAX).await;
            }
        });
    }
}

/// Programs that commit for themselves had no chance to before others read on, who then read finished records again.
#[test]
fn what_is_done_is_committed_before_partitions_go() {
    for protocol in [Protocol::Classic, Protocol::Consumer] {
        program(23, move |_, client| async move {
            let env = client.env().clone();
            store(&client, 0..400).await;
            // What each member has done, which it says when it is asked, and never else.
            let (mut members, mut read) = (Vec::new(), BTreeMap::<Vec<u8>, usize>::new());
            let began = env.now();
            while read.len() < 400 {
                assert!(
                    env.now().since(began) < 4 * WITHIN,
                    "{protocol:?}: {} records were read",
                    read.len()
                );
                if members.len() < 4 && 80 * members.len() <= read.len() {
                    let (mut member, done) = (member(&client, protocol), Arc::<Mutex<Commits>>::default());
                    let known = done.clone();
                    member.before_revocation(move |gone| {
                        let mut known = known.lock().unwrap().clone();
                        known.retain(|(topic, index), _| {
                            gone.get(topic).is_some_and(|own| own.contains(index))
                        });
                        known
                    });
                    members.push((member, done));
                }
                for (member, done) in &mut members {
                    for record in turn(member, &env, 10).await {
                        let place = (record.topic.to_string(), record.partition);
                        done.lock().unwrap().insert(place, record.offset + 1);
                        *read.entry(record.value.expect("it has one").to_vec()).or_default() += 1;
                    }
                }
            }
            let twice = read.values().filter(|count| 1 < **count).count();
            assert_eq!(twice, 0, "{protocol:?}: records that were done were read again");
        });
    }
}

#[test]
fn what_cannot_be_sent_is_refused_at_once() {
    program(24, |_, client| async move {
        let env = client.env().clone();
        let config = ProducerConfig { buffer_bytes: 100_000, ..ProducerConfig::default() };
        let producer = Producer::create(client.clone(), config).expect("it can be");
        producer.deliver(ProducerRecord::new("t", "a")).await.expect("it is stored");
        let began = env.now();
        let elsewhere = ProducerRecord { partition: Some(99), ..ProducerRecord::new("t", "a") };
        let refused = producer.deliver(elsewhere).await.expect_err("there is no such partition");
        assert!(matches!(refused, ClientError::Broker(ErrorCode::UnknownTopicOrPartition, _)), "{refused}");
        let large = ProducerRecord::new("t", vec![0; 100_001]);
        let refused = producer.deliver(large).await.expect_err("it never fits");
        assert!(matches!(refused, ClientError::Broker(ErrorCode::MessageTooLarge, _)), "{refused}");
        let config = ProducerConfig { buffer_bytes: 200 << 20, ..ProducerConfig::default() };
        let roomy = Producer::create(client.clone(), config).expect("it can be");
        let larger = ProducerRecord::new("t", vec![0; 101 << 20]);
        let refused = roomy.deliver(larger).await.expect_err("no broker takes it");
        assert!(matches!(refused, ClientError::Broker(ErrorCode::MessageTooLarge, _)), "{refused}");
        assert!(env.now().since(began) < Duration::from_secs(1));
        let config = ProducerConfig { acks: 1, idempotent: true, ..ProducerConfig::default() };
        assert!(Producer::create(client.clone(), config).is_err());
        producer.close().await;
        assert!(producer.deliver(ProducerRecord::new("t", "a")).await.is_err());
    });
}

/// A record that was too large for the topic took its whole batch with it: where one in five was, nothing was stored any more.
#[test]
fn a_record_that_is_too_large_takes_no_others_with_it() {
    program(28, |_, client| async move {
        let config = ProducerConfig { batch_bytes: 8 << 20, ..ProducerConfig::default() };
        let producer = Producer::create(client.clone(), config).expect("it can be");
        let mut receipts = Vec::new();
        for number in 0..20 {
            let value = vec![b'x'; if number % 5 == 3 { 2 << 20 } else { 10 }];
            let record = ProducerRecord { partition: Some(0), ..ProducerRecord::new("t", value) };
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
    });
}

/// A producer that knew its topic took no record while the brokers were away for a moment.
#[test]
fn records_are_taken_while_brokers_are_away() {
    program(25, |world, client| async move {
        let env = client.env().clone();
        let producer = Producer::new(client.clone(), ProducerConfig::default());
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

/// A producer that was dropped without `close` took its last records with it.
#[test]
fn a_producer_that_is_dropped_still_sends_what_it_has_taken() {
    program(26, |_, client| async move {
        let config = ProducerConfig { linger: Duration::from_secs(1), ..ProducerConfig::default() };
        let producer = Producer::create(client, config).expect("the settings fit");
        let receipt = producer.post(ProducerRecord::new("t", "last")).await;
        drop(producer);
        assert_eq!(receipt.await.expect("it is stored").offset, 0);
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
        let receipt = producer.post(record("in doubt")).await;
        client.env().sleep(Duration::from_secs(1)).await;
        for node in NODES {
            world.crash(node, Crash::Process).await;
            world.block(node, "client", false);
        }
        let failed = receipt.await;
        assert!(matches!(failed, Err(ClientError::Disconnected | ClientError::Timeout)), "{failed:?}");
    });
}

/// A worker had died within a transaction. The member that got its partition read none of its others either, until the
/// transaction's time was over.
#[test]
fn an_open_transaction_holds_up_only_the_partitions_of_its_offsets() {
    program(28, |_, client| async move {
        store(&client, 0..60).await;
        let config = ProducerConfig::default();
        let mut dead =
            TransactionalProducer::create(client.clone(), "dead", config).await.expect("it begins");
        dead.begin().expect("none is open");
        let offsets = Commits::from([(("t".to_owned(), 0), 1)]);
        dead.send_offsets(&Membership::alone("g"), &offsets).await.expect("they wait for the commit");
        let mut member = GroupConsumer::with(client.clone(), GroupConfig::new("g", &["t"]));
        let (mut first_offsets, deadline) = (BTreeMap::new(), client.env().now() + WITHIN);
        for partitions in [5, 6] {
            while first_offsets.len() < partitions {
                assert!(client.env().now() < deadline, "{first_offsets:?}: {:?}", member.trouble());
                for record in member.poll().await.expect("nothing fails for good") {
                    first_offsets.entry(record.partition).or_insert(record.offset);
                }
            }
            if partitions == 5 {
                assert!(!first_offsets.contains_key(&0), "it was read before its offset was certain");
                dead.commit().await.expect("it is in time");
            }
        }
        assert_eq!(first_offsets[&0], 1);
    });
}

/// A static member gave partitions up, and was restarted before it had joined again. Nobody ever got them.
#[test]
fn what_a_static_member_gave_up_before_its_restart_is_read_by_another() {
    program(29, |_, client| async move {
        let member = |name: &str| {
            let (assignor, instance) = (Assignor::CooperativeSticky, Some(name.to_owned()));
            let config = GroupConfig {
                protocol: Protocol::Classic,
                assignor,
                instance,
                ..GroupConfig::new("g", &["t"])
            };
            GroupConsumer::with(client.clone(), config)
        };
        let count = |member: &GroupConsumer<SimEnv>| member.assignment().get("t").map_or(0, Vec::len);
        let deadline = client.env().now() + WITHIN;
        let poll = async |member: &mut GroupConsumer<SimEnv>| {
            assert!(client.env().now() < deadline, "partitions stay without an owner");
            member.poll().await.expect("nothing fails for good");
        };
        let (mut first, mut second) = (member("first"), member("second"));
        while count(&first) < 6 {
            poll(&mut first).await;
        }
        while count(&first) == 6 {
            poll(&mut second).await;
            poll(&mut first).await;
        }
        drop(first);
        let mut first = member("first");
        while count(&first) + count(&second) < 6 {
            poll(&mut first).await;
            poll(&mut second).await;
        }
    });
}

/// With the eager protocol a member that comes takes all partitions from everybody for a moment.
#[test]
fn cooperative_members_give_up_only_what_goes_to_others() {
    program(35, |_, client| async move {
        let env = client.env().clone();
        store(&client, 0..60).await;
        let given_up = Arc::new(Mutex::new(Vec::new()));
        let mut members = Vec::new();
        for _ in 0..3 {
            let told = given_up.clone();
            let config =
                GroupConfig { assignor: Assignor::CooperativeSticky, ..GroupConfig::new("g", &["t"]) };
            let listener = move |change: Change<'_>| {
                if let Change::Revoked(partitions) | Change::Lost(partitions) = change {
                    told.lock().unwrap().extend(partitions["t"].clone());
                }
            };
            members.push(GroupConsumer::new(client.clone(), config, Box::new(listener)));
            let held = |member: &GroupConsumer<SimEnv>| member.assignment().get("t").map_or(0, Vec::len);
            let began = env.now();
            while !members.iter().all(|member| held(member) == 6 / members.len()) {
                assert!(
                    env.now().since(began) < WITHIN,
                    "{:?}",
                    members.iter().map(held).collect::<Vec<_>>()
                );
                for member in &mut members {
                    turn(member, &env, usize::MAX).await;
                }
            }
        }
        // Three went to the second member, and one of each to the third.
        assert_eq!(given_up.lock().unwrap().len(), 5);
    });
}

/// The loop `poll`, `commit()?` of a cooperative member ended with an error whenever another member came.
#[test]
fn a_cooperative_member_commits_while_its_group_rebalances() {
    program(36, |_, client| async move {
        store(&client, 0..60).await;
        let (assignor, auto_commit) = (Assignor::CooperativeSticky, None);
        let config = GroupConfig { assignor, auto_commit, ..GroupConfig::new("g", &["t"]) };
        let [mut first, mut second] = [(); 2].map(|()| GroupConsumer::with(client.clone(), config.clone()));
        let mut read = 0;
        while read < 60 {
            read += first.poll().await.expect("nothing is wrong").len();
        }
        client.env().spawn("member", async move {
            loop {
                assert_eq!(second.poll().await.expect("nothing is wrong").len(), 0, "all was committed");
            }
        });
        while first.is_in() {
            first.poll().await.expect("nothing is wrong");
        }
        first.commit().await.expect("the member still has its partitions");
        assert_eq!(client.committed("g").await.expect("it has a coordinator").values().sum::<i64>(), 60);
        while first.assignment()["t"].len() != 3 || !first.is_in() {
            first.poll().await.expect("nothing is wrong");
            first.commit().await.expect("nothing is new");
        }
    });
}

/// A member and its other task sent heartbeats at once, in different epochs: the member lost its partitions, and read again what it
/// had not committed.
#[test]
fn a_member_that_polls_keeps_its_place_while_others_come_and_go() {
    program(37, |_, client| async move {
        let (env, lost) = (client.env().clone(), Arc::new(Mutex::new(0)));
        let config = GroupConfig { protocol: Protocol::Consumer, ..GroupConfig::new("g", &["t"]) };
        let told = lost.clone();
        let listener =
            move |change: Change<'_>| *told.lock().unwrap() += usize::from(matches!(change, Change::Lost(_)));
        let mut steady = GroupConsumer::new(client.clone(), config, Box::new(listener));
        env.spawn("member", async move {
            loop {
                steady.poll().await.expect("nothing is wrong");
            }
        });
        for _ in 0..10 {
            let mut guest = member(&client, Protocol::Consumer);
            let began = env.now();
            while env.now().since(began) < Duration::from_secs(7) {
                guest.poll().await.expect("nothing is wrong");
            }
            guest.leave().await.expect("it leaves");
        }
        assert_eq!(*lost.lock().unwrap(), 0);
    });
}

/// A commit failed at once while its coordinator was away, and the programs that made it ended.
#[test]
fn a_commit_waits_for_its_coordinator() {
    program(38, |world, client| async move {
        store(&client, 0..50).await;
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

#[test]
fn a_member_reads_other_topics_once_it_subscribes_to_them() {
    for protocol in [Protocol::Classic, Protocol::Consumer] {
        program(36, move |_, client| async move {
            client.create_topic("u", 2, 3, &[]).await.expect("it is made");
            let (env, mut member) = (client.env().clone(), member(&client, protocol));
            for topic in ["t", "u", "t"] {
                member.subscribe(&[topic]);
                let began = env.now();
                while !member.is_in() || member.assignment().keys().ne([topic]) {
                    assert!(env.now().since(began) < WITHIN, "{topic}: {:?}", member.assignment());
                    member.poll().await.expect("nothing is wrong");
                }
            }
        });
    }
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
                drop(producer.send(ProducerRecord::new("t", vec![b'x'; 10_000])).await.expect("it is taken"));
                taken += 1;
            }
        };
        assert!(until(env.sleep(Duration::from_secs(3)), sending).await.is_none());
        assert!((100..2_000).contains(&taken), "{taken} records of 10 kB were taken");
        NODES.iter().for_each(|node| world.release(node));
        until(env.sleep(WITHIN), producer.flush()).await.expect("it goes on");
    });
}

/// A program had no way to tell its user why it waits.
#[test]
fn a_producer_tells_why_its_records_wait() {
    program(27, |world, client| async move {
        let env = client.env().clone();
        let producer = Producer::new(client.clone(), ProducerConfig::default());
        producer.deliver(ProducerRecord::new("t", "before")).await.expect("it is stored");
        client.alter_topic_config("t", "min.insync.replicas", Some("3")).await.expect("it changes");
        world.crash(NODES[2], Crash::Process).await;
        let is_missed = || async { leaders(&client, "t").await.iter().all(|(_, in_sync)| *in_sync == 2) };
        until_so(&env, WITHIN, "the node is missed", is_missed).await;
        let receipt = producer.post(ProducerRecord::new("t", "meanwhile")).await;
        let is_told = || async {
            matches!(producer.hindrance(), Some(ClientError::Broker(ErrorCode::NotEnoughReplicas, _)))
        };
        until_so(&env, WITHIN, "it tells", is_told).await;
        start(&world, 3, 2);
        receipt.await.expect("it is stored once they are back");
        assert!(producer.hindrance().is_none());
    });
}

/// A consumer without partitions, or without brokers, kept a core busy.
#[test]
fn polls_that_have_nothing_to_do_wait() {
    program(26, |world, client| async move {
        let env = client.env().clone();
        let mut consumer = Consumer::new(client.clone(), ConsumerConfig::default());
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

/// Offsets of partitions that are another member's are refused by name.
#[test]
fn a_member_commits_the_offsets_that_it_chooses() {
    program(27, |_, client| async move {
        store(&client, 0..50).await;
        let mut member = member(&client, Protocol::Classic);
        while member.lag("t", 0).is_none() {
            member.poll().await.expect("it is in");
        }
        let offsets: Commits = [(("t".to_owned(), 0), 1)].into();
        member.commit_offsets(&offsets).await.expect("it is the member's");
        assert_eq!(client.committed("g").await.expect("the group is known"), offsets);
        let elsewhere: Commits = [(("other".to_owned(), 0), 1)].into();
        assert!(matches!(member.commit_offsets(&elsewhere).await, Err(ClientError::Misuse(_))));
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
        let producer = Producer::new(client, ProducerConfig::default());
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
            store(&client, 0..30).await;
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
                        store(&producer, 30..330).await;
                    });
                }
                let polled = until(env.sleep(cut), consumer.poll()).await;
                read += polled.map_or(0, |polled| polled.map_or(0, |records| records.len()));
            }
        });
    }
}

/// Records that were on their way when a partition was paused were given all the same.
#[test]
fn a_paused_partition_gives_nothing_until_it_goes_on() {
    program(31, |_, client| async move {
        let env = client.env().clone();
        store(&client, 0..300).await;
        let count = client.topic("t").await.expect("it is there").leaders.len() as i32;
        let mut consumer = Consumer::new(client.clone(), ConsumerConfig::default());
        for partition in 0..count {
            consumer.assign("t", partition, Position::Earliest).await.expect("it is there");
        }
        // The fetches are under way.
        let cut = until(env.sleep(Duration::from_millis(1)), consumer.poll()).await;
        assert!(cut.is_none());
        consumer.pause("t", 0);
        let (mut others, mut own, began) = (0, 0, env.now());
        while env.now().since(began) < Duration::from_secs(3) {
            let records = consumer.poll().await.expect("nothing is wrong");
            assert!(records.iter().all(|record| record.partition != 0), "it is paused");
            others += records.len();
        }
        consumer.resume("t", 0);
        while others + own < 300 {
            assert!(env.now().since(began) < WITHIN);
            own += consumer.poll().await.expect("nothing is wrong").len();
        }
        assert!(0 < own && 0 < others);
        consumer.seek("t", 0, Position::Earliest).await.expect("it is assigned");
        let again = consumer.stream().take(own).collect::<Vec<_>>().await;
        assert!(again.iter().all(|record| record.as_ref().is_ok_and(|record| record.partition == 0)));
    });
}

/// A member of a group whose topic was missing read nothing, without a word.
#[test]
fn a_member_without_a_topic_says_why_it_reads_nothing() {
    program(32, |_, client| async move {
        let env = client.env().clone();
        let mut member = GroupConsumer::join(client.clone(), "g", &["missing"]);
        let began = env.now();
        let is_told = |member: &GroupConsumer<SimEnv>| {
            matches!(member.trouble(), Some(ClientError::Broker(ErrorCode::UnknownTopicOrPartition, _)))
        };
        while !is_told(&member) {
            assert!(env.now().since(began) < Duration::from_secs(10), "{:?}", member.trouble());
            member.poll().await.expect("it is in");
        }
        // To ask for it has not made it.
        let mut reader = Consumer::new(client.clone(), ConsumerConfig::default());
        assert!(reader.assign("missing", 0, Position::Earliest).await.is_err());
        assert!(client.partitions("missing").await.is_err());
        let told = client.describe_topics(Some(&["missing"])).await.expect("it answers");
        assert_eq!(told.topics[0].error_code, ErrorCode::UnknownTopicOrPartition as i16);
    });
}

#[test]
fn a_member_leaves_at_once_while_the_group_waits_for_another() {
    program(31, |_, client| async move {
        store(&client, 0..10).await;
        let (mut first, mut second) =
            (member(&client, Protocol::Classic), member(&client, Protocol::Classic));
        while !first.is_in() {
            first.poll().await.expect("it joins");
        }
        // The join of the second is answered once the first has joined again, which it does with its next poll.
        for _ in 0..4 {
            assert!(second.poll().await.expect("it waits").is_empty() && !second.is_in());
        }
        let began = client.env().now();
        second.leave().await.expect("it leaves");
        assert!(client.env().now().since(began) < Duration::from_secs(2), "it waits for the first");
    });
}

#[test]
fn a_member_reads_again_what_it_has_not_committed() {
    for protocol in [Protocol::Classic, Protocol::Consumer] {
        program(32, move |_, client| async move {
            store(&client, 0..40).await;
            let mut member = member(&client, protocol);
            let read = async |member: &mut GroupConsumer<SimEnv>, count: usize| {
                let mut values = Vec::new();
                while values.len() < count {
                    let records = member.poll().await.expect("it is read");
                    values.extend(records.into_iter().filter_map(|record| record.value));
                }
                values.sort();
                values
            };
            let first = read(&mut member, 40).await;
            member.rewind();
            assert_eq!(read(&mut member, 40).await, first);
            member.commit().await.expect("it is committed");
            member.rewind();
            store(&client, 40..41).await;
            assert_eq!(read(&mut member, 1).await, ["40"]);
        });
    }
}
