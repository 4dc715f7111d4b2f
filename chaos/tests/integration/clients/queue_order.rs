//! Ordered queues on their leader, and batches of which a worker gets only a part.

use ottla_client::share::Resolution;
use ottla_core::record::{
    BatchBuilder, Codec,
    batch::{batches, records},
    retain::plain,
};

use super::{
    queues::crash,
    workers::{ACCEPT, REJECT, RELEASE, Setup, Site, WITHIN, partition, ranges},
};
use crate::simulate;

const ORDERED: (&str, &str) = ("ottla.share.ordered", "true");

async fn produce(site: &Site, keys: &[&str]) {
    let mut batch = BatchBuilder::new(Codec::Lz4);
    keys.iter()
        .for_each(|key| batch.push(site.world.true_wall_ms(), Some(key.as_bytes()), Some(b"job"), &[]));
    site.produce_batch(batch.build()).await;
}

#[test]
fn a_worker_gets_only_its_records_of_a_large_batch() {
    simulate(1, 0, |world| async move {
        let site = Site::start(world, Setup::default()).await;
        let mut worker = site.worker("one").await;
        let value = |number: i64| number.wrapping_mul(0x1e37_79b9_7f4a_7c15).to_be_bytes();
        for (first, codec) in (0..).step_by(1_000).zip(Codec::ALL) {
            let mut batch = BatchBuilder::new(codec);
            (first..first + 1_000).for_each(|at| batch.push(1_000 + at, None, Some(&value(at)), &[]));
            site.produce_batch(batch.build()).await;
            for (from, count, sent) in [(first, 3, 3), (first + 3, 5, 5), (first + 8, 992, 1_000)] {
                let response = worker.send(worker.request(count, 5_000, &[])).await;
                let last = from + i64::from(count) - 1;
                assert_eq!(ranges(&response), [(from, last, 1)]);
                let (_, batch) = batches(partition(&response).records.as_deref().unwrap()).next().unwrap();
                assert_eq!(batch.record_count(), sent, "{codec:?}");
                let plain = plain(&batch).unwrap();
                for (record, at) in records(&plain).zip(last + 1 - i64::from(sent)..) {
                    assert_eq!(batch.base_offset().0 + record.offset_delta, at);
                    assert_eq!(batch.base_timestamp() + record.timestamp_delta, 1_000 + at);
                    assert_eq!(record.value, Some(&value(at)[..]));
                }
                assert_eq!(worker.acknowledge(&[(from, last, ACCEPT)]).await, 0);
            }
        }
    });
}

#[test]
fn a_blocked_key_outlasts_a_failover_until_it_is_retried_or_skipped() {
    simulate(1, 0, |world| async move {
        let group = &[ORDERED, ("ottla.share.ordered.block.on.failure", "true")];
        let site = Site::start(world, Setup { group, ..Setup::default() }).await;
        produce(&site, &["a", "b", "a", "b"]).await;
        let (mut worker, got) = site.fetched("one", 10).await;
        assert_eq!(got, [(0, 1, 1)]);
        assert_eq!(worker.acknowledge(&[(0, 0, REJECT), (1, 1, ACCEPT)]).await, 0);
        crash(&site, site.leader().await).await;
        let (mut worker, got) = site.fetched("two", 10).await;
        assert_eq!(got, [(3, 3, 1)]);
        assert_eq!(worker.acknowledge(&[(3, 3, ACCEPT)]).await, 0);
        let status = site.status().await;
        assert_eq!((status.blocked_offsets, status.waiting_for_key), (vec![0], 1));

        let resolve = async |offset, how| {
            site.client
                .retry_for(WITHIN, async || site.client.resolve_blocked("g", "t", 0, &[offset], how).await)
                .await
        };
        assert!(resolve(2, Resolution::Skip).await.is_err_and(|e| e.to_string().contains("not blocked")));
        resolve(0, Resolution::Retry).await.unwrap();
        assert_eq!(worker.fetch(10, 1_000).await, [(0, 0, 6)]);
        assert_eq!(worker.acknowledge(&[(0, 0, RELEASE)]).await, 0);
        assert_eq!(worker.fetch(10, 1_000).await, []);
        resolve(0, Resolution::Skip).await.unwrap();
        assert_eq!(worker.fetch(10, 20_000).await, [(2, 2, 1)]);
        assert_eq!(site.read("dlq.g").await.len(), 1);
    });
}
