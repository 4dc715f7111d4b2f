//! The state of the simulated network: its links, ports and the bytes on their way.

use std::{
    any::Any,
    collections::{BTreeMap, VecDeque},
    sync::{Arc, Mutex, MutexGuard},
};

use bytes::{Buf, Bytes, BytesMut};

use tokio::sync::Notify;

use super::{Crash, timers::Awaited};
use crate::{
    draw::{self, Draws},
    trace::fnv,
};

/// Bytes that may be under way or unread in one direction.
pub(crate) const WINDOW_BYTES: usize = 256 * 1024;

/// How links behave; chances are in a million segments.
#[derive(Clone, Copy, Debug)]
pub struct LinkFaults {
    /// Shortest latency, in microseconds.
    pub latency_min_us: u64,
    /// Longest latency, in microseconds.
    pub latency_max_us: u64,
    /// A segment is lost and sent again.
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
    /// The number of its link.
    pub(crate) link: usize,
    pub(crate) inner: Mutex<PipeState>,
    pub(crate) room: Notify,
}

#[derive(Default)]
pub(crate) struct PipeState {
    /// Bytes and when they arrive; held back where the link is blocked.
    pub(crate) segments: VecDeque<(u64, Bytes)>,
    pub(crate) held: bool,
    pub(crate) bytes: usize,
    pub(crate) last_arrival_ns: u64,
    /// The sender has ended the stream, as of then.
    pub(crate) finished_ns: Option<u64>,
    /// The reader is told of a reset, as of then.
    pub(crate) reset_ns: Option<u64>,
    /// The peer lost its power: what is sent goes nowhere, until its kernel is back and resets.
    pub(crate) silent: bool,
    pub(crate) reader: Awaited,
    /// The bytes that the reader waits for.
    pub(crate) awaited_bytes: usize,
}

impl PipeState {
    /// When a reader is woken that waits for so many bytes: as many have arrived, or as many as may be under way, or no
    /// more will come.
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

    /// Moves what has arrived behind `buf`, segment by segment until it is `enough`, and no more than `room`; says how
    /// much.
    pub(crate) fn take(&mut self, now_ns: u64, enough: usize, room: usize, buf: &mut BytesMut) -> usize {
        let mut taken = 0;
        while taken < enough.min(room)
            && let Some((_, front)) = self.segments.front_mut().filter(|(at, _)| *at <= now_ns)
        {
            let count = front.len().min(room - taken);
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
        self.room.notify_one();
    }
}

/// Connections that a port has not accepted yet.
#[derive(Default)]
pub(crate) struct Port {
    pub(crate) incarnation: u64,
    /// Each with its time of arrival. The world only keeps or drops a stream, and does not know its type.
    pub(crate) waiting: VecDeque<(u64, Box<dyn Any + Send>)>,
    pub(crate) arrived: Arc<Notify>,
}

/// One direction between two nodes.
pub(crate) struct Link {
    pub(crate) blocked: bool,
    /// The chance that a segment is lost, if it is higher than on other links.
    loss: u64,
    draws: draw::Stream,
}

/// All links and ports.
pub(crate) struct NetState {
    pub(crate) faults: LinkFaults,
    links: Vec<Link>,
    /// The numbers of links, by `sender>receiver`.
    numbers: BTreeMap<String, usize>,
    pub(crate) ports: BTreeMap<(String, u16), Port>,
    pub(crate) pipes: Vec<Arc<Pipe>>,
    source: Draws,
    pub(crate) next_port: u16,
    /// How many connections were made.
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

    /// The number of a link.
    pub(crate) fn link(&mut self, from: &str, to: &str) -> usize {
        *self.numbers.entry(format!("{from}>{to}")).or_insert_with_key(|name| {
            self.links.push(Link {
                blocked: false,
                loss: 0,
                draws: self.source.long_stream("link", fnv(name.as_bytes())),
            });
            self.links.len() - 1
        })
    }

    pub(crate) fn latency_ns(&mut self, link: usize) -> u64 {
        let faults = self.faults;
        let Link { draws, loss, .. } = &mut self.links[link];
        let lost_ns =
            if draws.chance(faults.loss.max(*loss)) { draws.range(200_000_000, 1_000_000_000) } else { 0 };
        draws.range(faults.latency_min_us, faults.latency_max_us) * 1_000 + lost_ns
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
            // Held segments are sent again some time after the link healed.
            let resent_ns = now_ns + self.links[link].draws.range(1_000_000, 400_000_000);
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
                // A reset travels as data does, and is lost across a block.
                Crash::Process if *pipe.from == *node && !self.is_blocked(pipe.link) => {
                    let latency = self.latency_ns(pipe.link);
                    pipe.reset(now_ns + latency);
                }
                Crash::Process | Crash::Power => pipe.lock().silent = true,
            }
            pipe.lock().reader.wake();
            pipe.room.notify_one();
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
