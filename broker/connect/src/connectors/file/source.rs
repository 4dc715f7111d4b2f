//! `FileStreamSource`: follows one file. A thread reads it, and hands chunks of records to the task.

use std::{
    fs::File,
    path::PathBuf,
    sync::mpsc::{self, RecvTimeoutError},
    time::Duration,
};

use async_trait::async_trait;
use rustix::fs::OFlags;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use super::{
    formats,
    roots::Roots,
    tail::{Ending, Tail},
};
use crate::{Connector, Context, Error, Result, Setting, Source, SourceBatch, Type};

/// How often the thread looks at a file that it has read to its end.
pub(super) const LOOK_EVERY: Duration = Duration::from_millis(250);
const CHUNK_MAX_BYTES: usize = 1 << 20;

/// The connector `FileStreamSource`, for files below these directories.
pub fn file_source(roots: &[PathBuf]) -> Connector {
    let (roots, for_checks) = (Roots(roots.into()), Roots(roots.into()));
    let mut settings = vec![
        Setting::new("file", Type::String, "The file to read.").importance("HIGH"),
        Setting::new("topic", Type::String, "The topic to write to.").required().importance("HIGH"),
        Setting::new("batch.size", Type::Int, "The most records in a batch.")
            .default("2000")
            .at_least(1)
            .importance("LOW"),
        Setting::choice(
            "file.replaced",
            &["fail", "reread"],
            "What happens when the file shrinks or is rotated: the task fails, or reads the new file from its start.",
        ),
        Setting::new(
            formats::COMPLETE,
            Type::Boolean,
            "Nothing is being written to the file, so a last line without a line break counts too.",
        )
        .default("false"),
    ];
    settings.extend(formats::settings());
    Connector::source("org.apache.kafka.connect.file.FileStreamSourceConnector", settings, move |context| {
        std::future::ready(FileSource::start(roots.clone(), context))
    })
    .with_check(move |config| {
        ottla_base::types::TopicName::new(config.text("topic")).map_err(|why| ("topic", why))?;
        for_checks.check(config).and(formats::check(config))
    })
    .with_offset_check(|partition, offset| match offset {
        Json::Null => Ok(()),
        _ if !partition["filename"].is_string() => {
            Err("Partition objects should contain the key 'filename'".into())
        }
        offset => Offset::deserialize(offset).map(drop).map_err(|_| {
            "The value for the 'position' key in the offset is expected to be a Long value".into()
        }),
    })
}

/// How far a file has been read.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Offset {
    /// In bytes. For CSV and JSON Lines it counts only as far as the checksum reaches.
    pub(super) position: u64,
    /// How many records of CSV or JSON Lines there were. A new task parses the file from its start, and skips them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) records: Option<u64>,
    /// The CRC-32 of the file's first bytes, which tells a new file from the old one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) checksum: Option<u32>,
}

struct Chunk {
    batch: SourceBatch,
    offset: Option<Offset>,
}

struct FileSource {
    partition: Json,
    chunks: tokio::sync::mpsc::Receiver<Result<Chunk>>,
    /// Dropping it wakes the thread, which then ends.
    _alive: mpsc::Sender<()>,
}

/// The thread's side of the task.
pub(super) struct Output {
    pub(super) context: Context,
    /// Where the file continues after the records so far.
    pub(super) offset: Offset,
    sent: Offset,
    pub(super) batch: SourceBatch,
    bytes: usize,
    records_max: usize,
    chunks: tokio::sync::mpsc::Sender<Result<Chunk>>,
    alive: mpsc::Receiver<()>,
}

impl FileSource {
    fn start(roots: Roots, context: Context) -> Result<FileSource> {
        let partition = json!({"filename": context.config.text("file")});
        let offset = context
            .offset(&partition)
            .map(Offset::deserialize)
            .transpose()
            .map_err(|e| format!("the stored offset is invalid ({e}): reset the connector's offsets"))?
            .unwrap_or_default();
        let ((sender, chunks), (_alive, alive)) = (tokio::sync::mpsc::channel(1), mpsc::channel());
        let mut output = Output {
            records_max: context.config.number("batch.size")?,
            context,
            sent: offset.clone(),
            offset,
            batch: SourceBatch::default(),
            bytes: 0,
            chunks: sender,
            alive,
        };
        let read = move || {
            let Err(e) = output.follow(&roots);
            // The task may be gone.
            _ = output.chunks.blocking_send(Err(e));
        };
        std::thread::Builder::new()
            .name("ottla-file".into())
            .spawn(read)
            .map_err(|e| format!("cannot start a thread: {e}"))?;
        Ok(FileSource { partition, chunks, _alive })
    }
}

#[async_trait]
impl Source for FileSource {
    async fn poll(&mut self, batch: &mut SourceBatch) -> Result<()> {
        let chunk = self.chunks.recv().await.ok_or_else(|| Error::task("the file's reader has ended"))??;
        (batch.records, batch.rejected, batch.has_more) =
            (chunk.batch.records, chunk.batch.rejected, chunk.batch.has_more);
        chunk.offset.iter().for_each(|offset| batch.set_offset(&self.partition, json!(offset)));
        Ok(())
    }
}

impl Output {
    fn follow(&mut self, roots: &Roots) -> Result<std::convert::Infallible> {
        let name = self.context.config.text("file").to_owned();
        loop {
            let file = roots.open(&name, OFlags::RDONLY)?;
            self.context.warn("missing", file.is_none().then(|| format!("{name} does not exist yet")));
            let Some(file) = file else {
                self.wait(None)?;
                continue;
            };
            let tail = Tail::new(file, &name);
            let ending = formats::read(&tail, self);
            // The records before a bad line are committed, so that the status names the first that is missing.
            self.flush(Some(tail.file()), false)?;
            let what = match ending? {
                Ending::Shrunk => "has shrunk",
                Ending::Replaced | Ending::Rotated => "was rotated or replaced",
            };
            let read = self
                .offset
                .records
                .map_or(format!("{} bytes", self.offset.position), |count| format!("{count} records"));
            if !self.context.config.is("file.replaced", "reread") {
                return Err(Error::task(format_args!(
                    "{name} {what} after {read} were read: to read it from its start, set file.replaced=reread or reset the connector's offsets"
                )));
            }
            self.context.warn(
                "replaced",
                Some(format!("{name} {what} after {read} were read, and is read from its start")),
            );
            self.offset = Offset::default();
        }
    }

    /// Counts what was added to the batch, and hands it over if it is full.
    pub(super) fn added(&mut self, file: &File, bytes: usize) -> Result<()> {
        self.bytes += bytes;
        if self.batch.records.len() + self.batch.rejected.len() < self.records_max
            && self.bytes < CHUNK_MAX_BYTES
        {
            Ok(())
        } else {
            self.flush(Some(file), true)
        }
    }

    fn flush(&mut self, file: Option<&File>, is_full: bool) -> Result<()> {
        if let Some(file) =
            file.filter(|_| self.sent.position < super::tail::CHECKED_BYTES || self.offset.checksum.is_none())
            && self.offset != self.sent
        {
            self.offset.checksum = super::tail::checksum(file, self.offset.position).ok();
        }
        let offset = (self.offset != self.sent).then(|| self.offset.clone());
        (self.sent, self.bytes) = (self.offset.clone(), 0);
        self.chunks
            .blocking_send(Ok(Chunk {
                batch: SourceBatch { has_more: is_full, ..std::mem::take(&mut self.batch) },
                offset,
            }))
            .map_err(|_| Error::task("the task has ended"))
    }

    /// Hands over what has been read, and pauses.
    pub(super) fn wait(&mut self, file: Option<&File>) -> Result<()> {
        self.flush(file, false)?;
        match self.alive.recv_timeout(LOOK_EVERY) {
            Err(RecvTimeoutError::Timeout) => Ok(()),
            _ => Err(Error::task("the task has ended")),
        }
    }
}
