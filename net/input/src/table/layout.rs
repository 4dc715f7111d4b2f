//! Finds a table's separator and header in its first lines.

use csv::ByteRecord;

use super::{column, filled, rows::Rows};
use crate::{Error, Options, lines::Lines, shown};

const SAMPLE_LINES: usize = 50;

#[derive(Clone, Copy)]
pub(super) struct Layout {
    pub(super) separator: u8,
    /// The lines above the header, such as a title.
    pub(super) lines_above: u64,
}

/// The sample, as one separator splits it.
struct Reading {
    separator: u8,
    rows: Vec<(u64, ByteRecord)>,
}

impl Reading {
    fn of(sample: &[u8], separator: u8) -> Reading {
        let mut reader = Rows::new(Lines::new(Box::new(sample), usize::MAX), separator, usize::MAX);
        let (mut rows, mut row) = (Vec::new(), ByteRecord::new());
        // The sample may end inside a quoted field. A real error comes again when the table is read.
        while let Ok(Some(line)) = reader.next(&mut row) {
            rows.push((line, row.clone()));
        }
        Reading { separator, rows }
    }

    /// The most frequent width above one: how many rows have it, and the width.
    fn usual(&self, width: fn(&ByteRecord) -> usize) -> (usize, usize) {
        let widths = || self.rows.iter().map(|(_, row)| width(row)).filter(|width| 1 < *width);
        widths().map(|one| (widths().filter(|other| *other == one).count(), one)).max().unwrap_or((0, 1))
    }

    /// The index of the first row that has every column that the options name.
    fn named_header(&self, options: &Options) -> Option<usize> {
        options.column_names().next().filter(|_| !options.no_header)?;
        let has_all = |row| options.column_names().all(|name| column(row, name).is_some());
        // A title may be the name of a column.
        let wide = self.rows.iter().position(|(_, row)| has_all(row) && 1 < filled(row));
        wide.or_else(|| self.rows.iter().position(|(_, row)| has_all(row)))
    }

    /// The index of the first row that is as wide as the table, unless something suggests that it is not the header.
    fn unnamed_header(&self, first_line: u64) -> Result<usize, Error> {
        let (count, width) = self.usual(filled);
        let at = self.rows.iter().position(|(_, row)| width <= filled(row)).unwrap_or(0);
        let Some((line, header)) = self.rows.get(at) else { return Ok(0) };
        let is_number = |field: &&[u8]| {
            field.iter().any(u8::is_ascii_digit) && field.iter().all(|b| b"0123456789+-.,:/ ".contains(b))
        };
        let is_narrow = |(_, row): &(u64, ByteRecord)| filled(row) <= 1.max(width / 2);
        // A name directly above values such as `Smith, Anna` looks like a title above two columns.
        let may_be_one_column = *line == 2
            && self.rows[0].1.len() == 1
            && (width == 2 || header[header.len() - 1].starts_with(b" "));
        let why = match header.iter().find(is_number) {
            Some(field) => format!("{} looks like data, not like the name of a column", shown(field)),
            None if 0 < at && (count < 2 || may_be_one_column || !self.rows[..at].iter().all(is_narrow)) => {
                "it has more fields than the rows above it".into()
            }
            None => return Ok(at),
        };
        Err(Error::at(
            first_line + line,
            format!("{why}: use --no-header, or --skip-lines N if the header follows N lines"),
        ))
    }
}

pub(super) fn find(lines: &mut Lines<'_>, usual: u8, options: &Options) -> Result<Layout, Error> {
    let mut given = match options.delimiter.as_deref() {
        None => None,
        Some(&[byte]) if !b"\"\r\n".contains(&byte) => Some(byte),
        Some(_) => {
            return Err(Error(
                "--delimiter: the columns of a table are separated by one ASCII character".into(),
            ));
        }
    };
    // Excel's own way to name the separator.
    if let Some(rest @ ([] | [_])) = lines.peek()?.strip_prefix(b"sep=") {
        given = given.or(Some(rest.first().copied().unwrap_or(b'\t')));
        while lines.next()?.is_some_and(|(_, line)| line.trim_ascii().is_empty()) {}
    }
    let starts_here = options.no_header || options.skip_lines.is_some();
    if let Some(separator) = given.filter(|_| starts_here) {
        return Ok(Layout { separator, lines_above: 0 });
    }
    let first_line = lines.number();
    let sample = String::from_utf8_lossy(lines.sample(SAMPLE_LINES)?);
    let candidates = given.map_or(b",;\t|".to_vec(), |separator| vec![separator]);
    let mut readings: Vec<Reading> =
        candidates.into_iter().map(|separator| Reading::of(sample.as_bytes(), separator)).collect();
    let score = |reading: &Reading| match reading.named_header(options) {
        // A table of one column has no separator, whatever its fields contain.
        Some(at) if reading.rows[at].1.len() == 1 => (true, 0),
        header => (header.is_some(), reading.usual(ByteRecord::len).0),
    };
    readings.sort_by_cached_key(|reading| (score(reading), reading.separator == usual));
    let best = readings.pop().expect("there is a candidate");
    let is_tied =
        |other: &&Reading| score(other) == score(&best) && 0 < score(other).1 && best.separator != b'\t';
    if let Some(other) = readings.last().filter(is_tied) {
        let (one, other) = (char::from(best.separator), char::from(other.separator));
        return Err(Error(format!(
            "both {one:?} and {other:?} could separate the columns: choose with --delimiter"
        )));
    }
    let at = match best.named_header(options) {
        _ if starts_here => 0,
        Some(at) => at,
        None => best.unnamed_header(first_line)?,
    };
    Ok(Layout { separator: best.separator, lines_above: if at == 0 { 0 } else { best.rows[at].0 - 1 } })
}
