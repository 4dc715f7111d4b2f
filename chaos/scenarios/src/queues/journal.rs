//! What the workers' application has seen and done. The checks use nothing else of the brokers than the dead letters and counts.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ottla_client::{consumer::ConsumerRecord, share::ShareRecord};

use super::outages::Outages;

/// A record's topic, partition and offset.
pub(super) type Place = (String, i32, i64);

pub(super) const DELIVERIES: i16 = 4;

pub(super) const LOCK: Duration = Duration::from_secs(2);

/// The last time that the application has got a record.
#[derive(Clone, Copy)]
struct Sighting {
    at: Duration,
    delivery: i16,
}

#[derive(Default)]
pub(super) struct Journal {
    /// When each job was handed to the producer.
    pub(super) posted: BTreeMap<u64, Duration>,
    /// The jobs whose writes were acknowledged.
    pub(super) written: BTreeSet<u64>,

    seen: BTreeMap<u64, BTreeMap<Place, Sighting>>,
    pub(super) done: BTreeSet<u64>,
    /// The bug that makes the poison jobs fail is fixed.
    pub(super) is_fixed: bool,
}

pub(super) fn job_of(record: &ConsumerRecord) -> u64 {
    u64::from_be_bytes(
        record.value.as_deref().and_then(|value| value.try_into().ok()).expect("a job's number"),
    )
}

pub(super) fn is_poison(job: u64) -> bool {
    job % 23 == 7
}

impl Journal {
    /// JOB-2: a job loses deliveries only in the application, and has its last one alone. A fault can cut off one on its way there.
    pub(super) fn note_poll(
        &mut self,
        records: &[ShareRecord],
        now: Duration,
        outages: &Outages,
    ) -> Result<(), String> {
        for record in records {
            let (job, count) = (job_of(record), record.delivery_count);
            let place = (record.topic.to_string(), record.partition, record.offset);
            let before =
                self.seen.entry(job).or_default().insert(place, Sighting { at: now, delivery: count });
            let before = before.unwrap_or(Sighting { at: self.posted[&job], delivery: 0 });
            if count > before.delivery + 1 + outages.during(before.at..=now) as i16 {
                return Err(format!(
                    "JOB-2: job {job} has the delivery count {count} after {} at {:?}",
                    before.delivery, before.at
                ));
            }
            if count == DELIVERIES && records.len() > 1 {
                return Err(format!(
                    "JOB-2: the last delivery of job {job} is one of {} in its poll",
                    records.len()
                ));
            }
        }
        Ok(())
    }

    /// JOB-1: each job has run or has a letter. A good job gets one only if a fault struck its last delivery.
    pub(super) fn check_fates(
        &self,
        letters: &BTreeMap<u64, BTreeSet<Place>>,
        outages: &Outages,
    ) -> Result<(), String> {
        if let Some(job) =
            self.written.iter().find(|job| !self.done.contains(job) && !letters.contains_key(job))
        {
            return Err(format!(
                "JOB-1: job {job} has neither run nor a dead letter that is still to be sent back"
            ));
        }
        let is_fair = |job: u64, place| {
            self.seen.get(&job).and_then(|places| places.get(place)).is_some_and(|last| {
                let until = if last.delivery == DELIVERIES { last.at + LOCK } else { Duration::MAX };
                is_poison(job) || outages.during(last.at..=until) > 0
            })
        };
        letters
            .iter()
            .find(|(job, places)| !places.iter().all(|place| is_fair(**job, place)))
            .map_or(Ok(()), |(job, _)| {
                Err(format!("JOB-1: job {job} has a dead letter by no fault of its own"))
            })
    }

    /// JOB-4: redrives have added one record for each record with a letter. A run that has warned may have added another.
    pub(super) fn check_redrives(
        &self,
        letters: &BTreeMap<u64, BTreeSet<Place>>,
        warnings: usize,
    ) -> Result<(), String> {
        for (job, places) in &self.seen {
            let failed = letters.get(job).map_or(0, BTreeSet::len);
            if places.len() > 1 + failed * (1 + warnings) {
                return Err(format!(
                    "JOB-4: job {job} has failed as {failed} records, and workers have got it as {:?}",
                    places.keys()
                ));
            }
        }
        Ok(())
    }
}
