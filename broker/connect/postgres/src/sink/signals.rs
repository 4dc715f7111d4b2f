//! Follows the source's [signals](Signal): empties a table after a `TRUNCATE`, and stops where a copy would be wrong.
//!
//! No partition waits for another. The first record after a truncation empties the table, and the same transaction stores the
//! truncation's time in the target. All tasks then skip the records from before it.

use std::collections::{BTreeMap, BTreeSet};

use ottla_connect::{
    Context, Result,
    comparison::{Note, Notes},
};
use serde::{Deserialize, Serialize};
use tokio_postgres::types::Type;

use super::{
    change::{Action, Change},
    columns::Identity,
    options::Options,
    own_tables,
    writer::Writer,
};
use crate::{
    connection::{Session, TypedParameters},
    headers::Signal,
};

const COLUMNS: &str = "connector text, topic text, target text, truncated_at bigint NOT NULL, PRIMARY KEY (connector, topic, target)";
const GAP: &str = "rows have changed in the source without events, or events may be out of order: see its status, and run `ottla connect repair SOURCE SINK --delete`. \
    The topic";
pub(super) const TRUNCATED: &str = "the source's table was truncated, and the sink cannot tell which rows to remove: run `ottla connect \
    repair SOURCE SINK --delete`. The topic";
pub(super) const SKIPPED: &str = "a truncate event was skipped, because truncate.enabled is false, so these tables keep rows that their source has lost";

/// A topic as it was read, and a table that it is written to.
pub(super) type Flow = (String, String);

/// The signals of one flow's records in a batch.
pub(super) struct Span {
    is_replicated: bool,
    lowest: Signal,
    highest: Signal,
}

impl Span {
    pub(super) fn new(signal: Signal, is_replicated: bool) -> Span {
        Span { is_replicated, lowest: signal, highest: signal }
    }

    /// Whether some record lacks the truncation at this time.
    pub(super) fn begins_before(&self, time: i64) -> bool {
        self.lowest.truncated_at < time
    }

    pub(super) fn add(&mut self, Signal { truncated_at, gap_at }: Signal) {
        let Span { lowest, highest, .. } = self;
        *lowest =
            Signal { truncated_at: lowest.truncated_at.min(truncated_at), gap_at: lowest.gap_at.min(gap_at) };
        *highest = Signal {
            truncated_at: highest.truncated_at.max(truncated_at),
            gap_at: highest.gap_at.max(gap_at),
        };
    }
}

/// The range of one of a signal's times among the records that the sink has got. It is a problem once it spans a change.
#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
struct Seen {
    lowest: i64,
    highest: i64,
    reported: i64,
}

impl Note for Seen {
    const KIND: &'static str = "signal";
}

pub(super) struct Signals {
    name: String,
    notes: Notes,
    /// As `truncate.enabled` says.
    truncates: Option<bool>,
    /// Where the applied truncations are stored, if they can be.
    table: Option<String>,
    /// The topics that the sink had read before this task began.
    continued: BTreeSet<String>,
    /// For each flow that has its row in that table, a time that is not later than the stored one.
    known: BTreeMap<Flow, i64>,
}

impl Signals {
    pub(super) async fn open(
        session: &Session,
        options: &Options,
        context: &Context,
        may_create: bool,
    ) -> Result<Signals> {
        let table = match options.truncates {
            Some(true) => own_tables::open(session, "truncations", COLUMNS, may_create).await?,
            _ => None,
        };
        Ok(Signals {
            name: context.name.clone(),
            notes: context.notes().clone(),
            truncates: options.truncates,
            table,
            continued: BTreeSet::new(),
            known: BTreeMap::new(),
        })
    }

    pub(super) fn continue_topic(&mut self, topic: &str) {
        self.continued.insert(topic.into());
    }

    /// Notes where new flows begin. A truncation before a sink's first record says nothing about the rows that its table has.
    pub(super) async fn begin(&mut self, session: &Session, spans: &BTreeMap<Flow, Span>) -> Result<()> {
        for (flow @ (topic, target), span) in spans {
            if self.known.insert(flow.clone(), 0).is_some() {
                continue;
            }
            let first = if self.continued.contains(topic) { Signal::default() } else { span.lowest };
            for (cause, lowest) in [(GAP, first.gap_at), (TRUNCATED, first.truncated_at)] {
                if self.notes.get::<Seen>(&subject(topic, cause)).is_none() {
                    self.notes
                        .set(&subject(topic, cause), Some(&Seen { lowest, highest: lowest, reported: 0 }));
                }
            }
            if let Some(table) = &self.table {
                let sql = format!("INSERT INTO {table} VALUES ($1, $2, $3, $4) ON CONFLICT DO NOTHING");
                let values: TypedParameters<'_> = &[
                    (&self.name, Type::TEXT),
                    (topic, Type::TEXT),
                    (target, Type::TEXT),
                    (&first.truncated_at, Type::INT8),
                ];
                session.execute(&sql, values).await?;
            }
        }
        Ok(())
    }

    /// Returns true once for each change within the times that the sink has seen, unless that is not after `covered`.
    fn observe(&self, topic: &str, cause: &'static str, [lowest, highest]: [i64; 2], covered: i64) -> bool {
        let Some(before) = self.notes.get::<Seen>(&subject(topic, cause)) else { return false };
        let mut seen =
            Seen { lowest: before.lowest.min(lowest), highest: before.highest.max(highest), ..before };
        let has_changed = seen.highest > seen.lowest.max(seen.reported);
        if has_changed {
            seen.reported = seen.highest;
        }
        if seen != before {
            self.notes.set(&subject(topic, cause), Some(&seen));
        }
        has_changed && seen.highest > covered
    }

    /// Whether another sink has written to the table. One that applies no truncations has no stored time that would show that.
    fn is_shared(&self, writer: &Writer, target: &str) -> bool {
        let own = writer.tables.get(target).map(|table| &table.identity);
        own.is_some_and(|own| self.notes.of_others::<Identity>().iter().any(|other| own.is_same_table(other)))
    }

    /// Locks the stored times of these flows, and returns those of the tables that have no other origin.
    async fn lock(&mut self, session: &Session, spans: &BTreeMap<Flow, Span>) -> Result<BTreeMap<Flow, i64>> {
        let mut times = BTreeMap::new();
        let Some(table) = self.table.as_ref().filter(|_| !spans.is_empty()) else { return Ok(times) };
        let may_truncate = spans
            .iter()
            .any(|(flow, span)| span.highest.truncated_at > self.known.get(flow).copied().unwrap_or(0));
        let sql = format!(
            "SELECT topic, target, truncated_at, {may_truncate} AND EXISTS (
                SELECT FROM {table} other WHERE other.target = own.target AND (other.connector, other.topic) <> (own.connector, own.topic))
            FROM {table} own WHERE connector = $1 AND (topic, target) IN (SELECT * FROM unnest($2, $3)) ORDER BY 1, 2 FOR {} OF own",
            if may_truncate { "UPDATE" } else { "SHARE" }
        );
        let (topics, targets): (Vec<&str>, Vec<&str>) =
            spans.keys().map(|(topic, target)| (&**topic, &**target)).unzip();
        let values: TypedParameters<'_> =
            &[(&self.name, Type::TEXT), (&topics, Type::TEXT_ARRAY), (&targets, Type::TEXT_ARRAY)];
        for row in session.query_typed(&sql, values).await? {
            let flow: Flow = (row.get(0), row.get(1));
            let time = row.get(2);
            self.known.insert(flow.clone(), time);
            if !row.get::<_, bool>(3) || spans[&flow].highest.truncated_at <= time {
                times.insert(flow, time);
            }
        }
        Ok(times)
    }

    /// Is called in the transaction of a batch, before its rows. Returns when each flow's table was last emptied.
    pub(super) async fn follow(
        &mut self,
        writer: &mut Writer,
        spans: &BTreeMap<Flow, Span>,
    ) -> Result<BTreeMap<Flow, i64>> {
        let mut times = self.lock(&writer.session, spans).await?;
        for (flow @ (topic, target), Span { is_replicated, lowest, highest }) in spans {
            if let (Some(time), Some(table)) = (times.get_mut(flow), &self.table)
                && *time < highest.truncated_at
                && !self.is_shared(writer, target)
            {
                *time = highest.truncated_at;
                let clear = Change {
                    table: target.clone(),
                    action: Action::Clear,
                    is_replicated: *is_replicated,
                    fields: Vec::new(),
                };
                let row = writer.tables.prepare(&writer.session, 0, &clear).await?;
                writer.statements.apply(&writer.session, &writer.tables, row.as_slice()).await?;
                let sql = format!(
                    "UPDATE {table} SET truncated_at = $4 WHERE connector = $1 AND topic = $2 AND target = $3"
                );
                let values: TypedParameters<'_> = &[
                    (&self.name, Type::TEXT),
                    (topic, Type::TEXT),
                    (target, Type::TEXT),
                    (&*time, Type::INT8),
                ];
                writer.session.execute(&sql, values).await?;
            }
            let emptied_at = times.get(flow).copied().unwrap_or(0);
            if self.observe(topic, GAP, [lowest.gap_at, highest.gap_at], emptied_at) {
                self.notes.add_stop(GAP, topic, topic);
            }
            if self.observe(topic, TRUNCATED, [lowest.truncated_at, highest.truncated_at], emptied_at) {
                match self.truncates {
                    Some(false) => self.notes.add_gap(SKIPPED, target, target),
                    _ => self.notes.add_stop(TRUNCATED, topic, topic),
                }
            }
        }
        Ok(times)
    }
}

fn subject(topic: &str, cause: &str) -> String {
    format!("{topic} {}", if cause == GAP { "gap" } else { "truncation" })
}
