//! Reads the rows of a table or of its copy, as text.

use ottla_connect::Result;
use postgres_protocol::escape::escape_literal;
use tokio_postgres::types::ToSql;

use crate::connection::Session;

/// The values of the compared columns. Those of the key come first.
pub(super) type Row = Vec<Option<String>>;

pub(super) struct Side<'a> {
    session: &'a Session,
    /// A subquery with the columns `c0`, `c1` and so on.
    rows: String,
    /// The expression for a [`Row`].
    texts: String,
    key_types: Vec<String>,
}

fn each(count: usize, separator: &str, form: impl Fn(usize) -> String) -> String {
    Vec::from_iter((0..count).map(form)).join(separator)
}

impl<'a> Side<'a> {
    /// `columns` has an expression for each, and `key_types` the types of the first.
    pub(super) fn new(
        session: &'a Session,
        source: &str,
        condition: &str,
        columns: &[String],
        key_types: Vec<String>,
    ) -> Side<'a> {
        let list = each(columns.len(), ", ", |at| format!("{} AS c{at}", columns[at]));
        // A cast to text is not always what the type prints.
        let texts = each(columns.len(), ", ", |at| {
            format!("CASE WHEN num_nulls(c{at}) = 0 THEN format('%s', c{at}) END")
        });
        Side {
            session,
            rows: format!("(SELECT {list} FROM {source} WHERE {condition}) AS rows"),
            texts: format!("ARRAY[{texts}]::text[]"),
            key_types,
        }
    }

    fn key(&self) -> String {
        each(self.key_types.len(), ", ", |at| format!("c{at}"))
    }

    pub(super) async fn count(&self) -> Result<u64> {
        Ok(self
            .session
            .query(&format!("SELECT count(*) FROM {}", self.rows), &[])
            .await?
            .remove(0)
            .get::<_, i64>(0) as u64)
    }

    pub(super) async fn count_without_key(&self) -> Result<u64> {
        let nulls = each(self.key_types.len(), " OR ", |at| format!("c{at} IS NULL"));
        Ok(self
            .session
            .query(&format!("SELECT count(*) FROM {} WHERE {nulls}", self.rows), &[])
            .await?
            .remove(0)
            .get::<_, i64>(0) as u64)
    }

    /// The next rows in the order of their keys.
    pub(super) async fn page(&self, after: Option<&[String]>, count: usize) -> Result<Vec<Row>> {
        let key = self.key();
        let bound = after.map(|after| {
            format!("AND ({key}) > ({})", each(after.len(), ", ", |at| escape_literal(&after[at])))
        });
        let sql = format!(
            "SELECT {} FROM {} WHERE num_nulls({key}) = 0 {} ORDER BY {key} LIMIT {count}",
            self.texts,
            self.rows,
            bound.unwrap_or_default()
        );
        Ok(self.session.query(&sql, &[]).await?.iter().map(|row| row.get(0)).collect())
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
        let arrays =
            Vec::from_iter((0..count).map(|at| Vec::from_iter(rows.iter().map(|row| row[at].as_deref()))));
        let parameters = Vec::from_iter(arrays.iter().map(|array| array as &(dyn ToSql + Sync)));
        let mut found = vec![Vec::new(); rows.len()];
        for row in self.session.query(&sql, &parameters).await? {
            found[row.get::<_, i64>(0) as usize - 1].push(row.get(1));
        }
        Ok(found)
    }
}
