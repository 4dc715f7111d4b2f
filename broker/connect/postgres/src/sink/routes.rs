//! Notices that a changed setting sends a topic to another table, which lacks the rows before the sink's offsets.

use ottla_connect::{
    Context,
    comparison::{Note, Notes},
};
use serde::{Deserialize, Serialize};

use super::{columns::Identity, options::Options, signals::Flow, tables::Tables};
use crate::headers;

const REROUTED: &str = "a changed setting sends topics to other tables, which lack their earlier rows: stop the sink and reset its \
    offsets, or see `ottla connect repair`. The topics";
/// How the names of the settings end by which a transform chooses a topic.
const ROUTER_SETTINGS: [&str; 4] = [".regex", ".replacement", ".format", ".route.by.field"];

/// How a topic's rows were last written.
#[derive(Serialize, Deserialize)]
struct Route {
    /// The settings that chose the table.
    naming: String,
    /// The first table that they chose. A topic can have several.
    table: String,
    /// Other settings for which the sink has stopped. An operator may have accepted them.
    reported: Option<String>,
}

impl Note for Route {
    const KIND: &'static str = "route";
}

pub(super) struct Routes {
    notes: Notes,
    /// The settings that choose tables.
    naming: String,
}

impl Routes {
    pub(super) fn new(options: &Options, context: &Context) -> Routes {
        let mut parts =
            vec![format!("{} {} {}", options.class.name(), options.table_format, options.folds_names)];
        if headers::regroups(&context.config) {
            for (name, value) in context.config.iter() {
                if name.starts_with("transforms.") && ROUTER_SETTINGS.iter().any(|end| name.ends_with(*end)) {
                    parts.push(format!("{name}={value}"));
                }
            }
        }
        Routes { notes: context.notes().clone(), naming: parts.join(" ") }
    }

    /// Stops the sink once if earlier settings have sent the topic to another table.
    pub(super) fn check(&self, (topic, table): &Flow, tables: &Tables) {
        let Some(route) = self.notes.get::<Route>(topic) else { return };
        if route.naming == self.naming
            || route.table == *table
            || route.reported.as_ref() == Some(&self.naming)
        {
            return;
        }
        // A table has a name with its schema, and one without.
        if let Some(earlier) = self.notes.get::<Identity>(&route.table)
            && tables.get(table).is_some_and(|found| found.identity.is_same_table(&earlier))
        {
            return;
        }
        self.notes.add_stop(REROUTED, topic, &format!("{topic} (from {} to {table})", route.table));
        self.notes.set(topic, Some(&Route { reported: Some(self.naming.clone()), ..route }));
    }

    /// Is called once rows of the flow are committed.
    pub(super) fn accept(&self, (topic, table): &Flow) {
        let route = self.notes.get::<Route>(topic);
        if route.is_none_or(|route| route.naming != self.naming || route.reported.is_some()) {
            self.notes.set(
                topic,
                Some(&Route { naming: self.naming.clone(), table: table.clone(), reported: None }),
            );
        }
    }
}
