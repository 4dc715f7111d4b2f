//! Checks that the values of a plan are in range and consistent with each other.

use ottla_core::config::BrokerConfig;

use super::{
    After, Api, BrokerSetting, Event, Fate, Fault, Harm, Oracle, Plan, QueuePlan, Replicas, Setting,
    SharedPlan, TieringPlan, Topic, When, Who,
};

/// The longest duration that a plan may contain, in milliseconds: one day.
const LONGEST_MS: u64 = 86_400_000;

/// Settings that the checkers or the simulated addresses depend on, with the field of the plan that sets each.
const RESERVED: [(&str, &str); 13] = [
    ("min.insync.replicas", "min_in_sync"),
    ("unclean.leader.election.enable", "unclean"),
    ("log.flush.interval.messages", "flush"),
    ("default.replication.factor", "replicas"),
    ("broker.session.timeout.ms", "session_ms"),
    ("replica.lag.time.max.ms", "lag_ms"),
    ("broker.rack", "racks"),
    ("process.roles", "voters"),
    ("controller.quorum.voters", "voters"),
    ("node.id", "nodes"),
    ("listeners", "nodes"),
    ("log.dirs", "nodes"),
    ("ottla.remote.storage.url", "tiering"),
];

fn within(bounds: &[(&str, u64, std::ops::RangeInclusive<u64>)]) -> Result<(), String> {
    match bounds.iter().find(|(_, value, bound)| !bound.contains(value)) {
        Some((name, value, bound)) => {
            Err(format!("{name} is {value}: it is {} to {}", bound.start(), bound.end()))
        }
        None => Ok(()),
    }
}

impl SharedPlan {
    fn validate(&self) -> Result<(), String> {
        within(&[
            ("shared.partitions", self.partitions as u64, 1..=100),
            (
                "shared.producers + shared.transactional",
                self.producers.saturating_add(self.transactional) as u64,
                1..=100,
            ),
            ("shared.members", self.members as u64, 0..=100),
            ("shared.keys", self.keys, 1..=u64::MAX),
            ("shared.every_ms", self.every_ms, 1..=1_000),
            ("shared.segment_ms", self.segment_ms, 1..=LONGEST_MS),
            ("shared.retained_ms", self.retained_ms, 0..=LONGEST_MS),
            ("shared.retained_bytes", self.retained_bytes, 0..=1 << 40),
            ("shared.tombstone_ms", self.tombstone_ms, 0..=LONGEST_MS),
            ("shared.compaction_lag_ms", self.compaction_lag_ms, 0..=LONGEST_MS),
        ])
    }
}

impl QueuePlan {
    fn validate(&self) -> Result<(), String> {
        within(&[
            ("queue.workers", self.workers as u64, 1..=100),
            ("queue.max_records", self.max_records.into(), 1..=1_000_000),
            ("queue.lock_ms", self.lock_ms, 1_000..=3_600_000),
            ("queue.delivery_limit", self.delivery_limit as u64, 2..=10),
            ("queue.record_locks", self.record_locks, 100..=4_000),
            ("queue.backoff_ms", self.backoff_ms, 0..=10_000),
            ("queue.delay_ms", self.delay_ms, 0..=10_000),
            ("queue.restart_ms", self.restart_ms, 0..=LONGEST_MS),
            ("queue.reset_ms", self.reset_ms, 0..=LONGEST_MS),
        ])
    }
}

impl TieringPlan {
    fn validate(&self, plan: &Plan) -> Result<(), String> {
        if 0 < self.off_at_ms && !plan.has_tierable_shared_topic() {
            return Err(
                "tiering.off_at_ms needs a shared topic without compaction: use Some((compact: false))"
                    .into(),
            );
        }
        within(&[
            ("tiering.upload_delay_ms", self.upload_delay_ms, 1..=LONGEST_MS),
            ("tiering.local_ms", self.local_ms, 0..=LONGEST_MS),
            ("tiering.local_bytes", self.local_bytes, 0..=1 << 40),
            ("tiering.cache_bytes", self.cache_bytes, 0..=1 << 40),
            ("tiering.backup_ms", self.backup_ms, 100..=LONGEST_MS),
            ("tiering.backup_retention_ms", self.backup_retention_ms, 0..=LONGEST_MS),
            ("tiering.latency_ms", self.latency_ms, 1..=200),
            ("tiering.outage_at_ms", self.outage_at_ms, 0..=LONGEST_MS),
            ("tiering.outage_ms", self.outage_ms, 0..=LONGEST_MS),
            ("tiering.outage_node", self.outage_node as u64, 0..=plan.nodes as u64),
            ("tiering.on_at_ms", self.on_at_ms, 0..=LONGEST_MS),
            ("tiering.off_at_ms", self.off_at_ms, 0..=LONGEST_MS),
            ("tiering.off_ms", self.off_ms, 0..=LONGEST_MS),
            ("tiering.restore_back_ms", self.restore_back_ms, 0..=LONGEST_MS),
        ])
    }
}

impl Plan {
    /// Checks that the plan's values are in range and consistent.
    ///
    /// # Errors
    /// A message that names the invalid value.
    pub fn validate(&self) -> Result<(), String> {
        if !matches!(self.nodes, 1 | 3..=9) {
            return Err(format!("nodes is {}: a plan has 1 node, or 3 to 9", self.nodes));
        }
        within(&[("replicas", self.replicas as u64, 1..=9), ("voters", self.voters as u64, 0..=9)])?;
        if self.dedicated > 0 && (self.scenario.is_some() || self.defaults.is_some()) {
            return Err("dedicated is set: a scenario, or a plan at default settings, needs 0".into());
        }
        if self.min_in_sync == 0 || self.replicas() < self.min_in_sync {
            let (min, replicas) = (self.min_in_sync, self.replicas());
            return Err(format!("min_in_sync is {min}: partitions have {replicas} replicas"));
        }
        if self.partitions != self.clients.len() as i32 || self.clients.is_empty() {
            let (partitions, clients) = (self.partitions, self.clients.len());
            return Err(format!(
                "partitions is {partitions}, and there are {clients} clients: each partition needs one client"
            ));
        }
        if let Some(client) = self.clients.iter().find(|c| !(-1..=1).contains(&c.acks)) {
            return Err(format!("acks is {}: it is 0, 1 or -1", client.acks));
        }
        if 0 < self.retained_bytes + self.retained_ms && !self.members.is_empty() {
            return Err(
                "retained_bytes or retained_ms is set, and there are members: they would miss what they \
                 never read"
                    .into(),
            );
        }
        if 0 < self.retained_bytes && 0 < self.retained_ms {
            return Err("retained_bytes and retained_ms are both set: the checkers support only one".into());
        }
        if self.latency_ms == 0 {
            return Err("latency_ms must be at least 1".into());
        }
        within(&[
            ("seconds", self.seconds, 1..=86_400),
            ("transactional", self.transactional as u64, 0..=100),
            ("zombies", self.zombies as u64, 0..=100),
            ("readers", self.readers as u64, 0..=100),
            ("segment_ms", self.segment_ms, 1..=u64::MAX),
            ("message_bytes", self.message_bytes, 1_024..=100_000_000),
            ("checkpoint_ms", self.checkpoint_ms, 1..=LONGEST_MS),
            ("session_ms", self.session_ms, 100..=LONGEST_MS),
            ("lag_ms", self.lag_ms, 1..=LONGEST_MS),
            ("rebalance_s", self.rebalance_s, 1..=LONGEST_MS),
            ("timeout_ms", self.timeout_ms, 100..=30_000),
            ("fetch_bytes", self.fetch_bytes as u64, 1..=i32::MAX as u64),
            ("group_session_ms", self.group_session_ms, 1_500..=60_000),
            ("auditors", self.auditors as u64, 0..=100),
        ])?;
        self.validate_scenario()?;
        self.validate_defaults()?;
        self.machine.validate()?;
        if let Some(hold) = self.hold {
            within(&[("hold.for_ms", hold.for_ms, 1..=5_000), ("hold.times", hold.times, 1..=100)])?;
        }
        self.shared.iter().try_for_each(SharedPlan::validate)?;
        if let Some(queue) = self.queue {
            queue.validate()?;
            if self.shared.is_none() {
                return Err("the queue consumes the shared topic, and shared is None: use Some(())".into());
            }
        }
        self.tiering.iter().try_for_each(|tiering| tiering.validate(self))?;
        for (name, value) in &self.settings {
            if let Some((_, field)) = RESERVED.iter().find(|(reserved, _)| reserved == name) {
                return Err(format!("settings: {name} follows from the plan's field {field}"));
            }
            BrokerConfig::default().set(name, value).map_err(|e| format!("settings: {e}"))?;
        }
        let at_event_faults =
            self.events.iter().filter(|event| matches!(event.fault, Fault::AtEvent { .. })).count();
        if 1 < at_event_faults {
            return Err("a plan may have at most one AtEvent fault".into());
        }
        if self.clients.iter().any(|c| c.every_ms == 0 || c.value_bytes == 0) {
            return Err("every_ms and value_bytes of a client must be more than 0".into());
        }
        if self.members.iter().any(|m| m.heartbeat_ms == 0 || m.work_ms == 0 || m.commits_one_in == 0) {
            return Err("heartbeat_ms, work_ms and commits_one_in of a member must be more than 0".into());
        }
        self.validate_placement()?;
        if self.events.first().is_some_and(|event| event.after != After::Nothing) {
            return Err("events: the first event has no previous one for its `after`".into());
        }
        self.events.iter().try_for_each(|event| self.validate_fault(event))
    }

    fn validate_placement(&self) -> Result<(), String> {
        within(&[("controller", self.controller as u64, 0..=self.voters() as u64)])?;
        let fits =
            |replicas: &Replicas| self.has_brokers(*replicas) && replicas.to_vec().len() == self.replicas();
        let is_complete =
            self.assignment.len() == self.partitions as usize && self.assignment.iter().all(fits);
        if !self.assignment.is_empty() && !is_complete {
            return Err(format!(
                "assignment needs a list for each of the {} partitions, with {} brokers among {:?}",
                self.partitions,
                self.replicas(),
                Vec::from_iter(self.brokers())
            ));
        }
        Ok(())
    }

    fn has_brokers(&self, replicas: Replicas) -> bool {
        replicas.to_vec().into_iter().all(|node| self.brokers().any(|broker| broker == node as usize))
    }

    /// Checks that some node of this plan can have the role.
    fn validate_role(&self, who: Who) -> Result<(), String> {
        match who {
            Who::Leader(index) | Who::LastInSync(index) | Who::Follower(index, _)
                if !(0..self.partitions).contains(&index) =>
            {
                Err(format!("partitions are 0 to {}", self.partitions - 1))
            }
            Who::Follower(..) if self.replicas() == 1 => {
                Err("a partition with one replica has no follower".into())
            }
            Who::Follower(_, n) if self.replicas() <= n + 1 => {
                Err(format!("followers are 0 to {}", self.replicas() - 2))
            }
            Who::Controller if self.nodes < 3 => Err("it needs 3 nodes or more".into()),
            Who::Coordinator if self.members.is_empty() => Err("the group has no members".into()),
            _ => Ok(()),
        }
    }

    pub(super) fn validate_fault(&self, event: &Event) -> Result<(), String> {
        let watched = match event.when {
            When::InSync(index, _) | When::NewLeader(index) | When::NoLeader(index) => {
                Some(Who::Leader(index))
            }
            When::NewController => Some(Who::Controller),
            When::Always => None,
        };
        let aimed = if let Fault::At { who, .. } = event.fault { Some(who) } else { None };
        let mut roles = event.fault.roles().into_iter().chain(aimed).chain(watched);
        let refuse = |why| format!("events: {:?} does not fit: {why}", event.to_string());
        roles.try_for_each(|who| self.validate_role(who)).map_err(refuse)?;
        if matches!(event.when, When::InSync(_, count) if count > self.replicas()) {
            return Err(refuse(format!("partitions have {} replicas", self.replicas())));
        }
        if let Fault::Isolate { outward: false, inward: false, .. } = event.fault {
            return Err(refuse("it needs outward, inward or both".into()));
        }
        let mut numbered = *event;
        if let [one, other] = &numbered.fault.nodes_mut()[..]
            && one == other
        {
            return Err(refuse("it needs two different nodes".into()));
        }
        // Any node may have a role, so the remaining checks replace roles with nodes that the fault does not
        // name.
        let named = Vec::from_iter(numbered.fault.nodes_mut().into_iter().map(|node| *node));
        let mut unnamed = (1..).filter(|node| !named.contains(node));
        numbered.fault =
            event.fault.resolved(|_| unnamed.next()).expect("the range of node numbers is unbounded");
        self.validate_numbers(&numbered)
    }

    fn can_repeat(&self, api: Api) -> bool {
        self.oracle == Oracle::Everything || Api::REPEATABLE.contains(&api.0)
    }

    fn validate_numbers(&self, event: &Event) -> Result<(), String> {
        let lasts_ms = { event.fault }.lasts_ms().map_or(0, |ms| *ms);
        if LONGEST_MS < event.at_ms.max(lasts_ms) {
            return Err(format!("{event:?}: at_ms and for_ms are {LONGEST_MS} at most"));
        }
        let (nodes, partitions, members) = (1..=self.nodes, 0..self.partitions, 0..self.members.len());
        let fits = match event.fault {
            Fault::Down { node, .. }
            | Fault::Pause { node, .. }
            | Fault::Isolate { node, .. }
            | Fault::Reset { node }
            | Fault::Jump { node, .. }
            | Fault::Cut { node, .. }
            | Fault::WrongClock { node, .. }
            | Fault::SlowSyncs { node, .. }
            | Fault::NoRoom { node, .. }
            | Fault::FailedOnce { node, .. }
            | Fault::FullDisk { node } => nodes.contains(&node),
            Fault::FrozenDisk { node, .. } => node <= self.nodes,
            Fault::At { harm, .. } => harm != Harm::Disk || 3 <= self.nodes,
            Fault::LoseDisk { node, .. } | Fault::Damage { node, .. } | Fault::Copy { node, .. } => {
                nodes.contains(&node) && 3 <= self.nodes
            }
            Fault::RemoveVoter { node } => (1..=self.voters()).contains(&node) && 3 <= self.voters(),
            Fault::Message { one_in: 0, .. } => false,
            Fault::Message { api, response, node, fate, .. }
            | Fault::NextMessage { api, response, node, fate } => {
                let is_possible = match fate {
                    Fate::Drop => true,
                    Fate::Delay(ms) => ms <= LONGEST_MS,
                    Fate::Repeat(ms) => ms <= LONGEST_MS && !response && self.can_repeat(api),
                };
                is_possible && node <= self.hosts()
            }
            Fault::ReassignTo { partition, replicas } => {
                partitions.contains(&partition) && self.has_brokers(replicas)
            }
            Fault::Stall { node, by_ms, .. } => node <= self.hosts() && by_ms <= LONGEST_MS,
            Fault::AtStep { node, harm, times, .. } => {
                node <= self.hosts()
                    && 0 < times
                    && (!matches!(harm, Harm::Disk | Harm::Cut) || 3 <= self.nodes)
            }
            Fault::Corrupt { node, file, damage, .. } => {
                nodes.contains(&node) && file.reveals(damage) && (file.is_derived() || 3 <= self.nodes)
            }
            Fault::Move { topic, partition, .. } => {
                let count = match topic {
                    Topic::History => self.partitions,
                    Topic::Shared => self.shared.map_or(0, |shared| shared.partitions),
                    Topic::Written | Topic::Offsets | Topic::Transactions => 2,
                };
                (0..count).contains(&partition) && 3 <= self.nodes
            }
            Fault::TrimShared { partition } => self
                .shared
                .is_some_and(|shared| (0..shared.partitions).contains(&partition) && shared.deletes()),
            Fault::Rot { node, partition } | Fault::BadSector { node, partition } => {
                nodes.contains(&node) && partitions.contains(&partition) && 3 <= self.nodes
            }
            Fault::FailedSyncs { node, one_in }
            | Fault::FailedWrites { node, one_in }
            | Fault::TakenRoom { node, one_in, .. }
            | Fault::FailingDisk { node, one_in, .. }
            | Fault::FailedReads { node, one_in } => nodes.contains(&node) && 0 < one_in,
            Fault::Block { from, to, .. } => nodes.contains(&from) && nodes.contains(&to) && from != to,
            Fault::Reassign { partition, .. } | Fault::GiveUp { partition } => {
                partitions.contains(&partition) && 3 <= self.nodes
            }
            Fault::MemberDown { member, .. }
            | Fault::MemberPause { member, .. }
            | Fault::MemberReset { member } => members.contains(&member),
            Fault::SwapDisks { node, other, .. } => {
                nodes.contains(&node) && nodes.contains(&other) && node != other
            }
            Fault::StaleDisk { node, .. } => nodes.contains(&node),
            Fault::Trim { partition } => partitions.contains(&partition) && self.members.is_empty(),
            Fault::Configure { setting } => match setting {
                Setting::MinInSync(min) => (self.min_in_sync..=self.replicas()).contains(&min),
                Setting::SegmentMs(ms) => 1 <= ms,
                Setting::MessageBytes(bytes) => 1_024 <= bytes,
                Setting::Compression(_) => true,
            },
            Fault::ConfigureBrokers { node, setting } => {
                let is_legal = match setting {
                    // Kafka accepts this setting only for all brokers at once.
                    BrokerSetting::MinInSync(min) => {
                        node == 0 && (self.min_in_sync..=self.replicas()).contains(&min)
                    }
                    BrokerSetting::SegmentMs(ms) => 1 <= ms,
                    BrokerSetting::CleanerBytes(_) | BrokerSetting::CleanerRate(_) => true,
                };
                is_legal && node <= self.nodes
            }
            Fault::AllDown { .. }
            | Fault::NoReads { .. }
            | Fault::Roll { .. }
            | Fault::SideTopic { .. }
            | Fault::SideTopics { .. } => true,
            Fault::AtEvent { harm, .. } => harm != Harm::Disk && harm != Harm::Cut,
            Fault::SplitVote { .. } => 3 <= self.voters(),
            Fault::Elect | Fault::Swizzle { .. } => 3 <= self.nodes,
        };
        if fits || self.fits_scenario_node(event.fault) {
            Ok(())
        } else {
            Err(format!("events: {:?} does not fit: {}", event.fault, self.describe_constraints(event)))
        }
    }

    /// Describes the constraints that an invalid fault may have violated, for the error message.
    fn describe_constraints(&self, event: &Event) -> String {
        if self.nodes == 1 && (Plan { nodes: 3, ..self.clone() }).validate_numbers(event).is_ok() {
            return "it needs 3 nodes or more".into();
        }
        match event.fault {
            Fault::MemberDown { .. } | Fault::MemberPause { .. } | Fault::MemberReset { .. } => {
                format!("the group has {} members, counted from 0", self.members.len())
            }
            Fault::ReassignTo { .. } => {
                format!(
                    "partitions are 0 to {}, and the brokers are {:?}",
                    self.partitions - 1,
                    Vec::from_iter(self.brokers())
                )
            }
            Fault::Trim { .. } if !self.members.is_empty() => "members would miss the records".into(),
            Fault::Configure { .. } | Fault::ConfigureBrokers { .. } => format!(
                "MinInSync is {} to {} and for all brokers (node 0), SegmentMs 1 or more, MessageBytes 1024 or more, node {} at most",
                self.min_in_sync,
                self.replicas(),
                self.nodes
            ),
            Fault::RemoveVoter { .. } | Fault::SplitVote { .. } => {
                format!("it needs 3 voters or more, and the voters are the nodes 1 to {}", self.voters())
            }
            Fault::Message { .. }
            | Fault::NextMessage { .. }
            | Fault::Stall { .. }
            | Fault::AtStep { .. } => format!(
                "node is 0 to {}, one_in and times are 1 or more, no response can be repeated, and without oracle: Everything only these requests can: {}",
                self.hosts(),
                Api::REPEATABLE.map(|api| api.spec().name).join(", ")
            ),
            Fault::Corrupt { file, damage, .. } if !file.reveals(damage) => {
                "no node could notice this damage: see docs/reference/plans.md".into()
            }
            Fault::Move { topic: Topic::Shared, .. } | Fault::TrimShared { .. } => {
                "it needs a shared topic with that partition, and a trim needs one that is not only compacted"
                    .into()
            }
            _ if self.nodes < self.hosts() && !matches!(event.fault, Fault::AtEvent { .. }) => format!(
                "brokers are the nodes 1 to {}, and the scenario's further nodes, up to {}, take only Down, Pause, Isolate, Cut, \
                 Block, Reset, Jump, WrongClock, Message, Stall and AtStep, and its processes LoseDisk",
                self.nodes,
                self.hosts()
            ),
            Fault::AtEvent { .. } => "its harm is Process, Power, Pause or Isolate".into(),
            _ => format!(
                "nodes are 1 to {}, partitions 0 to {} with {} replicas each, and one_in is 1 or more",
                self.nodes,
                self.partitions - 1,
                self.replicas()
            ),
        }
    }
}
