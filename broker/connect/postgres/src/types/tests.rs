//! Values as Debezium 3.7 has written them for the same text, and as the sink writes them back.

use ottla_connect::{Config, data::Data, json::Dialect};
use proptest::prelude::*;

use super::*;

fn mapping(name: &str, modifier: i32) -> Mapping {
    let config = Config::from_iter([("time.precision.mode", "adaptive")]);
    let base = Mapping::of(name.trim_end_matches("[]"), modifier, &config).unwrap();
    if name.ends_with("[]") { base.array() } else { base }
}

fn written(Mapping { schema, .. }: &Mapping, value: &Value) -> String {
    let target = write::column_type(&Data::new(&schema.clone().into(), value.clone())).unwrap();
    write::text(Some(schema), value, &target).unwrap().unwrap()
}

#[test]
fn values_are_those_of_debezium() {
    for (name, modifier, text, json, back) in [
        ("numeric", (10 << 16) + 2 + 4, "-123.40", r#""z8w=""#, "-123.40"),
        ("numeric", -1, "1.500", r#"{"scale":1,"value":"Dw=="}"#, "1.5"),
        ("money", -1, "-$1,234.56", r#""/h3A""#, "-1234.56"),
        ("float4", -1, "1.1", "1.1", "1.1"),
        ("float8", -1, "-Infinity", r#""-Infinity""#, "-inf"),
        ("bytea", -1, "\\x00ff", r#""AP8=""#, "\\x00ff"),
        ("date", -1, "0044-03-15 BC", "-735160", "0044-03-15T00:00:00Z BC"),
        ("date", -1, "infinity", "2146033979", "infinity"),
        ("time", -1, "24:00:00", "86400000000", "24:00:00"),
        ("time", 3, "01:02:03.456", "3723456", "01:02:03.456"),
        ("timetz", -1, "01:02:03.45+02", r#""23:02:03.45Z""#, "23:02:03.45Z"),
        ("timestamp", -1, "2013-01-02 03:04:05.678901", "1357095845678901", "2013-01-02T03:04:05.678901Z"),
        (
            "timestamptz",
            3,
            "2013-01-02 01:04:05.67+00",
            r#""2013-01-02T01:04:05.670Z""#,
            "2013-01-02T01:04:05.670Z",
        ),
        (
            "timestamptz",
            -1,
            "0044-03-15 01:02:03+00 BC",
            r#""-0043-03-15T01:02:03.000000Z""#,
            "0044-03-15T01:02:03.000000Z BC",
        ),
        ("interval", -1, "P1Y2M3DT4H5M6.78S", "37091106780000", "37091106780000 microseconds"),
        ("interval", -1, "P-1DT-1.5S", "-86401500000", "-86401500000 microseconds"),
        ("bit", 10, "1000000011", r#""AwI=""#, "1000000011"),
        ("hstore", -1, r#""a"=>"1", "b"=>NULL"#, r#""{\"a\":\"1\",\"b\":null}""#, r#"{"a":"1","b":null}"#),
        (
            "text[]",
            -1,
            r#"{"a \"b",NULL,"NULL",""}"#,
            r#"["a \"b",null,"NULL",""]"#,
            r#"{"a \"b",NULL,"NULL",""}"#,
        ),
    ] {
        let (mapping, mut out) = (mapping(name, modifier), Vec::new());
        let value = mapping.form.read(text.into()).unwrap();
        Dialect::default().write(Some(&mapping.schema), &value, &mut out).unwrap();
        assert_eq!(
            (str::from_utf8(&out).unwrap(), &*written(&mapping, &value)),
            (json, back),
            "{name} {text}"
        );
    }
}

#[test]
fn what_an_event_cannot_hold_is_refused() {
    for (name, text) in [("int4[]", "{{1,2},{3,4}}"), ("date", "12000-01-01")] {
        assert_eq!(mapping(name, -1).form.read(text.into()), None, "{text}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(57), ..Default::default() })]

    #[test]
    fn any_text_survives_an_array(items in prop::collection::vec(prop::option::of(r#"[a{},"\\ NUL']{0,6}"#), 0..5)) {
        let (mapping, value) = (mapping("text[]", -1), Value::Array(items.into_iter().map(|item| item.map_or(Value::Null, Value::text)).collect()));
        prop_assert_eq!(mapping.form.read(written(&mapping, &value).into()), Some(value));
    }
}
