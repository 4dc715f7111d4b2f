//! The source's main offset: its position, and the history of the server to which that belongs.

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

/// Where the stream continues. The server always sends whole transactions, in the same order and with the same changes, so a
/// task can commit in the middle of a large one and later skip what it has sent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Position {
    /// All transactions that have committed before this were sent.
    #[serde(rename = "lsn_resume")]
    pub(super) lsn: u64,
    /// The commit position of the next transaction, and how many of its changes were sent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) partial: Option<(u64, u64)>,
    /// The commit position and the time of the last transaction before `lsn`. They are 0 if there was none.
    #[serde(rename = "last_commit", skip_serializing_if = "Option::is_none")]
    pub(super) last: Option<(u64, i64)>,
}

impl Position {
    /// The position of a new slot.
    pub(super) fn at(lsn: u64) -> Position {
        Position { lsn, partial: None, last: Some((0, 0)) }
    }

    /// How much of the log a server needs to have for all changes that were sent.
    pub(super) fn reached(&self) -> u64 {
        self.partial.map_or(self.lsn, |(commit, _)| commit + 1)
    }
}

/// Why changes may be lost.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Loss {
    #[serde(rename = "lost")]
    pub(super) why: String,
    /// The slot cannot be read past the loss.
    #[serde(default)]
    pub(super) needs_new_slot: bool,
}

/// Offsets from before release 0.3.0 have only the position.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Checkpoint {
    #[serde(flatten)]
    pub(super) position: Position,
    pub(super) system_id: Option<String>,
    pub(super) timeline: Option<u32>,
    pub(super) publication: Option<String>,
    /// The highest oid of a table. A table with a higher one is new.
    pub(super) newest_oid: Option<u32>,
    /// The first row of the first snapshot has been sent.
    #[serde(default)]
    pub(super) has_snapshot_rows: bool,
    /// A task has found this. The server may no longer show it.
    #[serde(flatten)]
    pub(super) loss: Option<Loss>,
}

pub(super) enum Stored {
    Nothing,
    Own(Checkpoint),
    /// Debezium may have confirmed more than its offset says, and the last transaction may be repeated.
    Debezium(Position),
}

impl Stored {
    pub(super) fn read(offset: &Json) -> Result<Stored, String> {
        match offset {
            Json::Null => Ok(Stored::Nothing),
            _ if let Ok(checkpoint) = Checkpoint::deserialize(offset) => Ok(Stored::Own(checkpoint)),
            _ if let Ok(loss) = Loss::deserialize(offset) => {
                Ok(Stored::Own(Checkpoint { loss: Some(loss), ..Checkpoint::default() }))
            }
            _ if !offset["lsn"].is_u64() => {
                Err("an offset of this connector is {\"lsn_resume\": NUMBER}".into())
            }
            _ if !offset["snapshot"].is_null()
                && offset["snapshot_completed"] != true
                && offset["last_snapshot_record"] != true =>
            {
                Ok(Stored::Nothing)
            }
            _ => Ok(Stored::Debezium(Position {
                lsn: offset["lsn_commit"].as_u64().unwrap_or(0),
                ..Position::default()
            })),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn offsets_of_release_0_2_are_read() {
        let read = |offset| match Stored::read(&offset) {
            Ok(Stored::Own(checkpoint)) => checkpoint,
            _ => panic!("{offset} is not read as the source's own"),
        };
        let partial = read(json!({"lsn_resume": 7, "partial": [9, 2]}));
        assert_eq!(
            (partial.position, &partial.loss),
            (Position { lsn: 7, partial: Some((9, 2)), last: None }, &None)
        );
        assert_eq!(read(json!(partial)), partial);
        let lost = read(json!({"lost": "why"}));
        assert_eq!(lost.loss, Some(Loss { why: "why".into(), needs_new_slot: false }));
        assert_eq!(read(json!(lost)), lost);
    }
}
