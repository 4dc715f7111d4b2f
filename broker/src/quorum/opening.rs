//! Opening the metadata log.

use std::{collections::BTreeMap, fmt::Display, sync::Arc};

use ottla_core::{
    config::BrokerConfig,
    env::{
        Env,
        disk::{Trouble, is_dir},
    },
    log::{Log, LogConfig, recovery::OpenError},
    types::{Offset, PartitionIndex, TopicName},
};

use super::{
    METADATA_TOPIC, METADATA_TOPIC_ID,
    snapshots::{self, Found},
};
use crate::{
    common::{StartError, topology::Topology},
    storage::{
        flusher::Flusher,
        partition::{Offline, Partition},
        replicas::{Checkpoints, directory},
    },
};

/// Opens the metadata log, and finds its snapshots.
///
/// # Errors
/// A disk operation fails, or the log is corrupt or missing. In the second case the message explains how to
/// recover.
pub(crate) async fn open_metadata<E: Env>(
    env: &E,
    disk: &E::Disk,
    flusher: &Arc<Flusher<E>>,
    config: &BrokerConfig,
    topology: &Topology,
    checkpoints: &Checkpoints,
) -> Result<(Arc<Partition<E>>, Found), StartError> {
    let dir = directory(METADATA_TOPIC, PartitionIndex(0));
    let log_config = config.log_config(&BTreeMap::new());
    // Metadata must be synced before it counts towards a commit, and retained until a snapshot covers it.
    let log_config = Arc::new(LogConfig {
        flush_messages: 1,
        retention_ms: None,
        retention_bytes: None,
        segment_bytes: config.number("metadata.log.segment.bytes") as u64,
        segment_ms: config.number("metadata.log.segment.ms"),
        ..(*log_config).clone()
    });
    let known = checkpoints.known(METADATA_TOPIC, PartitionIndex(0));
    let exists = is_dir(disk, &dir).map_err(|e| StartError::disk("listing the metadata log", e))?;
    let lost =
        |why: &dyn Display| refusal(topology, &format_args!("the metadata log cannot be opened: {why}"));
    let mut log = if exists {
        // Only a standalone node may open a copy with a missing tail, because other voters may rely on those
        // records.
        let may_lack_end = checkpoints.is_copy && topology.is_standalone;
        let open = if may_lack_end { Log::open_copy } else { Log::open };
        let opened = open(disk.clone(), &dir, log_config, known, env.wall());
        opened.map(|(log, _)| log).map_err(|e| match e {
            // This is not corruption, so a restart may succeed.
            OpenError::Disk { doing, source } if Trouble::of(&source) != Trouble::Damaged => {
                StartError::disk(&format!("opening the metadata log ({doing})"), source)
            }
            damage => lost(&damage),
        })?
    } else if 0 < known.recovery_point.0 {
        return Err(lost(&format!("{dir} is missing")));
    } else {
        let made = Log::create(disk.clone(), &dir, log_config, known.log_start, env.wall());
        made.map_err(|e| StartError::disk("creating the metadata log", e))?
    };
    log.retry_when_full();
    if log.log_end() <= known.log_start
        && let Some(epoch) = snapshots::epoch_ending_at(disk, known.log_start)?
        && (log.log_end() < known.log_start || log.epochs().latest().is_some_and(|latest| latest != epoch))
    {
        // The node crashed while installing a snapshot. Finish by restarting the log at the snapshot's end.
        let restarted = log.restart_at(known.log_start, env.wall());
        restarted.map_err(|e| StartError::disk("starting the metadata log after a snapshot", e))?;
    }
    // Committed metadata must stay on a majority. A voter that has lost some could help elect a leader that
    // also lacks it.
    let served = checkpoints.high_watermark(METADATA_TOPIC, PartitionIndex(0));
    if log.log_end() < served && !checkpoints.is_copy {
        return Err(lost(&format!("it ends at offset {}, but previously reached {served}", log.log_end())));
    }
    log.doubt_creation(None);
    let set = log.sync_set().map_err(|e| StartError::disk("opening the metadata log", e))?;
    let dirs: Vec<&str> = set.dirs.iter().map(String::as_str).collect();
    let synced = flusher.sync_opened(&set.files, &dirs).await;
    synced.map_err(|e| StartError::disk("syncing the metadata log", e))?;
    log.synced(&set);
    let found =
        snapshots::find(disk, log.log_start(), log.log_end(), |offset| log.epochs().epoch_at(offset))?;
    let topic = TopicName::new(METADATA_TOPIC).expect("the metadata topic's name is valid");
    let (env, shared, log) = (env.clone(), flusher.shared.clone(), Ok::<_, Offline>(log));
    let partition = Partition::new(env, shared, topic, METADATA_TOPIC_ID, PartitionIndex(0), log, Offset(0));
    // In a copied directory, the checkpoint may be newer than the log.
    partition.as_metadata_log().remember_committed(if checkpoints.is_copy { Offset(0) } else { served });
    Ok((partition, found))
}

/// Builds the startup error for an unusable metadata log, with recovery instructions.
pub(super) fn refusal(topology: &Topology, why: &dyn Display) -> StartError {
    let remedy = if topology.is_standalone {
        "Restore it from a backup, and make the other logs agree with it: `ottla restore --dir` and the log directory \
         (docs/operations/backup.md)"
    } else {
        "If a majority of the controllers has the metadata (otherwise see 'Most controllers are lost' in \
         docs/operations/repair.md), start this node with an empty directory. Keep this one: it may have \
         the only replica of a partition. Without other controllers, restore the cluster \
         (docs/operations/backup.md)"
    };
    StartError::Refused(format!("{why}. {remedy}"))
}
