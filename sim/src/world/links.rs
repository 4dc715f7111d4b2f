//! The state of the simulated network: its links, ports and the bytes in flight.

use std::{
    any::Any,
    collections::{BTreeMap, VecDeque},
    sync::{Arc, Mutex, MutexGuard, Weak},
};

use bytes::{Buf, Bytes, BytesMut};
use ottla_base::env::net::KEEPALIVE;
use tokio::sync::Notify;

use super::{Crash, timers::IoWaiter};
use crate::{
    draw::{self, Draws},
    trace::fnv,
};

/// The maximum number of bytes in flight or unread in one direction.
pub(crate) const WINDOW_BYTES: usize = 256 * 1024;

/// The latency and packet loss of links. Probabilities are per million segments.
#[derive(Clone, Copy, Debug)]
pub struct LinkFaults {
    /// Shortest latency, in microseconds.
    pub latency_min_us: u64,
    /// Longest latency, in microseconds.
    pub latency_max_us: u64,
    /// A segment is lost and retransmitted.
    pub loss: u64,
}

impl Default for LinkFaults {
    fn default() -> Self {
        LinkFaults { latency_min_us: 50, latency_max_us: 1_000, loss: 0 }
    }
}

/// One direction of a connection.
pub(crate) struct Pipe {
    pub(crate) from: Arc<str>,
    pub(crate) to: Arc<str>,
    /// The index of the link that carries this pipe.
    pub(crate) link: usize,
    pub(crate) inner: Mutex<PipeState>,
    pub(crate) writable: Notify,
}

#[derive(Default)]
pub(crate) struct PipeState {
    /// The unread segments with their arrival times. Segments sent over a blocked link are held back.
    pub(crate) segments: VecDeque<(u64, Bytes)>,
    pub(crate) held: bool,
    pub(crate) bytes: usize,
    pub(crate) last_arrival_ns: u64,
    /// The time at which the reader sees the end of the stream, if the sender has closed it.
    pub(crate) finished_ns: Option<u64>,
    /// The time at which the reader sees a connection reset.
    pub(crate) reset_ns: Option<u64>,
    /// Whether the peer's socket is gone, as after a power loss. Sent data is discarded, and causes a reset
    /// once the peer's kernel is up.
    pub(crate) is_peer_gone: bool,
    /// The time at which the reader's keepalive detects that the peer is gone.
    pub(crate) keepalive_ns: Option<u64>,
    pub(crate) reader: IoWaiter,
    /// The number of bytes that the reader is waiting for.
    pub(crate) awaited_bytes: usize,
}

impl PipeState {
    /// Returns the time at which to wake a reader waiting for `low_water` bytes: when that many bytes or a
    /// full window have arrived, or when the stream ends.
    pub(crate) fn readable_ns(&self, low_water: usize) -> u64 {
        let mut bytes = 0;
        let mut so_far = self.segments.iter().map(|(at, segment)| {
            bytes += segment.len();
            (*at, bytes)
        });
        let awaited = low_water.min(WINDOW_BYTES);
        let enough = so_far.find(|(_, bytes)| awaited <= *bytes).map(|(at, _)| at);
        let last_ns = self.segments.back().map_or(0, |(at, _)| *at);
        enough.or(self.finished_ns.map(|at| at.max(last_ns))).unwrap_or(u64::MAX)
    }

    /// Appends the segments that have arrived to `buf` until it has added `enough` bytes, but never more than
    /// `writable`. Returns the number of bytes added.
    pub(crate) fn take(&mut self, now_ns: u64, enough: usize, writable: usize, buf: &mut BytesMut) -> usize {
        let mut taken = 0;
        while taken < enough.min(writable)
            && let Some((_, front)) = self.segments.front_mut().filter(|(at, _)| *at <= now_ns)
        {
            let count = front.len().min(writable - taken);
            buf.extend_from_slice(&front[..count]);
            front.advance(count);
            if front.is_empty() {
                self.segments.pop_front();
            }
            taken += count;
        }
        self.bytes -= taken;
        taken
    }
}

impl Pipe {
    pub(crate) fn lock(&self) -> MutexGuard<'_, PipeState> {
        self.inner.lock().expect("a run ends with its first panic")
    }

    pub(crate) fn reset(&self, at_ns: u64) {
        self.lock().reset_ns.get_or_insert(at_ns);
        self.lock().reader.wake();
        self.writable.notify_one();
    }
}

/// Connections that a port has not accepted yet.
#[derive(Default)]
pub(crate) struct Port {
    pub(crate) incarnation: u64,
    /// The pending connections with their arrival times. Their type is erased, because the world only stores
    /// or drops a stream.
    pub(crate) waiting: VecDeque<(u64, Box<dyn Any + Send>)>,
    pub(crate) arrived: Arc<Notify>,
    pub(crate) serves_clients: bool,
    /// Both directions of each connection to this port, with its arrival time.
    pub(crate) pipes: Vec<(u64, Weak<Pipe>)>,
}

/// One direction between two nodes.
pub(crate) struct Link {
    pub(crate) blocked: bool,
    /// This link's segment loss probability, which applies if it exceeds the network-wide one.
    loss: u64,
    random: draw::Stream,
}

/// All links and ports.
pub(crate) struct NetState {
    pub(crate) faults: LinkFaults,
    links: Vec<Link>,
    /// The index of each link, keyed by `sender>receiver`.
    numbers: BTreeMap<String, usize>,
    pub(crate) ports: BTreeMap<(String, u16), Port>,
    pub(crate) pipes: Vec<Arc<Pipe>>,
    source: Draws,
    pub(crate) next_port: u16,
    /// The number of connections opened so far.
    pub(crate) connections: u64,
}

impl NetState {
    pub(crate) fn new(source: Draws) -> NetState {
        NetState {
            faults: LinkFaults::default(),
            links: Vec::new(),
            numbers: BTreeMap::new(),
            ports: BTreeMap::new(),
            pipes: Vec::new(),
            source,
            next_port: 40_000,
            connections: 0,
        }
    }

    /// Returns the index of a link, creating the link if necessary.
    pub(crate) fn link(&mut self, from: &str, to: &str) -> usize {
        *self.numbers.entry(format!("{from}>{to}")).or_insert_with_key(|name| {
            self.links.push(Link {
                blocked: false,
                loss: 0,
                random: self.source.long_stream("link", fnv(name.as_bytes())),
            });
            self.links.len() - 1
        })
    }

    pub(crate) fn latency_ns(&mut self, link: usize) -> u64 {
        let faults = self.faults;
        let Link { random, loss, .. } = &mut self.links[link];
        let lost_ns =
            if random.chance(faults.loss.max(*loss)) { random.range(200_000_000, 1_000_000_000) } else { 0 };
        random.range(faults.latency_min_us, faults.latency_max_us) * 1_000 + lost_ns
    }

    pub(crate) fn set_loss(&mut self, from: &str, to: &str, loss: u64) {
        let link = self.link(from, to);
        self.links[link].loss = loss;
    }

    pub(crate) fn is_blocked(&self, link: usize) -> bool {
        self.links[link].blocked
    }

    pub(crate) fn block(&mut self, from: &str, to: &str, blocked: bool, now_ns: u64) {
        let link = self.link(from, to);
        self.links[link].blocked = blocked;
        if blocked {
            return;
        }
        for pipe in self.pipes.iter().filter(|pipe| pipe.link == link) {
            // Held segments are retransmitted a random delay after the link heals.
            let resent_ns = now_ns + self.links[link].random.range(1_000_000, 400_000_000);
            let mut inner = pipe.lock();
            if std::mem::take(&mut inner.held) {
                for segment in &mut inner.segments {
                    if segment.0 == u64::MAX {
                        segment.0 = resent_ns;
                    }
                }
                inner.last_arrival_ns = inner.last_arrival_ns.max(resent_ns);
            }
            inner.reader.wake();
        }
    }

    pub(crate) fn crash(&mut self, node: &str, how: Crash, now_ns: u64) {
        self.ports.retain(|(host, _), _| host != node);
        let pipes: Vec<Arc<Pipe>> =
            self.pipes.iter().filter(|p| *p.from == *node || *p.to == *node).cloned().collect();
        for pipe in pipes {
            match how {
                // A reset has the same latency as data, and is lost if the link is blocked.
                Crash::Process if *pipe.from == *node && !self.is_blocked(pipe.link) => {
                    let latency = self.latency_ns(pipe.link);
                    pipe.reset(now_ns + latency);
                }
                Crash::Process | Crash::Power => {
                    let mut inner = pipe.lock();
                    (inner.is_peer_gone, inner.keepalive_ns) =
                        (true, Some(now_ns + KEEPALIVE.as_nanos() as u64));
                }
            }
            pipe.lock().reader.wake();
            pipe.writable.notify_one();
        }
        self.pipes.retain(|p| *p.from != *node && *p.to != *node);
    }

    pub(crate) fn reset(&mut self, node: &str, now_ns: u64) -> u64 {
        let (mine, rest) = std::mem::take(&mut self.pipes)
            .into_iter()
            .partition(|p: &Arc<Pipe>| *p.from == *node || *p.to == *node);
        self.pipes = rest;
        let mine: Vec<Arc<Pipe>> = mine;
        mine.iter().for_each(|pipe| pipe.reset(now_ns));
        mine.len() as u64 / 2
    }

    pub(crate) fn clear(&mut self) {
        self.ports.clear();
        self.pipes.clear();
    }
}
