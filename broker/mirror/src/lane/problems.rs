//! The problems of a lane and of its partitions. They outlive the lane's writers.

use std::{collections::BTreeMap, time::Duration};

use ottla_base::types::Mono;
use ottla_client::batches::Place;

use crate::flow::{GRACE, PROBLEMS_MAX};

/// The pause before the second attempt, and the longest one.
const FIRST_PAUSE: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(5);

struct Problem {
    why: String,
    since: Mono,
    retry_at: Mono,
    is_waited_for: bool,
}

impl Problem {
    fn is_lasting(&self, now: Mono) -> bool {
        !self.is_waited_for || GRACE <= now.since(self.since)
    }
}

/// By partition; `None` is the lane as a whole.
#[derive(Default)]
pub(super) struct Problems(BTreeMap<Option<Place>, Problem>);

impl Problems {
    /// Notes a failure, and returns when to try again. One that `is_lasting` is reported at once.
    pub(super) fn note(&mut self, place: Option<&Place>, why: String, is_lasting: bool, now: Mono) -> Mono {
        let since = self.0.get(&place.cloned()).map_or(now, |known| known.since);
        let longest = if place.is_some() { PAUSE_MAX } else { PAUSE_MAX / 5 };
        let retry_at = now + if is_lasting { longest } else { now.since(since).clamp(FIRST_PAUSE, longest) };
        self.0.insert(place.cloned(), Problem { why, since, retry_at, is_waited_for: !is_lasting });
        retry_at
    }

    pub(super) fn clear(&mut self, place: Option<&Place>) {
        if !self.0.is_empty() {
            self.0.remove(&place.cloned());
        }
    }

    /// Whether a partition has a problem that is reported.
    pub(super) fn is_lasting(&self, place: &Place, now: Mono) -> bool {
        self.0.get(&Some(place.clone())).is_some_and(|problem| problem.is_lasting(now))
    }

    pub(super) fn retry_at(&self, place: &Place) -> Option<Mono> {
        self.0.get(&Some(place.clone())).map(|problem| problem.retry_at)
    }

    /// The problems that are not just a change of leader. Those of many partitions are summed up.
    pub(super) fn lasting(&self, now: Mono) -> Vec<String> {
        let mut by_cause: Vec<(&Option<Place>, &str, usize)> = Vec::new();
        for (place, problem) in self.0.iter().filter(|(_, problem)| problem.is_lasting(now)) {
            match by_cause.iter().position(|(_, why, _)| *why == problem.why) {
                Some(at) => by_cause[at].2 += 1,
                None if by_cause.len() < PROBLEMS_MAX => by_cause.push((place, &problem.why, 0)),
                None => {}
            }
        }
        let line = |(place, why, more): (&Option<Place>, &str, usize)| match (place, more) {
            (None, _) => why.to_owned(),
            (Some((topic, index)), 0) => format!("{topic}-{index}: {why}"),
            (Some((topic, index)), more) => format!("{topic}-{index} (and {more} more): {why}"),
        };
        by_cause.into_iter().map(line).collect()
    }
}
