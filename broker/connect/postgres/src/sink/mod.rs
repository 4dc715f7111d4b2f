//! The sink: each batch is one transaction.

mod change;
mod columns;
mod destination;
mod key;
mod names;
mod offsets;
mod options;
mod settings;
mod statements;
mod tables;

use std::collections::{BTreeMap, BTreeSet};

use ottla_base::env::Env;
use ottla_connect::{Config, Connector, Context, Error, Partition, Result, Sink, SinkBatch, async_trait};

pub(crate) use self::destination::{Destination, Target, ignores_truncates};
use self::{
    change::{Change, Changes},
    offsets::Offsets,
    options::{Class, Options},
    settings::OFFSETS_TABLE,
    statements::Statements,
    tables::{Row, Tables},
};
use crate::connection::Session;

/// The offsets are committed after this transaction, so it must not end before its rows are on disk. It reads the catalog as it
/// is after each statement.
const BEGIN: &str = "BEGIN ISOLATION LEVEL READ COMMITTED;
    SELECT pg_catalog.set_config('synchronous_commit', replace(pg_catalog.current_setting('synchronous_commit'), 'off', 'on'), true)";

/// The connector `PostgresSink`.
pub fn sink<E: Env>(env: &E) -> Connector {
    connector(env, Class::Own)
}

/// The same sink under the classes of Debezium's and Confluent's JDBC sinks, with their settings, defaults and rules for names.
pub fn jdbc_sinks<E: Env>(env: &E) -> Vec<Connector> {
    vec![connector(env, Class::Debezium), connector(env, Class::Confluent)]
}

fn connector<E: Env>(env: &E, class: Class) -> Connector {
    let env = env.clone();
    Connector::sink(class.name(), settings::all(class), move |context| {
        PostgresSink::start(env.clone(), class, context)
    })
    .with_check(move |config| settings::check(class, config))
    .with_own_offsets(OFFSETS_TABLE)
}

async fn connect<E: Env>(env: &E, class: Class, config: &Config) -> Result<Session> {
    let server = settings::server(class, config).map_err(|(name, why)| format!("{name}: {why}"))?;
    let session = server.connect(env, config.millis("query.timeout.ms")?).await?;
    if let Some(schemas) = server.ssl.get("currentSchema") {
        session.query("SELECT pg_catalog.set_config('search_path', $1, false)", &[&schemas]).await?;
    }
    // A worker that dies with an open transaction must not hold its locks for long.
    session
        .run("SET TimeZone = 'UTC'; SET jit = off; SET idle_in_transaction_session_timeout = '60s'")
        .await?;
    Ok(session)
}

/// The bad records of a batch, by their index.
type Rejected = BTreeMap<usize, String>;

struct PostgresSink {
    class: Class,
    /// Otherwise the first bad record ends a batch.
    is_tolerant: bool,
    session: Session,
    changes: Changes,
    tables: Tables,
    statements: Statements,
    offsets: Option<Offsets>,
}

impl PostgresSink {
    async fn start<E: Env>(env: E, class: Class, context: Context) -> Result<PostgresSink> {
        let config = &context.config;
        let (session, options) = (connect(&env, class, config).await?, Options::new(class, config));
        let offsets = match config.get(OFFSETS_TABLE) {
            Some(table) => Some(Offsets::open(&session, table, &context).await?),
            None => None,
        };
        Ok(PostgresSink {
            class,
            is_tolerant: config.is("errors.tolerance", "all"),
            session,
            changes: Changes::new(&options, &context),
            tables: Tables::new(&options, &context),
            statements: Statements::new(&context),
            offsets,
        })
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

    /// Applies the changes in a transaction that stays open. If one needs another table, it applies only those before, and also
    /// returns that one's index and error: they may need the table as it is now.
    async fn write(&mut self, changes: &[(usize, Change)]) -> Result<(Rejected, Option<(usize, Error)>)> {
        let mut obstacle = None;
        let (mut rows, mut rejected) = (Vec::with_capacity(changes.len()), Rejected::new());
        for (index, change) in changes {
            match self.tables.prepare(&self.session, *index, change).await {
                Err(Error::Record(why)) => _ = rejected.insert(*index, why),
                Err(e) if changes[0].0 < *index => {
                    rows.retain(|row: &Row| row.index < *index);
                    obstacle = Some((*index, e));
                    break;
                }
                row => rows.extend(row?),
            }
        }
        self.session.run(BEGIN).await?;
        // Rows that are refused are halved, until the bad one is alone.
        let mut pending = vec![&rows[..]];
        while let Some(some) = pending.pop().filter(|_| self.is_tolerant || rejected.is_empty()) {
            match (self.attempt(some).await?, some) {
                (None, _) => {}
                (Some(why), [row]) => {
                    _ = rejected.insert(row.index, format!("table {}: {why}", row.shape.table))
                }
                (Some(_), _) => pending.extend([&some[some.len() / 2..], &some[..some.len() / 2]]),
            }
        }
        Ok((rejected, obstacle))
    }

    async fn store(&mut self, batch: SinkBatch<'_>) -> Result<()> {
        let mut changes = Vec::with_capacity(batch.records.len());
        for (index, record) in batch.records.iter().enumerate() {
            let read = self.changes.read(record, &mut |change| changes.push((index, change)));
            match read {
                Err(Error::Record(why)) => {
                    batch.rejections.reject(index, self.class.in_own_terms(&why)).await?
                }
                read => read?,
            }
        }
        let names = Vec::from_iter(BTreeSet::from_iter(changes.iter().map(|(_, change)| &*change.table)));
        self.tables.trim();
        self.tables.reload(&self.session, &names).await?;
        // Only the statements lock the tables, so one may have been altered just before them.
        let (rejected, obstacle) = loop {
            let written = self.write(&changes).await?;
            if !self.tables.reload(&self.session, &names).await? {
                break written;
            }
            self.session.run("ROLLBACK").await?;
        };
        if let Some(offsets) = &mut self.offsets {
            let ends = obstacle
                .as_ref()
                .map(|(index, e)| batch.rejections.ends_before(*index).ok_or_else(|| e.clone()))
                .transpose()?;
            offsets.advance(&self.session, ends.as_ref().unwrap_or(batch.ends)).await?;
        }
        for (index, why) in rejected {
            batch.rejections.reject(index, self.class.in_own_terms(&why)).await?;
        }
        self.session.run("COMMIT").await?;
        let Some((index, e)) = obstacle else { return Ok(()) };
        batch.rejections.stored_before(index);
        Err(e)
    }
}

#[async_trait]
impl Sink for PostgresSink {
    async fn put(&mut self, batch: SinkBatch<'_>) -> Result<()> {
        self.store(batch).await.map_err(|e| Error::task(self.class.in_own_terms(&e.to_string())))
    }

    async fn resume(&mut self, partition: &Partition) -> Result<Option<i64>> {
        let Some(offsets) = &mut self.offsets else { return Ok(None) };
        offsets.read(&self.session, partition).await
    }
}
