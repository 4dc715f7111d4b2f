//! The metrics of queues. A leader counts what happens to records. A group's coordinator asks the leaders for the state of its
//! queues, so that a queue without workers, which no leader would have loaded, is reported too.

use ottla_core::{env::Env, share::state::ShareKey};

use super::family::{Family, label};
use crate::{
    broker::Broker,
    queues::{AT_LOCK_LIMIT, EVENTS},
};

/// The queues of one coordinator that have series.
const QUEUES_MAX: usize = 2_000;

/// Writes what this broker counts as a leader.
pub(super) fn write_leader<E: Env>(broker: &Broker<E>, out: &mut String) {
    let mut records = Family::counter(
        "ottla_queue_records_total",
        "Records of a share group, by what has happened to them",
    );
    for (group, counts) in broker.queues.counts() {
        for (event, count) in EVENTS.into_iter().zip(counts) {
            records.add(&format!("{},{}", label("group", &group), label("event", event)), count);
        }
    }
    let sessions = broker.queues.sessions().session_count();
    let loaded = broker.queues.loaded();
    records.write(out);
    Family::gauge("ottla_queue_sessions", "Share sessions on this broker").with("", sessions).write(out);
    Family::gauge("ottla_queue_partitions_loaded", "Share partitions in this broker's memory")
        .with("", loaded)
        .write(out);
}

/// Writes the states of the queues `keys`, whose groups this broker coordinates.
pub(super) async fn write_states<E: Env>(broker: &Broker<E>, keys: &[ShareKey], out: &mut String) {
    let image = broker.quorum.image();
    let described = broker.queues.ask_leaders(&keys[..keys.len().min(QUEUES_MAX)]).await;
    let mut outcomes = Family::counter(
        "ottla_queue_finished_records_total",
        "Offsets that a share group has finished, by outcome",
    );
    let gauge = Family::gauge;
    let mut families = [
        gauge("ottla_queue_in_flight_records", "Records that members of the share group hold"),
        gauge("ottla_queue_awaiting_retry_records", "Records that wait for another delivery"),
        gauge("ottla_queue_redelivered_records", "Unfinished records that were delivered more than once"),
        gauge("ottla_queue_not_due_records", "Records that wait for their due time"),
        gauge("ottla_queue_archiving_records", "Records that wait for their dead letter"),
        gauge("ottla_queue_waiting_for_key_records", "Records that wait for an earlier one with their key"),
        gauge(
            "ottla_queue_blocked_records",
            "Failed records that block their keys until an operator retries or skips them",
        ),
        gauge("ottla_queue_dead_letters_failing", "1 while a dead letter cannot be written"),
        gauge("ottla_queue_blocked", "1 while so many records wait that no new ones are delivered"),
        gauge(
            "ottla_queue_oldest_unfinished_seconds",
            "Time since the oldest unfinished record arrived or became due",
        ),
        Family::counter(
            "ottla_queue_removed_unfinished_total",
            "Records that were deleted from the log before the share group finished them",
        ),
    ];
    let (now_ms, mut unreported) = (broker.env.wall().0, keys.len());
    for (key, queue, counts) in described.iter().filter(|(_, queue, _)| queue.error_code == 0) {
        let Some(topic) = image.topic_by_id(key.partition.topic) else { continue };
        let (group, topic) = (label("group", &key.group), label("topic", topic.name.as_str()));
        let labels = format!("{group},{topic},partition=\"{}\"", key.partition.index);
        let values = [
            queue.in_flight,
            queue.awaiting_retry,
            queue.redelivered,
            queue.not_due,
            queue.archiving,
            queue.waiting_for_key,
            queue.blocked,
            i64::from(queue.dead_letter_error.is_some()),
            i64::from(queue.limit_reached.as_deref().is_some_and(|limit| limit != AT_LOCK_LIMIT)),
            if queue.oldest_timestamp < 0 { 0 } else { (now_ms - queue.oldest_timestamp).max(0) / 1_000 },
            queue.removed_unfinished,
        ];
        families.iter_mut().zip(values).for_each(|(family, value)| family.add(&labels, value));
        for (outcome, count) in counts.iter().flat_map(|c| {
            [
                ("accepted", c.accepted),
                ("dead_lettered", c.dead_lettered),
                ("rejected", c.rejected),
                ("exhausted", c.exhausted),
                ("removed", c.removed),
                ("compacted", c.compacted),
                ("letter_dropped", c.letters_dropped),
                ("no_job", c.without_job),
            ]
        }) {
            outcomes.add(&format!("{labels},{}", label("outcome", outcome)), count);
        }
        unreported = unreported.saturating_sub(1);
    }
    outcomes.write(out);
    families.iter().for_each(|family| family.write(out));
    let help = "Share partitions without queue series, because they are too many or a leader did not respond";
    gauge("ottla_queue_unreported_partitions", help).with("", unreported).write(out);
}
