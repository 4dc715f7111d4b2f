//! Connectors for PostgreSQL: a source that reads logical replication and writes Debezium's change events, and a sink that
//! applies such events, or plain rows, to tables.
//!
//! Both reach the server through the environment's network. Statements go through `tokio-postgres`, and replication through the
//! trait in `replication`.

#![forbid(unsafe_code)]

mod connection;
mod io;
mod replication;
mod sink;
mod source;
mod types;

pub use self::{sink::sink, source::source};

/// A name as it stands in SQL.
fn quoted(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

/// What stands for a large value that an update has left unchanged, and that PostgreSQL therefore does not send.
const UNAVAILABLE: &str = "__debezium_unavailable_value";
