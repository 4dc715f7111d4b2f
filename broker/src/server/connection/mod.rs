//! One connection: frames in, answers out, in order.
//!
//! Produce requests are pipelined: later ones are appended while earlier ones wait for the disk. Any other
//! request is handled when everything before it was answered, or is kept where acks=0 asks for no answer, as in
//! Kafka. Answers are sent together at the end of a drain. A client that does not read its answers is not read
//! either.
//!
//! Records with `acks=0` are appended although their producer has left, unless they were sent behind a fetch or a join that waits.

mod session;
mod throttling;

use std::{
    future::{Future, poll_fn},
    io,
    pin::pin,
    sync::{Arc, atomic::Ordering},
    task::Poll,
    time::Duration,
};

use bytes::{Bytes, BytesMut};
use ottla_core::{
    env::{Chunk, Env, OutQueue, Stream, net::is_gone, until},
    limits::{
        CONNECTION_RUN_MAX_MS, FRAME_RATE_MIN_BYTES_PER_S, FRAME_RATE_WINDOW_MS, PRODUCE_IN_FLIGHT_MAX,
        RECEIVE_LOW_WATER_MAX_MS, REPLY_BYTES_MAX, WRITE_STALL_MAX_MS,
    },
    quota::QuotaKind,
    types::Mono,
};
use ottla_net::{
    header::{RequestHeader, is_flexible, peek},
    messages::ApiKey,
    receive::ReceiveBuffer,
    wire::{Reader, Str},
};
use ottla_security::tls::{ClientCertificate, Transport};
use tokio::sync::Notify;

use super::{
    authentication::Established,
    sasl::{Dialog, Session},
};
use crate::{
    broker::Broker,
    common::{
        metrics::Refusal,
        peers::NODE_CLIENTS,
        timing::{Stopwatch, Timed},
        topology::ListenerType,
    },
    handlers::{
        apis::{Api, PRODUCE},
        caller::Caller,
        produce::{Produce, ProduceContext, Refused, Settled},
        request::{Attachment, Close, Origin, Reply},
    },
    storage::partition::Partition,
};

/// After so long without a request, a connection's buffer shrinks.
const SHRINK_AFTER: Duration = Duration::from_secs(5);

/// A connection and what it is in the middle of.
pub(crate) struct Connection<E: Env, S: Stream> {
    pub(crate) broker: Arc<Broker<E>>,
    stream: Transport<S>,
    /// The SASL session, and its renewal while one is in progress.
    session: Option<Session>,
    renewal: Option<Box<Dialog>>,
    certificate: Option<Box<ClientCertificate>>,
    /// The quotas of Produce and Fetch, by API key, until the connection has first waited for them.
    unchecked_quotas: [Option<QuotaKind>; 2],
    /// Where it comes from.
    pub(crate) origin: Origin,
    received: ReceiveBuffer,
    /// Answers that were written and not sent.
    reply: Reply<E>,
    queue: OutQueue<E::Region>,
    /// The partitions of the regions that are sent, in their order.
    sources: Vec<Arc<Partition<E>>>,
    produce: Produce<E>,
    /// Told by partitions when what it waits for has come.
    pub(crate) signal: Arc<Notify>,
    /// When the incomplete frame at the front began to arrive.
    frame_began: Option<Mono>,
    /// Since when each part of that frame wakes, because it takes long.
    frame_slow: Option<Mono>,
    /// After so long without a request the broker closes it.
    idle_max: Duration,
    /// Since when it has had its core without waiting for anything.
    runs_since: Mono,
    /// The limit was reached before, and no request has shown yet that the peer is a node.
    is_extra: bool,
    /// The connection is beyond the limit, and stays open for as long as the peer passes as a node.
    is_kept_as_node: bool,
    /// `request_percentage` does not apply, because the peer passes as a node.
    is_time_exempt: bool,
    watch: Stopwatch,
    /// The number of the produce request that is timed.
    timed_produce: usize,
    /// The client's id, where requests are traced.
    client: Option<Box<str>>,
}

/// How long a connection beyond the limit may be idle.
const EXTRA_IDLE_MAX: Duration = Duration::from_secs(5);
/// The bytes of a frame in which the client's name stands, unless it is a strange one.
const HEADER_BYTES_MAX: usize = 256;

/// The client's id in a request's header.
fn client_of(frame: &[u8], api: &Api, version: i16) -> Option<Str> {
    let begin = Bytes::copy_from_slice(&frame[..frame.len().min(HEADER_BYTES_MAX)]);
    RequestHeader::decode(&mut Reader::new(begin, false), is_flexible(api.key, version)).ok()?.client_id
}

fn context<'a, E: Env>(broker: &'a Broker<E>, origin: &'a Origin) -> ProduceContext<'a, E> {
    let is_deposed = broker.channel.reach.is_deposed();
    let (replicas, requests) = (&*broker.replicas, &broker.metrics.requests);
    ProduceContext {
        replicas,
        requests,
        schema_ids: &broker.schema_ids,
        listener: &origin.listener,
        is_deposed,
        isolation: &broker.channel.isolation,
        caller: Caller::new(broker, origin, PRODUCE.key),
    }
}

impl<E: Env, S: Stream<Region = E::Region>> Connection<E, S> {
    pub(super) fn new(
        broker: Arc<Broker<E>>,
        established: Established<S>,
        mut origin: Origin,
        is_extra: bool,
    ) -> Self {
        let (limits, runs_since) = (&broker.settings.latest().connections, broker.env.now());
        let mut received = ReceiveBuffer::new(limits.frame_max_bytes);
        received.prefill(&established.received);
        origin.connection = broker.connections.next_id();
        let tls = broker.security.listener(&origin.listener).and_then(|listener| listener.tls.as_ref());
        let certificate = tls.and_then(|tls| ClientCertificate::of(&established.stream, tls)).map(Box::new);
        Connection {
            broker,
            certificate,
            stream: established.stream,
            session: established.session,
            renewal: None,
            unchecked_quotas: [None; 2],
            origin,
            received,
            reply: Reply::default(),
            queue: OutQueue::default(),
            sources: Vec::new(),
            produce: Produce::new(),
            signal: Arc::new(Notify::new()),
            frame_began: None,
            frame_slow: None,
            idle_max: if is_extra { EXTRA_IDLE_MAX } else { limits.idle_max },
            runs_since,
            is_extra,
            is_kept_as_node: false,
            is_time_exempt: false,
            watch: Stopwatch::default(),
            timed_produce: 0,
            client: None,
        }
    }

    /// Lets a connection beyond the limit go on if it is a node's, or asks what helps an operator.
    fn check_extra(&mut self, frame: &[u8], key: i16) -> Result<(), Close> {
        let refused = Close::Refused(Refusal::TooManyConnections);
        let Some(api) = Api::of(key) else { return Err(refused) };
        if self.passes_as_node(frame) {
            (self.is_extra, self.is_kept_as_node) = (false, true);
            self.idle_max = self.broker.settings.latest().connections.idle_max;
            self.broker.connections.keep_extra();
        } else if !api.is_for_upkeep() {
            return Err(refused);
        }
        Ok(())
    }

    /// Serves until either side ends it; says whether it was beyond the limit still.
    pub(crate) async fn run(&mut self) -> bool {
        let close = loop {
            if let Err(close) = self.metered_turn().await {
                break close;
            }
            self.give_way().await;
        };
        // The client takes the close as the end of its `acks=0` request, and expects to see the records that were accepted.
        while matches!(close, Close::Refused(Refusal::Unacknowledged))
            && let Some(deadline) = self.produce.wait_for_unpersisted(self.broker.env.now(), &self.signal)
        {
            until(self.broker.env.sleep_until(deadline), self.signal.notified()).await;
        }
        let host = &self.origin.host;
        match close {
            Close::Gone(e) => tracing::debug!(host, "connection ended: {e}"),
            Close::Refused(refusal) => self.broker.refuse(host, refusal),
            Close::Done => {}
        }
        self.broker.queues.disconnect(self.origin.connection);
        if let Some(node) = self.origin.broker() {
            self.broker.quorum.controller.lost_broker(node, self.origin.connection);
        }
        self.is_extra
    }

    /// One drain: all whole frames, then their answers, then waiting for more.
    async fn turn(&mut self) -> Result<(), Close> {
        self.take_frames().await?;
        self.append();
        let settled = self.settle()?;
        self.send().await?;
        if self.broker.stopping.is_cancelled() && settled == Settled::All {
            return Err(Close::Done);
        }
        // A frame that was not taken because too much was in flight may have nothing to wait for by now.
        if self.received.has_frame() && self.produce.in_flight() < PRODUCE_IN_FLIGHT_MAX {
            return Ok(());
        }
        self.wait(settled).await
    }

    /// Lets others have the core if this connection has had it for long: where bytes arrive as fast as they are handled it
    /// never waits, and votes and heartbeats are served by the same cores.
    async fn give_way(&mut self) {
        let env = &self.broker.env;
        if Duration::from_millis(CONNECTION_RUN_MAX_MS) <= env.now().since(self.runs_since) {
            env.yield_now().await;
            self.runs_since = env.now();
        }
    }

    async fn take_frames(&mut self) -> Result<(), Close> {
        // Frames that are taken without a wait in between share one reading of the clocks.
        let mut clocks = None;
        while self.produce.in_flight() < PRODUCE_IN_FLIGHT_MAX && self.reply.out.len() < REPLY_BYTES_MAX {
            let Some(frame) = self.received.take_frame()? else { break };
            (self.frame_began, self.frame_slow) = (None, None);
            let renews = self.is_renewal(&frame);
            if !matches!(renews, Ok(false)) {
                clocks = None;
                self.finish_produce().await?;
                self.send().await.and(renews)?;
                Box::pin(self.renew(frame)).await?;
                continue;
            }
            let (key, version, correlation_id) =
                peek(&frame).ok_or(Close::Refused(Refusal::FrameTooShort))?;
            if self.origin.listener_type != ListenerType::Controllers && !Api::is_sent_by_nodes(key) {
                self.origin.note_client();
            }
            if self.broker.format_wait.is_restricting()
                && self.origin.listener_type != ListenerType::Controllers
                && !Api::of(key).is_some_and(Api::is_for_upgrade)
            {
                return Err(Close::Done);
            }
            if self.is_extra {
                self.check_extra(&frame, key)?;
            } else if self.is_kept_as_node && self.origin.is_client() {
                return Err(Close::Refused(Refusal::TooManyConnections));
            }
            if self.client.is_none() && self.broker.metrics.requests.tracer.get().is_some() {
                let client = Api::of(key).and_then(|api| client_of(&frame, api, version));
                self.client = Some(client.as_deref().unwrap_or_default().into());
            }
            let has_new_meters = self.update_meters(&frame);
            if let Some(delay) = self.inherited_delay(key) {
                clocks = None;
                Box::pin(self.mute(delay, key == PRODUCE.key as i16)).await?;
            }
            if PRODUCE.decodes(key, version) && self.origin.listener_type != ListenerType::Controllers {
                let env = &self.broker.env;
                let (wall, now) = *clocks.get_or_insert_with(|| (self.broker.clock.wall(env), env.now()));
                let throttle_ms =
                    self.origin.meters.throttle_ms(QuotaKind::Produce, frame.len() as f64, || now);
                self.reply.throttle_ms = throttle_ms;
                if self.watch.begin(ApiKey::Produce, correlation_id, throttle_ms, now) {
                    self.timed_produce = self.produce.completed() + self.produce.in_flight();
                }
                let taken =
                    self.produce.read(frame, throttle_ms, &context(&self.broker, &self.origin), wall, now);
                taken.map_err(|_| Close::Refused(Refusal::Undecodable))?;
                if self.produce.awaits_schema_ids() {
                    clocks = None;
                    Box::pin(self.look_up_schema_ids()).await;
                }
                if let Some((speaker, partitions, adds)) = self.produce.pending_verification() {
                    clocks = None;
                    // Those before it need not wait.
                    self.append();
                    // Boxed, or each idle connection would have room for it.
                    let admitted =
                        Box::pin(self.broker.transactions.verify_or_add(&speaker, &partitions, adds)).await;
                    self.produce.apply_verification(&admitted);
                    // The producer's next request must find its transaction open.
                    self.append();
                }
            } else {
                clocks = None;
                self.finish_produce().await?;
                self.handle_alone(frame).await?;
                self.give_way().await;
            }
            if let ms @ 1.. = std::mem::take(&mut self.reply.throttle_ms) {
                clocks = None;
                Box::pin(self.mute(Duration::from_millis(ms as u64), false)).await?;
            }
            if has_new_meters {
                // Request time is metered from the next turn on.
                break;
            }
        }
        Ok(())
    }

    /// Decides about the batches of the last request whose schema ids were not known. No later request is read meanwhile, so
    /// a producer's batches stay in order.
    async fn look_up_schema_ids(&mut self) {
        // Those before it need not wait.
        self.append();
        let lookup = self.broker.schema_ids.look_up().await;
        let env = &self.broker.env;
        let (wall, now) = (self.broker.clock.wall(env), env.now());
        self.produce.apply_lookup(&lookup, &context(&self.broker, &self.origin), wall, now);
    }

    /// Appends the drain and answers everything before anything else is handled.
    async fn finish_produce(&mut self) -> Result<(), Close> {
        self.append();
        while let Settled::Until(deadline) = self.settle()? {
            self.send().await?;
            until(self.broker.env.sleep_until(deadline), self.signal.notified()).await;
        }
        while let Some(deadline) = self.produce.wait_for_unpersisted(self.broker.env.now(), &self.signal) {
            self.send().await?;
            until(self.broker.env.sleep_until(deadline), self.signal.notified()).await;
        }
        Ok(())
    }

    /// Handles one request to its end. Meanwhile the peer may only fill the buffer, or leave.
    async fn handle_alone(&mut self, frame: BytesMut) -> Result<(), Close> {
        self.send().await?;
        let broker = self.broker.clone();
        let received = &mut self.received;
        self.origin.has_more.store(!received.is_empty(), Ordering::Relaxed);
        let (stream, origin, signal) = (&self.stream, &self.origin, &self.signal);
        let asked = peek(&frame).and_then(|(key, _, correlation_id)| Some((Api::of(key)?, correlation_id)));
        let waits = asked.is_some_and(|(api, _)| api.only_waits);
        let is_timed = asked.is_some_and(|(api, id)| {
            self.watch.begin(
                api.key,
                id,
                origin.meters.throttle_ms(QuotaKind::Request, 0.0, || broker.env.now()),
                broker.env.now(),
            )
        });
        if origin.listener_type == ListenerType::Controllers {
            broker.quorum.counts.requests.inc();
            broker.quorum.counts.incoming_bytes.inc_by(frame.len() as u64);
        }
        let (mut worked, arrived) = (Duration::ZERO, &mut self.watch.arrived);
        let mut reply = std::mem::take(&mut self.reply);
        let mut has_waited = false;
        let result = {
            let mut handled = pin!(broker.handle(frame.freeze(), &self.origin, &self.signal, &mut reply));
            let mut watch = pin!(async {
                loop {
                    match received.receive_ahead(stream).await {
                        Ok(0) => return io::ErrorKind::UnexpectedEof.into(),
                        Ok(_) if !origin.has_more.swap(true, Ordering::Relaxed) => {
                            *arrived = broker.env.now();
                            signal.notify_one();
                        }
                        Ok(_) => {}
                        Err(e) => return e,
                    }
                }
            });
            // Only waiting may be given up half-way. A change that was begun goes on to its end though nobody
            // waits for the answer: its records may be in the log already.
            let mut gone = None;
            let has_waited = &mut has_waited;
            poll_fn(|cx| {
                let began = is_timed.then(|| broker.env.now());
                let polled = handled.as_mut().poll(cx);
                worked += began.map_or(Duration::ZERO, |began| broker.env.now().since(began));
                if polled.is_ready() {
                    return polled;
                }
                if gone.is_none()
                    && let Poll::Ready(e) = watch.as_mut().poll(cx)
                {
                    gone = Some(e);
                }
                *has_waited = true;
                match gone.take_if(|_| waits) {
                    Some(e) => Poll::Ready(Err(Close::Gone(e))),
                    None => Poll::Pending,
                }
            })
            .await
        };
        if has_waited {
            self.runs_since = broker.env.now();
        }
        self.reply = reply;
        // Where the peer has left, the next read finds the end again: records with acks=0 may lie before it.
        result?;
        if is_timed {
            self.watch.worked(worked);
            self.watch.answered(broker.env.now());
        }
        if self.origin.listener_type == ListenerType::Controllers {
            broker.quorum.counts.responses.inc();
            broker.quorum.counts.outgoing_bytes.inc_by(self.reply.out.len() as u64);
        }
        self.send().await
    }

    /// Appends the drain.
    fn append(&mut self) {
        if 0 < self.produce.in_flight() {
            self.produce.append(self.broker.env.wall(), &self.signal);
            self.watch.appended(|| self.broker.env.now());
            if let Some(Refused { count, first }) = self.produce.take_refused() {
                let (metrics, host) = (&self.broker.metrics, &*self.origin.host);
                metrics.refused(Refusal::Batch, count);
                if metrics.may_log(host, self.broker.env.now()) {
                    tracing::warn!(host, "refused a batch: {first}");
                }
            }
        }
    }

    /// Answers what is done.
    fn settle(&mut self) -> Result<Settled, Close> {
        if self.produce.in_flight() == 0 {
            return Ok(Settled::All);
        }
        let context = context(&self.broker, &self.origin);
        let now = self.broker.env.now();
        let settled = self.produce.acknowledge(now, &context, &self.signal, &mut self.reply.out);
        if self.timed_produce < self.produce.completed() {
            self.watch.answered(now);
        }
        match settled {
            Settled::Close => Err(Close::Refused(Refusal::Unacknowledged)),
            settled => Ok(settled),
        }
    }

    /// Sends what was written; a peer that reads nothing for too long is given up.
    async fn send(&mut self) -> Result<(), Close> {
        let Reply { out, attachments, .. } = &mut self.reply;
        if out.is_empty() {
            self.note_sent();
            return Ok(());
        }
        let mut sent = 0;
        for (at, attachment) in attachments.drain(..) {
            self.queue.push(Chunk::Bytes(out.split_to(at - sent).freeze()));
            match attachment {
                Attachment::File(region, partition) => {
                    self.sources.push(partition);
                    self.queue.push(Chunk::Region(region));
                }
                Attachment::Memory(bytes) => self.queue.push(Chunk::Bytes(bytes)),
            }
            sent = at;
        }
        self.queue.push(Chunk::Bytes(out.split().freeze()));
        loop {
            let before = self.queue.bytes();
            // Made only when the socket is full.
            let stall = async { self.broker.env.sleep(Duration::from_millis(WRITE_STALL_MAX_MS)).await };
            match until(stall, self.stream.send(&mut self.queue)).await {
                Some(Ok(())) => {
                    self.note_sent();
                    self.sources.clear();
                    return Ok(());
                }
                Some(Err(e)) => {
                    let unsent =
                        self.queue.chunks().filter(|chunk| matches!(chunk, Chunk::Region(_))).count();
                    // The peer has left, but the kernel may still hold its records with acks=0. While a region is sent, the
                    // error may come from the file.
                    if unsent == 0
                        && matches!(e.kind(), io::ErrorKind::BrokenPipe | io::ErrorKind::ConnectionReset)
                    {
                        self.queue = OutQueue::default();
                        self.sources.clear();
                        return Ok(());
                    }
                    if !is_gone(&e)
                        && let Some(partition) = self.sources.iter().rev().take(unsent).next_back()
                    {
                        partition.cannot_send(&e);
                    }
                    return Err(Close::Gone(e));
                }
                None if self.queue.bytes() == before => {
                    return Err(Close::Refused(Refusal::Unread));
                }
                None => {}
            }
        }
    }

    /// Counts the timed request once its response has left.
    fn note_sent(&mut self) {
        let Some(timed) = self.watch.sent(|| self.broker.env.now()) else { return };
        let requests = &self.broker.metrics.requests;
        requests.timed(&timed);
        let client = self.client.as_deref().filter(|client| !NODE_CLIENTS.contains(client));
        if let (Some(trace), Some(client)) = (requests.tracer.get(), client) {
            trace(&Timed { client, host: &self.origin.host, ..timed });
        }
    }

    /// Waits for bytes, for the disk, or for a deadline.
    async fn wait(&mut self, settled: Settled) -> Result<(), Close> {
        let muted = PRODUCE_IN_FLIGHT_MAX <= self.produce.in_flight();
        let mut room = if muted { None } else { Some(self.received.make_room()?) };
        let now = self.broker.env.now();
        let idle = self.idle_max;
        let large = self.received.is_idle_and_large();
        let alarm = match settled {
            Settled::Until(deadline) => deadline,
            _ if !self.received.is_empty() => {
                let due = self.frame_due(now)?;
                if let (Some(_), Some(room)) = (self.frame_slow, &mut room) {
                    room.low_water = 1;
                }
                due
            }
            _ if large => now + SHRINK_AFTER.min(idle),
            _ => now + idle,
        };
        let mut has_waited = false;
        let woken = {
            let (stream, received, signal, stopping) =
                (&self.stream, &mut self.received, &self.signal, &self.broker.stopping);
            let mut arrived = pin!(async {
                match room {
                    Some(room) => received.receive(stream, room).await,
                    None => std::future::pending().await,
                }
            });
            let mut told = pin!(signal.notified());
            let mut stop = pin!(stopping.cancelled());
            let stopped = stopping.is_cancelled();
            let has_waited = &mut has_waited;
            let event = poll_fn(move |cx| {
                if let Poll::Ready(result) = arrived.as_mut().poll(cx) {
                    return Poll::Ready(Some(result));
                }
                let woken =
                    told.as_mut().poll(cx).is_ready() || !stopped && stop.as_mut().poll(cx).is_ready();
                *has_waited |= !woken;
                if woken { Poll::Ready(None) } else { Poll::Pending }
            });
            until(self.broker.env.sleep_until(alarm), event).await
        };
        if has_waited {
            self.runs_since = self.broker.env.now();
        }
        match woken {
            Some(Some(Ok(0))) => Err(Close::Done),
            Some(Some(Err(e))) => Err(Close::Gone(e)),
            Some(Some(Ok(_))) => {
                self.watch.arrived = now.max(self.runs_since);
                Ok(())
            }
            Some(None) => Ok(()),
            None => self.alarm(settled, large, idle),
        }
    }

    fn alarm(&mut self, settled: Settled, large: bool, idle: Duration) -> Result<(), Close> {
        if matches!(settled, Settled::Until(_)) {
            return Ok(());
        }
        if !self.received.is_empty() {
            return self.frame_due(self.broker.env.now()).map(|_| ());
        }
        if large && SHRINK_AFTER < idle {
            self.received.shrink();
            self.reply = Reply::default();
            return Ok(());
        }
        Err(Close::Done)
    }

    /// When more of the incomplete frame must have arrived: since it began, so many bytes each second, averaged
    /// over a window. A byte now and then moves nothing. A frame that takes long is judged once each part of it has
    /// woken for a while: until then some of what has arrived was not looked at.
    fn frame_due(&mut self, now: Mono) -> Result<Mono, Close> {
        let patience = Duration::from_millis(RECEIVE_LOW_WATER_MAX_MS);
        let began = *self.frame_began.get_or_insert(now);
        if now < began + patience {
            return Ok(began + patience);
        }
        let slow = *self.frame_slow.get_or_insert(now);
        let paid = Duration::from_secs(1 + self.received.len() as u64 / FRAME_RATE_MIN_BYTES_PER_S);
        let due = began + paid.max(Duration::from_millis(FRAME_RATE_WINDOW_MS));
        let due = due.max(slow + patience);
        if now < due { Ok(due) } else { Err(Close::Refused(Refusal::TooSlow)) }
    }
}
