//! Whether one JSON Schema accepts all that another does, by Confluent's approximation: kinds and scalar constraints.

use std::collections::BTreeMap;

use super::{Bounds, JsonSchema, Kind, Node};
use crate::{
    Policy, Result,
    comparison::{Findings, Walk},
};

/// A node of either schema. Reader and writer swap roles inside `not`.
#[derive(Clone, Copy)]
pub(super) struct At<'a> {
    nodes: &'a [Node],
    id: usize,
    /// 0 or 1, to tell the two schemas apart.
    side: usize,
    pub(super) has_default: bool,
}

impl<'a> At<'a> {
    /// Another node of the same schema. A reference stands for its target.
    pub(super) fn to(self, id: usize) -> At<'a> {
        let Node { kind, has_default } = &self.nodes[id];
        At {
            id: if let Kind::Reference(target) = kind { *target } else { id },
            has_default: *has_default,
            ..self
        }
    }

    pub(super) fn kind(self) -> &'a Kind {
        &self.nodes[self.id].kind
    }

    pub(super) fn describe(self) -> String {
        let Kind::Combined(keyword, branches) = self.kind() else { return self.kind().label().into() };
        let labels: Vec<&str> = branches.iter().take(10).map(|id| self.to(*id).kind().label()).collect();
        format!("{keyword}({})", labels.join(", "))
    }
}

#[derive(Default)]
pub(super) struct Checker<'a> {
    pub(super) is_lenient: bool,
    pub(super) walk: Walk,
    pub(super) patterns: BTreeMap<&'a str, regex::Regex>,
}

impl JsonSchema {
    pub(crate) fn reads(&self, writer: &JsonSchema, policy: Policy) -> Result<Findings> {
        let root = |nodes, side| At { nodes, id: 0, side, has_default: false }.to(0);
        let mut checker = Checker { is_lenient: policy == Policy::Lenient, ..Checker::default() };
        checker.compare(root(self.nodes()?, 0), root(writer.nodes()?, 1))
    }
}

/// A finding about a keyword. Its code is the keyword in capitals with `change`, or with `ADDED` if the writer lacks it.
fn tightened<T: std::fmt::Display>(keyword: &str, change: &str, reader: T, writer: Option<T>) -> Findings {
    let name: String = keyword
        .chars()
        .flat_map(|c| c.is_uppercase().then_some('_').into_iter().chain([c.to_ascii_uppercase()]))
        .collect();
    let (code, spell) = (format!("{name}_{}", if writer.is_some() { change } else { "ADDED" }), |value| {
        format!("{keyword} {value}")
    });
    Findings::one(code, spell(reader), writer.map(spell).unwrap_or_default()).at(keyword)
}

pub(super) fn compare_bounds(reader: &Bounds, writer: &Bounds) -> Findings {
    let mut findings = Findings::default();
    for (keyword, own) in reader {
        let other = writer.iter().find(|(other, _)| other == keyword).map(|(_, value)| value);
        let is_upper = keyword.starts_with("max") || keyword.ends_with("Maximum");
        if other.is_none_or(|other| if is_upper { own < other } else { other < own }) {
            findings.add(tightened(keyword, if is_upper { "DECREASED" } else { "INCREASED" }, own, other));
        }
    }
    findings
}

fn divides(divisor: f64, value: f64) -> bool {
    let quotient = value / divisor;
    divisor == value || (quotient - quotient.round()).abs() < 1e-12 * quotient.abs()
}

impl<'a> Checker<'a> {
    pub(super) fn compare(&mut self, reader: At<'a>, writer: At<'a>) -> Result<Findings> {
        let pair = (2 * reader.id + reader.side, writer.id);
        match self.walk.enter(pair)? {
            Some(known) => Ok(known),
            None => self.compare_kinds(reader, writer).and_then(|findings| self.walk.leave(pair, findings)),
        }
    }

    pub(super) fn reads(&mut self, reader: At<'a>, writer: At<'a>) -> Result<bool> {
        Ok(self.compare(reader, writer)?.is_empty())
    }

    fn compare_kinds(&mut self, reader: At<'a>, writer: At<'a>) -> Result<Findings> {
        let changed = |code| Findings::one(code, reader.describe(), writer.describe());
        let mut findings = Findings::default();
        match (reader.kind(), writer.kind()) {
            (Kind::Any, _)
            | (_, Kind::Nothing)
            | (Kind::Null, Kind::Null)
            | (Kind::Boolean, Kind::Boolean)
            | (Kind::Conditional, Kind::Conditional) => {}
            (Kind::Combined(..), _) | (_, Kind::Combined(..)) => return self.combined(reader, writer),
            (Kind::Object(own), Kind::Object(other)) => return self.objects((reader, own), (writer, other)),
            (Kind::Array(own), Kind::Array(other)) => return self.arrays((reader, own), (writer, other)),
            (Kind::String { bounds, pattern }, Kind::String { bounds: written, pattern: other }) => {
                self.walk.budget.spend(pattern.iter().chain(other).map(|text| text.len() / 256).sum())?;
                findings = compare_bounds(bounds, written);
                if let Some(own) = pattern
                    && pattern != other
                {
                    findings.add(tightened("pattern", "CHANGED", own, other.as_ref()));
                }
            }
            (
                Kind::Number { bounds, is_integer, multiple_of },
                Kind::Number { bounds: written, is_integer: writes_integers, multiple_of: other },
            ) => {
                findings = compare_bounds(bounds, written);
                if let Some(own) = *multiple_of
                    && !other.is_some_and(|other| divides(own, other))
                {
                    let change =
                        if other.is_some_and(|other| divides(other, own)) { "EXPANDED" } else { "CHANGED" };
                    findings.add(tightened("multipleOf", change, own, *other));
                }
                if *is_integer && !writes_integers {
                    findings.add(changed("TYPE_NARROWED"));
                }
            }
            (Kind::Enum(own), Kind::Enum(other)) => {
                self.walk.budget.spend(own.len() + other.len())?;
                if let Some(missing) = other.difference(own).next() {
                    let code =
                        if own.is_subset(other) { "ENUM_ARRAY_NARROWED" } else { "ENUM_ARRAY_CHANGED" };
                    findings = Findings::one(code, "", missing).at("enum");
                }
            }
            (Kind::Const(own), Kind::Const(other)) if own == other => {}
            (Kind::Const(own), Kind::Const(other)) => {
                findings = Findings::one("ENUM_ARRAY_CHANGED", own, other).at("const")
            }
            (Kind::Not(own), Kind::Not(other)) => {
                if !self.reads(writer.to(*other), reader.to(*own))? {
                    findings =
                        Findings::one("NOT_TYPE_EXTENDED", "the excluded schema", "the excluded schema")
                            .at("not");
                }
            }
            _ => findings = changed("TYPE_CHANGED"),
        }
        Ok(findings)
    }
}
