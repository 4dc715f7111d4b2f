//! Who may use the console, and what it refuses.

use std::{
    io::{BufRead, BufReader},
    process::Stdio,
};

use ottla_harness::{Node, broker, ottla, port, refused, tool};

use super::send;

/// A broker with one record in the topic `secrets`. Returns its Kafka port and its HTTP port too.
fn start(dir: &tempfile::TempDir, host: &str, settings: &[&str]) -> (Node, u16, u16) {
    let http = port();
    let own = [format!("ottla.http.listener={host}:{http}")];
    let (node, at) = broker(
        dir,
        &own.into_iter().chain(settings.iter().map(|setting| setting.to_string())).collect::<Vec<_>>(),
    );
    ottla(at, &["produce", "secrets"], "<b>salary</b>\n");
    (node, at, http)
}

const READ: &str = "GET /records?topic=secrets";
const DELETE: &str = "POST /delete-topic?topic=secrets";
const CONFIRMED: &str = "confirmed=yes";

fn has_topic(at: u16) -> bool {
    ottla(at, &["topic", "list"], "").contains("secrets")
}

#[test]
fn a_metrics_port_that_other_hosts_reach_has_no_console_until_it_is_allowed() {
    let dir = tempfile::tempdir().unwrap();
    let (node, at, http) = start(&dir, "0.0.0.0", &["ottla.console.mode=read-write"]);
    assert!(send(http, "GET /", "", "").body.contains("ottla.console.allow.anonymous"));
    assert_eq!([send(http, READ, "", "").status, send(http, DELETE, "", CONFIRMED).status], [404, 404]);
    assert!(has_topic(at) && send(http, "GET /metrics", "", "").status == 200);
    node.stop();

    let (_node, _, http) =
        start(&dir, "0.0.0.0", &["ottla.console.allow.anonymous=true", "ottla.console.hosts=kafka.example"]);
    assert!(send(http, READ, "Host: kafka.example\r\n", "").body.contains("salary"));
    assert_eq!(send(http, READ, "Host: rebound.example\r\n", "").status, 421);
}

#[test]
fn only_a_confirmed_request_of_the_console_itself_deletes() {
    let dir = tempfile::tempdir().unwrap();
    let (_node, at, http) = start(&dir, "127.0.0.1", &["ottla.console.hosts=proxy.example"]);
    let page = send(http, "GET /any/prefix/records?topic=secrets", "Host: proxy.example\r\n", "");
    assert!(page.body.contains("&#60;b&#62;salary") && !page.body.contains("<b>salary"), "{}", page.body);
    assert!(page.head.contains("default-src 'none'; script-src 'self';"), "{}", page.head);

    for foreign in [
        "Host: evil.example\r\n",
        "Origin: http://evil.example\r\n",
        "Origin: null\r\n",
        "Sec-Fetch-Site: cross-site\r\n",
    ] {
        for reply in [send(http, READ, foreign, ""), send(http, DELETE, foreign, CONFIRMED)] {
            assert!(
                [403, 421].contains(&reply.status) && !reply.body.contains("secrets"),
                "{foreign}: {}",
                reply.body
            );
        }
    }
    for unconfirmed in
        [send(http, DELETE, "", ""), send(http, "GET /delete-topic?topic=secrets&confirmed=yes", "", "")]
    {
        assert!(unconfirmed.body.contains("ottla topic delete secrets"), "{}", unconfirmed.body);
    }
    assert!(has_topic(at));
    assert_eq!(send(http, DELETE, "", CONFIRMED).status, 303);
    assert!(!has_topic(at));
}

#[test]
fn a_read_only_console_offers_and_makes_no_change() {
    let dir = tempfile::tempdir().unwrap();
    let (_node, at, http) = start(&dir, "127.0.0.1", &["ottla.console.mode=read-only"]);
    let page = send(http, READ, "", "").body;
    assert!(page.contains("salary") && !page.contains("delete-topic"), "{page}");
    let statuses = [
        send(http, DELETE, "", CONFIRMED).status,
        send(http, "POST /produce?topic=secrets", "", "value=x").status,
    ];
    assert_eq!((statuses, ottla(at, &["consume", "secrets"], "").lines().count()), ([403, 403], 1));
}

/// A panic in a page would end the broker.
#[test]
fn no_parameter_harms_the_node() {
    let dir = tempfile::tempdir().unwrap();
    let (node, at, http) = start(&dir, "127.0.0.1", &["group.initial.rebalance.delay.ms=0"]);
    ottla(at, &["group", "reset-offsets", "g", "--topic", "secrets", "--to-earliest", "--execute"], "");
    let too_long = "%C3%A9".repeat(17_000);
    for value in ["", "-1", "0", "9223372036854775807", "-9223372036854775808", "%00%FF%1B", &too_long] {
        let forms = [
            "topics page=@&q=@",
            "topic topic=@",
            "topic-configuration topic=@",
            "records topic=secrets&from=offset&at=@&cursor=0:@",
            "records topic=secrets&from=time&at=@",
            "records topic=secrets&cursor=0:@&partition=@",
            "records topic=secrets&text=@&regex=on",
            "record topic=secrets&partition=0&offset=@",
            "scan id=@",
            "group group=@",
            "broker broker=@",
            "reset-offsets group=g&to=shift&value=@",
            "reset-offsets group=g&to=time&value=@",
            "abort-transaction id=@",
            "abort-hanging topic=secrets&partition=0&offset=@",
            "configure-topic topic=secrets&setting=@&value=@&confirmed=yes",
            "reassign topic=secrets&partition=0&brokers=@&confirmed=yes",
            "create-topic topic=t&partitions=@&replicas=@&settings=@%3D@",
            "create-acl principal=@&type=Topic&name=@&operation=Read&permission=Allow",
            "set-quota user=@&quota=producer_byte_rate&rate=@",
            "produce topic=secrets&key=@&headers=a%3D@&partition=@",
        ];
        for (route, form) in forms.map(|form| form.split_once(' ').unwrap()) {
            let reply = send(http, &format!("POST /{route}"), "", &form.replace('@', value));
            assert!(
                !reply.body.contains(['\0', '\x1b']) && (reply.status == 303 || reply.body.contains("<h1>")),
                "{route} {form}"
            );
        }
    }
    node.stop();
}

#[test]
fn the_command_serves_a_console_for_another_process() {
    let dir = tempfile::tempdir().unwrap();
    let (_node, at) = broker(&dir, &[]);
    ottla(at, &["produce", "secrets"], "salary\n");
    let (_, why) = refused(&mut tool(at, &["console", "--listen", "0.0.0.0:0"]));
    assert!(why.contains("--allow-anonymous"), "{why}");

    let mut console =
        Node::of(tool(at, &["console", "--listen", "127.0.0.1:0"]).stdout(Stdio::piped()).spawn().unwrap());
    let line = BufReader::new(console.0.stdout.take().unwrap()).lines().next().unwrap().unwrap();
    let http = line.trim_end_matches('/').rsplit(':').next().unwrap().parse().unwrap();
    assert!(send(http, READ, "", "").body.contains("salary"));
    console.stop();
}
