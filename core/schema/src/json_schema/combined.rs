//! Compatibility where one of the schemas is a `oneOf`, an `anyOf` or an `allOf`.

use std::collections::{BTreeMap, VecDeque};

use super::{
    Kind,
    compatibility::{At, Checker},
};
use crate::{Result, comparison::Findings};

/// The keyword and the branches. A schema that is not combined is its own single branch.
fn branches(schema: At<'_>) -> (&'static str, Vec<At<'_>>) {
    match schema.kind() {
        Kind::Combined(keyword, ids) => (keyword, ids.iter().map(|id| schema.to(*id)).collect()),
        _ => ("", vec![schema]),
    }
}

impl<'a> Checker<'a> {
    pub(super) fn combined(&mut self, reader: At<'a>, writer: At<'a>) -> Result<Findings> {
        let changed = |code| Findings::one(code, reader.describe(), writer.describe());
        let ((own, readers), (other, writers)) = (branches(reader), branches(writer));
        self.walk.budget.spend(readers.len() + writers.len())?;
        let (has_one, other_has_one) = (readers.len() == 1, writers.len() == 1);
        if own.is_empty() || other.is_empty() {
            let is_possible =
                has_one && other_has_one || matches!(own, "oneOf" | "anyOf") || other == "allOf";
            let is_read = is_possible && self.unpaired(&readers, &writers)?.len() < writers.len();
            return Ok(if is_read { Findings::default() } else { changed("TYPE_CHANGED") });
        }
        if !(own == other
            || own == "anyOf"
            || other_has_one && (has_one || own == "oneOf")
            || other == "allOf" && has_one)
        {
            return Ok(changed("COMBINED_TYPE_CHANGED"));
        }
        let mut findings = Findings::default();
        if own == "allOf" && writers.len() < readers.len() {
            findings.add(changed("PRODUCT_TYPE_EXTENDED"));
        } else if other != "allOf" && readers.len() < writers.len() {
            findings.add(changed("SUM_TYPE_NARROWED"));
        }
        let unpaired = self.unpaired(&readers, &writers)?;
        if writers.len().saturating_sub(readers.len()) < unpaired.len() {
            findings.add(changed("COMBINED_TYPE_SUBSCHEMAS_CHANGED"));
            // Unlike Confluent, also report what has changed inside a branch that has stayed in its place.
            for at in unpaired.into_iter().filter(|_| readers.len() == writers.len()) {
                findings.add(self.compare(readers[at], writers[at])?);
            }
        }
        Ok(findings)
    }

    /// Pairs as many writers as possible with readers that read them, by augmenting paths. Returns the other writers.
    fn unpaired(&mut self, readers: &[At<'a>], writers: &[At<'a>]) -> Result<Vec<usize>> {
        let (mut writer_of, mut reader_of) = (vec![None::<usize>; readers.len()], vec![None; writers.len()]);
        // Branches mostly keep their order, so each search begins after the last match.
        let mut first = 0;
        for start in 0..writers.len() {
            let (mut queue, mut reached_from, mut free) = (VecDeque::from([start]), BTreeMap::new(), None);
            while let (None, Some(writer)) = (free, queue.pop_front()) {
                for reader in (first..readers.len()).chain(0..first) {
                    self.walk.budget.spend(1)?;
                    if reached_from.contains_key(&reader) || !self.reads(readers[reader], writers[writer])? {
                        continue;
                    }
                    reached_from.insert(reader, writer);
                    queue.extend(writer_of[reader]);
                    if writer_of[reader].is_none() {
                        (free, first) = (Some(reader), reader + 1);
                        break;
                    }
                }
            }
            while let Some(reader) = free {
                let writer: usize = reached_from[&reader];
                (writer_of[reader], free) = (Some(writer), reader_of[writer].replace(reader));
            }
        }
        Ok((0..writers.len()).filter(|writer| reader_of[*writer].is_none()).collect())
    }
}
