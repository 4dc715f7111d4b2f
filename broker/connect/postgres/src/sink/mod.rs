//! The sink: each batch is one transaction.

mod change;
mod columns;
mod destination;
pub(crate) mod identity;
pub(crate) mod inflows;
mod key;
mod merging;
mod names;
mod offsets;
mod options;
mod settings;
mod statements;
mod tables;
mod writer;

use std::collections::BTreeSet;

use ottla_base::{collect::FromItems, env::Env};
use ottla_connect::comparison::Notes;
use ottla_connect::{Connector, Context, Error, Partition, Result, Sink, SinkBatch, async_trait};

use self::writer::Writer;
use self::{
    change::Changes,
    offsets::Offsets,
    options::{Class, Options},
    settings::OFFSETS_TABLE,
};
pub(crate) use self::{
    columns::Identity,
    destination::{Destination, Target, ignores_truncates},
};

pub(crate) fn sink<E: Env>(env: &E) -> Connector {
    connector(env, Class::Own)
}

pub(crate) fn jdbc_sinks<E: Env>(env: &E) -> Vec<Connector> {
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

struct PostgresSink {
    class: Class,
    keeps_copy: bool,
    changes: Changes,
    writer: Writer,
    notes: Notes,
    offsets: Option<Offsets>,
}

impl PostgresSink {
    async fn start<E: Env>(env: E, class: Class, context: Context) -> Result<PostgresSink> {
        let config = &context.config;
        let session = writer::connect(&env, class, config).await?;
        let options = Options::new(class, config);
        identity::check_all(&session, context.notes()).await?;
        let offsets = match config.get(OFFSETS_TABLE) {
            Some(table) => Some(Offsets::open(&session, table, &context).await?),
            None => None,
        };
        Ok(PostgresSink {
            class,
            keeps_copy: options.keeps_copy() && options.deletes,
            changes: Changes::new(&options, &context),
            writer: Writer::new(session, &options, &context, config.is("errors.tolerance", "all")),
            notes: context.notes().clone(),
            offsets,
        })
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
        let names = Vec::from_iter(BTreeSet::from_items(changes.iter().map(|(_, change)| &*change.table)));
        for run in changes
            .chunk_by(|(a, one), (b, next)| {
                one.table == next.table && batch.original_topic(*a) == batch.original_topic(*b)
            })
            .filter(|_| self.keeps_copy)
        {
            inflows::note(&self.notes, batch.original_topic(run[0].0), &run[0].1.table);
        }
        let writer = &mut self.writer;
        writer.tables.trim();
        writer.tables.reload(&writer.session, &names).await?;
        for name in &names {
            identity::check(&writer.session, &self.notes, name, writer.tables.get(name)).await?;
        }
        // Only the statements lock the tables, so one may have been altered just before them.
        let (rejected, obstacle) = loop {
            let mut prepared = writer.prepare(&changes).await?;
            writer.session.begin().await?;
            writer.apply(&mut prepared).await?;
            if !writer.tables.reload(&writer.session, &names).await? {
                break (prepared.rejected, prepared.obstacle);
            }
            writer.session.end("ROLLBACK").await?;
        };
        if let Some(offsets) = &mut self.offsets {
            let ends = obstacle
                .as_ref()
                .map(|(index, e)| batch.rejections.ends_before(*index).ok_or_else(|| e.clone()))
                .transpose()?;
            offsets.advance(&writer.session, ends.as_ref().unwrap_or(batch.ends)).await?;
        }
        for (index, why) in rejected {
            batch.rejections.reject(index, self.class.in_own_terms(&why)).await?;
        }
        writer.session.end("COMMIT").await?;
        for name in &names {
            identity::accept(&self.notes, name, writer.tables.get(name).map(|table| &table.identity));
        }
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

    fn needs_whole_topics(&self) -> bool {
        self.keeps_copy
    }

    async fn resume(&mut self, partition: &Partition) -> Result<Option<i64>> {
        let Some(offsets) = &mut self.offsets else { return Ok(None) };
        offsets.read(&self.writer.session, partition).await
    }
}
