//! Health with its reasons, and charts of traffic, lag and disk use.

use std::{cmp::Reverse, time::Duration};

use ottla_base::types::is_internal;
use ottla_client::Env;

use super::{
    brokers,
    groups::{lag_cell, state_badge},
    topics,
};
use crate::{
    failure::Failure,
    format::{UNKNOWN, clock, count},
    health,
    monitor::{History, Snapshot},
    params::{group_url, topic_url},
    view::{Cell, Chart, Facts, Group, Html, Notice, Page, Section, Table, Tone},
    visit::Visit,
};

const FIRST_SAMPLE_WITHIN: Duration = Duration::from_secs(1);
/// The page names the time of a sample that is older than this.
const CURRENT_FOR_MS: i64 = 6_000;
const TOP_ROWS: usize = 5;

pub(super) async fn show<E: Env>(visit: &Visit<E>) -> Result<Page, Failure> {
    let monitor = &visit.session.monitor;
    let shown = match monitor.view(FIRST_SAMPLE_WITHIN).await {
        None => vec![
            Notice::new(Tone::Plain, "Asking the cluster")
                .line("it is large, or a broker is slow to respond")
                .into(),
        ],
        Some(Err(why)) => match monitor.last_good() {
            None => vec![health::unreachable(&why).into()],
            Some(snapshot) => {
                let notice = health::unreachable(&why).line(&as_of(&snapshot));
                monitor.with_history(|history| blocks(notice, &snapshot, history, false))
            }
        },
        Some(Ok(snapshot)) => {
            let is_old = visit.env().wall().0 - snapshot.at_ms > CURRENT_FOR_MS;
            let verdict = health::verdict(&snapshot.survey, monitor.surroundings())
                .lines(is_old.then(|| as_of(&snapshot)));
            monitor.with_history(|history| blocks(verdict, &snapshot, history, true))
        }
    };
    Ok(Page::new(Section::Overview, "Overview").live(shown))
}

fn as_of(snapshot: &Snapshot) -> String {
    format!("this page shows the last sample, of {} UTC", clock(snapshot.at_ms))
}

/// The states of brokers are left out unless the sample `is_latest`.
fn blocks(verdict: Notice, snapshot: &Snapshot, history: &History, is_latest: bool) -> Vec<Html> {
    let tables = Group(vec![busiest(snapshot, history).into(), lagging(snapshot).into()]);
    let mut blocks: Vec<Html> =
        vec![verdict.into(), facts(snapshot, is_latest).into(), charts(snapshot, history), tables.into()];
    if is_latest {
        blocks.push(brokers::table(snapshot).into());
    }
    blocks
}

fn facts(snapshot: &Snapshot, is_latest: bool) -> Facts {
    let status = &snapshot.survey.status;
    let topics = snapshot.survey.metadata.topics.iter().filter(|topic| !topics::is_internal(topic));
    let registered = status.brokers.len() + health::unlisted_brokers(&snapshot.survey).len();
    let disks = &snapshot.sizes.disks;
    // A sum without some brokers would look as if records were gone.
    let stored = (disks.len() >= registered.max(1)).then(|| disks.values().map(|disk| disk.stored).sum());
    let up = if is_latest { status.responding().len().to_string() } else { UNKNOWN.to_owned() };
    Facts::default()
        .with("Brokers up", format!("{up} of {registered}"))
        .with("Topics", count(topics.count()))
        .with("All partitions", count(status.partitions))
        // The metadata does not know yet, or cannot change.
        .with(
            "Under-replicated",
            Cell::count((is_latest && status.unreachable.is_empty()).then_some(status.under_replicated)),
        )
        .with("Groups", Cell::count(snapshot.has_all_groups().then_some(snapshot.groups.len())))
        .with("Stored", Cell::bytes(stored))
}

fn charts(snapshot: &Snapshot, history: &History) -> Html {
    let traffic = [("Written".into(), &history.written), ("Read by groups".into(), &history.read)];
    let stored: Vec<_> =
        history.stored.iter().map(|(node, points)| (format!("Broker {node}"), points)).collect();
    Group(vec![
        Chart::of_counts("Records per second", &traffic, snapshot.at_ms).into(),
        Chart::of_counts(
            "Consumer lag",
            &[("Records after the commits".into(), &history.lag)],
            snapshot.at_ms,
        )
        .into(),
        Chart::of_bytes("Disk use", &stored, snapshot.at_ms).into(),
    ])
    .into()
}

fn busiest(snapshot: &Snapshot, history: &History) -> Table {
    let mut topics: Vec<_> = history.topics.iter().filter(|(name, _)| !is_internal(name)).collect();
    topics.sort_by_key(|(_, rate)| Reverse((rate.now.unwrap_or(0.0) * 1e3) as u64));
    let rows = topics.into_iter().filter_map(|(name, rate)| {
        let found = snapshot.survey.metadata.topics.iter().find(|topic| topic.name.as_deref() == Some(name));
        let size = snapshot.sizes.of_topic(name, found?.partitions.len());
        Some(vec![Cell::link(name, topic_url(name)), Cell::rate(rate.now), Cell::bytes(size)])
    });
    let empty = if history.has_rates { "No records are being written." } else { "Measuring." };
    Table::new("Busiest topics", &["Topic", "Records/s", "Size"], rows.take(TOP_ROWS)).or(empty)
}

fn lagging(snapshot: &Snapshot) -> Table {
    let mut groups: Vec<_> = snapshot
        .groups
        .iter()
        .filter_map(|(name, group)| Some((snapshot.lag_at_least(name)?, name, group)))
        .collect();
    groups.sort_by_key(|(lag, ..)| Reverse(*lag));
    let rows = groups.into_iter().take(TOP_ROWS).map(|(lag, name, group)| {
        vec![
            Cell::link(name, group_url(name)),
            state_badge(&group.listed.group_state),
            lag_cell(snapshot.lag(name), Some(lag)),
        ]
    });
    Table::new("Groups with the most lag", &["Group", "State", "Lag"], rows).or("No group has a known lag.")
}
