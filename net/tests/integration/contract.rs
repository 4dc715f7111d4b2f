//! Real files keep the durability contract: across the end of a process, and, where a script can cut the
//! power of a file system (`.ci/power`), across that. Real sockets wake whoever waits for many bytes.

use std::{
    net::{TcpStream, ToSocketAddrs},
    process::Command,
};

use ottla_base::env::{
    Disk, Env, Listener, Network,
    contract::{Loss, check, check_connections, check_lock, check_refusals, check_stream},
};
use ottla_net::env::TokioEnv;

/// Where `.ci/power` has mounted a file system that it can cut off, and the command that does so and mounts
/// it again.
const POWER_DIR: &str = "OTTLA_POWER_DIR";
const POWER_CUT: &str = "OTTLA_POWER_CUT";

#[test]
fn real_files_survive_the_end_of_a_process() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path().to_str().unwrap();
    TokioEnv::run(1, async |env| {
        let strike = async |disk| {
            drop(disk);
            env.open_disk(dir).unwrap()
        };
        check(env.open_disk(dir).unwrap(), Loss::Process, strike).await;
    });
}

#[test]
fn real_sockets_wake_who_waits_for_many_bytes() {
    if ottla_net::platform::is_portable() {
        println!("the portable variant sets no low-water mark");
        return;
    }
    TokioEnv::run(1, async |env| check_stream(&env, "127.0.0.1").await);
}

/// Some clients take the first address of a name, and some the first of IPv4.
#[test]
fn a_listener_has_each_address_of_its_name() {
    TokioEnv::run(1, async |env| {
        let listener = env.network().listen("localhost:0").await.unwrap();
        for address in ("localhost", listener.port()).to_socket_addrs().unwrap() {
            TcpStream::connect(address).unwrap();
        }
    });
}

#[test]
fn real_files_and_sockets_refuse_what_simulated_ones_do() {
    let (locked, dir) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let path = |dir: &tempfile::TempDir| dir.path().to_str().unwrap().to_owned();
    TokioEnv::run(1, async |env| {
        check_lock(&env.open_disk(&path(&locked)).unwrap());
        check_refusals(env.open_disk(&path(&dir)).unwrap()).await;
        check_connections(&env, "127.0.0.1").await;
    });
}

#[test]
fn real_files_survive_power_losses() {
    let (Ok(dir), Ok(cut)) = (std::env::var(POWER_DIR), std::env::var(POWER_CUT)) else {
        println!("no power to cut: {POWER_DIR} and {POWER_CUT} are not set");
        return;
    };
    TokioEnv::run(1, async |env| {
        for round in 0..20 {
            let look = format!("{dir}/look");
            let mount = || {
                let disk = env.open_disk(&look).unwrap();
                let id = disk.lock(".lock").map(|()| disk.mount_id()).unwrap();
                drop(disk);
                // The disk's thread closes both a moment later, and until then nobody can unmount them.
                for path in [look.clone(), format!("{look}/.lock")] {
                    std::fs::File::open(path).and_then(|file| file.lock()).unwrap();
                }
                id
            };
            let dir = format!("{dir}/round-{round}");
            // The directory of a disk itself is made durable by whoever makes it.
            std::fs::create_dir_all(&dir).unwrap();
            std::fs::File::open(&dir).and_then(|d| d.sync_all()).unwrap();
            std::fs::File::open(dir.rsplit_once('/').unwrap().0).and_then(|d| d.sync_all()).unwrap();
            let disk = env.open_disk(&dir).unwrap();
            let strike = async |disk| {
                drop(disk);
                let before = mount();
                assert_eq!(before, mount(), "the page cache is the same");
                assert!(Command::new("sh").args(["-c", &cut]).status().unwrap().success());
                // Some containers show no file systems in `/sys`.
                assert!(before == 0 || before != mount(), "the page cache is gone");
                env.open_disk(&dir).unwrap()
            };
            check(disk, Loss::Power, strike).await;
        }
    });
}
