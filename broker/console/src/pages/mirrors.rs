//! The links and mirrors that write into the cluster, with their state and its cause.

use ottla_admin::mirror_status::FlowStatus;
use ottla_client::{
    ClientError, Env,
    link::{LinkStatus, State},
};

use super::queue::age;
use crate::{
    failure::Failure,
    params::{Params, topic_url},
    view::{Cell, Html, Notice, Page, Section, Table, Tone},
    visit::Visit,
};

const NO_LINKS: &str = "No link follows another cluster. Create one with `ottla link create`.";

fn links(all: &[LinkStatus]) -> Table {
    let row = |link: &LinkStatus| {
        let state = match link.problem() {
            Some(why) => Cell::badge(Tone::Bad, "Stalled").explained(&why),
            None if link.partitions.is_empty() && !link.promoted.is_empty() => {
                Cell::badge(Tone::Plain, "Promoted")
            }
            None if link.partitions.is_empty() => Cell::badge(Tone::Warning, "No topics")
                .explained("It has found no topic of the source to follow"),
            None if link.partitions.values().any(|partition| State::of(partition) == State::Starting) => {
                Cell::badge(Tone::Plain, "Starting")
            }
            None => Cell::badge(Tone::Good, "Following"),
        };
        vec![
            link.name.as_str().into(),
            state,
            Cell::Code(link.source.clone()),
            Cell::count(Some(link.partitions.len())),
            Cell::count(LinkStatus::lag_of(link.partitions.values()).filter(|_| !link.partitions.is_empty())),
            age(LinkStatus::lag_ms_of(link.partitions.values()).filter(|_| !link.partitions.is_empty())),
        ]
    };
    Table::new(
        "Links",
        &["Link", "State", "Source", "Partitions", "Records behind", "Time behind"],
        all.iter().map(row),
    )
    .or(NO_LINKS)
}

fn linked_partitions(all: &[LinkStatus], params: &Params) -> Option<Table> {
    let mut partitions: Vec<_> = all
        .iter()
        .flat_map(|link| link.partitions.values().map(move |partition| (link, partition)))
        .collect();
    partitions.sort_by_key(|(_, partition)| State::of(partition) == State::Following);
    let columns = ["Partition", "Link", "State", "End offset", "Records behind"];
    let table = Table::paged("Linked partitions", &columns, (&partitions, params), |(link, partition)| {
        let state = State::of(partition);
        let tone = match state {
            State::Following => Tone::Good,
            State::Starting => Tone::Plain,
            _ => Tone::Bad,
        };
        vec![
            Cell::link(format!("{}-{}", &*partition.topic, partition.index), topic_url(&partition.topic)),
            link.name.as_str().into(),
            Cell::badge(tone, state.name()).explained(&partition.problem),
            Cell::count(Some(partition.end_offset).filter(|end| 0 <= *end)),
            Cell::count(LinkStatus::lag_of([*partition])),
        ]
    });
    (!partitions.is_empty()).then_some(table)
}

fn mirrors(all: &[FlowStatus]) -> Table {
    let row = |flow: &FlowStatus| {
        let state = if flow.problems.is_empty() {
            Cell::badge(Tone::Good, "Copying")
        } else {
            Cell::badge(Tone::Bad, "Stalled")
        };
        vec![
            flow.flow.as_str().into(),
            state.explained(&flow.problems.join("; ")),
            Cell::count(Some(flow.partitions)),
            Cell::count(flow.lag()),
            age(flow.seconds_behind().map(|seconds| (seconds * 1e3) as i64)),
        ]
    };
    Table::new(
        "Mirrors",
        &["Flow", "State", "Partitions", "Records behind", "Time behind"],
        all.iter().map(row),
    )
    .or("No flow of `ottla mirror` writes into this cluster.")
}

pub(super) async fn show<E: Env>(visit: &Visit<E>) -> Result<Page, Failure> {
    let failed = |why: ClientError| Html::from(Notice::of_failure(&why.into()));
    let mut blocks = vec![
        visit
            .ask(|| ottla_admin::mirror_status::flows_into(visit.client()))
            .await
            .map_or_else(failed, |all| mirrors(&all).into()),
    ];
    match visit.ask(|| visit.client().links()).await {
        Ok(all) => blocks
            .extend([links(&all)].into_iter().chain(linked_partitions(&all, &visit.params)).map(Html::from)),
        Err(ClientError::Unsupported(_)) => {
            blocks.push(links(&[]).or("Only an Ottla cluster has links.").into())
        }
        Err(why) => blocks.push(failed(why)),
    }
    Ok(Page::new(Section::Copies, "Mirrors and links").live(blocks))
}
