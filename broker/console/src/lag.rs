//! Explains why a consumer group lags.

use ottla_client::cluster_admin::Place;

use crate::{
    format::{count, counted, duration, short},
    view::Tone,
};

/// Longer than the default interval between commits.
const STALLED_AFTER_MS: i64 = 12_000;
/// A group that is only so many seconds behind keeps up.
const CLOSE_SECONDS: f64 = 8.0;

/// A partition that a group reads.
#[derive(Clone, Default)]
pub(crate) struct Progress {
    pub(crate) place: Place,
    pub(crate) committed: Option<i64>,
    pub(crate) start: Option<i64>,
    pub(crate) last_stable: Option<i64>,
    pub(crate) end: Option<i64>,
    /// The member to which it is assigned.
    pub(crate) member: Option<String>,
    /// For how long it has had lag at the same committed offset.
    pub(crate) waiting_ms: i64,
}

impl Progress {
    pub(crate) fn lag(&self) -> Option<i64> {
        Some(self.end?.saturating_sub(self.committed?).max(0))
    }

    fn name(&self) -> String {
        format!("{}-{}", self.place.0, self.place.1)
    }
}

/// What is known of a group.
#[derive(Default)]
pub(crate) struct Evidence<'a> {
    pub(crate) state: &'a str,
    pub(crate) members: usize,
    pub(crate) partitions: &'a [Progress],
    /// The records per second that are written and read, once they have been measured.
    pub(crate) rates: Option<(f64, f64)>,
}

impl Evidence<'_> {
    pub(crate) fn lag(&self) -> i64 {
        self.partitions.iter().filter_map(Progress::lag).fold(0, i64::saturating_add)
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

    /// A tone, a headline and its reasons.
    pub(crate) fn explain(&self) -> (Tone, String, Vec<String>) {
        let (tone, title, reason) = self.cause();
        let overtaken =
            self.find(|p| p.committed.zip(p.start).is_some_and(|(committed, start)| committed < start));
        let lost =
            overtaken.map(|(_, names)| format!("records of {names} were deleted before the group read them"));
        (
            if lost.is_some() { tone.max(Tone::Warning) } else { tone },
            title.into(),
            [reason].into_iter().chain(lost).collect(),
        )
    }

    fn cause(&self) -> (Tone, &'static str, String) {
        // A consumer that commits after each record stays before the marker of the last transaction.
        let is_behind = |p: &Progress| p.lag().is_some_and(|lag| 1 < lag);
        let is_stalled = |p: &Progress| is_behind(p) && STALLED_AFTER_MS <= p.waiting_ms;
        let behind = counted(self.lag(), "record");
        if let Some((_, names)) = self.find(|p| p.end.is_none()) {
            return (
                Tone::Bad,
                "Partitions are unavailable",
                format!("no leader responds for {names}: see the overview"),
            );
        }
        if self.partitions.iter().all(|p| p.committed.is_none()) {
            return (Tone::Plain, "The lag is not known", "the group has committed no offsets".into());
        }
        if !self.partitions.iter().any(is_behind) {
            return match self.find(|p| p.committed.is_none() && p.start < p.end) {
                Some((_, names)) => (
                    Tone::Plain,
                    "Part of the lag is not known",
                    format!("the group has committed no offset in {names}"),
                ),
                None if self.lag() == 0 => {
                    (Tone::Good, "The group is up to date", "it has committed every record".into())
                }
                None => (
                    Tone::Good,
                    "The group is at most one offset behind",
                    "that may be a transaction's marker, which is no record".into(),
                ),
            };
        }
        if self.members == 0 && self.rates.is_none_or(|(_, read)| read == 0.0) {
            return (
                Tone::Warning,
                "No consumer is running",
                format!("the group has no members, and is {behind} behind"),
            );
        }
        if 0 < self.members && self.state != "Stable" {
            let why = "its members are being assigned partitions. If this lasts, a member keeps joining and leaving";
            return (Tone::Warning, "The group is rebalancing", why.into());
        }
        if let Some((_, names)) = self.find(|p| 0 < self.members && is_behind(p) && p.member.is_none()) {
            return (
                Tone::Warning,
                "Partitions have no consumer",
                format!("no member is assigned {names}: check the subscriptions"),
            );
        }
        if let Some((first, names)) = self.find(|p| {
            is_stalled(p) && p.last_stable < p.end && p.last_stable.is_some_and(|at| Some(at) <= p.committed)
        }) {
            let offset = first.last_stable.unwrap_or_default();
            let why = format!(
                "consumers with `read_committed` wait in {names} for the transaction at offset {offset}: see Cluster, Transactions"
            );
            return (Tone::Bad, "An open transaction holds the group back", why);
        }
        if let Some((first, names)) = self.find(is_stalled) {
            let (member, time) =
                (first.member.as_deref().unwrap_or("without membership"), duration(first.waiting_ms));
            let offset = first.committed.unwrap_or_default();
            let why = format!(
                "the consumer {member} has committed nothing in {names} for at least {time}. It may hang at offset {offset}, or commit rarely"
            );
            return (Tone::Bad, "A consumer makes no progress", why);
        }
        self.pace(&behind)
    }

    fn pace(&self, behind: &str) -> (Tone, &'static str, String) {
        let Some((written, read)) = self.rates else {
            return (Tone::Plain, "Measuring the group's progress", format!("it is {behind} behind"));
        };
        let (lag, rates) = (
            self.lag() as f64,
            format!("it reads {} records a second, and producers write {}", short(read), short(written)),
        );
        let largest = self
            .partitions
            .iter()
            .max_by_key(|p| p.lag())
            .filter(|p| 2 < self.partitions.len() && 0.8 * lag < p.lag().unwrap_or(0) as f64);
        if lag <= CLOSE_SECONDS * written.min(read) {
            (Tone::Good, "The group keeps up", rates)
        } else if read == 0.0 {
            (Tone::Plain, "Waiting for the group's next commit", format!("it is {behind} behind"))
        } else if written * 1.05 < read {
            let left = duration((lag / (read - written) * 1e3) as i64);
            (Tone::Warning, "The group is catching up", format!("{rates}. At this pace it needs {left}"))
        } else {
            let remedy = match largest {
                Some(one) => format!(
                    "Most of the lag is in {}: one key may be frequent, or its consumer slow",
                    one.name()
                ),
                None if self.members < self.partitions.len() => {
                    format!("Add consumers, up to {}", count(self.partitions.len()))
                }
                None => "Each partition has a consumer already: make them faster, or add partitions".into(),
            };
            (Tone::Warning, "The consumers are too slow to catch up", format!("{rates}. {remedy}"))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn explained(members: usize, rates: Option<(f64, f64)>, change: fn(&mut Progress)) -> String {
        let one = |index| Progress {
            place: ("orders".into(), index),
            committed: Some(1_000),
            start: Some(0),
            last_stable: Some(2_000),
            end: Some(2_000),
            member: (0 < members).then(|| "billing-1".into()),
            waiting_ms: 0,
        };
        let mut partitions = [0, 1, 2].map(one);
        change(&mut partitions[1]);
        let (_, title, reasons) =
            Evidence { state: "Stable", members, partitions: &partitions, rates }.explain();
        format!("{title}: {}", reasons.join("; "))
    }

    #[test]
    fn each_cause_is_named() {
        let slow = Some((100.0, 10.0));
        let cases = [
            (
                explained(0, None, |_| {}),
                "No consumer is running: the group has no members, and is 3,000 records behind",
            ),
            (explained(1, slow, |p| p.end = None), "no leader responds for orders-1"),
            (explained(1, slow, |p| p.member = None), "no member is assigned orders-1"),
            (
                explained(1, slow, |p| p.waiting_ms = 30_000),
                "billing-1 has committed nothing in orders-1 for at least 30 s",
            ),
            (
                explained(1, slow, |p| (p.waiting_ms, p.last_stable) = (30_000, Some(1_000))),
                "the transaction at offset 1000",
            ),
            (
                explained(1, slow, |_| {}),
                "reads 10 records a second, and producers write 100. Add consumers, up to 3",
            ),
            (explained(1, slow, |p| p.end = Some(90_000)), "Most of the lag is in orders-1"),
            (explained(1, Some((10.0, 110.0)), |_| {}), "it needs 30 s"),
            (explained(1, Some((900.0, 900.0)), |_| {}), "keeps up"),
            (explained(1, slow, |p| p.start = Some(1_500)), "records of orders-1 were deleted"),
        ];
        for (said, expected) in cases {
            assert!(said.contains(expected), "{said}");
        }
    }

    #[test]
    fn a_group_without_lag_is_not_always_up_to_date() {
        let done = Progress {
            committed: Some(9),
            start: Some(0),
            end: Some(9),
            waiting_ms: 60_000,
            member: Some("m".into()),
            ..Progress::default()
        };
        let title = |committed| {
            let partitions = [done.clone(), Progress { committed, ..done.clone() }];
            Evidence { state: "Stable", members: 1, partitions: &partitions, rates: None }.explain().1
        };
        let titles = [
            "The group is up to date",
            "The group is at most one offset behind",
            "Part of the lag is not known",
        ];
        assert_eq!([Some(9), Some(8), None].map(title), titles);
    }
}
