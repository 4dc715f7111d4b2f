//! Lends a node's certificate, users, ACLs and audit log to an HTTP service in the same process.

use std::sync::Arc;

use ottla_core::{
    acl::{Operation, ResourceType},
    env::Env,
};
use ottla_http::{Parts, Peer};
use ottla_net::messages::ApiKey;
use ottla_security::tls::Tls;

use super::http_users::HttpUsers;
use crate::{
    broker::Broker,
    handlers::{caller::Caller, request::Origin},
    security::{
        audit::{Event, Kind},
        listener::ListenerSecurity,
    },
};

/// Authenticates HTTP requests as one of the node's listeners would.
pub struct HttpGate<E: Env> {
    broker: Arc<Broker<E>>,
    listener: Arc<ListenerSecurity>,
    users: HttpUsers,
    service: &'static str,
}

/// The sender of an HTTP request.
pub struct HttpUser<E: Env> {
    broker: Arc<Broker<E>>,
    origin: Origin,
    service: &'static str,
}

impl<E: Env> HttpGate<E> {
    /// Returns `None` if the node has no such listener. `service` is the action in audit events.
    pub fn new(broker: Arc<Broker<E>>, listener: &str, service: &'static str) -> Option<HttpGate<E>> {
        let listener = broker.security.listener(listener)?.clone();
        Some(HttpGate { broker, listener, users: HttpUsers::new(), service })
    }

    /// The listener's TLS configuration, which the node reloads.
    pub fn tls(&self) -> Option<Arc<Tls>> {
        self.listener.tls.clone()
    }

    /// Returns `None` if credentials are missing or wrong.
    pub async fn authenticate(&self, head: &Parts, peer: &Peer) -> Option<HttpUser<E>> {
        let origin = self.users.authenticate(&self.broker, &self.listener, head, peer).await?;
        Some(HttpUser { broker: self.broker.clone(), origin, service: self.service })
    }
}

impl<E: Env> HttpUser<E> {
    fn caller(&self) -> Caller<'_> {
        Caller { action: self.service, ..Caller::new(&self.broker, &self.origin, ApiKey::Metadata) }
    }

    /// Whether the ACLs allow an operation.
    pub fn may(&self, operation: Operation, kind: ResourceType, name: &str) -> bool {
        (self.origin.requester.is_unrestricted || self.broker.quorum.has_caught_up())
            && self.caller().may(operation, kind, name)
    }

    /// Counts and audits a denial.
    pub fn denied(&self, operation: Operation, kind: ResourceType, name: &str) {
        self.caller().deny(&operation, kind, name);
    }

    /// Audits a change. `error` is empty if it has succeeded.
    pub fn changed(&self, resource: &str, detail: &str, error: &str) {
        self.broker.audit.record(&Event {
            resource,
            detail,
            error,
            ..self.origin.event(Kind::Change, self.service)
        });
    }
}
