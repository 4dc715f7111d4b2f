//! The source's offset.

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
}

pub(super) enum Stored {
    Nothing,
    Own(Position),
    /// Debezium may have confirmed more than its offset says, and the last transaction may be repeated.
    Debezium(Position),
    /// An earlier task has found that changes are lost, for this reason. The server may no longer show it.
    Lost(String),
}

impl Stored {
    pub(super) fn read(offset: &Json) -> Result<Stored, String> {
        match offset {
            Json::Null => Ok(Stored::Nothing),
            _ if let Some(why) = offset["lost"].as_str() => Ok(Stored::Lost(why.into())),
            _ if let Ok(position) = Position::deserialize(offset) => Ok(Stored::Own(position)),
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
                partial: None,
            })),
        }
    }
}
