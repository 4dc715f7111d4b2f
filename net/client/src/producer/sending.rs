//! How a producer sends: one task for each partition, one batch at a time, until it is stored or its time is over.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use ottla_base::{
    env::{Env, until},
    errors::ErrorCode,
    record::{
        BatchBuilder,
        batch::{attributes, sequence_after},
    },
    types::{Mono, ProducerId},
};
use ottla_net::{
    messages::{
        ApiKey,
        generated::{
            init_producer_id::{InitProducerIdRequest, InitProducerIdResponse},
            produce::{
                ProduceRequest, ProduceResponse,
                request::{PartitionProduceData, TopicProduceData},
                response::PartitionProduceResponse,
            },
        },
    },
    wire::Str,
};

use super::{
    Delivery, Inner,
    queues::{Batch, Identity, is_half_full},
};
use crate::{
    ClientError,
    api::UpTo,
    backoff::{Backoff, end_of_try},
};

/// Whether a try has certainly stored nothing: it never left this process, or was refused before it was appended. A broker that
/// leads no more may have appended it.
fn is_in_no_log(e: &ClientError) -> bool {
    matches!(e, ClientError::Connect(_) | ClientError::Broker(ErrorCode::NotEnoughReplicas, _))
}

/// Whether a broker refused a batch for what one of its records may cause, before it stored anything.
fn may_be_of_one(why: &ClientError) -> bool {
    use ErrorCode::{InvalidRecord, InvalidTimestamp, MessageTooLarge};
    matches!(why, ClientError::Broker(MessageTooLarge | InvalidRecord | InvalidTimestamp, _))
}

/// After how long records that wait are logged, and how often at most.
const LOGGED_AFTER: Duration = Duration::from_secs(10);
const LOGGED_EVERY: Duration = Duration::from_secs(60);

impl<E: Env> Inner<E> {
    /// Sends the batches of one partition, in order, until there are none.
    pub(super) async fn run(self: Arc<Self>, topic: String, partition: i32) {
        let env = self.client.env().clone();
        loop {
            let (ready_at, wake) = {
                let mut state = self.state();
                let hurries_below = state.hurries_below;
                let queue = state.queue(&topic, partition);
                let Some(batch) = queue.batches.front() else {
                    queue.is_running = false;
                    return;
                };
                let is_ready = 1 < queue.batches.len()
                    || is_half_full(&self.config, batch)
                    || batch.number < hurries_below;
                (if is_ready { Mono(0) } else { batch.began + self.config.linger }, queue.wake.clone())
            };
            if env.now() < ready_at {
                until(env.sleep_until(ready_at), wake.notified()).await;
                continue;
            }
            let batch = self.state().queue(&topic, partition).batches.pop_front().expect("it was seen");
            let (number, bytes) = (batch.number, batch.bytes);
            self.settle(&topic, partition, batch).await;
            self.state().unsettled.remove(&number);
            self.room.add_permits(bytes);
            self.settled.notify_waiters();
        }
    }

    /// Sends the records of a batch, and tells their senders what became of them. A batch that is too large or invalid is
    /// sent in halves: a record that is refused takes no others with it.
    async fn settle(&self, topic: &str, partition: i32, mut batch: Batch) {
        let mut parts = vec![batch.builder];
        while let Some(mut records) = parts.pop() {
            let (mut identity, stored_at) = {
                let mut state = self.state();
                let queue = state.queue(topic, partition);
                (queue.identity, queue.stored_at)
            };
            let deadline = batch.began.max(stored_at) + self.config.delivery_timeout;
            let result = self.store(topic, partition, &mut records, &mut identity, deadline).await;
            {
                let mut state = self.state();
                let queue = state.queue(topic, partition);
                queue.identity = identity;
                queue.hindrance = None;
                if result.is_ok() {
                    queue.stored_at = self.client.env().now();
                }
            }
            // An identity that is still good says that no earlier try is in a log.
            let is_in_doubt = self.config.idempotent && identity.id.is_none();
            if result.as_ref().is_err_and(may_be_of_one) && 1 < records.count() && !is_in_doubt {
                let [first, second] = records.halves();
                parts.extend([second, first]);
                continue;
            }
            if let Err(why) = &result {
                self.give_up(topic, why, batch.reports.unheard(records.count() as usize));
                batch.reports.count_in(self.note_failed(records.count() as usize, why));
            }
            batch
                .reports
                .tell(records.count() as usize, &result.map(|offset| Delivery { partition, offset }));
        }
    }

    /// Sends a batch until it is stored, refused, or its time is over; returns its base offset.
    async fn store(
        &self,
        topic: &str,
        partition: i32,
        records: &mut BatchBuilder,
        identity: &mut Identity,
        deadline: Mono,
    ) -> Result<i64, ClientError> {
        let env = self.client.env();
        // Whether the sequence is in doubt, and the last failure that tells the sender of a try that may be in a log.
        let (mut is_in_doubt, mut doubt) = (false, None);
        let (mut last, began) = (ClientError::Timeout, env.now());
        let mut backoff = Backoff::new(self.client.config());
        while env.now() < deadline {
            let end = end_of_try(env, deadline);
            if let Some(within) = &self.within {
                within.is_used();
                if let Some(enlisted) = &within.classic {
                    enlisted
                        .lock()
                        .await
                        .add_partition(within, topic, partition, deadline.since(env.now()))
                        .await?;
                }
                let current = within.producer();
                if identity.id != Some(current) {
                    // A failed batch may be in the log, and the epoch changes only with the abort. Another batch with its sequence
                    // numbers would be acknowledged as its duplicate.
                    let failure = within.failure();
                    ottla_base::planted!("client/reuses-sequence-after-failure": failure = None);
                    failure.map_or(Ok(()), Err)?;
                    *identity = Identity::new(current);
                }
            } else if let Some(successor) = identity.successor {
                *identity = Identity::new(successor);
            }
            if self.config.idempotent && identity.id.is_none() {
                match self.client.before(end, self.new_identity()).await {
                    Ok(id) => *identity = Identity::new(id),
                    Err(e) if e.is_retriable() => {
                        self.note_hindrance(topic, partition, &e, began);
                        last = e;
                        backoff.wait(env, deadline).await;
                        continue;
                    }
                    Err(e) => return Err(e),
                }
            }
            if self.config.idempotent {
                records.producer = identity.id;
                records.flags = if self.within.is_some() { attributes::TRANSACTIONAL } else { 0 };
                records.base_sequence = identity.next_sequence;
            }
            let leadership = self.client.leadership(topic, partition);
            match self.send_batch(topic, partition, records.build(), end).await {
                Ok(base) => {
                    identity.next_sequence = sequence_after(identity.next_sequence, records.count());
                    return Ok(base);
                }
                Err(e) if e.is_retriable() => {
                    env.remark(format_args!("{topic}-{partition}: sends a batch again: {e}"));
                    is_in_doubt |= !is_in_no_log(&e);
                    if e.may_be_stored() {
                        doubt = Some(e.clone());
                    }
                    self.note_hindrance(topic, partition, &e, began);
                    last = e;
                    let has_new_leader = self.client.has_new_leader(topic, partition, leadership);
                    if until(env.sleep_until(deadline), has_new_leader).await != Some(true) {
                        backoff.wait(env, deadline).await;
                    }
                }
                Err(e) => {
                    if matches!(e, ClientError::Broker(ErrorCode::InvalidProducerEpoch, _)) {
                        // Somebody else uses this producer id, and has fenced the earlier tries.
                        *identity = Identity::default();
                    } else if is_in_doubt || !may_be_of_one(&e) {
                        // Otherwise nothing of this batch is in a log, and the sequence goes on.
                        identity.end_epoch();
                    }
                    // A transaction needs the code, and none of its records counts after a failure.
                    return Err(doubt.filter(|_| self.within.is_none()).unwrap_or(e));
                }
            }
        }
        if is_in_doubt {
            identity.end_epoch();
        }
        // A later failure must not say that nothing was stored.
        Err(doubt.filter(|_| self.within.is_none() || is_in_no_log(&last)).unwrap_or(last))
    }

    /// Notes a failure of a batch that has been tried since `began`, and is tried again.
    fn note_hindrance(&self, topic: &str, partition: i32, why: &ClientError, began: Mono) {
        self.client.note_retry(why);
        let (now, mut state) = (self.client.env().now(), self.state());
        state.queue(topic, partition).hindrance = Some(why.clone());
        if began + LOGGED_AFTER <= now && state.quiet_until <= now {
            state.quiet_until = now + LOGGED_EVERY;
            drop(state);
            tracing::warn!(
                "records for {topic}-{partition} have waited for {} s: {why}",
                now.since(began).as_secs()
            );
        }
    }

    /// Notes that records are not stored. Of `unheard` of them nobody holds a receipt, so only the log can tell.
    pub(super) fn give_up(&self, topic: &str, why: &ClientError, unheard: usize) {
        match &self.within {
            Some(within) => within.fails(why),
            None if 0 < unheard => {
                tracing::warn!(
                    "{unheard} records for {topic} failed, and their receipts are not being awaited: {why}"
                );
            }
            None => {}
        }
    }

    async fn new_identity(&self) -> Result<(ProducerId, i16), ClientError> {
        let request = InitProducerIdRequest {
            transactional_id: None,
            transaction_timeout_ms: 60_000,
            ..Default::default()
        };
        let response: InitProducerIdResponse =
            self.client.ask_any(UpTo::latest(ApiKey::InitProducerId), &request).await?;
        let why = Str::from_static(
            "no controller is available to allocate producer ids: check that a majority of the controllers \
             is up",
        );
        let is_loading = ErrorCode::from_code(response.error_code) == ErrorCode::CoordinatorLoadInProgress;
        crate::check(response.error_code, is_loading.then_some(&why))?;
        Ok((ProducerId(response.producer_id), response.producer_epoch))
    }

    /// Sends a batch once, and waits beyond `end` only while its bytes or those of others move.
    async fn send_batch(
        &self,
        topic: &str,
        partition: i32,
        records: Bytes,
        end: Mono,
    ) -> Result<i64, ClientError> {
        let (connection, info) = self.client.before(end, self.client.leader(topic, partition)).await?;
        let silence = self.client.config().request_timeout;
        let data = PartitionProduceData { index: partition, records: Some(records) };
        let topic_data =
            TopicProduceData { name: Str::from(topic), topic_id: info.id, partition_data: vec![data] };
        let request = ProduceRequest {
            transactional_id: self.within.as_ref().map(|within| Str::from(within.id.as_str())),
            acks: self.config.acks,
            timeout_ms: self.client.config().request_timeout.as_millis() as i32,
            topic_data: vec![topic_data],
            ..Default::default()
        };
        let mut version = connection.version(ApiKey::Produce)?;
        if self.within.as_ref().is_some_and(|within| within.classic.is_some()) {
            version = version.min(crate::transactional_id::classic::PRODUCE_VERSION);
        }
        if self.config.acks == 0 {
            connection.post(ApiKey::Produce, version, &request, false)?;
            // Until then the records count as buffered: a broker that reads nothing holds up the producer, not its memory.
            let Some(written) =
                connection.wait(end.min(self.client.env().now() + silence), connection.written()).await
            else {
                connection.close();
                return Err(ClientError::Timeout);
            };
            return written.map(|()| -1);
        }
        // On a slow link a batch waits behind those of other partitions: their answers show that it is on its way.
        let within = silence.max(self.config.delivery_timeout);
        let answer = connection.call_while_heard((ApiKey::Produce, version), &request, silence, within);
        let response: ProduceResponse =
            until(connection.rest_after(end), answer).await.ok_or(ClientError::Timeout)??;
        connection.throttled(response.throttle_time_ms);
        let answer: &PartitionProduceResponse = response
            .responses
            .first()
            .and_then(|t| t.partition_responses.first())
            .ok_or(ClientError::Decode)?;
        let told = (answer.current_leader.leader_id, answer.current_leader.leader_epoch);
        if let Some(at) = response.node_endpoints.iter().find(|node| node.node_id == told.0) {
            self.client.told_leader(topic, partition, told.0, told.1, format!("{}:{}", at.host, at.port));
        }
        // A record's own error says more than that of its batch.
        let of_record = answer.record_errors.iter().find_map(|e| e.batch_index_error_message.as_ref());
        crate::check(answer.error_code, of_record.or(answer.error_message.as_ref()))?;
        Ok(answer.base_offset)
    }
}
