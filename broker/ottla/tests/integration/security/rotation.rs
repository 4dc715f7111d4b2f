//! `docs/operations/certificates.md`: renewals, a new certificate authority and new passwords.

use std::{
    fs,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed},
    },
    thread,
    time::Duration,
};

use ottla_client::{
    Env, TokioEnv,
    producer::{Producer, ProducerConfig, ProducerRecord},
};
use ottla_core::types::Timestamp;
use ottla_harness::{Node, manual, neighbouring_ports, port, refused, run, wait_for};
use ottla_security::authority::{Certificate, Certified};

use super::node::{Secured, client, command, spawn};
use crate::remedies::remedies;

/// Copies a file in one step, as a running program must never see half of it.
fn install(from: &Path, to: &Path) {
    fs::copy(from, to.with_extension("part")).unwrap();
    fs::rename(to.with_extension("part"), to).unwrap();
}

fn succeeds(dir: &Path, line: &str) -> bool {
    command(dir, line).output().unwrap().status.success()
}

#[test]
fn a_cluster_of_three_replaces_its_ca_and_its_administrators_password_under_load() {
    let (home, first) = (tempfile::tempdir().unwrap(), neighbouring_ports());
    let (dir, ids) = (home.path(), [1, 2, 3]);
    let ottla = |line: &str| run(&mut command(dir, line), "");
    let page = fs::read_to_string(manual::path("operations/certificates.md")).unwrap();
    let follow = |line: &str| {
        assert!(page.contains(&format!("$ ottla {line}\n")), "the manual has `{line}`");
        // On a busy machine, a node may miss the time limit of the check.
        wait_for(line, || succeeds(dir, line).then_some(()));
    };
    let voters = ids.map(|id| format!("{id}@127.0.0.1:{}", first + 3 + id)).join(",");
    for id in ids {
        let listeners =
            format!("PLAINTEXT://127.0.0.1:{},CONTROLLER://127.0.0.1:{}", first + id, first + 3 + id);
        let text = format!(
            "node.id={id}\nlog.dirs=data\nlisteners={listeners}\ncontroller.quorum.voters={voters}\nmin.insync.replicas=2\n"
        );
        fs::write(dir.join(format!("{id}.properties")), text).unwrap();
    }
    ottla(&format!(
        "secure init 1.properties 2.properties 3.properties --install-dir . --replication-port {}",
        first + 7
    ));
    ottla("profile use secure");
    ottla("secure certificate billing");

    // Each node has its own directory, as on a machine of its own.
    let (issued, host) = (dir.join("ottla-secure"), |id: u16| dir.join(format!("host-{id}")));
    let copy = |id: u16, file: &str| install(&issued.join(file), &host(id).join(file));
    let start = |id: u16| spawn(&host(id), &format!("node-{id}.properties"), &[]);
    let mut nodes = Vec::from(ids.map(|id| {
        fs::create_dir(host(id)).unwrap();
        for file in ["ca.pem".into(), format!("node-{id}.pem"), format!("node-{id}.properties")] {
            copy(id, &file);
        }
        start(id)
    }));
    nodes.iter_mut().for_each(Node::serves);
    wait_for("the cluster", || succeeds(dir, "cluster status --wait 60").then_some(()));
    ottla("user create app --save app.properties");
    ottla("acl allow app --producer --topic t");
    ottla("topic create t -p 3 --replication-factor 3");
    ottla("cluster status --wait 60");
    let (app_trust, old_certificate) = (dir.join("app-ca.pem"), dir.join("old-billing.pem"));
    install(&issued.join("ca.pem"), &app_trust);
    install(&issued.join("billing.pem"), &old_certificate);

    // Open connections would hide a mistake, so the application reconnects to all brokers again and again.
    let (acknowledged, is_done) = (Arc::new(AtomicUsize::new(0)), Arc::new(AtomicBool::new(false)));
    let (count, stops) = (acknowledged.clone(), is_done.clone());
    let (file, trust) = (dir.join("app.properties"), app_trust.display().to_string());
    let application = thread::spawn(move || {
        TokioEnv::run(1, async |env| {
            while !stops.load(Relaxed) {
                let client = client(&env, &file, &[("ssl.truststore.location", trust.as_str())]);
                let producer = Producer::create(client, ProducerConfig::default()).unwrap();
                for _ in 0..15 {
                    let n = count.load(Relaxed);
                    let (partition, value) = (Some(n as i32 % 3), Some(n.to_string().into()));
                    let record = ProducerRecord { topic: "t".into(), partition, value, ..Default::default() };
                    producer.deliver(record).await.unwrap();
                    count.store(n + 1, Relaxed);
                    env.sleep(Duration::from_millis(20)).await;
                }
            }
        })
    });
    let makes_progress = || {
        let before = acknowledged.load(Relaxed);
        wait_for("more records", || {
            assert!(!application.is_finished(), "the application has failed");
            (before + 20 < acknowledged.load(Relaxed)).then_some(())
        });
    };
    let accepts = |id: u16, certificate: &Path| {
        let own = [("security.protocol", "SSL"), ("ssl.keystore.location", certificate.to_str().unwrap())];
        let address = format!("127.0.0.1:{}", first + 6 + id);
        TokioEnv::run(1, async |env| {
            client(&env, &dir.join("app.properties"), &own).connection_to(&address).await.is_ok()
        })
    };
    makes_progress();

    follow("secure replace-ca --step 1");
    install(&issued.join("ca.pem"), &app_trust);
    [1, 2].into_iter().for_each(|id| copy(id, "ca.pem"));
    let said = refused(&mut command(dir, "secure replace-ca --step 2")).1;
    assert!(said.contains("node 3 at") && said.contains("does not trust the new CA"), "{said}");
    copy(3, "ca.pem");

    follow("secure replace-ca --step 2");
    [1, 3].into_iter().for_each(|id| copy(id, &format!("node-{id}.pem")));
    let said = refused(&mut command(dir, "secure replace-ca --step 3")).1;
    assert!(said.contains("still has its old certificate: copy node-2.pem"), "{said}");
    assert!(accepts(2, &old_certificate));
    copy(2, "node-2.pem");

    follow("secure replace-ca --step 3");
    install(&issued.join("ca.pem"), &app_trust);
    ids.into_iter().for_each(|id| copy(id, "ca.pem"));
    for id in ids {
        wait_for("the end of the old CA", || (!accepts(id, &old_certificate)).then_some(()));
        assert!(accepts(id, &issued.join("billing.pem")));
    }

    fs::copy(issued.join("admin.properties"), dir.join("old-admin.properties")).unwrap();
    follow("user password admin");
    makes_progress();
    // Each node learns of the change when it replays the metadata.
    let logs_in = |file: &str| succeeds(dir, &format!("--command-config {file} user list"));
    wait_for("the end of the old password", || (!logs_in("old-admin.properties")).then_some(()));
    wait_for("the new password", || logs_in("ottla-secure/admin.properties").then_some(()));

    // The nodes connect to each other anew, with only the new CA.
    nodes.remove(0).stop();
    nodes.push(start(1));
    nodes[2].serves();
    ottla("cluster status --wait 60");
    makes_progress();
    is_done.store(true, Relaxed);
    application.join().unwrap();
    let mut stored: Vec<usize> = ottla("consume t").lines().map(|line| line.parse().unwrap()).collect();
    stored.sort_unstable();
    assert!(stored.into_iter().eq(0..acknowledged.load(Relaxed)), "each record is there once");
}

/// The position in `ca.pem` of the authority that has issued a file's certificate.
fn issuer(secured: &Secured, file: &str) -> Option<usize> {
    let own = &Certificate::all_in(&secured.read(file))[0];
    Certificate::all_in(&secured.read("ca.pem")).iter().position(|authority| own.is_issued_by(authority))
}

fn authority(from_ms: i64, to_ms: i64) -> Certified {
    Certified::authority("other", Timestamp(from_ms)..Timestamp(to_ms)).unwrap()
}

#[test]
fn a_replacement_survives_interruptions_and_repeats_and_other_commands_work_during_it() {
    let secured = Secured::configured();
    let step = |flags: &str| secured.run(&format!("secure replace-ca --dir . {flags}"));
    let before = secured.read("ca.pem") + &authority(0, 1 << 42).certificate;
    fs::write(secured.path("ca.pem"), &before).unwrap();
    assert!(secured.refuses("secure replace-ca --dir . --step 2").contains("begin with --step 1"));

    assert!(step("").contains("step 1 of 3"));
    let all = secured.read("ca.pem");
    // The run was interrupted before it wrote the file.
    fs::write(secured.path("ca.pem"), &before).unwrap();
    assert!(step("").contains("step 1 of 3") && step("--step 1").contains("nothing was changed"));
    assert_eq!(secured.read("ca.pem"), all);
    assert!(secured.refuses("secure replace-ca --dir . --step 3").contains("step 2 is not done"));
    secured.run("secure certificate --dir . early");
    secured.run("secure renew --dir .");
    assert_eq!(["early.pem", "node-1.pem"].map(|file| issuer(&secured, file)), [Some(0); 2]);

    let old = secured.read("node-1.pem");
    assert!(step("").contains("early.pem"));
    fs::write(secured.path("node-1.pem"), old).unwrap();
    assert!(step("").contains("step 2 of 3"));
    secured.run("secure certificate --dir . late");
    assert_eq!(["early.pem", "late.pem", "node-1.pem"].map(|file| issuer(&secured, file)), [Some(2); 3]);

    assert!(step("").contains("step 3 of 3") && step("--step 3").contains("nothing was changed"));
    assert_eq!(Certificate::all_in(&secured.read("ca.pem")), Certificate::all_in(&all)[1..]);
    assert!(!secured.path("ca-replacement.key").exists());
    secured.run("secure renew --dir .");
    assert_eq!(issuer(&secured, "node-1.pem"), Some(1));
}

#[test]
fn no_certificate_is_issued_with_a_wrong_key_or_an_expired_authority() {
    let secured = Secured::configured();
    let (own, expired) = (secured.read("node-1.pem"), authority(0, 1_000));
    let refusals = |why: &str| {
        for line in ["secure renew --dir . --force", "secure certificate --dir . app"] {
            assert!(secured.refuses(line).contains(why), "{line}: {why}");
        }
        assert!(secured.read("node-1.pem") == own && !secured.path("app.pem").exists());
    };
    fs::write(secured.path("ca-key.pem"), expired.key.expose()).unwrap();
    refusals("ca-key.pem is not the key of a CA in ca.pem");
    fs::write(secured.path("ca.pem"), secured.read("ca.pem") + &expired.certificate).unwrap();
    refusals("has expired");

    std::os::unix::fs::symlink(".", secured.path("ottla-secure")).unwrap();
    let [mut renew, mut replace_ca] =
        remedies("OttlaCertificateExpiresSoon", &command(secured.dir.path(), ""), &[]);
    for _ in 0..3 {
        run(&mut replace_ca, "");
    }
    run(&mut renew, "");
    secured.run("secure renew --dir . --days 3650");
    let [trusted, renewed] = ["ca.pem", "node-1.pem"].map(|file| Certificate::all_in(&secured.read(file)));
    assert!(trusted.len() == 1 && renewed[0].is_issued_by(&trusted[0]));
    assert_eq!(renewed[0].validity.end, trusted[0].validity.end);
}

#[test]
fn a_directory_with_another_authority_than_the_running_node_renews_nothing() {
    let secured = Secured::start(&[]);
    let at = secured.address.rsplit(':').next().unwrap();
    secured.run(&format!("secure init --dir other --name other --port {at}"));
    let before = secured.read("other/node-1.pem");
    assert!(secured.refuses("secure renew --dir other").contains("has a certificate from another CA"));
    assert_eq!(secured.read("other/node-1.pem"), before);
}

#[test]
fn a_single_nodes_registry_outlives_the_administrators_password() {
    let url = format!("https://127.0.0.1:{}", port());
    let listener = format!("schema.registry.listeners={url}");
    let mut secured = Secured::start(&[&listener]);
    fs::write(secured.path("int.avsc"), "\"int\"").unwrap();
    let said = |secured: &Secured, line: &str| {
        let output = command(secured.dir.path(), line).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stderr).unwrap()
    };
    let notes = said(&secured, "user password admin");
    assert!(notes.contains("updated the profile secure") && !notes.contains("warning"), "{notes}");
    assert!(said(&secured, "user password ottla-services").contains("restart the node"));
    secured.restart(&[&listener]);
    secured.run(&format!("schema register a-value int.avsc --registry {url}"));

    // Earlier releases gave the registry the administrator's login.
    let earlier = secured.read("node-1.properties").replace("services.properties", "admin.properties");
    fs::write(secured.path("node-1.properties"), earlier).unwrap();
    assert!(said(&secured, "user password admin").contains("restart the node"));
    secured.restart(&[&listener]);
    secured.run(&format!("schema register b-value int.avsc --registry {url}"));
}
