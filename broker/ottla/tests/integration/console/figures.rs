//! The lag of a group and its cause, on its page and in `group describe`, and what the overview claims.

use std::{
    io::{BufRead, BufReader, Write},
    net::TcpListener,
    time::Duration,
};

use ottla_client::{
    Client, ClientConfig, TokioEnv,
    group_admin::Offsets,
    producer::{ProducerConfig, ProducerRecord},
    transaction::TransactionalProducer,
};
use ottla_harness::{port, wait_for};
use serde_json::{Value, json};

use super::Site;

/// Leaves `bills` with a record, its marker and an open transaction, and commits the offsets of three groups.
async fn prepare(client: Client) {
    let timeout = Duration::from_secs(600);
    let mut producer = TransactionalProducer::create_with_timeout(
        client.clone(),
        "till-7",
        ProducerConfig::default(),
        timeout,
    )
    .await
    .unwrap();
    producer.begin().unwrap();
    producer.send(ProducerRecord::new("bills", "paid")).await.unwrap();
    producer.commit().await.unwrap();
    producer.begin().unwrap();
    producer.post(ProducerRecord::new("bills", "open")).await.await.unwrap();
    for (group, topic, offset) in [("blocked", "bills", 1), ("late", "notes", 0), ("partial", "halves", 0)] {
        let offsets = Offsets::from([((topic.to_owned(), 0), offset)]);
        client.retry_for(timeout, || client.commit_for(group, &offsets)).await.unwrap();
    }
}

/// Responds to a waiting request as a broken Connect worker would.
fn fail_request(worker: &TcpListener) {
    let Ok((mut stream, _)) = worker.accept() else { return };
    stream.set_nonblocking(false).unwrap();
    BufReader::new(&stream).lines().map_while(Result::ok).take_while(|line| !line.is_empty()).for_each(drop);
    let body = r#"{"message":"out of order"}"#;
    let length = body.len();
    _ = write!(
        stream,
        "HTTP/1.1 500 Internal Server Error\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n{body}"
    );
}

#[test]
fn figures_and_causes_are_true_or_unknown() {
    let address = format!("127.0.0.1:{}", port());
    let worker = TcpListener::bind(&address).unwrap();
    worker.set_nonblocking(true).unwrap();
    let site = Site::start(&[
        &format!("ottla.console.connect.url=http://{address}"),
        "offsets.topic.num.partitions=1",
        "transaction.state.log.num.partitions=1",
    ]);
    wait_for("the worker's failure on the overview", || {
        fail_request(&worker);
        let text = site.get("").text();
        assert!(!text.contains("All is well"), "{text}");
        text.contains("out of order").then_some(())
    });

    site.ottla(&["topic", "create", "bills"], "");
    site.ottla(&["produce", "notes"], "unread\n");
    site.ottla(&["topic", "create", "halves", "--partitions", "2"], "");
    site.ottla(&["produce", "halves", "--partition", "1"], "a\nb\n");
    let config = ClientConfig::new(&format!("127.0.0.1:{}", site.at));
    TokioEnv::run(1, |env| prepare(Client::new(env, config)));
    let describe = |group: &str| -> Value {
        serde_json::from_str(&site.ottla(&["group", "describe", group, "-o", "json"], "")).unwrap()
    };

    // The marker lies between the committed offset and the transaction.
    wait_for("the transaction's id", || {
        describe("blocked")["cause"].to_string().contains("at offset 2. It belongs to till-7").then_some(())
    });
    wait_for("the link to the transaction", || {
        site.get("group?group=blocked").body.contains(r#"href="transactions?q=till-7""#).then_some(())
    });
    wait_for("the one offset to be a record", || {
        (describe("late")["cause"]["id"] == "no-members").then_some(())
    });
    let partial = describe("partial");
    assert_eq!((&partial["lag"], &partial["cause"]["id"]), (&Value::Null, &json!("no-commit")));
    let page = site.get("group?group=partial").text();
    assert!(page.contains("between 0 and 2 records"), "{page}");
}
