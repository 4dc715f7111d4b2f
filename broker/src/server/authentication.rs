//! A new connection until it has a principal: the TLS handshake and SASL, within the limits for unauthenticated peers.

use std::{io, sync::Arc, time::Duration};

use bytes::{Buf, Bytes, BytesMut};
use ottla_core::acl::Requester;
use ottla_core::{
    acl::ANONYMOUS,
    env::{Chunk, Env, OutQueue, Stream, until},
};
use ottla_net::{header::peek, messages::ApiKey};
use ottla_security::tls::{self, Transport};

use super::sasl::{Dialog, Progress, Session, Users};
use crate::{
    broker::Broker,
    common::metrics::Refusal,
    handlers::request::{Close, Origin, Reply},
    security::{listener::ListenerSecurity, unauthenticated::Ticket},
};

/// The time in which a connection has to authenticate.
const AUTHENTICATION_MAX: Duration = Duration::from_secs(10);
/// What the state of a TLS handshake costs, apart from the received bytes.
const HANDSHAKE_BYTES: usize = 16 << 10;
/// How long a peer has to read a TLS alert.
const LINGER_MAX: Duration = Duration::from_millis(500);

/// A connection that may send requests.
pub(super) struct Established<S: Stream> {
    pub(super) stream: Transport<S>,
    /// What has been read of the first request.
    pub(super) received: BytesMut,
    pub(super) session: Option<Session>,
}

impl<S: Stream> Established<S> {
    pub(super) fn plaintext(stream: S, received: BytesMut) -> Established<S> {
        Established { stream: Transport::plaintext(stream), received, session: None }
    }
}

pub(super) struct Authentication<'a, E: Env> {
    pub(super) broker: &'a Arc<Broker<E>>,
    pub(super) listener: &'a ListenerSecurity,
    /// Gets its principal here.
    pub(super) origin: &'a mut Origin,
    pub(super) ticket: Ticket,
}

impl<E: Env> Authentication<'_, E> {
    pub(super) async fn run<S: Stream>(mut self, stream: S) -> Result<Established<S>, Close> {
        let (broker, evicted) = (self.broker, self.ticket.evicted.clone());
        // Boxed, because each wrapper below would hold its own copy.
        let work = until(broker.env.sleep(AUTHENTICATION_MAX), Box::pin(self.establish(stream)));
        broker
            .stopping
            .run_until_cancelled(evicted.run_until_cancelled(work))
            .await
            .ok_or(Close::Done)?
            .ok_or(Close::Refused(Refusal::TooManyUnauthenticated))?
            .ok_or(Close::Refused(Refusal::AuthenticationTimeout))?
    }

    async fn establish<S: Stream>(&mut self, stream: S) -> Result<Established<S>, Close> {
        let broker = self.broker;
        let stream = match &self.listener.tls {
            None => Transport::plaintext(stream),
            Some(tls) => {
                let first = self.read(&stream, 1).await?;
                if broker.security.is_migrating && first[0] != tls::FIRST_BYTE {
                    (self.origin.is_unmigrated, self.origin.requester.is_unrestricted) = (true, true);
                    broker.authenticated(self.origin, "PLAINTEXT", ANONYMOUS);
                    return Ok(Established::plaintext(stream, first));
                }
                self.ticket.charge(HANDSHAKE_BYTES);
                let stream = tls.wrap(stream, &first, "", broker.env.wall()).map_err(Close::Gone)?;
                self.handshake(&stream).await?;
                stream
            }
        };
        let (requester, session) = if self.listener.protocol.has_sasl() {
            self.converse(&stream).await.map(|(requester, session)| (requester, Some(session)))?
        } else {
            let subject = stream.peer_subject();
            let principal = self.listener.principal_of(subject.as_deref()).map_err(|why| {
                broker.authentication_failed(self.origin, "SSL", subject.as_deref().unwrap_or_default(), why);
                Close::Done
            })?;
            broker.authenticated(self.origin, "SSL", &principal);
            (broker.security.policy.requester(&principal, &self.origin.host), None)
        };
        self.origin.requester = requester;
        Ok(Established { stream, received: BytesMut::new(), session })
    }

    async fn handshake<S: Stream>(&self, stream: &Transport<S>) -> Result<(), Close> {
        let broker = self.broker;
        let admit = |bytes: usize| {
            self.ticket.charge(2 * bytes);
            broker.unauthenticated.turn(&broker.env)
        };
        let Err(e) = stream.handshake(admit).await else { return Ok(()) };
        if let Some(why) = tls::explain(&e) {
            broker.authentication_failed(self.origin, "SSL", "", &why);
            // Closing with unread data would reset the connection, and the peer might lose the alert.
            until(broker.env.sleep(LINGER_MAX), stream.discard_input()).await;
        }
        Err(Close::Gone(e))
    }

    async fn converse(&self, stream: &impl Stream) -> Result<(Requester, Session), Close> {
        let (broker, origin) = (self.broker, &*self.origin);
        let users = Users { broker, listener: self.listener, listener_type: origin.listener_type };
        let (mut dialog, mut reply, mut version_requests) = (Dialog::default(), Reply::default(), 0);
        loop {
            let frame = self.read_frame(stream).await?;
            broker.unauthenticated.turn(&broker.env).await;
            // A client asks again if its first version was too new.
            let asks_versions = !dialog.has_begun()
                && version_requests < 2
                && peek(&frame).is_some_and(|(key, ..)| key == ApiKey::ApiVersions as i16);
            let progress = if asks_versions {
                version_requests += if broker.api_versions(&frame, origin, &mut reply)? { 2 } else { 1 };
                Progress::Continues
            } else {
                dialog.step(&users, origin, &frame, &mut reply).await?
            };
            drop(frame);
            if matches!(progress, Progress::Failed) {
                broker.env.sleep(broker.settings.latest().connections.failure_delay).await;
            }
            let mut queue = OutQueue::default();
            queue.push(Chunk::Bytes(reply.out.split().freeze()));
            stream.send(&mut queue).await.map_err(Close::Gone)?;
            match progress {
                Progress::Continues => {}
                Progress::Done(requester, session) => return Ok((requester, session)),
                Progress::Failed => return Err(Close::Done),
            }
        }
    }

    async fn read_frame(&self, stream: &impl Stream) -> Result<Bytes, Close> {
        let length = self.read(stream, 4).await?.get_u32() as usize;
        if !(1..=self.listener.request_max_bytes).contains(&length) {
            return Err(Close::Refused(Refusal::FrameLength));
        }
        Ok(self.read(stream, length).await?.freeze())
    }

    /// Reads exactly `length` bytes. The buffer grows with those that have arrived.
    async fn read(&self, stream: &impl Stream, length: usize) -> Result<BytesMut, Close> {
        let mut bytes = BytesMut::new();
        while let missing @ 1.. = length - bytes.len() {
            let before = bytes.capacity();
            bytes.reserve(missing.min(1_024));
            self.ticket.charge(bytes.capacity() - before);
            // TLS buffers as much as is asked of it.
            if stream.recv(&mut bytes, missing.min(HANDSHAKE_BYTES)).await.map_err(Close::Gone)? == 0 {
                return Err(Close::Gone(io::ErrorKind::UnexpectedEof.into()));
            }
        }
        Ok(bytes)
    }
}
