//! `ottla cluster status`: how a cluster stands, and its problems.

mod connectors;
mod copies;
pub(super) mod health;

use std::{
    fmt::Write as _,
    io::{Write as _, stdout},
    time::Duration,
};

use clap::Args;
use ottla_admin::{
    health::Severity,
    nodes::Nodes,
    status::{BrokerStatus, NAMED_MAX, Status},
};
use ottla_client::ClientConfig;
use ottla_core::{env::Env, types::Mono};
use ottla_net::env::TokioEnv;
use serde_json::json;

use super::{Connect, Failure, Output, counted, printable};

/// How long a broker has to respond while a cluster is waited for.
const RESPONSE_WITHIN: Duration = Duration::from_secs(5);
/// How often a cluster is asked that is waited for.
const EVERY: Duration = Duration::from_secs(1);

#[derive(Args)]
pub(super) struct StatusArguments {
    #[command(flatten)]
    pub(super) connect: Connect,
    /// Waits up to this many seconds for the cluster to become healthy, and fails if it does not.
    #[arg(long, value_name = "SECONDS")]
    wait: Option<u64>,
}

pub(super) async fn main(env: &TokioEnv, arguments: &StatusArguments, output: Output) -> Result<(), Failure> {
    let client = match arguments.wait {
        None => arguments.connect.client(env).await?,
        // Brokers that do not answer yet are waited for, too.
        Some(_) => {
            let client = arguments.connect.unchecked_client(env)?;
            client.reconfigured(ClientConfig { request_timeout: RESPONSE_WITHIN, ..client.config().clone() })
        }
    };
    let deadline = arguments.wait.map(|seconds| env.now() + Duration::from_secs(seconds));
    let is_time_left = |deadline: Mono| env.now() + EVERY < deadline;
    let (mut began_ms, mut voters) = (None, 0);
    loop {
        let asked = Status::ask(&client).await;
        let mut is_well = matches!(&asked, Ok((status, None)) if status.has_recovered());
        if let (Some(_), Ok((status, None))) = (deadline, &asked) {
            // A controller that has just gone is missed only after a while: who waits wants to go on to the next one. Who does not
            // wait has one look.
            let is_only_look = began_ms.is_none() && !deadline.is_some_and(is_time_left);
            let began_ms = *began_ms.get_or_insert(status.heard_ms.1);
            is_well &= status.voters < 2 || began_ms < status.heard_ms.0 || is_only_look;
            // A node with a new disk gives its old vote up before it takes a new one.
            voters = status.voters.max(voters);
            is_well &= voters == status.voters;
        }
        if !is_well && deadline.is_some_and(is_time_left) {
            env.sleep(EVERY).await;
            continue;
        }
        let (status, unled) = asked?;
        match output {
            Output::Text => write!(stdout(), "{}", text(&status))?,
            Output::Json => writeln!(stdout(), "{}", json(&status))?,
        }
        if matches!(output, Output::Text)
            && unled.is_none()
            && status.is_well()
            && let Some(why) =
                status.why_no_groups(&Nodes::new(&client)).await.unwrap_or_else(|e| Some(e.to_string()))
        {
            writeln!(stdout(), "{why}")?;
        }
        return match (unled, deadline) {
            (Some(why), _) => Err(format!("this status may be out of date: {why}").into()),
            (None, Some(_)) if !is_well => Err("the cluster is unhealthy".into()),
            (None, _) => Ok(()),
        };
    }
}

/// The state as a table, and its problems.
pub(super) fn text(status: &Status) -> String {
    let controller = if status.controller < 0 { "none".to_owned() } else { status.controller.to_string() };
    let mut text = format!("cluster {}, controller {controller}\n", status.cluster);
    let width = |of: fn(&BrokerStatus) -> &str, least: usize| {
        status.brokers.values().map(|b| of(b).chars().count()).max().unwrap_or_default().max(least)
    };
    let (address_width, rack_width) = (width(|b| &b.address, 24), width(|b| &b.rack, 10));
    let mut line = |cells: [&str; 8]| {
        let [node, state, address, rack, leads, holds, in_sync, version] = cells;
        // Writing to a string cannot fail.
        let _ = writeln!(
            text,
            "{node:>5}  {state:<7} {address:<address_width$} {rack:<rack_width$} {leads:>7} {holds:>9} {in_sync:>8}  {version}"
        );
    };
    line(["NODE", "STATE", "ADDRESS", "RACK", "LEADS", "REPLICAS", "IN SYNC", "VERSION"]);
    for (node, b) in &status.brokers {
        let state = if b.is_fenced {
            "fenced"
        } else if b.is_demoted {
            "demoted"
        } else {
            "active"
        };
        let (leads, holds, in_sync) = (b.leads.to_string(), b.holds.to_string(), b.in_sync.to_string());
        line([
            &node.to_string(),
            state,
            &b.address,
            &b.rack,
            &leads,
            &holds,
            &in_sync,
            status.versions.get(node).map_or("-", String::as_str),
        ]);
    }
    for (node, version) in status.versions.iter().filter(|(node, _)| !status.brokers.contains_key(node)) {
        let _ = writeln!(text, "controller {node} has version {version}");
    }
    let _ = writeln!(
        text,
        "{}, {}, {} without a leader, {} under-replicated",
        counted(status.topics, "topic"),
        counted(status.partitions, "partition"),
        status.without_leader.len(),
        status.under_replicated
    );
    let lists =
        [("without a leader", &status.without_leader), ("too few in sync", &status.below_min_in_sync)];
    for (what, all) in lists.into_iter().filter(|(_, all)| !all.is_empty()) {
        let (named, others) = all.split_at(all.len().min(NAMED_MAX));
        let more = if others.is_empty() { String::new() } else { format!(" and {} more", others.len()) };
        let _ = writeln!(text, "{what}: {}{more}", named.join(", "));
    }
    if let Some(risk) = status.risk() {
        let _ = writeln!(text, "{risk}");
    } else if 2 <= status.voters && status.voters.is_multiple_of(2) {
        let (voters, fewer) = (status.voters, status.voters - 1);
        let _ = writeln!(
            text,
            "{voters} voting controllers tolerate {}, just as {fewer} would",
            counted(fewer / 2, "failure")
        );
    }
    let warnings = status.reported(Severity::Warning).map(|warning| warning.to_string());
    text + &status
        .problems()
        .into_iter()
        .chain(warnings)
        .map(|what| printable(&what) + "\n")
        .collect::<String>()
}

fn json(status: &Status) -> serde_json::Value {
    let broker = |(node, b): (&i32, &BrokerStatus)| {
        json!({ "node": node, "address": b.address, "rack": b.rack, "fenced": b.is_fenced, "leads": b.leads,
                "replicas": b.holds, "in_sync": b.in_sync,
            "demoted": b.is_demoted })
    };
    json!({ "cluster": status.cluster, "controller": status.controller,
            "brokers": status.brokers.iter().map(broker).collect::<Vec<_>>(), "topics": status.topics,
            "partitions": status.partitions, "without_leader": status.without_leader.len(),
            "partitions_without_leader": status.without_leader,
            "under_replicated": status.under_replicated, "offline": status.offline,
            "below_min_in_sync": status.below_min_in_sync.len(), "controllers": status.voters,
            "versions": status.versions, "too_few_replicas": status.too_few_replicas.keys().collect::<Vec<_>>(),
            "conditions": Vec::from_iter(status.conditions().iter().map(health::json)),
        "full_disks": status.full,
            "offline_log_dirs": Vec::from_iter(status.offline_dirs.iter().map(|(broker, path)| json!({ "broker": broker, "path": path }))),
            "unreachable": status.unreachable.keys().collect::<Vec<_>>(), "missing_controllers": status.missing.keys().collect::<Vec<_>>() })
}
