//! `ottla cluster alter`.

use ottla_admin::settings::{Edits, Scope, alter_brokers};
use ottla_client::Client;
use serde_json::json;

use super::{Failure, Output, configuration::set_log_levels, consent::apply, terminal::print_result};

/// Changes settings and log levels of the broker `node`, or of all.
pub(super) async fn alter(
    client: &Client,
    node: Option<i32>,
    configs: &[String],
    deleted: &[String],
    log_levels: &[String],
    yes: bool,
    output: Output,
) -> Result<(), Failure> {
    let edits = Edits::parse(Scope::Broker, configs, deleted)?;
    if edits.values.is_empty() && log_levels.is_empty() {
        return Err("nothing to change: specify --config, --delete-config or --log-level".into());
    }
    if !edits.values.is_empty() {
        apply(alter_brokers(client, node, &edits).await?, yes, output).await?;
    }
    if !log_levels.is_empty() {
        set_log_levels(client, node, log_levels).await?;
    }
    let who = node.map_or("all brokers".to_owned(), |node| format!("broker {node}"));
    print_result(output, format_args!("altered {who}"), json!({ "altered": node }))
}
