//! Debezium's transforms, on change events without schemas. `.ci/connect` compares their schemas with Debezium's own.

use ottla_connect::{
    Config, Plugins, Result,
    data::{Data, Record},
    transforms::Chain,
};
use serde_json::{Value as Json, json};

use super::{converter, read};

const OUTBOX: &str = "outbox.EventRouter";
const LOGICAL_TABLE: &str = "ByLogicalTableRouter";
const UNWRAP: &str = "ExtractNewRecordState";
const TOPIC: &str = "shop.public.orders_1";
const EVENT_TIME: i64 = 1_000;

/// `settings` are separated by spaces.
fn chain(class: &str, settings: &str) -> Result<Chain> {
    let all = format!("type=io.debezium.transforms.{class} {settings}");
    let own = all.split_whitespace().map(|setting| setting.split_once('=').unwrap());
    let named = Vec::from_iter(own.map(|(name, value)| (format!("transforms.t.{name}"), value)));
    let config: Config =
        named.iter().map(|(name, value)| (name.as_str(), *value)).chain([("transforms", "t")]).collect();
    Chain::new(&Plugins::default(), &config)
}

fn record(value: &Json) -> Record {
    read(&json!({"topic": TOPIC, "key": {"id": 1}, "value": value, "headers": []}))
}

/// The event of an operation on `row`.
fn event(op: &str, row: &Json) -> Record {
    let (before, after) = if op == "d" { (row, &Json::Null) } else { (&Json::Null, row) };
    record(&json!({"before": before, "after": after, "source": {}, "op": op, "ts_ms": EVENT_TIME}))
}

fn tombstone() -> Record {
    record(&Json::Null)
}

fn apply(class: &str, settings: &str, record: Record) -> Result<Option<Record>> {
    chain(class, settings).unwrap().apply(record)
}

/// The record must be passed on.
fn applied(class: &str, settings: &str, record: Record) -> Record {
    apply(class, settings, record).unwrap().expect("the record is passed on")
}

/// The reason for which the record must be refused.
fn refusal(class: &str, settings: &str, record: Record) -> String {
    apply(class, settings, record).map(drop).unwrap_err().to_string()
}

fn json_of(data: &Data) -> Json {
    let bytes = converter("JsonConverter", false).encode(data).unwrap();
    bytes.map_or(Json::Null, |bytes| serde_json::from_slice(&bytes).unwrap())
}

fn headers_of(record: &Record) -> Json {
    record.headers.iter().map(|(name, data)| json!([&**name, json_of(data)])).collect()
}

/// A row of an outbox table.
fn message(payload: &str) -> Json {
    json!({"id": "e1", "aggregatetype": "order", "aggregateid": "7", "payload": payload, "type": "Paid", "at": 5, "shard": 2})
}

#[test]
fn an_insert_into_the_outbox_becomes_a_message() {
    for op in ["c", "r"] {
        let routed = applied(OUTBOX, "", event(op, &message(r#"{"total": 3}"#)));
        assert_eq!((&*routed.topic, routed.timestamp), ("outbox.event.order", Some(EVENT_TIME)));
        assert_eq!((json_of(&routed.key), json_of(&routed.value)), (json!("7"), json!(r#"{"total": 3}"#)));
        assert_eq!(headers_of(&routed), json!([["id", "e1"]]));
    }
}

#[test]
fn other_changes_of_the_outbox_are_no_messages() {
    for record in [event("u", &message("a")), event("d", &message("a")), tombstone()] {
        assert!(apply(OUTBOX, "", record).unwrap().is_none());
    }
    let why = refusal(OUTBOX, "table.op.invalid.behavior=fatal", event("u", &message("a")));
    assert!(why.contains("was updated"), "{why}");
    let why = refusal(OUTBOX, "", event("c", &json!({"id": 1})));
    assert!(why.contains("no column 'aggregatetype'"), "{why}");
}

#[test]
fn further_columns_of_the_outbox_go_where_they_are_placed() {
    let settings = "table.fields.additional.placement=type:header:kind,type:envelope,shard:partition \
        table.field.event.timestamp=at table.field.event.key=id route.by.field=type \
        route.topic.replacement=${routedByValue}.events";
    let routed = applied(OUTBOX, settings, event("c", &message("a")));
    assert_eq!((&*routed.topic, routed.partition, routed.timestamp), ("Paid.events", Some(2), Some(5)));
    assert_eq!(json_of(&routed.key), json!("e1"));
    assert_eq!(json_of(&routed.value), json!({"payload": "a", "type": "Paid"}));
    assert_eq!(headers_of(&routed), json!([["id", "e1"], ["kind", "Paid"]]));
    assert!(chain(OUTBOX, "table.fields.additional.placement=type:footer").is_err());
}

#[test]
fn a_payload_is_expanded_or_becomes_a_tombstone_on_request() {
    let (expand, delete) = ("table.expand.json.payload=true", "route.tombstone.on.empty.payload=true");
    for (settings, payload, wanted) in [
        (expand, r#"{"a": [1, 2], "b": {"c": "d"}, "e": null}"#, json!({"a": [1, 2], "b": {"c": "d"}})),
        (expand, "not JSON", json!("not JSON")),
        (delete, "", Json::Null),
        ("", "", json!("")),
    ] {
        let routed = applied(OUTBOX, settings, event("c", &message(payload)));
        assert_eq!(json_of(&routed.value), wanted, "{settings}: {payload}");
    }
}

#[test]
fn shards_share_a_topic_and_keep_their_keys_apart() {
    let shards = r"topic.regex=(.*)_\d topic.replacement=$1";
    for (settings, key) in [
        ("", json!({"id": 1, "__dbz__physicalTableIdentifier": TOPIC})),
        (
            r"key.field.name=shard key.field.regex=.*_(\d) key.field.replacement=$1",
            json!({"id": 1, "shard": "1"}),
        ),
        ("key.enforce.uniqueness=false", json!({"id": 1})),
    ] {
        // A tombstone must get the same key, or compaction would not remove the row.
        for record in [event("c", &json!({"id": 1})), tombstone()] {
            let value = json_of(&record.value);
            let routed = applied(LOGICAL_TABLE, &format!("{shards} {settings}"), record);
            assert_eq!(&*routed.topic, "shop.public.orders");
            assert_eq!((json_of(&routed.key), json_of(&routed.value)), (key.clone(), value), "{settings}");
        }
    }
    // The pattern has to match the whole name.
    let other = applied(LOGICAL_TABLE, "topic.regex=orders topic.replacement=all", tombstone());
    assert_eq!((&*other.topic, json_of(&other.key)), (TOPIC, json!({"id": 1})));
    assert!(chain(LOGICAL_TABLE, &format!("{shards} key.field.regex=.*")).is_err());
}

#[test]
fn the_former_settings_for_deletes_keep_their_meaning() {
    let rewritten = json!({"id": 1, "__deleted": "true"});
    // The values that are left of a delete event and its tombstone.
    for (settings, wanted) in [
        ("", json!([null])),
        ("drop.tombstones=true", json!([])),
        ("drop.tombstones=false", json!([null])),
        ("delete.handling.mode=drop", json!([])),
        ("delete.handling.mode=none", json!([null])),
        ("delete.handling.mode=none drop.tombstones=false", json!([null, null])),
        ("delete.handling.mode=rewrite", json!([rewritten])),
        ("delete.handling.mode=rewrite drop.tombstones=false", json!([rewritten, null])),
        ("delete.tombstone.handling.mode=drop drop.tombstones=false", json!([])),
    ] {
        let left = [event("d", &json!({"id": 1})), tombstone()]
            .into_iter()
            .filter_map(|record| apply(UNWRAP, settings, record).unwrap());
        assert_eq!(left.map(|record| json_of(&record.value)).collect::<Json>(), wanted, "{settings}");
    }
}

#[test]
fn an_unwrapped_row_is_routed_by_its_field() {
    let (settings, row) = ("route.by.field=region", json!({"id": 1, "region": "north"}));
    for (op, value) in [("c", &row), ("d", &Json::Null)] {
        let routed = applied(UNWRAP, settings, event(op, &row));
        assert_eq!((&*routed.topic, &json_of(&routed.value)), ("north", value));
    }
    let without = event("d", &json!({"id": 1, "region": null}));
    assert_eq!(applied(UNWRAP, settings, without.clone()).topic, without.topic);
}
