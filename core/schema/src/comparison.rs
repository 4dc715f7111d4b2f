//! The bookkeeping that the three compatibility checkers share: findings with their paths, recursion, and limits.

use std::{collections::BTreeMap, fmt::Display};

use crate::{
    Result, abridged,
    limits::{Budget, DEPTH_MAX, check_depth},
};

/// A comparison reports at most this many findings.
const FINDINGS_MAX: usize = 25;

/// One reason why a reader cannot read all that a writer may write.
#[derive(Clone, Default)]
pub(crate) struct Finding {
    /// Confluent's name for it.
    pub(crate) code: String,
    /// Relative to the pair that is being compared.
    pub(crate) path: String,
    /// The names of the fields on the path, where the path has only numbers.
    pub(crate) field: String,
    /// What the reader and the writer have there. Empty if they have nothing.
    pub(crate) reader: String,
    pub(crate) writer: String,
}

#[derive(Clone, Default)]
pub(crate) struct Findings(pub(crate) Vec<Finding>);

impl Findings {
    pub(crate) fn one(code: impl Into<String>, reader: impl AsRef<str>, writer: impl AsRef<str>) -> Findings {
        let [reader, writer] = [reader.as_ref(), writer.as_ref()].map(|text| abridged(text, 200));
        Findings(vec![Finding { code: code.into(), reader, writer, ..Finding::default() }])
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn add(&mut self, more: Findings) {
        self.0.extend(more.0.into_iter().take(FINDINGS_MAX - self.0.len()));
    }

    /// Puts a step in front of each path.
    pub(crate) fn at(mut self, step: impl Display) -> Findings {
        self.0
            .iter_mut()
            .for_each(|finding| finding.path = abridged(&format!("/{step}{}", finding.path), 500));
        self
    }

    pub(crate) fn in_field(mut self, name: &str) -> Findings {
        self.0.iter_mut().for_each(|finding| {
            finding.field = abridged(format!("{name}.{}", finding.field).trim_end_matches('.'), 300)
        });
        self
    }

    /// The steps that copying and storing them counts as.
    fn weight(&self) -> usize {
        self.0
            .iter()
            .map(|one| 16 + (one.path.len() + one.field.len() + one.reader.len() + one.writer.len()) / 16)
            .sum()
    }
}

/// Remembers the pairs of types that have been compared.
#[derive(Default)]
pub(crate) struct Walk {
    known: BTreeMap<(usize, usize), Findings>,
    depth: usize,
    pub(crate) budget: Budget,
}

impl Walk {
    /// Returns the earlier result for a pair. A pair that is still being compared counts as compatible. After `None`, the
    /// caller compares the pair and calls [`leave`](Self::leave).
    pub(crate) fn enter(&mut self, pair: (usize, usize)) -> Result<Option<Findings>> {
        if let Some(known) = self.known.get(&pair) {
            return self.budget.spend(1 + known.weight()).map(|()| Some(known.clone()));
        }
        self.depth += 1;
        self.known.insert(pair, Findings::default());
        check_depth(self.depth, DEPTH_MAX).map(|()| None)
    }

    pub(crate) fn leave(&mut self, pair: (usize, usize), findings: Findings) -> Result<Findings> {
        self.depth -= 1;
        self.known.insert(pair, findings.clone());
        self.budget.spend(8 + findings.weight()).map(|()| findings)
    }
}
