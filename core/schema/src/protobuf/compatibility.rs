//! Whether one Protobuf schema can read all data of another. Messages are matched by name, and fields by number.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    Protobuf,
    syntax::{Field, Message, Reserved, Target, TypeName},
};
use crate::{Direction, comparison::Findings};

/// The messages of a schema and its imports by full name, each with the length of its package's prefix.
struct Messages<'a>(BTreeMap<String, (usize, &'a Message)>);

/// The fields of a message by number, each with the name of its oneof.
type Fields<'a> = BTreeMap<i32, (Option<&'a str>, &'a Field)>;

struct Checker<'a> {
    reader: Messages<'a>,
    writer: Messages<'a>,
    direction: Direction,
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
    pub(crate) fn reads(&self, writer: &Protobuf, direction: Direction) -> Findings {
        let mut checker = Checker {
            reader: Messages::of(self),
            writer: Messages::of(writer),
            direction,
            pairs: Default::default(),
        };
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
        findings.add(renumbered(&own, &other));
        findings.add(match self.direction {
            Direction::Backward => reused(&own, &other, writer),
            Direction::Forward => reused(&other, &own, reader),
        });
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

/// Finds numbers that pass from one field to another. That differs from a rename in that a name moves to another number.
fn renumbered(own: &Fields<'_>, other: &Fields<'_>) -> Findings {
    let own_names: BTreeSet<&String> = own.values().map(|(_, field)| &field.name).collect();
    let other_names: BTreeSet<&String> = other.values().map(|(_, field)| &field.name).collect();
    let mut findings = Findings::default();
    for (number, (_, field)) in own {
        if let Some((_, written)) = other.get(number)
            && field.name != written.name
            && (other_names.contains(&field.name) || own_names.contains(&written.name))
        {
            findings.add(Findings::one("FIELD_NUMBER_CHANGED", &field.name, &written.name).at(number));
        }
    }
    findings
}

/// Finds new fields whose numbers the old message reserves.
fn reused(new: &Fields<'_>, old: &Fields<'_>, old_message: &Message) -> Findings {
    let mut ranges: Vec<(i32, i32)> = Vec::new();
    for item in old_message.reserved.iter().flatten() {
        if let Reserved::Range(first, last) = item {
            ranges.push((*first, *last));
        }
    }
    ranges.sort_unstable();
    let mut ranges = ranges.into_iter().peekable();
    let mut findings = Findings::default();
    for (number, (_, field)) in new {
        // The numbers ascend, so a range that ends before this one holds no later one.
        while ranges.next_if(|range| range.1 < *number).is_some() {}
        if ranges.peek().is_some_and(|range| range.0 <= *number) && !old.contains_key(number) {
            findings.add(Findings::one("RESERVED_NUMBER_USED", "", "").at(number).in_field(&field.name));
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use crate::{Direction, Policy, Schema, SchemaType};

    #[test]
    fn a_number_never_passes_to_another_field() {
        let moved = Some("FIELD_NUMBER_CHANGED");
        let reserved = Some("RESERVED_NUMBER_USED");
        for (old, new, code) in [
            ("int32 price = 1; int32 qty = 2;", "int32 qty = 1; int32 price = 2;", moved),
            ("int32 price = 1; int32 qty = 2;", "int32 qty = 1;", moved),
            ("int32 price = 1; int32 qty = 2;", "int32 cost = 1; int32 qty = 2;", None),
            ("int32 price = 1;", "reserved 1; int32 price = 2;", None),
            ("reserved 9, 2 to 4; int32 id = 1;", "int32 id = 1; string x = 3;", reserved),
            ("reserved 9, 2 to 4; int32 id = 1;", "int32 id = 1; string x = 5;", None),
        ] {
            let [old, new] = [old, new].map(|fields| {
                let text = format!("syntax = 'proto3'; message R {{ {fields} }}");
                Schema::parse(SchemaType::Protobuf, &text, &[]).unwrap()
            });
            for direction in [Direction::Backward, Direction::Forward] {
                let problems = new.check(&old, direction, Policy::Strict);
                assert_eq!(problems.first().map(|problem| problem.code.as_str()), code, "{}", new.text());
            }
        }
    }
}
