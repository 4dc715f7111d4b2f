//! The order in which a task writes its changelogs when no transaction makes them atomic.
//!
//! After a failed commit the input is processed again. A store that has the changes of that commit may not pass the same records on
//! again: it has released them already, or takes them for duplicates. So the stores that it feeds have to be written before it.

use std::collections::BTreeSet;

use ottla_base::collect::CollectTree;

use super::{Graph, StoreId, Subtopology};

/// That of one subtopology.
pub(crate) struct WriteOrder {
    /// The stores of each round, which feed only those of earlier rounds.
    pub(crate) rounds: Vec<Vec<StoreId>>,
    /// The stores for which no order is safe: those of a processor that has several, and those in or before a cycle.
    pub(crate) unordered: BTreeSet<StoreId>,
}

impl WriteOrder {
    pub(crate) fn of(graph: &Graph, part: &Subtopology) -> WriteOrder {
        let mut order = WriteOrder { rounds: Vec::new(), unordered: BTreeSet::new() };
        // The stores of a stream join share an operator too, but it passes a repeated record on whatever they have.
        for node in part.nodes.iter().filter(|node| graph.processors.contains(*node)) {
            if 1 < graph.stores_of(*node).count() {
                order.unordered.extend(graph.stores_of(*node).map(|(store, _)| store));
            }
        }
        let mut left = part.stores.clone();
        while !left.is_empty() {
            let feeding: BTreeSet<StoreId> =
                left.iter().flat_map(|store| feeders(graph, *store)).collect_tree();
            let (later, round): (Vec<StoreId>, Vec<StoreId>) =
                left.into_iter().partition(|store| feeding.contains(store));
            if round.is_empty() {
                order.unordered.extend(&later);
                order.rounds.push(later);
                break;
            }
            order.rounds.push(round);
            left = later;
        }
        order
    }
}

/// The other stores whose operators pass records to those of a store, in the same task.
fn feeders(graph: &Graph, store: StoreId) -> Vec<StoreId> {
    let parents = graph.stores[store].nodes.iter().flat_map(|node| &graph.nodes[*node].parents);
    let upstream = graph.ancestors(parents.copied());
    let is_upstream = |other: StoreId| graph.stores[other].nodes.iter().any(|node| upstream.contains(node));
    (0..graph.stores.len()).filter(|other| *other != store && is_upstream(*other)).collect()
}
