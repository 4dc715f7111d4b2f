//! Long work on the only core: other clients are answered all the while.

use std::{
    fs::{self, File},
    io::Write,
    net::TcpStream,
    path::Path,
    process::Command,
    thread,
    time::{Duration, Instant},
};

use ottla_harness::{Server, ask, batch, directory, produce};

/// ApiVersions, version 0.
const API_VERSIONS: [u8; 14] = [0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 7, 0xff, 0xff];
const RECORD_BYTES: usize = 900_000;
const REQUESTS: usize = 400;

#[test]
fn a_busy_connection_leaves_the_core_to_others() {
    let server = Server::broker(directory(), &[("ottla.cores", "1")], 1);
    let mut request = produce(0, &batch(RECORD_BYTES, RECORD_BYTES).0);
    // With acks=0 nothing holds up the sender. They lie behind the length, the header and the transactional id.
    request[16..18].copy_from_slice(&0i16.to_be_bytes());
    let mut busy = TcpStream::connect(&server.address).expect("it listens");
    let mut other = TcpStream::connect(&server.address).expect("it listens");
    assert!(50 < ask(&mut other, &API_VERSIONS).len());
    let sender = thread::spawn(move || {
        for _ in 0..REQUESTS {
            busy.write_all(&request).expect("it reads");
        }
        busy
    });
    let mut answers = 0;
    while !sender.is_finished() {
        ask(&mut other, &API_VERSIONS);
        answers += 1;
    }
    drop(sender.join().expect("it has sent everything"));
    // Once in some hundred requests it was, when the connection went on for as long as there were bytes.
    assert!(REQUESTS / 10 < answers, "{answers} answers while {REQUESTS} requests were handled");
}

/// CPU seconds that a thread has used (proc(5), schedstat).
fn cpu(thread: &str) -> f64 {
    let line = fs::read_to_string(format!("/proc/{thread}/schedstat")).expect("the thread lives");
    line.split(' ').next().and_then(|ns| ns.parse::<f64>().ok()).expect("it begins with nanoseconds") / 1e9
}

fn write_large(path: &Path) {
    let mut file = File::create(path).expect("the directory is there");
    let part = vec![1; 1 << 20];
    (0..512).for_each(|_| file.write_all(&part).expect("there is room"));
}

#[test]
fn the_removal_of_large_files_leaves_the_core_to_others() {
    let settings = [("ottla.cores", "1"), ("log.segment.delete.delay.ms", "100")];
    let server = Server::broker(directory(), &settings, 1);
    let dir = server.dir.as_ref().expect("it lives").path().to_owned();
    // The cost of the removal of such a file on this machine.
    write_large(&dir.join("large"));
    let before = cpu("thread-self");
    fs::remove_file(dir.join("large")).expect("it is there");
    let cost = cpu("thread-self") - before;

    let core = format!("{0}/task/{0}", server.id());
    let ottla = |arguments: &[&str]| {
        let told = Command::new(env!("CARGO_BIN_EXE_ottla"))
            .args(arguments)
            .args(["-b", &server.address])
            .output()
            .expect("the command runs");
        assert!(told.status.success(), "{told:?}");
    };
    // Returns the CPU time that the core uses until a topic is gone from the disk.
    let delete = |topic: &str| {
        let before = cpu(&core);
        ottla(&["topic", "delete", topic]);
        let began = Instant::now();
        let is_there = |entry: std::io::Result<fs::DirEntry>| {
            entry.expect("it is listed").file_name().to_string_lossy().starts_with(topic)
        };
        while fs::read_dir(dir.join("data")).expect("it is there").any(is_there) {
            assert!(began.elapsed() < Duration::from_secs(60), "the files of a deleted topic stay");
            thread::yield_now();
        }
        cpu(&core) - before
    };
    ottla(&["topic", "create", "small", "-p", "1"]);
    let small = delete("small");
    write_large(&dir.join("data/bench-0/large"));
    let large = delete("bench");
    assert!(
        large < small + cost / 2.0,
        "the core used {large} s for a topic with files whose removal costs {cost} s, and {small} s for an empty one"
    );
}

#[test]
fn a_client_that_takes_no_answer_holds_up_no_stop() {
    let server = Server::broker(directory(), &[], 1);
    let mut client = TcpStream::connect(&server.address).expect("it listens");
    let (records, _) = batch(RECORD_BYTES, RECORD_BYTES);
    for _ in 0..20 {
        ottla_harness::assert_accepted(&ask(&mut client, &produce(0, &records)));
    }
    // More than the sockets hold.
    for offset in 0..20 {
        client.write_all(&ottla_harness::fetch(0, offset, 1)).expect("it reads");
    }
    // The first answer is on its way.
    client.peek(&mut [0]).expect("it answers");
    let began = Instant::now();
    drop(server.terminate());
    assert!(began.elapsed() < Duration::from_secs(20), "it stopped after {:?}", began.elapsed());
}
