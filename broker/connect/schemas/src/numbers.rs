//! The numbers that the fields of a Protobuf message have had, so that none gets another meaning.

use std::collections::BTreeMap;

use prost_reflect::MessageDescriptor;

/// A longer reserved range, such as one that ends with `max`, is not taken over.
const RESERVED_MAX: usize = 2_000;

/// The parameter in a field's `(confluent.field_meta)` that records what its values mean.
pub(crate) const MEANING: &str = "ottla.logical.type";

/// The field that has a number.
struct Owner {
    name: String,
    /// `None` if the schema does not record it.
    meaning: Option<String>,
}

#[derive(Default)]
pub(crate) struct Numbers {
    /// `None` stands for a number that is reserved, or whose field has another one by now.
    fields: BTreeMap<u32, Option<Owner>>,
    /// By the name of a nested message.
    nested: BTreeMap<String, Numbers>,
}

impl Numbers {
    /// Adds a version that is older than those so far. Where they differ, the newer ones count.
    pub(crate) fn add_older(&mut self, schema: &ottla_schema::Schema) {
        if let Some(message) =
            schema.descriptor().ok().and_then(|file| ottla_serde::wire::message_at(&file, &[0]))
        {
            self.add_message(&message, &schema.field_parameter(MEANING));
        }
    }

    fn add_message(&mut self, message: &MessageDescriptor, meanings: &BTreeMap<String, String>) {
        for field in message.fields() {
            let is_free = self.find(field.name()).is_none();
            let owner =
                Owner { name: field.name().into(), meaning: meanings.get(field.full_name()).cloned() };
            self.fields.entry(field.number()).or_insert(is_free.then_some(owner));
        }
        for number in message.reserved_ranges().filter(|range| range.len() <= RESERVED_MAX).flatten() {
            self.fields.entry(number).or_default();
        }
        for inner in message.child_messages() {
            self.nested.entry(inner.name().into()).or_default().add_message(&inner, meanings);
        }
    }

    fn find(&self, name: &str) -> Option<(u32, &Owner)> {
        self.fields.iter().find_map(|(number, owner)| {
            owner.as_ref().filter(|owner| owner.name == name).map(|owner| (*number, owner))
        })
    }

    pub(crate) fn nested(&self, message: &str) -> &Numbers {
        static NONE: Numbers = Numbers { fields: BTreeMap::new(), nested: BTreeMap::new() };
        self.nested.get(message).unwrap_or(&NONE)
    }

    /// Takes the names and meanings of fields. Returns their numbers, and those that are to be reserved.
    pub(crate) fn assign<'a>(
        &self,
        fields: impl Iterator<Item = (&'a str, Option<String>)>,
    ) -> (Vec<u32>, Vec<u32>) {
        let mut highest = self.fields.keys().next_back().copied().unwrap_or(0);
        let mut numbers: Vec<u32> = Vec::new();
        for (name, meaning) in fields {
            match self.find(name) {
                Some((number, owner)) if owner.meaning.is_none() || owner.meaning == meaning => {
                    numbers.push(number);
                }
                _ => {
                    highest += 1;
                    numbers.push(highest);
                }
            }
        }
        let reserved = self.fields.keys().copied().filter(|number| !numbers.contains(number)).collect();
        (numbers, reserved)
    }
}
