//! A run that failed, as a page: its verdict, the life of the record that is to blame, the space-time diagram of nodes and
//! messages, the plan, and how to replay it.

mod files;
mod group;
mod guilty;
mod life;
mod quorum;
mod trace;
mod transaction;

pub use life::Culprit;
pub use trace::{Kind, Step};

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use self::trace::{Event, Story, numbers_after, remarks};
use crate::{
    Verdict,
    plan::Plan,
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
    /// The step of that life that broke the promise, behind those that led to it.
    pub guilty: Vec<Step>,
    /// The record that is to blame.
    pub culprit: Culprit,
    /// When the run ended, in microseconds.
    pub end: u64,
}

/// Runs a plan, and writes what it comes to as a page of HTML.
pub fn report(plan: &Plan, replay: &str) -> Page {
    let (verdict, observed) = observe(plan);
    let events: Vec<Event<'_>> = verdict.trace.iter().filter_map(|line| Event::parse(line)).collect();
    let end = events.last().map_or(1, |event| event.at).max(verdict.simulated.as_micros() as u64);
    let mut lanes: Vec<&str> = events
        .iter()
        .filter(|event| order(event.node) == 0 || event.what.starts_with("send "))
        .map(|event| event.node)
        .collect();
    lanes.sort_unstable_by_key(|lane| (order(lane), lane.len(), *lane));
    lanes.dedup();
    let lane_of: BTreeMap<&str, usize> = lanes.iter().enumerate().map(|(at, lane)| (*lane, at)).collect();
    let topics: Vec<&str> = observed.moments.keys().map(String::as_str).collect();
    let violation = verdict.violation.as_deref().unwrap_or_default();
    let sentence = verdict.violation.as_ref().or(verdict.misplaced.first.as_ref()).map_or("", |text| text);
    let culprit = Culprit::of(sentence, &topics);
    let of_topic = observed.moments.get(culprit.topic()).into_iter().flatten();
    // Without a culprit, the partition with most elections is shown.
    let partition =
        culprit.partition.or_else(|| Some(of_topic.clone().max_by_key(|m| m.epoch)?.partition)).unwrap_or(0);
    let moments: Vec<&Moment> = of_topic.filter(|m| m.partition == partition).collect();
    let lane_of_node = |node: usize| lane_of.get(&*format!("b{node}")).copied().unwrap_or(0);
    let name = format!("{}-{partition}", culprit.topic());
    let story = quorum::story(violation, &events)
        .or_else(|| files::story(violation, &events, &topics))
        .or_else(|| group::story(violation, &events))
        .or_else(|| transaction::story(violation, &events));
    let Story { subject, life, guilty } = story.unwrap_or_else(|| {
        let subject = if culprit.offset.is_some() { "the record" } else { &name };
        let mut life = life::of(&culprit, partition, &observed, &moments, &events);
        life.extend(
            remarks(&events, "stuck", Kind::Trouble).pop().filter(|_| violation.starts_with("STUCK")),
        );
        // A repeated record has a first copy.
        if let Some(first) = numbers_after(sentence, "offset").nth(1) {
            life.extend(life::of_files(&name, first, &events));
        }
        Story::new(subject, life, |life| guilty::of(violation, &culprit, life))
    });
    let deviations = remarks(&events, "fault", Kind::Fault);
    let spans = spans(&events, &lane_of, end);
    let data = Data {
        holds: verdict.violation.is_none(),
        verdict: verdict.violation.clone().unwrap_or_else(|| "Everything that was promised holds.".into()),
        promise: verdict.id().and_then(promise),
        settings: plan.settings_in_words(),
        replay: replay.to_owned(),
        plan: plan.to_string(),
        leaders: leaders(&moments, lane_of_node, &spans, end),
        spans,
        faults: plan.events.iter().map(|event| (1_000 * event.at_ms, event.fault.to_string())).collect(),
        messages: messages(&events, &lane_of),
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
        lanes,
        end,
    };
    let json = serde_json::to_string(&data).expect("numbers and texts");
    // A text of the run must not end the script.
    let html = PAGE.replace("\"DATA\"", &json.replace("</", "<\\/"));
    Page { verdict, html, subject, deviations, life, guilty, culprit, end }
}

/// Brokers come first, then clients and members, then the others.
fn order(lane: &str) -> usize {
    let kind = lane.trim_end_matches(|c: char| c.is_ascii_digit());
    ["b", "c", "m"].iter().position(|known| *known == kind).unwrap_or(3)
}

fn messages<'a>(events: &[Event<'a>], lane_of: &BTreeMap<&str, usize>) -> Vec<Message<'a>> {
    let message = |event: &Event<'a>| {
        let mut words = event.what.strip_prefix("send ")?.split(' ');
        let to = *lane_of.get(words.next()?)?;
        let number = |word: Option<&str>, name: &str| word?.strip_prefix(name)?.parse::<u64>().ok();
        let bytes = number(words.next(), "len=")?;
        let takes = number(words.nth(1), "takes=")?;
        let request = event.what.split_once(": ").and_then(|(_, api)| api.split(' ').next());
        Some((event.at, *lane_of.get(event.node)?, to, takes, bytes, request.unwrap_or_default()))
    };
    events.iter().filter_map(message).collect()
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
    events: &[Event<'_>],
    lane_of: &BTreeMap<&str, usize>,
    end: u64,
) -> Vec<(usize, u64, u64, &'static str)> {
    let mut since: BTreeMap<(usize, &'static str), u64> = BTreeMap::new();
    let mut spans = Vec::new();
    for event in events {
        let named = |what: &str, kind: char| {
            let number = event.what.strip_prefix(what)?.strip_suffix(')')?;
            lane_of.get(&*format!("{kind}{number}")).copied()
        };
        let own = lane_of.get(event.node).copied();
        let begins = match event.what {
            what if what.starts_with("crash ") => own.map(|lane| (lane, "down")),
            _ => named("Hold(", 'b').or(named("MemberHold(", 'm')).map(|lane| (lane, "held")),
        };
        let ends = match event.what {
            what if what.starts_with("boot ") => own.map(|lane| (lane, "down")),
            _ => named("Release(", 'b').or(named("MemberRelease(", 'm')).map(|lane| (lane, "held")),
        };
        if let Some(begins) = begins {
            since.entry(begins).or_insert(event.at);
        }
        if let Some((lane, kind)) = ends
            && let Some(from) = since.remove(&(lane, kind))
        {
            spans.push((lane, from, event.at, kind));
        }
    }
    spans.extend(since.into_iter().map(|((lane, kind), from)| (lane, from, end, kind)));
    spans
}

#[cfg(test)]
mod culprit_tests {
    use super::Culprit;

    #[test]
    fn a_sentence_says_what_it_is_about() {
        let lost =
            Culprit::of("LOST: partition 2 lacks offset 17, acknowledged for c2-000017-; it ends at 9", &[]);
        assert_eq!((lost.partition, lost.offset), (Some(2), Some(17)));
        assert_eq!(Culprit::of("STUCK: nothing", &[]), Culprit::default());
        let named =
            Culprit::of("REPL-6: node 3 could lead a-b-1 after epoch 2, lacks offset 4 on disk", &["a-b"]);
        assert_eq!(
            named,
            Culprit { topic: Some("a-b".into()), partition: Some(1), offset: Some(4), node: Some(3) }
        );
    }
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
