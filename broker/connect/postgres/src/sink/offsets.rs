//! The offsets that the sink commits together with its rows.

use std::collections::BTreeMap;

use ottla_connect::{Context, Error, Partition, Result};
use tokio_postgres::types::{ToSql, Type};

use super::{columns, names::identifier, tables::TAKE_TURNS};
use crate::connection::Session;

pub(super) struct Offsets {
    table: String,
    context: Context,
    /// A table from before release 0.3.0 gains the column `topic_id`, if the role may alter it.
    has_ids: bool,
    /// What this task has last read or written.
    known: BTreeMap<Partition, Option<i64>>,
}

impl Offsets {
    pub(super) async fn open(session: &Session, table: &str, context: &Context) -> Result<Offsets> {
        let table = table.splitn(2, '.').map(identifier).collect::<Result<Vec<_>>>()?.join(".");
        let add_ids = format!("ALTER TABLE {table} ADD COLUMN IF NOT EXISTS topic_id text");
        let has_ids = match columns::describe(session, &[&table]).await?.pop_first() {
            Some((_, found)) => found.columns.contains_key("topic_id") || session.run(&add_ids).await.is_ok(),
            None => {
                let columns = "connector text, topic text, partition integer, next_offset bigint NOT NULL, topic_id text, PRIMARY KEY (connector, topic, partition)";
                session.run(&format!("{TAKE_TURNS}; CREATE TABLE IF NOT EXISTS {table} ({columns})")).await?;
                true
            }
        };
        let warning =
            || format!("the sink would skip records of a recreated topic: run `{add_ids}`, and restart it");
        context.warn("topic ids", (!has_ids).then(warning));
        Ok(Offsets { table, context: context.clone(), has_ids, known: BTreeMap::new() })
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
        if is_recreated {
            self.context.notes().add_gap(
                "these topics were deleted and created again, and are read from their start",
                topic,
                topic,
            );
        }
        Ok(if is_recreated { Some(0) } else { offset })
    }

    /// Is called in the transaction of the rows. It fails if another task has got there first.
    pub(super) async fn advance(&mut self, session: &Session, ends: &BTreeMap<Partition, i64>) -> Result<()> {
        let (column, value, update) =
            if self.has_ids { (", topic_id", ", $6", ", topic_id = $6") } else { ("", "", "") };
        let sql = format!(
            "INSERT INTO {} AS stored (connector, topic, partition, next_offset{column}) VALUES ($1, $2, $3, $4{value}) \
             ON CONFLICT (connector, topic, partition) DO UPDATE SET next_offset = $4{update} WHERE stored.next_offset = $5 RETURNING 1",
            self.table
        );
        for (partition @ (topic, index), end) in ends {
            let (known, id) = (self.known.insert(partition.clone(), Some(*end)).flatten(), self.id_of(topic));
            let parameters: [(&(dyn ToSql + Sync), Type); 6] = [
                (&self.context.name, Type::TEXT),
                (topic, Type::TEXT),
                (index, Type::INT4),
                (end, Type::INT8),
                (&known, Type::INT8),
                (&id, Type::TEXT),
            ];
            if session.query_typed(&sql, &parameters[..5 + usize::from(self.has_ids)]).await?.is_empty() {
                return Err(Error::task(format_args!(
                    "the offset of {topic}-{index} in {} has changed, so the task starts again from there",
                    self.table
                )));
            }
        }
        Ok(())
    }
}
