//! Checks the truncations and high watermark checkpoints of a node when it makes them: REPL-12 and DISK-3.

use ottla_chaos_check::Violation;
use ottla_core::{
    env::disk::parent,
    log::checkpoint,
    types::{NodeId, Uuid},
};
use ottla_sim::durability::Durability;

use super::evidence::Evidence;
use crate::excuses::Excuses;

/// REPL-12: an in-sync replica never truncates what its leader has committed. Recovery is checked by other means.
pub(super) fn check_truncation(
    evidence: &Evidence<'_>,
    node: usize,
    path: &str,
    len: u64,
) -> Result<(), Violation> {
    let partition = parent(path);
    let lost = || {
        let (topic, index) = partition.rsplit_once('-')?;
        let id = evidence.partition(Uuid::ZERO, topic, index.parse().ok()?)?;
        let placed =
            evidence.image.partition(id.topic, id.index).filter(|p| p.in_sync.contains(&(node as i32)))?;
        // This node holds the lock of its own replica.
        let NodeId(leader) = placed.leader.filter(|leader| leader.0 as usize != node)?;
        let state = evidence
            .leader(leader as usize, id)
            .filter(|state| state.maximal_in_sync.contains(&(node as i32)))?;
        let mut batches = evidence.writes.chain(partition, node)?.batches.iter();
        let (base, first) =
            batches.find(|(_, written)| *written.place.path == *path && written.place.position == len)?;
        let theirs = evidence.writes.chain(partition, leader as usize)?.batches.get(base)?;
        let is_committed = *base < state.high_watermark.0 && theirs.bytes == first.bytes;
        (is_committed && first.durability(evidence.world) != Durability::Replaced).then_some((*base, leader))
    };
    let Excuses { disks, elections, .. } = evidence.excuses;
    let is_excused =
        disks.is_faulty(node) || disks.is_damaged(node, partition) || elections.was_unclean(partition);
    match (evidence.serves(node) && !is_excused).then(lost).flatten() {
        Some((offset, leader)) => Err(Violation::new(format!(
            "REPL-12: node {node}, which is in sync, truncates offset {offset} of {partition}, which its leader b{leader} has committed"
        )).node(node).partition(partition).offset(offset)),
        None => Ok(()),
    }
}

/// DISK-3: a node checkpoints no high watermark above its own. It would serve those records after a restart.
pub(super) fn check_high_watermarks(
    evidence: &Evidence<'_>,
    node: usize,
    file: &[u8],
) -> Result<(), Violation> {
    for ((topic, index), stored) in str::from_utf8(file).ok().and_then(checkpoint::parse).unwrap_or_default()
    {
        let state = evidence.partition(Uuid::ZERO, &topic, index.0).and_then(|id| evidence.replica(node, id));
        if let Some(state) = state.filter(|state| state.high_watermark < stored) {
            return Err(Violation::new(format!(
                "DISK-3: node {node} checkpoints the high watermark {stored} for {topic}-{index}, and has only {}",
                state.high_watermark
            )).node(node).partition_of(&topic, index));
        }
    }
    Ok(())
}
