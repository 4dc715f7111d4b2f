//! The broker's CPU for each GB fetched, against a plain loop that answers each request with a length and a
//! `sendfile` of the same bytes: of the broker's own segment files, from where its batches begin. Both are
//! processes of their own; rounds are interleaved; the ratio is the median of the rounds' ratios.
//! `cargo bench -p ottla --bench fetch`
#![allow(clippy::disallowed_methods)]

use std::net::TcpStream;

use ottla_harness::{
    Server, ask, assert_accepted, batch, directory, fetch, in_turn,
    load::{CONNECTIONS, fetch_cost},
    median,
    plain::{self, REQUEST_BYTES},
    produce,
};

const ROUNDS: usize = 9;
/// The size of the data in each partition, about.
const DATA_BYTES: u64 = 128 * 1024 * 1024;

fn main() {
    ottla_harness::Watchdog::disable();
    if plain::serve() {
        return;
    }
    println!(
        "{:<22} {:>14} {:>14} {:>8}   (CPU-s/GB, medians of {ROUNDS} rounds)",
        "workload", "plain loop", "ottla", "ratio"
    );
    let (batch, count) = batch(1_000, 64 * 1024);
    let batches = DATA_BYTES / batch.len() as u64;
    let broker = Server::broker(directory(), &[("log.segment.bytes", "1073741824")], CONNECTIONS);
    for partition in 0..CONNECTIONS as i32 {
        let mut stream = TcpStream::connect(&broker.address).expect("it listens");
        let request = produce(partition, &batch);
        (0..batches).for_each(|_| assert_accepted(&ask(&mut stream, &request)));
    }
    for (name, fetch_bytes, total_bytes) in
        [("64 KiB fetches", 64 * 1024, 4_000_000_000u64), ("1 MiB fetches", 1024 * 1024, 4_000_000_000)]
    {
        let batches_per_fetch = fetch_bytes / batch.len();
        let step = batches_per_fetch * batch.len();
        let data = broker.dir.as_ref().expect("it has one").path().join("data");
        let plain = plain::sender(fetch_bytes, step, &data);
        let per_fetch = (batches_per_fetch * count) as i64;
        let fetches = total_bytes / fetch_bytes as u64 / CONNECTIONS as u64;
        let offset = |n: u64| n as i64 % (batches as i64 * count as i64 / per_fetch - 1) * per_fetch;
        let ask_plain = |_: i32, _: u64| vec![0; REQUEST_BYTES];
        let ask_broker = |partition: i32, n: u64| fetch(partition, offset(n), fetch_bytes as i32);
        let (mut plains, mut brokers, mut ratios) = (Vec::new(), Vec::new(), Vec::new());
        for round in 0..=ROUNDS {
            let (reference, ottla) = in_turn(
                round,
                || fetch_cost(&plain, &ask_plain, fetches),
                || fetch_cost(&broker, &ask_broker, fetches),
            );
            // The first round warms the machine up.
            if 0 < round {
                plains.push(reference);
                brokers.push(ottla);
                ratios.push(ottla / reference);
            }
        }
        println!(
            "{name:<22} {:>14.3} {:>14.3} {:>8.2}",
            median(&mut plains),
            median(&mut brokers),
            median(&mut ratios)
        );
    }
}
