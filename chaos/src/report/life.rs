//! The life of the record that is to blame: sent, appended here and there, acknowledged, gone.

use std::{collections::BTreeMap, time::Duration};

use ottla_chaos_run::{LOOK, TOPIC, record_name};

use super::{
    quorum::is_committed,
    trace::{Event, Kind, Step, crashes, is_named, logs, number_after, words},
};
use crate::{
    history::{Outcome, Sent},
    run::{Moment, Observed},
};

/// The partition and the record that a violation is about, as far as its sentence names them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Culprit {
    /// The topic, if the sentence names one.
    pub topic: Option<String>,
    /// The partition.
    pub partition: Option<i32>,
    /// The record's offset.
    pub offset: Option<i64>,
    /// The node.
    pub node: Option<i64>,
}

impl Culprit {
    /// Reads the sentence of a run with these topics.
    pub fn of(violation: &str, topics: &[&str]) -> Culprit {
        let after = |name| number_after(violation, name);
        let named = words(violation)
            .filter_map(|word| word.rsplit_once('-'))
            .find(|(topic, _)| topics.contains(topic));
        // These count partitions of the topics of transactions.
        let is_of_transactions = violation.starts_with("COPIED") || violation.starts_with("TWICE");
        let numbered = after("partition").and_then(|p| p.try_into().ok()).filter(|_| !is_of_transactions);
        let partition = named.and_then(|(_, index)| index.parse().ok()).or(numbered);
        Culprit {
            topic: named.map(|(topic, _)| topic.to_owned()),
            partition,
            offset: after("offset"),
            node: after("node"),
        }
    }

    /// The topic, which is that of the producers unless the sentence names another.
    pub(super) fn topic(&self) -> &str {
        self.topic.as_deref().unwrap_or(TOPIC)
    }
}

const ACKNOWLEDGED: &str = "gets its acknowledgement";

fn step(at: Duration, node: &str, kind: Kind, what: String) -> Step {
    Step { at: at.as_micros() as u64, node: node.to_owned(), kind, what }
}

/// The steps of the record's life, and of its partition's leadership.
pub(super) fn of(
    culprit: &Culprit,
    partition: i32,
    observed: &Observed,
    moments: &[&Moment],
    events: &[Event<'_>],
) -> Vec<Step> {
    let mut steps = of_replicas(culprit.offset, moments);
    let client = observed.histories.iter().position(|history| history.partition == partition);
    let is_it =
        |sent: &&Sent| matches!(sent.outcome, Outcome::Acknowledged(at) if Some(at) == culprit.offset);
    if let Some(at) = client.filter(|_| culprit.topic() == TOPIC)
        && let Some(sent) = observed.histories[at].records.iter().find(is_it)
    {
        let (client, name) = (format!("c{at}"), record_name(&sent.value));
        steps.push(step(sent.sent, &client, Kind::Client, format!("sends {name}")));
        steps.extend(sent.told.map(|at| step(at, &client, Kind::Client, ACKNOWLEDGED.into())));
    }
    let name = format!("{}-{partition}", culprit.topic());
    let (decides, cuts) = (format!("decides {name}: "), format!("cuts {name} "));
    let holds = |node: &str| {
        moments.iter().any(|moment| node.strip_prefix('b').and_then(|n| n.parse().ok()) == Some(moment.node))
    };
    steps.extend(culprit.offset.into_iter().flat_map(|offset| of_files(&name, offset, events)));
    steps.extend(
        events
            .iter()
            .filter_map(failing_syncs)
            .chain(crashes(events))
            .filter(|step| step.kind == Kind::Refusal || holds(&step.node)),
    );
    for (at, event) in events.iter().enumerate() {
        if let Some(decision) = event.what.strip_prefix(&decides) {
            steps.push(match is_committed(&events[at..]) {
                true => event.step(Kind::Decision, format!("decides as the controller: {decision}")),
                false => event
                    .step(Kind::Attempt, format!("tries as the controller, and sees no commit: {decision}")),
            });
        } else if event.what.starts_with(&cuts) {
            steps.push(event.step(Kind::Cut, event.what));
        } else if let Some(what) = event.remark(&name) {
            let is_among = culprit.offset.is_some()
                && (number_after(what, "offsets")..=number_after(what, "to")).contains(&culprit.offset);
            match words(what).next() {
                Some("compacts") => steps.extend(is_among.then(|| event.step(Kind::Compaction, what))),
                Some("loses")
                    if holds(event.node) && culprit.offset.is_none_or(|at| base_of(what) <= Some(at)) =>
                {
                    steps.push(event.step(Kind::Damage, what))
                }
                // The fetcher has told most cuts, with their reason.
                Some("truncates")
                    if steps
                        .iter()
                        .rfind(|s| s.node == event.node)
                        .is_none_or(|s| !s.what.starts_with(&cuts)) =>
                {
                    steps.push(event.step(Kind::Cut, what))
                }
                Some("loses" | "truncates") => {}
                Some("proposes") => steps.push(event.step(Kind::Proposal, what)),
                _ => steps.push(event.step(Kind::Trouble, what)),
            }
        }
    }
    steps.extend(logs(events).into_iter().filter(|log| is_named(&log.what, &name)));
    date_back(&mut steps);
    steps
}

/// The first offset of the segment that a sentence names.
fn base_of(sentence: &str) -> Option<i64> {
    words(sentence).find_map(|word| word.strip_suffix(".log")?.rsplit('/').next()?.parse().ok())
}

/// Moves each step that a look at the replicas found late before the step that proves it.
fn date_back(steps: &mut [Step]) {
    for at in 0..steps.len() {
        let seen = &steps[at];
        let proves = |proof: &&Step| match seen.kind {
            Kind::Replica => proof.node == seen.node && proof.what.starts_with("writes "),
            Kind::Commit => proof.what == ACKNOWLEDGED,
            _ => false,
        };
        let since = seen.at.saturating_sub(LOOK.as_micros() as u64);
        if let Some(proof) = steps.iter().filter(proves).find(|proof| (since..seen.at).contains(&proof.at)) {
            let (proved, what) = (proof.at, format!("{} (seen at {:.3} s)", seen.what, seen.at as f64 / 1e6));
            // A broker with a bug may acknowledge before it commits.
            if seen.kind == Kind::Commit {
                steps[at].what = what;
            }
            steps[at].at = proved;
        }
    }
}

/// The step of a plan that lets syncs fail.
fn failing_syncs(event: &Event<'_>) -> Option<Step> {
    let (node, rate) = event.what.strip_prefix("Disk(")?.split_once(", DiskFaults { sync_fails: ")?;
    let what = "gets errors from its syncs".to_owned();
    (!rate.starts_with('0')).then(|| Step {
        at: event.at,
        node: format!("b{node}"),
        kind: Kind::FailingSyncs,
        what,
    })
}

/// The writes of an offset of a partition, each with the sync that follows it, and a fetch that comes between.
pub(super) fn of_files(partition: &str, offset: i64, events: &[Event<'_>]) -> Vec<Step> {
    let mut steps = Vec::new();
    for (at, write) in events.iter().enumerate() {
        let Some(file) = written(write, offset).filter(|file| file.split('/').next() == Some(partition))
        else {
            continue;
        };
        let mut add = |event: &Event<'_>, what: String| steps.push(event.step(Kind::Disk, what));
        add(write, format!("writes offset {offset} to the page cache"));
        let own =
            events[at + 1..].iter().filter(|event| event.node == write.node && !event.what.starts_with('#'));
        let mut later = own.take_while(|event| !event.what.starts_with("crash ")).peekable();
        // A later fetch may be that of another log.
        if let Some(fetch) = later.next_if(|next| next.at <= write.at + 1 && next.what.contains(": Fetch ")) {
            add(fetch, format!("fetches again before it has synced offset {offset}"));
        }
        if let Some(sync) = later.find(|event| event.what.starts_with("sync ") && event.what.contains(file)) {
            let end = sync.what.rsplit("; ").next().unwrap_or_default();
            add(sync, format!("begins a sync of offset {offset} that {end}"));
        }
    }
    steps
}

/// The file of a write that has the offset in it.
fn written<'a>(event: &Event<'a>, offset: i64) -> Option<&'a str> {
    let (before, offsets) = event.what.strip_prefix("write ")?.split_once(" offsets ")?;
    let (first, last) = offsets.split_once(" to ")?;
    before.rsplit(' ').next().filter(|_| matches!((first.parse::<i64>(), last.parse()), (Ok(first), Ok(last)) if (first..=last).contains(&offset)))
}

/// The steps that show in the states of replicas, which are looked at every 10 ms.
fn of_replicas(offset: Option<i64>, moments: &[&Moment]) -> Vec<Step> {
    let (mut steps, mut last) = (Vec::new(), BTreeMap::<usize, Moment>::new());
    for moment in moments {
        let Moment { at, node, epoch, leads, log_end, high_watermark, .. } = **moment;
        let before = last.insert(node, **moment);
        let mut add = |kind, what| steps.push(step(at, &format!("b{node}"), kind, what));
        if leads && !before.is_some_and(|before| before.leads && before.epoch == epoch) {
            add(Kind::Replica, format!("leads in epoch {epoch}"));
        }
        let Some(offset) = offset else { continue };
        match (before.is_some_and(|before| offset < before.log_end), offset < log_end) {
            (false, true) => add(Kind::Replica, format!("has a record at offset {offset}, in epoch {epoch}")),
            (true, false) => {
                add(Kind::Loss, format!("no longer has offset {offset}: its log ends at {log_end}"))
            }
            (true, true) | (false, false) => {}
        }
        if leads && offset < high_watermark && before.is_none_or(|before| before.high_watermark <= offset) {
            add(Kind::Commit, format!("commits offset {offset}: its high watermark is {high_watermark}"));
        }
    }
    steps
}
