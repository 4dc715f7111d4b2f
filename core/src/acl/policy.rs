//! The part of authorization that comes from a node's configuration.

use std::collections::BTreeSet;

use super::index::Requester;
use crate::{collect::CollectTree, types::NodeId};

/// The setting that binds node ids to principals.
pub const NODE_PRINCIPAL: &str = "ottla.node.principal";

/// Whether a node enforces ACLs, and who is exempt.
#[derive(Clone, Debug, Default)]
pub struct Policy {
    is_enforced: bool,
    super_users: BTreeSet<String>,
    allows_without_acl: bool,
    /// What comes before and after the node id in a node's principal.
    node_principal: Option<(String, String)>,
}

impl Policy {
    /// Reads the policy from a node's settings.
    pub fn read<'a>(setting: impl Fn(&str) -> Option<&'a str>) -> Policy {
        let get = |name| setting(name).unwrap_or_default();
        Policy {
            is_enforced: !get("authorizer.class.name").is_empty(),
            // Distinguished names contain commas.
            super_users: get("super.users").split(';').map(|user| user.trim().to_owned()).collect_tree(),
            allows_without_acl: get("allow.everyone.if.no.acl.found").eq_ignore_ascii_case("true"),
            node_principal: get(NODE_PRINCIPAL).split_once("{id}").map(|(a, b)| (a.into(), b.into())),
        }
    }

    /// Whether the node has an authorizer.
    pub fn is_enforced(&self) -> bool {
        self.is_enforced
    }

    /// Applies this policy to a principal that connects from `host`.
    pub fn requester(&self, principal: &str, host: &str) -> Requester {
        let mut requester = Requester::new(principal, host);
        requester.is_unrestricted =
            !self.is_enforced || self.super_users.contains(principal) || self.node_of(principal).is_some();
        requester.is_allowed_without_acl = self.allows_without_acl;
        requester
    }

    /// Does the same for a principal that belongs to the groups with these names.
    pub fn member(&self, principal: &str, groups: &[String], host: &str) -> Requester {
        let mut requester = self.requester(principal, host);
        requester.groups = groups.iter().map(|name| format!("Group:{name}")).collect();
        requester.is_unrestricted |= requester.groups.iter().any(|group| self.super_users.contains(group));
        requester
    }

    /// Whether `principal` may act as some node. It also needs `ClusterAction`.
    pub fn may_be_any_node(&self, principal: &str) -> bool {
        self.node_principal.is_none() || self.node_of(principal).is_some()
    }

    /// Whether `principal` may use the id `node`. It also needs `ClusterAction`.
    pub fn may_be_node(&self, principal: &str, node: NodeId) -> bool {
        self.node_principal.is_none() || self.node_of(principal) == Some(node)
    }

    fn node_of(&self, principal: &str) -> Option<NodeId> {
        let (before, after) = self.node_principal.as_ref()?;
        let id = principal.strip_prefix(before)?.strip_suffix(after)?;
        let is_canonical = id == "0" || id.starts_with(|c| matches!(c, '1'..='9'));
        id.parse().ok().filter(|_| is_canonical).map(NodeId)
    }
}
