//! A search, a tail and `consume` miss no record.

use std::{
    collections::BTreeSet,
    io::{self, BufRead, BufReader, Write},
    net::{TcpListener, TcpStream},
    process::Stdio,
    thread,
    time::Duration,
};

use ottla_admin::reading::{Bounds, Latecomers, Start};
use ottla_client::{Client, ClientConfig, consumer::Position};
use ottla_harness::{Node, port, tool};
use ottla_net::env::TokioEnv;

use super::{Site, Visited};

/// A page with a search or a tail, which asks for slices as a browser does.
struct Scan<'a> {
    site: &'a Site,
    last: Visited,
    rows: usize,
}

impl Scan<'_> {
    fn open<'a>(site: &'a Site, query: &str) -> Scan<'a> {
        Scan { site, last: site.get(&format!("records?{query}")), rows: 0 }
    }

    fn request(&self) -> Visited {
        let url = regex::Regex::new(r#"hx-post="(scan\?id=\d+)&amp;(received=\d+)""#).unwrap();
        let found =
            url.captures(&self.last.body).unwrap_or_else(|| panic!("it has ended: {}", self.last.text()));
        self.site.post(&format!("{}&{}", &found[1], &found[2]), &[])
    }

    /// Requests slices until the state has this text, and returns the rows so far.
    fn until(&mut self, text: &str) -> usize {
        for _ in 0..200 {
            self.last = self.request();
            self.rows += self.last.body.matches("<tr>").count();
            if self.last.text().contains(text) {
                return self.rows;
            }
        }
        panic!("no {text:?} in: {}", self.last.text());
    }
}

/// Listens on `port`, and passes each connection on to `target`.
fn forward(port: u16, target: u16) {
    let listener = TcpListener::bind(("127.0.0.1", port)).unwrap();
    thread::spawn(move || {
        for client in listener.incoming().map_while(Result::ok) {
            let server = TcpStream::connect(("127.0.0.1", target)).unwrap();
            let reverse = (server.try_clone().unwrap(), client.try_clone().unwrap());
            for (mut from, mut to) in [(client, server), reverse] {
                thread::spawn(move || io::copy(&mut from, &mut to));
            }
        }
    });
}

fn a_tail_follows_new_partitions_and_bursts(site: &Site) {
    site.ottla(&["topic", "create", "tail", "-p", "1"], "");
    let mut tail = Scan::open(site, "topic=tail&from=tail&text=needle");
    site.ottla(&["produce", "tail"], &"needle\nhay\n".repeat(60));
    // The response with these rows is lost.
    assert!((0..200).any(|_| tail.request().body.contains("<tr>")));
    assert_eq!(tail.until(", 60 matches"), 60);

    site.ottla(&["topic", "alter", "tail", "--partitions", "2"], "");
    site.ottla(&["produce", "tail", "--partition", "1"], &"needle\n".repeat(150));
    assert_eq!(tail.until(", 210 matches; 10 more than this page shows"), 210);
    let mut rest = Scan::open(site, "topic=tail&from=oldest&text=needle&partition=0&cursor=0:100");
    assert_eq!(rest.until("Finished"), 10);
}

fn a_recreated_or_trimmed_topic_is_noticed(site: &Site) {
    site.ottla(&["topic", "create", "again", "-p", "1"], "");
    let mut tail = Scan::open(site, "topic=again&from=tail");
    site.ottla(&["produce", "again"], &"old\n".repeat(10));
    assert_eq!(tail.until("Following: 10 records"), 10);
    let mut search = Scan::open(site, "topic=again&text=new");
    site.ottla(&["topic", "delete", "again", "--yes"], "");
    site.ottla(&["topic", "create", "again", "-p", "1"], "");
    site.ottla(&["produce", "again"], &"new\n".repeat(25));
    assert_eq!(tail.until("Following: 35 records"), 35);
    assert!(tail.last.text().contains("follows the new topic from its start"));
    assert_eq!(search.until("deleted and created again"), 0);
    assert!(search.last.text().contains("Stopped: 0 matches"));

    let mut search = Scan::open(site, "topic=again&text=new");
    site.ottla(&["topic", "trim", "again", "--partition", "0", "--before", "20", "--yes"], "");
    assert_eq!(search.until("Finished"), 5);
    assert!(search.last.text().contains("reading moved from offset 0 to 20"));
}

fn a_search_waits_for_the_registry(site: &Site, registry: u16, proxy: u16) {
    let url = format!("http://127.0.0.1:{registry}");
    site.ottla(&["schema", "register", "avro-value", "-", "--registry", &url], r#""string""#);
    // Each key is a number of 8 bytes that seems to name another schema.
    let record = |id: char, value: &str| format!("\0\0\0\0{id}\0\0\0|{value}\n");
    let mut records: String = ('A'..='Z').map(|id| record(id, "plain")).collect();
    records += &record('a', "\0\0\0\0\x01\x04hi");
    site.ottla(&["produce", "avro", "--format", "raw", "-k", "|"], &records);
    let mut search = Scan::open(site, "topic=avro&text=%22hi%22");
    assert_eq!(search.until("Waiting for the schema registry"), 0);
    forward(proxy, registry);
    assert_eq!(search.until("Finished: 1 match in 27 records"), 1);
}

fn a_search_finds_what_a_page_shows(site: &Site) {
    let trace = format!("trace={}end-of-trace", "x".repeat(500));
    let json = r#"{"city":"Z\u00fcrich","n":1,"n":2}"#;
    site.ottla(&["topic", "create", "json", "-p", "1"], "");
    site.ottla(&["produce", "json", "--format", "lines", "-H", &trace, "--timestamp", "2020-01-01"], json);
    site.ottla(&["produce", "json"], "recent");
    let page = site.get("record?topic=json&partition=0&offset=0").text();
    assert!(page.contains(r#""city": "Zürich", "n": 1, "n": 2"#) && page.contains("end-of-trace"), "{page}");
    for text in ["Z%C3%BCrich", "%22n%22%3A+1"] {
        assert_eq!(Scan::open(site, &format!("topic=json&text={text}")).until("Finished"), 1, "{text}");
    }
    for query in ["from=oldest&at=2021-01-01", "at=1609459200000"] {
        let page = site.get(&format!("records?topic=json&{query}")).text();
        assert!(page.contains("recent") && !page.contains("u00fc"), "{query}: {page}");
    }
}

fn an_open_transaction_is_named(site: &Site) {
    site.ottla(&["topic", "create", "open", "-p", "1"], "");
    let mut command = tool(site.at, &["produce", "open", "--transaction"]);
    let mut producer = Node::of(command.stdin(Stdio::piped()).spawn().unwrap());
    producer.0.stdin.as_mut().unwrap().write_all(b"one\n").unwrap();
    let is_named = |_| {
        thread::sleep(Duration::from_millis(100));
        site.get("records?topic=open").text().contains("An open transaction hides up to 1 record")
    };
    assert!((0..300).any(is_named));
}

/// The topic `json` has a record of 2020 and a recent one.
fn a_returning_leader_is_read_from_the_time_of_the_start(site: &Site) {
    let at = site.at;
    TokioEnv::run(1, async |env| {
        let client = Client::new(env, ClientConfig::new(&format!("127.0.0.1:{at}")));
        let place = ("json".to_owned(), 0);
        let bounds =
            Bounds { from: Start::At(Position::Latest), until: Position::Latest, is_committed: true };
        let mut latecomers = Latecomers::new(bounds, BTreeSet::new(), BTreeSet::from([place.clone()]));
        latecomers.follow(1_609_459_200_000);
        assert!(latecomers.look(&client, Vec::new()).await.is_empty());
        assert_eq!(latecomers.look(&client, vec![place.clone()]).await[&place], 1..2);
        assert!(latecomers.look(&client, vec![place]).await.is_empty());
    });
}

fn a_group_commits_only_what_left_the_pipe(site: &Site) {
    site.ottla(&["topic", "create", "piped", "-p", "1"], "");
    site.ottla(&["produce", "piped"], "a\nb\nc\n");
    let arguments = ["consume", "piped", "-g", "head"];
    let mut consumer = Node::of(tool(site.at, &arguments).stdout(Stdio::piped()).spawn().unwrap());
    let mut first = String::new();
    BufReader::new(consumer.0.stdout.take().unwrap()).read_line(&mut first).unwrap();
    assert!(consumer.0.wait().unwrap().success());
    assert_eq!(first + &site.ottla(&arguments, ""), "a\nb\nc\n");
}

#[test]
fn readers_miss_no_record() {
    let registry = port();
    let proxy = port();
    let site = Site::start(&[
        &format!("schema.registry.listeners=http://127.0.0.1:{registry}"),
        &format!("ottla.console.registry.url=http://127.0.0.1:{proxy}"),
        "group.initial.rebalance.delay.ms=0",
    ]);
    a_tail_follows_new_partitions_and_bursts(&site);
    a_recreated_or_trimmed_topic_is_noticed(&site);
    a_search_waits_for_the_registry(&site, registry, proxy);
    a_search_finds_what_a_page_shows(&site);
    an_open_transaction_is_named(&site);
    a_returning_leader_is_read_from_the_time_of_the_start(&site);
    a_group_commits_only_what_left_the_pipe(&site);
}
