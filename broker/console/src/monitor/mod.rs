//! Samples the cluster while pages are open. Health, charts and the figures in long lists come from here.

mod history;
mod snapshot;
mod surroundings;

use std::{sync::Arc, time::Duration};

use ottla_admin::{nodes::Nodes, status::Minimums};
use ottla_base::{env::until, types::Mono};
use ottla_client::{Client, Env};
use parking_lot::Mutex;
use tokio::sync::watch;

pub(crate) use self::{
    history::{GroupHistory, History},
    snapshot::{Snapshot, list_groups},
};
use crate::services::Services;

/// Sampling goes on for so long after a page was last requested.
const VIEWED_FOR: Duration = Duration::from_secs(60);
const SAMPLE_EVERY: Duration = Duration::from_millis(1_500);
/// A large cluster is sampled less often: by so much for each partition and group, up to the maximum.
const PAUSE_PER_ITEM: Duration = Duration::from_micros(300);
const PAUSE_MAX: Duration = Duration::from_secs(20);
const SURROUNDINGS_EVERY: Duration = Duration::from_secs(10);
const SURROUNDINGS_WITHIN: Duration = Duration::from_secs(30);

#[derive(Default)]
struct State {
    /// When a page was last requested; `None` while the monitor is stopped.
    viewed_at: Option<Mono>,
    /// The last sample, or why it has failed.
    latest: Option<Result<Arc<Snapshot>, String>>,
    /// The last sample that has succeeded.
    last_good: Option<Arc<Snapshot>>,
    history: History,
    /// The brokers that have responded in the last sample.
    addresses: Vec<String>,
    /// The problems of transactions, links, mirrors and connectors; `None` until they have been checked.
    surroundings: Option<Vec<String>>,
}

pub(crate) struct Monitor<E: Env> {
    nodes: Nodes<E>,
    services: Arc<Services<E>>,
    state: Mutex<State>,
    sampled: watch::Sender<()>,
}

impl<E: Env> Monitor<E> {
    pub(crate) fn new(client: &Client<E>, services: Arc<Services<E>>) -> Monitor<E> {
        Monitor {
            nodes: Nodes::new(client),
            services,
            state: Mutex::default(),
            sampled: watch::Sender::new(()),
        }
    }

    /// Starts sampling, or prolongs it. Waits up to `patience` if there is no sample yet.
    pub(crate) async fn view(self: &Arc<Self>, patience: Duration) -> Option<Result<Arc<Snapshot>, String>> {
        let (env, mut sampled) = (self.nodes.client.env(), self.sampled.subscribe());
        if self.state.lock().viewed_at.replace(env.now()).is_none() {
            env.spawn("console-monitor", self.clone().run());
        }
        if self.state.lock().latest.is_none() {
            until(env.sleep(patience), sampled.changed()).await;
        }
        self.state.lock().latest.clone()
    }

    pub(crate) fn latest(&self) -> Option<Arc<Snapshot>> {
        self.state.lock().latest.clone()?.ok()
    }

    /// The last sample that has succeeded, which may be old.
    pub(crate) fn last_good(&self) -> Option<Arc<Snapshot>> {
        self.state.lock().last_good.clone()
    }

    pub(crate) fn with_history<T>(&self, read: impl FnOnce(&History) -> T) -> T {
        read(&self.state.lock().history)
    }

    pub(crate) fn addresses(&self) -> Vec<String> {
        self.state.lock().addresses.clone()
    }

    /// The brokers that are not fenced, but have not responded. The metadata still counts on them.
    pub(crate) fn silent_brokers(&self) -> Vec<i32> {
        self.latest()
            .map(|latest| latest.survey.status.unreachable.keys().copied().collect())
            .unwrap_or_default()
    }

    pub(crate) fn surroundings(&self) -> Option<Vec<String>> {
        self.state.lock().surroundings.clone()
    }

    async fn run(self: Arc<Self>) {
        until(Box::pin(self.watch_surroundings()), Box::pin(self.sample_while_viewed())).await;
    }

    async fn sample_while_viewed(&self) {
        let (env, minimums) = (self.nodes.client.env(), Minimums::default());

        loop {
            let before = self.latest();
            let taken = Snapshot::take(&self.nodes, &minimums).await.map(Arc::new);
            let items = taken.as_ref().map_or(0, |taken| taken.survey.status.partitions + taken.groups.len());
            {
                let mut state = self.state.lock();
                if let Ok(snapshot) = &taken {
                    state.history.record(before.as_deref(), snapshot);
                    state.addresses = snapshot.survey.status.responding().into_values().collect();
                    state.last_good = Some(snapshot.clone());
                } else {
                    state.surroundings = None;
                }
                state.latest = Some(taken.map_err(|why| why.to_string()));
            }
            drop(before);
            self.sampled.send_replace(());
            env.sleep((SAMPLE_EVERY + PAUSE_PER_ITEM * items as u32).min(PAUSE_MAX)).await;
            let mut state = self.state.lock();
            if state.viewed_at.is_some_and(|at| at + VIEWED_FOR <= env.now()) {
                (state.viewed_at, state.latest, state.last_good, state.surroundings) =
                    (None, None, None, None);
                return;
            }
        }
    }

    /// These checks are slower, and must not delay the news of a broker's failure.
    async fn watch_surroundings(&self) {
        let mut sampled = self.sampled.subscribe();
        while sampled.changed().await.is_ok() {
            if let Some(snapshot) = self.latest() {
                let check = surroundings::problems(&self.nodes, &self.services, &snapshot.survey);
                let problems =
                    until(self.nodes.client.env().sleep(SURROUNDINGS_WITHIN), Box::pin(check)).await;
                let late = "the check of transactions, queues, links, mirrors and connectors has timed out";
                self.state.lock().surroundings = Some(problems.unwrap_or_else(|| vec![late.to_owned()]));
                drop(snapshot);
                self.nodes.client.env().sleep(SURROUNDINGS_EVERY).await;
            }
        }
    }
}
