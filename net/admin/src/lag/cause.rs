//! Names the cause of a group's lag.

use std::collections::BTreeSet;

use ottla_core::collect::CollectTree;

use super::{Ahead, GroupLag, Progress, STALLED_AFTER_MS};
use crate::numbers::{count, counted, duration, short};

/// A group that is only so many seconds behind keeps up.
const CLOSE_SECONDS: f64 = 8.0;

/// How much a cause needs attention.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// The group may be well or not.
    Unknown,
    /// The group is well.
    Good,
    /// It is behind.
    Warning,
    /// It is stuck.
    Bad,
}

/// Why a group lags, or that it does not.
#[derive(Clone, Debug)]
pub struct Cause {
    /// A name for scripts, such as `open-transaction`.
    pub id: &'static str,
    /// How much it needs attention.
    pub level: Level,
    /// A headline.
    pub title: &'static str,
    /// The evidence, and the remedy if there is one.
    pub reasons: Vec<String>,
}

fn cause(id: &'static str, level: Level, title: &'static str, reason: impl Into<String>) -> Cause {
    Cause { id, level, title, reasons: vec![reason.into()] }
}

impl GroupLag {
    /// The most likely cause. `rates` are the records per second that are written and read, if they have been measured.
    pub fn cause(&self, rates: Option<(f64, f64)>) -> Cause {
        let is_behind = self.partitions.iter().any(Progress::is_behind);
        let mut found = self
            .unavailable()
            .or_else(|| self.without_consumer().filter(|_| is_behind))
            .or_else(|| self.stalled())
            .or_else(|| self.blocked())
            .or_else(|| self.without_commit())
            .unwrap_or_else(|| if is_behind { self.pace(rates) } else { self.caught_up() });
        for loss in [self.deleted(), self.beyond_end()].into_iter().flatten() {
            if found.level == Level::Good {
                found = loss;
            } else {
                found.level = found.level.max(Level::Warning);
                found.reasons.extend(loss.reasons);
            }
        }
        found
    }

    /// The first partition that matches, and a name for all that do.
    fn find(&self, matches: impl Fn(&Progress) -> bool) -> Option<(&Progress, String)> {
        let mut all = self.partitions.iter().filter(|partition| matches(partition));
        let first = all.next()?;
        Some(match all.count() {
            0 => (first, first.name()),
            more => (first, format!("{} and {more} more", first.name())),
        })
    }

    fn behind(&self) -> String {
        let bound = match (self.has_record(), self.total()) {
            (true, Some(_)) => "",
            (true, None) => "at least ",
            (false, Some(_)) => "at most ",
            (false, None) => "possibly ",
        };
        format!("{bound}{} behind", counted(self.remaining(), "record"))
    }

    fn deleted(&self) -> Option<Cause> {
        let (_, names) = self.find(|p| p.committed < p.position())?;
        let is_certain = self.partitions.iter().any(|p| p.committed < p.position().map(|at| at - 1));
        let doubt = if is_certain { "" } else { ", unless the one offset held a transaction's marker" };
        let why = format!("records of {names} were deleted before the group read them{doubt}");
        Some(cause("records-deleted", Level::Warning, "Unread records were deleted", why))
    }

    fn beyond_end(&self) -> Option<Cause> {
        let (_, names) = self.find(|p| p.end.is_some() && p.committed > p.end)?;
        let why = format!(
            "the offset of {names} is beyond the partition's end, so consumers may skip records: reset the group's offsets"
        );
        Some(cause("beyond-end", Level::Warning, "A committed offset is beyond the end", why))
    }

    fn unavailable(&self) -> Option<Cause> {
        let (_, names) = self.find(|p| p.end.is_none())?;
        let why = format!("no leader reports the end of {names}: check the cluster's health");
        Some(cause("unavailable", Level::Bad, "Partitions are unavailable", why))
    }

    fn without_consumer(&self) -> Option<Cause> {
        if self.members == 0 {
            let behind = self.behind();
            // A consumer that assigns its own partitions is no member. Its commits look like a reset.
            let has_moved = self.partitions.iter().any(|p| p.has_moved);
            if !has_moved && self.partitions.iter().any(Progress::is_overdue) {
                let why = format!("the group has no members, commits nothing, and is {behind}");
                return Some(cause("no-consumer", Level::Warning, "No consumer is running", why));
            }
            let mut found =
                cause("no-members", Level::Unknown, "The group has no members", format!("it is {behind}"));
            found.reasons.extend(has_moved.then(|| {
                "its offsets have just moved: by a reset, or by a consumer that has left or assigns its own partitions".to_owned()
            }));
            return Some(found);
        }
        if self.state != "Stable" {
            let why = format!(
                "it is {}. If this lasts, a member keeps joining and leaving, or a topic is missing",
                self.state
            );
            return Some(cause("rebalancing", Level::Warning, "The group is rebalancing", why));
        }
        let (_, names) = self.find(|p| p.is_behind() && p.member_id.is_none())?;
        let why = format!("no member is assigned {names}: check the subscriptions");
        Some(cause("unassigned", Level::Warning, "Partitions have no consumer", why))
    }

    fn stalled(&self) -> Option<Cause> {
        // Clients work through the fetched records of one partition before those of the next, so any commit is progress.
        let working: BTreeSet<Option<&str>> =
            self.partitions.iter().filter(|p| p.has_moved).map(|p| p.member_id.as_deref()).collect_tree();
        let is_stalled = |p: &Progress| p.is_overdue() && !working.contains(&p.member_id.as_deref());
        let (first, _) =
            self.find(|p| is_stalled(p) && p.ahead != Ahead::Unknown).or_else(|| self.find(is_stalled))?;
        let (_, names) = self.find(|p| is_stalled(p) && p.member_id == first.member_id)?;
        let member = first.member.as_deref()?;
        let time = duration(STALLED_AFTER_MS.max(first.unmoved_ms));
        let offset = if let Ahead::Record(offset) = first.ahead { offset } else { first.position()? };
        let is_unread = first.ahead == Ahead::Unknown && first.stable_gap() > Some(0);
        let doubt = if is_unread { ". The rest could not be read, and may be aborted records" } else { "" };
        let why = format!(
            "the consumer {member} has committed nothing in {names} for at least {time}. It may hang at offset {offset} of {}, or \
             commit rarely{doubt}",
            first.name()
        );
        Some(cause("no-progress", Level::Bad, "A consumer makes no progress", why))
    }

    /// Says where the group waits for a transaction, and for which.
    fn waiting(&self, matches: impl Fn(&Progress) -> bool) -> Option<String> {
        let (first, names) = self.find(matches)?;
        let known = self.transaction.as_ref().filter(|open| open.place == first.place);
        let which = match known.and_then(|open| Some((open.id.as_ref()?, open.open_ms?))) {
            Some((id, open_ms)) => {
                format!(". It belongs to {id}, and has been open for {}", duration(open_ms))
            }
            None => ": see `ottla txn list`".to_owned(),
        };
        let offset = first.last_stable?;
        Some(format!(
            "consumers with `read_committed` wait in {names} for the transaction at offset {offset}{which}"
        ))
    }

    fn blocked(&self) -> Option<Cause> {
        let old = self.transaction.as_ref().filter(|open| open.open_ms >= Some(STALLED_AFTER_MS));
        let why = self.waiting(|p| p.is_blocked() || old.is_some_and(|open| open.place == p.place))?;
        Some(cause("open-transaction", Level::Bad, "An open transaction holds the group back", why))
    }

    fn without_commit(&self) -> Option<Cause> {
        let title = "The lag is not known";
        if self.partitions.is_empty() {
            return Some(cause("no-commit", Level::Unknown, title, "the group has committed no offsets"));
        }
        let (_, names) = self.find(|p| p.uncommitted() > 0)?;
        let least = self.remaining();
        let most = self.partitions.iter().map(Progress::uncommitted).fold(least, i64::saturating_add);
        let why = format!(
            "the group has committed no offset in {names}, so it is between {} and {} behind. Its consumers may have started at the \
             end, not have got there yet, or hang at the first record",
            count(least),
            counted(most, "record")
        );
        Some(cause("no-commit", Level::Unknown, title, why))
    }

    fn caught_up(&self) -> Cause {
        if let Some(why) = self.waiting(Progress::is_at_transaction) {
            return cause(
                "at-transaction",
                Level::Unknown,
                "The group has read up to an open transaction",
                why,
            );
        }
        let is_unread =
            |p: &Progress| p.ahead == Ahead::Unknown && p.position().is_some_and(|at| Some(at) < p.end);
        if let Some((_, names)) = self.find(is_unread) {
            let why = format!(
                "the last offset of {names} could not be read. It is a record or a transaction's marker"
            );
            return cause("one-behind", Level::Unknown, "The group is at most one offset behind", why);
        }
        let why = match self.at_least() {
            0 => "it has committed every record",
            _ => "the remaining offsets hold no records to read, only such things as transaction markers",
        };
        cause("up-to-date", Level::Good, "The group is up to date", why)
    }

    fn pace(&self, rates: Option<(f64, f64)>) -> Cause {
        let Some((written, read)) = rates.filter(|(_, read)| *read > 0.0) else {
            let why = format!("it is {}. Only its next commits show whether it catches up", self.behind());
            let title = if self.has_record() {
                "The group has records to read"
            } else {
                "The group may have records to read"
            };
            return cause("behind", Level::Unknown, title, why);
        };
        let lag = self.remaining() as f64;
        let rates =
            format!("it reads {} records a second, and producers write {}", short(read), short(written));
        let overdue = self.find(Progress::is_overdue);
        let mut found = if lag <= CLOSE_SECONDS * written.min(read) {
            match overdue {
                None => cause("keeps-up", Level::Good, "The group keeps up", rates),
                Some(_) => cause(
                    "partition-waits",
                    Level::Warning,
                    "The group keeps up only in some partitions",
                    rates,
                ),
            }
        } else if written * 1.05 < read {
            let left = duration((lag / (read - written) * 1e3) as i64);
            cause(
                "catching-up",
                Level::Warning,
                "The group is catching up",
                format!("{rates}. At this pace it needs {left}"),
            )
        } else {
            let why = format!("{rates}. {}", self.remedy());
            cause("too-slow", Level::Warning, "The consumers are too slow to catch up", why)
        };
        found.reasons.extend(
            overdue.map(|(_, names)| format!("records wait in {names}, while other partitions are read")),
        );
        found
    }

    fn remedy(&self) -> String {
        let most = 0.8 * self.at_least() as f64;
        let largest = self.partitions.iter().find(|p| p.lag().unwrap_or(0) as f64 > most);
        match largest.filter(|_| self.partitions.len() > 2) {
            Some(one) => {
                format!("Most of the lag is in {}: one key may be frequent, or its consumer slow", one.name())
            }
            None if self.members < self.partitions.len() => {
                format!("Add consumers, up to {}", count(self.partitions.len()))
            }
            None => "Each partition has a consumer already: make them faster, or add partitions".into(),
        }
    }
}
