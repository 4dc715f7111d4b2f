//! Two answers side by side. What a server draws itself is renamed by first appearance; of a message's text
//! only its presence counts; nothing else is left out.

use std::{
    collections::BTreeMap,
    time::{SystemTime, UNIX_EPOCH},
};

use crate::{
    batch,
    case::{Action, Case},
    connection::Answer,
    value::Value,
};

/// A difference between two answers to one step.
#[derive(Clone, Debug, PartialEq)]
pub struct Difference {
    /// The step.
    pub step: usize,
    /// The API that was asked; empty for bytes.
    pub api: String,
    /// The API's version.
    pub version: i16,
    /// The request's body.
    pub request: Value,
    /// Where in the answer: field names, indexes of lists left out.
    pub path: String,
    /// The reference's value there.
    pub reference: String,
    /// The other broker's value there.
    pub other: String,
}

/// Ends the path of a difference that arises because the reference found the largest timestamp in a deleted record.
pub(crate) const DELETED_MAXIMUM: &str = " (deleted maximum)";

/// The id that cases write for a topic that does not exist.
const NOBODYS_ID: [u8; 16] = 0x0123_4567_89ab_cdef_0123_4567_89ab_cdef_u128.to_be_bytes();

/// Ranges with delivery states from here on are no records. Ottla's nodes use them to tell each other what Kafka does not store.
const FIRST_OWN_STATE: i64 = 100;

/// Settings whose values are addresses and directories.
const OWN_SETTINGS: &[&str] =
    &["advertised.listeners", "controller.quorum.voters", "listeners", "log.dir", "log.dirs"];

/// Names for what one server drew in one case, by class.
#[derive(Clone, Default)]
struct Names(BTreeMap<&'static str, BTreeMap<String, usize>>);

impl Names {
    fn of(&mut self, class: &'static str, value: &Value) -> Value {
        let known = self.0.entry(class).or_default();
        let next = known.len();
        let number = *known.entry(value.to_string()).or_insert(next);
        Value::Text(format!("{class} #{number}"))
    }

    fn counts(&self) -> impl Iterator<Item = (&'static str, usize)> {
        self.0.iter().map(|(class, known)| (*class, known.len()))
    }

    fn normal(&mut self, field: &str, value: &Value, prefix: &str) -> Value {
        match (field, value) {
            ("topic_id", Value::Uuid(id)) if *id != [0; 16] && *id != NOBODYS_ID => self.of("topic", value),
            ("cluster_id", Value::Text(_)) => self.of("cluster", value),
            ("producer_id", Value::Int(0..)) => self.of("producer", value),
            ("session_id", Value::Int(1..)) => self.of("session", value),
            // A member's id, unless a case made it up.
            ("member_id" | "leader", Value::Text(id)) if !id.is_empty() && !is_given(id, prefix) => {
                self.of("member", value)
            }
            ("host", Value::Text(text)) if !text.is_empty() => Value::Text("a host".into()),
            ("port", Value::Int(1..)) => Value::Text("a port".into()),
            ("error_message" | "acknowledge_error_message" | "batch_index_error_message", Value::Text(_)) => {
                Value::Text("a text".into())
            }
            ("log_append_time_ms", Value::Int(0..)) => Value::Text("a time".into()),
            // A time that the server took; those that cases draw lie far from now.
            (
                "timestamp"
                | "last_fetch_timestamp"
                | "last_timestamp"
                | "last_caught_up_timestamp"
                | "transaction_start_time_ms"
                | "base_timestamp"
                | "max_timestamp",
                Value::Int(time),
            ) if is_now(*time) => Value::Text("a time".into()),
            ("responses", Value::List(items)) if has_topic_twice(items) => {
                // Kafka answers a topic that is asked for in many pieces in other pieces: what is said counts.
                let mut said: Vec<Value> = Vec::new();
                for item in items {
                    let topic = ["topic", "topic_id"].map(|f| item.get(f).map(|v| self.normal(f, v, prefix)));
                    let topic = Value::Text(format!("{topic:?}"));
                    for partition in item.items("partitions") {
                        let partition = self.normal("partitions", partition, prefix);
                        said.push(Value::List(vec![topic.clone(), partition]));
                    }
                }
                said.sort_by_key(Value::to_string);
                Value::List(said)
            }
            ("state_batches", Value::List(ranges)) => {
                let is_kafkas =
                    |range: &&Value| range.get("delivery_state").and_then(Value::int) < Some(FIRST_OWN_STATE);
                Value::List(ranges.iter().filter(is_kafkas).cloned().collect())
            }
            ("records", Value::Bytes(bytes)) => {
                let batches = batch::describe(bytes);
                self.normal("batches", &batches, prefix)
            }
            (_, Value::Struct(fields)) => {
                // Where a broker listens and keeps its files is its own.
                let own = value.get("name").and_then(Value::text);
                let is_own = own.is_some_and(|name| OWN_SETTINGS.contains(&name));
                // How far a quorum's log is, and in which epoch, tells of what its brokers went through.
                let is_quorum = ["current_voters", "log_end_offset"].iter().any(|f| value.get(f).is_some());
                let is_stamped = value.get("attributes").and_then(Value::int).is_some_and(|a| a & 8 != 0);
                let acquired = value.get("acquired_records");
                let fields = fields.iter().map(|(name, value)| match name.as_str() {
                    "records" if acquired.is_some() => {
                        (name.clone(), only_acquired(self.normal(name, value, prefix), acquired))
                    }
                    "high_watermark" | "leader_epoch" | "log_end_offset"
                        if is_quorum && value.int().is_some_and(|v| 0 < v) =>
                    {
                        (name.clone(), Value::Text("a place".into()))
                    }
                    "max_timestamp" if is_stamped => (name.clone(), Value::Text("a time".into())),
                    "value" if is_own && *value != Value::Null => {
                        (name.clone(), Value::Text("an address".into()))
                    }
                    _ => (name.clone(), self.normal(name, value, prefix)),
                });
                Value::Struct(fields.collect())
            }
            // Groups of other runs may still be about to end.
            ("groups", Value::List(items))
                if items.iter().any(|i| i.get("group_type").is_some())
                    || items.iter().any(|i| i.get("protocol_type").is_some()) =>
            {
                let group =
                    |i: &Value| i.get("group_id").and_then(Value::text).unwrap_or_default().to_owned();
                let mut mine: Vec<&Value> = items.iter().filter(|i| group(i).starts_with(prefix)).collect();
                mine.sort_by_key(|i| group(i));
                let mine = mine.into_iter().map(|i| self.normal("group", i, prefix));
                Value::List(mine.collect())
            }
            // The same holds for topics (2), groups (32) and transactional ids; the order is that of a hash map.
            ("config_resources" | "transaction_states", Value::List(items))
                if items.iter().all(|i| i.get("error_code").is_none()) =>
            {
                let is_foreign = |item: &&Value| {
                    let name =
                        item.get("resource_name").or(item.get("transactional_id")).and_then(Value::text);
                    let is_broker =
                        item.get("resource_type").is_some_and(|kind| !matches!(kind, Value::Int(2 | 32)));
                    !is_broker && !name.unwrap_or_default().starts_with(prefix)
                };
                let mine = items.iter().filter(|item| !is_foreign(item));
                let mut mine: Vec<Value> = mine.map(|item| self.normal("item", item, prefix)).collect();
                mine.sort_by_key(Value::to_string);
                Value::List(mine)
            }
            (_, Value::List(items)) => {
                // First appearances are those of the list by name: its order is compared by itself.
                let name = |at: &usize| {
                    let parts = [
                        "name",
                        "topic_name",
                        "group_id",
                        "group_instance_id",
                        "metadata",
                        "member_metadata",
                    ];
                    parts.map(|part| items[*at].get(part).map(Value::to_string))
                };
                let mut order: Vec<usize> = (0..items.len()).collect();
                order.sort_by_key(name);
                let mut normal = vec![Value::Null; items.len()];
                for at in order {
                    normal[at] = self.normal(field, &items[at], prefix);
                }
                let is_deleted = field == "responses" && items.iter().all(|i| i.get("error_code").is_some());
                if is_deleted
                    || ["subscribed_topic_names", "unknown_state_filters", "credential_infos", "values"]
                        .contains(&field)
                {
                    // Kafka shuffles what it deleted, what members read, credentials, quotas, and what it does not know.
                    normal.sort_by_key(Value::to_string);
                }
                Value::List(normal)
            }
            (_, Value::Text(text)) => Value::Text(text.replace(prefix, "~")),
            _ => value.clone(),
        }
    }
}

/// Drops the batches of a ShareFetch response that have no acquired record. Kafka also sends those in between; clients skip them.
fn only_acquired(batches: Value, acquired: Option<&Value>) -> Value {
    let (Value::List(all), Some(Value::List(ranges))) = (&batches, acquired) else { return batches };
    let int = |value: &Value, field: &str| value.get(field).and_then(Value::int).unwrap_or(-1);
    let is_acquired = |batch: &&Value| {
        let first = int(batch, "base_offset");
        let last = first + int(batch, "last_offset_delta");
        first < 0
            || ranges
                .iter()
                .any(|range| int(range, "first_offset") <= last && first <= int(range, "last_offset"))
    };
    Value::List(all.iter().filter(is_acquired).cloned().collect())
}

/// Returns the key of a topic in a fetch's answer: its name and its id.
fn topic_key(item: &Value) -> String {
    format!("{:?} {:?}", item.get("topic"), item.get("topic_id"))
}

/// Whether an answer to a fetch has a topic more than once.
fn has_topic_twice(items: &[Value]) -> bool {
    let mut seen = std::collections::BTreeSet::new();
    items.iter().any(|item| item.get("partitions").is_some() && !seen.insert(topic_key(item)))
}

/// Whether a case gave a member this id.
fn is_given(id: &str, prefix: &str) -> bool {
    id.strip_prefix(prefix).is_some_and(|rest| matches!(rest, "x" | "y"))
}

/// Whether a timestamp lies within an hour of now.
fn is_now(time_ms: i64) -> bool {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |d| d.as_millis() as i64);
    now.abs_diff(time_ms) < 3_600_000
}

/// Compares the answers of two runs of a case; `names` are the prefixes that the runs had.
pub fn compare(
    case: &Case,
    reference: &[Option<Answer>],
    other: &[Option<Answer>],
    names: (&str, &str),
) -> Vec<Difference> {
    let (mut ours, mut theirs) = (Names::default(), Names::default());
    let mut differences = Vec::new();
    let mut deletions: Vec<Value> = Vec::new();
    for (step, (a, b)) in reference.iter().zip(other).enumerate() {
        let (Some(a), Some(b)) = (a, b) else { continue };
        let (api, version, request) = match &case.steps[step].action {
            Action::Ask { api, version, body, .. } => (api.clone(), *version, body.clone()),
            Action::Wait => owner(case, step),
            Action::Raw(_) => (String::new(), -1, Value::Null),
        };
        let mut add = |path: String, reference: String, other: String| {
            let (api, request) = (api.clone(), request.clone());
            differences.push(Difference { step, api, version, request, path, reference, other });
        };
        match (a, b) {
            (Answer::Reply(a, a_ms), Answer::Reply(b, b_ms)) => {
                let before = (ours.clone(), theirs.clone());
                let mut a = ours.normal("", a, names.0);
                let b = theirs.normal("", b, names.1);
                match api.as_str() {
                    "DeleteRecords" => deletions.push(a.clone()),
                    "ListOffsets" => mark_deleted_maxima(&mut a, &b, &request, &deletions),
                    _ => {}
                }
                difference(&a, &b, "", &mut add);
                // An id that only one broker showed is a difference of this step. It must not shift the numbers of later ids.
                if !ours.counts().eq(theirs.counts()) {
                    (ours, theirs) = before;
                }
                let waits = request.get("max_wait_ms").and_then(Value::int).unwrap_or(0);
                // Kafka does not always wake a ShareFetch for released records, and then delivers them when the wait ends.
                let is_kafka_late = api == "ShareFetch" && *b_ms < *a_ms;
                // A long poll ends when its time is over, or at once.
                if 300 <= waits
                    && !is_kafka_late
                    && (waits as u64 / 2 <= *a_ms) != (waits as u64 / 2 <= *b_ms)
                {
                    add("the time it took".into(), format!("{a_ms} ms"), format!("{b_ms} ms"));
                }
            }
            // Report an undecodable answer even if both brokers gave it: the mistake is this tool's.
            (a @ Answer::Undecodable(_), b) => add("the answer".into(), kind(a), kind(b)),
            (a, b) if kind(a) != kind(b) => add("the answer".into(), kind(a), kind(b)),
            _ => {}
        }
    }
    differences
}

/// Appends [`DELETED_MAXIMUM`] to the field names of each ListOffsets partition for which the reference found the largest
/// timestamp in a deleted record, and the other broker found a later record or none.
///
/// `deletions` are the reference's earlier DeleteRecords responses, which a [`Difference`] does not carry.
fn mark_deleted_maxima(reference: &mut Value, other: &Value, request: &Value, deletions: &[Value]) {
    const MAX_TIMESTAMP: i64 = -3;
    let Some(Value::List(topics)) = reference.get_mut("topics") else { return };
    for topic in topics {
        let Some(name) = topic.get("name").cloned() else { continue };
        let Some(Value::List(partitions)) = topic.get_mut("partitions") else { continue };
        for partition in partitions {
            let found = ["partition_index", "offset", "timestamp"]
                .map(|field| partition.get(field).and_then(Value::int));
            let [Some(index), Some(offset @ 0..), Some(timestamp)] = found else { continue };
            let int = |message: &Value, field: &str| partition_field(message, &name, index, field);
            let is_deleted = deletions.iter().any(|deletion| int(deletion, "low_watermark") > Some(offset));
            let is_later_or_none = match (int(other, "offset"), int(other, "timestamp")) {
                (Some(-1), Some(-1)) => true,
                (Some(other_offset), Some(other_timestamp)) => {
                    other_offset > offset && other_timestamp <= timestamp
                }
                _ => false,
            };
            if int(request, "timestamp") == Some(MAX_TIMESTAMP)
                && is_deleted
                && is_later_or_none
                && let Value::Struct(fields) = partition
            {
                for (field, _) in fields {
                    if matches!(field.as_str(), "timestamp" | "offset" | "leader_epoch") {
                        field.push_str(DELETED_MAXIMUM);
                    }
                }
            }
        }
    }
}

/// Returns an integer field of one partition in a ListOffsets or DeleteRecords message.
fn partition_field(message: &Value, name: &Value, index: i64, field: &str) -> Option<i64> {
    message.items("topics").iter().filter(|topic| topic.get("name") == Some(name)).find_map(|topic| {
        let is_it = |p: &&Value| p.get("partition_index").and_then(Value::int).unwrap_or(0) == index;
        let partition = topic.items("partitions").iter().find(is_it)?;
        partition.get(field)?.int()
    })
}

/// The request that a later `wait` reads the answer of: the last one of the connection that was not waited for.
fn owner(case: &Case, step: usize) -> (String, i16, Value) {
    let on = &case.steps[step].on;
    let asked = case.steps[..step].iter().rev().filter(|s| s.on == *on).find_map(|s| match &s.action {
        Action::Ask { api, version, body, .. } => Some((api.clone(), *version, body.clone())),
        Action::Wait | Action::Raw(_) => None,
    });
    asked.unwrap_or((String::new(), -1, Value::Null))
}

fn kind(answer: &Answer) -> String {
    match answer {
        Answer::Reply(..) => "a response".into(),
        other => other.to_string(),
    }
}

fn difference(a: &Value, b: &Value, path: &str, add: &mut impl FnMut(String, String, String)) {
    match (a, b) {
        (Value::Struct(a_fields), Value::Struct(b_fields)) => {
            let code = |v: &Value| v.get("error_code").cloned();
            if code(a) != code(b) {
                // The fields beside an error code follow from it, and are not compared.
                let text = |v: &Value| code(v).map_or_else(String::new, |code| code.to_string());
                let path = if path.is_empty() { String::new() } else { format!("{path}.") };
                return add(format!("{path}error_code"), text(a), text(b));
            }
            let setting = a.get("name");
            for ((name, a), (_, b)) in a_fields.iter().zip(b_fields) {
                let path = match setting {
                    _ if path.is_empty() => name.clone(),
                    Some(setting) if name == "value" || name == "read_only" => {
                        format!("{path}.{name} {setting}")
                    }
                    _ => format!("{path}.{name}"),
                };
                difference(a, b, &path, add);
            }
        }
        (Value::List(a), Value::List(b)) if is_reordered(a, b) => {
            add(format!("{path} (order)"), keys(a).join(", "), keys(b).join(", "));
            for item in a {
                let same = b.iter().find(|i| key(i) == key(item)).expect("both have the same keys");
                difference(item, same, path, add);
            }
        }
        (Value::List(a), Value::List(b)) if a.len() == b.len() => {
            a.iter().zip(b).for_each(|(a, b)| difference(a, b, path, add));
        }
        (Value::List(a), Value::List(b))
            if [a, b].iter().all(|l| l.iter().all(|i| i.get("name").is_some())) =>
        {
            for (list, rest, [reference, other]) in
                [(a, b, ["listed", "not listed"]), (b, a, ["not listed", "listed"])]
            {
                let names = list.iter().filter_map(|item| item.get("name"));
                for name in names.filter(|name| rest.iter().all(|item| item.get("name") != Some(*name))) {
                    add(format!("{path} {name}"), reference.into(), other.into());
                }
            }
            for item in a {
                if let Some(same) = b.iter().find(|i| i.get("name") == item.get("name")) {
                    difference(item, same, path, add);
                }
            }
        }
        (a, b) if a != b => add(path.to_owned(), a.to_string(), b.to_string()),
        _ => {}
    }
}

/// Returns the key of an item of a list: its name, or else the fields that identify it.
fn key(item: &Value) -> Option<String> {
    if let Some(name @ Value::Text(_)) = item.get("name") {
        return Some(name.to_string());
    }
    let names = [
        "name",
        "topic",
        "topic_name",
        "topic_id",
        "partition_index",
        "index",
        "partition",
        "group_id",
        "member_id",
    ];
    let found: Vec<String> = names.iter().filter_map(|n| item.get(n).map(Value::to_string)).collect();
    (!found.is_empty()).then(|| found.join(" "))
}

fn keys(list: &[Value]) -> Vec<String> {
    list.iter().filter_map(key).collect()
}

/// Whether two lists have the same items by name, each once, in another order.
fn is_reordered(a: &[Value], b: &[Value]) -> bool {
    let (a_keys, b_keys) = (keys(a), keys(b));
    let sorted = |keys: &[String]| keys.iter().cloned().collect::<std::collections::BTreeSet<_>>();
    a_keys.len() == a.len()
        && a_keys != b_keys
        && sorted(&a_keys).len() == a.len()
        && b.len() == a.len()
        && sorted(&a_keys) == sorted(&b_keys)
}

/// Error codes in an answer, wherever they stand.
pub fn error_codes(answer: &Answer) -> Vec<i64> {
    let mut codes = Vec::new();
    if let Answer::Reply(value, _) = answer {
        value.walk(&mut |v| codes.extend(v.get("error_code").and_then(Value::int)));
    }
    codes
}
