//! `ottla group list` and `ottla group describe`.

use std::collections::BTreeMap;
use std::io::{Write as _, stdout};
use std::time::Duration;

use ottla_admin::{
    lag::{GroupLag, Progress, Watch, topics_of},
    leaders::Leaders,
    nodes::Nodes,
    queues,
};
use ottla_client::{Client, group_admin::GroupDescription};
use ottla_core::{
    collect::CollectTree,
    env::{Env, net::join_address},
};
use ottla_net::env::TokioEnv;
use serde_json::json;

use super::queue;
use crate::cli::{Failure, Output, counted, printable};

/// How long a partition may take to have a leader that reports its end.
const END_WITHIN: Duration = Duration::from_secs(1);
const RETRY_AFTER: Duration = Duration::from_millis(250);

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

async fn measure(
    client: &Client<TokioEnv>,
    name: &str,
    group: &GroupDescription,
) -> Result<GroupLag, Failure> {
    let committed = client.committed(name).await?;
    let topics = topics_of(group, &committed);
    let nodes = Nodes::new(client);
    let deadline = client.env().now() + END_WITHIN;
    loop {
        let metadata = client.describe_topics(Some(&topics)).await?;
        let brokers: BTreeMap<i32, String> =
            metadata.brokers.iter().map(|b| (b.node_id, join_address(&b.host, b.port))).collect_tree();
        let leaders = Leaders { nodes: &nodes, brokers: &brokers, topics: &metadata.topics };
        let lag = GroupLag::measure(&leaders, group, &committed, &Watch::default()).await;
        if lag.partitions.iter().all(|p| p.end.is_some()) || client.env().now() >= deadline {
            return Ok(lag);
        }
        client.env().sleep(RETRY_AFTER).await;
    }
}

pub(super) async fn describe(client: &Client<TokioEnv>, name: &str, output: Output) -> Result<(), Failure> {
    let group = client.describe_group(name).await?;
    if group.kind == queues::SHARE {
        return queue::describe(client, name, &group, output).await;
    }
    let measured = measure(client, name, &group).await?;
    let cause = measured.cause(None);
    // Partitions that members read are listed even if nothing was committed for them yet.
    let rows = measured.partitions.iter().filter(|p| p.committed.is_some() || p.member_id.is_some());
    let lag = |p: &Progress| p.committed.zip(p.end).map(|(offset, end)| end - offset);
    if output == Output::Json {
        let partitions: Vec<_> = rows
            .map(|p| json!({ "topic": p.place.0, "partition": p.place.1, "offset": p.committed, "end": p.end, "lag": lag(p), "member": p.member_id }))
            .collect();
        let cause = json!({ "id": cause.id, "title": cause.title, "reasons": cause.reasons });
        let members = queue::members_json(&group);
        writeln!(
            stdout(),
            "{}",
            json!({ "group": name, "type": group.kind, "state": group.state, "protocol": group.protocol, "members": members, "partitions": partitions, "lag": measured.total(), "cause": cause })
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
    let text = |n: Option<i64>| n.map_or("-".to_owned(), |n| n.to_string());
    for p in rows {
        writeln!(
            stdout(),
            "{:<30} {:>9} {:>12} {:>12} {:>10}  {}",
            printable(&p.place.0),
            p.place.1,
            text(p.committed),
            text(p.end),
            text(lag(p)),
            printable(p.member_id.as_deref().unwrap_or_default())
        )?;
    }
    writeln!(stdout(), "\n{}: {}", cause.title, printable(&cause.reasons.join("; ")))?;
    Ok(())
}
