//! The configuration in force, with the origin of each value: `ottla topic config` and `ottla cluster config`.

use std::io::{Write, stdout};

use ottla_admin::configuration::{BROKER, Entry, LOGGER, entries, origin, request};
use ottla_client::Client;
use ottla_net::{env::TokioEnv, messages::ApiKey};
use serde_json::{Value, json};

use super::{Failure, Output, address, client_at, printable};

/// A client for the broker `node`, or for each active one. A broker describes only itself.
async fn brokers(
    client: &Client<TokioEnv>,
    node: Option<i32>,
) -> Result<Vec<(i32, Client<TokioEnv>)>, Failure> {
    let mut brokers = client.describe_cluster().await?.brokers;
    brokers.retain(|broker| node.map_or(!broker.is_fenced, |node| node == broker.broker_id));
    if brokers.is_empty() {
        return Err("there is no such broker: see `ottla cluster status`".into());
    }
    Ok(brokers.iter().map(|broker| (broker.broker_id, client_at(client, &address(broker)))).collect())
}

pub(super) async fn print_brokers(
    client: &Client<TokioEnv>,
    node: Option<i32>,
    all: bool,
    loggers: bool,
    output: Output,
) -> Result<(), Failure> {
    let mut rows = Vec::new();
    for (node, broker) in brokers(client, node).await? {
        let request = request(if loggers { LOGGER } else { BROKER }, &node.to_string(), None);
        let entries = entries(broker.call(ApiKey::DescribeConfigs, &request).await?)?;
        rows.extend(
            entries
                .into_iter()
                .filter(|entry| all || origin(entry) != "default")
                .map(|entry| (Some(node), entry)),
        );
    }
    print(rows, output)
}

/// Prints entries, each with its node if it is a broker's.
pub(super) fn print(mut rows: Vec<(Option<i32>, Entry)>, output: Output) -> Result<(), Failure> {
    rows.retain(|(_, entry)| entry.value.is_some() || entry.is_sensitive && origin(entry) != "default");
    rows.sort_by(|a, b| (&a.1.name, a.0).cmp(&(&b.1.name, b.0)));
    if output == Output::Json {
        let one = |(node, entry): &(_, Entry)| json!({ "node": node, "name": &*entry.name, "value": entry.value.as_deref(), "origin": origin(entry) });
        return Ok(writeln!(stdout(), "{}", rows.iter().map(one).collect::<Value>())?);
    }
    let width = rows.iter().map(|(_, entry)| entry.name.len()).max().unwrap_or(0);
    let has_nodes = rows.iter().any(|(node, _)| node.is_some());
    writeln!(stdout(), "{}{:<width$}  {:<8} VALUE", if has_nodes { "NODE  " } else { "" }, "NAME", "ORIGIN")?;
    for (node, entry) in &rows {
        let (node, value) = (
            node.map_or(String::new(), |node| format!("{node:>4}  ")),
            entry.value.as_deref().unwrap_or("(hidden)"),
        );
        writeln!(stdout(), "{node}{:<width$}  {:<8} {}", &*entry.name, origin(entry), printable(value))?;
    }
    Ok(())
}

/// Sets log levels, given as `LEVEL` or `LOGGER=LEVEL`, until the broker restarts.
pub(super) async fn set_log_levels(
    client: &Client<TokioEnv>,
    node: Option<i32>,
    levels: &[String],
) -> Result<(), Failure> {
    let levels = levels.iter().map(|text| text.split_once('=').unwrap_or(("ottla", text)));
    let levels = Vec::from_iter(levels.map(|(logger, level)| (logger, level.to_uppercase())));
    let changes = Vec::from_iter(levels.iter().map(|(logger, level)| (*logger, Some(level.as_str()))));
    for (node, broker) in brokers(client, node).await? {
        broker.send_configs(LOGGER, &node.to_string(), &changes, false).await?;
    }
    Ok(())
}
