//! The coordinators of transactions, over `__transaction_state`: what producers ask of them, and the markers that end each
//! transaction where it has written.
//!
//! ```text
//! EndTxn ──► Prepare, committed ──► the producer is answered
//!                    └──► a marker to each partition ──► Complete
//! ```
//!
//! A coordinator that ends between two steps leaves the Prepare state in its log: its next life writes the markers again.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc, Mutex,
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
use tokio::sync::Notify;

use super::{
    Coordinators,
    commit_gate::CommitGate,
    groups::Groups,
    markers::Markers,
    producer_ids::ProducerIds,
    shard::{ShardDriver, Unanswered},
    witnesses,
};
use crate::{
    common::{NO_PANIC, peers::ConnectionPurpose, settings::TRANSACTIONS_TOPIC},
    controller::Common,
    storage::partition::{Partition, transactions::TransactionEnd},
};

/// The version from which on a write adds its partition itself, and each transaction has an epoch of its own.
pub(crate) const IMPLICIT: i16 = 2;
/// The pauses between two tries to write markers, or to begin while the markers of the transaction before are written.
const PAUSES_MS: [u64; 7] = [1, 2, 4, 8, 16, 32, 64];
/// How long another broker has for its answer.
const WITHIN: Duration = Duration::from_secs(5);

/// A coordinator of the transactional ids of one partition.
type Driver<E> = ShardDriver<E, TransactionCoordinator>;

/// How a decided transaction came to light.
#[derive(Clone, Copy)]
enum Found {
    /// A request has decided it, and has no answer yet.
    ByRequest,
    /// A sweep has seen it: it may be complete by now.
    BySweep,
}

/// The coordinators of transactions that this broker runs.
pub(crate) struct Transactions<E: Env> {
    common: Common<E>,
    coordinators: Coordinators<E, TransactionCoordinator>,
    pub(crate) markers: Arc<Markers<E>>,
    producer_ids: Arc<ProducerIds<E>>,
    /// Transactions whose markers are being written.
    ending: Mutex<BTreeSet<Speaker>>,
    pub(crate) gate: CommitGate,
    /// Told when a coordinator was loaded: it may have found transactions whose markers are missing.
    loaded: Arc<Notify>,
    /// The logs are a copy, and no id has its new producer yet.
    is_settling: AtomicBool,
}

impl<E: Env> Transactions<E> {
    /// None yet.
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
        let (common, is_settling) = (common.clone(), AtomicBool::new(false));
        let gate = CommitGate::default();
        Arc::new(Transactions {
            common,
            coordinators,
            markers,
            producer_ids,
            ending,
            gate,
            loaded,
            is_settling,
        })
    }

    /// Whether clients are told to wait, until [`Transactions::renew`] is done.
    pub(crate) fn settles(&self, is_settling: bool) {
        self.is_settling.store(is_settling, Ordering::Relaxed);
    }

    /// The coordinator of a transactional id.
    fn of(&self, id: &str) -> Result<Arc<Driver<E>>, Unanswered> {
        match self.is_settling.load(Ordering::Relaxed) && !self.common.channel.reach.is_deposed() {
            true => Err(Unanswered::Loading),
            false => self.coordinators.of(id),
        }
    }

    /// Gives each transactional id a producer that no log knows: those of a copy may know later epochs than their coordinator.
    pub(crate) async fn renew(self: Arc<Self>) {
        let Common { env, replicas, stopping, .. } = &self.common;
        for index in 0..self.coordinators.count() {
            while !stopping.is_cancelled()
                && replicas.find(TRANSACTIONS_TOPIC, PartitionIndex(index)).is_some()
            {
                // Before the controller has let this broker in it leads nothing, and then the log is read.
                if !matches!(
                    self.renew_at(PartitionIndex(index)).await,
                    Err(Unanswered::Moved | Unanswered::Loading)
                ) {
                    break;
                }
                env.sleep(Duration::from_millis(20)).await;
            }
        }
        self.settles(false);
        self.loaded.notify_one();
    }

    async fn renew_at(&self, index: PartitionIndex) -> Result<(), Unanswered> {
        let driver = self.coordinators.at(index)?;
        let Answer::Listed(known) = driver.ask(Request::List).await? else { return Ok(()) };
        let mut producers = BTreeMap::new();
        for (id, _) in known {
            producers.insert(id, self.producer_ids.next().await.map_err(|_| Unanswered::Loading)?);
        }
        driver.ask(Request::Renew(producers)).await.map(drop)
    }

    /// Gives a starting producer a new id, if a log may have later epochs of its old one and would fence it for ever.
    pub(crate) async fn renew_if_stale(&self, id: &str) -> Result<(), Unanswered> {
        let Some(limit) = store::stale_producers_below(&self.common.channel.quorum.image()) else {
            return Ok(());
        };
        if let Answer::Described(Some(known)) = self.ask(id, Request::Describe(id.to_owned())).await?
            && known.producer.0 < limit
            && known.prepared(id).is_none()
        {
            let fresh = self.producer_ids.next().await.map_err(|_| Unanswered::Loading)?;
            self.ask(id, Request::Renew([(id.to_owned(), fresh)].into())).await?;
            self.loaded.notify_one();
        }
        Ok(())
    }

    /// Begins the coordinators of partitions that this broker leads now, and ends those of others.
    pub(crate) fn settle(&self, changed: &[Arc<Partition<E>>]) {
        self.coordinators.settle(changed);
    }

    /// The coordinators of this broker, where the topic exists.
    pub(crate) fn start_all(&self) -> Vec<Arc<Driver<E>>> {
        self.coordinators.start_all()
    }

    /// The setting that keeps the topic from being made, in words, if it is needed and not there.
    pub(crate) fn unmade(&self) -> Option<String> {
        self.coordinators.unmade()
    }

    /// Whether the cluster is still at a format version without transactions.
    pub(crate) fn awaits_upgrade(&self) -> bool {
        !self.common.channel.quorum.image().is_finalized()
    }

    /// Makes the topic if it is not there.
    ///
    /// # Errors
    /// The reason why the topic cannot be made.
    pub(crate) async fn ensure_topic(&self) -> Result<(), String> {
        // A broker of the first release would write no markers, and serve aborted records.
        if self.awaits_upgrade()
            && let Err(why) = self.common.channel.finalize().await
        {
            let why = format!("Transactions are available once all nodes are upgraded. {why}");
            self.common.metrics.warn_once(&why, self.common.env.now());
            return Err(why);
        }
        self.coordinators.ensure_topic(&self.common.settings.latest().transactions.topic).await
    }

    /// Asks the coordinator of a transactional id.
    ///
    /// # Errors
    /// The coordinator is elsewhere, or cannot answer now.
    pub(crate) async fn ask(&self, id: &str, request: Request) -> Result<Answer, Unanswered> {
        self.ask_driver(&*self.of(id)?, request).await
    }

    /// Before it returns an error that is fatal to a producer, this confirms that the coordinator has no successor. The
    /// producer may have continued there, so that the state here is stale.
    async fn ask_driver(&self, driver: &Driver<E>, request: Request) -> Result<Answer, Unanswered> {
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
            witnesses::confirm(&self.common, driver, since).await.map_err(|_| Unanswered::Moved)?;
        }
        Ok(answer)
    }

    /// Asks for the identity of a producer: how it begins, or how it goes on once its transaction has ended. `make` puts an id
    /// into the request that no producer has, where one is needed.
    ///
    /// # Errors
    /// Outside, the coordinator cannot answer now; inside, it refuses.
    pub(crate) async fn identify(
        self: &Arc<Self>,
        id: &str,
        make: impl Fn(Option<ProducerId>) -> Request,
    ) -> Result<Result<(ProducerId, i16), ErrorCode>, Unanswered> {
        let driver = self.of(id)?;
        let mut fresh = None;
        loop {
            match self.ask_driver(&driver, make(fresh)).await? {
                Answer::Identity(identity, prepared) => {
                    prepared
                        .into_iter()
                        .for_each(|prepared| self.carry_out(&driver, prepared, Found::ByRequest));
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
                other => unreachable!("{other:?} is no identity"),
            }
        }
    }

    /// Asks the coordinator of a transaction, wherever it is, whether a write to these partitions belongs to it; with `adds` it
    /// does from now on. Returns the partitions that do not.
    ///
    /// # Errors
    /// Kafka's code: the coordinator refuses, or cannot be asked now.
    pub(crate) async fn admit(
        &self,
        speaker: &Speaker,
        partitions: &Partitions,
        adds: bool,
    ) -> Result<Partitions, ErrorCode> {
        for pause_ms in PAUSES_MS {
            match self.try_to_admit(speaker, partitions, adds).await {
                // The markers of the transaction before are on their way.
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
            Ok(other) => unreachable!("{other:?} says nothing of partitions"),
            Err(Unanswered::Moved) => self.admit_elsewhere(speaker, partitions, adds).await,
            Err(Unanswered::Loading) => Err(ErrorCode::CoordinatorLoadInProgress),
            Err(_) => Err(ErrorCode::CoordinatorNotAvailable),
        }
    }

    async fn admit_elsewhere(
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
            WITHIN,
        );
        let answer: AddPartitionsToTxnResponse =
            asked.await.map_err(|_| ErrorCode::CoordinatorNotAvailable)?;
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

    /// Writes the markers of a transaction whose outcome is committed, and completes it; nobody waits for that.
    fn carry_out(self: &Arc<Self>, driver: &Arc<Driver<E>>, prepared: Prepared, found: Found) {
        if !self.ending.lock().expect(NO_PANIC).insert(prepared.speaker.clone()) {
            return;
        }
        let (this, driver) = (self.clone(), driver.clone());
        self.common.env.spawn("end-transaction", async move {
            // What a sweep has found may be partly written, so a restore point needs it to finish.
            let is_new = matches!(found, Found::ByRequest);
            let has_waited = is_new
                && prepared.is_committed
                && this.gate.wait(&this.common.env, &prepared.speaker, driver.epoch()).await;
            match is_new && !has_waited {
                true => this.end(&driver, &prepared).await,
                false => this.end_if_prepared(&driver, &prepared.speaker).await,
            }
            this.ending.lock().expect(NO_PANIC).remove(&prepared.speaker);
        });
    }

    /// Asks again, now that no other task can complete the transaction. All transactions of a producer may have one epoch, so the
    /// markers of one that is complete would end the next.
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
            if stopping.is_cancelled() || driver.is_over() {
                return;
            }
            for (topic, index) in self.markers.write(&left, &ending).await {
                let indexes = left.get_mut(&topic).expect("it was asked for");
                indexes.remove(&index);
            }
            left.retain(|_, indexes| !indexes.is_empty());
            if !left.is_empty() {
                env.sleep(Duration::from_millis(PAUSES_MS[tries])).await;
                tries = (tries + 1).min(PAUSES_MS.len() - 1);
            }
        }
        env.race("a transaction has its markers, and is not complete").await;
        let complete = || driver.ask(Request::Complete(prepared.speaker.clone()));
        // One that is late was appended: a second one could complete the producer's next transaction, without its markers.
        while let Err(Unanswered::TooFewInSync) = complete().await {
            env.sleep(Duration::from_millis(PAUSES_MS[tries])).await;
        }
    }

    /// Holds back new commits for at most `longest`, and waits a third of that for those that are partly written.
    ///
    /// # Errors
    /// The reason why some commit may still be partly written.
    pub(crate) async fn hold_commits(self: &Arc<Self>, round: i64, longest: Duration) -> Result<(), String> {
        let env = &self.common.env;
        self.gate.close(round, env.now() + longest);
        let drained = async {
            for pause_ms in PAUSES_MS.into_iter().chain(std::iter::repeat(PAUSES_MS[4])) {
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

    async fn seal_if_quiet(self: &Arc<Self>, round: i64) -> Result<bool, Unanswered> {
        if self.is_settling.load(Ordering::Relaxed) {
            return Err(Unanswered::Loading);
        }
        let (drivers, mut is_quiet) = (self.coordinators.start_all(), true);
        for driver in &drivers {
            let Answer::Prepared(found) = driver.ask(Request::Prepared).await? else { continue };
            for prepared in found {
                if prepared.is_committed && !self.gate.is_waiting(&(prepared.speaker.clone(), driver.epoch()))
                {
                    is_quiet = false;
                    self.carry_out(driver, prepared, Found::BySweep);
                }
            }
        }
        // A coordinator that has ended may have stopped between two markers.
        Ok(is_quiet && self.gate.seal(round) && drivers.iter().all(|driver| !driver.is_over()))
    }

    /// Aborts what is open for too long, and goes on with what an earlier coordinator has decided.
    pub(crate) async fn run(self: Arc<Self>) {
        let Common { env, stopping, settings, .. } = &self.common;
        while !stopping.is_cancelled() {
            let pause = env.next_tick(settings.latest().transactions.sweep_interval);
            stopping.run_until_cancelled(until(pause, self.loaded.notified())).await;
            if self.is_settling.load(Ordering::Relaxed) {
                continue;
            }
            // One that has ended for want of a descriptor, say, begins again.
            for driver in self.coordinators.start_all() {
                for request in [Request::Sweep, Request::Prepared] {
                    let aborts = request == Request::Sweep;
                    let Ok(Answer::Prepared(found)) = driver.ask(request).await else { continue };
                    if aborts && let Some(first) = found.first() {
                        tracing::info!(count = found.len(), first = ?first.speaker.id,
                            "aborting transactions that are open for longer than their transaction.timeout.ms");
                    }
                    found.into_iter().for_each(|prepared| self.carry_out(&driver, prepared, Found::BySweep));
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
