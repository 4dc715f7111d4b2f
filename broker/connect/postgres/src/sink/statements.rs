//! Applies rows in their order, with one statement for each run of similar ones. Every value is bound, as an array of text.

use std::collections::{BTreeMap, BTreeSet};

use ottla_connect::{Error, Result, data::Str};
use tokio_postgres::{Statement, types::ToSql};

use super::{
    change::Action,
    tables::{Row, Shape, Tables},
};
use crate::{connection::Session, quoted};

const PREPARED_MAX: usize = 256;

fn joined<'a>(
    names: impl Iterator<Item = &'a Str>,
    separator: &str,
    form: impl Fn(String) -> String,
) -> String {
    names.map(|name| form(quoted(name))).collect::<Vec<_>>().join(separator)
}

fn sql(tables: &Tables, Shape { table, action, columns, key }: &Shape) -> Result<Vec<String>> {
    let cast = |name: &Str| {
        Ok(format!(
            "{0}::{1} AS {0}",
            quoted(name),
            tables
                .type_of(table, name)
                .ok_or_else(|| Error::task(format_args!("the table {table} has changed")))?
        ))
    };
    let (names, others) =
        (joined(columns.iter(), ", ", |name| name), || columns.iter().filter(|name| !key.contains(name)));
    let arrays: Vec<_> = (1..=columns.len()).map(|number| format!("${number}::text[]")).collect();
    let rows = format!(
        "SELECT {} FROM unnest({}) AS given ({names})",
        columns.iter().map(cast).collect::<Result<Vec<_>>>()?.join(", "),
        arrays.join(", ")
    );
    let insert = format!("INSERT INTO {table} ({names}) OVERRIDING SYSTEM VALUE {rows}");
    let matches = joined(key.iter(), " AND ", |name| format!("target.{name} = new.{name}"));
    let update = others().next().map(|_| {
        format!(
            "UPDATE {table} AS target SET {} FROM ({rows}) AS new WHERE {matches}",
            joined(others(), ", ", |name| format!("{name} = new.{name}"))
        )
    });
    Ok(match action {
        Action::Insert => vec![insert],
        Action::Upsert => {
            let set = joined(others(), ", ", |name| format!("{name} = EXCLUDED.{name}"));
            vec![format!(
                "{insert} ON CONFLICT ({}) DO {}",
                joined(key.iter(), ", ", |name| name),
                if set.is_empty() { "NOTHING".into() } else { format!("UPDATE SET {set}") }
            )]
        }
        Action::Update => Vec::from_iter(update),
        Action::Patch => {
            let absent = format!(
                "INSERT INTO {table} ({names}) OVERRIDING SYSTEM VALUE SELECT * FROM ({rows}) AS new WHERE NOT EXISTS (SELECT FROM {table} AS target WHERE {matches})"
            );
            update.into_iter().chain([absent]).collect()
        }
        Action::Delete => {
            vec![format!("DELETE FROM {table} AS target USING ({rows}) AS new WHERE {matches}")]
        }
        Action::Truncate => vec![format!("TRUNCATE {table}")],
    })
}

/// How many of the first rows one statement can take. It cannot change a row twice.
fn run_length(rows: &[Row]) -> usize {
    let (shape, mut keys) = (&rows[0].shape, BTreeSet::new());
    let key_of = |row| {
        std::iter::zip(&shape.columns, row)
            .filter(|(name, _)| shape.key.contains(name))
            .map(|(_, value)| value)
            .collect::<Vec<&Option<String>>>()
    };
    rows.iter()
        .take_while(|row| {
            row.shape == *shape
                && (matches!(shape.action, Action::Insert | Action::Delete)
                    || keys.insert(key_of(&row.values)))
        })
        .count()
}

#[derive(Default)]
pub(super) struct Statements(BTreeMap<String, Statement>);

impl Statements {
    pub(super) async fn apply(&mut self, session: &Session, tables: &Tables, mut rows: &[Row]) -> Result<()> {
        while !rows.is_empty() {
            let run;
            (run, rows) = rows.split_at(run_length(rows));
            let arrays: Vec<Vec<_>> = (0..run[0].values.len())
                .map(|at| run.iter().map(|row| row.values[at].as_deref()).collect())
                .collect();
            let parameters: Vec<_> = arrays.iter().map(|array| array as &(dyn ToSql + Sync)).collect();
            for sql in sql(tables, &run[0].shape)? {
                if !self.0.contains_key(&sql) {
                    if PREPARED_MAX <= self.0.len() {
                        self.0.clear();
                    }
                    self.0.insert(sql.clone(), session.wait(session.client.prepare(&sql)).await?);
                }
                session.wait(session.client.execute(&self.0[&sql], &parameters)).await?;
            }
        }
        Ok(())
    }
}
