//! What the source remembers of a table, and what a difference means for its rows.
//!
//! PostgreSQL sends no event when a migration changes or removes existing rows. So the source compares the catalog with what it
//! has stored.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::pgoutput::RelationColumn;

const TEXT: u32 = 25;
const VARCHAR: u32 = 1043;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct ColumnDefinition {
    pub(super) number: i16,
    pub(super) name: String,
    #[serde(rename = "type")]
    pub(super) type_oid: u32,
    pub(super) modifier: i32,
    /// The transaction that has last altered it.
    pub(super) version: u32,
    /// Its place in the key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) key: Option<i32>,
    /// A hash of each label of an enum, and of the fields of each composite type, that its type contains.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) labels: Vec<i32>,
    /// A hash of the transaction that has named each label, which shows one that was renamed and renamed back.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) label_versions: Vec<i32>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Definition {
    pub(super) schema: String,
    pub(super) name: String,
    pub(super) oid: u32,
    /// The oids of the publication, and of its entry for the table or its schema. The second is 0 if it needs none.
    pub(super) publication: [u32; 2],
    /// The operations that the publication does not send, although they are wanted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) omitted: Vec<String>,
    /// The transaction that has last altered the publication's own row, and a hash of that row.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) publication_version: Option<(u32, u32)>,
    /// It changes when the table is rewritten or truncated.
    pub(super) file: u32,
    /// The highest number of a column, also of a dropped one.
    pub(super) attributes: i16,
    /// Those that events have.
    pub(super) columns: Vec<ColumnDefinition>,
    /// Those whose changes go to this table's topic, in the order of their oids.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) partitions: Vec<Partition>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Partition {
    pub(super) oid: u32,
    pub(super) file: u32,
    /// The sum of the transactions that have attached it and its ancestors.
    pub(super) attachment: u32,
}

/// What has happened to existing rows without events.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Effect {
    pub(super) changes_rows: bool,
    pub(super) removes_rows: bool,
}

/// Whether the values of one type are also those of the other.
fn is_same_type(old: u32, new: u32) -> bool {
    old == new || [old, new].iter().all(|oid| [TEXT, VARCHAR].contains(oid))
}

impl Definition {
    pub(super) fn label(&self) -> String {
        format!("{}.{}", self.schema, self.name)
    }

    pub(super) fn key(&self) -> Vec<&ColumnDefinition> {
        let mut key = Vec::from_iter(self.columns.iter().filter(|column| column.key.is_some()));
        key.sort_by_key(|column| column.key);
        key
    }

    pub(super) fn has_key(&self) -> bool {
        self.columns.iter().any(|column| column.key.is_some())
    }

    pub(super) fn has_column(&self, name: &str) -> bool {
        self.columns.iter().any(|column| column.name == name)
    }

    pub(super) fn key_names(&self) -> Vec<String> {
        self.key().iter().map(|column| column.name.clone()).collect()
    }

    pub(super) fn partition_oids(&self) -> impl Iterator<Item = u32> {
        self.partitions.iter().map(|partition| partition.oid)
    }

    pub(super) fn partition(&self, oid: u32) -> Option<&Partition> {
        self.partitions
            .binary_search_by_key(&oid, |partition| partition.oid)
            .ok()
            .map(|at| &self.partitions[at])
    }

    /// Whether it has that partition too, which has not been detached in between.
    pub(super) fn has_kept(&self, partition: &Partition) -> bool {
        self.partition(partition.oid).is_some_and(|own| own.attachment == partition.attachment)
    }

    /// Whether the publication has been altered and is as before, so that it may have omitted operations in between.
    pub(super) fn has_reverted_publication(&self, new: &Definition) -> bool {
        let versions = self.publication_version.zip(new.publication_version);
        versions.is_some_and(|(old, new)| old.0 != new.0 && old.1 == new.1)
    }

    /// How many of its partitions have another file in `new`.
    pub(super) fn rewritten_partitions(&self, new: &Definition) -> usize {
        self.partitions
            .iter()
            .filter(|old| new.partition(old.oid).is_some_and(|own| own.file != old.file))
            .count()
    }

    pub(super) fn is_rewritten(&self, new: &Definition) -> bool {
        self.file != new.file || 0 < self.rewritten_partitions(new)
    }

    /// `former` has the names of columns that copies may still have, and `filled` those that were added with a default.
    pub(super) fn effect(
        &self,
        new: &Definition,
        former: &BTreeSet<String>,
        filled: &BTreeSet<String>,
    ) -> Effect {
        let is_rewritten = self.is_rewritten(new);
        // One that was added and dropped again may have had the name of a new one.
        let added = new.columns.iter().filter(|column| self.attributes < column.number).count();
        let has_unseen_column = added as i16 != new.attributes - self.attributes;
        let has_other_values =
            |column: &ColumnDefinition| match self.columns.iter().find(|old| old.number == column.number) {
                Some(old) => {
                    !is_same_type(old.type_oid, column.type_oid)
                        || is_rewritten && old.version != column.version
                        || old.labels.iter().any(|label| !column.labels.contains(label))
                        || old.label_versions.iter().any(|version| !column.label_versions.contains(version))
                }
                None => {
                    column.number <= self.attributes
                        || is_rewritten
                        || has_unseen_column
                        || filled.contains(&column.name)
                        || former.contains(&column.name)
                        || self.has_column(&column.name)
                }
            };
        let is_renamed = |column: &ColumnDefinition| {
            self.columns.iter().any(|old| old.number == column.number && old.name != column.name)
        };
        let numbers =
            |definition: &Definition| Vec::from_iter(definition.key().iter().map(|column| column.number));
        let has_other_key = numbers(self) != numbers(new);
        Effect {
            changes_rows: has_other_key
                || (&self.schema, &self.name) != (&new.schema, &new.name)
                || new.columns.iter().any(|column| is_renamed(column) || has_other_values(column)),
            // A row whose key has another value is, for a copy, another row.
            removes_rows: self.has_key() && (has_other_key || new.key().into_iter().any(has_other_values))
                || self.partitions.iter().any(|partition| !new.has_kept(partition)),
        }
    }

    /// Whether rows that were sent with these columns are still right, because columns were only added since, or only dropped.
    pub(super) fn fits<'a>(&self, sent: impl Iterator<Item = &'a RelationColumn>) -> bool {
        let (mut found, mut has_unknown) = (0, false);
        for column in sent {
            match self.columns.iter().find(|own| own.name == column.name) {
                Some(own) if is_same_type(own.type_oid, column.type_oid) => found += 1,
                Some(_) => return false,
                None => has_unknown = true,
            }
        }
        !has_unknown || found == self.columns.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn column(number: i16, name: &str) -> ColumnDefinition {
        let key = (number == 1).then_some(1);
        ColumnDefinition {
            number,
            name: name.into(),
            type_oid: VARCHAR,
            key,
            labels: vec![1],
            ..Default::default()
        }
    }

    fn add(table: &mut Definition, name: &str) {
        table.attributes += 1;
        table.columns.push(column(table.attributes, name));
    }

    #[test]
    fn only_migrations_that_touch_existing_rows_have_an_effect() {
        let columns = vec![column(1, "id"), column(2, "v")];
        let old = Definition {
            attributes: 2,
            columns,
            partitions: vec![Partition::default()],
            ..Default::default()
        };
        type Migration = fn(&mut Definition);
        let cases: [(&str, Migration, [bool; 2]); 14] = [
            ("add", |table| add(table, "new"), [false, false]),
            ("add with a default", |table| add(table, "filled"), [true, false]),
            ("add a former name", |table| add(table, "former"), [true, false]),
            ("drop", |table| _ = table.columns.pop(), [false, false]),
            (
                "drop and add",
                |table| table.columns.pop().into_iter().for_each(|_| add(table, "v")),
                [true, false],
            ),
            ("rename", |table| table.columns[1].name = "w".into(), [true, false]),
            (
                "widen",
                |table| (table.columns[1].type_oid, table.columns[1].version) = (TEXT, 9),
                [false, false],
            ),
            ("vacuum full", |table| table.file = 9, [false, false]),
            ("rewrite", |table| (table.file, table.columns[1].version) = (9, 9), [true, false]),
            ("rewrite the key", |table| (table.file, table.columns[0].version) = (9, 9), [true, true]),
            ("add a label", |table| table.columns[1].labels.push(2), [false, false]),
            ("rename a label", |table| table.columns[1].labels = vec![2], [true, false]),
            ("attach again", |table| table.partitions[0].attachment = 9, [false, true]),
            ("detach", |table| table.partitions.clear(), [false, true]),
        ];
        for (name, migrate, [changes_rows, removes_rows]) in cases {
            let mut new = old.clone();
            migrate(&mut new);
            let effect = old.effect(&new, &["former".into()].into(), &["filled".into()].into());
            assert_eq!(effect, Effect { changes_rows, removes_rows }, "{name}");
        }
    }
}
