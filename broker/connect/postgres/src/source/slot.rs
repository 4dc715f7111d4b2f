//! Checks that the slot, and the server, continue from the stored offset.

use std::time::Duration;

use ottla_base::env::Env;
use ottla_connect::{Command, Error, Outcome, Result};
use pgwire_replication::Lsn;
use serde_json::json;

use super::{
    catalog::Catalog,
    link::{Identity, Link},
    position::{Checkpoint, Loss, Stored},
};

const SLOT: &str = "
    SELECT plugin = 'pgoutput' AND database = current_database(), active_pid, (confirmed_flush_lsn - '0/0')::int8,
        restart_lsn IS NULL OR to_jsonb(s) ->> 'wal_status' = 'lost' OR to_jsonb(s) ->> 'invalidation_reason' IS NOT NULL
    FROM pg_replication_slots s WHERE slot_name = $1";
const RETAINED: &str = "
    SELECT (CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END - restart_lsn)::int8
    FROM pg_replication_slots WHERE slot_name = $1";
/// The server needs a moment to notice that the task before has disconnected.
const RELEASE_PAUSES: u32 = 30;

#[derive(Clone, Copy)]
pub(super) struct Slot {
    pub(super) confirmed: u64,
    pub(super) is_invalid: bool,
}

impl Slot {
    pub(super) async fn find(catalog: &Catalog) -> Result<Option<Slot>> {
        let (name, mut pauses) = (catalog.context.config.text("slot.name"), 0);
        loop {
            let Some(row) = catalog.session.query(SLOT, &[&name]).await?.pop() else { return Ok(None) };
            match (row.get::<_, Option<bool>>(0), row.get::<_, Option<i32>>(1)) {
                (Some(true), None) => {
                    let confirmed = row.get::<_, Option<i64>>(2).unwrap_or(0) as u64;
                    return Ok(Some(Slot {
                        confirmed,
                        is_invalid: row.get::<_, Option<bool>>(3) == Some(true),
                    }));
                }
                (Some(true), Some(process)) if pauses == RELEASE_PAUSES => {
                    return Err(Error::task(format_args!(
                        "the replication slot {name} is in use by the server's process {process}: if this lasts, give each connector its own slot.name"
                    )));
                }
                (Some(true), _) => catalog.session.sleep(Duration::from_millis(100)).await,
                _ => {
                    return Err(Error::task(format_args!(
                        "the replication slot {name} is for another database or plugin: choose another slot.name"
                    )));
                }
            }
            pauses += 1;
        }
    }
}

/// Responds with the size of the log that the slot retains, which is null if it is missing or invalid.
pub(super) async fn describe<E: Env>(env: E, command: Command) -> Result<Outcome> {
    let (context, mut outcome) = (&command.source.context, Outcome::default());
    let name = context.config.text("slot.name");
    let row = Catalog::connect(&env, context).await?.session.query(RETAINED, &[&name]).await?.pop();
    outcome.response =
        json!({"slot": name, "retained_bytes": row.and_then(|row| row.get::<_, Option<i64>>(0))});
    Ok(outcome)
}

/// A loss that a task finds when it starts.
pub(super) struct Finding {
    pub(super) loss: Loss,
    /// The offset has it already.
    pub(super) is_stored: bool,
    /// A later task would not find it.
    pub(super) is_fleeting: bool,
}

impl Loss {
    pub(super) fn new(why: String) -> Loss {
        Loss { why, needs_new_slot: false }
    }

    pub(super) fn error(&self, connector: &str) -> Error {
        Error::task(format_args!(
            "{}, so changes may be lost. To go on, run `ottla connect snapshot {connector}`, which sends all rows again and replaces the offsets. Add --truncate to empty the copies first, so that they lose the rows that were deleted meanwhile",
            self.why
        ))
    }
}

/// Why the server's log is not the one that the offset belongs to.
async fn other_history(link: &mut Link, server: &Identity, stored: &Checkpoint) -> Result<Option<String>> {
    if let Some(id) = stored.system_id.as_ref().filter(|id| **id != server.system_id) {
        return Ok(Some(format!(
            "the server has the system id {}, and the offset belongs to {id}: it is another server, or was rebuilt or upgraded",
            server.system_id
        )));
    }
    let Some(timeline) = stored.timeline.filter(|timeline| *timeline != server.timeline) else {
        return Ok(None);
    };
    let reached = stored.position.reached();
    Ok(match link.fork(server.timeline, timeline).await? {
        Some(fork) if reached <= fork => None,
        Some(fork) => Some(format!(
            "after a failover or a restore, the server's timeline {} has left timeline {timeline} at {}, before the offset {}",
            server.timeline,
            Lsn(fork),
            Lsn(reached)
        )),
        None => Some(format!(
            "the server's timeline {} does not descend from the offset's timeline {timeline}",
            server.timeline
        )),
    })
}

/// Fails while a standby has not yet replayed all that the source has read, as after its restart. That is no loss so far.
///
/// If the standby goes on with another history, a later task notices that by the offset's timeline or by its last transaction. An
/// offset that lacks those is left to [`find_loss`].
pub(super) fn require_replayed(server: &Identity, stored: &Stored, connector: &str) -> Result<()> {
    let Stored::Own(own) = stored else { return Ok(()) };
    let may_catch_up = server.is_standby
        && own.loss.is_none()
        && own.position.last.is_some()
        && own.system_id.as_ref() == Some(&server.system_id)
        && own.timeline.is_some_and(|timeline| server.timeline <= timeline);
    if may_catch_up && server.log_end < own.position.reached() {
        return Err(Error::task(format_args!(
            "the standby has replayed its log up to {}, before the offset {}. The source continues when the standby has caught up. If it never will, changes may be lost: run `ottla connect snapshot {connector} --truncate`",
            Lsn(server.log_end),
            Lsn(own.position.reached())
        )));
    }
    Ok(())
}

pub(super) async fn find_loss(
    link: &mut Link,
    server: &Identity,
    stored: &Stored,
    slot: Option<Slot>,
) -> Result<Option<Finding>> {
    let config = link.context.config.clone();
    let (name, lasting) =
        (config.text("slot.name"), |loss| Ok(Some(Finding { loss, is_stored: false, is_fleeting: false })));
    if let Stored::Own(checkpoint) = stored {
        // Going back to the publication that the slot can be read with undoes such a loss.
        let is_undone = |loss: &Loss| {
            loss.needs_new_slot && checkpoint.publication.as_deref() != config.get("publication.name")
        };
        if let Some(loss) = checkpoint.loss.clone().filter(|loss| !is_undone(loss)) {
            return Ok(Some(Finding { loss, is_stored: true, is_fleeting: false }));
        } else if let Some(why) = other_history(link, server, checkpoint).await? {
            return lasting(Loss::new(why));
        }
    }
    match (stored, slot) {
        (Stored::Nothing, _) => Ok(None),
        (_, None) => lasting(Loss::new(format!("the replication slot {name} was dropped"))),
        (_, Some(slot)) if slot.is_invalid => lasting(Loss::new(format!(
            "the server has invalidated the replication slot {name} (see max_slot_wal_keep_size)"
        ))),
        (Stored::Own(own), Some(slot)) if own.position.lsn < slot.confirmed => lasting(Loss::new(format!(
            "the replication slot {name} is at {}, after the offset {}: it was recreated, or another reader has used it",
            Lsn(slot.confirmed),
            Lsn(own.position.lsn)
        ))),
        // The log will grow past the offset.
        (Stored::Own(own), _) if server.log_end < own.position.lsn => {
            let why = format!(
                "the server's log ended at {}, before the offset {}: it is another server, or was restored",
                Lsn(server.log_end),
                Lsn(own.position.lsn)
            );
            Ok(Some(Finding { loss: Loss::new(why), is_stored: false, is_fleeting: true }))
        }
        _ => Ok(None),
    }
}
