//! `ottla connect verify` and `repair`: has a worker compare the tables piece by piece, and adds up what it
//! finds.

use std::io::{Write, stdout};

use clap::Args;
use ottla_admin::connectors::path;
use ottla_connect_postgres::{Difference, Finding};
use ottla_http::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use super::api::Api;
use crate::cli::{Failure, Output, counted, printable, table};

/// How many rows of a table are named.
const NAMED_MAX: usize = 100;

#[derive(Args)]
pub(super) struct Tables {
    /// The source connector.
    source: String,
    /// The sink connector.
    sink: String,
    /// The tables, as SCHEMA.TABLE or TABLE (default: all that the sink reads).
    #[arg(value_name = "TABLE")]
    tables: Vec<String>,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Mode {
    Verify,
    Repair { deletes: bool },
}

#[derive(Default, Serialize, Deserialize)]
struct Report {
    tables: Vec<Finding>,
    notes: Vec<String>,
    /// Some included tables are not captured.
    lacks_tables: bool,
    #[serde(skip_serializing)]
    cursor: Option<Json>,
}

fn verdict(finding: &Finding) -> &'static str {
    match finding {
        Finding { is_skipped: true, .. } => "not read by the sink",
        Finding { different: 1.., .. } => "DIFFERENT",
        Finding { not_compared: Some(_), .. } => "NOT COMPARED",
        _ => "equal",
    }
}

fn details(finding: &Finding) -> impl Iterator<Item = String> {
    let rows = finding.differences.iter().map(|Difference { key, problem, columns, .. }| {
        let key = Vec::from_iter(
            key.iter().map(|(name, value)| format!("{name}={}", value.as_str().unwrap_or_default())),
        );
        let columns = if columns.is_empty() { String::new() } else { format!(" in {}", columns.join(", ")) };
        format!("{}: {problem}{columns}", key.join(", "))
    });
    let more = finding.different - finding.differences.len() as u64;
    let more = (0 < more && !finding.differences.is_empty()).then(|| format!("and {more} more"));
    let repaired =
        (finding.repaired > 0).then(|| format!("repaired {}", counted(finding.repaired as usize, "row")));
    repaired
        .into_iter()
        .chain(rows)
        .chain(more)
        .chain(finding.not_compared.clone())
        .chain(finding.notes.clone())
}

impl Report {
    fn add(&mut self, part: Report) {
        for finding in part.tables {
            let Some(earlier) = self.tables.last_mut().filter(|earlier| earlier.table == finding.table)
            else {
                self.tables.push(finding);
                continue;
            };
            (earlier.rows, earlier.different) =
                (earlier.rows + finding.rows, earlier.different + finding.different);
            earlier.repaired += finding.repaired;
            earlier.differences.extend(finding.differences);
            earlier.differences.truncate(NAMED_MAX);
            earlier.not_compared = finding.not_compared;
            earlier.notes.retain(|note| !finding.notes.contains(note));
            earlier.notes.extend(finding.notes);
        }
        (self.notes, self.lacks_tables, self.cursor) = (part.notes, part.lacks_tables, part.cursor);
    }

    fn print(&self) -> Result<(), Failure> {
        let row = |finding: &Finding| {
            let copy = finding.copy.clone().unwrap_or_default();
            [
                finding.table.clone(),
                copy,
                finding.rows.to_string(),
                finding.different.to_string(),
                verdict(finding).into(),
            ]
        };
        table::print(["TABLE", "COPY", "ROWS", "DIFFERENT", "RESULT"], self.tables.iter().map(row))?;
        for finding in &self.tables {
            for line in details(finding) {
                writeln!(stdout(), "{}: {}", printable(&finding.table), printable(&line))?;
            }
        }
        Ok(self.notes.iter().try_for_each(|note| writeln!(stdout(), "{}", printable(note)))?)
    }
}

pub(super) async fn run(
    api: &Api,
    Tables { source, sink, tables }: &Tables,
    mode: Mode,
    output: Output,
) -> Result<(), Failure> {
    let mut report = Report::default();
    loop {
        let mut body = json!({"sink": sink, "tables": tables, "cursor": report.cursor});
        if let Mode::Repair { deletes } = mode {
            body["delete"] = deletes.into();
        }
        report.add(serde_json::from_value(
            api.call(
                Method::POST,
                &path(source, if mode == Mode::Verify { "/verify" } else { "/repair" }),
                Some(&body),
            )
            .await?,
        )?);
        if report.cursor.is_none() {
            break;
        }
    }
    match output {
        Output::Text => report.print()?,
        Output::Json => writeln!(stdout(), "{}", json!(report))?,
    }
    let count = |is: fn(&Finding) -> bool| report.tables.iter().filter(|finding| is(finding)).count();
    let (different, unknown, skipped) = (
        count(|own| 0 < own.different),
        count(|own| own.not_compared.is_some()),
        count(|own| own.is_skipped),
    );
    Err(if different > 0 && mode != Mode::Verify {
        format!("the copy still differs for {}", counted(different, "table"))
    } else if 0 < different {
        format!(
            "the copy differs for {}. If the connectors have caught up, \
             `ottla connect repair {source} {sink}` corrects the rows, \
             and with --delete also removes the others",
            counted(different, "table")
        )
    } else if 0 < unknown {
        format!("{} could not be compared in full", counted(unknown, "table"))
    } else if report.lacks_tables {
        "some included tables are not captured, and have no copy".into()
    } else if skipped == report.tables.len() || 0 < skipped && !tables.is_empty() {
        format!("{sink} does not read the topics of the tables to compare")
    } else {
        return Ok(());
    }
    .into())
}
