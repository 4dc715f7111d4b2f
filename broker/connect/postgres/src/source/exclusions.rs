//! Keeps excluded tables and columns excluded when they are renamed.
//!
//! The lists match names, so the source stores the name under which it has seen each excluded oid and column
//! number. The exclusion lasts while a list matches that name.

use std::collections::{BTreeMap, BTreeSet};

use ottla_base::collect::CollectTree;
use ottla_connect::{Context, Error, Result, SourceBatch};
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use super::{settings::Filters, state};

/// How many tables that no longer exist are remembered. The stream may still have their changes.
const DROPPED_MAX: usize = 1_000;

/// The offset for one table.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Excluded {
    /// Its schema and name, if it is excluded itself.
    name: Option<[String; 2]>,
    /// The schema, table and name of each excluded column, by its number.
    columns: BTreeMap<i16, [String; 3]>,
}

pub(super) fn partition(prefix: &str, oid: u32) -> Json {
    json!({"excluded": oid.to_string(), "topic.prefix": prefix})
}

pub(super) struct Exclusions {
    by_oid: BTreeMap<u32, Excluded>,
    /// The oids whose offsets are still to be stored.
    changed: BTreeSet<u32>,
}

impl Exclusions {
    pub(super) fn load(context: &Context) -> Result<Exclusions> {
        let mut by_oid = BTreeMap::new();
        for (oid, offset) in state::stored(context, "excluded") {
            by_oid.insert(
                oid.parse().map_err(Error::task)?,
                Excluded::deserialize(offset).map_err(Error::task)?,
            );
        }
        Ok(Exclusions { by_oid, changed: BTreeSet::new() })
    }

    fn edit(&mut self, oid: u32, change: impl FnOnce(&mut Excluded)) {
        let mut excluded = self.by_oid.remove(&oid).unwrap_or_default();
        let before = excluded.clone();
        change(&mut excluded);
        self.changed.extend((excluded != before).then_some(oid));
        self.by_oid.extend((excluded != Excluded::default()).then_some((oid, excluded)));
    }

    /// Notes a table's present name, and returns its former one if only that is excluded. A table that takes
    /// the place of a captured one, as at the end of an online migration, is no longer excluded.
    pub(super) fn follow_table(
        &mut self,
        filters: &Filters,
        oid: u32,
        path: [&str; 2],
        has_topic: bool,
    ) -> Option<String> {
        let is_listed = filters.exclude(&path);
        match self.by_oid.get(&oid).and_then(|excluded| excluded.name.as_ref()) {
            Some(former @ [schema, name]) if !is_listed && !has_topic && filters.exclude(&[schema, name]) => {
                return Some(former.join("."));
            }
            _ => self.edit(oid, |excluded| excluded.name = is_listed.then(|| path.map(String::from))),
        }
        None
    }

    /// Notes a column's present name, and returns its former one if only that is excluded.
    pub(super) fn follow_column(
        &mut self,
        filters: &Filters,
        oid: u32,
        number: i16,
        path: [&str; 3],
    ) -> Option<String> {
        if filters.exclude_column(&path) {
            self.edit(oid, |excluded| _ = excluded.columns.insert(number, path.map(String::from)));
            return None;
        }
        let former @ [schema, table, name] = self.by_oid.get(&oid)?.columns.get(&number)?;
        if filters.exclude_column(&[schema, table, name]) {
            return Some(former.join("."));
        }
        self.edit(oid, |excluded| _ = excluded.columns.remove(&number));
        None
    }

    /// The oids of the excluded tables, also of dropped ones.
    pub(super) fn tables(&self) -> BTreeSet<u32> {
        self.by_oid.iter().filter(|(_, excluded)| excluded.name.is_some()).map(|(oid, _)| *oid).collect_tree()
    }

    /// The offset that lets a renamed table be captured, without the columns that were excluded under its
    /// former name.
    pub(super) fn released(
        &self,
        filters: &Filters,
        oid: u32,
        columns: impl Iterator<Item = (i16, String)>,
    ) -> Json {
        let mut excluded = self.by_oid.get(&oid).cloned().unwrap_or_default();
        if let Some([schema, table]) = excluded.name.take() {
            let named = columns.filter(|(_, name)| filters.exclude_column(&[&schema, &table, name]));
            excluded
                .columns
                .extend(named.map(|(number, name)| (number, [schema.clone(), table.clone(), name])));
        }
        json!(excluded)
    }

    /// Returns the columns of a change that are excluded, or may be. `present` has the table's columns as
    /// they are now.
    ///
    /// The stream has only names. If an excluded column is not among them, it may be any that the table no
    /// longer has.
    pub(super) fn withheld<'a>(
        &self,
        oid: u32,
        sent: &[&'a str],
        present: &BTreeMap<i16, String>,
    ) -> BTreeSet<&'a str> {
        let mut withheld = BTreeSet::new();
        for (number, [.., former]) in self.by_oid.get(&oid).into_iter().flat_map(|excluded| &excluded.columns)
        {
            let owner = |name: &str| present.iter().find(|(_, own)| *own == name).map(|(number, _)| number);
            let is_it = |name: &&str| owner(name).map_or(name == former, |owner| owner == number);
            match sent.iter().copied().find(is_it) {
                Some(name) => _ = withheld.insert(name),
                None => withheld.extend(sent.iter().copied().filter(|name| owner(name).is_none())),
            }
        }
        withheld
    }

    pub(super) fn forget_dropped(&mut self, exists: impl Fn(u32) -> bool) {
        for oid in
            Vec::from_iter(self.by_oid.keys().rev().copied().filter(|oid| !exists(*oid)).skip(DROPPED_MAX))
        {
            self.edit(oid, |excluded| *excluded = Excluded::default());
        }
    }

    pub(super) fn store(&mut self, prefix: &str, batch: &mut SourceBatch) {
        for oid in std::mem::take(&mut self.changed) {
            batch.set_offset(&partition(prefix, oid), json!(self.by_oid.get(&oid)));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_column_is_withheld_under_every_name_that_it_may_have_had() {
        let filters = Filters::new(&[("column.exclude.list", "s.t.ssn")].into_iter().collect()).unwrap();
        let mut exclusions = Exclusions { by_oid: BTreeMap::new(), changed: BTreeSet::new() };
        assert_eq!(exclusions.follow_column(&filters, 7, 2, ["s", "t", "ssn"]), None);
        assert_eq!(exclusions.follow_column(&filters, 7, 2, ["s", "u", "tax"]).unwrap(), "s.t.ssn");
        let present = [(1, "id".into()), (2, "tax".into())].into();
        for name in ["ssn", "in_between", "tax"] {
            assert_eq!(exclusions.withheld(7, &["id", name], &present), [name].into());
        }
        assert_eq!(exclusions.withheld(7, &["id", "ssn", "dropped"], &present), ["ssn"].into());
        assert!(exclusions.withheld(8, &["id", "tax"], &present).is_empty());
    }
}
