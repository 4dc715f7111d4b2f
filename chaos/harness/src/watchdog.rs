//! Fails a test that hangs.

use std::{
    fs::File,
    io::{Read, Write},
    sync::{
        atomic::{AtomicBool, Ordering},
        mpsc::{self, RecvTimeoutError, Sender},
    },
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use rustix::{
    fs::{Mode, OFlags},
    process::{Pid, Signal, kill_process},
};

/// A process or a simulation that runs for longer belongs to a test that hangs.
const LONGEST_LIFE: Duration = Duration::from_secs(240);

/// The processes of all tests of this program, each with the name of its test.
static LIVING: Mutex<Vec<(Pid, String)>> = Mutex::new(Vec::new());
static IS_DISABLED: AtomicBool = AtomicBool::new(false);

/// Ends the test program, and names the test, unless it is dropped within four minutes.
pub struct Watchdog {
    _alive: Sender<()>,
}

impl Watchdog {
    /// Watches work that the current test does in this process.
    pub fn start() -> Watchdog {
        Watchdog::of(None)
    }

    /// Lifts the limit for this whole program. Benchmarks run for longer than tests.
    pub fn disable() {
        IS_DISABLED.store(true, Ordering::Relaxed);
    }

    pub(crate) fn of(process: Option<Pid>) -> Watchdog {
        let (alive, dropped) = mpsc::channel::<()>();
        let test = std::thread::current().name().unwrap_or("a test").to_owned();
        LIVING.lock().extend(process.map(|pid| (pid, test.clone())));
        std::thread::spawn(move || {
            let hangs = dropped.recv_timeout(LONGEST_LIFE) == Err(RecvTimeoutError::Timeout);
            if hangs && !IS_DISABLED.load(Ordering::Relaxed) {
                give_up(&test);
            }
            LIVING.lock().retain(|(living, _)| Some(*living) != process);
        });
        Watchdog { _alive: alive }
    }
}

/// Ends the program and its processes, and shows the logs of the test that hangs: a test may ask a dead node for ever.
fn give_up(test: &str) -> ! {
    let living = LIVING.lock();
    let mut report = format!("{test} has not ended within {LONGEST_LIFE:?}\n");
    for (pid, owner) in living.iter() {
        let flags = OFlags::RDONLY | OFlags::NONBLOCK;
        let log = rustix::fs::open(format!("/proc/{pid}/fd/2"), flags, Mode::empty());
        let _ = kill_process(*pid, Signal::KILL);
        if let (Ok(log), true) = (log, owner == test) {
            let mut said = Vec::new();
            let _ = File::from(log).read_to_end(&mut said);
            report += &format!("-- process {pid}\n{}", String::from_utf8_lossy(&said));
        }
    }
    // The harness would keep the text of `eprintln!` until the test ends.
    let _ = std::io::stderr().write_all(report.as_bytes());
    std::process::exit(101);
}

/// Polls until `found` returns something, for two minutes at most.
pub fn wait_for<T>(what: &str, mut found: impl FnMut() -> Option<T>) -> T {
    let began = Instant::now();
    loop {
        if let Some(found) = found() {
            return found;
        }
        assert!(began.elapsed() < Duration::from_secs(120), "timed out waiting for {what}");
        std::thread::sleep(Duration::from_millis(20));
    }
}
