//! Quotas of a connection. As in KIP-219, a response reports the throttle time at once, and no further request is handled until
//! it has passed.

use std::{future::poll_fn, pin::pin, time::Duration};

use ottla_core::{
    env::{Env, Stream, until},
    quota::QuotaKind,
};
use ottla_net::{header::client_id, messages::ApiKey};

use super::Connection;
use crate::{
    common::topology::ListenerType,
    handlers::{caller::Caller, request::Close},
};

impl<E: Env, S: Stream<Region = E::Region>> Connection<E, S> {
    /// Whether the peer is spared `request_percentage` and the connection limits, as a node is. Byte and mutation quotas never
    /// depend on this.
    ///
    /// A client id proves nothing. So the peer must also send only what nodes send, and a user whom no authorizer confirms must
    /// use a listener that nodes connect to.
    pub(super) fn passes_as_node(&self, frame: &[u8]) -> bool {
        let (origin, caller) = (&self.origin, self.caller(frame));
        let has_node_listener = origin.listener_type == ListenerType::Controllers
            || origin.listener.eq_ignore_ascii_case(&self.broker.channel.inter_broker);
        !origin.is_client() && caller.is_node() && (has_node_listener || !caller.is_unconfirmed_user())
    }

    fn caller<'a>(&'a self, frame: &'a [u8]) -> Caller<'a> {
        Caller {
            client_id: str::from_utf8(client_id(frame)).unwrap_or_default(),
            ..Caller::new(&self.broker, &self.origin, ApiKey::Fetch)
        }
    }

    /// Looks the client's quotas up, if they may have changed. Returns whether it has.
    pub(super) fn update_meters(&mut self, frame: &[u8]) -> bool {
        let loses_exemption = self.is_time_exempt && self.origin.is_client();
        if !loses_exemption && !self.broker.usage.is_stale(&self.origin.meters, || client_id(frame)) {
            return false;
        }
        let is_metered = self.origin.listener_type != ListenerType::Controllers;
        let principal = is_metered.then_some(self.origin.requester.principal.as_str());
        let mut meters = self.broker.usage.meters(principal, client_id(frame), self.broker.env.now());
        self.is_time_exempt = is_metered && self.passes_as_node(frame);
        if self.is_time_exempt {
            meters.exempt_from(QuotaKind::Request);
        }
        // A follower must not wait for the debt of consumers with its principal. Only the handler can tell their fetches apart.
        let may_follow = self.caller(frame).has_node_client_id();
        self.unchecked_quotas = [
            meters.of(QuotaKind::Produce).map(|_| QuotaKind::Produce),
            meters.of(QuotaKind::Fetch).filter(|_| !may_follow).map(|_| QuotaKind::Fetch),
        ];
        self.origin.meters = meters;
        true
    }

    /// The debt that the connection's first Produce or Fetch request has to wait out. Otherwise a client could
    /// escape its quota by reconnecting.
    pub(super) fn inherited_delay(&mut self, key: i16) -> Option<Duration> {
        let kind = self.unchecked_quotas.get_mut(key as usize)?.take()?;
        Some(self.origin.meters.charge(kind, 0.0, || self.broker.env.now())).filter(|delay| !delay.is_zero())
    }

    /// Sends the responses so far, and then handles nothing for `delay`. A peer that leaves ends the wait, unless it has sent
    /// more: that may be records with `acks=0`. `holds_request` says that one has been taken from the buffer already.
    pub(super) async fn mute(&mut self, delay: Duration, holds_request: bool) -> Result<(), Close> {
        let end = self.broker.env.now() + delay;
        self.broker.metrics.security.throttled.inc_by(delay.as_secs_f64());
        self.finish_produce().await?;
        self.send().await?;
        let has_left = async {
            while self.received.receive_ahead(&self.stream).await.is_ok_and(|count| 0 < count) {}
            if holds_request || self.received.has_frame() {
                std::future::pending::<()>().await;
            }
        };
        let waited =
            self.broker.stopping.run_until_cancelled(until(has_left, self.broker.env.sleep_until(end))).await;
        self.runs_since = self.broker.env.now();
        waited.flatten().ok_or(Close::Done)
    }

    /// One turn, with its time on the core counted against `request_percentage`. That includes reading, writing and TLS.
    pub(super) async fn metered_turn(&mut self) -> Result<(), Close> {
        let metered =
            self.origin.meters.of(QuotaKind::Request).map(|meter| (meter.clone(), self.broker.env.clone()));
        let mut turn = pin!(self.turn());
        poll_fn(|cx| {
            let Some((meter, env)) = &metered else { return turn.as_mut().poll(cx) };
            let (began, polled, now) = (env.now(), turn.as_mut().poll(cx), env.now());
            meter.lock().charge(100.0 * now.since(began).as_secs_f64(), now);
            polled
        })
        .await
    }
}
