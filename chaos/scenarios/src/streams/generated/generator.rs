//! Generates plans whose results do not depend on how the tasks interleave.
//!
//! For that, it tracks what is certain about each node's records, and applies only operators for which that is enough.

use std::collections::BTreeSet;

use ottla_sim::draw::{Draws, Stream};

use super::plan::{
    CLOSER, CLOSING_TIME, Conditions, FOREVER, Fold, Id, Input, Join, KEYS, Node, Operator, Plan, Shape,
    Window,
};

/// Early tables change before this time, and all other input comes after it.
const START: i64 = 1_000;
/// How long the other input lasts.
const SPAN: i64 = 2_000;
/// Times and lengths are multiples of this, so that many records tie, or lie on the edge of a window.
const TICK: i64 = 20;
/// The limit of [`Facts::weight`] for the inputs of merges and joins.
const MAX_WEIGHT: u32 = 3;

#[derive(Clone, Copy, PartialEq)]
enum Kind {
    Stream,
    Table,
    Windowed(Shape),
}

/// What is certain about the times of a stream's records, from least to most.
#[derive(Clone, Copy, PartialEq, PartialOrd, Eq, Ord)]
enum Times {
    /// The batch computation does not know them.
    Unknown,
    /// A record can be behind stream time by any amount.
    Unsorted,
    /// No record is behind stream time, so none is late even without a grace period.
    Sorted,
}

/// What is certain about a node's result.
#[derive(Clone)]
struct Facts {
    kind: Kind,
    times: Times,
    sources: BTreeSet<Id>,
    /// Whether the records of each key come in the order that the batch computation has.
    is_in_order: bool,
    /// Whether each key ends with a closing record.
    has_closers: bool,
    /// Whether it comes only from early tables, so that a stream sees its final rows.
    is_early: bool,
    /// Whether it has a partition count of its own, which rules out a join by key.
    has_own_count: bool,
    /// About how many records a stream has for each input record.
    weight: u32,
}

struct Generator {
    draws: Stream,
    plan: Plan,
    facts: Vec<Facts>,
}

pub(super) fn generate(seed: u64) -> Plan {
    let mut draws = Draws::new(seed).stream("plan", 0);
    let is_live = draws.below(3) == 0;
    let conditions = Conditions {
        partitions: draws.range(2, 5) as u16,
        instances: draws.range(1, 3) as usize,
        is_live,
        has_faults: draws.below(6) == 0,
        is_crc32: draws.below(5) == 0,
        closes_when_idle: !is_live && draws.below(3) == 0,
    };
    let plan = Plan { seed, conditions, nodes: Vec::new(), outputs: BTreeSet::new(), input: Vec::new() };
    let mut generator = Generator { draws, plan, facts: Vec::new() };
    for _ in 0..generator.draws.range(4, 9) {
        generator.grow();
    }
    for id in 0..generator.plan.nodes.len() {
        let is_leaf = generator.plan.nodes.iter().all(|node| !node.inputs.contains(&id));
        if is_leaf || generator.one_in(6) {
            generator.plan.outputs.insert(id);
        }
    }
    generator.plan.input.sort_by_key(|record| record.time);
    generator.plan
}

impl Generator {
    fn one_in(&mut self, count: u64) -> bool {
        self.draws.below(count) == 0
    }

    fn one_of<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.draws.below(choices.len() as u64) as usize]
    }

    fn ticks(&mut self, least: u64, most: u64) -> i64 {
        TICK * self.draws.range(least, most) as i64
    }

    fn fold(&mut self) -> Fold {
        self.one_of(&[Fold::Count, Fold::Reduce, Fold::Aggregate])
    }

    fn join(&mut self) -> Join {
        self.one_of(&[Join::Inner, Join::Left, Join::Outer])
    }

    fn partition_count(&mut self) -> Option<i32> {
        self.one_in(2).then(|| self.draws.range(1, 6) as i32)
    }

    /// Adds an operator, and any inputs that it needs.
    fn grow(&mut self) -> Id {
        match self.draws.below(22) {
            0..=3 => self.add_stream_step(),
            4 => {
                let inputs = [self.joinable_stream(Times::Unknown), self.joinable_stream(Times::Unknown)];
                self.add(Operator::Merge, &inputs)
            }
            5..=6 => self.add_stream_join(),
            7..=8 => self.add_lookup(),
            9 => self.add_aggregate(),
            10 => {
                let stream = self.stream(|facts| facts.is_in_order);
                self.add(Operator::ToTable, &[stream])
            }
            11..=12 => {
                let shape = self.shape();
                let windows = self.add_windows(shape);
                let is_final =
                    self.plan.nodes[windows].operator.window().is_some_and(|window| window.is_final);
                if is_final && self.one_in(2) {
                    self.add(Operator::FinalUpdates, &[windows])
                } else {
                    windows
                }
            }
            13 => {
                let table = self.any_table();
                self.add_table_step(table)
            }
            14..=16 => self.add_table_join(),
            17..=18 => self.add_windowed_join(),
            19 => {
                let (join, inputs) =
                    (self.one_of(&[Join::Inner, Join::Left]), [self.table(|_| true), self.table(|_| true)]);
                let joined = self.add(Operator::JoinBy(join), &inputs);
                self.maybe_group(joined)
            }
            _ => {
                let table = self.any_table();
                self.add_group_by(table)
            }
        }
    }

    /// An existing node that fits. Later ones are preferred, which makes long chains.
    fn existing(&mut self, fits: impl Fn(&Facts) -> bool) -> Option<Id> {
        let ids = Vec::from_iter((0..self.facts.len()).filter(|id| fits(&self.facts[*id])));
        (!ids.is_empty() && !self.one_in(6)).then(|| self.one_of(&ids).max(self.one_of(&ids)))
    }

    /// A stream that fits, as a new topic always does.
    fn stream(&mut self, fits: impl Fn(&Facts) -> bool) -> Id {
        self.existing(|facts| facts.kind == Kind::Stream && fits(facts)).unwrap_or_else(|| {
            let is_pattern = self.one_in(5) && fits(&self.facts_of(Operator::Matching, &[]));
            self.add_source(if is_pattern { Operator::Matching } else { Operator::Stream })
        })
    }

    /// A stream that can be combined with another one. At times it gets new keys first.
    fn joinable_stream(&mut self, times: Times) -> Id {
        let stream =
            self.stream(|facts| !facts.has_own_count && facts.weight <= MAX_WEIGHT && times <= facts.times);
        if self.one_in(3) { self.add(Operator::KeyBy, &[stream]) } else { stream }
    }

    /// A table with plain keys that fits, as a new early topic always does.
    fn table(&mut self, fits: impl Fn(&Facts) -> bool) -> Id {
        self.existing(|facts| facts.kind == Kind::Table && fits(facts)).unwrap_or_else(|| {
            let is_early = self.one_in(3) || !fits(&self.facts_of(Operator::Table { is_early: false }, &[]));
            self.add_source(Operator::Table { is_early })
        })
    }

    fn any_table(&mut self) -> Id {
        self.existing(|facts| facts.kind != Kind::Stream).unwrap_or_else(|| self.table(|_| true))
    }

    fn add_source(&mut self, operator: Operator) -> Id {
        let source = self.add(operator, &[]);
        let is_table = self.facts[source].kind == Kind::Table;
        let (start, span) = if self.facts[source].is_early { (0, START) } else { (START, SPAN) };
        let topics = if operator == Operator::Matching { 2 } else { 1 };
        for _ in 0..self.draws.range(20, 70) {
            let record = Input {
                source,
                topic: self.draws.below(topics) as usize,
                // Some keys are rare, so that the tasks advance unevenly.
                key: self.draws.below(KEYS as u64).min(self.draws.below(2 * KEYS as u64)) as i64,
                value: (!(is_table && self.one_in(4))).then(|| self.draws.below(100) as i64),
                time: start + self.ticks(0, (span / TICK - 1) as u64),
            };
            self.plan.input.push(record);
        }
        if self.facts[source].has_closers {
            let closer = |key| Input { source, topic: 0, key, value: Some(CLOSER), time: CLOSING_TIME };
            self.plan.input.extend((0..KEYS).map(closer));
        }
        source
    }

    fn add_stream_step(&mut self) -> Id {
        let operators = [
            Operator::Filter,
            Operator::MapValues,
            Operator::MapValuesAsync { limit: self.one_of(&[1, 4, 100]) },
            Operator::FlatMapValues,
            Operator::KeyBy,
            Operator::Map,
            Operator::FlatMap,
            Operator::Repartition(self.partition_count()),
        ];
        let (operator, stream) = (self.one_of(&operators), self.stream(|_| true));
        self.add(operator, &[stream])
    }

    /// The grace period with which an operator drops none of these records.
    fn grace(&mut self, times: Times) -> i64 {
        if times == Times::Sorted { self.one_of(&[0, 0, TICK, 10 * TICK]) } else { FOREVER }
    }

    /// Whether an operator on these streams has closed all its windows in the end.
    fn closes(&self, inputs: &[Id]) -> bool {
        self.times_of(inputs) == Times::Sorted
            && (self.plan.conditions.closes_when_idle || inputs.iter().all(|id| self.facts[*id].has_closers))
    }

    fn add_stream_join(&mut self) -> Id {
        let inputs = [self.joinable_stream(Times::Unsorted), self.joinable_stream(Times::Unsorted)];
        let operator = Operator::JoinStreams {
            join: if self.closes(&inputs) { self.join() } else { Join::Inner },
            before: self.ticks(0, 6),
            after: self.ticks(0, 6),
            // Without a grace period, a record expires just when it could still match one at the edge of its window.
            grace: self.grace(self.times_of(&inputs)).max(1),
        };
        self.add(operator, &inputs)
    }

    fn add_lookup(&mut self) -> Id {
        // Live input to two topics has no certain order.
        if !self.plan.conditions.is_live && self.one_in(2) {
            let (join, stream) =
                (self.one_of(&[Join::Inner, Join::Left]), self.joinable_stream(Times::Sorted));
            let table = if self.one_in(2) {
                self.add_source(Operator::Table { is_early: false })
            } else {
                let source = self.add_source(Operator::Stream);
                let rekeyed = self.add(Operator::KeyBy, &[source]);
                let fold = self.fold();
                self.add(Operator::Aggregate(fold, None), &[rekeyed])
            };
            return self.add(Operator::JoinTable(join), &[stream, table]);
        }
        let mut table = self.table(|facts| facts.is_early && !facts.has_own_count);
        if self.one_in(3) {
            table = self.add(Operator::RekeyRows, &[table]);
        }
        let (join, stream) = (self.one_of(&[Join::Inner, Join::Left]), self.joinable_stream(Times::Unknown));
        self.add(Operator::JoinTable(join), &[stream, table])
    }

    fn cogrouped_streams(&mut self, times: Times) -> Vec<Id> {
        (0..self.draws.range(2, 3)).map(|_| self.joinable_stream(times)).collect()
    }

    fn add_aggregate(&mut self) -> Id {
        if self.one_in(2) {
            let inputs = self.cogrouped_streams(Times::Unknown);
            return self.add(Operator::Cogroup(None), &inputs);
        }
        let (fold, stream) = (self.fold(), self.stream(|_| true));
        self.add(Operator::Aggregate(fold, None), &[stream])
    }

    fn shape(&mut self) -> Shape {
        match self.draws.below(3) {
            0 => Shape::Tumbling { size: self.ticks(3, 25) },
            1 => Shape::Hopping { size: self.ticks(10, 25), advance: self.ticks(5, 10) },
            _ => Shape::Sessions { gap: self.ticks(2, 15) },
        }
    }

    fn add_windows(&mut self, shape: Shape) -> Id {
        let is_cogroup = !matches!(shape, Shape::Sessions { .. }) && self.one_in(5);
        let mut inputs = if is_cogroup {
            self.cogrouped_streams(Times::Unsorted)
        } else {
            vec![self.stream(|facts| Times::Unsorted <= facts.times)]
        };
        if !is_cogroup && self.one_in(3) {
            if self.one_in(3) {
                let first = self.add(Operator::KeyBy, &inputs);
                inputs = vec![self.add(Operator::Repartition(None), &[first])];
            }
            inputs = vec![self.add(Operator::KeyBy, &inputs)];
        }
        let (fold, grace) = (self.fold(), self.grace(self.times_of(&inputs)));
        let window = Some(Window { shape, grace, is_final: self.closes(&inputs) && !self.one_in(3) });
        self.add(
            if is_cogroup { Operator::Cogroup(window) } else { Operator::Aggregate(fold, window) },
            &inputs,
        )
    }

    fn add_view(&mut self, table: Id) -> Id {
        let operator = self.one_of(&[Operator::FilterRows, Operator::MapRows]);
        self.add(operator, &[table])
    }

    fn add_table_step(&mut self, table: Id) -> Id {
        match self.draws.below(4) {
            0 if self.facts[table].kind == Kind::Table => self.add(Operator::RekeyRows, &[table]),
            1 | 2 => {
                let partitions = self.partition_count();
                self.add(Operator::RepartitionRows(partitions), &[table])
            }
            _ => self.add_view(table),
        }
    }

    fn add_group_by(&mut self, table: Id) -> Id {
        let fold = self.fold();
        self.add(Operator::GroupBy(fold), &[table])
    }

    /// A `group_by` shows whether each change had the right old value, which the final rows do not.
    fn maybe_group(&mut self, table: Id) -> Id {
        if self.one_in(2) { self.add_group_by(table) } else { table }
    }

    fn add_table_join(&mut self) -> Id {
        let is_joinable = |facts: &Facts| !facts.has_own_count;
        let inputs = match self.draws.below(6) {
            0 => [self.table(is_joinable); 2],
            1 | 2 => {
                let table = self.table(is_joinable);
                [self.add_view(table), self.add_view(table)]
            }
            3 => {
                let stream = self.joinable_stream(Times::Unknown);
                let (filtered, folds) = (self.add(Operator::Filter, &[stream]), [self.fold(), self.fold()]);
                [
                    self.add(Operator::Aggregate(folds[0], None), &[filtered]),
                    self.add(Operator::Aggregate(folds[1], None), &[stream]),
                ]
            }
            _ => [self.table(is_joinable), self.table(is_joinable)],
        };
        self.add_join_of(inputs)
    }

    fn add_windowed_join(&mut self) -> Id {
        let left = self.existing(|facts| matches!(facts.kind, Kind::Windowed(_)) && !facts.has_own_count);
        let shape = match left.map(|id| self.facts[id].kind) {
            Some(Kind::Windowed(shape)) => shape,
            _ => self.shape(),
        };
        let left = left.unwrap_or_else(|| self.add_windows(shape));
        let right = if self.one_in(5) { self.add_view(left) } else { self.add_windows(shape) };
        if [left, right].iter().any(|id| self.facts[*id].has_own_count) {
            return right;
        }
        self.add_join_of([left, right])
    }

    fn add_join_of(&mut self, mut inputs: [Id; 2]) -> Id {
        if self.one_in(2) {
            inputs.reverse();
        }
        let join = self.join();
        let joined = self.add(Operator::JoinRows(join), &inputs);
        self.maybe_group(joined)
    }

    fn add(&mut self, operator: Operator, inputs: &[Id]) -> Id {
        let facts = self.facts_of(operator, inputs);
        let may_be_stored =
            facts.kind != Kind::Stream && !matches!(operator, Operator::Aggregate(..) | Operator::Cogroup(_));
        let is_stored = may_be_stored && self.one_in(4);
        self.plan.nodes.push(Node { operator, inputs: inputs.to_vec(), is_stored });
        self.facts.push(facts);
        self.facts.len() - 1
    }

    /// The times of these streams together. A task does not wait for an empty input, so live topics can overtake each other.
    fn times_of(&self, inputs: &[Id]) -> Times {
        let streams = || inputs.iter().map(|id| &self.facts[*id]).filter(|facts| facts.kind == Kind::Stream);
        let sources = BTreeSet::from_iter(streams().flat_map(|facts| &facts.sources));
        let best =
            if self.plan.conditions.is_live && sources.len() > 1 { Times::Unsorted } else { Times::Sorted };
        streams().map(|facts| facts.times).fold(best, Times::min)
    }

    fn facts_of(&self, operator: Operator, inputs: &[Id]) -> Facts {
        let Some((first, others)) = inputs.split_first() else { return self.facts_of_source(operator) };
        let Conditions { is_live, has_faults, partitions, .. } = self.plan.conditions;
        let mut facts = Facts { times: self.times_of(inputs), ..self.facts[*first].clone() };
        for other in others.iter().map(|id| &self.facts[*id]) {
            facts.is_early &= other.is_early;
            if other.kind == Kind::Stream {
                facts.sources.extend(&other.sources);
                facts.is_in_order = false;
                facts.has_closers &= other.has_closers;
                facts.weight += other.weight;
            }
        }
        if operator.changes_keys() || matches!(operator, Operator::GroupBy(_) | Operator::FinalUpdates) {
            (facts.is_in_order, facts.has_own_count) = (false, false);
        }
        // A fault can keep live input from one partition for longer than the tasks after a repartitioning wait for it.
        if is_live && has_faults && (operator.changes_keys() || matches!(operator, Operator::Repartition(_)))
        {
            facts.times = facts.times.min(Times::Unsorted);
        }
        match operator {
            Operator::Repartition(count) | Operator::RepartitionRows(count) => {
                facts.has_own_count = count.is_some_and(|count| count != i32::from(partitions));
            }
            // Records without a match are emitted after later ones.
            Operator::JoinStreams { join: Join::Left | Join::Outer, .. } => facts.times = Times::Unsorted,
            Operator::JoinTable(Join::Inner) => facts.has_closers = false,
            Operator::FinalUpdates => {
                (facts.kind, facts.times, facts.has_closers) = (Kind::Stream, Times::Unknown, false);
            }
            Operator::ToTable | Operator::GroupBy(_) => facts.kind = Kind::Table,
            Operator::Aggregate(_, window) | Operator::Cogroup(window) => {
                facts.kind = window.map_or(Kind::Table, |window| Kind::Windowed(window.shape));
            }
            _ => {}
        }
        facts
    }

    fn facts_of_source(&self, operator: Operator) -> Facts {
        let is_table = matches!(operator, Operator::Table { .. });
        let is_pattern = operator == Operator::Matching;
        Facts {
            kind: if is_table { Kind::Table } else { Kind::Stream },
            times: if is_pattern && self.plan.conditions.is_live { Times::Unsorted } else { Times::Sorted },
            sources: [self.facts.len()].into(),
            is_in_order: !is_pattern,
            has_closers: !is_table && !self.plan.conditions.closes_when_idle,
            is_early: operator == Operator::Table { is_early: true },
            has_own_count: false,
            weight: 1,
        }
    }
}
