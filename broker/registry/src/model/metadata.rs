//! Properties and tags that users attach to a schema.

use std::collections::{BTreeMap, BTreeSet};

use md5::{Digest, Md5};
use serde::{Deserialize, Serialize};

use super::{is_unset, nullable};

/// The property that makes a version number part of the content.
pub(crate) const VERSION: &str = "confluent:version";

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Metadata {
    #[serde(deserialize_with = "nullable", skip_serializing_if = "is_unset")]
    tags: BTreeMap<String, BTreeSet<String>>,
    #[serde(deserialize_with = "nullable", skip_serializing_if = "is_unset")]
    pub(crate) properties: BTreeMap<String, String>,
    #[serde(deserialize_with = "nullable", skip_serializing_if = "is_unset")]
    sensitive: BTreeSet<String>,
}

impl Metadata {
    /// For equal keys, the later layer wins.
    pub(crate) fn merged(layers: [&Option<Box<Metadata>>; 3]) -> Option<Box<Metadata>> {
        layers.into_iter().flatten().cloned().reduce(|mut all, later| {
            all.tags.extend(later.tags);
            all.properties.extend(later.properties);
            all.sensitive.extend(later.sensitive);
            all
        })
    }

    pub(super) fn digest(&self, hash: &mut Md5) {
        hash.update([1]);
        let tags = self.tags.iter().flat_map(|(path, tags)| [path].into_iter().chain(tags));
        tags.chain(self.properties.iter().flat_map(|(key, value)| [key, value]))
            .chain(&self.sensitive)
            .for_each(|text| hash.update(text));
    }
}
