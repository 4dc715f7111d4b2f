//! A producer's latency while four consumers read a backlog from a disk that a cgroup limits to 100 MB/s.

use std::{
    fs::{self, File},
    io::{self, Write},
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::{Duration, Instant},
};

use ottla_harness::{Server, ask, assert_accepted, batch, fetch, load::send, produce, read_answer};
use rustix::fs::{Advice, fadvise};

use crate::{
    Options,
    cgroup::{Limit, READ_BYTES},
    deployment::{Deployment, Flushing, data_of},
    latency::{column, percentiles},
    partitions::create_topics,
    report::Report,
};

const READERS: i32 = 4;
const READ_BYTES_PER_S: u64 = 100_000_000;
const BATCH_BYTES: [usize; 2] = [16_000, 1_000_000];
/// The clients' default, with which a response ends inside a batch.
const FETCH_BYTES: usize = 1 << 20;
/// The backlog of each reader: more than its share of the disk in [`MEASURED`].
const BACKLOG_BYTES: usize = 128_000_000;
const MEASURED: Duration = Duration::from_secs(2);
const PAUSE: Duration = Duration::from_millis(2);

pub(crate) fn load(options: &Options, all: &[Deployment], report: &mut Report) {
    let limits: io::Result<Vec<Limit>> = all
        .iter()
        .map(|deployment| Limit::on(&deployment.nodes[0], &[(READ_BYTES, READ_BYTES_PER_S)]))
        .collect();
    match &limits {
        Ok(_) => BATCH_BYTES.into_iter().for_each(|bytes| measure(options, all, bytes, report)),
        Err(e) => eprintln!(
            "compare: the backlog is not measured, because no cgroup can limit the disk: {e}. Run it as root"
        ),
    }
}

fn measure(options: &Options, all: &[Deployment], batch_bytes: usize, report: &mut Report) {
    create_topics(all, READERS + 1, Flushing::Default);
    let (large, records) = batch(1_000, batch_bytes);
    let records = records * (FETCH_BYTES / large.len());
    for deployment in all {
        for request in (0..READERS).map(|partition| produce(partition, &large)) {
            send(&deployment.nodes[0], &request, (BACKLOG_BYTES / large.len()) as u64, 1, 32);
        }
    }
    let results = options.in_rounds(all, |deployment| {
        let node = &deployment.nodes[0];
        evict(node).expect("the segments can be opened");
        let (alone, is_done) = (producer_latency(node), &AtomicBool::new(false));
        thread::scope(|scope| {
            let read = |partition| scope.spawn(move || read(node, partition, records as i64, is_done));
            let (began, readers) = (Instant::now(), Vec::from_iter((0..READERS).map(read)));
            let beside = producer_latency(node);
            is_done.store(true, Ordering::Relaxed);
            let bytes: usize = readers.into_iter().map(|reader| reader.join().expect("it reads")).sum();
            [alone[0], alone[1], beside[0], beside[1], bytes as f64 / 1e6 / began.elapsed().as_secs_f64()]
        })
    });
    all.iter().for_each(Deployment::delete_topic);
    for (at, figure) in [
        "p50 in ms of a producer alone",
        "p99 in ms of a producer alone",
        "p50 in ms of a producer beside four cold readers",
        "p99 in ms of a producer beside four cold readers",
        "MB/s of those readers",
    ]
    .into_iter()
    .enumerate()
    {
        report.row(
            &format!("batches of {} KB: {figure}", batch_bytes / 1_000),
            column(&results, at),
            Vec::new(),
        );
    }
}

/// Drops the readers' segments from the page cache.
fn evict(node: &Server) -> io::Result<()> {
    for partition in 0..READERS {
        for entry in fs::read_dir(data_of(node).join(format!("bench-{partition}")))? {
            let file = File::open(entry?.path())?;
            file.sync_data()?;
            fadvise(&file, 0, None, Advice::DontNeed)?;
        }
    }
    Ok(())
}

/// Fetches so many `records` at a time, and returns the bytes.
fn read(node: &Server, partition: i32, records: i64, is_done: &AtomicBool) -> usize {
    let (mut stream, mut response) = (node.connect(), vec![0; 64 * 1024]);
    let one = |number: usize| {
        // The partition begins with one small record.
        stream
            .write_all(&fetch(partition, 1 + number as i64 * records, FETCH_BYTES as i32))
            .expect("the node reads");
        read_answer(&mut stream, &mut response)
    };
    (0..BACKLOG_BYTES / FETCH_BYTES).take_while(|_| !is_done.load(Ordering::Relaxed)).map(one).sum()
}

/// Writes one record at a time to the partition without a consumer.
fn producer_latency(node: &Server) -> [f64; 2] {
    let (mut stream, request) = (node.connect(), produce(READERS, &batch(1_000, 0).0));
    let (began, mut times) = (Instant::now(), Vec::new());
    while began.elapsed() < MEASURED {
        thread::sleep(PAUSE);
        let sent = Instant::now();
        assert_accepted(&ask(&mut stream, &request));
        times.push(sent.elapsed());
    }
    percentiles(times)
}
