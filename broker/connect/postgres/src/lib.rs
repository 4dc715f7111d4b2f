//! Connectors for PostgreSQL: a source that reads logical replication and writes Debezium's change events, and a sink that
//! applies such events, or plain rows, to tables.
//!
//! Both reach the server through the environment's network. Statements go through `tokio-postgres`, and replication through the
//! trait in `replication`.

#![forbid(unsafe_code)]

mod connection;
mod headers;
mod io;
#[cfg(feature = "real")]
#[doc(hidden)]
pub mod real;
mod replication;
mod sink;
mod source;
mod types;
mod verify;
mod warnings;

use ottla_base::env::Env;
use ottla_connect::Connector;

pub use self::{
    sink::{jdbc_sinks, sink},
    verify::{Difference, Finding},
};

/// The connector `io.debezium.connector.postgresql.PostgresConnector`.
pub fn source<E: Env>(env: &E) -> Connector {
    let for_verifying = env.clone();
    source::connector(env).with_command("verify", move |command| verify::run(for_verifying.clone(), command))
}

/// A name as it stands in SQL.
fn quoted(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

fn qualified(schema: &str, name: &str) -> String {
    format!("{}.{}", quoted(schema), quoted(name))
}

/// Names for a warning. So many fit into a status.
fn listed<T: AsRef<str>>(names: impl IntoIterator<Item = T>) -> Option<String> {
    const SHOWN_BYTES: usize = 1_400;
    let (mut text, mut more) = (String::new(), 0);
    for name in names {
        match text.len() {
            0 => text += name.as_ref(),
            1..SHOWN_BYTES => text += &format!(", {}", name.as_ref()),
            _ => more += 1,
        }
    }
    (!text.is_empty()).then(|| if more == 0 { text } else { format!("{text} and {more} more") })
}

/// What stands for a large value that an update has left unchanged, and that PostgreSQL therefore does not send.
const UNAVAILABLE: &str = "__debezium_unavailable_value";
