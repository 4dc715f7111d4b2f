//! Input that the help does not list: fault lines and the files of `ottla apply`.

use std::{
    fs,
    io::{Read, Write},
    net::TcpStream,
};

use ottla_harness::{port, refused, tool};

use super::{list, test_cluster};

/// The parser reports the first invalid line. If that is the added one, it has accepted all the others, and no
/// fault is applied.
#[test]
fn fault_lines_keep_their_syntax() {
    let (mut cluster, addresses) = test_cluster();
    let control = addresses["control"].as_str().unwrap().trim_start_matches("http://");

    let body = fs::read_to_string(list("faults.txt")).unwrap() + "end-of-file\n";
    let headers = format!("Host: {control}\r\nContent-Length: {}\r\nConnection: close\r\n", body.len());
    let mut stream = TcpStream::connect(control).unwrap();
    stream.write_all(format!("POST /faults HTTP/1.1\r\n{headers}\r\n{body}").as_bytes()).unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    assert!(cluster.0.wait().unwrap().success());
    assert!(response.contains("found 'end-of-file'"), "{response}");
}

/// `ignore.users` is read last. An error in its added item shows, without a cluster, that the rest is accepted.
#[test]
fn files_of_apply_keep_their_syntax() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("apply.yaml");
    fs::write(&file, fs::read_to_string(list("apply.yaml")).unwrap() + "    - end*of-file\n").unwrap();
    fs::write(dir.path().join("password"), "secret\n").unwrap();
    let (_, error) = refused(tool(port(), &["apply"]).arg(&file).env("PASSWORD", "secret"));
    assert!(error.contains("end*of-file: a * is only allowed at the end"), "{error}");
}
