//! The sink: each batch is one transaction.

mod change;
mod offsets;
mod settings;
mod statements;
mod tables;

use ottla_base::env::Env;
use ottla_connect::{
    Connector, Context, Error, Partition, Result, Sink, SinkBatch, async_trait, data::Record,
};

use self::{
    change::Change,
    offsets::Offsets,
    settings::OFFSETS_TABLE,
    statements::Statements,
    tables::{Row, Tables},
};
use crate::connection::Session;

/// The connector `PostgresSink`.
pub fn sink<E: Env>(env: &E) -> Connector {
    let env = env.clone();
    Connector::sink("PostgresSink", settings::all(), move |context| PostgresSink::start(env.clone(), context))
        .with_check(settings::check)
        .with_own_offsets(OFFSETS_TABLE)
}

struct PostgresSink {
    context: Context,
    session: Session,
    tables: Tables,
    statements: Statements,
    offsets: Option<Offsets>,
}

impl PostgresSink {
    async fn start<E: Env>(env: E, context: Context) -> Result<PostgresSink> {
        let config = &context.config;
        let server = settings::server(config).map_err(|(name, why)| format!("{name}: {why}"))?;
        let session = server.connect(&env, config.millis("query.timeout.ms")?).await?;
        // A worker that dies with an open transaction must not hold its locks for long.
        session.run("SET TimeZone = 'UTC'; SET idle_in_transaction_session_timeout = '60s'").await?;
        let offsets = match config.get(OFFSETS_TABLE) {
            Some(table) => Some(Offsets::open(&session, table, &context.name).await?),
            None => None,
        };
        Ok(PostgresSink {
            tables: Tables::new(config.is("schema.evolution", "basic")),
            context,
            session,
            statements: Statements::default(),
            offsets,
        })
    }

    async fn prepare(&mut self, index: usize, record: &Record) -> Result<Option<Row>> {
        let Some(change) = Change::of(&self.context, record)? else { return Ok(None) };
        if let Some(column) = self.tables.rounded_column(&change) {
            self.context.warn(
                "rounded",
                Some(format!(
                    "the column {column} of {} rounds its values: change its type to double precision",
                    change.table
                )),
            );
        }
        self.tables.prepare(&self.session, index, change).await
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

#[async_trait]
impl Sink for PostgresSink {
    async fn put(&mut self, batch: SinkBatch<'_>) -> Result<()> {
        let mut rows = Vec::with_capacity(batch.records.len());
        self.tables.trim();
        for (index, record) in batch.records.iter().enumerate() {
            match self.prepare(index, record).await {
                Err(Error::Record(why)) => batch.rejections.reject(index, why).await?,
                row => rows.extend(row?),
            }
        }
        self.session.run("BEGIN").await?;
        if let Some(offsets) = &mut self.offsets {
            offsets.advance(&self.session, batch.ends).await?;
        }
        // Rows that are refused are halved, until the bad one is alone.
        let mut pending = vec![&rows[..]];
        while let Some(some) = pending.pop() {
            match (self.attempt(some).await?, some) {
                (None, _) => {}
                (Some(why), [row]) => {
                    batch.rejections.reject(row.index, format!("table {}: {why}", row.shape.table)).await?
                }
                (Some(_), _) => pending.extend([&some[some.len() / 2..], &some[..some.len() / 2]]),
            }
        }
        self.session.run("COMMIT").await
    }

    async fn resume(&mut self, partition: &Partition) -> Result<Option<i64>> {
        let Some(offsets) = &mut self.offsets else { return Ok(None) };
        offsets.read(&self.session, partition).await
    }
}
