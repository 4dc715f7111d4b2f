//! Prints rows in aligned columns.

use std::io::{self, BufWriter, Write, stdout};

use super::printable;

pub(super) fn print<const N: usize>(
    head: [&str; N],
    rows: impl IntoIterator<Item = [String; N]>,
) -> io::Result<()> {
    print_rows(&head, &mut rows.into_iter().map(Vec::from))
}

/// Has no type parameters, so that it is compiled once and not for each table.
fn print_rows(head: &[&str], rows: &mut dyn Iterator<Item = Vec<String>>) -> io::Result<()> {
    let mut table = vec![head.iter().map(|title| printable(title)).collect::<Vec<_>>()];
    table.extend(rows.map(|row| row.iter().map(|cell| printable(cell)).collect()));
    let width = |at: usize| table.iter().map(|row| row[at].chars().count()).max().unwrap_or(0).min(80);
    let widths: Vec<usize> = (0..head.len()).map(width).collect();
    let mut out = BufWriter::new(stdout().lock());
    for row in &table {
        let line: String =
            row.iter().zip(&widths).map(|(cell, &width)| format!("{cell:<width$}  ")).collect();
        writeln!(out, "{}", line.trim_end())?;
    }
    out.flush()
}

/// The cell of a number that may not be known.
pub(super) fn number(number: Option<i64>) -> String {
    number.map_or("-".into(), |number| number.to_string())
}

/// The same for seconds, with one decimal.
pub(super) fn tenths(seconds: Option<f64>) -> String {
    seconds.map_or("-".into(), |seconds| format!("{seconds:.1}"))
}

/// An age in its two largest units, as in `3m12s`.
pub(super) fn age(ms: i64) -> String {
    let text = humantime::format_duration(std::time::Duration::from_secs(ms as u64 / 1000)).to_string();
    text.split(' ').take(2).collect()
}
