//! Compares one table with its copy.

use std::sync::Arc;
use std::time::Duration;

use ottla_connect::{Error, Result};

use super::{
    finding::Difference,
    side::{Row, Side},
};
use crate::{
    connection::Session,
    quoted,
    sink::Destination,
    source::Original,
    types::{Form, compare::is_same},
};

const PAGE_MAX_ROWS: usize = 5_000;
const PAGE_BYTES: usize = 4 << 20;
/// A change needs a moment to arrive, so a row that differs is compared again after each of these pauses.
const RECHECKS: [Duration; 3] = [Duration::from_millis(300), Duration::from_secs(1), Duration::from_secs(2)];

/// The outcome for a page of rows.
pub(super) struct Page {
    pub(super) rows: usize,
    pub(super) suspects: Vec<Suspect>,
    /// The key of its last row, if more may follow.
    pub(super) next: Option<Vec<String>>,
}

/// A row that has differed when it was read. A change may have been on its way.
pub(super) struct Suspect {
    /// It was found in the search for rows that only the copy has.
    pub(super) is_copy: bool,
    pub(super) row: Row,
    /// What each side had for its key.
    pub(super) originals: Vec<Row>,
    pub(super) copies: Vec<Row>,
    pub(super) difference: Difference,
    /// The copy was read first, so it cannot have been ahead.
    is_copy_older: bool,
    /// The places of the columns that have differed in every read, and have changed on neither side.
    pub(super) steady_columns: Vec<usize>,
}

pub(super) fn rows_of(suspects: &[Suspect]) -> Vec<Row> {
    suspects.iter().map(|suspect| suspect.row.clone()).collect()
}

/// The expression by which a column is read, and its type. The text of an amount depends on the locale, so it
/// is read as a number.
pub(super) fn readable(name: &str, kind: &str) -> (String, String) {
    match kind.strip_prefix("money") {
        Some(array @ ("" | "[]")) => (format!("{}::numeric{array}", quoted(name)), format!("numeric{array}")),
        _ => (quoted(name), kind.into()),
    }
}

struct Compared<'a> {
    name: &'a str,
    form: &'a Form,
    /// The copy's type is `real`, which prints fewer digits than the same value as a double.
    is_real: bool,
}

impl Compared<'_> {
    fn is_same(&self, original: &str, copy: &str) -> bool {
        let is_widened = || matches!((original.parse::<f64>(), copy.parse::<f32>()), (Ok(wide), Ok(own)) if wide == f64::from(own));
        is_same(self.form, original, copy) || self.is_real && *self.form == Form::Float64 && is_widened()
    }
}

pub(super) struct Pair<'a> {
    session: Arc<Session>,
    pub(super) original: Side,
    pub(super) copy: Side,
    /// Those of the key come first. A column that the copy lacks is compared with null.
    columns: Vec<Compared<'a>>,
    key_length: usize,
    /// The columns that the sink gets no field for.
    omitted: Vec<&'a str>,
    pub(super) page_rows: usize,
}

impl<'a> Pair<'a> {
    pub(super) fn new(
        [of_original, of_copy]: [Arc<Session>; 2],
        table: &'a Original,
        destination: &Destination,
    ) -> Result<Pair<'a>> {
        let (mut columns, mut omitted) = (Vec::new(), Vec::new());
        let (mut expressions, mut key_types) = ([Vec::new(), Vec::new()], [Vec::new(), Vec::new()]);
        let others = (0..table.columns.len()).filter(|at| !table.key.contains(at));
        for (place, column) in
            table.key.iter().copied().chain(others).map(|at| &table.columns[at]).enumerate()
        {
            let found = destination.column_for(&column.name);
            if place < table.key.len() {
                let lacking =
                    || Error::task(format_args!("the copy has no column for the key column {}", column.name));
                key_types[0].push(readable(&column.name, &column.type_name).1);
                key_types[1].push(match destination.identity {
                    Some(_) => readable("", &found.and_then(Option::as_ref).ok_or_else(lacking)?.1).1,
                    None => found.map(|_| "text".into()).ok_or_else(lacking)?,
                });
            }
            let Some(found) = found else {
                omitted.push(&*column.name);
                continue;
            };
            // `jsonb` has its own layout.
            let is_jsonb =
                found.as_ref().is_some_and(|(_, kind)| kind == "jsonb") && column.type_name == "json";
            expressions[0]
                .push(readable(&column.name, &column.type_name).0 + if is_jsonb { "::jsonb" } else { "" });
            expressions[1]
                .push(found.as_ref().map_or("NULL::text".into(), |(name, kind)| readable(name, kind).0));
            let is_real = found.as_ref().is_some_and(|(_, kind)| kind == "real");
            columns.push(Compared { name: &column.name, form: &column.form, is_real });
        }
        expressions[0].push("xmin".into());
        expressions[1].push(if destination.has_versions { "xmin" } else { "NULL::text" }.into());
        let [original_types, copy_types] = key_types;
        Ok(Pair {
            session: of_original.clone(),
            original: Side::new(
                of_original,
                &table.source,
                &table.condition,
                &expressions[0],
                original_types,
            ),
            copy: Side::new(of_copy, &destination.source, "true", &expressions[1], copy_types),
            columns,
            key_length: table.key.len(),
            omitted,
            page_rows: 100,
        })
    }

    /// Says which columns are not compared.
    pub(super) fn omission(&self) -> Option<String> {
        (!self.omitted.is_empty())
            .then(|| format!("the sink gets no field for the columns {}", self.omitted.join(", ")))
    }

    fn difference(&self, row: &Row, originals: &[Row], copies: &[Row]) -> Option<Difference> {
        let (problem, columns) = match (originals, copies) {
            ([], []) => return None,
            (_, []) => ("missing in the copy", Vec::new()),
            ([], _) => ("only in the copy", Vec::new()),
            ([original], [copy]) => {
                let differs = |at: &usize| match (&original[*at], &copy[*at]) {
                    (Some(original), Some(copy)) => !self.columns[*at].is_same(original, copy),
                    (original, copy) => original != copy,
                };
                let names = Vec::from_iter(
                    (0..self.columns.len()).filter(differs).map(|at| self.columns[at].name.to_owned()),
                );
                ("different", Some(names).filter(|names| !names.is_empty())?)
            }
            _ => ("several times in the copy", Vec::new()),
        };
        let key = self
            .columns
            .iter()
            .zip(row)
            .take(self.key_length)
            .map(|(column, value)| (column.name.into(), value.clone().into()));
        Some(Difference { key: key.collect(), problem: problem.into(), columns })
    }

    /// Says how the two sides differ for the key of `row`.
    pub(super) fn check(
        &self,
        is_copy: bool,
        row: &Row,
        originals: &[Row],
        copies: &[Row],
    ) -> Option<Difference> {
        // A key may find a row of the table only after a cast that has rounded it.
        let has_key = |original: &Row| {
            (0..self.key_length).all(|at| {
                original[at]
                    .as_ref()
                    .zip(row[at].as_ref())
                    .is_some_and(|(a, b)| self.columns[at].is_same(a, b))
            })
        };
        match is_copy {
            true if originals.iter().any(has_key) => None,
            true => self.difference(row, &[], copies),
            false => self.difference(row, originals, copies),
        }
    }

    /// Reads both sides again, and keeps the rows whose copy equals the table neither as it was nor as it is.
    /// Each comes with whether one of its sides has stayed as it was.
    pub(super) async fn read_again(&self, suspects: Vec<Suspect>) -> Result<Vec<(Suspect, bool)>> {
        let rows = rows_of(&suspects);
        let copies = self.copy.find(&rows).await?;
        let originals = self.original.find(&rows).await?;
        let again = |(earlier, (originals, copies)): (Suspect, (Vec<Row>, Vec<Row>))| {
            self.check(earlier.is_copy, &earlier.row, &earlier.originals, &copies)?;
            let difference = self.check(earlier.is_copy, &earlier.row, &originals, &copies)?;
            // A row that is absent has no version, and may have existed in between.
            let is_steady = |before: &[Row], now: &[Row]| !now.is_empty() && before == now;
            let has_steady_side = is_steady(&earlier.originals, &originals)
                || earlier.is_copy_older && is_steady(&earlier.copies, &copies);
            let mut steady_columns = earlier.steady_columns.clone();
            let is_same = |at: usize, before: &[Row], now: &[Row]| matches!((before, now), ([before], [now]) if before[at] == now[at]);
            steady_columns.retain(|at| {
                is_same(*at, &earlier.originals, &originals) && is_same(*at, &earlier.copies, &copies)
            });
            Some((
                Suspect { originals, copies, difference, steady_columns, is_copy_older: true, ..earlier },
                has_steady_side,
            ))
        };
        Ok(suspects.into_iter().zip(originals.into_iter().zip(copies)).filter_map(again).collect())
    }

    /// Keeps the rows that still differ after a few seconds, as [`Pair::read_again`] returns them.
    pub(super) async fn recheck(&self, suspects: Vec<Suspect>) -> Result<Vec<(Suspect, bool)>> {
        let mut left = Vec::from_iter(suspects.into_iter().map(|suspect| (suspect, false)));
        for pause in RECHECKS {
            if left.is_empty() {
                break;
            }
            self.session.sleep(pause).await;
            left = self.read_again(left.into_iter().map(|(suspect, _)| suspect).collect()).await?;
        }
        Ok(left)
    }

    /// Returns those of one side's rows that differ on the other.
    async fn suspects(&self, is_copy: bool, rows: Vec<Row>) -> Result<Vec<Suspect>> {
        let (other, mut suspects) = (if is_copy { &self.original } else { &self.copy }, Vec::new());
        for (found, row) in other.find(&rows).await?.into_iter().zip(rows) {
            let own = std::slice::from_ref(&row);
            let (originals, copies) = if is_copy { (&found[..], own) } else { (own, &found[..]) };
            if let Some(difference) = self.check(is_copy, &row, originals, copies) {
                let differs =
                    |at: &usize| difference.columns.iter().any(|name| name == self.columns[*at].name);
                suspects.push(Suspect {
                    is_copy,
                    is_copy_older: is_copy,
                    steady_columns: (0..self.columns.len()).filter(differs).collect(),
                    originals: originals.to_vec(),
                    copies: copies.to_vec(),
                    row,
                    difference,
                });
            }
        }
        Ok(suspects)
    }

    pub(super) fn key_of(&self, suspect: &Suspect) -> Row {
        suspect.row[..self.key_length].to_vec()
    }

    /// Compares the table's rows that have these keys.
    pub(super) async fn compare_keys(&self, keys: &[Row]) -> Result<Vec<Suspect>> {
        self.suspects(false, self.original.find(keys).await?.concat()).await
    }

    /// Compares the next rows of the table with their copies. With `is_copy`, it looks for rows that only the copy has.
    pub(super) async fn compare(&mut self, is_copy: bool, after: Option<&[String]>) -> Result<Page> {
        let own = if is_copy { &self.copy } else { &self.original };
        let rows = own.page(after, self.page_rows).await?;
        let next = rows
            .last()
            .filter(|_| rows.len() == self.page_rows)
            .map(|last| last[..self.key_length].iter().flatten().cloned().collect());
        let (count, bytes) = (rows.len(), rows.iter().flatten().flatten().map(String::len).sum::<usize>());
        let suspects = self.suspects(is_copy, rows).await?;
        self.page_rows = (count * PAGE_BYTES / bytes.max(1)).clamp(1, PAGE_MAX_ROWS.min(8 * self.page_rows));
        Ok(Page { rows: count, suspects, next })
    }
}
