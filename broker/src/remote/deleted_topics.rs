//! Deletes the objects of deleted topics, `ottla.remote.backup.retention.ms` after their deletion was noticed.
//!
//! Only a deletion that the metadata records counts. A topic that is merely unknown may be newer than restored metadata, so its
//! objects stay, and health names it. An empty marker, `deleted/TOPIC-ID.GENERATION.TIME`, keeps the time of a deletion across
//! restarts. It counts only in its generation, since a restore may bring the topic back.
//!
//! Any broker may do this. Each waits for those with lower ids, so normally the first does, and the others find nothing left.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use ottla_core::{
    collect::CollectTree,
    controller::{health_view::HealthView, store},
    env::{Env, until},
    health::{Condition, Severity},
    remote::keys,
    types::{PartitionId, Timestamp, Uuid},
};
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::{access::Access, deletion::delete_all, status::Problem};
use crate::controller::Common;

const MARKERS: &str = "deleted/";

/// The name of this task in a health condition.
const TASK: &str = "deleting the objects of deleted topics";
/// How long a broker waits for each active broker with a lower id.
const TURN: Duration = Duration::from_secs(30);
/// The pause after a failure, and while the metadata is not recent.
const RETRY_PAUSE: Duration = Duration::from_secs(10);
/// How many unknown topics health names.
const NAMED_MAX: usize = 10;

/// The record of a topic's deletion.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Marker {
    topic: Uuid,
    generation: u32,
    at: Timestamp,
}

impl Marker {
    fn key(&self) -> String {
        format!("{MARKERS}{}.{}.{}", self.topic, self.generation, self.at.0)
    }

    fn parse(key: &str) -> Option<Marker> {
        let mut parts = key.strip_prefix(MARKERS)?.split('.');
        let (topic, generation) = (parts.next()?.parse().ok()?, parts.next()?.parse().ok()?);
        let marker = Marker { topic, generation, at: Timestamp(parts.next()?.parse().ok()?) };
        (marker.key() == key).then_some(marker)
    }
}

/// The task that deletes the objects of deleted topics.
pub(super) struct DeletedTopics<E: Env> {
    common: Common<E>,
    access: Arc<Access<E>>,
    /// The time of the oldest marker whose topic is still stored.
    oldest: Mutex<Option<Timestamp>>,
    wanted: Notify,
}

impl<E: Env> DeletedTopics<E> {
    pub(super) fn new(common: &Common<E>, access: Arc<Access<E>>) -> DeletedTopics<E> {
        DeletedTopics { common: common.clone(), access, oldest: Mutex::default(), wanted: Notify::new() }
    }

    fn retention_ms(&self) -> i64 {
        self.common.backup_retention().as_millis() as i64
    }

    /// Asks for a scan, because a topic that may have objects is gone.
    pub(super) fn wake(&self) {
        self.wanted.notify_one();
    }

    /// Whether the last scan has found topics that the metadata does not know.
    pub(super) fn has_unknown(&self) -> bool {
        self.common.replicas.node_wide().alerts.has_unknown_topics() == Some(true)
    }

    /// Asks for a scan if a marker has expired.
    pub(super) fn wake_if_due(&self) {
        if self.oldest.lock().take_if(|at| self.is_due(*at)).is_some() {
            self.wake();
        }
    }

    fn is_due(&self, at: Timestamp) -> bool {
        self.common.clock.expiry().is_over(at, self.retention_ms())
    }

    /// Scans the bucket at the start and when asked to, and passes the topics that it has to `found`. Never returns.
    pub(super) async fn run(&self, found: &(dyn Fn(&BTreeSet<Uuid>) + Send + Sync)) {
        let env = &self.common.env;
        // Some stores go on listing a folder that has been emptied.
        let mut emptied = BTreeSet::new();
        let mut is_logged = false;
        let conditions = &self.common.replicas.node_wide().conditions;
        loop {
            match self.scan(found, &mut emptied).await {
                Ok(has_deleted) => {
                    is_logged = false;
                    conditions.note_attempt(TASK, None::<&String>);
                    // A leader that has not heard of a deletion may still write.
                    if !has_deleted {
                        self.wanted.notified().await;
                    }
                    env.sleep(self.common.channel.quorum.staleness_max() + self.turn()).await;
                    // This scan serves the requests that came meanwhile.
                    until(std::future::ready(()), self.wanted.notified()).await;
                }
                Err(problem) => {
                    if self.access.writable().await.is_ok() && !std::mem::replace(&mut is_logged, true) {
                        tracing::warn!("the objects of deleted topics cannot be deleted: {problem}");
                        conditions.note_attempt(TASK, Some(&problem));
                    }
                    env.sleep(RETRY_PAUSE).await;
                }
            }
        }
    }

    fn turn(&self) -> Duration {
        let (image, node) = (self.common.replicas.image(), self.common.channel.node);
        TURN * image.brokers().filter(|broker| broker.is_active() && broker.node < node).count() as u32
    }

    /// Marks the topics that have been deleted, and deletes those whose marker has expired. Returns whether there were any of these.
    async fn scan(
        &self,
        found: &(dyn Fn(&BTreeSet<Uuid>) + Send + Sync),
        emptied: &mut BTreeSet<Uuid>,
    ) -> Result<bool, Problem> {
        let (Common { env, channel, clock, .. }, bucket) = (&self.common, &self.access.bucket);
        self.access.writable().await?;
        let folders = bucket.list_folders(keys::TOPICS).await.inspect_err(|error| self.access.note(error))?;
        let mut topics: BTreeSet<Uuid> = folders.iter().filter_map(|name| name.parse().ok()).collect_tree();
        found(&topics);
        let is_unknown = |topic: &Uuid| channel.quorum.image().topic_by_id(*topic).is_none();
        topics.retain(|topic| is_unknown(topic) && !emptied.contains(topic));
        if topics.is_empty() && self.markers().await?.is_empty() {
            self.report_unknown(&[]).await?;
            return Ok(false);
        }
        env.sleep(channel.quorum.staleness_max()).await;
        while !channel.quorum.is_recent() {
            env.sleep(RETRY_PAUSE).await;
        }
        topics.retain(is_unknown);
        // The topics of a cluster that has taken the prefix over are unknown here too.
        let generation = self.access.checked_since(env.now()).await?;
        let markers = self.markers().await?;
        // A deletion may have ended before that of its marker.
        let is_marked = |own: &[Marker]| own.iter().any(|marker| marker.generation == generation);
        topics.extend(
            markers
                .iter()
                .filter(|(topic, own)| is_unknown(topic) && is_marked(own))
                .map(|(topic, _)| *topic),
        );
        let image = channel.quorum.image();
        let is_paused = HealthView::of(&image).pauses_deletion();
        let is_recorded = |topic: Uuid| store::is_deleted(&image, topic);
        // Release 0.3.0 marked every unknown topic, also under outdated metadata.
        let is_void = |marker: &Marker| is_paused && !is_recorded(marker.topic);
        let (mut oldest, mut has_deleted, mut unknown) = (None::<Timestamp>, false, Vec::new());
        for topic in topics {
            let mut own = markers.get(&topic).cloned().unwrap_or_default();
            own.retain(|marker| marker.generation == generation && !is_void(marker));
            let marked = own.iter().map(|marker| marker.at).min();
            let at = match marked {
                Some(at) if self.is_due(at) && !is_paused => {
                    self.delete_topic(topic).await?;
                    let keys: Vec<String> = own.iter().map(Marker::key).collect();
                    delete_all(&self.access, &keys).await?;
                    has_deleted = true;
                    continue;
                }
                Some(at) => at,
                None if self.is_empty(topic).await? => {
                    emptied.insert(topic);
                    continue;
                }
                None if !is_recorded(topic) => {
                    unknown.push(topic);
                    continue;
                }
                None => {
                    let marker = Marker { topic, generation, at: clock.wall(env) };
                    bucket.create(&marker.key(), Vec::new()).await?;
                    let (url, folder) = (bucket.url(), keys::topic_folder(topic));
                    let due = Timestamp(marker.at.0.saturating_add(self.retention_ms()));
                    tracing::info!(
                        "{url}/{folder} belongs to a deleted topic, and will be deleted after {due}"
                    );
                    marker.at
                }
            };
            oldest = Some(oldest.map_or(at, |oldest| oldest.min(at)));
        }
        *self.oldest.lock() = oldest;
        let void: Vec<String> = markers
            .values()
            .flatten()
            .filter(|marker| marker.generation < generation || !is_unknown(&marker.topic) || is_void(marker))
            .map(Marker::key)
            .collect();
        delete_all(&self.access, &void).await?;
        self.report_unknown(&unknown).await?;
        Ok(has_deleted)
    }

    /// Names the topics that have objects, and that the metadata neither has nor records as deleted.
    async fn report_unknown(&self, topics: &[Uuid]) -> Result<(), Problem> {
        let (bucket, mut names) = (&self.access.bucket, Vec::new());
        for &topic in topics.iter().take(NAMED_MAX) {
            let manifest = match bucket.partitions(topic).await?.first() {
                Some(partition) => bucket.manifest(*partition).await?,
                None => None,
            };
            names.push(manifest.map_or_else(|| topic.to_string(), |manifest| manifest.topic().to_string()));
        }
        let (url, count, names) = (bucket.url(), topics.len(), names.join(", "));
        let condition = Condition::new(
            "unknown-topics",
            "cluster",
            format!(
                "{url} has topics that this cluster does not know and has no record of deleting, {count} in all: {names}"
            ),
            "get each back with `ottla topic attach NAME`. To discard it, then run `ottla topic delete NAME`",
        );
        let conditions = Vec::from_iter((count > 0).then(|| condition.with_severity(Severity::Warning)));
        *self.common.replicas.node_wide().alerts.unknown_topics.lock() = Some(conditions);
        Ok(())
    }

    async fn markers(&self) -> Result<BTreeMap<Uuid, Vec<Marker>>, Problem> {
        let objects = self.access.bucket.list(MARKERS).await?;
        let mut markers: BTreeMap<Uuid, Vec<Marker>> = BTreeMap::new();
        for marker in objects.iter().filter_map(|object| Marker::parse(&object.key)) {
            markers.entry(marker.topic).or_default().push(marker);
        }
        Ok(markers)
    }

    /// Fails if the deletion of a topic's objects may begin before the topic is back.
    pub(super) async fn check_retained(&self, topic: Uuid, generation: u32) -> Result<(), Problem> {
        let margin_ms = (self.retention_ms() / 2).min(2 * TURN.as_millis() as i64);
        let markers = self.markers().await?.remove(&topic).unwrap_or_default();
        if markers
            .iter()
            .any(|marker| marker.generation == generation && self.is_due(Timestamp(marker.at.0 - margin_ms)))
        {
            return Err(Problem::new(
                "the topic's objects are being deleted",
                "a topic can be attached only within ottla.remote.backup.retention.ms",
            ));
        }
        Ok(())
    }

    /// Deletes the markers of a topic that is about to exist again.
    pub(super) async fn unmark(&self, topic: Uuid) -> Result<(), Problem> {
        let markers = self.markers().await?.remove(&topic).unwrap_or_default();
        delete_all(&self.access, &Vec::from_iter(markers.iter().map(Marker::key))).await
    }

    /// Returns the keys of a partition's manifests and of its data. Another program may use the same folder.
    async fn own_keys(&self, partition: PartitionId) -> Result<[Vec<String>; 2], Problem> {
        let objects = self.access.bucket.list(&keys::partition_folder(partition)).await?;
        let folder = keys::manifest_folder(partition);
        let (manifests, mut data): (Vec<_>, Vec<_>) = objects
            .into_iter()
            .map(|object| object.key)
            .partition(|key| keys::parse_version(&folder, key).is_some());
        data.retain(|key| keys::parse_data(partition, key).is_some());
        Ok([manifests, data])
    }

    async fn is_empty(&self, topic: Uuid) -> Result<bool, Problem> {
        for partition in self.access.bucket.partitions(topic).await? {
            if !self.own_keys(partition).await?.iter().all(Vec::is_empty) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    async fn delete_topic(&self, topic: Uuid) -> Result<(), Problem> {
        for partition in self.access.bucket.partitions(topic).await? {
            let [manifests, data] = self.own_keys(partition).await?;
            self.access.checked_since(self.common.env.now()).await?;
            if self.common.channel.quorum.image().topic_by_id(topic).is_some() {
                return Ok(());
            }
            // The manifest goes first, so that it never lists an object that is missing.
            delete_all(&self.access, &manifests).await?;
            delete_all(&self.access, &data).await?;
        }
        tracing::info!("deleted {}/{}", self.access.bucket.url(), keys::topic_folder(topic));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_keys_of_markers_are_read() {
        let marker = Marker { topic: Uuid([0xfb; 16]), generation: 2, at: Timestamp(1_780_000_000_000) };
        assert_eq!(Marker::parse(&marker.key()), Some(marker));
        for key in ["deleted/notes.txt".to_owned(), marker.key() + ".1", marker.key().replace(".2.", ".02.")]
        {
            assert_eq!(Marker::parse(&key), None, "{key}");
        }
    }
}
