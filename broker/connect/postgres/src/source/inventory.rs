//! Which tables are captured now, under which topics, and which included ones are not.

use std::collections::{BTreeMap, BTreeSet};

use ottla_base::collect::CollectTree;
use ottla_connect::{Error, Result};
use postgres_protocol::escape::escape_literal;

use super::{
    catalog::{Catalog, CatalogColumn, excluded_key},
    definition::{Definition, Partition},
    hierarchy::{Hierarchy, Node},
    pgoutput::{Relation, RelationColumn},
    publication::{Alteration, Entry, Publication},
    settings::ExcludeItem,
    table::topic_of,
    view::{LOG_END, VIEW, View},
};
use crate::{listed, qualified, quoted};

pub(super) const UNWRITABLE: &str = "these tables are not captured, because PostgreSQL would refuse their updates and deletes: give them a \
    primary key or REPLICA IDENTITY FULL, or set publication.autocreate.mode=filtered if they only get inserts";

/// The oid of the table that has had a topic so far.
pub(super) type Owners<'a> = &'a (dyn Fn(&str) -> Option<u32> + Sync);

#[derive(Clone, Default)]
pub(super) struct Captured {
    pub(super) definition: Definition,
    pub(super) is_partitioned: bool,
    /// The server sends the changes under the names of its partitions.
    pub(super) is_sent_by_partition: bool,
    /// The publication has it because it has all tables, or all of its schema.
    pub(super) is_published_implicitly: bool,
    /// The oid of its entry in the publication, if that has a row filter.
    pub(super) row_filter: Option<u32>,
    /// The columns that were added with a default.
    pub(super) filled: BTreeSet<String>,
    /// The generated columns that the server does not send.
    pub(super) unsent: Vec<String>,
    /// The schemas with the operators of the key's types, quoted.
    pub(super) key_schemas: BTreeSet<String>,
    /// The types of the key's columns without their domains, by the column's name.
    key_types: BTreeMap<String, String>,
}

impl Captured {
    /// What follows `FROM`.
    pub(super) fn source(&self) -> String {
        let only = if self.is_partitioned { "" } else { "ONLY " };
        format!("{only}{}", qualified(&self.definition.schema, &self.definition.name))
    }

    /// The statement after which the operators of the key's types are found. Without those of an extension, a key could be compared
    /// in another order than it is sorted in.
    pub(super) fn search_path(&self) -> String {
        format!(
            "SET LOCAL search_path = pg_catalog{}",
            String::from_iter(self.key_schemas.iter().map(|schema| format!(", {schema}")))
        )
    }

    /// A column of the key and a value for it, as the two sides of a comparison that can use its index.
    pub(super) fn key_operands(&self, column: &str, value: &str) -> (String, String) {
        let cast = self.key_types.get(column).map(|name| format!("::{name}")).unwrap_or_default();
        (quoted(column) + &cast, escape_literal(value) + &cast)
    }

    /// The query for the row filter. It waits for a lock on the table.
    pub(super) fn row_filter_query(&self) -> Option<String> {
        self.row_filter.map(|oid| {
            format!("SELECT pg_get_expr(prqual, prrelid) FROM pg_publication_rel WHERE oid = {oid}")
        })
    }

    /// The condition for the rows that belong to its topic. Some partitions may have their own, or not be published.
    pub(super) fn condition(&self, row_filter: Option<&str>) -> String {
        let oids = Vec::from_iter(self.definition.partition_oids().map(|oid| oid.to_string())).join(",");
        let partitions = self.is_partitioned.then(|| format!(" AND tableoid = ANY ('{{{oids}}}')"));
        format!("({}){}", row_filter.unwrap_or("true"), partitions.unwrap_or_default())
    }

    /// The table as the stream would announce it now.
    pub(super) fn relation(&self) -> Relation {
        let Definition { oid, schema, name, columns, .. } = self.definition.clone();
        let columns = columns.into_iter().map(|column| RelationColumn {
            name: column.name,
            type_oid: column.type_oid,
            modifier: column.modifier,
            is_identity: false,
        });
        Relation { oid, schema, name, identity: b'f', columns: columns.collect() }
    }
}

#[derive(Default)]
pub(super) struct Inventory {
    pub(super) view: View,
    /// The end of the log when it was taken.
    pub(super) lsn: u64,
    pub(super) tables: Hierarchy,
    /// By topic.
    pub(super) captured: BTreeMap<String, Captured>,
    /// The topic for each captured table and each of its partitions, by oid.
    pub(super) topics: BTreeMap<u32, String>,
    /// The tables that are not captured because another has their topic or their key is excluded, by oid.
    pub(super) refused: BTreeSet<u32>,
    /// The error for each table that is not captured because its key has an excluded column, by oid.
    pub(super) excluded_keys: BTreeMap<u32, String>,
    /// The tables that are excluded under their present or a former name, by oid.
    pub(super) excluded: BTreeSet<u32>,
    /// The items of the exclude lists that match no present name.
    pub(super) unmatched_exclusions: Vec<ExcludeItem>,
    /// The included tables that the publication lacks and could have, by oid.
    pub(super) unpublished: BTreeSet<u32>,
    /// The tables whose updates PostgreSQL would refuse if they were published, by oid. Only a managed publication avoids them.
    pub(super) unwritable: BTreeSet<u32>,
    /// Those of them that it has.
    harmed: BTreeSet<u32>,
    /// The tables that a managed publication has although the lists leave them out, by oid.
    unwanted: BTreeSet<u32>,
    /// The publication gains the included tables that it lacks.
    is_extended: bool,
    /// The included tables that it lacks for that reason.
    pub(super) left_out: BTreeSet<String>,
    /// What was done to the publication before it was taken.
    pub(super) alteration: Alteration,
    /// By subject.
    pub(super) warnings: Vec<(&'static str, Option<String>)>,
}

/// The names for the warnings.
#[derive(Default)]
struct Findings {
    without_identity: BTreeSet<String>,
    unpublished: BTreeSet<String>,
    colliding: BTreeSet<String>,
    renamed: BTreeSet<String>,
}

struct Survey<'a> {
    catalog: &'a Catalog,
    publication: &'a Publication,
    tables: &'a Hierarchy,
    excluded: BTreeSet<u32>,
}

impl<'a> Survey<'a> {
    /// The table under whose name the changes of `table` are published, if they are included.
    fn target(&self, table: &'a Node) -> Option<&'a Node> {
        let (filters, lineage) = (&self.catalog.filters, self.tables.lineage(table));
        let mut included = lineage
            .into_iter()
            .filter(|table| filters.allow(&table.path()) && !self.excluded.contains(&table.oid));
        if self.catalog.context.config.flag("publish.via.partition.root") {
            included.next_back()
        } else {
            included.next().filter(|_| !self.excluded.contains(&table.oid))
        }
    }

    /// The same for what the server sends. A snapshot of the root would ignore a partition's own row filter or column list.
    fn target_of_sent(&self, table: &'a Node) -> Option<&'a Node> {
        match self.entry(table) {
            Some(entry) if entry.has_row_filter || entry.columns.is_some() => {
                (self.catalog.filters.allow(&table.path()) && !self.excluded.contains(&table.oid))
                    .then_some(table)
            }
            _ => self.target(table),
        }
    }

    fn is_implicit(&self, table: &Node) -> bool {
        self.publication.is_for_all || self.publication.schemas.contains_key(&table.schema_oid)
    }

    /// The table under whose name the server sends the changes of `table`.
    fn sent_as(&self, table: &'a Node) -> Option<&'a Node> {
        let is_listed =
            |table: &&Node| self.is_implicit(table) || self.publication.entries.contains_key(&table.oid);
        let topmost = self.tables.lineage(table).into_iter().rfind(is_listed).filter(|_| table.is_logged)?;
        Some(if self.publication.is_via_root { topmost } else { table })
    }

    /// The entry whose row filter and columns apply to what is sent as `table`.
    fn entry(&self, table: &Node) -> Option<&'a Entry> {
        self.publication.entries.get(&table.oid).filter(|_| !self.is_implicit(table))
    }

    fn capture(&self, target: &Node, sent_as: &Node) -> Captured {
        let lineage = self.tables.lineage(target);
        let is_published_implicitly = lineage.iter().any(|table| self.is_implicit(table));
        let entry = lineage.iter().find_map(|table| self.publication.entries.get(&table.oid));
        let schema = lineage.iter().find_map(|table| self.publication.schemas.get(&table.schema_oid));
        let entry = schema
            .copied()
            .or(entry.map(|entry| entry.oid))
            .filter(|_| !self.publication.is_for_all)
            .unwrap_or(0);
        Captured {
            definition: Definition {
                schema: target.schema.clone(),
                name: target.name.clone(),
                oid: target.oid,
                publication: [self.publication.oid, entry],
                omitted: self.publication.omitted.clone(),
                publication_version: Some(self.publication.version),
                file: target.file,
                attributes: target.attributes,
                ..Definition::default()
            },
            is_partitioned: target.is_partitioned,
            is_sent_by_partition: target.oid != sent_as.oid,
            is_published_implicitly,
            row_filter: self.entry(sent_as).filter(|entry| entry.has_row_filter).map(|entry| entry.oid),
            ..Captured::default()
        }
    }

    /// The captured tables by oid, without their columns.
    fn select(&self, inventory: &mut Inventory, findings: &mut Findings) -> BTreeMap<u32, Captured> {
        let mut selected = BTreeMap::new();
        let without_identity = self
            .tables
            .0
            .values()
            .filter(|table| !table.is_partitioned && !table.has_identity && table.is_logged);
        for table in without_identity.filter(|_| self.publication.is_managed) {
            inventory.unwritable.extend(self.tables.lineage(table).iter().map(|own| own.oid));
        }
        inventory
            .harmed
            .extend(inventory.unwritable.iter().filter(|oid| self.publication.entries.contains_key(oid)));
        if self.publication.is_managed {
            inventory.unwanted.extend(self.publication.entries.keys().copied());
            for table in self.tables.0.values().filter(|table| self.target(table).is_some()) {
                for own in self.tables.lineage(table) {
                    inventory.unwanted.remove(&own.oid);
                }
            }
        }
        inventory.is_extended = self.publication.is_managed
            || self.catalog.context.config.is("publication.autocreate.mode", "filtered");
        for table in self.tables.0.values().filter(|table| !table.is_partitioned) {
            let sent_as = self.sent_as(table);
            findings
                .without_identity
                .extend((sent_as.is_some() && !table.has_identity).then(|| table.label()));
            if let Some((sent_as, target)) =
                sent_as.and_then(|sent_as| Some((sent_as, self.target_of_sent(sent_as)?)))
            {
                let captured = selected.entry(target.oid).or_insert_with(|| self.capture(target, sent_as));
                if target.is_partitioned {
                    let below =
                        self.tables.lineage(table).into_iter().take_while(|own| own.oid != target.oid);
                    let attachment = below.fold(0, |sum, own| own.attached_by.wrapping_add(sum));
                    captured.definition.partitions.push(Partition {
                        oid: table.oid,
                        file: table.file,
                        attachment,
                    });
                }
                captured.filled.extend(table.filled.iter().cloned());
            } else if let Some(target) =
                self.target(table).filter(|target| inventory.unwritable.contains(&target.oid))
            {
                inventory.left_out.insert(target.label());
            } else if let Some(target) = self.target(table) {
                inventory.unpublished.extend((sent_as.is_none() && table.is_logged).then_some(target.oid));
                // Without an include list, the publication says which tables are wanted.
                if self.catalog.filters.has_include_list()
                    || self.publication.is_for_all
                    || self.publication.is_managed
                {
                    findings.unpublished.insert(table.label());
                }
            }
        }
        selected
    }

    fn add_columns(
        &self,
        captured: &mut Captured,
        mut columns: Vec<CatalogColumn>,
        findings: &mut Findings,
    ) -> Result<()> {
        let Definition { schema, name, oid, .. } = &captured.definition;
        let list = self.entry(&self.tables.0[oid]).and_then(|entry| entry.columns.as_ref());
        let list = list.filter(|_| !captured.is_sent_by_partition);
        let is_sent = |column: &CatalogColumn| match list {
            Some(numbers) => numbers.contains(&column.definition.number),
            None => {
                column.generated.is_empty()
                    || column.generated == "s" && self.publication.has_generated_columns
            }
        };
        let parents = self.tables.ancestry(&self.tables.0[oid]);
        let mut included = BTreeSet::new();
        let mut excluded = BTreeSet::new();
        for column in columns.iter().map(|column| &column.definition) {
            // A column that is excluded in a parent is excluded here too.
            let mut paths = parents.iter().map(|table| [&*table.schema, &table.name, &column.name]);
            let inherited = paths.find(|path| self.catalog.filters.exclude_column(path));
            let path = inherited.unwrap_or([schema, name, &column.name]);
            match self.catalog.exclusions.lock().follow_column(
                &self.catalog.filters,
                *oid,
                column.number,
                path,
            ) {
                Some(former) => {
                    findings.renamed.insert(format!("{} (was {former})", path.join(".")));
                    excluded.insert(column.number);
                }
                None if self.catalog.filters.exclude_column(&path) => _ = excluded.insert(column.number),
                None => included.extend(self.catalog.filters.allow(&path).then_some(column.number)),
            }
        }
        let is_included = |column: &CatalogColumn| included.contains(&column.definition.number);
        if columns.iter().any(|column| column.definition.key.is_some() && !is_sent(column)) {
            columns.iter_mut().for_each(|column| column.definition.key = None);
        }
        let mut key = columns.iter().map(|column| &column.definition).filter(|column| column.key.is_some());
        if let Some(column) = key.find(|column| excluded.contains(&column.number)) {
            return Err(excluded_key(schema, name, &column.name));
        }
        let mut definitions = Vec::new();
        for column in
            columns.into_iter().filter(|column| column.definition.key.is_some() || is_included(column))
        {
            if is_sent(&column) {
                if column.definition.key.is_some() {
                    captured.key_schemas.extend(column.type_schema);
                    captured.key_types.insert(column.definition.name.clone(), column.type_name);
                }
                definitions.push(column.definition);
            } else if list.is_none() {
                captured.unsent.push(column.definition.name);
            }
        }
        captured.definition.columns = definitions;
        Ok(())
    }

    fn warnings(&self, inventory: &Inventory, findings: Findings) -> Vec<(&'static str, Option<String>)> {
        let name = self.catalog.publication_name();
        let warning = |text: &str, names: Option<String>| names.map(|names| format!("{text}: {names}"));
        let captured = || inventory.captured.values();
        let keyless =
            captured().filter(|table| !table.definition.has_key()).map(|table| table.definition.label());
        let unsent = captured().flat_map(|table| {
            table.unsent.iter().map(|column| format!("{}.{column}", table.definition.label()))
        });
        let labels = Vec::from_iter(self.tables.0.values().map(Node::label));
        let is_captured = |oid: &u32| inventory.topics.contains_key(oid);
        let children = self.tables.0.values().filter(|table| {
            table.inherits.iter().any(is_captured)
                && !is_captured(&table.oid)
                && !self.excluded.contains(&table.oid)
        });
        vec![
            ("children", warning("these tables inherit from a captured one, whose queries show their rows, but are not captured themselves: `ottla connect snapshot` adds each, with a topic of its own", listed(children.map(Node::label)))),
            ("renamed", warning("these were excluded under another name, and still are: add the new name to the exclude list, or remove the old one to publish them", listed(findings.renamed))),
            ("identity", warning(&format!("PostgreSQL refuses updates and deletes in published tables without a primary key or replica identity: add a key, set REPLICA IDENTITY FULL, or remove them from the publication {name}"), listed(findings.without_identity))),
            ("unwritable", warning(UNWRITABLE, listed(&inventory.left_out))),
            ("key", warning("these tables have no primary key, or a deferrable one, so their events have no key and no order: add an ordinary one", listed(keyless))),
            ("unpublished", warning(&format!("these included tables are not captured, because the publication {name} does not send them under their names: add them to it, or exclude them. PostgreSQL cannot publish an unlogged or foreign table"), listed(findings.unpublished))),
            ("unmatched", warning("these items of table.include.list match no table; write SCHEMA.TABLE", listed(self.catalog.filters.unmatched(&labels)))),
            ("exclusions", warning("these items of the exclude lists match no table or column; check their spelling", listed(inventory.unmatched_exclusions.iter().map(ToString::to_string)))),
            ("excluded key", warning("some tables are not captured", listed(inventory.excluded_keys.values()))),
            ("collision", warning("these tables are not captured, because another one has the same topic: rename them, or capture them with a second connector and another topic.prefix", listed(findings.colliding))),
            ("generated", warning("events lack these generated columns: add them to column.exclude.list, or, from PostgreSQL 18 on, set the publication's publish_generated_columns=stored", listed(unsent))),
            ("operations", warning(&format!("the publication {name} does not send these operations: change its parameter publish, or add them to skipped.operations"), listed(&self.publication.omitted))),
            ("tables", inventory.captured.is_empty().then(|| format!("no table of the publication {name} is captured: check table.include.list, which names SCHEMA.TABLE"))),
        ]
    }
}

impl Inventory {
    pub(super) async fn take(catalog: &Catalog, owners: Owners<'_>) -> Result<Inventory> {
        catalog.session.run("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY").await?;
        let row = catalog.session.query(&format!("SELECT {VIEW}, {LOG_END}"), &[]).await?.remove(0);
        let mut inventory = Inventory {
            view: View::parse(row.get(0))?,
            lsn: row.get::<_, i64>(1) as u64,
            ..Inventory::default()
        };
        let dropped =
            || Error::task(format_args!("the publication {} does not exist", catalog.publication_name()));
        let (publication, tables) =
            (catalog.publication().await?.ok_or_else(dropped)?, Hierarchy::read(&catalog.session).await?);
        let prefix = catalog.context.config.text("topic.prefix");
        inventory.unmatched_exclusions = catalog.check_exclusions(&tables).await?;
        let mut findings = Findings::default();
        inventory.excluded = {
            let mut exclusions = catalog.exclusions.lock();
            for table in tables.0.values() {
                let has_topic = owners(&topic_of(prefix, &table.schema, &table.name)).is_some();
                let listed = tables.excluded_by(table, &catalog.filters);
                let former = exclusions.follow_table(
                    &catalog.filters,
                    table.oid,
                    listed.unwrap_or(table).path(),
                    has_topic,
                );
                findings.renamed.extend(former.map(|former| format!("{} (was {former})", table.label())));
            }
            exclusions.forget_dropped(|oid| tables.0.contains_key(&oid));
            exclusions.tables()
        };
        let survey = Survey {
            catalog,
            publication: &publication,
            tables: &tables,
            excluded: inventory.excluded.clone(),
        };
        let selected = survey.select(&mut inventory, &mut findings);
        let mut columns = catalog.columns(&Vec::from_iter(selected.keys().copied())).await?;
        catalog.session.run("COMMIT").await?;
        let topic =
            |captured: &Captured| topic_of(prefix, &captured.definition.schema, &captured.definition.name);
        let mut selected =
            Vec::from_iter(selected.into_values().map(|captured| (topic(&captured), captured)));
        selected.sort_by_cached_key(|(topic, captured)| owners(topic) != Some(captured.definition.oid));
        let mut taken = BTreeSet::new();
        for (topic, mut captured) in selected {
            let oid = captured.definition.oid;
            // A broker refuses a topic that differs from another only in dots and underscores.
            if !taken.insert(topic.replace('.', "_")) {
                inventory.refused.extend(captured.definition.partition_oids().chain([oid]));
                findings.colliding.insert(format!("{} ({topic})", captured.definition.label()));
                continue;
            }
            let own_columns = columns.remove(&oid).unwrap_or_default();
            if let Err(e) = survey.add_columns(&mut captured, own_columns, &mut findings) {
                // Leaving out a table that is already captured would lose its changes.
                if owners(&topic).is_some() {
                    return Err(e);
                }
                inventory.refused.extend(captured.definition.partition_oids().chain([oid]));
                inventory.excluded_keys.insert(oid, e.to_string());
                continue;
            }
            let partitions = captured.definition.partition_oids();
            inventory.topics.extend(partitions.chain([oid]).map(|oid| (oid, topic.clone())));
            inventory.captured.insert(topic, captured);
        }
        inventory.warnings = survey.warnings(&inventory, findings);
        Ok(Inventory { tables, ..inventory })
    }

    /// The same, after the publication has been brought in step with the tables, if its mode asks for that. A table
    /// for which that fails gets a warning, and another attempt with the next call.
    pub(super) async fn complete(
        catalog: &Catalog,
        owners: Owners<'_>,
        may_publish: bool,
    ) -> Result<Inventory> {
        let mut inventory = Inventory::take(catalog, owners).await?;
        let mut alteration = Alteration::default();
        if may_publish && inventory.is_extended {
            let mut oids = inventory.harmed.clone();
            if !inventory.unwanted.is_empty() && !catalog.may_share_publication().await? {
                oids.extend(inventory.unwanted.iter().copied());
            }
            let dropped = inventory.nodes(&oids);
            catalog.alter_each("DROP", &dropped, &mut alteration).await;
            let added = inventory.nodes(&inventory.unpublished);
            catalog.alter_each("ADD", &added, &mut alteration).await;
        }
        if alteration.is_changed {
            inventory = Inventory::take(catalog, owners).await?;
        }
        let locked = listed(&alteration.locked).map(|tables| {
            format!(
                "these tables are locked, as by an index build, and join or leave the publication {} when that ends: {tables}",
                catalog.publication_name()
            )
        });
        inventory.warnings.push(("locked", locked));
        inventory.warnings.push(("publish", alteration.refusal.clone()));
        inventory.alteration = alteration;
        Ok(inventory)
    }

    fn nodes(&self, oids: &BTreeSet<u32>) -> Vec<&Node> {
        oids.iter().filter_map(|oid| self.tables.0.get(oid)).collect()
    }

    /// Finds a table that a user has named, as SCHEMA.TABLE or TABLE.
    pub(super) fn find(&self, name: &str) -> Result<&Node> {
        let named =
            |is: &dyn Fn(&Node) -> bool| Vec::from_iter(self.tables.0.values().filter(|table| is(table)));
        let qualified = named(&|table| table.label() == name);
        match if qualified.is_empty() { named(&|table| table.name == name) } else { qualified }[..] {
            [table] => Ok(table),
            [] => Err(Error::task(format_args!(
                "there is no table {name}: write SCHEMA.TABLE, without quotes and in its exact case"
            ))),
            _ => Err(Error::task(format_args!("several tables are named {name}: write SCHEMA.TABLE"))),
        }
    }

    /// The topics with the rows of a table. The partitions of one may each have their own.
    pub(super) fn topics_of(&self, table: &Node) -> BTreeSet<String> {
        let is_part =
            |oid: &u32| self.tables.lineage(&self.tables.0[oid]).iter().any(|own| own.oid == table.oid);
        self.topics.iter().filter(|(oid, _)| is_part(oid)).map(|(_, topic)| topic.clone()).collect_tree()
    }
}
