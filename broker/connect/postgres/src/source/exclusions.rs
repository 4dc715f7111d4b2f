//! Keeps excluded tables and columns excluded when they are renamed.
//!
//! The lists match names, so the source stores the name under which it has seen each excluded oid and column
//! number. The exclusion lasts while a list matches that name. A database that is loaded from a dump has other oids,
//! so the source stores the present names too.

use std::collections::{BTreeMap, BTreeSet};

use ottla_base::collect::CollectTree;
use ottla_connect::{Context, Error, Result, SourceBatch};
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use super::settings::Filters;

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
    /// Its present schema and name, if no list matches them.
    #[serde(skip_serializing_if = "Option::is_none")]
    renamed: Option<[String; 2]>,
    /// The same for each column.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    renamed_columns: BTreeMap<i16, [String; 3]>,
}

/// The stored oid and the excluded name of each renamed table and column, by its present name.
#[derive(Default)]
struct FormerNames {
    tables: BTreeMap<[String; 2], (u32, [String; 2])>,
    /// With the column's number.
    columns: BTreeMap<[String; 3], (u32, i16, [String; 3])>,
}

impl FormerNames {
    fn add(&mut self, oid: u32, excluded: &Excluded) {
        self.tables.extend(excluded.renamed.clone().zip(excluded.name.clone().map(|name| (oid, name))));
        for (number, present) in &excluded.renamed_columns {
            let former = excluded.columns.get(number);
            self.columns.extend(former.map(|former| (present.clone(), (oid, *number, former.clone()))));
        }
    }
}

pub(super) fn partition(prefix: &str, oid: u32) -> Json {
    json!({"excluded": oid.to_string(), "topic.prefix": prefix})
}

#[derive(Default)]
pub(super) struct Exclusions {
    by_oid: BTreeMap<u32, Excluded>,
    /// The oids whose offsets are still to be stored.
    changed: BTreeSet<u32>,
    /// The partitions under an earlier `topic.prefix`, which are still to be removed.
    moved: Vec<Json>,
    /// Those that this task has not met yet. They may have other oids now.
    former_names: FormerNames,
}

impl Exclusions {
    pub(super) fn load(context: &Context) -> Result<Exclusions> {
        let mut exclusions = Exclusions::default();
        for (partition, offset) in context.offsets() {
            let Some(oid) = partition["excluded"].as_str() else { continue };
            let oid = oid.parse().map_err(Error::task)?;
            let excluded = Excluded::deserialize(offset).map_err(Error::task)?;
            exclusions.former_names.add(oid, &excluded);
            if partition["topic.prefix"] == context.config.text("topic.prefix") {
                exclusions.by_oid.insert(oid, excluded);
            } else {
                exclusions.by_oid.entry(oid).or_insert(excluded);
                exclusions.changed.insert(oid);
                exclusions.moved.push(partition.clone());
            }
        }
        Ok(exclusions)
    }

    /// Whether `name`, in lower case, is a former name of an excluded schema, table or column that is still known.
    pub(super) fn follows(&self, name: &str, exists: impl Fn(u32) -> bool) -> bool {
        self.by_oid.iter().filter(|(oid, _)| exists(**oid)).any(|(_, excluded)| {
            let covers = |[schema, table]: &[String; 2]| {
                schema.to_lowercase() == name
                    || format!("{name}.").starts_with(&format!("{schema}.{table}.").to_lowercase())
            };
            excluded.name.as_ref().is_some_and(covers)
                || excluded.columns.values().any(|column| column.join(".").to_lowercase() == name)
        })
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
        let (is_listed, present) = (filters.exclude(&path), path.map(String::from));
        let by_name = self.former_names.tables.remove(&present).map(|(earlier, former)| {
            self.edit(earlier, |excluded| {
                _ = excluded.renamed.take_if(|name| earlier != oid && *name == present)
            });
            former
        });
        let former = by_name.as_ref().or_else(|| self.by_oid.get(&oid)?.name.as_ref());
        let former = former
            .filter(|[schema, name]| !is_listed && !has_topic && filters.exclude(&[schema, name]))
            .cloned();
        self.edit(oid, |excluded| {
            excluded.renamed = former.is_some().then(|| present.clone());
            excluded.name = former.clone().or(is_listed.then_some(present));
        });
        former.map(|former| former.join("."))
    }

    /// Notes a column's present name, and returns its former one if only that is excluded.
    pub(super) fn follow_column(
        &mut self,
        filters: &Filters,
        oid: u32,
        number: i16,
        path: [&str; 3],
    ) -> Option<String> {
        let (is_listed, present) = (filters.exclude_column(&path), path.map(String::from));
        let by_name = self.former_names.columns.remove(&present).map(|(earlier, place, former)| {
            if (earlier, place) != (oid, number) {
                self.edit(earlier, |excluded| excluded.renamed_columns.retain(|_, name| *name != present));
            }
            former
        });
        let former = by_name.as_ref().or_else(|| self.by_oid.get(&oid)?.columns.get(&number));
        if former.is_none() && !is_listed {
            return None;
        }
        let former = former
            .filter(|[schema, table, name]| !is_listed && filters.exclude_column(&[schema, table, name]))
            .cloned();
        self.edit(oid, |excluded| {
            excluded.columns.remove(&number);
            excluded.renamed_columns.remove(&number);
            excluded.renamed_columns.extend(former.is_some().then(|| (number, present.clone())));
            excluded
                .columns
                .extend(former.clone().or(is_listed.then_some(present)).map(|name| (number, name)));
        });
        former.map(|former| former.join("."))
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
        excluded.renamed = None;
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

    /// Leaves only the names to follow. Another server may have given the same oids to other tables.
    pub(super) fn forget_oids(&mut self) {
        self.changed.extend(std::mem::take(&mut self.by_oid).into_keys());
    }

    pub(super) fn forget_dropped(&mut self, exists: impl Fn(u32) -> bool) {
        for oid in
            Vec::from_iter(self.by_oid.keys().rev().copied().filter(|oid| !exists(*oid)).skip(DROPPED_MAX))
        {
            self.edit(oid, |excluded| *excluded = Excluded::default());
        }
    }

    pub(super) fn store(&mut self, prefix: &str, batch: &mut SourceBatch) {
        for partition in self.moved.drain(..) {
            batch.set_offset(&partition, Json::Null);
        }
        for oid in std::mem::take(&mut self.changed) {
            batch.set_offset(&partition(prefix, oid), json!(self.by_oid.get(&oid)));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn on_another_server_an_exclusion_is_followed_only_by_name() {
        let filters = Filters::new(&[("column.exclude.list", "s.t.ssn")].into_iter().collect()).unwrap();
        let mut exclusions = Exclusions::default();
        exclusions.follow_column(&filters, 7, 2, ["s", "t", "ssn"]);
        exclusions.follow_column(&filters, 7, 2, ["s", "t", "tax"]);
        exclusions.former_names.add(7, &exclusions.by_oid[&7]);
        exclusions.forget_oids();
        assert_eq!(exclusions.follow_column(&filters, 7, 2, ["s", "other", "name"]), None);
        assert!(!exclusions.follows("s.t.ssn", |_| true));
        assert_eq!(exclusions.follow_column(&filters, 8, 2, ["s", "t", "tax"]).unwrap(), "s.t.ssn");
        assert!(exclusions.follows("s.t.ssn", |oid| oid == 8));
    }

    #[test]
    fn a_column_is_withheld_under_every_name_that_it_may_have_had() {
        let filters = Filters::new(&[("column.exclude.list", "s.t.ssn")].into_iter().collect()).unwrap();
        let mut exclusions = Exclusions::default();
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
