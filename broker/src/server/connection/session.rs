//! The end of a connection's session, by its certificate or by SASL, and the renewal of a SASL session (KIP-368).

use std::time::Duration;

use bytes::BytesMut;
use ottla_core::{
    env::{Env, Stream},
    types::Mono,
};
use ottla_net::{header::peek, messages::ApiKey};

use super::Connection;
use crate::{
    common::metrics::Refusal,
    handlers::request::Close,
    security::leases::GRACE,
    server::sasl::{Dialog, Progress, Users},
};

/// The longest wait of a fetch with a client certificate, which is checked again only at the next request.
const CERTIFIED_WAIT_MAX: Duration = Duration::from_secs(60);

impl<E: Env, S: Stream<Region = E::Region>> Connection<E, S> {
    /// Whether a frame belongs to a re-authentication. Any other frame closes a connection whose session has expired.
    pub(super) fn is_renewal(&mut self, frame: &[u8]) -> Result<bool, Close> {
        let mut end = Mono::NEVER;
        if let Some(certificate) = &mut self.certificate {
            if !certificate.is_trusted(self.broker.env.wall()) {
                return Err(Close::Refused(Refusal::CertificateUntrusted));
            }
            end = self.broker.env.now() + CERTIFIED_WAIT_MAX;
            self.origin.session_end = end;
        }
        let Some(session) = &self.session else { return Ok(false) };
        if self.renewal.is_none() && peek(frame).is_some_and(|(key, ..)| key == ApiKey::SaslHandshake as i16)
        {
            self.renewal = Some(Box::new(Dialog::renewing(session.clone())));
        }
        end = end.min(session.expires.unwrap_or(Mono::NEVER));
        if let Some(lease) = &session.lease {
            // The password may be replaced while a fetch waits.
            end = end.min(lease.end()).min(self.broker.env.now() + GRACE);
        }
        if self.renewal.is_none() && end != Mono::NEVER && end <= self.broker.env.now() {
            return Err(Close::Refused(Refusal::SessionExpired));
        }
        self.origin.session_end = end;
        if self.origin.lease.is_none() {
            self.origin.lease.clone_from(&session.lease);
        }
        Ok(self.renewal.is_some())
    }

    pub(super) async fn renew(&mut self, frame: BytesMut) -> Result<(), Close> {
        let broker = self.broker.clone();
        let listener =
            broker.security.listener(&self.origin.listener).expect("the connection came through it");
        if listener.request_max_bytes < frame.len() {
            return Err(Close::Refused(Refusal::FrameLength));
        }
        let users = Users { broker: &broker, listener, listener_type: self.origin.listener_type };
        let dialog = self.renewal.as_mut().expect("the frame belongs to a renewal");
        match dialog.step(&users, &self.origin, &frame.freeze(), &mut self.reply).await? {
            Progress::Continues => {}
            Progress::Done(requester, session) => {
                // The new token may have other groups.
                self.origin.requester = requester;
                self.origin.lease.clone_from(&session.lease);
                self.session = Some(session);
                self.renewal = None;
            }
            Progress::Failed => {
                broker.env.sleep(broker.settings.latest().connections.failure_delay).await;
                return self.send().await.and(Err(Close::Done));
            }
        }
        self.give_way().await;
        self.send().await
    }
}
