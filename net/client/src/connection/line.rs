//! The two tasks that carry the bytes of a connection, and the state that they share with it.

use std::{
    collections::BTreeMap,
    io,
    sync::{
        Arc, Mutex, MutexGuard, OnceLock, Weak,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use bytes::{Bytes, BytesMut};
use ottla_base::{
    env::{Chunk, Env, Network, OutQueue, Stream, until},
    limits::{ANSWER_SIZE_MAX_BYTES, RECEIVE_LOW_WATER_MAX_MS},
    types::Mono,
};
use ottla_net::{frame::BadLength, messages::ApiKey, receive::ReceiveBuffer};
use ottla_security::tls::Transport;
use tokio::sync::{Notify, oneshot};

use crate::{
    ClientConfig, ClientError, Inner,
    security::{Security, tls_error},
};

/// The state that a connection shares with the tasks that send and receive.
pub(super) struct Line<E: Env> {
    pub(super) env: E,
    pub(super) config: ClientConfig,
    pub(super) security: Security,
    pub(super) address: String,
    pub(super) client: OnceLock<Weak<Inner<E>>>,
    pub(super) versions: Mutex<BTreeMap<i16, (i16, i16)>>,
    /// The cluster's features and their levels (KIP-584).
    pub(super) features: Mutex<BTreeMap<String, i16>>,
    pub(super) state: Mutex<State>,
    /// When bytes arrived last, in nanoseconds of [`Mono`].
    pub(super) arrived_at: AtomicU64,
    /// Bytes wait to be sent, or the connection was closed.
    pub(super) wake: Notify,
    closed: Notify,
    /// Some bytes were sent, or the connection was closed.
    pub(super) sent: Notify,
}

#[derive(Default)]
pub(super) struct State {
    pub(super) next_id: i32,
    pub(super) out: BytesMut,
    /// How many bytes were ever given to be sent, how many of them the network has taken, and when it took the last.
    pub(super) given: u64,
    pub(super) taken: u64,
    pub(super) taken_at: Mono,
    pub(super) waiting: BTreeMap<i32, oneshot::Sender<Bytes>>,
    /// Since when the broker owes the next answer, if it owes one.
    pub(super) owes_since: Mono,
    /// The broker enforces a quota and reads no request before this time.
    pub(super) throttled_until: Mono,
    /// A task asks other brokers about this one.
    pub(super) is_watched: bool,
    /// The last handle was dropped: the connection is closed once all answers have come.
    pub(super) is_left: bool,
    /// Once everything was sent, the connection is closed.
    is_finishing: bool,
    pub(super) is_closed: bool,
    /// The number of responses so far.
    pub(super) responses: u64,
    /// When the SASL session has to be renewed.
    pub(super) renew_at: Option<Mono>,
    /// Why TLS has ended the connection. With TLS 1.3, a client learns only after the handshake that its certificate is refused.
    pub(super) refusal: Option<ClientError>,
}

impl State {
    /// The correlation id of a new request.
    pub(super) fn next_id(&mut self) -> Result<i32, ClientError> {
        if self.is_closed {
            return Err(ClientError::Disconnected);
        }
        let id = self.next_id;
        self.next_id = id.wrapping_add(1) & i32::MAX;
        Ok(id)
    }
}

/// The network is given so many bytes at once: whoever waits for an answer sees that a slow link takes them.
const SENT_AT_ONCE_BYTES: usize = 128 * 1024;
/// The first two bytes of the alert with which a TLS server answers plaintext.
const TLS_ALERT: i32 = 0x1503;

pub(super) type StreamOf<E> = Transport<<<E as Env>::Network as Network>::Stream>;

impl<E: Env> Line<E> {
    /// Starts the tasks that send and receive on a stream.
    pub(super) fn start(
        env: &E,
        address: &str,
        config: &ClientConfig,
        security: &Security,
        stream: Arc<StreamOf<E>>,
    ) -> Arc<Line<E>> {
        let state = State { taken_at: env.now(), ..State::default() };
        let line = Arc::new(Line {
            env: env.clone(),
            config: config.clone(),
            security: security.clone(),
            address: address.to_owned(),
            client: OnceLock::new(),
            versions: Mutex::default(),
            features: Mutex::default(),
            state: Mutex::new(state),
            arrived_at: AtomicU64::new(0),
            wake: Notify::new(),
            closed: Notify::new(),
            sent: Notify::new(),
        });
        env.spawn("client-send", line.clone().send_loop(stream.clone()));
        env.spawn("client-receive", line.clone().receive_loop(stream));
        line
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect(crate::NO_PANIC)
    }

    pub(super) fn version(&self, key: ApiKey) -> Result<i16, ClientError> {
        let ours = key.spec().versions;
        let theirs = self.versions.lock().expect(crate::NO_PANIC).get(&(key as i16)).copied();
        let unsupported = || ClientError::Unsupported(key);
        let (min, max) = theirs.ok_or_else(unsupported)?;
        let version = max.min(ours.1);
        if version < min || version < ours.0 { Err(unsupported()) } else { Ok(version) }
    }

    fn refuse(&self, why: Option<ClientError>) {
        self.state().refusal = why;
        self.close();
    }

    fn is_closed(&self) -> bool {
        self.state().is_closed
    }

    pub(super) fn close(&self) {
        let mut state = self.state();
        state.is_closed = true;
        // Callers that wait for an answer learn of the end when their senders are dropped.
        state.waiting.clear();
        self.wake.notify_one();
        self.closed.notify_one();
        self.sent.notify_waiters();
    }

    pub(super) fn finish(&self) {
        self.state().is_finishing = true;
        self.wake.notify_one();
    }

    async fn send_loop(self: Arc<Self>, stream: Arc<StreamOf<E>>) {
        let mut queue = OutQueue::default();
        // The bytes up to the next end of a request at which the session may be renewed.
        let mut unsent = 0;
        loop {
            let is_due = |state: &State| {
                !state.out.is_empty() && state.renew_at.is_some_and(|at| at <= self.env.now())
            };
            if unsent == 0
                && is_due(&self.state())
                && let Err(e) = Box::pin(self.authenticate(&stream)).await
            {
                tracing::debug!("re-authentication failed: {e}");
                return self.close();
            }
            let (out, is_closed) = {
                let mut state = self.state();
                if unsent == 0 || state.renew_at.is_none() {
                    unsent = state.out.len();
                }
                let part = unsent.min(SENT_AT_ONCE_BYTES);
                unsent -= part;
                let out = state.out.split_to(part).freeze();
                let is_finished = state.is_finishing && out.is_empty();
                (out, state.is_closed || is_finished)
            };
            if is_closed {
                return self.close();
            }
            if out.is_empty() {
                self.wake.notified().await;
                continue;
            }
            let bytes = out.len() as u64;
            queue.push(Chunk::Bytes(out));
            let closed = self.closed.notified();
            if !matches!(until(closed, stream.send(&mut queue)).await, Some(Ok(()))) {
                if self.security.tls().is_some() {
                    // Let the receiving task read the alert that says why.
                    until(self.env.sleep(Duration::from_millis(100)), self.sent.notified()).await;
                }
                return self.close();
            }
            {
                let mut state = self.state();
                (state.taken, state.taken_at) = (state.taken + bytes, self.env.now());
            }
            self.sent.notify_waiters();
        }
    }

    async fn receive_loop(self: Arc<Self>, stream: Arc<StreamOf<E>>) {
        let mut received = ReceiveBuffer::new(ANSWER_SIZE_MAX_BYTES);
        // A frame that takes long wakes for each part of it: who waits for it wants to know that the peer lives.
        let mut is_slow = false;
        loop {
            if self.is_closed() {
                return;
            }
            let arrived = async {
                if received.has_lent_much() {
                    return Some(received.receive_start(&*stream).await);
                }
                let Ok(mut room) = received.make_room() else {
                    return Some(Err(io::ErrorKind::InvalidData.into()));
                };
                if is_slow {
                    room.low_water = 1;
                }
                let patience = async {
                    match room.low_water {
                        1 => std::future::pending().await,
                        _ => self.env.sleep(Duration::from_millis(RECEIVE_LOW_WATER_MAX_MS)).await,
                    }
                };
                until(patience, received.receive(&*stream, room)).await
            };
            // Woken to look whether it was closed, a lost wake-up would leave it waiting for the peer.
            let closed = async {
                while !self.is_closed() {
                    self.closed.notified().await;
                }
                self.closed.notify_one();
            };
            match until(closed, arrived).await {
                Some(Some(Ok(n))) if 0 < n => self.arrived_at.store(self.env.now().0, Ordering::Relaxed),
                Some(None) => {
                    is_slow = true;
                    continue;
                }
                Some(Some(Err(e))) => return self.refuse(tls_error(&self.address, &e)),
                _ => return self.close(),
            }
            loop {
                match received.take_frame() {
                    Ok(None) => break,
                    Ok(Some(frame)) if 4 <= frame.len() => {
                        is_slow = false;
                        let id = i32::from_be_bytes(*frame.first_chunk().expect("it has four bytes"));
                        let mut state = self.state();
                        state.owes_since = self.env.now();
                        state.responses += 1;
                        let sender = state.waiting.remove(&id);
                        let is_last = state.is_left && state.waiting.is_empty();
                        drop(state);
                        if is_last {
                            self.finish();
                        }
                        if let Some(sender) = sender {
                            // A caller that no longer waits misses the answer: it came too late.
                            let _ = sender.send(frame.freeze());
                        }
                    }
                    Err(BadLength(length)) if length >> 16 == TLS_ALERT => {
                        let why =
                            format!("{} uses TLS: set security.protocol to SSL or SASL_SSL", self.address);
                        return self.refuse(Some(ClientError::Misuse(why)));
                    }
                    Ok(Some(_)) | Err(_) => return self.close(),
                }
            }
        }
    }
}
