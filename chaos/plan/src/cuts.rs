//! Plans with one network fault that only the nodes see.

use ottla_client::messages::ApiKey;
use ottla_sim::draw::{Draws, Stream};

use super::{Api, Event, Fate, Fault, Plan, faults::pick};

impl Plan {
    /// Replaces the faults of one in twelve plain cluster plans with a cut, or with heartbeats that arrive late.
    pub(super) fn with_cut_by_chance(mut self) -> Plan {
        let draw = &mut Draws::new(self.seed).stream("cut between nodes", 0);
        let is_plain = self.queue.is_none() && self.tiering.is_none() && self.hold.is_none();
        if draw.below(12) != 0 || self.voters() < 3 || !is_plain {
            return self;
        }
        let node = draw.range(1, self.nodes as u64) as usize;
        let at_ms = draw.range(4_000, 6_000);
        let (faults, lasts_ms) =
            if draw.below(3) == 0 { self.late_heartbeats(draw) } else { self.cut(node, draw) };
        self.events = faults.into_iter().map(|fault| Event { at_ms, fault }).collect();
        self.operator.clear();
        self.seconds = (at_ms + lasts_ms).div_ceil(1_000) + 1;
        self
    }

    /// Returns a cut of `node` in one direction or both that outlasts a failover, and its duration.
    fn cut(&mut self, node: usize, draw: &mut Stream) -> (Vec<Fault>, u64) {
        self.erratic.sticky_producers = draw.below(4) != 0;
        let for_ms = self.session_ms.min(3_000) + 8_000;
        let (outward, inward) = pick(draw, &[(true, true), (true, false), (false, true)]);
        let mut faults = Vec::new();
        for other in (1..=self.nodes).filter(|other| *other != node) {
            faults.extend(outward.then_some(Fault::Block { from: node, to: other, for_ms }));
            faults.extend(inward.then_some(Fault::Block { from: other, to: node, for_ms }));
        }
        (faults, for_ms)
    }

    /// Holds each broker's next heartbeat until it has reconnected, as TCP does after a cut. Returns that fault, and
    /// the time until the last one has arrived.
    fn late_heartbeats(&self, draw: &mut Stream) -> (Vec<Fault>, u64) {
        // A broker sends four in a session.
        let for_ms = self.session_ms / 4 + 50;
        let delay_ms = for_ms + draw.range(7_200, 8_500);
        let api = Api(ApiKey::BrokerHeartbeat);
        let fault =
            Fault::Message { api, response: false, node: 0, one_in: 1, fate: Fate::Delay(delay_ms), for_ms };
        (vec![fault], for_ms + delay_ms)
    }
}
