//! A group: why it lags, its lag over time, its partitions and its members.

use std::cmp::Reverse;

use ottla_admin::{
    lag::{GroupLag, Level, Progress, name_of, topics_of},
    leaders::Leaders,
    queues::SHARE,
};
use ottla_client::{Env, group_admin::GroupDescription};

use super::{
    figures,
    groups::{lag_cell, state_badge},
    queue,
};
use crate::{
    failure::Failure,
    format::{count, counted, list},
    monitor::GroupHistory,
    params::url,
    view::{Cell, Chart, Facts, Html, Notice, PAGE_ROWS, Page, Section, Table, Tone},
    visit::Visit,
};

fn summary(group: &GroupDescription, lag: &GroupLag, history: &GroupHistory, now_ms: i64) -> Vec<Html> {
    let cause = lag.cause(history.written.now.zip(history.read.now));
    let tone = match cause.level {
        Level::Unknown => Tone::Plain,
        Level::Good => Tone::Good,
        Level::Warning => Tone::Warning,
        Level::Bad => Tone::Bad,
    };
    let mut facts = Facts::default()
        .with("State", state_badge(&group.state))
        .with("Lag", lag_cell(lag.total(), Some(lag.at_least())))
        .with("Members", count(group.members.len()))
        .with("Read per second", Cell::rate(history.read.now))
        .with("Written per second", Cell::rate(history.written.now))
        .with("Protocol", Cell::from(group.kind).explained(&group.protocol));
    if let Some(open) = &lag.transaction {
        let id = open.id.as_deref();
        let link = Cell::link(id.unwrap_or("Find it"), url("transactions", &[("q", id.unwrap_or_default())]));
        facts = facts.with("Open transaction", link);
    }
    let chart =
        Chart::of_counts("Lag over time", &[("Records after the commits".into(), &history.lag)], now_ms);
    vec![Notice::new(tone, cause.title).lines(cause.reasons).into(), facts.into(), chart.into()]
}

/// The blocks above the members, for a group that commits offsets.
async fn consumer_blocks<E: Env>(
    visit: &Visit<E>,
    name: &str,
    group: &GroupDescription,
) -> Result<Vec<Html>, Failure> {
    let sampled_ms = figures(visit).await.map(|snapshot| snapshot.at_ms);
    let history = visit.session.monitor.with_history(|history| {
        history.groups.get(name).filter(|_| sampled_ms.is_some()).cloned().unwrap_or_default()
    });
    let committed = visit.ask(|| visit.client().committed(name)).await?;
    let names = topics_of(group, &committed);
    let metadata = visit.ask(|| visit.client().describe_topics(Some(&names))).await?;
    let brokers = visit.responding(&metadata);
    let leaders = Leaders { nodes: visit.nodes(), brokers: &brokers, topics: &metadata.topics };
    let lag = GroupLag::measure(&leaders, group, &committed, &history.watch).await;
    let mut blocks = summary(group, &lag, &history, sampled_ms.unwrap_or(visit.env().wall().0));
    let mut partitions = lag.partitions;

    // On one page, rows should not jump about. Over several, the first should have those that matter.
    if PAGE_ROWS < partitions.len() {
        partitions.sort_by_key(|partition| Reverse(partition.lag().map(|lag| lag.max(1).ilog10())));
    }
    let most = partitions.iter().filter_map(Progress::lag).max().unwrap_or(0).max(1);
    let columns = ["Partition", "Member", "Committed offset", "End offset", "Lag"];
    let table = Table::paged("Partitions", &columns, (&partitions, &visit.params), |partition| {
        vec![
            queue::records_link(&partition.place, partition.committed),
            partition.member.clone().unwrap_or_default().into(),
            Cell::count(partition.committed),
            Cell::count(partition.end),
            partition.lag().map_or("".into(), |lag| Cell::Meter(lag as f64 / most as f64, count(lag))),
        ]
    });
    blocks.push(table.about("A link opens the records that the group reads next").into());
    Ok(blocks)
}

pub(super) async fn show<E: Env>(visit: &Visit<E>) -> Result<Page, Failure> {
    let (client, name) = (visit.client(), visit.params.get("group"));
    let group = visit.ask(|| client.describe_group(name)).await?;
    let mut blocks = match group.kind {
        SHARE => queue::blocks(visit, name, &group).await?,
        _ => consumer_blocks(visit, name, &group).await?,
    };
    let members = group.members.iter().map(|member| {
        let assigned =
            member.assigned.iter().map(|(topic, partitions)| format!("{topic}: {}", list(partitions)));
        vec![
            Cell::from(name_of(member)).explained(&member.id),
            assigned.collect::<Vec<_>>().join("; ").into(),
        ]
    });
    blocks.push(
        Table::new(counted(group.members.len(), "member"), &["Member", "Assignment"], members)
            .or("No consumer is running.")
            .into(),
    );

    let own = [("group", name)];
    let actions = [
        visit.action("Reset offsets", "reset-offsets", &own),
        visit.action("Delete group", "delete-group", &own),
    ];
    Ok(Page::new(Section::Groups, name).under("Groups", "groups").actions(actions).live(blocks))
}
