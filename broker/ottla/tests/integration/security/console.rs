//! The console's sign-in on a secured node.

use std::{fs, net::TcpListener, process::Stdio, thread};

use ottla_client::TokioEnv;
use ottla_harness::{
    Node, port,
    tokens::{AUDIENCE, ISSUER, Issuer},
    wait_for,
};
use ottla_http::{Method, Response, client::Endpoint, header};
use ottla_net::env::read_config_file;
use ottla_serde::RegistryClient;
use serde_json::{Value, json};

use super::node::{Secured, command};

/// Sends a form, or without one a GET request.
fn send(secured: &Secured, url: &str, cookie: &str, form: &str) -> Response {
    let trust = [("ssl.truststore.certificates", secured.read("ca.pem"))].into_iter().collect();
    let endpoint = Endpoint::new(url, &trust, &read_config_file).unwrap();
    let mut request =
        endpoint.request(if form.is_empty() { Method::GET } else { Method::POST }, form.to_owned());
    request.headers_mut().insert(header::COOKIE, cookie.parse().unwrap());
    TokioEnv::run(1, async |env| endpoint.send(&env, request).await.unwrap())
}

#[test]
fn a_user_signs_in_and_its_acls_decide() {
    let at = port();
    let listener = format!("ottla.http.listener=0.0.0.0:{at}");
    let secured =
        Secured::start(&[&listener, "ottla.http.security.listener=CLIENTS", "ottla.audit.file=audit"]);
    fs::write(secured.path("password"), "secret\n").unwrap();
    fs::write(secured.path("rows"), "salary\n").unwrap();
    secured.run("user create ann --mechanism SCRAM-SHA-256 --password-file password");
    secured.run("produce wages rows");
    let send = |path: &str, cookie: &str, form: &str| {
        send(&secured, &format!("https://localhost:{at}/{path}"), cookie, form)
    };
    let wages = |cookie: &str| {
        let page = send("records?topic=wages", cookie, "");
        (page.status().as_u16(), String::from_utf8_lossy(page.body()).contains("salary"))
    };

    assert_eq!([wages(""), wages(&format!("ottla-console-{at}=0"))], [(303, false); 2]);
    assert_eq!(send("sign-in", "", "user=ann&password=wrong").status(), 403);
    let signed_in = send("sign-in?next=//evil.example/%3F", "", "user=ann&password=secret");
    assert_eq!(signed_in.headers()[header::LOCATION], "./");
    let (cookie, attributes) =
        signed_in.headers()[header::SET_COOKIE].to_str().unwrap().split_once(';').unwrap();
    assert_eq!(attributes, " HttpOnly; SameSite=Lax; Secure");

    assert_eq!(wages(cookie), (403, false));
    secured.run("acl allow ann --operation read --topic wages");
    assert_eq!(wages(cookie), (200, true));
    assert_eq!(send("delete-topic?topic=wages", cookie, "confirmed=yes").status(), 403);
    wait_for("the audit event", || {
        secured
            .read("audit")
            .lines()
            .any(|line| line.contains("User:ann") && line.contains("ottla topic delete wages"))
            .then_some(())
    });
    assert_eq!(
        send("delete-user?user=ann", cookie, "confirmed=yes").status(),
        400,
        "that would lock her out"
    );
    send("sign-out", cookie, "x=y");
    assert_eq!(wages(cookie), (303, false));
    for event in ["authentication_failed", "authenticated", "denied", "signed_out"] {
        let is_it = |line: &str| {
            let entry: Value = serde_json::from_str(line).unwrap_or_default();
            entry["event"] == event && entry["action"] == "Console" && entry["principal"] == "User:ann"
        };
        wait_for(event, || secured.read("audit").lines().any(is_it).then_some(()));
    }

    // Each change logs in anew, so the second needs the password that the first has set.
    secured.run("acl allow ann --operation alter --cluster");
    let cookie = sign_in(&secured, at, "user=ann&password=secret");
    for password in ["second", "third"] {
        let changed = send("set-password?user=ann", &cookie, &format!("password={password}&confirmed=yes"));
        assert_eq!(changed.status(), 303, "{}", String::from_utf8_lossy(changed.body()));
        let report = send(changed.headers()[header::LOCATION].to_str().unwrap(), &cookie, "");
        assert!(String::from_utf8_lossy(report.body()).contains("need the new one"));
    }
    sign_in(&secured, at, "user=ann&password=third");
}

#[test]
fn passwords_do_not_bypass_the_tls_of_a_node() {
    let at = port();
    let secured = Secured::start(&[
        &format!("ottla.http.listener=0.0.0.0:{at}"),
        "ottla.console.allow.anonymous=false",
    ]);
    let page = send(&secured, &format!("http://localhost:{at}/"), "", "");
    assert!(String::from_utf8_lossy(page.body()).contains("passwords would reach it unencrypted"));
    assert_eq!(send(&secured, &format!("http://localhost:{at}/sign-in"), "", "").status(), 404);
}

/// Returns the cookie of a new session.
fn sign_in(secured: &Secured, at: u16, form: &str) -> String {
    let response = send(secured, &format!("https://localhost:{at}/sign-in"), "", form);
    assert_eq!(response.status(), 303, "{}", String::from_utf8_lossy(response.body()));
    response.headers()[header::SET_COOKIE].to_str().unwrap().split(';').next().unwrap().to_owned()
}

fn with_console(at: u16, more: &[&str]) -> Secured {
    let listener = format!("ottla.http.listener=127.0.0.1:{at}");
    let secured = Secured::start(&[&[&*listener, "ottla.http.security.listener=CLIENTS"], more].concat());
    fs::write(secured.path("password"), "secret\n").unwrap();
    secured
}

#[test]
fn sessions_follow_a_new_authority_and_a_deleted_user_sees_nothing_more() {
    let at = port();
    let secured = with_console(at, &[]);
    fs::write(secured.path("rows"), "salary\n").unwrap();
    secured.run("produce wages rows");
    let [ann, bob] = ["ann", "bob"].map(|user| {
        secured.run(&format!("user create {user} --password-file password"));
        secured.run(&format!("acl allow {user} --operation read --topic wages"));
        sign_in(&secured, at, &format!("user={user}&password=secret"))
    });
    let shows = |cookie: &str, path: &str, text: &str| {
        let page = send(&secured, &format!("https://localhost:{at}/{path}"), cookie, "");
        page.status() == 200 && String::from_utf8_lossy(page.body()).contains(text)
    };
    wait_for("the topic", || shows(&ann, "topics", "wages").then_some(()));
    for _ in 0..3 {
        secured.run("secure replace-ca --dir .");
    }
    secured.run("user delete ann");
    wait_for("the end of her access", || (!shows(&ann, "topics", "wages")).then_some(()));
    wait_for("the records", || shows(&bob, "records?topic=wages", "salary").then_some(()));
}

#[test]
fn users_sign_in_to_a_node_without_a_trust_store() {
    let at = port();
    let secured = with_console(at, &["ssl.truststore.location="]);
    secured.run("user create ann --password-file password");
    let cookie = sign_in(&secured, at, "user=ann&password=secret");
    assert_eq!(send(&secured, &format!("https://localhost:{at}/topics"), &cookie, "").status(), 200);
}

#[test]
fn the_audit_log_names_the_principal_of_a_token_and_no_failure_of_a_successful_sign_in() {
    let (at, issuer, keys) = (port(), Issuer::new(1), tempfile::NamedTempFile::new().unwrap());
    fs::write(&keys, issuer.jwks()).unwrap();
    let secured = with_console(
        at,
        &[
            "ottla.audit.file=audit",
            "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512,OAUTHBEARER",
            "listener.name.clients.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule \
             required user_pat=secret;",
            &format!("sasl.oauthbearer.jwks.endpoint.url=file:{}", keys.path().display()),
            &format!("sasl.oauthbearer.expected.issuer={ISSUER}"),
            &format!("sasl.oauthbearer.expected.audience={AUDIENCE}"),
            "sasl.oauthbearer.sub.claim.name=login",
        ],
    );
    let claims = json!({ "iss": ISSUER, "aud": AUDIENCE, "sub": "0001", "login": "ann", "exp": 1_i64 << 33 });
    let token = issuer.sign(&json!({ "alg": "EdDSA", "kid": "1" }), &claims);
    let logs = |file: &str, words: [&str; 2]| {
        let has_words = |line: &str| words.iter().all(|word| line.contains(word));
        wait_for(words[1], || secured.read(file).lines().any(has_words).then_some(()));
    };
    sign_in(&secured, at, "user=pat&password=secret");
    sign_in(&secured, at, &format!("token={token}"));
    logs("audit", ["Console", "User:ann"]);
    assert!(!secured.read("audit").contains("authentication_failed"), "{}", secured.read("audit"));

    // A registry that runs alone does not know the claim.
    let url = format!("http://127.0.0.1:{}", port());
    let mut registry = command(secured.dir.path(), &format!("registry --listen {url}"));
    registry.stdout(Stdio::piped()).stderr(fs::File::create(secured.path("registry.log")).unwrap());
    let mut registry = Node::of(registry.spawn().unwrap());
    registry.serves();
    secured.run("acl allow ann --operation write --topic t");
    let properties = [("schema.registry.url", &*url), ("bearer.auth.token", &*token)];
    let registered: Value = TokioEnv::run(1, async |env| {
        let body = Some(json!({ "schema": "\"int\"" }));
        RegistryClient::new(env, properties)?.call(Method::POST, "/subjects/t-value/versions", body).await
    })
    .unwrap();
    assert_eq!(registered["id"], 1);
    logs("registry.log", ["Subject:t-value", "User:ann"]);
}

/// Passes one connection on to the console's port, from the address `from`.
fn relay(listener: &TcpListener, from: [u8; 4], console: u16) {
    let (visitor, _) = listener.accept().unwrap();
    visitor.set_nonblocking(true).unwrap();
    TokioEnv::run(1, async |_| {
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind((from, 0).into()).unwrap();
        let mut console = socket.connect(([127, 0, 0, 1], console).into()).await.unwrap();
        let mut visitor = tokio::net::TcpStream::from_std(visitor).unwrap();
        // The visitor may reset the connection once it has its response.
        let _ = tokio::io::copy_bidirectional(&mut visitor, &mut console).await;
    });
}

#[test]
fn a_denial_of_the_visitors_address_applies() {
    const DENIED: [u8; 4] = [127, 0, 2, 5];
    const OTHER: [u8; 4] = [127, 0, 3, 5];
    let at = port();
    let secured = with_console(at, &[]);
    fs::write(secured.path("rows"), "salary\n").unwrap();
    secured.run("user create ann --password-file password");
    secured.run("produce wages rows");
    secured.run("produce bonuses rows");
    secured.run("acl allow ann --operation read --topic wages");
    secured.run("acl deny * --operation all --topic wages --host 127.0.2.0/24");
    secured.run("acl allow ann --operation read --topic bonuses --host 127.0.3.0/24");
    let relayed = port();
    let listener = TcpListener::bind(("127.0.0.1", relayed)).unwrap();
    let cookie =
        sign_in(&secured, at, "user=ann&password=secret").replacen(&at.to_string(), &relayed.to_string(), 1);
    let reads = |topic: &str, from: [u8; 4]| {
        thread::scope(|scope| {
            scope.spawn(|| relay(&listener, from, at));
            let page =
                send(&secured, &format!("https://localhost:{relayed}/records?topic={topic}"), &cookie, "");
            (page.status().as_u16(), String::from_utf8_lossy(page.body()).contains("salary"))
        })
    };
    assert_eq!(reads("wages", OTHER), (200, true));
    assert_eq!(reads("wages", DENIED), (403, false));
    assert_eq!(reads("wages", OTHER), (200, true));
    assert_eq!(
        reads("bonuses", OTHER),
        (403, false),
        "an address that the console only names grants nothing"
    );
}
