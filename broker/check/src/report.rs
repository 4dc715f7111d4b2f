//! The result of a check, as JSON and as text.

use std::{
    collections::BTreeMap,
    time::{Duration, UNIX_EPOCH},
};

use serde::{Serialize, Serializer};

use crate::event::LineNumber;

/// Whether the cluster has kept its guarantees.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Verdict {
    /// Everything was read back, and there is no violation.
    Passed,
    /// There is a violation.
    Failed,
    /// No violation was found, but the history could hide one.
    Unknown,
}

/// What a history shows. Its serialized form is the output of `ottla check -o json`.
#[derive(Clone, Debug, Serialize)]
pub struct Report {
    pub(crate) verdict: Verdict,
    /// Why the history could hide violations.
    pub(crate) incomplete: Vec<String>,
    /// What the check has not covered, such as a broker that has not returned.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) note: Option<String>,
    pub(crate) totals: Totals,
    pub(crate) allowed: Allowed,
    pub(crate) violations: BTreeMap<Kind, Violations>,
    pub(crate) outages: Vec<Outage>,
}

#[derive(Clone, Copy, Debug, Default, Serialize)]
pub(crate) struct Totals {
    pub(crate) sent: usize,
    /// A record of a transaction counts once that is committed.
    pub(crate) acknowledged: usize,
    pub(crate) read: usize,
    pub(crate) stored: usize,
    pub(crate) committed_transactions: usize,
    pub(crate) aborted_transactions: usize,
    pub(crate) offset_commits: usize,
}

/// Irregularities that the clients' settings allow.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub(crate) struct Allowed {
    pub(crate) unknown_outcome: usize,
    pub(crate) repeated: usize,
    pub(crate) reordered: usize,
    pub(crate) redelivered: usize,
}

/// A kind of violation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Kind {
    Lost,
    Moved,
    Repeated,
    Reordered,
    AbortedRead,
    UncommittedRead,
    TornTransaction,
    Conflict,
    Refused,
    Fabricated,
    Skipped,
    Rewound,
    CommitLost,
    CommitFabricated,
}

impl Kind {
    fn heading(self) -> &'static str {
        match self {
            Kind::Lost => "LOST: acknowledged or read records that are gone",
            Kind::Moved => "MOVED: records at another offset than was acknowledged or read",
            Kind::Repeated => "REPEATED: additional copies of records of idempotent producers",
            Kind::Reordered => "REORDERED: records stored after one that was sent later",
            Kind::AbortedRead => "ABORTED READ: records of aborted transactions that were read as committed",
            Kind::UncommittedRead => {
                "UNCOMMITTED READ: records that were read while their transaction was open"
            }
            Kind::TornTransaction => "TORN TRANSACTION: transactions of which only a part is visible",
            Kind::Conflict => "CONFLICT: offsets that had two different records",
            Kind::Refused => "REFUSED: records that are visible although their request failed",
            Kind::Fabricated => "FABRICATED: records that nobody sent to their partition",
            Kind::Skipped => "SKIPPED: times that a consumer or group passed over records",
            Kind::Rewound => "REWOUND: times that a consumer went back without a new assignment",
            Kind::CommitLost => "COMMIT LOST: times that a group's committed offset went back",
            Kind::CommitFabricated => {
                "COMMIT FABRICATED: times that a group had an offset that nobody committed"
            }
        }
    }
}

#[derive(Clone, Debug, Default, Serialize)]
pub(crate) struct Violations {
    pub(crate) count: usize,
    pub(crate) examples: Vec<Evidence>,
}

/// One violation, with what proves it.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Evidence {
    pub(crate) topic: String,
    pub(crate) partition: i32,
    pub(crate) offset: Option<i64>,
    pub(crate) value: Option<String>,
    /// The observations that contradict each other.
    pub(crate) facts: Vec<Fact>,
}

#[derive(Clone, Debug, Serialize)]
pub(crate) struct Fact {
    /// The line of the history that shows it.
    pub(crate) line: LineNumber,
    pub(crate) text: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Service {
    Produce,
    Consume,
    Transactions,
    Offsets,
}

/// A period in which clients waited for a service without success.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Outage {
    pub(crate) service: Service,
    pub(crate) start: Time,
    pub(crate) end: Time,
    pub(crate) duration_ms: u64,
    /// Whether the service came back before the clients stopped.
    pub(crate) recovered: bool,
    /// The partitions, groups or producers that were without the service for some of the period.
    pub(crate) affected: Vec<String>,
    /// An error that a client got meanwhile.
    pub(crate) error: Option<String>,
}

/// Milliseconds since the Unix epoch, which are shown in RFC 3339.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Time(pub(crate) u64);

impl std::fmt::Display for Time {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}", humantime::format_rfc3339_millis(UNIX_EPOCH + Duration::from_millis(self.0)))
    }
}

impl Serialize for Time {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

/// The number of a topic's partitions that the text lists for one outage.
const PARTITIONS_SHOWN_MAX: usize = 8;
/// The number of reasons that the text gives for an incomplete check. Each partition may have one.
const REASONS_SHOWN_MAX: usize = 10;

impl Report {
    /// The verdict.
    pub fn verdict(&self) -> Verdict {
        self.verdict
    }

    /// The report as lines of text. Names from the history are not escaped.
    pub fn lines(&self) -> Vec<String> {
        let (totals, allowed) = (self.totals, self.allowed);
        let mut lines = vec![
            format!(
                "records:         {} sent, {} acknowledged, {} read by consumers, {} read back",
                totals.sent, totals.acknowledged, totals.read, totals.stored
            ),
            format!(
                "transactions:    {} committed, {} aborted",
                totals.committed_transactions, totals.aborted_transactions
            ),
            format!("offset commits:  {}", totals.offset_commits),
            format!(
                "allowed:         {} with unknown outcome, {} repeated, {} reordered, {} redelivered",
                allowed.unknown_outcome, allowed.repeated, allowed.reordered, allowed.redelivered
            ),
        ];
        if !self.outages.is_empty() {
            lines.extend([String::new(), "Periods without service:".to_owned()]);
            lines.extend(self.outages.iter().map(Outage::line));
        }
        for (kind, violations) in &self.violations {
            lines.extend([String::new(), format!("{}: {}", kind.heading(), violations.count)]);
            lines.extend(violations.examples.iter().flat_map(Evidence::lines));
            let more = violations.count - violations.examples.len();
            lines.extend((0 < more).then(|| format!("  and {more} more (see --examples)")));
        }
        lines.push(String::new());
        lines.extend(self.incomplete.iter().take(REASONS_SHOWN_MAX).map(|why| format!("incomplete: {why}")));
        let more = self.incomplete.len().saturating_sub(REASONS_SHOWN_MAX);
        lines.extend((0 < more).then(|| format!("incomplete: and {more} more (see -o json)")));
        lines.extend(self.note.iter().map(|note| format!("warning: {note}")));
        lines.push(match (self.verdict, self.violations.values().map(|kind| kind.count).sum::<usize>()) {
            (Verdict::Passed, _) => "passed: no violation".to_owned(),
            (Verdict::Failed, 1) => "failed: 1 violation".to_owned(),
            (Verdict::Failed, count) => format!("failed: {count} violations"),
            (Verdict::Unknown, _) => {
                "unknown: no violation was found, but the check is incomplete".to_owned()
            }
        });
        lines
    }
}

impl Evidence {
    fn lines(&self) -> Vec<String> {
        let offset = self.offset.map_or(String::new(), |offset| format!(", offset {offset}"));
        let mut lines = vec![format!("  {}-{}{offset}", self.topic, self.partition)];
        lines.extend(self.facts.iter().map(|fact| format!("    line {}: {}", fact.line, fact.text)));
        lines
    }
}

impl Outage {
    fn line(&self) -> String {
        let service = match self.service {
            Service::Produce => "produce",
            Service::Consume => "consume",
            Service::Transactions => "transactions",
            Service::Offsets => "offsets",
        };
        let affected = match self.service {
            Service::Produce | Service::Consume => by_topic(&self.affected),
            Service::Transactions | Service::Offsets => self.affected.join(", "),
        };
        let recovery = if self.recovered { "" } else { "; lasted until the clients stopped" };
        let error = self.error.as_ref().map_or(String::new(), |error| format!(" ({error})"));
        let seconds = self.duration_ms as f64 / 1000.0;
        format!("  {} {seconds:6.1} s  {service:<12}  {affected}{recovery}{error}", self.start)
    }
}

/// Names the topic of several partitions once, as in `orders (0, 2)`.
fn by_topic(partitions: &[String]) -> String {
    let mut topics: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (topic, number) in partitions.iter().filter_map(|name| name.rsplit_once('-')) {
        topics.entry(topic).or_default().push(number);
    }
    let describe = |(topic, numbers): (&str, Vec<&str>)| match numbers.len() {
        1 => format!("{topic}-{}", numbers[0]),
        count if count <= PARTITIONS_SHOWN_MAX => format!("{topic} ({})", numbers.join(", ")),
        count => format!("{topic} ({count} partitions)"),
    };
    topics.into_iter().map(describe).collect::<Vec<_>>().join(", ")
}
