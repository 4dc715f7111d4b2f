//! Encodes the rows of one table. They have the same columns, so names are looked up once and memory is reused.

use std::mem;

use bytes::Bytes;
use ottla_schema::json::{Json, Object};
use serde_json::Value;

use crate::{
    Serializer,
    codec::{Codec, Column},
};

/// A longer row gains little, and its memory would be kept.
const ROW_MAX_BYTES: usize = 64 << 10;

/// A shortcut to the results of [`Serializer::serialize_exact_row`], for rows as `ottla-input` writes them.
#[doc(hidden)]
pub struct RowSerializer {
    serializer: Serializer,
    /// The text before each cell, such as `,"name":`.
    labels: Vec<String>,
    /// The columns that are encoded, with their positions among the cells.
    columns: Vec<(String, usize, Option<Column>)>,
    /// The previous row, which the next overwrites.
    row: Json,
    /// The same for the validator of a JSON Schema.
    instance: Value,
}

impl RowSerializer {
    /// Prepares for rows with the columns of `first`.
    pub fn new(serializer: &Serializer, first: &Object, drops_unknown: bool) -> RowSerializer {
        let mut labels = Vec::new();
        let mut columns = Vec::new();
        for (at, name) in first.keys().enumerate() {
            labels.push(format!("{}{}:", if at == 0 { '{' } else { ',' }, Value::from(name.as_str())));
            let column = serializer.columns.get(name).copied();
            if column.is_some() || !drops_unknown {
                columns.push((name.clone(), at, column));
            }
        }
        if let Codec::Json(_) = *serializer.codec {
            columns.sort_unstable_by(|one, other| one.0.cmp(&other.0));
        }
        RowSerializer {
            serializer: serializer.clone(),
            labels,
            columns,
            row: Object::new().into(),
            instance: Value::Null,
        }
    }

    /// Encodes a row that is a JSON object. `None` means that it is unusual or does not fit, and needs the general way.
    pub fn serialize(&mut self, text: &[u8]) -> Option<Bytes> {
        let cells = self.cells(text)?;
        let Json::Object(row) = &mut self.row else { return None };
        let mut length = 0;
        let mut cell = Json::Null;
        for (name, at, column) in &self.columns {
            if !Column::read(*column, cells[*at], &mut cell) {
                continue;
            }
            match row.get_index_mut(length) {
                Some((key, previous)) if key == name => mem::swap(previous, &mut cell),
                _ => {
                    row.truncate(length);
                    row.insert(name.clone(), mem::replace(&mut cell, Json::Null));
                }
            }
            length += 1;
        }
        row.truncate(length);
        let Codec::Json(codec) = &*self.serializer.codec else {
            return self.serializer.serialize_exact(&self.row).ok();
        };
        let mut out = self.serializer.prefix();
        out.reserve(text.len());
        codec.encode_flat(&self.row, &mut self.instance, &mut out)?;
        Some(out.into())
    }

    /// Splits a row whose cells are null, or strings without escapes.
    fn cells<'a>(&self, text: &'a [u8]) -> Option<Vec<Option<&'a str>>> {
        if text.len() > ROW_MAX_BYTES || self.labels.is_empty() {
            return None;
        }
        let mut rest = str::from_utf8(text).ok()?;
        let mut cells = Vec::with_capacity(self.labels.len());
        for label in &self.labels {
            rest = rest.strip_prefix(label.as_str())?;
            if let Some(string) = rest.strip_prefix('"') {
                let end = string.bytes().position(|byte| matches!(byte, b'"' | b'\\' | 0..=0x1f))?;
                cells.push(Some(&string[..end]));
                rest = string[end..].strip_prefix('"')?;
            } else {
                cells.push(None);
                rest = rest.strip_prefix("null")?;
            }
        }
        (rest == "}").then_some(cells)
    }
}
