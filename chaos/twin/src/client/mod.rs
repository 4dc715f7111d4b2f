//! The tests of `ottla-client` that need no fault of a broker. The same code runs with Apache Kafka, with Ottla, and in simulation
//! (`chaos/tests/clients`). A test fails by a panic.

mod members;
mod real;
mod records;
mod tour;

use std::{ops::Range, time::Duration};

use futures_util::{FutureExt, future::BoxFuture};
use ottla_client::{
    Client,
    consumer::{Consumer, ConsumerConfig, Position},
    group::{GroupConsumer, Protocol},
    producer::{Producer, ProducerConfig, ProducerRecord},
};
use ottla_core::env::Env;

pub use self::{real::failures, tour::tour};

const WITHIN: Duration = Duration::from_secs(30);
const PARTITIONS: i32 = 6;

/// The name of a test. Its topic, its group and its transactions have that name too, so that all tests can share a broker.
type Name = &'static str;

/// A test of the client.
pub struct Test<E: Env> {
    /// The behaviour that the test shows.
    pub name: Name,
    body: fn(Client<E>, Name) -> BoxFuture<'static, ()>,
}

impl<E: Env> Test<E> {
    /// Makes its topic, and runs it.
    pub async fn run(self, client: Client<E>) {
        create(&client, self.name).await;
        (self.body)(client, self.name).await;
    }
}

/// Returns all tests.
pub fn tests<E: Env>() -> Vec<Test<E>> {
    macro_rules! once {
        ($($file:ident::$test:ident,)*) => {
            [$(Test { name: stringify!($test), body: |client, name| $file::$test(client, name).boxed() },)*]
        };
    }
    macro_rules! with_both_protocols {
        ($($file:ident::$test:ident,)*) => {[$(
            Test {
                name: concat!(stringify!($test), "-classic"),
                body: |client, name| $file::$test(client, name, Protocol::Classic).boxed(),
            },
            Test {
                name: concat!(stringify!($test), "-consumer"),
                body: |client, name| $file::$test(client, name, Protocol::Consumer).boxed(),
            },
        )*]};
    }
    let mut all = Vec::from(once![
        records::what_cannot_be_sent_is_refused_at_once,
        records::a_record_that_is_too_large_takes_no_others_with_it,
        records::a_record_that_is_invalid_takes_no_others_with_it,
        records::a_producer_that_is_dropped_still_sends_what_it_has_taken,
        records::a_consumer_that_changes_its_mind_begins_anew,
        records::the_end_of_what_is_committed_lies_before_an_open_transaction,
        records::a_paused_partition_gives_nothing_until_it_goes_on,
        records::dropped_futures_lose_nothing_that_was_taken_and_repeat_nothing,
        records::a_transaction_with_a_dropped_call_ends_only_in_the_safe_way,
        members::an_open_transaction_holds_up_only_the_partitions_of_its_offsets,
        members::what_a_static_member_gave_up_before_its_restart_is_read_by_another,
        members::cooperative_members_give_up_only_what_goes_to_others,
        members::a_cooperative_member_commits_while_its_group_rebalances,
        members::a_member_that_polls_keeps_its_place_while_others_come_and_go,
        members::a_member_commits_the_offsets_that_it_chooses,
        members::a_member_without_a_topic_says_why_it_reads_nothing,
        members::a_member_leaves_at_once_while_the_group_waits_for_another,
        members::a_member_whose_listener_panics_leaves_its_records_to_the_next,
        members::a_cooperative_member_that_leaves_during_a_rebalance_commits,
        members::a_member_that_began_at_the_end_reads_its_first_records_again_after_a_rewind,
    ]);
    all.extend(with_both_protocols![
        members::a_pause_outlasts_a_rewind_and_a_rebalance,
        members::a_poll_may_be_dropped_at_any_time,
        members::a_member_that_is_dropped_leaves_its_group,
        members::what_is_done_is_committed_before_partitions_go,
        members::a_member_reads_other_topics_once_it_subscribes_to_them,
        members::a_member_reads_again_what_it_has_not_committed,
        members::a_member_keeps_its_place_beyond_its_session_and_up_to_the_longest_poll_interval,
    ]);
    all
}

/// Makes a topic, and waits until each of its partitions is served.
async fn create<E: Env>(client: &Client<E>, topic: &str) {
    client.create_topic(topic, PARTITIONS, -1, &[]).await.expect("it is made");
    let (mut consumer, deadline) =
        (Consumer::new(client.clone(), ConsumerConfig::default()), client.env().now() + WITHIN);
    for partition in 0..PARTITIONS {
        while let Err(why) = consumer.assign(topic, partition, Position::Latest).await {
            assert!(client.env().now() < deadline, "{why}");
            client.env().sleep(Duration::from_millis(50)).await;
        }
    }
}

/// Stores numbered records, spread over the partitions of a topic.
///
/// # Panics
/// One is not stored.
pub async fn store<E: Env>(client: &Client<E>, topic: &str, numbers: Range<usize>) {
    let producer = Producer::create(client.clone(), ProducerConfig::default()).expect("it can be");
    let mut receipts = Vec::new();
    for number in numbers {
        let record = ProducerRecord::new(topic, number.to_string()).with_key(number.to_string());
        receipts.push(producer.post(record).await);
    }
    for receipt in receipts {
        receipt.await.expect("it is stored");
    }
}

/// Polls until so many records have come.
///
/// # Panics
/// More come, or fewer within 30 s.
pub async fn take<E: Env>(member: &mut GroupConsumer<E>, env: &E, count: usize) {
    let (mut taken, deadline) = (0, env.now() + WITHIN);
    while taken < count && env.now() < deadline {
        taken += member.poll().await.expect("nothing is wrong").len();
    }
    assert_eq!(taken, count);
}

/// The sum of a group's offsets.
async fn committed<E: Env>(client: &Client<E>, group: &str) -> i64 {
    client.committed(group).await.expect("it has a coordinator").values().sum()
}
