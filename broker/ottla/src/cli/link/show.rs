//! `ottla link status` and `verify`.

use std::{
    collections::BTreeSet,
    io::{Write, stdout},
};

use ottla_client::{
    link::{Link, LinkStatus, State, Verification, lag},
    messages::generated::describe_links::response::DescribedLinkPartition as Partition,
};
use serde_json::{Value, json};

use super::Topics;
use crate::cli::{Failure, Output, counted, printable, table};

/// The most problems of partitions that are printed. JSON has all.
const PROBLEMS_MAX: usize = 10;

/// Some partitions, summed up.
struct Summary {
    state: &'static str,
    /// Unknown until the source has responded.
    records: Option<i64>,
    seconds: f64,
}

impl Summary {
    fn of(partitions: &[&Partition]) -> Summary {
        Summary {
            state: partitions
                .iter()
                .map(|partition| State::of(partition))
                .max()
                .map_or("promoted", State::name),
            records: partitions.iter().map(|partition| source_end(partition).map(|_| lag(partition))).sum(),
            seconds: partitions.iter().map(|partition| partition.lag_ms).max().unwrap_or(0) as f64 / 1e3,
        }
    }
}

fn source_end(partition: &Partition) -> Option<i64> {
    Some(partition.source_end_offset).filter(|end| 0 <= *end)
}

fn cell(number: Option<i64>) -> String {
    number.map_or("-".into(), |number| number.to_string())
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
        "topics": Value::from_iter(topics(link).into_iter().map(topic)),
        "partitions": Value::from_iter(link.partitions.values().map(partition)),
    })
}

pub(super) fn status(links: &[LinkStatus], by_partition: bool, output: Output) -> Result<(), Failure> {
    if output == Output::Json {
        return Ok(writeln!(stdout(), "{}", Value::from_iter(links.iter().map(to_json)))?);
    }
    if by_partition {
        let row = |link: &LinkStatus, p: &Partition| {
            let Summary { state, records, seconds } = Summary::of(&[p]);
            let [index, end, source_end, records] =
                [Some(p.index.into()), Some(p.end_offset), source_end(p), records].map(cell);
            [
                link.name.clone(),
                p.topic.to_string(),
                index,
                state.into(),
                end,
                source_end,
                records,
                format!("{seconds:.1}"),
            ]
        };
        let rows =
            links.iter().flat_map(|link| link.partitions.values().map(move |partition| row(link, partition)));
        table::print(["LINK", "TOPIC", "PARTITION", "STATE", "END", "SOURCE-END", "LAG", "SECONDS"], rows)?;
    } else {
        let rows = links.iter().flat_map(|link| {
            let mut topics = topics(link);
            if topics.is_empty() {
                topics.push(("-".into(), 0, Summary { state: "no topics", records: Some(0), seconds: 0.0 }));
            }
            topics.into_iter().map(|(topic, count, Summary { state, records, seconds })| {
                [
                    link.name.clone(),
                    link.source.clone(),
                    topic,
                    count.to_string(),
                    state.into(),
                    cell(records),
                    format!("{seconds:.1}"),
                ]
            })
        });
        table::print(["LINK", "SOURCE", "TOPIC", "PARTITIONS", "STATE", "LAG", "SECONDS"], rows)?;
    }
    for link in links {
        let all = problems(link);
        for why in all.iter().take(PROBLEMS_MAX) {
            writeln!(stdout(), "\n{}: {}", link.name, printable(why))?;
        }
        if PROBLEMS_MAX < all.len() {
            writeln!(stdout(), "\n{}: {} more, which `-o json` shows", link.name, all.len() - PROBLEMS_MAX)?;
        }
    }
    Ok(())
}

pub(super) async fn verify(link: &Link, only: &Topics, output: Output) -> Result<(), Failure> {
    let status = link.status().await?;
    let all = topics(&status);
    let chosen = only.among(&status.name, all.iter().map(|(name, ..)| &**name))?;
    let mut results = Vec::new();
    for (topic, count, _) in all.iter().filter(|(name, ..)| chosen.contains(name)) {
        for index in 0..*count as i32 {
            let verified = link.verify(&(topic.as_str().into(), index)).await;
            results.push((topic, index, verified.map_err(|e| format!("{topic}-{index}: {e}"))?));
        }
    }
    let digest = |result: &Verification, side: usize| format!("{:016x}", result.digests[side]);
    if output == Output::Json {
        let row = |(topic, index, result): &(&String, i32, Verification)| {
            json!({
                "topic": topic, "partition": index, "first_offset": result.offsets.start, "end_offset": result.offsets.end,
                "equal": result.records, "compacted": result.uncompared, "source_digest": digest(result, 0),
                "target_digest": digest(result, 1), "differs_at": result.differs_at,
            })
        };
        writeln!(stdout(), "{}", Value::from_iter(results.iter().map(row)))?;
    } else {
        let row = |(topic, index, result): &(&String, i32, Verification)| {
            let [index, from, to, equal, compacted] = [
                (*index).into(),
                result.offsets.start,
                result.offsets.end,
                result.records,
                result.uncompared,
            ]
            .map(|n| n.to_string());
            [(*topic).clone(), index, from, to, equal, compacted, digest(result, 0), digest(result, 1)]
        };
        table::print(
            ["TOPIC", "PARTITION", "FROM", "TO", "EQUAL", "COMPACTED", "SOURCE-DIGEST", "TARGET-DIGEST"],
            results.iter().map(row),
        )?;
    }
    if let Some((topic, index, offset)) =
        results.iter().find_map(|(topic, index, result)| Some((topic, index, result.differs_at?)))
    {
        return Err(format!(
            "{topic}-{index} differs from the source at offset {offset}: see `ottla link status {}`",
            status.name
        )
        .into());
    }
    // The common offsets can be equal although one side has lost its end.
    let is_chosen = |partition: &&Partition| chosen.iter().any(|topic| **topic == *partition.topic);
    if let Some(stopped) =
        status.partitions.values().filter(is_chosen).find(|partition| State::Stalled < State::of(partition))
    {
        return Err(format!("{}-{}: {}", stopped.topic, stopped.index, stopped.problem).into());
    }
    if output == Output::Text {
        writeln!(
            stdout(),
            "{} equal",
            counted(results.len(), "partition") + if results.len() == 1 { " is" } else { " are" }
        )?;
    }
    Ok(())
}
