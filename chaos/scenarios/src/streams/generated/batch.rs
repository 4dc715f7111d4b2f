//! The reference: computes each node's final result from its whole input. It knows no partitions, no stream time and no changes.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    functions::{Functions, INITIAL, windowed_key},
    plan::{CLOSING_TIME, Fold, Id, Join, Operator, Plan, Shape, Window},
};

#[derive(Clone, Copy)]
pub(super) struct Record {
    pub(super) key: i64,
    pub(super) value: i64,
    time: i64,
}

/// The key of a row, with the start and the end of its window if it has one.
pub(super) type RowKey = (i64, Option<(i64, i64)>);
pub(super) type Rows = BTreeMap<RowKey, i64>;

/// The result of a node.
pub(super) enum Batch {
    Stream(Vec<Record>),
    Table(Rows),
}

impl Batch {
    pub(super) fn is_empty(&self) -> bool {
        match self {
            Batch::Stream(records) => records.is_empty(),
            Batch::Table(rows) => rows.is_empty(),
        }
    }

    fn records(&self) -> &[Record] {
        let Batch::Stream(records) = self else { panic!("the operator needs a stream") };
        records
    }

    fn rows(&self) -> &Rows {
        let Batch::Table(rows) = self else { panic!("the operator needs a table") };
        rows
    }
}

/// The results of all nodes.
pub(super) fn compute(plan: &Plan) -> Vec<Batch> {
    let mut results = Vec::new();
    for id in 0..plan.nodes.len() {
        let result = compute_node(plan, id, &results);
        results.push(result);
    }
    results
}

fn stream(records: impl IntoIterator<Item = Record>) -> Batch {
    Batch::Stream(records.into_iter().collect())
}

fn table(rows: impl IntoIterator<Item = (RowKey, i64)>) -> Batch {
    Batch::Table(rows.into_iter().collect())
}

fn number((key, window): RowKey) -> i64 {
    window.map_or(key, |(start, end)| windowed_key(key, start, end))
}

fn compute_node(plan: &Plan, id: Id, earlier: &[Batch]) -> Batch {
    let inputs = Vec::from_iter(plan.nodes[id].inputs.iter().map(|id| &earlier[*id]));
    let f = Functions(id);
    let records = || inputs[0].records().iter().copied();
    let rows = || inputs[0].rows().iter().map(|(key, value)| (*key, *value));
    let right_row = |key: i64| inputs[1].rows().get(&(key, None)).copied();
    match plan.nodes[id].operator {
        Operator::Stream | Operator::Matching => stream(plan.input_of(id).map(|input| Record {
            key: input.key,
            value: input.value.expect("only tables have deletions"),
            time: input.time,
        })),
        Operator::Filter => stream(records().filter(|r| f.keeps(r.key, r.value))),
        Operator::MapValues | Operator::MapValuesAsync { .. } => {
            stream(records().map(|r| Record { value: f.value(r.key, r.value), ..r }))
        }
        Operator::FlatMapValues => stream(
            records()
                .flat_map(|r| f.values(r.key, r.value).into_iter().map(move |value| Record { value, ..r })),
        ),
        Operator::KeyBy => stream(records().map(|r| Record { key: f.key(r.key, r.value), ..r })),
        Operator::Map => stream(records().map(|r| Record {
            key: f.key(r.key, r.value),
            value: f.value(r.key, r.value),
            ..r
        })),
        Operator::FlatMap => stream(records().flat_map(|r| {
            f.records(r.key, r.value).into_iter().map(move |(key, value)| Record { key, value, ..r })
        })),
        Operator::Merge => stream(records().chain(inputs[1].records().iter().copied())),
        Operator::Repartition(_) => stream(records()),
        Operator::JoinStreams { join, before, after, .. } => {
            stream(join_streams(f, join, inputs[0].records(), inputs[1].records(), before, after))
        }
        Operator::JoinTable(join) => {
            let table = plan.nodes[id].inputs[1];
            let row_of = |r: Record| match plan.nodes[table].operator {
                Operator::Table { is_early: false } => {
                    plan.input_of(table).filter(|row| row.key == r.key && row.time <= r.time).last()?.value
                }
                Operator::Aggregate(fold, None) => {
                    let all = earlier[plan.nodes[table].inputs[0]].records().iter();
                    let past = all.filter(|other| other.key == r.key && other.time <= r.time);
                    let summands = past.map(|other| summand(Functions(table), fold, other.key, other.value));
                    Some(initial(fold) + summands.reduce(|sum, summand| sum + summand)?)
                }
                _ => right_row(r.key),
            };
            stream(
                records()
                    .filter_map(|r| Some(Record { value: joined(f, join, Some(r.value), row_of(r))?, ..r })),
            )
        }
        // The generator lets no later operator depend on the times of these records.
        Operator::FinalUpdates => stream(rows().map(|(key, value)| Record {
            key: key.0,
            value: f.value(number(key), value),
            time: 0,
        })),
        Operator::Table { .. } => {
            let last = BTreeMap::from_iter(plan.input_of(id).map(|input| (input.key, input.value)));
            table(last.into_iter().filter_map(|(key, value)| Some(((key, None), value?))))
        }
        Operator::ToTable => table(records().map(|r| ((r.key, None), r.value))),
        Operator::Aggregate(fold, window) => {
            let summands = records().map(|r| Record { value: summand(f, fold, r.key, r.value), ..r });
            table(sums(summands.collect(), initial(fold), window, plan))
        }
        Operator::Cogroup(window) => {
            let summands = inputs.iter().enumerate().flat_map(|(index, input)| {
                input.records().iter().map(move |r| Record { value: f.summand(index, r.key, r.value), ..*r })
            });
            table(sums(summands.collect(), INITIAL, window, plan))
        }
        Operator::FilterRows => table(rows().filter(|(key, value)| f.keeps(number(*key), *value))),
        Operator::MapRows => table(rows().map(|(key, value)| (key, f.value(number(key), value)))),
        Operator::RekeyRows => table(rows().map(|((key, _), value)| ((f.permuted(key), None), value))),
        Operator::RepartitionRows(_) => table(rows()),
        Operator::JoinRows(join) => {
            let (left, right) = (inputs[0].rows(), inputs[1].rows());
            table(BTreeSet::from_iter(left.keys().chain(right.keys())).into_iter().filter_map(|key| {
                Some((*key, joined(f, join, left.get(key).copied(), right.get(key).copied())?))
            }))
        }
        Operator::JoinBy(join) => table(rows().filter_map(|(key, value)| {
            Some((key, joined(f, join, Some(value), f.foreign_key(value).and_then(right_row))?))
        })),
        Operator::GroupBy(fold) => {
            let summands = rows().map(|(key, value)| {
                let (key, value) = f.group(number(key), value);
                Record { key, value: summand(f, fold, key, value), time: 0 }
            });
            table(sums(summands.collect(), initial(fold), None, plan))
        }
    }
}

fn joined(f: Functions, join: Join, left: Option<i64>, right: Option<i64>) -> Option<i64> {
    let has_result = match join {
        Join::Inner => left.is_some() && right.is_some(),
        Join::Left => left.is_some(),
        Join::Outer => true,
    };
    has_result.then(|| f.joined(left, right))
}

fn join_streams(
    f: Functions,
    join: Join,
    left: &[Record],
    right: &[Record],
    before: i64,
    after: i64,
) -> Vec<Record> {
    let is_match =
        |l: &Record, r: &Record| l.key == r.key && (l.time - before..=l.time + after).contains(&r.time);
    let mut results = Vec::new();
    for l in left {
        for r in right.iter().filter(|r| is_match(l, r)) {
            results.push(Record {
                key: l.key,
                value: f.joined(Some(l.value), Some(r.value)),
                time: l.time.max(r.time),
            });
        }
        if !right.iter().any(|r| is_match(l, r)) {
            results.extend(joined(f, join, Some(l.value), None).map(|value| Record { value, ..*l }));
        }
    }
    for r in right.iter().filter(|r| !left.iter().any(|l| is_match(l, r))) {
        results.extend(joined(f, join, None, Some(r.value)).map(|value| Record { value, ..*r }));
    }
    results
}

/// Every fold is a sum, so that the order of its records does not matter. This is what one record adds.
fn summand(f: Functions, fold: Fold, key: i64, value: i64) -> i64 {
    match fold {
        Fold::Count => 1,
        Fold::Reduce => value,
        Fold::Aggregate => f.summand(0, key, value),
    }
}

fn initial(fold: Fold) -> i64 {
    if fold == Fold::Aggregate { INITIAL } else { 0 }
}

/// The sum of the values of each key, or of each key and window.
fn sums(records: Vec<Record>, initial: i64, window: Option<Window>, plan: &Plan) -> Rows {
    let mut rows = Rows::new();
    for record in &records {
        let spans = match window {
            Some(window) => windows_of(record, window.shape, &records).into_iter().map(Some).collect(),
            None => vec![None],
        };
        for span in spans {
            *rows.entry((record.key, span)).or_insert(initial) += record.value;
        }
    }
    if window.is_some_and(|window| window.is_final) && !plan.conditions.closes_when_idle {
        // The windows of the closing records stay open.
        rows.retain(|(_, span), _| span.is_some_and(|(_, end)| end < CLOSING_TIME));
    }
    rows
}

/// The start and the end of each window that contains `record`.
fn windows_of(record: &Record, shape: Shape, all: &[Record]) -> Vec<(i64, i64)> {
    match shape {
        Shape::Tumbling { size } => windows_of(record, Shape::Hopping { size, advance: size }, all),
        Shape::Hopping { size, advance } => {
            let starts = (0..=record.time / advance).rev().map(|index| index * advance);
            starts.map(|start| (start, start + size)).take_while(|(_, end)| record.time < *end).collect()
        }
        Shape::Sessions { gap } => {
            let mut times = Vec::from_iter(all.iter().filter(|r| r.key == record.key).map(|r| r.time));
            times.sort_unstable();
            let sessions = times.chunk_by(|earlier, later| later - earlier <= gap);
            let own = sessions.filter(|session| session.contains(&record.time));
            own.map(|session| (session[0], session[session.len() - 1])).collect()
        }
    }
}
