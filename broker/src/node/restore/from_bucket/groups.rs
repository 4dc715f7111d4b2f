//! Where the restored groups continue. A group may get records again, but never skips one.

use std::{collections::BTreeMap, ops::Range};

use ottla_core::{
    collect::CollectTree,
    controller::Image,
    group::{
        partition_of,
        records::{CommittedOffset, OffsetKey, Record},
        share::restored_records,
    },
    log::retention_clock::Expiry,
    shard::{LogRecord, Now},
    share::{
        config::STATE_TOPIC,
        state::{ShareKey, finished_below, restored_state},
    },
    types::{Mono, Offset, PartitionId, PartitionIndex, Timestamp},
};

use super::metadata::partitions_of;
use crate::{
    backup::point::{GroupOffset, GroupPositions},
    common::{StartError, settings::OFFSETS_TOPIC},
};

type Encoded = (Option<Vec<u8>>, Option<Vec<u8>>);

/// A group's offsets, each with its metadata.
#[derive(Default)]
pub(super) struct Group {
    pub(super) is_share_group: bool,
    offsets: BTreeMap<PartitionId, (Offset, String)>,
    /// What a share group has finished of the restored records after its offsets.
    finished: BTreeMap<PartitionId, Vec<u8>>,
}

/// The restored groups by name.
#[derive(Default)]
pub(super) struct Groups {
    pub(super) by_name: BTreeMap<String, Group>,
    /// How many offsets were beyond the restored records.
    pub(super) capped: usize,
    /// How many offsets go back to the log's start, because the group had none yet at the chosen point.
    pub(super) rewound: usize,
    /// The consumer groups that lack an offset for a partition with records, in a topic that they consume.
    pub(super) incomplete: Vec<String>,
}

impl Groups {
    /// Takes the offsets of the `chosen` point. Later ones may have been committed by transactions that are not restored,
    /// so the `newest` point only shows which groups and partitions there are.
    pub(super) fn new(
        chosen: &[GroupPositions],
        newest: &[GroupPositions],
        image: &Image,
        offsets_of: impl Fn(PartitionId) -> Option<Range<Offset>>,
    ) -> Groups {
        let mut groups = Groups::default();
        for (positions, is_chosen) in
            newest.iter().map(|p| (p, false)).chain(chosen.iter().map(|p| (p, true)))
        {
            let fresh = || Group { is_share_group: positions.is_share_group, ..Group::default() };
            let group = groups.by_name.entry(positions.group.clone()).or_insert_with(fresh);
            // The name may have gone to a group of the other kind between the two points.
            if group.is_share_group == positions.is_share_group {
                for stored in &positions.offsets {
                    let offset = is_chosen.then(|| (Offset(stored.offset), stored.metadata.clone()));
                    group.offsets.insert(stored.id(), offset.unwrap_or((Offset(i64::MIN), String::new())));
                    if let Some(restored) =
                        offsets_of(stored.id()).filter(|_| is_chosen && !stored.finished.is_empty())
                    {
                        group.finished.insert(stored.id(), finished_below(&stored.finished, restored.end));
                    }
                }
            }
        }
        for (name, group) in &mut groups.by_name {
            group.offsets.retain(|id, (offset, _)| {
                let Some(restored) = offsets_of(*id) else { return false };
                if *offset == Offset(i64::MIN) {
                    groups.rewound += 1;
                    *offset = restored.start;
                } else if restored.end < *offset {
                    groups.capped += 1;
                    *offset = restored.end;
                } else if Offset(0) <= *offset {
                    // Below the log start, auto.offset.reset=latest would skip the whole log.
                    *offset = restored.start.max(*offset);
                }
                true
            });
            let mut topics: Vec<_> = group.offsets.keys().map(|id| id.topic).collect();
            topics.dedup();
            let consumed = topics.iter().filter_map(|id| image.topic_by_id(*id)).flat_map(partitions_of);
            let lacking: Vec<_> = (consumed.filter(|id| !group.offsets.contains_key(id)))
                .filter_map(|id| Some((id, offsets_of(id)?)))
                .collect();
            if group.is_share_group {
                group
                    .offsets
                    .extend(lacking.into_iter().map(|(id, offsets)| (id, (offsets.start, String::new()))));
            } else if lacking.iter().any(|(_, offsets)| !offsets.is_empty()) {
                groups.incomplete.push(name.clone());
            }
        }
        groups.by_name.retain(|_, group| !group.offsets.is_empty());
        groups
    }

    /// The groups as a restore point stores them.
    pub(super) fn positions(&self) -> Vec<GroupPositions> {
        let offset =
            |group: &Group, (id, (offset, metadata)): (&PartitionId, &(Offset, String))| GroupOffset {
                finished: group.finished.get(id).cloned().unwrap_or_default(),
                topic_id: id.topic.0.to_vec(),
                index: id.index.0,
                offset: offset.0,
                metadata: metadata.clone(),
            };
        let positions = |(name, group): (&String, &Group)| GroupPositions {
            group: name.clone(),
            is_share_group: group.is_share_group,
            offsets: group.offsets.iter().map(|entry| offset(group, entry)).collect(),
        };
        self.by_name.iter().map(positions).collect()
    }

    /// The keys and values for the coordinators' partitions. The offsets count as committed `now`, so that they do not
    /// expire before the groups are back.
    pub(super) fn records(
        &self,
        image: &Image,
        now: Timestamp,
    ) -> Result<BTreeMap<PartitionId, Vec<Encoded>>, StartError> {
        let mut by_partition = BTreeMap::<_, Vec<Encoded>>::new();
        for (name, group) in &self.by_name {
            let refused = |why: &str| StartError::Refused(format!("group {name} cannot be restored: {why}"));
            let mut push = |topic: &str, key: &str, record: Encoded| {
                let topic = image.topic(topic).ok_or_else(|| refused("the metadata lacks its topic"))?;
                let index = PartitionIndex(partition_of(key, topic.partitions.len() as i32));
                by_partition.entry(PartitionId { topic: topic.id, index }).or_default().push(record);
                Ok::<_, StartError>(())
            };
            if group.is_share_group {
                let starts =
                    group.offsets.iter().map(|(id, (offset, _))| (*id, Some(*offset))).collect_tree();
                let now = Now { mono: Mono(0), wall: now, expiry: Expiry::by(now) };
                let (records, state_epoch) =
                    restored_records(name, &starts, image, now).map_err(|e| refused(&e.why))?;
                records.iter().try_for_each(|record| push(OFFSETS_TOPIC, name, LogRecord::encode(record)))?;
                for (id, finished) in &group.finished {
                    let key = ShareKey { group: name.as_str().into(), partition: *id };
                    if let Some(state) =
                        restored_state(key.clone(), state_epoch, group.offsets[id].0, finished, now.wall)
                    {
                        push(STATE_TOPIC, &key.to_string(), state.encode())?;
                    }
                }
                continue;
            }
            for (id, (offset, metadata)) in &group.offsets {
                let Some(topic) = image.topic_by_id(id.topic) else { continue };
                let key =
                    OffsetKey { group: name.clone(), topic: topic.name.to_string(), partition: id.index };
                let committed = CommittedOffset {
                    offset: offset.0,
                    leader_epoch: -1,
                    metadata: metadata.clone(),
                    committed: now,
                    expires: None,
                    topic_id: id.topic,
                };
                push(OFFSETS_TOPIC, name, LogRecord::encode(&Record::Offset(key, Some(committed))))?;
            }
        }
        Ok(by_partition)
    }
}
