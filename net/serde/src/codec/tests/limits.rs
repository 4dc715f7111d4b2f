//! Small records and schemas that stand for a lot of work, and values at the limits that encoder and decoder share.

use ottla_schema::SchemaType::{Avro, Json, Protobuf};
use serde_json::{Map, Value, json};

use super::{LIST, Style, Subject};

fn nested(before: &str, count: usize, innermost: &str, after: &str) -> String {
    [&before.repeat(count), innermost, &after.repeat(count)].concat()
}

#[test]
fn avro_items_without_bytes_are_limited_by_the_payload() {
    for (items, item) in [(r#""null""#, "null"), (r#"{"type":"record","name":"E","fields":[]}"#, "{}")] {
        let subject = Subject::new(Avro, &format!(r#"{{"type":"array","items":{items}}}"#));
        assert_eq!(subject.print(&[4, 0]), Ok(format!("[{item},{item}]")));
        // Five million items.
        let error = subject.print(b"\x80\xad\xe2\x04\0").unwrap_err();
        assert_eq!(error, "as JSON it is longer than 1048896 bytes, the limit for a record of its size");
        let error = subject.encode(&format!("[{}]", [item].repeat(400_000).join(","))).unwrap_err();
        assert!(error.starts_with("the value could not be read back"), "{error}");
    }
}

#[test]
fn a_value_of_millions_of_parts_is_refused() {
    let items = "[],".repeat(500_000);
    for (kind, text) in [(Json, "{}"), (Avro, LIST), (Protobuf, "syntax='proto3'; message M {}")] {
        let error = Subject::new(kind, text).encode(&format!(r#"{{"samples":[{items}0]}}"#)).unwrap_err();
        assert!(error.contains("the limit is 4194304"), "{error}");
    }
    assert!(Subject::new(Json, "{}").encode(&format!(r#""\"{items}""#)).is_ok());
}

#[test]
fn encoder_and_decoder_have_the_same_depth() {
    let list = Subject::new(Avro, LIST);
    assert!(list.copy(&nested(r#"{"next":"#, 63, "null", "}")).is_ok());
    assert!(list.encode(&nested(r#"{"next":"#, 64, "null", "}")).unwrap_err().contains("128 levels"));
    assert!(list.print(&[[14, 2].repeat(63), vec![14, 0]].concat()).unwrap_err().contains("128 levels"));

    let tree = Subject::new(
        Protobuf,
        "syntax='proto3'; import 'google/protobuf/any.proto'; message T { repeated T t = 1; google.protobuf.Any a = 2; }",
    );
    assert!(tree.copy(&nested(r#"{"t":["#, 100, "{}", "]}")).is_ok());
    assert!(tree.encode(&nested(r#"{"t":["#, 101, "{}", "]}")).unwrap_err().contains("100 levels"));
    let field = |key: u8, bytes: &[u8]| {
        let mut out = vec![key];
        prost::encoding::encode_varint(bytes.len() as u64, &mut out);
        [&out, bytes].concat()
    };
    let deep = (0..101).fold(Vec::new(), |inner, _| field(10, &inner));
    assert!(tree.print(&deep).unwrap_err().contains("100 levels"));
    // Below the limit, an `Any` has its payload as bytes.
    let packed =
        (0..300).fold(Vec::new(), |inner, _| field(18, &[field(10, b"t/T"), field(18, &inner)].concat()));
    let printed = tree.print(&packed).unwrap();
    assert_eq!(printed.matches("@value").count(), 1);
    assert!(tree.copy(&printed).is_ok());
}

#[test]
fn protobuf_defaults_are_left_out_if_they_would_exceed_the_limit() {
    let fields: String = (1..=200).map(|n| format!("string attribute_{n:0>200} = {n};")).collect();
    let subject = Subject::new(
        Protobuf,
        &format!("syntax='proto3'; message Rows {{ repeated Row rows = 1; }} message Row {{ {fields} }}"),
    );
    assert_eq!(subject.print(&b"\x0a\x00".repeat(10)).unwrap().matches("attribute_").count(), 2_000);
    let payload = b"\x0a\x00".repeat(1_000);
    assert_eq!(subject.print(&payload), Ok(format!(r#"{{"rows":[{}]}}"#, ["{}"; 1_000].join(","))));
    let error = subject.0.to_text(&[0], &payload, Style::Complete).unwrap_err();
    assert!(error.to_string().ends_with("the limit for a record of its size"), "{error}");
}

#[test]
fn deep_unions_of_equal_records_take_no_exponential_time() {
    let of = r#"{"type":"record","name":"Not","fields":[{"name":"of","type":["null","Not",
        {"type":"record","name":"Minus","fields":[{"name":"of","type":["null","Not","Minus"]}]}]}]}"#;
    let (subject, payload) = (Subject::new(Avro, of), [vec![4; 60], vec![0]].concat());
    let printed = subject.print(&payload).unwrap();
    assert_eq!(printed.matches("Minus").count(), 60);
    assert_eq!(subject.encode(&printed), Ok(payload));
}

#[test]
fn a_json_schema_that_is_too_complex_is_refused_for_writing_only() {
    let chained = |count: usize, link: fn(Value) -> Value| {
        let next = |n: usize| json!({ "$ref": format!("#/$defs/{n}") });
        let links = (0..count).map(|n| (n.to_string(), link(next(n + 1))));
        let definitions: Map<_, _> = links.chain([(count.to_string(), json!({}))]).collect();
        json!({ "$ref": "#/$defs/0", "$defs": definitions })
    };
    let long_names =
        (0..100).fold(json!({}), |inner, _| json!({ "properties": { "n".repeat(4_000): inner } }));
    let patterns: Vec<_> = (0..1_001).map(|n| json!({ "pattern": format!("a{n}+") })).collect();
    for (schema, why) in [
        (chained(400, |next| json!({ "not": next })), "64 levels"),
        (chained(20, |next| json!({ "anyOf": [next, next] })), "apply to one value"),
        (long_names, "paths of its keywords"),
        (json!({ "anyOf": patterns }), "1000 patterns"),
    ] {
        let subject = Subject::new(Json, &schema.to_string());
        let error = subject.encode("{}").unwrap_err();
        assert!(error.contains(why), "{error}");
        assert_eq!(subject.print(b"{}").as_deref(), Ok("{}"));
    }
    let ordinary = [
        chained(20, |next| json!({ "allOf": [next] })),
        chained(400, |next| json!({ "properties": { "next": next } })),
        json!({ "$id": "https://example.com/tree", "anyOf": patterns[..100], "items": { "$ref": "#" } }),
    ];
    for schema in ordinary {
        assert_eq!(Subject::new(Json, &schema.to_string()).copy("{}").as_deref(), Ok("{}"));
    }
}
