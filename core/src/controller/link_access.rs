//! The ACLs and quotas that a link copies.
//!
//! Each is known by a key, which is made of the fields of its metadata record. The link remembers the keys that it has copied,
//! so that it removes what the source has removed, and nothing else.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    Image, Refusal,
    access::acl_record,
    access_changes::{alter_quotas, create_acl},
    links::access_record,
    records::{AccessRecord, Config, Record, join, split},
    refuse,
};
use crate::{
    acl::{Acl, CLUSTER, EVERYONE, Operation, PatternType, Permission, ResourceType, WILDCARD},
    collect::{CollectTree, FromItems},
    errors::ErrorCode,
    link::Selection,
    quota::{Entity, QuotaKind},
    types::{INTERNAL_TOPICS, is_internal},
};

/// What applications do on the cluster itself.
const OF_APPLICATIONS: [Operation; 4] =
    [Operation::Create, Operation::Describe, Operation::DescribeConfigs, Operation::IdempotentWrite];

/// What a link's source has. A kind that the link does not copy is `None`.
#[derive(Clone, Debug, Default)]
pub struct SourceAccess {
    /// All its ACLs.
    pub acls: Option<Vec<Acl>>,
    /// All its quotas.
    pub quotas: Option<BTreeMap<Entity, BTreeMap<QuotaKind, f64>>>,
}

enum Entry {
    Acl(Acl),
    Quota(Entity, QuotaKind),
}

impl Entry {
    fn key(&self) -> String {
        let record = match self {
            Entry::Acl(acl) => AccessRecord::Acl { acl: acl.clone(), is_present: true },
            Entry::Quota(entity, kind) => {
                AccessRecord::Quota { entity: entity.clone(), kind: *kind, rate: None }
            }
        };
        let Config { resource_type, resource, name, .. } = record.to_config();
        join([&resource_type.to_string(), &resource, &name])
    }

    fn of(key: &str) -> Option<Entry> {
        let [resource_type, resource, name] = split(key)?;
        let resource_type = resource_type.parse().ok()?;
        let config = Config { resource_type, resource: resource.into(), name: name.into(), value: None };
        match AccessRecord::from_config(&config)? {
            AccessRecord::Acl { acl, .. } => Some(Entry::Acl(acl)),
            AccessRecord::Quota { entity, kind, .. } => Some(Entry::Quota(entity, kind)),
            AccessRecord::Credential { .. } | AccessRecord::HadUsers => None,
        }
    }
}

/// Whether a link copies an ACL: it concerns the link's topics or groups, a transactional id, or what applications do on the
/// cluster. The rights of administrators and of nodes belong to each cluster.
pub fn is_copied(image: &Image, link: &str, [topics, groups]: [&Selection; 2], acl: &Acl) -> bool {
    let is_prefix = acl.pattern_type == PatternType::Prefixed;
    let concerns = |selection: &Selection| {
        acl.name == WILDCARD || selection.has(&acl.name) || selection.names().any(|name| acl.covers(name))
    };
    match acl.resource_type {
        ResourceType::Topic if is_prefix => {
            // A denial must be there before the records of a topic that a pattern selects later.
            concerns(topics)
                || image.links().topics_of(link).any(|(name, _)| acl.covers(name))
                || acl.permission == Permission::Deny
                    && topics.has_patterns()
                    && !image.topics().any(|own| acl.covers(own.name.as_str()))
        }
        ResourceType::Topic => {
            concerns(topics) || image.links().named(&acl.name).is_some_and(|entry| entry.link() == Some(link))
        }
        ResourceType::Group => concerns(groups) || is_prefix && groups.has_patterns(),
        ResourceType::TransactionalId => true,
        ResourceType::Cluster => OF_APPLICATIONS.contains(&acl.operation),
        _ => false,
    }
}

/// The copied grants on prefixes and on `*`. They also cover names that the link does not select, so the source's denials of
/// those names matter here too.
struct BroadGrants<'a> {
    /// The principals by resource type and prefix. That of `*` is empty.
    principals: BTreeMap<(ResourceType, &'a str), BTreeSet<&'a str>>,
}

impl<'a> BroadGrants<'a> {
    fn of(
        image: &Image,
        link: &str,
        selections: [&Selection; 2],
        source: &'a SourceAccess,
    ) -> BroadGrants<'a> {
        let mut principals = BTreeMap::<_, BTreeSet<_>>::new();
        for acl in source.acls.iter().flatten().filter(|acl| acl.permission == Permission::Allow) {
            if let Some(prefix) = prefix_of(acl).filter(|_| is_copied(image, link, selections, acl)) {
                principals.entry((acl.resource_type, prefix)).or_default().insert(acl.principal.as_str());
            }
        }
        BroadGrants { principals }
    }

    /// Whether `acl` is a denial that overlaps a grant whose principals satisfy `matches`.
    fn overlap(&self, acl: &Acl, matches: impl Fn(&BTreeSet<&str>) -> bool) -> bool {
        let kind = acl.resource_type;
        let name = prefix_of(acl).unwrap_or(&acl.name);
        let wider = (0..=name.len()).filter_map(|length| self.principals.get(&(kind, name.get(..length)?)));
        let narrower = self.principals.range((kind, name)..).take_while(|((other, prefix), _)| {
            prefix_of(acl).is_some() && *other == kind && prefix.starts_with(name)
        });
        acl.permission == Permission::Deny
            && wider.chain(narrower.map(|(_, principals)| principals)).any(matches)
    }

    /// Whether `acl` may deny a client something that these grants allow it.
    fn are_limited_by(&self, acl: &Acl) -> bool {
        let is_one_user = |principal: &str| principal.starts_with("User:") && principal != EVERYONE;
        self.overlap(acl, |principals| {
            !is_one_user(&acl.principal)
                || principals.contains(acl.principal.as_str())
                || principals.iter().any(|principal| !is_one_user(principal))
        })
    }

    /// Whether such a denial is copied with the grants. Others are only listed, because they may be meant to lock clients out of
    /// the source, or may hit an unrelated topic of this cluster.
    fn bring(&self, image: &Image, acl: &Acl) -> bool {
        let covers = |name: &str| acl.resource_type == ResourceType::Topic && acl.covers(name);
        // The internal topics have the copied offsets.
        if INTERNAL_TOPICS.into_iter().any(covers) {
            return self.are_limited_by(acl);
        }
        self.overlap(acl, |principals| principals.contains(acl.principal.as_str()))
            && !image.topics().any(|own| !is_internal(own.name.as_str()) && covers(own.name.as_str()))
    }
}

/// The prefix of the names that an ACL covers, unless it covers only one.
fn prefix_of(acl: &Acl) -> Option<&str> {
    match acl.pattern_type {
        PatternType::Prefixed => Some(&acl.name),
        _ => (acl.name == WILDCARD).then_some(""),
    }
}

/// Returns one of the cluster's own resources that has ACLs in the source, but none here even after the copy. With
/// `allow.everyone.if.no.acl.found`, it is open to every client.
pub fn unprotected(
    image: &Image,
    link: &str,
    selections: [&Selection; 2],
    source: &SourceAccess,
) -> Option<(ResourceType, &'static str)> {
    let grants = BroadGrants::of(image, link, selections, source);
    let topics = INTERNAL_TOPICS.map(|name| (ResourceType::Topic, name));
    [(ResourceType::Cluster, CLUSTER)].into_iter().chain(topics).find(|(kind, name)| {
        let covers = |acl: &&Acl| acl.resource_type == *kind && acl.covers(name);
        let theirs = Vec::from_iter(source.acls.iter().flatten().filter(covers).flat_map(split_denial));
        !theirs.is_empty()
            && !theirs.iter().any(|acl| is_copied(image, link, selections, acl) || grants.bring(image, acl))
            && !image.access().acls().iter().any(|acl| covers(&acl))
    })
}

/// An ACL that denies everything on the cluster must hold for the operations whose permissions are copied.
fn split_denial(acl: &Acl) -> Vec<Acl> {
    match (acl.resource_type, acl.operation, acl.permission) {
        (ResourceType::Cluster, Operation::All, Permission::Deny) => {
            OF_APPLICATIONS.map(|operation| Acl { operation, ..acl.clone() }).into()
        }
        _ => vec![acl.clone()],
    }
}

/// The changes that give this cluster the source's ACLs and quotas: keys with their values, or without one to remove them.
/// `selections` are the link's topics and groups.
///
/// The clients of a promoted topic have moved here, and are locked out of the source. So from then on, ACLs are removed and
/// denials added only for topics that still follow, and no quota is changed.
pub fn changes(
    image: &Image,
    link: &str,
    selections: [&Selection; 2],
    source: &SourceAccess,
) -> Vec<(String, Option<String>)> {
    let (access, mut copied) = (image.access(), BTreeSet::from_items(image.links().copied_access(link)));
    let only_adds = image.links().topics_of(link).any(|(_, entry)| !entry.is_following());
    let mut changes = Vec::new();
    let concerns_moved = |acl: &Acl| {
        let mut promoted = image.links().topics_of(link).filter(|(_, entry)| !entry.is_following());
        promoted.any(|(name, _)| acl.resource_type != ResourceType::Topic || acl.covers(name))
    };
    let may_lock_out = |acl: &Acl| acl.permission == Permission::Deny && concerns_moved(acl);
    let acls: BTreeMap<String, Acl> = source
        .acls
        .iter()
        .flatten()
        .flat_map(split_denial)
        .map(|acl| (Entry::Acl(acl.clone()).key(), acl))
        .collect_tree();
    let (denials, grants): (Vec<_>, Vec<_>) =
        acls.into_iter().partition(|(_, acl)| acl.permission == Permission::Deny);
    let broad_grants = BroadGrants::of(image, link, selections, source);
    for (key, acl) in denials.into_iter().chain(grants) {
        let is_current = copied.remove(&*key) && (only_adds || access.acls().contains(&acl));
        let is_due = || is_copied(image, link, selections, &acl) || broad_grants.bring(image, &acl);
        if !is_current && is_due() && !may_lock_out(&acl) {
            changes.push((key, Some(String::new())));
        }
    }
    for (entity, rates) in source.quotas.iter().flatten() {
        for (kind, rate) in rates {
            let key = Entry::Quota(entity.clone(), *kind).key();
            let present = access.quotas().entities().get(entity).and_then(|rates| rates.get(kind));
            let was_copied = copied.remove(&*key);
            let is_current =
                if only_adds { was_copied || present.is_some() } else { was_copied && present == Some(rate) };
            if !is_current {
                changes.push((key, Some(rate.to_string())));
            }
        }
    }
    let is_removed = |key: &&str| match Entry::of(key) {
        Some(Entry::Acl(acl)) => source.acls.is_some() && !concerns_moved(&acl),
        Some(Entry::Quota(..)) => source.quotas.is_some() && !only_adds,
        None => false,
    };
    changes.extend(copied.into_iter().filter(is_removed).map(|key| (key.into(), None)));
    changes
}

/// Describes the ACLs and quotas that still differ from the source's once the [`changes`] are applied.
pub fn differences(
    image: &Image,
    link: &str,
    selections: [&Selection; 2],
    source: &SourceAccess,
) -> Vec<String> {
    let changed: BTreeSet<String> =
        changes(image, link, selections, source).into_iter().map(|(key, _)| key).collect_tree();
    let (access, mut found) = (image.access(), Vec::new());
    if let Some(acls) = &source.acls {
        let by_key = |acl: Acl| (Entry::Acl(acl.clone()).key(), acl);
        let theirs: BTreeMap<String, Acl> = acls.iter().flat_map(split_denial).map(by_key).collect_tree();
        let ours: BTreeMap<String, Acl> =
            access.acls().iter().flat_map(split_denial).map(by_key).collect_tree();
        let broad_grants = BroadGrants::of(image, link, selections, source);
        for (one, other, is_source) in [(&ours, &theirs, false), (&theirs, &ours, true)] {
            let side = if is_source { "only in the source" } else { "only here" };
            let differs = |(key, acl): &(&String, &Acl)| {
                !other.contains_key(*key)
                    && !changed.contains(*key)
                    && (is_copied(image, link, selections, acl)
                        || is_source && broad_grants.are_limited_by(acl))
            };
            found.extend(one.iter().filter(differs).map(|(_, acl)| format!("{side}: {acl}")));
        }
    }
    let Some(theirs) = &source.quotas else { return found };
    for (entity, rates) in access.quotas().entities() {
        for (kind, rate) in rates {
            let other = theirs.get(entity).and_then(|rates| rates.get(kind));
            if other != Some(rate) && !changed.contains(&Entry::Quota(entity.clone(), *kind).key()) {
                let other = other.map_or("unlimited".into(), f64::to_string);
                found.push(format!("{} of {entity} is {rate} here, and {other} in the source", kind.key()));
            }
        }
    }
    found
}

/// The records of one change.
pub(super) fn apply(
    image: &Image,
    link: &str,
    key: &str,
    value: Option<&str>,
) -> Result<Vec<Record>, Refusal> {
    let mut records = match (Entry::of(key), value) {
        (Some(Entry::Acl(acl)), Some(_)) => create_acl(image, &acl)?,
        (Some(Entry::Acl(acl)), None) => {
            Vec::from_iter(image.access().acls().contains(&acl).then(|| acl_record(&acl, false)))
        }
        (Some(Entry::Quota(entity, kind)), rate) => {
            alter_quotas(image, entity, &[(kind.key(), rate.map(|rate| rate.parse().unwrap_or(f64::NAN)))])?
        }
        (None, _) => return refuse(ErrorCode::InvalidRequest, "That is neither an ACL nor a quota."),
    };
    records.push(access_record(link, key, value.is_some()));
    Ok(records)
}
