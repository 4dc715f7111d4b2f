//! The registry in the production environment, for the `ottla` program.
//!
//! Generic code is compiled in the crate that chooses its types, at that crate's optimisation level. These
//! entry points choose the types here, so that the program's own crate compiles none of this one.

use std::sync::Arc;

use futures_util::future::{BoxFuture, LocalBoxFuture};
use ottla_client::{Client, ClientError, TokioEnv};
use ottla_http::{Parts, Peer, Request, Response, StatusCode, server::Service};

use crate::{
    Registry, RegistryConfig,
    access::{User, Users},
};

/// A [`Registry`], whose methods these are.
pub struct RealRegistry(Arc<Registry<TokioEnv>>);

impl RealRegistry {
    /// Without `users`, anyone may do everything. See [`Registry::new`].
    pub fn new(client: &Client, config: RegistryConfig, users: Option<Box<dyn Users>>) -> RealRegistry {
        RealRegistry(Registry::new(client, config, users))
    }

    /// Reads the registry's topic. After a failure, the next request tries again.
    pub fn load(&self) -> LocalBoxFuture<'_, Result<(), ClientError>> {
        Box::pin(self.0.load())
    }

    /// Adds requests to the metrics that were refused with `status` before they reached the registry.
    pub fn count_refusals(&self, status: StatusCode, requests: u64) {
        self.0.count_refusals(status, requests);
    }

    fn boxed_response(&self, request: Request, user: Option<Arc<dyn User>>) -> BoxFuture<'_, Response> {
        Box::pin(self.0.respond(request, user))
    }
}

impl Service for RealRegistry {
    type User = Option<Arc<dyn User>>;

    async fn authenticate(&self, head: &Parts, peer: &Peer) -> Result<Self::User, Response> {
        self.0.authenticate(head, peer).await
    }

    async fn respond(&self, request: Request, user: Self::User) -> Response {
        self.boxed_response(request, user).await
    }

    fn refusal(&self, status: StatusCode, why: &str) -> Response {
        self.0.refusal(status, why)
    }
}
