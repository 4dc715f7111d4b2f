//! Lets another part of the process serve the paths of the HTTP port that the broker does not serve itself.

use std::pin::Pin;

use ottla_http::{Peer, Request, Response};

/// Web pages on a node's HTTP port. They authenticate their own users.
pub trait HttpPages: Send + Sync {
    /// Handles a request. This runs on one of the broker's threads, so any real work belongs on another.
    fn respond(&self, request: Request, peer: Peer) -> Pin<Box<dyn Future<Output = Response> + Send + '_>>;
}
