//! The schema registry as a process of its own: the time and memory to load its topic, the CPU for a schema by id beside a bare
//! hyper server that returns the same body, and its wake-ups while idle.
//! `cargo bench -p ottla --bench registry` (about a minute)
#![allow(clippy::disallowed_methods)]

use std::{
    convert::Infallible,
    io::{BufRead, BufReader, Read, Write},
    net::TcpStream,
    process::Stdio,
    thread,
    time::{Duration, Instant},
};

use bytes::Bytes;
use http_body_util::Full;
use ottla_client::TokioEnv;
use ottla_harness::{Node, Server, broker, directory, median, ottla, port, tool};
use serde_json::{Value, json};

const FIELDS: usize = 15;
const CONNECTIONS: usize = 8;
const REQUESTS: usize = 100_000;
const ROUNDS: usize = 7;
const IDLE: Duration = Duration::from_secs(20);

fn main() {
    ottla_harness::Watchdog::disable();
    if let Some(body) = std::env::args().skip_while(|argument| argument != "--bare").nth(1) {
        return TokioEnv::run(1, async |_| bare(body.into()).await);
    }
    let dir = directory();
    let (_broker, at) = broker(&dir, &[]);
    let [_, registry] = [10_000, 100_000].map(|count| load(at, count));
    let body = String::from_utf8(Connection::to(&registry).ask(50_000).response()).expect("it is JSON");
    let reference = Server::reference("--bare", &body);
    for (name, ids) in [("one id", 1), ("1,000 ids", 1_000), ("100,000 ids", 100_000)] {
        let (mut ours, mut theirs): (Vec<_>, Vec<_>) =
            (0..ROUNDS).map(|_| (microseconds(&registry, ids), microseconds(&reference, ids))).unzip();
        let (ours, theirs) = (median(&mut ours), median(&mut theirs));
        println!(
            "{name}, {} bytes: {ours:.1} µs of CPU a request, bare hyper {theirs:.1} µs, ratio {:.2}",
            body.len(),
            ours / theirs
        );
    }
    thread::sleep(Duration::from_secs(10));
    let before = registry.switches();
    thread::sleep(IDLE);
    println!("idle for {IDLE:?}: {} context switches", registry.switches() - before);
}

/// The record of a schema. Each subject has five versions.
fn record(id: usize) -> String {
    let fields: Value = (0..FIELDS)
        .map(|n| json!({ "name": format!("field_{n}"), "type": ["null", "string"], "default": null }))
        .collect();
    let schema = json!({ "type": "record", "name": format!("Record{id}"), "fields": fields }).to_string();
    let (subject, version) = (format!("topic-{}-value", id / 5), 1 + id % 5);
    let key = format!(r#"{{"keytype":"SCHEMA","subject":"{subject}","version":{version},"magic":1}}"#);
    format!(
        "{key}|{}\n",
        json!({ "subject": subject, "version": version, "id": id, "schema": schema, "deleted": false })
    )
}

fn load(broker: u16, count: usize) -> Server {
    let (topic, address) = (format!("schemas-{count}"), format!("127.0.0.1:{}", port()));
    ottla(broker, &["produce", &topic, "-k", "|"], &(1..=count).map(record).collect::<String>());
    let mut command = tool(
        broker,
        &[
            "registry",
            "--listen",
            &format!("http://{address}"),
            "--set",
            &format!("kafkastore.topic={topic}"),
        ],
    );
    let began = Instant::now();
    let mut node = Node::of(command.stdout(Stdio::piped()).spawn().expect("the registry starts"));
    node.serves();
    let registry = Server::of(node, address, directory());
    Connection::to(&registry).ask(count).response();
    println!(
        "{count} schemas: first response after {:.2?}, {} MB resident",
        began.elapsed(),
        registry.resident_bytes() / 1_000_000
    );
    registry
}

/// Each connection has one request in flight.
fn microseconds(server: &Server, ids: usize) -> f64 {
    let (mut connections, before) = ([(); CONNECTIONS].map(|()| Connection::to(server)), server.cpu());
    for first in (0..REQUESTS).step_by(CONNECTIONS) {
        connections
            .iter_mut()
            .zip(first..)
            .for_each(|(connection, n)| _ = connection.ask(1 + n * 7_919 % ids));
        connections.iter_mut().for_each(|connection| _ = connection.response());
    }
    (server.cpu() - before) * 1e6 / REQUESTS as f64
}

struct Connection(BufReader<TcpStream>);

impl Connection {
    fn to(server: &Server) -> Connection {
        Connection(BufReader::new(TcpStream::connect(&server.address).expect("the server listens")))
    }

    /// Asks as a deserializer does.
    fn ask(&mut self, id: usize) -> &mut Connection {
        let request = format!(
            "GET /schemas/ids/{id}?subject=topic-{}-value HTTP/1.1\r\nHost: localhost\r\nAccept: application/json\r\n\r\n",
            id / 5
        );
        self.0.get_mut().write_all(request.as_bytes()).expect("the connection is open");
        self
    }

    fn response(&mut self) -> Vec<u8> {
        let head: Vec<String> =
            (&mut self.0).lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
        assert_eq!(head[0], "HTTP/1.1 200 OK");
        let mut body = vec![
            0;
            head.iter()
                .find_map(|line| line.strip_prefix("content-length: ")?.parse().ok())
                .expect("a length")
        ];
        self.0.read_exact(&mut body).expect("the body is whole");
        body
    }
}

async fn bare(body: Bytes) {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
    println!("{}", listener.local_addr().expect("it is bound"));
    while let Ok((stream, _)) = listener.accept().await {
        let body = body.clone();
        let respond = hyper::service::service_fn(move |_| {
            std::future::ready(Ok::<_, Infallible>(hyper::Response::new(Full::new(body.clone()))))
        });
        tokio::spawn(
            hyper::server::conn::http1::Builder::new()
                .serve_connection(hyper_util::rt::TokioIo::new(stream), respond),
        );
    }
}
