//! Translates between Connect's schemas and Avro's.

use std::sync::Arc;

use ottla_connect::{
    Result,
    data::{DATE, DECIMAL, Field, Kind, Schema, TIME, TIMESTAMP},
    json::Dialect,
};
use ottla_schema::{
    avro::{self, Avro, TypeId},
    json::Json,
};

use crate::{
    DEPTH_MAX, TYPES_MAX,
    decimals::{Digits, PRECISION_MAX, set_parameter, stated_precision},
    json_text,
    names::{identifier, number, object, read_attributes, require_text_keys, write_attributes},
    times::Temporal,
};

/// Avro needs a precision, and Connect's decimals need not have one.
const PRECISION: i64 = 64;

/// The schema for a registry. As with Confluent's converter, only Connect's own dates and times have a logical type.
///
/// Subjects have versions with this text, so a change would add versions, and stop sources that may not register any.
pub(crate) fn write(schema: &Schema) -> Result<String> {
    write_with(schema, |own| {
        Temporal::of(own).filter(|_| matches!(own.name.as_deref(), Some(DATE | TIME | TIMESTAMP)))
    })
}

/// `temporal` chooses the dates and times that get a logical type, which does not change their encoding.
pub(crate) fn write_with(schema: &Schema, temporal: fn(&Schema) -> Option<Temporal>) -> Result<String> {
    Ok(Writer { records: Vec::new(), temporal }.union(schema)?.to_string())
}

struct Writer {
    /// The records that have been defined, each with its fields.
    records: Vec<(String, Kind)>,
    temporal: fn(&Schema) -> Option<Temporal>,
}

impl Writer {
    /// An Avro default has the type of a union's first branch.
    fn union(&mut self, schema: &Schema) -> Result<Json> {
        let (own, null) = (self.bare(schema)?, "null".into());
        Ok(match (schema.is_optional, default_of(schema)) {
            (false, _) => own,
            (true, Some(_)) => Json::Array(vec![own, null]),
            (true, None) => Json::Array(vec![null, own]),
        })
    }

    fn bare(&mut self, schema: &Schema) -> Result<Json> {
        let of = |name: &str| object([("type", name.into())]);
        let mut out = match &schema.kind {
            Kind::Int8 | Kind::Int16 => {
                object([("type", "int".into()), ("connect.type", schema.kind.name().into())])
            }
            Kind::Int32 => of("int"),
            Kind::Int64 => of("long"),
            Kind::Array(items) => object([("type", "array".into()), ("items", self.union(items)?)]),
            Kind::Map(keys, values) => object([
                ("type", "map".into()),
                ("values", require_text_keys(keys).and_then(|()| self.union(values))?),
            ]),
            Kind::Struct(fields) => {
                let mut name = schema
                    .name
                    .as_deref()
                    .unwrap_or("io.confluent.connect.avro.ConnectDefault")
                    .split('.')
                    .map(identifier)
                    .collect::<Vec<_>>()
                    .join(".");
                while let Some((_, kind)) = self.records.iter().find(|(known, _)| *known == name) {
                    if *kind == schema.kind {
                        return Ok((&*name).into());
                    }
                    name.push('_');
                }
                self.records.push((name.clone(), schema.kind.clone()));
                let fields = fields.iter().map(|field| self.field(field)).collect::<Result<_>>()?;
                object([
                    ("type", "record".into()),
                    ("name", (&*name).into()),
                    ("fields", Json::Array(fields)),
                ])
            }
            kind => of(kind.name()),
        };
        let digits = Digits::of(schema, PRECISION)?;
        // Confluent's converter takes the scale from the parameters, so they must not keep a negative one.
        let rescaled =
            digits.filter(|_| has_negative_scale(schema)).map(|digits| digits.stated_in(schema.clone()));
        write_attributes(rescaled.as_ref().unwrap_or(schema), "connect.name", &mut out);
        if let Some(name) = (self.temporal)(schema).and_then(Temporal::avro_name) {
            out.extend(object([("logicalType", name.into())]));
        }
        if let Some(Digits { precision, scale }) = digits {
            out.extend(object([
                ("logicalType", "decimal".into()),
                ("precision", number(precision)),
                ("scale", number(scale)),
            ]));
        }
        Ok(if out.len() == 1 { out[0].clone() } else { out.into() })
    }

    fn field(&mut self, field: &Field) -> Result<Json> {
        let mut out = object([("name", (&*field.name).into()), ("type", self.union(&field.schema)?)]);
        out.extend(
            default_of(&field.schema)
                .or(field.schema.is_optional.then_some(Json::Null))
                .map(|default| ("default".into(), default)),
        );
        Ok(out.into())
    }
}

/// Avro has no such decimal, so its values are written with the scale 0.
fn has_negative_scale(schema: &Schema) -> bool {
    schema.scale().is_some_and(|scale| scale < 0)
}

/// Only the defaults of primitive types are kept, and only if their bytes keep their meaning.
fn default_of(schema: &Schema) -> Option<Json> {
    if has_negative_scale(schema) {
        return None;
    }
    let (mut text, mut dialect) = (Vec::new(), Dialect::default());
    dialect.has_latin1_bytes = true;
    let default = schema.default.as_ref().filter(|_| Kind::primitive(schema.kind.name()).is_some())?;
    dialect.write(Some(&Schema::new(schema.kind.clone())), default, &mut text).ok()?;
    str::from_utf8(&text).ok()?.parse().ok()
}

pub(crate) fn read(types: &Avro) -> Schema {
    Reader { types, path: Vec::new(), count: 0 }.read(types.root())
}

struct Reader<'a> {
    types: &'a Avro,
    path: Vec<TypeId>,
    count: usize,
}

impl Reader<'_> {
    fn read(&mut self, id: TypeId) -> Schema {
        self.count += 1;
        if self.path.contains(&id) || DEPTH_MAX < self.path.len() || TYPES_MAX < self.count {
            return json_text();
        }
        self.path.push(id);
        let schema = self.translate(&self.types[id]);
        self.path.pop();
        schema
    }

    fn translate(&mut self, own: &avro::Type) -> Schema {
        let (text, digits) = (
            |name| own.properties.get(name).and_then(Json::as_str),
            |name| own.properties.get(name).and_then(Json::number::<i64>),
        );
        let (logical, scale) = (text("logicalType").unwrap_or_default(), digits("scale").unwrap_or(0));
        let precision = digits("precision").unwrap_or(0);
        let is_decimal = logical == "decimal"
            && (1..=PRECISION_MAX).contains(&precision)
            && (0..=precision).contains(&scale);
        let kind = match &own.kind {
            avro::Kind::Union(branches) => {
                let others: Vec<_> =
                    branches.iter().filter(|id| !matches!(self.types[**id].kind, avro::Kind::Null)).collect();
                let [only] = others[..] else { return json_text() };
                let schema = self.read(*only);
                return if branches.len() == 1 { schema } else { schema.optional() };
            }
            avro::Kind::Null => return json_text(),
            avro::Kind::Bytes | avro::Kind::Fixed(_) if is_decimal => {
                let mut schema = read_attributes(Schema::decimal(scale), "", &own.properties);
                // A converter, Ottla's or Confluent's, writes this precision for a decimal that has none.
                if precision == PRECISION
                    && text("connect.name") == Some(DECIMAL)
                    && stated_precision(&schema).is_none()
                {
                    set_parameter(&mut schema, "scale", scale);
                    return schema;
                }
                return Digits { precision, scale }.stated_in(schema);
            }
            avro::Kind::Fixed(16) | avro::Kind::String if logical == "uuid" => {
                return Schema::logical(Kind::String, "io.debezium.data.Uuid");
            }
            avro::Kind::Bytes | avro::Kind::Fixed(_) => Kind::Bytes,
            avro::Kind::Boolean => Kind::Boolean,
            avro::Kind::Int => text("connect.type").and_then(Kind::primitive).unwrap_or(Kind::Int32),
            avro::Kind::Long => Kind::Int64,
            avro::Kind::Float => Kind::Float32,
            avro::Kind::Double => Kind::Float64,
            avro::Kind::String | avro::Kind::Enum { .. } => Kind::String,
            avro::Kind::Array(of) => Kind::Array(self.read(*of).into()),
            avro::Kind::Map(of) => Kind::Map(Schema::new(Kind::String).into(), self.read(*of).into()),
            avro::Kind::Record { fields, .. } => Kind::Struct(
                fields.iter().map(|field| Field::new(&*field.name, Arc::new(self.read(field.of)))).collect(),
            ),
        };
        let plain = Schema { name: own.name.as_ref().map(ToString::to_string), ..Schema::new(kind) };
        let schema = read_attributes(plain, "connect.name", &own.properties);
        match Temporal::from_avro(logical) {
            Some(temporal) => temporal.applied_to(schema),
            None => schema,
        }
    }
}
