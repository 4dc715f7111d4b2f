//! Checks which records a share group has finished, and the final position that it reports.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::RangeInclusive,
    time::Duration,
};

use crate::{Violation, queue::TOPIC};
use ottla_base::collect::CollectTree;

use super::{Delivery, Kind, Place, Rules};

/// A record that the group must not skip.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RequiredRecord {
    /// The record's partition and offset.
    pub place: Place,
    /// The record's [`digest`](crate::log::digest).
    pub digest: u64,
}

/// What the writes to `__share_group_state` have shown during the run.
#[derive(Clone, Debug, Default)]
pub struct Evidence {
    /// When each partition's start offset was first written.
    pub started: BTreeMap<i32, Duration>,
    /// The highest delivery count that was written for each record, or that a worker's client has confirmed.
    pub counts: BTreeMap<Place, i16>,
    /// The records that were written as finished while the log had to retain them.
    pub finished: BTreeSet<RequiredRecord>,
    /// The records that the start offset passed once retention or an operator had removed them.
    pub removed: BTreeSet<RequiredRecord>,
}

/// A record of the dead-letter topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DeadLetter {
    /// The partition and offset of the original record.
    pub place: Place,
    /// The digest of the key and value, if they were copied.
    pub contents: Option<u64>,
}

/// The final position that the group reports for a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Position {
    /// The start offset.
    pub start: Option<i64>,
    /// The lag.
    pub lag: Option<i64>,
    /// The end of the log, before and after the lag was requested.
    pub end: RangeInclusive<i64>,
    /// How many records were removed before they were finished.
    pub removed: i64,
}

/// The state of a queue after the last restart of all nodes.
#[derive(Clone, Debug, Default)]
pub struct Ending {
    /// The group's position in each partition.
    pub positions: BTreeMap<i32, Position>,
    /// The records that every replica still has, from the offset at which the group started or to which it
    /// was reset.
    pub records: Vec<RequiredRecord>,
    /// The dead letters.
    pub letters: Vec<DeadLetter>,
    /// Whether the group's offsets were reset.
    pub was_reset: bool,
    /// The digests of the records whose due time is unreadable, each with that of its key and value.
    pub unreadable_due_times: BTreeMap<u64, u64>,
}

struct Checker<'a> {
    by_place: BTreeMap<Place, Vec<&'a Delivery>>,
    dead_lettered: BTreeSet<Place>,
    evidence: &'a Evidence,
    ending: &'a Ending,
    rules: &'a Rules,
}

pub(super) fn check(
    deliveries: &[Delivery],
    evidence: &Evidence,
    ending: &Ending,
    rules: &Rules,
) -> Vec<Violation> {
    let mut by_place: BTreeMap<Place, Vec<&Delivery>> = BTreeMap::new();
    deliveries.iter().for_each(|delivery| by_place.entry(delivery.place).or_default().push(delivery));
    let dead_lettered = ending.letters.iter().map(|letter| letter.place).collect_tree();
    let checker = Checker { by_place, dead_lettered, evidence, ending, rules };
    let mut found = Vec::from_iter(checker.skipped());
    if !rules.may_lose {
        found.extend(deliveries.iter().find_map(|delivery| checker.unstarted(delivery)));
        found.extend(ending.letters.iter().find_map(|letter| checker.wrong_letter(letter)));
        for (partition, position) in &ending.positions {
            found.extend(checker.wrong_lag(*partition, position).filter(|_| !rules.may_reset_again));
            found.extend(checker.uncounted(*partition, position).filter(|_| !ending.was_reset));
        }
    }
    found
}

impl Checker<'_> {
    fn deliveries(&self, place: Place) -> impl Iterator<Item = &Delivery> + Clone {
        self.by_place.get(&place).into_iter().flatten().copied()
    }

    fn may_be_exhausted(&self, place: Place) -> bool {
        self.evidence.counts.get(&place).is_some_and(|count| *count >= self.rules.delivery_limit)
    }

    /// Returns the reason why a record must not be finished, if there is one. With `is_after_reset`,
    /// deliveries before the reset do not count.
    fn why_unfinished(&self, owed: &RequiredRecord, is_after_reset: bool) -> Option<&'static str> {
        let counts = |d: &&Delivery| d.digest == owed.digest && (d.is_after_reset || !is_after_reset);
        let may_have = |kind| self.deliveries(owed.place).filter(counts).any(|d| d.may_have(kind));
        if may_have(Kind::Accept) || self.dead_lettered.contains(&owed.place) {
            None
        } else if may_have(Kind::Reject)
            || self.may_be_exhausted(owed.place)
            || self.ending.unreadable_due_times.contains_key(&owed.digest)
        {
            (self.rules.has_dead_letters && !self.rules.may_lose).then_some("it has no dead letter")
        } else if self.deliveries(owed.place).any(|delivery| counts(&delivery)) {
            Some("no worker has accepted or rejected it, and it had deliveries left")
        } else {
            Some("no worker has received it")
        }
    }

    fn start(&self, partition: i32) -> i64 {
        self.ending.positions.get(&partition).and_then(|position| position.start).unwrap_or(0)
    }

    fn skipped(&self) -> Option<Violation> {
        let passed = self.ending.records.iter().filter(|o| o.place.offset < self.start(o.place.partition));
        let written = self.evidence.finished.iter().map(|owed| (owed, false));
        written.chain(passed.map(|owed| (owed, self.ending.was_reset))).find_map(|(owed, is_after_reset)| {
            let why = self.why_unfinished(owed, is_after_reset)?;
            Some(owed.place.violation(format!(
                "UNPROCESSED: the share group has finished {}, although {why}",
                owed.place
            )))
        })
    }

    fn unstarted(&self, delivery: &Delivery) -> Option<Violation> {
        let Delivery { worker, place, received, .. } = delivery;
        self.evidence.started.get(&place.partition).is_none_or(|at| received < at).then(|| {
            place.violation(format!(
                "NO START: q{worker} has received {place} before the share group had a start offset"
            ))
        })
    }

    fn wrong_letter(&self, letter: &DeadLetter) -> Option<Violation> {
        let mut deliveries = self.deliveries(letter.place);
        let is_rejected = deliveries.clone().any(|delivery| delivery.may_have(Kind::Reject));
        let mut unreadable = self.ending.unreadable_due_times.values();
        let may_lack_time = unreadable.any(|own| letter.contents.is_none_or(|copy| copy == *own));
        let is_refused = may_lack_time && (self.ending.was_reset || deliveries.clone().next().is_none());
        let why = if !is_rejected && !is_refused && !self.may_be_exhausted(letter.place) {
            "which nobody has rejected, and which had deliveries left"
        } else if deliveries.any(|delivery| letter.contents.is_some_and(|copy| copy != delivery.contents)) {
            "with another key or value than was delivered"
        } else {
            return None;
        };
        Some(
            letter
                .place
                .violation(format!("WRONG LETTER: there is a dead letter for {}, {why}", letter.place)),
        )
    }

    /// The lag is at least the records that cannot be finished, and at most the offsets that may be unfinished.
    fn wrong_lag(&self, partition: i32, position: &Position) -> Option<Violation> {
        let Position { start: Some(start), lag: Some(lag), end, .. } = position else {
            let has_begun = self.by_place.keys().any(|place| place.partition == partition);
            return (has_begun || position.start.is_some()).then(|| {
                Violation::new(format!(
                    "WRONG LAG: the share group reports no start offset or no lag in partition {partition}"
                ))
                .partition_of(TOPIC, partition)
            });
        };
        let was_reset = self.ending.was_reset;
        let is_ahead = |place: &Place| place.partition == partition && *start <= place.offset;
        let ahead =
            self.ending.records.iter().filter(|o| is_ahead(&o.place) && o.place.offset < *end.start());
        let least = ahead.filter(|owed| self.why_unfinished(owed, was_reset).is_some()).count() as i64;
        let is_accepted =
            |d: &&Delivery| d.is_after_reset == was_reset && d.confirmed(&[Kind::Accept]).is_some();
        let accepted =
            self.by_place.iter().filter(|(place, all)| is_ahead(place) && all.iter().any(is_accepted));
        let most = (end.end() - start - accepted.count() as i64).max(0);
        (!(least..=most).contains(lag)).then(|| {
            Violation::new(format!(
                "WRONG LAG: the share group reports the lag {lag} from offset {start} of partition {partition}, and a recount gives {least} to {most}"
            )).partition_of(TOPIC, partition)
        })
    }

    fn uncounted(&self, partition: i32, position: &Position) -> Option<Violation> {
        // Records that were removed before the group started do not count.
        let began = self.by_place.keys().find(|place| place.partition == partition)?;
        let passed = *began..Place { partition, offset: position.start? };
        let removed = self.evidence.removed.iter().filter(|owed| passed.contains(&owed.place));
        let least = removed.filter(|owed| self.why_unfinished(owed, false).is_some()).count() as i64;
        (position.removed < least).then(|| {
            Violation::new(format!(
                "UNCOUNTED: {least} records of partition {partition} were removed before they were finished, and the share group has counted {}",
                position.removed
            )).partition_of(TOPIC, partition)
        })
    }
}
