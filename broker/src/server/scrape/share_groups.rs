//! The members and the lag of the share groups that this broker coordinates. A group without members has a lag too.

use std::{sync::Arc, time::Duration};

use ottla_core::{
    env::{Env, until},
    group::{GroupCoordinator, share::Overview},
    share::state::ShareKey,
};

use super::{
    family::{Family, label},
    queues,
};
use crate::broker::Broker;

/// Share partitions beyond this many have no series.
const PARTITIONS_MAX: usize = 20_000;
/// How long a scrape waits for share coordinators and leaders.
const WITHIN: Duration = Duration::from_secs(3);

pub(super) async fn write<E: Env>(broker: &Broker<E>, out: &mut String) {
    let mut groups: Vec<Overview> = Vec::new();
    for driver in broker.groups.running() {
        groups.extend(driver.inspect(GroupCoordinator::share_overviews).unwrap_or_default());
    }
    if groups.is_empty() {
        return;
    }
    let gauge = Family::gauge;
    let mut members = gauge("ottla_share_group_members", "Members of the share group");
    let mut initializing = gauge(
        "ottla_share_group_initializing_partitions",
        "Partitions that are not assigned until their state is stored",
    );
    let mut starts =
        gauge("ottla_share_group_start_offset", "First offset that the share group has not finished");
    let mut lags = gauge("ottla_share_group_lag", "Offsets that the share group has not finished");
    let (mut keys, mut unreported) = (Vec::new(), 0);
    for overview in &groups {
        let (labels, group) = (label("group", &overview.name), Arc::<str>::from(overview.name.as_str()));
        members.add(&labels, overview.members);
        initializing.add(&labels, overview.initializing);
        unreported += overview.partitions.len();
        for partition in overview.partitions.iter().take(PARTITIONS_MAX - keys.len()) {
            keys.push(ShareKey { group: group.clone(), partition: *partition });
        }
    }
    let positions =
        until(broker.env.sleep(WITHIN), broker.share_groups.positions(&keys)).await.unwrap_or_default();
    let image = broker.quorum.image();
    for (key, position) in keys.iter().zip(positions) {
        let (Ok(position), Some(topic)) = (position, image.topic_by_id(key.partition.topic)) else {
            continue;
        };
        unreported -= 1;
        if let Some((start, lag)) = position.summary.start.zip(position.lag) {
            let (group, topic) = (label("group", &key.group), label("topic", topic.name.as_str()));
            let labels = format!("{group},{topic},partition=\"{}\"", key.partition.index);
            starts.add(&labels, start.0);
            lags.add(&labels, lag);
        }
    }
    let help = "Share partitions without a lag series, because they are too many or a broker did not respond";
    let unreported = gauge("ottla_share_group_unreported_partitions", help).with("", unreported);
    for family in [members, initializing, starts, lags, unreported] {
        family.write(out);
    }
    queues::write_states(broker, &keys, out).await;
}
