//! Starts a task: from its offset, from a new slot, or after a loss of changes.

use std::collections::BTreeSet;

use futures_util::FutureExt;
use ottla_base::env::Env;
use ottla_connect::{Context, Result};
use serde_json::{Value as Json, json};

use super::{
    Capture, INVENTORY_EVERY, PostgresSource,
    catalog::Catalog,
    events::Events,
    hierarchy::Node,
    inventory::{Inventory, UNWRITABLE},
    link::Link,
    position::{Checkpoint, Loss, Position, Stored},
    request, settings,
    slot::{Finding, Slot, find_loss, require_replayed},
    snapshot::{Connect, Pace, Snapshots},
    standby::Standby,
    state::{Notice, Request},
    stream::Stream,
    table::topic_of,
    tracker::{Stage, Tracker},
};
use crate::replication::{Replication, Wire};

async fn open<E: Env>(env: E, context: &Context) -> Result<PostgresSource<E>> {
    let (config, catalog) = (&context.config, Catalog::connect(&env, context).await?);
    let (server, for_snapshots) = (settings::server(config)?, env.clone());
    let link = Link::connect(&env, context).await?;
    let connect: Connect = Box::new(move || {
        let (env, server) = (for_snapshots.clone(), server.clone());
        async move { Ok(Box::new(Wire::connect(&env, &server, false).await?) as Box<dyn Replication + Sync>) }
            .boxed()
    });
    Ok(PostgresSource {
        partition: json!({"server": config.text("topic.prefix")}),
        checkpoint: Checkpoint::default(),
        unstored: Some(Vec::new()),
        capture: Capture {
            link,
            catalog,
            events: Events::new(context),
            tracker: Tracker::new(context)?.at(env.wall().0),
            snapshots: Snapshots::default(),
            batch_max: config.number("max.batch.size")?,
            may_publish: false,
        },
        stream: None,
        standby: None,
        connect,
        pace: Pace::Busy,
        inventory_at: env.now() + INVENTORY_EVERY,
        env,
    })
}

/// Fails if an exclude list names something that does not exist. The name may be misspelled, or the data may have another by now.
fn require_excluded_names(catalog: &Catalog, inventory: &Inventory) -> Result<()> {
    let exclusions = catalog.exclusions.lock();
    let is_missing = |name: String| {
        let schema = name.split('.').next().unwrap_or_default();
        let is_system = schema.starts_with("pg_") || schema == "information_schema";
        !is_system && !exclusions.follows(&name, |oid| inventory.tables.0.contains_key(&oid))
    };
    let missing =
        inventory.unmatched_exclusions.iter().filter(|item| item.plain_name().is_some_and(is_missing));
    let Some(items) = crate::listed(missing.map(ToString::to_string)) else { return Ok(()) };
    Err(format!(
        "these excluded names match no table or column, so their data may be published under other names: {items}. Write the \
         present names, or put a name in parentheses if it need not exist"
    )
    .into())
}

/// Prepares the publication, the tables and the slot. Returns the stream's position, and the slot's.
async fn prepare(
    capture: &mut Capture,
    stored: &Stored,
    slot: Option<Slot>,
    loss: Option<&Loss>,
    is_other_server: bool,
) -> Result<(Position, u64)> {
    let Capture { link, catalog, tracker, .. } = capture;
    if is_other_server {
        catalog.exclusions.lock().forget_oids();
    }
    let is_new_publication = catalog.ensure_publication().await?;
    let confirmed = slot.map_or(0, |slot| slot.confirmed);
    let (stage, position) = match stored {
        Stored::Nothing => (Stage::Fresh, None),
        Stored::Own(own) if own.newest_oid.is_some() || tracker.states().next().is_some() => {
            (Stage::Running, Some(own.position))
        }
        Stored::Own(own) => (Stage::Adopted, Some(own.position)),
        Stored::Debezium(position) => {
            (Stage::Adopted, Some(Position { lsn: position.lsn.max(confirmed), ..*position }))
        }
    };
    let may_publish = !matches!(stage, Stage::Adopted);
    let inventory = Inventory::complete(catalog, &|topic| tracker.owner(topic), may_publish).await?;
    if let Some(why) = inventory.excluded_keys.values().next().filter(|_| !matches!(stage, Stage::Running)) {
        return Err(why.clone().into());
    }
    // Renames are followed by oid, and the load of a dump changes every oid.
    let prefix = catalog.context.config.text("topic.prefix");
    let has_kept_oid =
        |table: &Node| tracker.owner(&topic_of(prefix, &table.schema, &table.name)) == Some(table.oid);
    let may_be_dump = loss.is_some() && (is_other_server || !inventory.tables.0.values().any(has_kept_oid));
    if matches!(stage, Stage::Fresh) || may_be_dump {
        require_excluded_names(catalog, &inventory)?;
    }
    // Later on, one table must not stop the others, whose slot would fill the server's disk.
    let is_named =
        matches!(stage, Stage::Fresh) && catalog.context.config.get("table.include.list").is_some();
    if let Some(tables) = crate::listed(&inventory.left_out).filter(|_| is_named) {
        return Err(format!("{UNWRITABLE}: {tables}").into());
    }
    if let Some(refusal) = &inventory.alteration.refusal
        && (is_named || matches!(stage, Stage::Fresh) && inventory.captured.is_empty())
    {
        return Err(refusal.clone().into());
    }
    tracker.update(inventory, stage, &catalog.filters);
    if let Some(position) = position.filter(|_| loss.is_none()) {
        return Ok((position, confirmed));
    }
    // An existing slot still has the deletes since it was last read.
    let is_usable = slot.is_some_and(|slot| !slot.is_invalid)
        && !is_new_publication
        && !loss.is_some_and(|loss| loss.needs_new_slot);
    let mut position = Position { lsn: confirmed, ..Position::default() };
    if !is_usable {
        if slot.is_some() {
            link.drop_slot().await?;
        }
        position = Position::at(link.create_slot().await?);
        // The stream lacks the rows of a table that was created meanwhile.
        let inventory = Inventory::take(catalog, &|topic| tracker.owner(topic)).await?;
        tracker.newest_oid = None;
        tracker.update(inventory, Stage::Running, &catalog.filters);
    }
    if loss.is_some() || catalog.context.has_published && !is_usable {
        tracker.lose_changes();
    } else if catalog.context.has_published {
        tracker.notify_all(Notice::Reset);
    }
    Ok((position, position.lsn))
}

pub(super) async fn start<E: Env>(env: E, context: Context) -> Result<PostgresSource<E>> {
    let (mut source, config) = (open(env, &context).await?, &context.config);
    let (stored, requests) =
        (Stored::read(context.offset(&source.partition).unwrap_or(&Json::Null))?, request::stored(&context)?);
    let (capture, checkpoint) = (&mut source.capture, &mut source.checkpoint);
    if let Stored::Own(own) = &stored {
        checkpoint.clone_from(own);
    }
    let (slot, server) = (Slot::find(&capture.catalog).await?, capture.link.identify().await?);
    let finding = find_loss(&mut capture.link, &server, &stored, slot).await?;
    let is_all = |topics: &BTreeSet<String>| {
        capture.tracker.states().all(|(topic, state)| state.is_gone || topics.contains(topic))
            && capture.tracker.states().next().is_some()
    };
    let is_requested = requests
        .iter()
        .any(|(_, Request { topics, dismiss, .. })| !dismiss && (topics.is_empty() || is_all(topics)));
    let is_automatic = config.is("snapshot.mode", "when_needed");
    if !is_requested {
        require_replayed(&server, &stored, &context.name)?;
    }
    let loss = match finding {
        Some(Finding { loss, is_stored, .. }) if is_requested || is_automatic && is_stored => Some(loss),
        // The offset has to say so first. A new slot, or a longer log, would hide the loss from a later task.
        Some(Finding { loss, is_fleeting, .. }) if is_automatic || is_fleeting => {
            checkpoint.loss = Some(loss);
            return Ok(source);
        }
        Some(Finding { loss, .. }) => return Err(loss.error(&context.name)),
        None => None,
    };
    capture.tracker.newest_oid = checkpoint.newest_oid.filter(|_| loss.is_none());
    // The operator has not seen the notices that this start raises.
    requests
        .iter()
        .filter(|(_, request)| request.dismiss)
        .for_each(|(_, request)| capture.tracker.apply(request));
    let is_other_server = checkpoint.system_id.as_ref().is_some_and(|id| *id != server.system_id);
    let (mut position, confirmed) = prepare(capture, &stored, slot, loss.as_ref(), is_other_server).await?;
    let publication = Some(config.text("publication.name").to_owned());
    if checkpoint.publication.as_ref().is_some_and(|earlier| Some(earlier) != publication.as_ref()) {
        // Another publication sends other transactions.
        (position.last, position.partial) = (None, None);
    }
    (checkpoint.system_id, checkpoint.timeline) = (Some(server.system_id.clone()), Some(server.timeline));
    if server.is_standby {
        source.standby = Some(Standby::connect(&source.env, &context, server).await?);
    }
    (checkpoint.publication, checkpoint.loss) = (publication, None);
    for (id, request) in &requests {
        if !request.dismiss {
            capture.tracker.apply(request);
        }
        source
            .unstored
            .get_or_insert_default()
            .push((request::partition(config.text("topic.prefix"), id), Json::Null));
    }
    if config.flag("slot.failover") {
        let is_supported = 17 <= capture.catalog.version;
        context.warn(
            "failover",
            (!is_supported).then(|| "slot.failover has no effect before PostgreSQL 17".into()),
        );
        if is_supported {
            capture.link.enable_failover().await?;
        }
    }
    capture.tracker.show_notices();
    source.stream = Some(Stream::begin(&mut capture.link, position, confirmed, source.env.now()).await?);
    Ok(source)
}
