//! Files that are lost or corrupt, and disks that are full.

use ottla_client::ErrorCode;
use ottla_core::{
    env::disk::parent,
    health::Condition,
    log::{EPOCHS_FILE, journal, state::LOG_STATES_FILE},
    record::batch::SUMMED_FROM,
};
use ottla_sim::Crash;

use super::{processes, producers::send_once, reads};
use crate::{
    Checked,
    checks::{conditions, converge, files::ReplicaFiles, settle},
    harms::{Event, begin_harm},
    history::Harm,
    session::Session,
    shape::{TOPIC, host},
    wire::To,
};

/// The endings of the files that recovery can derive from the segments.
const DERIVED: [&str; 7] =
    [".index", ".timeindex", ".txnindex", ".snapshot", EPOCHS_FILE, "partition.metadata", LOG_STATES_FILE];
/// Those of them that a checksum covers.
const CHECKSUMMED: [&str; 3] = [".txnindex", ".snapshot", LOG_STATES_FILE];

fn any_replica(session: &mut Session<'_>) -> (usize, i32) {
    let index = session.any_partition();
    let in_sync = session.placement(index).expect("the cluster has converged").in_sync;
    (session.pick(&in_sync) as usize, index)
}

/// Removes or corrupts derived files of a stopped node. Nothing may change for a client.
pub(super) async fn lose_derived_file(session: &mut Session<'_>) -> Checked {
    converge(session).await?;
    let ((node, index), crash) = (any_replica(session), processes::any_end(session));
    processes::stop(session, node, crash).await?;
    let (name, ending) = (session.expected(index).name.clone(), session.pick(&DERIVED));
    let (corrupts, takes_all) = (CHECKSUMMED.contains(&ending) && session.one_in(2), session.one_in(2));
    for (path, size) in session.world.files(&host(node)) {
        if !["", &name].contains(&parent(&path)) || !path.ends_with(ending) || !takes_all && session.one_in(2)
        {
            continue;
        }
        session.world.remark("client", format_args!("script: damages {path} of node {node}"));
        if corrupts && size > 0 {
            session.world.corrupt(&host(node), &path, session.draw.below(size));
        } else {
            session.world.lose_dir(&host(node), &path);
        }
    }
    session.nodes.start(node);
    Ok(())
}

/// Changes one byte of the journal of a node that has crashed. Its parity repairs that.
pub(super) async fn corrupt_journal(session: &mut Session<'_>) -> Checked {
    converge(session).await?;
    let (node, _) = any_replica(session);
    processes::stop(session, node, Some(Crash::Process)).await?;
    let mut files = session.world.files(&host(node));
    files.retain(|(path, size)| journal::FILES.contains(&path.as_str()) && *size > 0);
    if !files.is_empty() && !session.has_damaged_journal && session.monitor.lock().take_loss() {
        let (path, size) = session.pick(&Vec::from_iter(&files));
        session.world.remark("client", format_args!("script: damages {path} of node {node}"));
        session.world.corrupt(&host(node), path, session.draw.below(*size.min(&32_768)));
        session.has_damaged_journal = true;
    }
    session.nodes.start(node);
    Ok(())
}

/// Stops a node of a settled cluster, damages a segment with live records, and starts it. Returns whether there was one.
async fn damage_segment(session: &mut Session<'_>, node: usize, index: i32) -> Checked<bool> {
    processes::stop(session, node, None).await?;
    let (name, start) = (session.expected(index).name.clone(), session.expected(index).log.start());
    let found = ReplicaFiles::read(session, node, &name);
    let mut live = Vec::new();
    for segment in found.iter().flat_map(|files| &files.segments) {
        let batches =
            segment.batches().filter(|(_, batch)| batch.base_offset().0 >= start && batch.record_count() > 0);
        live.extend(batches.map(|(at, batch)| (&segment.path, at, batch.size().unwrap_or_default())));
    }
    if !live.is_empty() {
        let ((path, at, size), host) = (session.pick(&live), host(node));
        let byte = session.between((at + SUMMED_FROM) as i64, (at + size - 1) as i64) as u64;
        session.world.remark("client", format_args!("script: damages {path} of node {node}"));
        match session.between(0, 4) {
            0 => session.world.empty_file(&host, path),
            1 => session.world.lose_dir(&host, path),
            2 => session.world.lose_dir(&host, &name),
            _ => session.world.corrupt(&host, path, byte),
        };
        session.monitor.lock().has_damage = true;
    }
    session.nodes.start(node);
    Ok(!live.is_empty())
}

/// A damaged replica is rebuilt from the others, and so are the lost disks of a node that is no controller.
pub(super) async fn damage_replica(session: &mut Session<'_>) -> Checked {
    processes::start_all(session);
    settle(session).await?;
    if session.monitor.lock().take_loss() {
        let (node, index) = any_replica(session);
        if session.shape.brokers.contains(&session.shape.nodes) || !session.one_in(4) {
            damage_segment(session, node, index).await?;
        } else {
            processes::stop(session, node, Some(Crash::Process)).await?;
            session.world.lose_disks(&host(node));
            session.nodes.start(node);
        }
        settle(session).await?;
        session.monitor.lock().has_damage = false;
    }
    Ok(())
}

/// A damaged replica that has no other serves no wrong record, and health reports it.
pub(super) async fn damage_only_replica(session: &mut Session<'_>) -> Checked {
    settle(session).await?;
    let (node, index) = any_replica(session);
    // Retention or compaction could remove the damage before anything has read it.
    let is_found = !session.shape.has_retention() && !session.has_lasting_condition;
    if !damage_segment(session, node, index).await? {
        return Ok(());
    }
    session
        .eventually(|session| {
            session.nodes.view(node).map(drop).ok_or("STUCK: the node does not start".into())
        })
        .await?;
    let bases = Vec::from_iter(session.expected(index).batches.keys().copied());
    for from in bases {
        let call = reads::fetch_call(session, index, from, 1_000);
        if let Some(reply) =
            session.wire.try_once(To::Node(node), &call).await.filter(|reply| reply.code == ErrorCode::None)
        {
            reads::check_fetched(session, &call.2, reply)?;
        }
    }
    let is_loss =
        |condition: &Condition| ["records-corrupt", "log-truncated"].contains(&condition.id.as_str());
    let is_reported = |session: &mut Session<'_>| match !conditions(session).iter().any(is_loss) && is_found {
        true => Err("HEALTH-1: health does not report that the only replica is damaged".to_owned()),
        false => Ok(()),
    };
    session.eventually(is_reported).await
}

/// A leader with a full disk reports it, and works again once it has space.
pub(super) async fn fill_disk(session: &mut Session<'_>) -> Checked {
    processes::start_all(session);
    converge(session).await?;
    let Some(node) = session.wire.leader(TOPIC, 0) else { return Ok(()) };
    session.monitor.disrupt();
    session.monitor.lock().note_faulty(node);
    let disruptions = session.monitor.disruptions();
    begin_harm(session.world, &host(node), Harm::FullDisk);
    send_once(session, node, -1).await;
    let is_reported = |session: &mut Session<'_>| {
        let is_reported = conditions(session).iter().any(|condition| condition.id == "disk-full");
        let is_excused = session.monitor.disruptions() > disruptions;
        if is_reported || is_excused {
            Ok(())
        } else {
            Err(format!("HEALTH-2: health does not report the full disk of node {node}"))
        }
    };
    session.eventually(is_reported).await?;
    session.monitor.notify(node, Event::Struck(Harm::FullDisk));
    settle(session).await
}
