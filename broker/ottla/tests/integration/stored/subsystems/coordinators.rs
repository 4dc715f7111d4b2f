//! Transactions, and groups of every kind.

use std::time::Duration;

use ottla_client::{
    ClientError, TokioEnv, check,
    messages::{
        ApiKey,
        generated::streams_group_heartbeat::{StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse},
    },
};
use ottla_harness::wait_for;

use super::site::{ANY, QUEUES, Site, assert_row, for_each_archive, strings};

#[test]
fn transactions_keep_their_outcomes_and_an_open_one_is_aborted() {
    for_each_archive(ANY, |site| {
        site.start();
        let mut expected = strings(&site.inputs["ledger"]);
        assert_eq!(site.lines("consume ledger --read-uncommitted"), expected);
        // This fences the old producer, unless its transaction has timed out by now.
        site.feed("produce ledger --transaction --transactional-id unfinished", "committed-new\n");
        site.feed("produce ledger --transaction --transactional-id loader", "committed-last\n");
        expected.retain(|value| value.starts_with("committed"));
        expected.extend(["committed-new".to_owned(), "committed-last".to_owned()]);
        assert_eq!(site.await_lines("consume ledger --read-committed", "committed-last"), expected);
        // The aborted and the open transaction have later offsets for this group.
        let offset = site.inputs["offsets"]["pipeline-readers"].as_i64();
        assert_eq!(site.committed("pipeline-readers", "plain"), offset);
    });
}

#[test]
fn groups_keep_their_offsets_and_members() {
    for_each_archive(ANY, |site| {
        site.start();
        // Members stay until their sessions end, 45 s after the start.
        for protocol in ["classic", "consumer"] {
            assert_row(&site.run(&format!("group describe {protocol}-live")), &[protocol, "Stable", "1"]);
        }
        assert!(!site.run("group list").contains("deleted-readers"));
        for (group, protocol) in
            [("classic-readers", "classic"), ("consumer-readers", "consumer"), ("last-readers", "classic")]
        {
            let offset = site.inputs["offsets"][group].as_i64().unwrap();
            assert_eq!(site.committed(group, "plain"), Some(offset), "{group}");
            let next = site.run(&format!("consume plain -g {group} --group-protocol {protocol} -n 1"));
            assert_eq!(next, format!("plain-{offset}\n"));
            assert_eq!(site.committed(group, "plain"), Some(offset + 1), "{group}");
        }
    });
}

#[test]
fn a_member_of_a_streams_group_goes_on_with_its_task() {
    for_each_archive(ANY, |site| {
        site.start();
        let member = &site.inputs["streams_member"];
        let request = StreamsGroupHeartbeatRequest {
            group_id: "counter".into(),
            member_id: member["id"].as_str().unwrap().into(),
            member_epoch: member["epoch"].as_i64().unwrap() as i32,
            ..Default::default()
        };
        let response = TokioEnv::run(1, async |env| {
            let client = site.client(env);
            let heartbeat = || async {
                let response: StreamsGroupHeartbeatResponse =
                    client.call(ApiKey::StreamsGroupHeartbeat, &request).await?;
                check(response.error_code, response.error_message.as_ref())?;
                Ok::<_, ClientError>(response)
            };
            client.retry_for(Duration::from_secs(60), heartbeat).await.unwrap()
        });
        assert_eq!(response.member_epoch, request.member_epoch);
        assert!(response.status.unwrap_or_default().is_empty());
        let described = site.run("group describe counter");
        assert_row(&described, &["streams", "Stable", "1"]);
        assert_row(&described, &["plain", "0"]);
    });
}

/// The script has accepted some jobs, sent the dead letter `redriven` back, and left the jobs `delayed`, `dead` and
/// `released` in those states.
#[test]
fn a_queue_keeps_its_delays_delivery_counts_and_dead_letters() {
    for_each_archive(QUEUES, |site| {
        site.start();
        let take = |site: &Site| site.run("consume jobs --share workers --follow -n 1");
        assert_eq!(site.lines("consume dlq.jobs"), ["redriven", "dead"]);
        // The limit is two deliveries, and `released` has had one.
        site.run("consume jobs --share workers --follow --release -n 1");
        assert_eq!(site.await_lines("consume dlq.jobs", "released"), ["redriven", "dead", "released"]);
        assert!(site.run("group redrive workers --execute").contains("sent 2 records"));
        assert_eq!(site.lines("consume jobs --share workers --follow -n 2"), ["dead", "released"]);

        site.feed("produce jobs", "new\n");
        assert_eq!(take(site), "new\n");
        wait_for("only the delayed job to be left", || {
            (site.json("group describe workers")["partitions"][0]["lag"] == 1).then_some(())
        });
        site.run("group alter workers --delete-config ottla.share.delay.header");
        site.start();
        assert_eq!(take(site), "delayed\n");
    });
}
