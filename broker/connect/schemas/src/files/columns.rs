//! Splits nested values into Parquet's columns, with their definition and repetition levels.

use ottla_connect::{
    Error, Result,
    data::{Kind, Schema, Value},
};
use parquet::{
    column::writer::{ColumnWriter, ColumnWriterImpl},
    data_type::{ByteArray, DataType},
    errors::{ParquetError, Result as Written},
    file::writer::SerializedRowGroupWriter,
};

use super::conversion::PRECISION;
use crate::decimals::stated_precision;

pub(super) fn precision(schema: &Schema) -> i32 {
    stated_precision(schema).unwrap_or(PRECISION) as i32
}

/// The most digits of a decimal that is stored as an integer of 32 and of 64 bits. Spark fails on a nested one that has so few
/// and is stored as bytes.
pub(super) const INT32_DIGITS: i32 = 9;
pub(super) const INT64_DIGITS: i32 = 18;

/// The rows of one schema.
pub(super) struct Columns {
    schema: Schema,
    columns: Vec<Column>,
    /// The cells of the row that is being split, each with its column. A row that fails leaves no trace.
    row: Vec<(usize, Levels, Value)>,
}

#[derive(Clone, Default)]
struct Column {
    definitions: Vec<i16>,
    repetitions: Vec<i16>,
    /// Those that are not null.
    values: Vec<Value>,
}

#[derive(Clone, Copy, Default)]
struct Levels {
    definition: i16,
    repetition: i16,
    /// The number of lists and maps around the value.
    depth: i16,
}

impl Levels {
    /// The levels of a list's or a map's item.
    fn item(self, index: usize) -> Levels {
        let depth = self.depth + 1;
        Levels {
            definition: self.definition + 1,
            repetition: if index == 0 { self.repetition } else { depth },
            depth,
        }
    }
}

impl Columns {
    pub(super) fn new(schema: &Schema) -> Columns {
        Columns { schema: schema.clone(), columns: vec![Column::default(); width(schema)], row: Vec::new() }
    }

    /// Adds a row, and returns the memory that it takes.
    pub(super) fn push(&mut self, value: &Value) -> Result<usize> {
        self.row.clear();
        split_present(&self.schema, value, 0, Levels::default(), &mut self.row)?;
        let mut bytes = size_of_val(&self.row[..]);
        for (at, levels, value) in self.row.drain(..) {
            let column = &mut self.columns[at];
            column.definitions.push(levels.definition);
            column.repetitions.push(levels.repetition);
            if let Value::Bytes(content) = &value {
                bytes += content.len();
            }
            column.values.extend((value != Value::Null).then_some(value));
        }
        Ok(bytes)
    }

    pub(super) fn write(self, group: &mut SerializedRowGroupWriter<'_, Vec<u8>>) -> Written<()> {
        let int = |value| if let Value::Int(number) = value { Some(number) } else { None };
        let float = |value| if let Value::Float(number) = value { Some(number) } else { None };
        let bytes = |value| if let Value::Bytes(bytes) = value { Some(ByteArray::from(bytes)) } else { None };
        for column in self.columns {
            let mut writer = group.next_column()?.ok_or_else(mismatch)?;
            match writer.untyped() {
                ColumnWriter::BoolColumnWriter(typed) => {
                    column.write(typed, |value| Some(value == Value::Bool(true)))
                }
                ColumnWriter::Int32ColumnWriter(typed) => {
                    column.write(typed, |value| int(value)?.try_into().ok())
                }
                ColumnWriter::Int64ColumnWriter(typed) => column.write(typed, int),
                ColumnWriter::FloatColumnWriter(typed) => {
                    column.write(typed, |value| Some(float(value)? as f32))
                }
                ColumnWriter::DoubleColumnWriter(typed) => column.write(typed, float),
                ColumnWriter::ByteArrayColumnWriter(typed) => column.write(typed, bytes),
                _ => Err(mismatch()),
            }?;
            writer.close()?;
        }
        Ok(())
    }
}

impl Column {
    fn write<T: DataType>(
        self,
        writer: &mut ColumnWriterImpl<'_, T>,
        convert: impl Fn(Value) -> Option<T::T>,
    ) -> Written<()> {
        let values: Vec<T::T> =
            self.values.into_iter().map(convert).collect::<Option<_>>().ok_or_else(mismatch)?;
        writer.write_batch(&values, Some(&self.definitions), Some(&self.repetitions)).map(drop)
    }
}

fn mismatch() -> ParquetError {
    ParquetError::General("a column does not match its schema".into())
}

/// The number of columns that a type has.
fn width(schema: &Schema) -> usize {
    match &schema.kind {
        Kind::Array(items) => width(items),
        Kind::Map(keys, values) => width(keys) + width(values),
        Kind::Struct(fields) => fields.iter().map(|field| width(&field.schema)).sum(),
        _ => 1,
    }
}

type Row = Vec<(usize, Levels, Value)>;

/// Adds the cells of a value whose first column is `first`.
fn split(schema: &Schema, value: &Value, first: usize, mut levels: Levels, row: &mut Row) -> Result<()> {
    if schema.is_optional && *value == Value::Null {
        pad(schema, first, levels, row);
        return Ok(());
    }
    levels.definition += i16::from(schema.is_optional);
    split_present(schema, value, first, levels, row)
}

fn pad(schema: &Schema, first: usize, levels: Levels, row: &mut Row) {
    row.extend((first..first + width(schema)).map(|at| (at, levels, Value::Null)));
}

fn split_present(
    schema: &Schema,
    value: &Value,
    mut first: usize,
    levels: Levels,
    row: &mut Row,
) -> Result<()> {
    match (&schema.kind, value) {
        (Kind::Array(_), Value::Array(items)) if items.is_empty() => pad(schema, first, levels, row),
        (Kind::Map(..), Value::Map(entries)) if entries.is_empty() => pad(schema, first, levels, row),
        (Kind::Array(of), Value::Array(items)) => {
            for (index, item) in items.iter().enumerate() {
                split(of, item, first, levels.item(index), row)?;
            }
        }
        (Kind::Map(keys, values), Value::Map(entries)) => {
            for (index, (key, value)) in entries.iter().enumerate() {
                split_present(keys, key, first, levels.item(index), row)?;
                split(values, value, first + width(keys), levels.item(index), row)?;
            }
        }
        (Kind::Struct(fields), Value::Struct(values)) if fields.len() == values.len() => {
            for (field, value) in fields.iter().zip(values) {
                split(&field.schema, value, first, levels, row)
                    .map_err(|e| Error::record(format_args!("field '{}': {e}", field.name)))?;
                first += width(&field.schema);
            }
        }
        (Kind::Bytes, Value::Bytes(_)) if let Some(scale) = schema.scale() => {
            let fitting =
                value.to_decimal(scale).filter(|decimal| decimal.digits() <= precision(schema) as u64);
            let decimal = fitting.ok_or_else(|| {
                Error::record(format_args!("the decimal has more than {} digits", precision(schema)))
            })?;
            let unscaled = decimal.into_bigint_and_exponent().0;
            let cell = if precision(schema) <= INT64_DIGITS {
                Value::Int(i64::try_from(unscaled).map_err(Error::record)?)
            } else {
                // Readers refuse an empty or a padded number.
                Value::Bytes(unscaled.to_signed_bytes_be().into())
            };
            row.push((first, levels, cell));
        }
        (Kind::String, Value::String(text)) => {
            row.push((first, levels, Value::Bytes(text.as_bytes().clone())))
        }
        (kind, Value::Int(number)) if kind.holds(*number) => row.push((first, levels, value.clone())),
        (Kind::Boolean, Value::Bool(_))
        | (Kind::Float32 | Kind::Float64, Value::Float(_))
        | (Kind::Bytes, Value::Bytes(_)) => row.push((first, levels, value.clone())),
        (kind, _) => {
            return Err(Error::record(format_args!(
                "{} does not fit its schema ({})",
                value.describe(),
                kind.name()
            )));
        }
    }
    Ok(())
}
