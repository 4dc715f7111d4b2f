//! The broker's log and its few lines on standard output. A thread writes them, because their reader may stand still.
//!
//! A pipe that nobody empties holds up its writer. The cores therefore only queue lines; what the queue cannot take is
//! dropped and counted, and the count is written once the reader goes on.

use std::{
    collections::VecDeque,
    io::{self, IsTerminal, Write},
    mem::take,
    sync::Arc,
    thread,
    time::Duration,
};

use ottla_broker::AUDIT_TARGET;
use parking_lot::{Condvar, Mutex};
use tracing::{Level, Subscriber};
use tracing_subscriber::{
    Layer, Registry,
    filter::{Targets, dynamic_filter_fn},
    fmt::{self, MakeWriter},
    layer::SubscriberExt,
    reload,
    util::SubscriberInitExt,
};

use super::{Output, audit_file::AuditFile};

/// Most bytes that wait for the reader.
const QUEUE_MAX_BYTES: usize = 1024 * 1024;
/// Longest that the end of the process waits for the reader.
const END_MAX: Duration = Duration::from_secs(5);

/// Where a line goes.
#[derive(Clone, Copy)]
pub(super) enum To {
    Output,
    Error,
}

enum Entry {
    Line(To, Vec<u8>),
    /// So many lines were dropped here.
    Dropped(u64),
}

#[derive(Default)]
struct Queue {
    entries: VecDeque<Entry>,
    /// Bytes of the lines.
    bytes: usize,
    /// Lines that were dropped behind the last entry.
    dropped: u64,
    /// The thread has an entry that is not written yet.
    is_writing: bool,
}

impl Queue {
    fn push(&mut self, to: To, line: Vec<u8>) {
        if 0 < self.dropped {
            self.entries.push_back(Entry::Dropped(take(&mut self.dropped)));
        }
        self.bytes += line.len();
        self.entries.push_back(Entry::Line(to, line));
    }

    fn pop(&mut self) -> Option<Entry> {
        let next = match self.entries.pop_front() {
            None if 0 < self.dropped => Some(Entry::Dropped(take(&mut self.dropped))),
            next => next,
        };
        if let Some(Entry::Line(_, line)) = &next {
            self.bytes -= line.len();
        }
        self.is_writing = next.is_some();
        next
    }
}

#[derive(Default)]
struct Shared {
    queue: Mutex<Queue>,
    /// Told of each entry, and once none is left.
    changed: Condvar,
}

/// Takes lines for the thread that writes them.
#[derive(Clone, Default)]
pub(super) struct Log {
    shared: Arc<Shared>,
    pub(super) audit: Arc<AuditFile>,
}

/// Takes directives that tell what is logged, such as `warn,ottla=info`.
type Change = Box<dyn Fn(&str) + Send + Sync>;

/// The directives that the log began with, and what takes others in their place.
pub(super) struct Levels {
    pub(super) first: String,
    pub(super) change: Change,
}

/// The filter of some directives; `None` if one of them cannot be read.
fn filter(directives: &str) -> Option<Targets> {
    let directives: Vec<&str> = directives.split(',').map(str::trim).filter(|one| !one.is_empty()).collect();
    directives.join(",").parse().ok().filter(|_| !directives.is_empty())
}

/// A subscriber that formats events for `writer`, and what changes its filter.
fn subscriber<W>(
    format: Output,
    filtered: Targets,
    writer: W,
    audit: &Arc<AuditFile>,
) -> (Box<dyn Subscriber + Send + Sync>, Change)
where
    W: for<'a> MakeWriter<'a> + Send + Sync + 'static,
{
    // No log level turns auditing off.
    let audited = |targets: Targets| targets.with_target(AUDIT_TARGET, Level::INFO);
    let (filtered, handle) = reload::Layer::new(audited(filtered));
    // The subscriber would report a failed write with `eprintln!`, which panics where the reader is gone.
    let lines = fmt::layer().log_internal_errors(false).with_writer(writer);
    let lines = match format {
        Output::Json => lines.json().boxed(),
        Output::Text => lines.with_ansi(io::stderr().is_terminal()).boxed(),
    };
    let change = move |wanted: &str| {
        if let Some(wanted) = filter(wanted) {
            // The subscriber lives as long as the process.
            let _ = handle.reload(audited(wanted));
        }
    };
    let is_in_file = |wanted: bool| {
        let audit = audit.clone();
        dynamic_filter_fn(move |event, _| (event.target() == AUDIT_TARGET && audit.is_started()) == wanted)
    };
    let events = fmt::layer()
        .log_internal_errors(false)
        .json()
        .flatten_event(true)
        .with_level(false)
        .with_target(false)
        .with_writer(audit.clone());
    let layers = lines.with_filter(is_in_file(false)).and_then(events.with_filter(is_in_file(true)));
    (Box::new(Registry::default().with(filtered).with(layers)), Box::new(change))
}

/// Writes a line. A broker whose reader is gone serves all the same.
fn write(to: To, line: &[u8]) {
    let _ = match to {
        To::Output => io::stdout().write_all(line).and_then(|()| io::stdout().flush()),
        To::Error => io::stderr().write_all(line),
    };
}

impl Log {
    /// From now on a thread writes what is traced, and what is said.
    pub(super) fn start(format: Output) -> (Log, Levels) {
        let log = Log::default();
        let own = log.clone();
        let thread = thread::Builder::new().name("ottla-log".into()).spawn(move || own.run(format));
        thread.expect("the machine gives the first thread");
        // An empty variable is none: it would silence errors too.
        let wanted = std::env::var("RUST_LOG").ok().filter(|wanted| filter(wanted).is_some());
        let mut first = wanted.unwrap_or_else(|| "warn,ottla=info".to_owned());
        // A misspelt level reads as the name of a module, and would silence them too.
        if filter(&first).is_some_and(|filter| filter.default_level().is_none()) {
            first.insert_str(0, "warn,");
        }
        let (subscriber, change) =
            subscriber(format, filter(&first).expect("it was read"), log.clone(), &log.audit);
        subscriber.init();
        (log, Levels { first, change })
    }

    /// Says what is never dropped.
    pub(super) fn say(&self, to: To, line: String) {
        self.shared.queue.lock().push(to, line.into_bytes());
        self.shared.changed.notify_all();
    }

    /// Waits until everything is written, for as long as the end of a process may take.
    pub(super) fn finish(&self) {
        self.audit.finish();
        let is_busy = |queue: &mut Queue| queue.is_writing || !queue.entries.is_empty() || 0 < queue.dropped;
        self.shared.changed.wait_while_for(&mut self.shared.queue.lock(), is_busy, END_MAX);
    }

    fn run(&self, format: Output) {
        loop {
            match self.next() {
                Entry::Line(to, line) => write(to, &line),
                Entry::Dropped(count) => {
                    let warnings = Targets::new().with_default(Level::WARN);
                    let (direct, _) = subscriber(format, warnings, io::stderr, &self.audit);
                    tracing::subscriber::with_default(direct, || {
                        tracing::warn!(
                            "{count} lines were dropped here: the process reading this log stalled"
                        );
                    });
                }
            }
        }
    }

    fn next(&self) -> Entry {
        let mut queue = self.shared.queue.lock();
        loop {
            if let Some(entry) = queue.pop() {
                return entry;
            }
            self.shared.changed.notify_all();
            self.shared.changed.wait(&mut queue);
        }
    }
}

impl<'a> MakeWriter<'a> for Log {
    type Writer = &'a Log;

    fn make_writer(&'a self) -> &'a Log {
        self
    }
}

/// Takes a whole line at a time, as the subscriber writes it.
impl Write for &Log {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let mut queue = self.shared.queue.lock();
        if QUEUE_MAX_BYTES < queue.bytes + line.len() {
            queue.dropped += 1;
        } else {
            queue.push(To::Error, line.to_vec());
        }
        drop(queue);
        self.shared.changed.notify_all();
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
