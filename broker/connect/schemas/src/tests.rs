//! Each format accepts the translated schema and its values, and gives back what it can keep of the schema.

use std::sync::Arc;

use ottla_connect::{
    connectors::{Codec, Container},
    data::{Field, Kind, Schema, TIMESTAMP, Value},
};
use ottla_schema::{Direction, Policy, SchemaType};
use ottla_serde::Serializer;

use crate::{
    converter::{as_registered, define, dialect, refusal, translate},
    decimals::{Digits, stated_precision},
    files::new_file,
    numbers::Numbers,
    times::{AVRO_NAMES, Temporal},
};

fn example() -> (Schema, Value) {
    let row = Arc::new(
        Schema::new(Kind::Struct(vec![Field::new("id", Schema::new(Kind::Int16))]))
            .named("a-b.Value")
            .optional(),
    );
    let fields = [
        (Field::new("before", row.clone()), Value::Null),
        (Field::new("after", row), Value::Struct(vec![Value::Int(-2)])),
        (Field::new("price", Schema::decimal(2).optional()), Value::decimal("-123.40", 2).unwrap()),
        (Field::new("at", Schema::logical(Kind::Int64, TIMESTAMP)), Value::Int(1_357_095_845_678)),
        (Field::new("raw", Schema::new(Kind::Bytes)), Value::Bytes(vec![0, 255].into())),
        (
            Field::new("tags", Schema::new(Kind::Array(Schema::new(Kind::String).into()))),
            Value::Array(vec![Value::text("x")]),
        ),
        (
            Field::new(
                "sizes",
                Schema::new(Kind::Map(Schema::new(Kind::String).into(), Schema::new(Kind::Float32).into())),
            ),
            Value::Map(vec![(Value::text("k"), Value::Float(1.5))]),
        ),
    ];
    let (fields, values) = fields.into_iter().unzip();
    (Schema::new(Kind::Struct(fields)).named("a-b.Envelope"), Value::Struct(values))
}

#[test]
fn every_format_encodes_what_it_defines() {
    let (schema, value) = example();
    for format in [SchemaType::Avro, SchemaType::Json, SchemaType::Protobuf] {
        let ((text, own), mut json) = (define(format, &schema, &Numbers::default()).unwrap(), Vec::new());
        let parsed = ottla_schema::Schema::parse(format, &text, &[]).unwrap();
        parsed.validate().unwrap();
        dialect(format).write(Some(&own), &value, &mut json).unwrap();
        assert!(5 < Serializer::new(1, &parsed).unwrap().serialize_text(&json).unwrap().len());
        let back = translate(&parsed, &[0]).unwrap();
        if format == SchemaType::Protobuf {
            let kinds: Vec<_> = back.fields().iter().map(|field| field.schema.kind.name()).collect();
            assert_eq!(kinds, ["struct", "struct", "string", "int64", "bytes", "array", "map"]);
        } else {
            assert_eq!(back, schema, "{text}");
        }
    }
}

#[test]
fn recursion_and_unions_become_json_text() {
    let text = r#"{"type":"record","name":"N","fields":[{"name":"next","type":["null","N"]},{"name":"any","type":["int","string"]}]}"#;
    let schema = translate(&ottla_schema::Schema::parse(SchemaType::Avro, text, &[]).unwrap(), &[]).unwrap();
    assert!(schema.fields().iter().all(|field| *field.schema == crate::json_text()));
}

fn from_avro(text: &str) -> Schema {
    translate(&ottla_schema::Schema::parse(SchemaType::Avro, text, &[]).unwrap(), &[]).unwrap()
}

fn to_avro(schema: &Schema) -> String {
    define(SchemaType::Avro, schema, &Numbers::default()).unwrap().0
}

#[test]
fn an_avro_decimal_keeps_its_precision() {
    let digits = |text: &str| {
        let schema = from_avro(text);
        (stated_precision(&schema), schema.scale())
    };
    for precision in [10, 64, 76] {
        let text = format!(r#"{{"type":"bytes","logicalType":"decimal","precision":{precision},"scale":2}}"#);
        assert_eq!(digits(&text), (Some(precision), Some(2)));
    }
    assert_eq!(digits(&to_avro(&Schema::decimal(2))), (None, Some(2)));
    for (scale, expected) in [(-2, 0), (5, 5)] {
        let schema = Digits { precision: 3, scale }.stated_in(Schema::decimal(scale));
        assert_eq!(digits(&to_avro(&schema)), (Some(5), Some(expected)));
    }
}

#[test]
fn avro_times_keep_their_unit_and_zone() {
    for (temporal, name) in AVRO_NAMES {
        let base = if temporal.schema().kind == Kind::Int32 { "int" } else { "long" };
        let schema = from_avro(&format!(r#"{{"type":"{base}","logicalType":"{name}"}}"#));
        assert_eq!(Temporal::of(&schema), Some(temporal));
        assert_eq!(schema, temporal.schema());
    }
    assert_eq!(from_avro(r#"{"type":"string","logicalType":"date"}"#), Schema::new(Kind::String));
}

#[test]
fn registered_avro_schemas_keep_their_text() {
    let micros = Schema::logical(Kind::Int64, "io.debezium.time.MicroTimestamp");
    assert_eq!(
        to_avro(&micros),
        r#"{"type":"long","connect.name":"io.debezium.time.MicroTimestamp","connect.version":1}"#
    );
    assert_eq!(
        to_avro(&Schema::decimal(2)),
        concat!(
            r#"{"type":"bytes","connect.name":"org.apache.kafka.connect.data.Decimal","connect.version":1,"#,
            r#""connect.parameters":{"scale":"2"},"logicalType":"decimal","precision":64,"scale":2}"#,
        )
    );
}

#[test]
fn an_avro_file_has_logical_types_and_takes_any_date() {
    let schema = Schema::new(Kind::Struct(vec![
        Field::new("day", Schema::logical(Kind::Int32, "io.debezium.time.Date")),
        Field::new("at", Schema::logical(Kind::Int64, "io.debezium.time.MicroTimestamp")),
        Field::new("price", Schema::decimal(2)),
    ]));
    let mut file = new_file(Container::Avro(Codec::None), &schema).unwrap();
    file.push(&Value::Struct(vec![Value::Int(6_000_000), Value::Int(1), Value::decimal("1.5", 2).unwrap()]))
        .unwrap();
    let content = file.finish().unwrap();
    for part in [r#""logicalType":"date""#, r#""logicalType":"local-timestamp-micros""#, r#""precision":38"#]
    {
        assert!(String::from_utf8_lossy(&content).contains(part), "{part}");
    }
}

/// Adds a version that must be compatible with the last, and returns the numbers of its fields.
fn evolve(versions: &mut Vec<ottla_schema::Schema>, fields: &[Field]) -> Vec<u32> {
    let mut numbers = Numbers::default();
    versions.iter().rev().for_each(|version| numbers.add_older(version));
    let schema = Schema::new(Kind::Struct(fields.to_vec()));
    let (text, _) = define(SchemaType::Protobuf, &schema, &numbers).unwrap();
    let parsed = ottla_schema::Schema::parse(SchemaType::Protobuf, &text, &[]).unwrap();
    if let Some(last) = versions.last() {
        assert!(parsed.check(last, Direction::Backward, Policy::Strict).is_empty(), "{text}");
    }
    assert!(as_registered(&schema, &parsed).is_some() || !text.contains("field_meta"), "{text}");
    let message = ottla_serde::wire::message_at(&parsed.descriptor().unwrap(), &[0]).unwrap();
    versions.push(parsed.normalized().unwrap());
    fields.iter().map(|field| message.get_field_by_name(&field.name).unwrap().number()).collect()
}

#[test]
fn a_protobuf_field_keeps_its_number() {
    let mut versions = Vec::new();
    let mut numbers_for = |names: &[&str]| {
        let fields: Vec<_> = names.iter().map(|name| Field::new(*name, Schema::new(Kind::String))).collect();
        evolve(&mut versions, &fields)
    };
    assert_eq!(numbers_for(&["id", "nickname", "diagnosis", "age"]), [1, 2, 3, 4]);
    assert_eq!(numbers_for(&["id", "diagnosis"]), [1, 3]);
    assert_eq!(numbers_for(&["id", "city", "nickname"]), [1, 5, 6]);
}

#[test]
fn a_protobuf_field_with_another_meaning_gets_a_new_number() {
    let unrecorded = "syntax = 'proto3'; message ConnectDefault1 { int64 at = 1; string price = 2; }";
    let mut versions = vec![ottla_schema::Schema::parse(SchemaType::Protobuf, unrecorded, &[]).unwrap()];
    let mut numbers_for = |at: Schema, scale: i64| {
        evolve(&mut versions, &[Field::new("at", at), Field::new("price", Schema::decimal(scale))])
    };
    let millis = Schema::logical(Kind::Int64, "io.debezium.time.Timestamp");
    let micros = Schema::logical(Kind::Int64, "io.debezium.time.MicroTimestamp");
    assert_eq!(numbers_for(millis.clone(), 2), [1, 2]);
    assert_eq!(numbers_for(micros.clone(), 2), [3, 2]);
    assert_eq!(numbers_for(micros, 4), [3, 4]);
    assert_eq!(numbers_for(Schema::new(Kind::Int32), 4), [5, 4]);
    assert_eq!(numbers_for(Schema::new(Kind::Int64), 4), [5, 4]);
    assert_eq!(numbers_for(millis, 4), [6, 4]);
}

#[test]
fn a_refusal_names_the_field_and_a_remedy() {
    let why = concat!(
        r#"the schema is incompatible with an earlier schema for subject "h.t-value", details: ["#,
        "{errorType:'MISSING_UNION_BRANCH', description:'at /fields/0/type/1: no branch of the field 'before' ",
        "reads the old type h.t.Value. To pass, keep a branch'}, ",
        "{errorType:'TYPE_MISMATCH', description:'at /fields/0/type/1/fields/1/type: the field 'before.v' ",
        "changes from decimal with scale 2 to decimal with scale 4. To pass, keep its type'}, ",
        "{oldSchemaVersion: 1}, {oldSchema: '{}'}]",
    );
    assert_eq!(
        refusal(why),
        "the registry refuses the records' new schema for h.t-value: the field 'before.v' changes from decimal \
         with scale 2 to decimal with scale 4. Write to a new topic (in a database source, set a new topic.prefix \
         and decimal.handling.mode=string), or exclude the table"
    );
}
