//! The controller's validation of changes to ACLs, SCRAM credentials and quotas.

use std::{collections::BTreeSet, net::IpAddr};

use super::{
    Image, Refusal,
    access::{acl_record, credential_record, quota_record},
    records::Record,
    refuse,
};
use crate::{
    acl::{Acl, CLUSTER, ResourceType},
    errors::ErrorCode::{self, InvalidRequest},
    limits::{ACCESS_ENTRIES_MAX, ACCESS_NAME_MAX_BYTES},
    quota::{Entity, QuotaKind, Selector},
    secret::Secret,
};

fn check_limits<'a>(
    what: &str,
    others: usize,
    names: impl IntoIterator<Item = &'a str>,
) -> Result<(), Refusal> {
    if names.into_iter().any(|name| ACCESS_NAME_MAX_BYTES < name.len()) {
        return refuse(
            InvalidRequest,
            format!("Names in {what} are limited to {ACCESS_NAME_MAX_BYTES} bytes."),
        );
    }
    if ACCESS_ENTRIES_MAX <= others {
        return refuse(
            ErrorCode::PolicyViolation,
            format!("The cluster has reached its limit of {ACCESS_ENTRIES_MAX} {what}: delete some first."),
        );
    }
    Ok(())
}

/// Adds an ACL, unless it already exists.
///
/// # Errors
/// The ACL is malformed, or exceeds a limit.
pub fn create_acl(image: &Image, acl: &Acl) -> Result<Vec<Record>, Refusal> {
    let acls = image.access().acls();
    if acl.resource_type == ResourceType::Cluster && acl.name != CLUSTER {
        return refuse(InvalidRequest, format!("The cluster resource must have the name {CLUSTER}."));
    }
    if acl.name.is_empty() {
        return refuse(InvalidRequest, "The resource name is empty: give a name, or * for all.");
    }
    if !acl.principal.contains(':') {
        return refuse(InvalidRequest, format!("The principal has no type: write User:{}.", acl.principal));
    }
    if acls.contains(acl) {
        return Ok(Vec::new());
    }
    if acl.host.contains('/')
        && let Err(why) = acl.host.parse::<crate::acl::Hosts>()
    {
        return refuse(InvalidRequest, format!("The host is {why}."));
    }
    check_limits("ACLs", acls.count(), [&*acl.name, &acl.principal, &acl.host])?;
    Ok(vec![acl_record(acl, true)])
}

/// Sets a user's credential for a mechanism, or deletes it.
///
/// # Errors
/// There is no such credential to delete, or a limit is exceeded.
pub fn alter_credential(
    image: &Image,
    user: &str,
    mechanism: &str,
    credential: Option<&Secret>,
) -> Result<Vec<Record>, Refusal> {
    let users = image.access().users();
    if credential.is_none() && users.get(user).is_none_or(|known| !known.contains_key(mechanism)) {
        return refuse(
            ErrorCode::ResourceNotFound,
            format!("The user {user} has no {mechanism} credential."),
        );
    }
    check_limits("users", users.len() - usize::from(users.contains_key(user)), [user])?;
    Ok(vec![credential_record(user, mechanism, credential)])
}

/// Sets or removes an entity's quotas atomically.
///
/// # Errors
/// The entity, a key or a value is invalid, or a limit is exceeded.
pub fn alter_quotas(
    image: &Image,
    mut entity: Entity,
    changes: &[(&str, Option<f64>)],
) -> Result<Vec<Record>, Refusal> {
    if entity == Entity::default() || entity.components().any(|(_, name)| name == Some("")) {
        return refuse(InvalidRequest, "The entity is empty: name a user, a client id or an IP address.");
    }
    if let Selector::Named(name) = &mut entity.ip {
        let Ok(ip) = name.parse::<IpAddr>() else {
            return refuse(InvalidRequest, format!("{name} is not an IP address."));
        };
        *name = ip.to_canonical().to_string();
    }
    let entities = image.access().quotas().entities();
    let (known, is_address) = (entities.get(&entity), entity.ip != Selector::Absent);
    check_limits(
        "quota entities",
        entities.len() - usize::from(known.is_some()),
        entity.components().filter_map(|(_, name)| name),
    )?;
    let fits = |kind: &QuotaKind| (*kind == QuotaKind::Connection) == is_address;
    let (mut records, mut seen) = (Vec::new(), BTreeSet::new());
    for &(key, rate) in changes {
        if !seen.insert(key) {
            return refuse(InvalidRequest, format!("The quota {key} is given twice."));
        }
        let kind = match (QuotaKind::from_key(key).filter(fits), rate) {
            (Some(kind), _) => kind,
            (None, None) => continue,
            (None, Some(_)) => {
                let keys: Vec<&str> =
                    QuotaKind::VALUES.iter().copied().filter(fits).map(QuotaKind::key).collect();
                return refuse(
                    InvalidRequest,
                    format!("{key} is not a quota of {entity}: use {}.", keys.join(", ")),
                );
            }
        };
        rate.map(|rate| check_rate(kind, rate)).transpose()?;
        if known.and_then(|known| known.get(&kind)).copied() != rate {
            records.push(quota_record(&entity, kind, rate));
        }
    }
    Ok(records)
}

fn check_rate(kind: QuotaKind, rate: f64) -> Result<(), Refusal> {
    let whole_max = match kind {
        QuotaKind::Produce | QuotaKind::Fetch => Some(i64::MAX),
        QuotaKind::Connection => Some(i32::MAX.into()),
        _ => None,
    };
    match whole_max {
        _ if !rate.is_finite() || rate <= 0.0 => {
            refuse(InvalidRequest, format!("{} must be a number above 0.", kind.key()))
        }
        Some(max) if rate.fract() != 0.0 || (max as f64) < rate => {
            refuse(InvalidRequest, format!("{} must be a whole number up to {max}.", kind.key()))
        }
        _ => Ok(()),
    }
}
