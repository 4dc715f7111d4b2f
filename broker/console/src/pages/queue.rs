//! The blocks of a share group's page: its problems, its figures, and its partitions.

use ottla_admin::{
    dead_letters,
    queues::{Queue, QueuePartition},
};
use ottla_client::{Env, cluster_admin::Place, group_admin::GroupDescription, share::admin::QueueTotals};

use super::{figures, groups::state_badge};
use crate::{
    failure::Failure,
    format::{UNKNOWN, count, counted, duration},
    monitor::GroupHistory,
    params::url,
    view::{Cell, Chart, Facts, Html, Notice, Table, Tone},
    visit::Visit,
};

pub(super) fn age(ms: Option<i64>) -> Cell {
    Cell::Number(ms.map_or(UNKNOWN.into(), duration))
}

/// The sum of one of the totals, if all leaders have reported theirs.
fn total(queue: &Queue, of: fn(QueueTotals) -> i64) -> Option<i64> {
    queue.partitions.iter().map(|partition| partition.totals().map(of)).sum()
}

fn verdict(queue: &Queue, members: usize) -> Notice {
    let dead = total(queue, |t| t.dead_lettered).unwrap_or(0);
    let (stuck, warnings) = (queue.stuck_dead_letters(), queue.warnings());
    let notice = match queue.lag() {
        _ if !stuck.is_empty() => Notice::new(Tone::Bad, "Dead letters cannot be written"),
        _ if !warnings.is_empty() => Notice::new(Tone::Warning, "The queue needs attention"),
        _ if queue.partitions.is_empty() => Notice::new(Tone::Plain, "The group has no partitions yet"),
        None => Notice::new(Tone::Plain, "The lag is not known"),
        Some(0) if dead > 0 => {
            let tone = if total(queue, |t| t.accepted) == Some(0) { Tone::Warning } else { Tone::Plain };
            Notice::new(tone, "The queue is empty, but jobs have failed")
                .line(&format!("the group has written {} so far", counted(dead, "dead letter")))
        }
        Some(0) => Notice::new(Tone::Good, "The queue is empty").line("the group has finished every record"),
        Some(lag) if members == 0 => Notice::new(Tone::Warning, "No worker is running")
            .line(&format!("the group has no members, and {}", counted(lag, "unfinished record"))),
        Some(lag) => Notice::new(Tone::Plain, "The queue has work")
            .line(&format!("it has {}", counted(lag, "unfinished record"))),
    };
    notice.lines(stuck).lines(warnings).lines(queue.why_unknown())
}

/// A partition's name, linked to its records from an offset on.
pub(super) fn records_link((topic, index): &Place, offset: Option<i64>) -> Cell {
    let partition = index.to_string();
    let at = offset.unwrap_or(0).to_string();
    let href =
        url("records", &[("topic", topic), ("partition", &partition), ("from", "offset"), ("at", &at)]);
    Cell::link(format!("{topic}-{index}"), href)
}

fn row(partition: &QueuePartition, now_ms: i64) -> Vec<Cell> {
    vec![
        records_link(&partition.place, partition.start()),
        Cell::count(partition.start()),
        Cell::count(partition.offset.lag),
        Cell::count(partition.figure(|s| s.in_flight)),
        Cell::count(partition.figure(|s| s.awaiting_retry)),
        Cell::count(partition.figure(|s| s.not_due)),
        Cell::count(partition.figure(|s| s.archiving)),
        Cell::count(partition.totals().map(|t| t.accepted)),
        Cell::count(partition.totals().map(|t| t.dead_lettered)),
        Cell::count(partition.totals().map(|t| t.dropped())),
        age(partition.oldest_age_ms(now_ms)),
    ]
}

pub(super) async fn blocks<E: Env>(
    visit: &Visit<E>,
    name: &str,
    group: &GroupDescription,
) -> Result<Vec<Html>, Failure> {
    let queue = visit.ask(|| Queue::ask(visit.client(), name)).await?;
    let (sampled_ms, now_ms) = (figures(visit).await.map(|snapshot| snapshot.at_ms), visit.env().wall().0);
    let (finished, chart) = visit.session.monitor.with_history(|history| {
        let unsampled = GroupHistory::default();
        let history = history.groups.get(name).filter(|_| sampled_ms.is_some()).unwrap_or(&unsampled);
        let chart = Chart::of_counts(
            "Lag over time",
            &[("Unfinished records".into(), &history.lag)],
            sampled_ms.unwrap_or(now_ms),
        );
        (history.read.now, Html::from(chart))
    });
    let dead = total(&queue, |t| t.dead_lettered);
    let letters = match dead_letters::topic_of(visit.client(), name).await {
        Ok(Some(topic)) => {
            Cell::link(dead.map_or(topic.clone(), count), url("records", &[("topic", topic.as_str())]))
        }
        _ => Cell::count(dead),
    };
    let mut facts = Facts::default()
        .with("State", state_badge(&group.state))
        .with("Lag", Cell::count(queue.lag()))
        .with("In flight", Cell::count(queue.total(|s| s.in_flight)))
        .with("Retrying", Cell::count(queue.total(|s| s.awaiting_retry)))
        .with("Oldest unfinished", age(queue.oldest_age_ms(now_ms)))
        .with("Accepted", Cell::count(total(&queue, |t| t.accepted)))
        .with("Dead letters", letters)
        .with("Dropped", Cell::count(total(&queue, |t| t.dropped())))
        .with("Members", count(group.members.len()))
        .with("Finished per second", Cell::rate(finished))
        .with("Protocol", Cell::from(group.kind));
    if queue.is_ordered() {
        facts = facts
            .with("Waiting for their key", Cell::count(queue.total(|s| s.waiting_for_key)))
            .with("Blocked", Cell::count(queue.total(|s| s.blocked)));
    }
    let columns = [
        "Partition",
        "Start offset",
        "Lag",
        "In flight",
        "Retrying",
        "Not due (at least)",
        "Archiving",
        "Accepted",
        "Dead letters",
        "Dropped",
        "Oldest",
    ];
    let table = Table::paged("Partitions", &columns, (&queue.partitions, &visit.params), |partition| {
        row(partition, now_ms)
    });
    let table = table.about(
        "A link opens the oldest unfinished record. Archiving records wait for \
         their dead letter; dropped ones have none",
    );
    Ok(vec![verdict(&queue, group.members.len()).into(), facts.into(), chart, table.into()])
}

#[cfg(test)]
mod tests {
    use ottla_client::share::admin::{QueueStatus, ShareOffset};

    use super::*;

    #[test]
    fn a_queue_whose_jobs_have_all_failed_is_not_well() {
        let mut totals = QueueTotals::default();
        totals.dead_lettered = 3;
        let mut status = QueueStatus::default();
        status.totals = Some(totals);
        let mut offset = ShareOffset::default();
        offset.lag = Some(0);
        let partition = QueuePartition { place: ("jobs".into(), 0), offset, status: Ok(status) };
        let shown = Html::from(verdict(&Queue { partitions: vec![partition] }, 1)).to_string();
        assert!(shown.contains("notice warning") && shown.contains("3 dead letters"), "{shown}");
    }
}
