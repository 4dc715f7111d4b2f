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
use ottla_net::receive::ReceiveBuffer;
use tokio::sync::{Notify, oneshot};

use crate::{ClientConfig, Inner};

/// The state that a connection shares with the tasks that send and receive.
pub(super) struct Line<E: Env> {
    pub(super) env: E,
    pub(super) config: ClientConfig,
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
    /// A task asks other brokers about this one.
    pub(super) is_watched: bool,
    /// The last handle was dropped: the connection is closed once all answers have come.
    pub(super) is_left: bool,
    /// Once everything was sent, the connection is closed.
    is_finishing: bool,
    pub(super) is_closed: bool,
}

/// The network is given so many bytes at once: whoever waits for an answer sees that a slow link takes them.
const SENT_AT_ONCE_BYTES: usize = 128 * 1024;

type StreamOf<E> = <<E as Env>::Network as Network>::Stream;

impl<E: Env> Line<E> {
    /// Starts the tasks that send and receive on a stream.
    pub(super) fn start(env: &E, address: &str, config: &ClientConfig, stream: StreamOf<E>) -> Arc<Line<E>> {
        let stream = Arc::new(stream);
        let state = State {
            next_id: 0,
            out: BytesMut::new(),
            given: 0,
            taken: 0,
            taken_at: env.now(),
            waiting: BTreeMap::new(),
            owes_since: Mono(0),
            is_watched: false,
            is_left: false,
            is_finishing: false,
            is_closed: false,
        };
        let line = Arc::new(Line {
            env: env.clone(),
            config: config.clone(),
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
        loop {
            let (out, is_closed) = {
                let mut state = self.state();
                let part = state.out.len().min(SENT_AT_ONCE_BYTES);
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
                    Ok(Some(_)) | Err(_) => return self.close(),
                }
            }
        }
    }
}
