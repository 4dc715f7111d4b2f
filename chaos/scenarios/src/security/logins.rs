//! The brokers' listeners, the issuer of tokens, and how each client logs in.
//!
//! The plan's own clients use the open listener, as the super user `ANONYMOUS`. Nodes and tenants use SASL.

use std::sync::Arc;

use ottla_chaos_plan::Plan;
use ottla_chaos_run::run::scenario::Control;
use ottla_client::{Security, security::Scram};
use ottla_core::env::{Env, Network};
use ottla_http::{
    Parts, Peer, Request, Response,
    server::{Server, Service},
};
use ottla_security::sasl::test_issuer::{self, Issuer};
use ottla_sim::SimEnv;

use super::history::{Ending, Tenant};
use crate::{Settings, features::Features};

/// The host of the issuer: the node of the scenario's clients, which never fails.
const ISSUER_HOST: &str = "clients";
/// The key with which the issuer signs.
pub(super) const KEY: u8 = 1;
/// The lifetime of a token that a client renews by itself. Clocks differ by up to two seconds.
const TOKEN_MS: i64 = 5_000;

pub(super) fn address(broker: usize) -> String {
    format!("b{broker}:9094")
}

pub(super) fn bootstrap(run: &Control) -> String {
    Vec::from_iter(run.brokers().map(address)).join(",")
}

pub(super) fn scram(plan: &Plan) -> Scram {
    if plan.word("mechanism") == "scram512" { Scram::Sha512 } else { Scram::Sha256 }
}

fn scram_name(plan: &Plan) -> &'static str {
    if scram(plan) == Scram::Sha512 { "SCRAM-SHA-512" } else { "SCRAM-SHA-256" }
}

/// Whether a tenant's user is in the metadata.
pub(super) fn uses_scram(plan: &Plan, ending: Ending) -> bool {
    matches!(ending, Ending::UserDeleted | Ending::PasswordChanged)
        || !ending.has_fixed_token() && plan.word("mechanism").starts_with("scram")
}

/// Every password is its user's name.
pub(super) fn broker_settings(plan: &Plan) -> Settings {
    let tenants = [Ending::Never, Ending::AclsDeleted, Ending::Denied, Ending::Stranger].map(Ending::name);
    let users = (1..=plan.nodes).map(|id| format!("node{id}")).chain(tenants).chain(["admin".to_owned()]);
    let users = String::from_iter(users.map(|user| format!(" user_{user}={user}")));
    let login = format!(
        "org.apache.kafka.common.security.plain.PlainLoginModule required username=node{{node}} password=node{{node}}{users};"
    );
    let has_tokens = plan.word("tokens") != "none" || plan.word("mechanism") == "oauth";
    let mechanisms = format!("PLAIN,{}{}", scram_name(plan), if has_tokens { ",OAUTHBEARER" } else { "" });
    let (keys, deleted) = (format!("http://{ISSUER_HOST}:8080/keys"), Ending::UserDeleted.name());
    let initial = format!("{}=[name={deleted},password={deleted}]", scram_name(plan));
    let mut all = vec![
        ("listeners", "PLAINTEXT://b{node}:9092,CONTROLLER://b{node}:9093,SECURE://b{node}:9094"),
        (
            "listener.security.protocol.map",
            "PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT,SECURE:SASL_PLAINTEXT",
        ),
        ("inter.broker.listener.name", "SECURE"),
        ("sasl.enabled.mechanisms", mechanisms.as_str()),
        ("sasl.jaas.config", login.as_str()),
        ("sasl.mechanism.controller.protocol", "PLAIN"),
        ("sasl.mechanism.inter.broker.protocol", "PLAIN"),
        ("connections.max.reauth.ms", plan.word("session_ms")),
        ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
        ("super.users", "User:admin;User:ANONYMOUS"),
        ("ottla.node.principal", "User:node{id}"),
    ];
    if has_tokens {
        all.extend([
            ("sasl.oauthbearer.jwks.endpoint.url", keys.as_str()),
            ("sasl.oauthbearer.expected.issuer", test_issuer::ISSUER),
            ("sasl.oauthbearer.expected.audience", test_issuer::AUDIENCE),
            ("sasl.oauthbearer.clock.skew.seconds", "0"),
        ]);
    }
    if plan.word("users") == "initial" {
        all.push(("ottla.scram.initial.users", initial.as_str()));
    }
    all.into_iter().map(|(name, value)| (name, value.to_owned())).collect()
}

fn with_password(mechanism: &str, user: &str) -> Security {
    Security::from_properties([
        ("security.protocol", "SASL_PLAINTEXT"),
        ("sasl.mechanism", mechanism),
        ("sasl.username", user),
        ("sasl.password", user),
    ])
    .expect("the settings are valid")
}

pub(super) fn admin() -> Security {
    with_password("PLAIN", "admin")
}

pub(super) fn of_tenant(run: &Control, tenant: &Tenant) -> Security {
    if uses_scram(run.plan(), tenant.ending) {
        return with_password(scram_name(run.plan()), &tenant.name);
    } else if run.plan().word("mechanism") != "oauth" {
        return with_password("PLAIN", &tenant.name);
    }
    let (env, user, issuer) = (run.env().clone(), tenant.name.clone(), Issuer::new(KEY));
    Security::default().with_token_provider(move || {
        std::future::ready(Ok(issuer.token(&user, env.wall().0 + TOKEN_MS).as_str().into()))
    })
}

/// Serves the issuer's public keys.
struct Keys(String);

impl Service for Keys {
    type User = ();

    async fn authenticate(&self, _: &Parts, _: &Peer) -> Result<(), Response> {
        Ok(())
    }

    async fn respond(&self, _: Request, (): ()) -> Response {
        Response::new(self.0.clone().into())
    }
}

pub(super) async fn start_issuer(env: &SimEnv) -> Result<(), String> {
    let listener = env.network().listen(&format!("{ISSUER_HOST}:8080")).await.map_err(|e| e.to_string())?;
    let keys = Arc::new(Keys(Issuer::new(KEY).jwks()));
    env.spawn("issuer", Server::new(ISSUER_HOST).run(env.clone(), listener, keys, Default::default()));
    Ok(())
}
