//! Whether the numbers of a plan fit together.

use super::{BrokerSetting, Event, Fault, Harm, Oracle, Plan, Setting, Who};

/// The longest time that a plan can have, in milliseconds: a day.
const LONGEST_MS: u64 = 86_400_000;

impl Plan {
    /// Looks whether its numbers fit together.
    ///
    /// # Errors
    /// A sentence that names what does not fit.
    pub fn validate(&self) -> Result<(), String> {
        if !matches!(self.nodes, 1 | 3..=9) {
            return Err(format!("nodes is {}: a plan has 1 node, or 3 to 9", self.nodes));
        }
        if !(1..=9).contains(&self.replicas) || self.replicas != 3 && self.oracle == Oracle::Promise {
            return Err(format!(
                "replicas is {}: it is 3, or 1 to 9 with the oracle Everything",
                self.replicas
            ));
        }
        if self.min_in_sync == 0 || self.replicas() < self.min_in_sync {
            let (min, replicas) = (self.min_in_sync, self.replicas());
            return Err(format!("min_in_sync is {min}: partitions have {replicas} replicas"));
        }
        if self.partitions != self.clients.len() as i32 || self.clients.is_empty() {
            let (partitions, clients) = (self.partitions, self.clients.len());
            return Err(format!("partitions is {partitions}, and there are {clients} clients: one each"));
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
            return Err("retained_bytes and retained_ms are set: what went by which is not known".into());
        }
        if self.latency_ms == 0 {
            return Err("latency_ms is 1 at least".into());
        }
        let bounds = [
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
        ];
        for (name, value, bound) in bounds {
            if !bound.contains(&value) {
                let (least, most) = (bound.start(), bound.end());
                return Err(format!("{name} is {value}: it is {least} to {most}"));
            }
        }
        let ats = self.events.iter().filter(|event| matches!(event.fault, Fault::AtEvent { .. })).count();
        if 1 < ats {
            return Err("a plan has one fault AtEvent at most".into());
        }
        if self.clients.iter().any(|c| c.every_ms == 0 || c.value_bytes == 0) {
            return Err("every_ms and value_bytes of a client are more than 0".into());
        }
        if self.members.iter().any(|m| m.heartbeat_ms == 0 || m.work_ms == 0 || m.commits_one_in == 0) {
            return Err("heartbeat_ms, work_ms and commits_one_in of a member are more than 0".into());
        }
        self.events.iter().try_for_each(|event| self.validate_fault(event))
    }

    fn validate_fault(&self, event: &Event) -> Result<(), String> {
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
            Fault::At { who, harm, .. } => {
                let is_there = match who {
                    Who::Leader(index) | Who::LastInSync(index) => partitions.contains(&index),
                    Who::Follower(index, n) => partitions.contains(&index) && n + 1 < self.replicas(),
                    Who::Controller => 3 <= self.nodes,
                    Who::Coordinator => !self.members.is_empty(),
                };
                is_there && (harm != Harm::Disk || 3 <= self.nodes)
            }
            Fault::LoseDisk { node, .. }
            | Fault::Damage { node, .. }
            | Fault::Copy { node, .. }
            | Fault::RemoveVoter { node } => nodes.contains(&node) && 3 <= self.nodes,
            Fault::Rot { node, partition } | Fault::BadSector { node, partition } => {
                nodes.contains(&node) && partitions.contains(&partition) && 3 <= self.nodes
            }
            Fault::FailedSyncs { node, one_in }
            | Fault::FailedWrites { node, one_in }
            | Fault::TakenRoom { node, one_in, .. }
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
                    // Kafka takes it for all brokers only.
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
            Fault::Elect | Fault::SplitVote { .. } | Fault::Swizzle { .. } => 3 <= self.nodes,
        };
        if fits {
            Ok(())
        } else {
            Err(format!("events: {:?} does not fit: {}", event.fault, self.limits_of(event)))
        }
    }

    /// The limits that a fault may have missed.
    fn limits_of(&self, event: &Event) -> String {
        if self.nodes == 1 && (Plan { nodes: 3, ..self.clone() }).validate_fault(event).is_ok() {
            return "it needs 3 nodes or more".into();
        }
        match event.fault {
            Fault::MemberDown { .. }
            | Fault::MemberPause { .. }
            | Fault::MemberReset { .. }
            | Fault::At { who: Who::Coordinator, .. } => {
                format!("the group has {} members, counted from 0", self.members.len())
            }
            Fault::Trim { .. } if !self.members.is_empty() => "members would miss the records".into(),
            Fault::Configure { .. } | Fault::ConfigureBrokers { .. } => format!(
                "MinInSync is {} to {} and for all brokers (node 0), SegmentMs 1 or more, MessageBytes 1024 or more, node {} at most",
                self.min_in_sync,
                self.replicas(),
                self.nodes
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
