//! The broker's CPU for each GB produced, against a plain loop that reads the same bytes from a socket and
//! writes them to files of the same size. Both are processes of their own; rounds are interleaved; the ratio
//! is the median of the rounds' ratios. `cargo bench -p ottla --bench floor`
#![allow(clippy::disallowed_methods)]

use ottla_harness::{
    Server, batch, directory, in_turn,
    load::{CONNECTIONS, send},
    median,
    plain::{self, SEGMENT_BYTES},
    produce,
};

const ROUNDS: usize = 7;
const WINDOW: usize = 5;

fn main() {
    ottla_harness::Watchdog::disable();
    if plain::serve() {
        return;
    }
    println!(
        "{:<22} {:>14} {:>14} {:>8}   (CPU-s/GB, medians of {ROUNDS} rounds)",
        "workload", "plain loop", "ottla", "ratio"
    );
    for (name, frame_bytes, total_bytes) in
        [("64 KiB frames", 64 * 1024, 2_000_000_000u64), ("1 MiB frames", 1_000_000, 2_000_000_000)]
    {
        let frame = produce(0, &batch(1_000, frame_bytes).0);
        let (mut floors, mut brokers, mut ratios) = (Vec::new(), Vec::new(), Vec::new());
        for round in 0..=ROUNDS {
            let plain = || measure(&plain::writer(frame.len()), &frame, total_bytes);
            let ottla = || measure(&broker(), &frame, total_bytes);
            let (floor, broker) = in_turn(round, plain, ottla);
            // The first round warms the machine up.
            if 0 < round {
                floors.push(floor);
                brokers.push(broker);
                ratios.push(broker / floor);
            }
        }
        println!(
            "{name:<22} {:>14.3} {:>14.3} {:>8.2}",
            median(&mut floors),
            median(&mut brokers),
            median(&mut ratios)
        );
    }
    let frame = produce(0, &batch(100, 0).0);
    let records = 2_000_000u64;
    let mut costs: Vec<f64> = (0..ROUNDS).map(|_| pipelined(&broker(), &frame, records)).collect();
    println!(
        "100 B, one record a request, window 64 on 8 connections: {:.2} µs of CPU a request",
        median(&mut costs)
    );
}

fn broker() -> Server {
    let settings = [
        ("log.flush.interval.messages", "9223372036854775807"),
        ("log.segment.bytes", &SEGMENT_BYTES.to_string()),
    ];
    Server::broker(directory(), &settings, 8)
}

/// CPU seconds a GB.
fn measure(server: &Server, frame: &[u8], total_bytes: u64) -> f64 {
    let frames = total_bytes / frame.len() as u64 / CONNECTIONS as u64;
    send(server, frame, frames / 10, CONNECTIONS, WINDOW);
    let before = server.cpu();
    send(server, frame, frames, CONNECTIONS, WINDOW);
    (server.cpu() - before) / (frames * frame.len() as u64 * CONNECTIONS as u64) as f64 * 1e9
}

/// CPU microseconds a request.
fn pipelined(server: &Server, frame: &[u8], records: u64) -> f64 {
    send(server, frame, records / 80, 8, 64);
    let before = server.cpu();
    send(server, frame, records / 8, 8, 64);
    (server.cpu() - before) / records as f64 * 1e6
}
