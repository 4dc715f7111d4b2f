//! What an instance copies, as its status tells the others.

use ottla_client::partitioner::murmur2;
use serde::{Deserialize, Serialize};

use crate::config::{FlowConfig, filter::Filter};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Selection {
    /// The id of the source cluster.
    pub(crate) source_cluster: String,
    /// A checksum of the settings that decide which topics and groups are copied, and under which names.
    digest: u32,
    /// `topics` and `topics.exclude`, if topics keep their names. Only the first lane has them, since they can be long.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    same_names: Option<[String; 2]>,
}

impl Selection {
    pub(crate) fn of(config: &FlowConfig, source_cluster: String, lane: i32) -> Selection {
        let same_names =
            (lane == 0 && config.policy.is_identity).then(|| config.topics.each_ref().map(Filter::text));
        Selection { source_cluster, digest: murmur2(config.selection().as_bytes()) as u32, same_names }
    }

    /// Whether two instances copy the same.
    pub(crate) fn agrees_with(&self, other: &Selection) -> bool {
        (&self.source_cluster, self.digest) == (&other.source_cluster, other.digest)
    }

    /// The filters of the topics that it copies without a prefix: those that it includes, and those that it excludes.
    pub(crate) fn same_names(&self) -> Option<[Filter; 2]> {
        let [included, excluded] = self.same_names.as_ref()?;
        Some([Filter::new(included).ok()?, Filter::new(excluded).ok()?])
    }
}
