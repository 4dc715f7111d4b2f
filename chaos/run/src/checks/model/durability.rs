//! Compares the offsets that a node treats as durable with the contents of its simulated device.

use ottla_broker::inspect::ReplicaState;
use ottla_chaos_check::Violation;
use ottla_core::log::checkpoint;
use ottla_sim::{World, durability::Durability};

use super::Context;
use crate::{
    checks::{journals::Journals, writes::Chain},
    cluster::view::Up,
    plan::Flush,
    workloads::operator::UNSYNCED_TOPIC,
};

/// DISK-1: what a replica may acknowledge is on its device, in a segment or in the journal. DISK-2: what its recovery point
/// covers is in its segments there.
pub(super) fn check(context: &mut Context<'_>) -> Result<(), Violation> {
    let Context { world, plan, look, watch, .. } = context;
    let mut partition = String::new();
    for (node, disk) in std::mem::take(&mut watch.writes.checkpointed) {
        let text = world.read_file(&disk, checkpoint::RECOVERY_POINT_FILE).unwrap_or_default();
        let points =
            String::from_utf8(text).ok().and_then(|text| checkpoint::parse(&text)).unwrap_or_default();
        for (up, state) in look.replicas.iter().filter(|((of, ..), _)| *of == node) {
            let Some(point) = points.get(&(state.topic.to_string(), state.index)) else { continue };
            let partition = format!("{}-{}", state.topic, state.index);
            let chain = watch.writes.chains.get_mut(&partition).and_then(|chains| chains.get_mut(&node));
            // A disk's checkpoint still lists a replica for a while after it has moved away.
            let chain = chain.filter(|chain| chain.disk() == Some(&disk));
            if let Some((offset, lack)) =
                chain.and_then(|chain| verify(world, chain, None, || local_start(up, state), point.0))
            {
                return Err(Violation::new(format!(
                    "DISK-2: node {node} has the recovery point {point} for {partition}, and {lack} offset {offset}"
                )).node(node).partition(partition).offset(offset));
            }
        }
    }
    let must_sync =
        |state: &ReplicaState| plan.flush == Flush::Each && !state.topic.as_str().starts_with(UNSYNCED_TOPIC);
    for (up @ (node, ..), state) in look.replicas.iter().filter(|(_, state)| must_sync(state)) {
        super::partitions::write_name(&mut partition, state);
        let journals = Some(&watch.writes.journals);
        let chain = watch.writes.chains.get_mut(&partition).and_then(|chains| chains.get_mut(node));
        if let Some((offset, lack)) = chain
            .and_then(|chain| verify(world, chain, journals, || local_start(up, state), state.kept_end.0))
        {
            return Err(Violation::new(format!(
                "DISK-1: node {node} calls {partition} durable up to {}, and {lack} offset {offset}",
                state.kept_end
            ))
            .node(node)
            .partition(partition)
            .offset(offset));
        }
    }
    Ok(())
}

/// The first offset that a replica's disk must have. It is the log start unless the topic is tiered.
fn local_start((.., running): &Up<'_>, state: &ReplicaState) -> i64 {
    running.local_start(state.topic_id, state.index).unwrap_or(state.log_start).0
}

/// Finds a batch between two offsets that a power loss could remove, and describes what the device lacks.
/// With `journals`, a batch may be in the journal instead of its segment. Each batch is verified once, and
/// again whenever a journal file is retired.
fn verify(
    world: &World,
    chain: &mut Chain,
    journals: Option<&Journals>,
    start: impl FnOnce() -> i64,
    end: i64,
) -> Option<(i64, &'static str)> {
    let from = chain.verified.max(journals.map_or(0, |_| chain.journaled));
    if end <= from {
        return None;
    }
    let start = start();
    let mut are_in_segments = from == chain.verified;
    for (base, written) in chain.batches.range(from..).take_while(|(_, written)| written.end() <= end) {
        match written.durability(world) {
            _ if written.end() <= start => {}
            Durability::Unsynced
                if journals.is_some_and(|all| all.has(world, &written.place.disk, &written.bytes)) =>
            {
                are_in_segments = false;
            }
            Durability::Unsynced => return Some((*base, "its device lacks the bytes of")),
            Durability::Unnamed => return Some((*base, "its device lacks the name of the file with")),
            Durability::Durable | Durability::Replaced => {}
        }
        chain.journaled = chain.journaled.max(written.end());
        if are_in_segments {
            chain.verified = written.end();
        }
    }
    None
}
