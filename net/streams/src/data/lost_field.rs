//! Finds a field that a stored row has and that its type would drop.
//!
//! A store's definition rules that out for the fields that [`shape`] can describe. The others only show in the rows.

use std::{any::TypeId, cell::RefCell, collections::BTreeMap};

use serde::{Serialize, de::DeserializeOwned};
use serde_json::Value;

use super::shape;

/// Whether a definition cannot describe all of the type.
fn has_hidden_parts<T: DeserializeOwned + 'static>() -> bool {
    thread_local!(static KNOWN: RefCell<BTreeMap<TypeId, bool>> = const { RefCell::new(BTreeMap::new()) });
    let id = TypeId::of::<T>();
    KNOWN.with_borrow(|known| known.get(&id).copied()).unwrap_or_else(|| {
        // A `Value` keeps every field.
        let is_hidden = id != TypeId::of::<Value>() && shape::is_incomplete::<T>();
        KNOWN.with_borrow_mut(|known| known.insert(id, is_hidden));
        is_hidden
    })
}

/// What a row contains. Only counts are kept, because sets and maps may have any order.
#[derive(Default)]
struct Contents {
    /// Each string, number and boolean, after the path of its field.
    scalars: Vec<(String, String)>,
    /// How often each path has a scalar.
    paths: BTreeMap<String, usize>,
    /// How often each scalar occurs.
    values: BTreeMap<String, usize>,
    /// How often each path has null or an empty list.
    blanks: BTreeMap<String, usize>,
}

impl Contents {
    fn of(json: &Value) -> Contents {
        let mut contents = Contents::default();
        contents.add("", json);
        contents
    }

    fn add(&mut self, path: &str, json: &Value) {
        match json {
            Value::Array(items) if !items.is_empty() => items.iter().for_each(|item| self.add(path, item)),
            Value::Null | Value::Array(_) => *self.blanks.entry(path.into()).or_default() += 1,
            Value::Object(fields) => {
                fields.iter().for_each(|(name, value)| self.add(&format!("{path}/{name}"), value))
            }
            _ => {
                // An integer may have become a float.
                let value = json.as_f64().map_or_else(|| json.to_string(), |number| number.to_string());
                *self.paths.entry(path.into()).or_default() += 1;
                *self.values.entry(value.clone()).or_default() += 1;
                self.scalars.push((path.into(), value));
            }
        }
    }

    /// Whether a field on the path is still written but has become blank, as one with `skip_deserializing` does.
    fn has_blanked(&self, before: &Contents, path: &str) -> bool {
        let ends = path.match_indices('/').map(|(end, _)| end).chain([path.len()]);
        ends.map(|end| &path[..end]).any(|field| before.blanks.get(field) < self.blanks.get(field))
    }
}

/// The path of a field of `stored` that `row`, which was decoded from it, has neither kept nor read under another name.
pub(super) fn find<T: Serialize + DeserializeOwned + 'static>(
    stored: &[u8],
    row: &T,
) -> serde_json::Result<Option<String>> {
    if !has_hidden_parts::<T>() {
        return Ok(None);
    }
    let kept = serde_json::to_vec(row)?;
    if kept == stored {
        return Ok(None);
    }
    let mut stored = serde_json::from_slice(stored)?;
    // The removal of such a field has changed the definition, and the user has accepted that.
    shape::remove_unknown_fields::<T>(&mut Vec::new(), &mut stored);
    let (before, after) = (Contents::of(&stored), Contents::of(&serde_json::from_slice(&kept)?));
    let lost = before.scalars.iter().find(|(path, value)| {
        after.paths.get(path) < before.paths.get(path)
            && after.values.get(value) < before.values.get(value)
            && !after.has_blanked(&before, path)
    });
    Ok(lost.map(|(path, _)| path.trim_start_matches('/').to_owned()))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use serde::{Deserialize, Serialize};

    use crate::{Data, Json};

    #[derive(Clone, Default, Serialize, Deserialize)]
    #[serde(default)]
    struct Totals {
        count: u8,
    }

    #[derive(Clone, Serialize, Deserialize)]
    #[serde(tag = "type", content = "content")]
    enum Adjacent {
        Sum(Totals),
    }

    #[derive(Clone, Serialize, Deserialize)]
    #[serde(tag = "type")]
    enum Tagged {
        Paid {
            #[serde(alias = "cents")]
            amount: Option<f64>,
            #[serde(default)]
            tags: BTreeSet<String>,
            #[serde(skip_deserializing)]
            cached: Option<u8>,
            #[serde(default)]
            totals: Totals,
        },
    }

    #[derive(Clone, Serialize, Deserialize)]
    #[serde(untagged)]
    enum Untagged {
        Full { id: u8, name: String },
        Short { id: u8 },
    }

    #[derive(Clone, Serialize, Deserialize)]
    struct Order {
        #[serde(default)]
        payments: Vec<Tagged>,
        owner: Option<Untagged>,
        last: Option<Adjacent>,
    }

    impl Json for Order {}

    #[test]
    fn a_stored_field_that_a_hidden_type_drops_is_named() {
        let rows = [
            (r#"{"payments":[{"type":"Paid","amount":1},{"type":"Paid","sum":1}]}"#, "payments/sum"),
            (r#"{"payments":[{"type":"Paid","sums":{"count":41}}]}"#, "payments/sums/count"),
            (r#"{"last":{"type":"Sum","content":{"number":41}}}"#, "last/content/number"),
            (r#"{"owner":{"id":1,"label":"a"}}"#, "owner/label"),
        ];
        for (row, field) in rows {
            let why = Order::decode_part(row.as_bytes(), true).err().expect(row).to_string();
            assert!(why.contains(&format!("the field {field},")), "{why}");
            assert!(Order::decode(row.as_bytes()).is_ok(), "input may have any fields");
        }
    }

    #[test]
    fn aliases_new_fields_nulls_and_accepted_removals_lose_nothing() {
        let rows = [
            r#"{"payments":[{"type":"Paid","cents":1,"tags":["b","a"],"cached":7,"gone":null}]}"#,
            r#"{"owner":{"id":1},"removed":{"inner":5}}"#,
        ];
        for row in rows {
            Order::decode_part(row.as_bytes(), true).expect(row);
        }
    }
}
