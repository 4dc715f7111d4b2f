//! The result of `verify` for a table, as the worker sends it and the command line reads it.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json};

/// A row that is not the same in a table and its copy.
#[derive(Serialize, Deserialize)]
#[non_exhaustive]
pub struct Difference {
    /// The text of each column of its key.
    pub key: Map<String, Json>,
    /// How it differs, such as `missing in the copy`.
    pub problem: String,
    /// For a row that both have, the columns that differ.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub columns: Vec<String>,
}

/// What `POST /connectors/NAME/verify` or `repair` has found for a table.
#[derive(Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Finding {
    /// The source's table, as SCHEMA.TABLE.
    pub table: String,
    /// The quoted name of its copy.
    pub copy: Option<String>,
    /// How many rows of the table were read.
    pub rows: u64,
    /// How many rows differ.
    pub different: u64,
    /// The first of them.
    pub differences: Vec<Difference>,
    /// How many others a repair has corrected.
    #[serde(default)]
    pub repaired: u64,
    /// The sink does not read the table's topic.
    pub is_skipped: bool,
    /// Why the rest of the table, or a part of each row, could not be compared.
    pub not_compared: Option<String>,
    /// What else is worth knowing, such as columns that are not published.
    pub notes: Vec<String>,
}
