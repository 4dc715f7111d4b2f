//! Without a terminal, a command needs `--yes` for a consequence that its name and flags do not state.

use ottla_harness::{broker, cluster::Cluster, ottla, refused, tool, wait_for};

fn run(at: u16, line: &str) -> String {
    ottla(at, &Vec::from_iter(line.split(' ')), "")
}

/// Expects a refusal that names the `consequence`, and success with the flag.
fn needs_yes(at: u16, line: &str, consequence: &str) {
    let (_, said) = refused(&mut tool(at, &Vec::from_iter(line.split(' '))));
    assert!(said.contains(consequence) && said.contains("--yes"), "{line}: {said}");
    run(at, &format!("{line} --yes"));
}

#[test]
fn a_default_that_keeps_less_and_more_partitions_for_keys_need_consent() {
    let dir = tempfile::tempdir().unwrap();
    let (_node, at) = broker(&dir, &[]);
    run(at, "topic create table --config cleanup.policy=compact --config retention.ms=-1");
    run(at, "topic create events --config retention.ms=1000");
    run(at, "topic alter events --partitions 2 --delete-config retention.ms");
    needs_yes(at, "topic alter table --partitions 2", "its keys map to other ones");
    needs_yes(at, "topic alter table --delete-config retention.ms", "from -1 to the default 604800000");
    needs_yes(at, "topic alter table --delete-config cleanup.policy", "from compact to the default delete");

    for (value, is_harmless) in [("1000", true), ("-1", false)] {
        run(at, &format!("cluster alter --config log.retention.ms={value}"));
        wait_for("the setting", || run(at, "cluster config").contains(value).then_some(()));
        match is_harmless {
            true => drop(run(at, "cluster alter --delete-config log.retention.ms")),
            false => needs_yes(at, "cluster alter --delete-config log.retention.ms", "removes records"),
        }
    }
}

#[test]
fn only_a_deletion_that_widens_access_needs_consent() {
    let dir = tempfile::tempdir().unwrap();
    let settings = [
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users=User:ANONYMOUS",
        "allow.everyone.if.no.acl.found=true",
    ];
    let (_node, at) = broker(&dir, &settings.map(str::to_owned));
    for grant in ["allow ann", "allow bob", "deny eve"] {
        run(at, &format!("acl {grant} --operation read --topic t"));
    }
    wait_for("the ACLs", || run(at, "acl list").contains("eve").then_some(()));
    run(at, "acl delete ann --topic t");
    needs_yes(at, "acl delete eve --topic t", "may allow what it denies");
    wait_for("the deletions", || (!run(at, "acl list").contains("eve")).then_some(()));
    needs_yes(at, "acl delete bob --topic t", "opens to everyone");
}

#[test]
fn losing_replicas_needs_consent() {
    let mut cluster = Cluster::start(&[]);
    let at = cluster.ports[0].0;
    run(at, "topic create small large --replication-factor 3");
    needs_yes(at, "reassign move small-0=1 --wait", "fewer replicas than its min.insync.replicas of 2");
    let health = tool(at, &["health"]).output().unwrap().stdout;
    assert!(String::from_utf8(health).unwrap().contains("single-replica"));
    cluster.nodes[2] = None;
    wait_for("the fencing", || {
        let (_, said) = refused(&mut tool(at, &["cluster", "unregister", "3"]));
        said.contains("still has a replica").then_some(())
    });
    needs_yes(at, "cluster unregister 3", "large-0");
}
