//! A request with where it comes from, and the place of its answer.

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicI32, Ordering},
    },
};

use bytes::{Bytes, BytesMut};
use ottla_core::{
    acl::{ANONYMOUS, Policy, Requester},
    env::Env,
    limits::{FETCH_COPY_MAX_BYTES, REQUEST_ELEMENTS_MAX},
    log::lookup::Slice,
    types::{Mono, NodeId},
};
use ottla_net::{
    frame::BadLength,
    header::{RequestHeader, encode_response_header},
    messages::ApiKey,
    wire::{Message, Reader, Writer},
};

use super::{fetch_buffers::FetchBuffers, redirect::Redirect};
use crate::{
    common::{metrics::Refusal, topology::ListenerType},
    security::{
        audit::{Event, Kind},
        meters::Meters,
    },
    storage::partition::Partition,
};

/// Where requests come from.
#[derive(Debug)]
pub(crate) struct Origin {
    /// The peer's host.
    pub(crate) host: String,
    pub(crate) requester: Requester,
    /// This node, or the one that has forwarded the request, enforces ACLs.
    pub(crate) has_authorizer: bool,
    /// A plaintext connection to a TLS listener, during `ottla.security.migration`.
    pub(crate) is_unmigrated: bool,
    pub(crate) meters: Meters,
    /// When a waiting fetch must end, because its session may be over.
    pub(crate) session_end: Mono,
    /// The session's lease, if its user is in the metadata.
    pub(crate) lease: Option<Arc<crate::security::leases::Lease>>,
    /// The name of the listener.
    pub(crate) listener: Arc<str>,
    /// For whom the listener is.
    pub(crate) listener_type: ListenerType,
    /// Another node has passed it on.
    pub(crate) is_forwarded: bool,
    /// More has arrived behind a request that waits: who waits for a follower answers at once.
    pub(crate) has_more: AtomicBool,
    /// The peer has sent a request that nodes never send.
    is_client: AtomicBool,
    /// The broker whose registration or heartbeat came here, or -1.
    broker: AtomicI32,
    /// Tells this connection from others; 0 within this process.
    pub(crate) connection: u64,
    pub(super) redirect: Redirect,
}

impl Origin {
    /// A peer that has not authenticated.
    pub(crate) fn new(
        host: &str,
        listener: Arc<str>,
        listener_type: ListenerType,
        policy: &Policy,
    ) -> Origin {
        Origin {
            host: host.into(),
            requester: policy.requester(ANONYMOUS, host),
            has_authorizer: policy.is_enforced(),
            is_unmigrated: false,
            meters: Meters::default(),
            session_end: Mono::NEVER,
            lease: None,
            listener,
            listener_type,
            is_forwarded: false,
            has_more: false.into(),
            is_client: false.into(),
            broker: (-1).into(),
            connection: 0,
            redirect: Redirect::default(),
        }
    }

    /// An audit event about this peer.
    pub(crate) fn event<'a>(&'a self, kind: Kind, action: &'a str) -> Event<'a> {
        Event {
            kind,
            principal: &self.requester.principal,
            address: &self.host,
            listener: &self.listener,
            action,
            resource: "",
            detail: "",
            error: "",
        }
    }

    /// Whether a request has shown that the peer is no node, whatever its client id says.
    pub(crate) fn is_client(&self) -> bool {
        self.is_client.load(Ordering::Relaxed)
    }

    /// The peer has sent a request that nodes never send.
    pub(crate) fn note_client(&self) {
        self.is_client.store(true, Ordering::Relaxed);
    }

    /// The broker that has registered here, or sent a heartbeat.
    pub(crate) fn broker(&self) -> Option<NodeId> {
        Some(NodeId(self.broker.load(Ordering::Relaxed))).filter(|node| NodeId(0) <= *node)
    }

    /// A broker has registered here, or sent a heartbeat.
    pub(crate) fn note_broker(&self, node: NodeId) {
        self.broker.store(node.0, Ordering::Relaxed);
    }
}

/// Why a connection ends.
#[derive(Debug)]
pub(crate) enum Close {
    /// The peer ended it, or the network did.
    Gone(io::Error),
    /// The peer broke a rule.
    Refused(Refusal),
    /// The connection was idle, or the broker stops.
    Done,
}

impl From<BadLength> for Close {
    fn from(_: BadLength) -> Close {
        Close::Refused(Refusal::FrameLength)
    }
}

/// Records that are sent from where they are.
pub(crate) enum Attachment<E: Env> {
    /// A range of one of the partition's files.
    File(E::Region, Arc<Partition<E>>),
    /// A part of the remote cache.
    Memory(Bytes),
}

/// Where a handler leaves its answer, and what a connection's handlers reuse.
pub(crate) struct Reply<E: Env> {
    /// The bytes, length first.
    pub(crate) out: BytesMut,
    /// Records that belong between them, each with its position.
    pub(crate) attachments: Vec<(usize, Attachment<E>)>,
    /// Buffers that fetches reuse. Connections that never fetch have none.
    pub(crate) fetch: Option<Box<FetchBuffers<E>>>,
    /// The throttle time of the current response, for which the connection is muted afterwards.
    pub(crate) throttle_ms: i32,
}

impl<E: Env> Default for Reply<E> {
    fn default() -> Self {
        Reply { out: BytesMut::new(), attachments: Vec::new(), fetch: None, throttle_ms: 0 }
    }
}

impl<E: Env> Reply<E> {
    /// Writes a frame: length, header, and the body that `body` writes.
    pub(crate) fn frame(
        &mut self,
        key: ApiKey,
        version: i16,
        correlation_id: i32,
        body: impl FnOnce(&mut Writer<'_>),
    ) {
        let start = self.out.len();
        self.out.extend_from_slice(&[0; 4]);
        let mut w = Writer::new(&mut self.out, false);
        encode_response_header(&mut w, key, version, correlation_id);
        body(&mut w);
        self.seal(start, 0);
    }

    /// Writes the answer to a request.
    #[allow(clippy::unnecessary_wraps)]
    pub(crate) fn answer(&mut self, r: &Request, mut response: impl Message) -> Result<(), Close> {
        response.throttle(self.throttle_ms);
        self.frame(r.key, r.version, r.header.correlation_id, |w| response.encode(w, r.version));
        Ok(())
    }

    /// Adds a range of a partition's file, and returns how many of its bytes are attached and not copied.
    pub(super) fn add_slice(&mut self, slice: &Slice<E::Disk>, partition: &Arc<Partition<E>>) -> u64 {
        if slice.len as usize <= FETCH_COPY_MAX_BYTES && slice.read_into(&mut self.out).is_ok() {
            return 0;
        }
        // Send a slice from the file if it is large or cannot be copied. If sending fails too, the connection ends.
        let (stored, buffered) = slice.split_buffered();
        let mut attached = self.attach(&stored, partition);
        // This fails only if the records have been written to the file meanwhile.
        if 0 < buffered.len && buffered.read_into(&mut self.out).is_err() {
            attached += self.attach(&buffered, partition);
        }
        attached
    }

    fn attach(&mut self, slice: &Slice<E::Disk>, partition: &Arc<Partition<E>>) -> u64 {
        if 0 < slice.len {
            self.attachments.push((self.out.len(), Attachment::File(slice.region(), partition.clone())));
        }
        slice.len
    }

    /// The same for records in memory.
    pub(super) fn add_bytes(&mut self, bytes: &Bytes) -> u64 {
        if bytes.len() <= FETCH_COPY_MAX_BYTES {
            self.out.extend_from_slice(bytes);
            return 0;
        }
        self.attachments.push((self.out.len(), Attachment::Memory(bytes.clone())));
        bytes.len() as u64
    }

    /// Sets the length of the frame that begins at `start`; `more` bytes of it are attached.
    pub(crate) fn seal(&mut self, start: usize, more: u64) {
        let length = (self.out.len() - start - 4) as i32 + more as i32;
        self.out[start..start + 4].copy_from_slice(&length.to_be_bytes());
    }
}

/// A request with its header read.
pub(crate) struct Request {
    pub(crate) key: ApiKey,
    pub(crate) header: RequestHeader,
    pub(crate) version: i16,
    pub(super) body: Reader,
}

impl Request {
    /// Reads the body without authorizing it. Handlers get theirs from `rules::admit`.
    pub(crate) fn unguarded<T: Message>(&self) -> Result<T, Close> {
        let mut message = T::default();
        self.read(&mut message).map(|()| message)
    }

    /// Reads the body over an earlier one.
    pub(super) fn read<T: Message>(&self, message: &mut T) -> Result<(), Close> {
        let mut body = self.body.clone();
        body.limit_elements(REQUEST_ELEMENTS_MAX);
        message.read(&mut body, self.version).map_err(|_| Close::Refused(Refusal::Undecodable))
    }
}
