//! Requests that a well-behaved client would not send, and what a denial reveals.

use ottla_client::{
    Codec, ErrorCode, TokioEnv, Uuid,
    connection::Connection,
    messages::{
        ApiKey,
        generated::{
            consumer_group_heartbeat::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse},
            end_txn::{EndTxnRequest, EndTxnResponse},
            envelope::{EnvelopeRequest, EnvelopeResponse},
            fetch::{
                FetchRequest, FetchResponse,
                request::{FetchTopic, ReplicaState},
            },
            fetch_snapshot::{FetchSnapshotRequest, FetchSnapshotResponse},
            init_producer_id::{InitProducerIdRequest, InitProducerIdResponse},
            produce::{
                ProduceRequest, ProduceResponse,
                request::{PartitionProduceData, TopicProduceData},
            },
        },
    },
};
use ottla_core::{
    record::{BatchBuilder, batch::attributes},
    types::ProducerId,
};
use ottla_harness::{port, wait_for};
use serde_json::Value;

use super::node::Secured;

/// A node with the topics `open` and `secret`. The user `app` may do everything with the first.
fn with_topics(secured: Secured) -> Secured {
    secured.add_user("app");
    for line in
        ["topic create open", "topic create secret", "acl allow app --operation all --topic open --group g"]
    {
        secured.run(line);
    }
    secured
}

async fn fetch(connection: &Connection, topic_id: Uuid, replica_id: i32) -> FetchResponse {
    let topics = vec![FetchTopic { topic_id, partitions: vec![Default::default()], ..Default::default() }];
    connection
        .call(
            ApiKey::Fetch,
            &FetchRequest {
                topics,
                replica_state: ReplicaState { replica_id, replica_epoch: 1 },
                ..Default::default()
            },
        )
        .await
        .unwrap()
}

#[test]
fn a_forbidden_topic_looks_like_a_missing_one() {
    let secured = with_topics(Secured::start(&[]));
    for command in ["topic describe", "topic delete", "topic create", "topic config", "consume"] {
        let [existing, missing] = ["secret", "absent"].map(|name| {
            secured.refuses(&format!("--command-config app.properties {command} {name}")).replace(name, "T")
        });
        assert!(
            existing == missing && existing.contains("TOPIC_AUTHORIZATION_FAILED"),
            "{command}: {existing} {missing}"
        );
    }
    assert!(!secured.run("--command-config app.properties topic list").contains("secret"));
    secured.run("consume open -g other");
    TokioEnv::run(1, async |env| {
        let (admin, app) = (secured.client(&env, "admin", &[]), secured.client(&env, "app", &[]));
        let connection = app.connection_to(&secured.address).await.unwrap();
        let secret = fetch(&connection, admin.topic("secret").await.unwrap().id, -1).await;
        assert_eq!(
            secret.responses[0].partitions,
            fetch(&connection, Uuid([7; 16]), -1).await.responses[0].partitions
        );
        let join = ConsumerGroupHeartbeatRequest {
            group_id: "g".into(),
            member_id: "m".into(),
            rebalance_timeout_ms: 60_000,
            subscribed_topic_regex: Some(".*".into()),
            topic_partitions: Some(Vec::new()),
            ..Default::default()
        };
        let assigned = app.retry_for(std::time::Duration::from_secs(60), || async {
            let response: ConsumerGroupHeartbeatResponse =
                connection.call(ApiKey::ConsumerGroupHeartbeat, &join).await?;
            ottla_client::check(response.error_code, None)
                .map(|()| response.assignment.unwrap().topic_partitions)
        });
        assert_eq!(
            Vec::from_iter(assigned.await.unwrap().iter().map(|topic| topic.topic_id)),
            [admin.topic("open").await.unwrap().id]
        );
    });
}

#[test]
fn cve_2018_1288_only_a_node_acts_as_a_replica_and_only_as_itself() {
    let (mut secured, controller) = (Secured::configured(), format!("127.0.0.1:{}", port()));
    secured.restart(&[&format!("listeners=CLIENTS://{},CONTROLLER://{controller}", secured.address), "listener.security.protocol.map=CLIENTS:SASL_SSL,CONTROLLER:SSL", "inter.broker.listener.name=CLIENTS", "sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512", "sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username=a password=b;"]);
    let secured = with_topics(secured);
    secured.run("secure certificate --dir . app");
    TokioEnv::run(1, async |env| {
        for user in ["app", "admin"] {
            let client = secured.client(&env, user, &[]);
            let response = fetch(
                &client.connection_to(&secured.address).await.unwrap(),
                client.topic("open").await.unwrap().id,
                2,
            )
            .await;
            assert_eq!(
                response.responses[0].partitions[0].error_code,
                ErrorCode::TopicAuthorizationFailed.code()
            );
        }
        let denied = ErrorCode::ClusterAuthorizationFailed.code();
        for (store, id, is_denied) in
            [("app.pem", 1, true), ("node-1.pem", 2, true), ("node-1.pem", 1, false)]
        {
            let client = secured.client(
                &env,
                "app",
                &[
                    ("security.protocol", "SSL"),
                    ("ssl.keystore.location", secured.path(store).to_str().unwrap()),
                ],
            );
            let connection = client.connection_to(&controller).await.unwrap();
            // With its empty array, this is also the request of CVE-2026-83525.
            let snapshot: FetchSnapshotResponse = connection
                .call(ApiKey::FetchSnapshot, &FetchSnapshotRequest { replica_id: id, ..Default::default() })
                .await
                .unwrap();
            assert_eq!(
                [snapshot.error_code, fetch(&connection, Uuid::ZERO, id).await.error_code]
                    .map(|code| code == denied),
                [is_denied; 2]
            );
            let forwarded: EnvelopeResponse =
                connection.call(ApiKey::Envelope, &EnvelopeRequest::default()).await.unwrap();
            assert_eq!(forwarded.error_code == denied, store == "app.pem");
        }
    });
}

#[test]
fn cve_2018_17196_and_cve_2023_50976_transactions_need_their_own_permission() {
    let secured = with_topics(Secured::start(&[]));
    let denied = ErrorCode::TransactionalIdAuthorizationFailed.code();
    TokioEnv::run(1, async |env| {
        let connection = secured.client(&env, "app", &[]).connection_to(&secured.address).await.unwrap();
        // The transactional batch hides behind a plain one.
        let partition_data = [0, attributes::TRANSACTIONAL].map(|flags| {
            let mut batch = BatchBuilder::new(Codec::None);
            (batch.flags, batch.producer) = (flags, Some((ProducerId(0), 0)));
            batch.push(-1, None, Some(b"x"), &[]);
            PartitionProduceData { index: 0, records: Some(batch.build()) }
        });
        for transactional_id in [None, Some("t".into())] {
            let topic_data = vec![TopicProduceData {
                name: "open".into(),
                partition_data: partition_data.to_vec(),
                ..Default::default()
            }];
            let response: ProduceResponse = connection
                .call_version(
                    ApiKey::Produce,
                    9,
                    &ProduceRequest {
                        transactional_id,
                        acks: 1,
                        timeout_ms: 30_000,
                        topic_data,
                        ..Default::default()
                    },
                )
                .await
                .unwrap();
            assert_eq!(response.responses[0].partition_responses[0].error_code, denied);
        }
        let begun: InitProducerIdResponse = connection
            .call(
                ApiKey::InitProducerId,
                &InitProducerIdRequest { transactional_id: Some("t".into()), ..Default::default() },
            )
            .await
            .unwrap();
        let ended: EndTxnResponse = connection
            .call(ApiKey::EndTxn, &EndTxnRequest { transactional_id: "t".into(), ..Default::default() })
            .await
            .unwrap();
        assert_eq!([begun.error_code, ended.error_code], [denied; 2]);
    });
    assert_eq!(secured.run("consume open"), "");
}

#[test]
fn the_audit_file_names_principal_address_and_resource() {
    let secured = with_topics(Secured::start(&["ottla.audit.file=audit"]));
    secured.run("cluster alter --log-level ottla=ERROR");
    secured.refuses("--command-config app.properties topic delete secret");
    for expected in [
        ["authenticated", "User:app", ""],
        ["denied", "User:app", "Topic:secret"],
        ["change", "User:admin", "User:app"],
        ["change", "User:admin", "Group:g"],
    ] {
        let is_it = |event: &Value| {
            ["event", "principal", "resource"].map(|field| event[field].as_str().unwrap_or_default())
                == expected
        };
        let event = wait_for(&expected.join(" "), || {
            secured.read("audit").lines().flat_map(serde_json::from_str).find(is_it)
        });
        assert!(event["address"] == "127.0.0.1" && event["timestamp"].is_string(), "{event}");
    }
    assert!(!secured.read("log").contains("ottla::audit"));
}

#[test]
fn health_needs_describe_and_accepting_a_loss_needs_alter() {
    let secured = with_topics(Secured::start(&[]));
    let as_app = |line: &str| format!("{line} --command-config app.properties");
    let assert_denied = |line| {
        let said = secured.refuses(&as_app(line));
        assert!(said.contains("CLUSTER_AUTHORIZATION_FAILED"), "{line}: {said}");
    };
    assert_denied("health");
    secured.run("acl allow app --operation describe --cluster");
    assert_denied("health --acknowledge unclean-election");
    assert_denied("elect --empty open-0");
}

#[test]
fn a_setting_moves_no_records_that_its_author_could_not_move() {
    let secured = with_topics(Secured::start(&["share.coordinator.state.topic.num.partitions=1"]));
    let as_app = |line: &str| format!("--command-config app.properties {line}");
    let divert = as_app("group alter g -c errors.deadletterqueue.topic.name=dlq.app");
    secured.run("queue create secret -g g");
    secured.run("topic create dlq.app -c errors.deadletterqueue.group.enable=true");
    assert!(secured.refuses(&divert).contains("needs Write on the topic dlq.app"));
    assert!(
        secured
            .refuses(&as_app("group alter g -c ottla.share.retained.topics=dlq.g"))
            .contains("needs AlterConfigs")
    );
    secured.run("acl allow app --operation all --topic dlq.app");
    secured.run(&divert);
    secured.run("queue create secret -g g --lock 45s");
    TokioEnv::run(1, async |env| {
        secured
            .client(&env, "app", &[])
            .alter_group_configs("g", &[(ottla_core::share::config::DEAD_LETTER_AUTHOR, None)])
            .await
            .unwrap();
    });
    ottla_harness::run(&mut super::node::command(secured.dir.path(), "produce secret"), "a salary\n");
    secured.run("consume secret --share g --reject -n 1");
    wait_for("the denial", || {
        secured.run("group describe g").contains("lacks Read on 'secret'").then_some(())
    });
    assert_eq!(secured.run("consume dlq.app"), "");
    secured.run("group alter g -c errors.deadletterqueue.topic.name=dlq.g");
    assert_eq!(secured.run("consume dlq.g --follow -n 1"), "a salary\n");

    secured.run("acl allow app --operation alter-configs --cluster");
    let said = secured
        .refuses(&as_app("cluster alter --delete-config listener.name.clients.ssl.truststore.location"));
    assert!(said.contains("CLUSTER_AUTHORIZATION_FAILED"), "{said}");
}

#[test]
fn dead_letters_without_an_author_wait_if_a_possible_one_would_gain_access() {
    let secured = Secured::start(&["share.coordinator.state.topic.num.partitions=1"]);
    secured.run("queue create secret -g g");
    secured.run("acl allow app --operation all --topic dlq.g --group g");
    ottla_harness::run(&mut super::node::command(secured.dir.path(), "produce secret"), "a salary\n");
    secured.run("consume secret --share g --reject -n 1");
    wait_for("the denial", || {
        secured.run("group describe g").contains("User:app may have chosen").then_some(())
    });
    assert_eq!(secured.run("consume dlq.g"), "");
    secured.run("group alter g -c errors.deadletterqueue.topic.name=dlq.g");
    assert_eq!(secured.run("consume dlq.g --follow -n 1"), "a salary\n");
}
