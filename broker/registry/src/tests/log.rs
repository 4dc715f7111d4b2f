//! The records of the topic: Confluent's format, damage, and compaction.

use std::collections::BTreeMap;

use ottla_harness::mutation::Mutator;
use proptest::prelude::*;

use super::Memory;

/// Each line has a key and a value.
fn load(lines: &'static str) -> Memory {
    let mut registry = Memory::default();
    for (key, value) in lines.trim().lines().map(|line| line.trim().split_once(' ').unwrap()) {
        registry.append((key.into(), (value != "null").then(|| value.into())));
    }
    registry
}

/// This is stored data: later releases have to read it.
const WRITTEN: &str = r#"
    {"keytype":"CONFIG","magic":0} {"normalize":true,"compatibilityLevel":"FULL"}
    {"keytype":"CONTEXT","tenant":"default","context":".c","magic":0} {"tenant":"default","context":".c"}
    {"keytype":"NOOP","magic":0,"ottla":"ids","context":".c"} {"id":1}
    {"keytype":"SCHEMA","subject":":.c:s","version":1,"magic":1} {"subject":":.c:s","version":1,"id":1,"schemaType":"AVRO","schema":"\"int\"","deleted":false}
    {"keytype":"MODE","subject":":.c:s","magic":0} {"subject":":.c:s","mode":"READWRITE"}
    {"keytype":"DELETE_SUBJECT","subject":":.c:s","magic":0} {"subject":":.c:s","version":1}
    {"keytype":"NOOP","magic":0,"ottla":"ids","context":".c"} {"id":1}
    {"keytype":"SCHEMA","subject":":.c:s","version":1,"magic":1} null
    {"keytype":"MODE","subject":":.c:s","magic":0} null"#;

#[test]
fn records_have_confluents_bytes() {
    let mut registry = Memory::default();
    registry.play(
        r#"
        PUT /config {"compatibility":"FULL","normalize":true}
        POST /subjects/:.c:s/versions {"schema":"'int'"}
        PUT /mode/:.c:s {"mode":"READWRITE"}
        DELETE /subjects/:.c:s
        DELETE /subjects/:.c:s?permanent=true"#,
    );
    assert_eq!(registry.log, load(WRITTEN).log);
    load(WRITTEN).compacted().play(r#"POST /subjects/:.c:s/versions {"schema":"'long'"} => {"id":2}"#);
}

#[test]
fn old_records_are_taken_over_and_stay_deleted() {
    let mut registry = load(
        r#"
        {"subject":"s","version":1,"magic":0,"keytype":"SCHEMA"} {"id":21,"x":1,"schema":"{ \"type\": \"int\" }"}
        {"keytype":"CONFIG","subject":null,"magic":0} {"compatibilityLevel":"NONE"}
        {"keytype":"SCHEMA","subject":"t","version":1,"magic":1} {"id":41,"schema":"\"long\"","deleted":true}
        {"keytype":"CLEAR_SUBJECT","subject":"t","magic":0} {"subject":"t"}"#,
    );
    registry.play(
        r#"
        POST /subjects/s/versions {"schema":"'int'"} => {"id":21,"schema":"{ 'type': 'int' }"}
        POST /subjects/s/versions {"schema":"'null'"} => {"id":42}
        DELETE /subjects/s
        DELETE /subjects/s?permanent=true
        DELETE /config"#,
    );
    registry.compacted().play(
        r#"
        GET /subjects?deleted=true => []
        GET /config => {"compatibilityLevel":"BACKWARD"}"#,
    );
}

#[test]
fn damaged_records_harm_nothing_even_after_compaction() {
    let mut registry = load(
        r#"
        {"keytype":"SCHEMA","subject":"s","version":1,"magic":1} {"id":1,"schema":"\"int\""}
        hello world
        {"keytype":"KEK","magic":0} {}
        {"keytype":"SCHEMA","subject":"s","version":1,"magic":1} {"id":1,"sch
        {"keytype":"SCHEMA","subject":"t","version":1,"magic":1} {"id":1,"schema":"\"null\""}
        {"keytype":"SCHEMA","subject":"s","version":2,"magic":1} {"id":5,"schemaType":"XML","schema":"<a/>"}
        {"keytype":"SCHEMA","subject":"c","version":1,"magic":1} {"id":2,"schema":"\"C\"","references":[{"name":"C","subject":"c","version":1}]}"#,
    );
    registry.play(
        r#"
        GET /schemas/ids/2?format=resolved => !42201
        POST /subjects/s/versions {"schema":"'long'"} => {"id":6,"version":3}"#,
    );
    registry.compacted().play(
        r#"
        GET /subjects => ["c","s"]
        GET /schemas/ids/1/schema => "int""#,
    );
}

#[test]
fn mutated_records_do_not_change_what_an_id_names() {
    let mut mutator = Mutator::default();
    for line in WRITTEN.trim().lines() {
        let mut registry = load(
            r#"{"keytype":"SCHEMA","subject":":.c:kept","version":1,"magic":1} {"id":1,"schema":"\"long\""}"#,
        );
        mutator.each(line.trim(), 1_000, |bytes| {
            let (key, value) = bytes.split_at(bytes.iter().position(|byte| *byte == b' ').unwrap_or(0));
            registry.append((key.to_vec().into(), Some(value.to_vec().into())));
        });
        registry.play(r#"GET /contexts/c/schemas/ids/1/schema => "long""#);
    }
}

fn request() -> impl Strategy<Value = String> {
    (0..10, "(:\\.c:)?[ab]", 1..5, any::<bool>()).prop_map(|(kind, subject, n, flag)| match kind {
        0..4 => format!(r#"POST /subjects/{subject}/versions {{"schema":"{{'type':'int','n':{n}}}"}}"#),
        4..6 => format!("DELETE /subjects/{subject}/versions/{n}?permanent={flag}"),
        6..9 => format!("DELETE /subjects/{subject}?permanent={flag}"),
        _ => format!(r#"PUT /mode/{subject} {{"mode":"{}"}}"#, if flag { "IMPORT" } else { "READWRITE" }),
    })
}

proptest! {
    #[test]
    fn compaction_changes_no_response_and_no_id_is_given_twice(requests in prop::collection::vec(request(), 80)) {
        const ALL: &str = "GET /schemas?subjectPrefix=:*:&deleted=true";
        let (mut steady, mut restarted, mut schemas) = (Memory::default(), Memory::default(), BTreeMap::new());
        for request in requests {
            let response = steady.call(&request);
            prop_assert_eq!(&restarted.call(&request), &response);
            restarted = restarted.compacted();
            prop_assert_eq!(restarted.call(ALL), steady.call(ALL));
            let first = schemas.entry((request.contains(":.c:"), response["id"].as_i64()));
            prop_assert_eq!(&*first.or_insert(response["schema"].clone()), &response["schema"]);
        }
    }
}

#[test]
fn avro_names_of_older_releases_stay_usable() {
    let mut registry = load(
        r#"{"keytype":"SCHEMA","subject":"old","version":1,"magic":1} {"subject":"old","version":1,"id":1,"schema":"{\"type\":\"record\",\"name\":\"V\",\"namespace\":\"shop-db.public\",\"fields\":[{\"name\":\"größe\",\"type\":\"int\"}]}"}"#,
    );
    let old =
        r#""schema":"{'type':'record','name':'shop-db.public.V','fields':[{'name':'größe','type':'int'}]}""#;
    registry.play(&format!(
        r#"
        POST /subjects/old/versions {{{old}}} => {{"id":1}}
        POST /subjects/old?normalize=true {{{old}}} => {{"version":1}}
        GET /schemas/ids/1/schema?format=resolved => {{"namespace":"shop-db.public"}}
        POST /subjects/user/versions {{"schema":"['shop-db.public.V']","references":[{{"name":"V","subject":"old","version":1}}]}}
        POST /subjects/old/versions {{"schema":"{{'type':'record','name':'shop_db.public.V','fields':[]}}"}} => {{"version":2}}
        POST /subjects/new/versions {{{old}}} => !42201
        PUT /config/new {{"validateNewSchemas":false}}
        POST /subjects/new/versions {{{old}}} => {{"id":1}}
        PUT /mode/:.copy: {{"mode":"IMPORT"}}
        POST /subjects/:.copy:old/versions {{{old},"id":7}} => {{"id":7}}"#
    ));
}
