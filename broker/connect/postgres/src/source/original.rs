//! The source's tables, as `verify` needs them.

use ottla_base::env::Env;
use ottla_connect::{Error, Instance, Result, data::Record};

use super::{
    catalog::Catalog,
    events::{Events, Origin},
    inventory::Inventory,
    table::Row,
    tracker::Tracker,
};
use crate::{connection::Session, types::Form};

pub(crate) struct OriginalColumn {
    pub(crate) name: String,
    pub(crate) type_name: String,
    pub(crate) form: Form,
}

pub(crate) struct Original {
    pub(crate) label: String,
    /// What follows `FROM`.
    pub(crate) source: String,
    /// The condition for the rows that are published.
    pub(crate) condition: String,
    pub(crate) columns: Vec<OriginalColumn>,
    /// Indexes into `columns`.
    pub(crate) key: Vec<usize>,
    /// The generated columns that are not published.
    pub(crate) unsent: Vec<String>,
    /// An event of the table after the source's transforms, unless they drop it.
    pub(crate) event: Result<Option<Record>>,
}

pub(crate) struct Originals {
    catalog: Catalog,
    inventory: Inventory,
    source: Instance,
}

impl Originals {
    pub(crate) async fn connect<E: Env>(env: &E, source: Instance) -> Result<Originals> {
        let (catalog, tracker) =
            (Catalog::connect(env, &source.context).await?, Tracker::new(&source.context)?);
        let inventory = Inventory::take(&catalog, &|topic| tracker.owner(topic)).await?;
        let schemas = inventory.captured.values().flat_map(|captured| &captured.key_schemas);
        let path = std::collections::BTreeSet::from_iter(schemas.map(|schema| format!(", {schema}")));
        catalog.session.run(&format!("SET search_path = pg_catalog{}", String::from_iter(path))).await?;
        Ok(Originals { catalog, inventory, source })
    }

    pub(crate) fn session(&self) -> &Session {
        &self.catalog.session
    }

    /// The warnings about included tables that are not captured.
    pub(crate) fn omissions(&self) -> impl Iterator<Item = &String> {
        let warnings = self
            .inventory
            .warnings
            .iter()
            .filter(|(subject, _)| ["unpublished", "collision"].contains(subject));
        warnings.filter_map(|(_, warning)| warning.as_ref())
    }

    /// The topics of these tables, or of all, in their order.
    pub(crate) fn topics(&self, tables: &[String]) -> Result<Vec<String>> {
        let mut topics =
            Vec::from_iter(self.inventory.captured.keys().filter(|_| tables.is_empty()).cloned());
        for name in tables {
            let own = self.inventory.topics_of(self.inventory.find(name)?);
            if own.is_empty() {
                return Err(Error::task(format_args!(
                    "the source does not capture {name}: `ottla connect snapshot` adds it"
                )));
            }
            topics.extend(own);
        }
        topics.sort();
        topics.dedup();
        Ok(topics)
    }

    pub(crate) async fn describe(&mut self, topic: &str) -> Result<Original> {
        let captured = &self.inventory.captured[topic];
        let (table, oid) = (self.catalog.describe(&captured.relation(), &[]).await?, captured.definition.oid);
        let types = self.catalog.columns(&[oid]).await?.remove(&oid).unwrap_or_default();
        let columns = table.columns.iter().map(|column| OriginalColumn {
            name: column.name.clone(),
            type_name: types
                .iter()
                .find(|own| own.definition.name == column.name)
                .map_or("text".into(), |own| own.type_name.clone()),
            form: column.mapping.form.clone(),
        });
        let row_filter: Option<String> = match captured.row_filter_query() {
            Some(sql) => self.catalog.session.query(&sql, &[]).await?.pop().and_then(|row| row.get(0)),
            None => None,
        };
        let row = Row {
            values: table.columns.iter().map(|column| column.mapping.zero()).collect(),
            inexact: Vec::new(),
        };
        let mut event =
            Events::new(&self.source.context).event(&table, "r", [None, Some(row)], &Origin::default());
        event.timestamp = Some(0);
        Ok(Original {
            label: captured.definition.label(),
            source: captured.source(),
            condition: captured.condition(row_filter.as_deref()),
            columns: columns.collect(),
            key: table.key.clone(),
            unsent: captured.unsent.clone(),
            event: self.source.transforms.apply(event),
        })
    }
}
