//! The set of all ACLs, indexed so that a decision visits only those that apply and allocates nothing.

use std::{collections::BTreeMap, net::IpAddr, sync::Arc};

use ottla_base::acl::{
    Acl, AclFilter, EVERYONE, Hosts, Operation, PatternFilter, PatternType, Permission, ResourceType,
    WILDCARD,
};

use crate::shared_map::SharedMap;

/// Who asks, and how the node's configuration treats them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Requester {
    /// The principal, such as `User:alice`.
    pub principal: String,
    /// The client's address.
    pub host: String,
    /// ACLs do not apply: this is a super user, or the node has no authorizer.
    pub is_unrestricted: bool,
    /// `allow.everyone.if.no.acl.found`.
    pub is_allowed_without_acl: bool,
    /// The principals of the user's groups, such as `Group:admins`.
    pub(super) groups: Vec<String>,
    ip: Option<IpAddr>,
    /// The addresses of the user, if the peer is a service that [relays](ottla_base::relay) its requests.
    relayed_for: Vec<IpAddr>,
}

impl Requester {
    /// A requester that may do only what ACLs allow.
    pub fn new(principal: &str, host: &str) -> Requester {
        Requester {
            principal: principal.into(),
            host: host.into(),
            is_unrestricted: false,
            is_allowed_without_acl: false,
            groups: Vec::new(),
            ip: host.parse().ok(),
            relayed_for: Vec::new(),
        }
    }

    /// Subjects the requester to the denials of these addresses too.
    pub fn relay_for(&mut self, addresses: impl IntoIterator<Item = IpAddr>) {
        self.relayed_for.extend(addresses);
    }

    /// The further addresses whose denials apply to the requester.
    pub fn relayed_for(&self) -> &[IpAddr] {
        &self.relayed_for
    }

    /// The names of the user's groups.
    pub fn groups(&self) -> impl Iterator<Item = &str> {
        self.groups.iter().filter_map(|group| group.strip_prefix("Group:"))
    }
}

/// The outcome of an authorization, with its reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Decision<'a> {
    /// ACLs do not apply to the requester.
    Unrestricted,
    /// This ACL allows or denies the operation.
    By(&'a Acl),
    /// The resource has no ACLs, and the configuration opens such resources to everyone.
    Unprotected,
    /// No ACL allows the operation.
    NotAllowed,
}

impl Decision<'_> {
    /// Whether the operation may go ahead.
    pub fn is_allowed(self) -> bool {
        match self {
            Decision::Unrestricted | Decision::Unprotected => true,
            Decision::By(acl) => acl.permission == Permission::Allow,
            Decision::NotAllowed => false,
        }
    }
}

#[derive(Clone, Debug, PartialEq)]
struct Entry {
    acl: Acl,
    /// An IPv6 address has several spellings, so addresses are compared by value.
    hosts: Option<Hosts>,
}

impl Entry {
    fn applies(&self, requester: &Requester, operation: Operation) -> bool {
        use Operation::*;
        let Acl { operation: own, permission, host, .. } = &self.acl;
        let is_implied = *permission == Permission::Allow
            && matches!(
                (own, operation),
                (Read | Write | Delete | Alter, Describe) | (AlterConfigs, DescribeConfigs)
            );
        (*own == operation || *own == All || is_implied)
            && (host == WILDCARD
                || *host == requester.host
                || self.hosts.zip(requester.ip).is_some_and(|(hosts, ip)| hosts.contains(ip))
                || self.denies_any(&requester.relayed_for))
    }

    fn denies_any(&self, addresses: &[IpAddr]) -> bool {
        self.acl.permission == Permission::Deny
            && self.hosts.is_some_and(|hosts| addresses.iter().any(|address| hosts.contains(*address)))
    }
}

/// The ACLs of one resource pattern, by principal.
type Pattern = SharedMap<Box<str>, Vec<Entry>>;
/// Patterns by name.
type Patterns = SharedMap<Arc<[u8]>, Pattern>;

/// All ACLs of a cluster.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Acls {
    patterns: BTreeMap<(ResourceType, PatternType), Patterns>,
    /// How many prefixed ACLs have a name of each length. A search skips all other lengths.
    prefix_lengths: BTreeMap<usize, usize>,
    count: usize,
    group_denials: usize,
    address_denials: usize,
}

impl Acls {
    /// The number of ACLs.
    pub fn count(&self) -> usize {
        self.count
    }

    /// Whether any ACL denies a group.
    pub fn denies_groups(&self) -> bool {
        self.group_denials > 0
    }

    /// Whether any ACL denies only some addresses.
    pub fn denies_addresses(&self) -> bool {
        self.address_denials > 0
    }

    /// All ACLs, grouped by resource pattern.
    pub fn iter(&self) -> impl Iterator<Item = &Acl> {
        let patterns = self.patterns.values().flat_map(|patterns| patterns.values());
        patterns.flat_map(|pattern| pattern.values().flatten()).map(|entry| &entry.acl)
    }

    /// The ACLs that `filter` selects, in the order of [`Acls::iter`], and the number of steps that the search has taken.
    /// Only a filter without a resource name takes a step for each pattern.
    pub fn select(&self, filter: &AclFilter) -> (Vec<&Acl>, usize) {
        let mut selected = Vec::new();
        let mut steps = 0;
        for pattern in self.candidates(filter) {
            let entries: Vec<&Entry> = match &filter.principal {
                Some(principal) => pattern.get(principal.as_str()).into_iter().flatten().collect(),
                None => pattern.values().flatten().collect(),
            };
            steps += entries.len().max(1);
            selected.extend(entries.into_iter().map(|entry| &entry.acl).filter(|acl| filter.matches(acl)));
        }
        (selected, steps)
    }

    /// The patterns in which `filter` may select ACLs.
    fn candidates(&self, filter: &AclFilter) -> Vec<&Pattern> {
        let mut found: Vec<&Pattern> = Vec::new();
        for ((resource_type, pattern_type), patterns) in &self.patterns {
            if filter.resource_type.is_some_and(|wanted| wanted != *resource_type) {
                continue;
            }
            let Some(name) = filter.name.as_deref().map(str::as_bytes) else {
                found.extend(patterns.values());
                continue;
            };
            let mut names: Vec<&[u8]> = match (filter.pattern, *pattern_type) {
                (PatternFilter::Match, PatternType::Literal) => vec![name, WILDCARD.as_bytes()],
                (PatternFilter::Match, PatternType::Prefixed) => {
                    self.prefix_lengths.range(..=name.len()).map(|(length, _)| &name[..*length]).collect()
                }
                _ => vec![name],
            };
            names.sort_unstable();
            names.dedup();
            found.extend(names.into_iter().filter_map(|name| patterns.get::<[u8]>(name)));
        }
        found
    }

    /// Whether the set has exactly this ACL.
    pub fn contains(&self, acl: &Acl) -> bool {
        let entries = || {
            self.patterns
                .get(&(acl.resource_type, acl.pattern_type))?
                .get(acl.name.as_bytes())?
                .get(&*acl.principal)
        };
        entries().is_some_and(|entries| entries.binary_search_by(|entry| entry.acl.cmp(acl)).is_ok())
    }

    /// Adds an ACL, or removes it.
    pub fn set(&mut self, acl: &Acl, is_present: bool) {
        let kind = (acl.resource_type, acl.pattern_type);
        let patterns = self.patterns.entry(kind).or_default();
        let pattern = patterns.get_or_default(acl.name.as_bytes().into());
        let entries = pattern.get_or_default(acl.principal.as_str().into());
        let before = entries.len();
        match entries.binary_search_by(|entry| entry.acl.cmp(acl)) {
            Err(at) if is_present => {
                entries.insert(at, Entry { acl: acl.clone(), hosts: acl.host.parse().ok() })
            }
            Ok(at) if !is_present => drop(entries.remove(at)),
            Ok(_) | Err(_) => {}
        }
        self.count = self.count + entries.len() - before;
        if acl.permission == Permission::Deny && acl.principal.starts_with("Group:") {
            self.group_denials = self.group_denials + entries.len() - before;
        }
        if acl.permission == Permission::Deny && acl.host != WILDCARD {
            self.address_denials = self.address_denials + entries.len() - before;
        }
        let is_counted = acl.pattern_type == PatternType::Prefixed;
        crate::planted!("acl/removal-hides-other-prefixes": is_counted = if is_counted && entries.len() < before {
            self.prefix_lengths.remove(&acl.name.len());
            false
        } else {
            is_counted
        });
        if is_counted {
            let count = self.prefix_lengths.remove(&acl.name.len()).unwrap_or(0) + entries.len() - before;
            self.prefix_lengths.extend((0 < count).then_some((acl.name.len(), count)));
        }
        // An empty pattern would count as an ACL on its resources.
        if entries.is_empty() {
            pattern.remove(&*acl.principal);
        }
        if pattern.is_empty() {
            patterns.remove(acl.name.as_bytes());
        }
        if patterns.is_empty() {
            self.patterns.remove(&kind);
        }
    }

    /// Decides whether `requester` may perform `operation` on a resource.
    pub fn decide(
        &self,
        requester: &Requester,
        operation: Operation,
        resource_type: ResourceType,
        name: &str,
    ) -> Decision<'_> {
        if requester.is_unrestricted {
            return Decision::Unrestricted;
        }
        let (mut allowing, mut is_protected) = (None, false);
        for pattern in self.literal(resource_type, name).into_iter().chain(self.general(resource_type, name))
        {
            is_protected = true;
            for acl in applying(pattern, requester, operation) {
                if acl.permission == Permission::Deny {
                    crate::planted!("acl/ignores-deny", continue;);
                    return Decision::By(acl);
                }
                allowing.get_or_insert(acl);
            }
        }
        match allowing {
            Some(acl) => Decision::By(acl),
            None if requester.is_allowed_without_acl && !is_protected => Decision::Unprotected,
            None => Decision::NotAllowed,
        }
    }

    /// Whether `requester` may perform `operation` on at least one resource of a type (KIP-679).
    pub fn allows_any(
        &self,
        requester: &Requester,
        operation: Operation,
        resource_type: ResourceType,
    ) -> bool {
        let is_allowed = |name: &str| self.decide(requester, operation, resource_type, name).is_allowed();
        let is_effective = |acl: &Acl| match acl.pattern_type {
            PatternType::Literal => is_allowed(&acl.name),
            // A denial of one name does not cancel the permission for a prefix.
            _ => self
                .general(resource_type, &acl.name)
                .flat_map(|pattern| applying(pattern, requester, operation))
                .all(|acl| acl.permission == Permission::Allow),
        };
        let kinds = self.patterns.iter().filter(|((kind, _), _)| *kind == resource_type);
        let patterns = kinds.flat_map(|(_, patterns)| patterns.values());
        // No ACL has the empty name, so it stands for the resources that only wildcards cover.
        is_allowed("")
            || patterns.flat_map(|pattern| applying(pattern, requester, operation)).any(is_effective)
    }

    fn literal(&self, resource_type: ResourceType, name: &str) -> Option<&Pattern> {
        self.patterns.get(&(resource_type, PatternType::Literal))?.get(name.as_bytes())
    }

    /// The prefixed patterns that cover a name, longest first, and then the wildcard.
    fn general<'a>(&'a self, resource_type: ResourceType, name: &str) -> impl Iterator<Item = &'a Pattern> {
        let (patterns, mut rest) =
            (self.patterns.get(&(resource_type, PatternType::Prefixed)), name.as_bytes());
        let prefixed = std::iter::from_fn(move || {
            // The greatest key up to `rest` is either its prefix, or shows how long any prefix can still be.
            while !rest.is_empty() {
                rest = &rest[..*self.prefix_lengths.range(..=rest.len()).next_back()?.0];
                let (key, pattern) = patterns?.floor::<[u8]>(rest)?;
                let common = key.iter().zip(rest).take_while(|(a, b)| a == b).count();
                if common == key.len() {
                    rest = &rest[..common.saturating_sub(1)];
                    return Some(pattern);
                }
                rest = &rest[..common];
            }
            None
        });
        prefixed.chain(self.literal(resource_type, WILDCARD))
    }
}

fn applying<'a>(
    pattern: &'a Pattern,
    requester: &Requester,
    operation: Operation,
) -> impl Iterator<Item = &'a Acl> {
    let principals =
        [&*requester.principal, EVERYONE].into_iter().chain(requester.groups.iter().map(String::as_str));
    let entries = principals.filter_map(|principal| pattern.get(principal)).flatten();
    entries.filter(move |entry| entry.applies(requester, operation)).map(|entry| &entry.acl)
}

impl<'a> FromIterator<&'a Acl> for Acls {
    fn from_iter<I: IntoIterator<Item = &'a Acl>>(all: I) -> Acls {
        let mut acls = Acls::default();
        all.into_iter().for_each(|acl| acls.set(acl, true));
        acls
    }
}
