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
        ("date", -1, "20231-01-05", "6669697", "20231-01-05T00:00:00Z"),
        (
            "timestamptz",
            -1,
            "10000-01-01 04:59:59+00",
            r#""+10000-01-01T04:59:59.000000Z""#,
            "10000-01-01T04:59:59.000000Z",
        ),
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
        let value = mapping.form.read(&text.into(), &mut Loss::Nothing);
        Dialect::default().write(Some(&mapping.schema), &value, &mut out).unwrap();
        assert_eq!(
            (str::from_utf8(&out).unwrap(), &*written(&mapping, &value)),
            (json, back),
            "{name} {text}"
        );
    }
}

#[test]
fn what_an_event_cannot_hold_is_reported() {
    for (name, text, expected) in [
        ("int4[]", "{{1,2},{3,4}}", Loss::Value),
        ("int4[]", "[0:1]={1,2}", Loss::Detail),
        ("text[]", r#"{"{{a}}"}"#, Loss::Nothing),
        ("numeric", "NaN", Loss::Value),
        ("numeric", "1.50", Loss::Notation),
        ("numeric", "150", Loss::Nothing),
        ("timestamp", "294276-12-31 23:59:59", Loss::Value),
        ("date", "5874897-12-31", Loss::Nothing),
        ("varbit", "0011", Loss::Detail),
        ("varbit", "11", Loss::Nothing),
        ("interval", "P1M", Loss::Detail),
        ("interval", "P178000000Y", Loss::Value),
        ("interval", "PT1H", Loss::Nothing),
        ("timetz", "01:00:00+02", Loss::Detail),
    ] {
        let mut loss = Loss::Nothing;
        mapping(name, -1).form.read(&text.into(), &mut loss);
        assert_eq!(loss, expected, "{text}");
    }
}

#[test]
fn a_value_that_its_column_would_change_is_refused() {
    for (value, target, fits) in [
        (Value::text("742"), "integer", true),
        (Value::text("00742"), "integer", false),
        (Value::Int(-1), "oid", false),
        (Value::text("[2024-01-01 10:00+02,)"), "tsrange", false),
        (Value::text("[2024-01-01 10:00,2024-01-02)"), "tsrange", true),
        (Value::text(" 7"), "integer", false),
        (Value::text("+4917"), "numeric", false),
        (Value::text("0.50"), "numeric", true),
        (Value::Float(1.1), "real", true),
        (Value::Float(1.000_000_01), "real", false),
        (Value::Int((1 << 53) + 1), "double precision", false),
        (Value::Int(190_001), "date", false),
        (Value::Int(1_500_000), "interval", false),
        (Value::text("{1,00742}"), "integer[]", false),
        (Value::text(r#"["2024-05-06 17:45:10",)"#), "daterange", false),
        (Value::text("2024-05-06T17:45:10.123456789Z"), "timestamp with time zone", false),
        (Value::text("2024-05-06 17:45:10"), "time without time zone", false),
        (Value::Array(vec![Value::text("01")]), "integer[]", false),
    ] {
        assert_eq!(write::text(None, &value, target).is_ok(), fits, "{value:?} as {target}");
    }
}

#[test]
fn copies_are_compared_by_value() {
    for (name, original, copy, is_same) in [
        ("money", "$1,234.50", "1234.5", true),
        ("numeric", "1.2345", "1.23", false),
        ("text", "00742", "742", false),
        ("date", "2024-05-06", "2024-05-06 00:00:00", true),
        ("timestamp", "2024-05-06 17:45:10", "2024-05-06", false),
        ("numeric[]", "{1.50,NULL}", "{1.5,NULL}", true),
        ("int4[]", "{{1},{2}}", "{1,2}", false),
        ("hstore", r#""a"=>"1""#, r#"{"a": "1"}"#, true),
    ] {
        assert_eq!(compare::is_same(&mapping(name, -1).form, original, copy), is_same, "{original}");
    }
}

proptest! {
    #[test]
    fn any_text_survives_an_array(items in prop::collection::vec(prop::option::of(r#"[a{},"\\ NUL']{0,6}"#), 0..5)) {
        let (mapping, value) = (mapping("text[]", -1), Value::Array(items.into_iter().map(|item| item.map_or(Value::Null, Value::text)).collect()));
        prop_assert_eq!(mapping.form.read(&written(&mapping, &value).into(), &mut Loss::Nothing), value);
    }
}

#[test]
fn a_date_whose_day_depends_on_the_server_is_ambiguous() {
    assert!(["03/04/2024", "3.4.2024 10:00", "24-03-13"].into_iter().all(super::fit::is_ambiguous_date));
    assert!(
        !["2024-03-04T10:11:12.5-03", "13/04/2024", "0003-04-05 BC"]
            .into_iter()
            .any(super::fit::is_ambiguous_date)
    );
}

#[test]
fn a_real_column_takes_only_the_doubles_that_it_holds_exactly() {
    let fits = |kind, number| write::text(Some(&Schema::new(kind)), &Value::Float(number), "real").is_ok();
    assert!(fits(Kind::Float64, 0.5) && fits(Kind::Float32, 0.1));
    assert!(!fits(Kind::Float64, 0.1));
}
