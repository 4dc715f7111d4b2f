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
use ottla_net::{env::TokioEnv, messages::generated::list_groups::response::ListedGroup};
use serde_json::json;

use super::queue;
use crate::cli::{Failure, Output, printable, table, terminal::print_json};

/// How long a partition may take to have a leader that reports its end.
const END_WITHIN: Duration = Duration::from_secs(1);
const RETRY_AFTER: Duration = Duration::from_millis(250);

pub(super) async fn list(client: &Client<TokioEnv>, output: Output) -> Result<(), Failure> {
    let mut groups = client.list_groups().await?;
    groups.sort_by(|a, b| a.group_id.cmp(&b.group_id));
    if output == Output::Json {
        let group = |g: &ListedGroup| json!({ "group": &*g.group_id, "state": &*g.group_state, "type": &*g.group_type, "protocol_type": &*g.protocol_type });
        return print_json(groups.iter().map(group).collect());
    }
    let line = |[group, state, kind, protocol]: [&str; 4]| {
        writeln!(stdout(), "{:<40} {state:>20} {kind:>10}  {}", printable(group), printable(protocol))
    };
    line(["GROUP", "STATE", "TYPE", "PROTOCOL TYPE"])?;
    for group in &groups {
        line([&*group.group_id, &*group.group_state, &*group.group_type, &*group.protocol_type])?;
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
        return print_json(json!({
            "group": name, "type": group.kind, "state": group.state, "protocol": group.protocol, "members": members,
            "partitions": partitions, "lag": measured.total(), "cause": cause,
        }));
    }
    writeln!(stdout(), "{}  {}", queue::heading(name, &group), printable(&group.protocol))?;
    let line = |[topic, partition, offset, end, lag, member]: [&str; 6]| {
        writeln!(stdout(), "{topic:<30} {partition:>9} {offset:>12} {end:>12} {lag:>10}  {member}")
    };
    line(["TOPIC", "PARTITION", "OFFSET", "END", "LAG", "MEMBER"])?;
    for p in rows {
        let [offset, end, behind] = [p.committed, p.end, lag(p)].map(table::number);
        let member = printable(p.member_id.as_deref().unwrap_or_default());
        line([&printable(&p.place.0), &p.place.1.to_string(), &offset, &end, &behind, &member])?;
    }
    writeln!(stdout(), "\n{}: {}", cause.title, printable(&cause.reasons.join("; ")))?;
    Ok(())
}
