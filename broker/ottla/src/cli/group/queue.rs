//! `ottla group describe` for a share group.

use std::io::{Write as _, stdout};

use ottla_admin::queues::{Queue, QueuePartition};
use ottla_client::{Client, Env, group_admin::GroupDescription};
use serde_json::{Value, json};

use crate::cli::{Failure, Output, counted, printable, table};

pub(super) async fn describe(
    client: &Client,
    name: &str,
    group: &GroupDescription,
    output: Output,
) -> Result<(), Failure> {
    let queue = Queue::ask(client, name).await?;
    let now_ms = client.env().wall().0;
    let members_of = |partition: &QueuePartition| -> Vec<&str> {
        let (topic, index) = &partition.place;
        let assigned =
            group.members.iter().filter(|m| m.assigned.get(topic).is_some_and(|own| own.contains(index)));
        assigned.map(|member| member.id.as_str()).collect()
    };
    let problems: Vec<String> =
        [queue.stuck_dead_letters(), queue.warnings(), Vec::from_iter(queue.why_unknown())].concat();
    if output == Output::Json {
        let partitions: Vec<Value> =
            queue.partitions.iter().map(|p| partition_json(p, &members_of(p), now_ms)).collect();
        let described = json!({
            "group": name, "type": group.kind, "state": group.state, "protocol": group.protocol,
            "members": members_json(group), "partitions": partitions, "problems": problems,
        });
        return Ok(writeln!(stdout(), "{described}")?);
    }
    writeln!(stdout(), "{}", heading(name, group))?;
    let number = |n: Option<i64>| n.map_or("?".to_owned(), |n| n.to_string());
    let row = |p: &QueuePartition| {
        let oldest = match p.oldest_age_ms(now_ms) {
            Some(ms) => table::age(ms),
            None if p.offset.lag == Some(0) => "-".to_owned(),
            None => "?".to_owned(),
        };
        [
            p.place.0.clone(),
            p.place.1.to_string(),
            number(p.start()),
            number(p.offset.lag),
            number(p.figure(|s| s.in_flight)),
            number(p.figure(|s| s.awaiting_retry)),
            number(p.figure(|s| s.not_due)),
            number(p.figure(|s| s.archiving)),
            number(p.figure(|s| s.removed_unfinished)),
            oldest,
            members_of(p).len().to_string(),
            number(p.totals().map(|t| t.accepted)),
            number(p.totals().map(|t| t.dead_lettered)),
            number(p.totals().map(|t| t.dropped())),
        ]
    };
    let head = [
        "TOPIC",
        "PARTITION",
        "START",
        "LAG",
        "IN-FLIGHT",
        "RETRYING",
        "NOT-DUE",
        "ARCHIVING",
        "SKIPPED",
        "OLDEST",
        "MEMBERS",
        "ACCEPTED",
        "DEAD",
        "DROPPED",
    ];
    table::print(head, queue.partitions.iter().map(row))?;
    if queue.is_ordered() {
        let waiting = number(queue.total(|s| s.waiting_for_key));
        writeln!(stdout(), "ordered by key; jobs that wait for their key: {waiting}")?;
    }
    for problem in &problems {
        writeln!(stdout(), "{}", printable(problem))?;
    }
    Ok(())
}

/// The first line of any group's description.
pub(super) fn heading(name: &str, group: &GroupDescription) -> String {
    format!(
        "{}  {}  {}  {}",
        printable(name),
        group.kind,
        group.state,
        counted(group.members.len(), "member")
    )
}

pub(super) fn members_json(group: &GroupDescription) -> Vec<Value> {
    let members = group.members.iter();
    members.map(|m| json!({ "member": m.id, "instance": m.instance, "client": m.client_id, "host": m.client_host })).collect()
}

/// A figure that is not known is null.
fn partition_json(partition: &QueuePartition, members: &[&str], now_ms: i64) -> Value {
    let status = partition.status.as_ref().ok();
    json!({
        "topic": partition.place.0,
        "partition": partition.place.1,
        "start": partition.start(),
        "lag": partition.offset.lag,
        "in_flight": partition.figure(|s| s.in_flight),
        "awaiting_retry": partition.figure(|s| s.awaiting_retry),
        "redelivered": partition.figure(|s| s.redelivered),
        "not_due": partition.figure(|s| s.not_due),
        "next_due_timestamp": status.and_then(|s| s.next_due_timestamp),
        "archiving": partition.figure(|s| s.archiving),
        "ordered": status.map(|s| s.is_ordered),
        "waiting_for_key": partition.figure(|s| s.waiting_for_key),
        "blocked": partition.figure(|s| s.blocked),
        "blocked_offsets": status.map(|s| &s.blocked_offsets),
        "dead_letter_error": status.and_then(|s| s.dead_letter_error.as_deref()),
        "removed_unfinished": partition.figure(|s| s.removed_unfinished),
        "oldest_age_ms": partition.oldest_age_ms(now_ms),
        "totals": partition.totals().map(|t| json!({
            "unfinished": t.unfinished, "accepted": t.accepted, "dead_lettered": t.dead_lettered, "rejected": t.rejected,
            "exhausted": t.exhausted, "removed": t.removed, "compacted": t.compacted, "letter_dropped": t.letters_dropped,
            "no_job": t.without_job,
        })),
        "members": members,
    })
}
