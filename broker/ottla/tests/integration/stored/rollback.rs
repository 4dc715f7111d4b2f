//! An upgraded cluster reports what a rollback would silently undo.

use ottla_harness::{broker, ottla, tool, wait_for};

#[test]
fn copying_acls_is_unhealthy_until_the_upgrade_is_finalized() {
    let mut settings = vec![
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer".to_owned(),
        "super.users=User:ANONYMOUS".to_owned(),
    ];
    let source_dir = tempfile::tempdir().unwrap();
    let (_source, source) = broker(&source_dir, &settings);
    ottla(source, &["produce", "linked"], "hello\n");

    let target_dir = tempfile::tempdir().unwrap();
    super::tar(&["--strip-components=2", "-xf"], "one-stopped", target_dir.path(), &[]);
    settings.push("node.id=1".to_owned());
    let (_target, target) = broker(&target_dir, &settings);
    let address = format!("127.0.0.1:{source}");
    ottla(target, &["link", "create", "old", "--source", &address, "--topics", "linked", "--acls"], "");

    let health = || tool(target, &["health"]).output().unwrap();
    wait_for("health to name the rollback", || {
        let output = health();
        let text = [output.stdout, output.stderr].concat();
        let is_named = String::from_utf8_lossy(&text).contains("a rollback to 0.2.0");
        (is_named && !output.status.success()).then_some(())
    });
    ottla(target, &["cluster", "finalize"], "");
    wait_for("health to pass", || health().status.success().then_some(()));
}
