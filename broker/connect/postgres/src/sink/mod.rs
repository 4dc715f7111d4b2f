//! The sink: each batch is one transaction.

mod change;
mod columns;
mod destination;
pub(crate) mod identity;
pub(crate) mod inflows;
mod key;
mod merging;
mod names;
pub(crate) mod offsets;
mod options;
mod own_tables;
mod restores;
mod routes;
mod settings;
mod signals;
mod statements;
mod tables;
mod texts;
mod writer;
mod zones;

use std::collections::{BTreeMap, BTreeSet};

use ottla_base::{collect::FromItems, env::Env};

use ottla_connect::{Connector, Context, Error, Partition, Result, Sink, SinkBatch, async_trait};

use self::writer::Writer;
use self::{
    change::{Change, Changes},
    offsets::Offsets,
    options::{Class, Options},
    restores::LogPosition,
    routes::Routes,
    settings::OFFSETS_TABLE,
    signals::{Flow, Signals, Span},
};
pub(crate) use self::{
    columns::Identity,
    destination::{Destination, Target, ignores_truncates},
};
use crate::headers::{self, Signal};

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
    context: Context,
    offsets: Option<Offsets>,
    /// The group's offsets of the partitions that are assigned, but not resumed yet.
    committed: BTreeMap<Partition, Option<i64>>,
    /// Without offsets in the target, the position of its log shows a restore.
    notes_log_position: bool,
    signals: Signals,
    /// Only a sink that has one row for each key needs all rows in one table.
    routes: Option<Routes>,
    /// Rows are replaced by their keys, and no setting says that tables are merged.
    needs_single_origins: bool,
    /// Those that this task has written.
    flows: BTreeSet<Flow>,
}

fn spans_of(batch: &SinkBatch<'_>, changes: &[(usize, Change)]) -> BTreeMap<Flow, Span> {
    let mut spans = BTreeMap::new();
    for run in changes.chunk_by(|(a, one), (b, next)| {
        one.table == next.table && batch.original_topic(*a) == batch.original_topic(*b)
    }) {
        let (index, change) = &run[0];
        let first = Span::new(Signal::of(&batch.records[*index]), change.is_replicated);
        let span =
            spans.entry((batch.original_topic(*index).to_owned(), change.table.clone())).or_insert(first);
        run.iter().for_each(|(index, _)| span.add(Signal::of(&batch.records[*index])));
    }
    spans
}

impl PostgresSink {
    async fn start<E: Env>(env: E, class: Class, context: Context) -> Result<PostgresSink> {
        let config = &context.config;
        let session = writer::connect(&env, class, config).await?;
        let options = Options::new(class, config);
        identity::check_all(&session, context.notes()).await?;
        let keeps_copy = options.keeps_copy() && options.deletes;
        let offsets = match config.get(OFFSETS_TABLE) {
            Some(table) => Some(Offsets::open(&session, table, &context, keeps_copy).await?),
            None => Offsets::open_default(&session, &context, keeps_copy, options.creates_tables).await?,
        };
        Ok(PostgresSink {
            notes_log_position: offsets.is_none() && restores::check(&session, &context).await?,
            signals: Signals::open(&session, &options, &context, options.creates_tables).await?,
            needs_single_origins: options.keeps_copy()
                && options.table_format.contains("${")
                && !headers::regroups(config),
            routes: options.keeps_copy().then(|| Routes::new(&options, &context)),
            flows: BTreeSet::new(),
            committed: BTreeMap::new(),
            class,
            keeps_copy,
            changes: Changes::new(&options, &context),
            writer: Writer::new(session, &options, &context, config.is("errors.tolerance", "all")),
            offsets,
            context,
        })
    }

    /// Notes which topics write to which tables.
    async fn trace(&mut self, spans: &BTreeMap<Flow, Span>) -> Result<()> {
        let known = self.flows.len();
        for flow in spans.keys().filter(|_| self.keeps_copy || self.needs_single_origins) {
            if self.flows.insert(flow.clone()) {
                inflows::note(self.context.notes(), &flow.0, &flow.1);
            }
        }
        if self.needs_single_origins && self.flows.len() > known {
            inflows::require_single_origins(&self.context).await?;
        }
        self.signals.begin(&self.writer.session, spans).await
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
        // Reading a record again would raise its stop again, so its batch is stored first.
        let is_stopping = self.context.notes().require_no_stop().is_err();
        let spans = spans_of(&batch, &changes);
        self.trace(&spans).await?;
        let notes = self.context.notes();
        let writer = &mut self.writer;
        writer.tables.trim();
        writer.tables.reload(&writer.session, &names).await?;
        for name in &names {
            identity::check(&writer.session, notes, name, writer.tables.get(name)).await?;
        }
        if let Some(routes) = &self.routes {
            spans.keys().for_each(|flow| routes.check(flow, &writer.tables));
        }
        // Only the statements lock the tables, so one may have been altered just before them.
        let (rejected, obstacle) = loop {
            let mut prepared = writer.prepare(&changes).await?;
            zones::check(notes, &writer.tables, &changes);
            texts::check(notes, &writer.tables, &changes);
            writer.session.begin().await?;
            let emptied = self.signals.follow(writer, &spans).await?;
            if !is_stopping {
                notes.require_no_stop()?;
            }
            if spans
                .iter()
                .any(|(flow, span)| emptied.get(flow).is_some_and(|time| span.begins_before(*time)))
            {
                let is_obsolete = |(index, change): &&(usize, Change)| {
                    let record = &batch.records[*index];
                    let flow = (batch.original_topic(*index).to_owned(), change.table.clone());
                    // After a reset of the source's offsets, later records lack the signal too.
                    let is_before = |time: &i64| {
                        Signal::of(record).truncated_at < *time
                            && record.timestamp.is_some_and(|own| own <= *time)
                    };
                    emptied.get(&flow).is_some_and(is_before)
                };
                prepared.leave_out(&BTreeSet::from_items(
                    changes.iter().filter(is_obsolete).map(|(index, _)| *index),
                ));
            }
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
            offsets.advance(&writer.session, &batch.positions(ends.as_ref().unwrap_or(batch.ends))).await?;
        }
        for (index, why) in rejected {
            batch.rejections.reject(index, self.class.in_own_terms(&why)).await?;
        }
        let position = match self.notes_log_position {
            true => Some(LogPosition::after_writing(&writer.session, &names).await?),
            false => None,
        };
        writer.session.end("COMMIT").await?;
        position.iter().for_each(|position| position.store(&self.context));
        self.offsets
            .iter()
            .filter(|_| obstacle.is_none())
            .for_each(|offsets| offsets.track(batch.ends.keys()));
        for name in &names {
            identity::accept(notes, name, writer.tables.get(name).map(|table| &table.identity));
        }
        if let Some(routes) = self.routes.as_ref().filter(|_| obstacle.is_none()) {
            spans.keys().for_each(|flow| routes.accept(flow));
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

    fn assigned(&mut self, partition: &Partition, committed: Option<i64>) {
        if committed.is_some() {
            self.signals.continue_topic(&partition.0);
        }
        self.committed.insert(partition.clone(), committed);
    }

    async fn resume(&mut self, partition: &Partition) -> Result<Option<i64>> {
        let committed = self.committed.remove(partition);
        let Some(offsets) = &mut self.offsets else { return Ok(None) };
        match committed {
            Some(committed) => offsets.resume(&self.writer.session, partition, committed).await,
            // The partition's topic was recreated, or has lost records.
            None => offsets.read(&self.writer.session, partition, None).await,
        }
    }
}
