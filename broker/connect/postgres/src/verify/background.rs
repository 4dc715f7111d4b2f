//! Keeps comparing a sink's tables with their sources, a few pages at a time and within a budget.
//!
//! A row that differs may only be waiting for a change. So the comparison waits until the source has
//! committed the log up to its present end, and the sink has stored the topic up to its end after that. The
//! difference counts if it is still there, and the row has kept its version on one side. Lag therefore delays
//! a result, but never raises an alarm.
//!
//! A round works with the source's catalog and signals as they were at its start, so a migration or a
//! truncation since then can look like a difference. The sink stops only if a later round finds one too.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use ottla_base::{
    collect::FromItems,
    env::{Env, until},
    types::Mono,
};
use ottla_connect::{
    Error, Result,
    comparison::{BUDGET, CopyState, INTERVAL, Notes, Round, Transit},
    data::Record,
};
use serde::Deserialize;
use serde_json::json;

use super::pair::rows_of;
use super::{
    pair::{Pair, Suspect},
    partitions::surplus,
    pass::{Pass, state_of},
    scope::Scope,
};
use crate::sink::inflows::Inflows;
use crate::{
    sink::Target,
    source::{Original, Originals},
};

/// After this time the tables are listed again, even if a large one is not finished.
const ROUND_FOR: Duration = Duration::from_secs(600);
/// A table's turn ends after so many pages, or with the page that brings it to so many suspects.
const PAGES_A_TURN: usize = 8;
const SUSPECTS_A_TURN: usize = 1_000;
const SAMPLES: usize = 30;
const SAMPLE_EVERY: Duration = Duration::from_millis(100);
const CATCH_UP_WITHIN: Duration = Duration::from_secs(120);
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// The work that a round may do before its first pause, so that a few small tables have their result at once.
const BURST: Duration = Duration::from_millis(500);
const DIFFERS: &str = "the copy differs from its source: `ottla connect verify SOURCE SINK` names the rows, and \
    `ottla connect repair SOURCE SINK --delete` corrects them. The topic";

/// Limits the share of time in which a query runs.
struct Budget<E> {
    env: E,
    percent: u32,
    /// When the work so far is paid for.
    paid_at: Mono,
}

impl<E: Env> Budget<E> {
    async fn spend<T>(&mut self, work: impl Future<Output = T>) -> T {
        let debt = self.paid_at.since(self.env.now());
        self.env.sleep(debt.saturating_sub(BURST * 100 / self.percent)).await;
        let began = self.env.now();
        let result = work.await;
        self.paid_at = self.paid_at.max(began) + self.env.now().since(began) * 100 / self.percent;
        result
    }
}

/// A table whose topic the sink reads.
struct Entry {
    /// The index of its source.
    source: usize,
    table: Original,
    /// What the sink would get for one of its rows.
    event: Record,
    /// The sink's table.
    copy: Result<String>,
    page_rows: Option<usize>,
    /// When it has last finished a pass in this round, or failed to.
    ended_at: Option<Mono>,
    /// Its present turn has confirmed the difference of an earlier round.
    calls_for_stop: bool,
}

struct Comparer<E> {
    env: E,
    budget: Budget<E>,
    transit: Arc<dyn Transit>,
    notes: Notes,
    target: Target,
    sources: Vec<Originals>,
    /// The copies that several tables are written to.
    shared: BTreeSet<String>,
    inflows: Inflows,
    /// The sources whose changes have not arrived in time in this round.
    lagging: BTreeSet<usize>,
    /// When this round began.
    began_ms: i64,
}

/// Notes why the tables of a source cannot be compared. Their differences stay.
fn obstruct(notes: &Notes, source: &str, why: &str) {
    for (subject, mut state) in notes.all::<CopyState>() {
        if state.source == source && state.obstacle.replace(why.into()).as_deref() != Some(why) {
            notes.set(&subject, Some(&state));
        }
    }
}

impl<E: Env> Comparer<E> {
    /// Marks the copies of the tables that are not published as stale, and returns the subjects of their notes.
    fn mark_stale(&self, originals: &mut Originals) -> BTreeSet<String> {
        let mut subjects = BTreeSet::new();
        for table in originals.stopped_tables() {
            let source = &originals.source.context.name;
            let subject = format!("{source} {}", table.topic);
            let before = self.notes.get::<CopyState>(&subject);
            let mut state = before.clone().unwrap_or_default();
            if before.is_none() {
                state.source.clone_from(source);
                state.table = table.label;
                state.topic = table.routed_topic;
            }
            if self.target.sink.reads(&state.topic) {
                state.stale = Some(table.cause.into());
                if before.as_ref() != Some(&state) {
                    self.notes.set(&subject, Some(&state));
                }
                subjects.insert(subject);
            }
        }
        subjects
    }

    /// Lists the tables of a source, and forgets those that it no longer has.
    async fn list(&mut self, mut originals: Originals) -> Result<Vec<Entry>> {
        let mut entries = Vec::new();
        for topic in originals.topics(&[])? {
            let table = self.budget.spend(originals.describe(&topic)).await?;
            let Ok(Some(event)) = table.event.clone() else { continue };
            if let Some(copy) = self.target.table_for(event.clone()).transpose() {
                entries.push(Entry {
                    source: self.sources.len(),
                    table,
                    event,
                    copy,
                    page_rows: None,
                    ended_at: None,
                    calls_for_stop: false,
                });
            }
        }
        let stale = self.mark_stale(&mut originals);
        let listed =
            BTreeSet::from_items(entries.iter().map(|entry| (&*entry.table.label, &*entry.event.topic)));
        for (subject, state) in self.notes.all::<CopyState>() {
            if state.source == originals.source.context.name
                && !stale.contains(&subject)
                && !listed.contains(&(&*state.table, &*state.topic))
            {
                self.notes.set::<CopyState>(&subject, None);
            }
        }
        self.sources.push(originals);
        Ok(entries)
    }

    /// Waits until the sink has applied all changes of a table that have committed so far.
    async fn catch_up(&mut self, entry: &Entry) -> Result<()> {
        let Comparer { env, transit, sources, lagging, .. } = self;
        let originals = &mut sources[entry.source];
        let wait = async {
            let end = originals.log_end().await?;
            loop {
                let context = transit.refreshed(&originals.source.context).await?;
                if originals.position(&context, &entry.table.topic)? >= end {
                    return transit.drain(&entry.event.topic).await;
                }
                env.sleep(LOOK_EVERY).await;
            }
        };
        if !lagging.contains(&entry.source)
            && let Some(result) = until(env.sleep(CATCH_UP_WITHIN), wait).await
        {
            return result;
        }
        lagging.insert(entry.source);
        Err(Error::task("some rows differ, but the connectors are more than two minutes behind"))
    }

    /// Counts the suspects that really differ, and those of which that cannot be known.
    async fn confirm(
        &mut self,
        entry: &Entry,
        pair: &Pair<'_>,
        mut suspects: Vec<Suspect>,
        pass: &mut Pass,
    ) -> Result<()> {
        for _ in 0..2 {
            if suspects.is_empty() {
                break;
            }
            self.catch_up(entry).await?;
            let again = self.budget.spend(pair.read_again(suspects)).await?;
            pass.different += again.iter().filter(|(_, has_steady_side)| *has_steady_side).count() as u64;
            suspects = again
                .into_iter()
                .filter_map(|(suspect, has_steady_side)| (!has_steady_side).then_some(suspect))
                .collect();
        }
        // A row that keeps changing is right if its copy is seen with any version that the table has had.
        let mut versions = vec![Vec::new(); suspects.len()];
        for _ in 0..SAMPLES {
            if suspects.is_empty() {
                break;
            }
            let rows = rows_of(&suspects);
            let (originals, copies) = self
                .budget
                .spend(futures_util::future::join(pair.original.find(&rows), pair.copy.find(&rows)))
                .await;
            versions.iter_mut().zip(originals?).for_each(|(seen, now)| seen.push(now));
            let all = suspects.into_iter().zip(versions).zip(copies?);
            let left = all.filter(|((suspect, seen), copy)| {
                seen.iter().all(|version| pair.check(suspect.is_copy, &suspect.row, version, copy).is_some())
            });
            (suspects, versions) = left.map(|(kept, _)| kept).unzip();
            self.env.sleep(SAMPLE_EVERY).await;
        }
        pass.changing += suspects.len() as u64;
        Ok(())
    }

    /// Continues a table's pass, and returns whether it has ended.
    async fn advance(&mut self, entry: &mut Entry, state: &mut CopyState) -> Result<bool> {
        let originals = &self.sources[entry.source];
        let scope = Scope::of(&originals.source.context.config, &self.target, &entry.table);
        let mut scope = scope.inspect_err(|_| state.different = 0)?;
        originals.position(&originals.source.context, &entry.table.topic)?;
        let sessions = [originals.session(), self.target.session.clone()];
        let destination = self.budget.spend(self.target.destination(entry.event.clone())).await?;
        let destination = destination.ok_or_else(|| Error::task("the sink drops its rows"))?;
        if self.shared.contains(&destination.table)
            || self.inflows.other_writer(&entry.event.topic, &destination).is_some()
        {
            scope.extra = Some("several tables share the copy, so rows that only it has are not looked for");
        }
        let mut pass = Pass::deserialize(&state.progress).unwrap_or_default();
        if pass.target != destination.identity {
            pass = Pass { target: destination.identity.clone(), ..Pass::default() };
            state.equal_at_ms = None;
        }
        pass.began_ms.get_or_insert(self.env.wall().0);
        let mut pair = Pair::new(sessions, &entry.table, &destination)?;
        pair.page_rows = entry.page_rows.unwrap_or(pair.page_rows);
        let mut suspects = Vec::new();
        let mut has_ended = false;
        for _ in 0..PAGES_A_TURN {
            // The stored key may no longer fit the table.
            let page = self.budget.spend(pair.compare(pass.is_copy, pass.after.as_deref())).await;
            let page = page.inspect_err(|e| {
                if matches!(e, Error::Record(_)) || e.to_string().contains("[42") {
                    state.progress = json!(null);
                }
            })?;
            suspects.extend(
                page.suspects
                    .into_iter()
                    .filter(|suspect| scope.missing.is_none() || !suspect.copies.is_empty()),
            );
            pass.after = page.next;
            has_ended =
                pass.after.is_none() && (std::mem::replace(&mut pass.is_copy, true) || scope.extra.is_some());
            if has_ended || suspects.len() >= SUSPECTS_A_TURN {
                break;
            }
        }
        if has_ended && scope.extra.is_none() {
            pass.different += self.budget.spend(pair.copy.count_without_key()).await?;
            let surplus =
                self.budget.spend(surplus(&self.target.session, &entry.table, &destination)).await?;
            pass.different += surplus.iter().map(|partition| partition.rows).sum::<u64>();
        }
        let has_suspects = !suspects.is_empty();
        self.confirm(entry, &pair, suspects, &mut pass).await?;
        if has_suspects
            && self.budget.spend(self.target.destination(entry.event.clone())).await?.as_ref()
                != Some(&destination)
        {
            return Err(Error::task("the copy has just been created or altered"));
        }
        let omission = scope.extra.or(scope.missing).map(String::from).or(pair.omission());
        entry.page_rows = Some(pair.page_rows);
        entry.calls_for_stop =
            pass.different > 0 && pass.differed_ms.is_some_and(|ms| ms < self.began_ms) && !scope.may_differ;
        if has_ended {
            pass.differed_ms.get_or_insert(self.env.wall().0);
            pass.finish(&self.notes, state, omission);
        } else {
            state.different = state.different.max(pass.different);
            state.obstacle = omission;
            state.progress = json!(pass);
        }
        Ok(has_ended)
    }

    async fn take_turn(&mut self, entry: &mut Entry) -> Result<()> {
        let source = &self.sources[entry.source].source.context.name;
        let (subject, mut state) = state_of(
            &self.notes,
            source,
            &entry.table,
            &entry.event.topic,
            entry.copy.as_deref().unwrap_or_default(),
        );
        let before = self.notes.get::<CopyState>(&subject);
        // No event may have followed the signal.
        let signal = self.sources[entry.source].signal(&entry.table.topic);
        let turn = async {
            self.target.follow(entry.event.clone(), signal).await?;
            self.advance(entry, &mut state).await
        };
        let has_ended = Box::pin(turn).await.unwrap_or_else(|e| {
            state.obstacle = Some(self.transit.scrub(&e.to_string()));
            true
        });
        entry.ended_at = has_ended.then(|| self.env.now());
        // A repair may have stored a later result meanwhile.
        let is_current = self.notes.get(&subject) == before;
        if is_current && before.as_ref() != Some(&state) {
            self.notes.set(&subject, Some(&state));
        }
        if std::mem::take(&mut entry.calls_for_stop)
            && is_current
            && !self.notes.is_accepted(&[&state.topic, &state.copy])
        {
            self.notes.add_stop(DIFFERS, &state.topic, &state.topic);
        }
        self.notes.flush().await
    }

    /// Gives the tables their turns until each has ended a pass.
    async fn compare(&mut self, mut entries: Vec<Entry>, interval: Duration) -> Result<()> {
        let mut copies = BTreeSet::new();
        self.shared.extend(
            entries.iter().flat_map(|entry| entry.copy.clone()).filter(|copy| !copies.insert(copy.clone())),
        );
        let deadline = self.env.now() + ROUND_FOR;
        while entries.iter().any(|entry| entry.ended_at.is_none()) && self.env.now() < deadline {
            for entry in &mut entries {
                if entry.ended_at.is_none_or(|at| self.env.now().since(at) >= interval) {
                    self.take_turn(entry).await?;
                }
            }
        }
        self.notes.flush().await
    }
}

pub(crate) async fn run<E: Env>(env: E, round: Round) -> Result<()> {
    let Round { sink, sources, other_sinks, transit, .. } = round;
    let began_ms = env.wall().0;
    let inflows = Inflows::of(&sink, other_sinks.iter());
    let notes = sink.context.notes().clone();
    let interval = sink.context.config.millis(INTERVAL)?;
    let percent @ 1.. = sink.context.config.number::<u32>(BUDGET)? else { return Ok(()) };
    let mut budget = Budget { env: env.clone(), percent, paid_at: env.now() };
    let target = match budget.spend(Target::connect(&env, sink)).await {
        Ok(target) => target,
        Err(e) => {
            sources
                .iter()
                .for_each(|source| obstruct(&notes, &source.context.name, &transit.scrub(&e.to_string())));
            return notes.flush().await;
        }
    };
    let mut comparer = Comparer {
        env: env.clone(),
        budget,
        transit,
        notes,
        target,
        sources: Vec::new(),
        shared: BTreeSet::new(),
        inflows,
        lagging: BTreeSet::new(),
        began_ms,
    };
    let mut entries = Vec::new();
    for source in sources {
        let name = source.context.name.clone();
        let list = async {
            let originals = comparer.budget.spend(Originals::connect(&env, source)).await?;
            comparer.list(originals).await
        };
        match Box::pin(list).await {
            Ok(listed) => entries.extend(listed),
            Err(e) => obstruct(&comparer.notes, &name, &comparer.transit.scrub(&e.to_string())),
        }
    }
    let compared = comparer.compare(entries, interval).await;
    let debt = comparer.budget.paid_at.since(env.now());
    drop(comparer);
    env.sleep(debt.saturating_sub(interval)).await;
    compared
}
