//! `FileStreamSource`: follows one file. A thread reads it, and hands chunks of records to the task.

use std::{path::PathBuf, sync::mpsc};

use async_trait::async_trait;
use rustix::fs::OFlags;
use serde::Deserialize;
use serde_json::{Value as Json, json};

use super::{
    formats,
    offset::Offset,
    output::{Chunk, Output},
    roots::Roots,
    tail::{Ending, Tail},
};
use crate::{Connector, Context, Error, Result, Setting, Source, SourceBatch, Type};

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

struct FileSource {
    partition: Json,
    chunks: tokio::sync::mpsc::Receiver<Result<Chunk>>,
    /// Dropping it wakes the thread, which then ends.
    _alive: mpsc::Sender<()>,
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
        let mut output = Output::new(context, offset, sender, alive)?;
        let read = move || {
            let Err(e) = follow(&mut output, &roots);
            output.fail(e);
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

fn follow(output: &mut Output, roots: &Roots) -> Result<std::convert::Infallible> {
    let name = output.context.config.text("file").to_owned();
    loop {
        let file = roots.open(&name, OFlags::RDONLY)?;
        output.context.warn("missing", file.is_none().then(|| format!("{name} does not exist yet")));
        let Some(file) = file else {
            output.wait(None)?;
            continue;
        };
        let tail = Tail::new(file, &name);
        let ending = formats::read(&tail, output);
        // The records before a bad line are committed, so that the status names the first that is missing.
        output.flush(Some(tail.file()), false)?;
        let ending = ending?;
        let what = match ending {
            Ending::Shrunk => "has shrunk",
            Ending::Replaced | Ending::Rotated => "was rotated or replaced",
        };
        let read = output
            .offset
            .records
            .map_or(format!("{} bytes", output.offset.position), |count| format!("{count} records"));
        if !output.context.config.is("file.replaced", "reread") {
            return Err(Error::task(format_args!(
                "{name} {what} after {read} were read: to read it from its start, set file.replaced=reread or reset the connector's offsets"
            )));
        }
        let late = if matches!(ending, Ending::Rotated) {
            ". Further writes to the old file are not read"
        } else {
            ""
        };
        output.context.warn(
            "replaced",
            Some(format!("{name} {what} after {read} were read, and is read from its start{late}")),
        );
        output.rewind();
    }
}
