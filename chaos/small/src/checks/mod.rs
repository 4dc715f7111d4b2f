//! The states that a cluster must reach once it is left alone.

pub(crate) mod files;

use std::time::Duration;

use ottla_core::{controller::health_view::HealthView, health::Condition, types::NodeId};

use crate::{Checked, session::Session, shape::TOPIC};

/// A restarted controller has fenced the brokers that it has not heard from after this long: a start and a session timeout.
const FENCED_WITHIN: Duration = Duration::from_millis(1_500);

/// Waits until the faults have ended, and each running replica is in sync and has committed its whole log.
pub(crate) async fn converge(session: &mut Session<'_>) -> Checked {
    let check = |session: &mut Session<'_>| {
        let lost_at = session.monitor.lock().controller_lost_at;
        if lost_at.is_some_and(|at| session.world.elapsed() < at + FENCED_WITHIN) {
            return Err("STUCK: the controller keeps losing power".to_owned());
        }
        check_converged(session).map_err(|what| format!("STUCK: {what}"))
    };
    session.eventually(check).await?;
    session.wire.declare_calm();
    take_in_leaders(session)
}

/// Also waits for all background work, and compares the files and the cluster's health with the model.
pub(crate) async fn settle(session: &mut Session<'_>) -> Checked {
    converge(session).await?;
    let check = |session: &mut Session<'_>| {
        check_converged(session).map_err(|what| format!("STUCK: {what}"))?;
        take_in_leaders(session)?;
        files::check_settled(session)?;
        match conditions(session).first().filter(|_| !session.has_lasting_condition) {
            Some(Condition { id, cause, .. }) => Err(format!("HEALTH-3: health still has {id}: {cause}")),
            None => Ok(()),
        }
    };
    session.eventually(check).await?;
    session.wire.declare_calm();
    Ok(())
}

/// After it has settled, a cluster leaves the topic's files alone.
pub(crate) async fn check_idle(session: &mut Session<'_>) -> Checked {
    const ROUND: Duration = Duration::from_millis(650);
    for _ in 0..5 {
        settle(session).await?;
        let before = session.monitor.lock().file_changes;
        session.world.sleep(ROUND).await;
        if session.monitor.lock().file_changes == before {
            return Ok(());
        }
    }
    Err("NEEDLESS WORK: the files of an idle topic are written or synced again and again".into())
}

/// The conditions that the metadata has, but for those that the script explains.
pub(crate) fn conditions(session: &Session<'_>) -> Vec<Condition> {
    let is_any_away = session.nodes.wanted().len() < session.shape.nodes;
    let description = HealthView::of(&session.nodes.image()).describe(None);
    let is_explained =
        |condition: &Condition| match condition.id.as_str() {
        "clock-jumped" => session.may_retain_longer,
        "task-failing" => session.monitor.lock().has_failed_writes,
        "descriptors-low" => session.shape.lacks_descriptors,
        "stray-directories" => (1..=session.shape.nodes)
            .any(|node| condition.subject.starts_with(&format!("broker {node}")) && session.may_have_strays(node)),
        _ => false,
    } || is_any_away;
    description.all_conditions().filter(|condition| !is_explained(condition)).collect()
}

fn take_in_leaders(session: &mut Session<'_>) -> Checked {
    let (monitor, clock) = (session.monitor, session.clock());
    for index in 0..session.shape.partitions {
        let leader = session.wire.leader(TOPIC, index).expect("the cluster has converged");
        let (state, _) = session.nodes.replica(leader, index).expect("the cluster has converged");
        let expected = session.expected(index);
        expected.advance(monitor, leader, state.high_watermark.0)?;
        let (name, end) = (&expected.name, expected.end());
        if state.high_watermark.0 < end {
            return Err(format!(
                "LOST: {name} ends at offset {}, and was committed up to {end}",
                state.log_end
            ));
        }
        if state.log_start.0 < expected.trimmed {
            return Err(format!(
                "LOG-11: {name} has offset {}, whose removal was confirmed",
                state.log_start
            ));
        }
        expected.advance_start(leader, state.log_start.0, clock)?;
    }
    Ok(())
}

/// Returns what is still missing.
fn check_converged(session: &Session<'_>) -> Result<(), String> {
    let require = |holds: bool, missing: &dyn Fn() -> String| if holds { Ok(()) } else { Err(missing()) };
    require(session.monitor.lock().pending_events == 0, &|| "a fault is still in force".into())?;
    let (wanted, image) = (session.nodes.wanted(), session.nodes.image());
    let mut replayed = None;
    for &node in &wanted {
        let view = session.nodes.view(node).ok_or_else(|| format!("node {node} does not serve"))?;
        let is_current = view.leader.is_some() && *replayed.get_or_insert(view.replayed) == view.replayed;
        require(is_current, &|| format!("node {node} has other metadata than the rest"))?;
        let is_active = image.broker(NodeId(node as i32)).is_some_and(|broker| broker.is_active());
        require(is_active == session.shape.brokers.contains(&node), &|| {
            format!("node {node} is not active")
        })?;
    }
    for placed in image.topics().flat_map(|topic| &topic.partitions) {
        let is_wanted = |node: &&i32| wanted.contains(&(**node as usize));
        let is_in_sync = placed.in_sync.iter().all(|node| is_wanted(&node))
            && placed.replicas.iter().filter(is_wanted).count() == placed.in_sync.len();
        let is_moving = !placed.adding.is_empty() || !placed.removing.is_empty();
        require(placed.leader.is_some() && is_in_sync && !is_moving, &|| {
            format!("a partition stays {placed:?}")
        })?;
    }
    for index in 0..session.shape.partitions {
        let placed = session.placement(index).ok_or("the topic does not exist")?;
        let state_of = |node: usize| {
            let offline = || format!("partition {index} is offline on node {node}");
            session.nodes.replica(node, index).map(|(state, _)| state).ok_or_else(offline)
        };
        let leader = state_of(placed.leader.map_or(1, |leader| leader.0 as usize))?;
        for node in placed.in_sync.iter().map(|node| *node as usize) {
            let state = state_of(node)?;
            let has_role = state.epoch == placed.leader_epoch
                && state.leads == (placed.leader == Some(NodeId(node as i32)))
                && state.partition_epoch.is_none_or(|epoch| epoch == placed.partition_epoch.0);
            require(has_role, &|| {
                format!("node {node} does not take its role in epoch {}", placed.leader_epoch)
            })?;
            // A former leader may have applied retention further.
            let start = if session.shape.has_retention() {
                state.log_start.min(leader.log_start)
            } else {
                state.log_start
            };
            for (what, own, due) in [
                ("log end", state.log_end, leader.log_end),
                ("high watermark", state.high_watermark, leader.log_end),
                ("log start", start, leader.log_start),
            ] {
                require(own == due, &|| {
                    format!("the {what} of {TOPIC}-{index} on node {node} stays at {own} instead of {due}")
                })?;
            }
        }
    }
    Ok(())
}
