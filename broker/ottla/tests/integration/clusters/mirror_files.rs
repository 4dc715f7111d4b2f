//! Mirror files and options that could cause a loop, leave partitions out, or write to the wrong cluster.

use super::{Broker, mirror::Mirrored};

/// Replaces the pair's file by one with these names for its two clusters, and these settings.
fn rewrite(pair: &Mirrored, [a, b]: [&str; 2], more: &str) {
    let text = format!(
        "clusters = {a}, {b}\n{a}.bootstrap.servers = {}\n{b}.bootstrap.servers = {}\n\
         refresh.topics.interval.seconds = 1\nemit.heartbeats.enabled = false\n{more}",
        pair.a.address(),
        pair.b.address()
    );
    std::fs::write(&pair.file, text).unwrap();
}

fn topics_ending_with(broker: &Broker, suffix: &str) -> Vec<String> {
    let listed = broker.run("topic list");
    listed.split_whitespace().filter(|word| word.ends_with(suffix)).map(str::to_owned).collect()
}

#[test]
fn copies_are_not_copied_back_if_the_names_of_clusters_contain_the_separator() {
    let pair = Mirrored::new("");
    let Mirrored { a: east, b: west, .. } = &pair;
    let flows = "us-east->us-west.enabled = true\nus-west->us-east.enabled = true";
    rewrite(&pair, ["us-east", "us-west"], &format!("{flows}\nreplication.policy.separator = -"));
    east.produce("orders", "a");
    let _mirror = pair.start(&["--http", ""]);
    west.has("us-east-orders", "a");

    // The refresh that finds this topic has seen the copy before it.
    west.produce("witness", "b");
    east.has("us-west-witness", "b");
    assert_eq!(topics_ending_with(east, "orders"), ["orders"]);
}

#[test]
fn two_files_that_each_call_the_other_cluster_remote_report_the_loop_and_copy_the_rest() {
    let pair = Mirrored::new("");
    let Mirrored { a, b, .. } = &pair;
    a.produce("orders", "a");
    rewrite(&pair, ["remote", "local"], "remote->local.enabled = true");
    let _into_b = pair.start(&["--http", ""]);
    b.has("remote.orders", "a");
    b.says("health", "mirror remote->local: 1 partition");

    // The first mirror has read its file by now.
    rewrite(&pair, ["local", "remote"], "remote->local.enabled = true");
    let _into_a = pair.start(&["--http", ""]);
    a.says("health", "topics that begin with remote would be copied in a loop");
    b.produce("witness", "b");
    a.has("remote.witness", "b");
    assert_eq!(topics_ending_with(a, "orders"), ["orders"]);
}

#[test]
fn instances_with_one_source_name_and_different_topics_are_reported() {
    let pair = Mirrored::new("emit.heartbeats.enabled = false");
    let Mirrored { a, b, .. } = &pair;
    a.run("topic create t --partitions 8");
    a.run("topic create u --partitions 8");
    let _first = pair.start(&["--http", "", "--set", "topics=t"]);
    let second = pair.start(&["--http", "", "--set", "topics=u"]);
    b.says("health", "its instances have different files with a source named A");

    second.stop();
    let pairs: Vec<String> = (0..8).map(|partition| format!("key{partition}=1")).collect();
    for (partition, record) in pairs.iter().enumerate() {
        a.write(&format!("t --partition {partition}"), record);
    }
    b.has_table("A.t", &pairs.join(" "));
}

#[test]
fn an_instance_for_the_target_alone_writes_no_heartbeats_to_the_source() {
    let pair = Mirrored::new("");
    let Mirrored { a, b, .. } = &pair;
    let _mirror = pair.start(&["--http", "", "--clusters", "B"]);
    // The heartbeats of both directions would begin together.
    b.says("consume heartbeats --template offset=%o;", "offset=1;");
    assert!(topics_ending_with(a, "heartbeats").is_empty());
}
