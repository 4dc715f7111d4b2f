//! Turns a file into records: its lines, or CSV and JSON Lines through the readers of `ottla produce`.

use std::{cell::RefCell, io, sync::Arc};

use ottla_input::{Format, Options, time::TimeFormat};

use super::{
    output::Output,
    tail::{Ending, Tail},
};
use crate::{
    Config, Error, Result, Setting, Type,
    data::{Data, Field, Kind, Record, Schema, Str, Value},
    json::{Dialect, members},
};

const LINE_MAX_BYTES: usize = 8 << 20;
pub(super) const COMPLETE: &str = "file.complete";
/// The flags of `ottla produce` that the readers' messages name, and the settings that stand for them.
const FLAGS: [(&str, &str); 12] = [
    ("--key-field", "key.field"),
    ("--timestamp-field", "timestamp.field"),
    ("--timestamp-format", "timestamp.format"),
    ("--no-header", "header=false"),
    ("--skip-lines", "skip.lines"),
    ("--null", "null.value"),
    ("--delimiter", "delimiter"),
    ("--encoding ", "encoding="),
    ("--format ", "format="),
    ("--to-json and ", ""),
    (" or whole", ""),
    ("--time-zone", "timestamp.zone"),
];

pub(super) fn settings() -> Vec<Setting> {
    let text = |name, documentation| Setting::new(name, Type::String, documentation);
    vec![
        Setting::choice(
            "format",
            &["lines", "csv", "tsv", "jsonl"],
            "Each line is a string, a row of a table, or a JSON value. The settings below are not for lines.",
        ),
        text("key.field", "The column or field of the key."),
        text("timestamp.field", "The column or field of the timestamp."),
        text("timestamp.format", "How it is written, as for `ottla produce`."),
        text("timestamp.zone", "Its time zone, if it has no offset."),
        Setting::new("integer.fields", Type::List, "The columns that are integers instead of strings."),
        Setting::new("number.fields", Type::List, "The columns that are floats."),
        text("null.value", "The text that stands for null, such as NA."),
        text("delimiter", "What separates the columns. By default it is detected."),
        text("encoding", "The text encoding, unless it is UTF-8, or UTF-16 with a byte-order mark."),
        Setting::new(
            "header",
            Type::Boolean,
            "Whether a table has a header. Without one, its columns are named 1, 2 and so on.",
        )
        .default("true"),
        Setting::new("skip.lines", Type::Long, "How many lines at the start are ignored.").at_least(0),
    ]
}

pub(super) fn check(config: &Config) -> Result<(), (&'static str, String)> {
    let all = settings();
    match all[1..].iter().find(|setting| config.given(&setting.name) != setting.default) {
        Some(setting) if config.is("format", "lines") => {
            Err(("format", format!("{} needs format=csv, tsv or jsonl", setting.name)))
        }
        _ => options(config).map(drop).map_err(|e| ("format", e.to_string())),
    }
}

fn with_settings(message: &str) -> String {
    FLAGS.iter().fold(message.into(), |message, (flag, setting)| message.replace(flag, setting))
}

fn options(config: &Config) -> Result<Options> {
    let (mut options, owned) = (Options::default(), |name| config.get(name).map(String::from));
    let tables = [("csv", Format::Csv), ("tsv", Format::Tsv)];
    let table = tables.into_iter().find(|(name, _)| config.is("format", name)).map(|(_, format)| format);
    (options.format, options.to_json, options.no_header) =
        (table.or(Some(Format::JsonLines)), table.is_some(), !config.flag("header"));
    (options.key_field, options.timestamp_field, options.encoding) =
        (owned("key.field"), owned("timestamp.field"), owned("encoding"));
    options.time_format = TimeFormat::new(config.get("timestamp.format"), config.get("timestamp.zone"))
        .map_err(|why| with_settings(&why))?;
    options.number_fields = [config.list("integer.fields"), config.list("number.fields")]
        .concat()
        .into_iter()
        .map(String::from)
        .collect();
    (options.null, options.delimiter) =
        (config.given("null.value").map(String::from), config.given("delimiter").map(Vec::from));
    (options.skip_lines, options.record_max_bytes) = (config.optional("skip.lines")?, Some(LINE_MAX_BYTES));
    Ok(options)
}

/// Follows the file from the output's offset, for as long as it is the same file.
pub(super) fn read(tail: &Tail<'_>, output: &mut Output) -> Result<Ending> {
    let is_lines = output.context.config.is("format", "lines");
    if let Some(ending) = tail.resume(output)? {
        Ok(ending)
    } else if 0 < output.offset.position && is_lines != output.offset.records.is_none() {
        Err(Error::task("the stored offset is for another format: reset the connector's offsets"))
    } else if is_lines {
        read_lines(tail, output)
    } else {
        read_parsed(tail, output)
    }
}

fn warn_if_unfinished(tail: &Tail<'_>, output: &Output, is_unfinished: bool) {
    let warning = || {
        format!(
            "the last line of {} has no line break yet: if the file is complete, set {COMPLETE}=true",
            tail.name
        )
    };
    output.context.warn("unfinished", (is_unfinished && tail.is_quiet()).then(warning));
}

/// A line counts once it has its ending, as in Kafka Connect.
fn read_lines(tail: &Tail<'_>, output: &mut Output) -> Result<Ending> {
    let (topic, schema) =
        (Str::from(output.context.config.text("topic")), Arc::new(Schema::new(Kind::String)));
    let (mut pending, mut block, is_complete) =
        (Vec::new(), vec![0; 256 << 10], output.context.config.flag(COMPLETE));
    loop {
        let position = output.offset.position + pending.len() as u64;
        let count = tail.read_at(&mut block, position)?;
        pending.extend_from_slice(&block[..count]);

        let ending = if count == 0 { tail.wait(output, position)? } else { None };
        // Nothing will complete the last line of a file that was rotated.
        let end = if matches!(ending, Some(Ending::Rotated)) || is_complete && count == 0 {
            pending.len()
        } else {
            memchr::memrchr(b'\n', &pending).map_or(0, |at| at + 1)
        };
        for line in pending[..end].split_inclusive(|byte| *byte == b'\n') {
            let text = str::from_utf8(line).map_err(|_| {
                format!(
                    "{}: the line at byte {} is not UTF-8: convert the file",
                    tail.name, output.offset.position
                )
            })?;
            let text = text.strip_suffix('\n').unwrap_or(text);
            let text = text.strip_suffix('\r').unwrap_or(text).trim_start_matches('\u{feff}');
            output.offset.position += line.len() as u64;
            output.batch.records.push(Record::new(topic.clone(), Data::new(&schema, Value::text(text))));
            output.added(tail.file(), line.len())?;
        }
        pending.drain(..end);
        warn_if_unfinished(tail, output, count == 0 && !pending.is_empty());
        if LINE_MAX_BYTES < pending.len() {
            return Err(Error::task(format_args!(
                "{}: the line at byte {} is longer than {LINE_MAX_BYTES} bytes",
                tail.name, output.offset.position
            )));
        } else if let Some(ending) = ending {
            return Ok(ending);
        }
    }
}

/// One parse of a file from its start. It is both the reader's input and its sink.
struct Pass<'a> {
    tail: &'a Tail<'a>,
    output: &'a mut Output,
    position: u64,
    /// How much of the file the reader may have.
    end: u64,
    /// The last line counts even without its ending.
    is_whole: bool,
    /// The records so far, with those that were skipped.
    records: u64,
    topic: Str,
    key: Arc<Schema>,
    /// The schema of a table, once its first row is known.
    row: Option<Arc<Schema>>,
    is_table: bool,
    ending: Option<Ending>,
}

struct Shared<'a, 'b>(&'b RefCell<Pass<'a>>);

/// A pass normally waits at the end of the file. It ends if the reader needs to see that end: to choose the layout of a short
/// table, or to finish a file that is whole. The next pass begins when the file has grown.
fn read_parsed(tail: &Tail<'_>, output: &mut Output) -> Result<Ending> {
    let (options, topic) = (options(&output.context.config)?, Str::from(output.context.config.text("topic")));
    let (is_complete, mut was_rotated) = (output.context.config.flag(COMPLETE), false);
    loop {
        let (key, is_whole) =
            (Schema::new(Kind::String).into(), is_complete || was_rotated || tail.is_compressed()?);
        let pass = RefCell::new(Pass {
            tail,
            output,
            position: 0,
            end: 0,
            is_whole,
            records: 0,
            topic: topic.clone(),
            key,
            row: None,
            is_table: options.to_json,
            ending: None,
        });
        let outcome = ottla_input::read(&mut Shared(&pass), tail.name, &options, &mut Shared(&pass));
        let mut pass = pass.into_inner();
        if pass.ending.is_none() {
            outcome.map_err(|e| format!("{}: {}", tail.name, with_settings(&e.0)))?;
        }
        while pass.ending.is_none() && !pass.has_grown()? {
            pass.wait()?;
        }
        match pass.ending {
            // Nothing will complete the last line of a file that was rotated.
            Some(Ending::Rotated) if !is_whole && pass.position < tail.len()? => was_rotated = true,
            Some(ending) => return Ok(ending),
            None => {}
        }
    }
}

impl Pass<'_> {
    /// Whether there is more to read. A writer may be in the middle of the last line, so the reader does not get that.
    fn has_grown(&mut self) -> Result<bool> {
        if self.end <= self.position {
            self.end =
                if self.is_whole { self.tail.len()? } else { self.tail.end_of_lines(self.position)? };
        }
        Ok(self.position < self.end)
    }

    fn wait(&mut self) -> Result<()> {
        if self.output.offset.records.is_some_and(|sent| self.records < sent) {
            self.ending = Some(Ending::Shrunk);
            return Ok(());
        }
        let length = self.tail.len()?;
        self.ending = self.tail.wait(self.output, length.max(self.position))?;
        let is_stuck = length == self.tail.len()? && !self.has_grown()? && self.position < length;
        warn_if_unfinished(self.tail, self.output, is_stuck);
        Ok(())
    }

    fn read(&mut self, buffer: &mut [u8]) -> Result<usize> {
        while self.ending.is_none() {
            if self.has_grown()? {
                let wanted = buffer.len().min((self.end - self.position) as usize);
                let count = self.tail.read_at(&mut buffer[..wanted], self.position)?;
                self.position += count as u64;
                // An end in the middle of a line would make a record of its first half.
                self.ending = (count < wanted).then_some(Ending::Shrunk);
                return if count < wanted { Err(Error::task("the file has shrunk")) } else { Ok(count) };
            } else if self.is_whole || self.records == 0 {
                break;
            }
            self.wait()?;
        }
        Ok(0)
    }

    fn row_schema(&self, json: &str) -> Arc<Schema> {
        let config = &self.output.context.config;
        let is_in =
            |list, name: &str| config.list(list).iter().any(|listed| listed.eq_ignore_ascii_case(name));
        let kind = |name: &str| {
            [("integer.fields", Kind::Int64), ("number.fields", Kind::Float64)]
                .into_iter()
                .find(|(list, _)| is_in(list, name))
                .map_or(Kind::String, |(_, kind)| kind)
        };
        let fields = members(json)
            .unwrap_or_default()
            .into_iter()
            .map(|(name, _)| Field::new(&*name, Schema::new(kind(&name)).optional()));
        Schema::new(Kind::Struct(fields.collect())).into()
    }

    /// Counts a row, and returns whether no earlier pass has sent it.
    fn is_new(&mut self) -> bool {
        self.records += 1;
        self.output.offset.records < Some(self.records)
    }

    fn advance(&mut self, line: u64, bytes: usize) -> Result<()> {
        (self.output.offset.records, self.output.line) = (Some(self.records), Some(line));
        self.output.added(self.tail.file(), bytes)
    }

    fn reject(&mut self, line: u64, text: &[u8], why: String) -> Result<()> {
        if !self.output.context.config.is("errors.tolerance", "all") {
            return Err(Error::task(format_args!(
                "{why}. To go on without such rows, set errors.tolerance=all"
            )));
        }
        self.output.batch.reject(
            &self.topic,
            text.to_vec(),
            format!("{}: {}", self.tail.name, with_settings(&why)),
        );
        self.advance(line, text.len())
    }

    fn record(&mut self, given: ottla_input::Record<'_>) -> Result<()> {
        let json = String::from_utf8_lossy(given.value.unwrap_or(b"null"));
        if self.is_table && self.row.is_none() {
            self.row = Some(self.row_schema(&json));
        }
        let value = match Dialect::default().read(self.row.as_deref(), &json) {
            Ok(value) => value,
            Err(e) => return self.reject(given.line, json.as_bytes(), format!("line {}: {e}", given.line)),
        };
        let mut record = Record::new(self.topic.clone(), Data { schema: self.row.clone(), value });
        record.key = given
            .key
            .map(|key| Data::new(&self.key, Value::text(&*String::from_utf8_lossy(key))))
            .unwrap_or_default();
        record.timestamp = given.timestamp;
        self.output.batch.records.push(record);
        self.advance(given.line, json.len())
    }

    fn if_new(&mut self, take: impl FnOnce(&mut Self) -> Result<()>) -> Result<(), ottla_input::Error> {
        if self.is_new() { take(self).map_err(|e| ottla_input::Error(e.to_string())) } else { Ok(()) }
    }
}

impl io::Read for Shared<'_, '_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.borrow_mut().read(buffer).map_err(io::Error::other)
    }
}

impl ottla_input::Sink for Shared<'_, '_> {
    fn record(&mut self, record: ottla_input::Record<'_>) -> Result<(), ottla_input::Error> {
        self.0.borrow_mut().if_new(|pass| pass.record(record))
    }

    fn invalid(
        &mut self,
        line: u64,
        text: &[u8],
        error: ottla_input::Error,
    ) -> Result<(), ottla_input::Error> {
        self.0.borrow_mut().if_new(|pass| pass.reject(line, text, error.0))
    }

    fn note(&mut self, note: String) {
        // The setting `header` has said so already.
        if !note.contains("is read as the header") {
            self.0.borrow().output.context.warn("note", Some(with_settings(&note)));
        }
    }
}
