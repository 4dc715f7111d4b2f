//! Settings that would weaken a node, and secrets in its output.

use std::fs;

use super::node::{Secured, command};

#[test]
fn what_would_silently_weaken_a_node_stops_its_start() {
    let secured = Secured::configured();
    for (settings, why) in [
        ("authorizer.class.name=", "super.users: without an authorizer"),
        ("listener.name.client.ssl.client.auth=required", "'client' is not a listener"),
        ("listener.security.protocol.map=CLIENTS:PLAINTEXT", "it would protect nothing"),
        ("listener.security.protocol.map=CLIENTS:TLS", "not a security protocol"),
        (
            "listener.name.clients.ssl.client.auth=required --set ssl.truststore.location=",
            "no trusted certificates",
        ),
        ("ssl.client.auth=required --set listener.name.clients.ssl.client.auth=", "an empty value"),
        ("listener.name.typo.connections.max.reauth.ms=1000", "'typo' is not a listener"),
        (
            "process.roles=broker --set controller.quorum.voters=2@localhost:1 --set controller.listener.names=UNMAPPED --set inter.broker.listener.name=CLIENTS",
            "UNMAPPED",
        ),
        ("sasl.enabled.mechanisms=GSSAPI", "Kerberos"),
        ("sasl.enabled.mechanisms=OAUTHBEARER", "anyone could forge a token"),
        (
            "sasl.enabled.mechanisms=PLAIN",
            "listener.name.clients.plain.sasl.jaas.config: PLAIN needs its users",
        ),
        ("security.inter.broker.protocol=SSL", "there is no listener SSL"),
        ("ssl.enabled.protocols=TLSv1.1", "allow TLSv1.2"),
        ("ssl.keystore.location=/dev/zero", "exceeds the limit"),
        ("ottla.http.security.listener=OTHER", "has no listener OTHER"),
        ("ottla.audit.file=missing/audit", "ottla.audit.file: missing/audit"),
    ] {
        let said = secured.refuses(&format!("serve node-1.properties --set log.dirs=data --set {settings}"));
        assert!(said.contains(why) && !secured.path("data").exists(), "{settings}: {said}");
    }
}

#[test]
fn doctor_reports_an_open_listener_on_a_public_address() {
    let secured = Secured::configured();
    let reports = |line| {
        String::from_utf8(command(secured.dir.path(), line).output().unwrap().stdout)
            .unwrap()
            .contains("is open")
    };
    assert!(reports(
        "doctor --set listeners=PLAINTEXT://:9092 --set advertised.listeners=PLAINTEXT://localhost:9092"
    ));
    // Without a login, that port names nothing.
    assert!(!reports(
        "doctor node-1.properties --set ottla.http.listener=0.0.0.0:9644 --set ottla.http.security.listener="
    ));
    assert!(!reports("doctor") && !reports("doctor node-1.properties --set listeners=CLIENTS://:9092"));
}

#[test]
fn cve_2019_12399_and_cve_2023_24619_no_output_has_a_secret() {
    let mut secured = Secured::configured();
    fs::write(secured.path("secrets"), "key=canary").unwrap();
    let secrets = "config.providers=file\nconfig.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider\n\
        ssl.key.password=canary-first\nssl.key.password=${file:secrets:key}\nlistener.name.clients.ssl.keystore.password=canary\n\
        listener.name.clients.scram-sha-512.sasl.jaas.config=\
        org.apache.kafka.common.security.scram.ScramLoginModule required username=a password=canary;\n";
    fs::write(secured.path("node-1.properties"), secured.read("node-1.properties") + secrets).unwrap();
    secured.restart(&[]);
    let lines = [
        "cluster alter --log-level ottla=TRACE",
        "serve node-1.properties --check",
        "serve node-1.properties --check -o json",
        "cluster config --all",
        "user create a --password-file secrets",
        "user list -o json",
        "profile list",
    ];
    let mut output = lines.map(|line| secured.run(line)).concat();
    output += &secured.refuses("cluster alter -c ssl.key.password=canary");
    output += &secured.refuses("serve node-1.properties --set sasl.jaas.config=canary --add-scram canary");
    secured.restart(&[]);
    output += &secured.read("log");
    assert!(
        output.contains("ssl.key.password") && !output.contains("canary") && !output.contains("stored_key"),
        "{output}"
    );
}

#[test]
fn a_client_file_takes_its_password_from_a_provider() {
    let secured = Secured::start(&[]);
    let admin = secured.read("admin.properties");
    let password = admin.split("password=\"").nth(1).unwrap().split('"').next().unwrap();
    fs::write(secured.path("password"), password).unwrap();
    let client = "config.providers=dir\nconfig.providers.dir.class=DirectoryConfigProvider\nsasl.jaas.config=\n\
        sasl.username=admin\nsasl.password=${dir:.:password}\n";
    fs::write(secured.path("client.properties"), admin + client).unwrap();
    assert!(secured.run("--command-config client.properties user list").contains("admin"));

    fs::remove_file(secured.path("password")).unwrap();
    let said = secured.refuses("--command-config client.properties user list");
    assert!(said.contains("client.properties: sasl.password: ${dir:.:password}"), "{said}");
}

#[test]
fn cve_2024_31141_and_cve_2025_27817_a_client_cannot_make_a_node_read_files_or_urls() {
    let secured = Secured::start(&[]);
    for setting in [
        "sasl.oauthbearer.jwks.endpoint.url=file:ca-key.pem",
        "listener.name.clients.ssl.truststore.location=ca-key.pem",
        "ottla.audit.file=ca.pem",
        "config.providers=file",
    ] {
        assert!(secured.refuses(&format!("cluster alter -c {setting}")).contains("dynamically"), "{setting}");
    }
    assert!(
        secured
            .refuses("cluster alter -c compression.type=${file:admin.properties:sasl.mechanism}")
            .contains("'${file:")
    );
}

#[test]
fn voters_that_could_not_elect_a_leader_do_not_start() {
    let said = Secured::configured().refuses("serve --check --set listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093 \
         --set controller.quorum.voters=1@localhost:9093,2@localhost:9193,3@localhost:9293 --set allow.everyone.if.no.acl.found=true \
         --set authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    assert!(said.contains("could not elect a leader"), "{said}");
}

#[test]
fn a_variable_that_requires_certificates_is_not_ignored() {
    let secured = Secured::configured();
    let mut check = command(secured.dir.path(), "serve node-1.properties --check");
    let output = check.env("KAFKA_LISTENER_NAME_CLIENTS_SSL_CLIENT_AUTH", "required").output().unwrap();
    assert!(!output.status.success() && String::from_utf8_lossy(&output.stderr).contains("rename it"));
}

#[test]
fn commands_refuse_a_lockout_and_acls_that_match_nothing() {
    let secured = Secured::start(&[]);
    for (line, why) in [
        ("user delete admin", "locked out"),
        ("acl deny a --consumer --topic a,b", "repeat --topic"),
        ("acl deny Group:* --consumer --topic a", "one group"),
    ] {
        assert!(secured.refuses(line).contains(why), "{line}");
    }
}

#[test]
fn plain_needs_no_users_beside_another_mechanism() {
    Secured::start(&["sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512"]).run("topic list");
}

#[test]
fn a_secured_node_has_no_open_controller_listener_for_other_hosts() {
    let secured = Secured::configured();
    let check = |voter: &str| {
        format!(
            "serve --check --set listeners=SASL_PLAINTEXT://localhost:9092,CONTROLLER://0.0.0.0:9093 \
             --set listener.security.protocol.map=SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT \
             --set inter.broker.listener.name=SASL_PLAINTEXT --set sasl.enabled.mechanisms=PLAIN \
             --set sasl.mechanism.inter.broker.protocol=PLAIN --set controller.quorum.voters=1@{voter}:9093 --config jaas"
        )
    };
    let jaas = "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"a\" password=\"b\" user_a=\"b\";";
    std::fs::write(
        secured.path("jaas"),
        format!("listener.name.sasl_plaintext.plain.sasl.jaas.config={jaas}\n"),
    )
    .unwrap();
    let said = secured.refuses(&check("node-1.example.com"));
    assert!(said.contains("could take over the cluster"), "{said}");
    secured.run(&format!("{} --set ottla.controller.allow.anonymous=true", check("node-1.example.com")));
    // The only voter expects its listener on this host, so it is bound there.
    secured.run(&check("localhost"));
}

#[test]
fn a_standalone_service_takes_no_password_over_public_http() {
    let secured = Secured::configured();
    for service in ["console --listen 0.0.0.0:0", "registry --listen http://0.0.0.0:0"] {
        let said = secured.refuses(&format!("{service} --command-config admin.properties"));
        assert!(said.contains("passwords would reach"), "{said}");
    }
}
