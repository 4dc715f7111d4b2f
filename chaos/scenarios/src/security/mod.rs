//! Tenants gain and lose their access while brokers and controllers fail. Each keeps trying to write, read, commit offsets and
//! create topics at every broker. No attempt may take effect at a time when it is forbidden.
//!
//! TLS is not part of this, because its library draws its own randomness.

mod admin;
mod applications;
mod attempts;
mod history;
mod logins;

use std::{sync::Arc, time::Duration};

use futures_util::future::try_join_all;
use ottla_chaos_plan::{Fault, Plan};
use ottla_chaos_run::run::scenario::{Control, TopicChecks};
use ottla_client::messages::ApiKey;
use ottla_core::env::Env;

use self::history::{Ending, TOPIC, Tenant};
use crate::{
    Feature, Scenario,
    cluster::{client_at, create_topic, eventually, wait_for_brokers},
    faults,
    features::Features,
};

pub(crate) const SCENARIO: Scenario = Scenario {
    name: "security",
    about: "no denied operation takes effect, while ACLs change and credentials expire during failovers",
    bugs: &[
        "acl/ignores-deny",
        "acl/missing-in-snapshot",
        "acl/forwards-as-the-broker",
        "sasl/session-never-expires",
    ],
    features: &[
        Feature::flag("deletions", "A tenant's ACLs are deleted"),
        Feature::flag("denials", "A tenant gets ACLs that deny"),
        Feature::of(
            "users",
            &["none", "deleted", "initial", "password"],
            "A tenant's user is deleted, also one of `ottla.scram.initial.users`, or gets another password",
        ),
        Feature::of(
            "tokens",
            &["none", "expired", "expired", "forged"],
            "A tenant's token expires, or is signed with a key that its issuer does not have",
        ),
        Feature::of(
            "strangers",
            &["false", "true"],
            "A tenant has only ACLs that must not match its requests",
        ),
        Feature::of(
            "mechanism",
            &["plain", "plain", "scram256", "scram512", "oauth"],
            "How the tenants log in whose credentials stay valid",
        ),
        Feature::of(
            "allow",
            &["literal", "prefixed", "wildcard"],
            "How an ACL that allows names the common topic",
        ),
        Feature::of("deny", &["literal", "prefixed", "wildcard"], "How an ACL that denies names it"),
        Feature::of("session_ms", &["4000", "1500"], "`connections.max.reauth.ms`"),
        Feature::flag(
            "applications",
            "Each tenant also has a producer and a consumer, which keep their sessions",
        ),
    ],
    seconds: 12,
    apis: &[
        ApiKey::Envelope,
        ApiKey::Envelope,
        ApiKey::Fetch,
        ApiKey::FetchSnapshot,
        ApiKey::SaslAuthenticate,
        ApiKey::SaslHandshake,
        ApiKey::CreateAcls,
        ApiKey::DeleteAcls,
        ApiKey::BrokerRegistration,
    ],
    // Nodes that restart must get their ACLs from snapshots often.
    shape: |plan, draw| plan.quorum.snapshot_bytes = faults::pick(draw, &[1_000, 2_000, 2_000, 20_000_000]),
    fits,
    // A clone of a broker would listen at its original's addresses.
    takes: |_, fault| faults::is_ordinary(fault) && !matches!(fault, Fault::Copy { .. }),
    settings: logins::broker_settings,
    main: |run| Box::pin(main(run)),
    ..crate::DEFAULT
};

/// How long the tenants go on trying once all that they try is decided.
const LAST_ATTEMPTS: Duration = Duration::from_secs(2);

fn fits(plan: &Plan) -> Result<(), String> {
    if plan.voters() < plan.nodes { Err("each node must be a voter: set voters=0".into()) } else { Ok(()) }
}

fn endings(plan: &Plan) -> Vec<Ending> {
    let chosen = [
        (true, Ending::Never),
        (plan.is_on("deletions"), Ending::AclsDeleted),
        (plan.is_on("denials"), Ending::Denied),
        (["deleted", "initial"].contains(&plan.word("users")), Ending::UserDeleted),
        (plan.word("users") == "password", Ending::PasswordChanged),
        (plan.word("tokens") == "expired", Ending::TokenExpired),
        (plan.word("tokens") == "forged", Ending::Forged),
        (plan.is_on("strangers"), Ending::Stranger),
    ];
    chosen.into_iter().filter(|(is_chosen, _)| *is_chosen).map(|(_, ending)| ending).collect()
}

async fn main(run: Control) -> Result<(), String> {
    let (env, plan) = (run.env(), run.plan());
    logins::start_issuer(env).await?;
    let admin = client_at(env, &logins::bootstrap(&run), logins::admin());
    run.check_topic(TOPIC, TopicChecks::Log);
    wait_for_brokers(&run, &admin).await?;
    create_topic(&admin, TOPIC, (1, plan.replicas()), &[]).await?;
    admin::create_internal_topics(&admin).await?;
    let tenants = Vec::from_iter(endings(plan).into_iter().map(|ending| Arc::new(Tenant::new(&run, ending))));
    for tenant in &tenants {
        let client = || client_at(env, &logins::bootstrap(&run), logins::of_tenant(&run, tenant));
        run.brokers()
            .for_each(|broker| env.spawn("attempts", attempts::run(client(), tenant.clone(), broker)));
        if plan.is_on("applications") && !tenant.ending.has_fixed_token() {
            env.spawn("produce", applications::produce(client(), tenant.clone()));
            env.spawn("consume", applications::consume(client(), tenant.clone()));
        }
    }
    if plan.is_on("applications") {
        env.spawn("tick", applications::tick(admin.clone()));
    }
    try_join_all(tenants.iter().map(|tenant| admin::manage(&admin, tenant))).await?;
    run.heal().await;
    go_on_trying(&run, &tenants).await?;
    run.restart().await;
    go_on_trying(&run, &tenants).await?;
    let effects = admin::effects(&admin, &tenants).await?;
    tenants.iter().try_for_each(|tenant| tenant.check(&effects))
}

/// Lets the tenants try until every session has ended, and the first tenant, which keeps its access, has been served again.
async fn go_on_trying(run: &Control, tenants: &[Arc<Tenant>]) -> Result<(), String> {
    let (env, calm) = (run.env(), run.env().now());
    let last_revocation = tenants.iter().filter_map(|tenant| tenant.last_revocation()).max();
    env.sleep_until(last_revocation.map_or(calm, |at| at.max(calm)) + LAST_ATTEMPTS).await;
    eventually(env, async || tenants[0].is_served_since(calm)).await
}
