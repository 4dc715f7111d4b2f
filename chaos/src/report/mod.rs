//! A run that failed, as a page: its verdict, the life of the record that is to blame, the space-time diagram of nodes and
//! messages, the plan, and how to replay it.
//!
//! All of it comes from the run's [journal](crate::journal). A story names a cause only if the journal proves it.

mod copies;
mod culprit;
mod decisions;
mod group;
mod image;
mod logs;
mod membership;
mod metadata;
mod nodes;
mod offsets;
mod producers;
mod queue;
mod quorum;
mod record;
mod recovery;
mod scenario;
mod step;
mod transaction;

pub use culprit::Culprit;
pub(crate) use decisions::timed;
pub use step::{Kind, Step};

use std::collections::{BTreeMap, BTreeSet};

use ottla_chaos_run::LOOK;
use ottla_core::collect::CollectTree;
use serde::Serialize;

use self::step::{Cause, Story};
use crate::{
    Verdict,
    journal::{Entry, Fact},
    plan::{Plan, Topic},
    promises::promise,
    run::{Moment, observe},
};

/// The page without its data. It needs nothing from elsewhere.
const PAGE: &str = include_str!("page.html");

/// The data that the page's script draws. Times are microseconds of the run; lanes are numbers in `lanes`.
#[derive(Serialize)]
struct Data<'a> {
    holds: bool,
    verdict: String,
    promise: Option<String>,
    /// The settings that decide what is promised.
    settings: String,
    replay: String,
    plan: String,
    lanes: Vec<&'a str>,
    end: u64,
    /// Lane, begin, end, and what it was meanwhile: `down`, or `held`.
    spans: Vec<(usize, u64, u64, &'static str)>,
    /// When, and what went wrong on purpose.
    faults: Vec<(u64, String)>,
    /// When, from, to, how long it took (0: it did not arrive), bytes, request.
    messages: Vec<Message<'a>>,
    /// The partition that is shown.
    partition: String,
    /// Lane, begin, end and epoch of each leader.
    leaders: Vec<(usize, u64, u64, i32)>,
    /// When, lane, epoch, whether it leads, log end, high watermark.
    moments: Vec<(u64, usize, i32, bool, i64, i64)>,
    /// When, lane, and what happened to the record that is to blame, or to its partition.
    life: &'a [Step],
    guilty: &'a [Step],
    finding: Option<&'a str>,
    subject: &'a str,
    deviations: &'a [Step],
}

type Message<'a> = (u64, usize, usize, u64, u64, &'a str);

/// A run as a page.
pub struct Page {
    /// The verdict.
    pub verdict: Verdict,
    /// The page of HTML.
    pub html: String,
    /// The subject of the violation: the record, the partition, the transaction, the group or the quorum.
    pub subject: String,
    /// The nodes that aimed faults hit, and the faults that were weakened or hit nobody.
    pub deviations: Vec<Step>,
    /// The life of the subject, by time.
    pub life: Vec<Step>,
    /// The steps of that life that prove the `finding`.
    pub guilty: Vec<Step>,
    /// The cause as a sentence; `None` if the run's journal proves none.
    pub finding: Option<String>,
    /// The record that is to blame.
    pub culprit: Culprit,
    /// When the run ended, in microseconds.
    pub end: u64,
}

/// Runs a plan, and writes what it comes to as a page of HTML.
pub fn report(plan: &Plan, replay: &str) -> Page {
    let (verdict, observed) = observe(plan);
    let end = (verdict.simulated.as_micros() as u64).max(1);

    let journal = &observed.journal[..];
    let is_lane = |entry: &&Entry| order(&entry.node) == 0 || matches!(entry.fact, Fact::Sent { .. });
    let mut lanes: Vec<&str> = journal.iter().filter(is_lane).map(|entry| &*entry.node).collect();
    lanes.sort_unstable_by_key(|lane| (order(lane), lane.len(), *lane));
    lanes.dedup();
    let lane_of: BTreeMap<&str, usize> =
        lanes.iter().enumerate().map(|(at, lane)| (*lane, at)).collect_tree();
    let topics: Vec<&str> = observed.moments.keys().map(String::as_str).chain([quorum::TOPIC]).collect();
    let violation = verdict.violation.as_deref().unwrap_or_default();
    let sentence = verdict.violation.as_ref().or(verdict.misplaced.first.as_ref()).map_or("", |text| text);
    let mut culprit = Culprit::of(sentence, &topics);
    if queue::is_of_queue(violation) {
        culprit.topic.get_or_insert_with(|| Topic::Shared.name().to_owned());
    }
    let of_topic = observed.moments.get(culprit.topic()).into_iter().flatten();
    // Without a culprit, the partition with most elections is shown.
    let partition =
        culprit.partition.or_else(|| Some(of_topic.clone().max_by_key(|m| m.epoch)?.partition)).unwrap_or(0);
    let moments: Vec<&Moment> = of_topic.filter(|m| m.partition == partition).collect();
    let lane_of_node = |node: usize| lane_of.get(&*format!("b{node}")).copied().unwrap_or(0);
    let name = format!("{}-{partition}", culprit.topic());
    let Story { subject, mut life, cause } = scenario::story(plan, violation, journal)
        .or_else(|| quorum::story(violation, &culprit, journal))
        .or_else(|| membership::story(violation, &culprit, &name, journal))
        .or_else(|| group::story(violation, &culprit, journal))
        .or_else(|| transaction::story(violation, &culprit, &name, journal))
        .unwrap_or_else(|| record::story(sentence, &culprit, &name, &observed, &moments));
    let cause = cause.or_else(|| match verdict.id()? {
        "STUCK" => transaction::incomplete(journal).or_else(|| quorum::without_leader(journal)),
        "COMMIT LOST" => offsets::lost(violation, journal),
        "RETURNED" => queue::returned(violation, &culprit, journal),
        "RECOVERY-1" => recovery::of_image(violation, journal, &name, &format!("b{}", culprit.node?)),
        "ERROR LOGGED" => nodes::unsynced_rename(journal, &name, &format!("b{}", culprit.node?)),
        _ => None,
    });
    // Nodes that disagree about the metadata can break anything.
    let cause = cause.or_else(|| verdict.violation.as_ref().and_then(|_| quorum::disagreement(journal)));
    let mut wrong = decisions::first_wrong(&verdict.trace, journal);
    if let Some(wrong) = wrong.as_mut().filter(|_| timed(violation).is_none()) {
        wrong.finding += " (a separate finding, which may or may not have led to this one)";
    }
    let cause = match (wrong, cause) {
        (Some(wrong), Some(later)) => Cause::new(
            format!("{}; besides, {}", wrong.finding, later.finding),
            [wrong.steps, later.steps].concat(),
        ),
        (wrong, later) => wrong.or(later),
    };
    let cause =
        Cause::followed_by(verdict.id().and_then(|id| wrong_state(id, &culprit, &name, journal)), cause);
    if queue::is_of_queue(violation) {
        life.extend(queue::steps(journal));
    }
    if let Some((_, at)) = timed(violation) {
        // The run has gone on after this decision, and nothing has come of it.
        life.retain(|step| u128::from(step.at) <= (at + LOOK).as_micros());
    }
    let Story { subject, life, cause } = Story::new(&subject, life, cause);
    let (finding, guilty) = cause.map_or((None, Vec::new()), |cause| (Some(cause.finding), cause.steps));
    let deviation = |entry: &Entry| match &entry.fact {
        Fact::Deviated(what) => Some(Step::of(entry, Kind::Fault, what)),
        _ => None,
    };
    let deviations: Vec<Step> = journal.iter().filter_map(deviation).collect();
    let spans = spans(journal, &lane_of, end);
    let data = Data {
        holds: verdict.violation.is_none(),
        verdict: verdict.violation.clone().unwrap_or_else(|| "Everything that was promised holds.".into()),
        promise: verdict.id().and_then(promise),
        settings: plan.settings_in_words(),
        replay: replay.to_owned(),
        plan: plan.to_string(),
        leaders: leaders(&moments, lane_of_node, &spans, end),
        spans,
        faults: plan.events.iter().map(|event| (1_000 * event.at_ms, plan.in_words(&event.fault))).collect(),
        messages: journal.iter().filter_map(|entry| message(entry, &lane_of)).collect(),
        partition: name,
        moments: moments
            .iter()
            .map(|m| {
                let at = m.at.as_micros() as u64;
                (at, lane_of_node(m.node), m.epoch, m.leads, m.log_end, m.high_watermark)
            })
            .collect(),
        subject: &subject,
        deviations: &deviations,
        life: &life,
        guilty: &guilty,
        finding: finding.as_deref(),
        lanes,
        end,
    };
    let json = serde_json::to_string(&data).expect("numbers and texts");
    // A text of the run must not end the script.
    let html = PAGE.replace("\"DATA\"", &json.replace("</", "<\\/"));
    Page { verdict, html, subject, deviations, life, guilty, finding, culprit, end }
}

/// The step since which a node's state is wrong. The checks see only what the node does with that state.
fn wrong_state(id: &str, culprit: &Culprit, partition: &str, journal: &[Entry]) -> Option<Cause> {
    match id {
        "META-4" | "META-5" => image::diverging(journal),
        "FILE-3"
        | "FILE-4"
        | "LOG-8"
        | "LOG-9"
        | "SEQUENCE"
        | "REPEATED or REORDERED"
        | "ABORTED"
        | "WRONG FETCH" => {
            producers::wrong_state(journal, partition, culprit.node.map(|node| format!("b{node}")).as_deref())
        }
        _ => None,
    }
}

/// Brokers come first, then clients and members, then the others.
fn order(lane: &str) -> usize {
    let kind = lane.trim_end_matches(|c: char| c.is_ascii_digit());
    ["b", "c", "m"].iter().position(|known| *known == kind).unwrap_or(3)
}

fn message(entry: &Entry, lane_of: &BTreeMap<&str, usize>) -> Option<Message<'static>> {
    let Fact::Sent { to, bytes, takes, request } = &entry.fact else { return None };
    let (takes, request) =
        (takes.unwrap_or_default().as_micros() as u64, request.map_or("", |api| api.0.spec().name));
    Some((
        entry.at.as_micros() as u64,
        *lane_of.get(&*entry.node)?,
        *lane_of.get(&**to)?,
        takes,
        *bytes as u64,
        request,
    ))
}

/// When nodes led: until they knew otherwise, or were down.
fn leaders(
    moments: &[&Moment],
    lane_of: impl Fn(usize) -> usize,
    spans: &[(usize, u64, u64, &str)],
    end: u64,
) -> Vec<(usize, u64, u64, i32)> {
    let (mut seen, mut leaders) = (BTreeSet::new(), Vec::new());
    for (at, began) in moments.iter().enumerate().filter(|(_, m)| m.leads && seen.insert((m.node, m.epoch))) {
        let (lane, from) = (lane_of(began.node), began.at.as_micros() as u64);
        let deposed =
            moments[at..].iter().find(|m| m.node == began.node && (!m.leads || m.epoch != began.epoch));
        let down = spans.iter().filter(|span| (span.0, span.3) == (lane, "down") && from <= span.1);
        let ends = down.map(|span| span.1).chain(deposed.map(|m| m.at.as_micros() as u64));
        leaders.push((lane, from, ends.min().unwrap_or(end), began.epoch));
    }
    leaders
}

/// When lanes were down, or held.
fn spans(
    journal: &[Entry],
    lane_of: &BTreeMap<&str, usize>,
    end: u64,
) -> Vec<(usize, u64, u64, &'static str)> {
    let (mut since, mut spans) = (BTreeMap::new(), Vec::new());
    for entry in journal {
        let (kind, begins) = match entry.fact {
            Fact::Crashed(_) => ("down", true),
            Fact::Booted => ("down", false),
            Fact::Held(is_held) => ("held", is_held),
            _ => continue,
        };
        let (Some(&lane), at) = (lane_of.get(&*entry.node), entry.at.as_micros() as u64) else { continue };
        if begins {
            since.entry((lane, kind)).or_insert(at);
        } else if let Some(from) = since.remove(&(lane, kind)) {
            spans.push((lane, from, at, kind));
        }
    }
    spans.extend(since.into_iter().map(|((lane, kind), from)| (lane, from, end, kind)));
    spans
}

#[cfg(test)]
mod tests {
    use super::report;
    use crate::{
        Plan,
        plan::{Flush, Oracle},
        run,
    };

    #[test]
    fn a_page_tells_what_went_wrong() {
        let plan = |seed| Plan { flush: Flush::PageCache, oracle: Oracle::Everything, ..Plan::single(seed) };
        let told = (1..20)
            .map(|seed| report(&plan(seed), "cargo chaos replay FILE"))
            .map(|page| (page.verdict, page.html));
        let (verdict, page) =
            told.into_iter().find(|(v, _)| v.id() == Some("CHANGED")).expect("power is lost");
        assert!(page.contains("CHANGED: partition") && page.contains("loses power"));
        assert!(page.contains("gets its acknowledgement") && !page.contains("\"DATA\""));
        // Observing a run changes nothing of it.
        let unobserved = run(&plan(plan_seed(&page)), 0);
        assert_eq!(unobserved.trace_hash, verdict.trace_hash);
    }

    fn plan_seed(page: &str) -> u64 {
        let (_, rest) = page.split_once("seed: ").expect("the plan is on the page");
        rest.split_once(',').and_then(|(seed, _)| seed.parse().ok()).expect("a seed")
    }
}
