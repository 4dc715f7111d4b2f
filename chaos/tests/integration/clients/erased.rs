//! What compaction or a trim has removed leaves the disks and the bucket, and does not come back if the topic is tiered.

use ottla_client::producer::ProducerRecord;
use ottla_core::types::Offset;
use ottla_sim::{Crash, World, objects::Outage};

use super::{
    nodes::{NODES, read, write},
    uploads::{ALL_REMOTE, Tiered},
};
use crate::simulate;

const SECRET: &str = "the secret";
const LATEST: [&str; 2] = ["erased", "other"];
const COMPACT: (&str, &str) = ("cleanup.policy", "compact");
const TIER: [(&str, &str); 3] = [("cleanup.policy", "delete"), ("remote.storage.enable", "true"), ALL_REMOTE];
/// After one rewrite, this allows no other for the backup's size.
const LONG_RETENTION: &str = "86400000";

fn has_secret(bytes: &[u8]) -> bool {
    bytes.windows(SECRET.len()).any(|part| part == SECRET.as_bytes())
}

fn is_on_a_disk(t: &Tiered) -> bool {
    NODES.iter().any(|node| {
        let mut files = t.world.files(node).into_iter().filter(|(path, _)| path.contains("t-0/"));
        files.any(|(path, _)| t.world.read_file(node, &path).is_some_and(|bytes| has_secret(&bytes)))
    })
}

fn is_in_the_bucket(t: &Tiered) -> bool {
    t.bucket.objects("topics/").iter().any(|(_, object)| has_secret(object))
}

/// Backs up a topic with the secret, the value that replaces it, and a record that closes the followers' segment.
async fn backed_up(world: &World, policy: &str, backup_retention_ms: &'static str) -> Tiered {
    let broker = [
        ("ottla.remote.backup.all.topics", "true"),
        ("ottla.remote.backup.retention.ms", backup_retention_ms),
        ("ottla.remote.scrub.interval.ms", "5000"),
        ("log.cleaner.backoff.ms", "1000"),
    ];
    let topic = [
        ("remote.storage.enable", "false"),
        ("cleanup.policy", policy),
        ("min.cleanable.dirty.ratio", "1"),
        ("segment.ms", "1000"),
    ];
    let t = Tiered::start(world, &broker, &topic).await;
    for (key, value) in [("a", SECRET), ("a", LATEST[0]), ("b", LATEST[1])] {
        let record = ProducerRecord { key: Some(key.into()), ..ProducerRecord::new("t", value) };
        let producer = t.producer.clone();
        world.spawn("client", async move { _ = producer.deliver(record).await.unwrap() });
        t.sleep(3).await;
    }
    t.until_uploaded(3).await;
    t
}

/// Removes an object, so that the leader uploads its whole log again.
async fn rewrite(t: &Tiered) {
    t.bucket.remove(t.data().iter().find(|key| key.ends_with(".log")).unwrap());
    t.until("a rewrite", || t.manifest().unwrap().superseded().next().is_some()).await;
}

async fn compact(t: &Tiered) {
    t.alter(&[COMPACT, ("min.cleanable.dirty.ratio", "0")]).await;
    t.until("compaction on every replica", || !is_on_a_disk(t)).await;
    assert_eq!(read(&t.client, "t", 0).await, LATEST);
}

/// Tiers the topic while its leader cannot reach the store.
async fn tier_during_outage(t: &Tiered, leader: usize) {
    t.bucket.set_outage_of(NODES[leader - 1], Some(Outage::Refused));
    t.alter(&TIER).await;
    t.sleep(20).await;
}

#[test]
fn a_value_that_was_erased_after_a_rewrite_stays_erased() {
    simulate(1, 0, |world| async move {
        let t = backed_up(&world, "compact", LONG_RETENTION).await;
        rewrite(&t).await;
        compact(&t).await;
        t.alter(&TIER).await;
        t.until_local_start(3).await;
        assert_eq!(read(&t.client, "t", 0).await, LATEST);
        assert_eq!(t.status().await.unwrap().problem, None);
    });
}

#[test]
fn a_value_that_was_erased_after_a_rewrite_leaves_the_bucket() {
    simulate(2, 0, |world| async move {
        let t = backed_up(&world, "compact", "30000").await;
        rewrite(&t).await;
        compact(&t).await;
        let is_gone = || !is_in_the_bucket(&t);
        assert!(!is_gone());
        t.until("a bucket without the secret", is_gone).await;
    });
}

#[test]
fn followers_keep_their_segments_until_a_leader_has_rewritten_the_backup() {
    simulate(3, 0, |world| async move {
        // These records are uploaded before the topic is compacted.
        let t = backed_up(&world, "delete", LONG_RETENTION).await;
        t.alter(&[COMPACT]).await;
        rewrite(&t).await;
        compact(&t).await;
        let leader = t.leader().await;
        tier_during_outage(&t, leader).await;
        assert_eq!(t.first_segments(), [Some(0); 3]);
        t.restart(&[leader]).await;
        t.bucket.heal();
        assert_ne!(t.leader().await, leader);
        t.until_local_start(3).await;
        assert_eq!(read(&t.client, "t", 0).await, LATEST);
    });
}

#[test]
fn a_leader_that_cannot_rewrite_the_backup_reports_it_and_goes_on_with_local_retention() {
    simulate(4, 0, |world| async move {
        let t = backed_up(&world, "compact", LONG_RETENTION).await;
        let sole = t.leader().await;
        t.client.reassign(&[(("t".to_owned(), 0), Some(vec![sole as i32]))]).await.unwrap();
        t.until("one replica", || t.first_segments().iter().flatten().count() == 1).await;
        tier_during_outage(&t, sole).await;
        world.crash(NODES[sole - 1], Crash::Power).await;
        world.lose_disks(NODES[sole - 1]);
        t.bucket.heal();
        t.restart(&[sole]).await;
        t.until("a log that starts at the backup's end", || t.first_segments()[sole - 1] == Some(3)).await;
        t.client.elect(None, true).await.unwrap();
        write(&world, &t.producer, "t", 0, "next").await;
        t.until("local retention", || t.first_segments()[sole - 1] == Some(4)).await;
        assert_eq!(read(&t.client, "t", 0).await, [SECRET, LATEST[0], LATEST[1], "next"]);
        t.until_problem("compaction had erased, below offset 3").await;
        t.restart(&[sole]).await;
        t.until_problem("compaction had erased, below offset 3").await;
        t.client.delete_records("t", 0, 3).await.unwrap();
        assert_eq!(t.status().await.unwrap().problem, None);
    });
}

#[test]
fn an_erased_value_leaves_the_bucket_although_the_topic_hardly_shrinks() {
    simulate(9, 0, |world| async move {
        let t = backed_up(&world, "compact", "30000").await;
        let mut records = 3;
        for key in ["c", "d", "e"] {
            let record =
                ProducerRecord { key: Some(key.into()), ..ProducerRecord::new("t", "x".repeat(500_000)) };
            let producer = t.producer.clone();
            world.spawn("client", async move { _ = producer.deliver(record).await.unwrap() });
            records += 1;
            t.until_uploaded(records).await;
        }
        let is_gone = || !is_in_the_bucket(&t);
        assert!(!is_gone());
        t.alter(&[("min.cleanable.dirty.ratio", "0")]).await;
        t.until("a bucket without the secret", is_gone).await;
    });
}

/// Writes the secret and `LATEST` in one batch, to a topic that keeps its records for ever.
async fn with_one_batch(world: &World, is_tiered: bool) -> Tiered {
    let broker = [("ottla.remote.backup.all.topics", "true"), ("log.cleaner.backoff.ms", "1000")];
    let topic = [
        ("remote.storage.enable", if is_tiered { "true" } else { "false" }),
        ("retention.ms", "-1"),
        ("delete.retention.ms", "10000"),
    ];
    let t = Tiered::start(world, &broker, &topic).await;
    let producer = t.producer.clone();
    world.spawn("client", async move {
        let records =
            [SECRET, LATEST[0], LATEST[1]].map(|value| producer.deliver(ProducerRecord::new("t", value)));
        futures_util::future::try_join_all(records).await.unwrap();
    });
    t
}

#[test]
fn a_trimmed_record_leaves_every_disk_and_the_bucket_although_its_batch_stays() {
    for is_tiered in [false, true] {
        simulate(10, 0, move |world| async move {
            let t = with_one_batch(&world, is_tiered).await;
            t.until_uploaded(3).await;
            t.client.delete_records("t", 0, 1).await.unwrap();
            t.sleep(2).await;
            t.restart(&[1, 2, 3]).await;
            assert!(is_in_the_bucket(&t));
            t.until("disks without the secret", || !is_on_a_disk(&t)).await;
            t.until("a bucket without the secret", || !is_in_the_bucket(&t)).await;
            assert_eq!(read(&t.client, "t", 0).await, LATEST);
            t.alter(&TIER).await;
            t.until_local_start(3).await;
            assert_eq!(read(&t.client, "t", 0).await, LATEST);
            assert_eq!(t.status().await.unwrap().problem, None);
        });
    }
}

#[test]
fn the_manifest_does_not_list_records_that_were_erased_before_their_upload() {
    simulate(11, 0, |world| async move {
        let t = with_one_batch(&world, true).await;
        t.until_uploaded(3).await;
        NODES.iter().for_each(|node| t.bucket.set_outage_of(node, Some(Outage::Refused)));
        for value in [SECRET, "last"] {
            write(&world, &t.producer, "t", 0, value).await;
        }
        t.client.delete_records("t", 0, 4).await.unwrap();
        t.until("disks without the secret", || !is_on_a_disk(&t)).await;
        t.bucket.heal();
        t.until_uploaded(5).await;
        let entries = t.manifest().unwrap().entries(Offset(3)..Offset(5), &Default::default()).unwrap();
        assert_eq!(Vec::from_iter(entries.iter().map(|entry| entry.start.0)), [4]);
    });
}

#[test]
fn the_key_of_an_expired_tombstone_leaves_an_idle_partition_and_the_bucket() {
    simulate(12, 0, |world| async move {
        let t = backed_up(&world, "compact", "30000").await;
        let tombstone =
            ProducerRecord { key: Some(SECRET.into()), value: None, ..ProducerRecord::new("t", "") };
        let producer = t.producer.clone();
        world.spawn("client", async move { _ = producer.deliver(tombstone).await.unwrap() });
        t.until_uploaded(4).await;
        t.alter(&[("min.cleanable.dirty.ratio", "0"), ("delete.retention.ms", "100000")]).await;
        t.until("a rewrite", || t.manifest().unwrap().annotations.rewritten_to == 4).await;
        t.restart(&[1, 2, 3]).await;
        assert!(is_on_a_disk(&t));
        t.until("disks without the key", || !is_on_a_disk(&t)).await;
        t.until("a bucket without the key", || !is_in_the_bucket(&t)).await;
        assert_eq!(read(&t.client, "t", 0).await, LATEST);
    });
}
