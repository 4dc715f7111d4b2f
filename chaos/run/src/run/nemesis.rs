//! The faults of a run, and their moments.

use std::{collections::VecDeque, time::Duration};

use ottla_core::{group::partition_of, situations};
use ottla_sim::{Crash, disk::DiskFaults};

use super::{OPERATOR, Run, member_name, monitor::errors::Ailment, name, postponed::may_wait};
use crate::{
    group,
    journal::Fact,
    operator::{Operation, operate},
    plan::{Damage, Event, Fault, File, Flush, Harm, Operations, Oracle, Plan, Point, Topic, Who},
    workload::{OFFSETS_TOPIC, TOPIC, Target},
};

/// How long a node that is told to stop has for it.
const STOP_MS: u64 = 3_000;

/// The links between a node and all clients.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ClientLinks {
    pub(crate) node: usize,
    /// From the node to the clients.
    pub(crate) outward: bool,
    /// From the clients to the node.
    pub(crate) inward: bool,
}

/// The action of a fault at one moment.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Action {
    Down(usize, Crash),
    Up(usize),
    Hold(usize),
    Release(usize),
    Block(usize, usize),
    Unblock(usize, usize),
    BlockClients(ClientLinks),
    UnblockClients(ClientLinks),
    Reset(usize),
    Jump(usize, i64),
    Disk(usize, DiskFaults),
    Operate(Operation),
    /// A node goes down, and its disk with it, if nothing is lost by that.
    LoseDisk(usize),
    /// A fault finds its node.
    Aim(Who, Harm, u64),
    /// No more fits on a node's disk.
    FillDisk(usize),
    /// No sync of a node completes for so many milliseconds.
    SlowSyncs(usize, u64),
    /// A byte of an old batch changes, if nothing is lost by that.
    Rot {
        node: usize,
        partition: i32,
        is_readable: bool,
    },
    /// A copy of a node is started beside it.
    StartCopy(usize),
    EndCopies,
    /// A node is told to stop.
    Stop(usize),
    /// Two nodes go down, change disks, and come up.
    SwapDisks(usize, usize),
    /// Two nodes get back their own disks.
    SwapBack(usize, usize),
    /// A copy is made of a node's disks.
    CopyDisks(usize),
    /// A node goes down, and has what was copied then.
    StaleDisks(usize),
    MemberDown(usize),
    MemberUp(usize),
    MemberHold(usize),
    MemberRelease(usize),
    MemberReset(usize),
    /// Two nodes go down, and what the first has of the partitions is damaged, if nothing is lost by that.
    Damage(usize, usize),
    /// The active controller goes down, and gives its vote to one half of the others. A vote that was not on
    /// disk is lost, and the other half asks. The links are whole again after so many milliseconds.
    SplitVote(u64),
    /// A fault begins if it can strike, and otherwise waits. It was planned for this time.
    Try(Fault, Duration),
    /// A fault begins to wait for its step, message or race point.
    Arm(Fault),
    /// A disk begins to fail across restarts.
    FailDisk(usize, DiskFaults),
    EndFailure(usize),
    /// A node goes down, and one of its files is damaged.
    Corrupt(usize, File, Damage),
}

impl Run<'_> {
    pub(super) fn block(&mut self, from: &str, to: &str, is_blocked: bool) {
        let count = self.outages.blocks.entry((from.to_owned(), to.to_owned())).or_default();
        match (is_blocked, *count) {
            (true, 0) => self.world.block(from, to, true),
            (false, 1) => self.world.block(from, to, false),
            _ => {}
        }
        *count = if is_blocked { *count + 1 } else { count.saturating_sub(1) };
    }

    pub(super) fn schedule(&mut self, at: Duration, action: Action) {
        let place = self.timeline.partition_point(|(planned, _)| *planned <= at);
        self.timeline.insert(place, (at, action));
    }

    pub(super) async fn act(&mut self, action: Action) {
        let (world, plan) = (self.world, self.plan);
        if let Action::Try(fault, planned) = action {
            return self.try_fault(fault, planned);
        }
        world.trace("plan", format_args!("{action:?}"));
        self.service.owed_since = world.elapsed();
        self.deadlines.note(&action);
        if let Some((kind, is_on)) = kind(&action) {
            situations::fault(kind, is_on);
            // A copy may only be there while its node is.
            if is_on && !matches!(action, Action::StartCopy(_) | Action::Operate(_)) {
                self.end_copies().await;
            }
        }
        if self.act_on_host(action).await {
            return;
        }
        match action {
            Action::Down(node, how) => {
                self.nodes[node].downs += 1;
                self.crash(node, how).await;
            }
            Action::Up(node) => {
                self.nodes[node].downs -= 1;
                if self.nodes[node].downs == 0 && !world.is_up(&name(node)) {
                    self.boot(node);
                }
            }
            Action::Hold(node) => {
                if world.is_up(&name(node)) {
                    self.outages
                        .held_incarnations
                        .extend(self.nodes.get(node).map(|state| (node, state.incarnation)));
                } else {
                    self.miss();
                }
                self.outages.held.push(node);
                self.record(&name(node), Fact::Held(true));
                world.hold(&name(node));
            }
            Action::Release(node) => {
                if let Some(at) = self.outages.held.iter().position(|held| *held == node) {
                    self.outages.held.remove(at);
                }
                if !self.outages.held.contains(&node) {
                    self.record(&name(node), Fact::Held(false));
                    world.release(&name(node));
                }
            }
            Action::Block(from, to) => self.block(&name(from), &name(to), true),
            Action::Unblock(from, to) => self.block(&name(from), &name(to), false),
            Action::BlockClients(links) => self.block_clients(links, true),
            Action::UnblockClients(links) => self.block_clients(links, false),
            Action::Reset(node) => world.reset_connections(&name(node)),
            Action::Jump(node, by_ms) => {
                self.models.has_wrong_clocks = true;
                world.jump_clock(&name(node), by_ms);
            }
            // After a sync that failed the page cache is not believed.
            Action::Disk(_, faults) | Action::FailDisk(_, faults)
                if plan.flush == Flush::PageCache && 0 < faults.sync_fails && !self.may_harm() => {}
            // A copy that cannot be read is given up, and fetched from the others.
            Action::Disk(_, faults) | Action::FailDisk(_, faults)
                if 0 < faults.read_fails && 1 < plan.nodes && !self.may_harm() => {}
            Action::Disk(node, faults) => self.set_disk_faults(node, faults),
            Action::FailDisk(node, faults) => {
                self.losses.failing.insert(node, faults);
                self.set_disk_faults(node, faults);
            }
            Action::EndFailure(node) => _ = self.losses.failing.remove(&node),
            Action::Corrupt(node, file, damage) => self.corrupt(node, file, damage).await,
            Action::Arm(fault) => {
                let mut watch = self.monitor.watch();
                watch.aims.arm(world.elapsed(), fault);
                // To the broker, a flusher that is held is a disk that hangs.
                if let Fault::Stall { point: Point::Synced, .. } = fault {
                    (1..=plan.nodes).for_each(|node| watch.errors.afflict(node, Ailment::HungDisk));
                }
            }
            Action::Try(..) => unreachable!("it was handled above"),
            Action::LoseDisk(node) => {
                self.nodes[node].downs += 1;
                let may_lose = self.may_harm();
                let how = if may_lose || plan.flush == Flush::Each { Crash::Power } else { Crash::Process };
                self.down(node, how).await;
                if may_lose {
                    self.lose_disk(node);
                }
            }
            Action::Aim(who, harm, for_ms) => {
                let Some(node) = self.find(who) else { return self.miss() };
                // A leader that was hit is a follower after the election, and may be found again.
                let now = world.elapsed();
                self.strikes.missed += u64::from(
                    self.strikes
                        .aimed
                        .iter()
                        .any(|&(hit, by, until)| hit == node && by == harm && now < until),
                );
                self.strikes.aimed.push((node, harm, now + Duration::from_millis(for_ms)));
                self.harm(node, harm, for_ms);
            }
            Action::FillDisk(node) => {
                // Files that were removed a moment ago still take room. Without them in the sum the disk
                // would lack its reserve.
                let used = world.used_bytes(&name(node));
                let faults = DiskFaults { capacity_bytes: used + 1_000, ..DiskFaults::default() };
                self.set_disk_faults(node, faults);
            }
            Action::SlowSyncs(node, for_ms) => {
                let until = world.elapsed() + Duration::from_millis(for_ms);
                let faults = DiskFaults { syncs_from_ns: until.as_nanos() as u64, ..DiskFaults::default() };
                self.outages.slow_syncs_end = self.outages.slow_syncs_end.max(until);
                self.set_disk_faults(node, faults);
            }
            Action::Rot { node, partition, is_readable } => self.rot(node, partition, is_readable),
            Action::StartCopy(node) => self.start_copies(&[node]).await,
            Action::EndCopies => self.end_copies().await,
            Action::Stop(node) => self.stop(node),
            Action::SwapDisks(..) | Action::SwapBack(..) => self.swap_disks(action).await,
            Action::CopyDisks(node) => {
                self.losses.copies.insert(node, world.copy_disks(&name(node)));
            }
            Action::StaleDisks(node) => {
                self.nodes[node].downs += 1;
                let copy = self.losses.copies.remove(&node);
                // A node with an old disk breaks its promises. Where they are judged, it loses power only.
                if let (Some(copy), Oracle::Everything) = (copy, plan.oracle) {
                    self.down(node, Crash::Power).await;
                    world.put_disks(&name(node), copy);
                    self.record(&name(node), Fact::DiskLost);
                } else {
                    let softened = self.strikes.softened;
                    self.crash(node, Crash::Power).await;
                    if softened == self.strikes.softened {
                        self.soften();
                    }
                }
            }
            Action::MemberDown(member) => {
                self.outages.member_downs[member] += 1;
                if world.is_up(&member_name(member)) {
                    world.crash(&member_name(member), Crash::Process).await;
                }
            }
            Action::MemberUp(member) => {
                self.outages.member_downs[member] -= 1;
                if self.outages.member_downs[member] == 0 {
                    self.boot_member(member);
                }
            }
            Action::MemberHold(member) => {
                self.record(&member_name(member), Fact::Held(true));
                world.hold(&member_name(member));
            }
            Action::MemberRelease(member) => {
                self.record(&member_name(member), Fact::Held(false));
                world.release(&member_name(member));
            }
            Action::MemberReset(member) => world.reset_connections(&member_name(member)),
            Action::Damage(node, next) => {
                let may_damage = self.may_harm();
                for node in [next, node] {
                    self.nodes[node].downs += 1;
                    self.down(node, Crash::Process).await;
                }
                if may_damage {
                    self.damage(node);
                }
            }
            Action::SplitVote(for_ms) => self.split_vote(for_ms).await,
            // Removing a voter while another voter's disk is lost may leave no majority.
            Action::Operate(Operation::RemoveVoter(_)) if self.is_any_lost() || self.has_damage() => {
                self.soften()
            }
            Action::Operate(operation) => {
                if matches!(operation, Operation::RemoveVoter(_)) {
                    self.losses.removal_at = Some(world.elapsed());
                }
                let (env, trimmed, notebook) =
                    (self.operator.clone(), self.clients.trimmed.clone(), self.notebook.clone());
                let confirmed = move |took, effect| notebook.confirmed(took, effect);
                let to = Target::of(plan);
                world.spawn(
                    OPERATOR,
                    operate(env, to.client_config(), to.tiering, operation, trimmed, confirmed),
                );
            }
        }
    }

    /// Sets how a node's disk fails, and notes what that excuses.
    pub(super) fn set_disk_faults(&self, node: usize, faults: DiskFaults) {
        self.world.set_disk_faults(&name(node), faults);
        let ailments = [
            (
                0 < faults.sync_fails + faults.write_fails + faults.read_fails + faults.fails_at,
                Ailment::DiskErrors,
                "has a disk that returns errors",
            ),
            (
                0 < faults.room_taken || faults.capacity_bytes != u64::MAX,
                Ailment::FullDisk,
                "has a full disk",
            ),
            (0 < faults.syncs_from_ns, Ailment::HungDisk, "has a disk that completes no sync"),
        ];
        for (_, ailment, words) in ailments.into_iter().filter(|(is_set, ..)| *is_set) {
            self.monitor.watch().errors.afflict(node, ailment);
            self.record(&name(node), Fact::Struck(words.to_owned()));
        }
    }

    /// Returns the node that an aimed fault hits now, by the newest metadata of the nodes that are up.
    pub(super) fn find(&self, who: Who) -> Option<usize> {
        let views = self.quorum();
        let newest = views.iter().map(|(_, view)| view).max_by_key(|view| view.replayed)?;
        let partition = |topic: &str, index: i32| newest.image.topic(topic)?.partitions.get(index as usize);
        let node = match who {
            Who::Leader(index) => partition(TOPIC, index)?.leader?.0,
            Who::Follower(index, n) => {
                let partition = partition(TOPIC, index)?;
                let leader = partition.leader.map(|leader| leader.0);
                *partition.replicas.iter().filter(|node| Some(**node) != leader).nth(n)?
            }
            Who::LastInSync(index) => match partition(TOPIC, index)?.in_sync[..] {
                [last] => last,
                _ => return None,
            },
            Who::Controller => {
                return views
                    .iter()
                    .filter_map(|(node, view)| Some((view.controls?, *node)))
                    .max()
                    .map(|(_, node)| node);
            }
            Who::Coordinator => {
                let count = newest.image.topic(OFFSETS_TOPIC)?.partitions.len() as i32;
                partition(OFFSETS_TOPIC, partition_of(group::GROUP, count))?.leader?.0
            }
        };
        usize::try_from(node).ok()
    }

    fn block_clients(&mut self, links: ClientLinks, is_blocked: bool) {
        let (host, mut clients) = (self.plan.host(links.node), self.clients());
        clients.extend(
            self.scenario.iter().flat_map(|scenario| scenario.names()).filter(|other| *other != host),
        );
        for client in clients {
            if links.outward {
                self.block(&host, &client, is_blocked);
            }
            if links.inward {
                self.block(&client, &host, is_blocked);
            }
        }
    }
}

/// The kinds of faults that coverage tells apart, by their numbers.
pub const FAULT_NAMES: [&str; 12] = [
    "nothing",
    "a node is down",
    "a node stands still",
    "links are cut",
    "a clock jumped",
    "a disk fails",
    "a disk was lost",
    "an operator acts",
    "a member is away",
    "a copy is there",
    "messages or tasks were held up",
    "a fault was aimed at a step",
];

/// Returns the kind of fault that begins (`true`) or ends (`false`) with an action. A kind that never ends
/// counts for the rest of the run.
fn kind(action: &Action) -> Option<(usize, bool)> {
    Some(match action {
        Action::Down(..) | Action::Damage(..) | Action::SplitVote(_) | Action::Stop(_) => (1, true),
        Action::SwapDisks(..) | Action::StaleDisks(_) | Action::Corrupt(..) => (1, true),
        Action::Arm(Fault::Message { .. } | Fault::Stall { .. }) => (10, true),
        Action::Arm(_) => (11, true),
        Action::FailDisk(..) => (5, true),
        Action::SwapBack(..) => (1, false),
        Action::Up(_) => (1, false),
        Action::Hold(_) => (2, true),
        Action::Release(_) => (2, false),
        Action::Block(..) | Action::BlockClients(..) | Action::Reset(_) => (3, true),
        Action::Unblock(..) | Action::UnblockClients(..) => (3, false),
        Action::Jump(..) => (4, true),
        Action::Disk(..) | Action::FillDisk(_) | Action::SlowSyncs(..) | Action::Rot { .. } => (5, true),
        Action::LoseDisk(_) => (6, true),
        Action::Operate(_) => (7, true),
        Action::MemberDown(_) | Action::MemberHold(_) | Action::MemberReset(_) => (8, true),
        Action::MemberUp(_) | Action::MemberRelease(_) => (8, false),
        Action::StartCopy(_) => (9, true),
        Action::EndCopies => (9, false),
        Action::Aim(..) | Action::CopyDisks(_) | Action::Try(..) | Action::EndFailure(_) => return None,
    })
}

/// So many different nodes, chosen by a number. The other places are 0.
fn some_of(nodes: usize, count: usize, drawn: u64) -> [i32; 9] {
    let all = shuffled(nodes, drawn);
    std::array::from_fn(|at| if at < count { all[at] as i32 } else { 0 })
}

/// The moments of a plan. If it `postpones`, a fault that depends on the cluster's state first looks whether it can strike.
pub(crate) fn timeline(plan: &Plan, postpones: bool) -> VecDeque<(Duration, Action)> {
    let moments = plan.events.iter().flat_map(|&Event { at_ms, fault }| match Duration::from_millis(at_ms) {
        at if postpones && may_wait(fault) => vec![(at, Action::Try(fault, at))],
        _ => moments(plan, at_ms, fault),
    });
    let mut actions: Vec<(Duration, Action)> = moments.collect();
    actions.sort_by_key(|(at, _)| *at);
    actions.into()
}

/// The moments of a fault.
pub(super) fn moments(plan: &Plan, at: u64, fault: Fault) -> Vec<(Duration, Action)> {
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
                Action::Operate(Operation::Reassign(
                    Topic::History,
                    partition,
                    some_of(plan.nodes, 3, drawn),
                )),
            );
        }
        Fault::Move { topic, partition, drawn } => {
            add(
                at,
                Action::Operate(Operation::Reassign(
                    topic,
                    partition,
                    some_of(plan.nodes, plan.replicas(), drawn),
                )),
            );
        }
        Fault::TrimShared { partition } => {
            add(at, Action::Operate(Operation::Trim(Topic::Shared, partition)))
        }
        Fault::Message { .. } | Fault::Stall { .. } | Fault::AtStep { .. } => add(at, Action::Arm(fault)),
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
            fails(&mut add, at, node, Action::Disk(node, faults));
        }
        Fault::FailedWrites { node, one_in } => {
            let faults = DiskFaults { write_fails: 1_000_000 / one_in, ..DiskFaults::default() };
            fails(&mut add, at, node, Action::Disk(node, faults));
        }
        Fault::FullDisk { node } => fails(&mut add, at, node, Action::FillDisk(node)),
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
            fails(&mut add, at, node, Action::Disk(node, faults));
        }
        Fault::Rot { node, partition } | Fault::BadSector { node, partition } => {
            let is_readable = matches!(fault, Fault::Rot { .. });
            add(at, Action::Rot { node, partition, is_readable });
            add(at, Action::Operate(Operation::Read(partition)));
        }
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
            // Soon after the stop, or a later checkpoint hides the one that failed.
            add(at + 500, Action::Down(node, Crash::Process));
            add(at + 550, Action::Up(node));
            add(at + 550, Action::Disk(node, faults(starting, true)));
            // A cut that could not read is not tried again before the next start.
            add(at + 2_550, Action::Down(node, Crash::Process));
            add(at + 2_600, Action::Up(node));
        }
        // The trace says when.
        Fault::AtEvent { .. } => {}
        Fault::At { who, harm, for_ms } => add(at, Action::Aim(who, harm, for_ms)),
    }
    actions
}

/// Topics with numbers of their own: the first has that of its moment.
fn side_topics(add: &mut impl FnMut(u64, Action), at: u64, count: u64, replicas: usize, for_ms: u64) {
    for n in 0..count {
        let (number, pause) = (at + (n << 32), Duration::from_millis(for_ms));
        add(at, Action::Operate(Operation::SideTopic(number, replicas as i16, pause)));
    }
}

/// A node and the other nodes do not hear each other.
fn cut(add: &mut impl FnMut(u64, Action), at: u64, node: usize, nodes: usize, for_ms: u64) {
    for other in (1..=nodes).filter(|other| *other != node) {
        for (from, to) in [(node, other), (other, node)] {
            add(at, Action::Block(from, to));
            add(at + for_ms, Action::Unblock(from, to));
        }
    }
}

/// Nodes are cut off one by one in an order, and come back in another (FoundationDB's swizzle-clogging).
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

/// All nodes in an order that a number gives.
fn shuffled(nodes: usize, drawn: u64) -> Vec<usize> {
    let (mut left, mut drawn, mut all) = ((1..=nodes).collect::<Vec<_>>(), drawn, Vec::new());
    while !left.is_empty() {
        all.push(left.remove((drawn % left.len() as u64) as usize));
        drawn /= 7;
    }
    all
}

/// An aimed fault once its node is known.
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

/// A disk fails for a second; then an operator restarts the process.
fn fails(add: &mut impl FnMut(u64, Action), at: u64, node: usize, how: Action) {
    add(at, how);
    add(at + 1_000, Action::Down(node, Crash::Process));
    add(at + 1_050, Action::Up(node));
}
