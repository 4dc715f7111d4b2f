//! Every job of a queue is accounted for. The scenario `queues` has the real client, redrives and holds under faults.

use ottla_admin::{health, status::Status};
use ottla_core::{
    record::{BatchBuilder, Codec},
    share::partition::{CONFIRM, CONFIRMING_MODE, HAND_BACK},
};
use ottla_net::messages::generated::share_fetch::ShareFetchRequest;

use super::{
    nodes::{leaders, until_so},
    queues::{crash, position, subscribe},
    workers::{ACCEPT, REJECT, RELEASE, Setup, Site, WITHIN, ranges},
};
use crate::simulate;

/// The causes of the conditions with this id.
async fn causes(site: &Site, id: &str) -> String {
    let (status, _) = site.client.retry_for(WITHIN, || Status::ask(&site.client)).await.unwrap();
    status.conditions().into_iter().filter(|found| found.id == id).map(|found| found.cause).collect()
}

async fn await_condition(site: &Site, id: &str, cause: &str) {
    until_so(site.client.env(), WITHIN, cause, || async { causes(site, id).await.contains(cause) }).await;
}

async fn restart_leader(site: &Site) {
    let leader = site.leader().await;
    crash(site, leader).await;
    site.sleep(5).await;
    site.start_node(leader);
    site.sleep(10).await;
}

/// Writes one batch, in which each record has this key and the same in the header `due`.
async fn produce(site: &Site, keys: &[&str]) {
    let mut batch = BatchBuilder::new(Codec::None);
    keys.iter().for_each(|key| {
        batch.push(
            site.world.true_wall_ms(),
            Some(key.as_bytes()),
            Some(b"job"),
            &[(b"due", Some(key.as_bytes()))],
        )
    });
    site.produce_batch(batch.build()).await;
}

#[test]
fn totals_survive_a_failover_and_a_drop_is_reported_once() {
    simulate(1, 0, |world| async move {
        let setup = Setup {
            broker: &[("group.share.min.delivery.count.limit", "1")],
            group: &[("share.delivery.count.limit", "1"), ("errors.deadletterqueue.topic.name", "")],
            ..Setup::default()
        };
        let site = Site::start(world, setup).await;
        site.produce(4).await;
        for (offset, kind) in (0..).zip([ACCEPT, REJECT, RELEASE]) {
            assert_eq!(causes(&site, "queue-dropped").await, "");
            let (mut worker, got) = site.fetched("one", 10).await;
            assert_eq!(
                (got, worker.acknowledge(&[(offset, offset, kind)]).await),
                (vec![(offset, offset, 1)], 0)
            );
            site.sleep(3).await;
        }
        await_condition(&site, "queue-dropped", "1 at the delivery limit").await;
        health::acknowledge(&site.client, "queue-dropped", None).await.unwrap();
        restart_leader(&site).await;
        let totals = site.status().await.totals.unwrap();
        assert_eq!([totals.accepted, totals.rejected, totals.exhausted, totals.unfinished], [1; 4]);
        site.sleep(3).await;
        assert_eq!(causes(&site, "queue-dropped").await, "");
    });
}

#[test]
fn compacted_jobs_are_counted_and_reported() {
    simulate(2, 0, |world| async move {
        let topic =
            &[("cleanup.policy", "compact"), ("segment.ms", "1000"), ("min.cleanable.dirty.ratio", "0")];
        let site = Site::start(world, Setup { topic, ..Setup::default() }).await;
        for keys in [&["a", "b", "c", "b"][..], &["b"], &["b"], &["last"]] {
            produce(&site, keys).await;
            site.sleep(2).await;
        }
        until_so(site.client.env(), 3 * WITHIN, "compaction", || async { site.read("t").await.len() == 4 })
            .await;
        site.await_status("a warning", |status| status.totals.unwrap().is_compacted_ahead).await;
        assert_eq!(site.fetched("one", 10).await.1, [(0, 0, 1), (2, 2, 1), (5, 6, 1)]);
        await_condition(&site, "queue-dropped", "3 by compaction").await;
    });
}

#[test]
fn retention_waits_for_a_group_and_says_so() {
    simulate(3, 0, |world| async move {
        let setup = Setup {
            broker: &[("log.retention.check.interval.ms", "1000")],
            topic: &[("retention.ms", "1000")],
            group: &[("ottla.share.retained.topics", "t")],
            ..Setup::default()
        };
        let site = Site::start(world, setup).await;
        site.produce(3).await;
        restart_leader(&site).await;
        await_condition(&site, "queue-holds-records", "t-0 keeps expired records because the share group g")
            .await;
        let (mut worker, got) = site.fetched("one", 10).await;
        assert_eq!((got, worker.acknowledge(&[(0, 2, ACCEPT)]).await), (vec![(0, 2, 1)], 0));
        site.sleep(5).await;
        assert_eq!(
            (site.read("t").await.len(), causes(&site, "queue-holds-records").await),
            (0, String::new())
        );
    });
}

#[test]
fn a_member_holds_no_more_than_its_group_allows() {
    simulate(4, 0, |world| async move {
        let site = Site::start(
            world,
            Setup { group: &[("ottla.share.member.max.records", "3")], ..Setup::default() },
        )
        .await;
        site.produce(60).await;
        let (mut worker, _) = site.fetched("one", 1).await;
        let whole_batches = ShareFetchRequest { share_acquire_mode: 0, ..worker.request(500, 0, &[]) };
        assert_eq!(ranges(&worker.send(whole_batches).await), [(1, 2, 1)]);
        assert_eq!(worker.fetch(500, 500).await, []);
        assert_eq!(ranges(&worker.send(worker.request(500, 0, &[(1, 1, ACCEPT)])).await), [(3, 3, 1)]);
    });
}

#[test]
fn a_delivery_counts_only_if_it_may_have_reached_the_application() {
    simulate(5, 0, |world| async move {
        let site = Site::start(world, Setup::default()).await;
        site.produce(1).await;
        for (kind, count) in [(Some(HAND_BACK), 1), (None, 1), (None, 2), (Some(CONFIRM), 2), (None, 3)] {
            let mut worker = site.worker("one").await;
            let request =
                ShareFetchRequest { share_acquire_mode: CONFIRMING_MODE, ..worker.request(1, 1_000, &[]) };
            assert_eq!(ranges(&worker.send(request).await), [(0, 0, count)]);
            assert_eq!(worker.acknowledge(kind.map(|kind| (0, 0, kind)).as_slice()).await, 0);
            worker.connection.close();
            site.sleep(1).await;
        }
    });
}

#[test]
fn a_group_without_a_letter_topic_drops_only_what_is_rejected() {
    simulate(1, 0, |world| async move {
        let setup = Setup {
            broker: &[("group.share.min.delivery.count.limit", "1")],
            group: &[("share.delivery.count.limit", "1"), ("ottla.share.delay.header", "due")],
            ..Setup::default()
        };
        let site = Site::start(world, setup).await;
        site.produce(2).await;
        produce(&site, &["1798761599"]).await;
        for (offset, kind) in (0..).zip([REJECT, RELEASE]) {
            let (mut worker, _) = site.fetched("one", 10).await;
            assert_eq!(worker.acknowledge(&[(offset, offset, kind)]).await, 0);
        }
        site.sleep(10).await;
        site.status().await;
        site.sleep(10).await;
        let totals = site.status().await.totals.unwrap();
        assert_eq!(
            [totals.rejected, totals.dead_lettered, totals.exhausted, totals.unfinished],
            [1, 2, 0, 0]
        );
        assert_eq!(causes(&site, "queue-dropped").await, "");
    });
}

#[test]
fn a_delayed_job_hides_no_backlog_and_a_duration_is_reported() {
    simulate(6, 0, |world| async move {
        let site =
            Site::start(world, Setup { group: &[("ottla.share.delay.header", "due")], ..Setup::default() })
                .await;
        produce(&site, &["2999-01-01T00:00:00Z", "0", "60000"]).await;
        site.sleep(15).await;
        let status = site.status().await;
        assert!(
            status.not_due == 1 && status.oldest_timestamp.unwrap() < site.world.true_wall_ms() - 12_000,
            "{status:?}"
        );
        site.fetched("one", 10).await;
        assert_eq!(site.status().await.invalid_due_times, 1);
    });
}

#[test]
fn a_waiting_letter_is_written_after_a_restart_without_a_request() {
    for is_standalone in [true, false] {
        simulate(7, 0, move |world| async move {
            let site = Site::start(
                world,
                Setup {
                    group: &[("errors.deadletterqueue.topic.name", "dlq.t")],
                    is_standalone,
                    ..Setup::default()
                },
            )
            .await;
            site.produce(1).await;
            assert_eq!(site.fetched("one", 1).await.0.acknowledge(&[(0, 0, REJECT)]).await, 0);
            restart_leader(&site).await;
            site.create_topic("dlq.t", -1, &[("errors.deadletterqueue.group.enable", "true")]).await;
            site.sleep(30).await;
            assert_eq!(site.read("dlq.t").await.len(), 1);
        });
    }
}

#[test]
fn latest_starts_where_a_partition_ended_whose_leader_was_down() {
    simulate(8, 0, |world| async move {
        let site = Site::start(world, Setup::default()).await;
        site.client.delete_group("g").await.unwrap();
        let coordinator: i32 = site.client.find_coordinator("g").await.unwrap()[1..2].parse().unwrap();
        let other = coordinator % 3 + 1;
        site.client.reassign(&[(("t".to_owned(), 0), Some(vec![other]))]).await.unwrap();
        until_so(site.client.env(), WITHIN, "one replica", || async {
            leaders(&site.client, "t").await == [(other, 1)]
        })
        .await;
        site.produce(2).await;
        crash(&site, other).await;
        site.sleep(5).await;
        subscribe(&site).await;
        // The next coordinator learns of the end only after the new records.
        crash(&site, coordinator).await;
        site.start_node(other);
        site.produce(3).await;
        site.start_node(coordinator);
        assert_eq!(position(&site).await, (2, 3));
    });
}
