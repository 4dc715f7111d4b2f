//! `ottla link verify`.

use std::io::{Write, stdout};

use ottla_admin::links;
use ottla_client::{
    batches::Place,
    link::{KeyReport, Link, State, Verification},
};
use serde_json::{Value, json};

use crate::cli::{Failure, Output, counted, printable, table};

/// The most notes on what was not compared that are printed. JSON has all.
const NOTES_MAX: usize = 10;

struct Row {
    place: Place,
    is_promoted: bool,
    result: Verification,
}

impl Row {
    fn name(&self) -> String {
        format!("{}-{}", self.place.0, self.place.1)
    }

    fn keys(&self) -> Option<&KeyReport> {
        self.result.keys.as_ref().filter(|keys| keys.is_compacted)
    }

    fn digest(&self, side: usize) -> String {
        format!("{:016x}", self.result.digests[side])
    }

    /// What a consumer can read on one side, and the comparison says nothing about.
    fn uncompared(&self) -> Vec<String> {
        let (Verification { offsets, uncompared, keys, .. }, mut notes) = (&self.result, Vec::new());
        if let Some(KeyReport { source, target, skipped, .. }) = keys {
            let only_there =
                [source.start..offsets.start.min(source.end), offsets.end.max(source.start)..source.end];
            for (range, why) in only_there.into_iter().zip(["this cluster has deleted", "were not copied"]) {
                notes.extend(
                    (!range.is_empty())
                        .then(|| format!("offsets {} to {}, which {why}", range.start, range.end - 1)),
                );
            }
            if !self.is_promoted && target.start < offsets.start {
                notes.push(format!(
                    "offsets {} to {}, which the source has deleted",
                    target.start,
                    offsets.start - 1
                ));
            }
            notes.extend((0 < *skipped).then(|| format!("{} with later records", counted(*skipped, "key"))));
        }
        if 0 < *uncompared && self.keys().is_none() {
            notes.push(format!("{} that compaction has changed", counted(*uncompared, "record")));
        }
        notes
    }

    fn json(&self) -> Value {
        let (Row { place, result, .. }, keys) = (self, self.keys());
        let keys = keys.map(|keys| {
            json!({
                "equal": keys.equal, "skipped": keys.skipped, "only_in_source": keys.only_in_source,
                "only_in_target": keys.only_in_target, "changed": keys.changed,
            })
        });
        json!({
            "topic": *place.0, "partition": place.1, "first_offset": result.offsets.start, "end_offset": result.offsets.end,
            "equal": result.records, "compacted": result.uncompared, "source_digest": self.digest(0),
            "target_digest": self.digest(1), "differs_at": result.differs_at, "keys": keys, "not_compared": self.uncompared(),
        })
    }

    fn cells(&self) -> [String; 9] {
        let Row { place, result, .. } = self;
        let [index, from, to, equal, compacted] =
            [place.1.into(), result.offsets.start, result.offsets.end, result.records, result.uncompared]
                .map(|n| n.to_string());
        let keys = self.keys().map_or("-".into(), |keys| keys.equal.to_string());
        [place.0.to_string(), index, from, to, equal, compacted, self.digest(0), self.digest(1), keys]
    }
}

pub(super) async fn run(link: &Link, only: &[String], output: Output) -> Result<(), Failure> {
    let status = link.status().await?;
    let promoted = status
        .promoted
        .iter()
        .flat_map(|(topic, count)| (0..*count).map(|index| (topic.as_str().into(), index)));
    let mut places: Vec<Place> = status.partitions.keys().cloned().chain(promoted).collect();
    let chosen = links::choose(&status.name, only, places.iter().map(|place| &*place.0))?;
    places.retain(|place| chosen.binary_search_by(|topic| topic.as_str().cmp(&place.0)).is_ok());
    let mut rows = Vec::new();
    for place in places {
        let known = status.partitions.get(&place);
        if let Some(partition) = known.filter(|partition| State::of(partition) == State::Recreated) {
            return Err(format!("{}-{}: {}", place.0, place.1, partition.problem).into());
        }
        let result = link.verify(&place).await.map_err(|e| format!("{}-{}: {e}", place.0, place.1))?;
        rows.push(Row { place, is_promoted: known.is_none(), result });
    }
    let notes: Vec<String> = rows
        .iter()
        .flat_map(|row| {
            row.uncompared().into_iter().map(|what| format!("{}: not compared: {what}", row.name()))
        })
        .collect();
    if output == Output::Json {
        writeln!(stdout(), "{}", Value::from_iter(rows.iter().map(Row::json)))?;
    } else {
        let columns = [
            "TOPIC",
            "PARTITION",
            "FROM",
            "TO",
            "EQUAL",
            "COMPACTED",
            "SOURCE-DIGEST",
            "TARGET-DIGEST",
            "EQUAL-KEYS",
        ];
        table::print(columns, rows.iter().map(Row::cells))?;
        notes.iter().take(NOTES_MAX).try_for_each(|note| writeln!(stdout(), "{note}"))?;
        if NOTES_MAX < notes.len() {
            writeln!(stdout(), "{} more, which `-o json` shows", notes.len() - NOTES_MAX)?;
        }
    }
    if let Some((row, offset)) = rows.iter().find_map(|row| Some((row, row.result.differs_at?))) {
        let keys = row.keys().and_then(KeyReport::differences).map(|why| format!(" ({})", printable(&why)));
        let (name, keys) = (row.name(), keys.unwrap_or_default());
        return Err(format!(
            "{name} differs from the source at offset {offset}{keys}: see `ottla link status {}`",
            status.name
        )
        .into());
    }
    // The common offsets can be equal although one side has lost its end.
    let mut partitions = rows.iter().filter_map(|row| status.partitions.get(&row.place));
    if let Some(stopped) = partitions.find(|partition| State::Stalled < State::of(partition)) {
        return Err(format!("{}-{}: {}", stopped.topic, stopped.index, stopped.problem).into());
    }
    if output == Output::Text {
        let (verb, limit) = (
            if rows.len() == 1 { "is" } else { "are" },
            if notes.is_empty() { "" } else { " as far as compared" },
        );
        writeln!(stdout(), "{} {verb} equal{limit}", counted(rows.len(), "partition"))?;
    }
    Ok(())
}
