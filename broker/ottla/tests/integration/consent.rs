//! Without a terminal, a command needs `--yes` for a consequence that its name and flags do not state.

use std::collections::BTreeMap;

use ottla_admin::{
    access::acls,
    apply::{File, Options, Run, WantedTopic},
    operation::ErrorKind,
    reassign,
};
use ottla_client::{Client, ClientConfig, TokioEnv, acl::AclFilter};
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
    run(at, "topic alter table --config min.compaction.lag.ms=60000");
    needs_yes(at, "topic alter table --delete-config min.compaction.lag.ms", "from 60000 to the default 0");
    needs_yes(at, "topic alter table --delete-config cleanup.policy", "from compact to the default delete");

    for alter in ["cluster alter", "cluster alter --node 1"] {
        for (value, is_harmless) in [("1001", true), ("-1", false)] {
            let is_listed = || {
                let listed = run(at, "cluster config --node 1");
                listed.lines().any(|line| line.contains("log.retention.ms") && line.ends_with(value))
            };
            run(at, &format!("{alter} --config log.retention.ms={value}"));
            wait_for("the setting", || is_listed().then_some(()));
            let removal = format!("{alter} --delete-config log.retention.ms");
            match is_harmless {
                true => drop(run(at, &removal)),
                false => needs_yes(at, &removal, "removes data"),
            }
        }
    }
}

#[test]
fn apply_spares_the_state_of_a_service_and_a_topic_that_was_not_reviewed() {
    let dir = tempfile::tempdir().unwrap();
    let (_node, at) = broker(&dir, &[]);
    run(at, "topic create _schemas --config cleanup.policy=compact");
    let files = tempfile::tempdir().unwrap();
    let path = files.path().join("cluster.yaml").display().to_string();
    std::fs::write(&path, "topics: [{name: _schemas, config: {cleanup.policy: delete}}]").unwrap();
    let (_, said) = refused(&mut tool(at, &["apply", &path, "--execute"]));
    assert!(said.contains("topic alter _schemas --config cleanup.policy=delete --yes"), "{said}");

    run(at, "topic create orders -p 1");
    let wanted = WantedTopic { line: 1, partitions: Some(2), ..WantedTopic::default() };
    let file = File { topics: BTreeMap::from([("orders".to_owned(), wanted)]), ..File::default() };
    let previous = File::default();
    let properties = BTreeMap::new();
    let options = Options {
        delete: &[],
        allow_empty: false,
        generated_users: &[],
        deletable_topics: None,
        caller: None,
        previous: &previous,
        is_rollback: false,
    };
    let applying = Run { file: &file, options, properties: &properties, throttle: None };
    TokioEnv::run(1, async |env| {
        let client = Client::new(env, ClientConfig::new(&format!("127.0.0.1:{at}")));
        let shown = applying.plan(&client).await.unwrap();
        applying.recheck(&client, &shown).await.unwrap();
        run(at, "topic delete orders");
        run(at, "topic create orders -p 1");
        let refusal = applying.recheck(&client, &shown).await.unwrap_err();
        assert!(refusal.why.contains("has changed since the plan was shown"), "{}", refusal.why);
    });
}

#[test]
fn the_topic_of_the_registry_is_protected_under_its_configured_name() {
    let dir = tempfile::tempdir().unwrap();
    let (_node, at) = broker(&dir, &["schema.registry.topic=catalog".to_owned()]);
    run(at, "topic create catalog prices -p 1 -c cleanup.policy=compact");
    for command in ["topic alter -c cleanup.policy=delete", "topic trim --before 0", "topic delete"] {
        needs_yes(at, &format!("{command} catalog"), "the schemas of a registry");
        run(at, &format!("{command} prices"));
    }
}

#[test]
fn unregistering_the_broker_that_keeps_most_needs_consent() {
    let mut cluster = Cluster::start(&[("log.retention.hours", "1")]);
    let at = cluster.ports[0].0;
    run(at, "cluster alter --node 3 --config log.retention.ms=-1");
    cluster.nodes[2] = None;
    wait_for("the fencing", || {
        let (_, said) = refused(&mut tool(at, &["cluster", "unregister", "3"]));
        (!said.contains("still running")).then_some(())
    });
    let removal = ["cluster", "alter", "--node", "3", "--delete-config", "log.retention.ms"];
    let (_, said) = refused(&mut tool(at, &removal));
    assert!(said.contains("is not known, and may remove data"), "{said}");
    needs_yes(at, "cluster unregister 3", "has log.retention.ms=3600000");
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

    let files = tempfile::tempdir().unwrap();
    let [old, new] = ["old.yaml", "new.yaml"].map(|name| files.path().join(name).display().to_string());
    std::fs::write(&old, "acls: [{principal: ann, producer: true, topics: [u]}]").unwrap();
    std::fs::write(&new, "topics: [{name: u}]").unwrap();
    run(at, &format!("apply {old} --execute"));
    let (_, said) = refused(&mut tool(at, &["apply", &new, "--previous", &old, "--execute"]));
    assert!(said.contains("opens to everyone") && said.contains("--delete acls"), "{said}");
}

#[test]
fn a_deletion_keeps_later_acls_and_takes_no_hidden_setting_for_safe() {
    let dir = tempfile::tempdir().unwrap();
    let settings = [
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "allow.everyone.if.no.acl.found=true",
    ];
    let (_node, at) = broker(&dir, &settings.map(str::to_owned));
    let add = |grant: &str, word: &str| {
        run(at, &format!("acl {grant}"));
        wait_for("the ACL", || run(at, "acl list").contains(word).then_some(()));
    };
    add("allow ann --operation read --topic reviewed", "reviewed");
    let deleted = TokioEnv::run(1, async |env| {
        let client = Client::new(env, ClientConfig::new(&format!("127.0.0.1:{at}")));
        let of_ann = [AclFilter { principal: Some("User:ann".into()), ..AclFilter::default() }];
        let (plan, _) = acls::delete(&client, &of_ann).await.unwrap();
        add("allow ann --operation read --topic later", "later");
        plan.apply().await.unwrap()
    });
    assert_eq!(Vec::from_iter(deleted.iter().map(|acl| acl.name.as_str())), ["reviewed"]);

    add("allow ANONYMOUS --operation all --cluster", "ANONYMOUS");
    add("deny ANONYMOUS --operation describe-configs --cluster", "DescribeConfigs");
    needs_yes(at, "acl delete ann --topic later", "cannot be read");

    run(at, "topic create hidden");
    run(at, "acl allow ANONYMOUS --operation all --topic hidden");
    run(at, "acl deny ANONYMOUS --operation describe-configs --topic hidden");
    wait_for("the ACLs", || (run(at, "acl list").matches("hidden").count() >= 2).then_some(()));
    needs_yes(at, "topic alter hidden --partitions 2", "needs DescribeConfigs");
}

#[test]
fn a_lower_replication_factor_is_compared_with_the_new_minimum() {
    let cluster = Cluster::start(&[]);
    let at = cluster.ports[0].0;
    run(at, "topic create raised -p 1 -r 3 -c min.insync.replicas=1");
    run(at, "topic create lowered removed -p 1 -r 3 -c min.insync.replicas=3");
    needs_yes(at, "topic alter raised -c min.insync.replicas=3 -r 2", "min.insync.replicas of 3");
    run(at, "topic alter lowered -c min.insync.replicas=2 -r 2");
    run(at, "topic alter removed --delete-config min.insync.replicas -r 2");
}

#[test]
fn losing_replicas_needs_consent() {
    let mut cluster = Cluster::start(&[]);
    let at = cluster.ports[0].0;
    run(at, "topic create small large --replication-factor 3");
    TokioEnv::run(1, async |env| {
        let client = Client::new(env, ClientConfig::new(&format!("127.0.0.1:{at}")));
        let moves = ["large-0=1,2".to_owned()];
        let shown = reassign::move_partitions(&client, &moves, None).await.unwrap().plan;
        assert!(shown.risks.is_empty());
        run(at, "topic alter large --config min.insync.replicas=3");
        for ports in &cluster.ports {
            let is_set = |line: &str| line.contains("min.insync.replicas") && line.contains(" 3");
            wait_for("the setting", || run(ports.0, "topic config large").lines().any(is_set).then_some(()));
        }
        assert_eq!(shown.apply().await.unwrap_err().kind, ErrorKind::Stale);
    });
    needs_yes(at, "reassign move small-0=1 --wait", "fewer replicas than its min.insync.replicas of 2");
    let health = tool(at, &["health"]).output().unwrap().stdout;
    assert!(String::from_utf8(health).unwrap().contains("too-few-replicas"));
    cluster.nodes[2] = None;
    wait_for("the fencing", || {
        let (_, said) = refused(&mut tool(at, &["cluster", "unregister", "3"]));
        said.contains("still has a replica").then_some(())
    });
    needs_yes(at, "cluster unregister 3", "large-0");
}
