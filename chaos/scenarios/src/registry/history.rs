//! What the registries have told their clients, and the checks on it.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::Counts;

#[derive(Default)]
pub(super) struct History {
    schemas: BTreeMap<i64, String>,
    /// The id of each version of the subjects that are never deleted.
    versions: BTreeMap<(String, i64), i64>,
    /// The subjects whose permanent deletion was acknowledged. None is used again.
    pub(super) purged: BTreeSet<String>,
    pub(super) counts: Counts,
}

/// The prefix of the subjects that are never deleted.
pub(super) const LASTING: &str = "lasting-";

impl History {
    pub(super) fn highest_id(&self) -> i64 {
        self.schemas.last_key_value().map_or(0, |(id, _)| *id)
    }

    /// Checks a version in a response against all earlier responses.
    pub(super) fn observe(&mut self, found: &Value) -> Result<(), String> {
        let (Some(subject), Some(version), Some(id), Some(schema)) = (
            found["subject"].as_str(),
            found["version"].as_i64(),
            found["id"].as_i64(),
            found["schema"].as_str(),
        ) else {
            return Err(format!("an incomplete response: {found}"));
        };
        if let earlier = self.schemas.entry(id).or_insert_with(|| schema.into())
            && earlier != schema
        {
            return Err(format!("the id {id} names two schemas: {earlier} and {schema}"));
        }
        if subject.starts_with(LASTING)
            && let earlier = *self.versions.entry((subject.into(), version)).or_insert(id)
            && earlier != id
        {
            return Err(format!("version {version} of {subject} has two ids: {earlier} and {id}"));
        }
        Ok(())
    }

    /// Checks the final contents of a registry.
    pub(super) fn check_complete(&mut self, all: &[Value]) -> Result<(), String> {
        let (mut ids, mut uses, mut missing) = (BTreeMap::new(), BTreeSet::new(), self.versions.clone());
        for found in all {
            self.observe(found)?;
            let (subject, id) = (found["subject"].as_str().unwrap_or_default(), found["id"].as_i64());
            if *ids.entry(found["schema"].as_str()).or_insert(id) != id || !uses.insert((subject, id)) {
                return Err(format!("a schema was registered twice: {found}"));
            }
            if self.purged.contains(subject) {
                return Err(format!("the deleted subject {subject} is back"));
            }
            missing.remove(&(subject.into(), found["version"].as_i64().unwrap_or_default()));
        }
        missing.first_key_value().map_or(Ok(()), |((subject, version), id)| {
            Err(format!("version {version} of {subject}, id {id}, was acknowledged and is lost"))
        })
    }
}
