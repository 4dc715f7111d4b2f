//! Plain loops that move the same bytes as a broker, without a protocol. Their cost is the kernel's share of a broker's.

use ottla_net::platform;
use std::{
    fs::File,
    io::{Read, Write},
    net::{TcpListener, TcpStream},
    os::unix::fs::FileExt,
    path::Path,
    thread,
};

use crate::{Server, load::CONNECTIONS};

/// The size of the files that the writer fills.
pub const SEGMENT_BYTES: u64 = 128 * 1024 * 1024;
/// The size of a request to the sender.
pub const REQUEST_BYTES: usize = 16;

const WRITER: &str = "--plain-writer";
const SENDER: &str = "--plain-sender";

/// Runs as one of the loops if the command line says so. A program that starts loops calls this first.
pub fn serve() -> bool {
    let arguments: Vec<String> = std::env::args().collect();
    let [_, role, value] = &arguments[..] else { return false };
    let words: Vec<&str> = value.splitn(3, ',').collect();
    let size = |at: usize| words[at].parse::<u64>().expect("a size");
    match role.as_str() {
        WRITER => write_frames(size(0) as usize),
        SENDER => serve_files(size(0), size(1), words[2]),
        _ => return false,
    }
    true
}

/// Starts a process that writes frames of this size to files, and acknowledges each.
pub fn writer(frame_bytes: usize) -> Server {
    Server::reference(WRITER, &frame_bytes.to_string())
}

/// Starts a process that responds to each request with a part of a segment of the topic `bench` in `data`.
pub fn sender(response_bytes: usize, step_bytes: usize, data: &Path) -> Server {
    Server::reference(SENDER, &format!("{response_bytes},{step_bytes},{}", data.display()))
}

/// Listens on a free port, prints its address, and returns the connections as they come.
pub(crate) fn connections() -> impl Iterator<Item = TcpStream> {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    println!("{}", listener.local_addr().expect("it is bound"));
    std::iter::repeat_with(move || {
        let (stream, _) = listener.accept().expect("a connection");
        stream.set_nodelay(true).expect("it is a socket");
        stream
    })
}

/// The plain loop: what arrives is written as it is; an answer of 16 bytes for each frame's worth.
fn write_frames(frame_bytes: usize) {
    for (number, mut stream) in connections().enumerate() {
        thread::spawn(move || {
            let mut segment = 0;
            let mut file = File::create(format!("floor-{number}-0")).expect("a file");
            let (mut at, mut unanswered) = (0u64, 0usize);
            let mut buf = vec![0; 256 * 1024];
            let answer = [&12i32.to_be_bytes()[..], &[0; 12]].concat();
            while let Ok(read) = stream.read(&mut buf) {
                if read == 0 {
                    break;
                }
                if SEGMENT_BYTES < at + read as u64 {
                    segment += 1;
                    file = File::create(format!("floor-{number}-{segment}")).expect("a file");
                    at = 0;
                }
                file.write_all_at(&buf[..read], at).expect("it is written");
                at += read as u64;
                unanswered += read;
                stream.write_all(&answer.repeat(unanswered / frame_bytes)).expect("the client reads");
                unanswered %= frame_bytes;
            }
            // The CPU time of a thread can be read only while the thread lives.
            drop(stream);
            thread::park();
        });
    }
}

/// The plain loop: a length, and as many bytes of a segment; the next answer begins `step` bytes further on.
/// Each connection is served another partition.
fn serve_files(answer_bytes: u64, step: u64, data: &str) {
    for (n, mut stream) in connections().enumerate() {
        let segment = format!("{data}/bench-{}/{:020}.log", n % CONNECTIONS, 0);
        thread::spawn(move || {
            let file = File::open(&segment).unwrap_or_else(|e| panic!("{segment}: {e}"));
            let size = file.metadata().expect("it is open").len();
            let (mut request, mut from) = ([0; REQUEST_BYTES], 0);
            while stream.read_exact(&mut request).is_ok() {
                let header = (answer_bytes as u32).to_be_bytes();
                platform::send(&stream, &[std::io::IoSlice::new(&header)], true).expect("it reads");
                let (mut at, end) = (from, from + answer_bytes);
                while at < end {
                    let left = (end - at) as usize;
                    at += send_file(&stream, &file, at, left);
                }
                from = if size < from + step + answer_bytes { 0 } else { from + step };
            }
            // The CPU time of a thread can be read only while the thread lives.
            drop(stream);
            thread::park();
        });
    }
}

/// Sends a part of a file without a copy, and returns how many bytes the socket took.
pub(crate) fn send_file(socket: &TcpStream, file: &File, at: u64, len: usize) -> u64 {
    platform::send_file(socket, file, at, len).expect("the peer reads").expect("benchmarks need Linux") as u64
}
