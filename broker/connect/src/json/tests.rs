//! Schemas and values survive JSON in every dialect.

use std::sync::Arc;

use proptest::{collection::vec, prelude::*};

use super::*;
use crate::data::{Data, Field, Kind, Schema, Value};

fn data() -> impl Strategy<Value = Data> {
    let of = |schema: Schema, value| Data::new(&Arc::new(schema), value);
    let leaf = prop_oneof![
        any::<bool>().prop_map(move |value| of(Schema::new(Kind::Boolean), Value::Bool(value))),
        any::<i64>().prop_map(move |value| of(Schema::new(Kind::Int64), Value::Int(value))),
        any::<f32>().prop_map(move |value| of(Schema::new(Kind::Float32), Value::Float(value.into()))),
        ".*".prop_map(move |text| of(Schema::new(Kind::String).named(&text), Value::text(text))),
        vec(any::<u8>(), 0..9)
            .prop_map(move |bytes| of(Schema::new(Kind::Bytes), Value::Bytes(bytes.into()))),
        (any::<i128>(), -3..40i64).prop_map(move |(digits, scale)| of(
            Schema::decimal(scale),
            Value::decimal(&format!("{digits}e{}", -scale), scale).unwrap()
        )),
        Just(of(Schema::new(Kind::Int8).optional(), Value::Null)),
    ];
    leaf.prop_recursive(3, 20, 4, move |inner| {
        prop_oneof![
            inner.clone().prop_map(move |item| of(
                Schema::new(Kind::Array(item.schema.unwrap())),
                Value::Array(vec![item.value; 2])
            )),
            (inner.clone(), inner.clone()).prop_map(move |(key, value)| of(
                Schema::new(Kind::Map(key.schema.unwrap(), value.schema.unwrap())),
                Value::Map(vec![(key.value, value.value)])
            )),
            vec(inner, 0..4).prop_map(move |all| {
                let (fields, values) = all
                    .into_iter()
                    .enumerate()
                    .map(|(at, data)| (Field::new(format!("\"{at}"), data.schema.unwrap()), data.value))
                    .unzip();
                of(Schema::new(Kind::Struct(fields)), Value::Struct(values))
            }),
        ]
    })
}

proptest! {
    #[test]
    fn data_is_read_as_it_was_written(data in data(), decimals in 0..3usize, has_latin1_bytes: bool) {
        let decimals = [Decimals::Base64, Decimals::Number, Decimals::Text][decimals];
        let (dialect, schema) = (Dialect { decimals, has_latin1_bytes, replaces_null: false }, data.schema.as_deref());
        let (mut text, mut definition) = (Vec::new(), Vec::new());
        dialect.write(schema, &data.value, &mut text).unwrap();
        write_schema(schema.unwrap(), None, dialect, &mut definition).unwrap();
        prop_assert_eq!(dialect.read(schema, str::from_utf8(&text).unwrap()), Ok(data.value));
        prop_assert_eq!(read_schema(str::from_utf8(&definition).unwrap()).ok(), data.schema);
    }
}

#[test]
fn a_value_that_does_not_fit_is_refused() {
    let schema = Schema::new(Kind::Struct(vec![
        Field::new("n", Schema::new(Kind::Int8)),
        Field::new("d", Schema::decimal(1).optional()),
    ]));
    for (text, why) in [
        (r#"{"n":"7"}"#, r#"field 'n': expected int8, but found "7""#),
        (r#"{"n":128}"#, "field 'n': expected int8, but found 128"),
        ("{}", "field 'n': expected int8, but found null"),
        (r#"{"n":1,"d":0.25}"#, "field 'd': expected bytes, but found 0.25"),
        (r#"{"n":1,"x":2}"#, "its schema has no field 'x'"),
    ] {
        assert_eq!(Dialect::default().read(Some(&schema), text), Err(crate::Error::record(why)));
    }
}

#[test]
fn nested_defaults_cannot_multiply() {
    let level = |inner| {
        format!(
            r#"{{"type":"array","field":"f","default":[{{}},{{}},{{}}],"items":{{"type":"struct","fields":[{inner}]}}}}"#
        )
    };
    let schema = (0..8).fold(String::new(), |inner, _| level(inner));
    assert!(read_schema(&schema).unwrap_err().to_string().contains("too many values"));
}
