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
    security::Scram,
};
use ottla_core::{
    env::Env,
    types::{Mono, Timestamp},
};
use ottla_sim::SimEnv;

use super::history::{Effects, Ending, SESSION_MAX, TOPIC, Tenant};
use crate::cluster::insist;

/// Simulated wall clocks differ by up to two seconds, and run at slightly different rates.
const CLOCK_SLACK: Duration = Duration::from_millis(2_100);
const DRIFT_SLACK: Duration = Duration::from_millis(10);

fn acls(tenant: &Tenant, permission: Permission) -> [Acl; 3] {
    [(ResourceType::Topic, TOPIC), (ResourceType::Topic, &tenant.name), (ResourceType::Group, &tenant.name)]
        .map(|(kind, name)| Acl {
            permission,
            pattern_type: PatternType::Prefixed,
            ..Acl::allow(&format!("User:{}", tenant.name), Operation::All, kind, name)
        })
}

/// Takes a tenant through its life.
pub(super) async fn manage(admin: &Client<SimEnv>, tenant: &Tenant) -> Result<(), String> {
    let (env, name) = (admin.env(), &tenant.name);
    let random_time = || Duration::from_millis(500 + env.random_u64() % 8_000);
    // Every retry, by this client or by a broker, comes after a pause of at least this length.
    let note_grant = |began: Mono| {
        tenant.history.lock().may_be_granted_again |= Duration::from_millis(50) <= env.now().since(began)
    };
    let (password, allowed, began) = (name.as_str().into(), acls(tenant, Permission::Allow), env.now());
    if tenant.ending == Ending::TokenExpired {
        let (mut history, lifetime) = (tenant.history.lock(), 3 * random_time());
        history.token_expiry = Some(Timestamp(env.wall().0 + lifetime.as_millis() as i64));
        history.revoked = [began + lifetime + CLOCK_SLACK; 3];
    } else {
        insist(env, "creating a user", || admin.set_password(name, Scram::Sha256, &password, 4_096)).await?;
        note_grant(began);
    }
    env.sleep(random_time()).await;
    let began = env.now();
    tenant.history.lock().granted = began;
    insist(env, "granting access", || admin.create_acls(&allowed)).await?;
    note_grant(began);
    env.sleep(random_time()).await;
    let (filters, denied) = (allowed.map(AclFilter::from), acls(tenant, Permission::Deny));
    insist(env, "revoking access", || async {
        match tenant.ending {
            Ending::AclsDeleted => admin.delete_acls(&filters).await.map(drop),
            Ending::Denied => admin.create_acls(&denied).await,
            Ending::UserDeleted => match admin.delete_password(name, Scram::Sha256).await {
                Err(ClientError::Broker(ErrorCode::ResourceNotFound, _)) => Ok(()),
                result => result,
            },
            Ending::Never | Ending::TokenExpired => Ok(()),
        }
    })
    .await?;
    let (committed, applied) = (env.now(), applied_everywhere(admin, name).await?);
    let mut history = tenant.history.lock();
    match tenant.ending {
        Ending::AclsDeleted | Ending::Denied => {
            (history.revoked, history.revoked_at_controller) = (applied, committed)
        }
        Ending::UserDeleted => history.revoked = applied.map(|at| at + SESSION_MAX + DRIFT_SLACK),
        Ending::Never | Ending::TokenExpired => {}
    }
    Ok(())
}

/// Writes a marker behind all earlier changes, and returns when each broker has shown it.
async fn applied_everywhere(admin: &Client<SimEnv>, name: &str) -> Result<[Mono; 3], String> {
    let (env, marker) =
        (admin.env(), [Acl::allow("User:marker", Operation::Describe, ResourceType::Group, name)]);
    insist(env, "writing a marker", || admin.create_acls(&marker)).await?;
    let filter = &AclFilter::from(marker[0].clone());
    let times = try_join_all((1..=3).map(|id| async move {
        let at_broker = admin
            .reconfigured(ClientConfig { bootstrap: vec![format!("b{id}:9092")], ..admin.config().clone() });
        insist(env, "a broker applying an ACL", || async {
            at_broker.describe_acls(filter).await?.first().map(|_| env.now()).ok_or(ClientError::Timeout)
        })
        .await
    }));
    Ok(times.await?.try_into().expect("there are three brokers"))
}

pub(super) async fn effects(admin: &Client<SimEnv>, tenants: &[Arc<Tenant>]) -> Result<Effects, String> {
    insist(admin.env(), "reading the cluster's state", || async {
        // This also creates the topic of the offsets.
        let find = FindCoordinatorRequest { coordinator_keys: vec!["any".into()], ..Default::default() };
        admin.call::<_, FindCoordinatorResponse>(ApiKey::FindCoordinator, &find).await?;
        let mut ids: BTreeSet<String> = admin
            .describe_topics(None)
            .await?
            .topics
            .iter()
            .filter_map(|topic| Some(topic.name.as_ref()?.to_string()))
            .collect();
        ids.extend(admin.list_groups().await?.iter().map(|group| group.group_id.to_string()));
        let mut consumer = Consumer::new(admin.clone(), ConsumerConfig::default());
        consumer.assign(TOPIC, 0, Position::Earliest).await?;
        while let Some(record) = consumer.next().await? {
            ids.insert(String::from_utf8_lossy(&record.value.unwrap_or_default()).into());
        }
        let (users, all) = (admin.list_users().await?, admin.describe_acls(&AclFilter::default()).await?);
        let restored = tenants.iter().filter(|tenant| match tenant.ending {
            Ending::AclsDeleted => acls(tenant, Permission::Allow).iter().any(|acl| all.contains(acl)),
            Ending::UserDeleted => users.contains_key(&tenant.name),
            _ => false,
        });
        Ok(Effects { ids, restored: restored.map(|tenant| tenant.name.clone()).collect() })
    })
    .await
}
