//! Encodes a JSON value as a Protobuf message. Fields and the keys of maps are in order, so equal values have equal bytes.

use std::collections::BTreeSet;

use base64::{
    Engine, alphabet,
    engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig},
};
use ottla_schema::{
    abridged,
    json::{Json, Object},
};
use prost::{
    Message,
    encoding::{WireType, encode_key, encode_varint},
};
use prost_reflect::{DynamicMessage, Kind, MessageDescriptor, Syntax};

use super::model::{self, DEPTH_MAX, Field, RAW_KEY, Shape, TYPE_KEY};
use crate::codec::{
    input,
    misfit::{Misfit, shown},
    number,
};

type Fitted = Result<(), Misfit>;

/// Connect's converter relies on this form to leave the value out of its log.
fn mismatch(value: &Json, why: impl std::fmt::Display) -> Misfit {
    Misfit::because(format_args!("{} does not fit: {why}", shown(value)))
}

fn expected(kind: &Kind) -> String {
    match kind {
        Kind::Enum(values) => format!("expected a value of {}", values.full_name()),
        Kind::Bytes => "expected Base64".into(),
        Kind::Float | Kind::Double => {
            format!("expected {kind:?}, and a whole number is rounded only if it ends in .0")
        }
        _ => format!("expected {kind:?}"),
    }
}

/// Takes both alphabets, with or without padding.
fn base64(value: &Json) -> Option<Vec<u8>> {
    const CONFIG: GeneralPurposeConfig = GeneralPurposeConfig::new()
        .with_decode_allow_trailing_bits(true)
        .with_decode_padding_mode(DecodePaddingMode::Indifferent);
    static ENGINES: [GeneralPurpose; 2] =
        [GeneralPurpose::new(&alphabet::STANDARD, CONFIG), GeneralPurpose::new(&alphabet::URL_SAFE, CONFIG)];
    ENGINES.iter().find_map(|engine| engine.decode(value.as_str()?).ok())
}

/// The bits of a number, a boolean or an enum. A number may be in a string.
fn bits(kind: &Kind, value: &Json) -> Option<u64> {
    let zigzag = |number: i64| ((number << 1) ^ (number >> 63)) as u64;
    let text = match (kind, value) {
        (Kind::Bool, Json::Bool(value)) => return Some((*value).into()),
        (Kind::Enum(_), Json::Null) if model::has_null(kind) => return Some(0),
        (Kind::Enum(values), Json::String(name)) => {
            return Some(values.get_value_by_name(name)?.number() as u64);
        }
        (_, Json::Number(text) | Json::String(text)) => text,
        _ => return None,
    };
    Some(match kind {
        Kind::Double => number::float::<f64>(text)?.to_bits(),
        Kind::Float => number::float::<f32>(text)?.to_bits().into(),
        // The enums of proto2 are closed: a reader would drop another number.
        Kind::Enum(values) if values.parent_file().syntax() == prost_reflect::Syntax::Proto2 => {
            values.get_value(number::integer(text)?)?.number() as u64
        }
        Kind::Int32 | Kind::Sfixed32 | Kind::Enum(_) => number::integer::<i32>(text)? as u64,
        Kind::Int64 | Kind::Sfixed64 => number::integer::<i64>(text)? as u64,
        Kind::Uint32 | Kind::Fixed32 => number::integer::<u32>(text)?.into(),
        Kind::Uint64 | Kind::Fixed64 => number::integer(text)?,
        Kind::Sint32 => zigzag(number::integer::<i32>(text)?.into()),
        Kind::Sint64 => zigzag(number::integer(text)?),
        _ => return None,
    })
}

pub(super) struct Writer<'a> {
    out: &'a mut Vec<u8>,
    /// The length of the names of fields and enum values that the decoder will print.
    name_bytes: usize,
}

impl Writer<'_> {
    /// Returns the length of the names that the decoder will print.
    pub(super) fn root(
        message: &MessageDescriptor,
        value: &Json,
        out: &mut Vec<u8>,
    ) -> Result<usize, Misfit> {
        let mut writer = Writer { out, name_bytes: 0 };
        writer.message(message, value, 0).map(|()| writer.name_bytes)
    }

    /// Puts a length in front of what `write` writes.
    fn with_length(&mut self, write: impl FnOnce(&mut Self) -> Fitted) -> Fitted {
        let start = self.out.len();
        write(self)?;
        let end = self.out.len();
        encode_varint((end - start) as u64, self.out);
        let prefix = self.out.len() - end;
        self.out[start..].rotate_right(prefix);
        Ok(())
    }

    fn bytes(&mut self, bytes: &[u8]) {
        encode_varint(bytes.len() as u64, self.out);
        self.out.extend_from_slice(bytes);
    }

    fn check_depth(depth: usize) -> Fitted {
        if DEPTH_MAX < depth {
            return Err(Misfit::because(format_args!(
                "the messages are nested deeper than {DEPTH_MAX} levels"
            )));
        }
        Ok(())
    }

    fn message(&mut self, message: &MessageDescriptor, value: &Json, depth: usize) -> Fitted {
        Self::check_depth(depth)?;
        match (Shape::of(message), value) {
            (Shape::Object, Json::Object(members)) => self.members(message, members.iter().collect(), depth),
            (Shape::Any, Json::Object(members)) => self.any(message, members, depth),
            (Shape::Object | Shape::Any, _) => Err(mismatch(value, "expected an object")),
            (Shape::Wrapper(field), _) => self.field(&field, value, depth),
            // The library would store the second before it.
            (Shape::Text, Json::String(text)) if text.contains(":60") => {
                Err(mismatch(value, "it has a leap second"))
            }
            (Shape::Text, _) => self.text(message, value),
            (Shape::Value, _) => {
                let number = match value {
                    Json::Null => 1,
                    Json::Number(_) => 2,
                    Json::String(_) => 3,
                    Json::Bool(_) => 4,
                    Json::Object(_) => 5,
                    Json::Array(_) => 6,
                };
                let field = Field::numbered(message, number);
                self.field(
                    &field.ok_or_else(|| mismatch(value, "the schema has no field for it"))?,
                    value,
                    depth,
                )
            }
        }
    }

    fn members(
        &mut self,
        message: &MessageDescriptor,
        members: Vec<(&String, &Json)>,
        depth: usize,
    ) -> Fitted {
        let (mut given, mut oneofs) = (Vec::with_capacity(members.len()), BTreeSet::new());
        for (name, value) in members {
            let field = Field::named(message, name).ok_or_else(|| {
                Misfit::because(format_args!("the schema has no field '{}'", abridged(name, 200)))
            })?;
            if *value == Json::Null && (field.is_list() || !model::has_null(&field.kind())) {
                continue;
            }
            if let Field::Own(own) = &field
                && let Some(oneof) = own.containing_oneof().filter(|oneof| 1 < oneof.fields().len())
                && !oneofs.insert(oneof.path().last().copied())
            {
                return Err(Misfit::because(format_args!(
                    "the oneof '{}' has more than one value",
                    oneof.name()
                )));
            }
            given.push((field, name, value));
        }
        given.sort_by_key(|(field, ..)| field.number());
        if let Some(pair) = given.windows(2).find(|pair| pair[0].0.number() == pair[1].0.number()) {
            return Err(Misfit::because(format_args!(
                "'{}' and '{}' are the same field",
                pair[0].1, pair[1].1
            )));
        }
        let is_given = |number| given.binary_search_by_key(&number, |(field, ..)| field.number()).is_ok();
        if message.parent_file().syntax() != Syntax::Proto3
            && let Some(field) =
                message.fields().find(|field| field.is_required() && !is_given(field.number()))
        {
            return Err(Misfit::because(format_args!(
                "the required field '{}' has no value",
                field.full_name()
            )));
        }
        given.iter().try_for_each(|(field, name, value)| {
            self.name_bytes += field.name().len();
            self.field(field, value, depth).map_err(|misfit| misfit.within(name))
        })
    }

    fn field(&mut self, field: &Field, value: &Json, depth: usize) -> Fitted {
        match (field.map_entry(), value) {
            (Some(pair), Json::Object(members)) => self.map(field.number(), pair, members, depth + 1),
            (Some(_), _) => Err(mismatch(value, "expected an object")),
            (None, Json::Array(items)) if field.is_packed() && field.is_list() && !items.is_empty() => {
                encode_key(field.number(), WireType::LengthDelimited, self.out);
                let kind = field.kind();
                self.with_length(|this| {
                    (0..)
                        .zip(items)
                        .try_for_each(|(at, item)| this.scalar(&kind, item).map_err(|e| e.within(at)))
                })
            }
            (None, Json::Array(items)) if field.is_list() => (0..)
                .zip(items)
                .try_for_each(|(at, item)| self.single(field, item, depth).map_err(|e| e.within(at))),
            (None, _) if field.is_list() => Err(mismatch(value, "expected an array")),
            (None, _) => self.single(field, value, depth),
        }
    }

    fn map(&mut self, number: u32, [key, value]: [Field; 2], members: &Object, depth: usize) -> Fitted {
        input::by_name(members).into_iter().try_for_each(|(name, item)| {
            Self::check_depth(depth)?;
            let name_as_value = match name.parse() {
                Ok(flag) if key.kind() == Kind::Bool => Json::Bool(flag),
                _ => Json::String(name.clone()),
            };
            encode_key(number, WireType::LengthDelimited, self.out);
            self.with_length(|this| {
                this.single(&key, &name_as_value, depth).and_then(|()| this.single(&value, item, depth))
            })
            .map_err(|misfit| misfit.within(name))
        })
    }

    /// Writes a value with its key, unless it is a default that readers assume.
    fn single(&mut self, field: &Field, value: &Json, depth: usize) -> Fitted {
        let start = self.out.len();
        encode_key(field.number(), field.wire_type(), self.out);
        let after_key = self.out.len();
        match field.kind() {
            Kind::Message(message) if field.is_group() => {
                self.message(&message, value, depth + 1)?;
                encode_key(field.number(), WireType::EndGroup, self.out);
            }
            Kind::Message(message) => self.with_length(|this| this.message(&message, value, depth + 1))?,
            kind => {
                self.scalar(&kind, value)?;
                let is_implied = !field.is_list() && !field.has_presence();
                if is_implied && self.out[after_key..].iter().all(|byte| *byte == 0) {
                    self.out.truncate(start);
                }
            }
        }
        Ok(())
    }

    fn scalar(&mut self, kind: &Kind, value: &Json) -> Fitted {
        let misfit = || mismatch(value, expected(kind));
        match kind {
            Kind::String => self.bytes(value.as_str().ok_or_else(misfit)?.as_bytes()),
            Kind::Bytes => self.bytes(&base64(value).ok_or_else(misfit)?),
            _ => {
                let bits = bits(kind, value).ok_or_else(misfit)?;
                if let Some(value) = kind.as_enum().and_then(|values| values.get_value(bits as i32)) {
                    self.name_bytes += value.name().len();
                }
                match kind.wire_type() {
                    WireType::ThirtyTwoBit => self.out.extend((bits as u32).to_le_bytes()),
                    WireType::SixtyFourBit => self.out.extend(bits.to_le_bytes()),
                    _ => encode_varint(bits, self.out),
                }
            }
        }
        Ok(())
    }

    fn text(&mut self, message: &MessageDescriptor, value: &Json) -> Fitted {
        let text = value.as_str().ok_or_else(|| mismatch(value, "expected a string"))?;
        // The library would truncate the fraction.
        let fraction =
            text.split_once('.').map_or("", |(_, rest)| rest).bytes().take_while(u8::is_ascii_digit);
        if fraction.skip(9).any(|digit| digit != b'0') {
            return Err(mismatch(value, "it is finer than a nanosecond"));
        }
        let parsed = DynamicMessage::deserialize(message.clone(), serde_json::Value::from(text));
        parsed.map_err(|e| mismatch(value, e))?.encode(self.out).map_err(Misfit::because)
    }

    fn any(&mut self, any: &MessageDescriptor, members: &Object, depth: usize) -> Fitted {
        if members.is_empty() {
            return Ok(());
        }
        let url = members.get(TYPE_KEY).and_then(Json::as_str);
        let url = url.ok_or_else(|| {
            Misfit::because(format_args!("an Any needs the URL of its type in '{TYPE_KEY}'"))
        })?;
        if !url.is_empty() {
            encode_key(1, WireType::LengthDelimited, self.out);
            self.bytes(url.as_bytes());
        }
        let start = self.out.len();
        encode_key(2, WireType::LengthDelimited, self.out);
        let rest: Vec<_> = members.iter().filter(|(name, _)| *name != TYPE_KEY).collect();
        match (&rest[..], model::payload_type(any, url)) {
            ([(name, raw)], _) if *name == RAW_KEY => {
                self.scalar(&Kind::Bytes, raw).map_err(|e| e.within(name))?
            }
            (_, None) => {
                return Err(Misfit::because(format_args!(
                    "the schema has no message for '{}': import its file, or give the payload as Base64 in '{RAW_KEY}'",
                    abridged(url, 200)
                )));
            }
            ([(name, value)], Some(of)) if *name == "value" && model::is_nested_in_any(&of) => {
                self.with_length(|this| this.message(&of, value, depth + 1)).map_err(|e| e.within(name))?
            }
            (_, Some(of)) if matches!(Shape::of(&of), Shape::Object) => {
                Self::check_depth(depth + 1)?;
                self.with_length(|this| this.members(&of, rest, depth + 1))?
            }
            (_, Some(of)) => {
                return Err(Misfit::because(format_args!(
                    "an Any has its {} in the member 'value'",
                    of.full_name()
                )));
            }
        }
        // Only the key and the length 0.
        if self.out.len() == start + 2 {
            self.out.truncate(start);
        }
        Ok(())
    }
}
