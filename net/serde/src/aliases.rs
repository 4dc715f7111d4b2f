//! Gives a Rust type the fields of an Avro record under the names that it knows, if they were renamed with an alias.

use std::collections::{BTreeMap, BTreeSet};

use ottla_schema::avro::{Avro, Type};
use serde::{
    Deserializer,
    de::{
        IntoDeserializer, Visitor,
        value::{MapDeserializer, SeqDeserializer},
    },
    forward_to_deserialize_any,
};
use serde_json::{Error, Value};

/// For the field names of each written record type, the pairs of a field and another name of it.
#[derive(Default)]
pub(crate) struct Aliases(BTreeMap<BTreeSet<String>, Vec<(String, String)>>);

fn records(types: &Avro) -> Vec<&Type> {
    types.used_types().filter(|own| !own.fields().is_empty()).collect()
}

impl Aliases {
    /// `latest` is the subject's newest schema, which has the names that old records lack.
    pub(crate) fn new(written: &Avro, latest: Option<&Avro>) -> Aliases {
        let mut declaring = records(written);
        declaring.extend(latest.into_iter().flat_map(records));
        declaring.retain(|record| record.fields().iter().any(|field| !field.aliases.is_empty()));
        let mut aliases = Aliases::default();
        for record in records(written) {
            let mut names = BTreeSet::new();
            names.extend(record.fields().iter().map(|field| field.name.clone()));
            let mut pairs = Vec::new();
            for field in
                declaring.iter().filter(|other| other.stands_for(record)).flat_map(|other| other.fields())
            {
                let all = || [&field.name].into_iter().chain(&field.aliases);
                if let Some(own) = all().find(|name| names.contains(*name)) {
                    pairs.extend(
                        all().filter(|name| !names.contains(*name)).map(|name| (own.clone(), name.clone())),
                    );
                }
            }
            if !pairs.is_empty() {
                aliases.0.entry(names).or_default().extend(pairs);
            }
        }
        aliases
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn apply(&self, value: Value) -> Renaming<'_> {
        Renaming { value, aliases: self }
    }
}

/// A deserializer of a value whose records may have fields under other names.
pub(crate) struct Renaming<'a> {
    value: Value,
    aliases: &'a Aliases,
}

impl<'de> IntoDeserializer<'de, Error> for Renaming<'_> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

impl<'de> Deserializer<'de> for Renaming<'_> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let Renaming { value, aliases } = self;
        let is_nested = |value: &Value| value.is_object() || value.is_array();
        match value {
            Value::Array(items) => SeqDeserializer::new(items.into_iter().map(|item| aliases.apply(item)))
                .deserialize_any(visitor),
            Value::Object(members) if members.values().any(is_nested) => {
                MapDeserializer::new(members.into_iter().map(|(name, value)| (name, aliases.apply(value))))
                    .deserialize_any(visitor)
            }
            plain => plain.deserialize_any(visitor),
        }
    }

    fn deserialize_struct<V: Visitor<'de>>(
        mut self,
        _: &'static str,
        known: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        if let Value::Object(members) = &mut self.value {
            let mut names = BTreeSet::new();
            names.extend(members.keys().cloned());
            for (written, other) in self.aliases.0.get(&names).into_iter().flatten() {
                if !known.contains(&&**written)
                    && known.contains(&&**other)
                    && let Some(value) = members.remove(written)
                {
                    members.insert(other.clone(), value);
                }
            }
        }
        self.deserialize_any(visitor)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if self.value.is_null() { visitor.visit_none() } else { visitor.visit_some(self) }
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.value.deserialize_enum(name, variants, visitor)
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf unit unit_struct seq tuple
        tuple_struct map identifier ignored_any
    }
}

#[cfg(test)]
mod tests {
    use ottla_schema::{Schema, SchemaType};
    use serde::Deserialize;
    use serde_json::json;

    use super::*;

    #[derive(Deserialize)]
    struct Old {
        old: Option<u8>,
    }

    #[derive(Deserialize)]
    struct New {
        new: Option<u8>,
    }

    #[test]
    fn a_renamed_field_is_read_under_either_name() {
        let schema = |field: &str| {
            let text = format!(
                r#"{{"type":"array","items":{{"type":"record","name":"R","fields":[{{{field},"type":"int"}}]}}}}"#
            );
            Schema::parse(SchemaType::Avro, &text, &[]).unwrap()
        };
        let (old, new) = (schema(r#""name":"old""#), schema(r#""name":"new","aliases":["old"]"#));
        for (written, value) in [(&old, json!([{"old": 7}])), (&new, json!([{"new": 7}]))] {
            let aliases = Aliases::new(written.as_avro().unwrap(), new.as_avro());
            assert_eq!(Vec::<New>::deserialize(aliases.apply(value.clone())).unwrap()[0].new, Some(7));
            assert_eq!(Vec::<Old>::deserialize(aliases.apply(value)).unwrap()[0].old, Some(7));
        }
    }
}
