//! The brokers and the metadata quorum.

use std::time::Duration;

use ottla_admin::status::BrokerStatus;
use ottla_client::{Env, messages::generated::describe_quorum::response::ReplicaState};

use super::cluster_page;
use crate::{
    failure::Failure,
    format::{UNKNOWN, bytes, count, duration},
    health,
    monitor::Snapshot,
    params::url,
    view::{Cell, Facts, Html, Notice, Page, Table, Tone},
    visit::Visit,
};

const FIRST_SAMPLE_WITHIN: Duration = Duration::from_secs(8);

pub(super) async fn show<E: Env>(visit: &Visit<E>) -> Result<Page, Failure> {
    let blocks = match visit.session.monitor.view(FIRST_SAMPLE_WITHIN).await {
        Some(Ok(snapshot)) => {
            let status = &snapshot.survey.status;
            let facts = Facts::default()
                .with("Cluster id", Cell::Code(status.cluster.clone()))
                .with("Active controller", Cell::count(Some(status.controller).filter(|node| 0 <= *node)))
                .with("Voters", Cell::count(Some(status.voters).filter(|voters| 0 < *voters)));
            vec![facts.into(), table(&snapshot).into(), quorum(&snapshot)]
        }
        Some(Err(why)) => vec![health::unreachable(&why).into()],
        None => vec![health::unreachable("no broker has responded yet").into()],
    };
    Ok(cluster_page("Brokers")
        .actions([visit.action("Elect preferred leaders", "elect-leaders", &[])])
        .live(blocks))
}

pub(super) fn table(snapshot: &Snapshot) -> Table {
    let status = &snapshot.survey.status;
    let row = |(node, broker): (&i32, &BrokerStatus)| {
        let state = match () {
            () if broker.is_fenced => Cell::badge(Tone::Bad, "Down"),
            () if status.unreachable.contains_key(node) => Cell::badge(Tone::Bad, "Not responding"),
            () if status.full.contains(node) => Cell::badge(Tone::Bad, "Disk full"),
            () if broker.is_demoted => Cell::badge(Tone::Warning, "Demoted"),
            () if let Some((path, state)) =
                broker.directories.iter().find(|(_, state)| *state != "online") =>
            {
                Cell::badge(Tone::Warning, format!("Disk {state}")).explained(path)
            }
            () if broker.in_sync < broker.holds => Cell::badge(Tone::Warning, "Catching up"),
            () => Cell::badge(Tone::Good, "Up"),
        };
        let disk = snapshot.sizes.disks.get(node);
        let space = disk.filter(|disk| 0 < disk.total).map_or(UNKNOWN.into(), |disk| {
            Cell::Meter(1.0 - disk.free as f64 / disk.total as f64, format!("{} free", bytes(disk.free)))
        });
        let in_sync =
            if status.unreachable.contains_key(node) { UNKNOWN.into() } else { count(broker.in_sync) };
        let rack = if broker.rack.is_empty() { String::new() } else { format!("Rack {}", broker.rack) };
        vec![
            Cell::link(format!("Broker {node}"), url("broker", &[("broker", &node.to_string())])),
            state,
            Cell::Code(broker.address.clone()).explained(&rack),
            Cell::count(Some(broker.leads)),
            Cell::Number(format!("{in_sync} of {}", count(broker.holds))),
            Cell::bytes(disk.map(|disk| disk.stored)),
            space,
            status.versions.get(node).cloned().unwrap_or_default().into(),
        ]
    };
    let columns = ["Broker", "State", "Address", "Leads", "Replicas in sync", "Stored", "Disk", "Version"];
    Table::new("Brokers", &columns, status.brokers.iter().map(row))
}

fn quorum(snapshot: &Snapshot) -> Html {
    let described = match &snapshot.survey.quorum {
        Ok(quorum) => quorum.topics.first().and_then(|topic| topic.partitions.first()),
        Err(why) => {
            return Notice::new(Tone::Warning, "The quorum cannot be shown").line(&why.to_string()).into();
        }
    };
    let Some(quorum) = described else { return Html::default() };
    let newest = quorum.current_voters.iter().map(|voter| voter.last_fetch_timestamp).max().unwrap_or(0);
    let row = |state: &ReplicaState, is_voter: bool| {
        let role = match snapshot.survey.status.missing.get(&state.replica_id).filter(|_| is_voter) {
            Some(why) => Cell::badge(Tone::Bad, "Missing voter").explained(why),
            None if !is_voter => Cell::badge(Tone::Plain, "Observer"),
            None if state.replica_id == quorum.leader_id => Cell::badge(Tone::Good, "Leader"),
            None => Cell::badge(Tone::Plain, "Voter"),
        };
        let (end, fetched) = (Some(state.log_end_offset).filter(|end| 0 <= *end), state.last_fetch_timestamp);
        vec![
            format!("Node {}", state.replica_id).into(),
            role,
            Cell::count(end),
            Cell::count(end.map(|end| (quorum.high_watermark - end).max(0))),
            Cell::Number(if fetched < 0 {
                UNKNOWN.into()
            } else {
                format!("{} ago", duration((newest - fetched).max(0)))
            }),
        ]
    };
    let rows = quorum
        .current_voters
        .iter()
        .map(|voter| row(voter, true))
        .chain(quorum.observers.iter().map(|one| row(one, false)));
    Table::new("Metadata quorum", &["Node", "Role", "Log end offset", "Behind", "Last fetch"], rows)
        .about(format!(
            "Epoch {}, committed up to offset {}",
            quorum.leader_epoch,
            count(quorum.high_watermark)
        ))
        .into()
}
