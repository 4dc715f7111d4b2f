//! The offsets that the sink commits together with its rows.

use std::collections::BTreeMap;

use ottla_connect::{
    Context, Error, Partition, Result,
    comparison::{AlteredOffset, Note, Notes},
};
use serde::{Deserialize, Serialize};
use tokio_postgres::types::Type;

use super::{columns, names::identifier, own_tables, tables::TAKE_TURNS};
use crate::connection::{Session, TypedParameters};

const COLUMNS: &str = "connector text, topic text, partition integer, next_offset bigint NOT NULL, topic_id text, PRIMARY KEY (connector, topic, partition)";
const RESTORED: &str = "the target has lost the sink's offsets, as in a restore, and may lack rows: see `ottla connect repair`. The topic";

/// The default table has had a row for the partition `TOPIC-INDEX`.
#[derive(Serialize, Deserialize)]
struct Tracked {}

impl Note for Tracked {
    const KIND: &'static str = "tracked";
}

/// Forgets that a topic has had offsets in the default table, so that their loss does not stop the sink.
pub(crate) fn untrack(notes: &Notes, topic: &str) {
    for subject in notes.all::<Tracked>().keys() {
        if subject.rsplit_once('-').is_some_and(|(own, _)| own == topic) {
            notes.set::<Tracked>(subject, None);
        }
    }
}

pub(super) struct Offsets {
    table: String,
    /// The group's offsets decide, unless the table has earlier ones. Otherwise the table alone does.
    is_default: bool,
    context: Context,
    keeps_copy: bool,
    /// A table from before release 0.3.0 gains the column `topic_id`, if the role may alter it.
    has_ids: bool,
    /// What this task has last read or written.
    known: BTreeMap<Partition, Option<i64>>,
}

impl Offsets {
    pub(super) async fn open(
        session: &Session,
        table: &str,
        context: &Context,
        keeps_copy: bool,
    ) -> Result<Offsets> {
        let table = table.splitn(2, '.').map(identifier).collect::<Result<Vec<_>>>()?.join(".");
        let add_ids = format!("ALTER TABLE {table} ADD COLUMN IF NOT EXISTS topic_id text");
        let has_ids = match columns::describe(session, &[&table]).await?.pop_first() {
            Some((_, found)) => found.columns.contains_key("topic_id") || session.run(&add_ids).await.is_ok(),
            None => {
                session.run(&format!("{TAKE_TURNS}; CREATE TABLE IF NOT EXISTS {table} ({COLUMNS})")).await?;
                true
            }
        };
        let warning =
            || format!("the sink would skip records of a recreated topic: run `{add_ids}`, and restart it");
        context.warn("topic ids", (!has_ids).then(warning));
        Ok(Offsets {
            table,
            is_default: false,
            context: context.clone(),
            keeps_copy,
            has_ids,
            known: BTreeMap::new(),
        })
    }

    /// Returns `None` if the role cannot use the default table.
    pub(super) async fn open_default(
        session: &Session,
        context: &Context,
        keeps_copy: bool,
        may_create: bool,
    ) -> Result<Option<Offsets>> {
        let table = own_tables::open(session, "offsets", COLUMNS, may_create).await?;
        Ok(table.map(|table| Offsets {
            table,
            is_default: true,
            context: context.clone(),
            keeps_copy,
            has_ids: true,
            known: BTreeMap::new(),
        }))
    }

    /// Returns where to continue, unless that is at the group's offset `committed`.
    pub(super) async fn resume(
        &mut self,
        session: &Session,
        partition: &Partition,
        committed: Option<i64>,
    ) -> Result<Option<i64>> {
        let stored = self.read(session, partition).await?;
        if !self.is_default {
            return Ok(stored);
        }
        let notes = self.context.notes().clone();
        let subject = format!("{}-{}", partition.0, partition.1);
        let is_altered = notes.get::<AlteredOffset>(&subject).is_some();
        if let Some(committed) = committed.filter(|_| is_altered || stored.is_none()) {
            if stored.is_none() && !is_altered && notes.get::<Tracked>(&subject).is_some() {
                notes.add_stop(RESTORED, &partition.0, &partition.0);
                notes.flush().await?;
            }
            let ends = [(partition.clone(), committed)].into();
            self.advance(session, &ends).await?;
            self.track(&ends);
        }
        if is_altered {
            notes.set::<AlteredOffset>(&subject, None);
        }
        Ok(stored.filter(|stored| !is_altered && Some(*stored) < committed))
    }

    /// Notes that these partitions have committed rows in the table.
    pub(super) fn track(&self, ends: &BTreeMap<Partition, i64>) {
        for subject in
            ends.keys().filter(|_| self.is_default).map(|(topic, index)| format!("{topic}-{index}"))
        {
            if self.context.notes().get::<Tracked>(&subject).is_none() {
                self.context.notes().set(&subject, Some(&Tracked {}));
            }
        }
    }

    fn id_of(&self, topic: &str) -> Option<String> {
        self.context.topic(topic)?.id
    }

    /// An offset of an earlier topic with that name does not count.
    pub(super) async fn read(
        &mut self,
        session: &Session,
        partition @ (topic, index): &Partition,
    ) -> Result<Option<i64>> {
        let sql = format!(
            "SELECT next_offset, to_jsonb(stored) ->> 'topic_id' FROM {} AS stored WHERE connector = $1 AND topic = $2 AND partition = $3",
            self.table
        );
        let row = session
            .query_typed(&sql, &[(&self.context.name, Type::TEXT), (topic, Type::TEXT), (index, Type::INT4)])
            .await?
            .pop();
        let (offset, stored_id): (_, Option<Option<String>>) =
            row.map(|row| (row.get(0), row.get(1))).unzip();
        self.known.insert(partition.clone(), offset);
        if self.has_ids && stored_id == Some(None) {
            let sql = format!(
                "UPDATE {} SET topic_id = $4 WHERE connector = $1 AND topic = $2 AND partition = $3 AND topic_id IS NULL",
                self.table
            );
            session
                .execute(
                    &sql,
                    &[
                        (&self.context.name, Type::TEXT),
                        (topic, Type::TEXT),
                        (index, Type::INT4),
                        (&self.id_of(topic), Type::TEXT),
                    ],
                )
                .await?;
        }
        let is_recreated =
            stored_id.flatten().zip(self.id_of(topic)).is_some_and(|(stored, id)| stored != id);
        if !is_recreated {
            return Ok(offset);
        }
        // It is reported once, so that a stop can be dismissed.
        self.context.notes().add_recreated(topic, self.keeps_copy);
        self.context.notes().flush().await?;
        self.advance(session, &[(partition.clone(), 0)].into()).await?;
        Ok(Some(0))
    }

    /// Is called in the transaction of the rows. It fails if another task has got there first.
    pub(super) async fn advance(&mut self, session: &Session, ends: &BTreeMap<Partition, i64>) -> Result<()> {
        let (column, update) =
            if self.has_ids { (", topic_id", ", topic_id = EXCLUDED.topic_id") } else { ("", "") };
        let sql = format!(
            "WITH given AS (SELECT * FROM unnest($2, $3, $4, $5, $6) AS given (topic, partition, next_offset, known, topic_id))
            INSERT INTO {} AS stored (connector, topic, partition, next_offset{column})
            SELECT $1, topic, partition, next_offset{column} FROM given
            ON CONFLICT (connector, topic, partition) DO UPDATE SET next_offset = EXCLUDED.next_offset{update}
            WHERE (stored.topic, stored.partition, stored.next_offset) IN (SELECT topic, partition, known FROM given)",
            self.table
        );
        let (topics, indexes): (Vec<&str>, Vec<i32>) =
            ends.keys().map(|(topic, index)| (&**topic, *index)).unzip();
        let next = Vec::from_iter(ends.values().copied());
        let known = Vec::from_iter(
            ends.iter().map(|(partition, end)| self.known.insert(partition.clone(), Some(*end)).flatten()),
        );
        let ids = Vec::from_iter(topics.iter().map(|topic| self.id_of(topic)));
        let values: TypedParameters<'_> = &[
            (&self.context.name, Type::TEXT),
            (&topics, Type::TEXT_ARRAY),
            (&indexes, Type::INT4_ARRAY),
            (&next, Type::INT8_ARRAY),
            (&known, Type::INT8_ARRAY),
            (&ids, Type::TEXT_ARRAY),
        ];
        if session.execute(&sql, values).await? < ends.len() as u64 {
            return Err(Error::task(format_args!(
                "an offset in {} has changed, so the task starts again from there",
                self.table
            )));
        }
        Ok(())
    }
}
