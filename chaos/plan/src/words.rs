//! Faults in words, as a report tells them.

use std::fmt;

use ottla_sim::Crash;

use super::{Event, Fault, Harm, Who};

impl fmt::Display for Who {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Who::Leader(partition) => write!(f, "the leader of partition {partition}"),
            Who::Follower(partition, n) => write!(f, "follower {} of partition {partition}", n + 1),
            Who::LastInSync(partition) => write!(f, "the last replica in sync of partition {partition}"),
            Who::Controller => f.write_str("the controller"),
            Who::Coordinator => f.write_str("the group's coordinator"),
        }
    }
}

impl fmt::Display for Harm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Harm::Process => "crashes",
            Harm::Power => "loses power",
            Harm::Disk => "loses its disk, and is down",
            Harm::Pause => "stands still",
            Harm::Isolate => "is cut off from nodes and clients",
            Harm::Cut => "is cut off from the other nodes",
        })
    }
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.fault {
            Fault::AtEvent { .. } => self.fault.fmt(f),
            fault => write!(f, "at {:.3} s {fault}", self.at_ms as f64 / 1_000.0),
        }
    }
}

fn crashes(how: Crash) -> Harm {
    if how == Crash::Power { Harm::Power } else { Harm::Process }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Fault::Down { node, how, for_ms } => write!(f, "b{node} {} for {for_ms} ms", crashes(*how)),
            Fault::AllDown { how: Crash::Power, .. } => f.write_str("all nodes lose power at once"),
            Fault::AllDown { .. } => f.write_str("all nodes crash at once"),
            Fault::Pause { node, for_ms } => write!(f, "b{node} stands still for {for_ms} ms"),
            Fault::Block { from, to, for_ms } => write!(f, "b{to} does not hear b{from} for {for_ms} ms"),
            Fault::Isolate { node, outward: true, inward: true, for_ms } => {
                write!(f, "b{node} is cut off from nodes and clients for {for_ms} ms")
            }
            Fault::Isolate { node, outward: true, for_ms, .. } => {
                write!(f, "nobody hears b{node} for {for_ms} ms")
            }
            Fault::Isolate { node, for_ms, .. } => write!(f, "b{node} hears nobody for {for_ms} ms"),
            Fault::Reset { node } => write!(f, "all connections of b{node} are reset"),
            Fault::Jump { node, by_ms } => write!(f, "the clock of b{node} jumps by {by_ms} ms"),
            Fault::FailedSyncs { node, one_in } => {
                write!(f, "one in {one_in} syncs of b{node} fails for a second, then the node is crashed")
            }
            Fault::FailedWrites { node, one_in } => {
                write!(f, "one in {one_in} writes of b{node} fails for a second, then the node is crashed")
            }
            Fault::FailedReads { node, one_in } => {
                write!(f, "one in {one_in} reads of b{node} fails for a second, then the node is crashed")
            }
            Fault::FullDisk { node } => {
                write!(f, "the disk of b{node} is full for a second, then the node is crashed")
            }
            Fault::Reassign { partition, .. } => {
                write!(f, "an operator moves partition {partition} to other nodes")
            }
            Fault::GiveUp { partition } => {
                write!(f, "an operator gives up the move of partition {partition}")
            }
            Fault::Elect => f.write_str("an operator asks for the preferred leaders"),
            Fault::LoseDisk { node, for_ms } => {
                write!(f, "b{node} loses its disk, and comes back with an empty one after {for_ms} ms")
            }
            Fault::Damage { node, for_ms } => {
                write!(
                    f,
                    "b{node} and the next node crash, and b{node} comes back after {for_ms} ms with empty log files"
                )
            }
            Fault::SplitVote { .. } => f.write_str(
                "the controller restarts between two halves of the others, and loses power after its vote",
            ),
            Fault::RemoveVoter { node } => write!(f, "an operator removes b{node} from the voters"),
            Fault::Cut { node, for_ms } => {
                write!(f, "b{node} is cut off from the other nodes, and not from clients, for {for_ms} ms")
            }
            Fault::Roll { .. } => f.write_str("each node is stopped and started, one after the other"),
            Fault::SwapDisks { node, other, for_ms } => {
                write!(f, "b{node} and b{other} run with each other's disks for {for_ms} ms")
            }
            Fault::StaleDisk { node, age_ms } => {
                write!(f, "b{node} comes back with its disk of {age_ms} ms before")
            }
            Fault::Swizzle { .. } => {
                f.write_str("the nodes are cut off one by one, and come back in another order")
            }
            Fault::Trim { partition } => {
                write!(f, "an operator removes the older half of the records of partition {partition}")
            }
            Fault::Configure { setting } => write!(f, "an operator changes the topic: {setting:?}"),
            Fault::ConfigureBrokers { node: 0, setting } => {
                write!(f, "an operator changes all brokers: {setting:?}")
            }
            Fault::ConfigureBrokers { node, setting } => {
                write!(f, "an operator changes b{node}: {setting:?}")
            }
            Fault::SideTopic { .. } => f.write_str("another topic is created, written to and deleted"),
            Fault::SideTopics { count, .. } => {
                write!(f, "{count} other topics are created, written to and deleted")
            }
            Fault::AtEvent { event, harm, for_ms } => {
                write!(f, "the node at event {event} {harm} for {for_ms} ms")
            }
            Fault::Copy { node, for_ms } => {
                write!(f, "a copy of b{node}'s disk runs beside it for {for_ms} ms")
            }
            Fault::WrongClock { node, by_ms, for_ms } => {
                write!(f, "the clock of b{node} is wrong by {by_ms} ms for {for_ms} ms")
            }
            Fault::Rot { node, partition } => {
                write!(f, "a byte of partition {partition} changes on the disk of b{node}")
            }
            Fault::BadSector { node, partition } => {
                write!(f, "a sector of partition {partition} cannot be read any more on b{node}")
            }
            Fault::SlowSyncs { node, for_ms } => write!(f, "no sync of b{node} completes for {for_ms} ms"),
            Fault::NoRoom { node, for_ms } => write!(f, "the disk of b{node} is full for {for_ms} ms"),
            Fault::TakenRoom { node, one_in, for_ms } => {
                write!(f, "one in {one_in} writes of b{node} finds no room for {for_ms} ms")
            }
            Fault::NoReads { for_ms } => write!(f, "no disk can be read for {for_ms} ms"),
            Fault::FailedOnce { node, stopping, starting } => write!(
                f,
                "b{node} is stopped and started twice, and calls {stopping} and {starting} of its disk fail"
            ),
            Fault::At { who, harm, for_ms } => write!(f, "{who} {harm} for {for_ms} ms"),
            Fault::MemberDown { member, for_ms } => {
                write!(f, "member {member} of the group is away for {for_ms} ms")
            }
            Fault::MemberPause { member, for_ms } => {
                write!(f, "member {member} of the group stands still for {for_ms} ms")
            }
            Fault::MemberReset { member } => write!(f, "all connections of member {member} are reset"),
        }
    }
}

impl super::Plan {
    /// The settings that decide what is promised, and how soon a fault is noticed.
    pub fn settings_in_words(&self) -> String {
        let acks = [(0, "0"), (1, "1"), (-1, "all")]
            .into_iter()
            .filter(|(acks, _)| self.clients.iter().any(|c| c.acks == *acks));
        let idempotent = match self.clients.iter().filter(|c| c.idempotent).count() {
            0 => "false",
            count if count == self.clients.len() => "true",
            _ => "some",
        };
        format!(
            "nodes={} partitions={} replicas={} acks={} idempotent={} min_in_sync={} flush={:?} checkpoint_ms={} unclean={} session_ms={} lag_ms={} latency_ms={} lost_one_in={} oracle={:?}",
            self.nodes,
            self.partitions,
            self.replicas(),
            acks.map(|(_, name)| name).collect::<Vec<_>>().join(","),
            idempotent,
            self.min_in_sync,
            self.flush,
            self.checkpoint_ms,
            self.unclean,
            self.session_ms,
            self.lag_ms,
            self.latency_ms,
            self.lost_one_in,
            self.oracle
        )
    }
}
