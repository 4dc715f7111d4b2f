//! The environment, settings and stores that all parts of a broker share.

use std::sync::Arc;

use ottla_core::env::Env;
use tokio_util::sync::CancellationToken;

use super::Channel;
use crate::{
    common::{clock::ComparedClock, metrics::Metrics, published::Published, settings::Settings},
    storage::replicas::ReplicaManager,
};

/// The handles that all parts of a broker share. Cloning is cheap.
#[derive(Clone)]
pub(crate) struct Common<E: Env> {
    pub(crate) env: E,
    pub(crate) settings: Arc<Published<Settings>>,
    pub(crate) clock: Arc<ComparedClock>,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) replicas: Arc<ReplicaManager<E>>,
    pub(crate) channel: Arc<Channel<E>>,
    pub(crate) stopping: CancellationToken,
}

impl<E: Env> Common<E> {
    /// The cluster's `ottla.remote.backup.retention.ms`.
    pub(crate) fn backup_retention(&self) -> std::time::Duration {
        let ms = self.settings.latest().config.number("ottla.remote.backup.retention.ms");
        std::time::Duration::from_millis(ms as u64)
    }
}
