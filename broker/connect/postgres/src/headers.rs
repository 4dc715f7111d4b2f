//! The headers in which the source tells the sink what Debezium's events cannot express. Their values are JSON.

use ottla_connect::{
    Config,
    data::{Data, Record, Str, Value},
    json::Dialect,
};
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

/// An object with a pair for each column whose value the event only approximates: PostgreSQL's text, and the text that the sink
/// would write for the approximation. The second shows whether something has changed the field on its way. Both are
/// null if a transform may have to hide the value.
pub(crate) const EXACT: &str = "__ottla.exact";
/// An array of the columns of the type `char(n)`, whose trailing spaces do not count.
pub(crate) const PADDED: &str = "__ottla.padded";

/// A table's [`Signal`], as an array of its two times.
const SIGNAL: &str = "__ottla.signal";

/// What has happened to a table without an event. Each later event has it, so consumers get no record that Debezium would not send.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Signal {
    /// When the source has last read a `TRUNCATE`, or 0. No event from before that has a later timestamp.
    pub(crate) truncated_at: i64,
    /// When it has last found that its events leave copies wrong, or 0.
    pub(crate) gap_at: i64,
}

impl Signal {
    pub(crate) fn of(record: &Record) -> Signal {
        let Some(Value::Array(times)) = read(record, SIGNAL) else { return Signal::default() };
        match times[..] {
            [Value::Int(truncated_at), Value::Int(gap_at), ..] => Signal { truncated_at, gap_at },
            _ => Signal::default(),
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        *self == Signal::default()
    }

    pub(crate) fn header(self) -> (Str, Data) {
        header(SIGNAL, &json!([self.truncated_at, self.gap_at]))
    }

    /// A time for the next change, which is later than both even if the clock has gone back.
    pub(crate) fn next_time(self, now: i64) -> i64 {
        now.max(self.truncated_at + 1).max(self.gap_at + 1)
    }
}

/// What a connector's transforms do with a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Treatment {
    Kept,
    /// They may change it, or pass it on in another place.
    Unknown,
    /// They mask or remove it.
    Hidden,
}

pub(crate) fn treatment(config: &Config, column: &str) -> Treatment {
    let mut treatment = Treatment::Kept;
    for (alias, class) in config.list("transforms").into_iter().zip(transforms(config)) {
        let own = config.under(&format!("transforms.{alias}."));
        let lists = |names: &[&str]| names.iter().any(|name| own.list(name).contains(&column));
        let mentions = |word: &str| {
            own.iter().any(|(_, value)| value.split([',', ':', '.']).any(|part| part.trim() == word))
        };
        let has_include_list = ["include", "whitelist"].iter().any(|name| own.get(name).is_some());
        let is_for_keys = own.text("type").ends_with("$Key");
        treatment = treatment.max(match class {
            _ if KEEPING_COLUMNS.contains(&class) => Treatment::Kept,
            _ if mentions("before") || mentions("after") => Treatment::Unknown,
            "MaskField" if lists(&["fields"]) && !is_for_keys => Treatment::Hidden,
            "ReplaceField"
                if !is_for_keys
                    && (lists(&["exclude", "blacklist"])
                        || has_include_list && !lists(&["include", "whitelist"])) =>
            {
                Treatment::Hidden
            }
            "MaskField" | "ReplaceField" | "Cast" | "TimestampConverter" | "ValueToKey" | "HeaderFrom"
            | "DropHeaders" | "SetSchemaMetadata"
                if !mentions(column) =>
            {
                Treatment::Kept
            }
            _ => Treatment::Unknown,
        });
    }
    treatment
}

/// Whether the transforms may send the records of several tables to one topic, or those of one to several.
pub(crate) fn regroups(config: &Config) -> bool {
    transforms(config).any(|class| class.ends_with("Router"))
        || config.iter().any(|(name, _)| name.ends_with(".route.by.field"))
}

/// Whether the header converter can write these headers.
pub(crate) fn are_writable(config: &Config) -> bool {
    !config.text("header.converter").contains("ByteArray")
}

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

/// The first transform that may mask, remove or change a column.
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

#[cfg(test)]
mod tests {
    use super::{Treatment::*, *};

    #[test]
    fn only_the_columns_that_a_transform_names_lose_their_exact_text() {
        let config = Config::from_iter([
            ("transforms", "mask,rename"),
            ("transforms.mask.type", "MaskField$Value"),
            ("transforms.mask.fields", "owner"),
            ("transforms.rename.type", "ReplaceField$Value"),
            ("transforms.rename.renames", "rate:price"),
        ]);
        assert_eq!(
            ["owner", "rate", "period"].map(|column| treatment(&config, column)),
            [Hidden, Unknown, Kept]
        );
        let flatten = Config::from_iter([("transforms", "a"), ("transforms.a.type", "Flatten$Value")]);
        assert_eq!(treatment(&flatten, "period"), Unknown);
    }
}
