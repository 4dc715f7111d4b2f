//! Derived forms of a file: normalized, and without extensions.

use std::collections::BTreeMap;

use super::{
    Protobuf,
    print::{self, Style},
    syntax::{Message, Options, Reserved, Target, Value},
};
use crate::Result;

/// Sorts reservations, and gives each a statement of its own.
pub(super) fn split_reserved(message: &mut Message) {
    for statements in message.enums.iter_mut().map(|inner| &mut inner.reserved).chain([&mut message.reserved])
    {
        let mut items: Vec<Reserved> = statements.concat();
        items.sort();
        *statements = items.into_iter().map(|item| vec![item]).collect();
    }
}

/// Replaces the entries of maps that are written out as messages by `map<..>` fields.
pub(super) fn fold_maps(scope: &str, message: &mut Message) {
    let entry = |inner: &Message| {
        inner.map_entry().map(|(key, value)| (inner.name.clone(), (key.clone(), value.clone())))
    };
    let mut unused: BTreeMap<_, _> = message.messages.iter().filter_map(entry).collect();
    for field in message.fields.iter_mut().filter(|field| field.label == "repeated") {
        let short = field.of.written.strip_prefix(scope).unwrap_or(&field.of.written).trim_start_matches('.');
        if let Some((key, value)) = unused.remove(short) {
            (field.label, field.key, field.of) = ("", Some(key), value);
        }
    }
    message.messages.retain(|inner| inner.map_entry().is_none() || unused.contains_key(&inner.name));
}

fn sort_options(options: &mut Options) {
    options.sort_by(|(a, _), (b, _)| a.trim_start_matches('(').cmp(b.trim_start_matches('(')));
    for (_, value) in options {
        if let Value::Message(members) = value {
            sort_options(members);
        }
    }
}

impl Protobuf {
    pub(crate) fn normalized(&self) -> Result<String> {
        self.check_types()?;
        let mut file = self.file.clone();
        file.syntax.take_if(|syntax| syntax != "proto3");
        file.imports.sort();
        file.imports.dedup();
        file.each_options(sort_options);
        file.each_type(|_, name| {
            if let Target::Enum(full) | Target::Message(full) = &name.target {
                name.written = full.to_string();
            }
        });
        file.top.walk_mut("", &mut |scope, message| {
            split_reserved(message);
            fold_maps(scope, message);
            let inside = message
                .oneofs
                .iter_mut()
                .map(|oneof| &mut oneof.fields)
                .chain(message.extends.iter_mut().map(|(_, fields)| fields));
            inside.chain([&mut message.fields]).for_each(|fields| fields.sort_by_key(|field| field.number));
            message.oneofs.sort_by_key(|oneof| oneof.fields.first().map(|field| field.number));
            message
                .enums
                .iter_mut()
                .for_each(|inner| inner.values.sort_by(|a, b| (a.1, &a.0).cmp(&(b.1, &b.0))));
        });
        Ok(print::file(&file, Style::Stored))
    }

    pub(crate) fn without_extensions(&self) -> String {
        let mut file = self.file.clone();
        file.top.walk_mut("", &mut |_, message| (message.extends, message.extensions) = Default::default());
        file.each_options(|options| {
            options.retain(|(name, _)| !name.starts_with('(') || name.starts_with("(confluent."))
        });
        print::file(&file, Style::Stored)
    }
}
