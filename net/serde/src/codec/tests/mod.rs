//! Payloads against bytes worked out from the formats' specifications.

mod limits;
mod round_trip;
mod rows;
mod values;

use ottla_harness::mutation::Mutator;
use ottla_schema::{
    Import, Schema,
    SchemaType::{self, Avro, Json, Protobuf},
};
use serde_json::{Value, json};

use super::{Codec, Style};
use crate::{Serializer, wire};

fn schema(kind: SchemaType, text: &str) -> Schema {
    let imports = [Import { name: "types/count.json".into(), text: r#"{"type":["integer","null"]}"#.into() }];
    Schema::parse(kind, text, if kind == Json { &imports } else { &[] }).unwrap()
}

fn encoded(text: &str, value: &Value) -> Result<Vec<u8>, String> {
    Serializer::new(1, &schema(Avro, text))
        .unwrap()
        .serialize(value)
        .map(|bytes| bytes[5..].to_vec())
        .map_err(|e| e.to_string())
}

/// A codec for a schema's first message, with errors as text.
struct Subject(Codec);

impl Subject {
    fn new(kind: SchemaType, text: &str) -> Subject {
        Subject(Codec::new(&schema(kind, text)).unwrap())
    }

    fn encode(&self, text: &str) -> Result<Vec<u8>, String> {
        let mut out = Vec::new();
        self.0.encode_text(&[0], text.as_bytes(), &mut out).map(|()| out).map_err(|e| e.to_string())
    }

    fn print(&self, payload: &[u8]) -> Result<String, String> {
        let text = self.0.to_text(&[0], payload, Style::Text).map_err(|e| e.to_string())?;
        Ok(String::from_utf8(text).unwrap())
    }

    /// Encodes and prints a value, and checks that the output gives the same payload again.
    fn copy(&self, text: &str) -> Result<String, String> {
        let payload = self.encode(text)?;
        let printed = self.print(&payload).unwrap();
        assert_eq!(self.encode(&printed), Ok(payload), "{text} was printed as {printed}");
        Ok(printed)
    }
}

const DECIMAL: &str =
    r#"{"type":"fixed","name":"D","size":3,"logicalType":"decimal","precision":4,"scale":2}"#;
const LIST: &str = r#"{"type":"record","name":"n.L","fields":[{"name":"v","type":"int","default":7},{"name":"next","type":["null","L"]}]}"#;

#[test]
fn avro_has_the_bytes_of_its_specification() {
    for (text, value, bytes, printed) in [
        (r#"["null","string"]"#, json!("a"), &[2, 2, b'a'][..], r#""a""#),
        (r#"["int","long"]"#, json!({ "long": -64 }), &[2, 0x7f], r#"{"long":-64}"#),
        (r#"["float","long"]"#, json!(1), &[2, 2], "1"),
        (r#""bytes""#, json!([255, 65]), &[255, 65], r#""ÿA""#),
        (r#""float""#, json!("-Infinity"), &[0, 0, 0x80, 0xff], r#""-Infinity""#),
        (DECIMAL, json!(-1.5), &[0xff, 0xff, 0x6a], r#""-1.50""#),
        (r#"{"type":"int","logicalType":"date"}"#, json!("1970-01-03"), &[4], "2"),
        (
            r#"{"type":"long","logicalType":"timestamp-millis"}"#,
            json!("1970-01-01T01:00:00.003+01:00"),
            &[6],
            "3",
        ),
        (LIST, json!({ "next": { "v": 1 } }), &[14, 2, 2, 0], r#"{"v":7,"next":{"v":1,"next":null}}"#),
    ] {
        assert_eq!(encoded(text, &value).as_deref(), Ok(bytes), "{text}");
        assert_eq!(Subject::new(Avro, text).print(bytes).as_deref(), Ok(printed));
    }
}

#[test]
fn equal_maps_have_equal_bytes() {
    let map: Value = ('a'..='j').map(|key| (key.to_string(), 1)).collect();
    let entries = (b'a'..=b'j').flat_map(|key| [2, key, 2]);
    assert_eq!(
        encoded(r#"{"type":"map","values":"int"}"#, &map),
        Ok([20].into_iter().chain(entries).chain([0]).collect())
    );
}

#[test]
fn nothing_is_rounded_or_dropped() {
    assert_eq!(
        encoded(LIST, &json!({ "next": { "v": 1.5 } })),
        Err("field 'next.v': expected int, but found 1.5".into())
    );
    assert_eq!(encoded(LIST, &json!({ "w": 1 })), Err("the schema has no field 'w'".into()));
    for wrong in ["1.234", "100", "1e999999999"] {
        assert!(encoded(DECIMAL, &json!(wrong)).is_err(), "{wrong}");
    }
    let codec = Codec::new(&schema(Avro, LIST)).unwrap();
    for damaged in [&[14][..], &[14, 0, 0], &[2; 100_000]] {
        assert!(codec.to_typed::<Value>(&[], damaged).is_err());
    }
}

#[test]
fn protobuf_names_its_message_by_indexes() {
    let file = schema(
        Protobuf,
        "syntax='proto3'; package p; enum E { Z=0; } message A { map<int32,int32> m=1; message N {} } message B {}",
    );
    for (name, bytes, path) in
        [("A", &[0][..], &[0][..]), ("p.B", &[2, 2], &[1]), ("A.N", &[4, 0, 0], &[0, 0])]
    {
        let record =
            Serializer::new(258, &file).unwrap().message(name).unwrap().serialize(&json!({})).unwrap();
        assert_eq!(wire::SchemaId::split(&record), Ok((wire::SchemaId::Id(258), bytes)));
        assert_eq!(wire::read_indexes(&mut &*bytes).unwrap(), path);
    }
}

#[test]
fn cells_take_the_types_of_their_fields_and_damage_is_an_error() {
    let avro = r#"{"type":"record","name":"R","fields":[{"name":"zip","type":"string"},{"name":"n","type":["null","long"]}]}"#;
    for (kind, text, prefix) in [
        (Avro, avro, 5),
        (Protobuf, "syntax='proto3'; message R { string zip = 1; optional int64 n = 2; }", 6),
        (Json, r#"{"properties":{"zip":{"type":"string"},"n":{"$ref":"types/count.json"}}}"#, 5),
    ] {
        let (serializer, codec) =
            (Serializer::new(1, &schema(kind, text)).unwrap(), Codec::new(&schema(kind, text)).unwrap());
        let row = |n| {
            serializer
                .serialize_row(json!({ "zip": "007", "n": n }).as_object().unwrap().clone())
                .map(|bytes| bytes.slice(prefix..))
        };
        assert_eq!(codec.to_typed(&[0], &row("007").unwrap()), Ok(json!({ "zip": "007", "n": 7 })), "{kind}");
        assert_eq!(codec.to_typed::<Value>(&[0], &row("").unwrap()).unwrap()["n"], Value::Null, "{kind}");
        assert!(row("NA").unwrap_err().to_string().starts_with("field 'n'"), "{kind}");
        Mutator::default()
            .parser(row("123456").unwrap(), 3_000, |bytes| codec.to_text(&[0], bytes, Style::Text).is_ok());
    }
}
