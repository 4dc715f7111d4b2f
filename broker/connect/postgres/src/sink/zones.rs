//! Notices that the timestamps of a field gain or lose their time zone while its column keeps its type.
//!
//! The source converts them in the zone of the migration's session, and the target would convert them back in UTC. A column that
//! has had the other type from the start is taken to be in UTC on purpose.

use std::collections::BTreeSet;

use ottla_connect::comparison::{Note, Notes};
use serde::{Deserialize, Serialize};

use super::{
    change::Change,
    tables::{Tables, column_of},
};
use crate::{quoted, types::write::has_time_zone};

const SHIFTED: &str = "timestamps have gained or lost their time zone in the source, which can shift them in the copy: alter the \
    type of these columns in the target too, and dismiss this stop";

/// A column has got timestamps of one type.
#[derive(Serialize, Deserialize)]
struct Received {}

impl Note for Received {
    const KIND: &'static str = "timestamps";
}

fn type_name(has_zone: bool) -> &'static str {
    if has_zone { "timestamp with time zone" } else { "timestamp without time zone" }
}

/// Stops the sink once for each such column.
pub(super) fn check(notes: &Notes, tables: &Tables, changes: &[(usize, Change)]) {
    let mut checked = BTreeSet::new();
    for (_, change) in changes {
        for field in &change.fields {
            let Some(has_zone) = field.data.schema.as_deref().and_then(has_time_zone) else { continue };
            if !checked.insert((&*change.table, &*field.name, has_zone)) {
                continue;
            }
            let Some(table) = tables.get(&change.table) else { continue };
            // A field without one column is reported when its row is prepared.
            let Ok(Some((name, column))) = column_of(table, change, &field.name) else { continue };
            let label = format!("{}.{}", change.table, quoted(name));
            let own = format!("{label} {}", type_name(has_zone));
            if notes.get::<Received>(&own).is_some() {
                continue;
            }
            notes.set(&own, Some(&Received {}));
            let other = type_name(!has_zone);
            if column.base.starts_with(other) && notes.get::<Received>(&format!("{label} {other}")).is_some()
            {
                notes.add_stop(SHIFTED, &change.table, &format!("{label} to {}", type_name(has_zone)));
            }
        }
    }
}
