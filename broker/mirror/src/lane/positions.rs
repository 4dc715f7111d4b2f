//! Reads and writes the positions of a flow, which are in MirrorMaker's topic of source offsets.

use std::{collections::BTreeMap, time::Duration};

use bytes::BytesMut;
use ottla_base::{
    collect::CollectTree,
    env::Env,
    record::{BatchBuilder, Codec},
};
use ottla_client::{
    ClientError, ErrorCode,
    batches::{BatchWriter, Place},
    consumer::ConsumerRecord,
    partitioner::partition_of,
    table::{Replay, TopicReader},
};

use crate::{
    flow::{Flow, topic_ids},
    formats::{BARRIER_KEY, Fork, Position, may_be_same},
};

const BATCH_MAX_BYTES: usize = 256 << 10;
const WATCH_EVERY: Duration = Duration::from_secs(10);

/// The stored positions, as far as this instance has read them. Its lanes share them, so that the topic is read once.
pub(crate) struct Stored<E: Env> {
    reader: TopicReader<E>,
    view: SourcePositions,
}

/// The positions in one source. The topic can have those of others too.
struct SourcePositions {
    alias: String,
    /// `None` stands for a value that cannot be read.
    positions: BTreeMap<Place, Option<Position>>,
}

impl<E: Env> Stored<E> {
    /// The next offset to copy from each partition of a topic, as of the last read.
    pub(crate) fn next_offsets(&self, topic: &str) -> BTreeMap<i32, i64> {
        let own = self.view.positions.range((topic.into(), 0)..=(topic.into(), i32::MAX));
        own.filter_map(|((_, index), position)| Some((*index, position.as_ref()?.next))).collect_tree()
    }

    /// Reads where each partition and its copy have parted.
    pub(crate) async fn forks(flow: &Flow<E>) -> Result<BTreeMap<Place, Fork>, ClientError> {
        let Stored { mut reader, mut view } = Stored::new(flow);
        reader.refresh(&mut view).await?;
        Ok(view
            .positions
            .into_iter()
            .filter_map(|(place, position)| Some((place, position?.lineage.fork)))
            .collect_tree())
    }

    pub(crate) fn new(flow: &Flow<E>) -> Stored<E> {
        let view = SourcePositions { alias: flow.config().source.alias.clone(), positions: BTreeMap::new() };
        Stored { reader: flow.positions_reader(), view }
    }
}

/// Whether a topic's copy has the records of an earlier topic with that name. `stored` is created when it is first needed.
pub(crate) async fn is_of_earlier_topic<E: Env>(
    flow: &Flow<E>,
    stored: &mut Option<Stored<E>>,
    topic: &str,
) -> Result<bool, String> {
    let ids = topic_ids(&flow.source, &[topic]).await.map_err(|e| flow.at_source(&e))?;
    ensure_topic(flow).await.map_err(|e| flow.at_target(&e))?;
    let Stored { reader, view } = stored.get_or_insert_with(|| Stored::new(flow));
    reader.refresh(view).await.map_err(|e| flow.at_target(&e))?;
    let position = view.positions.get(&(topic.into(), 0)).copied().flatten();
    Ok(position.is_some_and(|position| {
        ids.get(topic).is_none_or(|id| !may_be_same(*id, position.lineage.source_id))
    }))
}

impl Replay for SourcePositions {
    fn restart(&mut self) {
        self.positions.clear();
    }

    fn replay(&mut self, records: &[ConsumerRecord]) {
        for record in records {
            let place = Position::place_of(&self.alias, record.key.as_deref().unwrap_or_default());
            match (place, &record.value) {
                (Some(place), Some(value)) => _ = self.positions.insert(place, Position::decode(value)),
                (Some(place), None) => _ = self.positions.remove(&place),
                (None, _) => {}
            }
        }
    }
}

/// Creates the topic if it is missing, and refuses one whose records would expire.
async fn ensure_topic<E: Env>(flow: &Flow<E>) -> Result<(), ClientError> {
    let config = flow.config();
    flow.ensure_state_topic(&flow.target, &config.positions_topic, config.factors.positions).await
}

/// Reports it if the topic is deleted, recreated or given a retention. A running lane only writes there, and would not notice.
pub(crate) async fn watch<E: Env>(flow: &Flow<E>) {
    let mut reader = flow.positions_reader();
    let mut has_seen = false;
    loop {
        let checked = match reader.check().await {
            Ok(()) => {
                has_seen = true;
                ensure_topic(flow).await
            }
            failed => failed,
        };
        let problem = match checked {
            Err(e @ ClientError::Misuse(_)) => Some(e),
            Err(e @ ClientError::Broker(ErrorCode::UnknownTopicOrPartition, _)) if has_seen => Some(e),
            // The lanes create the topic, and report a target that is unavailable.
            Ok(()) | Err(_) => None,
        };
        let pause = if has_seen && problem.is_none() { WATCH_EVERY } else { WATCH_EVERY / 10 };
        flow.report("positions", problem.map(|e| flow.at_target(&e)));
        flow.env().sleep(pause).await;
    }
}

/// The partitions of the topic.
pub(super) struct Positions(Vec<Place>);

impl Positions {
    pub(super) async fn open<E: Env>(flow: &Flow<E>) -> Result<Positions, ClientError> {
        ensure_topic(flow).await?;
        let topic = flow.config().positions_topic.as_str();
        Ok(Positions((0..flow.target.partitions(topic).await?).map(|index| (topic.into(), index)).collect()))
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
        let Stored { reader, view } = &mut *stored.lock().await;
        let ends: BTreeMap<i32, i64> = self
            .0
            .iter()
            .map(|(_, index)| *index)
            .zip(offsets.iter().flatten().map(|barrier| barrier.offset))
            .collect_tree();
        ottla_base::planted!("mirror/reads-stale-positions": ends = ends.into_iter().filter(|(index, _)| reader.position(*index).is_none()).collect_tree());
        reader.read_to(&ends, view).await?;
        Ok(view
            .positions
            .iter()
            .filter(|(place, _)| wanted(place))
            .map(|(place, position)| (place.clone(), *position))
            .collect_tree())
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
