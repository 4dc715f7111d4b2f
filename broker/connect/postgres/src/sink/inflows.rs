//! Which topics and sinks write to a table. Its rows may belong to any of them.

use std::collections::BTreeMap;

use ottla_connect::{
    Context, Instance, Result,
    comparison::{CopyState, Note, Notes},
};
use serde::{Deserialize, Serialize};

use super::{columns::Identity, destination::Destination};

#[derive(Serialize, Deserialize)]
struct Inflow {
    topic: String,
    table: String,
}

impl Note for Inflow {
    const KIND: &'static str = "inflow";
}

/// Two topics were found to write to the table. An operator may have accepted that.
#[derive(Serialize, Deserialize)]
struct Shared {}

impl Note for Shared {
    const KIND: &'static str = "shared";
}

/// Notes that the sink writes a topic's records to a table.
pub(super) fn note(notes: &Notes, topic: &str, table: &str) {
    let subject = format!("{topic} {table}");
    if notes.get::<Inflow>(&subject).is_none() {
        notes.set(&subject, Some(&Inflow { topic: topic.into(), table: table.into() }));
    }
}

/// Stops the sink once for each table that two of its topics write to. Of two tasks that begin at once, one sees the other's note.
pub(super) async fn require_single_origins(context: &Context) -> Result<()> {
    let notes = context.notes();
    notes.flush().await?;
    let mut origins = BTreeMap::new();
    for Inflow { topic, table } in
        notes.all().into_values().filter(|inflow: &Inflow| context.reads(&inflow.topic))
    {
        if let Some(other) = origins.insert(table.clone(), topic.clone())
            && notes.get::<Shared>(&table).is_none()
        {
            notes.set(&table, Some(&Shared {}));
            let cause = "several topics write to one table, so rows with equal keys would replace each other: add ${source.schema} to \
                table.name.format. They are";
            // No comparison of one of them may end this.
            notes.add_stop(cause, &format!("shared {table}"), &format!("{other} and {topic}, to {table}"));
        }
    }
    Ok(())
}

/// What is known about the writers of a sink's tables.
pub(crate) struct Inflows {
    /// Those of the topics that the sink still reads.
    own: Vec<Inflow>,
    of_other_sinks: Vec<Identity>,
    /// The topics that it has read, but not since it began to note their tables.
    pub(crate) unplaced: Vec<String>,
}

impl Inflows {
    pub(crate) fn of<'a>(sink: &Instance, other_sinks: impl Iterator<Item = &'a Notes>) -> Inflows {
        let notes = sink.context.notes();
        let compared = notes
            .all::<CopyState>()
            .into_values()
            .map(|state| Inflow { topic: state.topic, table: state.copy });
        let own = Vec::from_iter(
            notes.all().into_values().chain(compared).filter(|inflow| sink.reads(&inflow.topic)),
        );
        let mut unplaced = notes.used_topics();
        unplaced.retain(|topic| own.iter().all(|inflow| inflow.topic != *topic) && sink.reads(topic));
        Inflows {
            own,
            unplaced,
            of_other_sinks: other_sinks.flat_map(|notes| notes.all().into_values()).collect(),
        }
    }

    /// Names a writer of the table other than `topic`.
    pub(crate) fn other_writer(&self, topic: &str, destination: &Destination) -> Option<&str> {
        let is_same = |other| destination.identity.as_ref().is_some_and(|own| own.is_same_table(other));
        let other = self.own.iter().find(|inflow| inflow.table == destination.table && inflow.topic != topic);
        other.map(|inflow| &*inflow.topic).or(self
            .of_other_sinks
            .iter()
            .any(is_same)
            .then_some("another sink"))
    }
}
