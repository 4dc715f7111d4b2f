//! Records the outcome of each authentication in the metrics, the log and the audit log.

use ottla_core::env::Env;

use crate::{
    broker::Broker,
    common::metrics::Refusal,
    handlers::request::Origin,
    security::audit::{Event, Kind},
};

impl<E: Env> Broker<E> {
    pub(super) fn authenticated(&self, origin: &Origin, mechanism: &'static str, principal: &str) {
        self.metrics.security.authenticated(&origin.listener, mechanism);
        self.audit.record(&Event { principal, ..origin.event(Kind::Authenticated, mechanism) });
    }

    /// `user` is who the client claimed to be, or empty.
    pub(super) fn authentication_failed(&self, origin: &Origin, mechanism: &str, user: &str, why: &str) {
        self.metrics.refused(Refusal::AuthenticationFailed, 1);
        let principal = if user.is_empty() { String::new() } else { format!("User:{user}") };
        self.audit.record(&Event {
            principal: &principal,
            detail: why,
            ..origin.event(Kind::AuthenticationFailed, mechanism)
        });
        if self.metrics.may_log(&origin.host, self.env.now()) {
            tracing::warn!(
                host = origin.host,
                listener = &*origin.listener,
                mechanism,
                user,
                "authentication failed: {}",
                why.replace(char::is_control, " ")
            );
        }
    }
}
