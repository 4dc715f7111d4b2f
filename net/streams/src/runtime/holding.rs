//! What a task holds back: results that wait for stream time or for calls.
//!
//! Its input offsets are committed past such results. So that tasks downstream do not take it for caught up, it also commits the
//! offsets from which results may still come.

use std::collections::BTreeMap;

use ottla_base::collect::CollectTree;
use ottla_client::batches::Place;

use super::{
    calls::CallQueue,
    progress::{Note, Progress},
};
use crate::{
    Result,
    engine::{Graph, SinkId, flow::Link},
    store::Store,
};

/// Each input of a task, with its source and its position.
type Positions<'a> = [(usize, &'a Place, i64)];

/// How far the operators before one repartition topic have let go of their results.
struct Released {
    /// Time has passed all records before these positions.
    positions: Vec<i64>,
    /// The positions that are next, and the time that each delaying store has to reach for them.
    next: Option<(Vec<i64>, Vec<i64>)>,
}

#[derive(Default)]
pub(super) struct Holding {
    released: BTreeMap<SinkId, Released>,
    /// The limits that follow from other tasks alone: that of each store, and that of the task.
    pub(super) upstream_limits: (Vec<i64>, i64),
}

fn links<'a>(graph: &'a Graph, inputs: &'a Positions<'_>) -> impl Iterator<Item = &'a Link> {
    graph
        .flow
        .links
        .iter()
        .flatten()
        .filter(|link| inputs.iter().any(|(source, ..)| link.feeders.contains(source)))
}

impl Holding {
    pub(super) fn resume(graph: &Graph, inputs: &Positions<'_>, progress: &Progress) -> Holding {
        let released = |link: &Link| {
            let held = |place| progress.number(Note::Held(&graph.sinks[link.sink].topic, place));
            let positions =
                inputs.iter().map(|(_, place, position)| held(place).unwrap_or(*position)).collect();
            (link.sink, Released { positions, next: None })
        };
        Holding {
            released: links(graph, inputs).map(released).collect_tree(),
            upstream_limits: (vec![i64::MAX; graph.stores.len()], i64::MAX),
        }
    }

    /// Adds the offsets from which results are held back to what the task commits.
    pub(super) fn note(
        &mut self,
        graph: &Graph,
        inputs: &Positions<'_>,
        stores: &[Store],
        calls: &[CallQueue],
        progress: &mut Progress,
    ) -> Result<()> {
        let now = || inputs.iter().map(|(.., position)| *position).collect::<Vec<_>>();
        for link in links(graph, inputs) {
            let Some(released) = self.released.get_mut(&link.sink) else { continue };
            let times = link.delays.iter().map(|store| stores[*store].times()).collect::<Result<Vec<_>>>()?;
            let has_reached = |(_, wanted): &mut (_, Vec<i64>)| {
                times.iter().zip(wanted).all(|((time, _), wanted)| *wanted <= *time)
            };
            if times.iter().all(|(time, latest)| latest <= time) {
                *released = Released { positions: now(), next: None };
            } else {
                if let Some((positions, _)) = released.next.take_if(has_reached) {
                    released.positions = positions;
                }
                released
                    .next
                    .get_or_insert_with(|| (now(), times.iter().map(|(_, latest)| *latest).collect()));
            }
            for ((_, place, position), released) in inputs.iter().zip(&released.positions) {
                let queues = calls.iter().filter(|queue| link.calls.contains(&queue.operator));
                let from =
                    queues.fold(*released, |from, queue| from.min(queue.held_from(graph, place, *position)));
                if from < *position {
                    progress.set(Note::Held(&graph.sinks[link.sink].topic, place), 0, from);
                }
            }
        }
        Ok(())
    }
}
