//! A Parquet file with one row group, and the translation of Connect's schemas to Parquet's.

use std::sync::Arc;

use ottla_connect::{
    Error, Result,
    connectors::{Codec, FileWriter},
    data::{Field, Kind, Schema, Value},
};
use parquet::{
    basic::{Compression, LogicalType, Repetition, TimeUnit, Type as Physical},
    errors::{ParquetError, Result as Built},
    file::{properties::WriterProperties, writer::SerializedFileWriter},
    schema::types::{Type, TypePtr},
};

use super::columns::{Columns, INT32_DIGITS, INT64_DIGITS, precision};
use crate::times::{Temporal, Unit};

pub(super) struct ParquetFile {
    root: TypePtr,
    columns: Columns,
    compression: Compression,
}

impl ParquetFile {
    pub(super) fn new(schema: &Schema, codec: Codec) -> Result<ParquetFile> {
        let Kind::Struct(fields) = &schema.kind else {
            return Err(Error::record(
                "Parquet needs a value with named fields: check value.converter, or use HoistField$Value",
            ));
        };
        let root = members(fields)
            .and_then(|fields| Type::group_type_builder("record").with_fields(fields).build())
            .map_err(Error::record)?;
        let compression = match codec {
            Codec::None => Compression::UNCOMPRESSED,
            Codec::Deflate => Compression::GZIP(Default::default()),
            Codec::Snappy => Compression::SNAPPY,
            Codec::Zstd => Compression::ZSTD(Default::default()),
        };
        Ok(ParquetFile { root: Arc::new(root), columns: Columns::new(schema), compression })
    }

    fn write(self) -> Built<Vec<u8>> {
        let properties = WriterProperties::builder().set_compression(self.compression).build();
        let mut file = SerializedFileWriter::new(Vec::new(), self.root, Arc::new(properties))?;
        let mut group = file.next_row_group()?;
        self.columns.write(&mut group)?;
        group.close()?;
        file.into_inner()
    }
}

impl FileWriter for ParquetFile {
    fn push(&mut self, value: &Value) -> Result<usize> {
        self.columns.push(value)
    }

    fn finish(self: Box<Self>) -> Result<Vec<u8>> {
        self.write().map_err(Error::task)
    }
}

fn members(fields: &[Field]) -> Built<Vec<TypePtr>> {
    if fields.is_empty() {
        return Err(ParquetError::General("a struct needs at least one field".into()));
    }
    fields.iter().map(|field| translate(&field.name, &field.schema)).collect()
}

fn group(
    name: &str,
    repetition: Repetition,
    logical: Option<LogicalType>,
    fields: Vec<TypePtr>,
) -> Built<TypePtr> {
    Type::group_type_builder(name)
        .with_repetition(repetition)
        .with_logical_type(logical)
        .with_fields(fields)
        .build()
        .map(Arc::new)
}

fn translate(name: &str, schema: &Schema) -> Built<TypePtr> {
    let repetition = if schema.is_optional { Repetition::OPTIONAL } else { Repetition::REQUIRED };
    let repeated = |logical, inner, fields| {
        group(name, repetition, Some(logical), vec![group(inner, Repetition::REPEATED, None, fields)?])
    };
    let primitive = |physical| Type::primitive_type_builder(name, physical).with_repetition(repetition);
    let (physical, logical) = match (&schema.kind, Temporal::of(schema).map(logical_type)) {
        (Kind::Struct(fields), _) => return group(name, repetition, None, members(fields)?),
        (Kind::Array(items), _) => {
            return repeated(LogicalType::List, "list", vec![translate("element", items)?]);
        }
        (Kind::Map(keys, values), _) => {
            let key = translate("key", &Schema { is_optional: false, ..Schema::clone(keys) })?;
            return repeated(LogicalType::Map, "key_value", vec![key, translate("value", values)?]);
        }
        (Kind::Bytes, _) if let Some(scale) = schema.scale() => {
            let scale = scale as i32;
            let digits = precision(schema);
            let physical = if digits <= INT32_DIGITS {
                Physical::INT32
            } else if digits <= INT64_DIGITS {
                Physical::INT64
            } else {
                Physical::BYTE_ARRAY
            };
            let decimal = primitive(physical).with_logical_type(Some(LogicalType::decimal(scale, digits)));
            return decimal.with_scale(scale).with_precision(digits).build().map(Arc::new);
        }
        (Kind::Bytes, _) => (Physical::BYTE_ARRAY, None),
        (Kind::String, _) => (Physical::BYTE_ARRAY, Some(LogicalType::String)),
        (Kind::Boolean, _) => (Physical::BOOLEAN, None),
        (Kind::Float32, _) => (Physical::FLOAT, None),
        (Kind::Float64, _) => (Physical::DOUBLE, None),
        (Kind::Int8 | Kind::Int16 | Kind::Int32, logical) => (Physical::INT32, logical),
        (Kind::Int64, logical) => (Physical::INT64, logical),
    };
    primitive(physical).with_logical_type(logical).build().map(Arc::new)
}

/// The flag of a time or a timestamp is `isAdjustedToUTC`. A reader converts such values to its own time zone.
fn logical_type(temporal: Temporal) -> LogicalType {
    let unit_of = |unit: Unit| match unit {
        Unit::Millis => TimeUnit::MILLIS,
        Unit::Micros => TimeUnit::MICROS,
        Unit::Nanos => TimeUnit::NANOS,
    };
    match temporal {
        Temporal::Date => LogicalType::Date,
        Temporal::MilliTime => LogicalType::time(false, TimeUnit::MILLIS),
        Temporal::MicroTime => LogicalType::time(false, TimeUnit::MICROS),
        Temporal::Instant(unit) => LogicalType::timestamp(true, unit_of(unit)),
        Temporal::Local(unit) => LogicalType::timestamp(false, unit_of(unit)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::decimals::Digits;

    #[test]
    fn a_short_decimal_is_stored_as_an_integer() {
        for (precision, physical) in
            [(9, Physical::INT32), (10, Physical::INT64), (18, Physical::INT64), (19, Physical::BYTE_ARRAY)]
        {
            let decimal = Digits { precision, scale: 0 }.stated_in(Schema::decimal(0));
            assert_eq!(translate("price", &decimal).unwrap().get_physical_type(), physical);
            let schema = Schema::new(Kind::Struct(vec![Field::new("price", decimal)]));
            let mut file = ParquetFile::new(&schema, Codec::None).unwrap();
            let nines = |count: i64| {
                Value::Struct(vec![Value::decimal(&format!("-{}", "9".repeat(count as usize)), 0).unwrap()])
            };
            file.push(&nines(precision)).unwrap();
            assert!(file.push(&nines(precision + 1)).is_err());
            file.write().unwrap();
        }
    }

    #[test]
    fn only_instants_are_adjusted_to_utc() {
        let debezium = |kind: Kind, name: &str| Schema::logical(kind, &format!("io.debezium.time.{name}"));
        for (schema, expected) in [
            (debezium(Kind::Int32, "Date"), LogicalType::Date),
            (debezium(Kind::Int64, "MicroTime"), LogicalType::time(false, TimeUnit::MICROS)),
            (debezium(Kind::Int64, "Timestamp"), LogicalType::timestamp(false, TimeUnit::MILLIS)),
            (debezium(Kind::Int64, "MicroTimestamp"), LogicalType::timestamp(false, TimeUnit::MICROS)),
            (Temporal::Instant(Unit::Millis).schema(), LogicalType::timestamp(true, TimeUnit::MILLIS)),
            (Temporal::Instant(Unit::Nanos).schema(), LogicalType::timestamp(true, TimeUnit::NANOS)),
        ] {
            let column = translate("at", &schema).unwrap();
            assert_eq!(column.get_basic_info().logical_type_ref(), Some(&expected));
        }
    }
}
