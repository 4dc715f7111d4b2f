//! Keys that the mirror does not read, although they change what MirrorMaker copies, from where, or under which names.

use std::collections::BTreeSet;

use super::flow::{Cluster, FlowConfig};

const UNCHANGED: &str = "the mirror copies records unchanged: remove the setting, or use MirrorMaker";

/// Refuses such a key. `key` is one that no flow has read.
pub(super) fn check(
    key: &str,
    value: &str,
    aliases: &BTreeSet<&str>,
    flows: &[FlowConfig],
) -> Result<(), String> {
    let value = value.trim();
    if key == "enabled"
        && value.eq_ignore_ascii_case("true")
        && flows.len() < aliases.len() * (aliases.len() - 1)
    {
        return Err("enabled: this would enable every direction: remove it, and enable each as in `A->B.enabled = true`".into());
    }
    match flows.iter().find_map(|flow| objection(flow, key, value)) {
        Some(why) => Err(format!("{key}: {why}")),
        None => Ok(()),
    }
}

fn objection(flow: &FlowConfig, key: &str, value: &str) -> Option<String> {
    let (source, target) = (&flow.source.alias, &flow.target.alias);
    let name = key.strip_prefix(&format!("{source}->{target}.")).unwrap_or(key);
    let is_own = name != key;
    let on_worker = key.strip_prefix(&format!("{target}.")).unwrap_or(name);
    let renamed = [(source, "source"), (target, "target")].into_iter().find(|(alias, side)| {
        (name == format!("{side}.cluster.alias") || key == format!("{alias}.alias")) && value != *alias
    });
    if let Some((alias, _)) = renamed {
        return Some(format!(
            "it changes the names of copies and of internal topics: rename {alias} to {value} throughout the file instead. To \
             continue where MirrorMaker has stopped, also set offset.storage.topic={} and group.id={}",
            flow.positions_topic, flow.mirror_maker_group
        ));
    }
    let is_converter = ["key.converter", "value.converter", "header.converter"].contains(&on_worker);
    let is_of_side = ["source.", "target."].iter().any(|side| name.starts_with(side));
    let is_on_source = name.starts_with("source.") || name.starts_with("consumer.");
    let own = if is_on_source { &flow.source } else { &flow.target };
    let repeats_addresses =
        value.split(',').all(|address| own.client.bootstrap.iter().any(|known| known == address.trim()));
    match name {
        _ if is_converter && !value.ends_with(".ByteArrayConverter") => Some(UNCHANGED.into()),
        _ if name.starts_with("replication.policy.") => {
            Some("only MirrorMaker's two replication policies are supported: remove the setting".into())
        }
        _ if name.ends_with("bootstrap.servers")
            && !repeats_addresses
            && (is_own || is_of_side && is_connector_override(name, flow)) =>
        {
            Some(format!("give the addresses in {source}.bootstrap.servers and {target}.bootstrap.servers"))
        }
        _ => None,
    }
}

/// Clusters are often named `source` and `target`, and their own keys begin alike.
fn is_connector_override(name: &str, flow: &FlowConfig) -> bool {
    let is_same = |cluster: &Cluster| name.starts_with(&format!("{}.", cluster.alias));
    name.contains(".cluster.") && !is_same(&flow.source) && !is_same(&flow.target)
}
