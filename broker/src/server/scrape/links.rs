//! The metrics of links. A broker reports the partitions that it leads.

use std::collections::BTreeMap;

use ottla_client::link::{LinkStatus, State};
use ottla_core::env::Env;

use super::family::{Family, label};
use crate::broker::Broker;

pub(super) async fn write<E: Env>(broker: &Broker<E>, out: &mut String) {
    let mut families = [
        Family::gauge("ottla_link_lag_records", "Records that the source has and a linked topic lacks"),
        Family::gauge(
            "ottla_link_lag_seconds",
            "Time since a linked topic last had all records of the source, or NaN if that is not known",
        ),
        Family::gauge("ottla_link_partitions_stalled", "Linked partitions that cannot copy now, and retry"),
        Family::gauge(
            "ottla_link_partitions_stopped",
            "Linked partitions that wait for an operator's decision",
        ),
        Family::gauge(
            "ottla_link_partitions_verifying",
            "Linked partitions whose keys have yet to be compared with the source's",
        ),
        Family::counter(
            "ottla_link_copied_bytes_total",
            "Bytes copied into the partitions that this broker leads",
        ),
    ];
    let mut problems =
        Family::gauge("ottla_link_problems", "Problems of a link with its settings, topics or groups");
    let mut ages = Family::gauge(
        "ottla_link_offsets_age_seconds",
        "Time since a link last copied the offsets of all groups",
    );
    for link in broker.links.describe(None, false).await {
        let of_link = label("link", &link.name);
        problems.add(&of_link, link.problems.len());
        ages.add(&of_link, broker.links.details(&link.name).offsets_age.unwrap_or_default().as_secs_f64());
        let mut topics: BTreeMap<&str, [f64; 6]> = BTreeMap::new();
        for partition in &link.partitions {
            let [records, seconds, stalled, stopped, verifying, bytes] =
                topics.entry(&partition.topic).or_default();
            *records += LinkStatus::lag_of([partition]).map_or(f64::NAN, |lag| lag as f64);
            let is_unknown = seconds.is_nan() || partition.lag_ms < 0;
            *seconds = if is_unknown { f64::NAN } else { seconds.max(partition.lag_ms as f64 / 1e3) };
            *stalled += f64::from(State::of(partition) == State::Stalled);
            *stopped += f64::from(State::Stalled < State::of(partition));
            *verifying += f64::from(State::of(partition) == State::Verifying);
            *bytes += partition.copied_bytes as f64;
        }
        for (topic, values) in topics {
            let labels = format!("{of_link},{}", label("topic", topic));
            families.iter_mut().zip(values).for_each(|(family, value)| family.add(&labels, value));
        }
    }
    families.iter().chain([&problems, &ages]).for_each(|family| family.write(out));
}
