//! One record, decoded, and its bytes as a download.

use ottla_client::Env;
use ottla_http::{StatusCode, header, response};
use ottla_serde::Part;

use crate::{
    failure::Failure,
    format::{counted, time},
    params::url,
    records::{Decoder, Reader, Shown, window},
    view::{Action, Cell, Code, Facts, Page, Reply, Section, Table},
    visit::Visit,
};

fn describe(shown: &Shown) -> String {
    if shown.is_cut { format!("Only the beginning: {}", shown.summary()) } else { shown.summary() }
}

pub(super) async fn show<E: Env>(visit: &Visit<E>) -> Result<Reply, Failure> {
    let (params, name) = (&visit.params, visit.params.get("topic"));
    let (partition, offset): (i32, i64) =
        (params.number("partition", "partition")?, params.number("offset", "offset")?);
    if !visit.topic().await?.1.partitions.iter().any(|known| known.partition_index == partition) {
        return Err(Failure::missing(format!("the topic has no partition {partition}")));
    }
    let mut reader = Reader::new(visit.client(), name, false);
    let Some(record) = window::read_one(&mut reader, partition, offset).await else {
        return Err(match reader.problems().pop() {
            Some(why) => Failure::new(StatusCode::BAD_GATEWAY, why),
            None => Failure::missing(format!(
                "{name}-{partition} has no record at offset {offset}: it was deleted or compacted, is a transaction's marker, or is yet to be written"
            )),
        });
    };
    let parts = [("Key", "key", Part::Key, &record.key), ("Value", "value", Part::Value, &record.value)];
    if let Some((_, word, _, Some(part))) = parts.iter().find(|(_, word, ..)| *word == params.get("download"))
    {
        let mut file = response(StatusCode::OK, "application/octet-stream", part.head.clone());
        let disposition = format!("attachment; filename=\"{name}-{partition}-{offset}.{word}\"");
        file.headers_mut().extend(disposition.parse().ok().map(|value| (header::CONTENT_DISPOSITION, value)));
        return Ok(Reply::Other(file));
    }

    let facts = Facts::default()
        .with("Partition", partition.to_string())
        .with("Offset", offset.to_string())
        .with("Time (UTC)", time(record.timestamp));
    let mut page = Page::new(Section::Topics, format!("Record {offset} of {name}-{partition}"))
        .under(name, url("records", &[("topic", name)]))
        .with(facts);
    let mut decoder = Decoder::new(visit.client(), &visit.session.services, name);
    for (title, word, part, bytes) in parts {
        let shown = decoder.show(&record, part, true).await;
        let about = describe(&shown);
        let actions = bytes
            .iter()
            .map(|_| Action::link(&format!("Download the {word}"), params.link(&[("download", word)])));
        page = page.with(Code { about, actions: actions.collect(), ..Code::new(title, shown.text) });
    }
    let cell = |shown: Shown| {
        let summary = if shown.is_remarkable() { shown.summary() } else { String::new() };
        Cell::Code(if shown.is_cut { format!("{}…", shown.text) } else { shown.text }).explained(&summary)
    };
    let rows = record
        .headers
        .iter()
        .map(|(name, value)| [Some(name), value.as_ref()].map(|part| cell(Shown::plain(part, false))).into());
    let about = if record.headers.len() < record.header_count {
        format!("The first {}", record.headers.len())
    } else {
        String::new()
    };
    page =
        page.with(Table::new(counted(record.header_count, "header"), &["Name", "Value"], rows).about(about));
    // A value that is too long for the table, such as a stack trace, follows in full.
    for (name, value) in &record.headers {
        if Shown::plain(value.as_ref(), false).is_cut {
            let shown = Shown::plain(value.as_ref(), true);
            let title = format!("Header {}", Shown::plain(Some(name), false).text);
            let about = describe(&shown);
            page = page.with(Code { about, ..Code::new(title, shown.text) });
        }
    }
    Ok(page.into())
}
