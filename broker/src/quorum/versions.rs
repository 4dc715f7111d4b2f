//! Tracks the format versions that controllers support. A controller-only node does not register, so its
//! version is known only from its fetch requests.

use ottla_core::{controller::records::Feature, env::Env, types::NodeId};

use super::Quorum;

impl<E: Env> Quorum<E> {
    /// Records the highest `ottla.version` that `node` supports.
    pub(crate) fn note_version(&self, node: NodeId, version_max: i16) {
        let may_rise = self.image().feature(Feature::VERSION) < Feature::VERSION_MAX;
        if may_rise && self.members().voters.nodes().any(|voter| voter == node) {
            self.state.lock().followers.versions.insert(node, version_max);
        }
    }

    /// Returns the controller-only voter whose highest known `ottla.version` is the lowest, and that version.
    pub(crate) fn oldest_voter(&self) -> Option<(NodeId, i16)> {
        let (image, members) = (self.image(), self.members());
        let (in_use, versions) = (image.feature(Feature::VERSION), &self.state.lock().followers.versions);
        let alone = members.voters.nodes().filter(|node| *node != self.node && image.broker(*node).is_none());
        let levels = alone.map(|node| (node, versions.get(&node).map_or(in_use, |most| in_use.max(*most))));
        levels.min_by_key(|(_, level)| *level)
    }
}
