//! The lines of a trace, and the steps that a report makes of them.

use std::fmt;

use serde::Serialize;

/// A line of the trace.
pub(super) struct Event<'a> {
    /// Microseconds.
    pub(super) at: u64,
    pub(super) node: &'a str,
    pub(super) what: &'a str,
}

impl<'a> Event<'a> {
    pub(super) fn parse(line: &'a str) -> Option<Event<'a>> {
        let (time, rest) = line.trim_start().split_once(' ')?;
        let (ms, ns) = time.split_once('.')?;
        let at = ms.parse::<u64>().ok()? * 1_000 + ns.parse::<u64>().ok()? / 1_000;
        let (node, what) = rest.split_once(' ')?;
        Some(Event { at, node, what: what.trim_start() })
    }

    /// The words of a remark about this subject.
    pub(super) fn remark(&self, subject: &str) -> Option<&'a str> {
        self.what.strip_prefix("# ")?.strip_prefix(subject)?.strip_prefix(": ")
    }

    pub(super) fn step(&self, kind: Kind, what: impl Into<String>) -> Step {
        Step { at: self.at, node: self.node.to_owned(), kind, what: what.into() }
    }
}

/// The part that a step has in a violation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Kind {
    /// A client sends a request, or gets an answer.
    Client,
    /// A node appends the record, or begins to lead.
    Replica,
    /// A node writes the record to its file, begins to sync that, or fetches before it has.
    Disk,
    /// The leader commits the record.
    Commit,
    /// The controller, a voter or a coordinator decides.
    Decision,
    /// The leader asks for another in-sync set.
    Proposal,
    /// A controller changes the partition, and sees no commit of that.
    Attempt,
    /// A node compacts the record away.
    Compaction,
    /// A power loss takes a file of the partition, or a part of one.
    Damage,
    /// A node ceases to serve, and does not come back.
    Refusal,
    /// A request fails, or a node ceases to serve for a while.
    Trouble,
    /// A node crashes, or loses its disks.
    Fault,
    /// The syncs of a node begin to fail.
    FailingSyncs,
    /// All nodes restart at the end of the run.
    End,
    /// A follower truncates its log.
    Cut,
    /// A node no longer has the record.
    Loss,
}

/// A step in the life of a record, a transaction, the group or the quorum.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Step {
    /// Microseconds of the run.
    pub at: u64,
    /// The node or client that takes the step.
    pub node: String,
    /// The step's part.
    pub kind: Kind,
    /// The rest of a sentence that begins with the node.
    pub what: String,
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "at {:.3} s {} {}", self.at as f64 / 1_000_000.0, self.node, self.what)
    }
}

/// The words of a step in which a node's disk is replaced by an empty one.
pub(super) const LOSES_DISK: &str = "loses its disk";

/// The remarks about a subject, as steps.
pub(super) fn remarks(events: &[Event<'_>], subject: &str, kind: Kind) -> Vec<Step> {
    events.iter().filter_map(|event| Some(event.step(kind, event.remark(subject)?))).collect()
}

/// The warnings and errors of brokers ([`crate::logs`]).
pub(super) fn logs(events: &[Event<'_>]) -> Vec<Step> {
    remarks(events, "log", Kind::Trouble)
}

/// Whether a sentence names a partition, or one of its files.
pub(super) fn is_named(sentence: &str, partition: &str) -> bool {
    words(sentence).flat_map(|word| word.split('/')).any(|word| word == partition)
}

/// The crashes of brokers, the losses of their disks, and their refusals to serve.
pub(super) fn crashes(events: &[Event<'_>]) -> Vec<Step> {
    let end = end(events);
    let step = |event: &Event<'_>| {
        let (kind, last) = match end <= event.at {
            true => (Kind::End, ", as all nodes do at the end of a run"),
            false => (Kind::Fault, ""),
        };
        match event.what {
            what if what.starts_with("crash Power") => Some(event.step(kind, format!("loses power{last}"))),
            what if what.starts_with("crash ") => Some(event.step(kind, format!("crashes{last}"))),
            what if what.starts_with("its disks are lost") => Some(event.step(Kind::Fault, LOSES_DISK)),
            _ => None,
        }
    };
    let of_faults =
        events.windows(2).filter(|pair| pair[0].remark("supervisor").is_none()).map(|pair| &pair[1]);
    let crashes = of_faults.filter(|event| event.node.starts_with('b')).filter_map(step);
    crashes.chain(refusals(events)).collect()
}

/// When the restart begins that ends a run.
fn end(events: &[Event<'_>]) -> u64 {
    events.iter().find(|event| event.remark("end").is_some()).map_or(u64::MAX, |event| event.at)
}

/// Each time that a broker ceases to serve of its own accord, with its first reason.
fn refusals(events: &[Event<'_>]) -> Vec<Step> {
    let (mut steps, end) = (Vec::<Step>::new(), end(events));
    for event in events {
        let lasting = steps.iter_mut().find(|step| step.kind == Kind::Refusal && step.node == event.node);
        match lasting {
            Some(step) if event.what.starts_with("serves on") && (event.at < end || end <= step.at) => {
                step.kind = Kind::Trouble
            }
            None if event.what.starts_with("did not start")
                || event.what.starts_with("leaves the quorum") =>
            {
                steps.push(event.step(Kind::Refusal, event.what))
            }
            _ => {}
        }
    }
    steps
}

/// The words of a sentence.
pub(super) fn words(sentence: &str) -> impl Iterator<Item = &str> + Clone {
    sentence.split([' ', ',', ';', ':']).filter(|word| !word.is_empty())
}

/// The numbers that follow a word in a sentence.
pub(super) fn numbers_after<'a>(sentence: &'a str, word: &'a str) -> impl Iterator<Item = i64> + 'a {
    let pairs = words(sentence).zip(words(sentence).skip(1));
    pairs.filter(move |(first, _)| *first == word).filter_map(|(_, number)| number.parse().ok())
}

/// The first of them.
pub(super) fn number_after(sentence: &str, word: &str) -> Option<i64> {
    numbers_after(sentence, word).next()
}

/// The steps of whatever a violation is about.
pub(super) struct Story {
    /// The record, the transaction, and so on.
    pub(super) subject: String,
    /// All steps, by time.
    pub(super) life: Vec<Step>,
    /// The steps that are to blame, by time.
    pub(super) guilty: Vec<Step>,
}

impl Story {
    /// Sorts the steps, and lets `blame` choose among them.
    pub(super) fn new(
        subject: &str,
        mut life: Vec<Step>,
        blame: impl FnOnce(&[Step]) -> Vec<&Step>,
    ) -> Story {
        life.sort_by_key(|step| step.at);
        let blamed = blame(&life);
        let guilty = life.iter().filter(|step| blamed.contains(step)).cloned().collect();
        Story { subject: subject.to_owned(), life, guilty }
    }
}
