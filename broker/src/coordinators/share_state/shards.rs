//! The share coordinators that this broker runs, over the partitions of `__share_group_state` that it leads.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use futures_util::future::join_all;
use ottla_core::{
    collect::CollectTree,
    env::Env,
    errors::ErrorCode,
    share::{
        Refusal,
        config::STATE_TOPIC,
        state::{Reply, Request, ShareKey, ShareStates},
    },
    types::PartitionIndex,
};

use super::call::{Call, Calls, Outcome, UNAVAILABLE};
use crate::{
    controller::Common,
    coordinators::{
        Coordinators,
        shard::{ShardDriver, ShardError},
        witnesses,
    },
    storage::partition::Partition,
};

type Driver<E> = Arc<ShardDriver<E, ShareStates>>;

/// The shards of this broker.
pub(crate) struct StateShards<E: Env> {
    common: Common<E>,
    coordinators: Coordinators<E, ShareStates>,
    /// The logs are a copy, and the states are not fitted to them yet.
    is_restoring: AtomicBool,
}

impl<E: Env> StateShards<E> {
    pub(super) fn new(common: &Common<E>) -> Arc<StateShards<E>> {
        let settings = common.settings.clone();
        let coordinators = Coordinators::new(
            common,
            STATE_TOPIC,
            common.settings.latest().share.write_timeout,
            move || ShareStates::new(settings.latest().share.updates_per_snapshot),
            |_| Box::pin(async {}),
        );
        Arc::new(StateShards { common: common.clone(), coordinators, is_restoring: false.into() })
    }

    /// Starts the shards of the partitions that this broker leads now, and ends those of others.
    pub(crate) fn settle(&self, changed: &[Arc<Partition<E>>]) {
        self.coordinators.on_leadership_change(changed);
    }

    /// Starts the shards of all partitions that this broker leads.
    pub(crate) fn start_all(&self) {
        self.coordinators.start_all();
    }

    /// The shards of this broker, whether they serve yet or not.
    pub(crate) fn running(&self) -> Vec<Driver<E>> {
        self.coordinators.running()
    }

    /// The setting that keeps the topic from being created, in words, if it is needed and missing.
    pub(crate) fn creation_error(&self) -> Option<String> {
        self.coordinators.creation_error()
    }

    /// Creates the topic if it is missing.
    ///
    /// # Errors
    /// The reason why it does not exist yet.
    pub(crate) async fn ensure_topic(&self) -> Result<(), String> {
        let settings = self.common.settings.latest();
        self.coordinators.ensure_topic(&settings.share_state_topic).await?;
        if self.coordinators.count() == 0 { Err(format!("{STATE_TOPIC} is being created.")) } else { Ok(()) }
    }

    /// Compares each shard with the replay of its log.
    ///
    /// # Errors
    /// A shard differs from its log.
    pub(crate) async fn verify(&self) -> Result<(), String> {
        self.coordinators.verify(ShareStates::stores_the_same_as).await
    }

    /// Handles calls for which this broker is the coordinator, all at once. Returns their outcomes in order.
    pub(crate) async fn ask(&self, calls: Calls) -> Vec<Outcome> {
        // Any call but a write may succeed without an append, whose commit would prove that this is still the coordinator.
        let (mut drivers, mut unproven) = (Vec::with_capacity(calls.len()), BTreeMap::new());
        for (key, call) in &calls {
            let driver = self.driver(key);
            if let (Ok(driver), false) = (&driver, matches!(call, Call::Write(..))) {
                unproven.insert(driver.partition().index, driver.clone());
            }
            drivers.push(driver);
        }
        let (since, mut proofs) = (self.common.env.now(), Vec::new());
        for driver in unproven.values() {
            proofs.push(witnesses::confirm(&self.common, driver, since));
        }
        let proofs = join_all(proofs).await;
        let proofs: BTreeMap<PartitionIndex, Result<(), ShardError>> =
            unproven.keys().copied().zip(proofs).collect_tree();
        let mut asked = Vec::with_capacity(calls.len());
        for ((key, call), driver) in calls.into_iter().zip(drivers) {
            let proven = driver.and_then(|driver| match proofs.get(&driver.partition().index) {
                Some(Err(why)) => Err(*why),
                Some(Ok(())) | None => Ok(driver),
            });
            asked.push(self.ask_one(proven, key, call));
        }
        join_all(asked).await
    }

    /// Handles a write, or returns `None` unless this broker is its coordinator. Every acknowledgement takes this path, which
    /// needs none of the bookkeeping of [`StateShards::ask`].
    pub(super) async fn write(&self, key: &ShareKey, write: &Call) -> Option<Outcome> {
        let driver = self.driver(key).ok()?;
        Some(self.ask_one(Ok(driver), key.clone(), write.clone()).await)
    }

    fn driver(&self, key: &ShareKey) -> Result<Driver<E>, ShardError> {
        match self.is_restoring.load(Ordering::Relaxed) {
            true => Err(ShardError::Loading),
            false => self.coordinators.of(&key.to_string()),
        }
    }

    async fn ask_one(&self, driver: Result<Driver<E>, ShardError>, key: ShareKey, call: Call) -> Outcome {
        let driver = driver.map_err(refusal)?;
        let image = self.common.channel.quorum.image();
        // This broker may not have heard of a new topic yet, so a key with state is served whatever the metadata says.
        let is_unknown = !matches!(call, Call::Delete { below: Some(_) })
            && image.partition(key.partition.topic, key.partition.index).is_none()
            && driver.inspect(|shard| shard.state(&key).is_none()) != Some(false);
        if is_unknown {
            driver.ask(Request::Summarize(key)).await.map_err(refusal)?;
            let message = "This server does not host this topic-partition.";
            return Err(Refusal { code: ErrorCode::UnknownTopicOrPartition, message });
        }
        let asked = driver.ask_with(|shard| match call {
            Call::Initialize { state_epoch, start, leader_epoch } => {
                Request::Initialize { key, state_epoch, start, leader_epoch }
            }
            Call::Read(epoch) => Request::Read(key, epoch),
            Call::Write(write, history, totals) => {
                Request::Write { key, write, history, totals, may_pack: true }
            }
            // The key was initialized again, so this deletion is late.
            Call::Delete { below: Some(below) } if below <= shard.summary(&key).state_epoch => {
                Request::Summarize(key)
            }
            Call::Delete { .. } => Request::Delete(key),
            Call::Summarize => Request::Summarize(key),
        });
        let reply = asked.await.map_err(refusal)?;
        if driver.inspect(ShareStates::needs_pruning) == Some(true) {
            self.common.env.spawn("prune-share-state", prune(driver.clone()));
        }
        if let Reply::Refused(refusal) = reply { Err(refusal) } else { Ok(reply) }
    }

    /// Fits the states to the logs of a copied directory, which may be older than they are. Nothing is served until then.
    pub(crate) fn fit_to_copy(self: &Arc<Self>) {
        self.is_restoring.store(true, Ordering::Relaxed);
        let mut ends = BTreeMap::new();
        for partition in self.common.replicas.all() {
            ends.extend(partition.ends().ok().map(|(end, _)| (partition.id(), end)));
        }
        let this = self.clone();
        self.common.env.spawn("fit-share-state", async move {
            let repair = move |driver: Driver<E>| {
                let request = Request::FitToLogs(ends.clone());
                async move { driver.ask(request).await.map(drop) }
            };
            this.coordinators.repair_all(repair).await;
            this.is_restoring.store(false, Ordering::Relaxed);
        });
    }
}

/// Deletes the front of a shard's log, once the snapshots that replace it are committed. After a failure, later writes make
/// the shard ask again.
async fn prune<E: Env>(driver: Driver<E>) {
    // Several replies may have seen the same need.
    if driver.inspect(ShareStates::needs_pruning) == Some(true)
        && let Ok(Reply::Pruned(needed)) = driver.ask(Request::Prune).await
        && let Err(code) = driver.partition().delete_records(needed.0)
    {
        tracing::debug!("{STATE_TOPIC}-{} is not truncated: {code}", driver.partition().index);
    }
}

fn refusal(why: ShardError) -> Refusal {
    match why {
        ShardError::Loading => Refusal {
            code: ErrorCode::CoordinatorLoadInProgress,
            message: "The share coordinator is loading.",
        },
        ShardError::NotCoordinator => {
            Refusal { code: ErrorCode::NotCoordinator, message: "This is not the correct coordinator." }
        }
        ShardError::TooFewInSync | ShardError::CommitTimeout | ShardError::Refused(_) => UNAVAILABLE,
    }
}
