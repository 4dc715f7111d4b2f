//! The task that reads a table's topic into its view.

use std::{sync::Arc, time::Duration};

use ottla_base::{
    env::Env,
    errors::ErrorCode,
    types::{Mono, Uuid},
};
use tokio::sync::{mpsc, oneshot};

use super::{Shared, TableConfig, View, topic};
use crate::{
    Client, ClientError,
    consumer::{Consumer, ConsumerConfig, ConsumerRecord, Position},
};

/// Reading fails after this long without progress.
const STALL_MAX: Duration = Duration::from_secs(2);

/// A request to read up to an offset, or to the last stable one.
pub(super) struct CatchUp {
    pub(super) end: Option<i64>,
    pub(super) done: oneshot::Sender<Result<(), ClientError>>,
}

/// One pass over the topic, from its beginning.
struct Pass<V, E: Env> {
    consumer: Consumer<E>,
    topic_id: Uuid,
    /// The new view, until it is complete and replaces the shared one.
    loading: Option<V>,
    /// When the pass began or was last at the end.
    current_at: Mono,
    tombstone_lifetime: Duration,
}

pub(super) struct Reader<V, E: Env> {
    client: Client<E>,
    config: TableConfig,
    shared: Arc<Shared<V>>,
    pass: Option<Pass<V, E>>,
}

impl<V: View, E: Env> Reader<V, E> {
    pub(super) fn new(client: Client<E>, config: TableConfig, shared: Arc<Shared<V>>) -> Self {
        Reader { client, config, shared, pass: None }
    }

    /// Serves requests until the table is dropped.
    pub(super) async fn run(mut self, mut requests: mpsc::UnboundedReceiver<CatchUp>) {
        let mut waiting = Vec::new();
        while 0 < requests.recv_many(&mut waiting, usize::MAX).await {
            // Refreshes share one result, and do not wait for an offset that is not committed yet.
            waiting.sort_by_key(|request| request.end);
            while let Some(end) = waiting.first().map(|request| request.end) {
                let result = match end {
                    Some(end) if self.pass.is_some() => self.read_to(end).await,
                    _ => self.refresh(end).await,
                };
                for request in waiting.extract_if(.., |request| request.end == end) {
                    // The caller may have given up.
                    let _ = request.done.send(result.clone());
                }
            }
        }
    }

    async fn refresh(&mut self, at_least: Option<i64>) -> Result<(), ClientError> {
        let (client, name, began) = (&self.client, &*self.config.topic, self.client.env().now());
        let is_same = |id: &Uuid| {
            self.pass
                .as_ref()
                .is_none_or(|pass| pass.topic_id == *id || [pass.topic_id, *id].contains(&Uuid::ZERO))
        };
        let Some(topic_id) = topic::find(client, name).await?.filter(is_same) else {
            if self.pass.is_none() && at_least.is_none() {
                return Ok(());
            }
            let why = format!(
                "the topic {name} was deleted or replaced: save what this process has, and then restart it"
            );
            return Err(ClientError::Broker(ErrorCode::UnknownTopicOrPartition, why));
        };
        let end = client.ask_for_offset(name, 0, -1, true).await?;
        // A reader that has been idle for long may have missed a deletion whose tombstone is gone.
        let can_continue = |pass: &Pass<V, E>| {
            let position = pass.consumer.position(name, 0).unwrap_or(0);
            end <= position || began.since(pass.current_at) < pass.tombstone_lifetime / 2
        };
        if !self.pass.as_ref().is_some_and(can_continue) {
            self.begin_pass(topic_id).await?;
        }
        self.read_to(end.max(at_least.unwrap_or(0))).await?;
        self.pass.iter_mut().for_each(|pass| pass.current_at = began);
        Ok(())
    }

    async fn begin_pass(&mut self, topic_id: Uuid) -> Result<(), ClientError> {
        let tombstone_lifetime = topic::tombstone_lifetime(&self.client, &self.config.topic).await?;
        let mut consumer = Consumer::new(self.client.clone(), ConsumerConfig::default());
        consumer.read_committed();
        consumer.set_patience(Duration::ZERO);
        consumer.assign(&self.config.topic, 0, Position::Earliest).await?;
        let current_at = self.client.env().now();
        self.pass =
            Some(Pass { consumer, topic_id, loading: Some(V::default()), current_at, tombstone_lifetime });
        Ok(())
    }

    async fn read_to(&mut self, end: i64) -> Result<(), ClientError> {
        let (env, name) = (self.client.env(), &*self.config.topic);
        let pass = self.pass.as_mut().expect("the caller has begun a pass");
        let mut deadline = env.now() + STALL_MAX;
        while let Some(position) = pass.consumer.position(name, 0).filter(|position| *position < end) {
            if deadline <= env.now() {
                let why =
                    format!("{name} cannot be read beyond offset {position}: look for an open transaction");
                return Err(ClientError::Broker(ErrorCode::RequestTimedOut, why));
            }
            let mut records = pass.consumer.poll().await?;
            let reached = pass.consumer.position(name, 0).unwrap_or(0);
            if records.first().map_or(reached, |first| first.offset) < position {
                let why = format!("{name} has lost records below offset {position}, and is read again");
                tracing::error!("{why}");
                self.pass = None;
                return Err(ClientError::Broker(ErrorCode::OffsetNotAvailable, why));
            }
            if position < reached {
                deadline = env.now() + STALL_MAX;
            }
            self.shared
                .awaited
                .lock()
                .take_if(|awaited| records.iter().any(|record| record.offset == *awaited));
            records.retain(|record| record.key.as_ref() != Some(&self.config.barrier_key));
            pass.apply(&records, &self.shared);
        }
        if let Some(loaded) = pass.loading.take() {
            let mut view = self.shared.view.write();
            *view = (loaded, view.1 + 1);
        }
        Ok(())
    }
}

impl<V: View, E: Env> Pass<V, E> {
    fn apply(&mut self, records: &[ConsumerRecord], shared: &Shared<V>) {
        if let Some(view) = &mut self.loading {
            return records.iter().for_each(|record| view.apply(record));
        }
        let (view, revision) = &mut *shared.view.write();
        records.iter().for_each(|record| view.apply(record));
        *revision += records.len() as u64;
    }
}
