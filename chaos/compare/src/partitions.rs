//! Small writes to many partitions, with each product's default flushing: Ottla syncs before it acknowledges, and Kafka
//! does not.

use std::{
    fs::File,
    io::Write,
    net::TcpStream,
    path::Path,
    thread,
    time::{Duration, Instant},
};

use ottla_harness::{batch, directory, kafka, produce_each, read_answer};

use crate::{
    Options,
    deployment::{Deployment, Flushing},
    latency::{column, of_calls},
    machine::Cores,
    real_client,
    report::Report,
};

const RECORD_BYTES: usize = 1_000;
const RECORDS_PER_S: usize = 5_000;
/// The measured seconds of a round of steady load.
const SECONDS: usize = 5;
/// Ottla checkpoints new partitions a second after their first records.
pub(crate) const SETTLE: Duration = Duration::from_secs(5);

pub(crate) fn create_topics(all: &[Deployment], partitions: i32, flushing: Flushing) {
    for deployment in all {
        deployment.create_topic(partitions, flushing);
    }
    thread::sleep(SETTLE);
}

/// One node, and one request at a time with a record for each partition. The plain loop appends the same bytes to one file and
/// syncs it.
pub(crate) fn wide_requests(options: &Options, all: &[Deployment], report: &mut Report) {
    for (partitions, calls) in [(100, 200), (1_000, 40)] {
        let (request, dir, mut syncs) =
            (produce_each(0..partitions, &batch(RECORD_BYTES, 0).0), directory(), Vec::new());
        let mut file = File::create(dir.path().join("synced")).expect("the directory is writable");
        create_topics(all, partitions, Flushing::Default);
        let results = options.in_rounds(all, |deployment| {
            let mut stream = deployment.nodes[0].connect();
            let result = of_calls(calls, || {
                assert!(ask_all(&mut stream, &request, partitions as usize), "the broker refused")
            });
            if !deployment.is_kafka() {
                let sync =
                    || file.write_all(&request).and_then(|()| file.sync_data()).expect("the disk works");
                syncs.push(of_calls(calls, sync)[0]);
            }
            result
        });
        all.iter().for_each(Deployment::delete_topic);
        report.row(
            &format!("p50 in ms of a request for {partitions} partitions"),
            column(&results, 0),
            syncs,
        );
    }
}

/// Sends a produce request, and returns whether all its partitions were accepted.
pub(crate) fn ask_all(stream: &mut TcpStream, request: &[u8], partitions: usize) -> bool {
    // In version 7, the topic's header is followed by each partition's number, its error and three 64-bit fields.
    const HEADER_BYTES: usize = 19;
    const PARTITION_BYTES: usize = 30;
    let mut response = vec![0; HEADER_BYTES + partitions * PARTITION_BYTES + 4];
    stream.write_all(request).expect("the node reads");
    assert_eq!(read_answer(stream, &mut response), response.len());
    let mut errors = (0..partitions).map(|at| HEADER_BYTES + at * PARTITION_BYTES + 4);
    errors.all(|at| response[at..at + 2] == [0, 0])
}

/// Three nodes, and a steady load that goes to the partitions in turn. librdkafka sends a request for each partition, and
/// Java's producer one for each broker. That producer runs only if there are `jars`.
pub(crate) fn steady_load(options: &Options, all: &[Deployment], jars: Option<&Path>, report: &mut Report) {
    for partitions in [1, 100, 1_000] {
        let mut measure = |client: &str, load: &dyn Fn(&Deployment) -> [f64; 4]| {
            let results = options.in_rounds(all, load);
            let figures = ["p50 in ms", "p99 in ms", "cores"].into_iter().enumerate();
            let rows = figures.map(|(at, figure)| (figure, column(&results, at)));
            report.rows_with_idle(
                &format!("three nodes, {partitions} partitions, {client}"),
                rows,
                column(&results, 3),
            );
        };
        let librdkafka = |is_idempotent| {
            move |to: &Deployment| {
                real_client::steady(
                    to,
                    partitions,
                    &[b'x'; RECORD_BYTES],
                    RECORDS_PER_S,
                    SECONDS,
                    is_idempotent,
                )
            }
        };
        create_topics(all, partitions, Flushing::Default);
        measure("librdkafka", &librdkafka(false));
        measure("idempotent librdkafka", &librdkafka(true));
        if let Some(jars) = jars {
            measure("Java", &|deployment| {
                let (began, cores, mut ms) = (Instant::now(), Cores::now(), [0.0; 2]);
                let cpu = deployment.cost(|| ms = java(jars, deployment));
                [ms[0], ms[1], cpu / began.elapsed().as_secs_f64(), cores.idle_since()]
            });
        }
        all.iter().for_each(Deployment::delete_topic);
        create_topics(all, partitions, Flushing::PageCache);
        measure("librdkafka, page cache", &librdkafka(false));
        all.iter().for_each(Deployment::delete_topic);
    }
}

/// Runs `kafka-producer-perf-test`, and returns the p50 and p99 after its warm-up. It reports whole milliseconds.
fn java(jars: &Path, deployment: &Deployment) -> [f64; 2] {
    let measured = RECORDS_PER_S * SECONDS;
    let arguments = format!(
        "--topic bench --record-size {RECORD_BYTES} --throughput {RECORDS_PER_S} --num-records {} --warmup-records \
         {measured} --bootstrap-server {} --command-property \
         partitioner.class=org.apache.kafka.clients.producer.RoundRobinPartitioner",
        2 * measured,
        deployment.bootstrap()
    );
    let mut command = kafka::java(jars, "org.apache.kafka.tools.ProducerPerformance");
    let output = command.args(arguments.split_whitespace()).output().expect("Java runs");
    let printed = String::from_utf8_lossy(&output.stdout);
    let summary = printed.lines().rfind(|line| line.contains("steady state") && line.contains("99th"));
    [" ms 50th", " ms 99th"].map(|label| {
        let figure =
            summary.and_then(|line| line.split(", ").find_map(|part| part.strip_suffix(label)?.parse().ok()));
        figure.unwrap_or_else(|| panic!("{command:?}: {printed}{}", String::from_utf8_lossy(&output.stderr)))
    })
}
