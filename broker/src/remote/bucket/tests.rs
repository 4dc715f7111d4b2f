//! The bucket over a store in memory.

use std::sync::Arc;

use bytes::Bytes;
use ottla_core::{
    env::objects::{StoreErrorKind, mem::MemStore},
    log::{leader_epochs::LeaderEpochs, producer_state::ProducerState},
    record::{
        BatchBuilder, Codec,
        batch::{attributes, batches},
    },
    remote::{
        Fence, Manifest, ReplicaLog,
        keys::{self, DataKind},
    },
    types::{ClusterId, LeaderEpoch, Offset, PartitionId, PartitionIndex, ProducerId, Uuid},
};
use ottla_net::env::TokioEnv;

use super::{Bucket, BucketError, BucketErrorKind, Operation, takeover::Takeover};

const PARTITION: PartitionId = PartitionId { topic: Uuid([7; 16]), index: PartitionIndex(0) };

fn with_bucket(test: impl AsyncFnOnce(&Bucket<TokioEnv>, &MemStore)) {
    TokioEnv::run(1, async |env| {
        let store = MemStore::new();
        test(&Bucket::new(env, Arc::new(store.clone()), "mem://test"), &store).await;
    });
}

fn fence(epoch: i32) -> Fence {
    Fence { generation: 1, epoch: LeaderEpoch(epoch) }
}

/// Takes the partition over for a log with these offsets, whose epochs begin as listed.
async fn take_over(
    bucket: &Bucket<TokioEnv>,
    epoch: i32,
    (local_start, log_end): (i64, i64),
    starts: &[(i32, i64)],
) -> Result<Takeover, BucketError> {
    let mut epochs = LeaderEpochs::default();
    for (epoch, start) in starts {
        epochs.assign(LeaderEpoch(*epoch), Offset(*start));
    }
    let log = ReplicaLog {
        log_start: Offset(0),
        local_start: Offset(local_start),
        log_end: Offset(log_end),
        epochs: &epochs,
    };
    bucket.take_over(PARTITION, "orders", fence(epoch), &log, bucket.manifest(PARTITION).await?).await
}

/// Uploads batches of one record each. Offset 2 begins a transaction that stays open.
async fn upload(bucket: &Bucket<TokioEnv>, manifest: &Manifest, count: i64) -> Result<Manifest, BucketError> {
    let mut producers = bucket.producers_at(manifest, manifest.end()).await?;
    let mut upload = bucket.begin_segment(PARTITION, manifest.fence());
    for offset in (0..count).map(|number| manifest.end() + number) {
        let mut builder = BatchBuilder::new(Codec::None);
        (builder.base_offset, builder.leader_epoch) = (offset, manifest.fence().epoch);
        if offset == Offset(2) {
            (builder.producer, builder.base_sequence) = (Some((ProducerId(5), 0)), 0);
            builder.flags = attributes::TRANSACTIONAL;
        }
        builder.push(offset.0, None, Some(&[offset.0 as u8; 700]), &[]);
        let bytes = builder.build();
        for (_, batch) in batches(&bytes) {
            producers.note(&batch);
        }
        upload.push(bytes).await?;
    }
    let segment = upload.finish(Vec::new(), producers.snapshot(&[])).await?;
    bucket.commit(manifest.with_segment(&segment).unwrap()).await
}

/// The base offset, record count and epoch of every uploaded batch.
async fn read(bucket: &Bucket<TokioEnv>) -> Result<Vec<(i64, i32, i32)>, BucketError> {
    let (manifest, mut found) = (bucket.manifest(PARTITION).await?.unwrap(), Vec::new());
    for entry in bucket.resolve(PARTITION, |pages| manifest.entries(Offset(0)..manifest.end(), pages)).await?
    {
        let index = bucket.index(PARTITION, &entry).await?;
        let bytes = bucket.blocks(PARTITION, &entry, &index.blocks).await?;
        found.extend(batches(&bytes).map(|(_, b)| (b.base_offset().0, b.record_count(), b.leader_epoch().0)));
    }
    Ok(found)
}

fn kind<T>(result: Result<T, BucketError>) -> Option<BucketErrorKind> {
    result.err().map(|error| error.kind())
}

#[test]
fn segments_of_any_size_come_back_through_pages() {
    with_bucket(async |bucket, store| {
        let mut manifest = take_over(bucket, 1, (0, 0), &[]).await.unwrap().manifest;
        for count in [1, 5, 6, 11, 30, 2, 2, 3] {
            manifest = upload(bucket, &manifest, count).await.unwrap();
        }
        assert_eq!(read(bucket).await.unwrap(), (0..60).map(|offset| (offset, 1, 1)).collect::<Vec<_>>());
        let count = |part: &str| store.keys().iter().filter(|key| key.contains(part)).count();
        assert_eq!((count("/manifest/"), count(".page"), count(".log")), (2, 2, 8));
        assert!(manifest.bytes() < bucket.usage(Operation::Put).bytes);
    });
}

#[test]
fn a_replaced_leader_cannot_commit_even_to_a_version_that_was_deleted() {
    with_bucket(async |bucket, _| {
        let stale = take_over(bucket, 1, (0, 0), &[]).await.unwrap().manifest;
        let mut manifest = take_over(bucket, 2, (0, 0), &[]).await.unwrap().manifest;
        for _ in 0..4 {
            assert_eq!(kind(upload(bucket, &stale, 1).await), Some(BucketErrorKind::Conflict));
            manifest = upload(bucket, &manifest, 1).await.unwrap();
        }
        assert_eq!(bucket.manifest(PARTITION).await.unwrap(), Some(manifest));
        assert_eq!(kind(take_over(bucket, 1, (0, 0), &[]).await), Some(BucketErrorKind::Fenced));
    });
}

#[test]
fn unclean_leaders_clip_the_manifest_and_leave_a_gap() {
    with_bucket(async |bucket, _| {
        let first = take_over(bucket, 1, (0, 0), &[]).await.unwrap().manifest;
        let whole = upload(bucket, &first, 10).await.unwrap();
        let second = take_over(bucket, 2, (0, 5), &[(1, 0), (2, 4)]).await.unwrap();
        assert_eq!((second.removed, second.lost), (Some(Offset(4)..Offset(10)), None));
        let producers = bucket.producers_at(&second.manifest, Offset(4)).await.unwrap();
        assert_eq!(producers.first_open(), Some(Offset(2)));
        let copy = second.manifest.superseded().next().unwrap();
        let copy = bucket.superseded(&second.manifest, copy).await.unwrap();
        assert_eq!(
            bucket.entries(&copy, Offset(0)..copy.end()).await,
            bucket.entries(&whole, Offset(0)..whole.end()).await
        );
        upload(bucket, &second.manifest, 1).await.unwrap();
        assert_eq!(read(bucket).await.unwrap(), [(0, 1, 1), (1, 1, 1), (2, 1, 1), (3, 1, 1), (4, 1, 2)]);

        // The first leader returns, and has deleted its local records up to offset 10.
        let third = take_over(bucket, 3, (10, 12), &[(1, 0)]).await.unwrap();
        assert_eq!((third.lost, third.manifest.end()), (Some(Offset(4)..Offset(10)), Offset(10)));
        assert_eq!(third.manifest.last_gap().unwrap().0, Offset(4)..Offset(10));
        assert_eq!(read(bucket).await.unwrap()[3..], [(3, 1, 1), (4, 0, 1)]);
        let before = Offset(0)..Offset(4);
        let gap = bucket
            .resolve(PARTITION, |pages| third.manifest.entries_with_aborts(before.clone(), pages))
            .await
            .unwrap()[0];
        let index = bucket.index(PARTITION, &gap).await.unwrap();
        assert_eq!((gap.is_gap, index.aborted[0].first), (true, Offset(2)));
        assert_eq!(ProducerState::restore(&index.producers).unwrap().0.first_open(), None);
    });
}

#[test]
fn a_store_that_is_behind_is_refused_and_left_alone() {
    with_bucket(async |bucket, store| {
        let first = take_over(bucket, 1, (0, 0), &[]).await.unwrap().manifest;
        upload(bucket, &first, 4).await.unwrap();
        let keys = store.keys();
        let error = take_over(bucket, 2, (6, 6), &[(1, 0)]).await.err().unwrap();
        assert!(error.cause().contains("lacks the uploaded offsets 4 to 5"), "{error}");
        assert_eq!(store.keys(), keys);
    });
}

#[test]
fn damaged_and_missing_objects_are_named() {
    with_bucket(async |bucket, store| {
        let mut manifest = take_over(bucket, 1, (0, 0), &[]).await.unwrap().manifest;
        manifest = upload(bucket, &manifest, 3).await.unwrap();
        let entry =
            bucket.resolve(PARTITION, |pages| manifest.entry_at(Offset(0), pages)).await.unwrap().unwrap();
        let newest = keys::version(&keys::manifest_folder(PARTITION), manifest.version());
        let data = [DataKind::Log, DataKind::Index].map(|kind| keys::data(PARTITION, kind, entry.log));
        for key in data.iter().chain([&newest]) {
            let object = store.object(key).unwrap();
            let mut flipped = object.to_vec();
            flipped[5] ^= 1;
            for damaged in [flipped.into(), object.slice(..object.len() - 1), Bytes::new()] {
                store.overwrite(key, damaged);
                let error = read(bucket).await.unwrap_err();
                assert!(error.kind() == BucketErrorKind::Damaged && error.cause().contains(key), "{error}");
            }
            store.overwrite(key, object);
        }
        store.remove(&data[0]);
        let error = read(bucket).await.unwrap_err();
        assert!(error.kind() == BucketErrorKind::Missing && error.cause().contains(&data[0]), "{error}");

        // A wrong URL must not make a leader forget its remote records.
        store.keys().iter().for_each(|key| store.remove(key));
        assert_eq!(kind(take_over(bucket, 2, (3, 3), &[(1, 0)]).await), Some(BucketErrorKind::Missing));
        assert!(store.keys().is_empty());
    });
}

#[test]
fn a_prefix_has_one_owner_and_needs_conditional_writes() {
    with_bucket(async |bucket, store| {
        store.ignore_conditions(true);
        assert_eq!(kind(bucket.probe().await), Some(BucketErrorKind::Unconditional));
        store.ignore_conditions(false);
        bucket.probe().await.unwrap();
        let (ours, founder) = (ClusterId::from("ours"), Some(Uuid([1; 16])));
        assert_eq!((bucket.claim(&ours, founder).await, bucket.claim(&ours, founder).await), (Ok(1), Ok(1)));
        for (cluster, founder) in [("theirs", founder), ("ours", Some(Uuid([2; 16])))] {
            assert_eq!(kind(bucket.claim(&cluster.into(), founder).await), Some(BucketErrorKind::OtherOwner));
        }
    });
}

#[test]
fn only_an_outage_is_retried() {
    with_bucket(async |bucket, store| {
        let body = || vec![Bytes::from_static(b"one "), Bytes::from_static(b"object")];
        assert_eq!(
            (bucket.create("key", body()).await, bucket.create("key", body()).await),
            (Ok(()), Ok(()))
        );
        assert_eq!(kind(bucket.create("key", Vec::new()).await), Some(BucketErrorKind::Conflict));
        for (failure, expected, failures) in [
            (StoreErrorKind::Denied, BucketErrorKind::Denied, 1),
            (StoreErrorKind::NoBucket, BucketErrorKind::NoBucket, 2),
            (StoreErrorKind::Unavailable, BucketErrorKind::Outage, 6),
        ] {
            store.fail_with(Some(failure));
            assert_eq!(kind(bucket.get("key").await), Some(expected));
            assert_eq!(bucket.usage(Operation::Get).failures, failures);
        }
    });
}
