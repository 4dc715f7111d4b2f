//! Raw produce and fetch load on the topic `bench`, so cheap to generate that the server's cost shows.

use std::{
    io::{BufReader, Write},
    thread,
};

use crate::{Server, assert_accepted, read_answer};

/// The connections of a load of large requests. Each has a partition of its own.
pub const CONNECTIONS: usize = 2;

/// Sends `frames` on each connection, at most `window` of them unanswered; each connection has a partition.
pub fn send(server: &Server, frame: &[u8], frames: u64, connections: usize, window: usize) {
    thread::scope(|scope| {
        for partition in 0..connections as i32 {
            scope.spawn(move || {
                let mut frame = frame.to_vec();
                let at = frame.windows(5).position(|w| w == b"bench").expect("the topic's name") + 9;
                frame[at..at + 4].copy_from_slice(&partition.to_be_bytes());
                let stream = server.connect();
                let mut answers =
                    BufReader::with_capacity(64 * 1024, stream.try_clone().expect("a second handle"));
                // Small frames go out several at a time, as a client's do.
                let burst = if frame.len() < 4096 { window / 2 } else { 1 };
                let many = frame.repeat(burst);
                let (mut sent, mut answered) = (0u64, 0u64);
                let mut answer = [0; 128];
                while answered < frames.max(sent) {
                    while sent < frames && sent + burst as u64 <= answered + window as u64 {
                        (&stream).write_all(&many).expect("it reads");
                        sent += burst as u64;
                    }
                    if 30 < read_answer(&mut answers, &mut answer) {
                        assert_accepted(&answer);
                    }
                    answered += 1;
                }
            });
        }
    });
}

/// Sends `fetches` requests on each connection, one at a time, and returns the server's CPU seconds per GB received.
pub fn fetch_cost(server: &Server, request: &(impl Fn(i32, u64) -> Vec<u8> + Sync), fetches: u64) -> f64 {
    let before = server.cpu();
    let received: u64 = thread::scope(|scope| {
        let threads: Vec<_> = (0..CONNECTIONS as i32)
            .map(|partition| {
                scope.spawn(move || {
                    let mut stream = server.connect();
                    let mut answer = vec![0; 2 * 1024 * 1024];
                    let mut received = 0;
                    for n in 0..fetches {
                        stream.write_all(&request(partition, n)).expect("it reads");
                        received += read_answer(&mut stream, &mut answer) as u64;
                    }
                    received
                })
            })
            .collect();
        threads.into_iter().map(|t| t.join().expect("it ends")).sum()
    });
    (server.cpu() - before) / received as f64 * 1e9
}
