//! Finds the access that a promotion would bring back. A cluster that fails back still has the grants and users from before the
//! switch, also those that have been revoked at the source since.

use std::collections::BTreeSet;

use ottla_client::ClientError;
use ottla_core::{
    acl::{Acl, AclFilter, Permission, ResourceType},
    collect::{CollectTree, FromItems},
    controller::link_access::is_copied,
    env::Env,
    errors::ErrorCode,
};

use super::{link::Link, source::Source};

/// The most entries that are reported.
const LISTED_MAX: usize = 20;

/// Returns a sentence part for each grant and user that this cluster has and the source lacks, and for each denial that only
/// the source has, if the link fails back.
pub(super) async fn find<E: Env>(link: &Link<E>) -> Vec<String> {
    let image = link.common.replicas.image();
    let fails_back = link.following(&image).any(|(_, entry)| entry.is_adopted());
    let is_enforced = link
        .common
        .settings
        .latest()
        .config
        .get("authorizer.class.name")
        .is_some_and(|name| !name.is_empty());
    let Some(source) =
        link.source.as_ref().ok().filter(|_| fails_back && is_enforced && link.is_in_charge(&image))
    else {
        return Vec::new();
    };
    // The rights on the cluster itself belong to each cluster.
    let is_relevant = |acl: &Acl, permission| {
        acl.permission == permission
            && acl.resource_type != ResourceType::Cluster
            && is_copied(&image, &link.name, [&source.topics, &source.groups], acl)
    };
    let own = image.access().acls();
    let grants = Vec::from_iter(own.iter().filter(|acl| is_relevant(acl, Permission::Allow)));
    let is_open = link.common.settings.latest().config.boolean("allow.everyone.if.no.acl.found");
    if grants.is_empty() && !is_open {
        return Vec::new();
    }
    let (acls, users) = match read_source(source).await {
        Ok(found) => found,
        // A source without an authorizer has revoked nothing.
        Err(ClientError::Broker(ErrorCode::SecurityDisabled, _)) => return Vec::new(),
        Err(e) => return vec![format!("grants that cannot be compared ({})", source.explain(&e))],
    };
    let holders = BTreeSet::from_items(grants.iter().filter_map(|acl| acl.principal.strip_prefix("User:")));
    let deleted = holders
        .into_iter()
        .filter(|user| image.access().users().contains_key(*user) && !users.contains(*user));
    let revoked = grants.iter().filter(|acl| !acls.contains(acl)).map(|acl| format!("the ACL '{acl}'"));
    let denied =
        acls.iter().filter(|acl| is_relevant(acl, Permission::Deny) && !own.iter().any(|kept| kept == *acl));
    revoked
        .chain(denied.map(|acl| format!("what the source's ACL '{acl}' denies")))
        .chain(deleted.map(|user| format!("the user {user}")))
        .take(LISTED_MAX)
        .map(|one| format!("{one:.500}"))
        .collect()
}

async fn read_source<E: Env>(source: &Source<E>) -> Result<(BTreeSet<Acl>, BTreeSet<String>), ClientError> {
    let acls = source.client.describe_acls(&AclFilter::default()).await?;
    Ok((acls.into_iter().collect_tree(), source.client.list_users().await?.into_keys().collect_tree()))
}
