//! The records of ACLs, SCRAM credentials and quotas.

use std::fmt;

use super::Config;
use crate::{
    acl::Acl,
    quota::{Entity, QuotaKind, Selector},
    secret::Secret,
};

pub(super) const ACL: i32 = 1_000;
const CREDENTIAL: i32 = 1_001;
const QUOTA: i32 = 1_002;
pub(super) const HAD_USERS: i32 = 1_003;

/// A change to the cluster's ACLs, users or quotas. `Display` and `Debug` leave out credentials.
#[derive(Clone, PartialEq)]
#[allow(missing_docs)]
pub enum AccessRecord {
    /// Adds or removes an ACL.
    Acl { acl: Acl, is_present: bool },
    /// Sets or removes a user's credential for one mechanism.
    Credential { user: String, mechanism: String, credential: Option<Secret> },
    /// Sets or removes a quota.
    Quota { entity: Entity, kind: QuotaKind, rate: Option<f64> },
    /// Marks that the cluster has had users, so that the initial users do not come back once all are deleted.
    HadUsers,
}

impl AccessRecord {
    /// The stored form. Its type, resource and name identify the entry that the record changes.
    pub fn to_config(&self) -> Config {
        match self {
            AccessRecord::Acl { acl, is_present } => {
                let code = |code: i8| code.to_string();
                let resource =
                    join([&code(acl.resource_type as i8), &code(acl.pattern_type as i8), &acl.name]);
                let name = join([
                    &code(acl.permission as i8),
                    &code(acl.operation as i8),
                    &acl.principal,
                    &acl.host,
                ]);
                Config::new(ACL, &resource, &name, is_present.then(String::new))
            }
            AccessRecord::Credential { user, mechanism, credential } => {
                let value = credential.as_ref().map(|credential| credential.expose().clone());
                Config::new(CREDENTIAL, user, mechanism, value)
            }
            AccessRecord::Quota { entity, kind, rate } => {
                let fields = [&entity.user, &entity.client_id, &entity.ip].map(|selector| match selector {
                    Selector::Absent => String::new(),
                    Selector::Default => "*".into(),
                    Selector::Named(name) => format!("={name}"),
                });
                Config::new(QUOTA, &join(fields.each_ref()), kind.key(), rate.map(|rate| rate.to_string()))
            }
            AccessRecord::HadUsers => Config::new(HAD_USERS, "", "", Some(String::new())),
        }
    }

    /// Reads the stored form; `None` if it is invalid.
    pub(in crate::controller) fn from_config(config: &Config) -> Option<AccessRecord> {
        Some(match config.resource_type {
            ACL => AccessRecord::Acl { acl: parse_acl(config)?, is_present: config.value.is_some() },
            CREDENTIAL => AccessRecord::Credential {
                user: config.resource.clone(),
                mechanism: config.name.clone(),
                credential: config.value.as_deref().map(Secret::from),
            },
            QUOTA => AccessRecord::Quota {
                entity: parse_entity(&config.resource)?,
                kind: QuotaKind::from_key(&config.name)?,
                rate: config.parse_value(|rate| rate.parse::<f64>().ok())?,
            },
            HAD_USERS => AccessRecord::HadUsers,
            _ => return None,
        })
    }
}

impl fmt::Display for AccessRecord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (what, is_set) = match self {
            AccessRecord::Acl { acl, is_present } => (format!("the ACL '{acl}'"), *is_present),
            AccessRecord::Credential { user, mechanism, credential } => {
                (format!("{mechanism} of {user}"), credential.is_some())
            }
            AccessRecord::Quota { entity, kind, rate } => {
                (format!("{} of {entity}", kind.key()), rate.is_some())
            }
            AccessRecord::HadUsers => return f.write_str("the cluster has had users"),
        };
        write!(f, "{what} is {}", if is_set { "set" } else { "removed" })
    }
}

impl fmt::Debug for AccessRecord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

fn parse_acl(config: &Config) -> Option<Acl> {
    let [resource_type, pattern_type, name] = split(&config.resource)?;
    let [permission, operation, principal, host] = split(&config.name)?;
    let code = |text: &str| text.parse().ok();
    Acl::from_wire(
        (code(resource_type)?, name, code(pattern_type)?),
        (principal, host),
        code(operation)?,
        code(permission)?,
    )
}

fn parse_entity(text: &str) -> Option<Entity> {
    let [user, client_id, ip] = split(text)?.map(|field| match field.strip_prefix('=') {
        Some(name) => Selector::Named(name.into()),
        None if field.is_empty() => Selector::Absent,
        None => Selector::Default,
    });
    Some(Entity { user, client_id, ip })
}

/// Writes each field as `LENGTH:TEXT`, because names may contain any separator.
pub(in crate::controller) fn join<const N: usize>(fields: [&String; N]) -> String {
    fields.map(|field| format!("{}:{field}", field.len())).concat()
}

pub(in crate::controller) fn split<const N: usize>(mut text: &str) -> Option<[&str; N]> {
    let mut fields = [""; N];
    for field in &mut fields {
        let (length, rest) = text.split_once(':')?;
        (*field, text) = rest.split_at_checked(length.parse().ok()?)?;
    }
    text.is_empty().then_some(fields)
}
