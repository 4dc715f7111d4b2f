//! Applies rows in their order, with one statement for each run of similar ones. Every value is bound, as an array of text.

use std::collections::BTreeSet;

use ottla_connect::{Context, Error, Result, data::Str};
use tokio_postgres::types::ToSql;
use tokio_postgres::types::Type;

use super::columns::Table;
use super::{
    change::{Action, INCOMPLETE},
    tables::{Row, Shape, Tables},
};
use crate::{connection::Session, quoted, warnings::Warnings};

const FIRES: &str = "the target's triggers, rules and foreign keys would act on changes that those of the source have handled already: \
    run GRANT SET ON PARAMETER session_replication_role for the sink's role, or set target.triggers=fire if you want that. They are";

fn joined<'a>(
    names: impl Iterator<Item = &'a Str>,
    separator: &str,
    form: impl Fn(String) -> String,
) -> String {
    names.map(|name| form(quoted(name))).collect::<Vec<_>>().join(separator)
}

/// `is_replica` says that triggers and foreign keys are off.
fn sql(tables: &Tables, found: &Table, shape: &Shape, is_replica: bool) -> Result<Vec<String>> {
    let Shape { table, action, columns, key, .. } = shape;
    let alone = found.alone(table, shape.is_replicated);
    let cast =
        |name: &Str| Ok(format!("{} AS {}", tables.column(table, name)?.cast(&quoted(name)), quoted(name)));
    let names = joined(columns.iter(), ", ", |name| name);
    let (identities, others): (Vec<_>, Vec<_>) = columns
        .iter()
        .filter(|name| !key.contains(name))
        .partition(|name| found.columns.get(&***name).is_some_and(|column| column.is_identity));
    let others = || others.iter().copied();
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
            "UPDATE {alone} AS target SET {} FROM ({rows}) AS new WHERE {matches}",
            joined(others(), ", ", |name| format!("{name} = new.{name}"))
        )
    });
    let mut statements = match action {
        Action::Insert | Action::Load => vec![insert],
        Action::Upsert | Action::Replace => {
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
                "INSERT INTO {table} ({names}) OVERRIDING SYSTEM VALUE SELECT * FROM ({rows}) AS new \
                 WHERE NOT EXISTS (SELECT FROM {alone} AS target WHERE {matches})"
            );
            update.into_iter().chain([absent]).collect()
        }
        Action::Delete => {
            vec![format!("DELETE FROM {alone} AS target USING ({rows}) AS new WHERE {matches}")]
        }
        Action::Clear => vec![format!("DELETE FROM {alone}")],
        // A foreign key forbids TRUNCATE even to a replica.
        Action::Truncate if found.is_referenced && is_replica => vec![format!("DELETE FROM {alone}")],
        Action::Truncate => vec![format!("TRUNCATE {alone}")],
    };
    let replaces = *action == Action::Replace;
    if replaces || !identities.is_empty() && matches!(action, Action::Upsert | Action::Update | Action::Patch)
    {
        // No update can set an identity column, so a row with another value is deleted and inserted again
        // too. The count makes all deletes come before the first insert.
        let differs = |name| format!("target.{name} <> incoming.{name}");
        let condition =
            if replaces { "true".into() } else { joined(identities.iter().copied(), " OR ", differs) };
        let stored = Vec::from_iter(
            found
                .columns
                .iter()
                .filter(|(_, column)| !column.is_generated)
                .map(|(name, _)| Str::from(&**name)),
        );
        let side = |name: &Str| {
            format!("{}.{}", if columns.contains(name) { "incoming" } else { "target" }, quoted(name))
        };
        statements.insert(
            0,
            format!(
                "WITH gone AS (DELETE FROM {alone} AS target USING ({rows}) AS incoming \
                 WHERE {} AND ({}) RETURNING {}) \
             INSERT INTO {table} ({}) OVERRIDING SYSTEM VALUE \
                 SELECT * FROM gone WHERE (SELECT count(*) FROM gone) > 0",
                joined(key.iter(), " AND ", |name| format!("target.{name} = incoming.{name}")),
                condition,
                Vec::from_iter(stored.iter().map(side)).join(", "),
                joined(stored.iter(), ", ", |name| name)
            ),
        );
    }
    Ok(statements)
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
    /// Whether the role may turn triggers off, once that has been tried.
    may_replicate: Option<bool>,
    warnings: Warnings,
}

impl Statements {
    pub(super) fn new(context: &Context) -> Statements {
        Statements { may_replicate: None, warnings: Warnings::new(context) }
    }

    /// Turns triggers and foreign keys off for the rest of the transaction, and returns whether the role may.
    pub(super) async fn become_replica(&mut self, session: &Session) -> Result<bool> {
        if self.may_replicate == Some(false) {
            return Ok(false);
        }
        let may = match session
            .run("SAVEPOINT try; SET LOCAL session_replication_role = replica; RELEASE try")
            .await
        {
            Err(e) if e.to_string().contains("[42501]") => {
                session.run("ROLLBACK TO try; RELEASE try").await.map(|()| false)
            }
            set => set.map(|()| true),
        }?;
        Ok(*self.may_replicate.insert(may))
    }

    pub(super) async fn apply(&mut self, session: &Session, tables: &Tables, mut rows: &[Row]) -> Result<()> {
        const ORIGIN: &str = "SET LOCAL session_replication_role TO DEFAULT";
        let mut is_replica = false;
        while !rows.is_empty() {
            let run;
            (run, rows) = rows.split_at(run_length(rows));
            let Shape { table, is_replicated, .. } = &run[0].shape;
            let found = tables.get(table).ok_or_else(|| format!("the table {table} has changed"))?;
            let skips_triggers = *is_replicated && !found.triggers.is_empty();
            if skips_triggers && !is_replica {
                is_replica = self.become_replica(session).await?;
                if !is_replica {
                    return Err(format!("{FIRES}: {} on {table}", found.triggers.join(", ")).into());
                }
            } else if is_replica && !skips_triggers {
                session.run(ORIGIN).await?;
                is_replica = false;
            }
            self.apply_run(session, tables, found, run, is_replica).await.map_err(|e| match e {
                Error::Record(_) => e,
                _ => e.within(format_args!("table {}", run[0].shape.table)),
            })?;
        }
        if is_replica { session.run(ORIGIN).await } else { Ok(()) }
    }

    async fn apply_run(
        &mut self,
        session: &Session,
        tables: &Tables,
        found: &Table,
        run: &[Row],
        is_replica: bool,
    ) -> Result<()> {
        let shape = &run[0].shape;
        let arrays: Vec<Vec<_>> = (0..shape.columns.len())
            .map(|at| run.iter().map(|row| row.values[at].as_deref()).collect())
            .collect();
        let parameters: Vec<_> =
            arrays.iter().map(|array| (array as &(dyn ToSql + Sync), Type::TEXT_ARRAY)).collect();
        if !shape.checked.is_empty() {
            let check = check_sql(tables, shape)?;
            let checked = Vec::from_iter(shape.checked.iter().map(|at| parameters[*at].clone()));
            if let Some(at) = session.query_typed(&check, &checked).await?.remove(0).get::<_, Option<i32>>(0)
            {
                let name = &shape.columns[at as usize];
                return Err(Error::record(format_args!(
                    "field '{name}': the type {} would round or cut its value: alter the column's type, or convert the field with a transform",
                    tables.column(&shape.table, name)?.declared
                )));
            }
        }
        for sql in sql(tables, found, shape, is_replica)? {
            if session.execute(&sql, &parameters).await? == 0 {
                continue;
            }
            if shape.action == Action::Patch && sql.starts_with("INSERT") {
                self.warnings.add_stop(INCOMPLETE, &shape.table);
            } else if sql.starts_with("WITH gone") && !is_replica && !found.triggers.is_empty() {
                return Err(Error::record(
                    "it changes an identity column, and replacing the row would fire triggers: alter the column with SET \
                     GENERATED BY DEFAULT",
                ));
            }
        }
        Ok(())
    }
}
