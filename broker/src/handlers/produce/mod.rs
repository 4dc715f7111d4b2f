//! The Produce handler.
//!
//! Requests are decoded and their batches validated in place. The batches of all buffered requests are
//! grouped by partition in the *drain*, and each partition gets one write. Responses are sent in request
//! order, once their batches can be acknowledged.
//!
//! A connection reuses the vectors of completed requests, so it allocates nothing once it is warm.

mod decoder;
mod gaps;
mod reason;
pub(super) mod response;

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
    time::Duration,
};

use bytes::BytesMut;
use ottla_core::{
    acl::{Operation, ResourceType},
    env::Env,
    errors::ErrorCode,
    limits::DECOMPRESSED_SIZE_MAX_BYTES,
    record::{
        BatchView, Codec, Record,
        check::{self, BatchError},
        recompression::recompress,
    },
    transaction::{Partitions, Speaker},
    types::{Mono, PartitionId, PartitionIndex, Timestamp, Uuid, is_internal},
};
use ottla_net::{header::is_flexible, messages::ApiKey, wire::DecodeError};
use tokio::sync::Notify;

use self::{
    decoder::Decoder,
    gaps::{BatchSequence, Gaps},
    reason::Reason,
};
use super::caller::Caller;
use crate::{
    common::metrics::Requests,
    controller::isolation::Isolation,
    schema_ids::{Lookup, SchemaIds, Verdict},
    storage::{
        partition::{Appended, Incoming, Partition, Slot},
        replicas::ReplicaManager,
    },
};

/// The minimum time that a request waits for the local disk, however short its own timeout is. As in Kafka,
/// the request's timeout is meant for replication: Kafka writes to the page cache before it starts to wait.
const SYNC_STALL: Duration = Duration::from_secs(30);

/// The interval at which a waiting request checks whether this broker is deposed or isolated.
const DEPOSED_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// The state of one partition of a request.
struct Part<E: Env> {
    topic: usize,
    index: PartitionIndex,
    partition: Option<Arc<Partition<E>>>,
    batch_sequence: Option<BatchSequence>,
    state: State,
}

impl<E: Env> Part<E> {
    /// Records the sequence gap that the batch leaves if it was rejected.
    fn note_gap(&self, gaps: &mut Gaps) {
        if let (State::Refused(code, ..), Some(batch_sequence)) = (&self.state, self.batch_sequence) {
            gaps.refused(batch_sequence, *code);
        }
    }
}

enum State {
    /// The records have been decoded but not validated.
    Read(Option<BytesMut>),
    /// The batch has a schema id that must be looked up first.
    Undecided(BytesMut),
    /// The batch is waiting to be appended.
    Staged,
    /// The batch has been appended but cannot be acknowledged yet.
    Waiting(Appended),
    /// The batch is persisted on the replicas that `acks` requires, and can be acknowledged.
    Persisted(Appended),
    /// The batch was rejected. The fields are the error code, the validation error, and the log start offset
    /// if the log rejected it.
    Refused(ErrorCode, Option<Box<Reason>>, i64),
}

/// A topic of a request, with the name or id to repeat in the response.
struct Topic {
    /// The topic's name. It is released after validation if a local partition can supply it.
    name: BytesMut,
    id: Uuid,
    parts: usize,
    /// The index of the request's first entry for the same topic.
    same_as: usize,
}

impl Topic {
    fn key(&self) -> (&[u8], Uuid) {
        (&self.name, self.id)
    }
}

/// The tag of the request's field `wants_epochs`.
const WANTS_EPOCHS_TAG: u32 = 1002;

/// A request whose response has not been written yet.
struct Pending<E: Env> {
    correlation_id: i32,
    version: i16,
    acks: i16,
    /// The response has the leader epoch of each appended batch.
    wants_epochs: bool,
    throttle_ms: i32,
    began: Mono,
    /// The time at which the request's own timeout expires.
    deadline: Mono,
    /// The time at which the request stops waiting for the local disk.
    sync_deadline: Mono,
    topics: Vec<Topic>,
    parts: Vec<Part<E>>,
}

/// Batches of one partition that wait for one write.
struct Staged<E: Env> {
    partition: Arc<Partition<E>>,
    batches: Vec<Incoming>,
}

/// The produce requests of one connection.
pub(crate) struct Produce<E: Env> {
    pending: VecDeque<Pending<E>>,
    /// The number of completed requests, which is also the number of the first pending one.
    completed: usize,
    drain: Vec<Staged<E>>,
    drained: usize,
    /// The request that was staged last, and how many entries were in use before it.
    staging: (usize, usize),
    spare: Vec<Pending<E>>,
    /// Rejected batches that the metrics do not include yet.
    refused: Option<Refused>,
    /// Scratch space for finding duplicate topics and partitions in a request.
    order: Vec<usize>,
    /// The head of the last request, while it has undecided batches.
    undecided: Option<Box<Head>>,
    /// Batches that wait for the coordinator to verify their transaction.
    unverified: Vec<Unverified<E>>,
    /// For each partition, the last `acks=0` append that was not yet persisted when its request completed.
    unpersisted: BTreeMap<PartitionId, Unpersisted<E>>,
    gaps: Gaps,
    /// The bytes that validating the last request has decompressed, and how many it may.
    decompressed: (usize, usize),
}

/// A batch that begins a transaction in its partition.
struct Unverified<E: Env> {
    partition: Arc<Partition<E>>,
    incoming: Incoming,
    speaker: Speaker,
    version: i16,
}

/// An `acks=0` append. The connection waits for it only if another kind of request follows.
struct Unpersisted<E: Env> {
    partition: Arc<Partition<E>>,
    appended: Appended,
    deadline: Mono,
}

/// The next step of a connection for its produce requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Settled {
    /// No requests are pending.
    All,
    /// Responses are waiting for the disk or for replication. Check again by this time.
    Until(Mono),
    /// A request with `acks=0` failed. Closing the connection is the only way to report that.
    Close,
}

/// The fields of a request before its topics, and whether this broker is deposed.
struct Head {
    acks: i16,
    transactional: Option<BytesMut>,
    version: i16,
    is_deposed: bool,
}

/// What the validation of a request's batches depends on.
struct Validation<'a, E: Env> {
    head: &'a Head,
    schema_ids: &'a Arc<SchemaIds<E>>,
    isolation: &'a Isolation,
    /// The outcome of the lookup of schema ids, once the request has waited for one.
    lookup: Option<&'a Lookup>,
    wall: Timestamp,
    now: Mono,
}

/// The broker state that is needed to handle produce requests.
pub(crate) struct ProduceContext<'a, E: Env> {
    pub(crate) caller: Caller<'a>,
    pub(crate) replicas: &'a ReplicaManager<E>,
    pub(crate) requests: &'a Requests,
    pub(crate) schema_ids: &'a Arc<SchemaIds<E>>,
    /// The client's listener. Responses give the addresses of leaders on this listener (KIP-951).
    pub(crate) listener: &'a str,
    /// Whether other brokers have taken over the partitions that this broker's stale metadata says it leads.
    pub(crate) is_deposed: bool,
    pub(crate) isolation: &'a Isolation,
}

impl<E: Env> ProduceContext<'_, E> {
    /// Whether this broker cannot commit to `partition`, and cannot learn who leads it instead.
    fn is_cut_off(&self, partition: &Partition<E>) -> bool {
        self.is_deposed || self.isolation.blocks(partition)
    }
}

impl<E: Env> Produce<E> {
    pub(crate) fn new() -> Produce<E> {
        Produce {
            pending: VecDeque::new(),
            completed: 0,
            drain: Vec::new(),
            drained: 0,
            staging: (0, 0),
            spare: Vec::new(),
            refused: None,
            order: Vec::new(),
            undecided: None,
            unverified: Vec::new(),
            unpersisted: BTreeMap::new(),
            gaps: Gaps::default(),
            decompressed: (0, 0),
        }
    }

    /// Returns the batches that were rejected since the last call.
    pub(crate) fn take_refused(&mut self) -> Option<Refused> {
        self.refused.take()
    }

    /// Returns the number of completed requests.
    pub(crate) fn completed(&self) -> usize {
        self.completed
    }

    /// Returns the number of requests that are waiting for a response.
    pub(crate) fn in_flight(&self) -> usize {
        self.pending.len()
    }

    /// Decodes a request and validates its batches. Invalid batches are rejected immediately, and the rest
    /// are staged.
    ///
    /// # Errors
    /// The frame is not a produce request.
    pub(crate) fn read(
        &mut self,
        frame: BytesMut,
        throttle_ms: i32,
        context: &ProduceContext<'_, E>,
        wall: Timestamp,
        now: Mono,
    ) -> Result<(), DecodeError> {
        self.decompressed = (0, DECOMPRESSED_SIZE_MAX_BYTES + EXPANSION_MAX * frame.len());
        let mut decoder = Decoder { frame, flexible: false };
        decoder.i16()?;
        let version = decoder.i16()?;
        let correlation_id = decoder.i32()?;
        if let Some(length) = decoder.length(true, false)? {
            decoder.split(length)?;
        }
        decoder.flexible = is_flexible(ApiKey::Produce, version);
        decoder.skip_tags()?;
        let transactional = match decoder.length(true, decoder.flexible)? {
            Some(length) => Some(decoder.split(length)?),
            None => None,
        };
        let acks = decoder.i16()?;
        let timeout = Duration::from_millis(decoder.i32()?.max(0) as u64);
        let mut pending = self.spare.pop().unwrap_or_else(|| Pending {
            correlation_id: 0,
            version: 0,
            acks: 0,
            wants_epochs: false,
            throttle_ms: 0,
            began: Mono(0),
            deadline: Mono(0),
            sync_deadline: Mono(0),
            topics: Vec::new(),
            parts: Vec::new(),
        });
        pending.correlation_id = correlation_id;
        pending.version = version;
        pending.acks = acks;
        pending.throttle_ms = throttle_ms;
        pending.began = now;
        pending.deadline = now + timeout;
        pending.sync_deadline = now + timeout.max(SYNC_STALL);
        let head = Head { acks, transactional, version, is_deposed: context.is_deposed };
        let read = read_topics(&mut decoder, &head, &mut pending);
        if read.is_ok() {
            let validation = Validation {
                head: &head,
                schema_ids: context.schema_ids,
                isolation: context.isolation,
                lookup: None,
                wall,
                now,
            };
            self.check(&validation, &mut pending, context);
            if pending.parts.iter().any(|part| matches!(part.state, State::Undecided(_))) {
                self.undecided = Some(Box::new(head));
            }
            self.pending.push_back(pending);
        }
        read
    }

    /// Validates a decoded request and stages the batches that pass.
    fn check(
        &mut self,
        validation: &Validation<'_, E>,
        pending: &mut Pending<E>,
        context: &ProduceContext<'_, E>,
    ) {
        let (head, ProduceContext { replicas, caller, .. }) = (validation.head, context);
        if let Some((code, why)) = refusal(head, pending, caller) {
            why.iter().for_each(|why| Refused::note(&mut self.refused, || why.to_string()));
            for part in &mut pending.parts {
                part.state = State::Refused(code, why.clone().map(Reason::batch), -1);
            }
        }
        self.merge(pending);
        let number = self.completed + self.pending.len();
        for slot in 0..pending.parts.len() {
            let part = &mut pending.parts[slot];
            let topic = &pending.topics[part.topic];
            let State::Read(records) = &mut part.state else { continue };
            let (name, records) = (str::from_utf8(&topic.name).expect("it was checked"), records.take());
            let allowed =
                caller.require_on_topic(Operation::Write, name, (13 <= head.version).then_some(topic.id));
            let partition = if allowed.is_err() {
                None
            } else if head.version < 13 {
                replicas.find(name, part.index)
            } else {
                replicas.find_by_id(topic.id, part.index)
            };
            let first = records.as_deref().and_then(|records| check::single_batch(records).ok());
            part.batch_sequence = first.and_then(|batch| BatchSequence::of(&batch, topic.key(), part.index));
            let after_gap =
                part.batch_sequence.filter(|batch_sequence| self.gaps.follows_gap(*batch_sequence));
            part.state = match partition.as_ref() {
                None if let Err(code) = allowed => refuse(code),
                None if 13 <= head.version => refuse(replicas.absence_by_id(topic.id, part.index)),
                None => refuse(replicas.absence(name, part.index)),
                // For a known producer, the log's sequence check finds the gap. Every client retries on
                // `NOT_ENOUGH_REPLICAS`.
                Some(partition) if after_gap.is_some_and(|batch| !partition.knows(batch.producer())) => {
                    refuse(ErrorCode::NotEnoughReplicas)
                }
                Some(partition) => {
                    self.check_batch(validation, partition, records, Slot { request: number, part: slot })
                }
            };
            part.partition = partition;
            part.note_gap(&mut self.gaps);
        }
        for part in pending.parts.iter().filter(|p| p.partition.is_some()) {
            // Release the reference to the request frame. The partition can supply the topic name.
            pending.topics[part.topic].name = BytesMut::new();
        }
    }

    /// Merges duplicate topic and partition entries. The last records for a partition win, because Kafka
    /// stores the entries in a map.
    fn merge(&mut self, pending: &mut Pending<E>) {
        let Pending { topics, parts, .. } = pending;
        if parts.len() < 2 {
            return;
        }
        let (order, mut is_scattered) = (&mut self.order, false);
        order.clear();
        order.extend(0..topics.len());
        order.sort_unstable_by(|a, b| topics[*a].key().cmp(&topics[*b].key()).then(a.cmp(b)));
        for at in 1..order.len() {
            let (earlier, later) = (order[at - 1], order[at]);
            if topics[earlier].key() == topics[later].key() {
                topics[later].same_as = topics[earlier].same_as;
                is_scattered = true;
            }
        }
        parts.iter_mut().for_each(|part| part.topic = topics[part.topic].same_as);
        let key = |part: &Part<E>| (part.topic, part.index);
        order.clear();
        order.extend(0..parts.len());
        order.sort_unstable_by(|a, b| key(&parts[*a]).cmp(&key(&parts[*b])).then(a.cmp(b)));
        let is_repeated = order.windows(2).any(|pair| key(&parts[pair[0]]) == key(&parts[pair[1]]));
        if is_repeated {
            for at in (1..order.len()).rev() {
                let (earlier, later) = (order[at - 1], order[at]);
                if key(&parts[earlier]) == key(&parts[later]) {
                    parts.swap(earlier, later);
                    parts[later].topic = REPLACED;
                }
            }
            parts.retain(|part| part.topic != REPLACED);
        }
        if is_scattered || is_repeated {
            parts.sort_by_key(|part| part.topic);
            topics.iter_mut().for_each(|topic| topic.parts = 0);
            parts.iter().for_each(|part| topics[part.topic].parts += 1);
        }
    }

    fn check_batch(
        &mut self,
        validation: &Validation<'_, E>,
        partition: &Arc<Partition<E>>,
        records: Option<BytesMut>,
        slot: Slot,
    ) -> State {
        let &Validation { head, schema_ids, isolation, lookup, wall, now } = validation;
        let mut batch = records.unwrap_or_default();
        let is_zstd = |view: &BatchView<'_>| view.magic() == 2 && view.codec() == Some(Codec::Zstd);
        if head.version < 7 && matches!(check::first_batch(&batch), Ok(Some(view)) if is_zstd(&view)) {
            return refuse(ErrorCode::UnsupportedCompressionType);
        }
        let (is_transactional, producer, sequence) = match check::single_batch(&batch) {
            Ok(view) => {
                let producer = view.producer_id().map(|id| (id, view.producer_epoch()));
                (view.is_transactional(), producer, view.base_sequence())
            }
            Err(e) => {
                Refused::note(&mut self.refused, || describe(&e, partition));
                return State::Refused(e.code(), Some(Reason::batch(e)), -1);
            }
        };
        if !matches!(head.acks, -1..=1) {
            return refuse(ErrorCode::InvalidRequiredAcks);
        }
        if is_internal(partition.topic.as_str()) {
            return refuse(ErrorCode::InvalidTopicException);
        }
        if head.is_deposed || head.acks == -1 && isolation.blocks(partition) {
            return refuse(ErrorCode::NotLeaderOrFollower);
        }
        let Some(config) = partition.config() else {
            partition.note_asked();
            return refuse(ErrorCode::KafkaStorageError);
        };
        let (decompressed, decompressed_max) = &mut self.decompressed;
        // Every client retries on this code, and the batch then comes earlier in its request.
        if decompressed > decompressed_max {
            return refuse(ErrorCode::NotEnoughReplicas);
        }
        let validated = partition.validated.get();
        if validated.contains(&true) {
            let mut ids = schema_ids.validator(partition.topic.as_str(), validated, now);
            let visit = |index, record: &Record<'_>| ids.visit(index, record);
            if let Err(e) = check::check_each(
                &mut batch,
                &check::Rules { deep: true, ..config.rules() },
                wall,
                decompressed,
                visit,
            ) {
                return refuse_batch(e, partition, &mut self.refused);
            }
            match ids.verdict(lookup) {
                Verdict::Accepted => {}
                Verdict::Undecided => return State::Undecided(batch),
                Verdict::Rejected(why) => {
                    schema_ids.note_rejected(partition.topic.as_str(), &why, now);
                    return State::Refused(
                        why.code(),
                        Some(Box::new(Reason::SchemaIds(why))),
                        log_start(partition),
                    );
                }
            }
        } else if let Err(e) = check::check(&mut batch, &config.rules(), wall, decompressed) {
            return refuse_batch(e, partition, &mut self.refused);
        }
        if let Some(codec) = config.codec {
            match recompress(&batch, codec, config.levels, config.max_message_bytes) {
                Ok(recompressed) => batch = recompressed.unwrap_or(batch),
                Err(e) => return refuse_batch(e, partition, &mut self.refused),
            }
        }
        let acks_all = head.acks == -1;
        let incoming = Incoming { batch, slot, acks_all, guard: None, result: Err(ErrorCode::None) };
        if !is_transactional {
            self.stage(partition, incoming);
            return State::Staged;
        }
        let id = head.transactional.as_ref().and_then(|id| str::from_utf8(id).ok());
        let (Some((producer, epoch)), Some(id)) = (producer, id) else {
            return refuse(ErrorCode::InvalidProducerIdMapping);
        };
        match partition.guard(producer, epoch) {
            None => self.stage(partition, incoming),
            // Each transaction has its own producer epoch in these versions, so its first batch must have
            // sequence 0.
            guard if IMPLICIT_FROM <= head.version && sequence != 0 && !partition.knows(producer) => {
                partition.release(producer, epoch, guard);
                return refuse(ErrorCode::OutOfOrderSequenceNumber);
            }
            guard => {
                let speaker = Speaker { id: id.to_owned(), producer, epoch };
                let (partition, incoming) = (partition.clone(), Incoming { guard, ..incoming });
                self.unverified.push(Unverified { partition, incoming, speaker, version: head.version });
            }
        }
        State::Staged
    }

    /// Whether schema ids must be looked up before the last request can proceed.
    pub(crate) fn awaits_schema_ids(&self) -> bool {
        self.undecided.is_some()
    }

    /// Validates the undecided batches of the last request again, and stages or rejects each.
    pub(crate) fn apply_lookup(
        &mut self,
        lookup: &Lookup,
        context: &ProduceContext<'_, E>,
        wall: Timestamp,
        now: Mono,
    ) {
        let Some(head) = self.undecided.take() else { return };
        let head = Head { is_deposed: context.is_deposed, ..*head };
        let validation = Validation {
            head: &head,
            schema_ids: context.schema_ids,
            isolation: context.isolation,
            lookup: Some(lookup),
            wall,
            now,
        };
        let mut pending = self.pending.pop_back().expect("the undecided request is pending");
        let request = self.completed + self.pending.len();
        for (slot, part) in pending.parts.iter_mut().enumerate() {
            let (State::Undecided(batch), Some(partition)) = (&mut part.state, &part.partition) else {
                continue;
            };
            let records = Some(std::mem::take(batch));
            part.state = self.check_batch(&validation, partition, records, Slot { request, part: slot });
            part.note_gap(&mut self.gaps);
        }
        self.pending.push_back(pending);
    }

    /// Returns the transaction that the coordinator must verify before the last request can proceed: its
    /// producer, the partitions that it starts writing to, and whether verification also adds them to the
    /// transaction.
    pub(crate) fn pending_verification(&self) -> Option<(Speaker, Partitions, bool)> {
        let first = self.unverified.first()?;
        let mut partitions = Partitions::new();
        for Unverified { partition, .. } in &self.unverified {
            partitions.entry(partition.topic.to_string()).or_default().insert(partition.index);
        }
        Some((first.speaker.clone(), partitions, IMPLICIT_FROM <= first.version))
    }

    /// Applies the coordinator's response, which lists the partitions that are not part of the transaction.
    pub(crate) fn apply_verification(&mut self, response: &Result<Partitions, ErrorCode>) {
        for Unverified { partition, incoming, speaker, version } in std::mem::take(&mut self.unverified) {
            let is_missing = |missing: &Partitions| {
                missing
                    .get(partition.topic.as_str())
                    .is_some_and(|indexes| indexes.contains(&partition.index))
            };
            let code = match response {
                Ok(missing) if is_missing(missing) => ErrorCode::InvalidTxnState,
                Ok(_) => {
                    self.stage(&partition, incoming);
                    continue;
                }
                Err(code) => *code,
            };
            let Slot { request, part } = incoming.slot;
            partition.release(speaker.producer, speaker.epoch, incoming.guard);
            let batch_error = Some(Reason::batch(BatchError::Transaction(code)));
            let part = &mut self.pending[request - self.completed].parts[part];
            part.state = State::Refused(verification_error_code(code, version), batch_error, -1);
            part.note_gap(&mut self.gaps);
        }
    }

    fn stage(&mut self, partition: &Arc<Partition<E>>, incoming: Incoming) {
        let same = |s: &Staged<E>| Arc::ptr_eq(&s.partition, partition);
        // A request rarely names a partition twice, and may name thousands, so only earlier requests are searched.
        if self.staging.0 != incoming.slot.request {
            self.staging = (incoming.slot.request, self.drained);
        }
        if let Some(at) = self.drain[..self.staging.1].iter().rposition(same) {
            return self.drain[at].batches.push(incoming);
        }
        if self.drained == self.drain.len() {
            self.drain.push(Staged { partition: partition.clone(), batches: Vec::new() });
        } else {
            self.drain[self.drained].partition = partition.clone();
        }
        self.drain[self.drained].batches.push(incoming);
        self.drained += 1;
    }

    /// Appends the staged batches with one write per partition. Notifies `signal` when a waiting batch has an
    /// outcome.
    pub(crate) fn append(&mut self, wall: Timestamp, signal: &Arc<Notify>) {
        for staged in &mut self.drain[..self.drained] {
            staged.partition.append(&mut staged.batches, wall, signal);
            for incoming in staged.batches.drain(..) {
                let Slot { request, part } = incoming.slot;
                let part = &mut self.pending[request - self.completed].parts[part];
                part.state = match incoming.result {
                    Ok(appended) => State::Waiting(appended),
                    // The transaction ended or the leader epoch changed after verification. A retriable error
                    // makes the client resend the batch, which is then verified again.
                    Err(ErrorCode::InvalidTxnState) if incoming.guard.is_some() => {
                        refuse(ErrorCode::NotEnoughReplicas)
                    }
                    Err(code) => State::Refused(code, None, log_start(&staged.partition)),
                };
                part.note_gap(&mut self.gaps);
            }
        }
        (self.drained, self.staging.1) = (0, 0);
    }

    /// Writes the responses of the completed requests at the front of the queue.
    pub(crate) fn acknowledge(
        &mut self,
        now: Mono,
        context: &ProduceContext<'_, E>,
        signal: &Arc<Notify>,
        out: &mut BytesMut,
    ) -> Settled {
        while let Some(pending) = self.pending.front_mut() {
            if let Some(deadline) = pending.waits_until(now, context, signal) {
                // Waiters are not notified when the broker is deposed or isolated, so poll for that.
                return Settled::Until(deadline.min(now + DEPOSED_CHECK_INTERVAL));
            }
            let mut pending = self.pending.pop_front().expect("it is there");
            self.completed += 1;
            // An appended batch may have been truncated since, which also leaves a gap.
            pending.parts.iter().for_each(|part| part.note_gap(&mut self.gaps));
            if pending.parts.iter().any(|part| part.is_sent_away(context)) {
                context.caller.origin.redirect.note_refusal();
            }
            context.requests.answered(ApiKey::Produce, now.since(pending.began));
            if pending.acks == 0 {
                self.unpersisted.extend(pending.unpersisted());
                if pending.parts.iter().any(|p| matches!(p.state, State::Refused(..))) {
                    return Settled::Close;
                }
            } else {
                pending.encode(context, out);
            }
            pending.topics.clear();
            pending.parts.clear();
            self.spare.push(pending);
        }
        Settled::All
    }

    /// Returns the deadline for `acks=0` appends that are not yet persisted, or `None` if there are none. The
    /// connection waits for them so that its next request sees the records, as in Kafka.
    pub(crate) fn wait_for_unpersisted(&mut self, now: Mono, signal: &Arc<Notify>) -> Option<Mono> {
        // Register for every advance, because the partition's sync policy may have changed since the append.
        self.unpersisted.values().for_each(|unpersisted| unpersisted.partition.wait_for_persisted(signal));
        self.unpersisted.retain(|_, Unpersisted { partition, appended, deadline }| {
            now < *deadline && partition.outcome(appended, false).is_none()
        });
        self.unpersisted.values().map(|unpersisted| unpersisted.deadline).min()
    }
}

/// A request may decompress to so many times its size, beside one batch of the largest size. Its core sends heartbeats too.
const EXPANSION_MAX: usize = 16;
/// The first version whose writes add their partitions to the transaction themselves (KIP-890).
const IMPLICIT_FROM: i16 = 12;

/// Maps a verification error to a code that clients of this Produce version know and react to correctly.
fn verification_error_code(code: ErrorCode, version: i16) -> ErrorCode {
    match code {
        ErrorCode::InvalidTxnState if 11 <= version => ErrorCode::TransactionAbortable,
        ErrorCode::ProducerFenced => ErrorCode::InvalidProducerEpoch,
        ErrorCode::ConcurrentTransactions if IMPLICIT_FROM <= version => code,
        // Every client retries the batch on `NOT_ENOUGH_REPLICAS`.
        ErrorCode::ConcurrentTransactions
        | ErrorCode::CoordinatorLoadInProgress
        | ErrorCode::CoordinatorNotAvailable
        | ErrorCode::NotCoordinator => ErrorCode::NotEnoughReplicas,
        code => code,
    }
}

/// Marks an entry that a later one of the same request replaced.
const REPLACED: usize = usize::MAX;

/// Decodes the topics of a request without validating their batches.
#[inline]
fn read_topics<E: Env>(
    decoder: &mut Decoder,
    head: &Head,
    pending: &mut Pending<E>,
) -> Result<(), DecodeError> {
    for at in 0..decoder.count()? {
        let mut topic = Topic { name: BytesMut::new(), id: Uuid::ZERO, parts: 0, same_as: at };
        if head.version < 13 {
            let length = decoder.length(true, decoder.flexible)?.ok_or(DecodeError::Length(-1))?;
            topic.name = decoder.split(length)?;
            str::from_utf8(&topic.name).map_err(|_| DecodeError::Utf8)?;
        } else {
            topic.id = Uuid(decoder.take()?);
        }
        topic.parts = decoder.count()?;
        for _ in 0..topic.parts {
            let index = decoder.i32()?;
            let records = match decoder.length(false, decoder.flexible)? {
                Some(length) => Some(decoder.split(length)?),
                None => None,
            };
            decoder.skip_tags()?;
            pending.parts.push(Part {
                topic: at,
                index: PartitionIndex(index),
                partition: None,
                batch_sequence: None,
                state: State::Read(records),
            });
        }
        decoder.skip_tags()?;
        pending.topics.push(topic);
    }
    pending.wants_epochs = decoder.flag(WANTS_EPOCHS_TAG)?;
    Ok(())
}

/// Returns the error that fails the whole request, if any.
///
/// Kafka inspects the first batch of each partition to see whether the request is transactional. The whole
/// request fails if such a batch is unreadable, if it is transactional but the request has no transactional
/// id, or if transactional batches name different producers.
fn refusal<E: Env>(
    head: &Head,
    pending: &Pending<E>,
    caller: &Caller<'_>,
) -> Option<(ErrorCode, Option<BatchError>)> {
    let (mut has_transaction, mut first) = (false, None);
    for part in &pending.parts {
        let State::Read(Some(records)) = &part.state else { continue };
        match check::first_batch(records) {
            Ok(Some(view)) if view.is_transactional() => {
                // The batch's own flag decides, whatever the request says.
                let is_allowed = |id: &BytesMut| {
                    caller
                        .require(
                            Operation::Write,
                            ResourceType::TransactionalId,
                            &String::from_utf8_lossy(id),
                        )
                        .is_ok()
                };
                if !has_transaction && !head.transactional.as_ref().is_some_and(is_allowed) {
                    return Some((ErrorCode::TransactionalIdAuthorizationFailed, None));
                }
                has_transaction = true;
                let producer = view.producer_id().map(|id| (id, view.producer_epoch()));
                if producer.is_some_and(|producer| *first.get_or_insert(producer) != producer) {
                    let code = ErrorCode::InvalidProducerIdMapping;
                    return Some((code, Some(BatchError::Transaction(code))));
                }
            }
            Err(e) if !has_transaction => return Some((e.code(), Some(e))),
            Ok(_) | Err(_) => {}
        }
    }
    None
}

fn refuse<E: Into<ErrorCode>>(code: E) -> State {
    State::Refused(code.into(), None, -1)
}

/// A summary of batches that failed validation.
pub(crate) struct Refused {
    pub(crate) count: u64,
    /// The partition and error of the first batch, for the log message.
    pub(crate) first: String,
}

impl Refused {
    fn note(refused: &mut Option<Refused>, why: impl FnOnce() -> String) {
        refused.get_or_insert_with(|| Refused { count: 0, first: why() }).count += 1;
    }
}

fn describe<E: Env>(e: &BatchError, partition: &Partition<E>) -> String {
    format!("{}-{}: {e} [{}]", partition.topic, partition.index, e.code())
}

/// Rejects and counts a batch that failed validation.
fn refuse_batch<E: Env>(e: BatchError, partition: &Partition<E>, refused: &mut Option<Refused>) -> State {
    Refused::note(refused, || describe(&e, partition));
    let by_log = !matches!(e, BatchError::TooLarge | BatchError::Corrupt);
    let log_start = if by_log { log_start(partition) } else { -1 };
    State::Refused(e.code(), Some(Reason::batch(e)), log_start)
}

fn log_start<E: Env>(partition: &Partition<E>) -> i64 {
    partition.positions().map_or(-1, |positions| positions.log_start.0)
}

impl<E: Env> Pending<E> {
    /// Returns the deadline of the request's current wait, or `None` if it can be completed. If the request
    /// is past its own timeout and still waits for the local disk, `signal` is notified when more is
    /// persisted.
    fn waits_until(
        &mut self,
        now: Mono,
        context: &ProduceContext<'_, E>,
        signal: &Arc<Notify>,
    ) -> Option<Mono> {
        let (is_late, is_stalled, acks_all) =
            (self.deadline <= now, self.sync_deadline <= now, self.acks == -1);
        let mut deadline = None;
        for part in &mut self.parts {
            let State::Waiting(appended) = &part.state else { continue };
            let partition = part.partition.as_ref().expect("it was appended there");
            match partition.outcome(appended, acks_all) {
                Some(ErrorCode::None) => part.state = State::Persisted(*appended),
                Some(code) => part.state = refuse(code),
                // A request with acks=0 waits for no outcome.
                None if self.acks == 0 => {}
                None if acks_all && context.is_cut_off(partition) => {
                    part.state = refuse(ErrorCode::NotLeaderOrFollower)
                }
                None if is_stalled => part.state = refuse(ErrorCode::RequestTimedOut),
                None if !is_late || !acks_all => {
                    let own = if acks_all { self.deadline } else { self.sync_deadline };
                    deadline = deadline.max(Some(own));
                }
                None if partition.outcome(appended, false).is_some() => {
                    part.state = refuse(ErrorCode::RequestTimedOut);
                }
                None => {
                    partition.wait_for_persisted(signal);
                    deadline = Some(self.sync_deadline);
                }
            }
        }
        deadline
    }

    /// Returns the appended batches that are not yet persisted.
    fn unpersisted(&self) -> impl Iterator<Item = (PartitionId, Unpersisted<E>)> {
        self.parts.iter().filter_map(|part| match (&part.state, &part.partition) {
            (State::Waiting(appended), Some(partition)) => {
                let (partition, deadline) = (partition.clone(), self.sync_deadline);
                Some((partition.id(), Unpersisted { partition, appended: *appended, deadline }))
            }
            _ => None,
        })
    }
}
