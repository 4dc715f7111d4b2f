//! Resets and aborts do what their confirmations showed.

use ottla_client::{
    Client, ClientConfig,
    producer::{ProducerConfig, ProducerRecord},
    transaction::TransactionalProducer,
};
use ottla_harness::{tool, wait_for};
use ottla_net::env::TokioEnv;

use super::{Site, unescaped};

fn run(site: &Site, line: &str, input: &str) -> String {
    site.ottla(&line.split(' ').collect::<Vec<_>>(), input)
}

#[test]
fn a_reset_and_an_abort_do_what_they_showed() {
    let site = Site::start(&[
        "transaction.state.log.num.partitions=1",
        "share.coordinator.state.topic.num.partitions=1",
    ]);
    a_reset_to_the_end_shows_its_offsets(&site);
    a_queue_counts_only_unfinished_jobs_as_skipped(&site);
    an_abort_spares_other_transactions(&site);
}

fn a_reset_to_the_end_shows_its_offsets(site: &Site) {
    run(site, "topic create orders -p 1", "");
    run(site, "produce orders", "a\nb\n");
    run(site, "group reset-offsets readers --topic orders --to-earliest --execute", "");
    let review = site.post("reset-offsets?group=readers", &[("to", "latest")]);
    let text = review.text();
    assert!(text.contains("--from-file /dev/stdin <<<orders,0,2 --execute"), "{text}");
    run(site, "produce orders", "later\n");
    assert_eq!(site.submit(&review, &[]).status, 200);
    assert_eq!(run(site, "consume orders -g readers", ""), "later\n");
}

fn a_queue_counts_only_unfinished_jobs_as_skipped(site: &Site) {
    run(site, "queue create jobs -p 1 --backoff 1m", "");
    run(site, "produce jobs", "a\n");
    run(site, "consume jobs --share jobs --release -n 1", "");
    run(site, "produce jobs", "b\nc\n");
    assert_eq!(run(site, "consume jobs --share jobs -n 2", ""), "b\nc\n");
    let text = wait_for("a review that leaves out the finished jobs", || {
        let text = site.post("reset-offsets?group=jobs", &[("to", "latest")]).text();
        text.contains("and skip 1 record.").then_some(text)
    });
    assert!(text.contains("--execute --yes"), "{text}");
}

fn an_abort_spares_other_transactions(site: &Site) {
    let link = regex::Regex::new(r#"href="(abort-transaction[^"]*)""#).unwrap();
    TokioEnv::run(1, async |env| {
        let client = Client::new(env.clone(), ClientConfig::new(&format!("127.0.0.1:{}", site.at)));
        let mut producer =
            TransactionalProducer::create(client, "shop", ProducerConfig::default()).await.unwrap();
        producer.begin().unwrap();
        producer.post(ProducerRecord::new("orders", "first")).await.await.unwrap();
        let page = site.get("transactions");
        let row = unescaped(&link.captures(&page.body).expect("a link to abort")[1]);
        let confirmation = site.get(&row);
        assert_eq!(confirmation.status, 200);
        let shown = regex::Regex::new(r"txn abort shop --only [0-9:]+").unwrap();
        let command = shown.find(&confirmation.text()).expect("a command").as_str().to_owned();
        producer.commit().await.unwrap();
        wait_for("the commit", || {
            run(site, "txn describe shop", "").contains("CompleteCommit").then_some(())
        });
        assert_eq!(run(site, "txn abort shop", ""), "shop had nothing open\n");

        producer.begin().unwrap();
        producer.post(ProducerRecord::new("orders", "second")).await.await.unwrap();
        for refused in [site.get(&row), site.submit(&confirmation, &[])] {
            assert!(refused.text().contains("that transaction of shop has ended"), "{}", refused.text());
        }
        let refused = tool(site.at, &command.split(' ').collect::<Vec<_>>()).output().unwrap();
        let why = String::from_utf8_lossy(&refused.stderr);
        assert!(!refused.status.success() && why.contains("that transaction of shop has ended"), "{why}");
        producer.commit().await.expect("the producer is not fenced");
    });
}
