//! Copies the source's ACLs and quotas, and finds the users that this cluster lacks.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use ottla_client::{ClientError, link::Operation};
use ottla_core::acl::{Acl, Permission, ResourceType};
use ottla_core::{
    acl::{ANONYMOUS, EVERYONE},
    collect::{CollectTree, FromItems},
    config::BrokerConfig,
    controller::link_access::{SourceAccess, changes, differences, is_copied, unprotected},
    env::Env,
    errors::ErrorCode,
    quota::Selector,
    types::Uuid,
};

use super::{commands::submit_changes, link::Link, source::Source};
use crate::security::listener::GROUPS_CLAIM;

const COPY_EVERY: Duration = Duration::from_secs(10);

const DIFFERENCES_MAX: usize = 100;

pub(super) fn start<E: Env>(link: &Arc<Link<E>>) {
    if !link.source.as_ref().is_ok_and(|source| source.copies_acls || source.copies_quotas) {
        return;
    }
    let own = link.clone();
    link.spawn("link-access", async move {
        loop {
            copy(&own).await;
            own.common.env.next_tick(COPY_EVERY).await;
        }
    });
}

/// Refuses to copy ACLs that nothing would enforce.
pub(crate) fn check_authorizer<E: Env>(config: &BrokerConfig, source: &Source<E>) -> Result<(), String> {
    if source.copies_acls && config.get("authorizer.class.name").is_none_or(str::is_empty) {
        return Err("this cluster would not enforce ACLs: set authorizer.class.name on all nodes, or give --acls=false".into());
    }
    Ok(())
}

/// Copies now, if this broker is in charge and a topic has yet to be promoted. Returns whether nothing has failed.
pub(super) async fn copy<E: Env>(link: &Link<E>) -> bool {
    let image = link.common.replicas.image();
    let is_due = |source: &&Source<E>| source.copies_acls || source.copies_quotas;
    let source = link.source.as_ref().ok().filter(is_due);
    let source = source.filter(|_| link.is_in_charge(&image) && !image.links().is_promoted(&link.name));
    let copied = match source {
        Some(source) => copy_from(link, source).await,
        None => Ok(()),
    };
    let is_copied = copied.is_ok();
    link.report("access", Vec::from_iter(copied.err()));
    is_copied
}

async fn copy_from<E: Env>(link: &Link<E>, source: &Source<E>) -> Result<(), String> {
    let before = link.common.replicas.image();
    let access = read_source(link, source).await?;
    let (image, selections) = (link.common.replicas.image(), [&source.topics, &source.groups]);
    let mut due = changes(&image, &link.name, selections, &access);
    if due.iter().any(|(_, value)| value.is_none()) {
        // An entry that was added meanwhile may be newer than the source's response.
        let due_before = BTreeSet::from_items(changes(&before, &link.name, selections, &access));
        due.retain(|change| change.1.is_some() || due_before.contains(change));
    }
    let remaining = differences(&image, &link.name, selections, &access);
    *link.access_differences.lock() =
        remaining.into_iter().take(DIFFERENCES_MAX).map(|one| format!("{one:.500}")).collect();
    store(link, &due).await?;
    let users = users(link, source, &access)
        .await
        .map_err(|e| format!("users cannot be listed: {}", source.explain(&e)))?;
    *link.source_users.lock() = Some(users);
    let copied = access.acls.iter().flatten().filter(|acl| is_copied(&image, &link.name, selections, acl));
    let config = &link.common.settings.latest().config;
    check_denials(config, copied)?;
    check_protection(config, || unprotected(&image, &link.name, selections, &access))
}

/// Copies the entries that this cluster lacks, and removes none. Any broker may do so.
pub(super) async fn copy_additions<E: Env>(link: &Link<E>) -> Result<(), String> {
    let source = link.source.as_ref()?;
    let access = read_source(link, source).await?;
    let image = link.common.replicas.image();
    let mut changes = changes(&image, &link.name, [&source.topics, &source.groups], &access);
    changes.retain(|(_, value)| value.is_some());
    store(link, &changes).await
}

async fn read_source<E: Env>(link: &Link<E>, source: &Source<E>) -> Result<SourceAccess, String> {
    check_authorizer(&link.common.settings.latest().config, source)?;
    let access = source.access().await?;
    check_same_cluster(link, source).await?;
    Ok(access)
}

async fn store<E: Env>(link: &Link<E>, changes: &[(String, Option<String>)]) -> Result<(), String> {
    let stored = submit_changes(link, Operation::CopyAccess, changes).await;
    stored.map_err(|why| format!("ACLs or quotas cannot be stored here: {why}"))
}

/// Reports a resource that is open to everyone here, because only ACLs that are not copied close it in the source.
fn check_protection(
    config: &BrokerConfig,
    unprotected: impl FnOnce() -> Option<(ResourceType, &'static str)>,
) -> Result<(), String> {
    const OPEN: &str = "allow.everyone.if.no.acl.found";
    let is_open = config.get(OPEN).is_some_and(|value| value.eq_ignore_ascii_case("true"));
    let (resource, option) = match is_open.then(unprotected).flatten() {
        None => return Ok(()),
        Some((ResourceType::Cluster, _)) => ("the cluster", "--cluster".to_owned()),
        Some((_, topic)) => (topic, format!("--topic {topic}")),
    };
    Err(format!(
        "{resource} has ACLs in the source but none here, so {OPEN} opens it to every client: close it with `ottla acl allow \
         ADMINISTRATOR {option} --operation all`"
    ))
}

/// Reports a denial that a custom authorizer may enforce in the source, but that matches no client here.
fn check_denials<'a>(config: &BrokerConfig, mut acls: impl Iterator<Item = &'a Acl>) -> Result<(), String> {
    let has_groups =
        config.all_given().any(|(name, value)| name.ends_with(GROUPS_CLAIM) && !value.is_empty());
    let can_match =
        |principal: &str| principal.starts_with("User:") || has_groups && principal.starts_with("Group:");
    match acls.find(|acl| acl.permission == Permission::Deny && !can_match(&acl.principal)) {
        Some(acl) => Err(format!(
            "the ACL '{acl}' matches no client here: replace it in the source with denials of users, or set {GROUPS_CLAIM}"
        )),
        None => Ok(()),
    }
}

/// Refuses a source that has none of the link's topics any more. One that has lost its disks has no ACLs or quotas either.
async fn check_same_cluster<E: Env>(link: &Link<E>, source: &Source<E>) -> Result<(), String> {
    let image = link.common.replicas.image();
    let ids: BTreeMap<&str, Uuid> =
        link.following(&image).map(|(topic, entry)| (topic.name.as_str(), entry.source_id())).collect_tree();
    if ids.is_empty() {
        return Ok(());
    }
    let listed = source.client.describe_topics(Some(&Vec::from_iter(ids.keys().copied()))).await;
    let listed = listed.map_err(|e| format!("ACLs and quotas are not copied: {}", source.explain(&e)))?;
    let is_same = listed.topics.iter().filter(|topic| !topic.partitions.is_empty()).any(|topic| {
        topic
            .name
            .as_deref()
            .and_then(|name| ids.get(name))
            .is_some_and(|id| [Uuid::ZERO, topic.topic_id].contains(id))
    });
    if is_same {
        Ok(())
    } else {
        Err("ACLs and quotas are left as they are, because the source shows none of the topics that follow"
            .into())
    }
}

/// The source's SCRAM users, and the users that the copied ACLs and quotas name. A distinguished name needs no password.
async fn users<E: Env>(
    link: &Link<E>,
    source: &Source<E>,
    access: &SourceAccess,
) -> Result<BTreeSet<String>, ClientError> {
    let mut users: BTreeSet<String> = match source.client.list_users().await {
        Err(ClientError::Unsupported(_) | ClientError::Broker(ErrorCode::ClusterAuthorizationFailed, _)) => {
            BTreeSet::new()
        }
        listed => listed?.into_keys().collect_tree(),
    };
    let image = link.common.replicas.image();
    let acls = access
        .acls
        .iter()
        .flatten()
        .filter(|acl| is_copied(&image, &link.name, [&source.topics, &source.groups], acl));
    let principals =
        acls.map(|acl| &*acl.principal).filter(|principal| ![EVERYONE, ANONYMOUS].contains(principal));
    let limited = access.quotas.iter().flatten().filter_map(|(entity, _)| match &entity.user {
        Selector::Named(user) => Some(&**user),
        _ => None,
    });
    let named = principals.filter_map(|principal| principal.strip_prefix("User:")).chain(limited);
    users.extend(named.filter(|user| !user.contains('=')).map(str::to_owned));
    users.retain(|user| !user.starts_with(ottla_client::link::settings::USER_PREFIX));
    Ok(users)
}
