//! The replication connection, with the commands that come before streaming.

use std::time::Duration;

use ottla_base::env::Env;
use ottla_connect::{Context, Error, Result};
use pgwire_replication::Lsn;

use super::{
    pgoutput::{Cell, parse_row},
    settings,
    view::LOG_END,
};
use crate::{
    quoted,
    replication::{Message, Replication, Wire},
};

pub(super) struct Link {
    pub(super) wire: Box<dyn Replication + Sync>,
    pub(super) context: Context,
}

/// The server's system id and timeline. A standby that is promoted keeps the first, and begins a new timeline.
pub(super) struct Identity {
    pub(super) system_id: String,
    pub(super) timeline: u32,
    /// The log up to here belongs to the timeline or to its ancestors. On a standby, it is what has been replayed.
    pub(super) log_end: u64,
    /// Only then can the timeline change while a connection is open.
    pub(super) is_standby: bool,
}

fn field<T>(rows: &[Vec<Cell>], at: usize, parse: impl Fn(&str) -> Option<T>) -> Result<T> {
    let found = rows.first().and_then(|row| parse(row.get(at)?.text()?));
    found.ok_or_else(|| Error::task("the server has sent an unexpected result for a replication command"))
}

fn lsn(text: &str) -> Option<u64> {
    Lsn::parse(text).ok().map(|lsn| lsn.0)
}

impl Link {
    pub(super) async fn connect<E: Env>(env: &E, context: &Context) -> Result<Link> {
        let wire = Wire::connect(env, &settings::server(&context.config)?, true).await?;
        Ok(Link { wire: Box::new(wire), context: context.clone() })
    }

    fn slot(&self) -> String {
        quoted(self.context.config.text("slot.name"))
    }

    /// Runs a command with a small result. It may wait for long, and then the status says why.
    async fn query(&mut self, command: &str, waiting: &str) -> Result<Vec<Vec<Cell>>> {
        let mut rows = Vec::new();
        self.wire.begin(command).await?;
        loop {
            match self.wire.next()? {
                Some(Message::Row(data)) => rows.push(parse_row(data)?),
                Some(_) => break,
                None if self.wire.receive(Duration::from_secs(5)).await? => {}
                None => self.context.warn("waiting", Some(waiting.into())),
            }
        }
        self.context.warn("waiting", None);
        Ok(rows)
    }

    pub(super) async fn identify(&mut self) -> Result<Identity> {
        let waiting = "the server does not identify itself";
        // The timeline is read last, so that the result is also right if the server is promoted in between.
        let state = self.query(&format!("SELECT pg_is_in_recovery(), {LOG_END}"), waiting).await?;
        let rows = self.query("IDENTIFY_SYSTEM", waiting).await?;
        Ok(Identity {
            system_id: field(&rows, 0, |text| Some(text.into()))?,
            timeline: field(&rows, 1, |text| text.parse().ok())?,
            log_end: field(&state, 1, |text| text.parse().ok())?,
            is_standby: field(&state, 0, |text| Some(text == "t"))?,
        })
    }

    /// Where the server's timeline has left an earlier one, if it descends from that.
    pub(super) async fn fork(&mut self, timeline: u32, earlier: u32) -> Result<Option<u64>> {
        if timeline <= earlier {
            return Ok(None);
        }
        let rows = self
            .query(&format!("TIMELINE_HISTORY {timeline}"), "the server does not send its history")
            .await?;
        // Each line has a timeline, the position at which it has ended, and a reason.
        let end = |line: &str| {
            let mut words = line.split_whitespace();
            words.next().filter(|own| own.parse() == Ok(earlier)).and_then(|_| lsn(words.next()?))
        };
        field(&rows, 1, |history| Some(history.lines().find_map(end)))
    }

    /// Creates the slot, and returns its position. The server waits for all transactions that are open.
    pub(super) async fn create_slot(&mut self) -> Result<u64> {
        let waiting =
            "creating the replication slot waits for the server's open transactions: see pg_stat_activity";
        let command = format!("CREATE_REPLICATION_SLOT {} LOGICAL pgoutput NOEXPORT_SNAPSHOT", self.slot());
        field(&self.query(&command, waiting).await?, 1, lsn)
    }

    /// Lets standbys with `sync_replication_slots` copy the slot.
    pub(super) async fn enable_failover(&mut self) -> Result<()> {
        let command = format!("ALTER_REPLICATION_SLOT {} (FAILOVER true)", self.slot());
        self.query(&command, "the server does not alter the slot").await.map(drop)
    }

    pub(super) async fn drop_slot(&mut self) -> Result<()> {
        self.query(&format!("DROP_REPLICATION_SLOT {}", self.slot()), "the server does not drop the slot")
            .await
            .map(drop)
    }

    pub(super) async fn start(&mut self, from: u64) -> Result<()> {
        let publication = quoted(self.context.config.text("publication.name")).replace('\'', "''");
        let command = format!(
            "START_REPLICATION SLOT {} LOGICAL {} (proto_version '1', publication_names '{publication}')",
            self.slot(),
            Lsn(from)
        );
        self.query(&command, "the server does not start the replication").await.map(drop)
    }
}
