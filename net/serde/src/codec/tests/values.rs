//! Values that are easily changed on their way: long numbers, branches of unions, `Any`, late dates and empty cells.

use ottla_schema::{
    SchemaType::{Avro, Json, Protobuf},
    json::Object,
};
use serde_json::{Value, json};

use super::{Subject, encoded, schema};
use crate::{Serializer, parse_json};

const MONEY: &str = r#"{"type":"bytes","logicalType":"decimal","precision":38,"scale":2}"#;

fn logical(of: &str, name: &str) -> String {
    json!({ "type": of, "logicalType": name }).to_string()
}

fn record(name: &str, field: &str, of: &str) -> String {
    format!(r#"{{"type":"record","name":"{name}","fields":[{{"name":"{field}","type":{of}}}]}}"#)
}

fn message(fields: &str) -> Subject {
    let imports = ["any", "duration", "struct", "timestamp"]
        .map(|name| format!("import 'google/protobuf/{name}.proto';"));
    Subject::new(Protobuf, &format!("syntax='proto3'; {} message M {{ {fields} }}", imports.concat()))
}

#[test]
fn avro_stores_every_digit_or_refuses_the_value() {
    let (millis, date) = (logical("long", "timestamp-millis"), logical("int", "date"));
    for (of, given, printed) in [
        (MONEY, "1000000000000000.01", Some(r#""1000000000000000.01""#)),
        (MONEY, "123456789012345678901234", Some(r#""123456789012345678901234.00""#)),
        (MONEY, "1.0000000000000000001", None),
        (&logical("string", "uuid"), r#""nope""#, None),
        (&format!(r#"["double",{MONEY}]"#), "1000000000000000.01", Some(r#""1000000000000000.01""#)),
        (r#""long""#, "9007199254740993.0", Some("9007199254740993")),
        (r#""long""#, "1000000000000000.01", None),
        (r#""long""#, "9223372036854775808", None),
        (r#""double""#, "9007199254740993", None),
        (r#""double""#, "9007199254740994", Some("9007199254740994.0")),
        (r#""double""#, "-0.0", Some("-0.0")),
        (r#""double""#, "1e999", None),
        (r#""float""#, "16777217", None),
        (r#""float""#, "3.14159265358979", Some("3.1415927")),
        (&millis, r#""9999-12-31T00:00:00Z""#, Some("253402214400000")),
        (&millis, r#""9999-12-31 23:59:59.999""#, Some("253402300799999")),
        (&millis, r#""9999-12-31T01:00:00+01:00""#, Some("253402214400000")),
        (&millis, r#""2013-01-01T00:00:00.0001Z""#, None),
        (
            &logical("long", "local-timestamp-micros"),
            r#""9999-12-31T23:59:59.999999""#,
            Some("253402300799999999"),
        ),
        (&date, r#""9999-12-31""#, Some("2932896")),
        (&date, r#""2013-01-01T10:00""#, None),
    ] {
        assert_eq!(Subject::new(Avro, of).copy(given).ok().as_deref(), printed, "{given} as {of}");
    }
    // An `f64` with this many digits may have been rounded by a parser.
    assert!(encoded(MONEY, &json!(12_345_678_901_234_568.0)).is_err());
}

#[test]
fn protobuf_stores_every_digit_or_refuses_the_value() {
    for (of, given, printed) in [
        ("int64", "9007199254740993.0", Some("9007199254740993")),
        ("int64", "1000000000000000.01", None),
        ("uint64", r#""18446744073709551615""#, Some("18446744073709551615")),
        ("uint64", "18446744073709551616", None),
        ("double", "-0.0", Some("-0.0")),
        ("google.protobuf.Value", "9007199254740993", None),
        ("google.protobuf.Duration", r#""1.0000000001s""#, None),
        (
            "google.protobuf.Timestamp",
            r#""9999-12-31T23:59:59.999999999Z""#,
            Some(r#""9999-12-31T23:59:59.999999999Z""#),
        ),
    ] {
        let copied = message(&format!("{of} v = 1;")).copy(&format!(r#"{{"v":{given}}}"#));
        assert_eq!(copied.ok(), printed.map(|value| format!(r#"{{"v":{value}}}"#)), "{given} as {of}");
    }
}

#[test]
fn a_union_names_its_branch_only_if_the_plain_value_selects_another() {
    let events =
        format!("[{},{}]", record("Placed", "id", r#""long""#), record("Cancelled", "id", r#""long""#));
    // As `data` in CloudEvents, whose map can also take `{"bytes": "a"}`.
    let data = r#"["bytes","null",{"type":"map","values":["null","string"]},"double","string"]"#;
    for (of, payload, printed) in [
        (&*events, &[0, 14][..], r#"{"id":7}"#),
        (&events, &[2, 14], r#"{"Cancelled":{"id":7}}"#),
        (data, b"\x08\x02a", r#""a""#),
        (data, b"\x00\x02a", r#"{"bytes":"a"}"#),
        (data, b"\x04\x02\x0abytes\x02\x02a\x00", r#"{"map":{"bytes":"a"}}"#),
        (data, b"\x04\x02\x0cstring\x02\x02a\x00", r#"{"string":"a"}"#),
        (r#"["null","long"]"#, &[2, 14], "7"),
    ] {
        let subject = Subject::new(Avro, of);
        assert_eq!(subject.print(payload).as_deref(), Ok(printed));
        assert_eq!(subject.encode(printed).as_deref(), Ok(payload));
    }
    assert_eq!(Subject::new(Avro, &events).0.to_typed(&[], &[2, 14]), Ok(json!({ "id": 7 })));
}

#[test]
fn every_any_is_printed_and_encoded_again() {
    let subject = message("google.protobuf.Any a = 1; message Known { int32 n = 1; }");
    for (url, payload, printed) in [
        ("", &b""[..], "{}"),
        ("t/x.Yy", b"\x08\x01", r#"{"@type":"t/x.Yy","@value":"CAE="}"#),
        ("t/M.Known", b"\x08\x01", r#"{"@type":"t/M.Known","n":1}"#),
        (
            "t/google.protobuf.StringValue",
            b"\x0a\x01k",
            r#"{"@type":"t/google.protobuf.StringValue","value":"k"}"#,
        ),
        // A field of a newer version, and bytes that are no message.
        ("t/M.Known", b"\x10\x01", r#"{"@type":"t/M.Known","@value":"EAE="}"#),
        ("t/M.Known", b"\x08", r#"{"@type":"t/M.Known","@value":"CA=="}"#),
    ] {
        let field = |key: u8, bytes: &[u8]| [&[key, bytes.len() as u8], bytes].concat();
        let any = if url.is_empty() {
            Vec::new()
        } else {
            [field(10, url.as_bytes()), field(18, payload)].concat()
        };
        let (record, printed) = (field(10, &any), format!(r#"{{"a":{printed}}}"#));
        assert_eq!(subject.print(&record).as_ref(), Ok(&printed));
        assert_eq!(subject.encode(&printed), Ok(record));
    }
    assert!(subject.encode(r#"{"a":{"@type":"t/x.Yy","n":1}}"#).unwrap_err().contains("import its file"));
}

#[test]
fn repeated_occurrences_of_a_protobuf_field_are_merged() {
    let subject =
        message("M m = 1; int32 n = 2; oneof o { int32 a = 3; int32 b = 4; } repeated int32 r = 5;");
    let payload = b"\x0a\x02\x10\x01\x18\x01\x28\x01\x0a\x02\x18\x05\x20\x02\x2a\x02\x02\x03\x10\x08\x10\x09";
    assert_eq!(
        subject.print(payload).as_deref(),
        Ok(r#"{"m":{"n":1,"a":5,"r":[]},"n":9,"b":2,"r":[1,2,3]}"#)
    );
    assert_eq!(subject.encode(r#"{"a":1,"b":2}"#), Err("the oneof 'o' has more than one value".into()));
}

#[test]
fn similar_names_and_well_known_types_as_the_whole_record_survive() {
    let similar = message("string user_name = 1; string username = 2;");
    assert_eq!(similar.copy(r#"{"username":"a"}"#).as_deref(), Ok(r#"{"user_name":"","username":"a"}"#));
    let wrapper = "syntax='proto3'; package google.protobuf; message StringValue { string value = 1; }";
    assert_eq!(Subject::new(Protobuf, wrapper).encode(r#""k""#).as_deref(), Ok(&b"\n\x01k"[..]));
    assert_eq!(Subject::new(Protobuf, wrapper).print(b"\n\x01k").as_deref(), Ok(r#""k""#));
}

#[test]
fn a_json_schema_that_java_accepts_validates() {
    let draft_4 = "http://json-schema.org/draft-04/schema#";
    for (schema, valid, invalid) in [
        (json!({ "pattern": r"^[\w-.]+$" }), r#""a-b.c""#, r#""a,b""#),
        (json!({ "patternProperties": { r"^[.-\d]$": false } }), r#"{"/":1}"#, r#"{"-":1}"#),
        (json!({ "items": { "minimum": 0, "exclusiveMinimum": true } }), "[1]", "[0]"),
        (json!({ "maximum": 0, "exclusiveMaximum": false }), "0", "1"),
        (json!({ "$schema": draft_4, "exclusiveMinimum": 0, "required": [] }), "1", "0"),
        (
            json!({ "description": null, "properties": { "title": { "const": null } } }),
            r#"{"title":null}"#,
            r#"{"title":1}"#,
        ),
        (json!({ "required": ["a", "a"], "examples": "none" }), r#"{"a":1}"#, "{}"),
    ] {
        let subject = Subject::new(Json, &schema.to_string());
        assert_eq!(subject.copy(valid).as_deref(), Ok(valid), "{schema}");
        assert!(subject.encode(invalid).is_err(), "{schema}");
    }
    for (keyword, value) in [("pattern", json!("(")), ("minLength", json!(-1))] {
        let subject = Subject::new(Json, &json!({ "properties": { "e": { keyword: value } } }).to_string());
        let error = subject.encode("{}").unwrap_err();
        assert!(error.contains(&format!("at /properties/e/{keyword}: ")), "{error}");
    }
}

#[test]
fn cells_keep_their_digits_and_an_empty_one_leaves_an_enum_to_its_default() {
    let stored = |serializer: &Serializer, cells: &[(&str, &str)]| {
        let row: Object = cells.iter().map(|(name, cell)| ((*name).to_owned(), (*cell).into())).collect();
        serializer.serialize_exact_row(row).map(|bytes| bytes[5..].to_vec()).unwrap()
    };
    let avro = json!({ "type": "record", "name": "R", "fields": [
        { "name": "e", "type": { "type": "enum", "name": "E", "symbols": ["A", "B"] }, "default": "B" },
        { "name": "d", "type": MONEY.parse::<Value>().unwrap(), "default": "\u{7}" },
        { "name": "s", "type": "string", "default": "x" },
    ] });
    let serializer = Serializer::new(1, &schema(Avro, &avro.to_string())).unwrap();
    assert_eq!(stored(&serializer, &[("e", ""), ("d", ""), ("s", "")]), [2, 2, 7, 0]);

    let json = r#"{"properties":{"n":{"type":"number"},"e":{"type":"string","enum":["A"]}}}"#;
    let serializer = Serializer::new(1, &schema(Json, json)).unwrap();
    for (cell, number) in [
        ("+00123456789012345678901234", "123456789012345678901234"),
        ("-.10", "-0.10"),
        ("5.e3", "5.0e3"),
        ("00", "0"),
    ] {
        assert_eq!(stored(&serializer, &[("n", cell), ("e", "")]), format!(r#"{{"n":{number}}}"#).as_bytes());
    }
}

#[test]
fn the_parser_agrees_with_serde_json() {
    let text =
        r#" {"a" : [1, -2.5e3 ,true,false,null, {}, []], "b\"\\": "\u00e9\n\ud83d\ude00é", "a,:": {"": 0}} "#;
    ottla_harness::mutation::Mutator::default().parser(text, 5_000, |text| {
        let parsed = parse_json(text);
        if let Ok(value) = serde_json::from_slice::<Value>(text) {
            assert_eq!(parsed.as_ref().unwrap().to_value(), value);
        }
        parsed.is_ok()
    });
}

#[test]
fn a_closed_enum_refuses_a_number_that_it_lacks() {
    let copy = |given| {
        Subject::new(Protobuf, "syntax='proto2'; message M { optional E v = 1; } enum E { A = 1; }")
            .copy(given)
    };
    assert_eq!(copy(r#"{"v":1}"#).unwrap(), r#"{"v":"A"}"#);
    assert!(copy(r#"{"v":7}"#).is_err());
}
