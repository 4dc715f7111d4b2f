//! Resets of a group's offsets, while others write and commit.

use std::time::Duration;

use futures_util::future::join;
use ottla_admin::{
    operation::{ErrorKind, Plan},
    reset::{self, Request, Target},
};
use ottla_client::{
    Client, Env,
    group_admin::Offsets,
    producer::{Producer, ProducerConfig, ProducerRecord},
};
use ottla_sim::SimEnv;

use super::library::program;

const WITHIN: Duration = Duration::from_secs(30);

fn offsets(by_partition: &[i64]) -> Offsets {
    let mut offsets = Offsets::new();
    for (index, offset) in by_partition.iter().enumerate() {
        offsets.insert(("resets".to_owned(), index as i32), *offset);
    }
    offsets
}

async fn plan(client: &Client<SimEnv>, target: Target) -> Plan {
    let request = Request {
        group: "g".to_owned(),
        topics: Vec::new(),
        partitions: Vec::new(),
        target,
        wants_share: false,
    };
    reset::plan(client, request).await.expect("a plan").0
}

#[test]
fn a_reset_commits_its_preview_or_fails() {
    program(61, |_, client| async move {
        client.create_topic("resets", 2, 3, &[]).await.expect("a topic");
        let producer = Producer::create(client.clone(), ProducerConfig::default()).expect("a producer");
        let record = |index| ProducerRecord { partition: Some(index), ..ProducerRecord::new("resets", "x") };
        for index in [0, 0, 0, 1] {
            producer.deliver(record(index)).await.expect("a stored record");
        }
        let first = offsets(&[1]);
        client.retry_for(WITHIN, || client.commit_for("g", &first)).await.expect("a commit");

        // The partition without a commit is covered, and the record after the preview is not skipped.
        let to_end = plan(&client, Target::Latest).await;
        producer.deliver(record(0)).await.expect("a stored record");
        to_end.apply().await.expect("a reset");
        assert_eq!(client.committed("g").await.expect("the offsets"), offsets(&[3, 1]));

        // A consumer that is no member commits before the confirmation.
        let stale = plan(&client, Target::Earliest).await;
        let own = offsets(&[4, 1]);
        client.commit_for("g", &own).await.expect("a commit");
        assert_eq!(stale.apply().await.expect_err("a stale plan").kind, ErrorKind::Stale);
        assert_eq!(client.committed("g").await.expect("the offsets"), own);

        // It commits just after the reset.
        let overwritten = plan(&client, Target::Earliest).await;
        let consumer = async {
            while client.committed("g").await.expect("the offsets") == own {
                client.env().sleep(Duration::from_millis(20)).await;
            }
            client.commit_for("g", &own).await.expect("a commit");
        };
        let error = join(overwritten.apply(), consumer).await.0.expect_err("an overwritten reset");
        assert!(error.message.contains("resets-0 was overwritten"), "{error}");
    });
}
