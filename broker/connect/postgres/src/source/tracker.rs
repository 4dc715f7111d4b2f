//! Follows the tables through their migrations: plans their snapshots, and raises notices for what a snapshot cannot repair.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::LazyLock,
};

use ottla_base::collect::{CollectTree, FromItems};
use ottla_connect::{Context, Error, Result, SourceBatch, data::Record};
use serde::Deserialize;
use serde_json::json;

use super::{
    definition::Definition,
    inventory::{Captured, Inventory},
    pgoutput::Relation,
    settings::{self, Filters},
    signals::Signals,
    state::{self, Notice, Progress, Request, TableState},
    stopped,
    table::topic_of,
};
use crate::{headers, listed};

/// How many tables that no longer exist are remembered. One of them may come back under its name.
const GONE_MAX: usize = 1_000;

/// What a table without a state means.
#[derive(Clone, Copy)]
pub(super) enum Stage {
    /// The connector has no offset.
    Fresh,
    /// The offset is from Debezium or an earlier release, which has captured the published tables under their own names.
    Adopted,
    Running,
}

pub(super) struct Tracker {
    context: Context,
    /// Tables get a snapshot when they are first captured.
    pub(super) snapshots_new_tables: bool,
    snapshots_migrations: bool,
    sends_truncates: bool,
    pub(super) inventory: Inventory,
    /// The highest oid of a table so far.
    pub(super) newest_oid: Option<u32>,
    /// The tables that were created while the source ran, and that the publication still lacks.
    awaited: BTreeSet<u32>,
    /// By topic.
    states: BTreeMap<String, TableState>,
    /// The topics whose states are still to be stored.
    changed: BTreeSet<String>,
    /// The topics with an unfinished snapshot.
    pub(super) pending: BTreeSet<String>,
    /// The tables and partitions that have a new file, without a migration that explains it.
    pub(super) rewritten: BTreeSet<u32>,
    pub(super) signals: Signals,
    /// The worker's time, in milliseconds.
    pub(super) now: i64,
}

impl Tracker {
    pub(super) fn new(context: &Context) -> Result<Tracker> {
        let (config, mut states) = (&context.config, BTreeMap::<String, TableState>::new());
        for (topic, offset) in state::stored(context, "topic") {
            let invalid = |e| {
                Error::task(format_args!(
                    "the offset for {topic} is invalid ({e}): reset the connector's offsets"
                ))
            };
            states.insert(topic.clone(), TableState::deserialize(offset).map_err(invalid)?);
        }
        let snapshots_new_tables =
            ["initial", "when_needed"].iter().any(|mode| config.is("snapshot.mode", mode));
        // A snapshot of an outbox would send its messages again.
        let by_default =
            snapshots_new_tables && headers::transforms(config).all(|class| class != "EventRouter");
        let mut signals = Signals::new(config);
        for (topic, state) in &states {
            signals.set(topic, state);
        }
        Ok(Tracker {
            context: context.clone(),
            snapshots_new_tables,
            snapshots_migrations: config
                .get("snapshot.on.migration")
                .map_or(by_default, |_| config.flag("snapshot.on.migration")),
            sends_truncates: !settings::skipped(config).contains(&"t") && headers::keeps_truncates(config),
            inventory: Inventory::default(),
            newest_oid: None,
            awaited: BTreeSet::new(),
            pending: states
                .iter()
                .filter(|(_, state)| state.snapshot.is_some())
                .map(|(topic, _)| topic.clone())
                .collect_tree(),
            states,
            changed: BTreeSet::new(),
            rewritten: BTreeSet::new(),
            signals,
            now: 0,
        })
    }

    pub(super) fn at(self, now: i64) -> Tracker {
        Tracker { now, ..self }
    }

    pub(super) fn owner(&self, topic: &str) -> Option<u32> {
        self.states.get(topic).filter(|state| !state.is_gone).map(|state| state.table.oid)
    }

    /// That of a table that is long gone may have been removed, while the stream still has its changes.
    pub(super) fn state(&self, topic: &str) -> &TableState {
        static FORGOTTEN: LazyLock<TableState> =
            LazyLock::new(|| TableState { is_gone: true, ..TableState::default() });
        self.states.get(topic).unwrap_or(&FORGOTTEN)
    }

    pub(super) fn states(&self) -> impl Iterator<Item = (&String, &TableState)> {
        self.states.iter()
    }

    /// The state is stored with the next batch.
    fn edit(&mut self, topic: &str) -> &mut TableState {
        self.changed.insert(topic.into());
        self.states.entry(topic.into()).or_default()
    }

    pub(super) fn progress(&mut self, topic: &str) -> &mut Progress {
        self.edit(topic).snapshot.get_or_insert_default()
    }

    /// Tells the sinks that their copies are wrong, because of something that has happened before the position `until`.
    fn signal_gap(&mut self, topic: &str, until: u64) {
        let now = self.now;
        let state = self.edit(topic);
        state.signal.gap_at = state.signal.next_time(now);
        state.gap_until = state.gap_until.max(until);
        self.signals.set(topic, &self.states[topic]);
    }

    /// Passes on a `TRUNCATE` that commits at `lsn` and follows the records `out`, unless its event does. Returns whether to send
    /// that.
    pub(super) fn truncate(&mut self, topic: &str, is_whole: bool, lsn: u64, out: &mut [Record]) -> bool {
        let config = &self.context.config;
        if is_whole && self.sends_truncates {
            return true;
        } else if !self.states.contains_key(topic) {
            return false;
        }
        let is_unwanted = config.list("skipped.operations").contains(&"t");
        if is_unwanted || !is_whole || headers::regroups(config) || !self.signals.is_enabled() {
            self.notify(topic, Notice::Truncated);
            if !is_unwanted {
                self.signal_gap(topic, lsn);
            }
            return false;
        }
        self.signals.stamp_before(out, self.now);
        self.signal_truncation(topic);
        // For a sink, a truncation supersedes the gaps before it. But the catalog is read ahead of the stream, so a gap that
        // was found earlier may have happened later.
        if lsn < self.states[topic].gap_until {
            self.signal_gap(topic, lsn);
        }
        false
    }

    fn signal_truncation(&mut self, topic: &str) {
        let now = self.now;
        let signal = &mut self.edit(topic).signal;
        signal.truncated_at = signal.next_time(now);
        self.signals.set(topic, &self.states[topic]);
    }

    /// Adds the signals to the rest of a batch.
    pub(super) fn finish_batch(&mut self, records: &mut [Record]) {
        for topic in self.signals.finish_batch(records) {
            if self.states.contains_key(&topic) {
                self.edit(&topic).is_unwritten = false;
            }
        }
    }

    /// Raises a notice for something that may have happened at any time before the inventory.
    pub(super) fn notify(&mut self, topic: &str, notice: Notice) {
        self.notify_until(topic, notice, self.inventory.lsn);
    }

    fn notify_until(&mut self, topic: &str, notice: Notice, until: u64) {
        if [Notice::Removed, Notice::Stale, Notice::Duplicates, Notice::Reset, Notice::Reordered]
            .contains(&notice)
            && self.states.contains_key(topic)
        {
            self.signal_gap(topic, until);
        }
        if self.states.get(topic).is_some_and(|state| !state.notices.contains(&notice)) {
            self.edit(topic).notices.insert(notice);
        }
    }

    pub(super) fn notify_all(&mut self, notice: Notice) {
        Vec::from_iter(self.inventory.captured.keys().cloned())
            .iter()
            .for_each(|topic| self.notify(topic, notice));
    }

    /// The present and the former key of the topic for a relation that has been [routed](Self::route).
    pub(super) fn known_keys(&self, relation: &Relation) -> [Vec<String>; 2] {
        let state =
            self.state(&topic_of(self.context.config.text("topic.prefix"), &relation.schema, &relation.name));
        [state.table.key_names(), state.former_key.clone()]
    }

    /// Stops the capture of a table, one of whose records cannot be written.
    pub(super) fn stop(&mut self, topic: &str, why: String, filters: &Filters) {
        let state = self.edit(topic);
        state.refusal = Some(why);
        state.snapshot = None;
        state.queued.clear();
        self.pending.remove(topic);
        self.context.warn("stopped", stopped::warning(&self.states, &self.inventory, filters));
    }

    fn start(&mut self, topic: &str, progress: Progress) {
        let state = self.edit(topic);
        if state.refusal.is_some() {
            return;
        }
        (state.snapshot, state.snapshots) = (Some(progress), state.snapshots.wrapping_add(1));
        self.pending.insert(topic.into());
    }

    /// Plans a snapshot of the whole table, in place of an unfinished one.
    fn plan(&mut self, topic: &str, new: Progress) {
        let lsn = self.inventory.lsn;
        let state = self.edit(topic);
        let earlier = state.snapshot.take().unwrap_or_default();
        let truncates = new.truncates || earlier.truncates;
        let is_first = new.is_first || truncates || earlier.is_first && !earlier.has_begun();
        state.notices.remove(&Notice::Stale);
        (state.planned, state.queued) = (lsn, Vec::new());
        if !is_first && !state.table.has_key() {
            self.notify(topic, Notice::Duplicates);
        }
        self.start(
            topic,
            Progress { is_initial: new.is_initial || earlier.is_initial, is_first, truncates, ..new },
        );
    }

    /// Ends a table's snapshot, and plans that of its new partitions.
    pub(super) fn finish(&mut self, topic: &str) {
        let state = self.edit(topic);
        state.snapshot = None;
        match std::mem::take(&mut state.queued) {
            partitions if partitions.is_empty() => _ = self.pending.remove(topic),
            partitions => self.start(topic, Progress { partitions, ..Progress::default() }),
        }
    }

    /// Deals with an incomplete event, unless a snapshot is to follow its transaction anyway.
    pub(super) fn repair_after(&mut self, topic: &str, lsn: u64) {
        if self.states.get(topic).is_some_and(|state| state.planned < lsn) {
            self.repair(topic);
            self.edit(topic).planned = self.inventory.lsn.max(lsn);
        }
    }

    /// Deals with existing rows that have changed without events.
    fn repair(&mut self, topic: &str) {
        let (state, lsn) = (&self.states[topic], self.inventory.lsn);
        if state.is_gone {
            return;
        } else if state.snapshot.is_some() || self.snapshots_migrations && state.table.has_key() {
            return self.plan(topic, Progress::default());
        }
        self.edit(topic).planned = lsn;
        self.notify(topic, Notice::Stale);
    }

    /// The same if deletes may be missing too.
    pub(super) fn repair_gap(&mut self, topic: &str) {
        if self.states[topic].snapshot.as_ref().is_none_or(|progress| !progress.truncates) {
            self.notify(topic, Notice::Removed);
        }
        self.repair(topic);
    }

    /// Notes that any changes may have been lost.
    pub(super) fn lose_changes(&mut self) {
        for topic in Vec::from_iter(self.inventory.captured.keys().cloned()) {
            self.notify(&topic, Notice::Removed);
            if self.snapshots_new_tables {
                self.plan(&topic, Progress::default());
            }
        }
    }

    /// Whether a table was created after the last inventory, and no migration has changed its rows.
    fn is_new(&self, oid: u32) -> bool {
        let table = &self.inventory.tables.0[&oid];
        self.newest_oid.is_some_and(|newest| newest < oid) && table.is_unaltered && table.filled.is_empty()
    }

    /// Whether a table was created after the last inventory, or has waited for the publication since its creation.
    fn is_created(&self, oid: u32) -> bool {
        self.awaited.contains(&oid) || self.newest_oid.is_some_and(|newest| oid > newest)
    }

    fn add(&mut self, topic: &str, captured: &Captured, stage: Stage) {
        let (table, first) = (&captured.definition, Progress { is_first: true, ..Progress::default() });
        let is_renamed =
            matches!(stage, Stage::Running) && self.states.values().any(|state| state.table.oid == table.oid);
        *self.edit(topic) = TableState {
            table: table.clone(),
            since: self.inventory.lsn,
            is_unwritten: true,
            ..TableState::default()
        };
        self.signals.set(topic, &self.states[topic]);
        let is_in_stream = captured.is_published_implicitly
            && table.partition_oids().chain([table.oid]).all(|oid| self.is_new(oid));
        let is_created = matches!(stage, Stage::Running) && self.is_created(table.oid);
        match stage {
            // Its first rows came before the publication had it.
            _ if !self.snapshots_new_tables && is_created && !captured.is_published_implicitly => {
                self.plan(topic, first)
            }
            _ if !self.snapshots_new_tables => {}
            Stage::Fresh => self
                .plan(topic, Progress { is_initial: true, is_first: !self.context.has_published, ..first }),
            Stage::Adopted if !captured.is_sent_by_partition => {}
            Stage::Running if is_in_stream => {}
            Stage::Running if is_renamed && !self.snapshots_migrations => self.notify(topic, Notice::Stale),
            _ => self.plan(topic, first),
        }
    }

    /// Another table has taken over the topic.
    fn replace(&mut self, topic: &str) {
        // With several partitions, the event could remove the new rows too.
        let is_ordered = self.state(topic).topic.as_ref().is_none_or(|(_, partitions)| *partitions == 1);
        let truncates = self.sends_truncates && self.snapshots_migrations && is_ordered;
        let lsn = self.inventory.lsn;
        self.edit(topic).since = lsn;
        if !truncates {
            // If the stream still has changes of the former table, `route` raises this again.
            self.notify_until(topic, Notice::Removed, 0);
        }
        match self.snapshots_migrations {
            true => self.plan(topic, Progress { is_first: true, truncates, ..Progress::default() }),
            false => self.repair(topic),
        }
    }

    fn add_partitions(&mut self, topic: &str, old: &Definition, captured: &Captured) {
        let has_key = captured.definition.has_key();
        let is_in_stream = |oid: u32| {
            let is_new = self.newest_oid.is_some_and(|newest| newest < oid);
            captured.is_published_implicitly && captured.is_sent_by_partition && self.is_new(oid)
                || is_new
                    && !(has_key && self.snapshots_new_tables)
                    && self.inventory.tables.0[&oid].was_always_partition
        };
        let partitions = captured.definition.partitions.iter().filter(|partition| !old.has_kept(partition));
        let added =
            Vec::from_iter(partitions.map(|partition| partition.oid).filter(|oid| !is_in_stream(*oid)));
        if added.is_empty() {
            return;
        } else if !has_key || !self.snapshots_new_tables {
            return self.repair(topic);
        }
        self.edit(topic).queued.extend(added);
        if self.states[topic].snapshot.is_none() {
            self.finish(topic);
        }
    }

    fn migrate(&mut self, topic: &str, captured: &Captured) {
        let (new, state) = (&captured.definition, self.edit(topic));
        let (old, was_gone) =
            (std::mem::replace(&mut state.table, new.clone()), std::mem::take(&mut state.is_gone));
        let effect = old.effect(new, &state.former_columns, &captured.filled);
        state.former_columns.extend(old.columns.iter().map(|column| column.name.clone()));
        state.former_columns.retain(|name| !new.has_column(name));
        if old.has_key() && old.key_names() != new.key_names() {
            state.former_key = old.key_names();
        }
        state.notices.remove(&Notice::Gone);
        // The place of an unfinished snapshot is lost if the rows have another order.
        let is_reordered = state
            .snapshot
            .as_ref()
            .is_some_and(|progress| progress.after.is_some() || progress.end.is_some())
            && if new.has_key() { old.key() != new.key() } else { old.is_rewritten(new) };
        if old.oid != new.oid {
            return self.replace(topic);
        } else if was_gone
            || old.publication != new.publication
            || old.has_reverted_publication(new)
            || old.omitted.iter().any(|operation| !new.omitted.contains(operation))
        {
            return self.repair_gap(topic);
        }
        // The server sends nothing for the TRUNCATE of a single partition that it publishes under its root. A migration that has
        // rewritten the table does not rule one out.
        let may_be_truncated = !captured.is_sent_by_partition && old.rewritten_partitions(new) > 0;
        if effect.removes_rows || may_be_truncated {
            self.notify(topic, Notice::Removed);
        }
        if effect.changes_rows || is_reordered {
            self.repair(topic);
        } else {
            let moved = new
                .partitions
                .iter()
                .filter(|own| old.partition(own.oid).is_some_and(|old| old.file != own.file));
            self.rewritten.extend(
                moved.map(|partition| partition.oid).chain((old.file != new.file).then_some(new.oid)),
            );
            self.add_partitions(topic, &old, captured);
        }
    }

    fn remove(&mut self, topic: &str, is_included: bool) {
        let lsn = self.inventory.lsn;
        let state = self.edit(topic);
        (state.is_gone, state.snapshot, state.planned) = (true, None, lsn);
        state.queued.clear();
        state.notices = is_included.then_some(Notice::Gone).into_iter().collect_tree();
        self.pending.remove(topic);
        let gone = || self.states.iter().filter(|(_, state)| state.is_gone);
        if let Some((oldest, _)) =
            gone().min_by_key(|(_, state)| state.planned).filter(|_| GONE_MAX < gone().count())
        {
            let oldest = oldest.clone();
            self.states.remove(&oldest);
            self.changed.insert(oldest);
        }
    }

    /// Notices a topic that has lost its records by being recreated, or whose keys have moved to other partitions.
    pub(super) fn check_topics(&mut self) {
        let changed = self.states.iter().filter_map(|(topic, state)| {
            let now = self.context.topic(topic).map(|info| (info.id, info.partitions))?;
            (state.topic.as_ref() != Some(&now)).then(|| (topic.clone(), now))
        });
        for (topic, now) in Vec::from_iter(changed) {
            match self.edit(&topic).topic.replace(now.clone()) {
                Some((id, _)) if id != now.0 => self.repair(&topic),
                Some(_) if self.states[&topic].table.has_key() => self.notify(&topic, Notice::Reordered),
                _ => {}
            }
        }
    }

    /// Compares the states with a new inventory, and returns whether a table has changed.
    pub(super) fn update(&mut self, mut inventory: Inventory, stage: Stage, filters: &Filters) -> bool {
        for (subject, warning) in std::mem::take(&mut inventory.warnings) {
            self.context.warn(subject, warning);
        }
        if matches!(stage, Stage::Fresh) {
            self.changed.extend(std::mem::take(&mut self.states).into_keys());
            self.pending.clear();
        }
        self.inventory = inventory;
        let is_same = |topic: &String, captured: &Captured| {
            self.states.get(topic).is_some_and(|state| !state.is_gone && state.table == captured.definition)
        };
        let different = self.inventory.captured.iter().filter(|(topic, captured)| !is_same(topic, captured));
        let mut different =
            Vec::from_iter(different.map(|(topic, captured)| (topic.clone(), captured.clone())));
        let gone = self
            .states
            .iter()
            .filter(|(topic, state)| !state.is_gone && !self.inventory.captured.contains_key(*topic));
        let gone =
            Vec::from_iter(gone.map(|(topic, state)| {
                (topic.clone(), filters.allow(&[&state.table.schema, &state.table.name]))
            }));
        // A schema may have joined the publication after its tables were filled.
        let entries = BTreeSet::from_items(self.states.values().map(|state| state.table.publication));
        for (topic, captured) in &mut different {
            let publication = captured.definition.publication;
            captured.is_published_implicitly &= publication[1] == 0 || entries.contains(&publication);
            if self.states.contains_key(topic) {
                self.migrate(topic, captured)
            } else {
                self.add(topic, captured, stage)
            }
        }
        for (topic, is_included) in &gone {
            self.remove(topic, *is_included);
        }
        self.awaited =
            self.inventory.unpublished.iter().copied().filter(|oid| self.is_created(*oid)).collect_tree();
        self.newest_oid =
            self.newest_oid.max(Some(self.inventory.tables.0.keys().next_back().copied().unwrap_or(0)));
        self.context.warn("stopped", stopped::warning(&self.states, &self.inventory, filters));
        !different.is_empty() || !gone.is_empty()
    }

    /// Gives a relation of the stream the name of its topic's table, or returns `None` if it is not captured.
    ///
    /// The stream also shows what has happened between two inventories, such as a table that was renamed and renamed back. `lsn`
    /// is where the transaction of the change commits.
    pub(super) fn route(&mut self, relation: &Relation, lsn: u64, filters: &Filters) -> Option<Relation> {
        let (mut relation, present) = (relation.clone(), self.inventory.topics.get(&relation.oid).cloned());
        let root =
            present.as_ref().map(|topic| &self.states[topic].table).filter(|root| root.oid != relation.oid);
        let oid = root.map_or(relation.oid, |root| root.oid);
        if let Some(root) = root {
            (relation.schema, relation.name) = (root.schema.clone(), root.name.clone());
        }
        let (schema, name) = (&relation.schema, &relation.name);
        let topic = topic_of(self.context.config.text("topic.prefix"), schema, name);
        // A table that was captured until it got an excluded name still has changes under its old one.
        let known = self.state(&topic);
        let stays_excluded =
            self.inventory.excluded.contains(&oid) && (known.table.oid != oid || lsn > known.planned);
        let is_included = filters.allow(&[schema, name]) && !stays_excluded;
        if let Some(missed) = present.filter(|present| *present != topic || !is_included) {
            match &self.states[&missed] {
                state if state.since < lsn => self.repair_gap(&missed),
                state if state.planned < lsn && self.snapshots_new_tables => self.repair(&missed),
                _ => {}
            }
        }
        if !is_included
            || self.inventory.refused.contains(&relation.oid)
            || self.state(&topic).refusal.is_some()
        {
            return None;
        }
        let Some(state) = self.states.get(&topic) else {
            self.edit(&topic).table =
                Definition { schema: schema.clone(), name: name.clone(), oid, ..Definition::default() };
            self.remove(&topic, true);
            return Some(relation);
        };
        let sent = relation.columns.iter().filter(|column| {
            state.table.has_column(&column.name) || filters.allow(&[schema, name, &column.name])
        });
        let former = Vec::from_iter(
            sent.clone().map(|column| column.name.clone()).filter(|name| !state.table.has_column(name)),
        );
        if state.is_gone {
            return Some(relation);
        } else if state.table.oid != oid && (&state.table.schema, &state.table.name) != (schema, name) {
            // The inventory reports the collision.
            return None;
        } else if state.table.oid != oid
            && (state.planned < lsn || state.snapshot.as_ref().is_none_or(|progress| !progress.truncates))
        {
            // The topic gets the rows of another table that had this name.
            if self.sends_truncates && self.snapshots_migrations {
                self.replace(&topic);
            } else {
                self.notify(&topic, Notice::Removed);
                if self.states[&topic].planned < lsn {
                    self.repair(&topic);
                }
            }
        } else if state.planned < lsn && !state.table.fits(sent) {
            self.repair(&topic);
        }
        // The table had this name before an inventory showed it, so its later changes under another name are a gap.
        if self.states[&topic].table.oid == oid && self.states[&topic].since >= lsn {
            self.edit(&topic).since = lsn.saturating_sub(1);
        }
        if former.iter().any(|name| !self.states[&topic].former_columns.contains(name)) {
            self.edit(&topic).former_columns.extend(former);
        }
        Some(relation)
    }

    /// Carries out an operator's request.
    pub(super) fn apply(&mut self, request: &Request) {
        let topics =
            self.states.keys().filter(|topic| request.topics.is_empty() || request.topics.contains(*topic));
        for topic in Vec::from_iter(topics.cloned()) {
            if request.dismiss || request.truncate && !self.states[&topic].is_gone {
                self.edit(&topic).notices.clear();
            }
            if !request.dismiss && !self.states[&topic].is_gone {
                // The deletes since the stop have no events.
                if self.edit(&topic).refusal.take().is_some() && !request.truncate {
                    self.notify(&topic, Notice::Removed);
                }
                self.plan(&topic, Progress { truncates: request.truncate, ..Progress::default() });
                // This supersedes an earlier gap, which would otherwise stop the sinks before the event.
                if request.truncate && self.states[&topic].signal.gap_at > 0 {
                    self.edit(&topic).gap_until = 0;
                    self.signal_truncation(&topic);
                }
            }
        }
    }

    pub(super) fn show_notices(&self) {
        for notice in Notice::ALL {
            let tables = self
                .states
                .values()
                .filter(|state| state.notices.contains(&notice))
                .map(|state| state.table.label());
            let warning = listed(tables).map(|tables| notice.warning(&self.context.name, &tables));
            self.context.warn(&format!("{notice:?}"), warning);
        }
    }

    /// Adds the states that have changed to a batch, and returns whether there are any.
    pub(super) fn store(&mut self, batch: &mut SourceBatch) -> bool {
        if self.changed.is_empty() {
            return false;
        }
        for topic in std::mem::take(&mut self.changed) {
            let partition = state::partition(self.context.config.text("topic.prefix"), &topic);
            batch.set_offset(&partition, json!(self.states.get(&topic)));
        }
        self.show_notices();
        true
    }
}
