//! A group: why it lags, its lag over time, its partitions and its members.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use futures_util::future::join;
use ottla_admin::queues::SHARE;
use ottla_base::collect::CollectTree;
use ottla_client::{
    Env,
    cluster_admin::Place,
    group_admin::{GroupDescription, GroupMember, Offsets},
};

use super::{figures, groups::state_badge, queue};
use crate::{
    failure::Failure,
    format::{count, counted, list},
    lag::{Evidence, Progress},
    monitor::{
        GroupHistory,
        offsets::{At, Leaders},
    },
    params::url,
    view::{Cell, Chart, Facts, Html, Notice, PAGE_ROWS, Page, Section, Table},
    visit::Visit,
};

fn name_of(member: &GroupMember) -> String {
    let name = member.instance.as_ref().unwrap_or(&member.client_id);
    format!("{name} at {}", member.client_host.trim_start_matches('/'))
}

/// Each partition that the group has an offset for or is assigned, unless its topic is gone.
async fn progress<E: Env>(
    visit: &Visit<E>,
    group: &GroupDescription,
    committed: &Offsets,
) -> Result<Vec<Progress>, Failure> {
    let mut members: BTreeMap<Place, Option<String>> =
        committed.keys().map(|place| (place.clone(), None)).collect_tree();
    for member in &group.members {
        for (topic, partitions) in &member.assigned {
            members.extend(partitions.iter().map(|index| ((topic.clone(), *index), Some(name_of(member)))));
        }
    }
    let names: Vec<&str> =
        members.keys().map(|(topic, _)| topic.as_str()).collect_tree::<BTreeSet<_>>().into_iter().collect();
    let metadata = visit.ask(|| visit.client().describe_topics(Some(&names))).await?;
    let brokers = visit.responding(&metadata);
    let leaders = Leaders { nodes: visit.nodes(), brokers: &brokers, topics: &metadata.topics };
    let ((starts, ends), stable) = join(leaders.bounds(), leaders.offsets(At::LastStable)).await;
    let existing: BTreeSet<&str> = metadata
        .topics
        .iter()
        .filter(|t| !t.partitions.is_empty())
        .filter_map(|t| t.name.as_deref())
        .collect_tree();
    let one = |(place, member): (Place, Option<String>)| {
        let [committed, start, last_stable, end] =
            [committed, &starts, &stable, &ends].map(|offsets| offsets.get(&place).copied());
        Progress { place, committed, start, last_stable, end, member, waiting_ms: 0 }
    };
    Ok(members.into_iter().filter(|((topic, _), _)| existing.contains(topic.as_str())).map(one).collect())
}

fn summary(
    group: &GroupDescription,
    partitions: &mut [Progress],
    history: &GroupHistory,
    now_ms: i64,
) -> Vec<Html> {
    for partition in partitions.iter_mut() {
        let unmoved =
            history.waiting.get(&partition.place).filter(|(offset, _)| Some(*offset) == partition.committed);
        partition.waiting_ms = unmoved.map_or(0, |(_, since_ms)| now_ms - since_ms);
    }
    let rates = history.written.now.zip(history.read.now);
    let evidence = Evidence { state: &group.state, members: group.members.len(), partitions, rates };
    let (tone, title, reasons) = evidence.explain();
    let facts = Facts::default()
        .with("State", state_badge(&group.state))
        .with("Lag", Cell::count(partitions.iter().all(|p| p.end.is_some()).then(|| evidence.lag())))
        .with("Members", count(group.members.len()))
        .with("Read per second", Cell::rate(history.read.now))
        .with("Written per second", Cell::rate(history.written.now))
        .with("Protocol", Cell::from(group.kind).explained(&group.protocol));
    let chart = Chart::of_counts("Lag over time", &[("Records behind".into(), &history.lag)], now_ms);
    vec![Notice::new(tone, title).lines(reasons).into(), facts.into(), chart.into()]
}

/// The blocks above the members, for a group that commits offsets.
async fn consumer_blocks<E: Env>(
    visit: &Visit<E>,
    name: &str,
    group: &GroupDescription,
) -> Result<Vec<Html>, Failure> {
    let committed = visit.ask(|| visit.client().committed(name)).await?;
    let mut partitions = progress(visit, group, &committed).await?;
    let sampled_ms = figures(visit).await.map(|snapshot| snapshot.at_ms);
    let mut blocks = visit.session.monitor.with_history(|history| {
        let history = history.groups.get(name).filter(|_| sampled_ms.is_some());
        summary(
            group,
            &mut partitions,
            history.unwrap_or(&GroupHistory::default()),
            sampled_ms.unwrap_or(visit.env().wall().0),
        )
    });

    // On one page, rows should not jump about. Over several, the first should have those that matter.
    if PAGE_ROWS < partitions.len() {
        partitions.sort_by_key(|partition| Reverse(partition.lag().map(|lag| lag.max(1).ilog10())));
    }
    let most = partitions.iter().filter_map(Progress::lag).max().unwrap_or(0).max(1);
    let columns = ["Partition", "Member", "Committed offset", "End offset", "Lag"];
    let table = Table::paged("Partitions", &columns, (&partitions, &visit.params), |partition| {
        let ((topic, index), at) = (&partition.place, partition.committed.unwrap_or(0).to_string());
        let next = url(
            "records",
            &[("topic", topic), ("partition", &index.to_string()), ("from", "offset"), ("at", &at)],
        );
        vec![
            Cell::link(format!("{topic}-{index}"), next),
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
