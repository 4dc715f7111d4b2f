//! Avro's binary encoding, by `apache-avro`. The library gets only the bare types, so that it accepts every registered schema;
//! names, defaults and logical types come from our own model.

use std::{collections::BTreeMap, sync::Once};

use apache_avro::{
    reader::datum::GenericDatumReader, types::Value as Datum, writer::datum::GenericDatumWriter,
};
use ottla_schema::avro::{Avro, Kind, TypeId};
use serde::{Serialize, Serializer, ser::Error as _};
use serde_json::Value;

use super::{
    Column,
    avro_input::{DEPTH_MAX, Input},
    logical,
};
use crate::{Error, Result};

type Coders<'a> = (GenericDatumReader<'a>, GenericDatumWriter<'a>);

self_cell::self_cell! {
    struct Library {
        owner: apache_avro::Schema,
        #[covariant]
        dependent: Coders,
    }
}

pub(crate) struct AvroCodec {
    types: Avro,
    library: Library,
}

impl AvroCodec {
    pub(super) fn new(types: &Avro) -> Result<AvroCodec> {
        // The limit is global, and an application that has set it first keeps its own.
        static LIMIT: Once = Once::new();
        LIMIT.call_once(|| _ = apache_avro::util::max_decode_recursion_depth(DEPTH_MAX));
        let schema = apache_avro::Schema::parse(types.encoding().map_err(Error::schema)?.to_value())
            .map_err(Error::schema)?;
        let library = Library::try_new(schema, |schema| {
            Ok::<_, apache_avro::Error>((
                GenericDatumReader::builder(schema).build()?,
                GenericDatumWriter::builder(schema).validate(false).build()?,
            ))
        });
        Ok(AvroCodec { types: types.clone(), library: library.map_err(Error::schema)? })
    }

    pub(super) fn columns(&self) -> BTreeMap<String, Column> {
        let column = |of: &TypeId| {
            let branches = if let Kind::Union(branches) = &self.types[*of].kind {
                branches
            } else {
                std::slice::from_ref(of)
            };
            let has = |test: fn(&Kind) -> bool| branches.iter().any(|id| test(&self.types[*id].kind));
            Column {
                is_text: has(|kind| {
                    matches!(kind, Kind::String | Kind::Bytes | Kind::Fixed(_) | Kind::Enum { .. })
                }),
                is_nullable: has(|kind| matches!(kind, Kind::Null)),
            }
        };
        let root = &self.types[self.types.root()];
        let branches = if let Kind::Union(branches) = &root.kind { &branches[..] } else { &[] };
        let fields = root.fields().iter().chain(branches.iter().flat_map(|id| self.types[*id].fields()));
        fields
            .flat_map(|field| {
                field.aliases.iter().chain([&field.name]).map(|name| (name.clone(), column(&field.of)))
            })
            .collect()
    }

    pub(super) fn encode(&self, value: &Value, out: &mut Vec<u8>) -> Result<()> {
        match Input::convert(&self.types, value)? {
            // Confluent's serializers write a top-level `bytes` without its length.
            Datum::Bytes(bytes) => out.extend(bytes),
            datum => {
                _ = self.library.borrow_dependent().1.write_value_ref(out, &datum).map_err(Error::data)?
            }
        }
        Ok(())
    }

    pub(super) fn decode(&self, payload: &[u8]) -> Result<Datum> {
        if let Kind::Bytes = self.types[self.types.root()].kind {
            return Ok(Datum::Bytes(payload.into()));
        }
        let mut rest = Strict(payload);
        match self.library.borrow_dependent().0.read_value(&mut rest) {
            Ok(datum) if rest.0.is_empty() => Ok(datum),
            Ok(_) => Err(Error::data("it is longer than its Avro schema allows")),
            Err(e) => Err(Error::data(format_args!("it does not fit its Avro schema: {e}"))),
        }
    }

    pub(super) fn view<'a>(&'a self, datum: &'a Datum, has_bytes_as_text: bool) -> View<'a> {
        View { types: &self.types, of: self.types.root(), datum, has_bytes_as_text }
    }
}

/// Fails at the end of the payload, so that a truncated record is never taken for one that ends with nulls.
struct Strict<'a>(&'a [u8]);

impl std::io::Read for Strict<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
        if self.0.is_empty() && !buffer.is_empty() {
            Err(std::io::Error::other("the record is truncated"))
        } else {
            self.0.read(buffer)
        }
    }
}

/// A decoded value for serde. A union is just the value of its branch.
#[derive(Clone, Copy)]
pub(super) struct View<'a> {
    types: &'a Avro,
    of: TypeId,
    datum: &'a Datum,
    has_bytes_as_text: bool,
}

impl Serialize for View<'_> {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        let (own, inner) = (&self.types[self.of], |of, datum| View { of, datum, ..*self });
        let special = |number: &dyn ToString| number.to_string().replace("inf", "Infinity");
        match (self.datum, &own.kind) {
            (Datum::Null, _) => out.serialize_unit(),
            (Datum::Boolean(value), _) => value.serialize(out),
            (Datum::Int(value), _) => value.serialize(out),
            (Datum::Long(value), _) => value.serialize(out),
            (Datum::Float(value), _) if value.is_finite() => value.serialize(out),
            (Datum::Double(value), _) if value.is_finite() => value.serialize(out),
            (Datum::Float(value), _) => special(value).serialize(out),
            (Datum::Double(value), _) => special(value).serialize(out),
            (Datum::String(text) | Datum::Enum(_, text), _) => text.serialize(out),
            (Datum::Bytes(bytes) | Datum::Fixed(_, bytes), _) => match logical::bytes_to_text(own, bytes) {
                Some(text) => text.serialize(out),
                None if self.has_bytes_as_text => {
                    bytes.iter().copied().map(char::from).collect::<String>().serialize(out)
                }
                None => out.serialize_bytes(bytes),
            },
            (Datum::Union(at, datum), Kind::Union(branches)) => {
                inner(branches[*at as usize], &**datum).serialize(out)
            }
            (Datum::Array(items), Kind::Array(of)) => {
                out.collect_seq(items.iter().map(|item| inner(*of, item)))
            }
            (Datum::Record(outer), Kind::Map(of)) if let [(_, Datum::Array(entries))] = &outer[..] => out
                .collect_map(entries.iter().filter_map(|entry| match entry {
                    Datum::Record(pair) if let [(_, Datum::String(key)), (_, item)] = &pair[..] => {
                        Some((key, inner(*of, item)))
                    }
                    _ => None,
                })),
            (Datum::Record(values), _) => out.collect_map(
                own.fields()
                    .iter()
                    .zip(values)
                    .map(|(field, (_, datum))| (&field.name, inner(field.of, datum))),
            ),
            _ => Err(S::Error::custom(format_args!("the value is not of the type {}", own.label()))),
        }
    }
}
