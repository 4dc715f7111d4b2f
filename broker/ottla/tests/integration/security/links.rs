//! A link and a mirror between two secured clusters.

use std::{fs, process::Stdio};

use ottla_harness::{Node, wait_for};

use super::node::{Secured, command};

/// The source has a topic `t`, and a user `copier` that may read it.
pub(super) fn source() -> Secured {
    let source = Secured::start(&["offsets.topic.num.partitions=1"]);
    fs::write(source.path("password"), "very-secret").unwrap();
    fs::write(source.path("input"), "a\n").unwrap();
    source.run("user create copier --password-file password --save copier.properties");
    source.run("topic create t");
    source.run("produce t input");
    source.run("acl allow copier --operation read --operation describe-configs --topic t");
    source
}

pub(super) fn says(secured: &Secured, line: &str, text: &str) -> String {
    wait_for(text, || {
        let output = command(secured.dir.path(), line).output().unwrap();
        Some(String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
            .filter(|said| said.contains(text))
    })
}

#[test]
fn a_link_needs_permission_and_keeps_its_credentials_to_itself() {
    let (mut source, target) = (source(), Secured::start(&[]));
    let create =
        format!("link create old --topics t --source-config {}", source.path("copier.properties").display());
    target.add_user("other");
    let mut said = target.refuses(&format!("{create} --command-config other.properties"));
    assert!(said.contains("CLUSTER_AUTHORIZATION_FAILED"), "{said}");
    fs::write(
        target.path("wrong.properties"),
        source.read("copier.properties").replace("very-secret", "very-wrong"),
    )
    .unwrap();
    said += &target.refuses("link create old --topics t --source-config wrong.properties");
    assert!(said.contains("the source refuses the login"), "{said}");

    said += &target.run(&create);
    says(&target, "consume t", "a\n");
    assert!(
        target
            .refuses("link status --command-config other.properties")
            .contains("CLUSTER_AUTHORIZATION_FAILED")
    );
    said += &target.refuses("link alter old --source 127.0.0.1:1");
    assert!(said.contains("give --source-config together with --source"), "{said}");

    source.run("user password copier --save copier.properties");
    source.restart(&[]);
    said += &says(&target, "health", "the source refuses the login");
    target.run(&format!("link alter old --source-config {}", source.path("copier.properties").display()));
    said += &says(&target, "link status -o json", r#""healthy":true"#);
    let everything = said + &target.read("log");
    assert!(!everything.contains("very-secret") && !everything.contains("very-wrong"), "{everything}");
}

/// Starts a mirror from the source to the target as their admins. `more` has further settings.
fn mirror(source: &Secured, target: &Secured, more: &str) -> Node {
    let prefixed = |alias: &str, secured: &Secured| -> String {
        secured
            .read("admin.properties")
            .lines()
            .filter(|line| line.contains('=') && !line.starts_with('#'))
            .map(|line| format!("{alias}.{line}\n"))
            .collect()
    };
    fs::write(
        target.path("mm2.properties"),
        format!("clusters=A,B\nA->B.enabled=true\n{}{}", prefixed("A", source), prefixed("B", target)),
    )
    .unwrap();
    Node::of(
        command(target.dir.path(), &format!("mirror mm2.properties --http= {more}"))
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap(),
    )
}

#[test]
fn a_running_mirror_reloads_its_certificates() {
    let (source, target) = (
        source(),
        Secured::start(&["offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1"]),
    );
    // At first the mirror trusts the wrong authority.
    let trusted = target.path("trusted.pem");
    fs::copy(target.path("ca.pem"), &trusted).unwrap();
    let _mirror = mirror(&source, &target, &format!("--set A.ssl.truststore.location={}", trusted.display()));
    says(&target, "health", "is not signed by an authority");
    fs::copy(source.path("ca.pem"), &trusted).unwrap();
    says(&target, "consume A.t", "a\n");
}

#[test]
fn a_mirror_copies_acls_without_the_right_to_write() {
    let (source, target) = (
        source(),
        Secured::start(&["offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1"]),
    );
    source.run("acl allow alice --operation all --topic t");
    source.run("acl allow bob --operation write --topic t");
    let _mirror = mirror(&source, &target, "");
    says(&target, "consume A.t", "a\n");
    let acls = says(&target, "acl list", "alice");
    let of_alice = acls.lines().find(|line| line.contains("alice")).unwrap();
    assert!(of_alice.contains("A.t") && of_alice.contains("Read") && !acls.contains("bob"), "{acls}");
}
