//! The simulated disk keeps the durability contract, and the simulated network the one of streams, whatever they draw.

use std::time::Duration;

use ottla_base::env::{
    Disk, Env, OpenMode,
    contract::{Loss, check, check_connections, check_lock, check_refusals, check_stream},
};
use ottla_sim::{Crash, disk::SimDisk, run};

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
fn simulated_streams_wake_who_waits_for_many_bytes() {
    for seed in 0..50 {
        run(seed, 0, |world| async move {
            let env = world.boot("n");
            check_stream(&env, "n").await;
        });
    }
}

#[test]
fn what_a_real_disk_or_network_refuses_is_refused() {
    for seed in 0..20 {
        run(seed, 0, |world| async move {
            let env = world.boot("n");
            check_lock(&env.open_disk("locked").unwrap());
            check_refusals(env.open_disk("data").unwrap()).await;
            check_connections(&env, "n").await;
        });
    }
}

/// Another directory with that path got them at its next sync: recovery found files that had never been there.
#[test]
fn names_in_a_directory_go_where_it_goes() {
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
