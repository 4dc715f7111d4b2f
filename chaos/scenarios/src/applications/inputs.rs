//! The input records whose writes were acknowledged. The workloads are judged by what has survived, so this checks that enough has.

use std::collections::BTreeMap;

use ottla_client::Client;
use ottla_core::collect::CollectTree;
use ottla_sim::SimEnv;
use parking_lot::Mutex;

use super::{
    process::{Outside, number_of, read_all},
    workload::Workload,
};

#[derive(Default)]
pub(super) struct Inputs {
    /// The partition and the offset of each record, by its workload and its number.
    acknowledged: BTreeMap<(Workload, u64), (i32, i64)>,
}

impl Inputs {
    pub(super) fn acknowledge(&mut self, workload: Workload, number: u64, partition: i32, offset: i64) {
        self.acknowledged.insert((workload, number), (partition, offset));
    }

    /// Allows the loss of the records after this number.
    pub(super) fn may_lose_after(&mut self, last_durable: u64) {
        self.acknowledged.retain(|(_, number), _| *number <= last_durable);
    }

    /// The number of the job that was acknowledged with this offset.
    pub(super) fn job_at(&self, offset: i64) -> Option<u64> {
        let mut jobs = self.acknowledged.iter().filter(|((workload, _), _)| *workload == Workload::Queue);
        jobs.find(|(_, place)| place.1 == offset).map(|((_, number), _)| *number)
    }

    /// APP-3: an acknowledged record stays at its offset, and is nowhere else, unless the event may lose it.
    pub(super) async fn check(
        &self,
        client: &Client<SimEnv>,
        workload: Workload,
        outside: &Mutex<Outside>,
    ) -> Result<(), String> {
        let records = read_all(client, workload.name()).await?;
        // A redrive writes a job again, so the first record with a number counts.
        let places: BTreeMap<u64, (i32, i64)> = records
            .iter()
            .rev()
            .map(|record| (number_of(record), (record.partition, record.offset)))
            .collect_tree();
        if workload != Workload::Queue && places.len() < records.len() {
            return Err(format!("has {} records twice", records.len() - places.len()));
        }
        // Retention deletes the jobs that a worker has finished, unless they are behind the delayed one.
        let Outside { runs, rejected, .. } = &*outside.lock();
        let may_expire =
            |job: &u64, partition| partition > 0 && (runs.contains_key(job) || rejected.contains(job));
        let own = self.acknowledged.range((workload, 0)..=(workload, u64::MAX));
        let mut own = own.filter(|((_, number), place)| !may_expire(number, place.0));
        match own.find(|((_, number), place)| places.get(number) != Some(place)) {
            Some(((_, number), place)) => Err(format!(
                "has acknowledged record {number} at {place:?}, and has it at {:?}",
                places.get(number)
            )),
            None => Ok(()),
        }
    }
}
