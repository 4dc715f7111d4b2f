//! Notices when a sink's topic is recreated, or loses records that the sink has not read.

use std::collections::{BTreeMap, BTreeSet};

use ottla_base::{collect::FromItems, env::Env};
use ottla_client::{
    Client, Str,
    offsets::EARLIEST,
    position::{self, LogPosition},
};
use serde::{Deserialize, Serialize};

use super::topic_info::{ASK_WITHIN, look_up};
use crate::store::notes::{Note, Notes};
use crate::{Partition, Result, TopicInfo, connector::Topics};

const REMOVED: &str = "records were removed before the sink read them: raise the topic's retention, and repair the copy or have the \
    source send them again. The offsets";

/// The offset from which a partition has last lost records. An operator may have accepted that.
#[derive(PartialEq, Serialize, Deserialize)]
struct Removed {
    from: i64,
}

impl Note for Removed {
    const KIND: &'static str = "removed";
}

pub(super) struct Continuity<E: Env> {
    client: Client<E>,
    group: String,
    notes: Notes,
    topics: Topics,
    /// The sink keeps a copy, which a missed record leaves wrong.
    needs_whole_topics: bool,
    /// Where the next record of each partition is expected.
    expected: BTreeMap<Partition, i64>,
}

impl<E: Env> Continuity<E> {
    pub(super) fn new(
        client: &Client<E>,
        group: &str,
        notes: &Notes,
        topics: Topics,
        needs_whole_topics: bool,
    ) -> Continuity<E> {
        Continuity {
            client: client.clone(),
            group: group.into(),
            notes: notes.clone(),
            topics,
            needs_whole_topics,
            expected: BTreeMap::new(),
        }
    }

    /// Looks the topics of these partitions up, and returns those that do not continue what was read.
    pub(super) async fn identify(&mut self, partitions: &[Partition]) -> Result<Vec<String>> {
        let names = Vec::from_iter(BTreeSet::from_items(partitions.iter().map(|(topic, _)| &**topic)));
        let mut changed = Vec::new();
        for (name, info) in look_up(&self.client, &names).await? {
            let earlier =
                self.topics.lock().get(&name).filter(|earlier| earlier.id != info.id).map(TopicInfo::uuid);
            let mut is_recreated = false;
            if let Some(topic_id) = earlier {
                let start = LogPosition { topic_id, ..LogPosition::at(0) };
                let found = self.client.check_position(&(name.as_str().into(), 0), start).await?;
                is_recreated = found == position::Continuity::Gone;
            }
            self.topics.lock().insert(name.clone(), info);
            if is_recreated {
                self.expected.retain(|(topic, _), _| *topic != name);
                self.notes.add_recreated(&name, self.needs_whole_topics);
                changed.push(name);
            }
        }
        Ok(changed)
    }

    /// Prepares for newly assigned partitions, which continue from the group's offsets.
    pub(super) async fn assign(&mut self, partitions: &[Partition]) -> Result<()> {
        let committed = self.client.retry_for(ASK_WITHIN, || self.client.committed(&self.group)).await?;
        for partition in partitions {
            self.expected.remove(partition);
            self.expected.extend(committed.get(partition).map(|offset| (partition.clone(), *offset)));
        }
        Ok(())
    }

    /// The group's offset of a partition that was just assigned.
    pub(super) fn committed(&self, partition: &Partition) -> Option<i64> {
        self.expected.get(partition).copied()
    }

    /// Notes that the sink continues at its own offset, and returns the log start if that is later. The group's offset may be later
    /// too, because it is past transaction markers.
    pub(super) async fn seek(&mut self, partition: &Partition, offset: i64) -> Result<i64> {
        let read_to = self.expected.get(partition).map_or(offset, |committed| offset.max(*committed));
        let starts = self.check_start(&[(partition.clone(), read_to)]).await?;
        self.expected.insert(partition.clone(), read_to);
        Ok(starts.into_iter().fold(offset, i64::max))
    }

    /// Stops the sink, because a partition has lost the records from `offset` on.
    pub(super) fn diverged(&mut self, partition: &Partition, offset: i64) {
        self.notes.add_diverged(partition, offset);
        self.expected.insert(partition.clone(), offset);
    }

    /// Expects a partition without an offset to begin with its first record ever.
    pub(super) fn expect_whole(&mut self, partition: Partition) {
        self.expected.entry(partition).or_insert(0);
    }

    /// Notes that everything before `position` has been handed to the sink.
    pub(super) fn reached(&mut self, partition: &Partition, position: i64) {
        let expected = self.expected.entry(partition.clone()).or_insert(position);
        *expected = position.max(*expected);
    }

    /// Checks where partitions have continued, and returns the topics that were recreated.
    ///
    /// A jump ahead usually passes transaction markers or compacted records. Only the log's start tells it from a loss.
    pub(super) async fn check(
        &mut self,
        continued: &[(Partition, i64)],
        has_records: bool,
    ) -> Result<Vec<String>> {
        let (mut ahead, mut behind) = (Vec::new(), Vec::new());
        for (partition, offset) in continued {
            match self.expected.get(partition) {
                Some(expected) if expected < offset => ahead.push((partition.clone(), *expected)),
                // A partition that was empty shows no jump.
                _ if has_records && *offset == 0 => behind.push(partition.clone()),
                Some(expected) if offset < expected => behind.push(partition.clone()),
                _ => {}
            }
        }
        self.check_start(&ahead).await?;
        self.identify(&behind).await
    }

    /// Stops the sink if a partition begins after what it has read. Returns the log starts.
    async fn check_start(&self, read_to: &[(Partition, i64)]) -> Result<Vec<i64>> {
        let partitions =
            Vec::from_iter(read_to.iter().map(|((topic, index), _)| (Str::from(&**topic), *index)));
        if partitions.is_empty() {
            return Ok(Vec::new());
        }
        let starts =
            self.client.retry_for(ASK_WITHIN, || self.client.list_offsets(&partitions, EARLIEST)).await?;
        for ((partition, offset), key) in read_to.iter().zip(&partitions) {
            let Some(start) = starts.get(key).filter(|start| offset < start) else { continue };
            let name = format!("{}-{}", partition.0, partition.1);
            let removed = Removed { from: *offset };
            if self.notes.get::<Removed>(&name).as_ref() != Some(&removed) {
                self.notes.set(&name, Some(&removed));
                self.notes.add_stop(REMOVED, &partition.0, &format!("{name} ({offset} to {})", start - 1));
            }
        }
        Ok(starts.into_values().collect())
    }
}
