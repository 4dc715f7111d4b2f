//! Snapshots of the metadata log (KIP-630). Each node writes its own, deletes the log prefix that they cover,
//! and serves them to followers that are too far behind.
//!
//! Kafka's `metadata.*` settings control when a snapshot is written, and when the oldest is deleted together
//! with the log up to the next one.

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use ottla_core::{
    controller::{Image, snapshot},
    env::{
        Disk, Env, File, OpenMode,
        disk::{Trouble, read_file, replace_file},
    },
    errors::ErrorCode,
    raft::{LogEnd, Membership},
    types::{LeaderEpoch, Mono, NodeId, Offset, Timestamp},
};
use ottla_net::messages::{
    ApiKey,
    generated::fetch_snapshot::{FetchSnapshotResponse, response::PartitionSnapshot},
};
use parking_lot::Mutex;

use super::{METADATA_TOPIC, Quorum, Replayed, requests};
use crate::common::{StartError, peers::ConnectionPurpose, settings::SnapshotLimits};

/// The maximum size of a snapshot fetched from another node.
const SNAPSHOT_MAX_BYTES: i64 = 1 << 30;

/// A snapshot on the disk.
#[derive(Clone, Copy, Debug)]
struct SnapshotFile {
    id: LogEnd,
    bytes: u64,
    /// The time of the last record that it covers.
    last: Timestamp,
}

/// The contents of the newest snapshot.
pub(crate) struct Newest {
    pub(crate) id: LogEnd,
    pub(crate) image: Image,
    pub(crate) members: Membership,
    pub(crate) last: Timestamp,
}

/// The snapshots of this node.
pub(super) struct Snapshots {
    limits: SnapshotLimits,
    /// The snapshots on disk, ordered by end offset.
    kept: Mutex<Vec<SnapshotFile>>,
    /// When the last snapshot was written, or else when the node started.
    written_at: Mutex<Mono>,
    /// Ensures that only one snapshot is written or installed at a time.
    write_lock: tokio::sync::Mutex<()>,
}

/// The snapshots that were found on the disk.
pub(crate) struct Found {
    kept: Vec<SnapshotFile>,
    /// The newest intact snapshot.
    pub(crate) newest: Option<Newest>,
    /// At least one snapshot is corrupt.
    pub(super) has_corruption: bool,
}

fn path(id: LogEnd) -> String {
    format!("{METADATA_TOPIC}-0/{}", snapshot::file_name(id))
}

/// Loads the snapshots of a log that spans the offsets from `start` to `end`. `epoch_at` returns the epoch of a record.
///
/// # Errors
/// A read fails, or there is a gap between the newest snapshot and the start of the log.
pub(crate) fn find<D: Disk>(
    disk: &D,
    start: Offset,
    end: Offset,
    epoch_at: impl Fn(Offset) -> Option<LeaderEpoch>,
) -> Result<Found, StartError> {
    let reading = |e| StartError::disk("reading a snapshot of the metadata log", e);
    let dir = format!("{METADATA_TOPIC}-0");
    let names = disk.list(&dir).map_err(reading)?;
    let (mut kept, mut needless, mut beyond, mut newest) = (Vec::new(), Vec::new(), Vec::new(), None);
    let mut flaw = None;
    for id in names.iter().filter_map(|name| snapshot::parse_file_name(name)) {
        if id.offset < start {
            needless.push(id);
            continue;
        }
        let is_of_other_log =
            id.offset > start && epoch_at(id.offset + -1).is_some_and(|own| own != id.epoch);
        if end < id.offset || is_of_other_log {
            beyond.push(id);
            continue;
        }
        match read(disk, id) {
            Ok((found, bytes)) => {
                kept.push(SnapshotFile { id, bytes, last: found.last });
                // The names sort by end offset, so the last one is the newest.
                newest = Some(found);
            }
            // The same state can be rebuilt from another snapshot and the log after it.
            Err(e) if is_corrupt(disk, id) => {
                tracing::error!(name: "read-snapshot", "{} is damaged, or cannot be read", path(id));
                kept.push(SnapshotFile { id, bytes: 0, last: Timestamp(0) });
                flaw = Some(e);
            }
            Err(e) => return Err(e),
        }
    }
    if newest.is_none() && Offset(0) < start {
        if let Some(e) = flaw {
            return Err(e);
        }
        return Err(StartError::Refused(format!(
            "{dir}: the log begins at {start}, and there is no snapshot of the earlier records: restore it \
             from a backup, or start this node with an empty directory"
        )));
    }
    needless.into_iter().try_for_each(|id| disk.remove(&path(id)).map_err(reading))?;
    let is_unfinished =
        |name: &&String| name.strip_suffix(".tmp").is_some_and(|of| snapshot::parse_file_name(of).is_some());
    names
        .iter()
        .filter(is_unfinished)
        .try_for_each(|name| disk.remove(&format!("{dir}/{name}")).map_err(reading))?;
    // A snapshot whose last record the log lacks was either fetched and never installed, or is all that remains of a
    // lost log tail. Set it aside instead of deleting it.
    for id in beyond {
        let (path, aside) = (path(id), format!("{}.stray", path(id)));
        disk.rename(&path, &aside).map_err(reading)?;
        tracing::warn!(
            "{path} was renamed to {aside}: the metadata log, which ends at {end}, lacks its last record"
        );
    }
    Ok(Found { kept, newest, has_corruption: flaw.is_some() })
}

fn is_corrupt<D: Disk>(disk: &D, id: LogEnd) -> bool {
    match read_file(disk, &path(id)) {
        Ok(bytes) => !snapshot::is_intact(&bytes.unwrap_or_default()),
        Err(e) => Trouble::of(&e) == Trouble::Failing && !Trouble::is_forbidden(&e),
    }
}

pub(crate) fn read<D: Disk>(disk: &D, id: LogEnd) -> Result<(Newest, u64), StartError> {
    let bytes = read_file(disk, &path(id));
    let bytes = bytes.map_err(|e| StartError::disk("reading a snapshot of the metadata log", e))?;
    let bytes = bytes.unwrap_or_default();
    let (image, members, last) = snapshot::read(&bytes, id).map_err(|why| {
        StartError::Refused(format!(
            "{METADATA_TOPIC}-0: {why}. Start the newest release that this node has run. If the file is damaged, \
             give this node an empty directory if most controllers have the metadata, or \
             restore the file from a backup"
        ))
    })?;
    Ok((Newest { id, image, members, last }, bytes.len() as u64))
}

/// The epoch of the complete snapshot that ends at `offset`, if any. This detects a crash between writing a fetched snapshot and
/// restarting the log at its end.
///
/// # Errors
/// The directory cannot be read.
pub(crate) fn epoch_ending_at<D: Disk>(disk: &D, offset: Offset) -> Result<Option<LeaderEpoch>, StartError> {
    let names = disk.list(&format!("{METADATA_TOPIC}-0"));
    let names = names.map_err(|e| StartError::disk("reading a snapshot of the metadata log", e))?;
    let mut ids = names.iter().filter_map(|name| snapshot::parse_file_name(name));
    Ok(ids.find(|id| id.offset == offset && read(disk, *id).is_ok()).map(|id| id.epoch))
}

impl Snapshots {
    pub(super) fn new(found: Found, limits: SnapshotLimits, now: Mono) -> Snapshots {
        let (kept, written_at) = (Mutex::new(found.kept), Mutex::new(now));
        Snapshots { limits, kept, written_at, write_lock: tokio::sync::Mutex::default() }
    }

    fn keep(&self, new: SnapshotFile) {
        let mut kept = self.kept.lock();
        kept.retain(|kept| kept.id.offset != new.id.offset);
        let at = kept.partition_point(|kept| kept.id.offset < new.id.offset);
        kept.insert(at, new);
    }

    pub(super) fn newest(&self) -> Option<LogEnd> {
        self.kept.lock().last().map(|kept| kept.id)
    }

    /// The epoch of the record before `offset`, if a snapshot ends there.
    pub(super) fn epoch_before(&self, offset: Offset) -> Option<LeaderEpoch> {
        let kept = self.kept.lock();
        kept.iter().find(|kept| kept.id.offset == offset).map(|kept| kept.id.epoch)
    }
}

impl<E: Env> Quorum<E> {
    /// Returns the snapshot that a follower must install before it can fetch from `from`, if any. It needs
    /// one if this log starts later, or if its records before `from` diverge from the committed ones.
    pub(crate) fn snapshot_for(&self, from: Offset, last_epoch: LeaderEpoch) -> Option<LogEnd> {
        let start = self.partition.as_metadata_log().follower_position()?.log_start;
        let is_other = || self.snapshots.epoch_before(start).is_some_and(|epoch| epoch != last_epoch);
        let is_needed = from < start || Offset(0) < start && from == start && is_other();
        self.snapshots.newest().filter(|_| is_needed)
    }

    /// Returns the total size of snapshot `id`, and the chunk that starts at byte `at`.
    ///
    /// # Errors
    /// There is no such snapshot, or the position lies outside of it.
    pub(crate) fn read_snapshot(
        &self,
        id: LogEnd,
        at: i64,
        max_bytes: i32,
    ) -> Result<(i64, Bytes), ErrorCode> {
        let known = self.snapshots.kept.lock().iter().find(|kept| kept.id == id).copied();
        let size = known
            .filter(|kept| at != 0 || self.verify_snapshot(kept))
            .ok_or(ErrorCode::SnapshotNotFound)?
            .bytes;
        if at < 0 || size <= at as u64 {
            return Err(ErrorCode::PositionOutOfRange);
        }
        let most = i64::from(max_bytes.clamp(1, requests::FETCH_MAX_BYTES)).min(size as i64 - at);
        let mut part = BytesMut::zeroed(most as usize);
        let file = self.disk.open(&path(id), OpenMode::Existing).map_err(|_| ErrorCode::SnapshotNotFound)?;
        let read = file.read_at(at as u64, &mut part).map_err(|_| ErrorCode::KafkaStorageError)?;
        part.truncate(read);
        Ok((size as i64, part.freeze()))
    }

    /// Verifies the snapshot files, because the next start needs all of them.
    pub(crate) fn scrub_snapshots(&self) {
        let kept = self.snapshots.kept.lock().clone();
        kept.iter().all(|kept| self.verify_snapshot(kept));
    }

    /// Whether a snapshot file is intact. If not, schedules a new snapshot to replace it.
    fn verify_snapshot(&self, kept: &SnapshotFile) -> bool {
        let why = match read_file(&self.disk, &path(kept.id)) {
            Ok(Some(bytes)) if bytes.len() as u64 == kept.bytes && snapshot::is_intact(&bytes) => {
                return true;
            }
            Ok(Some(_)) => "it is damaged".to_owned(),
            Ok(None) => "it is missing".to_owned(),
            Err(e) if Trouble::of(&e) == Trouble::Exhausted => return false,
            Err(e) => e.to_string(),
        };
        if self.repair.mark_snapshot_corrupt() {
            tracing::error!(name: "read-snapshot", "{} cannot be read: {why}", path(kept.id));
        }
        self.schedule_repair();
        false
    }

    /// Writes a snapshot of the committed metadata if one is due, and applies retention.
    ///
    /// Returns whether the log start offset advanced. If so, the caller must make it durable and then call
    /// [`Quorum::drop_snapshots`].
    pub(crate) async fn snapshot_if_due(&self) -> bool {
        let _turn = self.snapshots.write_lock.lock().await;
        let replayed = self.state.lock().replayed.clone();
        let (now, limits) = (self.env.now(), &self.snapshots.limits);
        let since = now.since(*self.snapshots.written_at.lock());
        let is_old = limits.interval_ms != 0 && u128::from(limits.interval_ms) <= since.as_millis();
        let is_due = limits.bytes_between <= replayed.bytes || is_old;
        let is_new = self.snapshots.newest().is_none_or(|id| id.offset < replayed.end);
        if self.needs_repair(replayed.end) {
            return self.finish_repair(self.write_snapshot(&replayed).await);
        }
        if is_due && is_new {
            self.write_snapshot(&replayed).await;
        }
        self.apply_retention()
    }

    /// Writes a snapshot. Returns its end offset, or `None` on failure.
    async fn write_snapshot(&self, replayed: &Replayed) -> Option<Offset> {
        let epoch =
            self.snapshots.epoch_before(replayed.end).or(self.partition.epoch_at(replayed.end + -1))?;
        let id = LogEnd { epoch, offset: replayed.end };
        let members = self.members.voters.lock().up_to(replayed.end);
        let bytes = snapshot::write(&replayed.image, &members, id, replayed.last);
        let size = bytes.len() as u64;
        *self.snapshots.written_at.lock() = self.env.now();
        let written = replace_file(&self.disk, &path(id), bytes).await;
        self.partition.node_conditions().note_write("writing a snapshot of the metadata log", &written);
        if let Err(e) = written {
            tracing::error!(name: "write-file", "writing a snapshot of the metadata log failed: {e}");
            return None;
        }
        self.env.trace(format_args!("metadata snapshot {}", snapshot::file_name(id)));
        tracing::debug!(end = %id.offset, bytes = size, "wrote a metadata snapshot");
        self.snapshots.keep(SnapshotFile { id, bytes: size, last: replayed.last });
        let now = &mut self.state.lock().replayed;
        now.bytes = now.bytes.saturating_sub(replayed.bytes);
        Some(id.offset)
    }

    /// Advances the log start offset from snapshot to snapshot while the retention size or time is exceeded.
    /// Returns whether it advanced.
    fn apply_retention(&self) -> bool {
        let (limits, wall) = (&self.snapshots.limits, self.env.wall());
        let kept = self.snapshots.kept.lock();
        let mut total = self.partition.size_bytes() + kept.iter().map(|kept| kept.bytes).sum::<u64>();
        let mut start = None;
        for (old, next) in kept.iter().zip(kept.iter().skip(1)) {
            let is_much = 0 <= limits.retention_bytes && limits.retention_bytes as u64 <= total;
            let is_old = 0 <= limits.retention_ms && limits.retention_ms <= wall.0.saturating_sub(old.last.0);
            if !is_much && !is_old {
                break;
            }
            total = total.saturating_sub(old.bytes);
            start = Some(next.id.offset);
        }
        start.is_some_and(|start| self.partition.as_metadata_log().advance_start(start))
    }

    /// Deletes the snapshots that end before the log start offset, which must already be durable.
    pub(crate) fn drop_snapshots(&self) {
        let Some(start) = self.partition.as_metadata_log().follower_position().map(|at| at.log_start) else {
            return;
        };
        let mut kept = self.snapshots.kept.lock();
        for gone in kept.extract_if(.., |kept| kept.id.offset < start) {
            if let Err(e) = self.disk.remove(&path(gone.id)) {
                tracing::warn!("removing a snapshot of the metadata log failed: {e}");
            }
        }
    }

    /// Fetches a snapshot from the leader and restarts the log at its end. Returns whether the snapshot was
    /// installed.
    ///
    /// `is_current` reports whether the calling follower task and its fetch position are still valid.
    pub(super) async fn fetch_and_install_snapshot(
        self: &Arc<Self>,
        epoch: LeaderEpoch,
        leader: NodeId,
        id: LogEnd,
        is_current: impl Fn() -> bool,
    ) -> bool {
        let Some(bytes) = self.fetch_snapshot(epoch, leader, id).await else { return false };
        match snapshot::read(&bytes, id) {
            Ok((image, members, last)) => {
                self.install(epoch, leader, &bytes, Newest { id, image, members, last }, is_current).await
            }
            Err(why) => {
                tracing::error!(%leader, "the leader's snapshot is unusable: {why}");
                false
            }
        }
    }

    async fn fetch_snapshot(
        self: &Arc<Self>,
        epoch: LeaderEpoch,
        leader: NodeId,
        id: LogEnd,
    ) -> Option<Bytes> {
        let address = self.members.address_of(leader)?;
        let mut bytes = BytesMut::new();
        loop {
            let at = bytes.len() as i64;
            let request = requests::fetch_snapshot(self.cluster_id(), self.replica(), epoch, id, at);
            let asked = self
                .peers
                .ask(
                    &address,
                    ConnectionPurpose::Metadata,
                    ApiKey::FetchSnapshot,
                    &request,
                    self.settings.timing.fetch_timeout / 2,
                )
                .await;
            let answer: FetchSnapshotResponse = asked.ok()?;
            let part: PartitionSnapshot = answer.topics.into_iter().next()?.partitions.into_iter().next()?;
            if answer.error_code != 0 || part.error_code != 0 || part.position != at {
                // The node has replaced this snapshot, or is no longer the leader.
                let code = ErrorCode::from_code(answer.error_code.max(part.error_code));
                tracing::debug!(%leader, "fetching a snapshot was refused: {code}");
                self.observe_leader(part.current_leader.leader_id, part.current_leader.leader_epoch);
                return None;
            }
            self.on_leader_response(epoch);
            bytes.extend_from_slice(&part.unaligned_records);
            let is_over = part.unaligned_records.is_empty();
            if is_over || SNAPSHOT_MAX_BYTES < part.size || part.size < bytes.len() as i64 {
                tracing::error!(%leader, "the leader's snapshot has {} bytes: rejecting it", part.size);
                return None;
            }
            if part.size == bytes.len() as i64 {
                return Some(bytes.freeze());
            }
        }
    }

    /// Writes a fetched snapshot, restarts the log at its end, and then adopts its voters and image.
    async fn install(
        self: &Arc<Self>,
        epoch: LeaderEpoch,
        leader: NodeId,
        bytes: &Bytes,
        newest: Newest,
        is_current: impl Fn() -> bool,
    ) -> bool {
        let _turn = self.snapshots.write_lock.lock().await;
        let Newest { id, image, members, last } = newest;
        let size = bytes.len() as u64;
        if let Err(why) = self.check_cluster(&image) {
            tracing::error!("{why}");
            return false;
        }
        if id.offset <= self.replayed().0 || !is_current() || !self.keeps_committed(leader, id.offset).await {
            return false;
        }
        if let Err(e) = replace_file(&self.disk, &path(id), bytes.clone()).await {
            tracing::error!(name: "write-file", "writing the leader's snapshot failed: {e}");
            return false;
        }
        self.env.race("the leader's snapshot is durable, and not installed").await;
        // After a crash from here on, recovery uses the snapshot if the log start offset has reached its end.
        if !is_current() || self.flusher.truncate(&self.partition, epoch, id.offset, true).await.is_err() {
            return false;
        }
        self.members.voters.lock().restart(members);
        self.snapshots.keep(SnapshotFile { id, bytes: size, last });
        self.replace_image(id.offset, image, last);
        self.env.trace(format_args!("installed metadata snapshot {}", snapshot::file_name(id)));
        tracing::info!(end = %id.offset, "the metadata log restarts after the leader's snapshot");
        self.drop_snapshots();
        self.state.lock().applied.has_new_snapshot = true;
        self.committed.notify_one();
        self.wake.notify_one();
        true
    }
}
