//! `ottla link status`.

use std::{
    collections::BTreeSet,
    io::{Write, stdout},
};

use ottla_admin::{
    links::{Difference, Kind},
    words::counted,
};
use ottla_client::{
    link::{LinkStatus, State},
    messages::generated::describe_links::response::DescribedLinkPartition as Partition,
};
use serde_json::{Value, json};

use crate::cli::{
    Failure, Output, printable,
    table::{self, number, tenths},
};

/// The most problems of partitions that are printed. JSON has all.
const PROBLEMS_MAX: usize = 10;

/// Some partitions, summed up.
struct Summary {
    state: &'static str,
    records: Option<i64>,
    seconds: Option<f64>,
}

impl Summary {
    fn of(partitions: &[&Partition]) -> Summary {
        Summary {
            state: partitions
                .iter()
                .map(|partition| State::of(partition))
                .max()
                .map_or("promoted", State::name),
            records: LinkStatus::lag_of(partitions.iter().copied()),
            seconds: LinkStatus::lag_ms_of(partitions.iter().copied()).map(|ms| ms as f64 / 1e3),
        }
    }
}

fn source_end(partition: &Partition) -> Option<i64> {
    Some(partition.source_end_offset).filter(|end| 0 <= *end)
}

/// Each topic with its partition count.
fn topics(link: &LinkStatus) -> Vec<(String, usize, Summary)> {
    let partitions: Vec<&Partition> = link.partitions.values().collect();
    let following = partitions
        .chunk_by(|a, b| a.topic == b.topic)
        .map(|all| (all[0].topic.to_string(), all.len(), Summary::of(all)));
    following
        .chain(link.promoted.iter().map(|(name, count)| (name.clone(), *count as usize, Summary::of(&[]))))
        .collect()
}

/// One line for each cause.
fn problems(link: &LinkStatus) -> Vec<String> {
    let mut seen = BTreeSet::new();
    let ailing = link
        .partitions
        .values()
        .filter(|partition| !partition.problem.is_empty() && seen.insert(&partition.problem));
    let own = ailing
        .map(|partition| format!("{}-{}: {}", partition.topic, partition.index, partition.problem))
        .collect::<Vec<_>>();
    own.into_iter()
        .chain(link.problems.iter().filter(|why| seen.iter().all(|known| !why.ends_with(&***known))).cloned())
        .collect()
}

fn offsets_age(link: &LinkStatus) -> Option<f64> {
    link.details.offsets_age.map(|age| age.as_millis() as f64 / 1e3)
}

/// Says what an operator has to look at before applications move.
pub(super) fn move_notes(link: &LinkStatus) -> Vec<String> {
    let details = &link.details;
    let mut notes =
        Vec::from_iter(details.uncopied.iter().map(|need| format!("not copied: {}", printable(need))));
    if let Some(users) = details.missing_users.as_ref().filter(|users| !users.is_empty()) {
        notes.push(format!(
            "passwords cannot be copied: create these users with `ottla user import` or `ottla user create`, unless they log in otherwise: {}",
            printable(&users.join(", "))
        ));
    }
    if !details.access_differences.is_empty() {
        let lines: Vec<String> =
            details.access_differences.iter().map(|one| format!("\n  {}", printable(one))).collect();
        notes.push(format!(
            "these ACLs and quotas differ from the source's. Unless that is intended, change them with `ottla acl` or `ottla quota`:{}",
            lines.concat()
        ));
    }
    notes
}

fn to_json(link: &LinkStatus) -> Value {
    let topic = |(name, partitions, Summary { state, records, seconds })| json!({ "name": name, "partitions": partitions, "state": state, "lag_records": records, "lag_seconds": seconds });
    let partition = |partition: &Partition| {
        let Summary { state, records, seconds } = Summary::of(&[partition]);
        json!({
            "topic": *partition.topic, "partition": partition.index, "state": state, "end_offset": partition.end_offset,
            "source_end_offset": source_end(partition), "lag_records": records, "lag_seconds": seconds,
            "problem": Some(&*partition.problem).filter(|why| !why.is_empty()),
        })
    };
    json!({
        "name": link.name, "source": link.source, "healthy": link.problem().is_none(), "problems": problems(link),
        "offsets_age_seconds": offsets_age(link), "offsets_may_be_older": link.details.may_be_older,
        "missing_users": link.details.missing_users, "access_differences": link.details.access_differences,
        "not_copied": link.details.uncopied, "credentials_encrypted": link.details.is_encrypted,
        "topics": Value::from_iter(topics(link).into_iter().map(topic)),
        "partitions": Value::from_iter(link.partitions.values().map(partition)),
    })
}

/// Prints differences, and fails if one blocks a promotion or something could not be compared.
pub(super) fn differences(found: &[Difference], output: Output) -> Result<(), Failure> {
    if output == Output::Json {
        writeln!(stdout(), "{}", json!({ "differences": found }))?;
    } else if found.is_empty() {
        writeln!(stdout(), "no differences")?;
    } else {
        for Difference { kind, difference, remedy, blocks, .. } in found {
            let mark = if *blocks { " (blocks a promotion)" } else { "" };
            writeln!(stdout(), "{}{mark}: {}\n  {}", kind.name(), printable(difference), printable(remedy))?;
        }
    }
    match found.iter().filter(|one| one.blocks).count() {
        0 if found.iter().any(|one| one.kind == Kind::Unknown) => {
            Err("not everything could be compared".into())
        }
        0 => Ok(()),
        count => {
            Err(format!("a promotion would be refused because of {}", counted(count, "difference")).into())
        }
    }
}

/// Prints the status, and fails if a source has records that will never be copied.
pub(super) fn status(links: &[LinkStatus], by_partition: bool, output: Output) -> Result<(), Failure> {
    print_status(links, by_partition, output)?;
    match links.iter().find(|link| link.details.has_late_writes) {
        Some(link) => {
            Err(format!("the source of {} has received records after the promotion", link.name).into())
        }
        None => Ok(()),
    }
}

fn print_status(links: &[LinkStatus], by_partition: bool, output: Output) -> Result<(), Failure> {
    if output == Output::Json {
        return Ok(writeln!(stdout(), "{}", Value::from_iter(links.iter().map(to_json)))?);
    }
    if by_partition {
        let row = |link: &LinkStatus, p: &Partition| {
            let Summary { state, records, seconds } = Summary::of(&[p]);
            let [index, end, source_end, records] =
                [Some(p.index.into()), Some(p.end_offset), source_end(p), records].map(number);
            [
                link.name.clone(),
                p.topic.to_string(),
                index,
                state.into(),
                end,
                source_end,
                records,
                tenths(seconds),
            ]
        };
        let rows =
            links.iter().flat_map(|link| link.partitions.values().map(move |partition| row(link, partition)));
        table::print(["LINK", "TOPIC", "PARTITION", "STATE", "END", "SOURCE-END", "LAG", "SECONDS"], rows)?;
    } else {
        let rows = links.iter().flat_map(|link| {
            let mut topics = topics(link);
            if topics.is_empty() {
                topics.push(("-".into(), 0, Summary { state: "no topics", records: None, seconds: None }));
            }
            topics.into_iter().map(|(topic, count, Summary { state, records, seconds })| {
                [
                    link.name.clone(),
                    link.source.clone(),
                    topic,
                    count.to_string(),
                    state.into(),
                    number(records),
                    tenths(seconds),
                    offsets_age(link).filter(|_| state != "promoted").map_or("-".into(), |age| {
                        format!("{}{age:.1}", if link.details.may_be_older { ">" } else { "" })
                    }),
                ]
            })
        });
        table::print(
            ["LINK", "SOURCE", "TOPIC", "PARTITIONS", "STATE", "LAG", "SECONDS", "OFFSETS-AGE"],
            rows,
        )?;
    }
    for link in links {
        let all = problems(link);
        for why in all.iter().take(PROBLEMS_MAX) {
            writeln!(stdout(), "\n{}: {}", link.name, printable(why))?;
        }
        if PROBLEMS_MAX < all.len() {
            writeln!(stdout(), "\n{}: {} more, which `-o json` shows", link.name, all.len() - PROBLEMS_MAX)?;
        }
        for note in move_notes(link) {
            writeln!(stdout(), "\n{}: {note}", link.name)?;
        }
    }
    Ok(())
}
