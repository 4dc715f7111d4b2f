//! CSV and TSV. A row is stored in one canonical form or as JSON, so the way the file was saved does not show in the records.

mod layout;
mod rows;

use csv::ByteRecord;

use self::{layout::Layout, rows::Rows};
use crate::{Error, Options, Record, Sink, lines::Lines, shown};

/// `canonical` is the separator with which rows are stored.
pub(crate) fn read(
    mut lines: Lines<'_>,
    canonical: u8,
    options: &Options,
    sink: &mut dyn Sink,
) -> Result<(), Error> {
    let Layout { separator, lines_above } = layout::find(&mut lines, canonical, options)?;
    for _ in 0..lines_above {
        if let Some((line, text)) =
            lines.next()?.filter(|(_, text)| text.iter().any(|byte| *byte != separator))
        {
            sink.note(format!("line {line} is above the header and is skipped: {}", shown(text)));
        }
    }
    let (mut rows, mut row) = (Rows::new(lines, separator, options.max_bytes()), ByteRecord::new());
    let Some(first) = rows.next(&mut row)? else { return Ok(()) };
    let header =
        if options.no_header { (1..=row.len()).map(|n| n.to_string()).collect() } else { row.clone() };
    let columns = Columns::of(&header, options).map_err(|why| Error::at(first, why))?;
    if !options.no_header && options.skip_lines.is_none() && options.column_names().next().is_none() {
        sink.note(format!(
            "line {first} is read as the header: {}. If it is data, use --no-header",
            shown(rows.text())
        ));
    }
    let (mut unread, mut value) = (options.no_header.then_some(first), Vec::new());
    let mut has_noted_key = false;
    while let Some(line) = unread.take().map_or_else(|| rows.next(&mut row), |line| Ok(Some(line)))? {
        let width = columns.names.len();
        if !options.no_header && 1 < width && row == header {
            sink.note(format!("line {line} repeats the header and is skipped"));
            continue;
        }
        if row.len() < width || width < filled(&row) {
            let (text, count) = (shown(rows.text()), row.len());
            let why = format!(
                "line {first} has {width} fields, but {text} has {count}: correct the row, or check --delimiter"
            );
            sink.invalid(line, rows.text(), Error::at(line, why))?;
            continue;
        }
        let is_canonical = separator == canonical
            && row.len() == width
            && !columns.is_padded
            && !rows.text().contains(&b'"');
        row.truncate(width);
        if columns.is_padded {
            row.trim();
        }
        value.clear();
        if options.to_json {
            if let Err(why) = columns.write_json(&row, options, &mut value) {
                sink.invalid(line, rows.text(), Error::at(line, why))?;
                continue;
            }
        } else if !is_canonical {
            write_row(&row, canonical, &mut value);
        }
        if columns.key.is_some_and(|at| options.unless_null(&row[at]) == Some(b""))
            && !std::mem::replace(&mut has_noted_key, true)
        {
            sink.note(format!("line {line} has an empty key: --null '' gives such rows no key"));
        }
        let time = columns.timestamp.map(|at| options.time_format.parse(&String::from_utf8_lossy(&row[at])));
        if let Some(Err(why)) = time {
            sink.invalid(line, rows.text(), Error::at(line, why))?;
            continue;
        }
        sink.record(Record {
            line,
            key: columns.key.and_then(|at| options.unless_null(&row[at])),
            value: Some(if value.is_empty() { rows.text() } else { &value }),
            timestamp: time.and_then(Result::ok),
            ..Record::default()
        })?;
    }
    Ok(())
}

/// The width of a row without the blank fields at its end, which spreadsheets add.
fn filled(row: &ByteRecord) -> usize {
    row.len() - row.iter().rev().take_while(|field| field.trim_ascii().is_empty()).count()
}

/// Finds a column by its name; the case counts only where it tells two apart.
fn column(header: &ByteRecord, name: &str) -> Option<usize> {
    let names = || header.iter().map(<[u8]>::trim_ascii);
    names()
        .position(|own| own == name.as_bytes())
        .or_else(|| names().position(|own| own.eq_ignore_ascii_case(name.as_bytes())))
}

/// Writes fields with the fewest quotes that RFC 4180 allows.
fn write_row(row: &ByteRecord, separator: u8, out: &mut Vec<u8>) {
    for field in row {
        let needs_quotes =
            |byte: &u8| *byte == separator || *byte == b'\n' || *byte == b'"' && separator == b',';
        if field.starts_with(b"\"") || field.iter().any(needs_quotes) {
            out.push(b'"');
            out.extend(
                field.iter().flat_map(|byte| std::iter::repeat_n(*byte, 1 + usize::from(*byte == b'"'))),
            );
            out.push(b'"');
        } else {
            out.extend_from_slice(field);
        }
        out.push(separator);
    }
    out.pop();
}

/// What the header says about each row.
struct Columns {
    /// The names, as JSON strings.
    names: Vec<String>,
    key: Option<usize>,
    timestamp: Option<usize>,
    numbers: Vec<usize>,
    /// The header has spaces around its names, so those around values are padding too.
    is_padded: bool,
}

impl Columns {
    fn of(header: &ByteRecord, options: &Options) -> Result<Columns, String> {
        let fields = || header.iter().take(filled(header));
        let quoted =
            |name: &[u8]| serde_json::Value::from(String::from_utf8_lossy(name.trim_ascii())).to_string();
        let names: Vec<String> = fields().map(quoted).collect();
        let mut sorted: Vec<&String> = names.iter().collect();
        sorted.sort();
        let repeated: Vec<&String> =
            sorted.windows(2).filter(|pair| pair[0] == pair[1]).map(|pair| pair[0]).collect();
        if let Some(name) = repeated.first().filter(|_| options.to_json) {
            return Err(format!("two columns are named {name}, which a JSON object cannot hold: rename one"));
        }
        let find = |name: &String| match column(header, name).filter(|at| *at < names.len()) {
            Some(at) if repeated.contains(&&names[at]) => {
                Err(format!("two columns are named '{name}': use a column's number"))
            }
            Some(at) => Ok(at),
            None => {
                name.parse().ok().filter(|n| (1..=names.len()).contains(n)).map(|n: usize| n - 1).ok_or_else(
                    || {
                        let some: Vec<String> = fields().take(40).map(shown).collect();
                        format!("there is no column '{name}': the header has {}", some.join(", "))
                    },
                )
            }
        };
        Ok(Columns {
            key: options.key_field.as_ref().map(find).transpose()?,
            timestamp: options.timestamp_field.as_ref().map(find).transpose()?,
            numbers: options.number_fields.iter().map(find).collect::<Result<_, _>>()?,
            is_padded: 1 < names.len() && fields().skip(1).all(|name| name.starts_with(b" ")),
            names,
        })
    }

    fn write_json(&self, row: &ByteRecord, options: &Options, out: &mut Vec<u8>) -> Result<(), String> {
        for (at, (name, field)) in self.names.iter().zip(row).enumerate() {
            out.push(if at == 0 { b'{' } else { b',' });
            out.extend_from_slice(name.as_bytes());
            out.push(b':');
            match (options.unless_null(field), self.numbers.contains(&at)) {
                (None, _) | (Some([]), true) => out.extend_from_slice(b"null"),
                (Some(text), false) => serde_json::to_writer(&mut *out, &String::from_utf8_lossy(text))
                    .expect("memory takes a string"),
                (Some(text), true) if serde_json::from_slice::<serde_json::Number>(text).is_ok() => {
                    out.extend_from_slice(text.trim_ascii())
                }
                (Some(text), true) => {
                    return Err(format!(
                        "{} in {name} is not a number such as -1234.5: write it so, or name it with --null if it means 'missing'",
                        shown(text)
                    ));
                }
            }
        }
        out.push(b'}');
        Ok(())
    }
}
