//! Bytes in, bytes out: listeners, connections, and the operator's endpoints.

mod authentication;
pub(crate) mod connection;
mod http;
pub(crate) mod http_gate;
mod http_users;
pub(crate) mod listener;
mod outcomes;
mod readiness;
mod sasl;
mod scrape;
