//! The rows of a table, parsed by the `csv` crate.
//!
//! That parser accepts any input: a stray quote silently swallows the following rows, without a bound. So lines reach it one
//! row at a time, after a check of their quotes and length.

use std::io::{self, Read};

use csv::ByteRecord;

use crate::{Error, NOT_UTF8, lines::Lines};

pub(super) struct Rows<'a>(csv::Reader<Checked<'a>>);

impl<'a> Rows<'a> {
    pub(super) fn new(lines: Lines<'a>, separator: u8, max_bytes: usize) -> Rows<'a> {
        let checked = Checked { lines, separator, max_bytes, row: Vec::new(), given: 0, line: 0 };
        Rows(
            csv::ReaderBuilder::new()
                .delimiter(separator)
                .has_headers(false)
                .flexible(true)
                .from_reader(checked),
        )
    }

    /// Reads the next row that has a non-blank field, and returns the number of its first line.
    pub(super) fn next(&mut self, row: &mut ByteRecord) -> Result<Option<u64>, Error> {
        while self.0.read_byte_record(row).map_err(|e| Error(e.to_string()))? {
            if !row.as_slice().trim_ascii().is_empty() {
                return Ok(Some(self.0.get_ref().line));
            }
        }
        Ok(None)
    }

    /// The text of the last row, without its ending.
    pub(super) fn text(&self) -> &[u8] {
        self.0.get_ref().row.strip_suffix(b"\n").unwrap_or_default()
    }
}

struct Checked<'a> {
    lines: Lines<'a>,
    separator: u8,
    max_bytes: usize,
    row: Vec<u8>,
    /// The bytes of `row` that the parser has.
    given: usize,
    line: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    FieldStart,
    Unquoted,
    Quoted,
    AfterQuote,
    Padding,
}

impl Checked<'_> {
    fn next_row(&mut self) -> Result<(), Error> {
        const ADVICE: &str =
            "write a quote inside a quoted field twice, check --delimiter, or use --format lines";
        self.row.clear();
        (self.given, self.line) = (0, self.lines.number() + 1);
        let mut state = State::FieldStart;
        while let Some((number, text)) = self.lines.next()? {
            if !text.is_ascii() && str::from_utf8(text).is_err() {
                return Err(Error::at(number, NOT_UTF8));
            }
            let (plain, with_quotes) = text.split_at(if text.contains(&b'"') { 0 } else { text.len() });
            self.row.extend_from_slice(plain);
            for &byte in with_quotes {
                // Spaces around a quoted field are padding.
                if state == State::FieldStart && byte == b'"' && self.separator != b' ' {
                    while self.row.pop_if(|last| *last == b' ').is_some() {}
                }
                state = match (state, byte) {
                    (State::Quoted, b'"') => State::AfterQuote,
                    (State::Quoted, _) | (State::FieldStart | State::AfterQuote, b'"') => State::Quoted,
                    _ if byte == self.separator => State::FieldStart,
                    (State::FieldStart, b' ') => State::FieldStart,
                    (State::AfterQuote | State::Padding, b' ') => State::Padding,
                    (State::AfterQuote | State::Padding, _) => {
                        return Err(Error::at(self.line, format!("text follows a closing quote: {ADVICE}")));
                    }
                    (State::FieldStart | State::Unquoted, _) => State::Unquoted,
                };
                self.row.extend((state != State::Padding).then_some(byte));
            }
            self.row.push(b'\n');
            if state != State::Quoted || self.max_bytes < self.row.len() {
                break;
            }
        }
        if state == State::Quoted {
            let why = format!(
                "a quote is not closed before the end or the limit of {} bytes: {ADVICE}",
                self.max_bytes
            );
            return Err(Error::at(self.line, why));
        }
        Ok(())
    }
}

impl Read for Checked<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.given == self.row.len() {
            self.next_row().map_err(io::Error::other)?;
        }
        let count = (&self.row[self.given..]).read(buffer)?;
        self.given += count;
        Ok(count)
    }
}
