//! All that an id stands for.

use std::sync::Arc;

use md5::{Digest, Md5};
use ottla_schema::{Reference, SchemaType};
use serde::Serialize;
use uuid::Uuid;

use super::{is_unset, metadata::Metadata, rules::RuleSet};

#[derive(Clone, Default, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Content {
    pub(crate) schema_type: SchemaType,
    #[serde(skip_serializing_if = "is_unset")]
    pub(crate) references: Vec<Reference>,
    #[serde(skip_serializing_if = "is_unset")]
    pub(crate) metadata: Option<Box<Metadata>>,
    #[serde(skip_serializing_if = "is_unset")]
    pub(crate) rule_set: Option<Box<RuleSet>>,
    #[serde(skip_serializing_if = "str::is_empty")]
    pub(crate) schema: Arc<str>,
}

impl Content {
    /// Confluent's fingerprint. It leaves out the type, and MD5 has collisions, so equal guids prove nothing.
    pub(crate) fn guid(&self) -> Uuid {
        let mut hash = Md5::new_with_prefix(&*self.schema);
        for reference in &self.references {
            hash = hash
                .chain_update(&reference.name)
                .chain_update(&reference.subject)
                .chain_update(reference.version.to_be_bytes());
        }
        self.metadata.iter().for_each(|metadata| metadata.digest(&mut hash));
        self.rule_set.iter().for_each(|rules| rules.digest(&mut hash));
        Uuid::from_bytes(hash.finalize().into())
    }

    pub(crate) fn property(&self, name: &str) -> Option<&str> {
        self.metadata.as_ref()?.properties.get(name).map(String::as_str)
    }
}
