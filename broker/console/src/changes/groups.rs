//! Resets a group's offsets, and deletes groups.

use ottla_admin::{
    groups,
    reset::{self, Request, Reset, Target},
};
use ottla_client::Env;

use super::{Dialog, Proposal};
use crate::{
    command::Command,
    failure::Failure,
    format::count,
    params::{Params, group_url},
    view::{Cell, Field, Table},
    visit::Visit,
};

const PREVIEW_ROWS_MAX: usize = 500;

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

pub(super) async fn reset<E: Env>(visit: &Visit<E>) -> Result<Proposal, Failure> {
    const VALUE: &str = "Time, offset or number";
    let params = &visit.params;
    let group = params.get("group");
    let topics = Vec::from_iter(params.required("topic", "Topic").ok());
    let partitions: Vec<i32> = Vec::from_iter(params.optional_number::<i32>("partition", "Partition")?);
    let bare = Command::new("group reset-offsets").name(group);
    let command = bare.clone().each("--topic", &topics).each("--partition", &partitions);
    let (target, mut command) = match params.get("to") {
        "earliest" => (Target::Earliest, command.flag_if(true, "--to-earliest")),
        "latest" => (Target::Latest, command.flag_if(true, "--to-latest")),
        "offset" => {
            let offset: i64 = params.number("value", VALUE)?;
            (Target::Offset(offset), command.option("--to-offset", offset))
        }
        "shift" => {
            let by: i64 = params.number("value", VALUE)?;
            (Target::Shift(by), command.option("--shift-by", by))
        }
        _ => {
            let ms =
                ottla_input::time::parse_argument(&params.required("value", VALUE)?, visit.env().wall().0);
            let ms = ms.map_err(Failure::invalid)?;
            // `-1h` would mean a later time when the command is run.
            (Target::Time(ms), command.option("--to-time", ottla_input::time::display(ms)))
        }
    };
    let request = Request { group: group.to_owned(), topics, partitions, target, wants_share: false };
    let (plan, resets) = reset::plan(&visit.session.new_client(), request).await?;
    // The end of a partition moves, so only a list of offsets says what the preview says.
    if params.get("to") != "earliest" && resets.iter().any(|reset| reset.to == reset.end) {
        let rows: Vec<String> =
            resets.iter().map(|reset| format!("{},{},{}", reset.place.0, reset.place.1, reset.to)).collect();
        command = bare.option("--from-file", "/dev/stdin").here_string(&rows.join("\n"));
    }
    Ok(Proposal::new(plan, command.flag_if(true, "--execute")).previewing(preview(&resets)))
}

pub(super) fn delete_dialog(params: &Params) -> Dialog {
    Dialog::new(
        format!("Delete the group {}", params.get("group")),
        "Delete group",
        group_url(params.get("group")),
    )
}

pub(super) async fn delete<E: Env>(visit: &Visit<E>) -> Result<Proposal, Failure> {
    let name = visit.params.get("group");
    let plan = groups::delete(&visit.session.new_client(), name).await?;
    Ok(Proposal::new(plan, Command::new("group delete").name(name)).then("groups"))
}
