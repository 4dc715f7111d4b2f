//! The story of a partition's files: a log that can no longer be used, or that replays to another state.

use super::trace::{Event, Kind, Step, Story, crashes, is_named, logs, number_after, remarks, words};

/// The story of a violation, if files are to blame. The run has these `topics`.
pub(super) fn story(violation: &str, events: &[Event<'_>], topics: &[&str]) -> Option<Story> {
    let partition_in = |sentence: &str| {
        let is_partition =
            |word: &&str| word.rsplit_once('-').is_some_and(|(topic, _)| topics.contains(&topic));
        words(sentence).flat_map(|word| word.split('/')).find(is_partition).map(str::to_owned)
    };
    let (logs, named) = (logs(events), partition_in(violation));
    let (node, partition) = match violation.split(':').next()? {
        "REPLAY" => (format!("b{}", number_after(violation, "node")?), named?),
        "STUCK" | "UNREADABLE" => {
            // An error that the restart at the end has not mended.
            let end = events.iter().find(|event| event.remark("end").is_some())?.at;
            let lasting = logs.iter().filter(|log| end <= log.at && is_error(log));
            let mut places = lasting.filter_map(|log| Some((log.node.clone(), partition_in(&log.what)?)));
            places.find(|(_, partition)| named.as_ref().is_none_or(|named| named == partition))?
        }
        _ => return None,
    };
    let mut life = crashes(events);
    life.extend(
        remarks(events, &partition, Kind::Damage).into_iter().filter(|step| step.what.starts_with("loses")),
    );
    let compacted =
        events.iter().filter(|event| event.what.starts_with("write ") && event.what.contains(".log.cleaned"));
    let compacted = compacted.filter(|event| is_named(event.what, &partition));
    life.extend(compacted.map(|event| event.step(Kind::Compaction, "writes a compacted segment")));
    life.extend(logs.into_iter().filter(|log| is_named(&log.what, &partition)));
    life.retain(|step| step.node == node);
    Some(Story::new(&format!("{partition} on {node}"), life, guilty))
}

fn is_error(step: &Step) -> bool {
    step.what.starts_with("logs ERROR")
}

/// The first time that the lasting error was logged, and the last changes of files before it.
fn guilty(life: &[Step]) -> Vec<&Step> {
    let lasting = life.iter().rfind(|step| is_error(step));
    let at = life.iter().position(|step| lasting.is_some_and(|lasting| lasting.what == step.what));
    let last = |kind| life[..at.unwrap_or(life.len())].iter().rfind(|step| step.kind == kind);
    let damage = last(Kind::Damage);
    let crash = damage.and_then(|damage| life.iter().find(|step| step.at == damage.at));
    [last(Kind::Compaction), crash, damage, at.map(|at| &life[at])].into_iter().flatten().collect()
}
