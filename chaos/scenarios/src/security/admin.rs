//! The administrator, who grants and revokes access and finally looks at what has taken effect.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use futures_util::future::try_join_all;
use ottla_client::{
    Client, ClientConfig, ClientError, ErrorCode,
    acl::{Acl, AclFilter, Operation, PatternType, Permission, ResourceType},
    consumer::{Consumer, ConsumerConfig, Position},
    messages::{
        ApiKey,
        generated::find_coordinator::{FindCoordinatorRequest, FindCoordinatorResponse},
    },
    security::Secret,
};
use ottla_core::{
    collect::CollectTree,
    env::Env,
    types::{Mono, Timestamp},
};
use ottla_sim::SimEnv;

use super::{
    history::{Effects, Ending, TOPIC, Tenant},
    logins,
};
use crate::{cluster::insist, features::Features};

/// Simulated wall clocks differ by up to two seconds, and run at slightly different rates.
const CLOCK_SLACK: Duration = Duration::from_millis(2_100);
const DRIFT_SLACK: Duration = Duration::from_millis(10);
/// The iterations of a user's first password, and of its second. In a description of the user, only they show which one is in force.
const ITERATIONS: [u32; 2] = [4_096, 4_097];

/// The ACLs for all that a tenant may do.
fn acls(tenant: &Tenant, permission: Permission) -> Vec<Acl> {
    let acl = |operation, kind, (pattern_type, name): (PatternType, &str)| Acl {
        permission,
        pattern_type,
        ..Acl::allow(&format!("User:{}", tenant.name), operation, kind, name)
    };
    let common = match tenant.run.plan().word(if permission == Permission::Allow { "allow" } else { "deny" })
    {
        "prefixed" => (PatternType::Prefixed, &TOPIC[..3]),
        "wildcard" => (PatternType::Literal, "*"),
        _ => (PatternType::Literal, TOPIC),
    };
    let own = [ResourceType::Topic, ResourceType::Group, ResourceType::TransactionalId]
        .map(|kind| acl(Operation::All, kind, (PatternType::Prefixed, tenant.name.as_str())));
    let common =
        [Operation::Read, Operation::Write].map(|operation| acl(operation, ResourceType::Topic, common));
    own.into_iter().chain(common).collect()
}

/// ACLs that each differ in one field from one that would allow something.
fn near_misses(tenant: &Tenant) -> Vec<Acl> {
    let misses = |acl: Acl| {
        [
            Acl { host: "192.0.2.1".into(), ..acl.clone() },
            Acl { principal: acl.principal.to_lowercase().replace("user:", "User:"), ..acl.clone() },
            Acl { name: format!("{}x", acl.name.replace('*', "")), ..acl.clone() },
            Acl { operation: Operation::Describe, ..acl },
        ]
    };
    acls(tenant, Permission::Allow).into_iter().flat_map(misses).collect()
}

/// Takes a tenant through its life.
pub(super) async fn manage(admin: &Client<SimEnv>, tenant: &Tenant) -> Result<(), String> {
    let (env, name, plan) = (admin.env(), &tenant.name, tenant.run.plan());
    let random_time = |most_ms: u64| Duration::from_millis(300 + env.random_u64() % most_ms);
    let note = |words: &str| tenant.run.note("clients", format_args!("{words} {name}"));
    // Every retry, by this client or by a broker, comes after a pause of at least this length.
    let note_grant = |began: Mono| {
        tenant.history.lock().may_be_granted_again |= Duration::from_millis(50) <= env.now().since(began)
    };
    let (scram, began) = (logins::scram(plan), env.now());
    let [password, second] = [name.as_str(), "second"].map(Secret::from);
    if tenant.ending.has_fixed_token() {
        let (mut history, lifetime) =
            (tenant.history.lock(), Duration::from_secs(3) + random_time(800 * plan.seconds));
        history.token_expiry = Some(Timestamp(env.wall().0 + lifetime.as_millis() as i64));
        history.revoked.fill(began + lifetime + CLOCK_SLACK);
    } else if logins::uses_scram(plan, tenant.ending)
        && (tenant.ending != Ending::UserDeleted || plan.word("users") != "initial")
    {
        insist(env, "creating a user", || admin.set_password(name, scram, &password, ITERATIONS[0])).await?;
        if matches!(tenant.ending, Ending::UserDeleted | Ending::PasswordChanged) {
            note_grant(began);
        }
    }
    env.sleep(random_time(250 * plan.seconds)).await;
    let began = env.now();
    let allowed =
        if tenant.ending == Ending::Stranger { near_misses(tenant) } else { acls(tenant, Permission::Allow) };
    tenant.history.lock().granted = began;
    note("begins to grant access to");
    insist(env, "granting access", || admin.create_acls(&allowed)).await?;
    if tenant.ending == Ending::AclsDeleted {
        note_grant(began);
    }
    if tenant.ending == Ending::Never {
        let shown = applied_everywhere(admin, tenant).await?.into_iter().max();
        tenant.history.lock().shown = shown.unwrap_or(Mono::NEVER);
    }
    if matches!(tenant.ending, Ending::Never | Ending::Stranger) || tenant.ending.has_fixed_token() {
        return Ok(());
    }
    env.sleep(random_time(500 * plan.seconds)).await;
    let (filters, denied) =
        (Vec::from_iter(allowed.into_iter().map(AclFilter::from)), acls(tenant, Permission::Deny));
    insist(env, "revoking access", || async {
        match tenant.ending {
            Ending::AclsDeleted => admin.delete_acls(&filters).await.map(drop),
            Ending::Denied => admin.create_acls(&denied).await,
            Ending::PasswordChanged => admin.set_password(name, scram, &second, ITERATIONS[1]).await,
            _ => match admin.delete_password(name, scram).await {
                Err(ClientError::Broker(ErrorCode::ResourceNotFound, _)) => Ok(()),
                result => result,
            },
        }
    })
    .await?;
    note("has revoked the access of");
    let (committed, applied) = (env.now(), applied_everywhere(admin, tenant).await?);
    note("has seen every broker apply the revocation for");
    let mut history = tenant.history.lock();
    if matches!(tenant.ending, Ending::AclsDeleted | Ending::Denied) {
        (history.revoked, history.revoked_at_controller) = (applied, committed);
    } else if tenant.ending == Ending::UserDeleted {
        history.revoked = applied;
    } else {
        let session = Duration::from_millis(plan.number("session_ms"));
        history.revoked = applied.into_iter().map(|at| at + session + DRIFT_SLACK).collect();
    }
    Ok(())
}

/// Writes a marker behind all earlier changes, and returns when each broker has shown it.
async fn applied_everywhere(admin: &Client<SimEnv>, tenant: &Tenant) -> Result<Vec<Mono>, String> {
    let (env, marker) =
        (admin.env(), [Acl::allow("User:marker", Operation::Describe, ResourceType::Group, &tenant.name)]);
    insist(env, "writing a marker", || admin.create_acls(&marker)).await?;
    let filter = &AclFilter::from(marker[0].clone());
    try_join_all(tenant.run.brokers().map(|id| async move {
        let at_broker = admin
            .reconfigured(ClientConfig { bootstrap: vec![logins::address(id)], ..admin.config().clone() });
        insist(env, "a broker applying an ACL", || async {
            at_broker.describe_acls(filter).await?.first().map(|_| env.now()).ok_or(ClientError::Timeout)
        })
        .await
    }))
    .await
}

/// Has the topics of the coordinators created, which no tenant's direct request does.
pub(super) async fn create_internal_topics(admin: &Client<SimEnv>) -> Result<(), String> {
    for key_type in [0, 1] {
        let find =
            FindCoordinatorRequest { key_type, coordinator_keys: vec!["any".into()], ..Default::default() };
        insist(admin.env(), "finding a coordinator", || {
            admin.call::<_, FindCoordinatorResponse>(ApiKey::FindCoordinator, &find)
        })
        .await?;
    }
    Ok(())
}

pub(super) async fn effects(admin: &Client<SimEnv>, tenants: &[Arc<Tenant>]) -> Result<Effects, String> {
    insist(admin.env(), "reading the cluster's state", || async {
        let mut ids: BTreeSet<String> = admin
            .describe_topics(None)
            .await?
            .topics
            .iter()
            .filter_map(|topic| Some(topic.name.as_ref()?.to_string()))
            .collect_tree();
        ids.extend(admin.list_groups().await?.iter().map(|group| group.group_id.to_string()));
        let (end, mut consumer) =
            (admin.list_offset(TOPIC, 0, -1).await?, Consumer::new(admin.clone(), ConsumerConfig::default()));
        consumer.assign(TOPIC, 0, Position::Earliest).await?;
        while consumer.position(TOPIC, 0).is_some_and(|position| position < end) {
            let values = consumer.poll().await?.into_iter().map(|record| record.value.unwrap_or_default());
            ids.extend(values.map(|value| String::from_utf8_lossy(&value).into_owned()));
        }
        let (users, all) = (admin.list_users().await?, admin.describe_acls(&AclFilter::default()).await?);
        ids.extend(all.iter().map(|acl| acl.name.clone()));
        let has_first_password = |tenant: &Tenant| {
            users.get(&tenant.name).is_some_and(|of| of.values().any(|count| *count == ITERATIONS[0] as i32))
        };
        let restored = tenants.iter().filter(|tenant| match tenant.ending {
            Ending::AclsDeleted => acls(tenant, Permission::Allow).iter().any(|acl| all.contains(acl)),
            Ending::UserDeleted => users.contains_key(&tenant.name),
            Ending::PasswordChanged => has_first_password(tenant),
            _ => false,
        });
        Ok(Effects { ids, restored: restored.map(|tenant| tenant.name.clone()).collect_tree() })
    })
    .await
}
