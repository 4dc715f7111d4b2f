//! Reads the rows of a table or of its copy, as text.

use ottla_connect::Result;
use postgres_protocol::escape::escape_literal;
use std::sync::Arc;
use tokio_postgres::types::ToSql;
use tokio_postgres::types::Type;

use crate::connection::Session;

/// The values of the compared columns. Those of the key come first, and the row's version last.
pub(super) type Row = Vec<Option<String>>;

pub(super) struct Side {
    session: Arc<Session>,
    /// A subquery with the columns `c0`, `c1` and so on.
    rows: String,
    /// The expression for a [`Row`].
    texts: String,
    /// The statement that deletes the rows with the keys in its parameters.
    deletion: String,
    key_types: Vec<String>,
}

fn each(count: usize, separator: &str, form: impl Fn(usize) -> String) -> String {
    Vec::from_iter((0..count).map(form)).join(separator)
}

impl Side {
    /// `columns` has an expression for each, and `key_types` the types of the first.
    pub(super) fn new(
        session: Arc<Session>,
        source: &str,
        condition: &str,
        columns: &[String],
        key_types: Vec<String>,
    ) -> Side {
        let list = each(columns.len(), ", ", |at| format!("{} AS c{at}", columns[at]));
        // A cast to text is not always what the type prints.
        let texts = each(columns.len(), ", ", |at| {
            format!("CASE WHEN num_nulls(c{at}) = 0 THEN format('%s', c{at}) END")
        });
        let count = key_types.len();
        let keys = each(count, ", ", |at| format!("unnest(${}::text[])::{}", at + 1, key_types[at]));
        let key = columns[..count].join(", ");
        Side {
            session,
            deletion: format!("DELETE FROM {source} WHERE ({key}) IN (SELECT {keys})"),
            rows: format!("(SELECT {list} FROM {source} WHERE {condition}) AS rows"),
            texts: format!("ARRAY[{texts}]::text[]"),
            key_types,
        }
    }

    fn key(&self) -> String {
        each(self.key_types.len(), ", ", |at| format!("c{at}"))
    }

    pub(super) async fn count(&self) -> Result<u64> {
        self.session.number(&format!("SELECT count(*) FROM {}", self.rows)).await
    }

    pub(super) async fn count_without_key(&self) -> Result<u64> {
        let nulls = each(self.key_types.len(), " OR ", |at| format!("c{at} IS NULL"));
        self.session.number(&format!("SELECT count(*) FROM {} WHERE {nulls}", self.rows)).await
    }

    /// The next rows in the order of their keys.
    pub(super) async fn page(&self, after: Option<&[String]>, count: usize) -> Result<Vec<Row>> {
        let key = self.key();
        let bound = after.filter(|after| after.len() == self.key_types.len()).map(|after| {
            format!(
                "AND ({key}) > ({})",
                each(after.len(), ", ", |at| format!(
                    "{}::{}",
                    escape_literal(&after[at]),
                    self.key_types[at]
                ))
            )
        });
        let sql = format!(
            "SELECT {} FROM {} WHERE num_nulls({key}) = 0 {} ORDER BY {key} LIMIT {count}",
            self.texts,
            self.rows,
            bound.unwrap_or_default()
        );
        Ok(self.session.query_typed(&sql, &[]).await?.iter().map(|row| row.get(0)).collect())
    }

    /// Runs a statement that has an array for each column of the key.
    async fn with_keys(&self, sql: &str, rows: &[Row]) -> Result<Vec<tokio_postgres::Row>> {
        if rows.is_empty() {
            return Ok(Vec::new());
        }
        let arrays = Vec::from_iter(
            (0..self.key_types.len()).map(|at| Vec::from_iter(rows.iter().map(|row| row[at].as_deref()))),
        );
        let parameters =
            Vec::from_iter(arrays.iter().map(|array| (array as &(dyn ToSql + Sync), Type::TEXT_ARRAY)));
        self.session.query_typed(sql, &parameters).await
    }

    /// Deletes the rows with these keys.
    pub(super) async fn delete(&self, rows: &[Row]) -> Result<()> {
        self.with_keys(&self.deletion, rows).await.map(drop)
    }

    /// For each of `rows`, those that have its key.
    pub(super) async fn find(&self, rows: &[Row]) -> Result<Vec<Vec<Row>>> {
        let count = self.key_types.len();
        let sql = format!(
            "SELECT number, {} FROM unnest({}) WITH ORDINALITY AS given ({}, number) JOIN {} ON {}",
            self.texts,
            each(count, ", ", |at| format!("${}::text[]", at + 1)),
            each(count, ", ", |at| format!("k{at}")),
            self.rows,
            each(count, " AND ", |at| format!("c{at} = k{at}::{}", self.key_types[at])),
        );
        let mut found = vec![Vec::new(); rows.len()];
        for row in self.with_keys(&sql, rows).await? {
            found[row.get::<_, i64>(0) as usize - 1].push(row.get(1));
        }
        Ok(found)
    }
}
