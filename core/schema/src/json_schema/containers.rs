//! Compatibility of objects and arrays.

use std::collections::btree_map::Entry;

use regex::RegexBuilder;

use super::{
    Additional, Array, Kind, Object,
    compatibility::{At, Checker, compare_bounds},
};
use crate::{Result, abridged, comparison::Findings, invalid};

/// The size of a compiled pattern, and what compiling and matching one counts as in a budget.
const PATTERN_MAX_BYTES: usize = 256 << 10;
const COMPILE_STEPS: usize = 20_000;
const MATCH_STEPS: usize = 100;

impl<'a> Checker<'a> {
    pub(super) fn objects(
        &mut self,
        (reader, own): (At<'a>, &'a Object),
        (writer, other): (At<'a>, &'a Object),
    ) -> Result<Findings> {
        self.walk.budget.spend(
            own.properties.keys().chain(other.properties.keys()).map(|name| 4 + name.len() / 64).sum(),
        )?;
        let mut findings = compare_bounds(&own.bounds, &other.bounds);
        for (name, id) in &own.properties {
            let (property, is_required) = (reader.to(*id), own.required.contains(name));
            let found = match other.properties.get(name) {
                Some(written) => {
                    if is_required && !property.has_default && !other.required.contains(name) {
                        findings.add(
                            Findings::one(
                                "REQUIRED_ATTRIBUTE_ADDED",
                                format!("the requirement of '{name}'"),
                                "",
                            )
                            .at(name)
                            .at("required"),
                        );
                    }
                    self.compare(property, writer.to(*written))?
                }
                None => {
                    let allowed = self.allowed(other, name)?;
                    self.added_property(name, property, is_required, writer, allowed)?
                }
            };
            findings.add(found.at(name).at("properties").in_field(name));
        }
        for (name, id) in other.properties.iter().filter(|(name, _)| !own.properties.contains_key(*name)) {
            let allowed = self.allowed(own, name)?;
            if !self.is_lenient || allowed != Additional::Forbidden {
                findings.add(
                    self.removed(
                        "PROPERTY",
                        &format!("the property '{name}'"),
                        writer.to(*id),
                        reader,
                        allowed,
                    )?
                    .at(name)
                    .at("properties"),
                );
            }
        }
        if !self.is_lenient
            || matches!(
                (own.additional, other.additional),
                (Additional::Matching(_), Additional::Matching(_))
            )
        {
            findings.add(
                self.additional("PROPERTIES", (reader, own.additional), (writer, other.additional))?
                    .at("additionalProperties"),
            );
        }
        findings.add(self.dependencies((reader, own), (writer, other))?.at("dependencies"));
        Ok(findings)
    }

    /// What an object allows under a name that it does not list. Patterns that need backtracking are refused, since nothing
    /// bounds their time and stack.
    fn allowed(&mut self, object: &'a Object, name: &str) -> Result<Additional> {
        for (pattern, id) in &object.patterns {
            let failed = |e| invalid!("the pattern '{}' cannot be applied: {e}", abridged(pattern, 60));
            self.walk.budget.spend(MATCH_STEPS + name.len() * pattern.len())?;
            let compiled = match self.patterns.entry(pattern) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(place) => {
                    self.walk.budget.spend(COMPILE_STEPS * (1 + pattern.len() / 32))?;
                    place.insert(
                        RegexBuilder::new(pattern)
                            .size_limit(PATTERN_MAX_BYTES)
                            .dfa_size_limit(PATTERN_MAX_BYTES)
                            .build()
                            .map_err(failed)?,
                    )
                }
            };
            if compiled.is_match(name) {
                return Ok(Additional::Matching(*id));
            }
        }
        // Confluent takes an object with patterns for closed to all other names.
        Ok(if object.additional == Additional::Any && !object.patterns.is_empty() {
            Additional::Forbidden
        } else {
            object.additional
        })
    }

    fn added_property(
        &mut self,
        name: &str,
        property: At<'a>,
        is_required: bool,
        writer: At<'a>,
        allowed: Additional,
    ) -> Result<Findings> {
        let (what, needs_value) = (format!("the property '{name}'"), is_required && !property.has_default);
        let member = match allowed {
            Additional::Any if needs_value => "REQUIRED_PROPERTY",
            Additional::Any if self.is_lenient => return Ok(Findings::default()),
            Additional::Any if is_required => "REQUIRED_PROPERTY_WITH_DEFAULT",
            Additional::Any => "OPTIONAL_PROPERTY",
            _ => "PROPERTY",
        };
        let mut findings = self.added(member, &what, property, writer, allowed)?;
        if needs_value && allowed != Additional::Any {
            findings.add(Findings::one(
                "REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL",
                format!("the required property '{name}'"),
                "",
            ));
        }
        Ok(findings)
    }

    /// A property or tuple item that only the reader lists.
    fn added(
        &mut self,
        member: &str,
        what: &str,
        own: At<'a>,
        writer: At<'a>,
        allowed: Additional,
    ) -> Result<Findings> {
        Ok(match allowed {
            Additional::Any if !matches!(own.kind(), Kind::Any) => {
                Findings::one(format!("{member}_ADDED_TO_OPEN_CONTENT_MODEL"), what, "")
            }
            Additional::Matching(id) if !self.reads(own, writer.to(id))? => {
                let mut findings = Findings::one(
                    format!("{member}_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL"),
                    what,
                    "",
                );
                findings.add(self.compare(own, writer.to(id))?);
                findings
            }
            _ => Findings::default(),
        })
    }

    /// A property or tuple item that only the writer lists.
    fn removed(
        &mut self,
        member: &str,
        what: &str,
        written: At<'a>,
        reader: At<'a>,
        allowed: Additional,
    ) -> Result<Findings> {
        Ok(match allowed {
            Additional::Forbidden if !matches!(written.kind(), Kind::Nothing) => {
                Findings::one(format!("{member}_REMOVED_FROM_CLOSED_CONTENT_MODEL"), "", what)
            }
            Additional::Matching(id) if !self.reads(reader.to(id), written)? => {
                let mut findings = Findings::one(
                    format!("{member}_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL"),
                    "",
                    what,
                );
                findings.add(self.compare(reader.to(id), written)?);
                findings
            }
            _ => Findings::default(),
        })
    }

    fn additional(
        &mut self,
        members: &str,
        (reader, own): (At<'a>, Additional),
        (writer, other): (At<'a>, Additional),
    ) -> Result<Findings> {
        let (change, what) = match (own, other) {
            (Additional::Any, _) | (_, Additional::Forbidden) => return Ok(Findings::default()),
            (Additional::Matching(own), Additional::Matching(other)) => {
                return self.compare(reader.to(own), writer.to(other));
            }
            (Additional::Forbidden, _) => ("REMOVED", "the ban on"),
            (Additional::Matching(_), Additional::Any) => ("NARROWED", "the schema of"),
        };
        Ok(Findings::one(
            format!("ADDITIONAL_{members}_{change}"),
            format!("{what} additional {}", members.to_lowercase()),
            "",
        ))
    }

    fn dependencies(
        &mut self,
        (reader, own): (At<'a>, &Object),
        (writer, other): (At<'a>, &Object),
    ) -> Result<Findings> {
        let mut findings = Findings::default();
        for (name, names) in &own.dependent_required {
            self.walk.budget.spend(4 + names.len() + name.len() / 64)?;
            let code = match other.dependent_required.get(name) {
                Some(written) if names.is_subset(written) => continue,
                Some(written) if written.is_subset(names) => "DEPENDENCY_ARRAY_EXTENDED",
                Some(_) => "DEPENDENCY_ARRAY_CHANGED",
                None => "DEPENDENCY_ARRAY_ADDED",
            };
            findings.add(Findings::one(code, "a dependency", "").at(name));
        }
        for (name, id) in &own.dependent_schemas {
            self.walk.budget.spend(4 + name.len() / 64)?;
            let found = match other.dependent_schemas.get(name) {
                Some(written) => self.compare(reader.to(*id), writer.to(*written))?,
                None => Findings::one("DEPENDENCY_SCHEMA_ADDED", "a dependency", ""),
            };
            findings.add(found.at(name));
        }
        Ok(findings)
    }

    pub(super) fn arrays(
        &mut self,
        (reader, own): (At<'a>, &Array),
        (writer, other): (At<'a>, &Array),
    ) -> Result<Findings> {
        self.walk.budget.spend(4 * (own.tuple.len() + other.tuple.len()))?;
        let mut findings = compare_bounds(&own.bounds, &other.bounds);
        if own.is_unique && !other.is_unique {
            findings.add(Findings::one("UNIQUE_ITEMS_ADDED", "uniqueItems", "").at("uniqueItems"));
        }
        match (own.items, other.items) {
            (Some(own), Some(other)) => {
                findings.add(self.compare(reader.to(own), writer.to(other))?.at("items"))
            }
            (Some(_), None) => {
                findings.add(Findings::one("SCHEMA_ADDED", "the schema of the items", "").at("items"))
            }
            (None, _) => {}
        }
        for at in 0.. {
            let found = match (own.tuple.get(at), other.tuple.get(at)) {
                (Some(own), Some(other)) => self.compare(reader.to(*own), writer.to(*other))?,
                (Some(id), None) => {
                    self.added("ITEM", "the item", reader.to(*id), writer, other.additional)?
                }
                (None, Some(id)) => {
                    self.removed("ITEM", "the item", writer.to(*id), reader, own.additional)?
                }
                (None, None) => break,
            };
            findings.add(found.at(at).at("items"));
        }
        findings.add(
            self.additional("ITEMS", (reader, own.additional), (writer, other.additional))?
                .at("additionalItems"),
        );
        Ok(findings)
    }
}
