//! The state of one TLS connection, without I/O. It uses rustls's unbuffered interface, which decrypts in our buffer and lets
//! one system call move many records.

use std::io;

use bytes::{Buf, BytesMut};
use rustls::{
    CommonState,
    client::UnbufferedClientConnection,
    server::UnbufferedServerConnection,
    unbuffered::{ConnectionState, EncodeError, EncryptError, UnbufferedStatus},
};

/// The largest record on the wire (RFC 5246, section 6.2.3).
pub(super) const RECORD_MAX_BYTES: usize = 5 + (1 << 14) + 2_048;
/// The most received bytes that may wait for the rest of a handshake message.
const INCOMPLETE_MAX_BYTES: usize = 96 << 10;
/// The least room for a read.
const READ_MIN_BYTES: usize = 2 << 10;

#[allow(clippy::large_enum_variant)]
pub(super) enum Side {
    Server(UnbufferedServerConnection),
    Client(UnbufferedClientConnection),
}

pub(super) struct Session {
    side: Side,
    /// Received ciphertext. Between calls it holds no complete message.
    incoming: BytesMut,
    /// The largest room that `incoming` has had.
    incoming_room: usize,
    pub(super) output: Output,
    failure: Option<rustls::Error>,
}

#[derive(Default)]
pub(super) struct Output {
    /// Plaintext for which the reader had no room.
    pub(super) plain: BytesMut,
    /// Ciphertext to be sent.
    pub(super) cipher: BytesMut,
    /// The peer has sent `close_notify`.
    pub(super) is_closed: bool,
}

/// What to do once the received records are processed.
pub(super) enum Action<'a> {
    /// Nothing. Plaintext goes into the buffer until that has the given length.
    Read(&'a mut BytesMut, usize),
    Write(&'a [u8]),
    Close,
}

impl Session {
    pub(super) fn new(side: Side, received: &[u8]) -> Session {
        Session {
            side,
            incoming: received.into(),
            incoming_room: 0,
            output: Output::default(),
            failure: None,
        }
    }

    pub(super) fn state(&self) -> &CommonState {
        match &self.side {
            Side::Server(connection) => connection,
            Side::Client(connection) => connection,
        }
    }

    /// Lends out the room behind the received ciphertext, so that a read can wait without holding the session.
    pub(super) fn lend_room(&mut self, bytes: usize) -> BytesMut {
        let bytes = bytes.max(READ_MIN_BYTES).max(self.incoming.len());
        if bytes == READ_MIN_BYTES && READ_MIN_BYTES < self.incoming_room && self.incoming.is_empty() {
            // The reader has shrunk its own buffer, because the connection is idle.
            (self.incoming, self.incoming_room, self.output.plain) = Default::default();
        }
        self.incoming_room = self.incoming_room.max(bytes);
        self.incoming.reserve(bytes);
        self.incoming.split_off(self.incoming.len())
    }

    /// Takes the room back with what was read into it. It is still adjacent, so nothing is copied.
    pub(super) fn received(&mut self, room: BytesMut) {
        self.incoming.unsplit(room);
    }

    pub(super) fn process(&mut self, mut action: Action<'_>) -> io::Result<()> {
        while self.failure.is_none() {
            match self.step(&mut action) {
                Ok(true) => {}
                Ok(false) if self.incoming.len() <= INCOMPLETE_MAX_BYTES => return Ok(()),
                Ok(false) => self.failure = Some(rustls::InvalidMessage::HandshakePayloadTooLarge.into()),
                Err(e) => {
                    // The alert tells the peer why.
                    while self.state().wants_write() && self.step(&mut action).is_ok_and(|goes_on| goes_on) {}
                    self.failure = Some(e);
                }
            }
        }
        Err(io::Error::new(
            io::ErrorKind::ConnectionAborted,
            self.failure.clone().expect("only a failure ends the loop"),
        ))
    }

    /// Returns whether there is more to do.
    fn step(&mut self, action: &mut Action<'_>) -> Result<bool, rustls::Error> {
        let (discard, result) = match &mut self.side {
            Side::Server(connection) => {
                self.output.take(connection.process_tls_records(&mut self.incoming), action)
            }
            Side::Client(connection) => {
                self.output.take(connection.process_tls_records(&mut self.incoming), action)
            }
        };
        self.incoming.advance(discard);
        result
    }
}

impl Output {
    fn take<D>(
        &mut self,
        status: UnbufferedStatus<'_, '_, D>,
        action: &mut Action<'_>,
    ) -> (usize, Result<bool, rustls::Error>) {
        let UnbufferedStatus { mut discard, state } = status;
        let result = state.and_then(|state| {
            match state {
                ConnectionState::ReadTraffic(mut traffic) => {
                    while let Some(record) = traffic.next_record().transpose()? {
                        discard += record.discard;
                        self.deliver(record.payload, action);
                    }
                }
                ConnectionState::EncodeTlsData(mut data) => self.append(|out| {
                    data.encode(out).map_err(|e| match e {
                        EncodeError::InsufficientSize(size) => Some(size.required_size),
                        _ => None,
                    })
                })?,
                // `cipher` is sent in order, before anything that is encrypted later.
                ConnectionState::TransmitTlsData(data) => data.done(),
                ConnectionState::PeerClosed => self.is_closed = true,
                ConnectionState::WriteTraffic(mut traffic) => {
                    self.append(|out| {
                        let written = match action {
                            Action::Read(..) => Ok(0),
                            Action::Write(plain) => traffic.encrypt(plain, out),
                            Action::Close => traffic.queue_close_notify(out),
                        };
                        written.map_err(|e| match e {
                            EncryptError::InsufficientSize(size) => Some(size.required_size),
                            _ => None,
                        })
                    })?;
                    return Ok(false);
                }
                _ if matches!(action, Action::Write(_)) => return Err(rustls::Error::HandshakeNotComplete),
                _ => return Ok(false),
            }
            Ok(true)
        });
        (discard, result)
    }

    fn deliver(&mut self, mut payload: &[u8], action: &mut Action<'_>) {
        if let Action::Read(buf, end) = action {
            let (fitting, rest) = payload.split_at(payload.len().min(*end - buf.len()));
            buf.extend_from_slice(fitting);
            payload = rest;
        }
        self.plain.extend_from_slice(payload);
    }

    /// Appends what `write` produces. Its error is the room that it needs, or `None` if it has failed.
    fn append(
        &mut self,
        mut write: impl FnMut(&mut [u8]) -> Result<usize, Option<usize>>,
    ) -> Result<(), rustls::Error> {
        let start = self.cipher.len();
        loop {
            match write(&mut self.cipher[start..]) {
                Err(Some(needed)) => self.cipher.resize(start + needed, 0),
                written => {
                    self.cipher.truncate(start + written.unwrap_or(0));
                    return written.map(drop).map_err(|_| rustls::Error::EncryptError);
                }
            }
        }
    }
}
