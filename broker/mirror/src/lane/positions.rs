//! Reads and writes the positions of a flow, which are in MirrorMaker's topic of source offsets.

use std::collections::BTreeMap;

use bytes::BytesMut;
use ottla_base::{
    env::Env,
    record::{BatchBuilder, Codec},
};
use ottla_client::{
    ClientError,
    batches::{BatchWriter, Place},
    partitioner::partition_of,
};

use crate::{
    flow::Flow,
    formats::{BARRIER_KEY, Position},
    internal_topics::ensure,
    topic_reader::TopicReader,
};

const BATCH_MAX_BYTES: usize = 256 << 10;

/// The stored positions, as far as this instance has read them. Its lanes share them, so that the topic is read once.
pub(crate) struct Stored<E: Env> {
    reader: TopicReader<E>,
    /// `None` stands for a value that cannot be read.
    positions: BTreeMap<Place, Option<Position>>,
}

impl<E: Env> Stored<E> {
    pub(crate) fn new(flow: &Flow<E>) -> Stored<E> {
        Stored {
            reader: TopicReader::new(&flow.target, &flow.config().positions_topic),
            positions: BTreeMap::new(),
        }
    }
}

/// The partitions of the topic.
pub(super) struct Positions(Vec<Place>);

impl Positions {
    pub(super) async fn open<E: Env>(flow: &Flow<E>) -> Result<Positions, ClientError> {
        let config = flow.config();
        ensure(&flow.target, &config.positions_topic, 1, config.factors.positions).await?;
        TopicReader::new(&flow.target, &config.positions_topic).places().await.map(Positions)
    }

    /// Reads all that earlier writers have committed, and returns the positions that are `wanted`.
    ///
    /// A replaced leader could report an end offset that is out of date, but cannot acknowledge a write. So the end is found by
    /// writing a record.
    pub(super) async fn read<E: Env>(
        &self,
        flow: &Flow<E>,
        stored: &tokio::sync::Mutex<Stored<E>>,
        writer: &mut BatchWriter<E>,
        wanted: impl Fn(&Place) -> bool,
    ) -> Result<BTreeMap<Place, Option<Position>>, ClientError> {
        let mut barrier = BatchBuilder::new(Codec::None);
        barrier.push(flow.env().wall().0, Some(BARRIER_KEY), None, &[]);
        let barriers = self.0.iter().map(|place| (place.clone(), vec![barrier.build().into()])).collect();
        let offsets = writer.write(barriers).await.map_err(|failure| failure.error)?;
        writer.commit().await?;
        let Stored { reader, positions } = &mut *stored.lock().await;
        let mut ends: BTreeMap<Place, i64> = self.0.iter().cloned().zip(offsets.concat()).collect();
        ottla_base::planted!("mirror/reads-stale-positions", ends.retain(|place, _| !reader.next.contains_key(place)););
        // Another lane may have read further meanwhile.
        ends.retain(|place, end| reader.next.get(place).is_none_or(|next| next < end));
        let apply = |key: &[u8], value: Option<&[u8]>| match (
            Position::place_of(&flow.config().source.alias, key),
            value,
        ) {
            (Some(place), Some(value)) => _ = positions.insert(place, Position::decode(value)),
            (Some(place), None) => _ = positions.remove(&place),
            (None, _) => {}
        };
        reader.read_to(ends, apply).await?;
        Ok(positions
            .iter()
            .filter(|(place, _)| wanted(place))
            .map(|(place, position)| (place.clone(), *position))
            .collect())
    }

    /// The batches that store these positions, each in the partition that Kafka Connect would choose.
    pub(super) fn batches<'a, E: Env>(
        &self,
        flow: &Flow<E>,
        moved: impl Iterator<Item = (&'a Place, Position)>,
    ) -> Vec<(Place, Vec<BytesMut>)> {
        let (mut builders, now) = (BTreeMap::<&Place, Vec<BatchBuilder>>::new(), flow.env().wall().0);
        for (place, position) in moved {
            let (key, value) = position.encode(&flow.config().source.alias, place);
            let batches = builders.entry(&self.0[partition_of(&key, self.0.len()) as usize]).or_default();
            if batches.last().is_none_or(|last| BATCH_MAX_BYTES < last.size()) {
                batches.push(BatchBuilder::new(Codec::None));
            }
            batches.last_mut().expect("one was just added").push(now, Some(&key), Some(&value), &[]);
        }
        builders
            .into_iter()
            .map(|(place, all)| (place.clone(), all.iter().map(|builder| builder.build().into()).collect()))
            .collect()
    }
}
