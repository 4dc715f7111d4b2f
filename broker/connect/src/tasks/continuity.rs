//! Notices when a sink's topic is recreated, or loses records that the sink has not read.

use std::collections::{BTreeMap, BTreeSet};

use ottla_base::{collect::FromItems, env::Env};
use ottla_client::{Client, Str, offsets::EARLIEST};

use super::topic_info::{ASK_WITHIN, look_up};
use crate::store::notes::Notes;
use crate::{Partition, Result, connector::Topics};

const RECREATED: &str = "these topics were deleted and created again, and are read from their start; what the sink had not \
    read of the old ones is missing";
const REMOVED: &str = "records were removed before the sink read them, so its copy is incomplete: repair it or have the source \
    send them again, and raise the topic's retention. The offsets";

pub(super) struct Continuity<E: Env> {
    client: Client<E>,
    group: String,
    notes: Notes,
    topics: Topics,
    /// Where the next record of each partition is expected.
    expected: BTreeMap<Partition, i64>,
    /// The offsets that were removed unread. The last range of each partition is enough to name it.
    lost: BTreeMap<Partition, (i64, i64)>,
}

impl<E: Env> Continuity<E> {
    pub(super) fn new(client: &Client<E>, group: &str, notes: &Notes, topics: Topics) -> Continuity<E> {
        Continuity {
            client: client.clone(),
            group: group.into(),
            notes: notes.clone(),
            topics,
            expected: BTreeMap::new(),
            lost: BTreeMap::new(),
        }
    }

    /// Looks the topics of these partitions up, and returns those that have another id than before.
    pub(super) async fn identify(&mut self, partitions: &[Partition]) -> Result<Vec<String>> {
        let names = Vec::from_iter(BTreeSet::from_items(partitions.iter().map(|(topic, _)| &**topic)));
        let mut changed = Vec::new();
        for (name, info) in look_up(&self.client, &names).await? {
            let id = info.id.clone();
            if self.topics.lock().insert(name.clone(), info).is_some_and(|earlier| earlier.id != id) {
                self.expected.retain(|(topic, _), _| *topic != name);
                self.notes.add_gap(RECREATED, &name, &name);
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

    /// Notes that the sink continues at its own offset. The group's may be later, because it is past transaction markers.
    pub(super) async fn seek(&mut self, partition: &Partition, offset: i64) -> Result<()> {
        let read_to = self.expected.get(partition).map_or(offset, |committed| offset.max(*committed));
        self.check_start(&[(partition.clone(), read_to)]).await?;
        self.expected.insert(partition.clone(), read_to);
        Ok(())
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

    async fn check_start(&mut self, read_to: &[(Partition, i64)]) -> Result<()> {
        let partitions =
            Vec::from_iter(read_to.iter().map(|((topic, index), _)| (Str::from(&**topic), *index)));
        if partitions.is_empty() {
            return Ok(());
        }
        let starts =
            self.client.retry_for(ASK_WITHIN, || self.client.list_offsets(&partitions, EARLIEST)).await?;
        for ((partition, offset), key) in read_to.iter().zip(&partitions) {
            let Some(start) = starts.get(key).filter(|start| offset < start) else { continue };
            self.lost.insert(partition.clone(), (*offset, start - 1));
            let own = self.lost.iter().filter(|((topic, _), _)| *topic == partition.0);
            let ranges = Vec::from_iter(
                own.map(|((topic, index), (from, to))| format!("{topic}-{index} ({from} to {to})")),
            );
            self.notes.add_gap(REMOVED, &partition.0, &ranges.join(", "));
        }
        Ok(())
    }
}
