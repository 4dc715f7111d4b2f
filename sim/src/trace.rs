//! The trace: one aligned line per event with simulated time and node, and a running hash of them all.

use std::{
    collections::VecDeque,
    fmt::{self, Write as _},
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

/// A hash of a name (FNV-1a).
pub fn fnv(bytes: &[u8]) -> u64 {
    bytes
        .iter()
        .fold(0xcbf2_9ce4_8422_2325, |hash, byte| (hash ^ u64::from(*byte)).wrapping_mul(0x100_0000_01b3))
}

/// A hash of many bytes: eight at a time, each multiplied and rotated in. It tells runs apart; it keeps
/// nobody out.
pub fn hash(bytes: &[u8]) -> u64 {
    let (words, rest) = bytes.as_chunks();
    let state = words.iter().fold(0xcbf2_9ce4_8422_2325, |state, word| mix(state, u64::from_le_bytes(*word)));
    let last = rest.iter().rfold(0, |last, byte| last << 8 | u64::from(*byte));
    mix(mix(state, last), bytes.len() as u64)
}

/// Takes one more word into a hash.
pub fn mix(hash: u64, word: u64) -> u64 {
    (hash ^ word).wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(29)
}

/// The last lines of a trace. They outlive a run that ends in a panic.
#[derive(Clone, Debug, Default)]
pub struct Lines {
    kept: Arc<Mutex<VecDeque<String>>>,
    pub(crate) most: usize,
    /// The hash, number and time of the last event.
    reached: Arc<[AtomicU64; 3]>,
}

impl Lines {
    /// Room for the last `most` lines.
    pub fn last(most: usize) -> Lines {
        Lines { most, ..Lines::default() }
    }

    /// The lines so far.
    pub fn to_vec(&self) -> Vec<String> {
        self.kept.lock().expect("nothing panics under the lock").iter().cloned().collect()
    }

    /// The trace's hash, its number of events and its time, up to a panic.
    pub fn reached(&self) -> (u64, u64, Duration) {
        let [hash, events, ns] = self.reached.each_ref().map(|value| value.load(Ordering::Relaxed));
        (hash, events, Duration::from_nanos(ns))
    }

    pub(crate) fn amend(&self, event: &str, words: fmt::Arguments<'_>) {
        let mut kept = self.kept.lock().expect("nothing panics under the lock");
        if let Some(line) = kept.iter_mut().rfind(|line| line.contains(event)) {
            *line += &words.to_string();
        }
    }

    fn push(&self, line: String) {
        let mut kept = self.kept.lock().expect("nothing panics under the lock");
        if kept.len() == self.most {
            kept.pop_front();
        }
        kept.push_back(line);
    }
}

/// The events of a run.
#[derive(Debug, Default)]
pub struct Trace {
    hash: u64,
    events: u64,
    /// The words of the event at hand.
    event: String,
    /// The last lines, where they are kept.
    pub(crate) lines: Lines,
}

impl Trace {
    /// A trace that keeps its last lines in `lines`.
    pub fn keeping(lines: Lines) -> Trace {
        Trace { hash: hash(&[]), lines, ..Trace::default() }
    }

    /// Adds an event.
    pub fn add(&mut self, time_ns: u64, node: &str, event: fmt::Arguments<'_>) {
        let mut words = std::mem::take(&mut self.event);
        words.clear();
        words.write_fmt(event).expect("writing to memory does not fail");
        self.add_numbers(time_ns, node, &[hash(words.as_bytes())], &words);
        self.event = words;
    }

    /// Adds an event that `numbers` tell from others. Its `words` are for readers, and change no hash.
    pub(crate) fn add_numbers(&mut self, time_ns: u64, node: &str, numbers: &[u64], words: &str) {
        self.hash = numbers.iter().copied().fold(mix(mix(self.hash, time_ns), hash(node.as_bytes())), mix);
        self.events += 1;
        if std::thread::panicking() {
            return;
        }
        for (kept, value) in self.lines.reached.iter().zip([self.hash, self.events, time_ns]) {
            kept.store(value, Ordering::Relaxed);
        }
        if 0 < self.lines.most {
            self.keep(time_ns, node, format_args!("{}", words.trim_end()));
        }
    }

    /// Adds a line that is no event.
    pub(crate) fn remark(&mut self, time_ns: u64, node: &str, remark: fmt::Arguments<'_>) {
        self.keep(time_ns, node, format_args!("# {remark}"));
    }

    fn keep(&self, time_ns: u64, node: &str, words: fmt::Arguments<'_>) {
        let (ms, ns) = (time_ns / 1_000_000, time_ns % 1_000_000);
        self.lines.push(format!("{ms:>7}.{ns:06} {node:<4} {words}"));
    }

    /// The hash of all events so far.
    pub fn hash(&self) -> u64 {
        self.hash
    }

    /// How many events there were.
    pub fn events(&self) -> u64 {
        self.events
    }
}
