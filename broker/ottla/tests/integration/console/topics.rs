//! Changes of topics and of settings.

use ottla_harness::{refused, tool, wait_for};

use super::{Site, Visited};

fn assert_says(page: &Visited, status: u16, words: &str) {
    let text = page.text();
    assert!(page.status == status && text.contains(words), "{words}: {} {text}", page.status);
}

#[test]
fn a_topic_loses_only_what_was_shown_and_confirmed() {
    let site = Site::start(&["share.coordinator.state.topic.num.partitions=1"]);
    let run = |line: &str| site.ottla(&Vec::from_iter(line.split(' ')), "");

    run("topic create _schemas connect-offsets -p 1 -c cleanup.policy=compact --if-not-exists");
    for (topic, state) in [("_schemas", "the schemas of a registry"), ("connect-offsets", "of connectors")] {
        let policy = [("setting", "cleanup.policy"), ("value", "delete")];
        let deletion = site.get(&format!("delete-topic?topic={topic}"));
        for page in [deletion, site.post(&format!("configure-topic?topic={topic}"), &policy)] {
            assert_says(&page, 200, state);
            assert_says(&page, 200, "--yes");
        }
        for line in ["topic delete", "topic alter -c cleanup.policy=delete", "topic trim --before 0"] {
            let (_, said) = refused(&mut tool(site.at, &Vec::from_iter(line.split(' ').chain([topic]))));
            assert!(said.contains(state) && said.contains("--yes"), "{line} {topic}: {said}");
        }
    }

    run("topic create orders -p 1");
    let empty = wait_for("the leader", || {
        let page = site.get("delete-topic?topic=orders");
        page.text().contains("with no records").then_some(page)
    });
    site.ottla(&["produce", "orders"], "a\nb\nc\n");
    assert_says(&site.submit(&empty, &[]), 409, "has received 3 records");

    let trim = "trim-topic?topic=orders&partition=0";
    assert_says(&site.post(trim, &[("before", "4")]), 400, "past the end");
    let review = site.post(trim, &[("before", "2")]);
    assert_says(&review, 200, "up to 2 records of orders-0");
    assert_says(&site.submit(&review, &[]), 200, "Trimmed orders-0");
    assert_eq!(run("consume orders"), "c\n");

    let of_earlier_topic = site.get("delete-topic?topic=orders");
    run("topic delete orders");
    run("topic create orders -p 1");
    site.ottla(&["produce", "orders"], "d\n");
    assert_says(&site.submit(&of_earlier_topic, &[]), 409, "deleted and created again");

    let busy = site.get("delete-topic?topic=orders");
    site.ottla(&["produce", "orders"], "e\n");
    assert_says(&site.submit(&busy, &[]), 200, "Deleted the topic orders");
    assert!(!run("topic list").contains("orders"));

    a_review_ends_with_a_new_risk_or_another_value(&site);
}

fn a_review_ends_with_a_new_risk_or_another_value(site: &Site) {
    let run = |line: &str| site.ottla(&Vec::from_iter(line.split(' ')), "");
    let set = |setting: &str, value: &str| {
        run(&format!("topic alter jobs -c {setting}={value}"));
        let is_set = |line: &str| [setting, value].iter().all(|word| line.split(' ').any(|one| one == *word));
        wait_for(setting, || run("topic config jobs").lines().any(is_set).then_some(()));
    };
    run("topic create jobs -p 1 -c retention.ms=1000000000");
    site.ottla(&["produce", "jobs"], "a\n");

    let of_retention = "configure-topic?topic=jobs&setting=retention.ms";
    let reviews = [("reset", "on"), ("value", "2000000000")].map(|field| site.post(of_retention, &[field]));
    set("retention.ms", "-1");
    for review in &reviews {
        assert_says(&site.submit(review, &[]), 409, "retention.ms of the topic jobs has got another value");
    }

    let growth = site.post("add-partitions?topic=jobs", &[("partitions", "2")]);
    set("cleanup.policy", "compact");
    assert_says(&site.submit(&growth, &[]), 409, "the topic jobs is compacted");
    assert_says(
        &site.post("add-partitions?topic=jobs", &[("partitions", "2")]),
        200,
        "The topic jobs is compacted",
    );
    set("cleanup.policy", "delete");
    assert_says(&site.post("reassign?topic=jobs&partition=0", &[("brokers", "1")]), 200, "Nothing changes");

    let deletion = site.get("delete-topic?topic=jobs");
    run("queue create jobs");
    let informed = wait_for("the risk", || {
        let page = site.get("delete-topic?topic=jobs");
        page.text().contains("has unfinished jobs in jobs").then_some(page)
    });
    assert_says(&site.submit(&deletion, &[]), 409, "has unfinished jobs in jobs");
    assert_says(&site.submit(&informed, &[]), 200, "Deleted the topic jobs");
}

#[test]
fn a_setting_is_checked_in_the_review_and_removed_where_it_is_set() {
    let site = Site::start(&[]);
    site.ottla(&["topic", "create", "orders"], "");
    let of_topic = "configure-topic?topic=orders&setting=retention.ms";
    assert_says(&site.post(of_topic, &[("value", "1d")]), 400, "'1d' is not a 64-bit number");

    let listed = |words: &str| {
        wait_for(words, || {
            let page = site.get("broker?broker=1&q=log.retention.ms");
            page.text().contains(words).then_some(page)
        })
    };
    assert!(listed("Not set").body.contains("configure-broker?setting=log.retention.ms"));
    site.ottla(&["cluster", "alter", "-c", "log.retention.ms=216000000"], "");
    assert!(listed("2 days 12 h").body.contains("scope=all"));

    let of_broker = "configure-broker?setting=log.retention.ms&broker=1";
    assert_says(&site.post(of_broker, &[("reset", "on")]), 400, "is not set for broker 1");
    assert_says(&site.post(of_topic, &[("reset", "on")]), 400, "is not set for the topic orders");
    assert_says(&site.change(of_broker, &[("reset", "on"), ("scope", "all")]), 200, "Removed the value");
    listed("Not set");
}
