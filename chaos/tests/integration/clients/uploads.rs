//! What the leader of a tiered partition does to its bucket: uploads, retention and garbage.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    pin::pin,
    sync::Arc,
    time::Duration,
};

use ottla_admin::{
    status::Status,
    store::{Attach, attach},
};
use ottla_client::{
    Client, ClientConfig,
    producer::{Producer, ProducerConfig},
    tiers::TierStatus,
};
use ottla_core::{
    env::{Env, until},
    remote::{
        Lookup, Manifest, Owner, Page, Pages,
        keys::{self, DataKind},
    },
    types::{Offset, PartitionId, PartitionIndex, Uuid},
};
use ottla_sim::{
    Crash, SimEnv, World,
    disk::DiskFaults,
    objects::{Outage, SimBucket, StoreFaults},
};

use super::nodes::{ALL, NODES, all_are_in, all_are_in_sync, leaders, read, start_with, until_so, write};
use crate::simulate;

const URL: &str = "file:///bucket";
const BACKUP_RETENTION: Duration = Duration::from_secs(30);
const TIMEOUT: Duration = Duration::from_secs(300);
pub(super) const ALL_REMOTE: (&str, &str) = ("local.retention.bytes", "0");

fn value(offset: i64) -> String {
    format!("{offset:01000}")
}

/// A cluster of three with a tiered topic `t` of one partition.
pub(super) struct Tiered {
    pub(super) world: World,
    pub(super) client: Client<SimEnv>,
    pub(super) producer: Producer<SimEnv>,
    pub(super) bucket: SimBucket,
    settings: Vec<(&'static str, &'static str)>,
    partition: PartitionId,
}

impl Tiered {
    pub(super) async fn start(
        world: &World,
        broker: &[(&'static str, &'static str)],
        topic: &[(&str, &str)],
    ) -> Tiered {
        let mut settings = vec![
            ("remote.log.storage.system.enable", "true"),
            ("ottla.remote.storage.url", URL),
            ("ottla.remote.upload.max.delay.ms", "1000"),
            ("ottla.remote.backup.retention.ms", "30000"),
            ("ottla.remote.backup.interval.ms", "86400000"),
            ("ottla.remote.backup.all.topics", "false"),
            ("log.segment.delete.delay.ms", "0"),
        ];
        settings.extend(broker);
        (1..=3).for_each(|node| start_with(world, node, 2, 9093, &settings));
        let client = Client::new(world.boot("client"), ClientConfig::new(ALL));
        all_are_in(&client).await;
        let configs = [("remote.storage.enable", "true")].iter().chain(topic);
        let configs: BTreeMap<_, _> =
            configs.map(|(name, value)| (name.to_string(), value.to_string())).collect();
        let configs = Vec::from_iter(configs);
        client.retry_for(TIMEOUT, || client.create_topic("t", 1, 3, &configs)).await.unwrap();
        all_are_in_sync(&client).await;
        let id: Uuid = client.describe_topics(Some(&["t"])).await.unwrap().topics[0].topic_id;
        let producer = Producer::create(client.clone(), ProducerConfig::default()).unwrap();
        let partition = PartitionId { topic: id, index: PartitionIndex(0) };
        Tiered { world: world.clone(), client, producer, bucket: world.bucket(URL), settings, partition }
    }

    pub(super) async fn until(&self, what: &str, is_so: impl Fn() -> bool) {
        until_so(self.client.env(), TIMEOUT, what, || std::future::ready(is_so())).await;
    }

    pub(super) async fn sleep(&self, seconds: u64) {
        self.client.env().sleep(Duration::from_secs(seconds)).await;
    }

    async fn write(&self, offsets: Range<i64>) {
        for offset in offsets {
            write(&self.world, &self.producer, "t", 0, &value(offset)).await;
        }
    }

    /// Writes the records, and waits for the upload of every five.
    async fn upload(&self, offsets: Range<i64>) {
        for start in offsets.step_by(5) {
            self.write(start..start + 5).await;
            self.until_uploaded(start + 5).await;
        }
    }

    pub(super) async fn until_uploaded(&self, end: i64) {
        let is_uploaded =
            || self.manifest().is_some_and(|manifest| manifest.uploaded_end() == Some(Offset(end)));
        self.until(&format!("an upload up to {end}"), is_uploaded).await;
    }

    async fn assert_readable(&self, offsets: Range<i64>) {
        let numbers: Vec<i64> =
            read(&self.client, "t", 0).await.iter().map(|value| value.parse().unwrap()).collect();
        assert_eq!(numbers, offsets.collect::<Vec<_>>());
    }

    pub(super) async fn alter(&self, changes: &[(&str, &str)]) {
        let changes: Vec<_> = changes.iter().map(|(name, value)| (*name, Some(*value))).collect();
        self.client.retry_for(TIMEOUT, || self.client.alter_topic_configs("t", &changes)).await.unwrap();
    }

    pub(super) async fn leader(&self) -> usize {
        all_are_in_sync(&self.client).await;
        leaders(&self.client, "t").await[0].0 as usize
    }

    pub(super) async fn restart(&self, nodes: &[usize]) {
        for node in nodes {
            self.world.crash(NODES[node - 1], Crash::Power).await;
        }
        self.sleep(5).await;
        nodes.iter().for_each(|node| start_with(&self.world, *node, 2, 9093, &self.settings));
        all_are_in(&self.client).await;
    }

    pub(super) async fn status(&self) -> Option<TierStatus> {
        self.client.describe_tiers(Some(&["t"])).await.ok()?.partitions.pop_first()?.1.ok()
    }

    pub(super) async fn until_problem(&self, text: &str) {
        let has_it = || async {
            self.status().await.and_then(|status| status.problem).is_some_and(|p| p.contains(text))
        };
        until_so(self.client.env(), TIMEOUT, text, has_it).await;
    }

    pub(super) fn manifest(&self) -> Option<Manifest> {
        let (_, object) = self.bucket.objects(&keys::manifest_folder(self.partition)).pop()?;
        Some(Manifest::decode(self.partition, &object).unwrap())
    }

    fn resolve<T>(&self, lookup: impl Fn(&Pages) -> Lookup<T>) -> T {
        let mut pages = Pages::new();
        loop {
            let page = match lookup(&pages) {
                Ok(found) => return found,
                Err(page) => page,
            };
            let object = self.bucket.object(&keys::data(self.partition, DataKind::Page, page.id)).unwrap();
            pages.insert(page.id, Arc::new(Page::decode(&page, &object).unwrap()));
        }
    }

    fn keys(&self, folder: &str) -> BTreeSet<String> {
        self.bucket.objects(folder).into_iter().map(|(key, _)| key).collect()
    }

    pub(super) fn data(&self) -> BTreeSet<String> {
        self.keys(&keys::data_folder(self.partition))
    }

    /// Whether the bucket has exactly the objects that the manifest lists, and none of them is retired.
    fn is_tidy(&self) -> bool {
        let manifest = self.manifest().unwrap();
        !manifest.has_retired()
            && self.data() == self.resolve(|pages| manifest.referenced(pages)).keys().collect()
    }

    /// The base offset of each node's first segment.
    pub(super) fn first_segments(&self) -> [Option<i64>; 3] {
        let base = |(path, _): (String, u64)| path.split_once("t-0/")?.1.strip_suffix(".log")?.parse().ok();
        NODES.map(|node| self.world.files(node).into_iter().filter_map(base).min())
    }

    pub(super) async fn until_local_start(&self, start: i64) {
        self.until(&format!("local logs that start at {start}"), || {
            self.first_segments() == [Some(start); 3]
        })
        .await;
    }
}

#[test]
fn idle_records_are_uploaded_and_leave_every_disk_and_then_only_heartbeats_make_requests() {
    simulate(1, 0, |world| async move {
        let t = Tiered::start(&world, &[], &[("local.retention.ms", "20000")]).await;
        t.sleep(5).await;
        assert_eq!(t.keys(keys::TOPICS), BTreeSet::new(), "an empty partition has no objects");
        t.upload(0..25).await;
        assert_eq!(t.first_segments(), [Some(0); 3]);
        t.until_local_start(25).await;
        t.assert_readable(0..25).await;
        let status = t.status().await.unwrap();
        assert_eq!((status.local_start, status.uploaded_end, status.local_bytes), (25, Some(25), 0));
        assert_eq!(
            (status.remote_segments, status.oldest_pending_timestamp, status.problem),
            (Some(5), None, None)
        );
        t.sleep(5).await;
        let before = t.bucket.counts().requests;
        t.sleep(180).await;
        // Each of three brokers writes, deletes and checks the owner once a minute.
        let requests = t.bucket.counts().requests - before;
        assert!(requests <= 3 * 3 * 3, "{requests} requests");
        assert!(t.is_tidy());
    });
}

#[test]
fn leaders_of_a_failing_store_lose_nothing_and_leave_no_garbage() {
    simulate(2, 0, |world| async move {
        let t = Tiered::start(&world, &[], &[ALL_REMOTE]).await;
        t.bucket.set_faults(StoreFaults::each(60_000));
        for round in 0..4 {
            for start in [20 * round, 20 * round + 10] {
                t.write(start..start + 10).await;
                t.sleep(3).await;
            }
            // The leader crashes between an upload and its commit, unless it has committed everything.
            t.until("an object that is not committed", || {
                t.manifest().is_some() && (!t.is_tidy() || t.manifest().unwrap().end().0 == 20 * round + 20)
            })
            .await;
            t.restart(&[t.leader().await]).await;
        }
        t.bucket.heal();
        t.until_local_start(80).await;
        t.until("the end of late writes", || t.bucket.writes_under_way() == 0).await;
        t.until("no garbage", || t.is_tidy()).await;
        t.assert_readable(0..80).await;
        assert_eq!(t.bucket.overwritten(), [""; 0]);
        assert!(0 < t.bucket.counts().late_writes && 0 < t.bucket.counts().lost_responses);
    });
}

#[test]
fn a_new_leader_deletes_the_objects_that_no_manifest_lists() {
    simulate(3, 0, |world| async move {
        let t = Tiered::start(&world, &[], &[]).await;
        t.upload(0..5).await;
        let (folder, listed) = (keys::data_folder(t.partition), t.data());
        let [garbage, successors, foreign] =
            ["1-0-00000000000000aa.log", "1-99-00000000000000aa.log", "notes.txt"]
                .map(|name| format!("{folder}{name}"));
        [&garbage, &successors, &foreign].iter().for_each(|key| t.bucket.overwrite(key, "x".into()));
        t.restart(&[t.leader().await]).await;
        t.until("a sweep", || t.bucket.object(&garbage).is_none()).await;
        assert_eq!(t.data(), listed.into_iter().chain([successors, foreign]).collect());
    });
}

#[test]
fn a_cluster_starts_and_serves_during_an_outage_and_keeps_its_records() {
    simulate(4, 0, |world| async move {
        world.bucket(URL).set_outage(Some(Outage::Refused));
        let t = Tiered::start(&world, &[], &[ALL_REMOTE]).await;
        t.write(0..10).await;
        t.until_problem("unavailable").await;
        let before = t.bucket.counts().requests;
        t.sleep(120).await;
        let requests = t.bucket.counts().requests - before;
        assert!(requests < 200, "{requests} requests in two minutes");
        assert_eq!(t.first_segments(), [Some(0); 3]);
        assert!(t.status().await.unwrap().oldest_pending_timestamp.is_some());
        t.bucket.set_outage(Some(Outage::Denied));
        t.until_problem("access key").await;
        t.bucket.heal();
        t.until_local_start(10).await;
        assert_eq!(t.status().await.unwrap().problem, None);
        t.assert_readable(0..10).await;
    });
}

#[test]
fn nothing_is_written_to_a_store_that_ignores_conditions() {
    simulate(5, 0, |world| async move {
        let mut faults = StoreFaults::default();
        faults.ignores_conditions = true;
        world.bucket(URL).set_faults(faults);
        let t = Tiered::start(&world, &[], &[ALL_REMOTE]).await;
        t.write(0..5).await;
        t.until_problem("conditional writes").await;
        t.sleep(20).await;
        assert_eq!((t.keys(""), t.first_segments()), ([keys::PROBE.to_owned()].into(), [Some(0); 3]));
    });
}

#[test]
fn retention_counts_both_tiers_once_and_objects_outlast_their_records() {
    simulate(6, 0, |world| async move {
        let t = Tiered::start(&world, &[], &[("local.retention.bytes", "12000")]).await;
        t.upload(0..40).await;
        let (all, segment_bytes) = (t.data(), t.manifest().unwrap().bytes() / 8);
        t.alter(&[("retention.bytes", &(6 * segment_bytes).to_string())]).await;
        let starts_at = |start| t.manifest().unwrap().log_start() == Offset(start);
        t.until("retention by size", || starts_at(10)).await;
        t.restart(&[t.leader().await]).await;
        t.assert_readable(10..40).await;
        assert!(starts_at(10) && all.is_subset(&t.data()), "a restore may still need the objects");

        t.client.retry_for(TIMEOUT, || t.client.delete_records("t", 0, 17)).await.unwrap();
        t.until("DeleteRecords in the manifest", || starts_at(17)).await;
        let deleted_at = t.client.env().now();
        t.until("the purge", || t.is_tidy()).await;
        assert!(BACKUP_RETENTION - Duration::from_secs(2) <= t.client.env().now().since(deleted_at));
        assert_eq!(t.data().iter().filter(|key| key.ends_with(".log")).count(), 5);
        t.assert_readable(17..40).await;

        t.alter(&[("retention.ms", "1000")]).await;
        t.until("retention by time", || starts_at(40) && t.data().is_empty()).await;
        t.alter(&[("retention.ms", "-1")]).await;
        t.upload(40..45).await;
        t.assert_readable(40..45).await;
    });
}

#[test]
fn a_deleted_topic_leaves_the_bucket_after_the_backup_retention() {
    simulate(7, 0, |world| async move {
        let t = Tiered::start(&world, &[], &[]).await;
        t.upload(0..10).await;
        let tiered = [("remote.storage.enable".to_owned(), "true".to_owned())];
        t.client.create_topic("other", 1, 3, &tiered).await.unwrap();
        write(&world, &t.producer, "other", 0, "stays").await;
        let own = keys::topic_folder(t.partition.topic);
        let others = || {
            t.keys(keys::TOPICS)
                .into_iter()
                .filter(|key| !key.starts_with(&own) && key.contains("/data/"))
                .count()
        };
        t.until("the other topic's upload", || others() == 2).await;
        let objects = t.keys(&own);
        t.client.delete_topic("t").await.unwrap();
        t.until("a marker", || !t.keys("deleted/").is_empty()).await;
        let markers = t.keys("deleted/");
        // The marker keeps the time.
        t.restart(&[1, 2, 3]).await;
        assert_eq!((t.keys(&own), t.keys("deleted/")), (objects, markers));
        t.until("the deletion", || t.keys(&own).is_empty() && t.keys("deleted/").is_empty()).await;
        assert_eq!(others(), 2);
    });
}

#[test]
fn old_snapshots_of_the_volumes_take_no_write_before_they_are_compared_with_the_store() {
    simulate(7, 0, |world| async move {
        let t = Tiered::start(&world, &[], &[]).await;
        t.upload(0..5).await;
        let snapshots = NODES.map(|node| world.copy_disks(node));
        t.upload(5..10).await;
        for (node, disks) in NODES.into_iter().zip(snapshots) {
            world.crash(node, Crash::Power).await;
            world.put_disks(node, disks);
        }
        t.bucket.set_outage(Some(Outage::Refused));
        (1..=3).for_each(|node| start_with(&world, node, 2, 9093, &t.settings));
        let producer = Producer::create(t.client.clone(), ProducerConfig::default()).unwrap();
        let record = ottla_client::producer::ProducerRecord::new("t", value(10));
        world.spawn("client", async move { _ = producer.deliver(record).await.unwrap() });
        t.sleep(30).await;
        // A restart on the same mount must not end the suspicion.
        for node in NODES {
            world.crash(node, Crash::Process).await;
        }
        (1..=3).for_each(|node| start_with(&world, node, 2, 9093, &t.settings));
        t.sleep(30).await;
        t.bucket.set_outage(None);
        t.until_uploaded(11).await;
        t.assert_readable(0..11).await;
    });
}

#[test]
fn every_broker_stops_reporting_an_unknown_topic_once_it_is_attached() {
    simulate(21, 0, |world| async move {
        let t = Tiered::start(&world, &[("ottla.remote.backup.interval.ms", "2000")], &[]).await;
        let snapshots = NODES.map(|node| world.copy_disks(node));
        let tiered = [("remote.storage.enable".to_owned(), "true".to_owned())];
        t.client.create_topic("later", 1, 3, &tiered).await.unwrap();
        write(&world, &t.producer, "later", 0, "record").await;
        t.sleep(20).await;
        for (node, disks) in NODES.into_iter().zip(snapshots) {
            world.crash(node, Crash::Power).await;
            world.put_disks(node, disks);
        }
        (1..=3).for_each(|node| start_with(&world, node, 2, 9093, &t.settings));
        let is_reported = || async {
            let (status, _) = t.client.retry_for(TIMEOUT, || Status::ask(&t.client)).await.unwrap();
            status.conditions().iter().any(|condition| condition.id == "unknown-topics")
        };
        until_so(t.client.env(), TIMEOUT, "the warning", is_reported).await;
        t.sleep(120).await;
        let later = Attach { topic: "later", new_name: None, at_ms: None, is_dry_run: false };
        attach(&t.client, &later).await.unwrap();
        until_so(t.client.env(), TIMEOUT, "no warning", || async { !is_reported().await }).await;
        assert_eq!(read(&t.client, "later", 0).await, ["record"]);
    });
}

#[test]
fn a_backup_is_discarded_by_false_and_not_by_a_missing_setting() {
    simulate(22, 0, |world| async move {
        // Only a cluster that begins with an empty store backs up all topics unasked.
        world.bucket(URL).overwrite("backup/notes/1", "in use".into());
        let all_topics = "ottla.remote.backup.all.topics";
        let mut t =
            Tiered::start(&world, &[(all_topics, "true")], &[("remote.storage.enable", "false")]).await;
        t.upload(0..5).await;
        let objects = t.data();
        t.settings.retain(|(name, _)| *name != all_topics);
        t.restart(&[1, 2, 3]).await;
        t.sleep(120).await;
        assert_eq!(t.data(), objects);
        t.settings.push((all_topics, "false"));
        t.restart(&[1, 2, 3]).await;
        t.until("the deletion of the backup", || t.data().is_empty()).await;
    });
}

#[test]
fn tiering_is_paused_switched_off_and_switched_on_again() {
    simulate(8, 0, |world| async move {
        let t = Tiered::start(&world, &[], &[ALL_REMOTE]).await;
        t.upload(0..10).await;
        t.until_local_start(10).await;
        t.alter(&[("local.retention.bytes", "-2"), ("remote.log.copy.disable", "true")]).await;
        t.sleep(1).await;
        t.write(10..15).await;
        t.sleep(10).await;
        assert_eq!(t.manifest().unwrap().end(), Offset(10));
        t.assert_readable(0..15).await;
        t.alter(&[("remote.log.copy.disable", "false")]).await;
        t.until_uploaded(15).await;

        // The brokers that find the objects have never seen the topic tiered.
        t.bucket.set_outage(Some(Outage::Refused));
        t.alter(&[("remote.storage.enable", "false"), ("remote.log.delete.on.disable", "true")]).await;
        t.restart(&[1, 2, 3]).await;
        t.bucket.heal();
        t.until("the deletion of all segments", || t.data().is_empty()).await;
        t.assert_readable(10..15).await;

        t.alter(&[("remote.storage.enable", "true"), ALL_REMOTE]).await;
        t.upload(15..20).await;
        t.until_local_start(20).await;
        t.assert_readable(10..20).await;
    });
}

#[test]
fn a_cluster_that_has_lost_its_prefix_writes_and_deletes_nothing() {
    simulate(9, 0, |world| async move {
        let t = Tiered::start(&world, &[], &[]).await;
        t.upload(0..10).await;
        let object = t.bucket.object(&keys::version(keys::OWNER, 1)).unwrap();
        let restored = Owner::new(Owner::decode(1, &object).unwrap().cluster, Some(Uuid([7; 16])), 2);
        t.bucket.overwrite(&keys::version(keys::OWNER, 2), restored.encode());
        // This topic of the restored cluster is unknown here.
        t.bucket.overwrite(&format!("{}0/manifest/1", keys::topic_folder(Uuid([8; 16]))), "x".into());
        t.sleep(61).await;
        let objects = t.keys("");
        t.write(10..15).await;
        t.alter(&[ALL_REMOTE]).await;
        t.until_problem("another cluster").await;
        assert_eq!(t.first_segments(), [Some(0); 3]);
        t.restart(&[1]).await;
        t.client.retry_for(TIMEOUT, || t.client.delete_topic("t")).await.unwrap();
        t.sleep(120).await;
        assert_eq!(t.keys(""), objects);
    });
}

#[test]
fn local_records_stay_if_their_uploads_have_vanished() {
    simulate(10, 0, |world| async move {
        let t = Tiered::start(&world, &[], &[]).await;
        t.upload(0..10).await;
        t.keys("").iter().for_each(|key| drop(t.bucket.remove(key)));
        t.alter(&[ALL_REMOTE]).await;
        t.until_local_start(10).await;
        t.assert_readable(0..10).await;
    });
}

#[test]
fn a_damaged_segment_is_uploaded_from_another_replica() {
    simulate(11, 0, |world| async move {
        let t = Tiered::start(&world, &[], &[("remote.log.copy.disable", "true")]).await;
        t.write(0..10).await;
        let leader = NODES[t.leader().await - 1];
        let (path, size) = world
            .files(leader)
            .into_iter()
            .find(|(path, _)| path.contains("t-0/") && path.ends_with(".log"))
            .unwrap();
        assert!(5_000 < size && world.corrupt(leader, &path, 5_000));
        t.alter(&[("remote.log.copy.disable", "false"), ALL_REMOTE]).await;
        t.until_local_start(10).await;
        t.assert_readable(0..10).await;
        assert_eq!(t.bucket.open_uploads(), [""; 0]);
    });
}

#[test]
fn uploads_keep_to_their_rate() {
    simulate(12, 0, |world| async move {
        let t = Tiered::start(&world, &[("remote.log.manager.copy.max.bytes.per.second", "1000")], &[]).await;
        let began = t.client.env().now();
        t.write(0..30).await;
        t.until_uploaded(30).await;
        let took = t.client.env().now().since(began).as_secs();
        assert!((28..40).contains(&took), "{took} simulated seconds for 32 kB");
    });
}

#[test]
fn disks_that_an_outage_has_filled_are_freed_after_it() {
    simulate(13, 0, |world| async move {
        let t = Tiered::start(&world, &[], &[ALL_REMOTE]).await;
        t.bucket.set_outage(Some(Outage::Refused));
        let large = |offset| "0".repeat(100_000) + &value(offset);
        for offset in 0..20 {
            write(&world, &t.producer, "t", 0, &large(offset)).await;
        }
        for name in NODES {
            // A broker leaves 2 MiB to its coordinators.
            let capacity_bytes = world.used_bytes(name) + (2 << 20);
            world.set_disk_faults(name, DiskFaults { capacity_bytes, ..DiskFaults::default() });
        }
        let last = large(20);
        let mut written = pin!(write(&world, &t.producer, "t", 0, &last));
        assert_eq!(until(t.sleep(20), &mut written).await, None, "the disks are full");
        t.bucket.heal();
        t.until_local_start(20).await;
        // A simulated disk goes on counting the files that were deleted.
        NODES.iter().for_each(|name| world.set_disk_faults(name, DiskFaults::default()));
        written.await;
        t.assert_readable(0..21).await;
    });
}

#[test]
fn a_leader_that_was_paused_during_an_upload_leaves_no_garbage() {
    simulate(14, 0, |world| async move {
        let t = Tiered::start(&world, &[], &[]).await;
        t.upload(0..5).await;
        let (leader, listed) = (NODES[t.leader().await - 1], t.data());
        let mut slow = StoreFaults::default();
        slow.latency_max = Duration::from_secs(1);
        t.bucket.set_faults(slow);
        t.write(5..6).await;
        // The batches have arrived, and the index has not been sent.
        while t.data() == listed {
            t.client.env().sleep(Duration::from_micros(200)).await;
        }
        world.hold(leader);
        assert_eq!(t.manifest().unwrap().end(), Offset(5));
        t.bucket.heal();
        // The successor's sweeps are over by then.
        t.sleep(180).await;
        assert!(t.is_tidy() && t.data().len() == listed.len() + 2);
        let (manifest, changes) = (t.manifest().unwrap(), t.bucket.history(0).len());
        world.release(leader);
        t.sleep(30).await;
        assert!(
            t.bucket.history(changes).iter().any(|change| *change.node == *leader),
            "it went on uploading"
        );
        assert!(t.is_tidy() && t.manifest().unwrap().end() == manifest.end());
        t.assert_readable(0..6).await;
    });
}
