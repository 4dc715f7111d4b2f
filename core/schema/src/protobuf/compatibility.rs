//! Whether one Protobuf schema can read all data of another. Messages are matched by name, and fields by number.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    Protobuf,
    syntax::{Field, Message, Target, TypeName},
};
use crate::comparison::Findings;

/// The messages of a schema and its imports by full name, each with the length of its package's prefix.
struct Messages<'a>(BTreeMap<String, (usize, &'a Message)>);

/// The fields of a message by number, each with the name of its oneof.
type Fields<'a> = BTreeMap<i32, (Option<&'a str>, &'a Field)>;

struct Checker<'a> {
    reader: Messages<'a>,
    writer: Messages<'a>,
    /// The full names of the reader's and the writer's messages that are to be compared, each pair once.
    pairs: indexmap::IndexSet<(String, String)>,
}

impl<'a> Messages<'a> {
    fn of(schema: &'a Protobuf) -> Messages<'a> {
        let mut all = BTreeMap::new();
        for file in schema.imports.values().chain([&schema.file]) {
            let package = file.top.full_name("");
            file.top.messages.iter().for_each(|top| {
                top.walk(&package, &mut |name, message| {
                    all.extend([(name.to_owned(), (package.len() + 1, message))])
                })
            });
        }
        Messages(all)
    }

    fn without_package<'n>(&self, name: &'n str) -> &'n str {
        &name[self.0.get(name).map_or(0, |(prefix, _)| *prefix)..]
    }

    /// The key and the value of a map, in either spelling.
    fn map(&self, field: &'a Field) -> Option<(&'a TypeName, &'a TypeName)> {
        match (&field.key, &field.of.target) {
            (Some(key), _) => Some((key, &field.of)),
            (None, Target::Message(name)) => self.0.get(&**name)?.1.map_entry(),
            _ => None,
        }
    }
}

impl Protobuf {
    pub(crate) fn reads(&self, writer: &Protobuf) -> Findings {
        let mut checker =
            Checker { reader: Messages::of(self), writer: Messages::of(writer), pairs: Default::default() };
        let (own, other, mut findings) = (&self.file.top, &writer.file.top, Findings::default());
        if own.name != other.name {
            findings = Findings::one(
                "PACKAGE_CHANGED",
                format!("the package '{}'", own.name),
                format!("the package '{}'", other.name),
            );
        }
        findings.add(checker.nested(&own.full_name(""), &other.full_name(""), other));
        let mut next = 0;
        while let Some((own, other)) = checker.pairs.get_index(next).cloned() {
            let (found, name) = (checker.messages(&own, &other), checker.writer.without_package(&other));
            findings.add(found.at(name.replace('.', "/")).in_field(name));
            next += 1;
        }
        findings
    }
}

fn by_number(message: &Message) -> Fields<'_> {
    message.all_fields().map(|(oneof, field)| (field.number, (oneof, field))).collect()
}

fn spelled(field: &Field) -> String {
    field
        .key
        .as_ref()
        .map_or_else(|| field.of.written.clone(), |key| format!("map<{}, {}>", key.written, field.of.written))
}

fn encoding(of: &TypeName) -> Option<&'static str> {
    match of.target {
        Target::Scalar(first) => Some(first),
        Target::Enum(_) => Some("int32"),
        Target::Message(_) | Target::Unknown => None,
    }
}

impl<'a> Checker<'a> {
    fn nested(&mut self, reader_scope: &str, writer_scope: &str, writer: &Message) -> Findings {
        let mut findings = Findings::default();
        for inner in writer.messages.iter().filter(|inner| !inner.is_map_entry()) {
            if self.reader.0.contains_key(&inner.full_name(reader_scope)) {
                self.pairs.insert((inner.full_name(reader_scope), inner.full_name(writer_scope)));
            } else {
                findings.add(
                    Findings::one("MESSAGE_REMOVED", "", format!("the message {}", inner.name))
                        .at(&inner.name),
                );
            }
        }
        findings
    }

    fn messages(&mut self, reader_name: &str, writer_name: &str) -> Findings {
        let (Some(&(_, reader)), Some(&(_, writer))) =
            (self.reader.0.get(reader_name), self.writer.0.get(writer_name))
        else {
            return Findings::default();
        };
        let (own, other) = (by_number(reader), by_number(writer));
        // A oneof stays as long as its name does, or one of its fields, wherever that is now.
        let oneofs: BTreeSet<_> = own
            .keys()
            .filter_map(|number| other.get(number)?.0)
            .chain(reader.oneofs.iter().map(|oneof| &*oneof.name))
            .collect();
        let mut findings = moves(reader, &other);
        for number in own.keys().chain(other.keys()).collect::<BTreeSet<_>>() {
            let what = |field: &Field| format!("the field '{}'", field.name);
            let found = match (own.get(number), other.get(number)) {
                (Some((_, field)), Some((_, written))) => self.fields(field, written).in_field(&field.name),
                (Some((_, field)), None) if field.label == "required" => {
                    Findings::one("REQUIRED_FIELD_ADDED", what(field), "").in_field(&field.name)
                }
                (None, Some((_, field))) if field.label == "required" => {
                    Findings::one("REQUIRED_FIELD_REMOVED", "", what(field)).in_field(&field.name)
                }
                (None, Some((Some(oneof), field))) if oneofs.contains(oneof) => {
                    Findings::one("ONEOF_FIELD_REMOVED", "", format!("{} of the oneof {oneof}", what(field)))
                }
                _ => continue,
            };
            findings.add(found.at(number));
        }
        findings.add(self.nested(reader_name, writer_name, writer));
        findings
    }

    fn fields(&mut self, own: &'a Field, other: &'a Field) -> Findings {
        let code = match (self.reader.map(own), self.writer.map(other)) {
            (Some((key, value)), Some((written_key, written))) => {
                self.types(key, written_key).or(self.types(value, written))
            }
            (None, None) if own.group.is_some() == other.group.is_some() => self.types(&own.of, &other.of),
            _ => Some("FIELD_KIND_CHANGED"),
        };
        let is_number = encoding(&own.of).is_some_and(|first| first != "string");
        match code {
            Some(code) => Findings::one(code, spelled(own), spelled(other)),
            None if is_number && own.label != other.label && ![own.label, other.label].contains(&"") => {
                Findings::one("FIELD_NUMERIC_LABEL_CHANGED", own.label, other.label)
            }
            None => Findings::default(),
        }
    }

    fn types(&mut self, own: &TypeName, other: &TypeName) -> Option<&'static str> {
        match (encoding(own), encoding(other), &own.target, &other.target) {
            (Some(own), Some(other), ..) => (own != other).then_some("FIELD_SCALAR_KIND_CHANGED"),
            (.., Target::Message(own), Target::Message(other)) => {
                if self.reader.without_package(own) != self.writer.without_package(other) {
                    return Some("FIELD_NAMED_TYPE_CHANGED");
                }
                self.pairs.insert((own.to_string(), other.to_string()));
                None
            }
            (None, None, ..) => (own.written != other.written).then_some("FIELD_NAMED_TYPE_CHANGED"),
            _ => Some("FIELD_KIND_CHANGED"),
        }
    }
}

/// Finds oneofs of the reader of which the writer may set several fields at once.
fn moves(reader: &Message, written: &Fields<'_>) -> Findings {
    let mut findings = Findings::default();
    for oneof in &reader.oneofs {
        let (moved, kept): (Vec<_>, Vec<_>) = oneof
            .fields
            .iter()
            .filter_map(|field| written.get(&field.number).copied())
            .partition(|(from, _)| from.is_none());
        let (code, (_, field)) = match (&moved[..], &kept[..]) {
            ([_, second, ..], _) => ("MULTIPLE_FIELDS_MOVED_TO_ONEOF", second),
            ([first], [_, ..]) => ("FIELD_MOVED_TO_EXISTING_ONEOF", first),
            ([], [first, rest @ ..]) if let Some(merged) = rest.iter().find(|other| other.0 != first.0) => {
                ("FIELD_MOVED_TO_EXISTING_ONEOF", merged)
            }
            _ => continue,
        };
        findings.add(Findings::one(code, &oneof.name, "").at(&oneof.name).in_field(&field.name));
    }
    findings
}
