//! The broker validates schema ids against what the registry has stored.

use ottla_client::{Client, ClientConfig, ErrorCode, TokioEnv, connection::Connection, offsets::LATEST};
use ottla_core::record::{BatchBuilder, Codec};
use ottla_harness::{broker, refused, tool, wait_for};
use ottla_net::messages::{
    ApiKey,
    generated::produce::{
        ProduceRequest, ProduceResponse,
        request::{PartitionProduceData, TopicProduceData},
    },
};
use ottla_serde::{Method, RegistryClient};
use serde_json::{Value, json};

use super::Served;

const VALUES: &str = "confluent.value.schema.validation=true";
const ACCEPTED: (ErrorCode, Vec<i32>) = (ErrorCode::None, Vec::new());

/// A key, a value, and a `__value_schema_id` header.
type Record<'a> = [Option<&'a [u8]>; 3];

/// Sends one batch to the topic `t`, and returns its error code and the indexes of the invalid records.
fn produce(served: &Served, codec: Codec, records: &[Record<'_>]) -> (ErrorCode, Vec<i32>) {
    let mut batch = BatchBuilder::new(codec);
    for &[key, value, header] in records {
        batch.push(-1, key, value, header.map(|header| (&b"__value_schema_id"[..], Some(header))).as_slice());
    }
    let partition_data = vec![PartitionProduceData { index: 0, records: Some(batch.build()) }];
    let topic_data = vec![TopicProduceData { name: "t".into(), partition_data, ..Default::default() }];
    let request = ProduceRequest { acks: -1, timeout_ms: 30_000, topic_data, ..Default::default() };
    let address = format!("127.0.0.1:{}", served.at);
    let response: ProduceResponse = TokioEnv::run(1, async |env| {
        let connection = Connection::open(&env, &address, &ClientConfig::new(&address)).await.unwrap();
        connection.call_version(ApiKey::Produce, 9, &request).await.unwrap()
    });
    let outcome = &response.responses[0].partition_responses[0];
    (
        ErrorCode::from_code(outcome.error_code),
        outcome.record_errors.iter().map(|error| error.batch_index).collect(),
    )
}

#[test]
fn only_records_with_a_registered_id_are_accepted_in_every_codec() {
    let served = Served::start();
    served.run(&format!("topic create t -c {VALUES} -c confluent.key.schema.validation=true"), "");
    served.run("schema register t-value -", r#""int""#);
    served.run("schema register t-key -", r#""string""#);
    let said = ottla_harness::refused(&mut ottla_harness::tool(
        served.at,
        &["topic", "alter", "_schemas", "-c", VALUES, "--yes"],
    ))
    .1;
    assert!(said.contains("stores the schemas"), "{said}");
    let [value, key, unknown, plain, empty] =
        [&b"\0\0\0\0\x01\x02"[..], b"\0\0\0\0\x02\0", b"\0\0\0\0\x03", b"plain", b""].map(Some);
    let valid = [[key, value, None], [None, value, None], [key, None, None], [None, plain, value]];
    for codec in Codec::ALL {
        assert_eq!(produce(&served, codec, &valid), ACCEPTED, "{codec:?}");
        for invalid in [
            [key, unknown, None],
            [key, key, None],
            [value, value, None],
            [plain, None, None],
            [key, plain, None],
            [key, empty, None],
            [key, value, unknown],
        ] {
            let outcome = produce(&served, codec, &[valid[0], invalid, valid[1]]);
            assert_eq!(outcome, (ErrorCode::InvalidRecord, vec![1]), "{codec:?} {invalid:?}");
        }
    }
    let end = TokioEnv::run(1, async |_| {
        let client = Client::to(&format!("127.0.0.1:{}", served.at)).unwrap();
        client.list_offsets(&[("t".into(), 0)], LATEST).await.unwrap().into_values().sum::<i64>()
    });
    assert_eq!(end as usize, valid.len() * Codec::ALL.len(), "rejected batches leave nothing behind");

    served.run("schema delete t-value --version 1", "");
    wait_for("the deletion", || (produce(&served, Codec::None, &valid) != ACCEPTED).then_some(()));
    assert_eq!(produce(&served, Codec::None, &valid), (ErrorCode::InvalidRecord, vec![0, 1, 3]));
    served.run("topic alter t --delete-config confluent.value.schema.validation", "");
    wait_for("the new setting", || (produce(&served, Codec::None, &valid) == ACCEPTED).then_some(()));
}

#[test]
fn the_broker_computes_the_same_guids_as_the_registry() {
    let served = Served::start();
    served.run(&format!("topic create t -c {VALUES}"), "");
    served.run("schema register part -", r#"{"type":"fixed","name":"F","size":1}"#);
    let rule = |name: &str, mode: &str| {
        json!({"name": name, "doc": "d", "kind": "CONDITION", "mode": mode, "type": "CEL", "tags": ["b", "a"],
               "params": {"y": "1", "x": "2"}, "expr": "e", "onSuccess": "NONE", "onFailure": "ERROR", "disabled": true})
    };
    let schema = json!({
        "schema": r#"["null","F"]"#,
        "references": [{"name": "F", "subject": "part", "version": 1}],
        "metadata": {"tags": {"f": ["z", "y"]}, "properties": {"owner": "o"}, "sensitive": ["owner"]},
        "ruleSet": {
            "migrationRules": [rule("m", "UPDOWN")],
            "domainRules": [rule("d", "WRITE"), {"name": "short", "type": "CEL"}],
            "encodingRules": [rule("e", "WRITEREAD")],
        },
    });
    let stored: Value = TokioEnv::run(1, async |_| {
        let registry = RegistryClient::to(&served.url).unwrap();
        let _: Value = registry.call(Method::POST, "/subjects/t-value/versions", Some(schema)).await.unwrap();
        registry.call(Method::GET, "/subjects/t-value/versions/1", None).await.unwrap()
    });
    let guid = u128::from_str_radix(&stored["guid"].as_str().unwrap().replace('-', ""), 16).unwrap();
    for (guid, code) in [(guid, ErrorCode::None), (guid ^ 1, ErrorCode::InvalidRecord)] {
        let header = [&[1][..], &guid.to_be_bytes()].concat();
        assert_eq!(produce(&served, Codec::None, &[[None, Some(b"\0"), Some(&header)]]).0, code);
    }
}

#[test]
fn settings_that_the_broker_cannot_honour_are_refused() {
    let data = tempfile::tempdir().unwrap();
    let (_node, at) = broker(&data, &["confluent.schema.registry.url=http://127.0.0.1:8081".into()]);
    let refusal = |arguments: &[&str]| refused(&mut tool(at, arguments)).1;
    let strategy =
        "confluent.value.subject.name.strategy=io.confluent.kafka.serializers.subject.RecordNameStrategy";
    assert!(refusal(&["topic", "create", "t", "-c", strategy]).contains("TopicNameStrategy is supported"));
    assert!(refusal(&["topic", "create", "t", "-c", VALUES]).contains("confluent.schema.registry.url"));
    ottla_harness::ottla(at, &["topic", "create", "t"], "");
    assert!(refusal(&["topic", "alter", "t", "-c", VALUES]).contains("confluent.schema.registry.url"));
}
