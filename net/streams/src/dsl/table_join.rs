//! Joins of two tables by their keys.

use std::sync::Arc;

use super::{
    Shared, Table,
    lineage::Origin,
    table::{Change, Lookup, Publisher, unless_null},
};
use crate::{Data, Result, engine::Cx};

/// The joined row of two rows that may be absent.
type Joiner<A, B, R> = dyn Fn(Option<&A>, Option<&B>) -> Option<R> + Send + Sync;

/// Each change of either table gives the new joined row, with the later of the two rows' times. Their topics must have equal
/// partition counts.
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
        let builder = self.changes.builder;
        for (side, _) in
            [&self.lineage, &other.lineage].into_iter().zip(stands_alone).filter(|(_, is_alone)| *is_alone)
        {
            side.send_old(builder, true);
        }
        let (lefts, rights) = (self.readable(), other.readable());
        let changes = self.changes.child_with(&other.changes, label);
        builder.copartition(changes.partitioning.sources());
        let lookup: Lookup<K, R> = {
            let (lefts, rights, join) = (lefts.clone(), rights.clone(), join.clone());
            Arc::new(move |cx, key, _| {
                let (left, right) = (lefts(cx, key, None)?, rights(cx, key, None)?);
                let time = left.as_ref().map(|row| row.1).max(right.as_ref().map(|row| row.1));
                Ok(join(left.as_ref().map(|row| &row.0), right.as_ref().map(|row| &row.0)).zip(time))
            })
        };
        let (table, out) =
            Table::new(changes, Origin::Join(self.lineage.clone(), other.lineage.clone()), Some(lookup));
        let out = Arc::new(out);
        let left =
            Side { others: rights, stands_alone: stands_alone[0], join: join.clone(), out: out.clone() };
        self.changes.port.attach(Box::new(move |cx, key, change, time| left.changed(cx, key, change, time)));
        let right = Side {
            others: lefts,
            stands_alone: stands_alone[1],
            join: Arc::new(move |own, other| join(other, own)),
            out,
        };
        other
            .changes
            .port
            .attach(Box::new(move |cx, key, change, time| right.changed(cx, key, change, time)));
        Table { closes_after: self.closes_after.max(other.closes_after), ..table }
    }
}

struct Side<K, Own, Other, R> {
    others: Lookup<K, Other>,
    stands_alone: bool,
    join: Arc<Joiner<Own, Other, R>>,
    out: Arc<Publisher<K, R>>,
}

impl<K: Data, Own, Other, R: Data> Side<K, Own, Other, R> {
    fn changed(&self, cx: &mut Cx<'_>, key: &K, change: &Change<Own>, time: i64) -> Result<()> {
        if !change.is_latest {
            return cx.drop_record();
        }
        let found = (self.others)(cx, key, None)?;
        let (other, time) =
            (found.as_ref().map(|row| &row.0), found.as_ref().map_or(time, |row| row.1.max(time)));
        if other.is_none() && (!self.stands_alone || change.new.is_none() && change.old.is_none()) {
            return Ok(());
        }
        let new = (self.join)(change.new.as_ref(), other);
        let old = self.out.old(cx, key, || (self.join)(change.old.as_ref(), other))?;
        self.out.publish(cx, key, Change { new, old, is_latest: true }, time)
    }
}
