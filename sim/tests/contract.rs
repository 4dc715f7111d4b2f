//! The simulated disk, network and object store meet their contracts for every seed.

use std::{sync::Arc, time::Duration};

use ottla_base::env::{
    Disk, Env, OpenMode,
    contract::{Loss, check, check_connections, check_lock, check_refusals, check_stream},
    objects::{self, ObjectStore, StoreConfig, StoreErrorKind},
};
use ottla_sim::{
    Crash, World,
    disk::SimDisk,
    objects::{ChangeKind, Outage, StoreFaults},
    run,
};

#[test]
fn the_simulated_disk_keeps_the_contract() {
    let mut lost = 0;
    for seed in 0..200 {
        for (loss, crash) in [(Loss::Process, Crash::Process), (Loss::Power, Crash::Power)] {
            let counts = run(seed, 0, move |world| async move {
                let env = world.boot("n");
                let (outer, disk) = (world.clone(), env.open_disk("data").unwrap());
                let strike = async |disk: SimDisk| {
                    drop(disk);
                    outer.crash("n", crash).await;
                    outer.sleep(Duration::from_millis(5)).await;
                    outer.boot("n").open_disk("data").unwrap()
                };
                check(disk, loss, strike).await;
                world.counts()
            });
            lost += counts.lost_entries + counts.torn_files;
        }
    }
    assert!(100 < lost, "only {lost} things were lost: the contract was hardly tried");
}

#[test]
fn simulated_streams_honor_the_low_water_mark() {
    for seed in 0..50 {
        run(seed, 0, |world| async move {
            let env = world.boot("n");
            check_stream(&env, "n").await;
        });
    }
}

#[test]
fn invalid_disk_and_network_operations_fail_as_in_production() {
    for seed in 0..20 {
        run(seed, 0, |world| async move {
            let env = world.boot("n");
            check_lock(&env.open_disk("locked").unwrap());
            check_refusals(env.open_disk("data").unwrap()).await;
            check_connections(&env, "n").await;
        });
    }
}

/// Unsynced entries move with their renamed directory. Otherwise a new directory with the old path would get
/// them at its next sync, and recovery would find files that had never been in it.
#[test]
fn unsynced_entries_move_with_a_renamed_directory() {
    for seed in 0..50 {
        run(seed, 0, |world| async move {
            let disk = world.boot("n").open_disk("data").unwrap();
            disk.create_dir("a").unwrap();
            disk.sync(&[], &[""]).await.unwrap();
            drop(disk.open("a/old", OpenMode::Create).unwrap());
            disk.rename("a", "b").unwrap();
            disk.sync(&[], &[""]).await.unwrap();
            disk.create_dir("a").unwrap();
            drop(disk.open("a/new", OpenMode::Create).unwrap());
            disk.sync(&[], &["", "a"]).await.unwrap();
            drop(disk);
            world.crash("n", Crash::Power).await;
            let disk = world.boot("n").open_disk("data").unwrap();
            assert_eq!(disk.list("a").unwrap(), ["new"]);
        });
    }
}

const URL: &str = "s3://bucket/prefix";

fn boot_with_store(world: &World, node: &str) -> Arc<dyn ObjectStore> {
    world.boot(node).open_object_store(&StoreConfig::new(URL).unwrap()).unwrap()
}

#[test]
fn the_simulated_store_keeps_the_contract() {
    for seed in 0..10 {
        run(seed, 0, move |world| async move {
            let mut faults = StoreFaults::default();
            (faults.short_pages, faults.lists_like_a_file_system) = (500_000, seed % 2 == 0);
            world.bucket(URL).set_faults(faults);
            objects::contract::check(&*boot_with_store(&world, "n")).await;
        });
    }
}

#[test]
fn a_write_to_the_store_outlives_its_node() {
    run(0, 0, |world| async move {
        let (a, b) = (boot_with_store(&world, "a"), boot_with_store(&world, "b"));
        let upload = a.begin_upload("big").await.unwrap();
        assert!(ottla_base::env::ready(&mut a.create("sent", vec!["x".into()])).is_none());
        world.crash("a", Crash::Power).await;
        assert!(a.create("unsent", Vec::new()).await.is_err());
        drop(upload);
        world.sleep(Duration::from_secs(1)).await;
        assert_eq!(b.get("sent", None).await.unwrap(), "x");
        let bucket = world.bucket(URL);
        assert_eq!((bucket.objects("").len(), bucket.open_uploads()), (1, vec!["big".to_owned()]));
    });
}

#[test]
fn a_late_write_can_bring_a_deleted_object_back() {
    run(0, 0, |world| async move {
        let (store, bucket) = (boot_with_store(&world, "n"), world.bucket(URL));
        let mut faults = StoreFaults::default();
        (faults.applies_late, faults.late_max) = (1_000_000, Duration::from_secs(86_400));
        bucket.set_faults(faults);
        assert!(store.create("k", vec!["old".into()]).await.unwrap_err().is_retriable());
        bucket.heal();
        store.create("k", vec!["new".into()]).await.unwrap();
        store.delete("k").await.unwrap();
        world.sleep(faults.late_max).await;
        let kinds: Vec<ChangeKind> = bucket.history(0).iter().map(|change| change.kind).collect();
        assert_eq!(kinds, [ChangeKind::Created, ChangeKind::Deleted, ChangeKind::Recreated]);
        assert_eq!(bucket.object("k").unwrap(), "old");
    });
}

#[test]
fn the_controls_of_a_bucket_take_effect() {
    run(0, 0, |world| async move {
        let (a, b, bucket) = (boot_with_store(&world, "a"), boot_with_store(&world, "b"), world.bucket(URL));
        bucket.set_outage_of("a", Some(Outage::Denied));
        assert_eq!(a.create("k", Vec::new()).await.unwrap_err().kind(), StoreErrorKind::Denied);
        b.create("k", vec!["one".into()]).await.unwrap();
        bucket.set_outage(Some(Outage::Silent));
        assert_eq!(b.delete("k").await.unwrap_err().kind(), StoreErrorKind::Unavailable);
        bucket.heal();
        assert!(bucket.corrupt("k", 2) && !bucket.corrupt("k", 3));
        assert_eq!(a.get("k", None).await.unwrap(), "on0");
        assert!(bucket.overwritten().is_empty());
        let mut faults = StoreFaults::default();
        faults.ignores_conditions = true;
        bucket.set_faults(faults);
        a.create("k", vec!["two".into()]).await.unwrap();
        assert_eq!(bucket.overwritten(), ["k"]);
    });
}

#[test]
fn a_seed_decides_the_faults_of_the_store() {
    let once = |seed| {
        run(seed, 0, |world| async move {
            let (store, bucket) = (boot_with_store(&world, "n"), world.bucket(URL));
            bucket.set_faults(StoreFaults::each(100_000));
            for key in (0..200).map(|n| n.to_string()) {
                if store.create(&key, Vec::new()).await.is_ok() {
                    assert!(bucket.object(&key).is_some());
                }
            }
            (world.trace_hash(), bucket.counts())
        })
    };
    let (hash, counts) = once(1);
    assert!(0 < counts.failures && 0 < counts.lost_responses && 0 < counts.late_writes, "{counts:?}");
    assert_eq!(once(1), (hash, counts));
    assert_ne!(once(2).0, hash);
}
