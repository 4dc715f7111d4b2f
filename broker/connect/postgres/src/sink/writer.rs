//! Writes changes to the target, and finds those that it refuses.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use ottla_base::env::Env;
use ottla_connect::{Config, Context, Error, Result};

use super::merging;
use super::{
    change::Change,
    options::{Class, Options},
    settings,
    statements::Statements,
    tables::{Row, Tables},
};
use crate::connection::Session;

/// What decides how the sink's text is read. A worker that dies with an open transaction must not hold its
/// locks for long.
const SETTINGS: [(&str, &str); 6] = [
    ("TimeZone", "UTC"),
    ("DateStyle", "ISO"),
    ("array_nulls", "on"),
    ("xmloption", "content"),
    ("jit", "off"),
    ("idle_in_transaction_session_timeout", "60s"),
];

pub(super) async fn connect<E: Env>(env: &E, class: Class, config: &Config) -> Result<Session> {
    let server = settings::server(class, config).map_err(|(name, why)| format!("{name}: {why}"))?;
    let mut session = server.connect(env, config.millis("query.timeout.ms")?).await?;
    for (name, value) in
        server.ssl.get("currentSchema").map(|schemas| ("search_path", schemas)).into_iter().chain(SETTINGS)
    {
        session.set_local(name, value);
    }
    let system =
        session.query_typed("SELECT system_identifier FROM pg_catalog.pg_control_system()", &[]).await;
    session.system_id = system.ok().and_then(|rows| Some(rows.first()?.get(0)));
    Ok(session)
}

/// The rows for a batch of changes.
#[derive(Default)]
pub(super) struct Prepared {
    rows: Vec<Row>,
    /// The bad records, by their index.
    pub(super) rejected: BTreeMap<usize, String>,
    /// The index and the error of a change that needs another table. The rows end before it: they may need
    /// the table as it is.
    pub(super) obstacle: Option<(usize, Error)>,
}

impl Prepared {
    /// Forgets the records with these indexes.
    pub(super) fn leave_out(&mut self, indexes: &BTreeSet<usize>) {
        self.rows.retain(|row| !indexes.contains(&row.index));
        self.rejected.retain(|index, _| !indexes.contains(index));
    }
}

pub(super) struct Writer {
    pub(super) session: Arc<Session>,
    pub(super) tables: Tables,
    pub(super) statements: Statements,
    /// Otherwise the first bad record ends a batch.
    is_tolerant: bool,
}

impl Writer {
    pub(super) fn new(session: Session, options: &Options, context: &Context, is_tolerant: bool) -> Writer {
        Writer {
            session: Arc::new(session),
            tables: Tables::new(options, context),
            statements: Statements::new(context),
            is_tolerant,
        }
    }

    /// Creates the tables and columns that the changes need.
    pub(super) async fn prepare(&mut self, changes: &[(usize, Change)]) -> Result<Prepared> {
        let mut prepared = Prepared { rows: Vec::with_capacity(changes.len()), ..Prepared::default() };
        for (index, change) in changes {
            match self.tables.prepare(&self.session, *index, change).await {
                Err(Error::Record(why)) => _ = prepared.rejected.insert(*index, why),
                Err(e) if *index > changes[0].0 => {
                    prepared.rows.retain(|row| row.index < *index);
                    prepared.obstacle = Some((*index, e));
                    break;
                }
                row => prepared.rows.extend(row?),
            }
        }
        Ok(prepared)
    }

    /// Applies the rows in the open transaction. Those that are refused are halved, until the bad one is
    /// alone.
    pub(super) async fn apply(&mut self, Prepared { rows, rejected, .. }: &mut Prepared) -> Result<()> {
        let mut pending = vec![&rows[..]];
        while let Some(some) = pending.pop().filter(|_| self.is_tolerant || rejected.is_empty()) {
            match (self.attempt(some).await?, some) {
                (None, _) => {}
                (Some(why), _)
                    if some.len() == rows.len()
                        && ["[23505]", "[23503]"].iter().any(|code| why.contains(code))
                        && Box::pin(self.attempt_reordered(some)).await? => {}
                (Some(why), [row]) => {
                    _ = rejected.insert(row.index, format!("table {}: {why}", row.shape.table))
                }
                (Some(_), _) => pending.extend([&some[some.len() / 2..], &some[..some.len() / 2]]),
            }
        }
        Ok(())
    }

    /// Applies all rows or none, after a unique or foreign key has refused them in their order. Tables are
    /// taken in turn, so that parents can come first.
    async fn attempt_reordered(&mut self, rows: &[Row]) -> Result<bool> {
        self.session.run("SAVEPOINT reordered").await?;
        let mut tables = merging::by_table(rows);
        while !tables.is_empty() {
            let count = tables.len();
            for table in std::mem::take(&mut tables) {
                let mut refusal = self.attempt(&table).await?;
                if refusal.as_ref().is_some_and(|why| why.contains("[23505]"))
                    && let Some(merged) = merging::merged(&table)
                {
                    refusal = self.attempt(&merged).await?;
                }
                tables.extend(refusal.map(|_| table));
            }
            if tables.len() == count {
                return self.session.run("ROLLBACK TO reordered").await.map(|()| false);
            }
        }
        Ok(true)
    }

    /// Returns the server's reason if it refuses the data. Then none of the rows is applied.
    async fn attempt(&mut self, rows: &[Row]) -> Result<Option<String>> {
        self.session.run("SAVEPOINT attempt").await?;
        match self.statements.apply(&self.session, &self.tables, rows).await {
            Ok(()) => self.session.run("RELEASE attempt").await.map(|()| None),
            Err(Error::Record(why)) => {
                self.session.run("ROLLBACK TO attempt; RELEASE attempt").await.map(|()| Some(why))
            }
            Err(e) => Err(e),
        }
    }
}
