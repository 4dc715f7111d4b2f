//! Collects the records that tasks write, in batches for each partition.

use std::collections::BTreeMap;

use bytes::BytesMut;
use ottla_base::record::{BatchBuilder, Codec};
use ottla_client::{Str, batches::Place};

use crate::{
    Partitioner,
    engine::{Outgoing, Output, SinkId, WRITER_HEADER},
};

/// Output is sent once there is this much of it, without waiting for the commit.
pub(super) const OUTBOX_MAX_BYTES: usize = 2 << 20;
/// A batch is well below the default limit of a topic, unless one record is not.
const BATCH_BYTES: usize = 256 << 10;

/// The batches for one partition.
pub(super) struct Batches {
    full: Vec<BytesMut>,
    open: BatchBuilder,
}

impl Batches {
    fn new(codec: Codec) -> Batches {
        Batches { full: Vec::new(), open: BatchBuilder::new(codec) }
    }

    /// Adds a record, and returns about how many bytes it takes.
    pub(super) fn push(&mut self, record: &Outgoing<'_>) -> usize {
        let size = BatchBuilder::size_of(record.key, record.value, record.headers);
        if BATCH_BYTES < self.open.size() + size {
            self.close();
        }
        self.open.push(record.time, record.key, record.value, record.headers);
        size
    }

    /// The same, with one more header if the record is the first of its batch.
    pub(super) fn push_with_batch_header(
        &mut self,
        record: &Outgoing<'_>,
        header: (&[u8], Option<&[u8]>),
    ) -> usize {
        let size = BatchBuilder::size_of(record.key, record.value, record.headers);
        if 0 < self.open.count() && self.open.size() + size <= BATCH_BYTES {
            self.open.push(record.time, record.key, record.value, record.headers);
        } else {
            self.close();
            let mut headers: Vec<(&[u8], Option<&[u8]>)> = record.headers.to_vec();
            headers.push(header);
            self.open.push(record.time, record.key, record.value, &headers);
        }
        size
    }

    fn close(&mut self) {
        if 0 < self.open.count() {
            self.full.push(self.open.build().into());
            self.open = BatchBuilder::new(self.open.codec);
        }
    }
}

/// A topic that is written. Several sinks may share it.
struct Destination {
    name: Str,
    partitions: Vec<Batches>,
    /// If its batches name their [writers](super::merge), those of each partition and task.
    by_writer: Option<BTreeMap<(usize, i32), Batches>>,
}

pub(super) struct Outbox {
    codec: Codec,
    topics: Vec<Destination>,
    /// The position in `topics` of each sink, and its partitioner.
    topic_of: Vec<(usize, Partitioner)>,
    changelogs: BTreeMap<Place, Batches>,
    /// Chooses the partition of records without a key. It moves on with each write.
    turn: usize,
    /// The number of the task that is writing, and the same as text.
    writer: (i32, String),
    pub(super) bytes: usize,
}

impl Outbox {
    /// `sinks` has the topic of each sink, and its partition count.
    pub(super) fn new(codec: Codec, sinks: &[(Str, usize)]) -> Outbox {
        let mut topics: Vec<Destination> = Vec::new();
        let position = |(name, count): &(Str, usize)| {
            topics.iter().position(|topic| topic.name == *name).unwrap_or_else(|| {
                topics.push(Destination {
                    name: name.clone(),
                    partitions: (0..*count).map(|_| Batches::new(codec)).collect(),
                    by_writer: None,
                });
                topics.len() - 1
            })
        };
        let topic_of = sinks.iter().map(position).map(|at| (at, Partitioner::Murmur2)).collect();
        Outbox {
            codec,
            topics,
            topic_of,
            changelogs: BTreeMap::new(),
            turn: 0,
            writer: (0, "0".into()),
            bytes: 0,
        }
    }

    pub(super) fn route(&mut self, sink: SinkId, partitioner: Partitioner) {
        self.topic_of[sink].1 = partitioner;
    }

    /// Has a sink's batches name the tasks that write them.
    pub(super) fn name_writers(&mut self, sink: SinkId) {
        self.topics[self.topic_of[sink].0].by_writer.get_or_insert_default();
    }

    pub(super) fn set_writer(&mut self, task: i32) {
        self.writer = (task, task.to_string());
    }

    pub(super) fn changelog(&mut self, place: &Place) -> &mut Batches {
        self.changelogs.entry(place.clone()).or_insert_with(|| Batches::new(self.codec))
    }

    /// Takes all batches.
    pub(super) fn take(&mut self) -> Vec<(Place, Vec<BytesMut>)> {
        (self.turn, self.bytes) = (self.turn.wrapping_add(1), 0);
        let mut taken = Vec::new();
        let mut take = |name: &Str, partition: i32, batches: &mut Batches| {
            batches.close();
            if !batches.full.is_empty() {
                taken.push(((name.clone(), partition), std::mem::take(&mut batches.full)));
            }
        };
        for Destination { name, partitions, by_writer } in &mut self.topics {
            for ((partition, _), mut batches) in by_writer.iter_mut().flat_map(std::mem::take) {
                batches.close();
                partitions[partition].full.append(&mut batches.full);
            }
            (0..).zip(partitions).for_each(|(partition, batches)| take(name, partition, batches));
        }
        std::mem::take(&mut self.changelogs)
            .iter_mut()
            .for_each(|((name, partition), batches)| take(name, *partition, batches));
        taken
    }
}

impl Output for Outbox {
    fn write(&mut self, sink: SinkId, record: Outgoing<'_>) {
        let (topic, partitioner) = self.topic_of[sink];
        let Destination { partitions, by_writer, .. } = &mut self.topics[topic];
        let chosen = record.routed_by.and_then(|key| partitioner.partition(key, partitions.len() as i32));
        let at = chosen.map_or(self.turn % partitions.len(), |partition| partition as usize);
        let (task, label) = &self.writer;
        self.bytes += match by_writer {
            Some(batches) => batches
                .entry((at, *task))
                .or_insert_with(|| Batches::new(self.codec))
                .push_with_batch_header(&record, (WRITER_HEADER, Some(label.as_bytes()))),
            None => partitions[at].push(&record),
        };
    }
}
