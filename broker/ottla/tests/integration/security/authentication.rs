//! Logins, their renewal, and peers that never log in.

use std::{
    fs,
    io::{BufRead, BufReader, Read, Write},
    net::{TcpListener, TcpStream},
    sync::{
        Arc,
        atomic::{AtomicU8, Ordering::Relaxed},
    },
    thread,
    time::Duration,
};

use ottla_client::{
    ClientError, Env, ErrorCode, TokioEnv,
    messages::{
        ApiKey,
        generated::metadata::{MetadataRequest, MetadataResponse},
    },
};
use ottla_core::types::Timestamp;
use ottla_harness::{
    Node, Server, ask, frame, get, port,
    tokens::{AUDIENCE, ISSUER, Issuer},
    wait_for,
};
use ottla_security::authority::Certified;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use super::node::Secured;

fn logs_in(secured: &Secured, user: &str, more: &[(&str, &str)]) -> Result<(), ClientError> {
    TokioEnv::run(1, async |env| secured.client(&env, user, more).describe_topics(None).await.map(drop))
}

fn is_refused(result: Result<(), ClientError>) -> bool {
    matches!(result, Err(ClientError::Broker(ErrorCode::SaslAuthenticationFailed, _)))
}

#[test]
fn a_failed_login_gets_an_error_a_counter_and_a_log_line() {
    let http = port();
    let secured = Secured::start(&[&format!("ottla.http.listener=127.0.0.1:{http}")]);
    let (wrong, unknown) = (
        logs_in(&secured, "admin", &[("sasl.password", "x")]),
        logs_in(&secured, "admin", &[("sasl.username", "x\nINFO forged")]),
    );
    assert!(wrong == unknown && is_refused(wrong));
    assert!(
        get(http, "localhost", "/metrics")
            .1
            .contains("ottla_refused_total{reason=\"authentication_failed\"} 2\n")
    );
    wait_for("the log lines", || secured.read("log").contains("x\\nINFO forged").then_some(()));
    assert!(secured.read("log").contains("authentication failed: the password is wrong"));
    for (setting, advice) in [
        (("security.protocol", "PLAINTEXT"), "uses TLS"),
        (("security.protocol", "SSL"), "requires authentication"),
        (("sasl.mechanism", "PLAIN"), "set sasl.mechanism to SCRAM"),
    ] {
        let why = logs_in(&secured, "admin", &[setting]).unwrap_err().to_string();
        assert!(why.contains(advice), "{why}");
    }
}

#[test]
fn a_connection_renews_its_session_until_its_user_is_deleted() {
    let mut secured = Secured::start(&["connections.max.reauth.ms=1500"]);
    TokioEnv::run(1, async |env| {
        let connection = secured.client(&env, "admin", &[]).connection_to(&secured.address).await.unwrap();
        let later = async || {
            env.sleep(Duration::from_millis(1_600)).await;
            connection
                .call::<_, MetadataResponse>(ApiKey::Metadata, &MetadataRequest::default())
                .await
                .map(drop)
        };
        assert_eq!(later().await, Ok(()));
        secured
            .client(&env, "admin", &[])
            .delete_password("admin", ottla_client::security::Scram::Sha512)
            .await
            .unwrap();
        assert_eq!(later().await, Err(ClientError::Disconnected));
    });
    secured.restart(&[]);
    assert!(is_refused(logs_in(&secured, "admin", &[])), "the initial user does not come back");
}

#[test]
fn a_connection_ends_when_the_authority_of_its_certificate_is_no_longer_trusted() {
    let authority = |name| Certified::authority(name, Timestamp(0)..Timestamp(1 << 42)).unwrap();
    let (leaked, other) = (authority("leaked"), authority("other"));
    let dir = tempfile::tempdir().unwrap();
    let [trusted, store] = ["trusted.pem", "client.pem"].map(|name| dir.path().join(name));
    fs::write(&trusted, &*leaked.certificate).unwrap();
    let own = leaked.issue("client", &[], Timestamp(0)..Timestamp(1 << 42)).unwrap();
    fs::write(&store, own.key_store().expose()).unwrap();
    let secured = Secured::start(&[
        "listener.security.protocol.map=CLIENTS:SASL_SSL,CONTROLLER:SASL_SSL",
        "listener.name.clients.ssl.client.auth=requested",
        &format!("listener.name.clients.ssl.truststore.location={}", trusted.display()),
    ]);
    TokioEnv::run(1, async |env| {
        let client = secured.client(&env, "admin", &[("ssl.keystore.location", store.to_str().unwrap())]);
        let connection = client.connection_to(&secured.address).await.unwrap();
        let request = MetadataRequest::default();
        let ask = async || connection.call::<_, MetadataResponse>(ApiKey::Metadata, &request).await.map(drop);
        assert_eq!(ask().await, Ok(()));
        fs::write(&trusted, &*other.certificate).unwrap();
        wait_for("the reload", || secured.read("log").contains("reloaded the certificates").then_some(()));
        assert_eq!(ask().await, Err(ClientError::Disconnected));
    });
}

#[test]
fn certificates_are_reloaded_and_a_broken_file_changes_nothing() {
    let http = port();
    let secured = Secured::start(&[
        &format!("ottla.http.listener=127.0.0.1:{http}"),
        "listener.security.protocol.map=CLIENTS:SSL,CONTROLLER:SASL_SSL",
        "ssl.client.auth=required",
        "ssl.principal.mapping.rules=RULE:CN=(.*)-1/$1/L",
    ]);
    secured.run("secure certificate --dir . ADMIN-1");
    let store = secured.path("ADMIN-1.pem");
    let is_admin = || {
        TokioEnv::run(1, async |env| {
            secured
                .client(
                    &env,
                    "admin",
                    &[("security.protocol", "SSL"), ("ssl.keystore.location", store.to_str().unwrap())],
                )
                .list_users()
                .await
                .is_ok()
        })
    };
    assert!(
        is_admin()
            && logs_in(&secured, "admin", &[("security.protocol", "SSL")])
                .unwrap_err()
                .to_string()
                .contains("requires a client certificate")
    );
    secured.run("secure renew --dir . --days 10");
    wait_for("the new certificate", || {
        get(http, "localhost", "/metrics")
            .1
            .lines()
            .filter_map(|line| line.split_once("node-1\"} ")?.1.parse::<f64>().ok())
            .find(|days| (9.0..=10.0).contains(days))
    });
    fs::write(secured.path("node-1.pem"), "half a file").unwrap();
    wait_for("the warning", || {
        secured.read("log").contains("the previous certificates stay in use").then_some(())
    });
    assert!(is_admin());
}

/// Serves the keys and the tokens of the issuer whose number is in `key`.
fn identity_provider(key: Arc<AtomicU8>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let head: String = BufReader::new(&stream)
                .lines()
                .map_while(Result::ok)
                .take_while(|line| !line.is_empty())
                .collect();
            let issuer = Issuer::new(key.load(Relaxed));
            let (status, body) = match () {
                () if head.starts_with("GET /keys") => (200, issuer.jwks()),
                // app:secret
                () if head.contains("Basic YXBwOnNlY3JldA==") => {
                    (200, format!(r#"{{"access_token": "{}"}}"#, issuer.token("app", i64::MAX)))
                }
                () => (401, r#"{"error": "invalid_client"}"#.into()),
            };
            drop(
                write!(stream, "HTTP/1.1 {status} x\r\ncontent-length: {}\r\n\r\n{body}", body.len())
                    .and_then(|()| stream.read_to_end(&mut Vec::new())),
            );
        }
    });
    url
}

#[test]
fn tokens_come_from_an_issuer_whose_keys_rotate() {
    let key = Arc::new(AtomicU8::new(1));
    let url = identity_provider(key.clone());
    let secured = Secured::start(&[
        "sasl.enabled.mechanisms=OAUTHBEARER",
        &format!("sasl.oauthbearer.jwks.endpoint.url={url}/keys"),
        &format!("sasl.oauthbearer.expected.issuer={ISSUER}"),
        &format!("sasl.oauthbearer.expected.audience={AUDIENCE}"),
    ]);
    let login = |url: &str, secret| {
        logs_in(
            &secured,
            "admin",
            &[
                ("sasl.mechanism", "OAUTHBEARER"),
                ("sasl.oauthbearer.token.endpoint.url", url),
                ("sasl.oauthbearer.client.credentials.client.id", "app"),
                ("sasl.oauthbearer.client.credentials.client.secret", secret),
            ],
        )
    };
    fs::write(secured.path("token"), Issuer::new(1).token("app", i64::MAX) + "\n").unwrap();
    let file = format!("file:{}", secured.path("token").display());
    assert_eq!((login(&url, "secret"), login(&file, "")), (Ok(()), Ok(())));
    assert!(is_refused(login(&url, "wrong")));
    key.store(2, Relaxed);
    wait_for("the new key", || login(&url, "secret").ok());
    assert!(is_refused(login(&file, "")));
}

/// A node with SASL and without TLS, so that tests can write its bytes by hand.
fn without_tls(more: &[&str]) -> Secured {
    Secured::start(
        &[&["listener.security.protocol.map=CLIENTS:SASL_PLAINTEXT,CONTROLLER:SSL"], more].concat(),
    )
}

#[test]
fn cve_2026_111115_nothing_but_small_login_requests_is_served_before_authentication() {
    let secured = without_tls(&[
        "sasl.enabled.mechanisms=PLAIN",
        "sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_a=b;",
    ]);
    let twenty_million_tags = frame(18, 3, &[&[0x80, 0xda, 0xc4, 0x09], &[0; 1_000]]);
    for request in [
        twenty_million_tags,
        frame(3, 0, &[&[0; 4]]),
        ottla_harness::produce(0, b""),
        frame(36, 0, &[&[0; 4]]),
        (513u32 << 10).to_be_bytes().into(),
    ] {
        let mut stream = TcpStream::connect(&secured.address).unwrap();
        stream.write_all(&request).unwrap();
        assert_eq!(stream.read(&mut [0]).unwrap_or(0), 0);
    }
    // After version 0 of the handshake, the password comes without a header.
    let mut stream = TcpStream::connect(&secured.address).unwrap();
    ask(&mut stream, &frame(17, 0, &[b"\0\x05PLAIN"]));
    assert!(
        ask(&mut stream, b"\0\0\0\x04\0a\0b").is_empty()
            && !ask(&mut stream, &frame(3, 0, &[&[0; 4]])).is_empty()
    );
    assert!(!secured.read("log").contains("authentication_timeout"));
}

#[test]
fn cve_2022_34917_ten_thousand_unauthenticated_connections_do_not_stop_a_client() {
    let most = getrlimit(Resource::Nofile).maximum;
    setrlimit(Resource::Nofile, Rlimit { current: most, maximum: most }).unwrap();
    for (settings, count) in [(&[][..], 10_000), (&["max.connections=100"], 300)] {
        let mut secured = without_tls(settings);
        let node: Node = secured.node.take().unwrap();
        let server = Server::of(node, secured.address.clone(), tempfile::tempdir().unwrap());
        let unfinished = [&(500u32 << 10).to_be_bytes()[..], &[0; 50 << 10]].concat();
        let flood: Vec<TcpStream> = (0..count)
            .map(|_| TcpStream::connect(&secured.address).expect("ulimit -n allows 11,000 files"))
            .inspect(|mut stream| drop(stream.write_all(&unfinished)))
            .collect();
        TokioEnv::run(1, async |env| {
            secured
                .client(&env, "admin", &[("security.protocol", "SASL_PLAINTEXT")])
                .create_topic("t", 1, 1, &[])
                .await
                .unwrap()
        });
        assert!(
            server.resident_bytes() < 200 << 20,
            "{} bytes for {} connections",
            server.resident_bytes(),
            flood.len()
        );
    }
}

#[test]
fn deleting_a_user_ends_its_sessions_and_a_new_password_does_not() {
    let secured = Secured::start(&["connections.max.reauth.ms=0"]);
    secured.add_user("ann");
    TokioEnv::run(1, async |env| {
        let connection = secured.client(&env, "ann", &[]).connection_to(&secured.address).await.unwrap();
        let call = async || {
            connection
                .call::<_, MetadataResponse>(ApiKey::Metadata, &MetadataRequest::default())
                .await
                .map(drop)
        };
        secured.run("user password ann");
        assert_eq!(call().await, Ok(()));
        secured.run("user delete ann");
        secured.add_user("ann");
        assert_eq!(call().await, Err(ClientError::Disconnected));
    });
}
