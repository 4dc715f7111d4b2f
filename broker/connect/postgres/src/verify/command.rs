//! `ottla connect verify` and `repair`. A request works for a limited time, and returns a cursor for the
//! next.

use std::time::Duration;

use ottla_base::{env::Env, types::Mono};
use ottla_connect::{Command, Error, Outcome, Result};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::{
    finding::Finding,
    pair::{Pair, Suspect},
    partitions::surplus,
    pass::{Pass, state_of},
    repair::Repair,
    scope::Scope,
    side::Row,
};
use crate::sink::inflows::Inflows;
use crate::{
    headers,
    sink::{Destination, Target, identity, offsets},
    source::{Original, Originals},
};

const REQUEST_FOR: Duration = Duration::from_secs(10);
/// How many rows of a table one response names.
const NAMED_MAX: usize = 100;
const REFUSED_MAX: usize = 1_000;

#[derive(Clone, Default, Serialize, Deserialize)]
struct Cursor {
    topic: String,
    #[serde(flatten)]
    pass: Pass,
    /// How many rows of the table were repaired so far.
    #[serde(default)]
    repaired: u64,
    /// The keys of rows that the copy has refused. They are written again together, since they may hold each other's unique values.
    #[serde(default)]
    refused: Vec<Row>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Body {
    sink: String,
    #[serde(default)]
    tables: Vec<String>,
    /// A repair also deletes the rows that only the copy has.
    #[serde(default)]
    delete: bool,
    cursor: Option<Cursor>,
}

struct Comparison<E> {
    env: E,
    originals: Originals,
    target: Target,
    inflows: Inflows,
    deadline: Mono,
    repairs: bool,
    deletes: bool,
    cursor: Cursor,
    /// That of the cursor's table.
    finding: Finding,
}

impl<E: Env> Comparison<E> {
    fn note(&mut self, note: String) {
        if !self.finding.notes.contains(&note) && self.finding.notes.len() < NAMED_MAX {
            self.finding.notes.push(note);
        }
    }

    /// Refuses to delete from a copy that may have rows from elsewhere.
    async fn require_sole_source(&mut self, table: &Original, destination: &Destination) -> Result<()> {
        let copy = &destination.table;
        let prefix = format!("{}.", self.originals.source.context.config.text("topic.prefix"));
        let mut unplaced =
            Vec::from_iter(self.inflows.unplaced.iter().filter(|topic| !topic.starts_with(&prefix)));
        for topic in self.originals.topics(&[])? {
            let Original { event: Ok(Some(event)), label, .. } = self.originals.describe(&topic).await?
            else {
                continue;
            };
            unplaced.retain(|own| *event.topic != ***own);
            let other = match topic == table.topic {
                true => self.inflows.other_writer(&event.topic, destination),
                false => self
                    .target
                    .table_for(event)
                    .is_ok_and(|written| written.as_ref() == Some(copy))
                    .then_some(&*label),
            };
            if let Some(other) = other {
                return Err(Error::task(format_args!(
                    "{copy} also has the rows of {other}: repair it without --delete"
                )));
            }
        }
        unplaced.first().map_or(Ok(()), |topic| {
            Err(Error::task(format_args!(
                "it is not known whether {copy} has rows of {topic}: repair it without --delete"
            )))
        })
    }

    /// Returns the rows that still differ afterwards, unless they are left to the last page.
    async fn repair(
        &mut self,
        pair: &Pair<'_>,
        table: &Original,
        destination: &Destination,
        suspects: Vec<Suspect>,
        is_last_page: bool,
    ) -> Result<Vec<Suspect>> {
        if self.cursor.pass.is_copy && !self.deletes {
            self.note("--delete removes the rows that only the copy has".into());
            return Ok(suspects);
        } else if self.cursor.pass.is_copy && self.cursor.repaired == 0 {
            self.require_sole_source(table, destination).await?;
        }
        let mut repair = Repair {
            originals: &mut self.originals,
            target: &mut self.target,
            table,
            destination,
            now_ms: self.env.wall().0,
        };
        let count = suspects.len();
        let (left, refusals) = repair.run(pair, suspects).await?;

        self.finding.repaired += (count - left.len()) as u64;
        self.cursor.repaired += (count - left.len()) as u64;
        if !is_last_page && !self.cursor.pass.is_copy && self.cursor.refused.len() + left.len() <= REFUSED_MAX
        {
            self.cursor.refused.extend(left.iter().map(|suspect| pair.key_of(suspect)));
            return Ok(Vec::new());
        }
        refusals.into_iter().for_each(|why| self.note(why));
        Ok(left)
    }

    async fn compare_partitions(&mut self, table: &Original, destination: &Destination) -> Result<()> {
        for partition in surplus(&self.target.session, table, destination).await? {
            if self.repairs && self.deletes && partition.is_dropped && self.finding.not_compared.is_none() {
                self.target.session.run(&format!("DELETE FROM {}", partition.table)).await?;
                self.finding.repaired += partition.rows;
            } else {
                self.finding.different += partition.rows;
                self.cursor.pass.different += partition.rows;
                self.note(partition.describe());
            }
        }
        Ok(())
    }

    /// Returns whether the table is finished.
    async fn pages(
        &mut self,
        mut pair: Pair<'_>,
        table: &Original,
        destination: &Destination,
    ) -> Result<bool> {
        while self.env.now() < self.deadline {
            let page = pair.compare(self.cursor.pass.is_copy, self.cursor.pass.after.as_deref()).await?;
            let mut suspects = page.suspects;
            // Once many rows differ, waiting for changes in flight would only take time.
            if self.cursor.repaired + self.cursor.pass.different < NAMED_MAX as u64 {
                let mut rechecked = pair.recheck(suspects).await?;
                // A repair would put such a row ahead of its events, which are about to replace it anyway. But they
                // omit large values that have not changed.
                let changing = rechecked
                    .extract_if(.., |(suspect, has_steady_side)| {
                        self.repairs && !*has_steady_side && suspect.steady_columns.is_empty()
                    })
                    .count();
                self.cursor.pass.changing += changing as u64;
                if changing > 0 {
                    self.note("rows that keep changing on both sides are left to the sink".into());
                }
                suspects = rechecked.into_iter().map(|(suspect, _)| suspect).collect();
            }
            let is_last = page.next.is_none();
            if is_last {
                let refused = std::mem::take(&mut self.cursor.refused);
                let again = pair.compare_keys(&refused).await?;
                suspects.extend(again);
            }
            if self.repairs && !suspects.is_empty() {
                suspects = Box::pin(self.repair(&pair, table, destination, suspects, is_last)).await?;
            }
            let pass = &mut self.cursor.pass;
            let finding = &mut self.finding;
            finding.rows += if pass.is_copy { 0 } else { page.rows as u64 };
            finding.different += suspects.len() as u64;
            pass.different += suspects.len() as u64;
            let named = suspects.into_iter().take(NAMED_MAX - finding.differences.len());
            finding.differences.extend(named.map(|suspect| suspect.difference));
            pass.after = page.next;
            // A repair begins with the copy, whose other rows may hold unique values that the table's rows
            // need.
            if pass.after.is_none() && std::mem::replace(&mut pass.is_copy, !self.repairs) != self.repairs {
                let count = pair.copy.count_without_key().await?;
                finding.different += count;
                pass.different += count;
                finding.notes.extend(
                    (count > 0).then(|| format!("{count} rows of the copy have a null in their key")),
                );
                Box::pin(self.compare_partitions(table, destination)).await?;
                return Ok(true);
            }
        }
        Ok(false)
    }

    async fn compare(&mut self, table: &Original, destination: &Destination) -> Result<bool> {
        let session = self.originals.session();
        let count = format!("SELECT count(*) FROM {} WHERE {}", table.source, table.condition);
        if destination.identity.is_none() {
            let rows = session.number(&count).await?;
            self.finding.rows = rows;
            self.finding.different = rows;
            self.finding.notes.extend((rows > 0).then(|| "the copy does not exist".into()));
            return Ok(true);
        }
        let pair = match Pair::new([session.clone(), self.target.session.clone()], table, destination) {
            // A copy follows a renamed key only with the next row.
            Err(_) if session.number(&count).await? == 0 => {
                self.finding.different = self
                    .target
                    .session
                    .number(&format!("SELECT count(*) FROM {}", destination.source))
                    .await?;
                return Ok(true);
            }
            pair => pair?,
        };
        if !table.unsent.is_empty() {
            self.note(format!(
                "generated columns are not published, and not compared: {}",
                table.unsent.join(", ")
            ));
        }
        self.finding.not_compared = self.finding.not_compared.take().or(pair.omission());
        if table.key.is_empty() {
            let rows = pair.original.count().await?;
            let copies = pair.copy.count().await?;
            self.finding.rows = rows;
            self.finding.different = rows.abs_diff(copies);
            return Err(Error::task(format_args!(
                "it has no key, so its rows were only counted: {rows}, and {copies} in the copy"
            )));
        } else if destination.key.iter().any(|field| field.starts_with("__")) {
            return Err(Error::task(
                "the copy's key is not that of the table, so it may have rows of other tables or versions",
            ));
        }
        self.pages(pair, table, destination).await
    }

    /// Lets a sink continue that has stopped for these tables, or is about to, if they can be repaired.
    async fn lift_stops(&mut self, topics: impl IntoIterator<Item = &String>) -> Result<()> {
        let notes = self.target.sink.context.notes().clone();
        identity::check_all(&self.target.session, &notes).await?;
        notes.flush().await?;
        for topic in topics {
            // The table's turn reports why it cannot be repaired.
            let Ok(table) = self.originals.describe(topic).await else { continue };
            if let Ok(Some(event)) = &table.event
                && let Ok(Some(copy)) = self.target.table_for(event.clone())
                && Scope::of(&self.originals.source.context.config, &self.target, &table).is_ok()
            {
                notes.lift_stops(&[&event.topic, &copy]);
                offsets::untrack(&notes, &event.topic);
            }
        }
        notes.flush().await
    }

    /// Continues with the cursor's table, and returns whether it is finished.
    async fn table(&mut self) -> Result<bool> {
        let table = self.originals.describe(&self.cursor.topic).await?;
        self.finding.table.clone_from(&table.label);
        let event = table.event.clone()?;
        self.finding.copy = event.clone().map(|event| self.target.table_for(event)).transpose()?.flatten();
        let Some(event) = event.filter(|_| self.finding.copy.is_some()) else {
            self.finding.is_skipped = true;
            return Ok(true);
        };
        if self.repairs {
            let scope = Scope::of(&self.originals.source.context.config, &self.target, &table);
            let scope = scope.map_err(|why| {
                format!("it cannot be repaired, because {why}: see `ottla connect snapshot`")
            })?;
            self.finding.not_compared = scope.extra.map(String::from);
            self.target.create_for(event.clone()).await?;
        }
        let destination = self
            .target
            .destination(event.clone())
            .await?
            .ok_or_else(|| Error::task("the sink drops its rows"))?;
        let pass = &mut self.cursor.pass;
        if pass.began_ms.is_none() {
            let is_copy = self.repairs && self.finding.not_compared.is_none();
            *pass = Pass {
                began_ms: Some(self.env.wall().0),
                target: destination.identity.clone(),
                is_copy,
                ..Pass::default()
            };
        }
        let is_finished = self.compare(&table, &destination).await?;
        let is_in_key = |at: &usize| {
            destination.key.iter().any(|field| {
                destination.column_for(field) == destination.column_for(&table.columns[*at].name)
            })
        };
        if self.cursor.repaired > 0 && !table.key.iter().all(is_in_key) {
            self.finding.not_compared =
                Some("the sink has another key, so a row may have replaced another: verify it".into());
            return Ok(is_finished);
        }
        // Only the background can tell a difference from a change on its way, so this stores none.
        let pass = &self.cursor.pass;
        if is_finished && pass.different + self.finding.different == 0 && pass.target == destination.identity
        {
            let notes = self.target.sink.context.notes();
            let (subject, mut state) = state_of(
                notes,
                &self.originals.source.context.name,
                &table,
                &event.topic,
                &destination.table,
            );
            pass.finish(notes, &mut state, self.finding.not_compared.clone());
            notes.set(&subject, Some(&state));
        }
        Ok(is_finished)
    }
}

pub(crate) async fn run<E: Env>(env: E, command: Command, repairs: bool) -> Result<Outcome> {
    let Command { source, mut sinks, body, .. } = command;
    let Body { sink: name, tables, delete, cursor } =
        Body::deserialize(&body).map_err(|e| format!("The request is invalid: {e}"))?;
    let sink = sinks
        .extract_if(.., |sink| sink.context.name == name)
        .next()
        .ok_or_else(|| Error::task(format_args!("there is no sink {name}")))?;
    let changing = [&source, &sink]
        .into_iter()
        .find_map(|connector| headers::changing_transform(&connector.context.config));
    let mut notes = Vec::from_iter(
        changing.map(|class| format!("values that the transform {class} changes count as different")),
    );
    let inflows = Inflows::of(&sink, sinks.iter().map(|other| other.context.notes()));
    let target = Target::connect(&env, sink).await?;
    let mut originals = Originals::connect(&env, source).await?;
    if repairs {
        originals.require_streaming().await?;
    }
    let omissions = Vec::from_iter(originals.omissions().filter(|_| tables.is_empty()).cloned());
    notes.extend(omissions.iter().cloned());
    let begins_repair = repairs && cursor.is_none();
    let cursor = cursor.unwrap_or_default();
    let mut stopped = originals.stopped_tables();
    stopped
        .retain(|table| tables.is_empty() || tables.contains(&table.label) || tables.contains(&table.name));
    let mut others = tables.clone();
    others.retain(|name| stopped.iter().all(|table| table.label != *name && table.name != *name));
    let mut topics =
        if others.is_empty() && !tables.is_empty() { Vec::new() } else { originals.topics(&others)? };
    topics.retain(|topic| *topic >= cursor.topic);
    let deadline = env.now() + REQUEST_FOR;
    let mut comparison = Comparison {
        env,
        originals,
        target,
        inflows,
        deadline,
        repairs,
        deletes: delete,
        cursor,
        finding: Finding::default(),
    };
    if begins_repair {
        Box::pin(comparison.lift_stops(&topics)).await?;
    }
    let mut findings = Vec::new();
    let mut is_finished = true;
    for topic in topics {
        if comparison.cursor.topic != topic {
            comparison.cursor = Cursor { topic: topic.clone(), ..Cursor::default() };
        }
        is_finished = comparison.env.now() < deadline;
        if is_finished {
            comparison.finding.table = topic;
            match Box::pin(comparison.table()).await {
                Ok(is_done) => is_finished = is_done,
                Err(e) => comparison.finding.not_compared = Some(e.to_string()),
            }
            findings.push(std::mem::take(&mut comparison.finding));
        }
        if !is_finished {
            break;
        }
    }
    if is_finished {
        for table in stopped {
            let is_read = comparison.target.sink.reads(&table.routed_topic);
            let cause = table.cause;
            findings.push(Finding {
                table: table.label,
                is_skipped: !is_read,
                not_compared: is_read.then(|| format!("the copy is stale; {cause}")),
                ..Finding::default()
            });
        }
    }
    comparison.target.sink.context.notes().flush().await?;
    let mut outcome = Outcome::default();
    outcome.response = json!({
        "tables": findings,
        "notes": notes,
        "lacks_tables": !omissions.is_empty(),
        "cursor": (!is_finished).then_some(comparison.cursor),
    });
    Ok(outcome)
}
