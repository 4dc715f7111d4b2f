//! Malformed and extreme schemas get an error. A panic or a stack overflow would end the broker beside the registry.

use base64::{Engine, prelude::BASE64_STANDARD};
use ottla_harness::mutation::Mutator;
use ottla_schema::{
    Direction::{Backward, Forward},
    Policy::Strict,
    Schema,
    SchemaType::{Avro, Json, Protobuf},
};

use crate::{cases, parse, references::RICH_PROTO};

/// Does all that a registry does with a schema, and returns whether it is valid.
fn exercise(text: &str, original: &Schema) -> bool {
    let Ok(schema) = Schema::parse(original.kind(), text, &[]) else { return false };
    for format in ["resolved", "serialized", "ignore_extensions"] {
        schema.formatted(format);
    }
    drop((schema.normalized(), schema.retagged(&mut |_, tags| tags.push("T".into()))));
    assert_eq!(
        schema.check(original, Backward, Strict).is_empty(),
        original.check(&schema, Forward, Strict).is_empty()
    );
    if schema.validate().is_err() {
        return false;
    }
    let again = parse(schema.kind(), schema.text(), &[]).expect("stored text is valid");
    assert_eq!((again.text(), again.identity()), (schema.text(), schema.identity()));
    true
}

#[test]
fn mutated_schemas_are_refused_or_stable() {
    let (mut mutator, mut accepted) = (Mutator::default(), 0);
    for (kind, case) in cases() {
        let text = case.get("in").unwrap_or(&case["new"]).as_str().unwrap();
        let Ok(original) = parse(kind, text, &[]) else { continue };
        let count = if case.get("in").is_some() { 200 } else { 15 };
        mutator.each(text, count, |bytes| {
            accepted += u32::from(exercise(&String::from_utf8_lossy(bytes), &original))
        });
    }
    assert!(1_000 < accepted, "only {accepted} inputs got past the parsers");
}

#[test]
fn mutated_descriptors_and_options_are_refused_or_stable() {
    let (mut mutator, original) = (Mutator::default(), parse(Protobuf, RICH_PROTO, &[]).unwrap());
    let encoded = BASE64_STANDARD.decode(original.formatted("serialized").unwrap().unwrap()).unwrap();
    mutator.parser(encoded, 2_000, |bytes| exercise(&BASE64_STANDARD.encode(bytes), &original));
    mutator.parser(RICH_PROTO, 1_000, |bytes| exercise(&String::from_utf8_lossy(bytes), &original));
}

#[test]
fn deep_nesting_is_refused_and_the_limit_fits_the_stack() {
    for (kind, [before, open, inner, close, after], most) in [
        (Avro, ["", r#"{"type":"array","items":"#, r#""int""#, "}", ""], 255),
        (Json, ["", r#"{"items":"#, "true", "}", ""], 255),
        (Protobuf, ["", "message M {", "", "}", ""], 31),
        (Protobuf, ["option (o) = ", "{a:", "1", "}", ";"], 30),
    ] {
        let nested =
            |levels| format!("{before}{}{inner}{}{after}", open.repeat(levels), close.repeat(levels));
        assert!(
            parse(kind, &nested(100_000), &[]).is_err_and(|why| why.to_string().contains("limit of")),
            "{open}"
        );
        assert!(exercise(&nested(most), &parse(kind, &nested(most), &[]).unwrap()));
    }
}

#[test]
fn long_tokens_fit_the_stack() {
    let text = format!("option java_package = '{}'; message M {{}}", "aé\\n".repeat(150_000));
    assert!(parse(Protobuf, &text, &[]).unwrap().formatted("serialized").unwrap().is_ok());
    assert!(parse(Json, &format!(r#"{{"pattern":"{}"}}"#, "(".repeat(100_000)), &[]).is_err());
}

#[test]
fn cycles_and_long_chains_end() {
    let cycle = r##"{"$ref":"#/$defs/a","$defs":{"a":{"$ref":"#/$defs/b"},"b":{"$ref":"#/$defs/a"}}}"##;
    assert!(parse(Json, cycle, &[]).is_err_and(|why| why.to_string().contains("cycle")));
    let links: String =
        (0..10_000).map(|n| format!(r##""{n}":{{"items":{{"$ref":"#/{}"}}}},"##, n + 1)).collect();
    let chain = parse(Json, &format!(r##"{{{links}"10000":true,"$ref":"#/0"}}"##), &[]).unwrap();
    assert_eq!(chain.check(&chain, Backward, Strict)[0].code, "NOT_COMPARABLE");
    let imports = [("a", "import 'b';"), ("b", "import 'a';")];
    assert!(parse(Protobuf, "import 'a';", &imports).unwrap().descriptor().is_err());
}

#[test]
fn a_default_with_exponentially_many_readings_is_refused() {
    let default = format!("{}1{}", r#"{"x":"#.repeat(100), "}".repeat(100));
    let inner = r#"{"type":"record","name":"B","fields":[{"name":"x","type":["A","B"]}]}"#;
    let text = format!(
        r#"{{"type":"record","name":"A","fields":[{{"name":"x","type":["A",{inner}],"default":{default}}}]}}"#
    );
    assert!(parse(Avro, &text, &[]).is_err_and(|why| why.to_string().contains("too complex")));
}

#[test]
fn schemas_that_would_overwhelm_a_library_do_not_reach_it() {
    let twice = "import 'google/protobuf/descriptor.proto'; message M { optional int32 x = 1; } option (b).x = 1; option (a) = 1; \
        extend google.protobuf.FileOptions { optional int32 a = 5000; optional M b = 5000; }";
    let fields: String =
        (1..4_000).map(|n| format!("reserved 1 to 9999; optional bool f{n} = {n};")).collect();
    for text in [twice, &format!("message M {{ {fields} }}")] {
        assert!(parse(Protobuf, text, &[]).unwrap().formatted("serialized").unwrap().is_err());
    }
    let old = parse(Json, r#"{"properties":{"a":{}}}"#, &[]).unwrap();
    for pattern in [r"(a\g<1>?\g<1>?\g<1>?)", "(((?=a)){999999}){999999}"] {
        let new = parse(Json, &serde_json::json!({ "patternProperties": { pattern: {} } }).to_string(), &[])
            .unwrap();
        assert_eq!(new.check(&old, Backward, Strict)[0].code, "NOT_COMPARABLE");
    }
}
