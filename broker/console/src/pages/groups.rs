//! The list of consumer groups.

use std::{cmp::Reverse, collections::BTreeSet};

use ottla_base::collect::CollectTree;
use ottla_client::Env;

use super::figures;
use crate::{
    failure::Failure,
    format::{count, counted},
    monitor::list_groups,
    params::group_url,
    view::{Cell, Form, Page, Section, Table, Tone},
    visit::Visit,
};

const TOPICS_NAMED_MAX: usize = 3;

pub(super) fn state_tone(state: &str) -> Tone {
    match state {
        "Stable" => Tone::Good,
        "Empty" | "Dead" | "" => Tone::Plain,
        _ => Tone::Warning,
    }
}

pub(super) fn state_badge(state: &str) -> Cell {
    Cell::badge(state_tone(state), if state.is_empty() { "Unknown" } else { state })
}

/// A lag, or else what is known of it.
pub(super) fn lag_cell(exact: Option<i64>, at_least: Option<i64>) -> Cell {
    match (exact, at_least) {
        (None, Some(least @ 1..)) => Cell::Number(format!("at least {}", count(least))),
        _ => Cell::count(exact),
    }
}

pub(super) async fn show<E: Env>(visit: &Visit<E>) -> Result<Page, Failure> {
    let metadata = visit.ask(|| visit.client().describe_topics(Some(&[]))).await?;
    let mut groups = list_groups(visit.nodes(), &visit.responding(&metadata)).await;
    let (params, snapshot, is_wanted) = (&visit.params, figures(visit).await, visit.name_filter());
    let lag = |name: &str| snapshot.as_ref()?.lag_at_least(name);
    groups.retain(|group| is_wanted(&group.group_id));
    if params.get("sort") == "lag" {
        groups.sort_by_cached_key(|group| Reverse(lag(&group.group_id)));
    }
    let topics = |name: &str| {
        let committed = snapshot.as_ref().and_then(|snapshot| snapshot.groups.get(name)?.committed.as_ref());
        let all: BTreeSet<&str> = committed
            .iter()
            .flat_map(|offsets| offsets.keys())
            .map(|(topic, _)| topic.as_str())
            .collect_tree();
        if all.len() <= TOPICS_NAMED_MAX {
            Vec::from_iter(all).join(", ")
        } else {
            counted(all.len(), "topic")
        }
    };
    let columns = ["Group", "State", "Protocol", "Topics", "Read/s", "Lag"];
    let table = Table::paged(counted(groups.len(), "group"), &columns, (&groups, params), |group| {
        let name = &*group.group_id;
        let rate = visit
            .session
            .monitor
            .with_history(|history| snapshot.as_ref().and(history.groups.get(name))?.read.now);
        vec![
            Cell::link(name, group_url(name)),
            state_badge(&group.group_state),
            group.group_type.to_lowercase().into(),
            topics(name).into(),
            Cell::rate(rate),
            lag_cell(snapshot.as_ref().and_then(|snapshot| snapshot.lag(name)), lag(name)),
        ]
    });
    let empty = &visit.none_of("groups");
    let table = table.sortable(params, &[("Group", ""), ("Lag", "lag")]).or(empty);
    let is_partial = snapshot.is_some_and(|snapshot| !snapshot.has_all_groups());
    let table = table.about(if is_partial {
        "Some may be missing, because a coordinator does not respond"
    } else {
        ""
    });
    Ok(Page::new(Section::Groups, "Groups").with(Form::by_name(params, [])).live(vec![table.into()]))
}
