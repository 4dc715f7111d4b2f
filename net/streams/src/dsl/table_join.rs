//! Joins of two tables by their keys.

use std::sync::Arc;

use super::{
    Builder, Shared, Table,
    lineage::{Lineage, Origin},
    table::{Change, Lookup, Publisher, Version, unless_null},
};
use crate::{
    Data, Result,
    engine::{Cx, NodeId, StoreId, Work, encoded},
};

/// The joined row of two rows that may be absent.
type Joiner<A, B, R> = dyn Fn(Option<&A>, Option<&B>) -> Option<R> + Send + Sync;

/// Each change of either table gives the new joined row, with the later of the two rows' times. Their topics must have equal
/// partition counts. If both derive from one table, a change of that gives one result.
impl<'b, K: Data, V: Data> Table<'b, K, V> {
    /// A row for each key that both tables have.
    pub fn join<V2: Data, R: Data>(
        &self,
        other: &Table<'b, K, V2>,
        join: impl Fn(&V, &V2) -> R + Shared,
    ) -> Table<'b, K, R> {
        self.join_rows(
            other,
            "join tables",
            [false, false],
            Arc::new(move |left, right| unless_null(join(left?, right?))),
        )
    }

    /// A row for each key of this table.
    pub fn left_join<V2: Data, R: Data>(
        &self,
        other: &Table<'b, K, V2>,
        join: impl Fn(&V, Option<&V2>) -> R + Shared,
    ) -> Table<'b, K, R> {
        self.join_rows(
            other,
            "left join tables",
            [true, false],
            Arc::new(move |left, right| unless_null(join(left?, right))),
        )
    }

    /// A row for each key of either table.
    pub fn outer_join<V2: Data, R: Data>(
        &self,
        other: &Table<'b, K, V2>,
        join: impl Fn(Option<&V>, Option<&V2>) -> R + Shared,
    ) -> Table<'b, K, R> {
        let join = move |left: Option<&V>, right: Option<&V2>| {
            (left.is_some() || right.is_some()).then(|| join(left, right)).and_then(unless_null)
        };
        self.join_rows(other, "outer join tables", [true, true], Arc::new(join))
    }

    /// `stands_alone` says of each side whether its row gives a result without the other's.
    fn join_rows<V2: Data, R: Data>(
        &self,
        other: &Table<'b, K, V2>,
        label: &str,
        stands_alone: [bool; 2],
        join: Arc<Joiner<V, V2, R>>,
    ) -> Table<'b, K, R> {
        let (builder, sides) = (self.changes.builder, [&*self.lineage, &*other.lineage]);
        let (lefts, rights) = (self.readable(), other.readable());
        let changes = self.changes.child_with(&other.changes, label);
        let (node, is_same_builder) = (changes.node, std::ptr::eq(builder, other.changes.builder));
        let is_deferred = is_same_builder && builder.prepare_table_join(node, sides);
        for (side, _) in sides.into_iter().zip(stands_alone).filter(|(_, is_alone)| *is_alone || is_deferred)
        {
            side.send_old(builder, true);
        }
        builder.require_keys(changes.partitioning.sources());
        let sides = Arc::new(Sides { lefts, rights, join });
        let (rows, origin) = (sides.clone(), Origin::Join(self.lineage.clone(), other.lineage.clone()));
        let lookup: Lookup<K, R> = Arc::new(move |cx, key, version| {
            let (left, right, time) = rows.read(cx, key, version)?;
            Ok((rows.join)(left.as_ref(), right.as_ref()).zip(time))
        });
        let (table, out) = Table::new(changes, origin, Some(lookup));
        let on_left = Arc::new(Join { node, sides, stands_alone, is_deferred, out });
        let [after_left, after_right] = [on_left.clone(), on_left.clone()];
        self.skipped.attach(Box::new(move |cx, key, _, time| after_left.skipped(cx, key, time)));
        other.skipped.attach(Box::new(move |cx, key, _, time| after_right.skipped(cx, key, time)));
        let on_right = on_left.clone();
        self.changes
            .port
            .attach(Box::new(move |cx, key, change, time| on_left.left_changed(cx, key, change, time)));
        other
            .changes
            .port
            .attach(Box::new(move |cx, key, change, time| on_right.right_changed(cx, key, change, time)));
        Table { closing: self.closing.max(other.closing), ..table }
    }
}

impl Builder {
    /// Has each side retain its windows for the other. Returns whether the join has to wait for the end of each step, because a
    /// lookup in one side could see a change that has not arrived yet.
    fn prepare_table_join(&self, node: NodeId, sides: [&Lineage; 2]) -> bool {
        let mut graph = self.graph.borrow_mut();
        let ancestors = sides.map(|side| graph.ancestors([side.node]));
        let mut is_deferred = !ancestors[0].is_disjoint(&ancestors[1])
            && self
                .deferred_joins
                .borrow()
                .iter()
                .any(|join| ancestors.iter().any(|side| side.contains(join)));
        for (own, other) in [(0, 1), (1, 0)] {
            let with_time = |store: &StoreId| graph.timers.iter().any(|timer| timer.store == *store);
            let partners: Vec<StoreId> = sides[other].stores_behind().into_iter().filter(with_time).collect();
            for store in sides[own].stores_read() {
                is_deferred |= ancestors[other].contains(&graph.stores[store].nodes[0]);
                graph.stores[store].joined_with.extend(&partners);
            }
        }
        self.deferred_joins.borrow_mut().extend(is_deferred.then_some(node));
        is_deferred
    }
}

struct Sides<K, A, B, R> {
    lefts: Lookup<K, A>,
    rights: Lookup<K, B>,
    join: Arc<Joiner<A, B, R>>,
}

impl<K, A, B, R> Sides<K, A, B, R> {
    /// Both rows of a key, and the later of their times.
    fn read(
        &self,
        cx: &mut Cx<'_>,
        key: &K,
        version: Version,
    ) -> Result<(Option<A>, Option<B>, Option<i64>)> {
        let version = if let Version::At(time) = version { Version::JoinedAt(time) } else { version };
        let ((left, left_time), (right, right_time)) =
            ((self.lefts)(cx, key, version)?.unzip(), (self.rights)(cx, key, version)?.unzip());
        Ok((left, right, left_time.max(right_time)))
    }
}

struct Join<K, A, B, R> {
    node: NodeId,
    sides: Arc<Sides<K, A, B, R>>,
    stands_alone: [bool; 2],
    is_deferred: bool,
    out: Publisher<K, R>,
}

impl<K: Data, A: Data, B: Data, R: Data> Join<K, A, B, R> {
    fn left_changed(self: &Arc<Self>, cx: &mut Cx<'_>, key: &K, change: &Change<A>, time: i64) -> Result<()> {
        if self.is_deferred && change.is_latest {
            self.deferred(cx, key, time)?.old_left.get_or_insert_with(|| change.old.clone());
            return Ok(());
        }
        self.changed(cx, key, (change, time), &self.sides.rights, self.stands_alone[0], &*self.sides.join)
    }

    fn right_changed(
        self: &Arc<Self>,
        cx: &mut Cx<'_>,
        key: &K,
        change: &Change<B>,
        time: i64,
    ) -> Result<()> {
        if self.is_deferred && change.is_latest {
            self.deferred(cx, key, time)?.old_right.get_or_insert_with(|| change.old.clone());
            return Ok(());
        }
        let join = |own: Option<&B>, other: Option<&A>| (self.sides.join)(other, own);
        self.changed(cx, key, (change, time), &self.sides.lefts, self.stands_alone[1], join)
    }

    fn skipped(self: &Arc<Self>, cx: &mut Cx<'_>, key: &K, time: i64) -> Result<()> {
        if !self.out.settings.sends_skipped() {
            Ok(())
        } else if self.is_deferred {
            // It must not move the time of a result.
            self.deferred(cx, key, -1).map(drop)
        } else {
            let (left, right, _) = self.sides.read(cx, key, Version::Latest)?;
            self.out.skip(cx, key, (self.sides.join)(left.as_ref(), right.as_ref()), time)
        }
    }

    fn changed<Own, Other>(
        &self,
        cx: &mut Cx<'_>,
        key: &K,
        (change, time): (&Change<Own>, i64),
        others: &Lookup<K, Other>,
        stands_alone: bool,
        join: impl Fn(Option<&Own>, Option<&Other>) -> Option<R>,
    ) -> Result<()> {
        if !change.is_latest {
            return cx.drop_record();
        }
        let (other, other_time) = others(cx, key, Version::Latest)?.unzip();
        if other.is_none() && (!stands_alone || change.new.is_none() && change.old.is_none()) {
            return self.out.skip(cx, key, None, time);
        }
        let new = join(change.new.as_ref(), other.as_ref());
        let old = self.out.old(cx, key, || join(change.old.as_ref(), other.as_ref()))?;
        self.out.publish(cx, key, Change { new, old, is_latest: true }, time.max(other_time.unwrap_or(time)))
    }

    fn deferred<'c>(
        self: &Arc<Self>,
        cx: &'c mut Cx<'_>,
        key: &K,
        time: i64,
    ) -> Result<&'c mut BothSides<K, A, B, R>> {
        let new =
            || BothSides { join: self.clone(), key: key.clone(), old_left: None, old_right: None, time };
        let both = cx.deferred.of(self.node, &encoded(key)?, new);
        both.time = both.time.max(time);
        Ok(both)
    }
}

/// The changes of one key in one step, which give one result together.
struct BothSides<K, A, B, R> {
    join: Arc<Join<K, A, B, R>>,
    key: K,
    /// The row before the step, of each side that has changed.
    old_left: Option<Option<A>>,
    old_right: Option<Option<B>>,
    time: i64,
}

impl<K: Data, A: Data, B: Data, R: Data> Work for BothSides<K, A, B, R> {
    fn run(self: Box<Self>, cx: &mut Cx<'_>) -> Result<()> {
        let (Join { sides, out, .. }, key) = (&*self.join, &self.key);
        let (left, right, time) = sides.read(cx, key, Version::Latest)?;
        let (old_left, old_right) =
            (self.old_left.as_ref().unwrap_or(&left), self.old_right.as_ref().unwrap_or(&right));
        let (old, new) = (
            (sides.join)(old_left.as_ref(), old_right.as_ref()),
            (sides.join)(left.as_ref(), right.as_ref()),
        );
        let time = self.time.max(time.unwrap_or(-1));
        if old.is_none() && new.is_none() || self.old_left.is_none() && self.old_right.is_none() {
            return out.skip(cx, key, new, time);
        }
        let old = out.old(cx, key, || old)?;
        out.publish(cx, key, Change { new, old, is_latest: true }, time)
    }
}
