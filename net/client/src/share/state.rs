//! The state that a share consumer has in common with its tasks.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Mutex, MutexGuard},
    time::Duration,
};

use ottla_base::{
    collect::CollectTree,
    env::Env,
    types::{Mono, Uuid},
};
use ottla_net::wire::Str;
use tokio::sync::Notify;

use super::{
    config::ShareConfig,
    locks::Locks,
    record::{Partition, ShareRecord},
};
use crate::{Client, ClientError, NO_PANIC};

/// How long retriable failures may last before a poll reports them. It covers the restart of a broker.
const RETRY_QUIETLY_FOR: Duration = Duration::from_secs(10);

pub(super) struct Shared<E: Env> {
    pub(super) client: Client<E>,
    pub(super) config: ShareConfig,
    pub(super) group: Str,
    pub(super) member_id: Str,
    state: Mutex<State>,
    /// Notifies all waiters of records, outcomes, failures and the end of a task.
    pub(super) progress: Notify,
    /// Notifies all waiters of polls, acknowledgements and new routes.
    pub(super) work: Notify,
    /// Notifies the router that the assignment or a leader may have changed.
    pub(super) reroute: Notify,
    closing: Notify,
}

#[derive(Default)]
pub(super) struct State {
    pub(super) locks: Locks,
    /// The partitions that the coordinator has assigned.
    pub(super) assignment: BTreeSet<Partition>,
    /// Those of them whose leader is known.
    pub(super) routes: BTreeMap<Partition, Route>,
    /// The leaders for which a session's task runs.
    pub(super) sessions: BTreeSet<i32>,
    pub(super) demand: Option<Demand>,
    /// When the application last polled or acknowledged.
    pub(super) active_at: Mono,
    /// The leaders that have a fetch under way.
    pub(super) fetching: BTreeSet<i32>,
    pub(super) is_closing: bool,
    /// All sessions are closed, and the member has left the group or has given that up.
    pub(super) is_closed: bool,
    /// When the failures of each source began.
    failing_since: BTreeMap<Source, Mono>,
    /// The failures for the next polls to return.
    pub(super) failures: BTreeMap<Source, ClientError>,
    last_id: u64,
}

#[derive(Clone, PartialEq, Eq)]
pub(super) struct Route {
    pub(super) topic: Str,
    pub(super) leader: i32,
}

/// A poll's wish for records. It outlasts a poll that is dropped, so that short polls make progress.
#[derive(Clone, Copy)]
pub(super) struct Demand {
    /// Each leader is asked at least once for each poll.
    pub(super) poll_id: u64,
    pub(super) until: Mono,
    pub(super) records_max: i32,
    /// No other leader is asked until this one has responded.
    pub(super) first: Option<i32>,
}

/// What has failed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Source {
    Coordinator,
    Metadata,
    Leader(i32),
    /// A batch could not be read.
    Batch,
}

impl State {
    /// Returns a new id for a poll or a fetch.
    pub(super) fn next_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    /// Takes what a poll returns, if there is anything. A failure comes first, or records could hide it for ever.
    pub(super) fn take_polled(
        &mut self,
        max: usize,
        now: Mono,
    ) -> Option<Result<Vec<ShareRecord>, ClientError>> {
        let polled = match self.failures.pop_first() {
            Some((_, failure)) => Err(failure),
            None => Ok(Some(self.locks.take_ready(max, now)).filter(|records| !records.is_empty())?),
        };
        (self.active_at, self.demand) = (now, None);
        Some(polled)
    }

    /// The partitions to fetch from a leader, with the names of their topics.
    pub(super) fn routed_to(&self, leader: i32) -> BTreeMap<Partition, Str> {
        let own = self.routes.iter().filter(|(_, route)| route.leader == leader);
        own.map(|(partition, route)| (*partition, route.topic.clone())).collect_tree()
    }

    pub(super) fn has_route_to(&self, leader: i32) -> bool {
        self.routes.values().any(|route| route.leader == leader)
    }

    /// Forgets the failures of a source that works again.
    pub(super) fn recover(&mut self, source: Source) {
        self.failing_since.remove(&source);
        self.failures.remove(&source);
    }
}

impl<E: Env> Shared<E> {
    pub(super) fn new(client: Client<E>, config: ShareConfig) -> Shared<E> {
        let member_id = Uuid::from_random(|| client.env().random_u64()).to_string();
        Shared {
            group: Str::from(config.group.as_str()),
            member_id: Str::from(member_id.as_str()),
            state: Mutex::new(State { active_at: client.env().now(), ..State::default() }),
            client,
            config,
            progress: Notify::new(),
            work: Notify::new(),
            reroute: Notify::new(),
            closing: Notify::new(),
        }
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect(NO_PANIC)
    }

    pub(super) fn now(&self) -> Mono {
        self.client.env().now()
    }

    /// Whether the application has polled or acknowledged recently enough.
    pub(super) fn is_active(&self, state: &State) -> bool {
        self.now() < state.active_at + self.config.poll_interval_max
    }

    /// Calls `look` now and after each notification, until it returns something.
    pub(super) async fn wait<T>(&self, notify: &Notify, mut look: impl FnMut(&mut State) -> Option<T>) -> T {
        loop {
            let notified = notify.notified();
            let found = look(&mut self.state());
            match found {
                Some(found) => return found,
                None => notified.await,
            }
        }
    }

    /// Notes a failure that will be retried. A poll returns it if it is not retriable, or has lasted.
    pub(super) fn fail(&self, source: Source, error: ClientError) {
        self.client.note_retry(&error);
        let (now, mut state) = (self.now(), self.state());
        let since = *state.failing_since.entry(source).or_insert(now);
        if !error.is_retriable() || since + RETRY_QUIETLY_FOR <= now {
            state.failures.insert(source, error);
            self.progress.notify_waiters();
        }
    }

    /// Makes the tasks send the waiting acknowledgements, close the sessions and leave the group.
    pub(super) fn begin_closing(&self) {
        let mut state = self.state();
        (state.is_closing, state.demand) = (true, None);
        state.locks.flush();
        drop(state);
        self.closing.notify_waiters();
        self.work.notify_waiters();
    }

    pub(super) async fn until_closing(&self) {
        self.wait(&self.closing, |state| state.is_closing.then_some(())).await;
    }
}
