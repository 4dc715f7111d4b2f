//! The routes of every HTTP service.
//!
//! The routers are `match` expressions, which a test cannot list. So each path that a router's source names is
//! a candidate, and the running service decides which methods it serves there.

use std::{
    collections::BTreeSet,
    fs,
    io::{Read, Write},
    net::TcpStream,
    process::{Command, Stdio},
};

use ottla_harness::{Node, broker, port, program, promises::assert_kept, wait_for, without_settings};
use regex::Regex;

use super::{captures, list, source, test_cluster};

const METHODS: [&str; 5] = ["GET", "POST", "PUT", "PATCH", "DELETE"];

/// The paths that a file has as string literals, such as `"/metrics"`.
fn literal_paths(file: &str) -> BTreeSet<String> {
    captures(r#""(/[a-z][a-z/-]*)""#, &source(file))
}

/// The paths that a file has as slice patterns. `["a", _, "b" | "c"]` gives `/a/*/b` and `/a/*/c`.
fn pattern_paths(file: &str) -> BTreeSet<String> {
    let segment = r#"(?:"[\w-]+"(?:\s*\|\s*"[\w-]+")*|\w+)"#;
    let pattern = Regex::new(&format!(r"\[\s*({segment}(?:,\s*{segment})*),?\s*\]")).unwrap();
    let text = source(file);
    let mut all = BTreeSet::from(["/".to_owned()]);
    for found in pattern.captures_iter(&text) {
        let mut paths = vec![String::new()];
        for alternatives in found[1].split(',') {
            let mut longer = Vec::new();
            for name in alternatives.split('|').map(str::trim) {
                let name = if name.starts_with('"') { name.trim_matches('"') } else { "*" };
                longer.extend(paths.iter().map(|path| format!("{path}/{name}")));
            }
            paths = longer;
        }
        all.extend(paths);
    }
    all
}

/// The paths in a table of the console, whose rows begin with `"name" =>`.
fn console_paths(file: &str) -> BTreeSet<String> {
    let names = captures(r#"(?m)^\s*"([a-z-]*)" => "#, &source(file));
    names.iter().map(|name| format!("/{name}")).collect()
}

/// Sends a request without a body, and returns the status and the body of the response.
fn request(at: u16, method: &str, path: &str) -> (String, String) {
    let mut stream = wait_for("the service", || TcpStream::connect(("127.0.0.1", at)).ok());
    let headers = format!("Host: 127.0.0.1:{at}\r\nContent-Length: 0\r\nConnection: close\r\n");
    stream.write_all(format!("{method} {path} HTTP/1.1\r\n{headers}\r\n").as_bytes()).unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    let (head, body) = response.split_once("\r\n\r\n").expect("a head and a body");
    (head.split(' ').nth(1).expect("a status").to_owned(), body.to_owned())
}

/// The candidates that a service serves, each as `METHOD PATH`.
fn served(at: u16, methods: &[&str], paths: &BTreeSet<String>) -> BTreeSet<String> {
    // A missing subject or connector has the status 404 too, but another message.
    let unknown = wait_for("the response to an unknown path", || {
        Some(request(at, "GET", "/no-such-route")).filter(|(status, _)| status == "404")
    });
    let mut routes = BTreeSet::new();
    for path in paths {
        for method in methods {
            let response = request(at, method, &path.replace('*', "1"));
            if response.0 != "405" && response != unknown {
                routes.insert(format!("{method} {path}"));
            }
        }
    }
    routes
}

fn assert_routes_kept(service: &str, today: &BTreeSet<String>) {
    assert_kept(&list(&format!("routes-{service}.txt")), "routes keep working", today);
}

#[test]
fn a_node_and_its_console_keep_their_routes() {
    let dir = tempfile::tempdir().unwrap();
    let http = port();
    let (node, _) = broker(&dir, &[format!("ottla.http.listener=127.0.0.1:{http}")]);
    let mut own = literal_paths("broker/src/server/http.rs");
    own.insert("/readyz?caught-up".to_owned());
    wait_for("the console", || (request(http, "GET", "/").0 == "200").then_some(()));
    assert_routes_kept("node", &served(http, &METHODS, &own));

    let pages = console_paths("broker/console/src/pages/mod.rs");

    let mut changes = console_paths("broker/console/src/changes/mod.rs");
    changes.extend(["/sign-in".to_owned(), "/sign-out".to_owned()]);
    let mut today = served(http, &["GET"], &pages);
    today.extend(served(http, &["GET", "POST"], &changes));
    assert_routes_kept("console", &today);
    node.stop();
}

#[test]
fn the_registry_keeps_its_routes() {
    let dir = tempfile::tempdir().unwrap();
    let http = port();
    let settings = [
        format!("schema.registry.listeners=http://127.0.0.1:{http}"),
        "offsets.topic.num.partitions=1".to_owned(),
        "transaction.state.log.num.partitions=1".to_owned(),
    ];
    let (node, _) = broker(&dir, &settings);
    let mut paths = pattern_paths("broker/registry/src/rest/route.rs");
    // Any path can follow a context.
    paths.insert("/contexts/*/subjects".to_owned());
    assert_routes_kept("registry", &served(http, &METHODS, &paths));
    node.stop();
}

#[test]
fn connect_keeps_its_routes() {
    let site = crate::connect::Site::start();
    let paths = pattern_paths("broker/connect/src/rest/mod.rs");
    assert_routes_kept("connect", &served(site.http, &METHODS, &paths));
}

#[test]
fn the_mirror_keeps_its_routes() {
    let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let settings = ["offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1"];
    let (_source, a) = broker(&dirs[0], &settings.map(String::from));
    let (_target, b) = broker(&dirs[1], &settings.map(String::from));
    let file = tempfile::NamedTempFile::new().unwrap();
    let clusters = format!("A.bootstrap.servers=127.0.0.1:{a}\nB.bootstrap.servers=127.0.0.1:{b}");
    fs::write(file.path(), format!("clusters=A,B\n{clusters}\nA->B.enabled=true\n")).unwrap();
    let http = port();
    let mut command = Command::new(program());
    without_settings(&mut command);
    command.arg("mirror").arg(file.path()).arg("--http").arg(format!("127.0.0.1:{http}"));
    let _mirror = Node::of(command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap());
    assert_routes_kept("mirror", &served(http, &["GET"], &literal_paths("broker/mirror/src/http.rs")));
}

#[test]
fn the_test_cluster_keeps_its_routes_and_its_first_line() {
    let (mut cluster, addresses) = test_cluster();
    let (_, control) = addresses["control"].as_str().unwrap().rsplit_once(':').unwrap();
    let paths = literal_paths("broker/testing/src/control/routes.rs");
    let mut today = served(control.parse().unwrap(), &METHODS, &paths);
    today.extend(addresses.as_object().unwrap().keys().map(|field| format!("the first line has {field}")));
    // This closes standard input, at which the cluster removes its files and ends.
    assert!(cluster.0.wait().unwrap().success());
    assert_routes_kept("test-cluster", &today);
}
