//! Several writers, bad input, the configuration's guards, and the Rust serializers.

use std::{
    collections::BTreeSet,
    io::{BufRead, BufReader, Write},
    net::TcpStream,
    process::Command,
};

use futures_util::future::join_all;
use ottla_client::{
    Client, TokioEnv,
    consumer::ConsumerRecord,
    group::{GroupConfig, GroupConsumer},
};
use ottla_harness::{program, refused, without_settings};
use ottla_serde::{Definition, Deserializer, Error, Method, Part, RegistryClient, SchemaType, Serializer};
use serde_json::{Value, json};

use super::Served;

fn avro(text: &str) -> Definition {
    Definition::new(SchemaType::Avro, text)
}

fn code<T>(result: Result<T, Error>) -> u32 {
    match result {
        Ok(_) => 200,
        Err(Error::Registry(code, _)) => code,
        Err(e) => panic!("{e}"),
    }
}

#[test]
fn concurrent_registrations_at_two_instances_have_one_order() {
    let served = Served::start();
    let (_other, other_url) = served.another();
    TokioEnv::run(1, async |_| {
        let registries = [&served.url, &other_url].map(|url| RegistryClient::to(url).unwrap());
        let register = async |n: usize| {
            registries[n % 2]
                .register("s", &avro(&format!(r#"{{"type":"int","n":{}}}"#, n / 2)))
                .await
                .unwrap()
        };
        let stored = join_all((0..20).map(register)).await;
        assert!(stored.chunks(2).all(|pair| pair[0] == pair[1]), "{stored:?}");
        assert_eq!(
            stored.iter().map(|one| (one.id, one.version)).collect::<BTreeSet<_>>(),
            (1..=10).map(|n| (n, n)).collect()
        );

        let rivals = [r#""int""#, r#""string""#].map(avro);
        let outcomes =
            join_all(registries.iter().zip(&rivals).map(|(registry, schema)| registry.register("t", schema)))
                .await;
        assert_eq!(outcomes.into_iter().map(code).collect::<BTreeSet<_>>(), [200, 40901].into());
    });
}

#[test]
fn bad_input_is_refused_and_the_registry_goes_on() {
    let served = Served::start();
    let status = |headers: &str, body: &[u8]| {
        let mut stream = TcpStream::connect(served.url.trim_start_matches("http://")).unwrap();
        write!(
            stream,
            "POST /subjects/s/versions HTTP/1.1\r\nHost: localhost\r\n{headers}Content-Length: {}\r\n\r\n",
            body.len()
        )
        .unwrap();
        stream.write_all(body).unwrap();
        BufReader::new(stream).lines().next().unwrap().unwrap()[9..12].parse::<u16>().unwrap()
    };
    let (nested, valid) = ("[".repeat(100_000), br#"{"schema":"\"int\""}"#);
    assert_eq!(status("", &vec![b' '; 100_000_000]), 413);
    assert_eq!(status("", nested.as_bytes()), 400);
    assert_eq!(status("", json!({ "schema": nested }).to_string().as_bytes()), 422);
    let headers = ["Content-Type: text/plain\r\n", "Accept: text/html\r\n", "Origin: http://localhost:1\r\n"];
    assert_eq!(headers.map(|header| status(header, valid)), [415, 406, 403]);
    assert!(!served.run("topic list", "").contains("_schemas"), "only a change creates the topic");
    TokioEnv::run(1, async |_| {
        let registry = RegistryClient::to(&served.url).unwrap();
        assert_eq!(
            code(
                registry
                    .register("s", &avro(&json!({ "type": "int", "x": "x".repeat(2 << 20) }).to_string()))
                    .await
            ),
            42209
        );
        served.run("produce _schemas --key junk", "junk\n");
        assert_eq!(registry.register("s", &avro(r#""int""#)).await.unwrap().id, 1);
    });
}

#[test]
fn nothing_is_written_beside_another_registry_or_to_a_topic_that_expires() {
    let served = Served::start();
    served.run("topic create _schemas --partitions 1", "");
    TokioEnv::run(1, async |_| {
        let (registry, schema) = (RegistryClient::to(&served.url).unwrap(), avro(r#""int""#));
        assert!(
            registry.register("s", &schema).await.unwrap_err().to_string().contains("cleanup.policy=delete")
        );
        let client = Client::to(&format!("127.0.0.1:{}", served.at)).unwrap();
        client.alter_topic_config("_schemas", "cleanup.policy", Some("compact")).await.unwrap();
        let mut member = GroupConsumer::new(
            client.clone(),
            GroupConfig::new("schema-registry", &["_schemas"]),
            Box::new(|_| {}),
        );
        while !client.describe_group("schema-registry").await.is_ok_and(|group| group.state == "Stable") {
            member.poll().await.unwrap();
        }
        assert_eq!(code(registry.register("s", &schema).await), 42205);
        member.leave().await.unwrap();
        assert_eq!(code(registry.register("s", &schema).await), 200);
    });
}

#[test]
fn a_public_registry_without_authentication_needs_a_setting() {
    let command = |line: &str| {
        let mut command = Command::new(program());
        without_settings(&mut command);
        command.args(line.split(' '));
        command
    };
    const CHECK: &str = "serve --check --set schema.registry.listeners=http://0.0.0.0:0";
    for line in [CHECK, "registry --listen http://0.0.0.0:0"] {
        assert!(refused(&mut command(line)).1.contains("schema.registry.allow.anonymous=true"), "{line}");
    }
    ottla_harness::run(&mut command(&format!("{CHECK} --set schema.registry.allow.anonymous=true")), "");
}

#[derive(Clone, PartialEq, serde::Serialize, serde::Deserialize, prost::Message)]
struct Flight {
    #[prost(string, tag = "1")]
    carrier: String,
    #[prost(int64, optional, tag = "2")]
    dep_delay: Option<i64>,
}

#[test]
fn one_rust_type_passes_through_all_formats() {
    let served = Served::start();
    TokioEnv::run(1, async |_| {
        // The first instance is down.
        let registry =
            RegistryClient::to(&format!("http://127.0.0.1:{},{}", ottla_harness::port(), served.url))
                .unwrap();
        let deserializer = Deserializer::new(registry.clone());
        let fields =
            json!([{ "name": "carrier", "type": "Code" }, { "name": "dep_delay", "type": ["null", "long"] }]);
        for (kind, shared, text) in [
            (
                SchemaType::Avro,
                r#"{"type":"enum","name":"Code","symbols":["UA"]}"#,
                &*json!({ "type": "record", "name": "F", "fields": fields }).to_string(),
            ),
            (
                SchemaType::Protobuf,
                "message Unused {}",
                "syntax='proto3'; import 'Code'; message F { string carrier=1; optional int64 dep_delay=2; }",
            ),
            (SchemaType::Json, r#"{"type":"string"}"#, r#"{"properties":{"carrier":{"$ref":"Code"}}}"#),
        ] {
            // Each context has the same ids.
            let subject = format!(":.{kind}:{kind}-value");
            registry.register(&format!(":.{kind}:code"), &Definition::new(kind, shared)).await.unwrap();
            let serializer = Serializer::register(
                &registry,
                &subject,
                &Definition::new(kind, text).with_reference("Code", "code", -1),
            )
            .await
            .unwrap();
            let stored: Value =
                registry.call(Method::GET, &format!("/subjects/{subject}/versions/1"), None).await.unwrap();
            let guid = u128::from_str_radix(&stored["guid"].as_str().unwrap().replace('-', ""), 16)
                .unwrap()
                .to_be_bytes();
            for flight in [None, Some(-1 << 60)].map(|dep_delay| Flight { carrier: "UA".into(), dep_delay }) {
                let mut bytes = serializer.serialize(&flight).unwrap();
                let mut record = ConsumerRecord {
                    topic: kind.to_string().into(),
                    value: Some(bytes.clone()),
                    ..ConsumerRecord::default()
                };
                assert_eq!(deserializer.value(&record).await, Ok(Some(flight.clone())));
                assert_eq!(deserializer.key::<Flight>(&record).await, Ok(None));
                if kind == SchemaType::Protobuf {
                    assert_eq!(serializer.serialize_prost(&flight).as_ref(), Ok(&bytes));
                    assert_eq!(deserializer.prost(&record, Part::Value).await, Ok(Some(flight.clone())));
                }
                record.value = Some(bytes.split_off(if kind == SchemaType::Protobuf { 6 } else { 5 }));
                record
                    .headers
                    .push(("__value_schema_id".into(), Some([&[1], &guid[..], &bytes[5..]].concat().into())));
                assert_eq!(deserializer.value(&record).await, Ok(Some(flight)), "with the guid in a header");
            }
        }
    });
}
