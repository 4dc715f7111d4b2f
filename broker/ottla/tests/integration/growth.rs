//! A node with large requests and many groups: responses stay bounded, and nothing is left out silently.

use std::{
    collections::BTreeSet,
    io::{Read, Write},
    net::TcpStream,
};

use ottla_core::{errors::ErrorCode, limits::DESCRIPTIONS_MAX_BYTES};
use ottla_harness::{broker, frame, get, ottla, port, wait_for};

fn string(text: &str) -> Vec<u8> {
    [&(text.len() as i16).to_be_bytes()[..], text.as_bytes()].concat()
}

fn array(items: &[Vec<u8>]) -> Vec<u8> {
    [(items.len() as i32).to_be_bytes().to_vec(), items.concat()].concat()
}

/// Returns the response, from its correlation id on.
fn call(stream: &mut TcpStream, key: i16, version: i16, body: &[Vec<u8>]) -> Vec<u8> {
    stream.write_all(&frame(key, version, &[&body.concat()[..]])).expect("the node reads");
    let mut length = [0; 4];
    stream.read_exact(&mut length).expect("the node responds");
    let mut response = vec![0; u32::from_be_bytes(length) as usize];
    stream.read_exact(&mut response).expect("the node responds");
    response
}

#[test]
fn a_repeated_entry_does_not_make_a_response_huge() {
    let dir = tempfile::tempdir().expect("a directory");
    let (_node, at) = broker(&dir, &[]);
    ottla(at, &["topic", "create", "t"], "");
    let mut stream = TcpStream::connect(("127.0.0.1", at)).expect("the node listens");
    let key = string("leader.replication.throttled.replicas");
    let replicas: Vec<String> = (0..4_000).map(|partition| format!("{partition}:1")).collect();
    let setting = [key.clone(), vec![0], string(&replicas.join(","))].concat();
    let change = [vec![2], string("t"), array(&[setting])].concat();
    assert_eq!(call(&mut stream, 44, 0, &[array(&[change]), vec![0]])[12..14], [0, 0]);

    // With its synonym, each entry takes over 50 KB.
    let entry = [vec![2], string("t"), array(&[key])].concat();
    let response = call(&mut stream, 32, 1, &[array(&vec![entry; 4_000]), vec![1]]);
    assert!((DESCRIPTIONS_MAX_BYTES..DESCRIPTIONS_MAX_BYTES + (1 << 20)).contains(&response.len()));
    let code = ErrorCode::MessageTooLarge.code().to_be_bytes().to_vec();
    let why = string("The response is too large: request fewer entries.");
    assert!(response.ends_with(&[code, why, vec![2], string("t"), array(&[])].concat()));
}

#[test]
fn many_groups_all_have_a_lag_and_many_topics_are_deleted_together() {
    let dir = tempfile::tempdir().expect("a directory");
    let operators = port();
    let (_node, at) = broker(&dir, &[format!("ottla.http.listener=127.0.0.1:{operators}")]);
    ottla(at, &["topic", "create", "t", "--partitions", "100"], "");
    ottla(at, &["produce", "t", "--partition", "50"], "a\n");
    let mut stream = TcpStream::connect(("127.0.0.1", at)).expect("the node listens");
    // FindCoordinator creates the offsets topic.
    call(&mut stream, 10, 0, &[string("g")]);
    let offset = |partition: i32| [partition.to_be_bytes().to_vec(), vec![0; 8], string("")].concat();
    let offsets: Vec<Vec<u8>> = (0..100).map(offset).collect();
    let topics = array(&[[string("t"), array(&offsets)].concat()]);
    for group in 0..205 {
        let commit = [string(&format!("g{group}")), vec![0xff; 4], string(""), vec![0xff; 8], topics.clone()];
        wait_for("a commit", || call(&mut stream, 8, 2, &commit).ends_with(&[0, 0]).then_some(()));
    }
    let served = get(operators, "localhost", "/metrics").1;
    assert!(served.contains("ottla_group_offsets_untold 500"));
    let lags =
        served.lines().filter(|line| line.starts_with("ottla_group_lag_seconds{") && !line.ends_with(" 0"));
    let behind: BTreeSet<&str> = lags.filter_map(|line| line.split('"').nth(1)).collect();
    assert_eq!(behind.len(), 205);

    for topic in ["u", "v"] {
        ottla(at, &["topic", "create", topic], "");
    }
    let names = ["u", "missing", "v"].map(string);
    let response = call(&mut stream, 20, 1, &[array(&names), 30_000i32.to_be_bytes().to_vec()]);
    let result = |name: &str, code: u8| [string(name), vec![0, code]].concat();
    assert_eq!(response[8..], array(&[result("u", 0), result("missing", 3), result("v", 0)])[..]);
}
