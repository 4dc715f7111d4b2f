//! Queues on their leader: bad requests, long polls, failover, lost records, dead letters and delays.

use bytes::Bytes;
use futures_util::future::{join, join_all};
use ottla_client::{
    acl::{Acl, Operation, ResourceType},
    consumer::ConsumerRecord,
    producer::{ProducerConfig, ProducerRecord},
    quota::{Entity, QuotaKind},
    transaction::TransactionalProducer,
};
use ottla_core::{
    env::Env,
    record::{BatchBuilder, Codec},
    types::{Timestamp, Uuid},
};
use ottla_net::messages::{
    ApiKey,
    generated::{
        share_fetch::ShareFetchRequest,
        share_group_heartbeat::{ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse},
    },
};
use ottla_sim::Crash;

use super::{
    nodes::{NODES, all_are_in, connect, leaders, until_so},
    workers::{ACCEPT, REJECT, RELEASE, RENEW, Setup, Site, WITHIN, Worker, partition, ranges},
};
use crate::simulate;

const DEAD_LETTERS: (&str, &str) = ("errors.deadletterqueue.topic.name", "dlq.t");
const ACCEPTS_LETTERS: (&str, &str) = ("errors.deadletterqueue.group.enable", "true");

pub(super) async fn crash(site: &Site, node: i32) {
    site.world.crash(NODES[node as usize - 1], Crash::Power).await;
}

/// Lets a member join the group.
pub(super) async fn subscribe(site: &Site) {
    let join = ShareGroupHeartbeatRequest {
        group_id: "g".into(),
        member_id: "one".into(),
        subscribed_topic_names: Some(vec!["t".into()]),
        ..Default::default()
    };
    let has_joined = || async {
        let Ok(address) = site.client.find_coordinator("g").await else { return false };
        let Ok(connection) = site.client.connection_to(&address).await else { return false };
        let response: ShareGroupHeartbeatResponse =
            connection.call(ApiKey::ShareGroupHeartbeat, &join).await.unwrap();
        response.error_code == 0
    };
    until_so(site.client.env(), WITHIN, "it has joined", has_joined).await;
}

/// The group's stored start and its lag, once it has them. This loads no queue.
pub(super) async fn position(site: &Site) -> (i64, i64) {
    let deadline = site.client.env().now() + WITHIN;
    loop {
        let offsets = site.client.share_offsets("g").await;
        if let Some(found) = offsets.iter().flat_map(|all| all.values()).find_map(|o| o.start.zip(o.lag)) {
            return found;
        }
        assert!(site.client.env().now() < deadline, "{offsets:?}");
        site.sleep(1).await;
    }
}

#[test]
fn bad_acknowledgements_and_epochs_get_kafkas_errors() {
    simulate(1, 0, |world| async move {
        let site = Site::start(world, Setup::default()).await;
        site.produce(10).await;
        let (mut one, got) = site.fetched("one", 4).await;
        let (mut other, more) = site.fetched("other", 4).await;
        assert_eq!((got, more), (vec![(0, 3, 1)], vec![(4, 7, 1)]));
        assert_eq!(one.acknowledge(&[(1, 1, ACCEPT)]).await, 0);
        for (acks, code) in [
            (&[(0, 0, ACCEPT), (4, 4, ACCEPT)][..], 121),
            (&[(1, 1, ACCEPT)], 121),
            (&[(2, 3, ACCEPT), (3, 3, ACCEPT)], 42),
            (&[(3, 2, ACCEPT)], 42),
            (&[(2, i64::MAX, ACCEPT)], 42),
            (&[(50, 50, ACCEPT)], 42),
            (&[(0, 0, 9)], 42),
        ] {
            assert_eq!(one.acknowledge(acks).await, code, "{acks:?}");
        }
        assert_eq!(site.status().await.in_flight, 7, "none of them has changed anything");
        assert_eq!(one.acknowledge(&[(0, 0, ACCEPT)]).await, 0);
        assert_eq!(one.acknowledge(&[(0, 1, REJECT)]).await, 0, "they are below the start");

        let mut stranger = site.worker("stranger").await;
        assert_eq!(stranger.acknowledge(&[]).await, 123);
        assert_eq!(stranger.send(stranger.request(1, 0, &[(2, 2, ACCEPT)])).await.error_code, 42);
        stranger.epoch = 1;
        assert_eq!(stranger.acknowledge(&[]).await, 122);
        let valid = other.request(1, 0, &[]);
        for (request, code) in [
            (ShareFetchRequest { share_session_epoch: 7, ..valid.clone() }, 123),
            (ShareFetchRequest { share_acquire_mode: 2, ..valid.clone() }, 42),
            (ShareFetchRequest { is_renew_ack: true, ..valid.clone() }, 42),
            (ShareFetchRequest { group_id: None, ..valid.clone() }, 42),
            (ShareFetchRequest { member_id: None, ..valid.clone() }, 42),
        ] {
            assert_eq!(other.send(request).await.error_code, code);
        }
        let unknown = ShareFetchRequest { group_id: Some("unknown".into()), share_session_epoch: 0, ..valid };
        assert_eq!(partition(&stranger.send(unknown).await).error_code, -1);
        (stranger.topic, stranger.epoch) = (Uuid([7; 16]), 0);
        assert_eq!(partition(&stranger.send(stranger.request(1, 0, &[])).await).error_code, 100);

        let leader = site.leader().await;
        let mut lost = site.worker("lost").await;
        lost.connection = connect(&site.client, leader % 3 + 1).await;
        let response = lost.send(lost.request(1, 0, &[])).await;
        let hint = (partition(&response).current_leader.leader_id, response.node_endpoints[0].node_id);
        assert_eq!((partition(&response).error_code, hint), (6, (leader, leader)));
    });
}

#[test]
fn sessions_are_bounded_and_end_with_their_connection() {
    simulate(2, 0, |world| async move {
        let site = Site::start(world, Setup::default()).await;
        let mut worker = site.worker("").await;
        let mut opened = 0;
        for number in 0..10_000 {
            worker.name = number.to_string();
            let request =
                ShareFetchRequest { share_session_epoch: 0, topics: Vec::new(), ..worker.request(1, 0, &[]) };
            let code = worker.send(request).await.error_code;
            assert_eq!(code, if opened < 2_000 { 0 } else { 133 });
            opened += usize::from(code == 0);
        }
        worker.connection.close();
        site.sleep(1).await;
        site.produce(1).await;
        assert_eq!(site.fetched("next", 1).await.1, [(0, 0, 1)]);
    });
}

#[test]
fn a_waiting_fetch_gets_what_is_released_closed_or_expired() {
    simulate(3, 0, |world| async move {
        let site = Site::start(world, Setup::default()).await;
        site.produce(4).await;
        let (mut one, _) = site.fetched("one", 2).await;
        let (mut two, _) = site.fetched("two", 1).await;
        let (three, _) = site.fetched("three", 1).await;
        let (mut waiter, got) = site.fetched("waiter", 1).await;
        assert_eq!(got, []);
        let released = after_a_second(&site, one.acknowledge(&[(0, 0, RELEASE)]));
        assert_eq!(join(waiter.fetch(10, 3_000), released).await, (vec![(0, 0, 2)], 0));
        two.epoch = -1;
        let closed = after_a_second(&site, two.acknowledge(&[]));
        assert_eq!(join(waiter.fetch(10, 3_000), closed).await, (vec![(2, 2, 2)], 0));
        let disconnected = after_a_second(&site, async { three.connection.close() });
        assert_eq!(join(waiter.fetch(10, 3_000), disconnected).await.0, [(3, 3, 2)]);
        assert_eq!(waiter.acknowledge(&[(0, 0, ACCEPT), (2, 3, ACCEPT)]).await, 0);

        site.sleep(15).await;
        assert_eq!(one.acknowledge(&[(1, 1, RENEW)]).await, 0);
        assert_eq!(waiter.fetch(10, 25_000).await, []);
        assert_eq!(waiter.fetch(10, 10_000).await, [(1, 1, 2)]);
        assert_eq!(one.acknowledge(&[(1, 1, ACCEPT)]).await, 121);

        // A fetch whose session was closed on another connection acquires nothing.
        let mut closer = Worker { epoch: -1, ..site.worker("one").await };
        let closed = after_a_second(&site, async {
            closer.acknowledge(&[]).await;
            site.produce(1).await;
        });
        assert_eq!(join(one.fetch(10, 3_000), closed).await.0, []);
        assert_eq!(waiter.fetch(10, 0).await, [(4, 4, 1)]);
    });
}

async fn after_a_second<T>(site: &Site, event: impl Future<Output = T>) -> T {
    site.sleep(1).await;
    event.await
}

#[test]
fn waiting_workers_are_served_in_turn() {
    simulate(4, 0, |world| async move {
        let site = Site::start(world, Setup::default()).await;
        let site = &site;
        let work = async |number: u64| {
            site.sleep(number).await;
            let mut worker = site.worker(&number.to_string()).await;
            let got = worker.fetch(1, 100_000).await;
            // A closed connection would release the record.
            site.sleep(10).await;
            got
        };
        let produce = async {
            site.sleep(20).await;
            for count in [1, 1, 6, 2] {
                site.produce(count).await;
            }
        };
        let (got, ()) = join(join_all((0..10).map(work)), produce).await;
        assert_eq!(got, (0..10).map(|offset| [(offset, offset, 1)]).collect::<Vec<_>>());
    });
}

#[test]
fn a_fetch_waits_for_its_minimum_of_bytes() {
    simulate(17, 0, |world| async move {
        let site = Site::start(world, Setup::default()).await;
        let (mut worker, _) = site.fetched("one", 1).await;
        let hasty = ShareFetchRequest { min_bytes: 0, ..worker.request(1, 10_000, &[]) };
        let (response, ()) = join(worker.send(hasty), after_a_second(&site, site.produce(1))).await;
        assert_eq!(response.responses, []);
        let request = ShareFetchRequest { min_bytes: 500, ..worker.request(1_000, 10_000, &[]) };
        let (response, ()) = join(worker.send(request), after_a_second(&site, site.produce(100))).await;
        assert_eq!(ranges(&response), [(0, 100, 1)]);
    });
}

#[test]
fn limits_on_records_and_bytes_and_quotas_apply() {
    simulate(5, 0, |world| async move {
        world.enable_cold_reads();
        let site = Site::start(world, Setup::default()).await;
        let mut batch = BatchBuilder::new(Codec::None);
        (0..5).for_each(|_| batch.push(site.world.true_wall_ms(), None, Some(&[7; 4_000]), &[]));
        for _ in 0..6 {
            site.produce_batch(batch.build()).await;
        }
        let (mut worker, got) = site.fetched("one", 2).await;
        assert_eq!(got, [(0, 1, 1)]);
        let whole = ShareFetchRequest { share_acquire_mode: 0, ..worker.request(1, 0, &[]) };
        assert_eq!(ranges(&worker.send(whole).await), [(2, 4, 1)]);
        let small = ShareFetchRequest { max_bytes: 100, ..worker.request(100, 0, &[(0, 4, ACCEPT)]) };
        assert_eq!(ranges(&worker.send(small).await), [(5, 9, 1)]);
        let mut next = 10;
        while next < 30 {
            let got = worker.fetch(100, 0).await;
            assert_eq!((got.len(), got[0].0), (1, next));
            next = got[0].1 + 1;
        }

        site.produce_batch(batch.build()).await;

        let everybody = Entity::from_components([("client-id", None)]).unwrap();
        site.client.alter_quotas(&everybody, &[(QuotaKind::Fetch, Some(1_000.0))]).await.unwrap();
        site.sleep(1).await;
        assert_eq!(worker.fetch(100, 0).await, [(30, 34, 1)]);
        // The quota holds new records back, and no acknowledgement.
        site.produce_batch(batch.build()).await;
        let began = site.world.elapsed();
        assert_eq!(worker.acknowledge(&[(30, 34, ACCEPT)]).await, 0);
        assert!(worker.fetch(100, 0).await.is_empty());
        assert!((site.world.elapsed() - began).as_secs() < 1);
        assert_eq!(worker.fetch(100, 20_000).await, [(35, 39, 1)]);
        assert!(5 < (site.world.elapsed() - began).as_secs());
    });
}

#[test]
fn a_worker_must_be_allowed_to_read_the_topic_and_the_group() {
    simulate(18, 0, |world| async move {
        let broker = &[
            ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
            ("allow.everyone.if.no.acl.found", "true"),
        ];
        let site = Site::start(world, Setup { broker, is_standalone: true, ..Setup::default() }).await;
        // An ACL for somebody else ends the access of everybody.
        let protect = async |kind, name: &str| {
            let acls = [
                Acl::allow("User:other", Operation::Read, kind, name),
                Acl::allow("User:ANONYMOUS", Operation::Describe, kind, name),
            ];
            site.client.create_acls(&acls).await.unwrap();
            site.sleep(1).await;
        };
        site.produce(2).await;
        let (mut worker, _) = site.fetched("one", 1).await;
        protect(ResourceType::Topic, "t").await;
        let unnamed = ShareFetchRequest { topics: Vec::new(), ..worker.request(1, 0, &[]) };
        assert_eq!(partition(&worker.send(unnamed).await).error_code, 29);
        assert_eq!(worker.acknowledge(&[(0, 0, ACCEPT)]).await, 29);
        protect(ResourceType::Group, "g").await;
        assert_eq!(worker.send(worker.request(1, 0, &[])).await.error_code, 30);
        assert_eq!(worker.acknowledge(&[(0, 0, ACCEPT)]).await, 30);
        assert_eq!(site.status().await.in_flight, 1);
    });
}

#[test]
fn acknowledged_records_do_not_return_after_a_failover() {
    simulate(6, 0, |world| async move {
        let site = Site::start(world, Setup::default()).await;
        site.produce(4).await;
        let (mut worker, _) = site.fetched("one", 4).await;
        assert_eq!(worker.acknowledge(&[(1, 1, ACCEPT), (2, 2, RELEASE)]).await, 0);
        assert_eq!(worker.fetch(4, 0).await, [(2, 2, 2)]);
        crash(&site, site.leader().await).await;
        assert_eq!(site.fetched("one", 4).await.1, [(0, 0, 1), (2, 2, 2), (3, 3, 1)]);
    });
}

/// Kafka stores the start only with the first acknowledgement, and skips these records.
#[test]
fn records_that_arrive_after_an_empty_first_fetch_are_delivered() {
    for (reset, start) in [("latest", 3), ("by_duration:PT10S", 2), ("earliest", 0)] {
        simulate(7, 0, move |world| async move {
            let site = Site::start(world, Setup { is_new: true, ..Setup::default() }).await;
            site.configure(&[("share.auto.offset.reset", reset)]).await;
            site.produce(2).await;
            site.sleep(60).await;
            site.produce(1).await;
            subscribe(&site).await;
            site.sleep(2).await;
            let described = site.status().await.start_offset;
            assert_eq!(described, (reset == "latest").then_some(3), "a description chooses no start");
            assert_eq!(site.fetched("one", 0).await.1, []);
            for node in 1..=3 {
                crash(&site, node).await;
                site.start_node(node);
            }
            all_are_in(&site.client).await;
            site.sleep(60).await;
            site.produce(5).await;
            assert_eq!(site.fetched("one", 100).await.1, [(start, 7, 1)], "{reset}");
        });
    }
}

#[test]
fn the_start_of_a_subscription_outlasts_a_coordinator_that_could_not_initialize_it() {
    const STATE_TOPIC: &str = "__share_group_state";
    simulate(21, 0, |world| async move {
        let site = Site::start(world, Setup::default()).await;
        site.client.delete_group("g").await.unwrap();
        let coordinator: i32 = site.client.find_coordinator("g").await.unwrap()[1..2].parse().unwrap();
        // The only node with the state is down while the member joins.
        let other = coordinator % 3 + 1;
        site.client.reassign(&[((STATE_TOPIC.to_owned(), 0), Some(vec![other]))]).await.unwrap();
        let has_moved = || async { leaders(&site.client, STATE_TOPIC).await == [(other, 1)] };
        until_so(site.client.env(), WITHIN, "one node has the state", has_moved).await;
        crash(&site, other).await;
        site.produce(2).await;
        site.sleep(5).await;
        subscribe(&site).await;
        site.produce(3).await;
        crash(&site, coordinator).await;
        site.start_node(coordinator);
        site.start_node(other);
        assert_eq!(position(&site).await, (2, 3));
    });
}

#[test]
fn the_lag_leaves_out_deleted_records_before_the_leader_has_loaded_the_queue() {
    simulate(22, 0, |world| async move {
        let site = Site::start(world, Setup::default()).await;
        site.produce(10).await;
        site.client.delete_records("t", 0, 1).await.unwrap();
        assert_eq!(position(&site).await, (0, 9));
        let (mut worker, _) = site.fetched("one", 10).await;
        assert_eq!(worker.acknowledge(&[(2, 3, ACCEPT), (6, 7, ACCEPT)]).await, 0);
        crash(&site, site.leader().await).await;
        site.sleep(10).await;
        site.client.retry_for(WITHIN, || site.client.delete_records("t", 0, 7)).await.unwrap();
        assert_eq!(position(&site).await, (1, 2));
        assert_eq!(site.fetched("one", 10).await.1, [(8, 9, 1)]);
    });
}

#[test]
fn deleted_records_are_counted_and_never_delivered() {
    simulate(8, 0, |world| async move {
        let site = Site::start(world, Setup::default()).await;
        site.produce(5).await;
        site.produce(5).await;
        site.client.delete_records("t", 0, 1).await.unwrap();
        let status = site.status().await;
        assert_eq!((status.removed_unfinished, status.start_offset), (1, Some(1)), "without any worker");
        assert!(status.oldest_timestamp.is_some());
        let (mut worker, _) = site.fetched("one", 2).await;
        assert_eq!(worker.acknowledge(&[(2, 2, ACCEPT)]).await, 0);
        site.client.delete_records("t", 0, 7).await.unwrap();
        assert_eq!(worker.fetch(10, 0).await, [(7, 9, 1)]);
        site.sleep(1).await;
        crash(&site, site.leader().await).await;
        assert_eq!(site.status().await.removed_unfinished, 6);
    });
}

#[test]
fn new_records_at_the_offsets_of_lost_ones_are_delivered() {
    simulate(9, 0, |world| async move {
        let topic = &[("unclean.leader.election.enable", "true")];
        let site = Site::start(world, Setup { topic, has_two_replicas: true, ..Setup::default() }).await;
        site.produce(5).await;
        let leader = site.leader().await;
        let described = site.client.describe_topics(Some(&["t"])).await.unwrap();
        let follower = described.topics[0].partitions[0].replica_nodes.iter().sum::<i32>() - leader;
        crash(&site, follower).await;
        let is_alone = || async { leaders(&site.client, "t").await == [(leader, 1)] };
        until_so(site.client.env(), WITHIN, "the follower is out of sync", is_alone).await;
        site.produce(5).await;
        let (mut worker, got) = site.fetched("one", 10).await;
        assert_eq!((got, worker.acknowledge(&[(0, 7, ACCEPT), (9, 9, ACCEPT)]).await), (vec![(0, 9, 1)], 0));
        crash(&site, leader).await;
        site.start_node(follower);
        site.produce(7).await;
        assert_eq!(site.fetched("one", 10).await.1, [(5, 11, 1)]);
    });
}

#[test]
fn a_start_that_no_leader_has_loaded_moves_back_when_the_log_loses_records() {
    // The coordinators and the leader are the same broker with some seeds.
    for (seed, is_reset) in [(23, true), (24, true), (25, false), (26, false)] {
        simulate(seed, 0, move |world| async move {
            let topic = &[("unclean.leader.election.enable", "true")];
            let site = Site::start(world, Setup { topic, has_two_replicas: true, ..Setup::default() }).await;
            site.client.delete_group("g").await.unwrap();
            site.produce(5).await;
            let leader = site.leader().await;
            let described = site.client.describe_topics(Some(&["t"])).await.unwrap();
            let follower = described.topics[0].partitions[0].replica_nodes.iter().sum::<i32>() - leader;
            crash(&site, follower).await;
            let is_alone = || async { leaders(&site.client, "t").await == [(leader, 1)] };
            until_so(site.client.env(), WITHIN, "the follower is out of sync", is_alone).await;
            site.produce(5).await;
            if is_reset {
                site.reset(10).await;
            } else {
                subscribe(&site).await;
            }
            assert_eq!(position(&site).await, (10, 0));
            crash(&site, leader).await;
            site.start_node(follower);
            site.produce(7).await;
            assert_eq!(site.fetched("one", 10).await.1, [(5, 11, 1)], "seed {seed}");
        });
    }
}

#[test]
fn a_queue_in_memory_follows_a_reset_and_a_deletion() {
    simulate(10, 0, |world| async move {
        let site = Site::start(world, Setup::default()).await;
        site.produce(3).await;
        let (mut worker, _) = site.fetched("one", 3).await;
        assert_eq!(worker.acknowledge(&[(0, 2, ACCEPT)]).await, 0);
        site.reset(1).await;
        let mut next = site.worker("two").await;
        assert_eq!(next.fetch(3, 0).await, [(1, 2, 1)]);
        site.reset(0).await;
        let status = site.status().await;
        assert_eq!((status.start_offset, status.in_flight), (Some(0), 0));
        assert_eq!(worker.fetch(1, 0).await, [(0, 0, 1)]);
        site.client.delete_group("g").await.unwrap();
        assert_eq!(worker.acknowledge(&[(0, 0, ACCEPT)]).await, 6);
        assert_eq!(site.status().await.start_offset, None);

        site.reset(3).await;
        let deleted = after_a_second(&site, site.client.delete_topic("t"));
        let (response, _) = join(worker.send(worker.request(1, 100_000, &[])), deleted).await;
        assert!(matches!(partition(&response).error_code, 6 | 100), "{response:?}");
    });
}

#[test]
fn read_committed_withholds_open_and_aborted_transactions() {
    simulate(11, 0, |world| async move {
        let group = &[("share.isolation.level", "read_committed")];
        let site = Site::start(world, Setup { group, ..Setup::default() }).await;
        let created = TransactionalProducer::create(site.client.clone(), "id", ProducerConfig::default());
        let mut producer = created.await.unwrap();
        let record = ProducerRecord { topic: "t".into(), partition: Some(0), ..ProducerRecord::default() };
        producer.begin().unwrap();
        producer.post(record.clone()).await.await.unwrap();
        site.produce(1).await;
        let (mut worker, got) = site.fetched("one", 10).await;
        assert_eq!(got, []);
        let aborted = after_a_second(&site, async { producer.abort().await.unwrap() });
        assert_eq!(join(worker.fetch(10, 30_000), aborted).await.0, [(1, 2, 1)], "the record and the marker");
    });
}

#[test]
fn a_marker_without_records_is_neither_delivered_nor_counted_as_lost() {
    simulate(19, 0, |world| async move {
        let site = Site::start(world, Setup::default()).await;
        let created = TransactionalProducer::create(site.client.clone(), "id", ProducerConfig::default());
        let mut producer = created.await.unwrap();
        let record = ProducerRecord { topic: "t".into(), partition: Some(0), ..ProducerRecord::default() };
        let (mut worker, _) = site.fetched("one", 10).await;
        for offset in [0, 2] {
            producer.begin().unwrap();
            producer.post(record.clone()).await.await.unwrap();
            assert_eq!(worker.fetch(10, 0).await, [(offset, offset, 1)]);
            assert_eq!(worker.acknowledge(&[(offset, offset, ACCEPT)]).await, 0);
            producer.commit().await.unwrap();
            // The first marker meets a fetch, and the second only retention's runs.
            if offset == 0 {
                assert_eq!(worker.fetch(10, 5_000).await, []);
            }
            site.sleep(5).await;
        }
        site.client.delete_records("t", 0, 4).await.unwrap();
        let status = site.status().await;
        assert_eq!((status.start_offset, status.in_flight, status.removed_unfinished), (Some(4), 0, 0));
    });
}

#[test]
fn the_last_of_two_deliveries_comes_alone() {
    simulate(20, 0, |world| async move {
        let group = &[("share.delivery.count.limit", "2")];
        let site = Site::start(world, Setup { group, ..Setup::default() }).await;
        site.produce(3).await;
        let (mut worker, _) = site.fetched("one", 10).await;
        assert_eq!(worker.acknowledge(&[(0, 2, RELEASE)]).await, 0);
        for offset in 0..3 {
            assert_eq!(worker.fetch(10, 0).await, [(offset, offset, 2)]);
        }
    });
}

fn header(letter: &ConsumerRecord, name: &str) -> Option<String> {
    let found = letter.headers.iter().find(|(key, _)| key == name.as_bytes());
    found.and_then(|(_, value)| String::from_utf8(value.as_ref()?.to_vec()).ok())
}

/// Kafka archives such records without a letter.
#[test]
fn a_record_stays_unfinished_until_its_dead_letter_is_written() {
    // The leaders of the two topics are the same broker with some seeds.
    for seed in 12..15 {
        simulate(seed, 0, |world| async move {
            let group = &[
                DEAD_LETTERS,
                ("errors.deadletterqueue.copy.record.enable", "true"),
                ("share.delivery.count.limit", "2"),
            ];
            let site = Site::start(world, Setup { group, ..Setup::default() }).await;
            let mut batch = BatchBuilder::new(Codec::Gzip);
            for value in [&[7; 5_000][..], b"second", b"third"] {
                batch.push(
                    site.world.true_wall_ms(),
                    Some(b"key"),
                    Some(value),
                    &[(b"own", Some(b"header"))],
                );
            }
            site.produce_batch(batch.build()).await;
            let (mut worker, _) = site.fetched("one", 3).await;
            assert_eq!(worker.acknowledge(&[(0, 1, REJECT), (2, 2, RELEASE)]).await, 0);
            assert_eq!(worker.fetch(3, 0).await, [(2, 2, 2)]);
            assert_eq!(worker.acknowledge(&[(2, 2, RELEASE)]).await, 0);
            let await_failure = async |archiving: i64, cause: &str| {
                site.await_status(cause, |status| {
                    status.archiving == archiving
                        && status.dead_letter_error.as_ref().is_some_and(|why| why.contains(cause))
                })
                .await;
            };
            await_failure(3, "does not exist").await;
            let old = site.leader().await;
            crash(&site, old).await;
            await_failure(3, "does not exist").await;
            site.start_node(old);
            all_are_in(&site.client).await;
            site.create_topic("dlq.t", 3, &[("max.message.bytes", "1000"), ("cleanup.policy", "compact")])
                .await;
            await_failure(3, "does not accept").await;
            site.client.alter_topic_config("dlq.t", ACCEPTS_LETTERS.0, Some("true")).await.unwrap();
            await_failure(3, "is compacted").await;
            site.client.alter_topic_config("dlq.t", "cleanup.policy", None).await.unwrap();
            await_failure(1, "max.message.bytes").await;
            site.client.alter_topic_config("dlq.t", "max.message.bytes", None).await.unwrap();
            site.await_status("all are archived", |status| status.start_offset == Some(3)).await;

            let letters = site.read("dlq.t").await;
            let all = |name: &str| {
                let name = format!("__dlq.errors.{name}");
                letters.iter().map(|letter| header(letter, &name).unwrap()).collect::<Vec<_>>()
            };
            assert_eq!(all("offset"), ["1", "2", "0"]);
            assert_eq!(all("delivery.count"), ["1", "2", "1"]);
            assert_eq!(
                all("message")[..2],
                ["Offset rejected by client.", "Offset delivery count exceeded the threshold."]
            );
            assert_eq!(["topic", "partition", "group"].map(|name| all(name).remove(0)), ["t", "0", "g"]);
            assert_eq!(header(&letters[0], "own").as_deref(), Some("header"));
            assert_eq!(letters[0].value, Some(Bytes::from("second")));
        });
    }
}

#[test]
fn a_dead_letter_topic_is_created_on_request_and_gets_no_copies_by_default() {
    simulate(15, 0, |world| async move {
        let broker = &[("errors.deadletterqueue.auto.create.topics.enable", "true")];
        let site = Site::start(world, Setup { broker, group: &[DEAD_LETTERS], ..Setup::default() }).await;
        site.produce(1_200).await;
        let (mut worker, _) = site.fetched("one", 1_200).await;
        assert_eq!(worker.acknowledge(&[(0, 1_199, REJECT)]).await, 0);
        site.await_status("all are archived", |status| status.start_offset == Some(1_200)).await;
        let letters = site.read("dlq.t").await;
        assert_eq!((letters.len(), &letters[0].value), (1_200, &None));
        assert_eq!(header(&letters[1_199], "__dlq.errors.offset").as_deref(), Some("1199"));
    });
}

#[test]
fn records_wait_for_their_due_time_and_their_backoff() {
    simulate(16, 0, |world| async move {
        let group = &[
            ("ottla.share.delay.header", "due"),
            ("share.release.backoff.mode", "fixed"),
            ("share.release.backoff.ms", "5000"),
        ];
        let site = Site::start(world, Setup { group, ..Setup::default() }).await;
        let now = site.world.true_wall_ms();
        let mut batch = BatchBuilder::new(Codec::Lz4);
        let next_month = now + 30 * 86_400_000;
        for due in
            [next_month.to_string(), Timestamp(now + 20_000).to_string(), "soon".into(), now.to_string()]
        {
            batch.push(now, None, Some(b"job"), &[(b"due", Some(due.as_bytes()))]);
        }
        site.produce_batch(batch.build()).await;
        site.sleep(2).await;
        let (mut worker, got) = site.fetched("one", 10).await;
        assert_eq!(got, [(3, 3, 1)]);
        let status = site.status().await;
        assert_eq!((status.not_due, status.invalid_due_times, status.due_beyond_retention), (2, 1, 1));
        assert_eq!(worker.acknowledge(&[(3, 3, RELEASE)]).await, 0);
        assert_eq!(worker.fetch(10, 3_000).await, []);
        assert_eq!(worker.fetch(10, 5_000).await, [(3, 3, 2)]);
        assert_eq!(worker.fetch(10, 5_000).await, []);
        assert_eq!(worker.fetch(10, 20_000).await, [(1, 1, 1)]);
        assert_eq!(worker.acknowledge(&[(1, 1, ACCEPT), (3, 3, ACCEPT)]).await, 0);

        // The record for next month holds up no others, however many they are.
        for round in 0..3 {
            site.produce(1_000).await;
            let first = 4 + 1_000 * round;
            assert_eq!(worker.fetch(1_000, 0).await, [(first, first + 999, 1)]);
            assert_eq!(worker.acknowledge(&[(first, first + 999, ACCEPT)]).await, 0);
        }
        let oldest = site.status().await.oldest_timestamp.unwrap();
        assert!(now + 10_000 < oldest, "a record that is not due has no age");
        site.configure(&[("ottla.share.delay.header", "")]).await;
        assert_eq!(worker.fetch(10, 0).await, [(0, 0, 1)]);
    });
}
