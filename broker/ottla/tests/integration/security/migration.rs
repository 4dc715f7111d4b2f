//! 'Secure a running cluster' of `docs/operations/security.md`, while records are written.

use std::{
    fs,
    sync::atomic::{AtomicU8, AtomicUsize, Ordering::Relaxed},
    thread,
    time::Duration,
};

use ottla_client::{
    Env, TokioEnv,
    producer::{Producer, ProducerConfig, ProducerRecord},
};
use ottla_harness::{Node, neighbouring_ports, refused, run, wait_for};

use super::node::{client, command, spawn};

#[test]
fn three_rolling_restarts_secure_a_cluster_under_load() {
    let (home, first) = (tempfile::tempdir().unwrap(), neighbouring_ports());
    let (dir, ids) = (home.path(), [1, 2, 3]);
    let ottla = |line: &str| run(&mut command(dir, line), "");
    let voters = ids.map(|id| format!("{id}@127.0.0.1:{}", first + 3 + id)).join(",");
    let mut nodes = Vec::from(ids.map(|id| {
        let listeners = format!("PLAINTEXT://127.0.0.1:{},CONTROLLER://127.0.0.1:{}", first + id, first + 3 + id);
        let text = format!("node.id={id}\nlog.dirs=data{id}\nlisteners={listeners}\ncontroller.quorum.voters={voters}\nmin.insync.replicas=2\n");
        fs::write(dir.join(format!("{id}.properties")), text).unwrap();
        spawn(dir, &format!("{id}.properties"), &[])
    }));
    nodes.iter_mut().for_each(Node::serves);
    fs::write(
        dir.join("open.properties"),
        format!("bootstrap.servers={}", ids.map(|id| format!("127.0.0.1:{}", first + id)).join(",")),
    )
    .unwrap();
    ottla("--command-config open.properties topic create t -p 3 --replication-factor 3");
    ottla(&format!("secure init 1.properties 2.properties 3.properties --replication-port {}", first + 7));

    // The application is moved to its new credentials in stage 1, and stops in stage 2.
    static STAGE: AtomicU8 = AtomicU8::new(0);
    static ACKNOWLEDGED: AtomicUsize = AtomicUsize::new(0);
    let files = ["open.properties", "app.properties"].map(|file| dir.join(file));
    let application = thread::spawn(move || {
        TokioEnv::run(1, async |env| {
            for (stage, file) in (0..).zip(files) {
                let producer = Producer::create(client(&env, &file, &[]), ProducerConfig::default())
                    .expect("the defaults are valid");
                while STAGE.load(Relaxed) == stage {
                    let n = ACKNOWLEDGED.load(Relaxed);
                    producer
                        .deliver(ProducerRecord {
                            topic: "t".into(),
                            partition: Some(n as i32 % 3),
                            value: Some(n.to_string().into()),
                            ..Default::default()
                        })
                        .await
                        .unwrap();
                    ACKNOWLEDGED.store(n + 1, Relaxed);
                    env.sleep(Duration::from_millis(2)).await;
                }
            }
        })
    });
    let makes_progress = || {
        let before = ACKNOWLEDGED.load(Relaxed);
        wait_for("more records", || (before + 30 < ACKNOWLEDGED.load(Relaxed)).then_some(()));
    };
    let mut roll = |phase: &str, operator: &str| {
        for id in ids {
            nodes.remove(0).stop();
            nodes.push(spawn(
                dir,
                &format!("ottla-secure/node-{id}.properties"),
                &[&format!("ottla.security.migration={phase}")],
            ));
            nodes[2].serves();
            ottla(&format!("{operator} cluster status --wait 60"));
            ottla(&format!("{operator} topic create {phase}-{id} --replication-factor 3"));
            makes_progress();
        }
    };
    roll("prepare", "--command-config open.properties");
    ottla("--profile secure user create app --save app.properties");
    ottla("--profile secure acl allow app --producer --topic t");
    roll("switch", "--profile secure");
    STAGE.store(1, Relaxed);
    makes_progress();
    roll("off", "--profile secure");
    STAGE.store(2, Relaxed);
    application.join().unwrap();

    let mut stored: Vec<usize> =
        ottla("--profile secure consume t").lines().map(|line| line.parse().unwrap()).collect();
    stored.sort_unstable();
    assert!(stored.into_iter().eq(0..ACKNOWLEDGED.load(Relaxed)), "each record is there once");
    for port in first + 1..first + 10 {
        assert!(
            refused(&mut command(dir, &format!("topic list -b 127.0.0.1:{port}"))).1.contains("uses TLS")
        );
    }
    for id in ids {
        let forwarded = format!("--command-config app.properties topic delete t -b 127.0.0.1:{}", first + id);
        assert!(refused(&mut command(dir, &forwarded)).1.contains("TOPIC_AUTHORIZATION_FAILED"));
    }
}
