//! The headers in which the source tells the sink what Debezium's events cannot express. Their values are JSON.

use ottla_connect::{
    Config,
    data::{Data, Record, Str, Value},
    json::Dialect,
};
use serde_json::Value as Json;

/// An object with a pair for each column whose value the event only approximates: PostgreSQL's text, and the text that the sink
/// would write for the approximation. The second shows whether something has changed the field on its way.
pub(crate) const EXACT: &str = "__ottla.exact";
/// An array of the columns of the type `char(n)`, whose trailing spaces do not count.
pub(crate) const PADDED: &str = "__ottla.padded";

/// The transforms that pass the columns of an event on as they are.
const KEEPING_COLUMNS: [&str; 7] = [
    "ExtractNewRecordState",
    "ByLogicalTableRouter",
    "RegexRouter",
    "TimestampRouter",
    "Filter",
    "InsertHeader",
    "InsertField",
];

/// The classes of a connector's transforms, without their packages and without `$Key` or `$Value`.
pub(crate) fn transforms(config: &Config) -> impl Iterator<Item = &str> {
    config.list("transforms").into_iter().map(|alias| {
        let class = config.text(&format!("transforms.{alias}.type")).rsplit('.').next().unwrap_or_default();
        class.split('$').next().unwrap_or_default()
    })
}

/// The first transform that may mask, remove or change a column. A header could reveal what that one hides.
pub(crate) fn changing_transform(config: &Config) -> Option<&str> {
    transforms(config).find(|class| !KEEPING_COLUMNS.contains(class))
}

pub(crate) fn header(name: &'static str, value: &Json) -> (Str, Data) {
    (Str::from_static(name), Data::schemaless(Value::text(value.to_string())))
}

/// The value of a header. The default converter has parsed it already.
pub(crate) fn read(record: &Record, name: &str) -> Option<Value> {
    match &record.headers.iter().find(|(own, _)| own == name)?.1.value {
        Value::String(text) => Dialect::default().read(None, text).ok(),
        parsed => Some(parsed.clone()),
    }
}

/// Whether a truncate event passes a connector's transforms.
pub(crate) fn keeps_truncates(config: &Config) -> bool {
    transforms(config)
        .all(|class| !["ExtractNewRecordState", "EventRouter", "ByLogicalTableRouter"].contains(&class))
}
