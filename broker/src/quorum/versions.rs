//! The releases of controllers. One without a broker does not register, so only its fetches tell what it reads.

use ottla_core::{controller::records::Feature, env::Env, types::NodeId};

use super::Quorum;

impl<E: Env> Quorum<E> {
    /// Notes the highest `ottla.version` that a node reads.
    pub(crate) fn note_version(&self, node: NodeId, version_max: i16) {
        if !self.image().is_finalized() && self.members().voters.nodes().any(|voter| voter == node) {
            self.state.lock().followers.versions.insert(node, version_max);
        }
    }

    /// A voter without a broker that is not known to read the newest formats, unless the cluster uses them already.
    pub(crate) fn older_voter(&self) -> Option<NodeId> {
        let (image, members) = (self.image(), self.members());
        let versions = &self.state.lock().followers.versions;
        let is_older = |node: &NodeId| versions.get(node).is_none_or(|most| *most < Feature::VERSION_MAX);
        let mut alone =
            members.voters.nodes().filter(|node| *node != self.node && image.broker(*node).is_none());
        alone.find(is_older).filter(|_| !image.is_finalized())
    }
}
