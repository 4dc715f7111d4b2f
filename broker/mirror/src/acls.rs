//! Copies the ACLs of topics, and deletes a copied one when its original is gone.
//!
//! Each copied ACL has a record beside the positions, which is written before the ACL is created. The target's other ACLs are left
//! alone.

use std::collections::{BTreeMap, BTreeSet};

use ottla_base::{collect::CollectTree, env::Env};
use ottla_client::{
    ClientError, ErrorCode,
    acl::{Acl, AclFilter, Operation, PatternType, Permission, ResourceType},
};
use serde::{Deserialize, Serialize};

use crate::entries::{Entries, EntryKey, store_entries};
use crate::flow::Flow;

const ACLS_AT_ONCE: usize = 1_000;

/// An ACL on a copy, and the cluster that it is from.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Key {
    cluster: String,
    copy: String,
    principal: String,
    host: String,
    operation: i8,
    permission: i8,
}

impl Key {
    fn new(cluster: &str, acl: &Acl) -> Key {
        Key {
            cluster: cluster.into(),
            copy: acl.name.to_string(),
            principal: acl.principal.to_string(),
            host: acl.host.to_string(),
            operation: acl.operation as i8,
            permission: acl.permission as i8,
        }
    }
}

#[derive(Serialize, Deserialize)]
struct Origin {
    topic: String,
}

impl EntryKey for Key {
    const CONNECTOR: &'static str = "ottla-acl";

    type Value = Origin;
}

/// As in MirrorMaker, write permissions are not copied.
fn for_copy(acl: Acl, copy: &str) -> Option<Acl> {
    let operation = match (acl.permission, acl.operation) {
        (Permission::Allow, Operation::Write) => return None,
        (Permission::Allow, Operation::All) => Operation::Read,
        (_, operation) => operation,
    };
    Some(Acl { name: copy.into(), operation, ..acl })
}

/// A denial by prefix or wildcard overrides the permissions that are copied. It covers only reading, or it could lock the mirror out.
fn denial_for_copy(acl: &Acl, topic: &str, copy: &str) -> Option<Acl> {
    let denies = acl.permission == Permission::Deny
        && matches!(acl.operation, Operation::Read | Operation::All)
        && acl.covers(topic);
    denies.then(|| Acl {
        name: copy.into(),
        pattern_type: PatternType::Literal,
        operation: Operation::Read,
        ..acl.clone()
    })
}

/// The ACLs that the copies should have, each with its source topic. `copies` has the name of each topic's copy.
fn wanted<'a>(originals: Vec<Acl>, copies: &BTreeMap<&'a str, &str>) -> BTreeMap<Acl, &'a str> {
    let mut wanted = BTreeMap::new();
    for acl in originals {
        if acl.pattern_type == PatternType::Literal && acl.name != "*" {
            let found = copies.get_key_value(&*acl.name);
            wanted.extend(found.and_then(|(topic, copy)| Some((for_copy(acl, copy)?, *topic))));
        } else {
            wanted.extend(
                copies.iter().filter_map(|(topic, copy)| Some((denial_for_copy(&acl, topic, copy)?, *topic))),
            );
        }
    }
    wanted
}

fn of_topics() -> AclFilter {
    AclFilter { resource_type: Some(ResourceType::Topic), ..Default::default() }
}

async fn update_target<E: Env>(flow: &Flow<E>, originals: Vec<Acl>) -> Result<(), ClientError> {
    let cluster = &flow.config().source.alias;
    let mut copied = Entries::<Key>::default();
    let mut reader = flow.positions_reader();
    reader.refresh(&mut copied).await?;
    copied.0.retain(|key, _| key.cluster == *cluster);
    // A copy outlasts its topic, and its place in the flow.
    let mut copies: BTreeMap<&str, &str> =
        copied.0.iter().map(|(key, origin)| (&*origin.topic, &*key.copy)).collect_tree();
    let topics = flow.topics().unwrap_or_default();
    copies.extend(topics.iter().map(|(name, topic)| (&**name, &*topic.target)));
    let wanted = wanted(originals, &copies);
    if wanted.is_empty() && copied.0.is_empty() {
        return Ok(());
    }
    let present: BTreeSet<Acl> = flow.target.describe_acls(&of_topics()).await?.into_iter().collect_tree();

    // A grant that the target has already may be from release 0.3.0, which has stored nothing. A denial may be the target's own.
    let own = wanted.iter().filter(|(acl, _)| acl.permission == Permission::Allow || !present.contains(acl));
    let new = own.map(|(acl, topic)| (Key::new(cluster, acl), Some(Origin { topic: (*topic).into() })));
    store_entries::<E, Key>(flow, new.filter(|(key, _)| !copied.0.contains_key(key)).collect()).await?;

    let kept: BTreeSet<Key> = wanted.keys().map(|acl| Key::new(cluster, acl)).collect_tree();
    let is_revoked = |key: &Key| copied.0.contains_key(key) && !kept.contains(key);
    // Access is narrowed first, so that no step allows more than the source did before or does now.
    for (created, deleted) in [(Permission::Deny, Permission::Allow), (Permission::Allow, Permission::Deny)] {
        let missing = wanted.keys().filter(|acl| acl.permission == created && !present.contains(acl));
        let revoked = present.iter().filter(|acl| {
            acl.permission == deleted
                && acl.pattern_type == PatternType::Literal
                && is_revoked(&Key::new(cluster, acl))
        });
        let missing = Vec::from_iter(missing.cloned());
        let revoked = Vec::from_iter(revoked.cloned().map(AclFilter::from));
        for chunk in missing.chunks(ACLS_AT_ONCE) {
            flow.target.create_acls(chunk).await?;
        }
        for chunk in revoked.chunks(ACLS_AT_ONCE) {
            flow.target.delete_acls(chunk).await?;
        }
    }
    let removals = copied.0.keys().filter(|key| is_revoked(key)).map(|key| (key.clone(), None)).collect();
    store_entries::<E, Key>(flow, removals).await
}

/// On the way back from a link, the ACLs that only the target has. They may have been revoked in the source since the switch.
#[derive(Default)]
pub(crate) struct Revived {
    only_in_target: Vec<Acl>,
    source: BTreeSet<Acl>,
}

impl Revived {
    /// A grant that lets somebody read a topic in the target, who may not in the source.
    pub(crate) fn exposing(&self, topic: &str) -> Option<&Acl> {
        self.only_in_target.iter().find(|acl| ottla_admin::links::exposes(acl, topic, &self.source))
    }
}

pub(crate) async fn revived<E: Env>(flow: &Flow<E>) -> Result<Revived, String> {
    if !flow.config().policy.is_way_back || flow.config().sync_acls.is_none() {
        return Ok(Revived::default());
    }
    let (source, target) = match (
        flow.source.describe_acls(&of_topics()).await,
        flow.target.describe_acls(&of_topics()).await,
    ) {
        (Ok(source), Ok(target)) => (source, target),
        (Err(ClientError::Broker(ErrorCode::SecurityDisabled, _)), _)
        | (_, Err(ClientError::Broker(ErrorCode::SecurityDisabled, _))) => return Ok(Revived::default()),
        (Err(e), _) => return Err(not_copied(&flow.at_source(&e))),
        (_, Err(e)) => return Err(not_copied(&flow.at_target(&e))),
    };
    let source: BTreeSet<Acl> = source.into_iter().collect_tree();
    let is_own = |acl: &Acl| {
        acl.principal
            .strip_prefix("User:")
            .is_some_and(|user| flow.target.security().scram_of(user).is_some())
    };
    let only_in_target = target.into_iter().filter(|acl| !source.contains(acl) && !is_own(acl)).collect();
    Ok(Revived { only_in_target, source })
}

fn not_copied(why: &str) -> String {
    format!("ACLs are not copied: {why}. To do without, set sync.topic.acls.enabled=false")
}

pub(crate) async fn copy_acls<E: Env>(flow: &Flow<E>) -> Vec<String> {
    let copy = async {
        let originals = flow.source.describe_acls(&of_topics()).await.map_err(|e| (flow.at_source(&e), e))?;
        Box::pin(update_target(flow, originals)).await.map_err(|e| (flow.at_target(&e), e))
    };
    match copy.await {
        Ok(()) | Err((_, ClientError::Broker(ErrorCode::SecurityDisabled, _))) => Vec::new(),
        Err((why, _)) => vec![not_copied(&why)],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_denial_by_prefix_covers_the_copy() {
        let deny = |operation, name| Acl {
            permission: Permission::Deny,
            ..Acl::allow("User:bob", operation, ResourceType::Topic, name)
        };
        let by_prefix = Acl { pattern_type: PatternType::Prefixed, ..deny(Operation::All, "sales.") };
        assert_eq!(
            denial_for_copy(&by_prefix, "sales.pay", "east.sales.pay"),
            Some(deny(Operation::Read, "east.sales.pay"))
        );
        assert_eq!(denial_for_copy(&by_prefix, "orders", "east.orders"), None);
    }
}
