//! The directories of nodes that have several: whether all are there, and which of them has each replica.

use std::collections::BTreeMap;

use ottla_core::{
    controller::Image,
    env::{Disk, disk::replace_file},
    types::{BrokerEpoch, PartitionId},
};

use super::{Source, refused, step};
use crate::{
    common::StartError,
    storage::{
        placement::{PLACEMENT_FILE, PRIMARY, Placement, ReplicaLocation, SecondaryDir},
        replicas::{is_id_of, leftover_name, split, stored_id},
    },
};

/// The directories of a node, among those of all.
fn siblings<'a, D: Disk>(of: &Source<D>, sources: &'a [Source<D>]) -> impl Iterator<Item = &'a Source<D>> {
    let node = of.node;
    sources.iter().filter(move |source| source.node == node)
}

/// Checks that each node has all its directories, from the same start of its broker. Returns notes on the loss that is accepted.
pub(super) fn check<D: Disk>(sources: &[Source<D>], accepts_loss: bool) -> Result<Vec<String>, StartError> {
    let mut notes = Vec::new();
    for source in sources {
        let (path, node) = (&source.path, source.node);
        if source.secondary.is_some() {
            if siblings(source, sources).all(|other| other.secondary.is_some()) {
                return refused(format!(
                    "{path} lacks the metadata of node {node}: specify all directories of that node"
                ));
            }
            continue;
        }
        let placement = Placement::read(&source.disk)?;
        for (id, member) in placement.members.iter().filter(|(id, _)| placement.uses(**id)) {
            let why = match siblings(source, sources).find(|other| other.secondary == Some(*id)) {
                None => format!(
                    "node {node} also kept replicas in {}, of which no copy is specified",
                    member.path
                ),
                Some(other) if other.broker_epoch < member.epoch && other.unfinished.is_none() => {
                    format!("{} was copied before an earlier start of node {node} than {path}", other.path)
                }
                Some(_) => continue,
            };
            if !accepts_loss {
                return refused(format!(
                    "{why}: specify all its directories from one backup, or --accept-loss"
                ));
            }
            notes.push(why);
        }
    }
    Ok(notes)
}

/// Sets the second copy of a replica aside, which a move between two directories of a node has left.
pub(super) fn drop_spares<D: Disk>(sources: &[Source<D>], image: &Image) -> Result<(), StartError> {
    for primary in
        sources.iter().filter(|source| source.secondary.is_none() && 1 < siblings(source, sources).count())
    {
        let placement = Placement::read(&primary.disk)?;
        let mut holders: BTreeMap<(PartitionId, String), Vec<&Source<D>>> = BTreeMap::new();
        for source in siblings(primary, sources) {
            for name in step("listing the log directory", &source.path, source.disk.list(""))? {
                let Some((topic, index)) =
                    split(&name).and_then(|(topic, index)| Some((image.topic(topic)?, index)))
                else {
                    continue;
                };
                if stored_id(&source.disk, &name).ok().flatten().is_none_or(|id| is_id_of(id, topic)) {
                    holders.entry((PartitionId { topic: topic.id, index }, name)).or_default().push(source);
                }
            }
        }
        for ((id, name), mut holders) in holders.into_iter().filter(|(_, holders)| 1 < holders.len()) {
            // The target of a move has all that its origin had, unless the move was not committed.
            let dir = placement.of(id).dir;
            let Some(kept) = holders.iter().position(|source| source.secondary.unwrap_or(PRIMARY) == dir)
            else {
                let (one, other) = (&holders[0].path, &holders[1].path);
                return refused(format!(
                    "both {one} and {other} have {name}: move the older one out of its directory"
                ));
            };
            holders.remove(kept);
            let topic = split(&name).map_or("", |(topic, _)| topic);
            for spare in holders {
                step(
                    "renaming a log",
                    &spare.path,
                    spare.disk.rename(&name, &leftover_name(topic, id.index, id.topic, "stray")),
                )?;
            }
        }
    }
    Ok(())
}

/// Records in a primary directory which of its node's directories has each restored replica.
pub(super) async fn write_placement<D: Disk>(
    primary: &Source<D>,
    sources: &[Source<D>],
    image: &Image,
    epoch: BrokerEpoch,
) -> Result<(), StartError> {
    if primary.secondary.is_some() {
        return Ok(());
    }
    let mut placement = Placement::default();
    for (id, source) in siblings(primary, sources).filter_map(|source| Some((source.secondary?, source))) {
        placement.members.insert(id, SecondaryDir { epoch, path: source.path.clone() });
        for (topic, index) in
            source.kept_points.keys().filter_map(|(topic, index)| Some((image.topic(topic)?, *index)))
        {
            placement.set(PartitionId { topic: topic.id, index }, ReplicaLocation::at(id));
        }
    }
    if placement == Placement::read(&primary.disk)? {
        return Ok(());
    }
    step(
        "writing the placement",
        &primary.path,
        replace_file(&primary.disk, PLACEMENT_FILE, placement.print().into()).await,
    )
}
