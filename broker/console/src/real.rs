//! The console in the production environment, for the `ottla` program.
//!
//! Generic code is compiled in the crate that chooses its types, at that crate's optimisation level. These
//! entry points choose the types here, so that the program's own crate compiles none of this one.

use futures_util::future::BoxFuture;
use ottla_client::TokioEnv;
use ottla_http::{Parts, Peer, Request, Response, server::Service};

use crate::{Console, ConsoleConfig};

/// A [`Console`], whose methods these are.
pub struct RealConsole(Console<TokioEnv>);

impl RealConsole {
    /// Calls [`Console::new`] with the Tokio environment.
    pub fn new(env: &TokioEnv, config: ConsoleConfig) -> Result<RealConsole, String> {
        Console::new(env, config).map(RealConsole)
    }

    /// Responds to an HTTP request from `peer`, as [`Console::handle`] does.
    pub fn handle(&self, request: Request, peer: Peer) -> BoxFuture<'_, Response> {
        Box::pin(self.0.handle(request, peer))
    }
}

impl Service for RealConsole {
    type User = Peer;

    async fn authenticate(&self, _: &Parts, peer: &Peer) -> Result<Peer, Response> {
        Ok(peer.clone())
    }

    async fn respond(&self, request: Request, peer: Peer) -> Response {
        self.handle(request, peer).await
    }
}
