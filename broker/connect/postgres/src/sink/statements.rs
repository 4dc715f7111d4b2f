//! Applies rows in their order, with one statement for each run of similar ones. Every value is bound, as an array of text.

use std::collections::{BTreeMap, BTreeSet};

use ottla_connect::{Context, Error, Result, data::Str};
use tokio_postgres::{Statement, types::ToSql};

use super::{
    change::{Action, INCOMPLETE},
    tables::{Row, Shape, Tables},
};
use crate::{connection::Session, quoted, warnings::Warnings};

const PREPARED_MAX: usize = 256;

fn joined<'a>(
    names: impl Iterator<Item = &'a Str>,
    separator: &str,
    form: impl Fn(String) -> String,
) -> String {
    names.map(|name| form(quoted(name))).collect::<Vec<_>>().join(separator)
}

fn sql(tables: &Tables, Shape { table, action, columns, key, .. }: &Shape) -> Result<Vec<String>> {
    let cast = |name: &Str| Ok(format!("{0}::{1} AS {0}", quoted(name), tables.column(table, name)?.base));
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
        Action::Insert | Action::Load => vec![insert],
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

/// The query for the index of a checked column that would change one of its values.
fn check_sql(tables: &Tables, Shape { table, columns, checked, .. }: &Shape) -> Result<String> {
    let (mut cases, mut arrays, mut names) = (String::new(), Vec::new(), Vec::new());
    for (at, number) in checked.iter().zip(1..) {
        cases += &format!(
            "WHEN NOT {} THEN {at} ",
            tables.column(table, &columns[*at])?.check(&format!("v{number}"))
        );
        arrays.push(format!("${number}::text[]"));
        names.push(format!("v{number}"));
    }
    Ok(format!(
        "SELECT min(CASE {cases}END) FROM unnest({}) AS given ({})",
        arrays.join(", "),
        names.join(", ")
    ))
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

pub(super) struct Statements {
    prepared: BTreeMap<String, Statement>,
    warnings: Warnings,
}

impl Statements {
    pub(super) fn new(context: &Context) -> Statements {
        Statements { prepared: BTreeMap::new(), warnings: Warnings::new(context) }
    }

    async fn prepared(&mut self, session: &Session, sql: String) -> Result<Statement> {
        if let Some(statement) = self.prepared.get(&sql) {
            return Ok(statement.clone());
        } else if PREPARED_MAX <= self.prepared.len() {
            self.prepared.clear();
        }
        let statement = session.wait(session.client.prepare(&sql)).await?;
        self.prepared.insert(sql, statement.clone());
        Ok(statement)
    }

    pub(super) async fn apply(&mut self, session: &Session, tables: &Tables, mut rows: &[Row]) -> Result<()> {
        while !rows.is_empty() {
            let run;
            (run, rows) = rows.split_at(run_length(rows));
            self.apply_run(session, tables, run).await.map_err(|e| match e {
                Error::Record(_) => e,
                _ => e.within(format_args!("table {}", run[0].shape.table)),
            })?;
        }
        Ok(())
    }

    async fn apply_run(&mut self, session: &Session, tables: &Tables, run: &[Row]) -> Result<()> {
        let shape = &run[0].shape;
        let arrays: Vec<Vec<_>> = (0..shape.columns.len())
            .map(|at| run.iter().map(|row| row.values[at].as_deref()).collect())
            .collect();
        let parameters: Vec<_> = arrays.iter().map(|array| array as &(dyn ToSql + Sync)).collect();
        if !shape.checked.is_empty() {
            let check = self.prepared(session, check_sql(tables, shape)?).await?;
            let checked = Vec::from_iter(shape.checked.iter().map(|at| parameters[*at]));
            if let Some(at) =
                session.wait(session.client.query_one(&check, &checked)).await?.get::<_, Option<i32>>(0)
            {
                let name = &shape.columns[at as usize];
                return Err(Error::record(format_args!(
                    "field '{name}': the type {} would round or cut its value: alter the column's type, or convert the field with a transform",
                    tables.column(&shape.table, name)?.declared
                )));
            }
        }
        for sql in sql(tables, shape)? {
            let is_incomplete = shape.action == Action::Patch && sql.starts_with("INSERT");
            let statement = self.prepared(session, sql).await?;
            if 0 < session.wait(session.client.execute(&statement, &parameters)).await? && is_incomplete {
                self.warnings.add(INCOMPLETE, &shape.table);
            }
        }
        Ok(())
    }
}
