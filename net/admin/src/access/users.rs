//! Creates and deletes SCRAM users, and sets their passwords.

use ottla_client::{
    Client, Env,
    acl::AclFilter,
    security::{Scram, Secret},
};

use super::{kafka_users::KafkaUsers, names::check_user_name};
use crate::{
    operation::{Error, Plan, Report, Step},
    words::counted,
};

/// A password, and how it is stored.
#[derive(Clone)]
pub struct Password {
    /// The password.
    pub secret: Secret,
    /// The only mechanism to store it for, or `None` for both.
    pub only: Option<Scram>,
    /// How often it is hashed.
    pub iterations: u32,
}

/// The mechanisms for which a user has a password. Without any, the user does not exist.
async fn mechanisms<E: Env>(client: &Client<E>, name: &str) -> Result<Vec<Scram>, Error> {
    Ok(client.list_users().await?.remove(name).unwrap_or_default().into_keys().collect())
}

async fn existing<E: Env>(client: &Client<E>, name: &str) -> Result<Vec<Scram>, Error> {
    let found = mechanisms(client, name).await?;
    if found.is_empty() {
        return Err(Error::missing(format!("there is no user {name}: see `ottla user list`")));
    }
    Ok(found)
}

/// Stores the password of a user who has the mechanisms `before`, or without a password, deletes those.
fn altering<E: Env>(
    client: &Client<E>,
    name: &str,
    before: Vec<Scram>,
    password: Option<Password>,
    verb: &'static str,
    summary: String,
) -> Plan {
    let mut changed = match &password {
        Some(password) => password.only.map_or(Scram::VALUES.to_vec(), |only| vec![only]),
        None => before.clone(),
    };
    // Once the client's own mechanism has changed, it cannot open another connection.
    let own = client.security().scram_of(name);
    changed.sort_by_key(|scram| own == Some(*scram));
    let client = client.clone();
    let name = name.to_owned();
    Plan::new(format!("User:{name}"), async move {
        if mechanisms(&client, &name).await? != before {
            return Err(Error::stale(format!("somebody else has changed the user {name}")));
        }
        let mut steps = Vec::new();
        // Kafka takes one change of a user in a request.
        for scram in changed {
            let result = match &password {
                Some(new) => client.set_password(&name, scram, &new.secret, new.iterations).await,
                None => client.delete_password(&name, scram).await,
            };
            if let Err(error) = result {
                return Err(Error::from(error).after(steps));
            }
            steps.push(Step { verb, name: format!("{name} for {}", scram.name()) });
        }
        Ok(Report::new(summary).with(verb, name))
    })
}

/// Plans to create a user.
///
/// # Errors
/// The name is invalid or taken.
pub async fn create<E: Env>(client: &Client<E>, name: &str, password: Password) -> Result<Plan, Error> {
    check_user_name(name).map_err(Error::invalid)?;
    if !mechanisms(client, name).await?.is_empty() {
        let why = format!("the user {name} exists: use `ottla user password` to change its password");
        return Err(Error::invalid(why));
    }
    Ok(altering(client, name, Vec::new(), Some(password), "created", format!("Created the user {name}")))
}

/// Plans to store Kafka's credentials of the users in `only`, or of all if it is empty. The plan's result is their names.
///
/// # Errors
/// Kafka lacks one of those users, or has none.
pub async fn import<E: Env>(
    client: &Client<E>,
    found: KafkaUsers,
    only: &[String],
    replaces: bool,
) -> Result<Plan<Vec<String>>, Error> {
    let (mut users, existing) = (found.into_users(), client.list_users().await?);
    if let Some(name) = only.iter().find(|name| !users.contains_key(*name)) {
        return Err(Error::missing(format!("Kafka's metadata has no user {name}")));
    } else if users.is_empty() {
        return Err(Error::missing(
            "Kafka's metadata has no SCRAM user. Those of SASL/PLAIN are in its configuration",
        ));
    }
    users.retain(|name, _| {
        only.contains(name) || only.is_empty() && !name.starts_with(ottla_client::link::settings::USER_PREFIX)
    });
    let is_own = |name: &str| client.security().scram_of(name).is_some();
    let kept = users.extract_if(.., |name, _| existing.contains_key(name) && (!replaces || is_own(name)));
    let notes = Vec::from_iter(kept.map(|(name, _)| {
        let remedy =
            if is_own(&name) { "you are connected as that user" } else { "add --replace to use Kafka's" };
        format!("{} exists, and keeps its password: {remedy}", name.escape_debug())
    }));
    let client = client.clone();
    let plan = Plan::new("User:*", async move {
        let mut steps = Vec::new();
        for (name, credentials) in &users {
            // A mechanism that Kafka lacks must not keep an earlier password.
            let earlier = existing.get(name).into_iter().flat_map(|all| all.keys());
            let stale = Vec::from_iter(earlier.filter(|scram| !credentials.contains_key(scram)).copied());
            let stored = async {
                for (scram, credential) in credentials {
                    client.import_credential(name, *scram, credential).await?;
                }
                for scram in stale {
                    client.delete_password(name, scram).await?;
                }
                Ok::<_, ottla_client::ClientError>(())
            };
            if let Err(error) = stored.await {
                return Err(Error::from(error).after(steps));
            }
            steps.push(Step { verb: "imported", name: name.clone() });
        }
        Ok(users.into_keys().collect())
    });
    Ok(plan.with_notes(notes))
}

/// Plans to replace a user's password.
///
/// # Errors
/// The user does not exist.
pub async fn set_password<E: Env>(client: &Client<E>, name: &str, password: Password) -> Result<Plan, Error> {
    let before = existing(client, name).await?;
    Ok(altering(client, name, before, Some(password), "altered", format!("Set the password of {name}")))
}

/// Plans to delete a user.
///
/// # Errors
/// The user does not exist, or is the client's own.
pub async fn delete<E: Env>(client: &Client<E>, name: &str) -> Result<Plan, Error> {
    if client.security().scram_of(name).is_some() {
        let why = format!("you are connected as {name}, and would be locked out: delete it as another user");
        return Err(Error::invalid(why));
    }
    let before = existing(client, name).await?;
    let own = AclFilter { principal: Some(format!("User:{name}")), ..AclFilter::default() };
    let count = client.describe_acls(&own).await.map_or(0, |acls| acls.len());
    let inherited = (count > 0).then(|| {
        format!("a new user of this name would inherit {}: see `ottla acl delete`", counted(count, "ACL"))
    });
    let plan = altering(client, name, before, None, "deleted", format!("Deleted the user {name}"));
    Ok(plan.destroys("the user can no longer log in. Its ACLs and quotas remain").with_notes(inherited))
}
