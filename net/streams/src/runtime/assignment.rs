//! Opens, starts and closes tasks as the group decides.

use std::time::Duration;

use ottla_base::{
    collect::CollectTree,
    env::{Env, until},
    planted,
    types::Mono,
};
use ottla_client::{ClientError, ErrorCode, batches::Place, group::Membership, position::LogPosition};

use super::{
    Tasks,
    progress::Progress,
    task::{Feed, Phase, Purpose, Task},
    worker::{Setback, Worker},
};
use crate::{Result, TaskId, store::Store};

const PARKED_FOR: Duration = Duration::from_secs(15);

impl<E: Env> Worker<E> {
    /// This instance's identity for a commit, unless the membership that its tasks belong to has ended.
    pub(super) fn membership(&self) -> Result<Membership, Setback> {
        let standing = self.shared.standing.lock();
        let is_current = standing.generation == self.generation && standing.assigned.is_some();
        let group = self.shared.config.application_id.clone();
        let member = is_current.then(|| Membership {
            group,
            member: self.id.to_string(),
            generation: standing.epoch,
            instance: None,
        });
        member.ok_or(Setback::Retry(ClientError::Misuse("it has to join its group again".into())))
    }

    pub(super) async fn follow_assignment(&mut self) -> Result<(), Setback> {
        self.check_cluster().await?;
        let (generation, assigned) = {
            let mut standing = self.shared.standing.lock();
            standing.failure.clone().map_or(Ok(()), Err)?;
            let is_settled = standing.assigned.as_ref().is_none_or(|assigned| {
                *assigned == standing.held
                    && *assigned == self.roles()
                    && !(standing.is_ready && self.lacks_basics())
            });
            if standing.generation == self.generation && is_settled {
                return Ok(());
            }
            if let Some(assigned) = standing.assigned.clone() {
                standing.held.active.extend(&assigned.active);
                standing.held.standby.extend(&assigned.standby);
            }
            (standing.generation, standing.assigned.clone())
        };
        if generation != self.generation {
            self.generation = generation;
            self.roll_back();
        }
        // Between memberships the tasks keep their state, because they will probably come back.
        let Some(assigned) = assigned else { return Ok(()) };
        if !self.roles().active.is_subset(&assigned.active) {
            self.commit().await?;
        }
        for id in self.tasks.keys().copied().filter(|id| *id != TaskId::Global).collect::<Vec<_>>() {
            let task = self.tasks.get_mut(&id).expect("it was just listed");
            match (assigned.active.contains(&id), assigned.standby.contains(&id)) {
                (true, _) if task.phase == Phase::Standby => task.phase = Phase::Starting,
                (false, true) if task.phase != Phase::Standby => {
                    task.phase = Phase::Standby;
                    task.roll_back();
                    self.pending.retain(|(waiting, ..)| *waiting != id);
                }
                (false, false) => self.park(id).await?,
                _ => {}
            }
        }
        let mut wanted: Vec<_> = assigned
            .active
            .iter()
            .map(|id| (*id, Phase::Starting))
            .chain(assigned.standby.iter().map(|id| (*id, Phase::Standby)))
            .collect();
        wanted.retain(|(id, _)| !self.tasks.contains_key(id));
        {
            let mut standing = self.shared.standing.lock();
            if standing.generation == generation && standing.held != assigned {
                standing.held = assigned;
                self.shared.wakes_member.notify_one();
            }
        }
        let lacks_basics = self.lacks_basics() && self.shared.standing.lock().is_ready;
        if (lacks_basics || !wanted.is_empty()) && self.start_at <= self.env.now() {
            self.commit().await?;
            self.look_up_topics().await?;
            if !self.shared.topology.0.global.stores.is_empty() && !self.tasks.contains_key(&TaskId::Global) {
                wanted.push((TaskId::Global, Phase::Restoring(Progress::unknown())));
            }
            for (id, phase) in wanted {
                let task = match self.parked.remove(&id) {
                    Some((task, _)) => Task { phase, ..task },
                    None => self.open(id, phase)?,
                };
                if let Some(database) = &task.database {
                    database.drain().await?;
                }
                self.tasks.insert(id, task);
            }
        }
        Ok(())
    }

    fn roles(&self) -> Tasks {
        let of = |is_standby: bool| {
            self.tasks
                .values()
                .filter(|task| task.id != TaskId::Global && (task.phase == Phase::Standby) == is_standby)
                .map(|task| task.id)
                .collect_tree()
        };
        Tasks { active: of(false), standby: of(true) }
    }

    /// Closes the tasks that should now read other partitions. They are opened again in the next turn.
    pub(super) async fn close_outgrown(&mut self) -> Result<()> {
        let outgrown = self.tasks.values().filter(|task| self.is_outgrown(task));
        for id in outgrown.map(|task| task.id).collect::<Vec<_>>() {
            self.park(id).await?;
            self.close_parked(Mono::NEVER).await?;
        }
        Ok(())
    }

    fn is_outgrown(&self, task: &Task) -> bool {
        let wanted = self.topics.inputs_of(&self.shared.topology.0, task.id);
        wanted.iter().any(|wanted| task.feeds.iter().all(|feed| feed.backlog.place != wanted.backlog.place))
// A topic that a pattern has matched may be deleted.
|| wanted.len() < task.inputs && self.shared.topology.0.part(task.id).sources.iter().any(|at| self.shared.topology.0.sources[*at].pattern.is_some())
    }

    /// Whether the instance needs partition counts for queries, or has global tables to open.
    fn lacks_basics(&self) -> bool {
        !self.topics.are_known()
            || !self.shared.topology.0.global.stores.is_empty() && !self.tasks.contains_key(&TaskId::Global)
    }

    fn open(&self, id: TaskId, phase: Phase) -> Result<Task, Setback> {
        let (graph, config) = (&self.shared.topology.0, &self.shared.config);
        let (part, application, mut feeds) =
            (graph.part(id), &config.application_id, self.topics.inputs_of(graph, id));
        let inputs = feeds.len();
        if inputs == 0 {
            return Err(Setback::Retry(ClientError::Broker(
                ErrorCode::UnknownTopicOrPartition,
                format!("the partitions of task {id} are not known yet"),
            )));
        }
        if let TaskId::Of(_, partition) = id {
            feeds.extend(part.stores.iter().map(|store| {
                Feed::new(
                    Purpose::Changelog(*store),
                    (graph.changelog(*store, application).into(), partition),
                )
            }));
        }
        let is_on_disk = part.stores.iter().any(|store| self.is_on_disk(*store));
        let database =
            self.directory.as_ref().filter(|_| is_on_disk).map(|directory| directory.open(id)).transpose()?;
        let mut task = Task::new(graph, id, phase, feeds, database);
        self.load(&mut task)?;
        tracing::info!("{application} has the task {id}");
        Ok(task)
    }

    /// Saves a task's committed state, and stops working on it. It stays open for a while, because the group takes a task away before it
    /// gives it back in the other role.
    pub(super) async fn park(&mut self, id: TaskId) -> Result<()> {
        let Some(mut task) = self.tasks.remove(&id) else { return Ok(()) };
        self.pending.retain(|(waiting, ..)| *waiting != id);
        self.stop_fetching(id);
        task.stores.iter_mut().for_each(Store::roll_back);
        self.save(&mut task).await?;
        task.roll_back();
        task.feeds.iter_mut().for_each(|feed| feed.seek(feed.backlog.position));
        self.parked.insert(id, (task, self.env.now() + PARKED_FOR));
        Ok(())
    }

    /// Closes the parked tasks whose time ends by `until`.
    pub(super) async fn close_parked(&mut self, until: Mono) -> Result<()> {
        while let Some(id) = self.parked.iter().find(|(_, (_, end))| *end <= until).map(|(id, _)| *id) {
            let (Task { stores, database, .. }, _) = self.parked.remove(&id).expect("it was just found");
            drop(stores);
            if let Some(database) = database {
                database.close().await?;
            }
        }
        Ok(())
    }

    /// Fetches the committed offsets of the tasks that need them.
    pub(super) async fn start_tasks(&mut self) -> Result<(), Setback> {
        let starting = self.tasks.values().filter(|task| task.phase == Phase::Starting);
        let places: Vec<Place> = starting
            .flat_map(|task| &task.feeds[..task.inputs])
            .map(|feed| feed.backlog.place.clone())
            .collect();
        if places.is_empty() || self.membership().is_err() {
            return Ok(());
        }
        if self.writer.is_none() {
            self.look_up_topics().await?;
            self.writer = Some(
                self.open_writer().await.map_err(|error| self.judge(error, "transactions cannot begin"))?,
            );
        }
        self.start_at = self.env.now() + Duration::from_millis(100);
        let Ok(member) = self.membership() else { return Ok(()) };
        // Running tasks must not wait for a coordinator that is slow.
        let offsets =
            match until(self.env.sleep(Duration::from_secs(5)), self.group.stable_offsets(&member, &places))
                .await
            {
                Some(Ok(offsets)) => offsets,
                Some(Err(error)) => {
                    return self.unless_passing(error, "the committed offsets cannot be read");
                }
                None => return Ok(()),
            };
        let unreadable = offsets.values().filter_map(|offset| offset.clone().err());
        unreadable
            .into_iter()
            .try_for_each(|error| self.unless_passing(error, "the committed offsets cannot be read"))?;
        let mut unchecked = Vec::new();
        for task in self.tasks.values_mut().filter(|task| task.phase == Phase::Starting) {
            let of = |feed: &Feed| offsets.get(&feed.backlog.place)?.as_ref().ok();
            let Some(committed) = task.feeds[..task.inputs].iter().map(of).collect::<Option<Vec<_>>>() else {
                continue;
            };
            let all: Vec<Option<Progress>> =
                committed.iter().map(|(_, metadata)| Progress::parse(metadata)).collect();
            let mut progress = all.iter().flatten().next().cloned().unwrap_or(Progress::unknown());
            progress.is_exact &= all.iter().all(|other| *other == all[0]);
            planted!("streams/skips-the-changelog": progress = Progress { entries: Default::default(), is_exact: true, ..progress });
            let graph = &self.shared.topology.0;
            let has_commit = all.iter().any(Option::is_some);
            for ((feed, (position, _)), own) in task.feeds.iter_mut().zip(committed).zip(&all) {
                // A commit covers all inputs, but a pattern may match a topic that is new since.
                let is_named = feed.source().is_some_and(|source| graph.sources[source].pattern.is_none());
                feed.is_moved = own.is_none() && (position.offset >= 0 || has_commit && is_named);
                feed.committed = Some(position.offset).filter(|offset| 0 <= *offset);
                feed.restart_at(LogPosition {
                    topic_id: feed.topic_id(),
                    offset: position.offset.max(0),
                    ..*position
                });
            }
            self.repartitions.resume(graph, task.id, &self.shared.config.application_id, &progress);
            task.resume_changelogs(&progress);
            task.resume_from(graph, &progress);
            task.resume_merges(&progress, |source| {
                let is_merged = graph.flow.is_merged(source) && !self.topics.is_ordered(graph, source);
                is_merged.then(|| self.topics.writers(graph, source) as usize)
            });
            self.is_definition_changed |= super::definitions::has_changed(graph, task.id, &progress);
            self.partitioning.take_over(graph, task.id, all.iter().flatten().next());
            task.phase = Phase::Restoring(progress);
            if task.feeds.iter().any(|feed| feed.is_moved) {
                // Only the changelogs say how far the state has come, and not the task's file.
                let stores = task
                    .feeds
                    .iter()
                    .filter(|feed| feed.positions.is_empty() && feed.applied() > 0)
                    .filter_map(Feed::store);
                unchecked.extend(stores.map(|store| (task.id, store)));
            }
            task.run_if_restored(&self.shared.topology.0, self.env.now());
        }
        for (id, store) in unchecked {
            self.empty_store(id, store).await?;
        }
        Ok(())
    }
}
