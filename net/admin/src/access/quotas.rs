//! Sets and deletes quotas.

use std::net::IpAddr;

use ottla_client::{
    Client, Env,
    quota::{Entity, QuotaKind, Selector},
};

use super::names::new_principal;
use crate::operation::{Error, Plan, Report};

/// The entity as brokers compare it: a user without `User:`, and an address in its usual spelling.
fn normalized(entity: &Entity) -> Result<Entity, Error> {
    let mut entity = entity.clone();
    if entity == Entity::default() {
        return Err(Error::invalid("name a user, a client id or an IP address"));
    }
    if let Selector::Named(name) = &mut entity.user {
        *name = match new_principal(name)?.strip_prefix("User:") {
            Some("*") => return Err(Error::invalid("a quota has no wildcard: set it for the default user")),
            Some(user) => user.to_owned(),
            None => return Err(Error::invalid("a group has no quota: name a user")),
        };
    }
    if let Selector::Named(text) = &mut entity.ip {
        let address: IpAddr =
            text.trim().parse().map_err(|_| Error::invalid(format!("'{text}' is not an IP address")))?;
        *text = address.to_canonical().to_string();
    }
    Ok(entity)
}

fn altering<E: Env>(
    client: &Client<E>,
    entity: Entity,
    changes: Vec<(QuotaKind, Option<f64>)>,
    verb: &str,
) -> Plan {
    let client = client.clone();
    let report = Report::new(format!("{verb} the quota of {entity}")).with("altered", entity.to_string());
    Plan::new(format!("Quota:{entity}"), async move {
        client.alter_quotas(&entity, &changes).await?;
        Ok(report)
    })
}

/// Plans to set quotas of an entity.
///
/// # Errors
/// The entity would match no client, or the cluster refuses a rate.
pub async fn set<E: Env>(
    client: &Client<E>,
    entity: &Entity,
    rates: &[(QuotaKind, f64)],
) -> Result<Plan, Error> {
    let entity = normalized(entity)?;
    let mut changes = Vec::new();
    let mut effects = Vec::new();
    for &(kind, rate) in rates {
        changes.push((kind, Some(rate)));
        effects.push(format!("`{}` of {entity} becomes {rate}", kind.key()));
    }
    client.send_quotas(&entity, &changes, true).await?;
    Ok(altering(client, entity, changes, "Set")
        .causes(format!("{}, also for running clients", effects.join(", "))))
}

/// Plans to delete these quotas of an entity, or without any, all that it has.
///
/// # Errors
/// It has none of them.
pub async fn delete<E: Env>(client: &Client<E>, entity: &Entity, kinds: &[QuotaKind]) -> Result<Plan, Error> {
    let mut all = client.list_quotas().await?;
    // Another tool may have stored a name that `set` would correct or refuse.
    let entity = if all.contains_key(entity) { entity.clone() } else { normalized(entity)? };
    let mut present = all.remove(&entity).unwrap_or_default();
    present.retain(|kind, _| kinds.is_empty() || kinds.contains(kind));
    if present.is_empty() {
        return Err(Error::missing(format!("{entity} has no such quota: see `ottla quota list`")));
    }
    let keys: Vec<String> = present.keys().map(|kind| format!("`{}`", kind.key())).collect();
    let consequence =
        format!("{entity} loses {}, and a default quota applies if there is one", keys.join(", "));
    let changes = present.into_keys().map(|kind| (kind, None)).collect();
    Ok(altering(client, entity, changes, "Deleted").causes(consequence))
}
