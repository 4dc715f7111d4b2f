//! `ottla topic list` and `describe`.

use std::{
    io::{Write as _, stdout},
    time::Duration,
};

use futures_util::future::join;
use ottla_admin::configuration::origin;
use ottla_client::{
    Client, ClientError, Env, ErrorCode,
    offsets::{EARLIEST, LATEST},
};
use ottla_core::env::until;
use ottla_net::env::TokioEnv;
use serde_json::json;

use super::{missing, tiers::TierReport};
use crate::cli::{
    Failure, Output, partitions_that, printable,
    sizes::{Sizes, readable},
    terminal::note,
};

const CONTROLLER_WITHIN: Duration = Duration::from_secs(2);
const TIERED: &str = "remote.storage.enable";

pub(super) async fn list(client: &Client<TokioEnv>, output: Output) -> Result<(), Failure> {
    let metadata = client.describe_topics(None).await?;
    let sizes = Sizes::ask(client).await.unwrap_or_default();
    let rows = metadata.topics.iter().map(|topic| {
        (topic.name.as_deref().unwrap_or_default(), topic.topic_id.to_string(), topic.partitions.len())
    });
    match output {
        Output::Json => {
            let rows: Vec<_> = rows
                .map(|(name, id, partitions)| json!({ "name": name, "id": id, "partitions": partitions, "bytes": sizes.of_topic(name, partitions) }))
                .collect();
            writeln!(stdout(), "{}", json!(rows))?;
        }
        Output::Text => {
            writeln!(stdout(), "{:<40} {:>10}  {:<22}  SIZE", "TOPIC", "PARTITIONS", "ID")?;
            for (name, id, partitions) in rows {
                writeln!(
                    stdout(),
                    "{name:<40} {partitions:>10}  {id:<22}  {}",
                    readable(sizes.of_topic(name, partitions))
                )?;
            }
        }
    }
    Ok(())
}

pub(super) async fn describe(client: &Client<TokioEnv>, name: &str, output: Output) -> Result<(), Failure> {
    let metadata = client.describe_topics(Some(&[name])).await?;
    let topic = metadata.topics.first().ok_or("the broker's response does not include the topic")?;
    ottla_client::check(topic.error_code, topic.name.as_ref()).map_err(|e| missing(name, e))?;
    let places = Vec::from_iter(topic.partitions.iter().map(|p| (name.into(), p.partition_index)));
    let (starts, ends) =
        join(client.find_offsets(&places, EARLIEST, false), client.find_offsets(&places, LATEST, false))
            .await;
    let mut partitions = Vec::new();
    for ((p, start), end) in topic.partitions.iter().zip(starts).zip(ends) {
        // A partition without a leader has no known offsets.
        partitions.push((p, start.unwrap_or(-1), end.unwrap_or(-1)));
    }
    let quorum = until(client.env().sleep(CONTROLLER_WITHIN), client.describe_quorum()).await;
    if matches!(quorum, None | Some(Err(ClientError::Broker(ErrorCode::RequestTimedOut, _)))) {
        note(
            "no controller is responding, so leaders and in-sync replicas may be out of date: see `ottla cluster status`",
        );
    }
    let sizes = Sizes::ask(client).await.unwrap_or_default();
    let bytes = sizes.of_topic(name, partitions.len());
    let (configs, mut inherited): (Vec<_>, Vec<_>) =
        client.topic_configs(name).await?.into_iter().partition(|c| origin(c) == "topic");
    inherited.retain(|c| origin(c) != "default");
    let configs: Vec<(String, String)> =
        configs.into_iter().map(|c| (c.name.to_string(), c.value.unwrap_or_default().to_string())).collect();
    let is_tiered = configs.iter().any(|(name, value)| name == TIERED && value.eq_ignore_ascii_case("true"));
    let tiers = TierReport::ask(client, name, partitions.len(), is_tiered).await;
    match output {
        Output::Json => {
            let partitions: Vec<_> = partitions
                .iter()
                .map(|(p, start, end)| json!({ "partition": p.partition_index, "leader": p.leader_id, "leader_epoch": p.leader_epoch, "replicas": p.replica_nodes, "in_sync": p.isr_nodes, "start": start, "end": end, "bytes": sizes.of_partition(&(name.to_owned(), p.partition_index)) }))
                .collect();
            let configs: serde_json::Map<_, _> = configs.into_iter().map(|(n, v)| (n, json!(v))).collect();
            let mut all = json!({ "name": name, "id": topic.topic_id.to_string(), "partitions": partitions, "configs": configs, "bytes": bytes });
            if let Some(tiers) = &tiers {
                all["tiers"] = tiers.json();
            }
            writeln!(stdout(), "{all}")?;
        }
        Output::Text => {
            let size = if tiers.is_some() { "local size" } else { "size" };
            writeln!(stdout(), "{name}  id {}  {size} {}", topic.topic_id, readable(bytes))?;
            for (name, value) in configs {
                writeln!(stdout(), "  {name}={}", printable(&value))?;
            }
            for entry in &inherited {
                writeln!(
                    stdout(),
                    "  {}: {} ({})",
                    entry.name,
                    printable(entry.value.as_deref().unwrap_or_default()),
                    origin(entry)
                )?;
            }
            writeln!(
                stdout(),
                "{:>9} {:>6} {:>5} {:>10} {:>12} {:>12}  REPLICAS",
                "PARTITION",
                "LEADER",
                "EPOCH",
                "IN SYNC",
                "START",
                "END"
            )?;
            let without_leader = partitions.iter().filter(|(p, ..)| p.leader_id < 0).count();
            for (p, start, end) in partitions {
                let in_sync = format!("{:?}", p.isr_nodes);
                let behind: Vec<_> =
                    p.replica_nodes.iter().filter(|node| !p.isr_nodes.contains(node)).collect();
                let behind =
                    if behind.is_empty() { String::new() } else { format!("  not in sync: {behind:?}") };
                let shown = |offset: i64| if offset < 0 { "-".to_owned() } else { offset.to_string() };
                let (start, end) = (shown(start), shown(end));
                writeln!(
                    stdout(),
                    "{:>9} {:>6} {:>5} {in_sync:>10} {start:>12} {end:>12}  {:?}{behind}",
                    p.partition_index,
                    p.leader_id,
                    p.leader_epoch,
                    p.replica_nodes
                )?;
            }
            if 0 < without_leader {
                let partitions = partitions_that(without_leader, ["has", "have"]);
                writeln!(stdout(), "{partitions} no leader: see `ottla cluster status`")?;
            }
            if let Some(tiers) = &tiers {
                tiers.print()?;
            }
        }
    }
    Ok(())
}
