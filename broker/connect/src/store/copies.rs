//! The results of comparing a sink's tables with their sources, and what its status says about them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use super::notes::{Gap, Note, Notes};

/// What is known about the copy of one table.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct CopyState {
    /// The source connector.
    pub source: String,
    /// The source's table.
    pub table: String,
    /// The topic that the sink reads for it.
    pub topic: String,
    /// The sink's table.
    pub copy: String,
    /// When the last complete comparison began that has found no difference.
    pub equal_at_ms: Option<i64>,
    /// The rows that it could not judge, because they kept changing on both sides.
    pub changing: u64,
    /// At least so many rows differ.
    pub different: u64,
    /// Why the table is not compared now, or only in part.
    pub obstacle: Option<String>,
    /// Why the source sends no changes of the table, although it exists and is included.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stale: Option<String>,
    /// How far the present comparison is.
    pub progress: Json,
}

impl Note for CopyState {
    const KIND: &'static str = "copy";
}

/// The member `copies` of a sink's status. `topics` are those that it has read. `halt` says why nothing is
/// being compared.
pub(crate) fn view(notes: &Notes, topics: Vec<String>, halt: Option<&str>) -> Json {
    let gaps = notes.all::<Gap>();
    let mut states = Vec::from_iter(notes.all::<CopyState>().into_values());
    for topic in topics {
        if states.iter().all(|state| state.topic != topic) {
            let obstacle =
                Some("no table of a source in these workers has been found for the topic so far".into());
            states.push(CopyState { topic, obstacle, ..CopyState::default() });
        }
    }
    let entry = |state: &CopyState| {
        let has_gap = gaps.values().any(|gap| gap.about == state.topic || gap.about == state.copy);
        let reason = state
            .stale
            .as_deref()
            .or(halt)
            .or(state.obstacle.as_deref())
            .or(has_gap.then_some("it may have lost rows since the last comparison"))
            .or(state
                .equal_at_ms
                .is_none()
                .then_some("the first comparison has not finished")
                .filter(|_| state.different == 0));
        let time = state.equal_at_ms.and_then(|ms| jiff::Timestamp::from_second(ms / 1_000).ok());
        let result = match (state.different, reason) {
            _ if state.stale.is_some() => "STALE",
            (1.., _) => "DIFFERENT",
            (_, Some(_)) => "NOT_COMPARED",
            _ => "EQUAL",
        };
        json!({
            "source": state.source,
            "table": state.table,
            "topic": state.topic,
            "copy": state.copy,
            "state": result,
            "last_equal": time.map(|time| time.to_string()),
            "different": state.different,
            "changing": state.changing,
            "reason": reason,
        })
    };
    states.iter().map(entry).collect()
}

/// The warnings that a sink's first task shows for its differences, stale copies and gaps.
pub(crate) fn warnings(notes: &Notes, sink: &str) -> Vec<String> {
    let mut details = BTreeMap::<String, Vec<String>>::new();
    for CopyState { source, table, different, stale, .. } in notes.all().into_values() {
        if let Some(cause) = stale {
            let warning = format!("the copy is stale, because {source} sends no changes of these tables");
            details.entry(warning).or_default().push(format!("{table} ({cause})"));
        } else if different > 0 {
            let warning = format!(
                "the copy differs from its source: `ottla connect verify {source} {sink}` names the rows, and \
                 `ottla connect repair {source} {sink}` corrects them. The tables"
            );
            details.entry(warning).or_default().push(format!("{table} (rows: {different})"));
        }
    }
    // The others are the failure of the task.
    let mut gaps = notes.all::<Gap>();
    gaps.retain(|_, gap| !gap.stops);
    let hint = (!gaps.is_empty()).then(|| {
        format!(
            "a warning of missed records stays until the copy is found equal, \
             or `ottla connect dismiss {sink}`"
        )
    });
    for gap in gaps.into_values() {
        details.entry(gap.warning).or_default().push(gap.detail);
    }
    details
        .iter()
        .map(|(warning, details)| format!("{warning}: {}", details.join(", ")))
        .chain(hint)
        .collect()
}
