//! Finds the sources that have to be partitioned alike.

use std::collections::BTreeSet;

use ottla_base::collect::CollectTree;

use super::Builder;
use crate::{
    Partitioner,
    engine::{KeyGroup, TopicName},
};

impl Builder {
    /// Requires that equal keys of these sources are in the same task.
    pub(super) fn require_keys(&self, sources: BTreeSet<usize>) {
        self.keyed.borrow_mut().extend(&sources);
        self.copartition(sources);
    }

    /// Requires that the topics of these sources have equal partition counts.
    pub(super) fn copartition(&self, mut sources: BTreeSet<usize>) {
        let groups = &mut self.graph.borrow_mut().copartitioned;
        let overlapping: Vec<_> = groups.extract_if(.., |group| !group.is_disjoint(&sources)).collect();
        sources.extend(overlapping.into_iter().flatten());
        groups.extend((1 < sources.len()).then_some(sources));
    }

    pub(super) fn form_key_groups(&self) {
        let (mut graph, keyed) = (self.graph.borrow_mut(), self.keyed.borrow());
        let with_state: BTreeSet<usize> =
            (0..graph.stores.len()).flat_map(|store| graph.sources_of(store)).collect_tree();
        let of_processors: BTreeSet<usize> =
            self.store_users.borrow().values().flatten().copied().collect_tree();
        let alone = keyed.union(&of_processors).filter(|source| {
            with_state.contains(source) && graph.copartitioned.iter().all(|group| !group.contains(source))
        });
        let groups: Vec<_> =
            graph.copartitioned.iter().cloned().chain(alone.map(|source| [*source].into())).collect();
        for sources in groups {
            let external =
                sources.iter().map(|at| &graph.sources[*at]).filter_map(|source| match &source.topic {
                    TopicName::External(name) => Some((name.as_str(), source.partitioner)),
                    TopicName::Internal(_) => None,
                });
            let (names, declared): (Vec<&str>, Vec<_>) = external.unzip();
            if names.is_empty() {
                continue;
            }
            let has_repartition = names.len() < sources.len();
            let (names, first) = (names.join(", "), declared.iter().flatten().next().copied());
            if declared.iter().flatten().any(|other| first.is_some_and(|first| !first.is_like(*other))) {
                self.refuse(format!(
                    "the topics {names} are joined or aggregated together, but declare different partitioners: call `repartition` on one side"
                ));
            }
            if has_repartition && matches!(first, Some(Partitioner::Unchecked)) {
                self.refuse(format!(
                    "repartitioned records cannot be placed to match {names} with Partitioner::Unchecked: use Partitioner::Custom, or call `repartition` on that side too"
                ));
            }
            let (at, is_required) = (graph.key_groups.len(), has_repartition || !keyed.is_disjoint(&sources));
            sources.iter().for_each(|source| graph.sources[*source].key_group = Some(at));
            graph.key_groups.push(KeyGroup { sources, declared: first, has_repartition, is_required });
        }
    }
}
