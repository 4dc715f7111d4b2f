//! Records without a structure: lines, bytes between delimiters, or a whole input.

use std::io::Read;

use crate::{Error, Format, NOT_UTF8, Options, Record, Sink, lines::Lines, shown};

pub(crate) fn whole(source: &mut dyn Read, options: &Options, sink: &mut dyn Sink) -> Result<(), Error> {
    let (mut value, limit) = (Vec::new(), options.max_bytes());
    if limit < source.take(limit as u64 + 1).read_to_end(&mut value)? {
        return Err(Error(format!(
            "the input is longer than the limit of {limit} bytes for one record: split it"
        )));
    }
    sink.record(Record { line: 1, value: options.unless_null(&value), ..Record::default() })
}

pub(crate) fn read(mut lines: Lines<'_>, options: &Options, sink: &mut dyn Sink) -> Result<(), Error> {
    let is_raw = options.format == Some(Format::Raw);
    let (mut has_noted_bytes, mut has_noted_blank, mut has_noted_key) = (is_raw, is_raw, is_raw);
    while let Some((line, text)) = lines.next()? {
        let separator = options.key_separator.as_deref();
        let split = separator.and_then(|separator| {
            let at = memchr::memmem::find(text, separator.as_bytes())?;
            Some((&text[..at], &text[at + separator.len()..]))
        });
        if !is_raw && split.is_none() && text.trim_ascii().is_empty() && options.unless_null(text).is_some() {
            if !options.keeps_blank_lines || separator.is_some() {
                continue;
            }
            if !std::mem::replace(&mut has_noted_blank, true) {
                sink.note(format!(
                    "line {line} is blank and becomes a record: --format lines skips blank lines"
                ));
            }
        }
        if !has_noted_bytes && !text.is_ascii() && str::from_utf8(text).is_err() {
            has_noted_bytes = true;
            sink.note(format!("line {line} is stored unchanged, but {NOT_UTF8}, or use --format raw"));
        }
        let (key, value) = match (split, separator) {
            (Some((key, value)), Some(separator)) => {
                if options.format.is_none() && splits_quoted_field(separator, key, value) {
                    let why = "--key-separator would split a quoted CSV field: use --key-field COLUMN, or --format lines to split it anyway";
                    return Err(Error::at(line, why));
                }
                if !std::mem::replace(&mut has_noted_key, true)
                    && separator.chars().any(char::is_alphanumeric)
                {
                    sink.note(format!(
                        "-k is the separator of key and value, so the first key is {}. Use --key-field {separator} for a \
                         field, or --key {separator} for a fixed key",
                        shown(key)
                    ));
                }
                (Some(key), value)
            }
            (_, Some(separator)) => {
                let hint = match separator {
                    "\\t" => ". A shell writes a tab as $'\\t'",
                    _ if separator.chars().any(char::is_alphanumeric) => {
                        ". Use --key-field for a field, or --key for a fixed key"
                    }
                    _ => "",
                };
                return Err(Error::at(
                    line,
                    format!("{} has no '{separator}' (--key-separator){hint}", shown(text)),
                ));
            }
            (_, None) => {
                if options.format.is_none() && !has_noted_key && splits_quoted_field(",", &[], text) {
                    has_noted_key = true;
                    sink.note(format!("line {line} ends inside quotes, and is a record of its own: --format csv keeps such a row whole"));
                }
                (None, text)
            }
        };
        sink.record(Record { line, key, value: options.unless_null(value), ..Record::default() })?;
    }
    Ok(())
}

/// Whether the key or the value has a field that opens a quote and never closes it.
fn splits_quoted_field(separator: &str, key: &[u8], value: &[u8]) -> bool {
    let is_open = |part: &[u8]| {
        let is_odd = || memchr::memchr_iter(b'"', part).count() % 2 == 1;
        let last = memchr::memrchr(b'"', part);
        last.is_some_and(|at| at == 0 || part[..at].ends_with(separator.as_bytes())) && is_odd()
    };
    matches!(separator, "," | ";") && (is_open(key) || is_open(value))
}
