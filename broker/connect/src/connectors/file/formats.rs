//! Turns a file into records: its lines, or CSV and JSON Lines through the readers of `ottla produce`.

use std::{cell::RefCell, io, sync::Arc};

use ottla_input::{Format, Options, time::TimeFormat};

use super::{
    source::Output,
    tail::{Ending, Tail},
};
use crate::{
    Config, Error, Result, Setting, Type,
    data::{Data, Field, Kind, Record, Schema, Str, Value},
    json::{Dialect, members},
};

const LINE_MAX_BYTES: usize = 8 << 20;
/// For how many looks a file must not grow before a last line without an ending counts as complete.
const QUIET_LOOKS: usize = 8;
/// The flags of `ottla produce` that the readers' messages name, and the settings that stand for them.
const FLAGS: [(&str, &str); 11] = [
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
        text("encoding", "The text encoding, unless it is UTF-8 or UTF-16."),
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
    if let Some(ending) = tail.has_changed(&output.offset)? {
        Ok(ending)
    } else if 0 < output.offset.position && is_lines != output.offset.records.is_none() {
        Err(Error::task("the stored offset is for another format: reset the connector's offsets"))
    } else if is_lines {
        read_lines(tail, output)
    } else {
        read_parsed(tail, output)
    }
}

/// A line counts once it has its ending, as in Kafka Connect.
fn read_lines(tail: &Tail<'_>, output: &mut Output) -> Result<Ending> {
    let (topic, schema) =
        (Str::from(output.context.config.text("topic")), Arc::new(Schema::new(Kind::String)));
    let (mut pending, mut block, mut quiet) = (Vec::new(), vec![0; 256 << 10], 0);
    loop {
        let position = output.offset.position + pending.len() as u64;
        let count = tail.read_at(&mut block, position)?;
        pending.extend_from_slice(&block[..count]);
        quiet = if count == 0 { quiet + 1 } else { 0 };
        let ending = if count == 0 { tail.wait(output, position)? } else { None };
        // Nothing will complete the last line of a file that was rotated.
        let end = if ending.is_some() {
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
            output.push(
                tail.file(),
                Record::new(topic.clone(), Data::new(&schema, Value::text(text))),
                line.len(),
            )?;
        }
        pending.drain(..end);
        output.context.warn(
            "unfinished",
            (QUIET_LOOKS <= quiet && !pending.is_empty()).then(|| {
                format!("the last line of {} is not read until it ends with a line break", tail.name)
            }),
        );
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
    last_byte: u8,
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
/// table, or to take a last line without an ending. The next pass begins when the file has grown.
fn read_parsed(tail: &Tail<'_>, output: &mut Output) -> Result<Ending> {
    let (options, topic) = (options(&output.context.config)?, Str::from(output.context.config.text("topic")));
    loop {
        let key = Schema::new(Kind::String).into();
        let pass = RefCell::new(Pass {
            tail,
            output,
            position: 0,
            last_byte: 0,
            records: 0,
            topic: topic.clone(),
            key,
            row: None,
            is_table: options.to_json,
            ending: None,
        });
        let outcome = ottla_input::read(&mut Shared(&pass), tail.name, &options, &mut Shared(&pass));
        let Pass { position, last_byte, mut ending, .. } = pass.into_inner();
        if ending.is_none() {
            outcome.map_err(|e| format!("{}: {}", tail.name, with_settings(&e.0)))?;
        }
        while ending.is_none() && tail.len()? <= position {
            ending = tail.wait(output, position)?;
        }
        let mut next = [0];
        match ending {
            Some(ending) => return Ok(ending),
            None if (b' '..=b'~').contains(&last_byte)
                && tail.read_at(&mut next, position)? == 1
                && (b' '..=b'~').contains(&next[0]) =>
            {
                output.context.warn("unfinished", Some(format!("the line of {} before byte {position} was read before it was complete: write whole lines", tail.name)));
            }
            None => {}
        }
    }
}

impl Pass<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> Result<usize> {
        let mut quiet = 0;
        while self.ending.is_none() {
            let count = self.tail.read_at(buffer, self.position)?;
            if let Some(last) = buffer[..count].last() {
                (self.position, self.last_byte) = (self.position + count as u64, *last);
                return Ok(count);
            } else if self.last_byte == b'\n' && self.records == 0
                || self.last_byte != b'\n' && QUIET_LOOKS <= quiet
            {
                break;
            }
            self.ending = self.tail.wait(self.output, self.position)?;
            quiet += 1;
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

    fn record(&mut self, given: ottla_input::Record<'_>) -> Result<()> {
        self.records += 1;
        if Some(self.records) <= self.output.offset.records {
            return Ok(());
        }
        let json = String::from_utf8_lossy(given.value.unwrap_or(b"null"));
        if self.is_table && self.row.is_none() {
            self.row = Some(self.row_schema(&json));
        }
        let value = Dialect::default()
            .read(self.row.as_deref(), &json)
            .map_err(|e| e.within(format_args!("line {}", given.line)))?;
        let mut record = Record::new(self.topic.clone(), Data { schema: self.row.clone(), value });
        record.key = given
            .key
            .map(|key| Data::new(&self.key, Value::text(&*String::from_utf8_lossy(key))))
            .unwrap_or_default();
        record.timestamp = given.timestamp;
        let offset = &mut self.output.offset;
        (offset.records, offset.position) = (Some(self.records), offset.position.max(self.position));
        self.output.push(self.tail.file(), record, json.len())
    }
}

impl io::Read for Shared<'_, '_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.borrow_mut().read(buffer).map_err(io::Error::other)
    }
}

impl ottla_input::Sink for Shared<'_, '_> {
    fn record(&mut self, record: ottla_input::Record<'_>) -> Result<(), ottla_input::Error> {
        self.0.borrow_mut().record(record).map_err(|e| ottla_input::Error(e.to_string()))
    }

    fn note(&mut self, note: String) {
        // The setting `header` has said so already.
        if !note.contains("is read as the header") {
            self.0.borrow().output.context.warn("note", Some(with_settings(&note)));
        }
    }
}
