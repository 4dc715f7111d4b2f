//! Replays the journal of a directory into its segments, so that a partition's files are complete by themselves.

use std::collections::BTreeMap;

use ottla_core::{
    config::BrokerConfig,
    env::{Disk, Env},
    log::journal::{MARKER_FILE, PENDING_FILE, PENDING_LIST_FILE},
    types::{LeaderEpoch, PartitionId},
};

use super::{open, step};
use crate::{
    common::StartError,
    storage::replicas::{split, stored_id},
};

/// Returns the number of records that the segments lacked. The journal and the directory's identity stay as they are.
///
/// # Errors
/// The directory is in use or the disk refuses. Or some entries fit no log, after all others have been replayed.
pub async fn replay_journal<E: Env>(env: &E, config: &BrokerConfig, path: &str) -> Result<u64, StartError> {
    let (mut source, mut restored, mut failures) = (open(env, path)?, 0, Vec::new());
    for name in step("listing the log directory", path, source.disk.list(""))? {
        let Some((topic, index)) = split(&name) else { continue };
        let Ok(Some(topic_id)) = stored_id(&source.disk, &name) else { continue };
        let id = PartitionId { topic: topic_id, index };
        if source.journal.entries(id).is_empty() {
            continue;
        }
        match source.open_log(env, config, topic, index, (&BTreeMap::new(), LeaderEpoch(0)), false) {
            Ok((mut log, mut report)) => {
                let (start, before) = (log.log_start(), log.log_end());
                let misfit = log.replay(source.journal.entries(id), start, &mut report, env.wall()).await;
                if let Some(next) = step("replaying the journal", path, misfit)? {
                    failures.push(format!(
                        "{name} ends at offset {}, and the journal continues at {next}",
                        log.log_end()
                    ));
                }
                let set = step("opening a segment", path, log.sync_set())?;
                step("syncing a log", path, source.disk.sync(&set.files, &[&name]).await)?;
                restored += (log.log_end() - before) as u64;
            }
            Err(why) => failures.push(format!("{name} cannot be opened: {why}")),
        }
        source.journal.remove(|done| done == id);
    }
    for PartitionId { topic, index } in source.journal.remove(|_| true) {
        failures.push(format!(
            "partition {index} of the topic with id {topic} has no directory: it was deleted, or very new"
        ));
    }
    failures.extend(
        source.journal.gap_of_copy().map(|why| format!("{why}, so any log may lack its latest records")),
    );
    failures.extend(source.journal.lacks_pending().then(|| format!("{PENDING_FILE} is missing")));
    if failures.is_empty() {
        // The journal's files may be removed from now on.
        if [MARKER_FILE, PENDING_LIST_FILE].map(|file| source.disk.remove(file).is_ok()).contains(&true) {
            step("syncing the log directory", path, source.disk.sync(&[], &[""]).await)?;
        }
        return Ok(restored);
    }
    Err(StartError::Refused(format!(
        "{path}: {restored} records were restored, but these logs still lack records of the journal. Keep the directory.\n{}",
        failures.join("\n")
    )))
}
