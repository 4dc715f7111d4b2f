//! Replication between brokers: followers fetch, and leaders propose which replicas are in sync.

mod fetch_states;
pub(crate) mod fetcher;
pub(crate) mod in_sync;
mod remote_start;
pub(crate) mod throttles;
