//! Adds what the clients do to the history in memory, and to its file.

use std::{
    cell::{Cell, RefCell},
    io::{self, BufWriter, Write},
};

use ottla_base::{env::Env, types::Mono};

use crate::{
    event::{Event, Line, LineNumber, VERSION},
    history::{History, Operation},
};

pub(super) struct Recorder<E: Env> {
    env: E,
    /// The wall clock may jump, so times are counted from one reading of it.
    origin: (Mono, u64),
    history: RefCell<History>,
    file: RefCell<Option<BufWriter<Box<dyn Write>>>>,
    /// Why the file is incomplete.
    file_error: RefCell<Option<io::Error>>,
    values: Cell<u64>,
}

impl<E: Env> Recorder<E> {
    pub(super) fn new(env: E, file: Option<Box<dyn Write>>) -> Recorder<E> {
        let recorder = Recorder {
            origin: (env.now(), u64::try_from(env.wall().0).unwrap_or(0)),
            env,
            history: RefCell::default(),
            file: RefCell::new(file.map(BufWriter::new)),
            file_error: RefCell::default(),
            values: Cell::new(0),
        };
        recorder.add(Event::Start { version: VERSION });
        recorder
    }

    /// A value that no other record has.
    pub(super) fn new_value(&self, producer: &str) -> String {
        self.values.set(self.values.get() + 1);
        format!("{producer}-{}", self.values.get())
    }

    /// Adds a line, and returns its number.
    pub(super) fn add(&self, event: Event<'_>) -> LineNumber {
        let mut history = self.history.borrow_mut();
        let time = self.origin.1 + self.env.now().since(self.origin.0).as_millis() as u64;
        let line = Line { line: history.lines + 1, time, event };
        history.add(line).expect("the clients write a well-formed history");
        self.write(|file| {
            serde_json::to_writer(&mut *file, &line)?;
            file.write_all(b"\n")
        });
        line.line
    }

    /// Notes that a request may or may not have taken effect.
    pub(super) fn add_unknown(&self, request: LineNumber, error: &str) {
        self.add(Event::Unknown { request, error: Some(error) });
    }

    fn write(&self, write: impl FnOnce(&mut BufWriter<Box<dyn Write>>) -> io::Result<()>) {
        let mut file = self.file.borrow_mut();
        if let Some(Err(e)) = file.as_mut().map(write) {
            *file = None;
            *self.file_error.borrow_mut() = Some(e);
        }
    }

    /// Returns false if the file cannot be written.
    pub(super) fn flush(&self) -> bool {
        self.write(|file| file.flush());
        self.file_error.borrow().is_none()
    }

    /// Gives an unknown outcome to the requests of clients that were stopped while they waited: the producers, and perhaps the consumers.
    pub(super) fn abandon_requests(&self, also_of_consumers: bool) {
        let is_stopped = |operation: Operation| match operation {
            Operation::Send { .. } | Operation::EndTransaction { .. } => true,
            Operation::CommitOffset { .. } | Operation::FetchOffset { .. } => also_of_consumers,
        };
        let open: Vec<LineNumber> = {
            let history = self.history.borrow();
            history
                .requests
                .iter()
                .filter(|request| request.response.is_none() && is_stopped(request.operation))
                .map(|request| request.at.line)
                .collect()
        };
        open.into_iter()
            .for_each(|request| self.add_unknown(request, "no response before the client stopped"));
    }

    pub(super) fn has_acknowledgements(&self) -> bool {
        self.history.borrow().requests.iter().any(|request| request.success().is_some())
    }

    /// Ends the history. `error` says why the check is incomplete.
    pub(super) fn finish(self, error: Option<String>, note: Option<&str>) -> History {
        self.add(Event::End { error: error.as_deref(), note });
        self.flush();
        let mut history = self.history.into_inner();
        if let Some(e) = self.file_error.into_inner() {
            history.set_error(&format!("the history file cannot be written: {e}"));
        }
        history
    }
}
