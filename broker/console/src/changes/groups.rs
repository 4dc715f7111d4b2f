//! Resets a group's offsets, and deletes groups.

use std::time::Duration;

use ottla_admin::{
    queues,
    reset::{self, Reset, Target},
};
use ottla_base::collect::CollectTree;
use ottla_client::{Env, cluster_admin::Place, group_admin::Offsets};

use super::{Dialog, Plan};
use crate::{
    command::Command,
    failure::Failure,
    format::{count, counted},
    params::{Params, group_url},
    view::{Cell, Field, Table},
    visit::Visit,
};

const LEADER_WITHIN: Duration = Duration::from_secs(2);
const PREVIEW_ROWS_MAX: usize = 500;

/// Returns whether it is a share group.
async fn check_is_empty<E: Env>(visit: &Visit<E>, name: &str) -> Result<bool, Failure> {
    let group = visit.ask(|| visit.client().describe_group(name)).await?;
    match group.members.len() {
        0 => Ok(group.kind == queues::SHARE),
        members => Err(Failure::invalid(format!(
            "the group has {}: stop its consumers first",
            counted(members, "member")
        ))),
    }
}

pub(super) fn reset_dialog(params: &Params) -> Dialog {
    let group = params.get("group");
    let targets = [
        ("time", "A time"),
        ("earliest", "The earliest record"),
        ("latest", "The end"),
        ("offset", "An offset"),
        ("shift", "A number of records from here"),
    ];
    Dialog::new(format!("Reset the offsets of {group}"), "Reset offsets", group_url(group)).reviewed().fields([
        Field::choice("to", "Move the group to", targets),
        Field::text("value", "Time, offset or number")
            .example("-1h")
            .hint("A time is `-1h` for an hour ago, or a date such as `2026-12-28T14:30Z`. A negative number goes back. A preview follows."),
        Field::text("topic", "Topic").hint("Empty for all topics with committed offsets."),
        Field::text("partition", "Partition").hint("Empty for all."),
    ])
}

async fn places<E: Env>(
    visit: &Visit<E>,
    committed: &Offsets,
    partition: Option<i32>,
) -> Result<Vec<Place>, Failure> {
    let topic = visit.params.get("topic");
    let places: Vec<Place> = match topic {
        "" if partition.is_some() => return Err(Failure::invalid("a partition needs its topic")),
        "" => committed.keys().cloned().collect(),
        _ => {
            let all =
                visit.topic().await?.1.partitions.into_iter().map(|p| (topic.to_owned(), p.partition_index));
            all.filter(|(_, index)| partition.is_none_or(|wanted| wanted == *index)).collect()
        }
    };
    match partition {
        _ if !places.is_empty() => Ok(places),
        Some(index) => Err(Failure::invalid(format!("the topic has no partition {index}"))),
        None => Err(Failure::invalid("the group has no committed offsets: name a topic")),
    }
}

fn preview(resets: &[Reset]) -> Table {
    let row = |Reset { place: (topic, index), from, to, end, .. }: &Reset| {
        let change = from.map_or(String::new(), |from| {
            format!("{}{}", if from < *to { "+" } else { "" }, count(to.saturating_sub(from)))
        });
        vec![
            format!("{topic}-{index}").into(),
            Cell::count(*from),
            Cell::count(Some(*to)),
            Cell::Number(change),
            Cell::count(Some(end - to)),
        ]
    };
    let about = if PREVIEW_ROWS_MAX < resets.len() {
        format!("The first {PREVIEW_ROWS_MAX} of {}", resets.len())
    } else {
        String::new()
    };
    let rows = resets.iter().take(PREVIEW_ROWS_MAX).map(row);
    Table::new("Preview", &["Partition", "Offset now", "New offset", "Change", "New lag"], rows).about(about)
}

pub(super) async fn reset<E: Env>(visit: &Visit<E>) -> Result<Plan, Failure> {
    const VALUE: &str = "Time, offset or number";
    let (params, name, client) = (&visit.params, visit.params.get("group"), visit.session.new_client());
    let partition = params.optional_number("partition", "Partition")?;
    let command = Command::new("group reset-offsets").name(name);
    let command = command
        .each("--topic", params.has("topic").then(|| params.get("topic")))
        .each("--partition", partition);
    let mut fixed = Vec::new();
    let (target, command) = match params.get("to") {
        "earliest" => (Target::Earliest, command.flag_if(true, "--to-earliest")),
        "latest" => (Target::Latest, command.flag_if(true, "--to-latest")),
        "offset" => params
            .number("value", VALUE)
            .map(|offset| (Target::Offset(offset), command.option("--to-offset", offset)))?,
        "shift" => {
            params.number("value", VALUE).map(|by| (Target::Shift(by), command.option("--shift-by", by)))?
        }
        _ => {
            let ms =
                ottla_input::time::parse_argument(&params.required("value", VALUE)?, visit.env().wall().0);
            let ms = ms.map_err(Failure::invalid)?.max(0);
            // `-1h` would mean a later time at the confirmation.
            fixed.push(("value", ottla_input::time::display(ms)));
            (Target::Time(ms), command.option("--to-time", ottla_input::time::display(ms)))
        }
    };
    let is_share = check_is_empty(visit, name).await?;
    let committed = match is_share {
        true => visit.ask(|| queues::starts(visit.client(), name)).await?,
        false => visit.ask(|| visit.client().committed(name)).await?,
    };
    let places = places(visit, &committed, partition).await?;
    let resets = reset::plan(visit.client(), &committed, places, &target, LEADER_WITHIN).await?;

    let moved = |sign: i64| {
        let by = resets
            .iter()
            .filter_map(|reset| Some(reset.to.saturating_sub(reset.from?).saturating_mul(sign).max(0)));
        counted(by.fold(0, i64::saturating_add), "record")
    };
    let overwritten = match is_share {
        true => "It forgets its acknowledgements, so it gets every record from its new start on",
        false => "Its present offsets are overwritten",
    };
    let mut consequence =
        format!("the group will read {} again, and skip {}. {overwritten}", moved(-1), moved(1));
    let (group, offsets): (String, Offsets) =
        (name.into(), resets.iter().map(|reset| (reset.place.clone(), reset.to)).collect_tree());
    if is_share && let Some(risk) = visit.ask(|| queues::reset_risk(visit.client(), name, &offsets)).await? {
        consequence = format!("{risk}, and {consequence}");
    }
    let done = format!("Reset the offsets of {}", counted(resets.len(), "partition"));
    let plan = Plan::new(format!("Group:{name}"), command.flag_if(true, "--execute"), done, async move {
        match is_share {
            true => client.alter_share_offsets(&group, &offsets).await,
            false => client.commit_for(&group, &offsets).await,
        }
    });
    Ok(Plan { preview: Some(preview(&resets)), fixed, ..plan.asks(consequence) })
}

pub(super) fn delete_dialog(params: &Params) -> Dialog {
    Dialog::new(
        format!("Delete the group {}", params.get("group")),
        "Delete group",
        group_url(params.get("group")),
    )
}

pub(super) async fn delete<E: Env>(visit: &Visit<E>) -> Result<Plan, Failure> {
    let (name, client) = (visit.params.get("group").to_owned(), visit.session.new_client());
    let is_share = check_is_empty(visit, &name).await?;
    let risk =
        if is_share { visit.ask(|| queues::deletion_risk(visit.client(), &name)).await? } else { None };
    let loss = match is_share {
        true => {
            "the group's acknowledgements are deleted. A worker that joins it later starts where the group's `share.auto.offset.reset` says"
        }
        false => {
            "the group's offsets are deleted. A consumer that joins it later starts where its `auto.offset.reset` says"
        }
    };
    let command = Command::new("group delete").name(&name).flag_if(risk.is_some(), "--yes");
    let plan = Plan::new(format!("Group:{name}"), command, format!("Deleted the group {name}"), async move {
        queues::delete_group(&client, &name, is_share).await
    });
    Ok(plan.then("groups").destroys(risk.map_or(loss.to_owned(), |risk| format!("{risk}, and {loss}"))))
}
