//! A network of byte streams that misbehaves as TCP over a bad network does.
//!
//! Bytes travel in segments that arrive in order after a drawn latency. A blocked link holds them back until
//! it heals; nobody is told. A process that crashes resets its connections; a node that loses power falls
//! silent, and its peer learns of it only when it sends to the kernel that came back, or by a keepalive. Connecting to a node
//! that is down, or across a block, hangs and tries again as SYNs are.

use std::{
    future::poll_fn,
    io,
    sync::{
        Arc, Mutex,
        atomic::{AtomicUsize, Ordering},
    },
    task::Poll,
    time::Duration,
};

use bytes::{Bytes, BytesMut};
use ottla_base::env::{
    Chunk, Incoming, Listener, Network, OutQueue, Region, Stream,
    net::{DISCONNECT_AGE_MIN, DISCONNECT_INTERVAL, split_port},
    until,
};
use tokio::sync::Notify;

use crate::{
    disk::SimRegion,
    frames::{Frames, Scanned},
    trace::hash,
    world::{
        Life, World,
        links::{Pipe, Port, WINDOW_BYTES},
        observer::{Message, Segment, Step},
        timers::{IoWaiter, SimSleep},
    },
};

pub use crate::world::links::LinkFaults;

/// A SYN is sent again after these many seconds in all; then the connection times out.
const SYN_RETRIES_S: [u64; 7] = [1, 3, 7, 15, 31, 63, 127];
const SEGMENT_BYTES: usize = 16 * 1024;
/// The node that sends repeated requests.
const REPEATER: &str = "net";
/// How long it waits for the response before it closes its connection.
const REPEAT_WAITS: Duration = Duration::from_secs(5);

/// A read in progress. Once it is given up, later bytes wake nobody: that would hide a wake-up that the reader has lost.
struct Reading<'a>(&'a Pipe);

impl Drop for Reading<'_> {
    fn drop(&mut self) {
        // The lock is poisoned after a panic.
        if let Ok(mut inner) = self.0.inner.lock() {
            inner.reader = IoWaiter::default();
        }
    }
}

/// A node's view of the network.
#[derive(Clone)]
pub struct SimNetwork {
    pub(crate) world: World,
    pub(crate) life: Arc<Life>,
}

/// A bound port.
pub struct SimListener {
    network: SimNetwork,
    port: u16,
    arrived: Arc<Notify>,
}

/// One end of a connection.
pub struct SimStream {
    network: SimNetwork,
    out: Arc<Pipe>,
    inn: Arc<Pipe>,
    /// For how many bytes a reader is woken.
    low_water: AtomicUsize,
    peer: Arc<str>,
    /// Set on the end that has connected: its frames are requests.
    asks: bool,
    /// The port that was connected to.
    port: u16,
    /// The number of the connection.
    connection: u64,
    /// Both ends share them.
    frames: Arc<Mutex<Frames>>,
}

/// Reads how Kafka's requests begin: the API's key, its version, and the request's number.
fn request(bytes: &[u8]) -> Option<String> {
    let header = bytes.first_chunk::<12>()?;
    let number = |at: usize| i16::from_be_bytes([header[at], header[at + 1]]);
    let len = usize::try_from(i32::from_be_bytes(*header.first_chunk()?)).ok()?;
    let id = i32::from_be_bytes(*header.last_chunk()?);
    let is_one = bytes.len() <= len + 4 && (0..100).contains(&number(4)) && (0..30).contains(&number(6));
    is_one.then(|| format!("request {id}: api {} version {}", number(4), number(6)))
}

/// Reads the number of the request that a whole frame answers.
fn answer(bytes: &[u8]) -> Option<String> {
    let (len, rest) = bytes.split_first_chunk()?;
    let id = i32::from_be_bytes(*rest.first_chunk()?);
    (u32::from_be_bytes(*len) as usize == rest.len()).then(|| format!("answer {id}"))
}

impl SimNetwork {
    fn alive(&self) -> io::Result<()> {
        self.life.check()
    }

    async fn sleep_until(&self, at_ns: u64) {
        SimSleep::until(&self.world, at_ns).await;
    }

    /// Resets the clients' connections throughout a period, as the watchdog thread of a real process does.
    pub(crate) async fn disconnect_clients(self, start_ns: u64, end_ns: u64) {
        self.sleep_until(start_ns).await;
        while self.world.now_ns() < end_ns && self.alive().is_ok() {
            let now = self.world.now_ns();
            for pipe in self.take_client_pipes(now.saturating_sub(DISCONNECT_AGE_MIN.as_nanos() as u64)) {
                pipe.reset(now);
            }
            self.sleep_until(now + DISCONNECT_INTERVAL.as_nanos() as u64).await;
        }
    }

    /// Returns the pipes of the clients that had connected to this node by `latest_ns`, each only once.
    fn take_client_pipes(&self, latest_ns: u64) -> Vec<Arc<Pipe>> {
        let mut pipes = Vec::new();
        let mut state = self.world.state();
        for (key, port) in &mut state.net.ports {
            if port.serves_clients && key.0.as_str() == &*self.life.node {
                let old = port.pipes.extract_if(.., |entry| entry.0 <= latest_ns);
                pipes.extend(old.filter_map(|(_, pipe)| pipe.upgrade()));
            }
        }
        pipes
    }
}

fn split(address: &str) -> io::Result<(String, u16)> {
    let wrong = || io::Error::new(io::ErrorKind::InvalidInput, format!("{address} is not an address"));
    let (host, port) = split_port(address);
    Ok((host.to_owned(), port.ok_or_else(wrong)?))
}

impl Network for SimNetwork {
    type Region = SimRegion;
    type Stream = SimStream;
    type Listener = SimListener;

    async fn listen(&self, address: &str) -> io::Result<SimListener> {
        self.alive()?;
        let (_, mut port) = split(address)?;
        let mut state = self.world.state();
        if port == 0 {
            state.net.next_port += 1;
            port = state.net.next_port;
        }
        let key = (self.life.node.to_string(), port);
        if state.net.ports.get(&key).is_some_and(|p| p.incarnation == self.life.incarnation) {
            return Err(io::ErrorKind::AddrInUse.into());
        }
        let bound = Port { incarnation: self.life.incarnation, ..Port::default() };
        let arrived = bound.arrived.clone();
        state.net.ports.insert(key, bound);
        Ok(SimListener { network: self.clone(), port, arrived })
    }

    async fn connect(&self, address: &str) -> io::Result<SimStream> {
        let (host, port) = split(address)?;
        let began_ns = self.world.now_ns();
        let to: Arc<str> = host.as_str().into();
        for retry_s in SYN_RETRIES_S {
            self.alive()?;
            let retry_ns = began_ns + Duration::from_secs(retry_s).as_nanos() as u64;
            let attempt = self.syn(&to, port);
            match attempt {
                Some((arrives_ns, result)) => {
                    self.sleep_until(arrives_ns).await;
                    return result;
                }
                None => self.sleep_until(retry_ns).await,
            }
        }
        Err(io::ErrorKind::TimedOut.into())
    }
}

impl SimNetwork {
    /// One try to connect: when the answer arrives and what it is, or `None` if there is none.
    fn syn(&self, to: &Arc<str>, port: u16) -> Option<(u64, io::Result<SimStream>)> {
        let now = self.world.now_ns();
        let mut state = self.world.state();
        let own = &self.life.node;
        let (out, inn) = (state.net.link(own, to), state.net.link(to, own));
        if state.net.is_blocked(out) || state.net.is_blocked(inn) {
            return None;
        }
        let there_ns = now + state.net.latency_ns(out);
        let back_ns = there_ns + state.net.latency_ns(inn);
        let life = state.nodes.get(&**to).filter(|n| n.has_power)?.life.clone();
        let key = (to.to_string(), port);
        let listens =
            |up: &Arc<Life>| state.net.ports.get(&key).is_some_and(|p| p.incarnation == up.incarnation);
        let Some(up) = life.filter(listens) else {
            return Some((back_ns, Err(io::ErrorKind::ConnectionRefused.into())));
        };
        let pipe = |from: &Arc<str>, to: &Arc<str>, link| {
            let (inner, room) = (Mutex::default(), Notify::new());
            Arc::new(Pipe { from: from.clone(), to: to.clone(), link, inner, writable: room })
        };
        let (there, back) = (pipe(own, to, out), pipe(to, own, inn));
        let frames = Arc::<Mutex<Frames>>::default();
        state.net.connections += 1;
        let connection = state.net.connections;
        let theirs = SimStream {
            network: SimNetwork { world: self.world.clone(), life: up },
            out: back.clone(),
            inn: there.clone(),
            low_water: AtomicUsize::new(1),
            peer: own.clone(),
            asks: false,
            port,
            connection,
            frames: frames.clone(),
        };
        state.net.pipes.retain(|p| 1 < Arc::strong_count(p));
        state.net.pipes.extend([there.clone(), back.clone()]);
        let bound = state.net.ports.get_mut(&key).expect("it was found");
        bound.waiting.push_back((there_ns, Box::new(theirs)));
        bound.pipes.retain(|(_, pipe)| pipe.strong_count() > 0);
        bound.pipes.extend([(there_ns, Arc::downgrade(&there)), (there_ns, Arc::downgrade(&back))]);
        bound.arrived.notify_one();
        let (network, low_water) = (self.clone(), AtomicUsize::new(1));
        Some((
            back_ns,
            Ok(SimStream {
                network,
                out: there,
                inn: back,
                low_water,
                peer: to.clone(),
                asks: true,
                port,
                connection,
                frames,
            }),
        ))
    }
}

impl Listener for SimListener {
    type Stream = SimStream;
    type Incoming = SimStream;

    async fn accept(&mut self) -> io::Result<SimStream> {
        loop {
            self.network.alive()?;
            let now = self.network.world.now_ns();
            let next_ns = {
                let mut state = self.network.world.state();
                let key = (self.network.life.node.to_string(), self.port);
                let port = state.net.ports.get_mut(&key).ok_or(io::ErrorKind::NotConnected)?;
                if port.waiting.front().is_some_and(|(at, _)| *at <= now) {
                    let (_, stream) = port.waiting.pop_front().expect("it is there");
                    return Ok(*stream.downcast().expect("a port has only streams"));
                }
                port.waiting.front().map(|(at, _)| *at)
            };
            match next_ns {
                Some(at) => self.network.sleep_until(at).await,
                None => self.arrived.notified().await,
            }
        }
    }

    fn serves_clients(&mut self) {
        let key = (self.network.life.node.to_string(), self.port);
        if let Some(port) = self.network.world.state().net.ports.get_mut(&key) {
            port.serves_clients = true;
        }
    }

    fn port(&self) -> u16 {
        self.port
    }
}

impl Incoming for SimStream {
    type Stream = SimStream;

    fn peer_host(&self) -> String {
        self.peer.to_string()
    }

    fn open(self) -> io::Result<SimStream> {
        Ok(self)
    }
}

impl SimStream {
    /// Waits until the window has room.
    async fn room(&self) -> io::Result<()> {
        loop {
            self.network.alive()?;
            let reset_ns = self.inn.lock().reset_ns;
            {
                let inner = self.out.lock();
                if inner.reset_ns.is_some() || reset_ns.is_some_and(|at| at <= self.network.world.now_ns()) {
                    return Err(io::ErrorKind::ConnectionReset.into());
                }
                if inner.bytes < WINDOW_BYTES {
                    return Ok(());
                }
            }
            let reset = self.network.sleep_until(reset_ns.unwrap_or(u64::MAX));
            until(reset, self.out.writable.notified()).await;
        }
    }

    /// Sends a segment, as the world's observer decides for the messages in it.
    fn send_segment(&self, bytes: Bytes) {
        let (world, from, to) = (&self.network.world, &*self.out.from, &*self.out.to);
        let Some(observer) = world.observer() else {
            self.put(bytes, Duration::ZERO);
            return;
        };
        observer.segment(
            world,
            from,
            Segment { to, connection: self.connection, is_response: !self.asks, bytes: &bytes },
        );
        let message = |api| Message { to, api, is_response: !self.asks };
        let Scanned { apis, delay, is_dropped, repeats } = {
            let mut frames = self.frames.lock().expect("a run ends with its first panic");
            frames.scan(!self.asks, &bytes, |api| observer.delivery(world, from, message(api)))
        };
        if is_dropped {
            world.trace(from, format_args!("a message to {to} is dropped, and its connection reset"));
            let now = world.now_ns();
            return [&self.out, &self.inn].into_iter().for_each(|pipe| pipe.reset(now));
        }
        repeats.into_iter().for_each(|(after, request)| self.repeat(after, request));
        let (len, takes) = (bytes.len(), self.put(bytes, delay));
        let messages: Vec<Message<'_>> = apis.into_iter().map(message).collect();
        observer.step(world, from, Step::Send { to, bytes: len, takes, messages: &messages });
    }

    /// Delivers a request once more, as when a connection that its client has given up is read late.
    fn repeat(&self, delay: Duration, request: Bytes) {
        let world = self.network.world.clone();
        if !world.is_up(REPEATER) {
            world.boot(REPEATER);
        }
        let life = world.state().nodes[REPEATER].life.clone().expect("the node was booted");
        let (network, address) =
            (SimNetwork { world: world.clone(), life }, format!("{}:{}", self.peer, self.port));
        world.spawn(REPEATER, async move {
            let after = |time: Duration| network.sleep_until(network.world.now_ns() + time.as_nanos() as u64);
            after(delay).await;
            // A request that finds its server unreachable is lost.
            let Some(Ok(stream)) = until(after(REPEAT_WAITS), network.connect(&address)).await else {
                return;
            };
            stream.put(request, Duration::ZERO);
            until(after(REPEAT_WAITS), stream.recv(&mut BytesMut::with_capacity(1), 1)).await;
        });
    }

    /// Puts a segment on its way. Returns how long it travels, if it can arrive.
    fn put(&self, bytes: Bytes, delay: Duration) -> Option<Duration> {
        let now = self.network.world.now_ns();
        let (from, to) = (&self.out.from, &self.out.to);
        let mut state = self.network.world.state();
        let blocked = state.net.is_blocked(self.out.link);
        let latency = state.net.latency_ns(self.out.link);
        let is_lost = 1_000 * state.net.faults.latency_max_us < latency;
        drop(state);
        let mut inner = self.out.lock();
        let arrival_ns = if inner.is_peer_gone || blocked || inner.held {
            u64::MAX
        } else {
            inner.last_arrival_ns.max(now + latency + delay.as_nanos() as u64)
        };
        // Bytes that never arrive take no time.
        let takes_us =
            arrival_ns.checked_sub(now).filter(|_| arrival_ns != u64::MAX).map_or(0, |ns| ns / 1_000);
        let hash = hash(&bytes);
        self.network.world.trace_numbers(from, &[self.out.link as u64, hash, takes_us], || {
            let frame = if self.asks { request(&bytes) } else { answer(&bytes) }.unwrap_or_default();
            format!("send {to} len={} hash={hash:016x} takes={takes_us}  {frame}", bytes.len())
        });
        if is_lost && arrival_ns != u64::MAX {
            self.network.world.remark(
                from,
                format_args!("network: loses a segment to {to}, which comes {} ms late", latency / 1_000_000),
            );
        }
        if inner.is_peer_gone {
            if !blocked && self.network.world.is_up(to) {
                // The kernel that came back knows nothing of the connection.
                drop(inner);
                self.inn.reset(now + latency);
            }
            return None;
        }
        inner.bytes += bytes.len();
        if arrival_ns == u64::MAX {
            inner.held = true;
        } else {
            inner.last_arrival_ns = arrival_ns;
        }
        inner.segments.push_back((arrival_ns, bytes));
        let readable_ns = inner.readable_ns(inner.awaited_bytes);
        inner.reader.wake_by(&self.network.world, readable_ns);
        (arrival_ns != u64::MAX).then(|| Duration::from_micros(takes_us))
    }
}

impl Drop for SimListener {
    fn drop(&mut self) {
        if !self.network.world.is_free() || self.network.alive().is_err() {
            return;
        }
        let key = (self.network.life.node.to_string(), self.port);
        let port = self.network.world.state().net.ports.remove(&key);
        // Dropping the port tells the connections that wait to be accepted, and takes the state again.
        drop(port);
    }
}

impl Drop for SimStream {
    fn drop(&mut self) {
        // Destructors of a dead incarnation have no effect; nor have those that run while the world itself
        // takes a node down, and holds its state.
        if !self.network.world.is_free() || self.network.alive().is_err() {
            return;
        }
        let now = self.network.world.now_ns();
        let (latency, blocked) = {
            let mut state = self.network.world.state();
            (state.net.latency_ns(self.out.link), state.net.is_blocked(self.out.link))
        };
        let is_unread = 0 < self.inn.lock().bytes;
        let mut inner = self.out.lock();
        let at = inner.last_arrival_ns.max(now);
        if is_unread && !blocked {
            // Bytes that the peer sent and nobody read are answered with a reset (RFC 2525, 2.17).
            inner.reset_ns.get_or_insert(at + latency);
        } else {
            inner.finished_ns.get_or_insert(at + 1_000);
        }
        inner.reader.wake();
        drop(inner);
        // Bytes that the peer still sends find nobody.
        self.inn.lock().is_peer_gone = true;
        self.inn.writable.notify_one();
    }
}

impl Stream for SimStream {
    type Region = SimRegion;

    fn set_low_water(&self, bytes: usize) {
        self.low_water.store(bytes.max(1), Ordering::Relaxed);
    }

    async fn recv(&self, buf: &mut BytesMut, max_bytes: usize) -> io::Result<usize> {
        let low_water = self.low_water.load(Ordering::Relaxed);
        let _reading = Reading(&self.inn);
        poll_fn(|cx| {
            self.network.alive()?;
            let (now, mut inner) = (self.network.world.now_ns(), self.inn.lock());
            let readable_ns = inner.readable_ns(low_water);
            let reset_ns = inner.reset_ns.unwrap_or(u64::MAX).min(inner.keepalive_ns.unwrap_or(u64::MAX));
            if reset_ns <= now {
                return Poll::Ready(Err(io::ErrorKind::ConnectionReset.into()));
            }
            if now < readable_ns {
                inner.awaited_bytes = low_water;
                inner.reader.wait(&self.network.world, cx.waker(), readable_ns.min(reset_ns));
                return Poll::Pending;
            }
            if WINDOW_BYTES <= inner.bytes {
                self.inn.writable.notify_one();
            }
            let room = (buf.capacity() - buf.len()).min(max_bytes);
            Poll::Ready(Ok(inner.take(now, low_water, room, buf)))
        })
        .await
    }

    async fn send(&self, queue: &mut OutQueue<SimRegion>) -> io::Result<()> {
        // A send that is given up while it waits leaves its bytes in the queue.
        while !queue.is_empty() {
            self.room().await?;
            let mut bytes = match queue.pop_front().expect("it is not empty") {
                Chunk::Bytes(bytes) => bytes,
                Chunk::Region(region) => match region.read() {
                    Ok(bytes) => bytes,
                    Err(e) => {
                        queue.push_front(Chunk::Region(region));
                        return Err(e);
                    }
                },
            };
            let segment = bytes.split_to(bytes.len().min(SEGMENT_BYTES));
            if !bytes.is_empty() {
                queue.push_front(Chunk::Bytes(bytes));
            }
            self.send_segment(segment);
        }
        Ok(())
    }
}
