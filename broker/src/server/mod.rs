//! Bytes in, bytes out: listeners, connections, and the operator's endpoints.

pub(crate) mod connection;
mod http;
pub(crate) mod listener;
mod scrape;
