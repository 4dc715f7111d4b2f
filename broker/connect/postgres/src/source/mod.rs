//! The source: a snapshot of the published tables, then their changes from a replication slot.

mod catalog;
mod events;
mod pgoutput;
mod position;
mod settings;
mod setup;
mod snapshot;
mod stream;
mod table;

use std::time::Duration;

use ottla_base::env::Env;
use ottla_connect::{Connector, Context, Result, Source, SourceBatch, async_trait};
use serde_json::{Value as Json, json};

use self::{
    catalog::Catalog,
    events::Events,
    pgoutput::{Cell, parse_row},
    position::{Position, Stored},
    setup::Start,
    snapshot::{Snapshot, create_slot},
    stream::Stream,
};
use crate::replication::{Message, Replication, SESSION, Wire};

/// How long a poll waits for the server.
const WAIT: Duration = Duration::from_millis(500);
const CATALOG_WITHIN: Duration = Duration::from_secs(60);
/// The longest snapshot, unless the user allows more. It is the default of the brokers' `transaction.max.timeout.ms`.
const SNAPSHOT_WITHIN: Duration = Duration::from_secs(15 * 60);

/// The connector `io.debezium.connector.postgresql.PostgresConnector`.
pub fn source<E: Env>(env: &E) -> Connector {
    let env = env.clone();
    Connector::source("io.debezium.connector.postgresql.PostgresConnector", settings::all(), move |context| {
        PostgresSource::start(env.clone(), context)
    })
    .with_check(settings::check)
    .with_offset_check(|_, offset| Stored::read(offset).map(drop))
    .with_long_transactions(SNAPSHOT_WITHIN)
}

/// What the snapshot and the stream both work with.
struct Capture {
    wire: Box<dyn Replication + Sync>,
    catalog: Catalog,
    events: Events,
    batch_max: usize,
}

impl Capture {
    fn slot(&self) -> String {
        self.catalog.context.config.text("slot.name").into()
    }

    /// Runs a command with a small result. It may wait for long, and then the status says why.
    async fn query(&mut self, command: &str, waiting: &str) -> Result<Vec<Vec<Cell>>> {
        let mut rows = Vec::new();
        self.wire.begin(command).await?;
        loop {
            match self.wire.next()? {
                Some(Message::Row(data)) => rows.push(parse_row(data)?),
                Some(_) => break,
                None if self.wire.receive(10 * WAIT).await? => {}
                None => self.catalog.context.warn("waiting", Some(waiting.into())),
            }
        }
        self.catalog.context.warn("waiting", None);
        Ok(rows)
    }
}

enum Phase {
    Snapshot(Box<Snapshot>),
    /// The position is offered as an offset. Streaming starts once that is committed.
    Between {
        position: Position,
        is_stored: bool,
    },
    Stream(Box<Stream>),
    /// The reason for a loss of changes is offered as an offset. The task fails once that is committed.
    Lost(String),
}

struct PostgresSource<E> {
    env: E,
    partition: Json,
    capture: Capture,
    phase: Phase,
}

impl<E: Env> PostgresSource<E> {
    async fn start(env: E, context: Context) -> Result<PostgresSource<E>> {
        let (config, partition) = (&context.config, json!({"server": context.config.text("topic.prefix")}));
        let (server, stored) =
            (settings::server(config)?, Stored::read(context.offset(&partition).unwrap_or(&Json::Null))?);
        let catalog = Catalog::new(server.connect(&env, CATALOG_WITHIN).await?, &context)?;
        catalog
            .session
            .run(&SESSION.map(|(name, value)| format!("SET {name} = '{value}';")).concat())
            .await?;
        let start = catalog.find_start(stored, catalog.check_server().await?).await?;
        let wire = Box::new(Wire::connect(&env, &server).await?);
        let mut capture = Capture {
            wire,
            catalog,
            events: Events::new(&context),
            batch_max: config.number("max.batch.size")?,
        };
        capture.events.now = env.wall().0;
        // A table that cannot be captured is reported before a slot begins to retain the server's log.
        for table in capture
            .catalog
            .prepare_publication()
            .await?
            .iter()
            .filter(|_| matches!(start, Start::Fresh { .. }))
        {
            capture.catalog.describe(capture.catalog.relation(table).await?).await?;
        }
        let phase = match start {
            Start::Lost(why) => Phase::Lost(why),
            Start::Resume(position) => Phase::Between { position, is_stored: true },
            Start::Fresh { has_slot }
                if ["initial", "when_needed"].iter().any(|mode| config.is("snapshot.mode", mode)) =>
            {
                Phase::Snapshot(
                    Snapshot::begin(
                        &mut capture,
                        has_slot.then(|| format!("ottla_snapshot_{:016x}", env.random_u64())),
                    )
                    .await?
                    .into(),
                )
            }
            Start::Fresh { has_slot: true } => {
                Phase::Between { position: Position::default(), is_stored: true }
            }
            Start::Fresh { has_slot: false } => {
                let lsn =
                    create_slot(&mut capture, config.text("slot.name"), "LOGICAL pgoutput NOEXPORT_SNAPSHOT")
                        .await?;
                Phase::Between { position: Position { lsn, partial: None }, is_stored: false }
            }
        };
        Ok(PostgresSource { env, partition, capture, phase })
    }
}

#[async_trait]
impl<E: Env> Source for PostgresSource<E> {
    async fn poll(&mut self, batch: &mut SourceBatch) -> Result<()> {
        let (capture, now) = (&mut self.capture, self.env.now());
        capture.events.now = self.env.wall().0;
        let offset = match &mut self.phase {
            Phase::Snapshot(snapshot) => {
                let end = snapshot.poll(capture, batch).await?.map(|lsn| Position { lsn, partial: None });
                end.inspect(|position| self.phase = Phase::Between { position: *position, is_stored: false })
            }
            Phase::Between { position, is_stored: false } => {
                self.env.sleep(WAIT / 50).await;
                Some(*position)
            }
            Phase::Between { position, is_stored: true } => {
                self.phase = Phase::Stream(Stream::begin(capture, *position, now).await?.into());
                None
            }
            Phase::Stream(stream) => stream.poll(capture, batch, now).await?,
            Phase::Lost(why) => {
                self.env.sleep(WAIT / 50).await;
                batch.set_offset(&self.partition, json!({"lost": why}));
                None
            }
        };
        offset.iter().for_each(|position| batch.set_offset(&self.partition, json!(position)));
        Ok(())
    }

    async fn committed(&mut self) -> Result<()> {
        match &mut self.phase {
            Phase::Snapshot(_) => {}
            Phase::Lost(why) => return Err(format!("{why}, so changes may be lost").into()),
            Phase::Between { is_stored, .. } => *is_stored = true,
            Phase::Stream(stream) => stream.confirm(&mut self.capture).await?,
        }
        Ok(())
    }
}
