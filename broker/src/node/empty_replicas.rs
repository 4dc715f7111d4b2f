//! Remembers across a clean stop which empty replicas lack nothing. Any other may have replaced a lost disk, and cannot lead
//! while the object store is unreachable.

use std::{collections::BTreeSet, sync::Arc};

use ottla_core::{
    collect::FromItems,
    env::{
        Disk, Env,
        disk::{read_file, replace_file},
    },
};

use crate::storage::partition::Partition;

/// Each line has a topic's id, a partition and its end.
const FILE: &str = ".ottla-empty-replicas";

fn line<E: Env>(partition: &Partition<E>) -> String {
    format!("{} {} {}\n", partition.topic_id, partition.index, partition.ends().map_or(-1, |(end, _)| end.0))
}

pub(super) async fn store<E: Env>(disk: &E::Disk, all: &[Arc<Partition<E>>]) {
    let text = String::from_iter(
        all.iter()
            .filter(|partition| partition.manifest_check().is_known_empty())
            .map(|partition| line(partition)),
    );
    if !text.is_empty()
        && let Err(e) = replace_file(disk, FILE, text.into()).await
    {
        tracing::warn!("writing {FILE} failed: {e}");
    }
}

/// Marks those of `candidates` that the file lists, and removes it.
pub(super) fn load<E: Env>(disk: &E::Disk, candidates: &[Arc<Partition<E>>]) {
    let Ok(Some(bytes)) = read_file(disk, FILE) else { return };
    if disk.remove(FILE).is_ok() {
        let lines = BTreeSet::from_items(bytes.split_inclusive(|byte| *byte == b'\n'));
        candidates
            .iter()
            .filter(|partition| lines.contains(line(partition).as_bytes()))
            .for_each(|partition| partition.manifest_check().set_new());
    }
}
