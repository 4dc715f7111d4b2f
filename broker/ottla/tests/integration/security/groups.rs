//! ACLs for the groups in a token, and for ranges of addresses.

use std::{fs, time::Duration};

use ottla_client::{
    Env, TokioEnv,
    messages::{
        ApiKey,
        generated::metadata::{MetadataRequest, MetadataResponse},
    },
};
use ottla_harness::tokens::{AUDIENCE, ISSUER, Issuer};
use serde_json::json;

use super::{links::says, node::Secured};

const AS_ANN: &str = "--command-config ann.properties";

const CLAIM: &str = "listener.name.clients.oauthbearer.sasl.oauthbearer.groups.claim.name";

fn start(claim: &str) -> Secured {
    let mut secured = Secured::configured();
    fs::write(secured.path("keys"), Issuer::new(1).jwks()).unwrap();
    secured.restart(&[
        "sasl.enabled.mechanisms=SCRAM-SHA-512,OAUTHBEARER",
        &format!("sasl.oauthbearer.jwks.endpoint.url=file:{}", secured.path("keys").display()),
        &format!("sasl.oauthbearer.expected.issuer={ISSUER}"),
        &format!("sasl.oauthbearer.expected.audience={AUDIENCE}"),
        &format!("{CLAIM}={claim}"),
        "listener.name.clients.oauthbearer.connections.max.reauth.ms=4000",
        "super.users=User:admin;Group:root",
    ]);
    let login = format!(
        "sasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url=file:{}\n",
        secured.path("token").display()
    );
    fs::write(secured.path("ann.properties"), secured.read("admin.properties") + &login).unwrap();
    secured
}

fn give_groups(secured: &Secured, groups: &[&str]) {
    let claims = json!({ "iss": ISSUER, "aud": AUDIENCE, "sub": "ann", "exp": u32::MAX, "access": { "roles": groups } });
    fs::write(secured.path("next"), Issuer::new(1).sign(&json!({ "alg": "EdDSA" }), &claims)).unwrap();
    fs::rename(secured.path("next"), secured.path("token")).unwrap();
}

#[test]
fn groups_allow_and_deny_until_the_next_login() {
    let secured = start("access.roles");
    assert!(!secured.read("log").contains("no effect"));
    secured.run("acl allow Group:staff --operation all --topic team- --prefixed");
    secured.run("acl deny Group:interns --operation all --topic team- --prefixed --host 127.0.0.0/8");
    secured.run("acl deny Group:staff --operation all --topic team- --prefixed --host 10.0.0.0/8");
    secured.run("health");
    for groups in [&[][..], &["Staff", "admin"], &["staff", "interns"]] {
        give_groups(&secured, groups);
        assert!(
            secured.refuses(&format!("topic create team-a {AS_ANN}")).to_lowercase().contains("authoriz"),
            "{groups:?}"
        );
    }
    give_groups(&secured, &["root"]);
    secured.run(&format!("topic create other {AS_ANN}"));
    give_groups(&secured, &["staff"]);
    secured.run(&format!("topic create team-a {AS_ANN}"));
    assert!(secured.run("acl explain ann read --topic team-a --member-of staff").starts_with("allowed"));

    TokioEnv::run(1, async |env| {
        let connection = secured.client(&env, "ann", &[]).connection_to(&secured.address).await.unwrap();
        let all = MetadataRequest { topics: None, ..Default::default() };
        let visible = async || {
            connection.call::<_, MetadataResponse>(ApiKey::Metadata, &all).await.unwrap().topics.len()
        };
        assert_eq!(visible().await, 1);
        give_groups(&secured, &[]);
        let deadline = env.now() + Duration::from_secs(120);
        while visible().await > 0 {
            assert!(env.now() < deadline, "the connection keeps the groups of its first token");
            env.sleep(Duration::from_millis(100)).await;
        }
    });
}

#[test]
fn a_denied_group_fails_health_if_a_listener_reads_no_groups() {
    let secured = start("");
    secured.run("acl allow Group:staff --operation read --topic t");
    secured.run("health");
    secured.run("acl deny Group:interns --operation read --topic t");
    says(&secured, "health", "group-denials-ignored: broker 1");
    secured.run("acl delete Group:interns --yes");
    says(&secured, "health", "all is well");
}
