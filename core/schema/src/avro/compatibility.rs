//! Whether one Avro schema can read all data of another.

use std::collections::{BTreeMap, BTreeSet};

use super::{Avro, Field, Kind, Type, TypeId, print::logical_keys};
use crate::{
    Result,
    comparison::{Findings, Walk},
    invalid,
    json::Json,
};

struct Checker<'a> {
    reader: &'a Avro,
    writer: &'a Avro,
    /// An ambiguous alias ends the comparison, even in a union branch before the one that fits. Without aliases, such branches
    /// can be skipped.
    has_field_aliases: bool,
    walk: Walk,
}

impl Avro {
    pub(crate) fn reads(&self, writer: &Avro) -> Result<Findings> {
        let has_field_aliases =
            self.types.iter().flat_map(Type::fields).any(|field| !field.aliases.is_empty());
        Checker { reader: self, writer, has_field_aliases, walk: Walk::default() }
            .compare(self.root, writer.root)
    }
}

fn names_differ(reader: &Type, writer: &Type) -> bool {
    matches!((&reader.name, &writer.name), (Some(own), Some(other)) if own.short != other.short && !reader.aliases.contains(other))
}

/// A valid logical type, with its scale.
fn meaning(of: &Type) -> Option<String> {
    let name = of.properties.get(*logical_keys(of).first()?)?.as_str()?;
    let scale = of.properties.get("scale").and_then(Json::number::<u32>).unwrap_or(0);
    Some(if name == "decimal" { format!("decimal with scale {scale}") } else { name.into() })
}

/// The bytes of a decimal are not its digits, although bytes and strings resolve to each other.
fn is_decimal(of: &Type) -> bool {
    meaning(of).is_some_and(|name| name.contains("decimal"))
}

impl Checker<'_> {
    fn compare(&mut self, reader: TypeId, writer: TypeId) -> Result<Findings> {
        let pair = (reader.0, writer.0);
        match self.walk.enter(pair)? {
            Some(known) => Ok(known),
            None => self.compare_kinds(reader, writer).and_then(|findings| self.walk.leave(pair, findings)),
        }
    }

    fn compare_kinds(&mut self, reader_id: TypeId, writer_id: TypeId) -> Result<Findings> {
        let (reader, writer, mut findings) =
            (&self.reader[reader_id], &self.writer[writer_id], Findings::default());
        self.walk.budget.spend(reader.aliases.len() + writer.fields().len())?;
        let is_same_kind = reader.kind.keyword() == writer.kind.keyword();
        if is_same_kind && names_differ(reader, writer) {
            findings.add(Findings::one("NAME_MISMATCH", reader.label(), writer.label()).at("name"));
        }
        // Resolution passes the number on as it is, so another scale or unit would change its value.
        if let Some((own, other)) = meaning(reader).zip(meaning(writer)).filter(|(own, other)| own != other) {
            return Ok(Findings::one("TYPE_MISMATCH", own, other));
        }
        match (&reader.kind, &writer.kind) {
            (_, Kind::Union(branches)) => {
                for (at, branch) in branches.iter().enumerate() {
                    findings.add(self.compare(reader_id, *branch)?.at(at));
                }
            }
            (Kind::Union(branches), _) => findings.add(self.any_branch(branches, writer_id)?),
            (Kind::Array(own), Kind::Array(other)) => findings.add(self.compare(*own, *other)?.at("items")),
            (Kind::Map(own), Kind::Map(other)) => findings.add(self.compare(*own, *other)?.at("values")),
            (Kind::Record { fields, .. }, Kind::Record { .. }) => {
                findings.add(self.fields(fields, writer.fields())?)
            }
            (Kind::Fixed(own), Kind::Fixed(other)) if own != other => {
                findings.add(
                    Findings::one("FIXED_SIZE_MISMATCH", format!("{own} bytes"), format!("{other} bytes"))
                        .at("size"),
                );
            }
            (Kind::Enum { symbols, default: None }, Kind::Enum { symbols: written, .. }) => {
                self.walk.budget.spend(symbols.len() + written.len())?;
                let known: BTreeSet<&String> = symbols.iter().collect();
                let missing: Vec<&str> =
                    written.iter().filter(|symbol| !known.contains(symbol)).map(String::as_str).collect();
                if !missing.is_empty() {
                    findings.add(Findings::one("MISSING_ENUM_SYMBOLS", "", missing.join(", ")).at("symbols"));
                }
            }
            (Kind::Bytes, Kind::String) if is_decimal(reader) => {
                findings.add(Findings::one("TYPE_MISMATCH", "decimal", "string"));
            }
            (Kind::String, Kind::Bytes) if is_decimal(writer) => {
                findings.add(Findings::one("TYPE_MISMATCH", "string", "decimal"));
            }
            (Kind::Long, Kind::Int)
            | (Kind::Float, Kind::Int | Kind::Long)
            | (Kind::Double, Kind::Int | Kind::Long | Kind::Float)
            | (Kind::Bytes, Kind::String)
            | (Kind::String, Kind::Bytes) => {}
            _ if is_same_kind => {}
            _ => findings.add(Findings::one("TYPE_MISMATCH", reader.label(), writer.label())),
        }
        Ok(findings)
    }

    fn any_branch(&mut self, branches: &[TypeId], writer: TypeId) -> Result<Findings> {
        /// Comparing all pairs of larger unions would exhaust the budget.
        const SMALL_UNION: usize = 32;
        let (written, mut cause) = (&self.writer[writer], None);
        for branch in branches {
            let own = &self.reader[*branch];
            self.walk.budget.spend(1 + own.aliases.len())?;
            let is_other = names_differ(own, written);
            if !is_other || self.has_field_aliases && branches.len() <= SMALL_UNION {
                let findings = self.compare(*branch, writer)?;
                if findings.is_empty() {
                    return Ok(findings);
                }
                cause =
                    cause.or((!is_other && own.kind.keyword() == written.kind.keyword()).then_some(findings));
            }
        }

        // Unlike Confluent, also report why the branch of the same name does not fit. That is what has to change.
        let mut findings = Findings::one("MISSING_UNION_BRANCH", "", written.label());
        findings.add(cause.unwrap_or_default());
        Ok(findings)
    }

    fn fields(&mut self, fields: &[Field], written: &[Field]) -> Result<Findings> {
        let written: BTreeMap<&String, TypeId> =
            written.iter().map(|field| (&field.name, field.of)).collect();
        let mut findings = Findings::default();
        for (at, field) in fields.iter().enumerate() {
            self.walk.budget.spend(1 + field.aliases.len())?;
            let mut matches = field.aliases.iter().chain([&field.name]).filter_map(|name| written.get(name));
            let found = match (matches.next(), matches.next(), &self.reader[field.of].kind) {
                (_, Some(_), _) => {
                    return Err(invalid!(
                        "the name and the aliases of the field '{}' match more than once",
                        field.name
                    ));
                }
                (Some(other), ..) => self.compare(field.of, *other)?.at("type"),
                _ if field.default.is_some() => continue,
                (.., Kind::Enum { default: Some(_), .. }) => {
                    Findings::one("TYPE_MISMATCH", &field.name, "").at("type")
                }
                _ => Findings::one("READER_FIELD_MISSING_DEFAULT_VALUE", &field.name, ""),
            };
            findings.add(found.at(format_args!("fields/{at}")).in_field(&field.name));
        }
        Ok(findings)
    }
}

#[cfg(test)]
mod tests {
    use crate::{Direction, Policy, Schema, SchemaType};

    #[test]
    fn logical_types_must_agree_in_scale_and_unit() {
        let decimal = |precision: u8, scale: u8| {
            format!(r#"{{"type":"bytes","logicalType":"decimal","precision":{precision},"scale":{scale}}}"#)
        };
        let long = |name: &str| format!(r#"["null",{{"type":"long","logicalType":"{name}"}}]"#);
        for (old, new, is_compatible) in [
            (decimal(10, 2), decimal(12, 2), true),
            (decimal(10, 2), decimal(10, 4), false),
            (decimal(10, 2), r#""string""#.to_owned(), false),
            (r#""string""#.to_owned(), decimal(10, 2), false),
            (r#""bytes""#.to_owned(), r#""string""#.to_owned(), true),
            (long("timestamp-millis"), long("timestamp-micros"), false),
            (long("unknown"), long("timestamp-micros"), true),
        ] {
            let [old, new] = [old, new].map(|text| Schema::parse(SchemaType::Avro, &text, &[]).unwrap());
            let problems = new.check(&old, Direction::Backward, Policy::Strict);
            assert_eq!(problems.is_empty(), is_compatible, "{}", new.text());
        }
    }
}
