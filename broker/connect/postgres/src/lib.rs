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

pub use self::verify::{Difference, Finding};

/// The connector `io.debezium.connector.postgresql.PostgresConnector`.
pub fn source<E: Env>(env: &E) -> Connector {
    let for_verifying = env.clone();
    let for_repairing = env.clone();
    source::connector(env)
        .with_command("verify", move |command| verify::command::run(for_verifying.clone(), command, false))
        .with_command("repair", move |command| verify::command::run(for_repairing.clone(), command, true))
}

/// The connector `PostgresSink`.
pub fn sink<E: Env>(env: &E) -> Connector {
    with_comparison(env.clone(), sink::sink(env))
}

/// The same sink under the classes of Debezium's and Confluent's JDBC sinks, with their settings, defaults
/// and rules for names.
pub fn jdbc_sinks<E: Env>(env: &E) -> Vec<Connector> {
    sink::jdbc_sinks(env).into_iter().map(|sink| with_comparison(env.clone(), sink)).collect()
}

fn with_comparison<E: Env>(env: E, sink: Connector) -> Connector {
    sink.with_comparison(move |round| verify::background::run(env.clone(), round))
}

/// A name as it stands in SQL.
fn quoted(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

/// How a source's warning about tables whose capture has stopped begins. `ottla connect status` fails for it.
pub const CAPTURE_STOPPED: &str = "the capture of these tables has stopped";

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

/// What the names of the sink's own tables begin with. A source that captured them would feed the sink its own progress.
const OWN_TABLES: &str = "ottla_connect_";

/// What stands for a large value that an update has left unchanged, and that PostgreSQL therefore does not send.
const UNAVAILABLE: &str = "__debezium_unavailable_value";
