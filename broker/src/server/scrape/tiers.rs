//! The metrics of tiered storage. A broker reports its own requests and cache, and the partitions that it leads.

use ottla_core::env::Env;
use ottla_net::messages::generated::describe_tiers::{DescribeTiersRequest, response::DescribedTierTopic};

use super::family::{Family, label};
use crate::handlers::tiers::describe;
use crate::{broker::Broker, remote::bucket::Operation};

pub(super) async fn write<E: Env>(broker: &Broker<E>, out: &mut String) {
    let Some(delay) = broker.settings.latest().remote.as_ref().map(|remote| remote.upload_max_delay) else {
        return;
    };
    let described = describe(broker, &DescribeTiersRequest { topics: None }).await;
    let (now_ms, reads) = (broker.env.wall().0, broker.reads.figures());
    write_topics(&described.topics, now_ms, out);
    write_requests(broker, out);
    write_restore_points(broker, now_ms, out);
    for family in [
        Family::gauge("ottla_remote_store_failing", "1 while this broker cannot use the object store")
            .with("", u8::from(described.store_problem.is_some())),
        Family::gauge(
            "ottla_remote_upload_max_delay_seconds",
            "The setting ottla.remote.upload.max.delay.ms",
        )
        .with("", delay.as_secs_f64()),
        Family::gauge(
            "ottla_remote_cache_bytes",
            "Memory of the cache for remote reads, with downloads in flight",
        )
        .with("", reads.cache_bytes),
        Family::counter("ottla_remote_cache_hits_total", "Reads that got records from the cache")
            .with("", reads.hits),
        Family::counter(
            "ottla_remote_cache_misses_total",
            "Loads that a reader had to start, because they were not read ahead",
        )
        .with("", reads.misses),
        Family::counter(
            "ottla_remote_read_failures_total",
            "Loads of remote records that failed after their retries",
        )
        .with("", reads.failures),
    ] {
        family.write(out);
    }
}

/// A sum that is not known for every partition is left out.
fn write_topics(topics: &[DescribedTierTopic], now_ms: i64, out: &mut String) {
    let mut local = Family::gauge("ottla_tier_local_bytes", "Bytes of a tiered topic on its leaders' disks");
    let mut remote = Family::gauge("ottla_tier_remote_bytes", "Bytes of a topic in the object store");
    let mut segments = Family::gauge("ottla_tier_remote_segments", "Segments of a topic in the object store");
    let mut ages = Family::gauge(
        "ottla_tier_pending_age_seconds",
        "Age of a topic's oldest record that is not uploaded",
    );
    let mut failing =
        Family::gauge("ottla_tier_partitions_failing", "Partitions that cannot be uploaded or read remotely");
    for DescribedTierTopic { name, partitions, .. } in topics {
        let labels = label("topic", name);
        for (family, figures) in [
            (&mut local, Vec::from_iter(partitions.iter().map(|p| p.local_bytes))),
            (&mut remote, Vec::from_iter(partitions.iter().map(|p| p.remote_bytes))),
            (&mut segments, Vec::from_iter(partitions.iter().map(|p| p.remote_segments))),
        ] {
            if figures.iter().all(|figure| 0 <= *figure) {
                family.add(&labels, figures.iter().sum::<i64>());
            }
        }
        let oldest = partitions.iter().map(|p| p.oldest_pending_timestamp).filter(|since| 0 <= *since).min();
        if oldest.is_some() || partitions.iter().all(|p| 0 <= p.remote_bytes) {
            ages.add(&labels, seconds_since(oldest.unwrap_or(now_ms), now_ms));
        }
        failing.add(&labels, partitions.iter().filter(|p| p.problem.is_some()).count());
    }
    [local, remote, segments, ages, failing].into_iter().for_each(|family| family.write(out));
}

fn write_requests<E: Env>(broker: &Broker<E>, out: &mut String) {
    let Ok(bucket) = broker.remote.bucket() else { return };
    let mut requests =
        Family::counter("ottla_remote_requests_total", "Requests to the object store, retries included");
    let mut failures =
        Family::counter("ottla_remote_request_failures_total", "Requests to the object store that failed");
    let mut bytes =
        Family::counter("ottla_remote_bytes_total", "Bytes written to or read from the object store");
    for operation in Operation::ALL {
        let (labels, usage) = (label("operation", operation.name()), bucket.usage(operation));
        requests.add(&labels, usage.requests);
        failures.add(&labels, usage.failures);
        bytes.add(&labels, usage.bytes);
    }
    [requests, failures, bytes].into_iter().for_each(|family| family.write(out));
}

/// Only the broker that takes the restore points reports them.
fn write_restore_points<E: Env>(broker: &Broker<E>, now_ms: i64, out: &mut String) {
    let Some(status) = broker.backup.status() else { return };
    Family::gauge(
        "ottla_restore_point_failing",
        "1 while restore points cannot be taken, or the uploads that they need are late",
    )
    .with("", u8::from(status.problem.is_some()))
    .write(out);
    for (name, help, taken_ms) in [
        ("ottla_restore_point_age_seconds", "Age of the newest restore point", status.newest_ms),
        (
            "ottla_restore_point_uploaded_age_seconds",
            "Age of the newest restore point whose records are all uploaded",
            status.restorable_ms,
        ),
    ] {
        if let Some(taken_ms) = taken_ms {
            Family::gauge(name, help).with("", seconds_since(taken_ms, now_ms)).write(out);
        }
    }
}

fn seconds_since(then_ms: i64, now_ms: i64) -> f64 {
    now_ms.saturating_sub(then_ms).max(0) as f64 / 1e3
}
