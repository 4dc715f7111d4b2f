//! Generated payloads are printed and encoded again, which must give the same bytes. `prost-reflect` writes the Protobuf
//! payloads, so they also check the binary encoding. `FUZZ_SEED` chooses other cases.

#[cfg(feature = "references")]
mod avro;

use ottla_schema::SchemaType;
use prost::Message;
use prost_reflect::{DynamicMessage, Kind as Proto, MessageDescriptor, SerializeOptions, Value as Dynamic};
use rand_chacha::{
    ChaCha8Rng,
    rand_core::{Rng, SeedableRng},
};
use serde_json::{Value, json};

use super::{Subject, schema};
use crate::{Serializer, parse_json};

/// Strings that can be taken for a branch's name, a symbol, a number or a date.
const WORDS: [&str; 14] =
    ["", "A", "bytes", "map", "long", "string", "T1", "T2", "NaN", "1.50", "2013-01-01", "é", "\"\\\n", "😀"];
/// The last second of 9999.
const LAST_SECOND: i64 = 253_402_300_799;

struct Generator {
    random: ChaCha8Rng,
}

impl Generator {
    fn new() -> Generator {
        let seed = std::env::var("FUZZ_SEED").map_or(1, |seed| seed.parse().unwrap());
        Generator { random: ChaCha8Rng::seed_from_u64(seed) }
    }

    fn below(&mut self, bound: usize) -> usize {
        self.random.next_u64() as usize % bound
    }

    fn pick<T: Clone>(&mut self, options: &[T]) -> T {
        options[self.below(options.len())].clone()
    }

    fn long(&mut self) -> i64 {
        let any = self.random.next_u64() as i64 >> self.below(64);
        self.pick(&[any, any, any, 0, i64::MIN, i64::MAX, (1 << 53) + 1])
    }

    fn double(&mut self) -> f64 {
        let any = Some(f64::from_bits(self.random.next_u64())).filter(|any| any.is_finite()).unwrap_or(0.1);
        let whole = self.long() as f64;
        self.pick(&[any, any, whole, 1.5, -0.0, f32::MAX.into(), f64::NEG_INFINITY, f64::NAN])
    }

    fn float(&mut self) -> f32 {
        Some(self.double()).filter(|wide| !wide.is_nan()).map_or(f32::NAN, |wide| wide as f32)
    }

    fn proto_value(&mut self, kind: &Proto, depth: usize) -> Dynamic {
        match kind {
            Proto::Double => Dynamic::F64(self.double()),
            Proto::Float => Dynamic::F32(self.float()),
            Proto::Int32 | Proto::Sint32 | Proto::Sfixed32 => Dynamic::I32(self.long() as i32),
            Proto::Int64 | Proto::Sint64 | Proto::Sfixed64 => Dynamic::I64(self.long()),
            Proto::Uint32 | Proto::Fixed32 => Dynamic::U32(self.long() as u32),
            Proto::Uint64 | Proto::Fixed64 => Dynamic::U64(self.long() as u64),
            Proto::Bool => Dynamic::Bool(self.below(2) == 0),
            Proto::String => Dynamic::String(self.pick(&WORDS).into()),
            Proto::Bytes => Dynamic::Bytes(self.pick(&WORDS).into()),
            Proto::Enum(values) if values.name() == "NullValue" => Dynamic::EnumNumber(0),
            // Only an open enum may have a number that it does not define.
            Proto::Enum(values) if values.parent_file().syntax() == prost_reflect::Syntax::Proto2 => {
                Dynamic::EnumNumber(self.pick(&Vec::from_iter(values.values().map(|value| value.number()))))
            }
            Proto::Enum(_) => Dynamic::EnumNumber(self.pick(&[0, 1, -1, 77])),
            Proto::Message(message) => Dynamic::Message(self.message(message, depth.saturating_sub(1))),
        }
    }

    /// A map has one entry, since the library writes several in a random order.
    fn message(&mut self, of: &MessageDescriptor, depth: usize) -> DynamicMessage {
        let mut message = DynamicMessage::new(of.clone());
        let nanos = self.pick(&[0, 5_000_000, 999_999_999]);
        let fields = match of.name() {
            "Timestamp" => {
                vec![
                    (1, Dynamic::I64(self.pick(&[-62_135_596_800, 0, LAST_SECOND]))),
                    (2, Dynamic::I32(nanos)),
                ]
            }
            "Duration" => {
                let sign = self.pick(&[1, -1]);
                vec![
                    (1, Dynamic::I64(self.pick(&[0, LAST_SECOND]) * i64::from(sign))),
                    (2, Dynamic::I32(nanos * sign)),
                ]
            }
            "FieldMask" => vec![(1, Dynamic::List(vec![Dynamic::String("a.b_c".into())]))],
            "Value" => {
                let field = of.get_field(1 + self.below(if depth == 0 { 4 } else { 6 }) as u32).unwrap();
                let value = self.proto_value(&field.kind(), depth);
                let is_finite = value.as_f64().is_none_or(f64::is_finite);
                vec![(field.number(), if is_finite { value } else { Dynamic::F64(0.5) })]
            }
            "Any" => {
                let known =
                    ["M", "google.protobuf.Any", "google.protobuf.Value", "google.protobuf.Timestamp"];
                let name = self.pick(&[&known[..], &["x.Unknown", "google.protobuf.Empty", ""]].concat());
                let payload = match of.parent_pool().get_message_by_name(name) {
                    Some(inner) if 0 < depth => self.message(&inner, depth - 1).encode_to_vec(),
                    _ => self.pick(&[&b""[..], b"\xff", b"\xf8\x07\x01"]).into(),
                };
                let url = if name.is_empty() { String::new() } else { format!("type.googleapis.com/{name}") };
                vec![(1, Dynamic::String(url)), (2, Dynamic::Bytes(payload.into()))]
            }
            _ => {
                let mut fields = Vec::new();
                for field in of.fields() {
                    let kind = field.kind();
                    if self.below(of.fields().len().min(6)) != 0 || depth == 0 && kind.as_message().is_some()
                    {
                        continue;
                    }
                    let value = match kind.as_message() {
                        Some(entry) if field.is_map() => {
                            let key = self
                                .proto_value(&entry.map_entry_key_field().kind(), 0)
                                .into_map_key()
                                .unwrap();
                            Dynamic::Map(
                                [(key, self.proto_value(&entry.map_entry_value_field().kind(), depth))]
                                    .into(),
                            )
                        }
                        _ if field.is_list() => Dynamic::List(
                            (0..self.below(3)).map(|_| self.proto_value(&kind, depth)).collect(),
                        ),
                        _ => self.proto_value(&kind, depth),
                    };
                    fields.push((field.number(), value));
                }
                fields
            }
        };
        fields.into_iter().for_each(|(number, value)| message.set_field_by_number(number, value));
        for extension in of.extensions().filter(|_| nanos == 0) {
            message.set_extension(&extension, self.proto_value(&extension.kind(), 0));
        }
        message
    }

    /// JSON without white space, with sorted members and numbers of up to 57 digits.
    fn json(&mut self, depth: usize) -> String {
        let count = self.below(4);
        match self.below(if depth == 0 { 5 } else { 8 }) {
            0 => self.pick(&["null", "true", "-0", "1E+2", "\"9999-12-31\""]).into(),
            1 => json!(self.pick(&WORDS)).to_string(),
            2 => format!("{}{}", self.long() | 1, self.long().unsigned_abs()),
            3 | 4 => format!("{}.{}{}0", self.long(), self.long().unsigned_abs(), self.long().unsigned_abs()),
            5 => format!("[{}]", (0..count).map(|_| self.json(depth - 1)).collect::<Vec<_>>().join(",")),
            _ => {
                let members: Vec<_> =
                    (0..count).map(|at| format!("\"m{at}\":{}", self.json(depth - 1))).collect();
                format!("{{{}}}", members.join(","))
            }
        }
    }
}

fn assert_survives(subject: &Subject, payload: &[u8], context: &str) -> String {
    let printed = subject.print(payload).unwrap_or_else(|e| panic!("{e}: {payload:?} of {context}"));
    assert_eq!(subject.encode(&printed).as_deref(), Ok(payload), "{printed} of {context}");
    printed
}

/// A message with fields of every type, in every form.
fn proto_file(syntax: &str) -> String {
    let scalars = "double float int32 int64 uint32 uint64 sint32 sint64 fixed32 fixed64 sfixed32 sfixed64 bool string bytes E";
    let known = "Any Timestamp Duration FieldMask Value Struct ListValue DoubleValue UInt64Value BytesValue";
    let types = scalars.split(' ').chain(["M"]).map(String::from);
    let types = types.chain(known.split(' ').map(|name| format!("google.protobuf.{name}")));
    let (plain, more, extension) = match syntax {
        "proto2" => (
            "optional",
            "repeated group G = 900 { optional M m = 1; optional int32 n = 2; } extensions 1000 to 1001;",
            "extend M { optional sint32 extra = 1000; }",
        ),
        _ => ("", "optional int32 o = 900;", ""),
    };
    let fields: String = (1..)
        .zip(types)
        .map(|(n, of)| {
            let key = ["string", "bool", "sint64", "fixed32"][n % 4];
            format!("{plain} {of} one_{n} = {n}; repeated {of} list_{n} = 1{n:02}; map<{key}, {of}> map_{n} = 2{n:02};")
        })
        .collect();
    let imports = ["any", "duration", "field_mask", "struct", "timestamp", "wrappers"]
        .map(|name| format!("import 'google/protobuf/{name}.proto';"));
    format!(
        "syntax = '{syntax}'; {} message M {{ {fields} oneof choice {{ string s = 800; M m = 801; }} {more} }}
         enum E {{ ZERO = 0; ONE = 1; }} {extension}",
        imports.concat()
    )
}

#[test]
fn protobuf_survives_a_round_trip() {
    let (mut generator, mut compared) = (Generator::new(), 0);
    let options = SerializeOptions::new()
        .use_proto_field_name(true)
        .stringify_64_bit_integers(false)
        .skip_default_fields(false);
    for syntax in ["proto2", "proto3"] {
        let subject = Subject::new(SchemaType::Protobuf, &proto_file(syntax));
        let of = subject.0.protobuf().unwrap().0.messages().next().unwrap();
        for round in 0..300 {
            let payload = generator.message(&of, round % 4).encode_to_vec();
            let printed = assert_survives(&subject, &payload, syntax);
            // The library cannot print every `Any`, and prints null for a wrapped float that is not finite.
            let (decoded, mut text) = (
                DynamicMessage::decode(of.clone(), &*payload).unwrap(),
                serde_json::Serializer::new(Vec::new()),
            );
            if !["@value", "NaN", "Infinity"].iter().any(|word| printed.contains(word))
                && decoded.serialize_with_options(&mut text, &options).is_ok()
            {
                assert_eq!(
                    printed.parse::<Value>().unwrap(),
                    serde_json::from_slice::<Value>(&text.into_inner()).unwrap()
                );
                compared += 1;
            }
        }
    }
    assert!(50 < compared, "{compared} messages were compared with the library's JSON");
}

#[test]
fn json_survives_a_round_trip() {
    let text = r##"{"items":{"$ref":"#"},"additionalProperties":{"$ref":"#"}}"##;
    let (mut generator, subject) = (Generator::new(), Subject::new(SchemaType::Json, text));
    let serializer = Serializer::new(1, &schema(SchemaType::Json, text)).unwrap();
    for _ in 0..2_000 {
        let value = generator.json(3);
        assert_eq!(assert_survives(&subject, value.as_bytes(), text), value);
        // This is the way of rows, keys and `--drop-unknown`.
        let stored = serializer.serialize_exact(&parse_json(value.as_bytes()).unwrap()).unwrap();
        assert_eq!(str::from_utf8(&stored[5..]), Ok(&*value));
    }
}
