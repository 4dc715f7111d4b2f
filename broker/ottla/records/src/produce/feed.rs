//! Reads the input on a thread of its own, so that records are sent while the next line is typed. The thread hands records
//! over in chunks, because a wake-up for each would cost more than the record.

use std::{
    cell::RefCell,
    fs::File,
    io::{self, IsTerminal, Read},
    path::PathBuf,
    thread,
};

use bytes::{Bytes, BytesMut};
use indicatif::ProgressBar;
use ottla_cli_common::{
    Failure,
    terminal::{note, progress},
};
use ottla_input::{Error, Options, Record, Sink};
use tokio::sync::mpsc;

use super::encoder::Encoder;

const CHUNK_RECORDS_MAX: usize = 2_048;
const CHUNK_BYTES: usize = 256 * 1024;

/// Where a record is in the input.
#[derive(Clone, Copy)]
pub(super) struct Origin {
    /// The index among the files given.
    pub(super) file: usize,
    pub(super) line: u64,
}

pub(super) struct Entry {
    pub(super) origin: Origin,
    pub(super) key: Option<Bytes>,
    pub(super) value: Option<Bytes>,
    pub(super) timestamp: Option<i64>,
    pub(super) partition: Option<i32>,
    pub(super) headers: Vec<(Bytes, Option<Bytes>)>,
}

type Chunk = Result<Vec<Entry>, String>;

pub(super) struct Feed {
    pub(super) chunks: mpsc::Receiver<Chunk>,
    pub(super) bar: ProgressBar,
}

impl Feed {
    /// Starts to read the files, or standard input, and leaves out the first `skip` records.
    pub(super) fn start(
        files: &[PathBuf],
        options: Options,
        skip: u64,
        encoder: Option<Encoder>,
    ) -> Result<Feed, Failure> {
        let files = if files.is_empty() { vec!["-".into()] } else { files.to_vec() };
        let mut total_bytes = Some(0);
        for file in &files {
            let found = match file == "-" {
                true => std::fs::metadata("/dev/stdin").ok(),
                false => Some(file.metadata().map_err(|e| format!("{}: {e}", file.display()))?),
            };
            total_bytes =
                total_bytes.zip(found.filter(|found| found.is_file())).map(|(sum, found)| sum + found.len());
        }
        let is_typed = total_bytes.is_none() && io::stdin().is_terminal();
        let bar = if is_typed { ProgressBar::hidden() } else { progress(total_bytes) };
        let (sender, chunks) = mpsc::channel(1);
        let outbox = Outbox {
            sender,
            entries: Vec::new(),
            arena: BytesMut::new(),
            skip,
            file: 0,
            bar: bar.clone(),
            encoder,
        };
        thread::Builder::new().name("ottla-input".into()).spawn(move || {
            let outbox = RefCell::new(outbox);
            let result = read_all(&files, &options, &outbox);
            let mut outbox = outbox.into_inner();
            if let (Ok(()), Err(why)) = (outbox.flush(), result) {
                // The load may have ended already.
                let _ = outbox.sender.blocking_send(Err(why));
            }
        })?;
        Ok(Feed { chunks, bar })
    }
}

fn read_all(files: &[PathBuf], options: &Options, outbox: &RefCell<Outbox>) -> Result<(), String> {
    for (index, file) in files.iter().enumerate() {
        outbox.borrow_mut().file = index;
        let name = file.display().to_string();
        let (prefix, source): (_, Box<dyn Read>) = match file == "-" {
            true => (String::new(), Box::new(io::stdin().lock())),
            false => (format!("{name}: "), Box::new(File::open(file).map_err(|e| format!("{name}: {e}"))?)),
        };
        let read =
            ottla_input::read(&mut Flushing { source, outbox }, &name, options, &mut Collector(outbox));
        read.map_err(|why| format!("{prefix}{why}"))?;
    }
    match outbox.borrow().skip {
        0 => Ok(()),
        left => Err(format!("--skip is {left} more than the number of records in the input")),
    }
}

/// The records that have not been handed over yet.
struct Outbox {
    sender: mpsc::Sender<Chunk>,
    entries: Vec<Entry>,
    /// One allocation for the bytes of many records.
    arena: BytesMut,
    skip: u64,
    file: usize,
    bar: ProgressBar,
    encoder: Option<Encoder>,
}

impl Outbox {
    fn flush(&mut self) -> io::Result<()> {
        if self.entries.is_empty() {
            return Ok(());
        }
        let next = Vec::with_capacity(self.entries.len());
        let chunk = std::mem::replace(&mut self.entries, next);
        self.sender.blocking_send(Ok(chunk)).map_err(|_| io::ErrorKind::BrokenPipe.into())
    }

    fn push(&mut self, record: Record<'_>) -> io::Result<()> {
        let mut is_full = CHUNK_RECORDS_MAX <= self.entries.len() + 1;
        let mut own = |bytes: &[u8]| {
            if self.arena.capacity() < bytes.len() {
                (self.arena, is_full) = (BytesMut::with_capacity(CHUNK_BYTES.max(bytes.len())), true);
            }
            self.arena.extend_from_slice(bytes);
            self.arena.split().freeze()
        };
        let Record { line, key, value, timestamp, partition, headers } = record;
        let headers = headers.iter().map(|(name, value)| (own(name), value.map(&mut own))).collect();
        let (origin, key, value) = (Origin { file: self.file, line }, key.map(&mut own), value.map(&mut own));
        self.entries.push(Entry { origin, key, value, timestamp, partition, headers });
        if is_full { self.flush() } else { Ok(()) }
    }
}

struct Collector<'a>(&'a RefCell<Outbox>);

impl Sink for Collector<'_> {
    fn record(&mut self, record: Record<'_>) -> Result<(), Error> {
        let mut outbox = self.0.borrow_mut();
        match outbox.skip {
            0 if let Some(encoder) = &outbox.encoder => {
                let [key, value] =
                    encoder.encode(&record).map_err(|why| Error(format!("line {}: {why}", record.line)))?;
                outbox.push(Record {
                    key: key.as_deref().or(record.key),
                    value: value.as_deref().or(record.value),
                    ..record
                })?;
            }
            0 => outbox.push(record)?,
            _ => outbox.skip -= 1,
        }
        Ok(())
    }

    fn format(&mut self, format: ottla_input::Format) {
        self.0.borrow_mut().encoder.iter_mut().for_each(|encoder| encoder.begin_input(format));
    }

    fn note(&mut self, text: String) {
        self.0.borrow().bar.suspend(|| note(text));
    }
}

/// Hands over the waiting records before each read, which may block for long.
struct Flushing<'a> {
    source: Box<dyn Read>,
    outbox: &'a RefCell<Outbox>,
}

impl Read for Flushing<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.outbox.borrow_mut().flush()?;
        self.source.read(buffer).inspect(|count| self.outbox.borrow().bar.inc(*count as u64))
    }
}
