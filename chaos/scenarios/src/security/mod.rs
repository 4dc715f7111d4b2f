//! Tenants gain and lose their access while brokers and controllers fail. Each keeps trying to write, read, commit offsets and
//! create topics at every broker. No attempt may take effect at a time when it is forbidden.
//!
//! TLS is not part of this, because its library draws its own randomness.

mod admin;
mod attempts;
mod history;

use std::{sync::Arc, time::Duration};

use futures_util::future::{join, try_join_all};
use ottla_client::Security;
use ottla_core::env::{Disk, Env, disk::replace_file};
use ottla_harness::tokens::{self, Issuer};
use ottla_sim::{SimEnv, World};

use self::history::{Ending, Tenant};
use crate::{
    Counts, Scenario,
    cluster::insist,
    unconverted::{Processes, broker_config, client},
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
    unconverted: Some(|world| Box::pin(main(world))),
    ..crate::DEFAULT
};

async fn broker(env: SimEnv, id: usize) {
    let files = env.open_disk("etc").expect("the machine has a disk");
    files.lock(".lock").expect("only this process uses the directory");
    replace_file(&files, "jwks.json", Issuer::new(1).jwks().into()).await.expect("the disk works");
    let login = format!(
        "org.apache.kafka.common.security.plain.PlainLoginModule required username=node{id} password=p{id} user_node1=p1 user_node2=p2 user_node3=p3;"
    );
    let config = broker_config(
        "b",
        id,
        &[
            ("listener.security.protocol.map", "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT"),
            ("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,OAUTHBEARER"),
            ("sasl.jaas.config", &login),
            ("sasl.mechanism.controller.protocol", "PLAIN"),
            ("sasl.mechanism.inter.broker.protocol", "PLAIN"),
            ("sasl.oauthbearer.jwks.endpoint.url", "file:etc/jwks.json"),
            ("sasl.oauthbearer.expected.issuer", tokens::ISSUER),
            ("sasl.oauthbearer.expected.audience", tokens::AUDIENCE),
            ("sasl.oauthbearer.clock.skew.seconds", "0"),
            ("connections.max.reauth.ms", &history::SESSION_MAX.as_millis().to_string()),
            ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
            ("super.users", "User:admin"),
            ("ottla.node.principal", "User:node{id}"),
            ("ottla.scram.initial.users", "SCRAM-SHA-256=[name=admin,password=admin]"),
        ],
    );
    ottla_chaos_run::serve(env, config).await;
}

/// Every user's password is its name.
fn login(user: &str) -> Security {
    Security::from_properties([
        ("security.protocol", "SASL_PLAINTEXT"),
        ("sasl.mechanism", "SCRAM-SHA-256"),
        ("sasl.username", user),
        ("sasl.password", user),
    ])
    .expect("the settings are valid")
}

async fn main(world: World) -> Result<Counts, String> {
    let mut processes = Processes::new(&world);
    (1..=3).for_each(|id| processes.start(format!("b{id}"), move |env| broker(env, id)));
    let env = world.boot("clients");
    let admin = client(&env, "b", login("admin"));
    insist(&env, "creating the topic", || admin.create_topic(history::TOPIC, 1, 3, &[])).await?;
    admin::effects(&admin, &[]).await?;
    let endings =
        [Ending::Never, Ending::AclsDeleted, Ending::Denied, Ending::UserDeleted, Ending::TokenExpired];
    let tenants: Vec<Arc<Tenant>> = endings.into_iter().map(|ending| Arc::new(Tenant::new(ending))).collect();
    for (tenant, broker) in tenants.iter().flat_map(|tenant| (0..3).map(move |broker| (tenant, broker))) {
        world.spawn("clients", attempts::run(client(&env, "b", login(&tenant.name)), tenant.clone(), broker));
    }
    let lives = try_join_all(tenants.iter().map(|tenant| admin::manage(&admin, tenant)));
    let (faults, managed) = join(processes.disturb(Duration::from_secs(25)), lives).await;
    managed?;
    // Long enough for every session to end, and for the remaining tenant to succeed again.
    let calm = env.now();
    env.sleep(Duration::from_secs(15)).await;
    let mut counts = history::check(&tenants, &admin::effects(&admin, &tenants).await?, calm)?;
    counts.insert("faults", faults);
    Ok(counts)
}
