//! `ottla group list` and `ottla group describe`.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{Write as _, stdout};
use std::time::Duration;

use ottla_admin::queues;
use ottla_client::Client;
use ottla_core::collect::CollectTree;
use ottla_net::env::TokioEnv;
use serde_json::json;

use super::queue;
use crate::cli::{Failure, Output, counted, printable};

/// How long a partition may take to have a leader that tells its end.
const END_WITHIN: Duration = Duration::from_secs(1);

pub(super) async fn list(client: &Client<TokioEnv>, output: Output) -> Result<(), Failure> {
    let mut groups = client.list_groups().await?;
    groups.sort_by(|a, b| a.group_id.cmp(&b.group_id));
    match output {
        Output::Json => {
            let group = |g: &ottla_net::messages::generated::list_groups::response::ListedGroup| json!({ "group": &*g.group_id, "state": &*g.group_state, "type": &*g.group_type, "protocol_type": &*g.protocol_type });
            writeln!(stdout(), "{}", json!(groups.iter().map(group).collect::<Vec<_>>()))?;
        }
        Output::Text => {
            writeln!(stdout(), "{:<40} {:>20} {:>10}  PROTOCOL TYPE", "GROUP", "STATE", "TYPE")?;
            for g in &groups {
                let (state, kind) = (&*g.group_state, &*g.group_type);
                writeln!(
                    stdout(),
                    "{:<40} {state:>20} {kind:>10}  {}",
                    printable(&g.group_id),
                    printable(&g.protocol_type)
                )?;
            }
        }
    }
    Ok(())
}

pub(super) async fn describe(client: &Client<TokioEnv>, name: &str, output: Output) -> Result<(), Failure> {
    let group = client.describe_group(name).await?;
    if group.kind == queues::SHARE {
        return queue::describe(client, name, &group, output).await;
    }
    let committed = client.committed(name).await?;
    // Partitions that members read are listed even if nothing was committed for them yet.
    let mut owners = BTreeMap::new();
    for member in &group.members {
        for (topic, partitions) in &member.assigned {
            for partition in partitions {
                owners.insert((topic.clone(), *partition), member);
            }
        }
    }
    let places: BTreeSet<(String, i32)> = committed.keys().chain(owners.keys()).cloned().collect_tree();
    let mut rows = Vec::new();
    for place in places {
        // A partition without a leader has no end that is known.
        let end = client.retry_for(END_WITHIN, || client.list_offset(&place.0, place.1, -1)).await.ok();
        let offset = committed.get(&place).copied();
        let lag = offset.zip(end).map(|(offset, end)| end - offset);
        let owner = owners.get(&place).map(|m| m.id.clone());
        rows.push((place, offset, end, lag, owner));
    }
    if output == Output::Json {
        let partitions: Vec<_> = rows
            .iter()
            .map(|((topic, partition), offset, end, lag, owner)| json!({ "topic": topic, "partition": partition, "offset": offset, "end": end, "lag": lag, "member": owner }))
            .collect();
        let members: Vec<_> = group
            .members
            .iter()
            .map(|m| json!({ "member": m.id, "instance": m.instance, "client": m.client_id, "host": m.client_host }))
            .collect();
        writeln!(
            stdout(),
            "{}",
            json!({ "group": name, "type": group.kind, "state": group.state, "protocol": group.protocol, "members": members, "partitions": partitions })
        )?;
        return Ok(());
    }
    writeln!(
        stdout(),
        "{}  {}  {}  {}  {}",
        printable(name),
        group.kind,
        group.state,
        counted(group.members.len(), "member"),
        printable(&group.protocol)
    )?;
    writeln!(
        stdout(),
        "{:<30} {:>9} {:>12} {:>12} {:>10}  MEMBER",
        "TOPIC",
        "PARTITION",
        "OFFSET",
        "END",
        "LAG"
    )?;
    let text = |n: &Option<i64>| n.map_or("-".to_owned(), |n| n.to_string());
    for ((topic, partition), offset, end, lag, owner) in rows {
        writeln!(
            stdout(),
            "{:<30} {partition:>9} {:>12} {:>12} {:>10}  {}",
            printable(&topic),
            text(&offset),
            text(&end),
            text(&lag),
            printable(&owner.unwrap_or_default())
        )?;
    }
    Ok(())
}
