//! A worker in the production environment, for the `ottla` program.
//!
//! Generic code is compiled in the crate that chooses its types, at that crate's optimisation level. These
//! entry points choose the types here, so that the program's own crate compiles none of this one.

use std::sync::Arc;

use futures_util::future::LocalBoxFuture;
use ottla_client::TokioEnv;
use tokio_util::sync::CancellationToken;

use crate::{Plugins, Result, Worker, WorkerConfig};

/// Calls [`Plugins::standard`].
pub fn standard_plugins(env: &TokioEnv, config: &WorkerConfig) -> Plugins {
    Plugins::standard(env, config)
}

/// A [`Worker`], whose methods these are.
pub struct RealWorker(Arc<Worker<TokioEnv>>);

impl RealWorker {
    pub fn new(env: &TokioEnv, config: WorkerConfig, plugins: Plugins) -> RealWorker {
        RealWorker(Worker::new(env, config, plugins))
    }

    pub fn check(&self) -> Result<()> {
        self.0.check()
    }

    pub fn on_log_levels(&self, apply: impl Fn(&str) + Send + Sync + 'static) {
        self.0.on_log_levels(apply);
    }

    pub fn listen<'a>(&'a self, stopping: &'a CancellationToken) -> LocalBoxFuture<'a, Result<Vec<String>>> {
        Box::pin(self.0.listen(stopping))
    }

    pub fn run<'a>(&'a self, stopping: &'a CancellationToken) -> LocalBoxFuture<'a, Result<()>> {
        Box::pin(self.0.run(stopping))
    }
}
