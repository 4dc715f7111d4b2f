//! Coordinators: state machines over the partitions of internal topics. The leader of a partition runs its
//! shard.

mod commit_gate;
pub(crate) mod groups;
mod log_ends;
pub(crate) mod markers;
pub(crate) mod producer_ids;
pub(crate) mod shard;
pub(crate) mod share_groups;
pub(crate) mod share_state;
mod topic;
pub(crate) mod transactions;
mod witnesses;

use std::{collections::BTreeMap, pin::Pin, sync::Arc, time::Duration};

use ottla_core::{env::Env, group::partition_of, types::PartitionIndex};
use parking_lot::Mutex;

use self::shard::{Drivable, ShardDriver, ShardError};
use crate::{controller::Common, storage::partition::Partition};

/// Work to run after a shard has replayed a non-empty log.
type AfterLoad = Pin<Box<dyn Future<Output = ()> + Send>>;

type OnLoaded<E, S> = dyn Fn(Arc<ShardDriver<E, S>>) -> AfterLoad + Send + Sync;

/// The running shards, by partition index.
type Drivers<E, S> = BTreeMap<PartitionIndex, Arc<ShardDriver<E, S>>>;

/// The coordinators of one topic that this broker runs.
pub(crate) struct Coordinators<E: Env, S: Drivable> {
    common: Common<E>,
    topic: &'static str,
    /// How long a reply waits for the records before it to be committed.
    commit_timeout: Duration,
    /// Creates an empty shard.
    new_shard: Box<dyn Fn() -> S + Send + Sync>,
    /// Runs after a shard has replayed a non-empty log.
    loaded: Box<OnLoaded<E, S>>,
    drivers: Mutex<Drivers<E, S>>,
    /// A message that names the setting which last prevented the topic's creation.
    creation_error: Mutex<Option<String>>,
}

impl<E: Env, S: Drivable> Coordinators<E, S> {
    /// Creates the set with no shard running yet.
    pub(crate) fn new(
        common: &Common<E>,
        topic: &'static str,
        commit_timeout: Duration,
        new_shard: impl Fn() -> S + Send + Sync + 'static,
        loaded: impl Fn(Arc<ShardDriver<E, S>>) -> AfterLoad + Send + Sync + 'static,
    ) -> Coordinators<E, S> {
        let (common, drivers, creation_error) = (common.clone(), Mutex::default(), Mutex::default());
        let (new_shard, loaded) = (Box::new(new_shard), Box::new(loaded));
        Coordinators { common, topic, commit_timeout, new_shard, loaded, drivers, creation_error }
    }

    /// Returns the topic's partition count, or 0 if it does not exist yet.
    pub(crate) fn count(&self) -> i32 {
        self.common.replicas.partition_count(self.topic) as i32
    }

    /// Compares each shard with a fresh replay of its log, using `is_equal`.
    ///
    /// # Errors
    /// A shard differs from its log.
    pub(crate) async fn verify(&self, is_equal: impl Fn(&S, &S) -> bool) -> Result<(), String> {
        for driver in self.start_all() {
            if driver.replayed((self.new_shard)(), &is_equal).await == Some(false) {
                let partition = driver.partition();
                return Err(format!("{}-{} is not the replay of its log", partition.topic, partition.index));
            }
        }
        Ok(())
    }

    /// Runs `repair` on the shard of each partition that has a replica here, after a restore.
    pub(crate) async fn repair_all<F>(&self, repair: impl Fn(Arc<ShardDriver<E, S>>) -> F)
    where
        F: Future<Output = Result<(), ShardError>>,
    {
        let Common { env, replicas, stopping, .. } = &self.common;
        for index in 0..self.count() {
            while !stopping.is_cancelled() && replicas.find(self.topic, PartitionIndex(index)).is_some() {
                let repaired = match self.at(PartitionIndex(index)) {
                    Ok(driver) => repair(driver).await,
                    Err(why) => Err(why),
                };
                // Retry, because this broker leads no partition until the controller admits it, and the
                // coordinator must then load its log.
                if !matches!(
                    repaired,
                    Err(ShardError::NotCoordinator | ShardError::Loading | ShardError::TooFewInSync)
                ) {
                    break;
                }
                env.sleep(Duration::from_millis(20)).await;
            }
        }
    }

    /// Starts the shards of all partitions that this broker leads: their logs are replayed.
    pub(crate) fn start_all(&self) -> Vec<Arc<ShardDriver<E, S>>> {
        (0..self.count()).filter_map(|index| self.at(PartitionIndex(index)).ok()).collect()
    }

    /// Returns this broker's shards, including those that are still loading.
    pub(crate) fn running(&self) -> Vec<Arc<ShardDriver<E, S>>> {
        self.drivers.lock().values().cloned().collect()
    }

    /// Returns the shard that owns `key`.
    ///
    /// # Errors
    /// The topic does not exist yet, or another broker leads the partition.
    pub(crate) fn of(&self, key: &str) -> Result<Arc<ShardDriver<E, S>>, ShardError> {
        let count = self.count();
        if count == 0 || self.common.channel.reach.is_deposed() {
            return Err(ShardError::NotCoordinator);
        }
        self.at(PartitionIndex(partition_of(key, count)))
    }

    /// Returns the shard of a partition, and starts it if necessary.
    ///
    /// # Errors
    /// Another broker leads the partition.
    pub(crate) fn at(&self, index: PartitionIndex) -> Result<Arc<ShardDriver<E, S>>, ShardError> {
        self.find(index, &mut self.drivers.lock())
    }

    /// Like `at`, with the lock already held. The leader epoch is read under the lock, so that a slow caller
    /// cannot stop the shard of a later epoch.
    fn find(
        &self,
        index: PartitionIndex,
        drivers: &mut Drivers<E, S>,
    ) -> Result<Arc<ShardDriver<E, S>>, ShardError> {
        let partition = self.common.replicas.find(self.topic, index).ok_or(ShardError::NotCoordinator)?;
        let epoch = partition.led_epoch().ok_or(ShardError::NotCoordinator)?;
        if let Some(driver) = drivers.get(&index) {
            let is_current = Arc::ptr_eq(driver.partition(), &partition) && driver.epoch() == epoch;
            if is_current && !driver.is_stopped() {
                return Ok(driver.clone());
            }
            driver.end();
        }
        let driver = ShardDriver::new(&self.common, partition, epoch, self.commit_timeout);
        driver.clone().start((self.new_shard)(), self.common.channel.quorum.image(), &self.loaded);
        drivers.insert(index, driver.clone());
        Ok(driver)
    }

    /// Starts the shards of the changed partitions that this broker now leads, and stops those of the others.
    pub(crate) fn on_leadership_change(&self, changed: &[Arc<Partition<E>>]) {
        for partition in changed.iter().filter(|p| p.topic.as_str() == self.topic) {
            let mut drivers = self.drivers.lock();
            if self.find(partition.index, &mut drivers).is_err()
                && let Some(driver) = drivers.remove(&partition.index)
            {
                driver.end();
            }
        }
    }
}
