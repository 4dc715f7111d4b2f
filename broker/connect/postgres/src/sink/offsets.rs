//! The offsets that the sink commits together with its rows.

use std::collections::BTreeMap;

use ottla_connect::{Error, Partition, Result};

use super::{change::identifier, tables::TAKE_TURNS};
use crate::connection::Session;

pub(super) struct Offsets {
    table: String,
    connector: String,
    /// What this task has last read or written.
    known: BTreeMap<Partition, Option<i64>>,
}

impl Offsets {
    pub(super) async fn open(session: &Session, table: &str, connector: &str) -> Result<Offsets> {
        let table = table.splitn(2, '.').map(identifier).collect::<Result<Vec<_>>>()?.join(".");
        if session.query("SELECT WHERE pg_catalog.to_regclass($1) IS NULL", &[&table]).await?.len() == 1 {
            let columns = "connector text, topic text, partition integer, next_offset bigint NOT NULL, PRIMARY KEY (connector, topic, partition)";
            session.run(&format!("{TAKE_TURNS}; CREATE TABLE IF NOT EXISTS {table} ({columns})")).await?;
        }
        Ok(Offsets { table, connector: connector.into(), known: BTreeMap::new() })
    }

    pub(super) async fn read(&mut self, session: &Session, partition: &Partition) -> Result<Option<i64>> {
        let sql = format!(
            "SELECT next_offset FROM {} WHERE connector = $1 AND topic = $2 AND partition = $3",
            self.table
        );
        let offset = session
            .query(&sql, &[&self.connector, &partition.0, &partition.1])
            .await?
            .pop()
            .map(|row| row.get(0));
        self.known.insert(partition.clone(), offset);
        Ok(offset)
    }

    /// Is called in the transaction of the rows, before them. It fails if another task has got there first.
    pub(super) async fn advance(&mut self, session: &Session, ends: &BTreeMap<Partition, i64>) -> Result<()> {
        let sql = format!(
            "INSERT INTO {} AS stored VALUES ($1, $2, $3, $4) ON CONFLICT (connector, topic, partition) \
             DO UPDATE SET next_offset = $4 WHERE stored.next_offset = $5 RETURNING 1",
            self.table
        );
        for (partition @ (topic, index), end) in ends {
            let known = self.known.insert(partition.clone(), Some(*end)).flatten();
            if session.query(&sql, &[&self.connector, topic, index, end, &known]).await?.is_empty() {
                return Err(Error::task(format_args!(
                    "the offset of {topic}-{index} in {} has changed, so the task starts again from there",
                    self.table
                )));
            }
        }
        Ok(())
    }
}
