//! Additional faults and workload options for generated plans. Each kind has its own random stream, so that
//! adding one does not change a seed's other faults.

use ottla_core::record::Codec;
use ottla_sim::{
    Crash,
    draw::{Draws, Stream},
};

use super::{BrokerSetting, ClientPlan, Event, Fault, Plan, Setting, Timestamps};

const YEAR_MS: i64 = 365 * 86_400_000;

/// A kind of fault: the name of its random stream, its frequency (one in this many seeds), and a function
/// that generates one for a given plan and node.
type Kind = (&'static str, u64, fn(&mut Stream, &Plan, usize) -> Fault);

/// The faults that any plan can have.
const KINDS: [Kind; 8] = [
    ("slow syncs", 8, |draw, _, node| Fault::SlowSyncs { node, for_ms: draw.range(500, 15_000) }),
    ("failed reads", 8, |draw, _, node| Fault::FailedReads { node, one_in: draw.range(1, 50) }),
    ("no room", 8, |draw, _, node| Fault::NoRoom { node, for_ms: draw.range(100, 8_000) }),
    ("taken room", 12, |draw, _, node| Fault::TakenRoom {
        node,
        one_in: draw.range(1, 50),
        for_ms: draw.range(100, 4_000),
    }),
    ("no reads", 16, |draw, _, _| Fault::NoReads { for_ms: draw.range(10, 3_000) }),
    ("settings of brokers", 4, |draw, plan, node| {
        let (least, most) = (plan.min_in_sync as u64, plan.replicas() as u64);
        let setting = match draw.below(4) {
            0 => BrokerSetting::MinInSync(draw.range(least, most) as usize),
            1 => BrokerSetting::SegmentMs([100, 2_000, 600_000][draw.below(3) as usize]),
            2 => BrokerSetting::CleanerBytes([0, 1_000, 100_000][draw.below(3) as usize]),
            _ => BrokerSetting::CleanerRate([0, 100_000, u64::MAX][draw.below(3) as usize]),
        };
        let is_of_all = matches!(setting, BrokerSetting::MinInSync(_)) || draw.below(2) == 0;
        Fault::ConfigureBrokers { node: if is_of_all { 0 } else { node }, setting }
    }),
    ("compression", 6, |draw, _, _| Fault::Configure {
        setting: Setting::Compression(Codec::ALL[1 + draw.below(4) as usize]),
    }),
    ("one failure", 4, |draw, _, node| Fault::FailedOnce {
        node,
        stopping: draw.below(60),
        starting: draw.below(300),
    }),
];

/// The faults that need a cluster, because the other nodes must hold the lost data or reject the cloned node.
const KINDS_OF_CLUSTERS: [Kind; 3] = [
    ("copies", 4, |draw, _, node| Fault::Copy { node, for_ms: draw.range(200, 6_000) }),
    ("rot", 6, |draw, plan, node| Fault::Rot { node, partition: draw.below(plan.partitions as u64) as i32 }),
    ("bad sectors", 6, |draw, plan, node| Fault::BadSector {
        node,
        partition: draw.below(plan.partitions as u64) as i32,
    }),
];

impl Plan {
    /// Returns the plan with the additions that its seed selects.
    pub(super) fn with_additions(mut self) -> Plan {
        let draws = Draws::new(self.seed);
        self.generate_links(&mut draws.stream("links", 0));
        self.generate_timestamps(&mut draws.stream("timestamps", 0));
        self.generate_absent_timestamps(&mut draws.stream("no timestamps", 0));
        self.generate_retention(&mut draws.stream("retention", 0));
        self.generate_topics(&mut draws.stream("topics at once", 0));
        self.generate_clocks(&mut draws.stream("wrong clocks", 0));
        self.generate_transactions(&mut draws.stream("transactions", 0));
        let cooperates = draws.stream("cooperative members", 0).below(3) == 0;
        self.members.iter_mut().for_each(|member| member.cooperates = cooperates);
        self.drops_futures = draws.stream("dropped futures", 0).below(4) == 0;
        let of_clusters = if self.nodes < 3 { &[][..] } else { &KINDS_OF_CLUSTERS };
        for &(name, one_in, fault) in KINDS.iter().chain(of_clusters) {
            let mut draw = draws.stream(name, 0);
            let count = if draw.below(one_in) == 0 { draw.range(1, 3) } else { 0 };
            for _ in 0..count {
                let (at_ms, node) = (self.moment(&mut draw), self.node(&mut draw));
                let fault = fault(&mut draw, &self, node);
                self.events.push(Event::at(at_ms, fault));
            }
        }
        self.events.sort_by_key(|event| event.at_ms);
        self
    }

    fn moment(&self, draw: &mut Stream) -> u64 {
        3_000 + draw.below(1_000 * self.seconds - 4_000)
    }

    fn node(&self, draw: &mut Stream) -> usize {
        draw.range(1, self.nodes as u64) as usize
    }

    /// In a sixth of the seeds, gives the links a high latency, and sometimes packet loss.
    fn generate_links(&mut self, draw: &mut Stream) {
        if draw.below(6) == 0 {
            self.latency_ms = [5, 20, 100][draw.below(3) as usize];
            if self.latency_ms == 100 {
                // Over such a link, a member whose processing time is close to the rebalance timeout would be
                // removed from the group repeatedly.
                self.members.iter_mut().for_each(|member| member.work_ms = member.work_ms.min(1_500));
            }
            self.lost_one_in = [0, 1_000, 100][draw.below(3) as usize];
            // Only one batch per partition is in flight, so a producer must not write faster than the round
            // trips allow.
            let least_ms = self.latency_ms / 2;
            self.clients.iter_mut().for_each(|client| client.every_ms = client.every_ms.max(least_ms));
        }
    }

    /// In a fifth of the seeds, gives records timestamps in the past or the future.
    fn generate_timestamps(&mut self, draw: &mut Stream) {
        if draw.below(5) != 0 {
            return;
        }
        const ALL: [Timestamps; 4] =
            [Timestamps::Now, Timestamps::Past, Timestamps::Future, Timestamps::Mixed];
        self.clients.iter_mut().for_each(|client| client.timestamps = ALL[draw.below(4) as usize]);
    }

    /// In an eighth of the seeds, omits the timestamps of producers that would use the current time.
    fn generate_absent_timestamps(&mut self, draw: &mut Stream) {
        if draw.below(8) != 0 {
            return;
        }
        for client in &mut self.clients {
            if client.timestamps == Timestamps::Now {
                client.timestamps = Timestamps::Absent;
            }
        }
    }

    /// In a quarter of the seeds without group members or a size limit, sets a retention time of a few
    /// seconds.
    fn generate_retention(&mut self, draw: &mut Stream) {
        if draw.below(4) == 0 && self.members.is_empty() && self.retained_bytes == 0 {
            self.retained_ms = draw.range(6_000, 15_000);
            self.segment_ms = [200, 1_000, 5_000][draw.below(3) as usize];
        }
    }

    /// In a sixth of the seeds, creates and deletes many topics at once, during frequent checkpoints.
    fn generate_topics(&mut self, draw: &mut Stream) {
        if draw.below(6) != 0 {
            return;
        }
        self.checkpoint_ms = draw.range(50, 300);
        for _ in 0..draw.range(1, 4) {
            let fault = Fault::SideTopics { count: draw.range(2, 20), for_ms: draw.range(5, 500) };
            self.events.push(Event::at(self.moment(draw), fault));
        }
    }

    /// Gives every plan a zombie producer. A quarter of the seeds also get ordinary transactional producers,
    /// which write many more transactions.
    fn generate_transactions(&mut self, draw: &mut Stream) {
        self.zombies = 1;
        if draw.below(4) == 0 && !self.unclean {
            self.transactional = draw.range(1, 3) as usize;
        }
    }

    /// In a fifth of the seeds, makes wall clocks temporarily wrong by an hour or by years. Some nodes
    /// restart with such a clock.
    fn generate_clocks(&mut self, draw: &mut Stream) {
        let mut count = if draw.below(5) == 0 { draw.range(1, 3) } else { 0 };
        // Two clock errors can add up, so that even records with future timestamps expire. Group members
        // would then miss the records that retention deletes.
        let is_ahead =
            |client: &ClientPlan| matches!(client.timestamps, Timestamps::Future | Timestamps::Mixed);
        if !self.members.is_empty() && self.clients.iter().any(is_ahead) {
            count = count.min(1);
        }
        for _ in 0..count {
            let (at_ms, node) = (self.moment(draw), self.node(draw));
            let years = YEAR_MS * draw.range(1, 10) as i64;
            let by_ms = [years, -years, 3_600_000, -3_600_000][draw.below(4) as usize];
            let for_ms = draw.range(100, 8_000);
            self.events.push(Event::at(at_ms, Fault::WrongClock { node, by_ms, for_ms }));
            if draw.below(2) == 0 {
                let fault = Fault::Down { node, how: Crash::Process, for_ms: draw.range(10, for_ms) };
                self.events.push(Event::at(at_ms, fault));
            }
        }
    }
}
