//! Records as lines of JSON or CSV, or as values of a container.

use super::container::{Container, FileWriter, NewFile};
use crate::{
    Error, Result,
    data::{Data, Record, Value},
    json::{Dialect, write_compact},
};
use crate::{data::SchemaCache, json::write_schema};

#[derive(Clone, Copy)]
pub(super) enum Syntax {
    Json,
    Csv,
    Container(Container, NewFile),
}

pub(super) struct Format {
    pub(super) syntax: Syntax,
    pub(super) json: Dialect,
    pub(super) has_keys: bool,
    pub(super) is_compressed: bool,
}

/// The lines of one record, each with its line break. Those that the format lacks are empty.
#[derive(Default)]
pub(super) struct Lines {
    /// The names of the columns, or a container's schema.
    pub(super) header: Vec<u8>,
    pub(super) value: Vec<u8>,
    pub(super) key: Vec<u8>,
    schemas: SchemaCache<Vec<u8>>,
}

impl Format {
    /// The extensions of the objects with values and with keys.
    pub(super) fn extensions(&self) -> [String; 2] {
        let text = |plain: &str| format!("{plain}{}", if self.is_compressed { ".gz" } else { "" });
        let values = match self.syntax {
            Syntax::Json => text(".json"),
            Syntax::Csv => text(".csv"),
            Syntax::Container(container, _) => container.extension().to_owned(),
        };
        [values, text(".keys.json")]
    }

    /// Starts an object for values like this one, unless the format has lines.
    pub(super) fn new_file(&self, data: &Data) -> Result<Option<Box<dyn FileWriter>>> {
        match (self.syntax, &data.schema) {
            (Syntax::Container(container, new_file), Some(schema)) => new_file(container, schema).map(Some),
            _ => Ok(None),
        }
    }

    /// Replaces `lines` with those of a record.
    pub(super) fn encode(&self, record: &Record, lines: &mut Lines) -> Result<()> {
        [&mut lines.header, &mut lines.value, &mut lines.key].into_iter().for_each(Vec::clear);
        if self.has_keys {
            self.json.write_data(&record.key, &mut lines.key).map_err(|e| e.within("the key"))?;
            lines.key.push(b'\n');
        }
        match self.syntax {
            Syntax::Container(..) => {
                let schema = record.value.schema.as_ref().ok_or_else(|| Error::record("Avro and Parquet need values with a schema: use a converter that has one, or JsonFormat"))?;
                let describe = || {
                    let mut text = Vec::new();
                    write_schema(schema, None, self.json, &mut text).map(|()| text)
                };
                lines.header.extend_from_slice(lines.schemas.get_or(schema, describe)?);
            }
            Syntax::Json if let Some(text) = &record.exact_json => write_compact(text, &mut lines.value),
            Syntax::Json => self.json.write_data(&record.value, &mut lines.value)?,
            Syntax::Csv => write_row(&record.value, lines)?,
        }
        lines.value.push(b'\n');
        Ok(())
    }
}

fn write_row(data: &Data, lines: &mut Lines) -> Result<()> {
    let fields = data.fields().filter(|fields| !fields.is_empty()).ok_or_else(|| {
        Error::record(format_args!(
            "CSV needs a value with named fields, but this is {}: check value.converter, or use HoistField$Value",
            data.value.describe()
        ))
    })?;
    for (at, (name, field)) in fields.iter().enumerate() {
        if 0 < at {
            lines.header.push(b',');
            lines.value.push(b',');
        }
        write_cell(name.as_bytes(), &mut lines.header);
        match &field.value {
            Value::Null => {}
            Value::String(text) => write_cell(text.as_bytes(), &mut lines.value),
            Value::Array(_) | Value::Map(_) | Value::Struct(_) => {
                let mut json = Vec::new();
                Dialect::NUMERIC.write_data(field, &mut json)?;
                write_cell(&json, &mut lines.value);
            }
            _ => write_cell(field.to_string().as_bytes(), &mut lines.value),
        }
    }
    // Readers skip an empty line, so a row that is one null becomes an empty text.
    if lines.value.is_empty() {
        write_cell(b"", &mut lines.value);
    }
    lines.header.push(b'\n');
    Ok(())
}

/// Quotes as RFC 4180 says. An empty text is quoted too, so that it differs from null, which the `csv` crate cannot do.
fn write_cell(text: &[u8], out: &mut Vec<u8>) {
    if !text.is_empty() && !text.iter().any(|byte| b",\"\r\n".contains(byte)) {
        return out.extend_from_slice(text);
    }
    out.push(b'"');
    for byte in text {
        if *byte == b'"' {
            out.push(b'"');
        }
        out.push(*byte);
    }
    out.push(b'"');
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn csv_quotes_text_and_tells_it_from_null() {
        let format =
            Format { syntax: Syntax::Csv, json: Dialect::default(), has_keys: true, is_compressed: false };
        let encode = |json: &str| {
            let (record, mut lines) =
                (Record::new("t", Data::schemaless(serde_json::from_str(json).unwrap())), Lines::default());
            format
                .encode(&record, &mut lines)
                .map(|()| String::from_utf8([lines.header, lines.value, lines.key].concat()).unwrap())
        };
        let row = encode(r#"{"a,b":"x\"\ny","n":null,"e":"","f":1.5,"l":[1,"z"]}"#).unwrap();
        assert_eq!(row, "\"a,b\",n,e,f,l\n\"x\"\"\ny\",,\"\",1.5,\"[1,\"\"z\"\"]\"\nnull\n");
        assert_eq!(encode(r#"{"n":null}"#).unwrap(), "n\n\"\"\nnull\n");
        assert!(encode("[1]").unwrap_err().to_string().contains("named fields"));
    }
}
