//! Descriptions of faults for reports.

use std::fmt;

use ottla_sim::Crash;

use super::{Damage, Fate, Fault, Harm, Step, Who, role};

impl fmt::Display for Who {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Who::Leader(partition) => write!(f, "the leader of partition {partition}"),
            Who::Follower(partition, n) => write!(f, "follower {n} of partition {partition}"),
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

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Step::Write(file) => write!(f, "writes to a {file:?} file"),
            Step::Sync(file) => write!(f, "starts to sync a {file:?} file"),
            Step::Synced(file) => write!(f, "has synced a {file:?} file"),
            Step::Rename(file) => write!(f, "renames a {file:?} file"),
            Step::Remove(file) => write!(f, "removes a {file:?} file"),
            Step::Truncate(file) => write!(f, "truncates a {file:?} file"),
            Step::Request(api) => write!(f, "sends a {api} request"),
            Step::Response(api) => write!(f, "sends a {api} response"),
            Step::Point(point) => write!(f, "is at the race point {point:?}"),
        }
    }
}

impl fmt::Display for Fate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Fate::Delay(ms) => write!(f, "is delayed by {ms} ms"),
            Fate::Drop => f.write_str("is dropped"),
            Fate::Repeat(ms) => write!(f, "arrives again after {ms} ms"),
        }
    }
}

/// Returns the display name of a fault's node, where 0 means any node.
fn any(node: usize) -> String {
    if node == 0 { "any node".to_owned() } else { role::words(node) }
}

fn crashes(how: Crash) -> Harm {
    if how == Crash::Power { Harm::Power } else { Harm::Process }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names = Vec::from_iter({ *self }.nodes_mut().into_iter().map(|node| role::words(*node)));
        let [one, other] = [0, 1].map(|at| names.get(at).map_or("", String::as_str));
        match self {
            Fault::Down { how, for_ms, .. } => write!(f, "{one} {} for {for_ms} ms", crashes(*how)),
            Fault::AllDown { how: Crash::Power, .. } => f.write_str("all nodes lose power at once"),
            Fault::AllDown { .. } => f.write_str("all nodes crash at once"),
            Fault::Pause { for_ms, .. } => write!(f, "{one} stands still for {for_ms} ms"),
            Fault::Block { for_ms, .. } => write!(f, "{other} does not hear {one} for {for_ms} ms"),
            Fault::Isolate { outward: true, inward: true, for_ms, .. } => {
                write!(f, "{one} is cut off from nodes and clients for {for_ms} ms")
            }
            Fault::Isolate { outward: true, for_ms, .. } => {
                write!(f, "nobody hears {one} for {for_ms} ms")
            }
            Fault::Isolate { for_ms, .. } => write!(f, "{one} hears nobody for {for_ms} ms"),
            Fault::Reset { .. } => write!(f, "all connections of {one} are reset"),
            Fault::Jump { by_ms, .. } => write!(f, "the clock of {one} jumps by {by_ms} ms"),
            Fault::FailedSyncs { one_in, .. } => {
                write!(f, "one in {one_in} syncs of {one} fails for a second, then the node is crashed")
            }
            Fault::FailedWrites { one_in, .. } => {
                write!(f, "one in {one_in} writes of {one} fails for a second, then the node is crashed")
            }
            Fault::FailedReads { one_in, .. } => {
                write!(f, "one in {one_in} reads of {one} fails for a second, then the node is crashed")
            }
            Fault::FullDisk { .. } => {
                write!(f, "the disk of {one} is full for a second, then the node is crashed")
            }
            Fault::Reassign { partition, .. } => {
                write!(f, "an operator moves partition {partition} to other nodes")
            }
            Fault::GiveUp { partition } => {
                write!(f, "an operator gives up the move of partition {partition}")
            }
            Fault::Elect => f.write_str("an operator asks for the preferred leaders"),
            Fault::LoseDisk { for_ms, .. } => {
                write!(f, "{one} loses its disk, and comes back with an empty one after {for_ms} ms")
            }
            Fault::Damage { for_ms, .. } => {
                write!(
                    f,
                    "{one} and the next node crash, and {one} comes back after {for_ms} ms with empty log files"
                )
            }
            Fault::SplitVote { .. } => f.write_str(
                "the controller restarts between two halves of the others, and loses power after its vote",
            ),
            Fault::RemoveVoter { .. } => write!(f, "an operator removes {one} from the voters"),
            Fault::Cut { for_ms, .. } => {
                write!(f, "{one} is cut off from the other nodes, and not from clients, for {for_ms} ms")
            }
            Fault::Roll { .. } => f.write_str("each node is stopped and started, one after the other"),
            Fault::SwapDisks { for_ms, .. } => {
                write!(f, "{one} and {other} run with each other's disks for {for_ms} ms")
            }
            Fault::StaleDisk { age_ms, .. } => {
                write!(f, "{one} comes back with its disk of {age_ms} ms before")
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
            Fault::ConfigureBrokers { setting, .. } => {
                write!(f, "an operator changes {one}: {setting:?}")
            }
            Fault::SideTopic { .. } => f.write_str("another topic is created, written to and deleted"),
            Fault::SideTopics { count, .. } => {
                write!(f, "{count} other topics are created, written to and deleted")
            }
            Fault::AtEvent { event, harm, for_ms } => {
                write!(f, "the node at event {event} {harm} for {for_ms} ms")
            }
            Fault::Copy { for_ms, .. } => {
                write!(f, "a copy of {one}'s disk runs beside it for {for_ms} ms")
            }
            Fault::WrongClock { by_ms, for_ms, .. } => {
                write!(f, "the clock of {one} is wrong by {by_ms} ms for {for_ms} ms")
            }
            Fault::Rot { partition, .. } => {
                write!(f, "a byte of partition {partition} changes on the disk of {one}")
            }
            Fault::BadSector { partition, .. } => {
                write!(f, "a sector of partition {partition} cannot be read any more on {one}")
            }
            Fault::FrozenDisk { node: 0, for_ms } => {
                write!(f, "the disk of the controller is frozen for {for_ms} ms")
            }
            Fault::FrozenDisk { for_ms, .. } => write!(f, "the disk of {one} is frozen for {for_ms} ms"),
            Fault::SlowSyncs { for_ms, .. } => write!(f, "no sync of {one} completes for {for_ms} ms"),
            Fault::NoRoom { for_ms, .. } => write!(f, "the disk of {one} is full for {for_ms} ms"),
            Fault::TakenRoom { one_in, for_ms, .. } => {
                write!(f, "one in {one_in} writes of {one} finds no room for {for_ms} ms")
            }
            Fault::NoReads { for_ms } => write!(f, "no disk can be read for {for_ms} ms"),
            Fault::FailedOnce { stopping, starting, .. } => write!(
                f,
                "{one} is stopped and started twice, and calls {stopping} and {starting} of its disk fail"
            ),
            Fault::At { who, harm, for_ms } => write!(f, "{who} {harm} for {for_ms} ms"),
            Fault::MemberDown { member, for_ms } => {
                write!(f, "member {member} of the group is away for {for_ms} ms")
            }
            Fault::MemberPause { member, for_ms } => {
                write!(f, "member {member} of the group stands still for {for_ms} ms")
            }
            Fault::MemberReset { member } => write!(f, "all connections of member {member} are reset"),
            Fault::Message { api, response, node, one_in, fate, for_ms } => {
                let what = if *response { "responses" } else { "requests" };
                write!(f, "for {for_ms} ms, one in {one_in} {api} {what} from or to {} {fate}", any(*node))
            }
            Fault::NextMessage { api, response, node, fate } => {
                let what = if *response { "response" } else { "request" };
                write!(f, "the next {api} {what} from or to {} {fate}", any(*node))
            }
            Fault::ReassignTo { partition, replicas } => {
                write!(f, "an operator moves partition {partition} to the nodes {replicas:?}")
            }
            Fault::Stall { node, point, by_ms, for_ms } => {
                write!(
                    f,
                    "for {for_ms} ms, tasks of {} wait {by_ms} ms at the race point {point:?}",
                    any(*node)
                )
            }
            Fault::AtStep { node, step, harm, for_ms, times } => {
                let when = if *times == 1 { "time".to_owned() } else { format!("{times} times") };
                write!(f, "the next {when} that {} {step}, it {harm} for {for_ms} ms", any(*node))
            }
            Fault::FailingDisk { fails, one_in, for_ms, .. } => {
                let fails = format!("{fails:?}").to_lowercase();
                write!(f, "one in {one_in} {fails} of {one} fails for {for_ms} ms, then the node is crashed")
            }
            Fault::Corrupt { file, damage, for_ms, .. } => {
                let how = match damage {
                    Damage::Flip => "has a changed bit",
                    Damage::Empty => "is empty",
                    Damage::Remove => "is missing",
                };
                write!(f, "{one} crashes, and when it starts {for_ms} ms later a {file:?} file {how}")
            }
            Fault::Move { topic, partition, .. } => {
                write!(f, "an operator reassigns {}-{partition}", topic.name())
            }
            Fault::TrimShared { partition } => {
                write!(f, "an operator removes the older half of the records of shared-{partition}")
            }
        }
    }
}

impl super::Plan {
    /// Lists the settings that determine the plan's guarantees, and how soon a fault is detected.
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
            "nodes={} voters={} partitions={} replicas={} acks={} idempotent={} min_in_sync={} flush={:?} checkpoint_ms={} unclean={} session_ms={} lag_ms={} latency_ms={} lost_one_in={} oracle={:?}{}{}{}",
            self.nodes,
            self.voters(),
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
            self.oracle,
            if self.rules.is_empty() { String::new() } else { format!(" rules={:?}", self.rules) },
            self.shared
                .map(|shared| format!(
                    " shared.producers={} shared.transactional={} shared.members={} shared.compact={}",
                    shared.producers, shared.transactional, shared.members, shared.compact
                ))
                .unwrap_or_default(),
            self.listed_settings().iter().map(|(name, value)| format!(" {name}={value}")).collect::<String>()
        )
    }
}
