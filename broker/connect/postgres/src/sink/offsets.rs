//! The offsets that the sink commits together with its rows.

use std::collections::BTreeMap;

use ottla_base::types::Uuid;
use ottla_connect::{
    Context, Continuity, Error, LogPosition, Partition, Result,
    comparison::{AlteredOffset, Note, Notes},
};
use serde::{Deserialize, Serialize};
use tokio_postgres::types::Type;

use super::{columns, names::identifier, own_tables, tables::TAKE_TURNS};
use crate::connection::{Session, TypedParameters};

const COLUMNS: &str = "connector text, topic text, partition integer, next_offset bigint NOT NULL, topic_id text, \
    leader_epoch integer, epoch_offset bigint, PRIMARY KEY (connector, topic, partition)";
/// The columns that older tables lack. The epoch counts only while `epoch_offset` equals `next_offset`, since operators and older
/// releases change that column alone.
const ADDED_COLUMNS: [(&str, &str); 3] =
    [("topic_id", "text"), ("leader_epoch", "integer"), ("epoch_offset", "bigint")];
const RESTORED: &str = "the target has lost the sink's offsets, as in a restore, and may lack rows: see `ottla connect repair`. The topic";

const OTHER_COPY: &str = "the sink's stored offsets are from another copy of the topic, as after a move between clusters without a link. \
    It would continue at its group's offsets here, and may repeat or lack the rows around them. The topic";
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

fn parse_id(id: Option<String>) -> Uuid {
    id.and_then(|id| id.parse().ok()).unwrap_or_default()
}

pub(super) struct Offsets {
    table: String,
    /// The group's offsets decide, unless the table has earlier ones. Otherwise the table alone does.
    is_default: bool,
    context: Context,
    keeps_copy: bool,
    /// Those of the [`ADDED_COLUMNS`] that the table has.
    added_columns: Vec<&'static str>,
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
        if columns::describe(session, &[&table]).await?.is_empty() {
            session.run(&format!("{TAKE_TURNS}; CREATE TABLE IF NOT EXISTS {table} ({COLUMNS})")).await?;
        }
        Offsets::new(session, table, false, context, keeps_copy).await
    }

    /// Adds the columns that the table lacks, if the role may alter it.
    async fn new(
        session: &Session,
        table: String,
        is_default: bool,
        context: &Context,
        keeps_copy: bool,
    ) -> Result<Offsets> {
        let found = columns::describe(session, &[&table]).await?.pop_first();
        let has = |name: &str| found.as_ref().is_some_and(|(_, found)| found.columns.contains_key(name));
        let missing = ADDED_COLUMNS.iter().filter(|(name, _)| !has(name));
        let additions =
            Vec::from_iter(missing.map(|(name, kind)| format!("ADD COLUMN IF NOT EXISTS {name} {kind}")));
        let alter = format!("ALTER TABLE {table} {}", additions.join(", "));
        let is_complete = additions.is_empty() || session.run(&alter).await.is_ok();
        let warning = || {
            format!(
                "the sink would skip records of a recreated or restored topic: run `{alter}`, and restart it"
            )
        };
        context.warn("topic ids", (!is_complete).then(warning));
        let added_columns =
            ADDED_COLUMNS.iter().map(|(name, _)| *name).filter(|name| is_complete || has(name)).collect();
        Ok(Offsets {
            table,
            is_default,
            context: context.clone(),
            keeps_copy,
            added_columns,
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
        let Some(table) = own_tables::open(session, "offsets", COLUMNS, may_create).await? else {
            return Ok(None);
        };
        Offsets::new(session, table, true, context, keeps_copy).await.map(Some)
    }

    /// Returns where to continue, unless that is at the group's offset `committed`.
    pub(super) async fn resume(
        &mut self,
        session: &Session,
        partition: &Partition,
        committed: Option<i64>,
    ) -> Result<Option<i64>> {
        let notes = self.context.notes().clone();
        let subject = format!("{}-{}", partition.0, partition.1);
        let is_altered = notes.get::<AlteredOffset>(&subject).is_some();
        let stored = self.read(session, partition, committed.filter(|_| !is_altered)).await?;
        if !self.is_default {
            return Ok(stored);
        }
        if let Some(committed) = committed.filter(|_| is_altered || stored.is_none()) {
            if stored.is_none() && !is_altered && notes.get::<Tracked>(&subject).is_some() {
                notes.add_stop(RESTORED, &partition.0, &partition.0);
                notes.flush().await?;
            }
            self.move_to(session, partition, self.position_at(partition, committed)).await?;
            self.track([partition].into_iter());
        }
        if is_altered {
            notes.set::<AlteredOffset>(&subject, None);
        }
        Ok(stored.filter(|stored| !is_altered && Some(*stored) < committed))
    }

    /// Notes that these partitions have committed rows in the table.
    pub(super) fn track<'a>(&self, partitions: impl Iterator<Item = &'a Partition>) {
        for subject in partitions.filter(|_| self.is_default).map(|(topic, index)| format!("{topic}-{index}"))
        {
            if self.context.notes().get::<Tracked>(&subject).is_none() {
                self.context.notes().set(&subject, Some(&Tracked {}));
            }
        }
    }

    /// A position without an epoch in the present topic.
    fn position_at(&self, (topic, _): &Partition, offset: i64) -> LogPosition {
        LogPosition {
            topic_id: parse_id(self.context.topic(topic).and_then(|topic| topic.id)),
            ..LogPosition::at(offset)
        }
    }

    /// Returns the stored offset, after moving it back to what the partition still has. `committed` is the group's offset.
    pub(super) async fn read(
        &mut self,
        session: &Session,
        partition @ (topic, index): &Partition,
        committed: Option<i64>,
    ) -> Result<Option<i64>> {
        let sql = format!(
            "SELECT next_offset, whole ->> 'topic_id',
                CASE WHEN (whole ->> 'epoch_offset')::int8 = next_offset THEN (whole ->> 'leader_epoch')::int4 END
            FROM {} AS stored, to_jsonb(stored) AS whole WHERE connector = $1 AND topic = $2 AND partition = $3",
            self.table
        );
        let row = session
            .query_typed(&sql, &[(&self.context.name, Type::TEXT), (topic, Type::TEXT), (index, Type::INT4)])
            .await?
            .pop();
        let stored = row.map(|row| LogPosition {
            offset: row.get(0),
            topic_id: parse_id(row.get(1)),
            leader_epoch: row.get::<_, Option<i32>>(2).unwrap_or(-1),
        });
        self.known.insert(partition.clone(), stored.map(|stored| stored.offset));
        let Some(stored) = stored else { return Ok(None) };
        let position = match self.context.check_position(partition, stored).await? {
            Continuity::Same(position) | Continuity::Diverged(position) => position,
            // A topic that was created again has no offsets yet, so the sink has read this one before.
            Continuity::Gone if let Some(offset @ 1..) = committed => {
                self.context.notes().add_stop(OTHER_COPY, topic, topic);
                self.context.notes().flush().await?;
                self.position_at(partition, offset)
            }
            Continuity::Gone => {
                // It is reported once, so that a stop can be dismissed.
                self.context.notes().add_recreated(topic, self.keeps_copy);
                self.context.notes().flush().await?;
                self.position_at(partition, 0)
            }
        };
        if position != stored {
            self.move_to(session, partition, position).await?;
        }
        Ok(Some(position.offset))
    }

    async fn move_to(
        &mut self,
        session: &Session,
        partition: &Partition,
        position: LogPosition,
    ) -> Result<()> {
        self.advance(session, &[(partition.clone(), position)].into()).await
    }

    /// Is called in the transaction of the rows. It fails if another task has got there first.
    pub(super) async fn advance(
        &mut self,
        session: &Session,
        ends: &BTreeMap<Partition, LogPosition>,
    ) -> Result<()> {
        let names = Vec::from_iter(["next_offset"].into_iter().chain(self.added_columns.iter().copied()));
        let (columns, excluded) = (names.join(", "), names.join(", EXCLUDED."));
        let sql = format!(
            "WITH given AS (SELECT *, next_offset AS epoch_offset
                FROM unnest($2, $3, $4, $5, $6, $7) AS given (topic, partition, next_offset, known, topic_id, leader_epoch))
            INSERT INTO {} AS stored (connector, topic, partition, {columns})
            SELECT $1, topic, partition, {columns} FROM given
            ON CONFLICT (connector, topic, partition) DO UPDATE SET ({columns}) = ROW(EXCLUDED.{excluded})
            WHERE (stored.topic, stored.partition, stored.next_offset) IN (SELECT topic, partition, known FROM given)",
            self.table
        );
        let (topics, indexes): (Vec<&str>, Vec<i32>) =
            ends.keys().map(|(topic, index)| (&**topic, *index)).unzip();
        let next = Vec::from_iter(ends.values().map(|end| end.offset));
        let known = Vec::from_iter(
            ends.iter()
                .map(|(partition, end)| self.known.insert(partition.clone(), Some(end.offset)).flatten()),
        );
        let ids = Vec::from_iter(
            ends.values().map(|end| (end.topic_id != Uuid::ZERO).then(|| end.topic_id.to_string())),
        );
        let epochs = Vec::from_iter(ends.values().map(|end| end.leader_epoch));
        let values: TypedParameters<'_> = &[
            (&self.context.name, Type::TEXT),
            (&topics, Type::TEXT_ARRAY),
            (&indexes, Type::INT4_ARRAY),
            (&next, Type::INT8_ARRAY),
            (&known, Type::INT8_ARRAY),
            (&ids, Type::TEXT_ARRAY),
            (&epochs, Type::INT4_ARRAY),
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
