//! `ottla connect snapshot`: checks an operator's request, and passes it to the task as an offset.

use std::collections::BTreeSet;

use ottla_base::env::Env;
use ottla_connect::{Command, Context, Error, Instance, Outcome, Result};
use serde::Deserialize;
use serde_json::{Value as Json, json};

use super::{
    catalog::Catalog,
    inventory::Inventory,
    state::{self, Request},
    table::topic_of,
    tracker::Tracker,
};
use crate::{headers, sink::ignores_truncates};

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Body {
    tables: Vec<String>,
    truncate: bool,
    dismiss: bool,
}

pub(super) fn partition(prefix: &str, id: &str) -> Json {
    json!({"snapshot": id, "topic.prefix": prefix})
}

/// The requests with their ids, the oldest first.
pub(super) fn stored(context: &Context) -> Result<Vec<(String, Request)>> {
    let read = |(id, offset): (String, &Json)| Ok((id, Request::deserialize(offset).map_err(Error::task)?));
    state::stored(context, "snapshot").map(read).collect()
}

/// The topics of the tables that the source has captured under a name, even if they no longer exist.
fn known_topics(tracker: &Tracker, name: &str) -> Result<Vec<String>> {
    let named = tracker.states().filter(|(_, state)| state.table.label() == name || state.table.name == name);
    match Vec::from_iter(named.map(|(topic, _)| topic.clone())) {
        topics if topics.is_empty() => {
            Err(Error::task(format_args!("the source has never captured a table {name}")))
        }
        topics => Ok(topics),
    }
}

/// Adds a table to the publication and to `table.include.list`, and returns its topic.
async fn include(
    catalog: &Catalog,
    inventory: &Inventory,
    name: &str,
    outcome: &mut Outcome,
) -> Result<String> {
    let (table, config, filters) = (inventory.find(name)?, &catalog.context.config, &catalog.filters);
    let label = table.label();
    let topic = topic_of(config.text("topic.prefix"), &table.schema, &table.name);
    let publication = catalog.publication().await?.unwrap_or_default();
    let is_published = inventory.tables.lineage(table).iter().any(|own| {
        publication.is_for_all
            || publication.schemas.contains_key(&own.schema_oid)
            || publication.entries.contains_key(&own.oid)
    });
    let refusal = if !filters.allow(&[&table.schema]) || filters.exclude(&table.path()) {
        "an exclude list or schema.include.list leaves it out: change that with `ottla connect update`".into()
    } else if let Some(parent) = inventory.tables.excluded_by(table, filters) {
        format!("its parent {} is excluded: change the lists with `ottla connect update`", parent.label())
    } else if let Some(why) = inventory.excluded_keys.get(&table.oid) {
        why.clone()
    } else if !table.is_logged {
        "PostgreSQL cannot publish an unlogged or foreign table".into()
    } else if inventory.unwritable.contains(&table.oid) {
        "PostgreSQL would refuse its updates and deletes: give it a primary key or REPLICA IDENTITY FULL"
            .into()
    } else if let Some(owner) = inventory.captured.get(&topic) {
        format!("{} has its topic {topic}: rename one of the two", owner.definition.label())
    } else if !is_published && config.is("publication.autocreate.mode", "disabled") {
        format!("the publication {} lacks it: add it there", catalog.publication_name())
    } else {
        if !is_published {
            catalog.publish(table).await?;
        }
        if inventory.excluded.contains(&table.oid) {
            let partition = super::exclusions::partition(config.text("topic.prefix"), table.oid);
            let columns = catalog.column_names(table.oid).await?.into_iter();
            outcome
                .offsets
                .push((partition, catalog.exclusions.lock().released(filters, table.oid, columns)));
        }
        if !filters.allow(&table.path()) {
            outcome.additions.push(("table.include.list", fancy_regex::escape(&label).replace(',', r"\x2c")));
        }
        return Ok(topic);
    };
    Err(Error::task(format_args!("{label} cannot be captured, because {refusal}")))
}

pub(super) async fn run<E: Env>(env: E, command: Command) -> Result<Outcome> {
    let (context, mut outcome) = (&command.source.context, Outcome::default());
    let Body { tables, truncate, dismiss } =
        Body::deserialize(&command.body).map_err(|e| format!("The request is invalid: {e}"))?;
    if truncate && !headers::keeps_truncates(&context.config) {
        return Err(Error::task(
            "the source's transforms would drop the truncate event: empty the copies yourself, take a snapshot without it, and dismiss the warning",
        ));
    }
    let (tracker, mut topics) = (Tracker::new(context)?, BTreeSet::new());
    if dismiss {
        for name in &tables {
            topics.extend(known_topics(&tracker, name)?);
        }
    } else if !tables.is_empty() {
        let catalog = Catalog::connect(&env, context).await?;
        let inventory = Inventory::take(&catalog, &|topic| tracker.owner(topic)).await?;
        tables.iter().try_for_each(|name| inventory.find(name).map(drop))?;
        for name in &tables {
            let captured = inventory.topics_of(inventory.find(name)?);
            if captured.is_empty() {
                let topic = include(&catalog, &inventory, name, &mut outcome).await?;
                // A new table gets its snapshot anyway, and a second one would repeat rows.
                topics.extend((truncate || !tracker.snapshots_new_tables).then_some(topic));
            }
            topics.extend(captured);
        }
    }
    let is_affected =
        |topic: &&String| tracker.owner(topic).is_some() && (tables.is_empty() || topics.contains(*topic));
    let affected = Vec::from_iter(tracker.states().map(|(topic, _)| topic).filter(is_affected));
    let used = context.used_topics();
    // A transform may have sent a table's events to a topic of another name.
    let is_target = |name: &String| {
        affected.contains(&name)
            || tracker.state(name).is_gone && headers::transforms(&context.config).next().is_some()
    };
    if truncate
        && let Some((topic, info)) = used.iter().find(|(name, info)| info.partitions > 1 && is_target(name))
    {
        return Err(Error::task(format_args!(
            "{topic} has {} partitions, so the truncate event could remove rows that follow it: use `ottla connect \
             repair {} SINK --delete`, or empty the copies yourself and take a snapshot without it",
            info.partitions, context.name
        )));
    }
    let is_obstacle = |sink: &&Instance| {
        truncate && ignores_truncates(sink) && affected.iter().any(|topic| sink.reads(topic))
    };
    if let Some(sink) = command.sinks.iter().find(is_obstacle) {
        return Err(Error::task(format_args!(
            "the sink {} would ignore the truncate event: it needs truncate.enabled=true, and no transform that drops the event. Otherwise empty its tables yourself, take a snapshot without it, and dismiss the warning",
            sink.context.name
        )));
    }
    outcome.response = json!({"message": "The request is stored"});
    if tables.is_empty() || !topics.is_empty() {
        let id = format!("{:013}-{:08x}", env.wall().0, env.random_u64() as u32);
        let request = Request { topics, truncate: truncate && !dismiss, dismiss };
        outcome.offsets.push((partition(context.config.text("topic.prefix"), &id), json!(request)));
    }
    Ok(outcome)
}
