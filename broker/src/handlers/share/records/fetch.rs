//! ShareFetch: the session, then the acknowledgements, then the long poll.
//!
//! Acknowledgements are stored before anything is acquired. So the locks of new records do not run during that wait, and the
//! room that the acknowledgements make goes to the workers that have waited longer.
//!
//! A byte quota is waited out at the same point. Muting the connection afterwards, as for Fetch, would hold the next
//! acknowledgements back until their locks have expired.

use std::{sync::Arc, time::Duration};

use ottla_core::share::partition::CONFIRMING_MODE;
use ottla_core::{
    env::{Env, until},
    errors::ErrorCode,
    quota::QuotaKind,
    share::{
        Refusal,
        partition::{Acknowledgement, AcquireMode},
        sessions::{Admitted, OPENING_EPOCH, SessionFetch, SessionKey},
    },
    types::{Mono, Offset, PartitionId, PartitionIndex},
};
use ottla_net::messages::generated::share_fetch::ShareFetchRequest;
use tokio::sync::Notify;

use super::{QueueApis, acknowledge::Acknowledgements, encode::Answers, error, has_moved, session_key};
use crate::{
    handlers::{
        redirect::ISOLATION_CHECK_INTERVAL,
        request::{Close, Reply, Request},
        rules::{Error, Refusable},
    },
    queues::{
        Attempt, Check, Demand, Queue, Waiting,
        refusals::{LOADING, NOT_LEADER, NOT_STARTED, RESET},
    },
};

/// How long a fetch waits for a queue's load, however short its own wait is.
const LOAD_WAIT: Duration = Duration::from_secs(1);
/// How long a member that holds all it may waits for its empty response. Its acknowledgements wait behind that.
const FULL_WAIT: Duration = Duration::from_millis(50);
/// The shortest wait of a member that holds records of an ordered queue.
const HOLDER_WAIT_MIN: Duration = Duration::from_millis(1);
/// The partitions of one response that keep a file open, where the process may open fewer files than it has partitions.
const FILES_AT_ONCE: usize = 32;
/// After so many partitions others may use the core.
const LOOKS_AT_ONCE: usize = 64;

/// A request that its session has admitted.
struct Entered<'a> {
    session: SessionKey,
    admitted: Admitted,
    mode: AcquireMode,
    acknowledgements: Acknowledgements<'a>,
    /// The partitions that the session did not fetch before, in order.
    added: Vec<PartitionId>,
    /// All partitions that the session fetches.
    fetched: Vec<PartitionId>,
}

/// A partition that a fetch may get records from.
struct Source<E: Env> {
    id: PartitionId,
    queue: Arc<Queue<E>>,
    waiting: Option<Waiting<E>>,
}

impl<E: Env> QueueApis<'_, E> {
    pub(in crate::handlers) async fn fetch(
        &self,
        r: &Request,
        request: &ShareFetchRequest,
        reply: &mut Reply<E>,
    ) -> Result<(), Close> {
        let origin = self.caller.origin;
        // A long wait must not return records that were written after the SASL session has ended.
        let wait = Duration::from_millis(request.max_wait_ms.max(0) as u64);
        let deadline = (self.env.now() + wait).min(origin.session_end);
        let entered = match self.enter(request) {
            Ok(entered) => entered,
            Err(error) => {
                if error.code == ErrorCode::ShareSessionLimitReached.code() {
                    self.stopping.run_until_cancelled(self.env.sleep_until(deadline)).await;
                }
                reply.throttle_ms = origin.meters.throttle_ms(QuotaKind::Request, 0.0, || self.env.now());
                return reply.answer(r, request.refused(&error));
            }
        };
        let Entered { session, admitted, acknowledgements, .. } = &entered;
        let (acknowledged, mut any_queue) =
            self.apply(session, admitted, acknowledgements, request.is_renew_ack).await;
        let mut answers = Answers::<E>::new();
        for (id, result) in acknowledged {
            answers.entry(id).or_default().acknowledge_error = result.err();
        }
        if let Admitted::Open(session_id) = *admitted {
            let mut sources = self.prepare(&entered, &mut answers).await;
            any_queue = any_queue.or_else(|| sources.first().map(|source| source.queue.clone()));
            let room = room_of(&session.member, &sources);
            if 0 < request.max_records && room == Some(0) {
                let deadline = deadline.min(self.env.now() + FULL_WAIT);
                self.env.sleep_until(self.shorten_for_holder(&session.member, &sources, deadline)).await;
            } else if 0 < request.max_records && self.wait_for_quota(deadline).await {
                let demand = Demand {
                    session,
                    session_id,
                    mode: if room.is_some() { AcquireMode::RecordLimit } else { entered.mode },
                    confirms: request.share_acquire_mode >= CONFIRMING_MODE,
                    batch_size: request.batch_size,
                    records_max: request.max_records.min(room.unwrap_or(i32::MAX)),
                    bytes_max: self.bytes_max(request),
                    is_first: true,
                };
                let enough = (request.min_bytes.max(0) as u64).min(demand.bytes_max);
                if 1 < enough {
                    self.gather(
                        &sources,
                        enough,
                        self.shorten_for_holder(&session.member, &sources, deadline),
                    )
                    .await;
                }
                // As with Fetch, nothing is enough for a minimum of 0 bytes.
                let deadline = if 0 < request.min_bytes { deadline } else { self.env.now() };
                self.poll(demand, &mut sources, &mut answers, deadline).await;
            }
            if 0 < request.max_records {
                self.refuse_cut_off(&sources, &mut answers);
            }
            confirm_order(&answers).await;
            finish(&sources, &mut answers);
            for id in &entered.added {
                answers.entry(*id).or_default();
            }
        }
        let bytes: u64 = answers.values().map(|answer| answer.bytes()).sum();
        origin.meters.charge(QuotaKind::Fetch, bytes as f64, || self.env.now());
        reply.throttle_ms = origin.meters.throttle_ms(QuotaKind::Request, 0.0, || self.env.now());
        self.encode(r, self.lock_duration_ms(session, any_queue.as_deref()), &answers, reply);
        Ok(())
    }

    /// Validates the request, and takes it into its session.
    fn enter<'r>(&self, request: &'r ShareFetchRequest) -> Result<Entered<'r>, Error> {
        let invalid = |message| error(Refusal { code: ErrorCode::InvalidRequest, message });
        self.check_enabled()?;
        let session = session_key(request.group_id.as_deref(), request.member_id.as_deref())?;
        let mode = match request.share_acquire_mode.max(-1) % CONFIRMING_MODE {
            0 => AcquireMode::BatchOptimized,
            1 => AcquireMode::RecordLimit,
            _ => return Err(invalid("ShareAcquireMode must be 0 or 1.")),
        };
        let limits = [request.max_wait_ms, request.min_bytes, request.max_bytes, request.max_records];
        if request.is_renew_ack && limits != [0; 4] {
            return Err(invalid("With IsRenewAck, MaxWaitMs, MinBytes, MaxBytes and MaxRecords must be 0."));
        }
        let (mut named, mut acknowledgements) = (Vec::new(), Acknowledgements::new());
        for topic in &request.topics {
            for partition in &topic.partitions {
                let id =
                    PartitionId { topic: topic.topic_id, index: PartitionIndex(partition.partition_index) };
                named.push(id);
                for batch in &partition.acknowledgement_batches {
                    let (first, last) = (Offset(batch.first_offset), Offset(batch.last_offset));
                    let types = &batch.acknowledge_types[..];
                    acknowledgements.entry(id).or_default().push(Acknowledgement { first, last, types });
                }
            }
        }
        named.sort_unstable();
        named.dedup();
        let mut forgotten = Vec::new();
        for topic in &request.forgotten_topics_data {
            let id = |index: &i32| PartitionId { topic: topic.topic_id, index: PartitionIndex(*index) };
            forgotten.extend(topic.partitions.iter().map(id));
        }
        let epoch = request.share_session_epoch;
        let fetch = SessionFetch {
            epoch,
            connection: self.caller.origin.connection,
            added: &named,
            forgotten: &forgotten,
            has_acknowledgements: !acknowledgements.is_empty(),
        };
        let mut sessions = self.queues.sessions();
        let is_added = |id: &PartitionId| epoch == OPENING_EPOCH || !sessions.is_fetching(&session, *id);
        let added = named.iter().copied().filter(is_added).collect();
        let admitted = sessions.fetch(&session, fetch).map_err(error)?;
        let fetched = sessions.partitions_to_fetch(&session);
        Ok(Entered { session, admitted, mode, acknowledgements, added, fetched })
    }

    /// Opens the session's queues, and gives them a moment to load.
    ///
    /// Offsets are reset only in a group without members, so whoever fetches afterwards adds the partition to a session. That
    /// is when a queue in memory must check that its state is still the stored one.
    async fn prepare(&self, entered: &Entered<'_>, answers: &mut Answers<E>) -> Vec<Source<E>> {
        let mut opened = Vec::with_capacity(entered.fetched.len());
        for id in &entered.fetched {
            match self.open(&entered.session, *id) {
                Ok(queue) if entered.added.binary_search(id).is_ok() => {
                    opened.push((*id, queue.check(), self.env.now(), queue));
                }
                Ok(queue) => opened.push((*id, Check::default(), queue.created, queue)),
                Err(why) => answers.entry(*id).or_default().fetch_error = Some(why),
            }
        }
        let mut sources = Vec::with_capacity(opened.len());
        for (id, check, since, queue) in opened {
            let mut ready = self.await_load(queue, check, since).await;
            if matches!(ready, Err(RESET | NOT_STARTED)) {
                ready = match self.open(&entered.session, id) {
                    Ok(queue) => self.await_load(queue, Check::default(), self.env.now()).await,
                    Err(why) => Err(why),
                };
            }
            match ready {
                Ok(queue) => sources.push(Source { id, queue, waiting: None }),
                Err(why) => answers.entry(id).or_default().fetch_error = Some(why),
            }
        }
        sources
    }

    /// Returns the queue once it is ready, or when [`LOAD_WAIT`] has passed `since`.
    async fn await_load(
        &self,
        queue: Arc<Queue<E>>,
        check: Check,
        since: Mono,
    ) -> Result<Arc<Queue<E>>, Refusal> {
        if !queue.is_ready(check)? {
            let ready = until(self.env.sleep_until(since + LOAD_WAIT), queue.ready(check)).await;
            match ready {
                Some(ready) => ready?,
                None => queue.require(check),
            }
        }
        Ok(queue)
    }

    /// Returns an earlier deadline for a member that holds records of an ordered queue. A client that fetches ahead sends their
    /// acknowledgements only after this response, and their keys wait meanwhile. The wait is a quarter of the jobs' time so far,
    /// so that long jobs cause few requests.
    fn shorten_for_holder(&self, member: &str, sources: &[Source<E>], deadline: Mono) -> Mono {
        let now = self.env.now();
        let held = sources.iter().filter_map(|source| source.queue.keys_held_for(member, now)).min();
        held.map_or(deadline, |held| deadline.min(now + (held / 4).max(HOLDER_WAIT_MIN)))
    }

    /// Waits until the client is within its byte quota, and returns whether it is by the deadline.
    async fn wait_for_quota(&self, deadline: Mono) -> bool {
        let debt = self.caller.origin.meters.charge(QuotaKind::Fetch, 0.0, || self.env.now());
        if debt.is_zero() {
            return true;
        }
        let wait = debt.min(deadline.since(self.env.now()).max(FULL_WAIT));
        self.metrics.security.throttled.inc_by(wait.as_secs_f64());
        self.stopping.run_until_cancelled(self.env.sleep(wait)).await.is_some() && wait == debt
    }

    /// The bytes that the response may have.
    fn bytes_max(&self, request: &ShareFetchRequest) -> u64 {
        let meters = &self.caller.origin.meters;
        let bytes_max = self.settings.latest().fetch_max_bytes.min(request.max_bytes.max(0) as u64);
        let Some(meter) = meters.of(QuotaKind::Fetch) else { return bytes_max };
        // One response must not put the client into debt for minutes.
        let burst = meter.lock().burst();
        bytes_max.min(burst as u64)
    }

    /// Waits until the partitions have `enough` bytes to read. Such a fetch takes no place among the waiting ones meanwhile,
    /// where it would hold up those that want less.
    async fn gather(&self, sources: &[Source<E>], enough: u64, deadline: Mono) {
        let signal = Arc::new(Notify::new());
        while !sources.is_empty() {
            let bytes: u64 = sources.iter().map(|source| source.queue.readable_bytes(enough, &signal)).sum();
            if enough <= bytes || !self.wait(&signal, deadline).await {
                return;
            }
        }
    }

    /// Waits for a signal, and returns whether it came in time.
    async fn wait(&self, signal: &Notify, deadline: Mono) -> bool {
        let notified = self.stopping.run_until_cancelled(signal.notified());
        self.env.now() < deadline && until(self.env.sleep_until(deadline), notified).await.flatten().is_some()
    }

    /// Acquires records, and waits for some if there are none.
    async fn poll(
        &self,
        demand: Demand<'_>,
        sources: &mut Vec<Source<E>>,
        answers: &mut Answers<E>,
        mut deadline: Mono,
    ) {
        // Its own signal, because a log keeps those of former waiters until it grows.
        let mut signal: Option<Arc<Notify>> = None;
        loop {
            let is_done = self.look(demand, sources, answers).await;
            let has_moved = answers.values().any(|answer| has_moved(answer.fetch_error));
            // A session whose partitions have all failed hears so at once. One without partitions waits, or it would spin.
            let have_all_failed =
                sources.is_empty() && answers.values().any(|answer| answer.fetch_error.is_some());
            if is_done || has_moved || have_all_failed || deadline <= self.env.now() {
                return;
            }
            if signal.is_none() {
                deadline = self.shorten_for_holder(&demand.session.member, sources, deadline);
            }
            let signal = signal.get_or_insert_default();
            for source in sources.iter_mut().filter(|source| source.waiting.is_none()) {
                source.waiting = Some(source.queue.wait(signal));
            }
            while !self.wait(signal, deadline.min(self.env.now() + ISOLATION_CHECK_INTERVAL)).await {
                let is_over = deadline <= self.env.now() || self.stopping.is_cancelled();
                if is_over || sources.iter().any(|source| self.channel.isolation.blocks(&source.queue.log)) {
                    return;
                }
            }
        }
    }

    /// Sends the member to other brokers if the partitions that an isolation blocks have no records for it.
    fn refuse_cut_off(&self, sources: &[Source<E>], answers: &mut Answers<E>) {
        let blocked = sources.iter().filter(|source| self.channel.isolation.blocks(&source.queue.log));
        let blocked: Vec<PartitionId> = blocked.map(|source| source.id).collect();
        if blocked.iter().any(|id| answers.get(id).is_some_and(|answer| answer.records.is_some())) {
            return;
        }
        for id in blocked {
            answers.entry(id).or_default().fetch_error = Some(NOT_LEADER);
            self.caller.origin.redirect.note_refusal();
        }
    }

    /// Tries each partition whose turn it is, and removes those that fail. Returns whether the response should go now.
    async fn look(
        &self,
        mut demand: Demand<'_>,
        sources: &mut Vec<Source<E>>,
        answers: &mut Answers<E>,
    ) -> bool {
        let has_few_files = self.replicas.node_wide().descriptors.is_short();
        let (mut is_done, mut delivered, mut failed) = (false, 0, Vec::new());
        for (at, source) in sources.iter().enumerate() {
            if (at + 1).is_multiple_of(LOOKS_AT_ONCE) {
                self.env.yield_now().await;
            }
            if source.waiting.as_ref().is_some_and(|waiting| !waiting.has_turn()) {
                continue;
            }
            // ACLs and leaders may change while a fetch waits.
            let attempt = match self.authorize(source.id) {
                Ok(()) if self.channel.reach.is_deposed() => Err(NOT_LEADER),
                Ok(()) => source.queue.acquire(demand).await,
                Err(why) => Err(why),
            };
            match attempt {
                Ok(Attempt::Delivered(delivery)) => {
                    demand.records_max = if delivery.is_last {
                        0
                    } else {
                        (i64::from(demand.records_max) - delivery.records()).max(0) as i32
                    };
                    demand.bytes_max = demand.bytes_max.saturating_sub(delivery.bytes());
                    (demand.is_first, is_done, delivered) = (false, true, delivered + 1);
                    answers.entry(source.id).or_default().records = Some((source.queue.clone(), delivery));
                    if demand.records_max == 0
                        || demand.bytes_max == 0
                        || has_few_files && FILES_AT_ONCE <= delivered
                    {
                        break;
                    }
                }
                Ok(Attempt::Nothing) => {}
                Ok(Attempt::Over) => is_done = true,
                Err(why) => {
                    source.queue.log.was_read(None);
                    answers.entry(source.id).or_default().fetch_error = Some(why);
                    failed.push(source.id);
                }
            }
        }
        if !failed.is_empty() {
            failed.sort_unstable();
            sources.retain(|source| failed.binary_search(&source.id).is_err());
        }
        is_done
    }
}

/// How many more records a member may get, if its group limits that.
fn room_of<E: Env>(member: &str, sources: &[Source<E>]) -> Option<i32> {
    let most = sources.first()?.queue.config().member_records_max?;
    let held: i64 = sources.iter().map(|source| source.queue.held_by(member)).sum();
    Some((i64::from(most) - held).max(0) as i32)
}

/// Waits until the records of ordered queues may be sent.
async fn confirm_order<E: Env>(answers: &Answers<E>) {
    let deliveries = answers.values().filter_map(|answer| answer.records.as_ref());
    for storing in Vec::from_iter(deliveries.filter_map(|(queue, _)| queue.confirm_order())) {
        // A failure ends the queue, which `finish` reports.
        let _ = storing.stored().await;
    }
}

/// Gives an error to each partition whose start is not stored yet, or whose queue has ended and so has forgotten its locks.
fn finish<E: Env>(sources: &[Source<E>], answers: &mut Answers<E>) {
    for source in sources {
        let error = source
            .queue
            .is_ready(Check::default())
            .map_or_else(Some, |is_ready| (!is_ready).then_some(LOADING));
        if error.is_some() {
            let answer = answers.entry(source.id).or_default();
            (answer.fetch_error, answer.records) = (error, None);
        }
        let bytes = answers.get(&source.id).map_or(0, |answer| answer.bytes());
        source.queue.log.was_read(error.is_none().then_some(bytes));
    }
}
