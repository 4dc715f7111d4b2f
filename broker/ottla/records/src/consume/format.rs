//! Which records are printed, and how.

use std::io::{self, Write};

use ottla_cli_common::{
    Output,
    terminal::{printable, unescaped},
};
use ottla_client::consumer::ConsumerRecord;
use ottla_input::{Header, Record, export, time};
use regex::bytes::Regex;

use super::arguments::{ConsumeArguments, Format};
use super::decoder::Decoder;

enum Piece {
    Text(String),
    Topic,
    Partition,
    Offset,
    Milliseconds,
    Date,
    Key,
    KeySize,
    Value,
    ValueSize,
    Headers,
}

fn parse(template: &str) -> Result<Vec<Piece>, String> {
    let (mut pieces, mut rest) = (Vec::new(), template);
    while let Some((text, after)) = rest.split_once('%') {
        pieces.extend((!text.is_empty()).then(|| Piece::Text(text.into())));
        pieces.push(match after.chars().next().unwrap_or(' ') {
            't' => Piece::Topic,
            'p' => Piece::Partition,
            'o' => Piece::Offset,
            'T' => Piece::Milliseconds,
            'd' => Piece::Date,
            'k' => Piece::Key,
            'K' => Piece::KeySize,
            // kcat's letter for the value is s.
            'v' | 's' => Piece::Value,
            'V' | 'S' => Piece::ValueSize,
            'h' => Piece::Headers,
            '%' => Piece::Text("%".into()),
            other => {
                return Err(format!(
                    "--template: '%{other}' is unknown: use %t %p %o %T %d %k %K %v %V %h or %%"
                ));
            }
        });
        rest = &after[1..];
    }
    pieces.push(Piece::Text(rest.into()));
    Ok(pieces)
}

pub(super) struct Renderer {
    /// `None` for JSON.
    pieces: Option<Vec<Piece>>,
    null: String,
    decoder: Option<Decoder>,
    key: Option<String>,
    pattern: Option<Regex>,
    has_several_topics: bool,
    /// A terminal would obey the control characters in a record.
    is_terminal: bool,
}

impl Renderer {
    pub(super) fn of(
        arguments: &ConsumeArguments,
        decoder: Option<Decoder>,
        output: Output,
        is_terminal: bool,
    ) -> Result<Renderer, String> {
        let template = match (&arguments.template, arguments.format) {
            (Some(_), _) if output == Output::Json => {
                return Err("use either --template or --output json".into());
            }
            (Some(template), _) => Some(unescaped(template)),
            (None, _) if output == Output::Json => None,
            (None, Format::Json) => None,
            (None, Format::Value) => Some("%v\n".into()),
            (None, Format::KeyValue) => Some("%k\t%v\n".into()),
            (None, Format::Full) => Some("%p\t%o\t%T\t%k\t%v\n".into()),
            (None, Format::Verbose) => Some("%t-%p offset %o  %d  [%h]  key=%k  value=%v\n".into()),
        };
        let null = if arguments.format == Format::Verbose { "(null)" } else { "" };
        Ok(Renderer {
            decoder,
            pieces: template.as_deref().map(parse).transpose()?,
            null: arguments.null.as_deref().unwrap_or(null).into(),
            key: arguments.key.clone(),
            pattern: arguments
                .grep
                .as_deref()
                .map(Regex::new)
                .transpose()
                .map_err(|e| format!("--grep: {e}"))?,
            has_several_topics: arguments.regex || 1 < arguments.topics.len(),
            is_terminal,
        })
    }

    /// Decodes a record if that is asked for, and [prints](Self::print) it. Filters see the decoded text.
    pub(super) async fn render(
        &self,
        out: &mut impl Write,
        record: &ConsumerRecord,
    ) -> Result<bool, ottla_cli_common::Failure> {
        Ok(match &self.decoder {
            Some(decoder) => self.print(out, &decoder.decode(record).await?)?,
            None => self.print(out, record)?,
        })
    }

    /// Prints a record unless a filter excludes it, and returns whether it did.
    fn print(&self, out: &mut impl Write, record: &ConsumerRecord) -> io::Result<bool> {
        let headers = record.headers.iter().flat_map(|(name, value)| value.iter().chain([name]));
        let mut parts = record.value.iter().chain(&record.key).chain(headers);
        let is_wanted = self.key.as_ref().is_none_or(|key| record.key.as_deref() == Some(key.as_bytes()))
            && self.pattern.as_ref().is_none_or(|pattern| parts.any(|part| pattern.is_match(part)));
        match &self.pieces {
            _ if !is_wanted => {}
            Some(pieces) => pieces.iter().try_for_each(|piece| self.write_piece(out, piece, record))?,
            None => self.write_json(out, record)?,
        }
        Ok(is_wanted)
    }

    fn write_piece(&self, out: &mut impl Write, piece: &Piece, record: &ConsumerRecord) -> io::Result<()> {
        let (key, value) = (record.key.as_deref(), record.value.as_deref());
        let size = |bytes: Option<&[u8]>| bytes.map_or(-1, |bytes| bytes.len() as i64);
        match piece {
            Piece::Text(text) => out.write_all(text.as_bytes()),
            Piece::Topic => self.write_bytes(out, record.topic.as_bytes()),
            Piece::Partition => write!(out, "{}", record.partition),
            Piece::Offset => write!(out, "{}", record.offset),
            Piece::Milliseconds => write!(out, "{}", record.timestamp),
            Piece::Date => write!(out, "{}", time::display(record.timestamp)),
            Piece::Key => self.write_bytes(out, key.unwrap_or_default()),
            Piece::KeySize => write!(out, "{}", size(key)),
            Piece::Value => self.write_bytes(out, value.unwrap_or(self.null.as_bytes())),
            Piece::ValueSize => write!(out, "{}", size(value)),
            Piece::Headers => record.headers.iter().enumerate().try_for_each(|(at, (name, value))| {
                let parts: [&[u8]; 4] = [
                    if at == 0 { b"" } else { b"," },
                    name,
                    b"=",
                    value.as_deref().unwrap_or(self.null.as_bytes()),
                ];
                parts.iter().try_for_each(|part| self.write_bytes(out, part))
            }),
        }
    }

    fn write_bytes(&self, out: &mut impl Write, bytes: &[u8]) -> io::Result<()> {
        if !self.is_terminal {
            return out.write_all(bytes);
        }
        bytes.utf8_chunks().try_for_each(|chunk| {
            write!(out, "{}{}", printable(chunk.valid()), chunk.invalid().escape_ascii())
        })
    }

    fn write_json(&self, out: &mut impl Write, record: &ConsumerRecord) -> io::Result<()> {
        let headers: Vec<Header<'_>> =
            record.headers.iter().map(|(name, value)| (&name[..], value.as_deref())).collect();
        let (key, value, topic) = (
            record.key.as_deref(),
            record.value.as_deref(),
            self.has_several_topics.then_some(&*record.topic),
        );
        let (timestamp, partition) = (Some(record.timestamp), Some(record.partition));
        let exported = Record { line: 0, key, value, timestamp, partition, headers: &headers };
        if !self.is_terminal {
            return export::write(out, &exported, topic, record.offset);
        }
        let mut line = Vec::new();
        export::write(&mut line, &exported, topic, record.offset)?;
        // JSON itself escapes only the control characters below U+0020.
        String::from_utf8_lossy(&line).chars().try_for_each(|c| match c {
            '\u{7f}'..='\u{9f}' => write!(out, "\\u{:04x}", u32::from(c)),
            _ => write!(out, "{c}"),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_are_escaped_only_for_a_terminal() {
        let raw = b"a\x1b[2J\n\xff";
        for (is_terminal, wanted) in [(true, &br"a\u{1b}[2J\n\xff"[..]), (false, raw)] {
            let renderer = Renderer {
                decoder: None,
                pieces: None,
                null: String::new(),
                key: None,
                pattern: None,
                has_several_topics: false,
                is_terminal,
            };
            let mut out = Vec::new();
            renderer.write_bytes(&mut out, raw).unwrap();
            assert_eq!(out, wanted);
        }
    }
}
