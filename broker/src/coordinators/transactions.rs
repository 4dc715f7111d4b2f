//! Runs the transaction coordinators on the partitions of `__transaction_state`. Routes producers' requests
//! to them, and writes markers to the partitions of each transaction that ends.
//!
//! ```text
//! EndTxn ──► Prepare, committed ──► response to the producer
//!                    └──► a marker to each partition ──► Complete
//! ```
//!
//! A coordinator that stops between two steps leaves the Prepare state in its log, and its successor writes
//! the markers again.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use ottla_core::controller::store;
use ottla_core::{
    env::{Env, until},
    errors::ErrorCode,
    group::partition_of,
    record::marker::Marker,
    transaction::{Answer, Partitions, Prepared, Request, Speaker, TransactionCoordinator},
    types::{PartitionIndex, ProducerId},
};
use ottla_net::{
    messages::{
        ApiKey,
        generated::add_partitions_to_txn::{
            AddPartitionsToTxnRequest, AddPartitionsToTxnResponse,
            request::{AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction},
        },
    },
    wire::Str,
};
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::{
    Coordinators,
    commit_gate::CommitGate,
    groups::Groups,
    markers::Markers,
    producer_ids::ProducerIds,
    shard::{ShardDriver, ShardError},
    witnesses,
};
use crate::{
    common::{peers::ConnectionPurpose, settings::TRANSACTIONS_TOPIC},
    controller::Common,
    storage::partition::{Partition, transactions::TransactionEnd},
};

/// The first transaction version in which a write adds its partition implicitly and each transaction bumps
/// the epoch.
pub(crate) const IMPLICIT: i16 = 2;
/// The backoff schedule for writing markers, and for starting a transaction while the previous one's markers
/// are being written.
const BACKOFF_MS: [u64; 7] = [1, 2, 4, 8, 16, 32, 64];
/// The timeout of a request to another broker.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// A coordinator of the transactional ids of one partition.
type Driver<E> = ShardDriver<E, TransactionCoordinator>;

/// How a prepared transaction was discovered.
#[derive(Clone, Copy)]
enum Found {
    /// A request has just decided it, and the response has not been sent yet.
    ByRequest,
    /// A sweep found it, so it may have completed since.
    BySweep,
}

/// The transaction coordinators that this broker runs.
pub(crate) struct Transactions<E: Env> {
    common: Common<E>,
    coordinators: Coordinators<E, TransactionCoordinator>,
    pub(crate) markers: Arc<Markers<E>>,
    producer_ids: Arc<ProducerIds<E>>,
    /// Transactions whose markers are being written.
    ending: Mutex<BTreeSet<Speaker>>,
    pub(crate) gate: CommitGate,
    /// Notified when a coordinator has loaded, because it may have transactions whose markers are missing.
    loaded: Arc<Notify>,
    /// Set after a restore from a backup, while the transactional ids are getting new producer ids.
    is_restoring: AtomicBool,
}

impl<E: Env> Transactions<E> {
    /// Creates the set with no coordinator running yet.
    pub(crate) fn new(
        common: &Common<E>,
        groups: Arc<Groups<E>>,
        producer_ids: Arc<ProducerIds<E>>,
    ) -> Arc<Transactions<E>> {
        let (settings, loaded) = (common.settings.clone(), Arc::new(Notify::new()));
        let told = loaded.clone();
        let coordinators = Coordinators::new(
            common,
            TRANSACTIONS_TOPIC,
            common.settings.latest().groups.commit_timeout,
            move || TransactionCoordinator::new(settings.latest().transactions.config),
            move |_| {
                let told = told.clone();
                Box::pin(async move { told.notify_one() })
            },
        );
        let (markers, ending) = (Markers::new(common, groups), Mutex::default());
        let (common, is_restoring) = (common.clone(), AtomicBool::new(false));
        let gate = CommitGate::default();
        Arc::new(Transactions {
            common,
            coordinators,
            markers,
            producer_ids,
            ending,
            gate,
            loaded,
            is_restoring,
        })
    }

    /// Sets whether clients must wait for [`Transactions::renew`] to finish.
    pub(crate) fn set_restoring(&self, is_restoring: bool) {
        self.is_restoring.store(is_restoring, Ordering::Relaxed);
    }

    /// The coordinator of a transactional id.
    fn of(&self, id: &str) -> Result<Arc<Driver<E>>, ShardError> {
        match self.is_restoring.load(Ordering::Relaxed) && !self.common.channel.reach.is_deposed() {
            true => Err(ShardError::Loading),
            false => self.coordinators.of(id),
        }
    }

    /// Gives each transactional id an unused producer id after a restore. The restored partitions may contain
    /// later producer epochs than the coordinator's log.
    pub(crate) async fn renew(self: Arc<Self>) {
        let this = self.clone();
        self.coordinators.repair_all(move |driver| this.clone().renew_shard(driver)).await;
        self.set_restoring(false);
        self.loaded.notify_one();
    }

    async fn renew_shard(self: Arc<Self>, driver: Arc<Driver<E>>) -> Result<(), ShardError> {
        let Answer::Listed(known) = driver.ask(Request::List).await? else { return Ok(()) };
        let mut producers = BTreeMap::new();
        for (id, _) in known {
            producers.insert(id, self.producer_ids.next().await.map_err(|_| ShardError::Loading)?);
        }
        driver.ask(Request::Renew(producers)).await.map(drop)
    }

    /// Gives an initializing producer a new producer id if a partition may contain later epochs of its old
    /// id, which would fence it permanently.
    pub(crate) async fn renew_if_stale(&self, id: &str) -> Result<(), ShardError> {
        let Some(limit) = store::stale_producers_below(&self.common.channel.quorum.image()) else {
            return Ok(());
        };
        if let Answer::Described(Some(known)) = self.ask(id, Request::Describe(id.to_owned())).await?
            && known.producer.0 < limit
            && known.prepared(id).is_none()
        {
            let fresh = self.producer_ids.next().await.map_err(|_| ShardError::Loading)?;
            self.ask(id, Request::Renew([(id.to_owned(), fresh)].into())).await?;
            self.loaded.notify_one();
        }
        Ok(())
    }

    /// Starts the coordinators of the changed partitions that this broker now leads, and stops those of the
    /// others.
    pub(crate) fn settle(&self, changed: &[Arc<Partition<E>>]) {
        self.coordinators.on_leadership_change(changed);
    }

    /// Starts and returns the coordinators of all partitions that this broker leads, if the topic exists. New
    /// coordinators replay their logs.
    pub(crate) fn start_all(&self) -> Vec<Arc<Driver<E>>> {
        self.coordinators.start_all()
    }

    /// Returns a message that names the setting which prevents the topic's creation, if the topic is needed
    /// and missing.
    pub(crate) fn creation_error(&self) -> Option<String> {
        self.coordinators.creation_error()
    }

    /// Creates the internal topic if it does not exist.
    ///
    /// # Errors
    /// The reason why the topic cannot be created.
    pub(crate) async fn ensure_topic(&self) -> Result<(), String> {
        self.coordinators.ensure_topic(&self.common.settings.latest().transactions.topic).await
    }

    /// Sends a request to the coordinator of a transactional id.
    ///
    /// # Errors
    /// The coordinator is on another broker, or is unavailable.
    pub(crate) async fn ask(&self, id: &str, request: Request) -> Result<Answer, ShardError> {
        self.ask_driver(&*self.of(id)?, request).await
    }

    /// Sends a request to `driver`. Before returning an error that is fatal to a producer, confirms that the
    /// coordinator has no successor. The producer may have continued with a successor, which would make the
    /// state here stale.
    async fn ask_driver(&self, driver: &Driver<E>, request: Request) -> Result<Answer, ShardError> {
        use ErrorCode::{InvalidProducerIdMapping, InvalidTxnState, ProducerFenced};
        let since = self.common.env.now();
        let answer = driver.ask(request).await?;
        let is_fatal = match &answer {
            Answer::Identity(Err(code), None) | Answer::Added(Err(code)) | Answer::Missing(Err(code)) => {
                matches!(code, InvalidProducerIdMapping | InvalidTxnState | ProducerFenced)
            }
            Answer::Missing(Ok(partitions)) => !partitions.is_empty(),
            _ => false,
        };
        if is_fatal {
            witnesses::confirm(&self.common, driver, since).await.map_err(|_| ShardError::NotCoordinator)?;
        }
        Ok(answer)
    }

    /// Sends InitProducerId or EndTxn, and returns the producer id and epoch to use next. `make` builds the
    /// request, and is called again with an unused producer id if the coordinator needs one.
    ///
    /// # Errors
    /// The outer error means that the coordinator is unavailable, and the inner error that it rejected the
    /// request.
    pub(crate) async fn identify(
        self: &Arc<Self>,
        id: &str,
        make: impl Fn(Option<ProducerId>) -> Request,
    ) -> Result<Result<(ProducerId, i16), ErrorCode>, ShardError> {
        let driver = self.of(id)?;
        let mut fresh = None;
        loop {
            match self.ask_driver(&driver, make(fresh)).await? {
                Answer::Identity(identity, prepared) => {
                    prepared
                        .into_iter()
                        .for_each(|prepared| self.spawn_completion(&driver, prepared, Found::ByRequest));
                    if identity == Err(ErrorCode::PolicyViolation) {
                        let why = format!(
                            "a partition of {TRANSACTIONS_TOPIC} has reached its share of the limit of {} transactional ids: reuse ids, or lower transactional.id.expiration.ms",
                            ottla_core::limits::TRANSACTIONAL_IDS_MAX
                        );
                        self.common.metrics.warn_once(&why, self.common.env.now());
                    }
                    return Ok(identity);
                }
                Answer::NeedsProducer => match self.producer_ids.next().await {
                    Ok(producer) => fresh = Some(producer),
                    Err(code) => return Ok(Err(code)),
                },
                other => unreachable!("unexpected response: {other:?}"),
            }
        }
    }

    /// Verifies with the local or remote coordinator that `partitions` belong to the producer's transaction,
    /// or adds them if `adds` is set. Returns the partitions that do not belong to it.
    ///
    /// # Errors
    /// The Kafka error code, if the coordinator rejects the request or is unavailable.
    pub(crate) async fn verify_or_add(
        &self,
        speaker: &Speaker,
        partitions: &Partitions,
        adds: bool,
    ) -> Result<Partitions, ErrorCode> {
        for pause_ms in BACKOFF_MS {
            match self.try_to_admit(speaker, partitions, adds).await {
                // The previous transaction's markers are still being written.
                Err(ErrorCode::ConcurrentTransactions) => {
                    self.common.env.sleep(Duration::from_millis(pause_ms)).await
                }
                admitted => return admitted,
            }
        }
        self.try_to_admit(speaker, partitions, adds).await
    }

    async fn try_to_admit(
        &self,
        speaker: &Speaker,
        partitions: &Partitions,
        adds: bool,
    ) -> Result<Partitions, ErrorCode> {
        let request = match adds {
            true => Request::Add(speaker.clone(), partitions.clone(), IMPLICIT),
            false => Request::Verify(speaker.clone(), partitions.clone()),
        };
        match self.ask(&speaker.id, request).await {
            Ok(Answer::Added(added)) => added.map(|()| Partitions::new()),
            Ok(Answer::Missing(missing)) => missing,
            Ok(other) => unreachable!("unexpected response: {other:?}"),
            Err(ShardError::NotCoordinator) => self.verify_or_add_remote(speaker, partitions, adds).await,
            Err(ShardError::Loading) => Err(ErrorCode::CoordinatorLoadInProgress),
            Err(_) => Err(ErrorCode::CoordinatorNotAvailable),
        }
    }

    async fn verify_or_add_remote(
        &self,
        speaker: &Speaker,
        partitions: &Partitions,
        adds: bool,
    ) -> Result<Partitions, ErrorCode> {
        let (image, count) = (self.common.channel.quorum.image(), self.coordinators.count());
        let leader = image.topic(TRANSACTIONS_TOPIC).filter(|_| 0 < count).and_then(|topic| {
            let index = partition_of(&speaker.id, count) as usize;
            topic.partitions.get(index)?.leader.filter(|leader| *leader != self.common.channel.node)
        });
        let leader = leader.ok_or(ErrorCode::CoordinatorNotAvailable)?;
        let topics = partitions.iter().map(|(topic, indexes)| AddPartitionsToTxnTopic {
            name: Str::from(topic.as_str()),
            partitions: indexes.iter().map(|index| index.0).collect(),
        });
        let transaction = AddPartitionsToTxnTransaction {
            transactional_id: Str::from(speaker.id.as_str()),
            producer_id: speaker.producer.0,
            producer_epoch: speaker.epoch,
            verify_only: !adds,
            topics: topics.collect(),
        };
        let request = AddPartitionsToTxnRequest { transactions: vec![transaction], ..Default::default() };
        let asked = self.common.channel.ask_broker(
            leader,
            ConnectionPurpose::Transactions,
            ApiKey::AddPartitionsToTxn,
            &request,
            REQUEST_TIMEOUT,
        );
        let answer: AddPartitionsToTxnResponse =
            asked.await.map_err(|_| ErrorCode::CoordinatorNotAvailable)?;
        // A refusal of the whole request names no partition, which must not count as a confirmation of all.
        if answer.error_code != 0 || answer.results_by_transaction.is_empty() {
            return Err(ErrorCode::CoordinatorNotAvailable);
        }
        let mut missing = Partitions::new();
        for topic in answer.results_by_transaction.iter().flat_map(|result| &result.topic_results) {
            for partition in &topic.results_by_partition {
                match ErrorCode::from_code(partition.partition_error_code) {
                    ErrorCode::None => {}
                    ErrorCode::TransactionAbortable | ErrorCode::InvalidTxnState => {
                        let indexes = missing.entry(topic.name.to_string()).or_default();
                        indexes.insert(PartitionIndex(partition.partition_index));
                    }
                    code => return Err(code),
                }
            }
        }
        Ok(missing)
    }

    /// Spawns a background task that writes the markers of a transaction and completes it. The Prepare record
    /// must already be committed.
    fn spawn_completion(self: &Arc<Self>, driver: &Arc<Driver<E>>, prepared: Prepared, found: Found) {
        if !self.ending.lock().insert(prepared.speaker.clone()) {
            return;
        }
        let (this, driver) = (self.clone(), driver.clone());
        self.common.env.spawn("end-transaction", async move {
            // A transaction that a sweep found may already have some markers. It bypasses the gate, because a
            // restore point needs it to finish.
            let is_new = matches!(found, Found::ByRequest);
            let has_waited = is_new
                && prepared.is_committed
                && this.gate.wait(&this.common.env, &prepared.speaker, driver.epoch()).await;
            match is_new && !has_waited {
                true => this.end(&driver, &prepared).await,
                false => this.end_if_prepared(&driver, &prepared.speaker).await,
            }
            this.ending.lock().remove(&prepared.speaker);
        });
    }

    /// Ends the transaction only if it is still prepared, checked now that no other task can complete it. A
    /// producer may use one epoch for all its transactions, so repeating the markers of a completed
    /// transaction would end the next one.
    async fn end_if_prepared(self: &Arc<Self>, driver: &Driver<E>, speaker: &Speaker) {
        if let Ok(Answer::Described(Some(known))) = driver.ask(Request::Describe(speaker.id.clone())).await
            && let Some(prepared) =
                known.prepared(&speaker.id).filter(|prepared| prepared.speaker == *speaker)
        {
            self.end(driver, &prepared).await;
        }
    }

    async fn end(self: &Arc<Self>, driver: &Driver<E>, prepared: &Prepared) {
        let Common { env, stopping, .. } = &self.common;
        let marker = Marker { is_committed: prepared.is_committed, coordinator_epoch: driver.epoch().0 };
        let Speaker { producer, epoch, .. } = prepared.speaker;
        let ending = TransactionEnd { producer, epoch, marker, version: prepared.version as i8 };
        let (mut left, mut tries) = (prepared.partitions.clone(), 0);
        let _writing = prepared.is_committed.then(|| self.gate.begin_writing());
        while !left.is_empty() {
            if stopping.is_cancelled() || driver.is_stopped() {
                return;
            }
            for (topic, index) in self.markers.write(&left, &ending).await {
                let indexes = left.get_mut(&topic).expect("the topic was in the marker request");
                indexes.remove(&index);
            }
            left.retain(|_, indexes| !indexes.is_empty());
            if !left.is_empty() {
                env.sleep(Duration::from_millis(BACKOFF_MS[tries])).await;
                tries = (tries + 1).min(BACKOFF_MS.len() - 1);
            }
        }
        env.race("a transaction has its markers, and is not complete").await;
        let complete = || driver.ask(Request::Complete(prepared.speaker.clone()));
        // Do not retry after `Late`: that record was appended, and a second request could complete the
        // producer's next transaction without its markers.
        while let Err(ShardError::TooFewInSync) = complete().await {
            env.sleep(Duration::from_millis(BACKOFF_MS[tries])).await;
        }
    }

    /// Holds back new commits for at most `longest`, and waits a third of that for those that are partly
    /// written.
    ///
    /// # Errors
    /// The reason why some commit may still be partly written.
    pub(crate) async fn hold_commits(self: &Arc<Self>, round: i64, longest: Duration) -> Result<(), String> {
        let env = &self.common.env;
        self.gate.close(round, env.now() + longest);
        let drained = async {
            for pause_ms in BACKOFF_MS.into_iter().chain(std::iter::repeat(BACKOFF_MS[4])) {
                if self.seal_if_quiet(round).await.map_err(|why| format!("transactions: {why}"))? {
                    break;
                }
                env.sleep(Duration::from_millis(pause_ms)).await;
            }
            Ok::<(), String>(())
        };
        let late =
            || Err("a transaction's commit markers are not written to all of its partitions".to_owned());
        until(env.sleep(longest / 3), drained).await.unwrap_or_else(late)
    }

    async fn seal_if_quiet(self: &Arc<Self>, round: i64) -> Result<bool, ShardError> {
        if self.is_restoring.load(Ordering::Relaxed) {
            return Err(ShardError::Loading);
        }
        let (drivers, mut is_quiet) = (self.coordinators.start_all(), true);
        for driver in &drivers {
            let Answer::Prepared(found) = driver.ask(Request::Prepared).await? else { continue };
            for prepared in found {
                if prepared.is_committed && !self.gate.is_waiting(&(prepared.speaker.clone(), driver.epoch()))
                {
                    is_quiet = false;
                    self.spawn_completion(driver, prepared, Found::BySweep);
                }
            }
        }
        // A coordinator that has stopped may have written only some of a transaction's markers.
        Ok(is_quiet && self.gate.seal(round) && drivers.iter().all(|driver| !driver.is_stopped()))
    }

    /// Periodically aborts timed-out transactions, and finishes those that an earlier coordinator prepared.
    pub(crate) async fn run(self: Arc<Self>) {
        let Common { env, stopping, settings, .. } = &self.common;
        while !stopping.is_cancelled() {
            let pause = env.next_tick(settings.latest().transactions.sweep_interval);
            stopping.run_until_cancelled(until(pause, self.loaded.notified())).await;
            if self.is_restoring.load(Ordering::Relaxed) {
                continue;
            }
            // This also restarts a coordinator that has stopped, for example because file descriptors ran
            // out.
            for driver in self.coordinators.start_all() {
                for request in [Request::Sweep, Request::Prepared] {
                    let aborts = request == Request::Sweep;
                    let Ok(Answer::Prepared(found)) = driver.ask(request).await else { continue };
                    if aborts && let Some(first) = found.first() {
                        tracing::info!(count = found.len(), first = ?first.speaker.id,
                            "aborting transactions that are open for longer than their transaction.timeout.ms");
                    }
                    found
                        .into_iter()
                        .for_each(|prepared| self.spawn_completion(&driver, prepared, Found::BySweep));
                }
            }
        }
    }

    /// Compares each coordinator with the replay of its log.
    ///
    /// # Errors
    /// A coordinator differs from its log.
    pub(crate) async fn verify(&self) -> Result<(), String> {
        self.coordinators.verify(|live, fresh| live.durable() == fresh.durable()).await
    }
}
