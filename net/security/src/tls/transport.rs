//! A stream that is either plaintext or encrypted. A plaintext one passes every call on, and so keeps `sendfile`.

use std::{cell::RefCell, io, pin::pin};

use bytes::{Buf, BytesMut};
use ottla_base::env::{Chunk, OutQueue, Region, Stream, ready, yield_now};
use parking_lot::Mutex;
use rustls::pki_types::CertificateDer;

use super::{
    principal::subject,
    session::{Action, RECORD_MAX_BYTES, Session},
};

/// How much is encrypted or decrypted at a time: many records for each system call, but still within the processor's cache.
const STEP_BYTES: usize = 112 << 10;
/// After this many steps a sender lets other tasks run.
const STEPS_PER_TURN: usize = 8;

thread_local! {
    /// The plaintext of one step. It is not used across a wait, so the connections of a thread share it.
    static GATHERED: RefCell<Vec<u8>> = RefCell::new(vec![0; STEP_BYTES]);
}

/// A connection with or without TLS.
pub struct Transport<S: Stream> {
    stream: S,
    tls: Option<Box<Encrypted<S::Region>>>,
}

struct Encrypted<R> {
    session: Mutex<Session>,
    /// Ciphertext that a cancelled send has left. The next send begins with it.
    sending: tokio::sync::Mutex<OutQueue<R>>,
}

impl<S: Stream> Transport<S> {
    /// A connection without TLS.
    pub fn plaintext(stream: S) -> Transport<S> {
        Transport { stream, tls: None }
    }

    pub(super) fn encrypted(stream: S, session: Session) -> Transport<S> {
        Transport {
            stream,
            tls: Some(Box::new(Encrypted { session: session.into(), sending: Default::default() })),
        }
    }

    /// Completes the TLS handshake, if there is TLS. `admit` is awaited with the number of new bytes before they are
    /// processed, so that a server can limit memory and CPU time.
    ///
    /// # Errors
    /// The connection has ended, or either side has refused the other: see [`explain`](super::explain).
    pub async fn handshake<F: Future<Output = ()>>(
        &self,
        mut admit: impl FnMut(usize) -> F,
    ) -> io::Result<()> {
        let Some(tls) = &self.tls else { return Ok(()) };
        loop {
            let processed = tls.session.lock().process(Action::Read(&mut BytesMut::new(), 0));
            processed.and(self.send(&mut OutQueue::default()).await)?;
            if !tls.session.lock().state().is_handshaking() {
                return Ok(());
            }
            let mut room = tls.session.lock().lend_room(0);
            match self.stream.recv(&mut room, usize::MAX).await? {
                0 => return Err(io::ErrorKind::UnexpectedEof.into()),
                count => admit(count).await,
            }
            tls.session.lock().received(room);
        }
    }

    /// Reads and drops what a refused peer still sends, until it closes the connection or has sent too much.
    pub async fn discard_input(&self) {
        for _ in 0..32 {
            if !self
                .stream
                .recv(&mut BytesMut::with_capacity(2 << 10), usize::MAX)
                .await
                .is_ok_and(|count| 0 < count)
            {
                return;
            }
        }
    }

    pub(super) fn peer_chain(&self) -> Option<Vec<CertificateDer<'static>>> {
        Some(self.tls.as_ref()?.session.lock().state().peer_certificates()?.to_vec())
    }

    /// The subject of the peer's verified certificate, if it has presented one.
    pub fn peer_subject(&self) -> Option<String> {
        subject(self.tls.as_ref()?.session.lock().state().peer_certificates()?.first()?)
    }
}

impl<S: Stream> Stream for Transport<S> {
    type Region = S::Region;

    async fn recv(&self, buf: &mut BytesMut, max_bytes: usize) -> io::Result<usize> {
        let Some(tls) = &self.tls else { return self.stream.recv(buf, max_bytes).await };
        let (start, wanted) = (buf.len(), max_bytes.min(buf.capacity() - buf.len()));
        let step = wanted.min(STEP_BYTES);
        while buf.len() == start {
            let mut room = {
                let mut session = tls.session.lock();
                let output = &mut session.output;
                if !output.plain.is_empty() || output.is_closed {
                    let count = wanted.min(output.plain.len());
                    buf.extend_from_slice(&output.plain[..count]);
                    output.plain.advance(count);
                    break;
                }
                session.lend_room(step)
            };
            // Many clients close without `close_notify`. Our protocols have lengths, so a truncation cannot go unnoticed.
            if self.stream.recv(&mut room, step + RECORD_MAX_BYTES).await? == 0 {
                break;
            }
            let mut session = tls.session.lock();
            session.received(room);
            session.process(Action::Read(buf, start + wanted))?;
        }
        Ok(buf.len() - start)
    }

    fn set_low_water(&self, bytes: usize) {
        // Most of one record may have arrived already.
        self.stream.set_low_water(if self.tls.is_some() {
            bytes.saturating_sub(RECORD_MAX_BYTES).max(1)
        } else {
            bytes
        });
    }

    async fn send(&self, queue: &mut OutQueue<S::Region>) -> io::Result<()> {
        let Some(tls) = &self.tls else { return self.stream.send(queue).await };
        let mut sending = tls.sending.lock().await;
        for step in 1.. {
            self.stream.send(&mut sending).await?;
            if step % STEPS_PER_TURN == 0 {
                yield_now().await;
            }
            let mut session = tls.session.lock();
            if !queue.is_empty() {
                GATHERED.with_borrow_mut(|plain| session.process(Action::Write(gather(queue, plain)?)))?;
            } else if session.output.cipher.is_empty() {
                // An idle connection holds no buffer for sending.
                session.output.cipher = BytesMut::new();
                break;
            }
            sending.push(Chunk::Bytes(session.output.cipher.split().freeze()));
        }
        Ok(())
    }
}

impl<S: Stream> Drop for Transport<S> {
    fn drop(&mut self) {
        // OpenSSL reports an error for an end without `close_notify`. It is sent if the socket takes it at once.
        if self.tls.as_ref().is_some_and(|tls| tls.session.lock().process(Action::Close).is_ok()) {
            ready(&mut pin!(self.send(&mut OutQueue::default())));
        }
    }
}

/// Moves the front of `queue` into `plain`. A region that cannot be read stays at the front.
fn gather<'a, R: Region>(queue: &mut OutQueue<R>, plain: &'a mut [u8]) -> io::Result<&'a [u8]> {
    let mut filled = 0;
    while let (room @ [_, ..], Some(front)) = (&mut plain[filled..], { queue.chunks().next() }) {
        match front {
            Chunk::Bytes(bytes) => {
                let count = room.len().min(bytes.len());
                room[..count].copy_from_slice(&bytes[..count]);
                queue.advance(count);
                filled += count;
            }
            Chunk::Region(region) => {
                let count = region.len().min(room.len() as u64) as usize;
                let (rest, has_rest) =
                    (region.read_front(&mut room[..count])?, (count as u64) < region.len());
                queue.pop_front();
                if has_rest {
                    queue.push_front(rest);
                }
                filled += count;
            }
        }
    }
    Ok(&plain[..filled])
}
