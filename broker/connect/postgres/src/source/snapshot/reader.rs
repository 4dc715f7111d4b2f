//! The connection on which snapshots read.

use std::time::Duration;

use futures_util::future::BoxFuture;
use ottla_connect::{Error, Result};

use crate::{
    replication::{Message, Replication},
    source::{
        link::Link,
        pgoutput::{Cell, parse_row},
    },
};

const WAIT: Duration = Duration::from_secs(5);
/// For how many waits the server may send nothing.
const SILENT_WAITS_MAX: usize = 120;

pub(in crate::source) type Connect =
    Box<dyn Fn() -> BoxFuture<'static, Result<Box<dyn Replication + Sync>>> + Send + Sync>;

pub(super) struct Reader(Box<dyn Replication + Sync>);

impl Reader {
    pub(super) async fn connect(connect: &Connect, link: &mut Link) -> Result<Reader> {
        let mut reader = Reader(connect().await?);
        // The stream pauses while a query runs, so none waits long for a lock. A table without a key is read in its physical order.
        let settings = "SET lock_timeout = '500ms'; SET synchronize_seqscans = off; SET max_parallel_workers_per_gather = 0";
        reader.rows(settings, link).await.map(|_| reader)
    }

    pub(super) async fn begin(&mut self, sql: &str) -> Result<()> {
        self.0.begin(sql).await
    }

    /// The next row with its size, or `None` at the end. Meanwhile the server must hear from the stream's connection.
    pub(super) async fn next(&mut self, link: &mut Link) -> Result<Option<(Vec<Cell>, usize)>> {
        let mut silent_waits = 0;
        loop {
            match self.0.next()? {
                Some(Message::Row(data)) => {
                    let size = data.len();
                    return Ok(Some((parse_row(data)?, size)));
                }
                Some(_) => return Ok(None),
                None if self.0.receive(WAIT).await? => {}
                None if silent_waits == SILENT_WAITS_MAX => {
                    return Err(Error::task(
                        "PostgreSQL has sent no row for ten minutes: check the server and the network",
                    ));
                }
                None => {
                    silent_waits += 1;
                    link.wire.confirm(0, false).await?;
                }
            }
        }
    }

    /// Runs a query with a small result that has no nulls.
    pub(super) async fn rows(&mut self, sql: &str, link: &mut Link) -> Result<Vec<Vec<String>>> {
        let mut rows = Vec::new();
        self.begin(sql).await?;
        while let Some((cells, _)) = self.next(link).await? {
            rows.push(texts(&cells));
        }
        Ok(rows)
    }
}

pub(super) fn texts<'a>(cells: impl IntoIterator<Item = &'a Cell>) -> Vec<String> {
    cells.into_iter().map(|cell| cell.text().unwrap_or_default().to_owned()).collect()
}
