//! Tests of the members of a group.

use std::{
    collections::BTreeMap,
    panic::AssertUnwindSafe,
    sync::{Arc, Mutex},
    time::Duration,
};

use futures_util::FutureExt;
use ottla_client::{
    Client, ClientError, ErrorCode,
    assignor::Assignor,
    consumer::{Consumer, ConsumerConfig, ConsumerRecord, Position},
    group::{Change, Commits, GroupConfig, GroupConsumer, Membership, Protocol},
    producer::ProducerConfig,
    transaction::TransactionalProducer,
};
use ottla_core::env::{Env, until};

use super::{Name, WITHIN, committed, create, store, take};

const SECOND: Duration = Duration::from_secs(1);

/// How often each value was read.
type Read = Arc<Mutex<BTreeMap<Vec<u8>, usize>>>;

fn member<E: Env>(client: &Client<E>, name: Name, protocol: Protocol) -> GroupConsumer<E> {
    let config = GroupConfig { protocol, auto_commit: None, ..GroupConfig::new(name, &[name]) };
    GroupConsumer::new(client.clone(), config, Box::new(|_| {}))
}

/// One of several members of a task has a moment for its poll: a join waits for the others.
async fn turn<E: Env>(member: &mut GroupConsumer<E>, env: &E, max: usize) -> Vec<ConsumerRecord> {
    let polled = until(env.sleep(Duration::from_millis(50)), member.poll_up_to(max)).await;
    polled.map_or(Vec::new(), |polled| polled.expect("nothing is wrong"))
}

/// A poll that was dropped on its way into the group joined again: members that poll beside a timer kept each other out.
pub(super) async fn a_poll_may_be_dropped_at_any_time<E: Env>(
    client: Client<E>,
    name: Name,
    protocol: Protocol,
) {
    let env = client.env().clone();
    store(&client, name, 0..300).await;
    let read = Read::default();
    for at in 0..3 {
        let (mut member, read, env) = (member(&client, name, protocol), read.clone(), env.clone());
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
    let deadline = env.now() + WITHIN;
    while read.lock().unwrap().len() < 300 {
        assert!(env.now() < deadline, "not every record is read");
        env.sleep(Duration::from_millis(50)).await;
    }
}

/// The partitions of a member that ended without a word were read by nobody until its session was over.
pub(super) async fn a_member_that_is_dropped_leaves_its_group<E: Env>(
    client: Client<E>,
    name: Name,
    protocol: Protocol,
) {
    let env = client.env().clone();
    let count = client.topic(name).await.expect("it is there").leaders.len();
    let (mut first, mut second) = (member(&client, name, protocol), member(&client, name, protocol));
    let held = |member: &GroupConsumer<E>| member.assignment().get(name).map_or(0, Vec::len);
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
}

/// Programs that commit for themselves had no chance to before others read on, who then read finished records again.
pub(super) async fn what_is_done_is_committed_before_partitions_go<E: Env>(
    client: Client<E>,
    name: Name,
    protocol: Protocol,
) {
    let env = client.env().clone();
    store(&client, name, 0..400).await;
    // Each member commits its work only before a revocation.
    let (mut members, mut read) = (Vec::new(), BTreeMap::<Vec<u8>, usize>::new());
    let began = env.now();
    while read.len() < 400 {
        assert!(env.now().since(began) < 4 * WITHIN, "{protocol:?}: {} records were read", read.len());
        if members.len() < 4 && 80 * members.len() <= read.len() {
            let (mut member, done) = (member(&client, name, protocol), Arc::<Mutex<Commits>>::default());
            let known = done.clone();
            member.before_revocation(move |gone| {
                let mut known = known.lock().unwrap().clone();
                known.retain(|(topic, index), _| gone.get(topic).is_some_and(|own| own.contains(index)));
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
}

/// A worker had died within a transaction. The member that got its partition read none of its others either, until the
/// transaction's time was over.
pub(super) async fn an_open_transaction_holds_up_only_the_partitions_of_its_offsets<E: Env>(
    client: Client<E>,
    name: Name,
) {
    store(&client, name, 0..60).await;
    let config = ProducerConfig::default();
    let mut dead = TransactionalProducer::create(client.clone(), name, config).await.expect("it begins");
    dead.begin().expect("none is open");
    let offsets = Commits::from([((name.to_owned(), 0), 1)]);
    dead.send_offsets(&Membership::alone(name), &offsets).await.expect("they wait for the commit");
    let mut member = GroupConsumer::with(client.clone(), GroupConfig::new(name, &[name]));
    let (mut first_offsets, deadline) = (BTreeMap::new(), client.env().now() + WITHIN);
    for partitions in [5, 6] {
        while first_offsets.len() < partitions {
            assert!(client.env().now() < deadline, "{first_offsets:?}: {:?}", member.last_retriable_error());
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
}

/// A static member gave partitions up, and was restarted before it had joined again. Nobody ever got them.
pub(super) async fn what_a_static_member_gave_up_before_its_restart_is_read_by_another<E: Env>(
    client: Client<E>,
    name: Name,
) {
    let member = |instance: &str| {
        let (assignor, instance) = (Assignor::CooperativeSticky, Some(instance.to_owned()));
        let config = GroupConfig {
            protocol: Protocol::Classic,
            assignor,
            instance,
            ..GroupConfig::new(name, &[name])
        };
        GroupConsumer::with(client.clone(), config)
    };
    let count = |member: &GroupConsumer<E>| member.assignment().get(name).map_or(0, Vec::len);
    let deadline = client.env().now() + WITHIN;
    let poll = async |member: &mut GroupConsumer<E>| {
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
}

/// With the eager protocol a member that comes takes all partitions from everybody for a moment.
pub(super) async fn cooperative_members_give_up_only_what_goes_to_others<E: Env>(
    client: Client<E>,
    name: Name,
) {
    let env = client.env().clone();
    store(&client, name, 0..60).await;
    let given_up = Arc::new(Mutex::new(Vec::new()));
    let mut members = Vec::new();
    for _ in 0..3 {
        let told = given_up.clone();
        let config = GroupConfig { assignor: Assignor::CooperativeSticky, ..GroupConfig::new(name, &[name]) };
        let listener = move |change: Change<'_>| {
            if let Change::Revoked(partitions) | Change::Lost(partitions) = change {
                told.lock().unwrap().extend(partitions[name].clone());
            }
        };
        members.push(GroupConsumer::new(client.clone(), config, Box::new(listener)));
        let held = |member: &GroupConsumer<E>| member.assignment().get(name).map_or(0, Vec::len);
        let began = env.now();
        while !members.iter().all(|member| held(member) == 6 / members.len()) {
            assert!(env.now().since(began) < WITHIN, "{:?}", members.iter().map(held).collect::<Vec<_>>());
            for member in &mut members {
                turn(member, &env, usize::MAX).await;
            }
        }
    }
    // Three went to the second member, and one of each to the third.
    assert_eq!(given_up.lock().unwrap().len(), 5);
}

/// The loop `poll`, `commit()?` of a cooperative member ended with an error whenever another member came.
pub(super) async fn a_cooperative_member_commits_while_its_group_rebalances<E: Env>(
    client: Client<E>,
    name: Name,
) {
    store(&client, name, 0..60).await;
    let (assignor, auto_commit) = (Assignor::CooperativeSticky, None);
    let config = GroupConfig { assignor, auto_commit, ..GroupConfig::new(name, &[name]) };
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
    assert_eq!(client.committed(name).await.expect("it has a coordinator").values().sum::<i64>(), 60);
    while first.assignment()[name].len() != 3 || !first.is_in() {
        first.poll().await.expect("nothing is wrong");
        first.commit().await.expect("nothing is new");
    }
}

/// A member and its other task sent heartbeats at once, in different epochs: the member lost its partitions, and read again what it
/// had not committed.
pub(super) async fn a_member_that_polls_keeps_its_place_while_others_come_and_go<E: Env>(
    client: Client<E>,
    name: Name,
) {
    let (env, lost) = (client.env().clone(), Arc::new(Mutex::new(0)));
    let config = GroupConfig { protocol: Protocol::Consumer, ..GroupConfig::new(name, &[name]) };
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
        let mut guest = member(&client, name, Protocol::Consumer);
        let began = env.now();
        while env.now().since(began) < Duration::from_secs(7) {
            guest.poll().await.expect("nothing is wrong");
        }
        guest.leave().await.expect("it leaves");
    }
    assert_eq!(*lost.lock().unwrap(), 0);
}

pub(super) async fn a_member_reads_other_topics_once_it_subscribes_to_them<E: Env>(
    client: Client<E>,
    name: Name,
    protocol: Protocol,
) {
    let other = format!("{name}-other");
    create(&client, &other).await;
    let (env, mut member) = (client.env().clone(), member(&client, name, protocol));
    for topic in [name, &other, name] {
        member.subscribe(&[topic]);
        let began = env.now();
        while !member.is_in() || member.assignment().keys().ne([topic]) {
            assert!(env.now().since(began) < WITHIN, "{topic}: {:?}", member.assignment());
            member.poll().await.expect("nothing is wrong");
        }
    }
}

/// Offsets of partitions that are another member's are refused by name.
pub(super) async fn a_member_commits_the_offsets_that_it_chooses<E: Env>(client: Client<E>, name: Name) {
    store(&client, name, 0..50).await;
    let mut member = member(&client, name, Protocol::Classic);
    while member.lag(name, 0).is_none() {
        member.poll().await.expect("it is in");
    }
    let offsets: Commits = [((name.to_owned(), 0), 1)].into();
    member.commit_offsets(&offsets).await.expect("it is the member's");
    assert_eq!(client.committed(name).await.expect("the group is known"), offsets);
    let elsewhere: Commits = [(("other".to_owned(), 0), 1)].into();
    assert!(matches!(member.commit_offsets(&elsewhere).await, Err(ClientError::Misuse(_))));
}

/// A member of a group whose topic was missing read nothing, without a word.
pub(super) async fn a_member_without_a_topic_says_why_it_reads_nothing<E: Env>(
    client: Client<E>,
    name: Name,
) {
    let env = client.env().clone();
    let mut member = GroupConsumer::join(client.clone(), name, &["missing"]);
    let began = env.now();
    let is_told = |member: &GroupConsumer<E>| {
        matches!(
            member.last_retriable_error(),
            Some(ClientError::Broker(ErrorCode::UnknownTopicOrPartition, _))
        )
    };
    while !is_told(&member) {
        assert!(env.now().since(began) < Duration::from_secs(10), "{:?}", member.last_retriable_error());
        member.poll().await.expect("it is in");
    }
    // To ask for it has not made it.
    let mut reader = Consumer::new(client.clone(), ConsumerConfig::default());
    assert!(reader.assign("missing", 0, Position::Earliest).await.is_err());
    assert!(client.partitions("missing").await.is_err());
    let told = client.describe_topics(Some(&["missing"])).await.expect("it answers");
    assert_eq!(told.topics[0].error_code, ErrorCode::UnknownTopicOrPartition as i16);
}

pub(super) async fn a_member_leaves_at_once_while_the_group_waits_for_another<E: Env>(
    client: Client<E>,
    name: Name,
) {
    store(&client, name, 0..10).await;
    let (mut first, mut second) =
        (member(&client, name, Protocol::Classic), member(&client, name, Protocol::Classic));
    while !first.is_in() {
        first.poll().await.expect("it joins");
    }
    // The join of the second is answered once the first has joined again, which it does with its next poll.
    for _ in 0..4 {
        assert!(second.poll().await.expect("it waits").is_empty() && !second.is_in());
    }
    let began = client.env().now();
    second.leave().await.expect("it leaves");
    assert!(client.env().now().since(began) < 10 * SECOND, "it waits for the first");
}

pub(super) async fn a_member_reads_again_what_it_has_not_committed<E: Env>(
    client: Client<E>,
    name: Name,
    protocol: Protocol,
) {
    store(&client, name, 0..40).await;
    let mut member = member(&client, name, protocol);
    let read = async |member: &mut GroupConsumer<E>, count: usize| {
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
    store(&client, name, 40..41).await;
    assert_eq!(read(&mut member, 1).await, ["40"]);
}

pub(super) async fn a_member_whose_listener_panics_leaves_its_records_to_the_next<E: Env>(
    client: Client<E>,
    name: Name,
) {
    store(&client, name, 0..60).await;
    // The simulator would end the run in the hook of `panic!`.
    let panics = Box::new(|_: ottla_client::group::Change<'_>| std::panic::resume_unwind(Box::new(())));
    let mut first = GroupConsumer::new(client.clone(), GroupConfig::new(name, &[name]), panics);
    let env = client.env().clone();
    let ended = AssertUnwindSafe(async move { take(&mut first, &env, 60).await }).catch_unwind().await;
    assert!(ended.is_err_and(|payload| payload.is::<()>()));
    take(&mut GroupConsumer::join(client.clone(), name, &[name]), client.env(), 60).await;
}

pub(super) async fn a_member_keeps_its_place_beyond_its_session_and_up_to_the_longest_poll_interval<
    E: Env,
>(
    client: Client<E>,
    name: Name,
    protocol: Protocol,
) {
    store(&client, name, 0..60).await;
    let config = GroupConfig { protocol, rebalance_timeout: 70 * SECOND, ..GroupConfig::new(name, &[name]) };
    let mut member = GroupConsumer::with(client.clone(), config);
    take(&mut member, client.env(), 60).await;
    member.commit().await.expect("nothing is wrong");
    for (seconds, members) in [(60, 1), (20, 0)] {
        client.env().sleep(seconds * SECOND).await;
        assert_eq!(client.describe_group(name).await.expect("it is there").members.len(), members);
    }
}

/// Its work was read again by the next member, and `leave` said nothing of it.
pub(super) async fn a_cooperative_member_that_leaves_during_a_rebalance_commits<E: Env>(
    client: Client<E>,
    name: Name,
) {
    store(&client, name, 0..60).await;
    let (assignor, auto_commit) = (Assignor::CooperativeSticky, Some(600 * SECOND));
    let config = GroupConfig { assignor, auto_commit, ..GroupConfig::new(name, &[name]) };
    let [mut first, mut second] = [(); 2].map(|()| GroupConsumer::with(client.clone(), config.clone()));
    take(&mut first, client.env(), 60).await;
    client.env().spawn("member", async move { while second.poll().await.is_ok() {} });
    while first.is_in() {
        first.poll().await.expect("nothing is wrong");
    }
    first.leave().await.expect("it commits and leaves");
    assert_eq!(committed(&client, name).await, 60);
}

pub(super) async fn a_member_that_began_at_the_end_reads_its_first_records_again_after_a_rewind<E: Env>(
    client: Client<E>,
    name: Name,
) {
    store(&client, name, 0..10).await;
    let config = GroupConfig { from: Position::Latest, auto_commit: None, ..GroupConfig::new(name, &[name]) };
    let mut member = GroupConsumer::with(client.clone(), config);
    while !member.is_in() {
        member.poll().await.expect("nothing is wrong");
    }
    store(&client, name, 10..30).await;
    take(&mut member, client.env(), 20).await;
    member.rewind();
    take(&mut member, client.env(), 20).await;
}

/// A rebalance of the classic protocol and a rewind resumed all partitions.
pub(super) async fn a_pause_outlasts_a_rewind_and_a_rebalance<E: Env>(
    client: Client<E>,
    name: Name,
    protocol: Protocol,
) {
    let (env, began) = (client.env().clone(), client.env().now());
    let mut paused = member(&client, name, protocol);
    while paused.assignment().is_empty() {
        paused.poll().await.expect("it joins");
    }
    let all = paused.assignment()[name].clone();
    all.iter().for_each(|partition| paused.pause(name, *partition));
    store(&client, name, 0..30).await;
    paused.rewind();
    let mut other = member(&client, name, protocol);
    let has_less = |member: &GroupConsumer<E>| {
        member.is_in() && member.assignment().get(name).is_some_and(|own| own.len() < all.len())
    };
    let joins = async {
        loop {
            other.poll().await.expect("it joins");
        }
    };
    let waits = async {
        let mut polls = 0;
        while polls < 3 {
            assert!(env.now().since(began) < WITHIN);
            assert_eq!(paused.poll().await.expect("nothing is wrong"), []);
            polls += usize::from(has_less(&paused));
        }
        all.iter().for_each(|partition| paused.resume(name, *partition));
        while paused.poll().await.expect("nothing is wrong").is_empty() {
            assert!(env.now().since(began) < WITHIN);
        }
    };
    until(joins, waits).await.expect("the other one never ends");
}
