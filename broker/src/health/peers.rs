//! Pings other brokers. Fetches cannot show the state of a link, because they also wait for records and for disks.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use ottla_core::{
    controller::{demotion::OUTLIER_FACTOR, health_view::HealthView},
    env::Env,
    health::{
        meter::Meter,
        report::PeerLatency,
        verdict::{Action, Suspect, Symptom},
    },
    types::{BrokerEpoch, Mono, NodeId},
};
use ottla_net::messages::{
    ApiKey,
    generated::api_versions::{ApiVersionsRequest, ApiVersionsResponse},
};
use parking_lot::Mutex;

use crate::{common::peers::ConnectionPurpose, controller::Channel};

/// The shortest timeout of a ping. A peer is silent after two, so a connection that a firewall has dropped is not enough.
const TIMEOUT_MIN: Duration = Duration::from_secs(1);

/// The timeout while the round trip is not known.
const FIRST_TIMEOUT: Duration = Duration::from_secs(5);

/// For so long after any late response, timeouts are longer. On a lossy network, a gap of two seconds is no cut.
const LOSSY_FOR: Duration = Duration::from_secs(10);

/// The round trips that a new connection may need, with TLS and SASL.
const CONNECT_ROUND_TRIPS: u32 = 10;

/// While anything is suspicious, each step also pings up to so many other peers for comparison.
const COMPARED_MAX: usize = 8;

#[derive(Default)]
struct Peer {
    meter: Meter,
    /// A distant broker is not a sick one, so only what exceeds this is a delay.
    shortest: Option<Duration>,
    is_in_flight: bool,
    unanswered_since: Option<Mono>,
    answered_at: Option<Mono>,
    answered_late_at: Option<Mono>,
}

impl Peer {
    fn timeout(&self, limit: Duration, is_lossy: bool) -> Duration {
        let patience = TIMEOUT_MIN.max(10 * limit);
        self.shortest.map_or(FIRST_TIMEOUT, |shortest| CONNECT_ROUND_TRIPS * shortest)
            + if is_lossy { patience * 5 / 2 } else { patience }
    }
}

/// One turn of the monitor.
#[derive(Clone, Copy)]
pub(super) struct Step {
    pub(super) number: usize,
    pub(super) limit_ms: u32,
    pub(super) ends_second: bool,
    /// Records were appended in the second that ends.
    pub(super) had_traffic: bool,
    /// Something was suspicious at the step before.
    pub(super) is_alert: bool,
    /// This process has not run for a while, so responses may be waiting in its sockets.
    pub(super) was_paused: bool,
}

pub(super) struct Pinger<E: Env> {
    env: E,
    channel: Arc<Channel<E>>,
    peers: Mutex<BTreeMap<(NodeId, BrokerEpoch), Peer>>,
}

impl<E: Env> Pinger<E> {
    pub(super) fn new(env: E, channel: Arc<Channel<E>>) -> Arc<Pinger<E>> {
        Arc::new(Pinger { env, channel, peers: Mutex::default() })
    }

    /// Sends the pings that are due. Returns what is worth reporting, and whether any peer is suspicious.
    pub(super) fn step(self: &Arc<Self>, step: Step) -> (BTreeMap<i32, PeerLatency>, bool) {
        let image = self.channel.quorum.image();
        let health = HealthView::of(&image);
        let me = self.channel.node;
        let now = self.env.now();
        let limit = Duration::from_millis(step.limit_ms.into());
        let unheard = step.ends_second.then(|| self.channel.quorum.unheard_brokers());
        let mut peers = self.peers.lock();
        peers.retain(|(node, epoch), _| {
            image.broker(*node).is_some_and(|broker| broker.is_active() && broker.epoch == *epoch)
        });
        let turns = peers.len().div_ceil(COMPARED_MAX).max(1);
        let is_lossy =
            peers.values().filter_map(|peer| peer.answered_late_at).any(|at| now.since(at) < LOSSY_FOR);
        let mut latencies = BTreeMap::new();
        let mut is_alert = false;
        let others = image.brokers().filter(|broker| broker.node != me && broker.is_active());
        for (at, broker) in others.enumerate() {
            let node = broker.node;
            let peer = peers.entry((node, broker.epoch)).or_default();
            if step.was_paused {
                peer.unanswered_since = peer.unanswered_since.map(|_| now);
            }
            let waited = peer.unanswered_since.map_or(Duration::ZERO, |since| now.since(since));
            let timeout = peer.timeout(limit, is_lossy);
            let is_silent = waited >= 2 * timeout;
            let is_overdue = peer.shortest.is_some_and(|shortest| waited > shortest + limit);
            if step.ends_second {
                if is_overdue && !is_silent {
                    peer.meter.record(waited, peer.shortest.unwrap_or_default());
                }
                peer.meter.end_second();
            }

            let concerned = [Suspect::broker(node.0), Suspect::broker(me.0), Suspect::link(me.0, node.0)];
            let is_accused = health.verdicts().any(|(suspect, _)| concerned.contains(suspect));
            let is_suspicious = is_accused || is_overdue || peer.meter.is_suspicious(step.limit_ms);
            let is_lost = self.channel.reach.is_lost(node);
            let is_unheard = unheard.as_ref().is_some_and(|nodes| nodes.contains(&node));
            let is_routine =
                is_unheard || step.ends_second && (step.had_traffic || is_lost || peer.shortest.is_none());
            is_alert |= is_suspicious;
            if !peer.is_in_flight
                && (is_suspicious || is_routine || step.is_alert && (step.number + at).is_multiple_of(turns))
            {
                peer.is_in_flight = true;
                peer.unanswered_since.get_or_insert(now);
                self.env.spawn(
                    "ping",
                    self.clone().ping((node, broker.epoch), limit, timeout, is_lost || is_accused),
                );
            }

            let is_taken_for_silent = health.verdicts().any(|(suspect, verdict)| {
                *suspect == concerned[0]
                    && (verdict.symptom(), verdict.action()) == (Symptom::Silent, Action::Demoted)
            });
            let responds =
                is_taken_for_silent && peer.answered_at.is_some_and(|at| now.since(at) < TIMEOUT_MIN);
            let latency = peer.meter.latency();
            if is_silent || responds || latency.high_ms >= step.limit_ms / OUTLIER_FACTOR {
                let silent_ms =
                    if is_silent { u32::try_from(waited.as_millis()).unwrap_or(u32::MAX) } else { 0 };
                latencies.insert(node.0, PeerLatency { latency, silent_ms, responds });
            }
        }
        (latencies, is_alert)
    }

    /// A broker that only refuses new connections still replicates on its old ones. So a refusal counts as silence only
    /// if there is other evidence.
    async fn ping(
        self: Arc<Self>,
        key: (NodeId, BrokerEpoch),
        limit: Duration,
        timeout: Duration,
        refusal_counts: bool,
    ) {
        let address = self.channel.address_of(key.0).unwrap_or_default();
        let request = ApiVersionsRequest {
            client_software_name: "ottla".into(),
            client_software_version: env!("CARGO_PKG_VERSION").into(),
        };
        let began = self.env.now();
        let brokers = &self.channel.brokers;
        let response: Result<ApiVersionsResponse, _> =
            brokers.ask(&address, ConnectionPurpose::Health, ApiKey::ApiVersions, &request, timeout).await;
        let mut peers = self.peers.lock();
        let Some(peer) = peers.get_mut(&key) else { return };
        peer.is_in_flight = false;
        if response.is_ok() {
            let took = Duration::from_millis(
                brokers.round_trip_ms(&address, ConnectionPurpose::Health).max(0) as u64,
            );
            let shortest = peer.shortest.map_or(took, |shortest| shortest.min(took));
            peer.meter.record(took, shortest);
            peer.shortest = Some(shortest);
            peer.answered_at = Some(self.env.now());
            if took > shortest + limit {
                peer.answered_late_at = peer.answered_at;
            }
        }
        if response.is_ok() || !refusal_counts && self.env.now().since(began) < timeout / 2 {
            peer.unanswered_since = None;
        }
    }
}
