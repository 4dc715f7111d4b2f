//! Tiered storage and the faults of its object store.

use ottla_sim::draw::{Draws, Stream};
use serde::{Deserialize, Serialize};

use super::{Event, Fault, File, Harm, Plan, Step, Topic, Who, faults::pick, section::Section};

/// The cluster forms and its topics are created before this time.
const START_MS: u64 = 1_500;

/// How a plan's topics are tiered. A value of 0 disables a `one_in` fault, and an action that has an `at_ms`
/// time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct TieringPlan {
    /// `ottla.remote.upload.max.delay.ms`.
    pub upload_delay_ms: u64,
    /// `local.retention.ms`, or the topic's total retention if that is less; 0 for the total.
    pub local_ms: u64,
    /// The same for `local.retention.bytes`.
    pub local_bytes: u64,
    /// `ottla.remote.cache.bytes`.
    pub cache_bytes: u64,
    /// `ottla.remote.backup.interval.ms`.
    pub backup_ms: u64,
    /// `ottla.remote.backup.retention.ms`.
    pub backup_retention_ms: u64,
    /// The normal maximum latency of a request to the store, or of its response.
    pub latency_ms: u64,
    /// One in this many requests takes seconds.
    pub slow_one_in: u64,
    /// One in this many requests fails without effect.
    pub failed_one_in: u64,
    /// One in this many requests is throttled.
    pub throttled_one_in: u64,
    /// One in this many requests takes effect, but its response is lost.
    pub lost_one_in: u64,
    /// One in this many writes returns an error, but takes effect later.
    pub late_one_in: u64,
    /// One in this many reads ends in the middle of its body.
    pub cut_one_in: u64,
    /// Whether listings have short pages, go folder by folder, and show emptied folders.
    pub odd_listings: bool,
    /// How requests fail during the outage.
    pub outage: StoreOutage,
    /// When the outage begins.
    pub outage_at_ms: u64,
    /// How long the outage lasts; 0 for none. The time under faults lasts at least until its end.
    pub outage_ms: u64,
    /// The node that has the outage; 0 for all.
    pub outage_node: usize,
    /// At this time a byte of an object is corrupted. It is restored when the faults end.
    pub damage_at_ms: u64,
    /// The topics `history` and `shared` are tiered only from this time on.
    pub on_at_ms: u64,
    /// At this time tiering is switched off for the shared topic.
    pub off_at_ms: u64,
    /// Tiering is switched on again this much later; 0 for never.
    pub off_ms: u64,
    /// The bucket is copied at this time, or when the faults end. The run ends with a restore from that copy.
    pub restore_at_ms: u64,
    /// How far back the restore goes with `--until`; 0 for the newest state.
    pub restore_back_ms: u64,
    /// Whether the restore copies the records to another prefix with `--to`.
    pub restore_copies: bool,
    /// Whether the run waits until the bucket has no garbage, which can take simulated minutes.
    pub awaits_garbage: bool,
}

/// How requests fail during an outage of the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StoreOutage {
    /// Connections are refused.
    Refused,
    /// Requests get no response.
    Silent,
    /// The store throttles requests.
    Throttled,
    /// The access key is rejected.
    Denied,
    /// The bucket does not exist.
    NoBucket,
}

impl Default for TieringPlan {
    fn default() -> TieringPlan {
        TieringPlan {
            upload_delay_ms: 1_000,
            local_ms: 500,
            local_bytes: 0,
            cache_bytes: 1 << 20,
            backup_ms: 1_000,
            backup_retention_ms: 3_000,
            latency_ms: 10,
            slow_one_in: 0,
            failed_one_in: 0,
            throttled_one_in: 0,
            lost_one_in: 0,
            late_one_in: 0,
            cut_one_in: 0,
            odd_listings: false,
            outage: StoreOutage::Refused,
            outage_at_ms: 0,
            outage_ms: 0,
            outage_node: 0,
            damage_at_ms: 0,
            on_at_ms: 0,
            off_at_ms: 0,
            off_ms: 0,
            restore_at_ms: 0,
            restore_back_ms: 0,
            restore_copies: false,
            awaits_garbage: false,
        }
    }
}

impl Section for TieringPlan {
    const NAME: &'static str = "tiering";
    const NOUN: &'static str = "tiering";
    const ALWAYS_LISTED: &'static str = "upload_delay_ms";
}

impl TieringPlan {
    /// Whether requests to the store may fail, or take seconds.
    pub fn has_store_faults(&self) -> bool {
        let TieringPlan { slow_one_in, failed_one_in, throttled_one_in, lost_one_in, .. } = *self;
        let TieringPlan { late_one_in, cut_one_in, outage_ms, damage_at_ms, .. } = *self;
        [slow_one_in, failed_one_in, throttled_one_in, lost_one_in, late_one_in, cut_one_in] != [0; 6]
            || [outage_ms, damage_at_ms] != [0; 2]
    }

    fn generate(draw: &mut Stream, plan: &Plan) -> TieringPlan {
        use StoreOutage::{Denied, NoBucket, Refused, Silent, Throttled};
        let end_ms = (1_000 * plan.seconds).max(START_MS + 1);
        let moment = |draw: &mut Stream, one_in: u64| match draw.below(one_in) {
            0 => draw.range(START_MS, end_ms),
            _ => 0,
        };
        // Swarm testing: a store has few kinds of faults, and some of them often.
        let is_faulty = draw.below(3) != 0;
        let rate = |draw: &mut Stream| if is_faulty { pick(draw, &[0, 0, 0, 10, 50]) } else { 0 };
        let (local_ms, local_bytes) = pick(draw, &[(1, 0), (500, 0), (2_500, 0), (0, 1), (2_500, 3_000)]);
        let (outage_at_ms, on_at_ms) = (moment(draw, 3), moment(draw, 8) / 2);
        let off_at_ms = moment(draw, 5);
        let (restore_at_ms, backup_retention_ms) =
            (moment(draw, 3), pick(draw, &[0, 4_000, 4_000, 86_400_000]));
        TieringPlan {
            upload_delay_ms: pick(draw, &[300, 1_000, 2_500]),
            local_ms,
            local_bytes,
            // A chunk that its reader abandons stays for seconds, so auditors would fill a smaller cache and starve the others.
            cache_bytes: pick(draw, &[80_000, 1 << 20]),
            backup_ms: pick(draw, &[500, 1_500, 3_000]),
            backup_retention_ms,
            latency_ms: pick(draw, &[2, 10, 10, 50]),
            slow_one_in: 5 * rate(draw),
            failed_one_in: rate(draw),
            throttled_one_in: rate(draw),
            lost_one_in: rate(draw),
            late_one_in: rate(draw),
            cut_one_in: rate(draw),
            odd_listings: draw.below(2) == 0,
            outage: pick(draw, &[Refused, Refused, Silent, Silent, Throttled, Denied, NoBucket]),
            outage_at_ms,
            outage_ms: match (outage_at_ms, draw.below(16)) {
                (0, _) => 0,
                // This outlasts all attempts of a request.
                (_, 0) => draw.range(62_000, 70_000),
                _ => draw.range(500, 6_000).min(end_ms - outage_at_ms + 500),
            },
            outage_node: if draw.below(3) == 0 { draw.range(1, plan.nodes as u64) as usize } else { 0 },
            damage_at_ms: moment(draw, 8),
            on_at_ms,
            off_at_ms: if on_at_ms < off_at_ms && plan.has_tierable_shared_topic() { off_at_ms } else { 0 },
            off_ms: pick(draw, &[0, 50, 2_500]),
            // An early copy has no restore point.
            restore_at_ms: if restore_at_ms == 0 { 0 } else { (restore_at_ms + end_ms) / 2 },
            restore_back_ms: pick(draw, &[0, 0, 0, 2_000]),
            restore_copies: draw.below(6) == 0,
            awaits_garbage: backup_retention_ms < 10_000 && draw.below(4) == 0,
        }
    }
}

impl Plan {
    /// Whether the plan has a shared topic that is not compacted.
    pub fn has_tierable_shared_topic(&self) -> bool {
        self.shared.is_some_and(|shared| !shared.compact)
    }

    /// Returns the plan with tiering generated from its seed, and with topics and faults that suit it. A plan
    /// that is already tiered is unchanged.
    pub fn with_tiering(mut self) -> Plan {
        if self.tiering.is_some() {
            return self;
        }
        let draws = Draws::new(self.seed);
        self.adapt_topics(&mut draws.stream("tiered topics", 0));
        let tiering = TieringPlan::generate(&mut draws.stream("tiering", 0), &self);
        self.tiering = Some(tiering);
        // Write fewer records, to offset the cost of simulating the store.
        let has_long_outage = 1_000 * self.seconds + 10_000 < tiering.outage_at_ms + tiering.outage_ms;
        self.slow_down(if has_long_outage { 8 } else { 2 });
        // A single long fault tests progress, which is not required while a second fault is active.
        if self.events.len() != 1 {
            self.add_unclean_election(&mut draws.stream("tiered election", 0));
            self.add_tiering_faults(&mut draws.stream("tiering faults", 0));
        }
        self.without_misfits()
    }

    /// Tiers a sixth of the plans.
    pub(super) fn with_tiering_by_chance(self) -> Plan {
        let is_chosen = Draws::new(self.seed).stream("has tiering", 0).below(6) == 0;
        if is_chosen { self.with_tiering() } else { self }
    }

    fn adapt_topics(&mut self, draw: &mut Stream) {
        // Followers delete only whole segments, and roll them by themselves.
        self.segment_ms = self.segment_ms.min(pick(draw, &[300, 1_000, 2_500]));
        let is_tiered = draw.below(8) != 0;
        self.shared.iter_mut().for_each(|shared| shared.compact &= !is_tiered);
        let has_retention = 0 < self.retained_ms + self.retained_bytes;
        if self.members.is_empty() && !has_retention && draw.below(4) == 0 {
            self.retained_bytes = draw.range(3_000, 30_000);
        }
    }

    /// Multiplies the clients' pauses between records by `times`.
    fn slow_down(&mut self, times: u64) {
        self.clients.iter_mut().for_each(|client| client.every_ms *= times);
        self.shared.iter_mut().for_each(|shared| shared.every_ms = (shared.every_ms * times).min(1_000));
    }

    /// A leader uploads records that its only follower lacks, and that follower takes over. The old leader may then lead again.
    fn add_unclean_election(&mut self, draw: &mut Stream) {
        if self.nodes == 1 || !self.members.is_empty() || draw.below(4) != 0 || self.defaults.is_some() {
            return;
        }
        (self.unclean, self.replicas, self.min_in_sync, self.transactional) = (true, 2, 1, 0);
        (self.session_ms, self.lag_ms) = (1_000, 500);
        let down = |who, for_ms| Fault::At { who, harm: Harm::Process, for_ms };
        let (at_ms, away_ms, for_ms) =
            (draw.range(2_000, 3_500), draw.range(2_500, 4_500), draw.range(2_000, 4_000));
        self.events.push(Event::at(at_ms, down(Who::Follower(0, 0), away_ms)));
        let at_ms = at_ms + away_ms - 50;
        self.events.push(Event::at(at_ms, down(Who::Leader(0), for_ms)));
        if draw.below(2) == 0 {
            self.events.push(Event::at(at_ms + for_ms - 50, down(Who::Leader(0), 2_500)));
        }
    }

    fn add_tiering_faults(&mut self, draw: &mut Stream) {
        let end_ms = 1_000 * self.seconds;
        for _ in 0..draw.below(4) {
            let (at_ms, for_ms) = (end_ms / 3 + draw.below(end_ms / 2 + 1), draw.range(50, 3_000));
            let partition = draw.below(self.partitions.max(1) as u64) as i32;
            let fault = match draw.below(8) {
                0 => Fault::Reassign { partition, drawn: draw.bits() },
                1 => Fault::Move {
                    topic: pick(draw, &[Topic::Shared, Topic::Written]),
                    partition: 0,
                    drawn: draw.bits(),
                },
                2 => Fault::At { who: Who::Follower(partition, 0), harm: Harm::Disk, for_ms },
                3 => {
                    let harm = pick(draw, &[Harm::Disk, Harm::Power, Harm::Pause, Harm::Cut]);
                    Fault::At { who: Who::Leader(partition), harm, for_ms }
                }
                4 => pick(draw, &[Fault::Trim { partition }, Fault::TrimShared { partition: 0 }]),
                5 => Fault::SideTopic { for_ms: for_ms / 2 },
                // The file that holds the local start offset is of the kind `File::Other`.
                _ => {
                    let step = pick(draw, &[Step::Rename(File::Other), Step::Rename(File::Segment)]);
                    Fault::AtStep {
                        node: 0,
                        step,
                        harm: Harm::Power,
                        for_ms: for_ms / 4,
                        times: draw.range(1, 2),
                    }
                }
            };
            self.events.push(Event::at(at_ms, fault));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sixth_of_the_seeds_are_tiered_and_any_can_be() {
        let is_tiered = |seed: &u64| Plan::from_seed(*seed).tiering.is_some();

        assert!((30..70).contains(&(0..300).filter(is_tiered).count()));
        for seed in 100..160 {
            let plain = Plan::from_seed(seed);
            let plan = plain.with([("tiering", "Generated")]).expect("every plan can be tiered");
            assert!(plan.tiering.is_some() && plan.queue == plain.queue);
            assert_eq!(plan.settings, plain.settings);
            assert_eq!(plan.clone().with_tiering(), plan);
            assert_eq!(Plan::parse(&plan.to_string()), Ok(plan));
        }
    }

    #[test]
    fn fields_are_set_by_name_and_mistakes_are_named() {
        let plan = Plan::short(3).with([("tiering.outage", "Silent")]).expect("it fits");
        assert_eq!(plan.tiering, Some(TieringPlan { outage: StoreOutage::Silent, ..TieringPlan::default() }));
        assert_eq!(plan.with([("tiering", "None")]), Ok(Plan::short(3)));
        for (field, value, named) in [
            ("tiering", "true", "Generated or None"),
            ("tiering.local", "1", "it has upload_delay_ms, "),
            ("tiering.backup_ms", "0", "tiering.backup_ms is 0"),
            ("tiering.outage_node", "4", "tiering.outage_node is 4"),
            ("tiering.off_at_ms", "1000", "shared topic"),
            ("settings", r#"[("ottla.remote.storage.url", "file:///b")]"#, "tiering"),
        ] {
            let why = plan.with([(field, value)]).expect_err("it is refused");
            assert!(why.contains(named), "{why}");
        }
    }
}
