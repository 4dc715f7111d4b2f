//! Finds where a sink would write a record, without writing it.

use std::collections::BTreeMap;

use ottla_base::env::Env;
use ottla_connect::{Error, Instance, Result, data::Record};

use super::{
    change::Changes,
    columns, connect, names,
    options::{Class, Options},
    tables::column_of,
};
use crate::{connection::Session, headers};

/// The table for a record.
pub(crate) struct Destination {
    /// Quoted, and perhaps with its schema.
    pub(crate) table: String,
    pub(crate) exists: bool,
    /// The fields that the sink would write, each with the name and the type of its column if that exists.
    fields: BTreeMap<String, Option<(String, String)>>,
    /// The fields of the sink's key.
    pub(crate) key: Vec<String>,
}

impl Destination {
    /// `None` if the sink gets no field for this column of the source.
    pub(crate) fn column_for(&self, column: &str) -> Option<&Option<(String, String)>> {
        let plain = names::in_avro(column);
        [column, &column.to_ascii_lowercase(), &plain].into_iter().find_map(|name| self.fields.get(name))
    }
}

/// Whether this is a sink for PostgreSQL that would not apply a truncate event.
pub(crate) fn ignores_truncates(sink: &Instance) -> bool {
    let config = &sink.context.config;
    Class::ALL.iter().any(|class| class.name() == sink.class)
        && !(config.flag("truncate.enabled") && headers::keeps_truncates(config))
}

/// A sink, and a connection to its database.
pub(crate) struct Target {
    pub(crate) session: Session,
    sink: Instance,
    changes: Changes,
}

impl Target {
    pub(crate) async fn connect<E: Env>(env: &E, sink: Instance) -> Result<Target> {
        let class = Class::ALL.into_iter().find(|class| class.name() == sink.class);
        let class = class
            .ok_or_else(|| Error::task(format_args!("{} is not a sink for PostgreSQL", sink.context.name)))?;
        let changes = Changes::new(&Options::new(class, &sink.context.config), &sink.context);
        Ok(Target { session: connect(env, class, &sink.context.config).await?, sink, changes })
    }

    /// Returns `None` if the sink does not read the record's topic, or drops the record.
    pub(crate) async fn destination(&mut self, mut record: Record) -> Result<Option<Destination>> {
        (record.partition, record.offset, record.timestamp) = (Some(0), Some(0), Some(0));
        let is_read = self.sink.reads(&record.topic);
        let mut last = None;
        if let Some(record) = is_read.then(|| self.sink.transforms.apply(record)).transpose()?.flatten() {
            self.changes.read(&record, &mut |change| last = Some(change))?;
        }
        let Some(change) = last else { return Ok(None) };
        let found = columns::describe(&self.session, &[&change.table]).await?.remove(&change.table);
        let mut fields = BTreeMap::new();
        for field in &change.fields {
            let column =
                found.as_ref().map(|table| column_of(table, &change, &field.name)).transpose()?.flatten();
            fields.insert(
                field.name.to_string(),
                column.map(|(name, column)| (name.clone(), column.base.clone())),
            );
        }
        let key =
            change.fields.iter().filter(|field| field.is_key).map(|field| field.name.to_string()).collect();
        Ok(Some(Destination { table: change.table, exists: found.is_some(), fields, key }))
    }
}
