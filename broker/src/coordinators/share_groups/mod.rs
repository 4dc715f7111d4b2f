//! The link between the two coordinators of a share group.
//!
//! ```text
//! the group coordinator commits work
//!   ──► a task does it in the share coordinator
//!   ──► the group coordinator marks it done
//! ```
//!
//! A group has a task only while it has work. Every step can be repeated, so the next coordinator simply
//! starts the task again.

mod latest;
pub(crate) mod positions;
mod round;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use ottla_core::{
    env::{Env, until},
    errors::ErrorCode,
    group::{
        messages::{Answer, Request},
        share::{Progress, Start, Work},
    },
    share::state::ShareKey,
};
use parking_lot::Mutex;
use tokio::sync::oneshot;

use self::{positions::Position, round::Rounds};
use super::{groups::Groups, shard::ShardError, share_state::StateClient};
use crate::controller::Common;

/// The initial and the maximum backoff between attempts.
const BACKOFF: [Duration; 2] = [Duration::from_millis(20), Duration::from_secs(1)];

/// The work that remains after an attempt.
type Remaining = Result<Arc<Work>, ShardError>;

/// Initializes and deletes the state of the share groups that this broker coordinates.
pub(crate) struct ShareGroups<E: Env> {
    common: Common<E>,
    groups: Arc<Groups<E>>,
    states: Arc<StateClient<E>>,
    /// The waiters for each group's next attempt. A group has an entry while its task is running.
    waiting: Mutex<BTreeMap<String, Vec<oneshot::Sender<Remaining>>>>,
}

impl<E: Env> ShareGroups<E> {
    pub(crate) fn new(
        common: &Common<E>,
        groups: Arc<Groups<E>>,
        states: Arc<StateClient<E>>,
    ) -> Arc<ShareGroups<E>> {
        Arc::new(ShareGroups { common: common.clone(), groups, states, waiting: Mutex::default() })
    }

    /// Looks for work whenever a coordinator has loaded or the topics have changed.
    pub(crate) async fn run(self: Arc<Self>) {
        while self.common.stopping.run_until_cancelled(self.groups.may_have_work.notified()).await.is_some() {
            let image = self.common.channel.quorum.image();
            for driver in self.groups.running() {
                for group in driver
                    .inspect(|coordinator| coordinator.share_groups_with_work(&image))
                    .unwrap_or_default()
                {
                    self.start(&group);
                }
            }
        }
    }

    /// Makes sure that a group's work is attempted.
    pub(crate) fn start(self: &Arc<Self>, group: &str) {
        drop(self.next_attempt(group));
    }

    /// Waits for up to `within` until the work that remains after an attempt satisfies `is_done`. If this
    /// returns `false`, the work continues in the background.
    pub(crate) async fn wait(
        self: &Arc<Self>,
        group: &str,
        within: Duration,
        is_done: &(dyn Fn(&Work) -> bool + Sync),
    ) -> bool {
        let deadline = self.common.env.now() + within;
        loop {
            match until(self.common.env.sleep_until(deadline), self.next_attempt(group)).await {
                Some(Ok(Ok(work))) if is_done(&work) => return true,
                None | Some(Err(_) | Ok(Err(ShardError::NotCoordinator))) => return false,
                Some(Ok(_)) => {}
            }
        }
    }

    /// Commits the start offsets of a new subscription in the group coordinator. The member then receives all
    /// records produced after the response, whichever task initializes the partitions. Then waits for one
    /// attempt at the initialization, for up to `within` in total.
    ///
    /// # Errors
    /// The start offsets may not be committed, so the subscription must not be acknowledged.
    pub(crate) async fn subscribe(self: &Arc<Self>, group: &str, within: Duration) -> Result<(), ShardError> {
        let Common { env, metrics, .. } = &self.common;
        let began = env.now();
        let work = self.choose_starts(group, within).await.inspect_err(|_| self.start(group))?;
        if work.initialize.iter().any(|(_, due)| due.start == Start::Latest) {
            let name = &group[..group.floor_char_boundary(255)];
            let warning = format!(
                "share group {name:?} has subscribed to partitions whose leaders do not report their ends: it starts \
                 there once they do, and does not get the records that arrive until then"
            );
            metrics.warn_once(&warning, env.now());
        }
        self.wait(group, within.saturating_sub(env.now().since(began)), &|_| true).await;
        Ok(())
    }

    async fn choose_starts(&self, group: &str, within: Duration) -> Remaining {
        let work = self.advance(group, Progress::default()).await?;
        if latest::unchosen(&work).is_empty() {
            return Ok(work);
        }
        let (image, now) = (self.common.channel.quorum.image(), self.common.clock.wall(&self.common.env));
        let found = until(self.common.env.sleep(within), latest::look_up(&self.common, group, &work)).await;
        let mut found = found.unwrap_or_default();
        found.postpone_unknown(&work, &image, now);
        self.advance(group, found.progress).await
    }

    /// Returns the start offset and the lag of each share partition, in order.
    pub(crate) async fn positions(&self, keys: &[ShareKey]) -> Vec<Result<Position, ErrorCode>> {
        positions::positions(&self.common, &self.states, keys).await
    }

    fn next_attempt(self: &Arc<Self>, group: &str) -> oneshot::Receiver<Remaining> {
        let (sender, receiver) = oneshot::channel();
        let mut waiting = self.waiting.lock();
        let has_task = waiting.contains_key(group);
        waiting.entry(group.to_owned()).or_default().push(sender);
        drop(waiting);
        if !has_task {
            self.common.env.spawn("share-group-work", self.clone().work(group.to_owned()));
        }
        receiver
    }

    async fn work(self: Arc<Self>, group: String) {
        let Common { env, stopping, metrics, .. } = &self.common;
        let mut rounds = Rounds::new(&self.common, &self.states, &group);
        let (mut is_done, mut pause) = (false, BACKOFF[0]);
        while let Some(waiters) = self.take_waiters(&group, is_done) {
            let attempted = stopping.run_until_cancelled(self.attempt(&group, &mut rounds)).await;
            let remaining = attempted.unwrap_or(Err(ShardError::NotCoordinator));
            is_done = match &remaining {
                Ok(work) => work.is_empty(),
                Err(why) => *why == ShardError::NotCoordinator,
            };
            for waiter in waiters {
                // The waiter may have timed out.
                let _ = waiter.send(remaining.clone());
            }
            if is_done {
                continue;
            }
            if let Some(why) = rounds.failure.take().filter(|_| pause == BACKOFF[1]) {
                metrics.warn_once(
                    &format!("a share group waits for its state to be initialized or deleted: {why}"),
                    env.now(),
                );
            }
            stopping.run_until_cancelled(env.sleep(pause)).await;
            pause = (2 * pause).min(BACKOFF[1]);
        }
    }

    /// Takes the waiters for the next attempt. Returns `None` if there is neither work nor a waiter, which
    /// ends the task.
    fn take_waiters(&self, group: &str, is_done: bool) -> Option<Vec<oneshot::Sender<Remaining>>> {
        let mut waiting = self.waiting.lock();
        let waiters = std::mem::take(waiting.get_mut(group)?);
        if is_done && waiters.is_empty() {
            waiting.remove(group);
            return None;
        }
        Some(waiters)
    }

    async fn attempt(&self, group: &str, rounds: &mut Rounds<'_, E>) -> Remaining {
        // Like every response, this one waits until its records are committed. So no state epoch is used that
        // a successor could issue again.
        let mut work = self.advance(group, Progress::default()).await?;
        if work.is_empty() {
            return Ok(work);
        }
        let mut latest = latest::look_up(&self.common, group, &work).await;
        if !latest.progress.chosen.is_empty() || !latest.progress.found_since.is_empty() {
            work = self.advance(group, std::mem::take(&mut latest.progress)).await?;
        }
        let progress = rounds.attempt(&work, latest).await;
        self.common.env.race("a share group's state has changed, and its coordinator does not know").await;
        self.advance(group, progress).await
    }

    async fn advance(&self, group: &str, progress: Progress) -> Remaining {
        let driver = self.groups.coordinator(group)?;
        let request = Request::AdvanceShare(group.to_owned(), progress, self.common.channel.quorum.image());
        match driver.ask(request).await? {
            Answer::Work(work) => Ok(Arc::new(work)),
            other => unreachable!("unexpected response: {other:?}"),
        }
    }
}
