//! The HTTP sink against an endpoint that hangs, fails and refuses.

use std::{
    io::{BufRead, BufReader, Read, Write},
    net::{TcpListener, TcpStream},
};

use super::Site;

/// The head and the body of the next request, and its connection.
fn next(listener: &TcpListener) -> (String, String, TcpStream) {
    listener.set_nonblocking(true).unwrap();
    let (stream, _) = ottla_harness::wait_for("a request", || listener.accept().ok());
    let mut input = BufReader::new(stream);
    let head: Vec<_> =
        input.by_ref().lines().map(Result::unwrap).take_while(|line| !line.is_empty()).collect();
    let mut body =
        vec![0; head.iter().find_map(|line| line.strip_prefix("content-length: ")).unwrap().parse().unwrap()];
    input.read_exact(&mut body).unwrap();
    (head.join("\n"), String::from_utf8(body).unwrap(), input.into_inner())
}

#[test]
fn batches_are_retried_and_a_refused_record_is_singled_out() {
    let (site, listener) = (Site::start(), TcpListener::bind("127.0.0.1:0").unwrap());
    site.append("input", "1\n2\n3\n");
    site.run("produce t input --format lines");
    let settings = "connector.class=HttpSink topics=t headers=X-Key:k http.request.timeout.ms=600000 max.retries=0 errors.tolerance=all errors.deadletterqueue.topic.name=dead";
    site.create("out", &format!("{settings} http.api.url=http://{}/in", listener.local_addr().unwrap()));
    let (head, body, _hanging) = next(&listener);
    assert!(head.starts_with("POST /in ") && head.contains("x-key: k") && body == "[1,2,3]", "{head} {body}");
    // A change stops a task even while its request hangs.
    site.run("connect update out max.retries=1 retry.backoff.ms=1");
    for (expected, status) in [
        ("[1,2,3]", 503),
        ("[1,2,3]", 400),
        ("[1]", 200),
        ("[2,3]", 404),
        ("[2,3]", 400),
        ("[2]", 400),
        ("[3]", 200),
    ] {
        let (_, body, mut stream) = next(&listener);
        assert_eq!(body, expected);
        write!(stream, "HTTP/1.1 {status} X\r\ncontent-length: 4\r\n\r\neven").unwrap();
    }
    assert!(site.records("dead", 1, "-o json").contains("responds 400 Bad Request: even"));
    site.expect("/connectors/out/offsets", &[r#""kafka_offset":3"#]);

    site.run("connect update out max.retries=0 http.request.timeout.ms=100");
    site.run("produce t input --format lines");
    site.expect("/connectors/out/status", &["FAILED", "no response within", "http.request.timeout.ms"]);
}

#[test]
fn numbers_keep_their_spelling() {
    let site = Site::start();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    site.append("input", r#"{"a \" b\\": [1.10, 100000000000000000000], "c": " "}"#);
    site.append("input", "\n12345678901234567890.123\n");
    site.run("produce t input --format lines");
    let address = listener.local_addr().unwrap();
    site.create("out", &format!("connector.class=HttpSink topics=t http.api.url=http://{address}/in"));
    let (_, body, _) = next(&listener);
    assert_eq!(body, r#"[{"a \" b\\":[1.10,100000000000000000000],"c":" "},12345678901234567890.123]"#);
}
