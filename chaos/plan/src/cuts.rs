//! Plans with a single network fault that affects the nodes but not the clients.
//!
//! A cut is a network partition between one node and the other nodes.

use ottla_client::messages::ApiKey;
use ottla_sim::draw::{Draws, Stream};

use super::{Api, Event, Fate, Fault, Harm, Plan, Who, faults::pick};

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
        self.with_only(faults, at_ms, lasts_ms)
    }

    /// In one in six of the plans that can fail over, replaces the faults with a cut of a producer's leader,
    /// or with late heartbeats. A cut of a random node rarely hits a leader that has both a sticky producer
    /// and a successor.
    pub(super) fn with_targeted_cut_by_chance(mut self) -> Plan {
        let draw = &mut Draws::new(self.seed).stream("targeted cut", 0);
        let is_plain = self.queue.is_none() && self.tiering.is_none();
        let has_mixed_faults = self.events.len() > 1 && !self.erratic.sticky_producers;
        if draw.below(6) != 0 || !self.can_fail_over() || !is_plain || !has_mixed_faults {
            return self;
        }
        self.hold = None;
        // With packet loss, the checkers would tolerate both a stalled producer and a fenced broker.
        self.lost_one_in = 0;
        let at_ms = draw.range(4_000, 6_000);
        let is_cut = draw.below(2) == 0;
        let (faults, lasts_ms) = match self.clients.iter().position(|client| client.acks == -1) {
            Some(partition) if is_cut => self.cut_leader(partition as i32),
            _ => self.late_heartbeats(draw),
        };
        self.with_only(faults, at_ms, lasts_ms)
    }

    /// Returns the plan with only these faults and no operator. The run ends soon after the faults do.
    fn with_only(mut self, faults: Vec<Fault>, at_ms: u64, lasts_ms: u64) -> Plan {
        self.events = faults.into_iter().map(|fault| Event::at(at_ms, fault)).collect();
        self.operator.clear();
        self.seconds = (at_ms + lasts_ms).div_ceil(1_000) + 1;
        self
    }

    /// The duration of a cut that outlasts a failover.
    fn cut_ms(&self) -> u64 {
        self.session_ms.min(3_000) + 8_000
    }

    /// Returns a cut of a partition's leader, and its duration.
    fn cut_leader(&mut self, partition: i32) -> (Vec<Fault>, u64) {
        self.erratic.sticky_producers = true;
        let for_ms = self.cut_ms();
        (vec![Fault::At { who: Who::Leader(partition), harm: Harm::Cut, for_ms }], for_ms)
    }

    /// Returns a cut of `node` in one direction or both, and its duration.
    fn cut(&mut self, node: usize, draw: &mut Stream) -> (Vec<Fault>, u64) {
        self.erratic.sticky_producers = draw.below(4) != 0;
        let for_ms = self.cut_ms();
        let (outward, inward) = pick(draw, &[(true, true), (true, false), (false, true)]);
        let mut faults = Vec::new();
        for other in (1..=self.nodes).filter(|other| *other != node) {
            faults.extend(outward.then_some(Fault::Block { from: node, to: other, for_ms }));
            faults.extend(inward.then_some(Fault::Block { from: other, to: node, for_ms }));
        }
        (faults, for_ms)
    }

    /// Delays each broker's next heartbeat until the broker has reconnected, as TCP does after a network
    /// partition. Returns that fault, and the time until the last delayed heartbeat has arrived.
    fn late_heartbeats(&mut self, draw: &mut Stream) -> (Vec<Fault>, u64) {
        // The controller would close the old connection before the heartbeat arrives.
        self.settings.retain(|(name, _)| name != "connections.max.idle.ms");
        // A broker sends four heartbeats per session timeout.
        let for_ms = self.session_ms / 4 + 50;
        let delay_ms = for_ms + draw.range(7_200, 8_500);
        let api = Api(ApiKey::BrokerHeartbeat);
        let fault =
            Fault::Message { api, response: false, node: 0, one_in: 1, fate: Fate::Delay(delay_ms), for_ms };
        (vec![fault], for_ms + delay_ms)
    }
}
