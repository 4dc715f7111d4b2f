//! The task that reads a table's topic into its view.

use std::{sync::Arc, time::Duration};

use ottla_base::env::Env;
use tokio::sync::{mpsc, oneshot};

use super::{
    Shared, TableConfig, View,
    reader::{ReaderConfig, Replay, TopicReader},
};
use crate::{Client, ClientError, consumer::ConsumerRecord};

/// A request to read up to an offset, or to the last stable one.
pub(super) struct CatchUp {
    pub(super) end: Option<i64>,
    pub(super) done: oneshot::Sender<Result<(), ClientError>>,
}

pub(super) struct Follower<V, E: Env> {
    client: Client<E>,
    reader: TopicReader<E>,
    state: State<V>,
}

/// Where the records go.
struct State<V> {
    config: TableConfig,
    shared: Arc<Shared<V>>,
    /// The new view, until it is complete and replaces the shared one.
    loading: Option<V>,
}

impl<V: View, E: Env> Follower<V, E> {
    pub(super) fn new(client: Client<E>, config: TableConfig, shared: Arc<Shared<V>>) -> Self {
        // Updates retry by themselves, and other callers can use the view as it is.
        let impatient = ReaderConfig {
            stall_timeout: Duration::from_secs(2),
            leader_timeout: Duration::ZERO,
            accepts_recreation: false,
        };
        let reader = TopicReader::new(client.clone(), &config.topic, impatient);
        Follower { client, reader, state: State { config, shared, loading: None } }
    }

    /// Serves requests until the table is dropped.
    pub(super) async fn run(mut self, mut requests: mpsc::UnboundedReceiver<CatchUp>) {
        let mut waiting = Vec::new();
        while 0 < requests.recv_many(&mut waiting, usize::MAX).await {
            // Refreshes share one result, and do not wait for an offset that is not committed yet.
            waiting.sort_by_key(|request| request.end);
            while let Some(end) = waiting.first().map(|request| request.end) {
                let result = match end {
                    // An update has refreshed the table just before.
                    Some(end) if self.reader.position(0).is_some() => {
                        self.reader.advance(&[(0, end)].into(), &mut self.state).await
                    }
                    _ => self.refresh(end).await,
                };
                if result.is_ok() {
                    self.state.publish();
                }
                for request in waiting.extract_if(.., |request| request.end == end) {
                    // The caller may have given up.
                    let _ = request.done.send(result.clone());
                }
            }
        }
    }

    async fn refresh(&mut self, at_least: Option<i64>) -> Result<(), ClientError> {
        let name = &self.state.config.topic;
        let Some(described) = self.reader.describe().await? else {
            return at_least.map_or(Ok(()), |_| Err(self.reader.missing()));
        };
        if 1 < described.partitions {
            return Err(ClientError::Misuse(format!(
                "the topic {name} has {} partitions, so its records have no order: export what a running process \
                 still serves, and use a new topic with one partition",
                described.partitions
            )));
        }
        let end = self.client.ask_for_offset(name, 0, -1, true).await?.max(at_least.unwrap_or(0));
        let is_first = self.reader.position(0).is_none();
        if is_first && let Err(ClientError::Misuse(why)) = self.client.check_compacted(name).await {
            tracing::warn!("state may have been lost: {why}");
        }
        self.reader.catch_up(&described, &[(0, end)].into(), &mut self.state).await
    }
}

impl<V> State<V> {
    fn publish(&mut self) {
        if let Some(loaded) = self.loading.take() {
            let mut view = self.shared.view.write();
            *view = (loaded, view.1 + 1);
        }
    }
}

impl<V: View> Replay for State<V> {
    fn restart(&mut self) {
        self.loading = Some(V::default());
    }

    fn replay(&mut self, records: &[ConsumerRecord]) {
        self.shared.awaited.lock().take_if(|awaited| records.iter().any(|record| record.offset == *awaited));
        let changes = records.iter().filter(|record| record.key.as_ref() != Some(&self.config.barrier_key));
        if let Some(view) = &mut self.loading {
            return changes.for_each(|record| view.apply(record));
        }
        let (view, revision) = &mut *self.shared.view.write();
        for record in changes {
            view.apply(record);
            *revision += 1;
        }
    }
}
