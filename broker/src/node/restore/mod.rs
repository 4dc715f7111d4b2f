//! Makes copies of log directories the beginning of another cluster (`ottla restore`).
//!
//! A copy has the identity of its original: cluster, node, directory, and the addresses of all others. Here it gets another
//! one. All directories of the new cluster are restored together, because only together they show which copy of a partition
//! holds most ([`ottla_core::controller::restore`]).
//!
//! 1. Each log is recovered as after a crash, and checkpointed.
//! 2. `meta.properties` of each directory says that the directory is being restored: no broker starts with it.
//! 3. Each directory gets the same snapshot of the new metadata. What was there of the old metadata goes after that.
//! 4. `meta.properties` names the new cluster.
//!
//! A run that was interrupted is repeated from its beginning: until step 4 each directory has the old metadata or the new.

pub mod from_bucket;
mod logs;
mod members;
mod outdated;
pub mod replay;

use std::collections::{BTreeMap, BTreeSet};

use bytes::BytesMut;
use ottla_core::{collect::CollectTree, config::is_tiered, controller::store::Binding, health::Condition};
use ottla_core::{
    config::{BrokerConfig, print_property},
    controller::{
        Image, health,
        health_view::HealthView,
        records::QuorumState,
        restore::{NewCluster, restore, skip_producer_ids},
        snapshot,
    },
    env::{
        Disk, Env,
        disk::{read_file, replace_file},
    },
    log::{
        Log,
        checkpoint::{self, Offsets},
        journal::{self, Recovered},
        recovery::{Known, OpenError, Recovery, Report},
        state::{self, LOG_STATES_FILE, LogStates},
        unsynced::UNSYNCED_FILE,
    },
    raft::{ElectionState, LogEnd, Membership},
    record::{BatchView, batch::batches},
    types::{BrokerEpoch, ClusterId, LeaderEpoch, NodeId, Offset, PartitionIndex, Timestamp, Uuid},
};

use self::{logs::Logs, outdated::Seen};
use crate::backup::heartbeat;
use crate::remote::{adoption::Adoption, bucket::Bucket};
use crate::{
    common::{
        StartError,
        files::{EPOCH_FILE, LOCK_FILE, META_FILE},
    },
    node::directory::{
        RESTORED, SECONDARY, UNFINISHED, founder_of, meta_properties, parse_meta, secondary_properties,
        sign_of_vote,
    },
    quorum::{self, METADATA_TOPIC, image::records_of, snapshots},
    storage::{
        original,
        replicas::{CLEAN_FILE, directory, is_clean, log_starts, log_states},
        sync_state,
    },
};

/// Most partitions that a message names.
const NAMED_MAX: usize = 5;
/// Names the new cluster in `meta.properties` while a directory is being restored.
const UNFINISHED_CLUSTER: &str = "restore.cluster.id";

/// The result of a restore.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Restored {
    /// The new cluster.
    pub cluster: ClusterId,
    /// The nodes of the new cluster.
    pub nodes: BTreeSet<i32>,
    /// How many topics it has.
    pub topics: usize,
    /// How many partitions.
    pub partitions: usize,
    /// Notes for the operator, such as which partitions begin empty and which logs could not be read.
    pub notes: Vec<String>,
}

/// A copied log directory.
struct Source<D: Disk> {
    path: String,
    disk: D,
    node: NodeId,
    /// Its id, if another directory of its node has the metadata. It keeps that id.
    secondary: Option<Uuid>,
    /// The cluster that it belongs to.
    cluster: Option<ClusterId>,
    /// The first controller of that cluster, if it is written down.
    founder: Option<Uuid>,
    /// The cluster that an interrupted run was to give it.
    unfinished: Option<ClusterId>,
    log_starts: Offsets,
    recovery_points: Offsets,
    states: LogStates,
    /// The records that the segments lack if the directory was copied after a power loss, or as a volume's snapshot.
    journal: Recovered,
    /// Where the logs begin that were recovered, and up to where they are durable. What the checkpoints say of others may be
    /// taken for later partitions of the same names.
    kept_starts: Offsets,
    kept_points: Offsets,
    /// The latest epoch of the old quorum.
    quorum_epoch: LeaderEpoch,
    /// Where all that there is of the old metadata ends, committed or not.
    metadata_end: Offset,
    /// The broker epoch that the directory was served in last, -1 if it says none.
    broker_epoch: BrokerEpoch,
}

/// The metadata as one directory has it.
struct Metadata {
    end: LogEnd,
    image: Image,
    last: Timestamp,
}

fn refused<T>(why: String) -> Result<T, StartError> {
    Err(StartError::Refused(why))
}

fn step<T>(doing: &str, path: &str, result: std::io::Result<T>) -> Result<T, StartError> {
    result.map_err(|e| StartError::disk(&format!("{doing} in {path}"), e))
}

/// Returns a note if a directory's journal is incomplete. A backup of a running node is expected to lack its end.
///
/// # Errors
/// The journal is damaged, and the loss is not accepted.
fn check_journal<D: Disk>(source: &Source<D>, accepts_loss: bool) -> Result<Option<String>, StartError> {
    let lacks_pending = source.journal.lacks_pending().then_some("ottla-journal.pending is missing");
    let Some(why) = lacks_pending.or(source.journal.gap_of_copy()) else { return Ok(None) };
    let only_lacks_end = lacks_pending.is_none() && !source.journal.has_hole();
    let note = format!("{}: {why}, so the latest acknowledged records may be missing", source.path);
    if accepts_loss
        || source.unfinished.is_some()
        || only_lacks_end && original::is_copy(&source.disk, false)?
    {
        return Ok(Some(note));
    }
    Err(StartError::Refused(format!("{note}. Put the file back, or use --accept-loss")))
}

/// Restores directories as the log directories of a new cluster: `cluster`, or one whose id is drawn. If `accepts_loss` says
/// so, partitions of nodes whose directory is missing begin empty, and damaged ones end before the damage.
///
/// # Errors
/// A directory is in use or not a copy of a log directory; two belong to different clusters or to one node; none has
/// readable metadata; all copies of a partition are missing or damaged; or the disk refuses.
pub async fn restore_all<E: Env>(
    env: &E,
    config: &BrokerConfig,
    paths: &[String],
    cluster: Option<ClusterId>,
    accepts_loss: bool,
) -> Result<Restored, StartError> {
    let mut sources = paths.iter().map(|path| open(env, path)).collect::<Result<Vec<_>, _>>()?;
    check(&sources)?;
    let mut notes = members::check(&sources, accepts_loss)?;
    for source in &sources {
        notes.extend(check_journal(source, accepts_loss)?);
    }
    let nodes: BTreeSet<i32> = sources.iter().map(|source| source.node.0).collect_tree();
    let (mut metadata, mut seen): (Option<Metadata>, _) = (None, Vec::new());
    for source in sources.iter_mut().filter(|source| source.secondary.is_none()) {
        match read_metadata(env, config, source) {
            Ok(found) => {
                let (node, epoch) = (source.node.0, source.broker_epoch);
                seen.push(Seen { node, epoch, end: found.end, last: found.last, image: found.image.clone() });
                if metadata.as_ref().is_none_or(|known| known.end < found.end) {
                    metadata = Some(found);
                }
            }
            Err(why) => notes.push(format!("{}: its metadata is not used: {why}", source.path)),
        }
    }
    let Some(Metadata { end, mut image, last }) = metadata else {
        return refused(format!("none of the directories has readable metadata: {}", notes.join("; ")));
    };
    image.replay(&skip_producer_ids(&image, env.random_u64()));
    pause_deletion(&mut image);
    let config = &config.changed([image.broker_configs(None)]).0;
    // An old backup beside newer ones looks whole, as nobody counts what was acknowledged after it.
    for (source, seen) in
        sources.iter().filter_map(|s| Some((s, seen.iter().find(|seen| seen.node == s.node.0)?)))
    {
        if seen.end < end && source.secondary.is_none() {
            notes.push(format!(
                "{} was copied or stopped earlier than others: its metadata ends at {}, the newest at \
                 {last}. Data acknowledged since may be missing where no other directory has it",
                source.path, seen.last
            ));
        }
    }
    members::drop_spares(&sources, &image)?;
    let mut logs = Logs::new(env, config, &image);
    for source in &mut sources {
        logs.recover(source).await?;
    }
    logs.take_back(&mut sources, accepts_loss).await?;
    // A run that was interrupted has judged the copies, and may have replaced metadata.
    if sources.iter().all(|source| source.unfinished.is_none()) {
        notes.extend(outdated::check(&image, &logs.copies, &seen, accepts_loss)?);
    }
    logs.keep_what_precedes_damage(&mut sources, accepts_loss).await?;
    logs.correct_offsets(&mut sources).await?;
    logs.fit_share_states(&mut sources).await?;
    logs.renew_transactions(&mut sources).await?;
    let Logs { copies, notes: told, .. } = logs;
    notes.extend(told);
    let unfinished = sources.iter().find_map(|source| source.unfinished.clone());
    let draw = || Uuid::from_random(|| env.random_u64()).into();
    let cluster = cluster.or(unfinished).unwrap_or_else(draw);
    // Behind all that any directory has: a run that is repeated takes it for the newest.
    let epoch = sources.iter().map(|source| source.quorum_epoch).max().unwrap_or_default().max(end.epoch);
    let furthest = sources.iter().map(|source| source.metadata_end).max().unwrap_or_default();
    let id = LogEnd { epoch, offset: furthest + 1 };
    let founder = Uuid::from_random(|| env.random_u64());
    let new = NewCluster {
        id: cluster.clone(),
        founder,
        epoch: BrokerEpoch(furthest.0),
        renews_epochs_at: Some(env.wall()),
    };
    let (restored, missing) = restore(&image, &new, &nodes, &copies);
    notes.extend(check_missing(&image, &nodes, &missing, accepts_loss)?);
    if image.topic("__transaction_state").is_some() {
        notes.push(
            "backups of running brokers may lack the end of a transaction, which blocks consumers with \
             isolation.level=read_committed. Once the cluster is running, `ottla txn find-hanging` lists \
             such transactions and the command that ends each"
                .to_owned(),
        );
    }
    let bytes = snapshot::write(&restored, &Membership::default(), id, last);
    for source in &sources {
        let old = source.cluster.as_ref().map(|id| print_property("cluster.id", &id.to_string()));
        let new = print_property(UNFINISHED_CLUSTER, &cluster.to_string());
        let own =
            source.secondary.map(|id| format!("directory.id={id}\n{SECONDARY}=true\n")).unwrap_or_default();
        let marked =
            format!("version={UNFINISHED}\n{}node.id={}\n{new}{own}", old.unwrap_or_default(), source.node);
        source.write_meta(marked).await?;
    }
    for source in &sources {
        step("writing the metadata", &source.path, source.give_metadata(id, &bytes, new.epoch).await)?;
        members::write_placement(source, &sources, &restored, new.epoch).await?;
        original::mark(&source.disk).await?;
        let directory = Uuid::from_random(|| env.random_u64());
        let text = match source.secondary {
            Some(id) => secondary_properties(Some(&cluster), Some(founder), source.node, id),
            None => meta_properties(Some(&cluster), Some(founder), source.node, directory),
        } + &print_property(RESTORED, "true");
        source.write_meta(text).await?;
    }
    notes.extend(adopt_store(env, config, &restored, image.founder()).await);
    let (topics, partitions) = (restored.topics().count(), restored.partition_count());
    Ok(Restored { cluster, nodes, topics, partitions, notes })
}

/// Keeps the settings of a backup from deleting records that the original cluster has since decided to keep.
fn pause_deletion(image: &mut Image) {
    // Earlier formats cannot store or acknowledge the condition.
    if HealthView::of(image).is_tracked() {
        let cause = "the cluster was restored from a backup, whose settings may be out of date";
        image.replay(&health::raise(&Condition::metadata_outdated(cause)));
    }
}

/// Gives the original's object store to the restored cluster, unless another cluster needs it. Returns notes for the operator.
async fn adopt_store<E: Env>(
    env: &E,
    config: &BrokerConfig,
    image: &Image,
    original: Option<Uuid>,
) -> Vec<String> {
    if Binding::of(image).is_none() && !image.topics().any(|topic| is_tiered(&topic.configs)) {
        return Vec::new();
    }
    let adopted = async {
        let remote = config
            .remote_config()
            .map_err(|e| e.to_string())?
            .ok_or("run this command again with --config and --take-over")?;
        let bucket = Bucket::open(env, &remote.store)?;
        bucket.owner().await?.ok_or_else(|| format!("{} is empty", bucket.url()))?;
        let is_running = Box::pin(async { heartbeat::is_running(env, &bucket).await });
        let (_, mut notes) =
            Adoption { bucket: &bucket, image, original, takes_over: false }.run(is_running).await?;
        notes.push(format!(
            "{} now belongs to the new cluster, which continues with its records",
            bucket.url()
        ));
        Ok::<_, String>(notes)
    };
    adopted.await.unwrap_or_else(|why| vec![format!("the new cluster cannot read the records in the original's object store until it adopts that: {why}")])
}

fn open<E: Env>(env: &E, path: &str) -> Result<Source<E::Disk>, StartError> {
    let disk = step("opening the log directory", path, env.open_disk(path))?;
    let found = step("reading meta.properties", path, read_file(&disk, META_FILE))?;
    let Some(found) = found else {
        return refused(format!("{path} is not a copy of a log directory: it has no {META_FILE}"));
    };
    let values = parse_meta(&found).unwrap_or_default();
    // Kafka's lock is of another kind than Ottla's: the directory may even be in use.
    if let Some(sign) = step("reading the quorum state", path, sign_of_vote(&disk))? {
        return refused(format!(
            "{path} belongs to Apache Kafka ({sign}): start Kafka, and copy its topics with `ottla link create`"
        ));
    }
    disk.lock(LOCK_FILE).map_err(|e| match e.kind() {
        std::io::ErrorKind::WouldBlock => StartError::Refused(format!(
            "{path} is in use by another process: restore a copy of it, or stop that process first"
        )),
        _ => StartError::disk(&format!("locking {path}"), e),
    })?;
    let version = values.get("version").map(String::as_str);
    let is_unfinished = version == Some(UNFINISHED);
    let node = values.get("node.id").and_then(|id| id.parse().ok()).map(NodeId);
    let secondary = values.get(SECONDARY).and_then(|_| values.get("directory.id")?.parse().ok());
    let has_id = secondary.is_some() == values.contains_key(SECONDARY);
    let Some(node) = node.filter(|_| has_id && (is_unfinished || version == Some("1"))) else {
        return refused(format!(
            "{path}/{META_FILE} is damaged or from another release: copy the directory again"
        ));
    };
    let id = |name: &str| values.get(name).map(|id| ClusterId::from(id.as_str()));
    let compared = |file: &str| {
        let Some(bytes) = step("reading a checkpoint", path, read_file(&disk, file))? else {
            return Ok(None);
        };
        let parsed = std::str::from_utf8(&bytes).ok().and_then(checkpoint::compare);
        let damaged = || {
            StartError::Refused(format!(
                "{path}/{file} is damaged: copy the directory again, or remove the file"
            ))
        };
        parsed.map(Some).ok_or_else(damaged)
    };
    let log_starts =
        step("listing the log directory", path, log_starts(&disk, compared(checkpoint::LOG_START_FILE)?))?;
    let epoch = step("reading broker-epoch", path, read_file(&disk, EPOCH_FILE))?;
    let epoch = epoch.and_then(|bytes| String::from_utf8(bytes).ok()?.trim().parse().ok());
    let state = quorum::election_state::<E>(&disk).ok().flatten();
    let quorum_epoch = state.map_or(LeaderEpoch(0), |state| state.epoch);
    let journal = step("reading the journal", path, Recovered::read(&disk, true, false))?;
    // After a clean stop, any entries are left over from an earlier backup.
    let is_clean = journal.has_files() && step("reading the clean shutdown marker", path, is_clean(&disk))?;
    let journal = if is_clean { Recovered::default() } else { journal };
    Ok(Source {
        path: path.to_owned(),
        node,
        secondary,
        cluster: id("cluster.id"),
        founder: founder_of(&values),
        unfinished: id(UNFINISHED_CLUSTER).filter(|_| is_unfinished),
        log_starts,
        recovery_points: compared(checkpoint::RECOVERY_POINT_FILE)?.unwrap_or_default().certain,
        states: step("reading the states of the logs", path, log_states(&disk))?,
        journal,
        kept_starts: Offsets::new(),
        kept_points: Offsets::new(),
        quorum_epoch,
        metadata_end: Offset(0),
        broker_epoch: epoch.map_or(BrokerEpoch::NONE, BrokerEpoch),
        disk,
    })
}

/// The directories belong together.
fn check<D: Disk>(sources: &[Source<D>]) -> Result<(), StartError> {
    // An interrupted run leaves directories of the old cluster, of the new one, and on their way.
    let first = sources.iter().find(|source| source.unfinished.is_some()).or(sources.first());
    let is_known = |cluster: &Option<ClusterId>| {
        first.is_none_or(|first| *cluster == first.cluster || *cluster == first.unfinished)
    };
    for (at, source) in sources.iter().enumerate() {
        let before = &sources[..at];
        if let Some(same) =
            before.iter().find(|other| (other.node, other.secondary) == (source.node, source.secondary))
        {
            return refused(format!(
                "{} and {} both belong to node {}: specify one copy of each of its directories",
                same.path, source.path, source.node
            ));
        }
        let is_stranger = |other: &&Source<D>| other.founder.zip(source.founder).is_some_and(|(a, b)| a != b);
        if let Some(other) = first.filter(|_| !is_known(&source.cluster)).or(before.iter().find(is_stranger))
        {
            return refused(format!(
                "{} and {} belong to different clusters: specify the directories of one cluster",
                other.path, source.path
            ));
        }
    }
    Ok(())
}

/// Partitions that no directory holds: what an operator is told of them, if it may be.
fn check_missing(
    image: &Image,
    nodes: &BTreeSet<i32>,
    missing: &[(String, PartitionIndex)],
    accepts_loss: bool,
) -> Result<Option<String>, StartError> {
    let holders = |(topic, index): &(String, PartitionIndex)| -> Vec<i32> {
        let partition = image.topic(topic).and_then(|topic| topic.partition(*index));
        partition.map_or(Vec::new(), |partition| partition.replicas.clone())
    };
    let named: Vec<String> =
        missing.iter().take(NAMED_MAX).map(|(topic, index)| format!("{topic}-{index}")).collect();
    let more = if missing.len() <= NAMED_MAX { "" } else { ", …" };
    let named = format!("{} partitions ({}{more})", missing.len(), named.join(", "));
    let elsewhere: BTreeSet<i32> =
        missing.iter().flat_map(holders).filter(|node| !nodes.contains(node)).collect_tree();
    if !elsewhere.is_empty() && !accepts_loss {
        let elsewhere: Vec<String> = elsewhere.iter().map(i32::to_string).collect();
        return refused(format!(
            "{named} are in none of the directories: specify the directories of nodes {} too, or \
             --accept-loss to let these partitions start empty",
            elsewhere.join(", ")
        ));
    }
    // One that is as it was created may be younger than the copies. Any other had records, or may have had some.
    let has_changed = |(topic, index): &&(String, PartitionIndex)| {
        let partition = image.topic(topic).and_then(|topic| topic.partition(*index));
        partition.is_some_and(|p| 0 < p.leader_epoch.0 + p.partition_epoch.0)
    };
    if let Some((topic, index)) = missing.iter().find(has_changed).filter(|_| !accepts_loss) {
        return refused(format!(
            "{named} are in none of the directories. {topic}-{index} has changed since it was created: it \
             may have been reassigned while the nodes were copied. Take it from another backup, or use \
             --accept-loss to let these partitions start empty"
        ));
    }
    let told = || format!("{named} start empty: no directory has a replica");
    Ok((!missing.is_empty()).then(told))
}

impl<D: Disk> Source<D> {
    /// Opens a log as far as its copy goes, or up to its first damaged batch if that is accepted.
    fn open_log<E: Env<Disk = D>>(
        &self,
        env: &E,
        config: &BrokerConfig,
        topic: &str,
        index: PartitionIndex,
        (settings, writable_from): (&BTreeMap<String, String>, LeaderEpoch),
        accepts_damage: bool,
    ) -> Result<(Log<D>, Report), OpenError> {
        let key = (topic.to_owned(), index);
        let of = |offsets: &Offsets| offsets.get(&key).copied().unwrap_or(Offset(0));
        let (recovery_point, log_start) = (of(&self.recovery_points), of(&self.log_starts));
        let known = Known { recovery_point, log_start, clean: false, cache_in_doubt: false };
        let (dir, config) = (directory(topic, index), config.log_config(settings));
        let how = Recovery { writable_from, ..Recovery::default() };
        if !accepts_damage {
            let how = Recovery { is_copy: true, state: self.states.get(&key).map(|(_, state)| state), ..how };
            return Log::recover(self.disk.clone(), &dir, config, known, how, env.wall());
        }
        // No record counts as durable, and the log begins where there is a segment.
        let listed = self.disk.list(&dir);
        let names =
            listed.map_err(|source| OpenError::Disk { doing: "listing a log's directory", source })?;
        let bases = names.iter().filter_map(|name| name.strip_suffix(".log")?.parse().ok());
        // A tiered log that has all its local segments keeps its remote records too.
        let stored = ottla_core::log::local_start::LocalStart::read(&self.disk, &dir)?;
        let first =
            bases.min().map(Offset).filter(|first| stored.is_none_or(|stored| stored.offset < *first));
        let log_start = log_start.max(first.unwrap_or(Offset(0)));
        let known = Known { recovery_point: Offset(0), log_start, ..known };
        Log::recover(self.disk.clone(), &dir, config, known, how, env.wall())
    }

    /// Makes a log durable with its indexes, and notes where it begins and ends; returns its end.
    async fn keep(&mut self, key: (String, PartitionIndex), log: &mut Log<D>) -> Result<LogEnd, StartError> {
        let (path, dir) = (&self.path, directory(&key.0, key.1));
        loop {
            let set = step("writing the indexes of a log", path, log.checkpoint_set())?;
            let dirs: Vec<&str> = set.dirs.iter().map(String::as_str).collect();
            step("syncing a log", path, self.disk.sync(&set.files, &dirs).await)?;
            for (from, to) in &set.renames {
                step("naming a checkpoint", path, self.disk.rename(from, to))?;
            }
            step("syncing a log", path, self.disk.sync(&[], &[dir.as_str()]).await)?;
            log.synced(&set);
            if !set.is_partial {
                break;
            }
        }
        self.kept_starts.insert(key.clone(), log.log_start());
        self.kept_points.insert(key, log.recovery_point());
        Ok(end_of(log))
    }

    /// Replaces the directory's `meta.properties`.
    async fn write_meta(&self, text: String) -> Result<(), StartError> {
        step("writing meta.properties", &self.path, replace_file(&self.disk, META_FILE, text.into()).await)
    }

    /// Replaces the old metadata and everything that speaks of the old cluster.
    async fn give_metadata(
        &self,
        id: LogEnd,
        bytes: &bytes::Bytes,
        mark: BrokerEpoch,
    ) -> std::io::Result<()> {
        let (disk, dir) = (&self.disk, directory(METADATA_TOPIC, PartitionIndex(0)));
        let (mut log_starts, mut recovery_points, mut dirs) =
            (self.kept_starts.clone(), self.kept_points.clone(), vec![""]);
        if self.secondary.is_none() {
            disk.create_dir(&dir)?;
            let name = snapshot::file_name(id);
            replace_file(disk, &format!("{dir}/{name}"), bytes.clone()).await?;
            for old in disk.list(&dir)?.into_iter().filter(|old| *old != name) {
                disk.remove(&format!("{dir}/{old}"))?;
            }
            let state = ElectionState { epoch: id.epoch, voted_for: None };
            replace_file(disk, quorum::ELECTION_FILE, QuorumState::to_file(state).into()).await?;
            log_starts.insert((METADATA_TOPIC.to_owned(), PartitionIndex(0)), id.offset);
            // The old metadata may have been checkpointed further than it was copied.
            recovery_points.insert((METADATA_TOPIC.to_owned(), PartitionIndex(0)), id.offset);
            dirs.push(&dir);
        }
        if !self.states.is_empty() {
            // A log may now end at the recovery point that its state extends.
            replace_file(disk, LOG_STATES_FILE, state::to_file(LogStates::new()).into()).await?;
        }
        replace_file(disk, checkpoint::LOG_START_FILE, checkpoint::print(&log_starts).into()).await?;
        let points = checkpoint::print(&recovery_points);
        replace_file(disk, checkpoint::RECOVERY_POINT_FILE, points.into()).await?;
        replace_file(disk, EPOCH_FILE, format!("{}\n", mark.0).into()).await?;
        let stale = [
            checkpoint::HIGH_WATERMARK_FILE,
            checkpoint::COMPACTED_FILE,
            UNSYNCED_FILE,
            CLEAN_FILE,
            sync_state::FILE,
            journal::MARKER_FILE,
            journal::PENDING_LIST_FILE,
            journal::PENDING_FILE,
        ];
        for file in stale.into_iter().chain(journal::FILES) {
            match disk.remove(file) {
                Err(e) if e.kind() != std::io::ErrorKind::NotFound => return Err(e),
                _ => {}
            }
        }
        disk.sync(&[], &dirs).await
    }
}

/// Reads the newest snapshot of a directory, and what its metadata log has behind that.
fn read_metadata<E: Env>(
    env: &E,
    config: &BrokerConfig,
    source: &mut Source<E::Disk>,
) -> Result<Metadata, String> {
    let dir = directory(METADATA_TOPIC, PartitionIndex(0));
    let names = source.disk.list(&dir).map_err(|e| e.to_string())?;
    let mut ids: Vec<LogEnd> = names.iter().filter_map(|name| snapshot::parse_file_name(name)).collect();
    ids.sort_by_key(|id| id.offset);
    let newest = ids.iter().rev().find_map(|id| snapshots::read(&source.disk, *id).ok());
    let mut metadata = newest.map_or(
        Metadata { end: LogEnd::default(), image: Image::default(), last: Timestamp(0) },
        |(newest, _)| Metadata { end: newest.id, image: newest.image, last: newest.last },
    );
    let log = source.open_log(
        env,
        config,
        METADATA_TOPIC,
        PartitionIndex(0),
        (&BTreeMap::new(), LeaderEpoch(0)),
        false,
    );
    let (log, _) = log.map_err(|e| e.to_string())?;
    source.metadata_end = ids.last().map_or(Offset(0), |id| id.offset).max(log.log_end());
    if metadata.end.offset < log.log_start() {
        return Err(format!(
            "its log begins at {}, and no snapshot covers the earlier offsets",
            log.log_start()
        ));
    }
    while let Some(slice) =
        log.read(metadata.end.offset, 1 << 20, true, log.log_end()).map_err(|e| e.to_string())?
    {
        let mut bytes = BytesMut::new();
        slice.read_into(&mut bytes).map_err(|e| e.to_string())?;
        for (at, batch) in batches(&bytes) {
            let whole = &bytes[at..at + batch.size().expect("the log was recovered")];
            records_of(whole)?.iter().for_each(|record| metadata.image.replay(record));
            metadata.end = LogEnd { epoch: batch.leader_epoch(), offset: batch.last_offset() + 1 };
            metadata.last =
                BatchView::new(whole).map_or(metadata.last, |view| Timestamp(view.max_timestamp()));
        }
    }
    if metadata.image.cluster_id().is_none() {
        return Err("it has none yet".to_owned());
    }
    Ok(metadata)
}

fn end_of<D: Disk>(log: &Log<D>) -> LogEnd {
    LogEnd { epoch: log.epochs().latest().unwrap_or_default(), offset: log.log_end() }
}
