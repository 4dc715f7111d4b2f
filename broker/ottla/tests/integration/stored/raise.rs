//! A cluster of an old format version is raised to 6 before it serves.

use std::{
    io::{BufRead, BufReader, Read, Write},
    net::TcpStream,
};

use ottla_client::{
    TokioEnv,
    messages::{
        ApiKey,
        generated::api_versions::{ApiVersionsRequest, ApiVersionsResponse},
    },
};
use ottla_harness::{Node, batch, port, produce, program, tool, wait_for};

use super::{Cluster, tar};

fn unpack(name: &str) -> tempfile::TempDir {
    let dir = tempfile::tempdir().unwrap();
    tar(&["-xzf"], name, dir.path(), &[]);
    dir
}

fn format_version(cluster: &Cluster) -> i16 {
    let request =
        ApiVersionsRequest { client_software_name: "test".into(), client_software_version: "1".into() };
    let response: ApiVersionsResponse =
        TokioEnv::run(1, async |env| cluster.client(&env).call(ApiKey::ApiVersions, &request).await.unwrap());
    let version = response.finalized_features.iter().find(|feature| &*feature.name == "ottla.version");
    version.unwrap().max_version_level
}

/// Reads a node's log up to the next reason for its wait that has this text.
fn await_reason(node: &mut Node, text: &str) {
    let mut lines = BufReader::new(node.0.stderr.as_mut().unwrap()).lines().map_while(Result::ok);
    assert!(lines.any(|line| line.contains("serving no clients") && line.contains(text)), "{text}");
}

/// Repeats a command until it succeeds.
fn repeat(at: u16, arguments: &[&str]) {
    wait_for(&arguments.join(" "), || tool(at, arguments).output().unwrap().status.success().then_some(()));
}

#[test]
fn the_format_version_rises_to_6_and_no_further() {
    let mut cluster = Cluster::start(program(), 1, unpack("one-stopped"));
    assert_eq!(format_version(&cluster), 6);
    cluster.end(false);
    cluster.start_nodes();
    assert_eq!(format_version(&cluster), 6);
}

#[test]
fn no_client_is_served_until_an_old_node_that_is_gone_has_been_removed() {
    let mut cluster = Cluster {
        dir: unpack("three-stopped"),
        program: program().to_owned(),
        clients: vec![port(), port(), port()],
        nodes: Vec::new(),
    };
    cluster.spawn_nodes(2);
    let at = cluster.clients[0];
    await_reason(&mut cluster.nodes[0], "broker 3");

    let mut stream = TcpStream::connect(("127.0.0.1", at)).unwrap();
    stream.write_all(&produce(0, &batch(10, 0).0)).unwrap();
    assert_eq!(stream.read(&mut [0; 4]).unwrap_or(0), 0, "the connection ends without a response");

    repeat(at, &["cluster", "unregister", "3", "--yes"]);
    await_reason(&mut cluster.nodes[0], "controller 3");
    repeat(at, &["quorum", "remove", "3"]);
    cluster.nodes.iter_mut().for_each(Node::serves);
    assert_eq!(format_version(&cluster), 6);
}
