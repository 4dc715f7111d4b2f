//! A link that copies ACLs and quotas.

use std::fs;

use super::{
    links::{says, source},
    node::Secured,
};

#[test]
fn a_link_copies_acls_and_quotas_on_request_and_lists_the_missing_users() {
    let (source, target) = (source(), Secured::start(&["offsets.topic.num.partitions=1"]));
    source.add_user("alice");
    source.run("acl allow alice --operation read --operation write --topic t");
    source.run("acl allow alice --operation read --topic unselected");
    source.run("quota set --user bob producer_byte_rate=123456");
    let credentials = source.path("copier.properties");
    target.run(&format!("link create old --topics t --source-config {}", credentials.display()));
    says(&target, "consume t", "a\n");
    assert!(!target.run("acl list").contains("alice"));

    source.run("acl allow copier --operation describe --operation describe-configs --cluster");
    target.run("link alter old --acls --quotas");
    says(&target, "link status", "unless they log in otherwise: alice, bob, copier\n");
    let acls = says(&target, "acl list", "alice");
    assert!(!acls.contains("unselected"), "{acls}");
    let quotas = says(&target, "quota list -o json", "bob");
    assert_eq!(quotas, source.run("quota list -o json"));
    target.add_user("alice");
    says(&target, "link status -o json", r#""missing_users":["bob","copier"]"#);
    assert_eq!(target.run("consume t --command-config alice.properties"), "a\n");

    // The promotion copies what has changed since the last round.
    source.run("acl allow carol --operation read --topic t");
    target.run("link promote old");
    assert!(target.run("acl list").contains("carol"));
    fs::write(target.path("input"), "b\n").unwrap();
    target.run("produce t input --command-config alice.properties");
    assert_eq!(target.run("consume t"), "a\nb\n");
}

#[test]
fn denials_are_copied_and_remaining_differences_are_listed() {
    let (source, target) = (source(), Secured::start(&["offsets.topic.num.partitions=1"]));
    source.run("acl allow copier --operation describe --operation describe-configs --cluster");
    source.run("acl allow intern --operation create --cluster");
    source.run("acl deny intern --operation all --cluster");
    target.run("acl allow revoked --operation read --topic t");
    let credentials = source.path("copier.properties");
    target.run(&format!("link create old --topics t --acls --source-config {}", credentials.display()));
    says(&target, "link status", "only here: Allow User:revoked to Read Topic t");
    let acls = says(&target, "acl list", "Deny");
    assert!(
        acls.lines().any(|acl| ["Deny", "intern", "Create"].iter().all(|word| acl.contains(word))),
        "{acls}"
    );
}

#[test]
fn a_source_that_has_lost_its_topics_takes_no_acl_away() {
    let (source, target) = (source(), Secured::start(&["offsets.topic.num.partitions=1"]));
    source.run("acl allow copier --operation describe --cluster");
    source.run("acl allow alice --operation read --topic t");
    let credentials = source.path("copier.properties");
    target.run(&format!("link create old --topics t --acls --source-config {}", credentials.display()));
    says(&target, "acl list", "alice");
    source.run("topic delete t --yes");
    source.run("acl delete alice --yes");
    // A link that is altered copies at once.
    target.run("link alter old --topics t.*");
    says(&target, "link status", "ACLs and quotas are left as they are");
    assert!(target.run("acl list").contains("alice"));
}

#[test]
fn denials_that_limit_a_copied_wildcard_are_copied_or_listed() {
    let source = source();
    let target = Secured::start(&["offsets.topic.num.partitions=1"]);
    source.run("acl allow copier --operation describe --cluster");
    source.run("acl allow reports --operation read --topic * --group *");
    source.run("acl deny reports --operation read --group secret --topic own");
    source.run("acl deny * --operation read --topic __consumer_offsets --group moved");
    source.run("acl deny stranger --operation read --group unrelated");
    target.run("topic create own");
    let credentials = source.path("copier.properties");
    let create = "link create old --topics t --groups billing --acls --source-config";
    target.run(&format!("{create} {}", credentials.display()));
    let acls = says(&target, "acl list", "reports");
    let status = says(&target, "link status", "only in the source");
    let has = |text: &str, name: &str| text.split_whitespace().any(|word| word == name);
    for (name, is_copied, is_listed) in [
        ("secret", true, false),
        ("__consumer_offsets", true, false),
        ("own", false, true),
        ("moved", false, true),
        ("unrelated", false, false),
    ] {
        assert_eq!((has(&acls, name), has(&status, name)), (is_copied, is_listed), "{name}: {acls}{status}");
    }
}

#[test]
fn a_cluster_that_only_the_source_has_closed_fails_health() {
    let source = source();
    source.run("acl allow copier --operation all --cluster");
    let target = Secured::start(&["offsets.topic.num.partitions=1", "allow.everyone.if.no.acl.found=true"]);
    let credentials = source.path("copier.properties");
    target.run(&format!("link create old --topics t --source-config {}", credentials.display()));
    says(&target, "link alter old --acls", "");
    says(&target, "health", "the cluster has ACLs in the source but none here");
    target.run("acl allow admin --operation all --cluster");
    says(&target, "link status -o json", r#""healthy":true"#);
}

#[test]
fn a_new_topic_gets_no_records_before_its_acls() {
    let source = source();
    let target = Secured::start(&["offsets.topic.num.partitions=1"]);
    source.run("acl allow copier --operation describe --cluster");
    source.run("acl allow copier --operation read,describe-configs --topic *");
    let credentials = source.path("copier.properties");
    target.run(&format!("link create old --topics t.* --acls --source-config {}", credentials.display()));
    says(&target, "consume t", "a\n");

    source.run("acl deny copier --operation describe --cluster");
    source.run("acl deny intern --operation all --topic t2");
    source.run("topic create t2");
    source.run("produce t2 input");
    says(&target, "link status", "it waits for its ACLs");
    assert_eq!(target.run("consume t2"), "");

    source.run("acl delete copier --cluster --yes");
    source.run("acl allow copier --operation describe --cluster");
    says(&target, "consume t2", "a\n");
    assert!(target.run("acl list").contains("intern"));
}

#[test]
fn failing_back_revives_no_grant_that_was_revoked_meanwhile() {
    let (old, new) = (source(), Secured::start(&["offsets.topic.num.partitions=1"]));
    old.run("acl allow copier --operation describe --cluster");
    old.run("acl allow leaver --operation read --topic t");
    new.run(&format!(
        "link create old --topics t --acls --source-config {}",
        old.path("copier.properties").display()
    ));
    says(&new, "acl list", "leaver");
    new.run("link remove old");
    assert_eq!(new.run("consume t"), "a\n");
    new.run("acl delete leaver --topic t");

    new.add_user("copier");
    old.run(&format!(
        "link create back --topics t --source-config {}",
        new.path("copier.properties").display()
    ));
    let said = old.refuses("link promote back");
    assert!(said.contains("Allow User:leaver to Read Topic t") && said.contains("--keep-grants"), "{said}");
    old.run("acl delete leaver --topic t");
    old.run("acl allow staff --operation read --topic t");
    new.run("acl allow staff --operation read --topic t");
    new.run("acl deny staff --operation all --topic t");
    let said = old.refuses("link promote back");
    assert!(said.contains("Deny User:staff"), "{said}");
    old.run("acl deny staff --operation all --topic t");
    old.run("link promote back");
}

#[test]
fn neither_a_promotion_nor_the_way_back_revives_access() {
    let (source, target) = (source(), Secured::start(&["offsets.topic.num.partitions=1"]));
    source.run("acl allow copier --operation describe,describe-configs --cluster");
    source.run("acl allow alice --operation read --topic t --topic t-hidden");
    [&source, &target].iter().for_each(|cluster| cluster.add_user("alice"));
    target.run("acl allow revoked --operation read --topic t");
    let credentials = source.path("copier.properties");
    target.run(&format!("link create old --topics t.* --acls --source-config {}", credentials.display()));
    let promote = "link promote old --timeout 1";
    assert!(target.refuses(promote).contains("ACLs for the topics named t-hidden"));
    target.run("link alter old --exclude-topics t-hidden");
    says(&target, promote, "only this cluster has the ACL 'Allow User:revoked to Read Topic t'");
    target.run("link promote old --keep-grants");

    target.add_user("copier");
    target.run("user password alice");
    let administrator = source.path("admin.properties");
    let refusal =
        target.refuses(&format!("link reverse old --yes --source-config {}", administrator.display()));
    assert!(refusal.contains("an earlier password of the user alice"), "{refusal}");
}
