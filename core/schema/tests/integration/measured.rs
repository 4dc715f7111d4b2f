//! Our answers beside those of Confluent's registry.

use std::collections::BTreeSet;

use ottla_schema::{
    Direction::{Backward, Forward},
    Policy::{Lenient, Strict},
    SchemaType,
};
use serde_json::Value;

use crate::{cases, parse};

fn text_difference(kind: SchemaType, case: &Value) -> Option<String> {
    let schema = match (parse(kind, case["in"].as_str().unwrap(), &[]), case["refused"] == true) {
        (Ok(schema), false) => schema,
        (Ok(_), true) => return Some("accepted".into()),
        (Err(why), is_expected) => return (!is_expected).then(|| why.to_string()),
    };
    let normalized = schema.normalized().map_or("refused".into(), |schema| schema.text().to_owned());
    let is_same = case["stored"] == schema.text()
        && *case.get("normalized").or(case.get("normalize")).unwrap_or(&case["stored"]) == normalized;
    (!is_same).then(|| format!("{:?}, normalized {normalized:?}", schema.text()))
}

fn verdict_difference(kind: SchemaType, case: &Value) -> Option<String> {
    let [new, old] = ["new", "old"].map(|key| {
        parse(kind, case[key].as_str().unwrap(), &[]).unwrap_or_else(|why| panic!("{case}: {why}"))
    });
    for (key, direction, policy) in [
        ("backward", Backward, Strict),
        ("forward", Forward, Strict),
        ("lenient_backward", Backward, Lenient),
        ("lenient_forward", Forward, Lenient),
    ] {
        let problems = new.check(&old, direction, policy);
        if case.get(key).is_some_and(|verdict| verdict != problems.is_empty()) {
            return Some(format!("{key}: {problems:?}"));
        }
    }
    let ours: BTreeSet<String> = new
        .check(&old, Backward, Strict)
        .iter()
        .map(|problem| problem.code.replace("NOT_COMPARABLE", "exception"))
        .collect();
    let theirs: BTreeSet<String> = serde_json::from_value(case["errors"].clone()).unwrap();
    // For a branch that does not fit, we also report the cause inside it.
    let has_causes = ["MISSING_UNION_BRANCH", "COMBINED_TYPE_SUBSCHEMAS_CHANGED"]
        .iter()
        .any(|code| theirs.contains(*code));
    (ours != theirs && !(has_causes && ours.is_superset(&theirs))).then(|| format!("{ours:?}"))
}

#[test]
fn all_measured_answers_match() {
    let difference = |(kind, case): (_, Value)| {
        let ours = if case.get("in").is_some() {
            text_difference(kind, &case)
        } else {
            verdict_difference(kind, &case)
        }?;
        Some(format!("{case}\n  ours: {ours}\n"))
    };
    let (units, differences): (Vec<String>, Vec<String>) = cases()
        .filter_map(difference)
        .partition(|text| text.contains("logicalType") && text.contains("TYPE_MISMATCH"));
    assert!(differences.is_empty(), "{} differ:\n{}", differences.len(), differences.concat());
    // Confluent's registry accepts another decimal scale and another unit of time, which give old bytes a new meaning.
    assert_eq!(units.len(), 2, "{}", units.concat());
    assert_eq!(cases().count(), 1_572);
}
