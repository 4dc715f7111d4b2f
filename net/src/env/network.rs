//! Real sockets.

use std::sync::{Arc, OnceLock};
use std::{
    future::poll_fn,
    io::{self, IoSlice},
    net::{Ipv6Addr, SocketAddr},
    os::fd::AsRawFd,
    task::Poll,
    time::Duration,
};

use bytes::BytesMut;
use ottla_base::env::{Chunk, Incoming, Listener, Network, OutQueue, Region, Stream};
use rustix::net::RecvFlags;
use socket2::{Domain, SockRef, Socket, TcpKeepalive, Type};
use tokio::io::AsyncWriteExt;
use tokio::{
    io::{Interest, unix::AsyncFd},
    net::{TcpListener, TcpStream},
    task::JoinSet,
    time::timeout,
};

use super::{
    TokioRegion,
    descriptors::{Peer, Reserve, is_exhausted},
    names::{Names, Tracked},
    watchdog::Watchdog,
};
use crate::platform;

/// Chunks of memory in one system call.
const SLICES_MAX: usize = 64;
/// Bytes of a file in one system call.
const SENDFILE_MAX: u64 = 1 << 20;
/// Bytes of a file that are read at once where it cannot be sent itself.
const READ_MAX: u64 = 1 << 16;
/// The pause before a full socket is tried again that nothing watches.
const EXHAUSTED_PAUSE: Duration = Duration::from_millis(10);
/// The time after which the next address of a name is tried, beside those before it.
const NEXT_ADDRESS_AFTER: Duration = Duration::from_millis(250);
/// Connections that wait to be accepted.
const BACKLOG: i32 = 1024;
static MARKED: OnceLock<(Vec<SocketAddr>, u8)> = OnceLock::new();

/// Makes this process begin each connection to one of `peers` with the byte `mark`. The proxy of `ottla test`
/// recognizes its nodes by that. Only the first call has an effect.
pub fn mark_connections(peers: Vec<SocketAddr>, mark: u8) {
    MARKED.get_or_init(|| (peers, mark));
}

/// The network of this machine.
#[derive(Clone, Debug)]
pub struct TokioNetwork {
    names: Names,
    reserve: Reserve,
    pub(super) watchdog: Arc<Watchdog>,
}

/// A bound address: a socket for each family in which the name has one.
#[derive(Debug)]
pub struct TokioListener {
    listeners: Vec<TcpListener>,
    /// The socket that is asked first next time: none has to wait while others are busy.
    turn: usize,
    /// Only nodes come here: they may take descriptors that clients may not.
    peer: Peer,
    reserve: Reserve,
    watchdog: Arc<Watchdog>,
    /// Duplicates of the sockets, on which the watchdog accepts. `None` unless clients come here.
    watched: Option<Vec<Arc<std::net::TcpListener>>>,
}

/// An accepted connection that no runtime polls yet.
#[derive(Debug)]
pub struct TokioIncoming {
    stream: Arc<std::net::TcpStream>,
    peer: std::net::IpAddr,
    is_on_reserve: bool,
}

/// A connection.
///
/// The event queue watches it for what arrives, not for room to send: with both, each answer that fills the
/// socket's buffer wakes the core once more when the peer has read it. Room is asked for when there is none.
#[derive(Debug)]
pub struct TokioStream(AsyncFd<Arc<std::net::TcpStream>>, Option<Box<Tracked>>);

impl TokioStream {
    fn new(stream: Arc<std::net::TcpStream>) -> io::Result<TokioStream> {
        stream.set_nodelay(true)?;
        let socket = SockRef::from(&*stream);
        socket.set_tcp_keepalive(&TcpKeepalive::new().with_time(ottla_base::env::net::KEEPALIVE))?;
        platform::set_send_timeout(&stream, ottla_base::env::net::KEEPALIVE)?;
        Ok(TokioStream(watch(stream, Interest::READABLE)?, None))
    }

    /// Waits until the socket takes bytes again.
    async fn has_room(&self) -> io::Result<()> {
        let socket = match self.0.get_ref().try_clone() {
            // Without a descriptor to watch, the socket is tried again after a moment.
            Err(e) if is_exhausted(&e) => {
                tokio::time::sleep(EXHAUSTED_PAUSE).await;
                return Ok(());
            }
            socket => socket?,
        };
        let watched = watch(socket, Interest::WRITABLE)?;
        watched.writable().await?.retain_ready();
        Ok(())
    }

    /// Sends from the front of the queue what the socket takes; returns how many bytes that were.
    fn send_some(&self, queue: &mut OutQueue<TokioRegion>) -> io::Result<u64> {
        let region = match queue.chunks().next() {
            Some(Chunk::Region(region)) => Some(region.clone()),
            _ => None,
        };
        match region {
            Some(region) => self.send_file(queue, region),
            None => self.send_memory(queue),
        }
    }

    fn send_file(&self, queue: &mut OutQueue<TokioRegion>, mut region: TokioRegion) -> io::Result<u64> {
        let most = region.len.min(SENDFILE_MAX) as usize;
        let Some(sent) = platform::send_file(self.0.get_ref(), region.file.get()?, region.at, most)? else {
            read_front(queue)?;
            return self.send_memory(queue);
        };
        if sent == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        queue.pop_front();
        region.at += sent as u64;
        region.len -= sent as u64;
        if 0 < region.len {
            queue.push_front(Chunk::Region(region));
        }
        Ok(sent as u64)
    }

    /// Sends the chunks before the first region; where there is one, the kernel is told that more follows.
    #[inline]
    fn send_memory(&self, queue: &mut OutQueue<TokioRegion>) -> io::Result<u64> {
        let mut slices = [IoSlice::new(&[]); SLICES_MAX];
        let mut count = 0;
        let mut has_more = false;
        for chunk in queue.chunks() {
            match chunk {
                Chunk::Bytes(bytes) if count < SLICES_MAX => {
                    slices[count] = IoSlice::new(bytes);
                    count += 1;
                }
                Chunk::Bytes(_) | Chunk::Region(_) => {
                    has_more = true;
                    break;
                }
            }
        }
        let sent = platform::send(self.0.get_ref(), &slices[..count], has_more)?;
        queue.advance(sent);
        Ok(sent as u64)
    }
}

/// Reads a part of the region at the front of the queue, so that it is sent from memory.
fn read_front(queue: &mut OutQueue<TokioRegion>) -> io::Result<()> {
    let Some(Chunk::Region(mut region)) = queue.pop_front() else { return Ok(()) };
    let part = TokioRegion { len: region.len.min(READ_MAX), ..region.clone() };
    let bytes = match part.read() {
        Ok(bytes) => bytes,
        Err(e) => {
            queue.push_front(Chunk::Region(region));
            return Err(e);
        }
    };
    region.at += part.len;
    region.len -= part.len;
    if 0 < region.len {
        queue.push_front(Chunk::Region(region));
    }
    queue.push_front(Chunk::Bytes(bytes));
    Ok(())
}

/// Puts a socket into the event queue of the calling core.
#[allow(unsafe_code)]
fn watch<S: AsRawFd>(socket: S, interest: Interest) -> io::Result<AsyncFd<S>> {
    // SAFETY: callers pass a socket, or an `Arc` of one. It owns its descriptor and is never replaced, so that it is
    // open, and the same, for as long as it is watched.
    unsafe { AsyncFd::register_with_interest(socket, interest) }.map_err(io::Error::from)
}

/// Receives at most `room` bytes behind those of `buf`.
#[allow(unsafe_code)]
#[inline]
fn receive(socket: &std::net::TcpStream, buf: &mut BytesMut, room: usize) -> io::Result<usize> {
    let (written, _) = rustix::net::recv(socket, &mut buf.spare_capacity_mut()[..room], RecvFlags::empty())?;
    let count = written.0.len();
    // SAFETY: `recv` has written so many bytes from the start of the spare capacity.
    unsafe { buf.set_len(buf.len() + count) };
    Ok(count)
}

impl Stream for TokioStream {
    type Region = TokioRegion;

    fn set_low_water(&self, bytes: usize) {
        platform::set_low_water(self.0.get_ref(), bytes);
    }

    async fn recv(&self, buf: &mut BytesMut, max_bytes: usize) -> io::Result<usize> {
        let room = max_bytes.min(buf.capacity() - buf.len());
        loop {
            let mut ready = self.0.readable().await?;
            match ready.try_io(|socket| receive(socket.get_ref(), buf, room)) {
                Ok(Ok(count)) => {
                    // Fewer bytes than there was room for: there are no more, and the next arrival that reaches
                    // the low water tells.
                    if count < room {
                        ready.clear_ready();
                    }
                    return Ok(count);
                }
                Ok(Err(e)) if e.kind() == io::ErrorKind::Interrupted => {}
                Ok(Err(e)) => return Err(e),
                Err(_nothing_there) => {}
            }
        }
    }

    async fn send(&self, queue: &mut OutQueue<TokioRegion>) -> io::Result<()> {
        if let Some(tracked) = &self.1 {
            tracked.check()?;
        }
        let mut bytes = 0;
        while !queue.is_empty() {
            match self.send_some(queue) {
                Err(e) if e.kind() == io::ErrorKind::WouldBlock => self.has_room().await?,
                Err(e) if e.kind() == io::ErrorKind::Interrupted => {}
                result => bytes += result?,
            }
            // A reader that keeps up with a large answer would have the core for itself, and the disk may be waited for.
            if SENDFILE_MAX <= bytes {
                tokio::task::yield_now().await;
                bytes = 0;
            }
        }
        Ok(())
    }
}

impl Incoming for TokioIncoming {
    type Stream = TokioStream;

    fn is_on_reserve(&self) -> bool {
        self.is_on_reserve
    }

    fn peer_host(&self) -> String {
        self.peer.to_string()
    }

    fn open(self) -> io::Result<TokioStream> {
        TokioStream::new(self.stream)
    }
}

impl Listener for TokioListener {
    type Stream = TokioStream;
    type Incoming = TokioIncoming;

    async fn accept(&mut self) -> io::Result<TokioIncoming> {
        self.turn += 1;
        let (count, turn) = (self.listeners.len(), self.turn);
        let (listener, accepted) = poll_fn(|cx| {
            let in_turn = (0..count).map(|at| &self.listeners[(turn + at) % count]);
            in_turn
                .map(|l| l.poll_accept(cx).map(|accepted| (l, accepted)))
                .find(Poll::is_ready)
                .unwrap_or(Poll::Pending)
        })
        .await;
        let accepted = match accepted {
            Err(e) if is_exhausted(&e) => {
                // Accept the waiting connection on a descriptor of the reserve, and close it at once if that is one for files.
                let is_kept = self.reserve.take_for(self.peer);
                if !is_kept {
                    self.reserve.take();
                }
                match poll_fn(|cx| Poll::Ready(listener.poll_accept(cx))).await {
                    Poll::Ready(accepted) if is_kept => accepted,
                    _ => Err(e),
                }
            }
            accepted => accepted,
        };
        let has_room = self.reserve.has_room_for(self.peer);
        let (stream, peer) = accepted?;
        if !has_room {
            return Err(io::Error::other("the remaining file descriptors are reserved for the logs"));
        }
        let is_on_reserve = self.peer == Peer::Unknown && !self.reserve.is_full();
        let stream = Arc::new(stream.into_std()?);
        if self.watched.is_some() {
            self.watchdog.add_connection(&stream);
        }
        Ok(TokioIncoming { stream, peer: peer.ip().to_canonical(), is_on_reserve })
    }

    fn serves_nodes(&mut self) {
        self.peer = Peer::Node;
    }

    fn serves_clients(&mut self) {
        let mut watched = Vec::new();
        for listener in &self.listeners {
            // Without a descriptor for it, only the connections that a core has accepted are closed.
            if let Ok(socket) = SockRef::from(listener).try_clone() {
                let duplicate = Arc::new(std::net::TcpListener::from(socket));
                self.watchdog.add_listener(&duplicate);
                watched.push(duplicate);
            }
        }
        self.watched = Some(watched);
    }

    fn serves_operators(&mut self) {
        self.peer = Peer::Operator;
    }

    fn port(&self) -> u16 {
        self.listeners[0].local_addr().map_or(0, |a| a.port())
    }
}

/// A socket to be bound to an address. One for all addresses takes both families, as Kafka's does, where the machine has
/// IPv6.
fn unbound(address: SocketAddr) -> io::Result<(SocketAddr, Socket)> {
    let everywhere = SocketAddr::from((Ipv6Addr::UNSPECIFIED, address.port()));
    if address.ip().is_unspecified()
        && let Ok(socket) = Socket::new(Domain::IPV6, Type::STREAM, None)
        && socket.set_only_v6(false).is_ok()
    {
        return Ok((everywhere, socket));
    }
    Ok((address, Socket::new(Domain::for_address(address), Type::STREAM, None)?))
}

/// Listens on an address.
fn bound(address: SocketAddr) -> io::Result<TcpListener> {
    // With SO_REUSEADDR, macOS binds an address beside a listener on all addresses, and takes that one's clients.
    if cfg!(target_os = "macos")
        && address.port() != 0
        && std::net::TcpStream::connect_timeout(&address, Duration::from_millis(200)).is_ok()
    {
        return Err(io::ErrorKind::AddrInUse.into());
    }
    let (address, socket) = unbound(address)?;
    socket.set_reuse_address(true)?;
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    socket.listen(BACKLOG)?;
    TcpListener::from_std(socket.into())
}

impl TokioNetwork {
    pub(super) fn new(reserve: Reserve) -> TokioNetwork {
        TokioNetwork { names: Names::default(), reserve, watchdog: Arc::default() }
    }

    async fn try_to_connect(&self, address: &str) -> io::Result<TokioStream> {
        let mut addresses = self.names.resolve(address).await?.into_iter().peekable();
        let mut last = io::Error::new(io::ErrorKind::InvalidInput, format!("{address} is not an address"));
        // A family that a network drops without a word must not hold up the other one.
        let mut tries = JoinSet::new();
        loop {
            if let Some(next) = addresses.next() {
                tries.spawn(TcpStream::connect(next));
            }
            let result = match addresses.peek() {
                Some(_) => timeout(NEXT_ADDRESS_AFTER, tries.join_next()).await.unwrap_or_default(),
                None if tries.is_empty() => return Err(last),
                None => tries.join_next().await,
            };
            match result {
                Some(Ok(Ok(mut stream))) => {
                    if let Some((peers, mark)) = MARKED.get()
                        && peers.contains(&stream.peer_addr()?)
                    {
                        stream.write_u8(*mark).await?;
                    }
                    let tracked = stream.peer_addr().ok().and_then(|peer| self.names.track(address, peer));
                    return Ok(TokioStream(TokioStream::new(Arc::new(stream.into_std()?))?.0, tracked));
                }
                Some(Ok(Err(e))) => last = e,
                Some(Err(e)) => last = io::Error::other(e),
                None => {}
            }
        }
    }
}

impl Network for TokioNetwork {
    type Region = TokioRegion;
    type Stream = TokioStream;
    type Listener = TokioListener;

    async fn listen(&self, address: &str) -> io::Result<TokioListener> {
        let mut last = io::Error::new(io::ErrorKind::InvalidInput, format!("{address} is not an address"));
        let mut listeners: Vec<TcpListener> = Vec::new();
        // A client takes one family, and not all take the same one.
        for mut address in tokio::net::lookup_host(address).await? {
            if let Some(first) = listeners.first() {
                address.set_port(first.local_addr()?.port());
            }
            // A name may stand in the list of hosts twice.
            if listeners.iter().any(|listener| listener.local_addr().is_ok_and(|known| known == address)) {
                continue;
            }
            match bound(address) {
                Ok(listener) => listeners.push(listener),
                // Some clients would reach the program that has it.
                Err(e) if e.kind() == io::ErrorKind::AddrInUse => return Err(e),
                Err(e) => last = e,
            }
        }
        if listeners.is_empty() {
            return Err(last);
        }
        Ok(TokioListener {
            listeners,
            turn: 0,
            peer: Peer::Unknown,
            reserve: self.reserve.clone(),
            watchdog: self.watchdog.clone(),
            watched: None,
        })
    }

    async fn connect(&self, address: &str) -> io::Result<TokioStream> {
        loop {
            match self.try_to_connect(address).await {
                // Clients have the other descriptors.
                Err(e) if is_exhausted(&e) && self.reserve.take_for(Peer::Node) => {}
                connected => return connected,
            }
        }
    }
}
