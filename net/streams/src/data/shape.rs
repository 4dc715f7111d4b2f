//! Describes a serde type by what it asks of a deserializer. Unlike its name, that survives a renaming.

use std::{any::type_name, fmt, panic::catch_unwind};

use serde::de::{self, DeserializeOwned, DeserializeSeed, Visitor, value::StrDeserializer};
use serde_json::Value;

use super::sample::Sample;

/// What a type has asked for. It is returned as the error that ends the deserialization.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Asked {
    Kind(&'static str),
    List,
    /// With the name of its visitor's type, by which one that contains itself is recognised.
    Map(&'static str),
    Tuple(&'static str, usize),
    Struct(&'static [&'static str]),
    Enum(&'static [&'static str]),
}

impl fmt::Display for Asked {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Asked::Kind(kind) => kind,
            Asked::List | Asked::Tuple(..) => "list",
            Asked::Map(_) => "map",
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

/// How deep types are described. Only a list that contains itself gets there.
const DEPTH_MAX: usize = 32;

/// A way into a type.
#[derive(Clone, Copy)]
pub(super) enum Step {
    /// A field or a variant.
    Member(&'static str),
    /// The items of a list, or the values of a map.
    Item,
    /// The keys of a map.
    Key,
    /// A part of a tuple or an array.
    Part(usize),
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
        "list": deserialize_bytes() deserialize_byte_buf();
    );

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Asked> {
        if self.0.is_empty() { Err(Asked::List) } else { visitor.visit_seq(self) }
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Asked> {
        if self.0.is_empty() { Err(Asked::Map(type_name::<V>())) } else { visitor.visit_map(self) }
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, Asked> {
        match self.0.first() {
            Some(Step::Part(before)) => visitor.visit_seq(Parts { before: *before, probe: self }),
            _ => Err(Asked::Tuple(type_name::<V>(), length)),
        }
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        length: usize,
        visitor: V,
    ) -> Result<V::Value, Asked> {
        self.deserialize_tuple(length, visitor)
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

    fn next_entry_seed<K: DeserializeSeed<'de>, V: DeserializeSeed<'de>>(
        &mut self,
        key: K,
        value: V,
    ) -> Result<Option<(K::Value, V::Value)>, Asked> {
        let asked = match self.0[0] {
            Step::Key => key.deserialize(self.inner()).err(),
            _ => value.deserialize(self.inner()).err(),
        };
        Err(asked.unwrap_or(Asked::Kind("value")))
    }
}

impl<'de> de::SeqAccess<'de> for Probe<'_> {
    type Error = Asked;

    fn next_element_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>, Asked> {
        seed.deserialize(self.inner()).and(Err(Asked::Kind("value")))
    }
}

/// Makes up the parts of a tuple that come before the one to probe.
struct Parts<'a> {
    before: usize,
    probe: Probe<'a>,
}

impl<'de> de::SeqAccess<'de> for Parts<'_> {
    type Error = Asked;

    fn next_element_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>, Asked> {
        let Some(before) = self.before.checked_sub(1) else { return self.probe.next_element_seed(seed) };
        self.before = before;
        seed.deserialize(Sample(DEPTH_MAX)).map(Some).map_err(de::Error::custom)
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

    fn tuple_variant<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, Asked> {
        de::Deserializer::deserialize_tuple(self, length, visitor)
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
    /// The types on the path. One that contains itself is described once.
    outer: Vec<Asked>,
}

impl Description<'_> {
    /// The members of the type at the end of the path, which has asked for this.
    fn members(&mut self, asked: &Asked) -> Vec<String> {
        if *asked != Asked::List && self.outer.contains(asked) || DEPTH_MAX <= self.path.len() {
            return Vec::new();
        }
        self.outer.push(*asked);
        let members = match *asked {
            Asked::Struct(names) => names.iter().flat_map(|name| self.member(name, false)).collect(),
            Asked::Enum(names) => names.iter().flat_map(|name| self.member(name, true)).collect(),
            Asked::List => labelled("*", &self.follow(Step::Item)),
            Asked::Map(_) => {
                [labelled("*key", &self.follow(Step::Key)), labelled("*", &self.follow(Step::Item))].concat()
            }
            Asked::Tuple(_, length) => {
                let parts = Vec::from_iter((0..length).map(|at| (at, self.follow(Step::Part(at)))));
                // Equal neighbours are described once, which keeps arrays short.
                let runs = parts.chunk_by(|(_, one), (_, next)| one == next);
                let parts = runs
                    .flat_map(|run| labelled(&format!("*{}..{}", run[0].0, run[0].0 + run.len()), &run[0].1));
                std::iter::once(format!("*length: {length}")).chain(parts).collect()
            }
            Asked::Kind(_) => Vec::new(),
        };
        self.outer.pop();
        members
    }

    fn member(&mut self, name: &'static str, is_variant: bool) -> Vec<String> {
        let (label, inner) = (name.replace(['{', '}', ','], "_"), self.follow(Step::Member(name)));
        let mut lines = labelled(&label, &inner);
        if is_variant {
            let content = (inner.0 != Asked::Kind("unit")).then(|| format!("{label}/: {}", inner.0));
            lines.splice(..1, std::iter::once(label).chain(content));
        }
        lines
    }

    /// The type that a step leads to, and its members.
    fn follow(&mut self, step: Step) -> (Asked, Vec<String>) {
        self.path.push(step);
        let asked = (self.ask)(&self.path);
        let members = self.members(&asked);
        self.path.pop();
        (asked, members)
    }
}

fn labelled(label: &str, (asked, members): &(Asked, Vec<String>)) -> Vec<String> {
    let members = members.iter().map(|member| format!("{label}/{member}"));
    std::iter::once(format!("{label}: {asked}")).chain(members).collect()
}

fn ask<T: DeserializeOwned>(path: &[Step]) -> Asked {
    // The type's own code may panic on a value that was made up.
    catch_unwind(|| T::deserialize(Probe(path)).err()).ok().flatten().unwrap_or(Asked::Kind("value"))
}

/// Such as `integer`, `enum {Open, Closed}` or `struct {name: string, items: list, items/*: struct, items/*/count: integer}`.
pub(super) fn of<T: DeserializeOwned>() -> String {
    let asked = ask::<T>(&[]);
    if let Asked::Kind(kind) = asked {
        return kind.into();
    }
    let members = Description { ask: &ask::<T>, path: Vec::new(), outer: Vec::new() }.members(&asked);
    format!("{asked} {{{}}}", members.join(", "))
}

/// Whether the description has a part that could be any `value`, such as a flattened struct or an untagged enum.
pub(super) fn is_incomplete<T: DeserializeOwned>() -> bool {
    let description = of::<T>();
    description == "value" || description.contains(": value")
}

/// Removes the fields that a described struct does not have from `json`, which is at `path` in a `T`.
pub(super) fn remove_unknown_fields<T: DeserializeOwned>(path: &mut Vec<Step>, json: &mut Value) {
    let members: Vec<(Step, &mut Value)> = match (ask::<T>(path), json) {
        (Asked::Struct(names) | Asked::Enum(names), Value::Object(fields)) => {
            let step = |name: &str| names.iter().find(|own| **own == name).map(|own| Step::Member(own));
            fields.retain(|name, _| step(name).is_some());
            fields.iter_mut().filter_map(|(name, value)| Some((step(name)?, value))).collect()
        }
        (Asked::Map(_), Value::Object(entries)) => {
            entries.values_mut().map(|value| (Step::Item, value)).collect()
        }
        (Asked::List, Value::Array(items)) => items.iter_mut().map(|item| (Step::Item, item)).collect(),
        (Asked::Tuple(..), Value::Array(parts)) => (0..).map(Step::Part).zip(parts).collect(),
        _ => return,
    };
    for (step, member) in members.into_iter().filter(|(_, member)| member.is_object() || member.is_array()) {
        path.push(step);
        remove_unknown_fields::<T>(path, member);
        path.pop();
    }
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
            "struct {states: map, states/*key: integer, states/*: enum, states/*/Open, states/*/Paid, states/*/Paid/: struct, \
             states/*/Paid/cents: integer, parts: list, parts/*: struct}"
        );
    }

    #[test]
    fn the_parts_of_tuples_and_arrays_are_described() {
        assert_eq!(
            super::of::<(Order, [f32; 3], State)>().rsplit_once("*0..1/parts/*: struct, ").unwrap().1,
            "*1..2: list, *1..2/*length: 3, *1..2/*0..3: float, *2..3: enum, *2..3/Open, *2..3/Paid, *2..3/Paid/: struct, \
             *2..3/Paid/cents: integer}"
        );
    }

    #[test]
    fn a_tuple_that_contains_itself_is_described_once() {
        #[derive(Serialize, Deserialize)]
        struct Tree(Option<Box<Tree>>, Option<Box<Tree>>, u8);
        assert_eq!(super::of::<Tree>(), "list {*length: 3, *0..2: list, *2..3: integer}");
    }
}
