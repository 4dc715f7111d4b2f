//! Varies what [`Plan::single`] and [`Plan::cluster`] leave fixed: the cluster's shape, limits, clients and the pace of faults.

use ottla_sim::{
    Crash,
    draw::{Draws, Stream},
};

use super::{
    Damage, Event, Fault, File, Flush, Operations, Plan, SharedPlan, Timestamps,
    faults::{KINDS, pick},
    limits::{LIMITS, LIMITS_OF_FAST_LINKS},
};

/// The cluster forms and its topics are created before this time.
const START_MS: u64 = 1_500;

impl Plan {
    /// Returns the plan with the variations of its seed: another shape of cluster, small limits, a shared topic, a queue, tiering, and aimed faults.
    ///
    /// Fifteen plans in sixteen become short and light. They cost a fraction of a long one, and most bugs need neither many records nor
    /// much time.
    pub fn varied(mut self) -> Plan {
        let draws = Draws::new(self.seed);
        let pace = draws.stream("pace", 0).below(16);
        let is_short = pace < 15;
        if is_short {
            self.shorten(&mut draws.stream("short", 0));
        }
        self.vary_all_but_faults(&draws, is_short);
        if pace == 0 && 1 < self.nodes {
            self.use_one_long_fault(&mut draws.stream("long fault", 0));
        } else {
            self.add_aimed_faults(&mut draws.stream("aimed faults", 0));
            self.add_damage(&mut draws.stream("damaged file", 0));
            let draw = &mut draws.stream("race", 0);
            if draw.below(2) == 0 {
                self.add_race(draw.range(START_MS, 1_000 * self.seconds / 2), draw);
            }
        }
        self.postpones = true;
        self.without_misfits()
            .with_table_settings(pick(&mut draws.stream("table", 0), &[3, 8, 32]))
            .with_queue_by_chance()
            .with_tiering_by_chance()
            .with_machine()
            .with_erratic()
            .with_hold_by_chance()
            .with_defaults_by_chance()
            .with_operator_by_chance()
            .with_cut_by_chance()
    }

    /// Returns a short plan of several nodes with a few races, one after the other. Some have a queue or tiering, with the
    /// faults that are aimed at those.
    pub fn of_races(seed: u64) -> Plan {
        let (mut plan, draws) = (Plan::cluster(seed), Draws::new(seed));
        plan.shorten(&mut draws.stream("short", 0));
        plan.vary_all_but_faults(&draws, true);
        plan.events.clear();
        // Only the second and later zombies renew their epochs.
        plan.zombies = 2;
        let draw = &mut draws.stream("race", 0);
        for at_ms in (START_MS + 500..1_000 * plan.seconds - START_MS).step_by(3_500) {
            plan.add_race(at_ms + draw.below(500), draw);
        }
        plan.postpones = true;
        let plan = plan.without_misfits();
        match draw.below(8) {
            0 | 1 => plan.with_queue().without_misfits(),
            2 => plan.with_tiering(),
            _ => plan,
        }
    }

    fn vary_all_but_faults(&mut self, draws: &Draws, is_short: bool) {
        self.vary_cluster(&mut draws.stream("shape", 0));
        self.vary_limits(&mut draws.stream("limits", 0), is_short);
        self.vary_journal(&mut draws.stream("journal", 0));
        self.vary_clients(&mut draws.stream("clients", 0), is_short);
        self.vary_members(&mut draws.stream("members", 0));
        self.vary_rare_paths(&mut draws.stream("rare paths", 0));
    }

    /// Returns the plan without the events that are invalid for it. Unless the plan is scripted, the events
    /// are sorted by time.
    pub fn without_misfits(mut self) -> Plan {
        let events = std::mem::take(&mut self.events);
        self.events = events.into_iter().filter(|event| self.validate_fault(event).is_ok()).collect();
        if !self.is_scripted() {
            self.events.sort_by_key(|event| event.at_ms);
        }
        self
    }

    fn shorten(&mut self, draw: &mut Stream) {
        let (before_ms, seconds) = (1_000 * self.seconds, draw.range(8, 13));
        self.seconds = seconds;
        // Rolling restarts take longer than the whole plan.
        let kept = draw.range(1, 8);
        let count = self.events.len().max(1) as u64;
        self.events.retain(|event| {
            draw.below(count) < kept && (self.nodes < 5 || !matches!(event.fault, Fault::Roll { .. }))
        });
        for event in &mut self.events {
            event.at_ms = START_MS + event.at_ms * (1_000 * seconds - 2 * START_MS) / before_ms;
            if let Some(for_ms) = event.fault.lasts_ms().filter(|for_ms| 3_000 < **for_ms) {
                *for_ms = 2_000 + *for_ms / 4;
            }
        }
        self.clients.truncate(draw.range(1, 2) as usize);
        self.partitions = self.clients.len() as i32;
        self.clients.iter_mut().for_each(|client| client.every_ms = client.every_ms.max(draw.range(20, 80)));
        self.members.truncate(3);
        self.readers = self.readers.min(1);
        self.transactional = self.transactional.min(1);
        self.checkpoint_ms = self.checkpoint_ms.min(pick(draw, &[300, 1_500, 10_000]));
        self.segment_ms = self.segment_ms.min(pick(draw, &[300, 1_000, u64::MAX]));
        self.retained_ms = self.retained_ms.min(5_000);
        self.retained_bytes /= 8;
        if 1 < self.nodes {
            (self.session_ms, self.lag_ms) = (self.session_ms.min(3_000), self.lag_ms.min(1_500));
            self.rebalance_s = self.rebalance_s.min(pick(draw, &[1, 300]));
        }
    }

    fn vary_cluster(&mut self, draw: &mut Stream) {
        if self.nodes == 1 {
            return;
        }
        self.voters = if self.nodes == 3 { pick(draw, &[0, 0, 0, 0, 1]) } else { pick(draw, &[0, 3, 3]) };
        // With one replica, some partitions have no leader while the others work.
        self.replicas = pick(draw, &[3, 3, 3, 3, 3, 3, 2, 2, 4, 5, 1]).min(self.nodes);
        self.min_in_sync = self.min_in_sync.min(self.replicas);
        if 3 < self.replicas && draw.below(2) == 0 {
            self.min_in_sync = 3;
        }
        if self.racks == 0 && draw.below(4) != 0 {
            self.racks = self.nodes;
        }
    }

    fn vary_limits(&mut self, draw: &mut Stream, is_short: bool) {
        let has_fast_links = self.latency_ms <= 5 && self.lost_one_in == 0;
        let one_in = pick(draw, &[2, 4, 16]);
        for row in LIMITS.iter().chain(LIMITS_OF_FAST_LINKS.iter().filter(|_| has_fast_links && is_short)) {
            if draw.below(one_in) == 0 {
                self.settings
                    .extend(row.iter().map(|(name, values)| ((*name).into(), pick(draw, values).into())));
            }
        }
        if 2 < self.latency_ms {
            // With one batch for each round trip, a follower would copy no more than the clients write, and never catch up.
            self.settings.retain(|(name, value)| name != "replica.fetch.response.max.bytes" || value != "1");
        }
        if draw.below(4) != 0 {
            self.settings.push(("log.segment.delete.delay.ms".into(), pick(draw, &["0", "1000"]).into()));
        }
        if self.flush == Flush::PageCache && draw.below(3) == 0 {
            self.settings.push(("log.flush.interval.ms".into(), "300".into()));
        }
        if has_fast_links {
            self.timeout_ms = pick(draw, &[2_000, 2_000, 700, 6_000]);
            self.fetch_bytes = pick(draw, &[self.fetch_bytes, 1, 2_000][..if is_short { 3 } else { 1 }]);
            self.group_session_ms = pick(draw, &[6_000, 4_500, 10_000]);
        }
    }

    /// Lowers the journal's thresholds. Plans otherwise have too few partitions to use the journal, and too
    /// few records to fill it.
    fn vary_journal(&mut self, draw: &mut Stream) {
        if self.flush == Flush::Each && draw.below(2) == 0 {
            self.settings.push(("ottla.journal.min.partitions".into(), pick(draw, &["1", "1", "2"]).into()));
            self.settings
                .push(("ottla.journal.bytes".into(), pick(draw, &["16384", "65536", "1048576"]).into()));
            self.settings.push((
                "ottla.journal.buffer.bytes".into(),
                pick(draw, &["0", "16384", "262144", "262144"]).into(),
            ));
        }
    }

    fn vary_clients(&mut self, draw: &mut Stream, is_short: bool) {
        self.auditors = 1;
        if draw.below(if is_short { 8 } else { 2 }) == 0 {
            return;
        }
        let timestamps = pick(draw, &[Timestamps::Now, Timestamps::Now, Timestamps::Now, Timestamps::Mixed]);
        let compact = draw.below(4) != 0;
        let limit = draw.below(if compact { 8 } else { 3 });
        self.shared = Some(SharedPlan {
            partitions: draw.range(1, 2) as i32,
            producers: draw.range(1, 3) as usize,
            transactional: pick(draw, &[0, 1, 1, 2]),
            members: pick(draw, &[0, 1, 2]),
            keys: pick(draw, &[3, 20, 100]),
            deletes_keys: false,
            every_ms: draw.range(40, 120).max(self.latency_ms),
            timestamps,
            append_time: draw.below(6) == 0,
            compact,
            segment_ms: pick(draw, &[200, 500, 1_500]),
            retained_ms: if limit == 0 { draw.range(4_000, 7_000) } else { 0 },
            retained_bytes: if limit == 1 { draw.range(500, 8_000) } else { 0 },
            tombstone_ms: pick(draw, &[1_000, 4_000, 6_000]),
            compaction_lag_ms: if timestamps == Timestamps::Now { pick(draw, &[0, 0, 0, 5_000]) } else { 0 },
        });
    }

    /// Makes all members static in some plans, and may add a member's restart. An option that is chosen per
    /// member would rarely coincide with a fault of that member.
    fn vary_members(&mut self, draw: &mut Stream) {
        let (are_static, count) = (draw.below(3) == 0, self.members.len() as u64);
        self.members.iter_mut().for_each(|member| member.is_static |= are_static);
        if 0 < count && draw.below(2) == 0 {
            let fault =
                Fault::MemberDown { member: draw.below(count) as usize, for_ms: draw.range(50, 1_500) };
            self.events.push(Event::at(draw.range(START_MS, 1_000 * self.seconds - START_MS), fault));
        }
    }

    /// Turns on code that otherwise needs thousands of partitions, or a second zombie.
    fn vary_rare_paths(&mut self, draw: &mut Stream) {
        if draw.below(8) == 0 {
            self.settings.push(("ottla.lazy.partitions".into(), "0".into()));
        }
        // Only the second and later zombies renew their epochs.
        self.zombies += usize::from(draw.below(8) == 0);
    }

    /// In a quarter of the plans, damages one of the files that most recovery code deals with, once they have
    /// had time to fill.
    fn add_damage(&mut self, draw: &mut Stream) {
        if draw.below(4) != 0 {
            return;
        }
        let (file, damage) = pick(
            draw,
            &[
                (File::Segment, Damage::Flip),
                (File::Segment, Damage::Flip),
                (File::Segment, Damage::Empty),
                (File::Segment, Damage::Remove),
                (File::Other, Damage::Empty),
                (File::Other, Damage::Remove),
                (File::OffsetIndex, Damage::Flip),
                (File::MetadataSnapshot, Damage::Flip),
            ],
        );
        let (node, at_ms) =
            (draw.range(1, self.nodes as u64) as usize, draw.range(2 * START_MS, 4 * START_MS));
        self.events.push(Event::at(at_ms, Fault::Corrupt { node, file, damage, for_ms: 50 }));
    }

    /// Swarm testing: a plan has few kinds of aimed faults, some of them several times.
    fn add_aimed_faults(&mut self, draw: &mut Stream) {
        let kinds: Vec<u64> = (0..draw.range(1, 4)).map(|_| draw.below(KINDS)).collect();
        let mut at_ms = 0;
        for _ in 0..draw.range(2, 7) {
            // Some bugs need two faults at once.
            if at_ms == 0 || draw.below(3) != 0 {
                at_ms = draw.range(START_MS / 2, 1_000 * self.seconds - START_MS);
            }
            let faults = self.aimed_faults(pick(draw, &kinds), draw);
            self.events.extend(faults.into_iter().map(|(after, fault)| Event::at(at_ms + after, fault)));
        }
    }

    /// Replaces the faults with one that impairs a node for longer than the others may need to take over.
    fn use_one_long_fault(&mut self, draw: &mut Stream) {
        let (node, at_ms) = (draw.range(1, self.nodes as u64) as usize, draw.range(2_500, 4_000));
        let for_ms = self.service_bound_ms() + 2_000;
        let fails = pick(draw, &[Operations::Reads, Operations::Writes, Operations::Syncs]);
        let fault = match draw.below(7) {
            0 => Fault::Down { node, how: pick(draw, &[Crash::Process, Crash::Power]), for_ms },
            1 => Fault::Pause { node, for_ms },
            2 => Fault::Cut { node, for_ms },
            3 => Fault::SlowSyncs { node, for_ms: for_ms + Plan::HUNG_DISK_MS },
            4 => Fault::NoRoom { node, for_ms },
            5 => Fault::FailingDisk { node, fails, one_in: pick(draw, &[1, 10]), for_ms },
            _ => {
                let direction = draw.below(3);
                Fault::Isolate { node, outward: direction != 1, inward: direction != 0, for_ms }
            }
        };
        self.events = vec![Event::at(at_ms, fault)];
    }
}
