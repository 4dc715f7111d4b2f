//! The numbers that the fields of a Protobuf message have had, so that none gets another meaning.

use std::collections::BTreeMap;

use prost_reflect::MessageDescriptor;

/// A longer reserved range, such as one that ends with `max`, is not taken over.
const RESERVED_MAX: usize = 2_000;

#[derive(Default)]
pub(crate) struct Numbers {
    /// `None` stands for a number that is reserved, or whose field has another one by now.
    fields: BTreeMap<u32, Option<String>>,
    /// By the name of a nested message.
    nested: BTreeMap<String, Numbers>,
}

impl Numbers {
    /// Adds a version that is older than those so far. Where they differ, the newer ones count.
    pub(crate) fn add_older(&mut self, message: &MessageDescriptor) {
        for field in message.fields() {
            let is_free = self.number_of(field.name()).is_none();
            let name = self.fields.entry(field.number()).or_default();
            if is_free && name.is_none() {
                *name = Some(field.name().into());
            }
        }
        for number in message.reserved_ranges().filter(|range| range.len() <= RESERVED_MAX).flatten() {
            self.fields.entry(number).or_default();
        }
        for inner in message.child_messages() {
            self.nested.entry(inner.name().into()).or_default().add_older(&inner);
        }
    }

    fn number_of(&self, name: &str) -> Option<u32> {
        self.fields.iter().find(|(_, own)| own.as_deref() == Some(name)).map(|(number, _)| *number)
    }

    pub(crate) fn nested(&self, message: &str) -> &Numbers {
        static NONE: Numbers = Numbers { fields: BTreeMap::new(), nested: BTreeMap::new() };
        self.nested.get(message).unwrap_or(&NONE)
    }

    /// Returns the numbers of these fields, and those that are to be reserved.
    pub(crate) fn assign<'a>(&self, names: impl Iterator<Item = &'a str>) -> (Vec<u32>, Vec<u32>) {
        let mut highest = self.fields.keys().next_back().copied().unwrap_or(0);
        let mut next = || {
            highest += 1;
            highest
        };
        let numbers = Vec::from_iter(names.map(|name| self.number_of(name).unwrap_or_else(&mut next)));
        let reserved = self.fields.keys().copied().filter(|number| !numbers.contains(number)).collect();
        (numbers, reserved)
    }
}
