//! Brings stores up to date: from the task's file as far as that goes, and then from the changelogs.

use ottla_base::{env::Env, types::Mono};
use ottla_client::{
    batches::{Event, Place},
    position::LogPosition,
};

use super::{
    definitions,
    fetching::lost,
    progress::Note,
    tail::Action,
    task::{Phase, Purpose, Task},
    worker::{Setback, Worker},
};
use crate::{
    Error, ErrorKind, Guarantee, Result, Schedule, TaskId,
    engine::{Graph, StoreId},
    store::{
        Row, Rows, Store, View,
        database::{Checkpoint, Saved},
    },
};

/// How long a changelog keeps tombstones, in milliseconds. A copy that is older may have rows whose deletion it would never see.
pub(super) const TOMBSTONES_LAST: i64 = 7 * 86_400_000;
/// Stands in for a `delete.retention.ms` that the user may not read, of a global table's topic. A changelog that was current this
/// recently needs no lookup.
const TOMBSTONES_LAST_ASSUMED: i64 = 60_000;

impl Task {
    fn is_restored(&self) -> bool {
        self.feeds
            .iter()
            .filter(|feed| feed.store().is_some())
            .all(|feed| feed.target.is_some_and(|target| target <= feed.backlog.position))
    }

    pub(super) fn run_if_restored(&mut self, graph: &Graph, now: Mono) {
        if let Phase::Restoring(progress) = &self.phase
            && self.is_restored()
        {
            // In a rolling upgrade or after a rollback, release 0.3.0 has changed rows without their contributions.
            if !progress.entries.is_empty() && progress.note(Note::Contributions).is_none() {
                for at in &graph.part(self.id).contributions {
                    graph.contributions[*at].invalidate(&mut self.stores);
                    self.has_uncommitted = true;
                }
            }
            let alarm = |at: &usize| match graph.punctuators[*at].schedule {
                Schedule::WallClock(interval) => Some((
                    *at,
                    Mono(now.0.saturating_add(interval.as_nanos().try_into().unwrap_or(u64::MAX))),
                )),
                Schedule::StreamTime(_) => None,
            };
            self.active_at = now;
            (self.phase, self.alarms) =
                (Phase::Running, graph.part(self.id).punctuators.iter().filter_map(alarm).collect());
        }
    }

    /// A task without offsets reads its input from the start, which would count records twice if it has state.
    fn require_no_state(&self, application: &str) -> Result<()> {
        let (mut rows, input) = (Rows::default(), &self.feeds[0].backlog.place);
        for store in &self.stores {
            store.scan(View::Latest, &[], None, 1, &mut rows)?;
            if 0 < rows.len() {
                let message = format!(
                    "the task has state, but its offsets have expired or were deleted. Stop all instances. To keep the state, set offsets with \
                     `ottla group reset-offsets {application} --topic TOPIC --to-latest --execute` or another target; to rebuild it from the input, delete the application's internal topics"
                );
                return Err(Error::new(ErrorKind::DataLost, message).at(&input.0, input.1, 0));
            }
        }
        Ok(())
    }

    /// Commits what the global tables have read. They need no transaction, because their topics are their changelogs.
    ///
    /// `heard_at` says when a partition's leader last responded, by the wall clock.
    pub(super) fn settle_global(&mut self, heard_at: impl Fn(&Place) -> Option<i64>) {
        for store in &mut self.stores {
            store.changes(|_, _, _| {});
            store.commit();
        }
        self.feeds
            .iter_mut()
            .filter(|feed| feed.end.is_some_and(|end| end <= feed.backlog.position))
            .for_each(|feed| feed.current_at = heard_at(&feed.backlog.place).unwrap_or(feed.current_at));
        self.has_unsaved |= std::mem::take(&mut self.has_uncommitted);
        if self.is_restored() {
            self.phase = Phase::Running;
        }
    }
}

impl<E: Env> Worker<E> {
    pub(super) fn is_on_disk(&self, store: StoreId) -> bool {
        self.directory.is_some()
            && !self.shared.config.stores_in_memory.contains(&self.shared.topology.0.stores[store].name)
    }

    /// Has a task's stores continue from its last checkpoint.
    pub(super) fn load(&self, task: &mut Task) -> Result<()> {
        for feed in &mut task.feeds {
            feed.current_at = self.env.wall().0;
            let Some((store, database)) =
                feed.store().filter(|store| self.is_on_disk(*store)).zip(task.database.as_ref())
            else {
                continue;
            };
            let name = &self.shared.topology.0.stores[store].name;
            database.attach(name, &mut task.stores[store])?;
            feed.definition = database.definition(name)?;
            if let Some(Checkpoint { position, at }) = database.checkpoint(name, feed.backlog.place.1)? {
                feed.current_at = at;
                feed.restart_at(position);
            }
        }
        Ok(())
    }

    /// Writes a task's checkpoint. It must have no uncommitted changes.
    pub(super) async fn save(&mut self, task: &mut Task) -> Result<()> {
        let Some(database) = task.database.as_ref().filter(|_| task.has_unsaved) else { return Ok(()) };
        let (shared, env) = (self.shared.clone(), self.env.clone());
        let mut saved = Vec::new();
        for (id, store) in task.stores.iter_mut().enumerate().filter(|(id, _)| self.is_on_disk(*id)) {
            let feeds = task.feeds.iter().filter(|feed| feed.store() == Some(id));
            let positions: Vec<_> = feeds
                .map(|feed| {
                    (
                        feed.backlog.place.1,
                        Checkpoint { position: feed.history.at(feed.applied()), at: feed.current_at },
                    )
                })
                .collect();
            if !positions.is_empty() {
                let spec = &shared.topology.0.stores[id];
                let of_rows = task
                    .feeds
                    .iter()
                    .find(|feed| feed.store() == Some(id))
                    .and_then(|feed| feed.definition.as_deref());
                let definition = of_rows.or((task.id == TaskId::Global).then_some(spec.definition.as_str()));
                saved.push(Saved { name: &spec.name, store, positions, definition });
            }
        }
        let pause = move || -> std::pin::Pin<Box<dyn Future<Output = ()> + Send>> {
            let env = env.clone();
            Box::pin(async move { env.yield_now().await })
        };
        database.save(&mut saved, &pause).await?;
        task.has_unsaved = false;
        Ok(())
    }

    /// Empties a store whose rows cannot be brought up to date, because compaction may have removed a tombstone that it has not seen.
    /// Returns whether it has, and so has to be fetched from the start.
    pub(super) async fn is_outdated(
        &mut self,
        id: TaskId,
        at: usize,
        event: &Event,
    ) -> Result<bool, Setback> {
        let (shared, wall) = (self.shared.clone(), self.env.wall().0);
        let task = &self.tasks[&id];
        let feed = &task.feeds[at];
        let Some(store) = feed.store() else { return Ok(false) };
        let (is_global, position) = (id == TaskId::Global, feed.backlog.fetched.max(feed.applied()));
        let (start, is_behind, has_gap) = match event {
            Event::Fetched(fetched) => {
                (fetched.start, position < fetched.last_stable, fetched.has_gap(position))
            }
            Event::OutOfRange { start, .. } => (*start, true, false),
            Event::Failed(_) => return Ok(false),
        };
        // A global table has no changelog, so with other types it is simply read again.
        let is_retyped = is_global
            && feed.definition.as_ref().is_some_and(|old| *old != shared.topology.0.stores[store].definition);
        let is_resumed = position > 0 && feed.end.is_none();
        let mut is_outdated = is_retyped || is_global && is_resumed && position < start;
        let age = wall - feed.current_at;
        let may_lack_deletions = is_behind
            && (is_resumed || has_gap && task.phase == Phase::Running)
            && (is_global || age > TOMBSTONES_LAST_ASSUMED);
        if !is_outdated && may_lack_deletions {
            let Some(lifetime) = self.tombstones_last(id, at).await? else { return Ok(true) };
            is_outdated = age > lifetime / 10 * 9;
        }
        if is_outdated {
            self.empty_store(id, store).await?;
        }
        Ok(is_outdated)
    }

    /// Returns the `delete.retention.ms` of a store's topic. If that cannot be looked up now, the feed is paused.
    async fn tombstones_last(&mut self, id: TaskId, at: usize) -> Result<Option<i64>, Setback> {
        let feed = &self.tasks[&id].feeds[at];
        if feed.tombstones_last.is_none() {
            let topic = &feed.backlog.place.0;
            let assumed = if id == TaskId::Global { TOMBSTONES_LAST_ASSUMED } else { TOMBSTONES_LAST };
            match self.client.tombstone_lifetime(topic).await {
                Ok(lifetime) => {
                    self.feed(id, at).tombstones_last = Some(lifetime.map_or(assumed, crate::engine::millis))
                }
                Err(error) => {
                    self.unless_passing(error, &format!("the settings of the topic {topic} cannot be read"))?;
                    let now = self.env.now();
                    self.feed(id, at).pause(now);
                }
            }
        }
        Ok(self.feed(id, at).tombstones_last)
    }

    /// Has a store restored in full.
    pub(super) async fn empty_store(&mut self, id: TaskId, store: StoreId) -> Result<()> {
        let (shared, wall) = (self.shared.clone(), self.env.wall().0);
        let task = self.tasks.get_mut(&id).expect("a task that is closed is not fetched");
        let name = &shared.topology.0.stores[store].name;
        tracing::info!("the store {name} of task {id} is out of date, and is restored in full");
        task.stores[store] = Store::new();
        for feed in task.feeds.iter_mut().filter(|feed| feed.store() == Some(store)) {
            feed.restart_at(LogPosition::at(0));
            feed.positions.clear();
            if let Some(tail) = &mut feed.tail {
                tail.reset();
            }
            (feed.target, feed.current_at, feed.definition) = (None, wall, None);
        }
        if id == TaskId::Global {
            task.phase = Phase::Restoring(super::progress::Progress::unknown());
            (task.is_waiting, task.unreadable) = (false, None);
            self.pending.retain(|(waiting, ..)| *waiting != id);
        }
        if let Some(database) = &task.database {
            database.wipe(name).await?;
        }
        Ok(())
    }

    /// Applies what has been fetched of a changelog.
    pub(super) async fn restore(
        &mut self,
        id: TaskId,
        at: usize,
        high_watermark: i64,
    ) -> Result<(), Setback> {
        let task = self.tasks.get_mut(&id).expect("a task that is closed is not fetched");
        let feed = &mut task.feeds[at];
        // With transactions, the offset from which a changelog must have no record.
        let mut exact_end = i64::MAX;
        if let Phase::Restoring(progress) = &task.phase
            && feed.store().is_some()
        {
            let stored = progress.changelog(&feed.backlog.place.0).map(|end| end.offset);
            let committed = stored.unwrap_or(0);
            let end = if id == TaskId::Global { feed.end.unwrap_or(0) } else { high_watermark };
            // A task that writes without transactions has to know every record before its own, also markers.
            let is_exact = progress.is_exact && self.shared.config.guarantee == Guarantee::ExactlyOnce;
            let applied = feed.tail.as_ref().map_or(0, |tail| tail.applied);
            let is_at_least_once = self.shared.config.guarantee == Guarantee::AtLeastOnce
                || progress.number(Note::Commit).is_some();
            // The marker of a transaction always follows its committed end.
            let has_tail = id != TaskId::Global && !progress.is_exact && committed < end;
            if is_at_least_once && has_tail && feed.target.is_none() {
                let (topic, partition) = &feed.backlog.place;
                tracing::warn!(
                    "{topic}-{partition} has records from offset {committed} on that no commit covers, so its store may count records twice or lack rows. Guarantee::ExactlyOnce prevents that"
                );
            }
            let target = *feed.target.get_or_insert(if is_exact {
                // An open transaction of an earlier owner is not waited for.
                stored.map_or(0, |stored| stored.max(feed.end.unwrap_or(0)))
            } else {
                committed.max(end).max(applied)
            });
            exact_end = stored.filter(|_| is_exact).unwrap_or(i64::MAX);
            let now = self.env.now();
            if high_watermark >= target {
                feed.short_since = None;
            } else if super::fetching::BEYOND_PATIENCE <= now.since(*feed.short_since.get_or_insert(now)) {
                let what = format_args!(
                    "the changelog has lost records: it was committed up to offset {target}, and now ends at {high_watermark}"
                );
                return Err(lost(feed, &self.shared.config.application_id, what).into());
            } else if high_watermark <= feed.backlog.fetched {
                // A fetch session says nothing more about a partition that does not change.
                feed.pause(now);
            }
        }
        let Purpose::Changelog(store) = feed.purpose else { return Ok(()) };
        while feed.backlog.fill()? {
            let ((offset, action), length) = feed.backlog.with_next(|input| {
                let action = feed.tail.as_mut().map_or(Action::Apply, |tail| tail.check(input));
                if action != Action::Apply {
                    return (input.offset, action);
                }
                let row = input.record.value.map(|value| Row { value, time: input.timestamp });
                task.stores[store].restore(input.record.key.unwrap_or_default(), row);
                for (name, value) in input.record.headers() {
                    match (name, value) {
                        (definitions::HEADER, Some(text)) => {
                            feed.definition = Some(String::from_utf8_lossy(text).into_owned())
                        }
                        (super::rewinds::HEADER, Some(text)) => feed.positions = text.into(),
                        _ => {}
                    }
                }
                (input.offset, action)
            })?;
            feed.backlog.pass(offset, length);
            feed.is_ahead |= offset >= exact_end;
            match action {
                Action::Apply => (task.restored, task.has_unsaved) = (task.restored + 1, true),
                Action::Skip => {}
                Action::Rebuild => return Ok(self.empty_store(id, store).await?),
            }
        }
        if feed.end.is_some_and(|end| end <= feed.backlog.position) {
            feed.current_at = self.env.wall().0;
        }
        if !matches!(task.phase, Phase::Restoring(_)) || !task.is_restored() {
            return Ok(());
        }
        task.check_definitions(&self.shared.topology.0, &self.shared.config)?;
        self.require_no_rewind(id).await?;
        let task = self.tasks.get_mut(&id).expect("a task that is closed is not fetched");
        task.run_if_restored(&self.shared.topology.0, self.env.now());
        let has_offsets = task.feeds[..task.inputs].iter().any(|feed| feed.committed.is_some());
        if !has_offsets && self.shared.config.guarantee == Guarantee::ExactlyOnce {
            task.require_no_state(&self.shared.config.application_id)?;
        }
        Ok(())
    }
}
