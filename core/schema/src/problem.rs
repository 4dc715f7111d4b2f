//! Puts a finding into words, with a change that would pass.

use std::fmt;

use crate::{SchemaType, comparison::Finding};

/// Which of two schemas has to read the other's data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    /// The new schema reads.
    Backward,
    /// The old schema reads.
    Forward,
}

/// How the properties of JSON Schema objects may change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Policy {
    /// The reader must accept every document that the writer's schema allows.
    Strict,
    /// Optional properties may be added and removed, whether an object is open or closed.
    Lenient,
}

/// A reason why a new schema is incompatible with an old one.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Problem {
    /// Confluent's name, such as `READER_FIELD_MISSING_DEFAULT_VALUE`.
    pub code: String,
    /// The place in the schema, such as `/fields/1/type` or `#/properties/b`.
    pub path: String,
    /// What differs.
    pub description: String,
    /// A change to the new schema that would pass.
    pub remedy: String,
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "at {}: {}. To pass, {}", self.path, self.description, self.remedy)
    }
}

impl Problem {
    pub(crate) fn new(finding: Finding, kind: SchemaType, direction: Direction) -> Problem {
        let (description, remedy) = explain(&finding, direction);
        let path = format!("{}{:/<1}", if kind == SchemaType::Avro { "" } else { "#" }, finding.path);
        Problem { code: finding.code, path, description, remedy }
    }
}

fn explain(finding: &Finding, direction: Direction) -> (String, String) {
    use Direction::{Backward, Forward};
    let Finding { code, field, reader, writer, .. } = finding;
    let (new, old) = if direction == Backward { (reader, writer) } else { (writer, reader) };
    let it = if field.is_empty() { "the schema".to_owned() } else { format!("the field '{field}'") };
    let (description, remedy): (String, &str) = match (&**code, direction) {
        ("NOT_COMPARABLE", _) => {
            (reader.clone(), "correct that, or set the subject's compatibility level to NONE")
        }
        ("SCHEMA_TYPE_CHANGED", _) => (
            format!("the schema type changes from {old} to {new}"),
            "use another subject, or set the compatibility level to NONE",
        ),
        ("READER_FIELD_MISSING_DEFAULT_VALUE" | "TYPE_MISMATCH", Backward) if old.is_empty() => (
            format!("{it} is new and has no default, so old records cannot be read"),
            "give it a default, or an alias with its old name",
        ),
        ("READER_FIELD_MISSING_DEFAULT_VALUE" | "TYPE_MISMATCH", Forward) if new.is_empty() => {
            (format!("{it} is removed, but has no default in the old schema"), "keep the field")
        }
        ("NAME_MISMATCH", Backward) => (
            format!("the type {old} is renamed to {new}"),
            &format!("keep the name, or add \"{old}\" to its aliases"),
        ),
        ("MISSING_ENUM_SYMBOLS", Backward) => {
            (format!("{it} loses the symbols {old}"), "keep them, or give the enum a default")
        }
        ("MISSING_ENUM_SYMBOLS", Forward) => (
            format!("{it} gains the symbols {new}, and the old enum has no default"),
            "leave them out, or first register a version whose enum has a default",
        ),
        ("MISSING_UNION_BRANCH", Backward) => (
            format!("no branch of {it} reads the old type {old}"),
            &format!("keep a branch {old} that is compatible"),
        ),
        ("MISSING_UNION_BRANCH", Forward) => {
            (format!("no old branch of {it} reads the type {new}"), "put that type into a new field")
        }
        (
            "TYPE_MISMATCH" | "FIELD_KIND_CHANGED" | "FIELD_SCALAR_KIND_CHANGED" | "FIELD_NAMED_TYPE_CHANGED",
            _,
        ) if !field.is_empty() => (
            format!("{it} changes from {old} to {new}"),
            "keep its type, and add another field for the new one",
        ),
        ("MULTIPLE_FIELDS_MOVED_TO_ONEOF" | "FIELD_MOVED_TO_EXISTING_ONEOF", Backward) => (
            format!("{it} moves into the oneof {new}, with fields that old records may have set too"),
            "leave it outside, and give the oneof a new field",
        ),
        ("MULTIPLE_FIELDS_MOVED_TO_ONEOF" | "FIELD_MOVED_TO_EXISTING_ONEOF", Forward) => {
            (format!("{it} leaves the oneof {old}"), "keep it there")
        }
        ("FIELD_NUMBER_CHANGED", _) => (
            format!("the field '{new}' takes the number of the field '{old}'"),
            "keep each field's number, and give a new field an unused one",
        ),
        ("RESERVED_NUMBER_USED", _) => {
            (format!("{it} has a number that the old schema reserves"), "give it an unused number")
        }
        ("REQUIRED_FIELD_ADDED", Backward) | ("REQUIRED_FIELD_REMOVED", Forward) => {
            (format!("{it} is new and required"), "make it optional")
        }
        ("REQUIRED_ATTRIBUTE_ADDED" | "REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL", Backward) => (
            format!("{new} is added, but old records may lack the property"),
            "give the property a default, or leave it out of \"required\"",
        ),
        (code, Backward) if code.contains("PROPERTY") && code.ends_with("_TO_OPEN_CONTENT_MODEL") => (
            format!("{new} is added to an object that allowed any value under that name"),
            "add it as optional with the subject's compatibilityPolicy set to LENIENT, or give it the schema {}",
        ),
        _ if old.is_empty() => (format!("{new} is added"), "leave it out"),
        _ if new.is_empty() => (format!("{old} is removed"), "keep it"),
        _ if new == old => (format!("{old} changes incompatibly"), "keep it as it was"),
        _ => (format!("{it} changes from {old} to {new}"), &format!("keep {old}")),
    };
    (description, remedy.to_owned())
}
