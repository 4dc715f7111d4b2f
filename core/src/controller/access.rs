//! ACLs, SCRAM credentials and quotas in the metadata.
//!
//! They are stored as configuration records with resource types of their own. Every release that reads format
//! version 2 preserves such records, so they need no new format version and survive a rollback.

use std::{collections::BTreeMap, fmt, sync::Arc};

use super::records::{Config, Record};
use crate::{
    acl::{Acl, Acls},
    quota::{Entity, QuotaKind, Quotas, Selector},
    secret::Secret,
};

pub(super) const ACL: i32 = 1_000;
const CREDENTIAL: i32 = 1_001;
pub(super) const QUOTA: i32 = 1_002;
/// Marks that the cluster has had users, so that the initial users do not come back once all are deleted.
const HAD_USERS: i32 = 1_003;

/// The encoded SCRAM credentials of each user, by the name of the mechanism.
pub type Users = BTreeMap<String, BTreeMap<String, Secret>>;

/// The cluster's users, ACLs and quotas.
#[derive(Clone, Default, PartialEq)]
pub struct Access {
    acls: Arc<Acls>,
    users: Arc<Users>,
    has_had_users: bool,
    quotas: Arc<Quotas>,
}

impl fmt::Debug for Access {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Access")
            .field("acls", &self.acls)
            .field("users", &self.users.keys())
            .field("quotas", &self.quotas)
            .finish()
    }
}

impl Access {
    /// The ACLs.
    pub fn acls(&self) -> &Arc<Acls> {
        &self.acls
    }

    /// The SCRAM users.
    pub fn users(&self) -> &Users {
        &self.users
    }

    /// Whether a SCRAM user was ever created.
    pub fn has_had_users(&self) -> bool {
        self.has_had_users
    }

    /// The quotas.
    pub fn quotas(&self) -> &Arc<Quotas> {
        &self.quotas
    }

    /// Applies a record for which [`is_about_access`] holds.
    pub(super) fn replay(&mut self, record: &Config) {
        const VALID: &str = "META-1: the controller wrote a valid record";
        let Config { resource_type, resource, name, value } = record;
        match *resource_type {
            ACL => Arc::make_mut(&mut self.acls).set(&parse_acl(record).expect(VALID), value.is_some()),
            CREDENTIAL => {
                self.has_had_users = true;
                let users = Arc::make_mut(&mut self.users);
                let credentials = users.entry(resource.clone()).or_default();
                crate::planted!(
                    "sasl/keeps-the-old-password",
                    if value.is_some() && credentials.contains_key(name) {
                        return;
                    }
                );
                match value {
                    Some(value) => credentials.insert(name.clone(), value.as_str().into()),
                    None => credentials.remove(name),
                };
                if credentials.is_empty() {
                    users.remove(resource);
                }
            }
            QUOTA => {
                let (entity, kind) = parse_entity(resource).zip(QuotaKind::from_key(name)).expect(VALID);
                Arc::make_mut(&mut self.quotas).set(
                    &entity,
                    kind,
                    value.as_ref().map(|rate| rate.parse().expect(VALID)),
                );
            }
            _ => self.has_had_users = true,
        }
    }

    pub(super) fn snapshot(&self, records: &mut Vec<Record>) {
        crate::planted!("acl/missing-in-snapshot", return;);
        records.extend(self.acls.iter().map(|acl| acl_record(acl, true)));
        records.extend(self.has_had_users.then(|| record(HAD_USERS, String::new(), "", Some(String::new()))));
        for (user, credentials) in &*self.users {
            records.extend(
                credentials.iter().map(|(mechanism, value)| credential_record(user, mechanism, Some(value))),
            );
        }
        for (entity, rates) in self.quotas.entities() {
            records.extend(rates.iter().map(|(kind, rate)| quota_record(entity, *kind, Some(*rate))));
        }
    }
}

/// Whether a configuration record holds an ACL, a credential or a quota.
pub fn is_about_access(record: &Config) -> bool {
    (ACL..=HAD_USERS).contains(&record.resource_type)
}

/// Describes a record for a trace, without any secret.
pub fn describe(record: &Config) -> String {
    let what = match record.resource_type {
        ACL if let Some(acl) = parse_acl(record) => format!("the ACL '{acl}'"),
        QUOTA if let Some(entity) = parse_entity(&record.resource) => format!("{} of {entity}", record.name),
        _ => format!("{} of {}", record.name, record.resource),
    };
    format!("{what} is {}", if record.value.is_some() { "set" } else { "removed" })
}

/// The record that adds or removes an ACL.
pub fn acl_record(acl: &Acl, is_present: bool) -> Record {
    let code = |code: i8| code.to_string();
    let resource = join([&code(acl.resource_type as i8), &code(acl.pattern_type as i8), &acl.name]);
    let name = join([&code(acl.permission as i8), &code(acl.operation as i8), &acl.principal, &acl.host]);
    record(ACL, resource, &name, is_present.then(String::new))
}

pub(super) fn parse_acl(record: &Config) -> Option<Acl> {
    let [resource_type, pattern_type, name] = split(&record.resource)?;
    let [permission, operation, principal, host] = split(&record.name)?;
    let code = |text: &str| text.parse().ok();
    Acl::from_wire(
        (code(resource_type)?, name, code(pattern_type)?),
        (principal, host),
        code(operation)?,
        code(permission)?,
    )
}

/// The record that sets or removes a user's credential for one mechanism.
pub fn credential_record(user: &str, mechanism: &str, credential: Option<&Secret>) -> Record {
    record(CREDENTIAL, user.into(), mechanism, credential.map(|credential| credential.expose().clone()))
}

/// The record that sets or removes a quota.
pub fn quota_record(entity: &Entity, kind: QuotaKind, rate: Option<f64>) -> Record {
    let fields = [&entity.user, &entity.client_id, &entity.ip].map(|selector| match selector {
        Selector::Absent => String::new(),
        Selector::Default => "*".into(),
        Selector::Named(name) => format!("={name}"),
    });
    record(QUOTA, join(fields.each_ref()), kind.key(), rate.map(|rate| rate.to_string()))
}

pub(super) fn parse_entity(text: &str) -> Option<Entity> {
    let [user, client_id, ip] = split(text)?.map(|field| match field.strip_prefix('=') {
        Some(name) => Selector::Named(name.into()),
        None if field.is_empty() => Selector::Absent,
        None => Selector::Default,
    });
    Some(Entity { user, client_id, ip })
}

fn record(resource_type: i32, resource: String, name: &str, value: Option<String>) -> Record {
    Record::Config(Config { resource_type, resource, name: name.into(), value })
}

/// Writes each field as `LENGTH:TEXT`, because names may contain any separator.
pub(super) fn join<const N: usize>(fields: [&String; N]) -> String {
    fields.map(|field| format!("{}:{field}", field.len())).concat()
}

pub(super) fn split<const N: usize>(mut text: &str) -> Option<[&str; N]> {
    let mut fields = [""; N];
    for field in &mut fields {
        let (length, rest) = text.split_once(':')?;
        (*field, text) = rest.split_at_checked(length.parse().ok()?)?;
    }
    text.is_empty().then_some(fields)
}
