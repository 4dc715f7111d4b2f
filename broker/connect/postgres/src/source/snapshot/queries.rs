//! The queries of one table's snapshot.

use postgres_protocol::escape::escape_literal;

use super::reader::texts;
use crate::{
    qualified, quoted,
    source::{
        inventory::Captured,
        pgoutput::Cell,
        state::Progress,
        view::{LOG_END, VIEW},
    },
};

/// With `synchronous_commit=off`, a query sees commits that are not flushed yet. The server flushes them within three times its
/// `wal_writer_delay`. These are the end of the unflushed log, and that time in milliseconds.
///
/// A single session can have that setting too. That matters only without a key, where a change after its row is a duplicate.
fn unflushed(has_key: bool) -> String {
    format!(
        "CASE WHEN (current_setting('synchronous_commit') = 'off' OR NOT {has_key}) AND NOT pg_is_in_recovery()
            THEN (pg_current_wal_insert_lsn() - '0/0')::int8 ELSE 0 END,
        (3000 * extract(epoch FROM current_setting('wal_writer_delay')::interval))::int8"
    )
}

fn joined<T: ToString>(items: impl IntoIterator<Item = T>, separator: &str) -> String {
    Vec::from_iter(items.into_iter().map(|item| item.to_string())).join(separator)
}

pub(super) struct Queries {
    pub(super) captured: Captured,
    /// The columns by which the rows are ordered, each with its index in a row of the result.
    pub(super) order: Vec<(String, usize)>,
    pub(super) condition: String,
}

impl Queries {
    pub(super) fn new(captured: &Captured) -> Queries {
        let columns = &captured.definition.columns;
        let index = |name: &str| columns.iter().position(|column| column.name == name).unwrap_or_default();
        let mut order =
            Vec::from_iter(captured.definition.key().iter().map(|key| (quoted(&key.name), index(&key.name))));
        if order.is_empty() {
            let names = captured.is_partitioned.then_some("tableoid").into_iter().chain(["ctid"]);
            order.extend(names.map(String::from).zip(columns.len()..));
        }
        Queries { captured: captured.clone(), order, condition: String::new() }
    }

    pub(super) fn has_key(&self) -> bool {
        self.captured.definition.has_key()
    }

    /// The transactions that may be writing to the table.
    pub(super) fn writers(&self) -> String {
        let table = &self.captured.definition;
        format!(
            "SELECT DISTINCT virtualtransaction FROM pg_locks WHERE granted AND mode = 'RowExclusiveLock' AND relation = ANY ('{{{}}}')
                AND database = (SELECT oid FROM pg_database WHERE datname = current_database())",
            joined(table.partition_oids().chain([table.oid]), ",")
        )
    }

    /// The bounds of some partitions. With these, the server reads no others.
    pub(super) fn partition_bounds(partitions: &[u32]) -> String {
        format!(
            "SELECT string_agg('(' || coalesce(pg_get_partition_constraintdef(oid), 'true') || ')', ' OR ') FROM pg_class WHERE oid = ANY ('{{{}}}')",
            joined(partitions, ",")
        )
    }

    fn key(&self) -> String {
        joined(self.order.iter().map(|(name, _)| name), ", ")
    }

    /// Where the next chunk begins. Without a key, that is the partitions so far, and the position in the last of them.
    pub(super) fn position_after(&self, progress: &Progress, rows: &[Vec<Cell>]) -> Vec<String> {
        let of = |row: &Vec<Cell>| texts(self.order.iter().map(|(_, at)| &row[*at]));
        let mut last = rows.last().map(of).unwrap_or_default();
        if !self.has_key() && self.captured.is_partitioned {
            let mut partitions = progress.after.clone().unwrap_or_default();
            partitions.pop();
            for partition in rows.iter().filter_map(|row| row[self.order[0].1].text()) {
                if partitions.last().is_none_or(|own| own != partition) {
                    partitions.push(partition.into());
                }
            }
            last.splice(..1, partitions);
        }
        last
    }

    /// The condition for the rows that are still to be read.
    fn remaining(&self, progress: &Progress) -> String {
        let key = self.captured.definition.key();
        let compare = |operator, values: &Option<Vec<String>>| {
            let pairs = key
                .iter()
                .zip(values.as_ref()?)
                .map(|(column, value)| self.captured.key_operands(&column.name, value));
            let (columns, values): (Vec<_>, Vec<_>) = pairs.unzip();
            Some(format!("({}) {operator} ({})", columns.join(", "), values.join(", ")))
        };
        let literals = Vec::from_iter(progress.after.iter().flatten().map(|value| escape_literal(value)));
        match &literals[..] {
            _ if self.has_key() => joined(
                [compare(">", &progress.after), compare("<=", &progress.end), Some("true".into())]
                    .into_iter()
                    .flatten(),
                " AND ",
            ),
            [] => "true".into(),
            [position] => format!("ctid > {position}"),
            [.., partition, position] => format!(
                "(tableoid NOT IN ({}) OR tableoid = {partition} AND ctid > {position})",
                literals[..literals.len() - 1].join(", ")
            ),
        }
    }

    pub(super) fn highest_key(&self) -> String {
        let descending = joined(self.order.iter().map(|(name, _)| format!("{name} DESC")), ", ");
        format!(
            "SELECT {} FROM {} WHERE {} ORDER BY {descending} LIMIT 1",
            self.key(),
            self.captured.source(),
            self.condition
        )
    }

    /// Its first row says whether the table is still as the inventory has it, and has the view and the end of the log. The lock
    /// comes before the view, because a table that was rewritten in between would look empty.
    ///
    /// A table without a key is read to its end. An update would move a row from one chunk into another.
    pub(super) fn chunk(&self, progress: &Progress, rows: usize) -> String {
        let (table, source, key) = (&self.captured.definition, self.captured.source(), self.key());
        let is_unchanged = format!(
            "{}::regclass::oid = {oid} AND ARRAY(SELECT xmin::text FROM pg_attribute WHERE attrelid = {oid} AND attnum = ANY ('{{{}}}') ORDER BY attnum) = '{{{}}}'",
            escape_literal(&qualified(&table.schema, &table.name)),
            joined(table.columns.iter().map(|column| column.number), ","),
            joined(table.columns.iter().map(|column| column.version), ","),
            oid = table.oid,
        );
        let mut columns = Vec::from_iter(table.columns.iter().map(|column| quoted(&column.name)));
        columns.extend((!self.has_key()).then(|| key.clone()));
        let (settings, order) = match self.has_key() {
            true => (self.captured.search_path(), format!("ORDER BY {key} LIMIT {rows}")),
            false => {
                ("SET LOCAL enable_indexscan = off; SET LOCAL enable_bitmapscan = off".into(), String::new())
            }
        };
        let (unflushed, remaining) = (unflushed(self.has_key()), self.remaining(progress));
        format!(
            "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; {settings}; LOCK TABLE {source} IN ACCESS SHARE MODE;
            SELECT {is_unchanged}, {VIEW}, {LOG_END}, {unflushed};
            SELECT {} FROM {source} WHERE {} AND {remaining} {order}; COMMIT",
            columns.join(", "),
            self.condition
        )
    }
}
