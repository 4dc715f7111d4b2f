//! `ottla group config`.

use std::io::{Write as _, stdout};

use ottla_admin::configuration::{Entry, origin};
use ottla_client::Client;
use serde_json::json;

use crate::cli::{Failure, Output, table};

pub(super) async fn show(client: &Client, name: &str, output: Output) -> Result<(), Failure> {
    let mut entries = client.group_configs(name).await?;
    entries.sort_by(|a, b| a.name.cmp(&b.name));
    if output == Output::Json {
        let row = |entry: &Entry| json!({ "name": &*entry.name, "value": entry.value.as_deref(), "origin": origin(entry) });
        return Ok(writeln!(stdout(), "{}", json!(entries.iter().map(row).collect::<Vec<_>>()))?);
    }
    let row = |entry: &Entry| {
        [&*entry.name, entry.value.as_deref().unwrap_or_default(), origin(entry)].map(str::to_owned)
    };
    Ok(table::print(["SETTING", "VALUE", "ORIGIN"], entries.iter().map(row))?)
}
