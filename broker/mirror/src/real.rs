//! The mirror in the production environment, for the `ottla` program.
//!
//! Generic code is compiled in the crate that chooses its types, at that crate's optimisation level. These
//! entry points choose the types here, so that the program's own crate compiles none of this one.

use std::sync::Arc;

use futures_util::future::LocalBoxFuture;
use ottla_admin::operation::{Error, Plan};
use ottla_base::env::Env;
use ottla_client::{Client, TokioEnv};
use ottla_http::server::Server;
use ottla_net::env::TokioListener;
use tokio_util::sync::CancellationToken;

use crate::{
    Config, FlowStatus, Mirror,
    way_back::{Options, Returned, WayBack},
};

/// A [`Mirror`], whose methods these are.
pub struct RealMirror(Arc<Mirror<TokioEnv>>);

impl RealMirror {
    /// Prepares the flows into the clusters `targets`, without starting them. See [`Mirror::new`].
    pub fn new(env: &TokioEnv, config: Config, targets: &[String]) -> Result<RealMirror, String> {
        Ok(RealMirror(Arc::new(Mirror::new(env, config, targets)?)))
    }

    /// Runs the flows until `stopping` is cancelled. See [`Mirror::run`].
    pub fn run<'a>(&'a self, stopping: &'a CancellationToken) -> LocalBoxFuture<'a, Result<(), String>> {
        Box::pin(self.0.run(stopping))
    }

    /// The status of the lanes that this instance owns, for each flow.
    pub fn own_status(&self) -> Vec<FlowStatus> {
        self.0.own_status()
    }

    /// The status of each flow, as all its instances have written it to the target.
    pub fn status(&self) -> LocalBoxFuture<'_, Vec<FlowStatus>> {
        Box::pin(self.0.status())
    }

    /// Serves metrics and health in a task of its own, until `stopping` is cancelled.
    pub fn serve_http(
        &self,
        env: &TokioEnv,
        server: Server,
        listener: TokioListener,
        stopping: CancellationToken,
    ) {
        env.spawn("mirror-http", server.run(env.clone(), listener, self.0.clone(), stopping));
    }
}

/// A [`WayBack`], whose methods these are.
pub struct RealWayBack(WayBack<TokioEnv>);

impl RealWayBack {
    /// See [`WayBack::plan`].
    pub fn plan<'a>(
        here: &'a Client,
        source: &'a Client,
        options: Options,
    ) -> LocalBoxFuture<'a, Result<Plan<RealWayBack>, Error>> {
        Box::pin(async move { Ok(WayBack::plan(here, source, options).await?.map(RealWayBack)) })
    }

    /// See [`WayBack::run`].
    pub fn run<'a>(
        &'a mut self,
        stopping: &'a CancellationToken,
        waiting: &'a mut (dyn FnMut(&str) + Send),
    ) -> LocalBoxFuture<'a, Result<Option<Returned>, Error>> {
        Box::pin(self.0.run(stopping, waiting))
    }
}
