//! What an instance copies, as its status tells the others.

use ottla_admin::mirror_status::Selection;
use ottla_client::partitioner::murmur2;

use crate::config::{FlowConfig, filter::Filter};

pub(crate) fn of(config: &FlowConfig, source_cluster: String, lane: i32) -> Selection {
    let same_names =
        (lane == 0 && config.policy.is_identity).then(|| config.topics.each_ref().map(Filter::text));
    Selection { source_cluster, digest: murmur2(config.selection().as_bytes()) as u32, same_names }
}

/// The filters of the topics that it copies without a prefix: those that it includes, and those that it
/// excludes.
pub(crate) fn same_names(selection: &Selection) -> Option<[Filter; 2]> {
    let [included, excluded] = selection.same_names.as_ref()?;
    Some([Filter::new(included).ok()?, Filter::new(excluded).ok()?])
}
