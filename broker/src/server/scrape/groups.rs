//! How far the groups of this coordinator are behind, in records and in seconds.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use ottla_core::{
    collect::CollectTree,
    env::{Env, until},
    group::GroupCoordinator,
    types::{NodeId, PartitionIndex},
};
use ottla_net::messages::{
    ApiKey,
    generated::list_offsets::{
        ListOffsetsRequest, ListOffsetsResponse,
        request::{ListOffsetsPartition, ListOffsetsTopic},
    },
};

use super::{
    AT_ONCE,
    family::{Family, label},
};
use crate::{broker::Broker, common::peers::ConnectionPurpose};

/// Offsets beyond this many have no series of their own. They count in those of their group and topic.
const OFFSETS_MAX: usize = 20_000;

/// A leader has so long for an answer, and all together four times as long.
const ASKED_FOR: Duration = Duration::from_secs(1);

/// A group's committed offsets, and how many members it has.
struct GroupOffsets {
    group: String,
    members: usize,
    offsets: Vec<(String, PartitionIndex, i64)>,
}

fn groups_of(coordinator: &GroupCoordinator) -> Vec<GroupOffsets> {
    let (stored, offsets) = coordinator.durable();
    let names: BTreeSet<&str> = stored.keys().map(String::as_str).chain(offsets.groups()).collect_tree();
    let one = |name: &str| {
        let classic = coordinator.classic(name).map(|group| group.members().count());
        let members = classic.or_else(|| Some(coordinator.consumers(name)?.members.len()));
        let committed = offsets.of(name).into_iter().flatten();
        let offsets = committed.map(|((topic, index), at)| (topic.clone(), *index, at.offset)).collect();
        GroupOffsets { group: name.to_owned(), members: members.unwrap_or(0), offsets }
    };
    names.into_iter().map(one).collect()
}

/// The end of a partition, and when the first record behind a committed offset was written.
#[derive(Clone, Copy)]
struct Behind {
    end: i64,
    written_ms: Option<i64>,
}

/// How far the groups are that this broker coordinates.
pub(super) async fn write<E: Env>(broker: &Broker<E>, out: &mut String) {
    let gauge = Family::gauge;
    let mut members = gauge("kafka_consumergroup_members", "Members of the group");
    let mut offsets = gauge("kafka_consumergroup_current_offset", "Offset that the group has committed");
    let mut offset_sums =
        gauge("kafka_consumergroup_current_offset_sum", "Sum over the partitions of a topic");
    let mut lags = gauge("kafka_consumergroup_lag", "Consumer lag: records after the committed offset");
    let mut lag_sums = gauge("kafka_consumergroup_lag_sum", "Sum over the partitions of a topic");
    let mut times = gauge(
        "ottla_group_lag_seconds",
        "Time since the arrival of the first record that the group has not committed",
    );
    let groups: Vec<GroupOffsets> = broker
        .groups
        .running()
        .iter()
        .flat_map(|driver| driver.inspect(groups_of).unwrap_or_default())
        .collect();
    let (deadline, mut silent) = (broker.env.now() + 4 * ASKED_FOR, BTreeSet::new());
    let mut seen: usize = 0;
    for GroupOffsets { group, members: count, offsets: committed } in &groups {
        let group = label("consumergroup", group);
        members.add(&group, count);
        let elsewhere = if broker.env.now() < deadline {
            ask_leaders(broker, committed, &mut silent).await
        } else {
            BTreeMap::new()
        };
        // The lag of a topic is known if that of each partition is.
        let mut sums: BTreeMap<&str, (i64, Option<i64>)> = BTreeMap::new();
        // The greatest lag in each topic, among the partitions without series.
        let mut oldest_ms: BTreeMap<&str, i64> = BTreeMap::new();
        for (topic, index, offset) in committed {
            seen += 1;
            if seen.is_multiple_of(AT_ONCE) {
                broker.env.yield_now().await;
            }
            let here = broker.replicas.find(topic, *index);
            if let Some(partition) = &here
                && *offset < partition.last_high_watermark().0
            {
                partition.load(ottla_core::types::Offset(*offset), 0).await;
            }
            let here = here.map(|partition| {
                let end = partition.last_high_watermark().0;
                Behind {
                    end,
                    written_ms: (*offset < end)
                        .then(|| broker.reads.arrival_of(&partition, *offset))
                        .flatten(),
                }
            });
            let behind = elsewhere.get(&(topic.clone(), *index)).copied().or(here);
            let lag = behind.map(|behind| behind.end.saturating_sub(*offset).max(0));
            let sum = sums.entry(topic).or_insert((0, Some(0)));
            *sum = (sum.0.saturating_add(*offset), sum.1.zip(lag).map(|(sum, lag)| sum.saturating_add(lag)));
            let age_ms =
                behind.map(|behind| behind.written_ms.map_or(0, |at| (broker.env.wall().0 - at).max(0)));
            if OFFSETS_MAX < seen {
                if let Some(age_ms) = age_ms {
                    let oldest = oldest_ms.entry(topic).or_insert(0);
                    *oldest = age_ms.max(*oldest);
                }
                continue;
            }
            let labels = format!("{group},{},partition=\"{index}\"", label("topic", topic));
            offsets.add(&labels, offset);
            if let (Some(age_ms), Some(lag)) = (age_ms, lag) {
                lags.add(&labels, lag);
                times.add(&labels, age_ms as f64 / 1_000.0);
            }
        }
        for (topic, (offset, lag)) in sums {
            let labels = format!("{group},{}", label("topic", topic));
            offset_sums.add(&labels, offset);
            if let Some(age_ms) = oldest_ms.get(topic) {
                times.add(&labels, *age_ms as f64 / 1_000.0);
            }
            if let Some(lag) = lag {
                lag_sums.add(&labels, lag);
            }
        }
    }
    let untold = seen.saturating_sub(OFFSETS_MAX);
    gauge("ottla_group_offsets_untold", "Committed offsets that are not exported as individual series")
        .with("", untold)
        .write(out);
    for family in [members, offsets, offset_sums, lags, lag_sums, times] {
        family.write(out);
    }
}

/// Asks the leaders of partitions of which this broker has no copy in sync. Those that do not answer are noted as `silent`.
async fn ask_leaders<E: Env>(
    broker: &Broker<E>,
    committed: &[(String, PartitionIndex, i64)],
    silent: &mut BTreeSet<NodeId>,
) -> BTreeMap<(String, PartitionIndex), Behind> {
    let (image, mut asked) = (broker.quorum.image(), BTreeMap::<NodeId, Vec<_>>::new());
    for (topic, index, offset) in committed {
        let partition = image.topic(topic).and_then(|topic| topic.partition(*index));
        let leader = partition.filter(|p| !p.in_sync.contains(&broker.node.0)).and_then(|p| p.leader);
        if let Some(leader) = leader.filter(|leader| !silent.contains(leader)) {
            let latest = ListOffsetsPartition {
                partition_index: index.0,
                timestamp: -1,
                time_of: *offset,
                ..Default::default()
            };
            asked
                .entry(leader)
                .or_default()
                .push(ListOffsetsTopic { name: topic.as_str().into(), partitions: vec![latest] });
        }
    }
    let mut found = BTreeMap::new();
    for (leader, topics) in asked {
        let request = ListOffsetsRequest { replica_id: -1, topics, ..Default::default() };
        let asks = broker.channel.ask_broker(
            leader,
            ConnectionPurpose::Metrics,
            ApiKey::ListOffsets,
            &request,
            ASKED_FOR,
        );
        let Some(Ok(ListOffsetsResponse { topics, .. })) = until(broker.env.sleep(ASKED_FOR), asks).await
        else {
            silent.insert(leader);
            continue;
        };
        for topic in topics {
            for told in topic.partitions.iter().filter(|told| told.error_code == 0) {
                let behind =
                    Behind { end: told.offset, written_ms: Some(told.timestamp).filter(|ms| 0 <= *ms) };
                found.insert((topic.name.to_string(), PartitionIndex(told.partition_index)), behind);
            }
        }
    }
    found
}
