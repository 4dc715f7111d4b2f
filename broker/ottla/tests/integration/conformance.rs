//! Behaviour of Kafka on which real clients and tools rely.

use std::{net::TcpStream, thread, time::Duration};

use ottla_client::{
    Client, ClientConfig, Env, TokioEnv,
    messages::{
        ApiKey,
        generated::describe_topic_partitions::{
            DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse,
        },
    },
    producer::{ProducerConfig, ProducerRecord},
    transaction::TransactionalProducer,
};
use ottla_core::{
    record::{
        BatchBuilder, BatchView, Codec,
        batch::{batches, records},
    },
    types::ProducerId,
};
use ottla_harness::{
    Node, Server, ask, assert_accepted, batch, broker, cluster::Cluster, directory, fetch, get, ottla, port,
    produce, refused, tool, wait_for,
};
use tempfile::TempDir;

fn start(settings: &str) -> (Node, u16, TempDir) {
    let dir = tempfile::tempdir().unwrap();
    let (node, at) = start_in(&dir, settings);
    (node, at, dir)
}

fn start_in(dir: &TempDir, settings: &str) -> (Node, u16) {
    broker(
        dir,
        &settings
            .split_whitespace()
            .chain(["transaction.state.log.num.partitions=1"])
            .map(str::to_owned)
            .collect::<Vec<_>>(),
    )
}

fn command(at: u16, line: &str, input: &str) -> String {
    ottla(at, &line.split(' ').collect::<Vec<_>>(), input)
}

fn with_client<T>(at: u16, work: impl AsyncFnOnce(Client) -> T) -> T {
    TokioEnv::run(1, async |env| work(Client::new(env, ClientConfig::new(&format!("127.0.0.1:{at}")))).await)
}

fn connect(at: u16) -> TcpStream {
    let stream = TcpStream::connect(("127.0.0.1", at)).unwrap();
    stream.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
    stream
}

/// Where the records start in the response to the harness's fetch.
const RECORDS_AT: usize = 53;

/// The offsets of the records in each batch of a response.
fn fetched(stream: &mut TcpStream, offset: i64, max_bytes: i32) -> Vec<Vec<i64>> {
    let response = ask(stream, &fetch(0, offset, max_bytes));
    let offsets = |batch: BatchView<'_>| {
        records(batch.payload()).map(|record| batch.base_offset().0 + record.offset_delta).collect()
    };
    batches(&response[RECORDS_AT..]).map(|(_, batch)| offsets(batch)).collect()
}

/// Opens a transaction with one record in `bench`.
async fn open_transaction(client: Client, timeout_s: u64) -> TransactionalProducer {
    let timeout = Duration::from_secs(timeout_s);
    let mut producer =
        TransactionalProducer::create_with_timeout(client, "shop", ProducerConfig::default(), timeout)
            .await
            .unwrap();
    producer.begin().unwrap();
    producer.post(ProducerRecord::new("bench", "open")).await.await.unwrap();
    producer
}

#[test]
fn each_fetch_of_a_compacted_log_has_a_new_record_and_no_two_empty_batches() {
    let (_node, at, _dir) = start("log.cleaner.backoff.ms=100 log.flush.offset.checkpoint.interval.ms=100");
    command(
        at,
        "topic create bench -c cleanup.policy=compact -c segment.ms=1000 -c min.cleanable.dirty.ratio=0",
        "",
    );
    let mut stream = connect(at);
    let mut write = |producer: i64, sequence, timestamp, keys: &[&str]| {
        let mut builder = BatchBuilder::new(Codec::None);
        (builder.producer, builder.base_sequence) = (Some((ProducerId(producer), 0)), sequence);
        keys.iter().for_each(|key| builder.push(timestamp, Some(key.as_bytes()), Some(b"v"), &[]));
        assert_accepted(&ask(&mut stream, &produce(0, &builder.build())));
    };
    for producer in 0..3 {
        write(producer, 0, 1, &[&format!("stays-{producer}"), "status"]);
        write(producer, 2, 1, &["status"]);
        write(producer, 3, 1, &["status"]);
    }
    write(9, 0, 1, &["status"]);
    write(9, 1, 5_000, &["rolls"]);
    wait_for("compaction", || (fetched(&mut stream, 0, 4_000)[0] == [0]).then_some(()));
    for (from, max_bytes) in (0..14).flat_map(|from| [(from, 1), (from, 200), (from, 4_000)]) {
        let found = fetched(&mut stream, from, max_bytes);
        let wanted = [0, 4, 8, 12, 13].into_iter().find(|offset| from <= *offset);
        assert_eq!(
            found.concat().into_iter().find(|offset| from <= *offset),
            wanted,
            "{max_bytes} bytes from {from}: {found:?}"
        );
        assert!(found.windows(2).all(|pair| !pair.concat().is_empty()), "from {from}: {found:?}");
    }
    assert_eq!(fetched(&mut stream, 0, 4_000).concat(), [0, 4, 8, 12]);
}

#[test]
fn a_fetch_from_an_older_segment_does_not_wait_for_min_bytes() {
    let (_node, at, _dir) = start("log.roll.ms=1");
    (0..2).for_each(|_| drop(command(at, "produce bench", "x\n")));
    let mut request = fetch(0, 0, 1 << 20);
    // The longest wait and the fewest bytes.
    request[18..26].copy_from_slice(&[3_600_000i32.to_be_bytes(), 100_000i32.to_be_bytes()].concat());
    assert_eq!(batches(&ask(&mut connect(at), &request)[RECORDS_AT..]).count(), 1);
}

#[test]
fn tombstones_and_idle_ids_wait_for_neither_retention_nor_a_checkpoint() {
    let (_node, at, _dir) = start(
        "log.cleaner.backoff.ms=100 log.flush.offset.checkpoint.interval.ms=3600000 producer.id.expiration.ms=500 \
         producer.id.expiration.check.interval.ms=100 transactional.id.expiration.ms=3000 \
         transaction.remove.expired.transaction.cleanup.interval.ms=100 transaction.abort.timed.out.transaction.cleanup.interval.ms=3600000",
    );
    command(at, "produce other --transaction --transactional-id idle", "x\n");
    command(
        at,
        "topic create t -c cleanup.policy=compact -c segment.ms=1 -c delete.retention.ms=1 -c min.compaction.lag.ms=1 -c min.cleanable.dirty.ratio=0",
        "",
    );
    command(at, "produce t -k = --null -", "gone=1\ngone=-\n");
    wait_for("the tombstone to go", || {
        command(at, "produce t -k =", "tick=1\n");
        (!command(at, "consume t --format key-value", "").contains("gone")).then_some(())
    });
    wait_for("the transactional id to go", || (!command(at, "txn list", "").contains("idle")).then_some(()));
    wait_for("the producer id to go", || {
        with_client(at, async |client| {
            client.describe_producers("other", 0).await.unwrap().is_empty().then_some(())
        })
    });
}

#[test]
fn a_transaction_times_out_from_its_stored_start() {
    // Only the sweep that follows loading can abort it.
    let settings = "transaction.abort.timed.out.transaction.cleanup.interval.ms=3600000";
    let (node, at, dir) = start(settings);
    with_client(at, async |client| {
        let _open = open_transaction(client, 3).await;
        drop(node);
    });
    thread::sleep(Duration::from_secs(3));
    let (_node, at) = start_in(&dir, settings);
    wait_for("the abort", || command(at, "txn describe shop", "").contains("CompleteAbort").then_some(()));
}

#[test]
fn lag_in_seconds_ignores_old_timestamps_and_aborted_records() {
    let http = port();
    let (_node, at, _dir) = start(&format!("ottla.http.listener=127.0.0.1:{http}"));
    command(at, "topic create bench", "");
    let mut old = BatchBuilder::new(Codec::None);
    old.push(1, None, Some(b"backfill"), &[]);
    assert_accepted(&ask(&mut connect(at), &produce(0, &old.build())));
    with_client(at, async |client| {
        open_transaction(client.clone(), 60).await.abort().await.unwrap();
        while client.list_offset("bench", 0, -1).await.unwrap() < 3 {
            client.env().sleep(Duration::from_millis(10)).await;
        }
        for (group, offset) in [("behind", 0), ("done", 1)] {
            client.commit_for(group, &[(("bench".to_owned(), 0), offset)].into()).await.unwrap();
        }
    });
    let (_, served) = get(http, "localhost", "/metrics");
    let lags: Vec<f64> = ["behind", "done"]
        .iter()
        .filter_map(|group| {
            let series = format!("ottla_group_lag_seconds{{consumergroup=\"{group}\"");
            served.lines().find(|line| line.starts_with(&series))?.rsplit(' ').next()?.parse().ok()
        })
        .collect();
    assert!(matches!(lags[..], [0.001..600.0, 0.0]), "{lags:?}");
}

#[test]
fn lag_in_seconds_survives_a_restart_and_ends_with_the_offsets() {
    let http = port();
    let settings = format!("ottla.http.listener=127.0.0.1:{http}");
    let (node, at, dir) = start(&settings);
    // The records of the second topic arrive an hour after their timestamps.
    command(at, "topic create bench", "");
    let write = || {
        command(at, "produce prompt", "record\n");
        let mut late = BatchBuilder::new(Codec::None);
        late.push(
            std::time::UNIX_EPOCH.elapsed().unwrap().as_millis() as i64 - 3_600_000,
            None,
            Some(b"late"),
            &[],
        );

        assert_accepted(&ask(&mut connect(at), &produce(0, &late.build())));
    };
    write();
    let written = std::time::Instant::now();
    command(at, "group reset-offsets stuck --topic prompt --topic bench --to-earliest --execute", "");
    std::thread::sleep(Duration::from_secs(3));
    write();
    node.stop();
    let (_node, at) = start_in(&dir, &settings);
    let lags = || -> Vec<f64> {
        let (_, served) = get(http, "localhost", "/metrics");
        let series = served.lines().filter(|line| line.starts_with("ottla_group_lag_seconds{"));
        series.filter_map(|line| line.rsplit(' ').next()?.parse().ok()).collect()
    };
    command(at, "group describe stuck", "");
    let (least, found) = (written.elapsed().as_secs_f64() - 2.0, lags());
    assert!(
        found.len() == 2 && found.iter().all(|lag| (least..600.0).contains(lag)),
        "{found:?} for {least}"
    );
    command(at, "group delete-offsets stuck --topic bench", "");
    ottla_harness::wait_for("the series to end", || (lags().len() == 1).then_some(()));
}

#[test]
fn the_response_has_the_append_time_that_is_stored() {
    let (_node, at, _dir) = start("log.message.timestamp.type=LogAppendTime compression.type=gzip");
    command(at, "topic create bench", "");
    // Compressing puts time between the check of a batch and its append.
    let (mut stream, request) = (connect(at), produce(0, &batch(900_000, 0).0));
    for offset in 0..10 {
        let reported = i64::from_be_bytes(ask(&mut stream, &request)[33..41].try_into().unwrap());
        let stored = ask(&mut stream, &fetch(0, offset, 1));
        assert_eq!(BatchView::new(&stored[RECORDS_AT..]).unwrap().max_timestamp(), reported);
    }
}

#[test]
fn configuration_that_kafka_accepts_is_accepted() {
    let (_node, at, _dir) = start("");
    command(at, "topic create t -c preallocate=TRUE -c compression.lz4.level=12 -c segment.ms=+0500\n", "");
    command(at, "topic alter t -c min.cleanable.dirty.ratio=1f -c cleanup.policy=\tcompact,compact", "");
    let described = command(at, "topic describe t", "");
    for line in [
        "preallocate=true\n",
        "segment.ms=500\n",
        "min.cleanable.dirty.ratio=1.0\n",
        "cleanup.policy=compact\n",
    ] {
        assert!(described.contains(line), "{described}");
    }
    command(at, "cluster alter -c group.consumer.assignment.interval.ms=0", "");
    let (_, said) =
        refused(&mut tool(at, &["cluster", "alter", "-c", "group.consumer.assignment.interval.ms=15001"]));
    assert!(said.contains("group.consumer.max.assignment.interval.ms"), "{said}");
}

#[test]
fn the_controller_gives_defaults_and_remembers_the_last_leader() {
    let cluster = Cluster::start(&[("num.partitions", "4"), ("default.replication.factor", "1")]);
    let (at, controller) = cluster.ports[0];
    let settings = [
        ("node.id", "4"),
        ("process.roles", "broker"),
        ("controller.quorum.bootstrap.servers", &format!("127.0.0.1:{controller}")),
    ];
    let fourth = Server::broker(directory(), &settings, 0);
    // Metadata, version 1, creates the topic.
    ask(
        &mut TcpStream::connect(&fourth.address).unwrap(),
        &ottla_harness::frame(3, 1, &[b"\0\0\0\x01\0\x01t"]),
    );
    fourth.terminate();
    let last = wait_for("a partition without a leader", || {
        let request = DescribeTopicPartitionsRequest::default();
        let mut response: DescribeTopicPartitionsResponse = with_client(at, async |client| {
            client.call(ApiKey::DescribeTopicPartitions, &request).await.unwrap()
        });
        let partitions = response.topics.pop()?.partitions;
        assert_eq!(partitions.len(), 4);
        partitions.into_iter().find(|partition| partition.leader_id < 0)?.last_known_elr
    });
    assert_eq!(last, [4]);
}

#[test]
fn a_file_that_cannot_work_fails_the_check_with_its_line() {
    let file = tempfile::NamedTempFile::new().unwrap();
    for (text, cause) in [
        ("KAFKA_LOG_DIRS=/data", "write log.dirs"),
        ("log.dirs=“/data”", "quotes"),
        ("advertised.listeners=PLAINTEXT://<host>:9092", "no valid host"),
        ("listeners=PLAINTEXT://a:9092 CONTROLLER://a:9093", "commas"),
        ("controller.quorum.bootstrap.servers=a:9093;b:9093", "commas"),
        ("num.partitions=many", "number"),
        (&"2013,1,1,UA\n".repeat(20_000), "properties file"),
    ] {
        std::fs::write(&file, format!("# A comment.\n{text}\n")).unwrap();
        let (status, said) = refused(tool(0, &["serve", "--check", "--config"]).arg(file.path()));
        assert!(status == 2 && said.contains("line 2") && said.contains(cause), "{said}");
    }
}
