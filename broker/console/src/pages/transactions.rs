//! Transactional ids with their open transactions, and hanging transactions.

use ottla_admin::transactions::{self, Identity};
use ottla_client::{Env, Str, transaction_admin::Hanging};

use super::cluster_page;
use crate::{
    failure::Failure,
    format::{UNKNOWN, counted, duration, list},
    params::topic_url,
    view::{Cell, Form, Html, Notice, Page, Pager, Table, Tone},
    visit::Visit,
};

fn is_open(state: &str) -> bool {
    state == "Ongoing" || state.starts_with("Prepare")
}

async fn known<E: Env>(visit: &Visit<E>) -> Result<Table, Failure> {
    let (client, is_wanted) = (visit.client(), visit.name_filter());
    let mut all = visit.ask(|| client.list_transactions()).await?;
    all.retain(|listed| is_wanted(&listed.transactional_id));
    all.sort_by_key(|listed| !is_open(&listed.transaction_state));
    let (shown, pager) = Pager::cut(&all, &visit.params);
    let ids: Vec<Str> = shown.iter().map(|listed| listed.transactional_id.clone()).collect();
    let states = visit.ask(|| client.describe_transactions(&ids)).await?;
    let rows = states.into_iter().map(|state| {
        let (id, is_open) = (&*state.transactional_id, is_open(&state.transaction_state));
        let partitions =
            state.topics.iter().map(|topic| format!("{}: {}", &*topic.topic, list(&topic.partitions)));
        let age = visit.env().wall().0.saturating_sub(state.transaction_start_time_ms).max(0);
        let abort = Identity::of(&state).and_then(|open| {
            let [producer, epoch, started] =
                [open.producer, i64::from(open.epoch), open.started_ms].map(|number| number.to_string());
            let pairs = [("id", id), ("producer", &*producer), ("epoch", &*epoch), ("started", &*started)];
            visit.action("Abort", "abort-transaction", &pairs)
        });
        vec![
            id.into(),
            Cell::badge(if is_open { Tone::Warning } else { Tone::Plain }, &*state.transaction_state),
            Cell::Number(state.producer_id.to_string()),
            Cell::Number(if is_open { duration(age) } else { UNKNOWN.into() }),
            Cell::Number(duration(state.transaction_timeout_ms.into())),
            partitions.collect::<Vec<_>>().join("; ").into(),
            Cell::actions([abort]),
        ]
    });
    let columns =
        ["Transactional id", "State", "Producer id", "Open for", "Time-out", "Partitions", "Actions"];
    Ok(Table::new(counted(all.len(), "transactional id"), &columns, rows).pager(pager))
}

async fn hanging<E: Env>(visit: &Visit<E>) -> Result<Table, Failure> {
    let metadata = visit.ask(|| visit.client().describe_topics(None)).await?;
    let (found, gap) = transactions::hanging(visit.nodes(), &visit.responding(&metadata), &metadata).await?;
    let rows = found.iter().map(|Hanging { topic, partition, from, producer, .. }| {
        let (index, offset) = (partition.to_string(), from.to_string());
        vec![
            Cell::link(format!("{topic}-{index}"), topic_url(topic)),
            Cell::Number(offset.clone()),
            Cell::Number(producer.to_string()),
            Cell::actions([visit.action(
                "Abort",
                "abort-hanging",
                &[("topic", topic), ("partition", &index), ("offset", &offset)],
            )]),
        ]
    });
    let table =
        Table::new("Hanging transactions", &["Partition", "First offset", "Producer id", "Actions"], rows);
    let about = "Open in a partition, but unknown to every coordinator";
    Ok(match gap {
        Some(gap) => table.about(format!("{about}. {gap}")).or("Not known."),
        None => table.about(about),
    })
}

pub(super) async fn show<E: Env>(visit: &Visit<E>) -> Result<Page, Failure> {
    let block =
        |table: Result<Table, Failure>| table.map_or_else(|why| Notice::of_failure(&why).into(), Html::from);
    let blocks = [block(known(visit).await), block(hanging(visit).await)];
    Ok(cluster_page("Transactions").with(Form::by_name(&visit.params, [])).with_all(blocks))
}
