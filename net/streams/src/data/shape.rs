//! Describes a serde type by what it asks of a deserializer. Unlike its name, that survives a renaming.

use std::fmt;

use serde::de::{self, DeserializeOwned, DeserializeSeed, Visitor, value::StrDeserializer};

/// What a type has asked for. It is returned as the error that ends the deserialization.
#[derive(Debug)]
enum Asked {
    Kind(&'static str),
    Items(&'static str),
    Struct(&'static [&'static str]),
    Enum(&'static [&'static str]),
}

impl fmt::Display for Asked {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Asked::Kind(kind) | Asked::Items(kind) => kind,
            Asked::Struct(_) => "struct",
            Asked::Enum(_) => "enum",
        })
    }
}

impl std::error::Error for Asked {}

impl de::Error for Asked {
    fn custom<T: fmt::Display>(_: T) -> Asked {
        Asked::Kind("value")
    }
}

/// How deep types are described. Only one that contains itself without a struct or an enum gets there.
const DEPTH_MAX: usize = 32;

/// A way into a type.
#[derive(Clone, Copy)]
enum Step {
    /// A field or a variant.
    Member(&'static str),
    /// The items of a list, or the values of a map.
    Item,
}

/// Reports what the type at the end of a path asks for.
struct Probe<'a>(&'a [Step]);

impl<'a> Probe<'a> {
    fn member(&self) -> Result<StrDeserializer<'static, Asked>, Asked> {
        match self.0.first() {
            Some(Step::Member(name)) => Ok(StrDeserializer::new(name)),
            _ => Err(Asked::Kind("value")),
        }
    }

    fn inner(&self) -> Probe<'a> {
        Probe(&self.0[1..])
    }
}

macro_rules! kinds {
    ($($kind:literal: $($method:ident($($argument:ty),*))*;)*) => {$($(
        fn $method<V: Visitor<'de>>(self, $(_: $argument,)* _: V) -> Result<V::Value, Asked> {
            Err(Asked::Kind($kind))
        }
    )*)*};
}

impl<'de> de::Deserializer<'de> for Probe<'_> {
    type Error = Asked;

    kinds!(
        "value": deserialize_any() deserialize_ignored_any() deserialize_unit() deserialize_unit_struct(&'static str);
        "boolean": deserialize_bool();
        "integer": deserialize_i8() deserialize_i16() deserialize_i32() deserialize_i64() deserialize_i128()
            deserialize_u8() deserialize_u16() deserialize_u32() deserialize_u64() deserialize_u128();
        "float": deserialize_f32() deserialize_f64();
        "string": deserialize_char() deserialize_str() deserialize_string() deserialize_identifier();
        "list": deserialize_bytes() deserialize_byte_buf() deserialize_tuple(usize) deserialize_tuple_struct(&'static str, usize);
    );

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Asked> {
        if self.0.is_empty() { Err(Asked::Items("list")) } else { visitor.visit_seq(self) }
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Asked> {
        if self.0.is_empty() { Err(Asked::Items("map")) } else { visitor.visit_map(self) }
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Asked> {
        visitor.visit_some(self)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, Asked> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Asked> {
        if self.0.is_empty() { Err(Asked::Struct(fields)) } else { visitor.visit_map(self) }
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Asked> {
        if self.0.is_empty() { Err(Asked::Enum(variants)) } else { visitor.visit_enum(self) }
    }
}

impl<'de> de::MapAccess<'de> for Probe<'_> {
    type Error = Asked;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>, Asked> {
        seed.deserialize(self.member()?).map(Some)
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, Asked> {
        seed.deserialize(self.inner())
    }

    /// A map's key may have any type, so none can be made up.
    fn next_entry_seed<K: DeserializeSeed<'de>, V: DeserializeSeed<'de>>(
        &mut self,
        _: K,
        seed: V,
    ) -> Result<Option<(K::Value, V::Value)>, Asked> {
        seed.deserialize(self.inner()).and(Err(Asked::Kind("value")))
    }
}

impl<'de> de::SeqAccess<'de> for Probe<'_> {
    type Error = Asked;

    fn next_element_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>, Asked> {
        seed.deserialize(self.inner()).and(Err(Asked::Kind("value")))
    }
}

impl<'de> de::EnumAccess<'de> for Probe<'_> {
    type Error = Asked;
    type Variant = Self;

    fn variant_seed<V: DeserializeSeed<'de>>(self, seed: V) -> Result<(V::Value, Self), Asked> {
        Ok((seed.deserialize(self.member()?)?, self.inner()))
    }
}

impl<'de> de::VariantAccess<'de> for Probe<'_> {
    type Error = Asked;

    fn unit_variant(self) -> Result<(), Asked> {
        Err(Asked::Kind("unit"))
    }

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<T::Value, Asked> {
        seed.deserialize(self)
    }

    fn tuple_variant<V: Visitor<'de>>(self, _: usize, _: V) -> Result<V::Value, Asked> {
        Err(Asked::Kind("list"))
    }

    fn struct_variant<V: Visitor<'de>>(
        self,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Asked> {
        de::Deserializer::deserialize_struct(self, "", fields, visitor)
    }
}

struct Description<'a> {
    ask: &'a dyn Fn(&[Step]) -> Asked,
    path: Vec<Step>,
    /// The members of the structs and enums on the path. One that contains itself is described once.
    outer: Vec<&'static [&'static str]>,
    members: Vec<String>,
}

impl Description<'_> {
    /// Adds the members of the type at the end of the path, which has asked for this.
    fn add(&mut self, label: &str, asked: &Asked) {
        let (steps, names) = match *asked {
            Asked::Items(_) if self.path.len() < DEPTH_MAX => (vec![Step::Item], &[][..]),
            Asked::Struct(names) | Asked::Enum(names) if !self.outer.contains(&names) => {
                (names.iter().map(|name| Step::Member(name)).collect(), names)
            }
            _ => return,
        };
        self.outer.push(names);
        for step in steps {
            self.path.push(step);
            let own = match step {
                Step::Member(name) => format!("{label}{}", name.replace(['{', '}', ','], "_")),
                Step::Item => format!("{label}*"),
            };
            let inner = (self.ask)(&self.path);
            match (asked, &inner) {
                (Asked::Enum(_), Asked::Kind("unit")) => self.members.push(own.clone()),
                (Asked::Enum(_), _) => self.members.extend([own.clone(), format!("{own}/: {inner}")]),
                _ => self.members.push(format!("{own}: {inner}")),
            }
            self.add(&format!("{own}/"), &inner);
            self.path.pop();
        }
        self.outer.pop();
    }
}

/// Such as `integer`, `enum {Open, Closed}` or `struct {name: string, items: list, items/*: struct, items/*/count: integer}`.
pub(super) fn of<T: DeserializeOwned>() -> String {
    let ask = |path: &[Step]| T::deserialize(Probe(path)).err().unwrap_or(Asked::Kind("value"));
    let asked = ask(&[]);
    if let Asked::Kind(kind) = asked {
        return kind.into();
    }
    let mut description = Description { ask: &ask, path: Vec::new(), outer: Vec::new(), members: Vec::new() };
    description.add("", &asked);
    format!("{asked} {{{}}}", description.members.join(", "))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use serde::{Deserialize, Serialize};

    #[derive(Serialize, Deserialize)]
    enum State {
        Open,
        Paid { cents: u64 },
    }

    #[derive(Serialize, Deserialize)]
    struct Order {
        states: BTreeMap<u8, State>,
        parts: Vec<Order>,
    }

    #[test]
    fn all_levels_are_described() {
        assert_eq!(
            super::of::<Order>(),
            "struct {states: map, states/*: enum, states/*/Open, states/*/Paid, states/*/Paid/: struct, \
             states/*/Paid/cents: integer, parts: list, parts/*: struct}"
        );
    }
}
