//! Turns the faults of a plan into actions, each with its time.

use std::{collections::VecDeque, time::Duration};

use ottla_sim::{Crash, disk::DiskFaults};

use super::action::{Action, ClientLinks};
use crate::{
    plan::{Event, Fault, Harm, Operations, Plan, Topic},
    workloads::operator::Operation,
};

/// How long a node gets to shut down gracefully before it is killed.
const STOP_MS: u64 = 3_000;

/// Returns the actions of a plan, in time order. With `postpones`, a fault that depends on the cluster's
/// state first checks whether it can take effect.
pub(crate) fn timeline(plan: &Plan, postpones: bool) -> VecDeque<(Duration, Action)> {
    let timed =
        plan.events.iter().flat_map(|&Event { at_ms, fault, .. }| match Duration::from_millis(at_ms) {
            at if postpones && may_wait(fault) => vec![(at, Action::Try(fault, at))],
            _ => actions_of(plan, at_ms, fault),
        });
    let mut actions: Vec<(Duration, Action)> = timed.collect();
    actions.sort_by_key(|(at, _)| *at);
    actions.into()
}

/// Whether a fault depends on the cluster's state.
pub(super) fn may_wait(fault: Fault) -> bool {
    matches!(
        fault,
        Fault::At { .. }
            | Fault::LoseDisk { .. }
            | Fault::Damage { .. }
            | Fault::Corrupt { .. }
            | Fault::Rot { .. }
            | Fault::BadSector { .. }
            | Fault::FailedReads { .. }
            | Fault::NoReads { .. }
            | Fault::FailingDisk { .. }
            | Fault::Down { .. }
            | Fault::Copy { .. }
            | Fault::SplitVote { .. }
    )
}

/// Returns the actions of a fault that begins at `at` milliseconds, each with its time.
pub(crate) fn actions_of(plan: &Plan, at: u64, fault: Fault) -> Vec<(Duration, Action)> {
    let mut actions = Vec::new();
    let mut add = |at: u64, action: Action| actions.push((Duration::from_millis(at), action));
    match fault {
        Fault::Down { node, how, for_ms } => {
            add(at, Action::Down(node, how));
            add(at + for_ms, Action::Up(node));
        }
        Fault::AllDown { how, for_ms } => {
            for node in 1..=plan.nodes {
                add(at, Action::Down(node, how));
                add(at + for_ms * node as u64, Action::Up(node));
            }
        }
        Fault::Pause { node, for_ms } => {
            add(at, Action::Hold(node));
            add(at + for_ms, Action::Release(node));
        }
        Fault::Block { from, to, for_ms } => {
            add(at, Action::Block(from, to));
            add(at + for_ms, Action::Unblock(from, to));
        }
        Fault::Isolate { node, outward, inward, for_ms } => {
            for other in (1..=plan.nodes).filter(|other| *other != node) {
                if outward {
                    add(at, Action::Block(node, other));
                    add(at + for_ms, Action::Unblock(node, other));
                }
                if inward {
                    add(at, Action::Block(other, node));
                    add(at + for_ms, Action::Unblock(other, node));
                }
            }
            let links = ClientLinks { node, outward, inward };
            add(at, Action::BlockClients(links));
            add(at + for_ms, Action::UnblockClients(links));
        }
        Fault::Reset { node } => add(at, Action::Reset(node)),
        Fault::Jump { node, by_ms } => add(at, Action::Jump(node, by_ms)),
        Fault::Reassign { partition, drawn } => {
            add(
                at,
                Action::Operate(Operation::Reassign(Topic::History, partition, pick_brokers(plan, 3, drawn))),
            );
        }
        Fault::Move { topic, partition, drawn } => {
            add(
                at,
                Action::Operate(Operation::Reassign(
                    topic,
                    partition,
                    pick_brokers(plan, plan.replicas(), drawn),
                )),
            );
        }
        Fault::TrimShared { partition } => {
            add(at, Action::Operate(Operation::Trim(Topic::Shared, partition)))
        }
        Fault::ReassignTo { partition, replicas } => {
            add(at, Action::Operate(Operation::Reassign(Topic::History, partition, replicas.0)));
        }
        Fault::Message { .. } | Fault::NextMessage { .. } | Fault::Stall { .. } | Fault::AtStep { .. } => {
            add(at, Action::Arm(fault))
        }
        Fault::FailingDisk { node, fails, one_in, for_ms } => {
            let (mut faults, rate) = (DiskFaults::default(), 1_000_000 / one_in);
            match fails {
                Operations::Reads => faults.read_fails = rate,
                Operations::Writes => faults.write_fails = rate,
                Operations::Syncs => faults.sync_fails = rate,
            }
            add(at, Action::FailDisk(node, faults));
            add(at + for_ms, Action::EndFailure(node));
            add(at + for_ms, Action::Down(node, Crash::Process));
            add(at + for_ms + 50, Action::Up(node));
        }
        Fault::Corrupt { node, file, damage, for_ms } => {
            add(at, Action::Corrupt(node, file, damage));
            add(at + for_ms, Action::Up(node));
        }
        Fault::Damage { node, for_ms } => {
            let next = 1 + node % plan.nodes;
            add(at, Action::Damage(node, next));
            add(at + for_ms, Action::Up(node));
            add(at + for_ms + 2_000, Action::Up(next));
        }
        Fault::SplitVote { for_ms } => add(at, Action::SplitVote(for_ms)),
        Fault::LoseDisk { node, for_ms } => {
            add(at, Action::LoseDisk(node));
            add(at + for_ms, Action::Up(node));
        }
        Fault::RemoveVoter { node } => add(at, Action::Operate(Operation::RemoveVoter(node as i32))),
        Fault::GiveUp { partition } => add(at, Action::Operate(Operation::GiveUp(partition))),
        Fault::Elect => add(at, Action::Operate(Operation::Elect)),
        Fault::Configure { setting } => add(at, Action::Operate(Operation::Configure(setting))),
        Fault::ConfigureBrokers { node, setting } => {
            add(at, Action::Operate(Operation::ConfigureBrokers(node, setting)));
        }
        Fault::FailedSyncs { node, one_in } => {
            let faults = DiskFaults { sync_fails: 1_000_000 / one_in, ..DiskFaults::default() };
            fail_and_restart(&mut add, at, node, Action::Disk(node, faults));
        }
        Fault::FailedWrites { node, one_in } => {
            let faults = DiskFaults { write_fails: 1_000_000 / one_in, ..DiskFaults::default() };
            fail_and_restart(&mut add, at, node, Action::Disk(node, faults));
        }
        Fault::FullDisk { node } => fail_and_restart(&mut add, at, node, Action::FillDisk(node)),
        Fault::MemberDown { member, for_ms } => {
            add(at, Action::MemberDown(member));
            add(at + for_ms, Action::MemberUp(member));
        }
        Fault::MemberPause { member, for_ms } => {
            add(at, Action::MemberHold(member));
            add(at + for_ms, Action::MemberRelease(member));
        }
        Fault::MemberReset { member } => add(at, Action::MemberReset(member)),
        Fault::Cut { node, for_ms } => cut(&mut add, at, node, plan.nodes, for_ms),
        Fault::Roll { for_ms } => {
            // A node that does not stop in time is killed.
            let each = STOP_MS + 2 * for_ms;
            for node in 1..=plan.nodes {
                let at = at + each * (node as u64 - 1);
                add(at, Action::Stop(node));
                add(at + STOP_MS, Action::Down(node, Crash::Process));
                add(at + STOP_MS + for_ms, Action::Up(node));
            }
        }
        Fault::SwapDisks { node, other, for_ms } => {
            add(at, Action::SwapDisks(node, other));
            add(at + for_ms, Action::SwapBack(node, other));
        }
        Fault::StaleDisk { node, age_ms } => {
            add(at.saturating_sub(age_ms), Action::CopyDisks(node));
            add(at, Action::StaleDisks(node));
            add(at + 50, Action::Up(node));
        }
        Fault::Swizzle { drawn, for_ms } => swizzle(&mut add, at, plan.nodes, drawn, for_ms),
        Fault::Trim { partition } => add(at, Action::Operate(Operation::Trim(Topic::History, partition))),
        Fault::SideTopic { for_ms } => side_topics(&mut add, at, 1, plan.replicas(), for_ms),
        Fault::SideTopics { count, for_ms } => side_topics(&mut add, at, count, plan.replicas(), for_ms),
        Fault::Copy { node, for_ms } => {
            add(at, Action::StartCopy(node));
            add(at + for_ms, Action::EndCopies);
        }
        Fault::WrongClock { node, by_ms, for_ms } => {
            add(at, Action::Jump(node, by_ms));
            add(at + for_ms, Action::Jump(node, -by_ms));
        }
        Fault::FailedReads { node, one_in } => {
            let faults = DiskFaults { read_fails: 1_000_000 / one_in, ..DiskFaults::default() };
            fail_and_restart(&mut add, at, node, Action::Disk(node, faults));
        }
        Fault::Rot { node, partition } | Fault::BadSector { node, partition } => {
            let is_readable = matches!(fault, Fault::Rot { .. });
            add(at, Action::Rot { node, partition, is_readable });
            add(at, Action::Operate(Operation::Read(partition)));
        }
        Fault::FrozenDisk { node, for_ms } => add(at, Action::FreezeDisk(node, for_ms)),
        Fault::SlowSyncs { node, for_ms } => add(at, Action::SlowSyncs(node, for_ms)),
        Fault::NoRoom { node, for_ms } => {
            add(at, Action::FillDisk(node));
            add(at + for_ms, Action::Disk(node, DiskFaults::default()));
        }
        Fault::TakenRoom { node, one_in, for_ms } => {
            let faults = DiskFaults { room_taken: 1_000_000 / one_in, ..DiskFaults::default() };
            add(at, Action::Disk(node, faults));
            add(at + for_ms, Action::Disk(node, DiskFaults::default()));
        }
        Fault::NoReads { for_ms } => {
            for node in 1..=plan.nodes {
                let faults = DiskFaults { read_fails: 1_000_000, ..DiskFaults::default() };
                add(at, Action::Disk(node, faults));
                add(at + for_ms, Action::Disk(node, DiskFaults::default()));
            }
        }
        Fault::FailedOnce { node, stopping, starting } => {
            let faults =
                |fails_at, fails_reading| DiskFaults { fails_at, fails_reading, ..DiskFaults::default() };
            add(at, Action::Disk(node, faults(stopping, false)));
            add(at, Action::Stop(node));
            // The crash follows the shutdown closely, or a later checkpoint would hide the failed one.
            add(at + 500, Action::Down(node, Crash::Process));
            add(at + 550, Action::Up(node));
            add(at + 550, Action::Disk(node, faults(starting, true)));
            // A truncation that failed on a read error is not retried before the next start.
            add(at + 2_550, Action::Down(node, Crash::Process));
            add(at + 2_600, Action::Up(node));
        }
        // An event of the trace triggers this fault, so it has no scheduled action.
        Fault::AtEvent { .. } => {}
        Fault::At { who, harm, for_ms } => add(at, Action::Aim(who, harm, for_ms)),
    }
    actions
}

/// Picks `count` distinct brokers, determined by the random number `drawn`. The remaining entries are 0.
fn pick_brokers(plan: &Plan, count: usize, drawn: u64) -> [i32; 9] {
    let mut all = shuffled(plan.nodes, drawn);
    all.retain(|node| plan.brokers().contains(node));
    all.truncate(count);
    std::array::from_fn(|at| all.get(at).map_or(0, |node| *node as i32))
}

/// Adds `count` side topics with unique numbers. The first topic's number is its start time.
fn side_topics(add: &mut impl FnMut(u64, Action), at: u64, count: u64, replicas: usize, for_ms: u64) {
    for n in 0..count {
        let (number, pause) = (at + (n << 32), Duration::from_millis(for_ms));
        add(at, Action::Operate(Operation::SideTopic(number, replicas as i16, pause)));
    }
}

/// Blocks the links between a node and all other nodes, in both directions.
fn cut(add: &mut impl FnMut(u64, Action), at: u64, node: usize, nodes: usize, for_ms: u64) {
    for other in (1..=nodes).filter(|other| *other != node) {
        for (from, to) in [(node, other), (other, node)] {
            add(at, Action::Block(from, to));
            add(at + for_ms, Action::Unblock(from, to));
        }
    }
}

/// Cuts nodes off one by one in one order, and reconnects them in another (FoundationDB's swizzle-clogging).
fn swizzle(add: &mut impl FnMut(u64, Action), at: u64, nodes: usize, drawn: u64, for_ms: u64) {
    let (going, coming) = (shuffled(nodes, drawn), shuffled(nodes, drawn.rotate_left(32)));
    let step = for_ms / nodes as u64;
    for (n, node) in going.into_iter().enumerate() {
        let back = coming.iter().position(|other| *other == node).unwrap_or(0);
        let from = at + step * n as u64;
        let until = at + for_ms + step * back as u64;
        cut(add, from, node, nodes, until - from);
    }
}

/// Returns all nodes in an order that the random number `drawn` determines.
fn shuffled(nodes: usize, drawn: u64) -> Vec<usize> {
    let (mut left, mut drawn, mut all) = ((1..=nodes).collect::<Vec<_>>(), drawn, Vec::new());
    while !left.is_empty() {
        all.push(left.remove((drawn % left.len() as u64) as usize));
        drawn /= 7;
    }
    all
}

/// Returns the fault that does `harm` to `node`, once an aimed fault has found that node.
pub fn aimed(node: usize, harm: Harm, for_ms: u64) -> Fault {
    match harm {
        Harm::Process => Fault::Down { node, how: Crash::Process, for_ms },
        Harm::Power => Fault::Down { node, how: Crash::Power, for_ms },
        Harm::Disk => Fault::LoseDisk { node, for_ms },
        Harm::Pause => Fault::Pause { node, for_ms },
        Harm::Isolate => Fault::Isolate { node, outward: true, inward: true, for_ms },
        Harm::Cut => Fault::Cut { node, for_ms },
    }
}

/// Applies the disk fault `how` for a second, and then restarts the process, as an operator would.
fn fail_and_restart(add: &mut impl FnMut(u64, Action), at: u64, node: usize, how: Action) {
    add(at, how);
    add(at + 1_000, Action::Down(node, Crash::Process));
    add(at + 1_050, Action::Up(node));
}
