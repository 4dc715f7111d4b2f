//! Who can read a topic, by the ACLs of a cluster.

use ottla_client::link::{settings::USER_PREFIX, survey::Survey};
use ottla_core::acl::{Acl, EVERYONE, Operation, Permission, ResourceType, WILDCARD};

pub(super) fn is_on(acl: &Acl, topic: &str) -> bool {
    acl.resource_type == ResourceType::Topic && acl.covers(topic)
}

/// Whether the ACL is one of a link's own user.
pub(super) fn is_of_link(acl: &Acl) -> bool {
    acl.principal.strip_prefix("User:").is_some_and(|user| user.starts_with(USER_PREFIX))
}

/// Whether everybody may be able to read a topic.
pub(super) fn may_be_open(cluster: &Survey, topic: &str) -> bool {
    cluster
        .acls
        .as_ref()
        .is_none_or(|acls| cluster.may_be_open() && !acls.iter().any(|acl| is_on(acl, topic)))
}

/// Whether the ACL allows or denies reading a topic.
pub(super) fn decides(acl: &Acl, permission: Permission, topic: &str) -> bool {
    acl.permission == permission
        && matches!(acl.operation, Operation::Read | Operation::All)
        && is_on(acl, topic)
        && !is_of_link(acl)
}

/// Whether `wider` applies to every client to which `acl` does.
pub(super) fn includes(wider: &Acl, acl: &Acl) -> bool {
    [&*acl.principal, EVERYONE].contains(&&*wider.principal) && [&*acl.host, WILDCARD].contains(&&*wider.host)
}

/// Whether an ACL lets somebody read a topic who has no such grant among `others`.
pub fn exposes<'a>(acl: &Acl, topic: &str, others: impl IntoIterator<Item = &'a Acl>) -> bool {
    let grants = |acl: &Acl| decides(acl, Permission::Allow, topic);
    grants(acl) && !others.into_iter().any(|other| grants(other) && includes(other, acl))
}
