//! Reads records from lines, CSV, TSV and JSON Lines, as people and spreadsheets save them.
//!
//! The input passes three stages: `decode` removes compression and converts text to UTF-8, `lines` splits it, and `plain`,
//! `table` or `json` makes records. Memory is bounded by [`Options::record_max_bytes`]. Where the input is ambiguous, reading
//! stops with an error that names the flag of `ottla produce` to use; whatever is left out is reported as a note.

mod decode;
pub mod export;
mod json;
mod lines;
mod plain;
mod table;
pub mod time;

use std::{
    fmt,
    io::{self, Read},
};

use self::{lines::Lines, time::TimeFormat};

/// The format of an input.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// Text with one record per line.
    Lines,
    /// A table. Rows are stored with commas, whichever separator the file has.
    Csv,
    /// A table with tabs.
    Tsv,
    /// One JSON value per line.
    JsonLines,
    /// The format of [`export`].
    Export,
    /// Bytes between delimiters. Nothing is decompressed, converted or skipped.
    Raw,
    /// The whole input, unchanged, as one record.
    Whole,
}

/// How an input is read.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// The format; otherwise it follows from the file's name, the other options and the first line.
    pub format: Option<Format>,
    /// The text encoding, by its WHATWG label. UTF-8, and UTF-16 with a byte-order mark, do not need it.
    pub encoding: Option<String>,
    /// What separates the columns of a table, or the records of the other formats.
    pub delimiter: Option<Vec<u8>>,
    /// What separates key and value in a line.
    pub key_separator: Option<String>,
    /// The column or JSON field of the key.
    pub key_field: Option<String>,
    /// The column or JSON field of the timestamp.
    pub timestamp_field: Option<String>,
    /// How that timestamp is written.
    pub time_format: TimeFormat,
    /// The text that stands for null.
    pub null: Option<String>,
    /// Lines to ignore at the start. With it, no title is searched for above a table's header.
    pub skip_lines: Option<u64>,
    /// The table has no header; its columns are named 1, 2 and so on.
    pub no_header: bool,
    /// Converts the rows of a table to JSON objects.
    pub to_json: bool,
    /// Every value is to be JSON: input of unknown format is JSON Lines or a table, and tables are converted.
    pub wants_json: bool,
    /// The columns that become JSON numbers instead of strings.
    pub number_fields: Vec<String>,
    /// A blank line of [`Format::Lines`] is an empty record.
    pub keeps_blank_lines: bool,
    /// The longest line or row; by default [`RECORD_MAX_BYTES`].
    pub record_max_bytes: Option<usize>,
}

/// The default limit on a line or row.
pub const RECORD_MAX_BYTES: usize = 64 * 1024 * 1024;

impl Options {
    fn max_bytes(&self) -> usize {
        self.record_max_bytes.unwrap_or(RECORD_MAX_BYTES)
    }

    fn named_fields(&self) -> impl Iterator<Item = &str> {
        self.key_field.iter().chain(&self.timestamp_field).chain(&self.number_fields).map(String::as_str)
    }

    /// The fields that are given by name, not by a column's number.
    fn column_names(&self) -> impl Iterator<Item = &str> {
        self.named_fields().filter(|name| name.parse::<usize>().is_err())
    }

    fn unless_null<'a>(&self, value: &'a [u8]) -> Option<&'a [u8]> {
        self.null.as_ref().is_none_or(|null| null.as_bytes() != value).then_some(value)
    }

    /// Refuses an option that the format would ignore.
    fn check(&self, format: Format) -> Result<(), Error> {
        let is_table = matches!(format, Format::Csv | Format::Tsv);
        let why = if !is_table && (self.to_json || self.no_header) {
            "--to-json and --no-header need --format csv or tsv"
        } else if !is_table && format != Format::JsonLines && self.named_fields().next().is_some() {
            "--key-field and --timestamp-field need --format csv, tsv or jsonl"
        } else if self.key_separator.is_some() && !matches!(format, Format::Lines | Format::Raw) {
            "--key-separator splits plain lines: use --key-field to name a column or field"
        } else if self.encoding.is_some() && matches!(format, Format::Raw | Format::Whole) {
            "--encoding converts text, but this format keeps the bytes: use --format lines"
        } else if self.delimiter.as_ref().is_some_and(Vec::is_empty)
            || self.key_separator.as_deref() == Some("")
        {
            "--delimiter and --key-separator need at least one character"
        } else {
            return Ok(());
        };
        Err(Error(why.into()))
    }
}

/// A header's name and value.
pub type Header<'a> = (&'a [u8], Option<&'a [u8]>);

/// A record of the input. It borrows from the reader's buffers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Record<'a> {
    /// The line on which the record starts, from 1.
    pub line: u64,
    /// The key.
    pub key: Option<&'a [u8]>,
    /// The value; `None` is a tombstone.
    pub value: Option<&'a [u8]>,
    /// Milliseconds since 1970.
    pub timestamp: Option<i64>,
    /// The partition that an exported record came from.
    pub partition: Option<i32>,
    /// The headers.
    pub headers: &'a [Header<'a>],
}

/// Receives what is read.
pub trait Sink {
    /// Takes the next record.
    ///
    /// # Errors
    /// Reading is to stop with this error.
    fn record(&mut self, record: Record<'_>) -> Result<(), Error>;

    /// Takes a row or a line that is invalid, although those after it can be read.
    ///
    /// # Errors
    /// Reading is to stop, as it does by default.
    fn invalid(&mut self, _line: u64, _text: &[u8], error: Error) -> Result<(), Error> {
        Err(error)
    }

    /// Takes a sentence about something that was assumed or left out.
    fn note(&mut self, note: String);

    /// Learns the format of an input, before its first record.
    fn format(&mut self, _format: Format) {}
}

/// Why an input cannot be read, and what to do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error(pub String);

impl Error {
    fn at(line: u64, why: impl fmt::Display) -> Error {
        Error(format!("line {line}: {why}"))
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for Error {}

impl From<io::Error> for Error {
    fn from(e: io::Error) -> Error {
        Error(format!("cannot read the input: {e}"))
    }
}

/// Reads `source` to its end. `name` is the file's name, or empty.
///
/// # Errors
/// The input is malformed or ambiguous, or cannot be read. The records before that place have reached `sink`.
pub fn read(source: &mut dyn Read, name: &str, options: &Options, sink: &mut dyn Sink) -> Result<(), Error> {
    options.format.map_or(Ok(()), |format| options.check(format))?;
    let mut lines = match options.format {
        Some(Format::Whole) => return plain::whole(source, options, sink),
        Some(Format::Raw) => Lines::new(Box::new(source), options.max_bytes()).ending_at(b"\n"),
        _ => Lines::new(decode::text(Box::new(source), options)?, options.max_bytes()),
    };
    while lines.number() < options.skip_lines.unwrap_or(0) && lines.next()?.is_some() {}
    let format = options.format.map_or_else(|| detect(name, options, &mut lines), Ok)?;
    options.check(format)?;
    sink.format(format);
    let options = &Options { to_json: options.to_json || options.wants_json, ..options.clone() };
    if let Some(delimiter) =
        options.delimiter.as_ref().filter(|_| !matches!(format, Format::Csv | Format::Tsv))
    {
        lines = lines.ending_at(delimiter);
    }
    if options.format.is_none() && options.key_separator.is_some() && name.contains(".csv") {
        sink.note("-k reads plain lines, so a header becomes a record: --key-field reads CSV".into());
    }
    match format {
        Format::Csv => table::read(lines, b',', options, sink),
        Format::Tsv => table::read(lines, b'\t', options, sink),
        Format::JsonLines => json::read(lines, options, sink),
        Format::Export => export::read(lines, sink),
        Format::Lines | Format::Raw | Format::Whole => plain::read(lines, options, sink),
    }
}

fn detect(name: &str, options: &Options, lines: &mut Lines<'_>) -> Result<Format, Error> {
    let name = name.to_ascii_lowercase();
    let extension = name.rsplit('.').find(|part| !["gz", "xz", "zst", "bz2", "lz4"].contains(part));
    let has_fields = options.named_fields().next().is_some() || options.to_json || options.no_header;
    Ok(match extension.unwrap_or_default() {
        _ if options.key_separator.is_some() => Format::Lines,
        "csv" => Format::Csv,
        "tsv" | "tab" => Format::Tsv,
        _ if options.delimiter.is_some() => {
            if has_fields || options.wants_json {
                Format::Csv
            } else {
                Format::Lines
            }
        }
        _ if !has_fields && export::is_exported(lines.peek()?) => Format::Export,
        "jsonl" | "ndjson" | "json" => Format::JsonLines,
        _ if has_fields && matches!(lines.peek()?.first(), Some(b'{' | b'[')) => Format::JsonLines,
        _ if has_fields => Format::Csv,
        _ if options.wants_json => {
            let first = lines.peek()?.split(|byte| *byte == b'\n').next().unwrap_or_default().trim_ascii();
            let is_json = matches!(first.first(), None | Some(b'{' | b'['))
                || serde_json::from_slice::<serde_json::Value>(first).is_ok();
            if is_json { Format::JsonLines } else { Format::Csv }
        }
        _ => Format::Lines,
    })
}

/// The start of some input, safe to show in a message.
fn shown(bytes: &[u8]) -> String {
    const MAX_BYTES: usize = 60;
    let start = String::from_utf8_lossy(&bytes[..bytes.len().min(MAX_BYTES)]).replace(char::is_control, " ");
    format!("'{start}{}'", if MAX_BYTES < bytes.len() { "…" } else { "" })
}

const NOT_UTF8: &str = "the text is not UTF-8: name its encoding, as in --encoding windows-1252";

#[cfg(test)]
mod tests;
