//! Networks: ordered byte streams.

use std::{collections::VecDeque, future::Future, io, time::Duration};

use bytes::{Bytes, BytesMut};

use super::disk::Region;

/// How often clients are disconnected while a core is blocked.
#[doc(hidden)]
pub const DISCONNECT_INTERVAL: Duration = Duration::from_millis(100);
/// Younger connections are left for a later round. Brokers may ping on the clients' listener, and they take a failure within
/// half a second for a refusal, which would hide that the node is silent.
#[doc(hidden)]
pub const DISCONNECT_AGE_MIN: Duration = Duration::from_millis(600);
/// A connection that is silent for this long sends a TCP keepalive. One whose data is not acknowledged for as long is closed.
#[doc(hidden)]
pub const KEEPALIVE: Duration = Duration::from_secs(60);

/// Data to send: bytes in memory, or a range of a file that never passes through our memory.
#[derive(Clone, Debug)]
pub enum Chunk<R> {
    /// Bytes in memory.
    Bytes(Bytes),
    /// A range of a file.
    Region(R),
}

impl<R: Region> Chunk<R> {
    fn len(&self) -> u64 {
        match self {
            Chunk::Bytes(bytes) => bytes.len() as u64,
            Chunk::Region(region) => region.len(),
        }
    }
}

/// Chunks in the order in which they are sent. Sending takes from the front, so a send that was given up
/// goes on where it stopped.
#[derive(Debug)]
pub struct OutQueue<R> {
    chunks: VecDeque<Chunk<R>>,
    bytes: u64,
}

impl<R> Default for OutQueue<R> {
    fn default() -> Self {
        Self { chunks: VecDeque::new(), bytes: 0 }
    }
}

impl<R: Region> OutQueue<R> {
    /// Adds a chunk at the end; an empty one is left out.
    pub fn push(&mut self, chunk: Chunk<R>) {
        let len = chunk.len();
        if 0 < len {
            self.bytes += len;
            self.chunks.push_back(chunk);
        }
    }

    /// How many bytes wait.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Whether nothing waits.
    pub fn is_empty(&self) -> bool {
        self.chunks.is_empty()
    }

    /// The chunks that wait, first first.
    pub fn chunks(&self) -> impl Iterator<Item = &Chunk<R>> {
        self.chunks.iter()
    }

    /// Takes the first chunk away: it was sent, or is to be sent in parts with [`OutQueue::push_front`].
    pub fn pop_front(&mut self) -> Option<Chunk<R>> {
        let chunk = self.chunks.pop_front()?;
        self.bytes -= chunk.len();
        Some(chunk)
    }

    /// Puts the rest of a chunk back.
    pub fn push_front(&mut self, chunk: Chunk<R>) {
        self.bytes += chunk.len();
        self.chunks.push_front(chunk);
    }

    /// Drops `sent` bytes of memory from the front.
    ///
    /// # Panics
    /// So many bytes of memory do not stand there.
    pub fn advance(&mut self, mut sent: usize) {
        self.bytes -= sent as u64;
        while 0 < sent {
            let Some(Chunk::Bytes(front)) = self.chunks.front_mut() else {
                panic!("only bytes of memory are advanced over")
            };
            if front.len() <= sent {
                sent -= front.len();
                self.chunks.pop_front();
            } else {
                bytes::Buf::advance(front, sent);
                sent = 0;
            }
        }
    }
}

/// Whether a send has failed because the peer or the network is gone. Else it was the disk that holds what was to be sent.
pub fn is_gone(e: &io::Error) -> bool {
    use io::ErrorKind::{
        BrokenPipe, ConnectionAborted, ConnectionRefused, ConnectionReset, HostUnreachable, NetworkDown,
        NetworkUnreachable, NotConnected, TimedOut,
    };
    matches!(
        e.kind(),
        BrokenPipe
            | ConnectionAborted
            | ConnectionRefused
            | ConnectionReset
            | HostUnreachable
            | NetworkDown
            | NetworkUnreachable
            | NotConnected
            | TimedOut
    )
}

/// One node's view of the network. Addresses are `host:port`.
pub trait Network: Clone + Send + Sync + 'static {
    /// A range of a file.
    type Region: Region;
    /// A connection.
    type Stream: Stream<Region = Self::Region>;
    /// A bound address.
    type Listener: Listener<Stream = Self::Stream>;

    /// Binds an address; port 0 takes a free one.
    fn listen(&self, address: &str) -> impl Future<Output = io::Result<Self::Listener>> + Send;

    /// Connects. May hang for as long as the network likes.
    fn connect(&self, address: &str) -> impl Future<Output = io::Result<Self::Stream>> + Send;
}

/// A bound address that accepts connections.
pub trait Listener: Send + 'static {
    /// A connection.
    type Stream: Stream;
    /// A connection before it was bound to a core.
    type Incoming: Incoming<Stream = Self::Stream>;

    /// The next connection.
    fn accept(&mut self) -> impl Future<Output = io::Result<Self::Incoming>> + Send;

    /// Only nodes connect here: clients must not keep them out.
    fn serves_nodes(&mut self) {}

    /// Clients connect here: they are disconnected while a core is blocked (`Env::set_hold_limit`).
    #[doc(hidden)]
    fn serves_clients(&mut self) {}

    /// Probes and scrapes connect here: a few must get in even if clients have taken all other descriptors.
    #[doc(hidden)]
    fn serves_operators(&mut self) {}

    /// The port that was bound.
    fn port(&self) -> u16;
}

/// An accepted connection that was not opened yet: the task that opens it owns it, on its own core.
pub trait Incoming: Send + 'static {
    /// The connection.
    type Stream: Stream;

    /// The peer's host.
    fn peer_host(&self) -> String;

    /// Whether it holds one of the descriptors that are kept for nodes, and may be a client's.
    fn is_on_reserve(&self) -> bool {
        false
    }

    /// Binds the connection to the core of the calling task.
    ///
    /// # Errors
    /// The peer has ended the connection.
    fn open(self) -> io::Result<Self::Stream>;
}

/// An ordered stream of bytes in both directions. One task may receive while another sends.
pub trait Stream: Send + Sync + 'static {
    /// A range of a file.
    type Region: Region;

    /// Appends what has arrived to `buf`, at most `max_bytes` and at most its spare capacity; 0 is the end of
    /// the stream. A call that is given up has taken nothing.
    fn recv(&self, buf: &mut BytesMut, max_bytes: usize) -> impl Future<Output = io::Result<usize>> + Send;

    /// Says for how many bytes, at least 1, it is worth waking the next calls of [`recv`](Self::recv): a hint that holds
    /// until another, at first 1. As many must be on their way: a stream that heeds it may hold back fewer, but
    /// neither its end nor an error. The default does not heed it.
    fn set_low_water(&self, _bytes: usize) {}

    /// Sends the queue until it is empty. A call that is given up has taken what was sent.
    ///
    /// # Errors
    /// The peer or the network is gone ([`is_gone`]). Else a region cannot be read, and is at the front of the queue.
    fn send(&self, queue: &mut OutQueue<Self::Region>) -> impl Future<Output = io::Result<()>> + Send;
}

/// Joins a host and a port; an IPv6 host stands in brackets.
pub fn join_address(host: &str, port: impl std::fmt::Display) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

/// Splits `host:port`, and removes the brackets of an IPv6 host. The host may be empty, and is not checked.
pub fn split_address(address: &str) -> Option<(&str, u16)> {
    let (host, port) = split_port(address);
    Some((host.trim_matches(['[', ']']), port?))
}

/// The host of `host` or `host:port`, without the brackets of IPv6.
pub fn host_of(address: &str) -> &str {
    split_port(address).0.trim_matches(['[', ']'])
}

/// Splits off the port, if the text ends with one. The host stays as it is written.
pub fn split_port(address: &str) -> (&str, Option<u16>) {
    if let Some((host, port)) = address.rsplit_once(':')
        && let Ok(port) = port.parse::<u16>()
    {
        return (host, Some(port));
    }
    (address, None)
}

/// Splits `NAME://host:port` into the name and the address.
///
/// A parser of URLs would refuse what Kafka allows here: `SASL_SSL` is not a scheme, and the host may be empty.
pub fn split_listener(listener: &str) -> Option<(&str, &str)> {
    listener.split_once("://")
}

/// The address in `NAME://host:port`, or the whole text if it has no name.
pub fn listener_address(listener: &str) -> &str {
    split_listener(listener).map_or(listener, |(_, address)| address)
}

/// Whether a host, with or without a port, can only be this machine.
pub fn is_loopback(address: &str) -> bool {
    let is_own = |host: &str| {
        let host = host.trim_matches(['[', ']']);
        matches!(host, "localhost" | "localhost.localdomain")
            || host.parse::<core::net::IpAddr>().is_ok_and(|ip| ip.is_loopback())
    };
    let has_port = address.starts_with('[') || address.matches(':').count() == 1;
    is_own(address) || has_port && address.rsplit_once(':').is_some_and(|(host, _)| is_own(host))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_split_in_each_form_that_kafka_allows() {
        for (address, host) in [
            (":9092", ""),
            ("kafka_1:9092", "kafka_1"),
            ("[::1]:9092", "::1"),
            ("[fe80::1%eth0]:9092", "fe80::1%eth0"),
            (":::9092", "::"),
        ] {
            assert_eq!(split_address(address), Some((host, 9092)));
            assert_eq!(host_of(address), host);
            assert_eq!(listener_address(address), address);
            let listener = format!("SASL_SSL://{address}");
            assert_eq!(split_listener(&listener), Some(("SASL_SSL", address)));
        }
        for without_port in ["", "kafka", "kafka:", "kafka:x", "kafka:65536", "[::1]"] {
            assert_eq!(split_port(without_port), (without_port, None));
            assert_eq!(split_address(without_port), None);
        }
        assert_eq!(host_of("[::1]"), "::1");
    }

    #[test]
    fn loopback_hosts_are_known_in_each_spelling() {
        for own in [
            "localhost",
            "localhost.localdomain:9092",
            "127.0.1.1",
            "127.0.0.1:2181/kafka",
            "::1",
            "[::1]:9092",
        ] {
            assert!(is_loopback(own), "{own}");
        }
        for other in [
            "",
            ":9092",
            "0.0.0.0:9092",
            "::",
            "::1:2",
            "host-1",
            "127.example.com",
            "localhost-2:9092",
            "localhost.example.com",
        ] {
            assert!(!is_loopback(other), "{other}");
        }
    }
}
