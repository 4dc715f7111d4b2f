//! What a file asks for.

use std::collections::{BTreeMap, BTreeSet};

use ottla_client::{
    acl::{Acl, PatternType, ResourceType},
    quota::{Entity, QuotaKind},
    security::{Scram, Secret},
};
use ottla_core::acl::Hosts;

use crate::access::{Grant, principal};

/// The keys of an ACL that list resources.
pub const RESOURCE_KEYS: [(ResourceType, &str); 3] = [
    (ResourceType::Topic, "topics"),
    (ResourceType::Group, "groups"),
    (ResourceType::TransactionalId, "transactionalIds"),
];

/// What a cluster is to have.
#[derive(Default)]
#[allow(missing_docs)]
pub struct File {
    pub topics: BTreeMap<String, WantedTopic>,
    pub users: BTreeMap<String, User>,
    pub acls: BTreeSet<Acl>,
    pub quotas: BTreeMap<Entity, BTreeMap<QuotaKind, f64>>,
    pub ignored_topics: Patterns,
    pub ignored_users: Patterns,
    pub notes: Vec<String>,
}

/// A topic of a file. What it leaves out stays as it is, or has the broker's default.
#[derive(Clone, Debug, Default)]
#[allow(missing_docs)]
pub struct WantedTopic {
    pub line: usize,
    pub partitions: Option<i32>,
    pub replication_factor: Option<i16>,
    /// The values are in the form in which brokers describe them.
    pub config: BTreeMap<String, String>,
    /// Suggestions for settings that this program does not know. Only the cluster can say whether they are wrong.
    pub hints: Vec<String>,
}

/// A user of a file.
#[allow(missing_docs)]
pub struct User {
    pub line: usize,
    /// Without one, the user must exist and is left as it is.
    pub password: Option<Secret>,
    pub mechanisms: BTreeSet<Scram>,
}

/// Names, or prefixes that end in `*`.
#[derive(Default)]
pub struct Patterns(pub Vec<String>);

impl Patterns {
    pub(super) fn matches(&self, name: &str) -> bool {
        self.0
            .iter()
            .any(|pattern| pattern.strip_suffix('*').map_or(pattern == name, |start| name.starts_with(start)))
    }
}

/// Whether a file can describe this ACL. Other tools can create some that it cannot, such as those of delegation tokens.
pub fn can_express(acl: &Acl) -> bool {
    let grant = Grant {
        principal: &principal(&acl.principal).unwrap_or_default(),
        permission: acl.permission,
        resources: &[(acl.resource_type, acl.name.as_str())],
        prefixed: acl.pattern_type == PatternType::Prefixed,
        operations: &[acl.operation],
        producer: false,
        consumer: false,
        host: acl.host.parse().ok(),
    };
    let has_key = RESOURCE_KEYS.iter().any(|(kind, _)| *kind == acl.resource_type);
    (has_key || acl.resource_type == ResourceType::Cluster)
        && grant.acls("", "").is_ok_and(|acls| acls.first() == Some(&normalized(acl)))
}

/// The ACL with the usual spelling of its address.
pub(super) fn normalized(acl: &Acl) -> Acl {
    let host = acl.host.parse::<Hosts>().map_or_else(|_| acl.host.clone(), |hosts| hosts.to_string());
    Acl { host, ..acl.clone() }
}
