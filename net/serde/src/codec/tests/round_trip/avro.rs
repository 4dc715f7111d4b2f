//! Round trips of Avro. `apache-avro` writes the payloads, so they also check the binary encoding.

use apache_avro::{types::Value as Datum, writer::datum::GenericDatumWriter};
use ottla_schema::{
    SchemaType,
    avro::{Avro, Kind, TypeId},
};
use serde_json::{Value, json};

use super::{Generator, Subject, WORDS, assert_survives, schema};

impl Generator {
    fn bytes(&mut self, length: usize) -> Vec<u8> {
        (0..length).map(|_| self.below(256) as u8).collect()
    }

    /// `count` numbers the types, so that their names differ.
    fn avro_type(&mut self, depth: usize, may_be_union: bool, count: &mut usize) -> Value {
        *count += 1;
        let name = format!("{}T{}", self.pick(&["", "", "a."]), count);
        match self.below(if depth == 0 { 13 } else { 24 }) {
            at @ 0..8 => json!(["null", "boolean", "int", "long", "float", "double", "bytes", "string"][at]),
            8 => json!({ "type": "enum", "name": name, "symbols": ["A", "NaN", "long"] }),
            9 => json!({ "type": "fixed", "name": name, "size": self.below(3) }),
            10 => {
                json!({ "type": "bytes", "logicalType": "decimal", "precision": 39, "scale": self.below(20) })
            }
            11 => json!({ "type": "fixed", "name": name, "size": 16, "logicalType": "uuid" }),
            12 => self.pick(&[
                json!({ "type": "int", "logicalType": "date" }),
                json!({ "type": "long", "logicalType": "timestamp-micros" }),
            ]),
            13 => json!({ "type": "array", "items": self.avro_type(depth - 1, true, count) }),
            14..16 => json!({ "type": "map", "values": self.avro_type(depth - 1, true, count) }),
            19.. if may_be_union => {
                let mut branches: Vec<Value> = Vec::new();
                for _ in 0..2 + self.below(6) {
                    let branch = self.avro_type(depth - 1, false, count);
                    let label = |of: &Value| of.get("name").or(of.get("type")).unwrap_or(of).clone();
                    if branches.iter().all(|other| label(other) != label(&branch)) {
                        branches.push(branch);
                    }
                }
                branches.into()
            }
            _ => {
                let names = self.pick(&[&[][..], &["id"], &["id"], &["long"], &["T2"], &["id", "bytes"]]);
                let fields: Vec<_> = names
                    .iter()
                    .map(|name| json!({ "name": name, "type": self.avro_type(depth - 1, true, count) }))
                    .collect();
                json!({ "type": "record", "name": name, "fields": fields })
            }
        }
    }

    /// A value for the schema that [`Avro::encoding`] gives.
    fn datum(&mut self, types: &Avro, of: TypeId) -> Datum {
        let (own, count) = (&types[of], self.below(3));
        match (&own.kind, own.properties.get("logicalType").and_then(|name| name.as_str())) {
            (Kind::Null, _) => Datum::Null,
            (Kind::Boolean, _) => Datum::Boolean(count == 0),
            (Kind::Int, Some("date")) => Datum::Int(self.pick(&[-719_162, 0, 15_706, 2_932_896])),
            (Kind::Int, _) => Datum::Int(self.long() as i32),
            (Kind::Long, _) => Datum::Long(self.long()),
            (Kind::Float, _) => Datum::Float(self.float()),
            (Kind::Double, _) => Datum::Double(self.double()),
            (Kind::Bytes, Some("decimal")) => {
                let unscaled = i128::from(self.long()) * i128::from(self.long());
                Datum::Bytes(bigdecimal::num_bigint::BigInt::from(unscaled).to_signed_bytes_be())
            }
            (Kind::Bytes, _) if count == 0 => Datum::Bytes(self.pick(&WORDS).into()),
            (Kind::Bytes, _) => Datum::Bytes(self.bytes(count)),
            (Kind::String, _) => Datum::String(self.pick(&WORDS).into()),
            (Kind::Fixed(size), _) => Datum::Fixed(*size, self.bytes(*size)),
            (Kind::Enum { symbols, .. }, _) => Datum::Enum(count as u32, symbols[count].clone()),
            (Kind::Array(of), _) => Datum::Array((0..count).map(|_| self.datum(types, *of)).collect()),
            (Kind::Map(of), _) => {
                let keys: std::collections::BTreeSet<_> = (0..count).map(|_| self.pick(&WORDS)).collect();
                let entries = keys.into_iter().map(|key| {
                    Datum::Record(vec![("key".into(), key.into()), ("value".into(), self.datum(types, *of))])
                });
                Datum::Record(vec![("entries".into(), Datum::Array(entries.collect()))])
            }
            (Kind::Union(branches), _) => {
                let at = self.below(branches.len());
                Datum::Union(at as u32, self.datum(types, branches[at]).into())
            }
            (Kind::Record { fields, .. }, _) => Datum::Record(
                fields.iter().map(|field| (field.name.clone(), self.datum(types, field.of))).collect(),
            ),
        }
    }
}

#[test]
fn avro_survives_a_round_trip() {
    let (mut generator, mut named) = (Generator::new(), 0);
    for _ in 0..600 {
        let text = json!({ "type": "array", "items": generator.avro_type(3, true, &mut 0) }).to_string();
        let (parsed, subject) = (schema(SchemaType::Avro, &text), Subject::new(SchemaType::Avro, &text));
        let types = parsed.as_avro().unwrap();
        let reference = apache_avro::Schema::parse(types.encoding().unwrap().to_value()).unwrap();
        let writer = GenericDatumWriter::builder(&reference).validate(false).build().unwrap();
        for _ in 0..20 {
            let mut payload = Vec::new();
            writer.write_value_ref(&mut payload, &generator.datum(types, types.root())).unwrap();
            named += assert_survives(&subject, &payload, &text).matches("{\"float\":").count();
        }
    }
    assert!(0 < named, "some branches needed their names");
}
