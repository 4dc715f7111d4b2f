//! Connect's REST API with the cluster's users and ACLs.

use std::{fs, process::Stdio};

use ottla_client::TokioEnv;
use ottla_harness::{Node, port, wait_for};
use ottla_http::{basic_authorization, client::Endpoint, header};

use super::node::{Secured, command, spawn};

#[test]
fn the_acls_of_the_configuration_topic_decide() {
    let (secured, at) = (Secured::start(&[]), port());
    let url = format!("https://127.0.0.1:{at}");
    let line = format!(
        "connect --url {url} --set listeners.https.ssl.keystore.type=PEM --set listeners.https.ssl.keystore.location=node-1.pem"
    );
    let _worker = Node::of(
        command(secured.dir.path(), &line).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap(),
    );
    fs::write(secured.path("password"), "secret").unwrap();
    for (user, operation) in [("viewer", "describe"), ("operator", "write")] {
        secured.run(&format!("user create {user} --password-file password"));
        secured.run(&format!("acl allow {user} --operation {operation} --topic connect-configs"));
    }
    secured.run("user create stranger --password-file password");
    let status = |user: &str, password: &str, method: &str, path: &str| {
        let trust = [("ssl.truststore.certificates", secured.read("ca.pem"))].into_iter().collect();
        let endpoint = Endpoint::new(&format!("{url}{path}"), &trust, &|_| Ok(Vec::new())).unwrap();
        let mut request = endpoint.request(method.parse().unwrap(), "");
        request.headers_mut().extend(
            (!user.is_empty()).then(|| (header::AUTHORIZATION, basic_authorization(user, &password.into()))),
        );
        TokioEnv::run(1, async |env| endpoint.send(&env, request).await)
            .map(|response| response.status().as_u16())
    };
    wait_for("the worker", || (status("", "", "GET", "/health") == Ok(200)).then_some(()));
    for (user, password, expected) in [
        ("", "", [401, 401]),
        ("operator", "wrong", [401, 401]),
        ("stranger", "secret", [403, 403]),
        ("viewer", "secret", [200, 403]),
        ("operator", "secret", [200, 404]),
    ] {
        assert_eq!(
            [status(user, password, "GET", "/connectors"), status(user, password, "DELETE", "/connectors/x")],
            expected.map(Ok),
            "{user}"
        );
    }
    assert!(secured.run(&format!("connect list --url {url}")).starts_with("CONNECTOR"));
}

#[test]
fn a_public_listener_without_authentication_is_refused() {
    let (_, why) = ottla_harness::refused(&mut ottla_harness::tool(
        port(),
        &["connect", "--check", "--set", "listeners=http://:8083"],
    ));
    assert!(why.contains("ottla.connect.allow.anonymous=true"), "{why}");
}

#[test]
fn certificates_alone_are_refused_if_the_cluster_has_acls() {
    let (secured, at) = (Secured::configured(), port());
    let listeners = format!("listeners=PLAINTEXT://127.0.0.1:{at}");
    let authorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    let mut node = spawn(
        secured.dir.path(),
        "",
        &["log.dirs=data", &listeners, authorizer, "super.users=User:ANONYMOUS"],
    );
    node.serves();
    for (service, prefix) in [("connect --url", "listeners.https."), ("registry --listen", "")] {
        let tls = [
            "ssl.keystore.type=PEM",
            "ssl.keystore.location=node-1.pem",
            "ssl.truststore.type=PEM",
            "ssl.truststore.location=ca.pem",
            "ssl.client.auth=required",
        ];
        let tls = tls.map(|setting| format!("--set {prefix}{setting}")).join(" ");
        let why = secured.refuses(&format!("{service} https://127.0.0.1:{} -b 127.0.0.1:{at} {tls}", port()));
        assert!(why.contains("the cluster has ACLs"), "{service}: {why}");
    }
}
