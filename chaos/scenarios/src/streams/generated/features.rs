//! The cases that the generated plans must reach, so that a change of the generator cannot lose one unnoticed.

use super::plan::{Conditions, FOREVER, Fold, Id, Join, Operator, Operator::*, Plan, Shape, Window};

/// A node in its plan.
#[derive(Clone, Copy)]
pub(super) struct At<'a>(pub(super) &'a Plan, pub(super) Id);

impl<'a> At<'a> {
    fn operator(self) -> Operator {
        self.0.nodes[self.1].operator
    }

    fn conditions(self) -> Conditions {
        self.0.conditions
    }

    fn inputs(self) -> impl Iterator<Item = At<'a>> {
        self.0.nodes[self.1].inputs.iter().map(move |id| At(self.0, *id))
    }

    fn input(self, index: usize) -> At<'a> {
        At(self.0, self.0.nodes[self.1].inputs[index])
    }

    fn uses(self) -> usize {
        self.0.nodes.iter().filter(|node| node.inputs.contains(&self.1)).count()
    }

    fn rekeyed_inputs(self) -> usize {
        self.inputs().filter(|input| input.operator().changes_keys()).count()
    }

    fn has_window(self, fits: impl Fn(Window) -> bool) -> bool {
        self.operator().window().is_some_and(fits)
    }

    /// Whether it has windows that would drop a record if stream time ran ahead.
    fn is_strict(self) -> bool {
        self.has_window(|window| window.grace < FOREVER)
            || matches!(self.operator(), JoinStreams { grace, .. } if grace < FOREVER)
    }

    fn is_final(self) -> bool {
        self.has_window(|window| window.is_final)
    }

    fn joins_tables(self) -> bool {
        matches!(self.operator(), JoinRows(_))
    }

    /// Whether it joins two different tables that both fit.
    fn joins_two(self, fits: impl Fn(At<'_>) -> bool) -> bool {
        self.joins_tables() && self.input(0).1 != self.input(1).1 && self.inputs().all(fits)
    }

    fn joins_views(self) -> bool {
        self.joins_two(|side| matches!(side.operator(), FilterRows | MapRows))
            && self.input(0).input(0).1 == self.input(1).input(0).1
    }

    fn sides_share_a_node(self) -> bool {
        !self.0.upstream([self.input(0).1]).is_disjoint(&self.0.upstream([self.input(1).1]))
    }
}

type Feature = (&'static str, fn(At<'_>) -> bool);

pub(super) const FEATURES: &[Feature] = &[
    ("a pattern", |at| at.operator() == Matching),
    ("filter", |at| at.operator() == Filter),
    ("map_values", |at| at.operator() == MapValues),
    ("map_values_async", |at| matches!(at.operator(), MapValuesAsync { .. })),
    ("flat_map_values", |at| at.operator() == FlatMapValues),
    ("map", |at| at.operator() == Map),
    ("flat_map", |at| at.operator() == FlatMap),
    ("merge", |at| at.operator() == Merge),
    ("repartition to a given count", |at| matches!(at.operator(), Repartition(Some(_)))),
    ("a stream in several places", |at| at.operator() == Stream && at.uses() > 1),
    ("a table in several places", |at| matches!(at.operator(), Table { .. }) && at.uses() > 1),
    ("to_table", |at| at.operator() == ToTable),
    ("count", |at| at.operator() == Aggregate(Fold::Count, None)),
    ("reduce", |at| at.operator() == Aggregate(Fold::Reduce, None)),
    ("aggregate", |at| at.operator() == Aggregate(Fold::Aggregate, None)),
    ("cogroup", |at| at.operator() == Cogroup(None)),
    ("cogroup in windows", |at| matches!(at.operator(), Cogroup(Some(_)))),
    ("a stored filter of a table", |at| at.operator() == FilterRows && at.0.nodes[at.1].is_stored),
    ("a stored join", |at| at.joins_tables() && at.0.nodes[at.1].is_stored),
    ("Table::repartition", |at| matches!(at.operator(), RepartitionRows(_))),
    ("an inner join of tables", |at| at.operator() == JoinRows(Join::Inner)),
    ("a left join of tables", |at| at.operator() == JoinRows(Join::Left)),
    ("an outer join of tables", |at| at.operator() == JoinRows(Join::Outer)),
    ("a join of a table with itself", |at| at.joins_tables() && at.input(0).1 == at.input(1).1),
    ("a join of two views of one table", |at| at.joins_views()),
    ("a join of a join", |at| at.joins_tables() && at.inputs().any(At::joins_tables)),
    ("a join of aggregates of one stream", |at| {
        at.joins_two(|side| matches!(side.operator(), Aggregate(_, None))) && at.sides_share_a_node()
    }),
    ("a join of a table with deletions", |at| {
        at.joins_tables() && at.inputs().any(|side| at.0.input_of(side.1).any(|input| input.value.is_none()))
    }),
    ("group_by after a join of views", |at| matches!(at.operator(), GroupBy(_)) && at.input(0).joins_views()),
    ("group_by after join_by", |at| {
        matches!(at.operator(), GroupBy(_)) && matches!(at.input(0).operator(), JoinBy(_))
    }),
    ("join_by", |at| at.operator() == JoinBy(Join::Inner)),
    ("left_join_by", |at| at.operator() == JoinBy(Join::Left)),
    ("tumbling windows", |at| at.has_window(|window| matches!(window.shape, Shape::Tumbling { .. }))),
    ("hopping windows", |at| at.has_window(|window| matches!(window.shape, Shape::Hopping { .. }))),
    ("sessions", |at| at.has_window(|window| matches!(window.shape, Shape::Sessions { .. }))),
    ("windows without grace after key_by, on a backlog", |at| {
        at.has_window(|window| window.grace == 0) && at.rekeyed_inputs() > 0 && !at.conditions().is_live
    }),
    ("windows after key_by, on live input", |at| {
        at.is_strict() && at.rekeyed_inputs() > 0 && at.conditions().is_live
    }),
    ("windows after key_by, under faults", |at| {
        at.is_strict() && at.rekeyed_inputs() > 0 && at.conditions().has_faults
    }),
    ("windows after two repartitionings", |at| {
        at.is_strict()
            && at.input(0).operator() == KeyBy
            && matches!(at.input(0).input(0).operator(), Repartition(_))
    }),
    ("final results by closing records", |at| at.is_final() && !at.conditions().closes_when_idle),
    ("final results by idleness", |at| at.is_final() && at.conditions().closes_when_idle),
    ("final results as a stream", |at| at.operator() == FinalUpdates),
    ("a join of final results", |at| at.joins_two(|side| side.is_final())),
    ("a join of open windows", |at| at.joins_two(|side| side.has_window(|window| !window.is_final))),
    ("an inner join of streams", |at| matches!(at.operator(), JoinStreams { join: Join::Inner, .. })),
    ("a left join of streams", |at| matches!(at.operator(), JoinStreams { join: Join::Left, .. })),
    ("an outer join of streams", |at| matches!(at.operator(), JoinStreams { join: Join::Outer, .. })),
    ("a join of streams with one side rekeyed", |at| {
        matches!(at.operator(), JoinStreams { .. }) && at.is_strict() && at.rekeyed_inputs() == 1
    }),
    ("a join of streams with both sides rekeyed", |at| {
        matches!(at.operator(), JoinStreams { .. }) && at.is_strict() && at.rekeyed_inputs() == 2
    }),
    ("join_table", |at| at.operator() == JoinTable(Join::Inner)),
    ("left_join_table", |at| at.operator() == JoinTable(Join::Left)),
    ("join_table of a rekeyed stream with a changing table", |at| {
        matches!(at.operator(), JoinTable(_))
            && at.input(1).operator() == (Table { is_early: false })
            && at.rekeyed_inputs() == 1
    }),
    ("join_table with an aggregate of several tasks", |at| {
        matches!(at.operator(), JoinTable(_)) && matches!(at.input(1).operator(), Aggregate(_, None))
    }),
    ("join_table with a rekeyed table", |at| {
        matches!(at.operator(), JoinTable(_)) && at.input(1).operator() == RekeyRows
    }),
    ("a join of rekeyed input with a backlog from librdkafka", |at| {
        at.conditions().is_crc32
            && !at.conditions().is_live
            && at.inputs().count() == 2
            && at.rekeyed_inputs() == 1
    }),
    ("a join of rekeyed input with live input from librdkafka", |at| {
        at.conditions().is_crc32
            && at.conditions().is_live
            && at.inputs().count() == 2
            && at.rekeyed_inputs() == 1
    }),
];
