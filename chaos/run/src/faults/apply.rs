//! Applies the actions of faults.

use std::time::Duration;

use ottla_core::situations;
use ottla_sim::{Crash, disk::DiskFaults};

use super::{
    Nemesis,
    action::{Action, ClientLinks, kind},
    timeline::actions_of,
};
use crate::{
    common::hosts::{OPERATOR, member_name, name},
    excuses::DiskFault,
    journal::Fact,
    plan::{Fault, Flush, Oracle, Who},
    workloads::{
        operator::{Operation, operate},
        target::Target,
    },
};

impl Nemesis<'_, '_> {
    pub(crate) fn schedule(&mut self, at: Duration, action: Action) {
        let place = self.faults.timeline.partition_point(|(planned, _)| *planned <= at);
        self.faults.timeline.insert(place, (at, action));
    }

    /// Schedules the actions of a fault that begins at `at_ms`.
    pub(crate) fn inject(&mut self, at_ms: u64, fault: Fault) {
        self.cluster.recorder.begin_fault(Duration::from_millis(at_ms), fault);
        for (at, action) in actions_of(self.plan, at_ms, fault) {
            self.schedule(at, action);
        }
    }

    /// Notifies the trace and the checkers that an action is about to be applied.
    pub(crate) async fn announce(&mut self, action: Action) {
        let Nemesis { world, plan, .. } = *self;
        world.trace("plan", format_args!("{action:?}"));

        if let Some(nodes) = action.nodes(plan) {
            self.checker.disturb(&nodes);
        }
        if let Some((kind, is_on)) = kind(&action) {
            situations::fault(kind, is_on);
            // A clone may run only while the original node is healthy: otherwise the cluster could accept it
            // as that node with an old disk. So a new fault stops all clones.
            if is_on && !matches!(action, Action::StartCopy(_) | Action::Operate(_)) {
                self.end_copies().await;
            }
        }
    }

    pub(crate) async fn apply(&mut self, action: Action) {
        let Nemesis { world, plan, .. } = *self;
        match action {
            Action::Down(node, how) => {
                self.cluster.nodes[node].downs += 1;
                self.crash(node, how).await;
            }
            Action::Up(node) => {
                self.cluster.nodes[node].downs -= 1;
                if self.cluster.nodes[node].downs == 0 && !world.is_up(&name(node)) {
                    self.cluster.boot(node);
                }
            }
            Action::Hold(node) => {
                if world.is_up(&name(node)) {
                    self.cluster
                        .outages
                        .held_incarnations
                        .extend(self.cluster.nodes.get(node).map(|state| (node, state.incarnation)));
                } else {
                    self.miss();
                }
                self.cluster.outages.held.push(node);
                self.cluster.record(&name(node), Fact::Held(true));
                world.hold(&name(node));
            }
            Action::Release(node) => {
                if let Some(at) = self.cluster.outages.held.iter().position(|held| *held == node) {
                    self.cluster.outages.held.remove(at);
                }
                if !self.cluster.outages.held.contains(&node) {
                    self.cluster.record(&name(node), Fact::Held(false));
                    world.release(&name(node));
                }
            }
            Action::Block(from, to) => self.cluster.block(&name(from), &name(to), true),
            Action::Unblock(from, to) => self.cluster.block(&name(from), &name(to), false),
            Action::BlockClients(links) => self.block_clients(links, true),
            Action::UnblockClients(links) => self.block_clients(links, false),
            Action::Reset(node) => world.reset_connections(&name(node)),
            Action::Jump(node, by_ms) => {
                self.checker.note_clocks(self.cluster);
                self.checker.watch.lock().excuses.clocks.jump(node, by_ms, world.elapsed());
                self.checker.note_clocks(self.cluster);
                world.jump_clock(&name(node), by_ms);
            }
            // After a failed sync the broker does not trust its page cache, so the fault can lose records. It
            // is skipped unless the cluster tolerates that loss.
            Action::Disk(_, faults) | Action::FailDisk(_, faults)
                if plan.flush == Flush::PageCache && 0 < faults.sync_fails && !self.allow_data_loss() => {}
            // The broker discards a replica that it cannot read and fetches it again from the others, so the
            // same condition applies to read errors.
            Action::Disk(_, faults) | Action::FailDisk(_, faults)
                if 0 < faults.read_fails && 1 < plan.nodes && !self.allow_data_loss() => {}
            Action::Disk(node, faults) => self.set_disk_faults(node, faults),
            Action::FailDisk(node, faults) => {
                self.faults.losses.failing.insert(node, faults);
                self.set_disk_faults(node, faults);
            }
            Action::EndFailure(node) => _ = self.faults.losses.failing.remove(&node),
            Action::Corrupt(node, file, damage) => self.corrupt(node, file, damage).await,
            Action::Arm(fault) => self.faults.aims.lock().arm(world.elapsed(), fault),
            Action::Begin(event) => self.begin_event(event),
            Action::Try(fault, planned) => self.try_fault(fault, planned),
            Action::LoseDisk(node) => {
                self.cluster.nodes[node].downs += 1;
                let may_lose = self.allow_data_loss();
                let how = if may_lose || plan.flush == Flush::Each { Crash::Power } else { Crash::Process };
                self.down(node, how).await;
                if may_lose {
                    self.lose_disk(node);
                }
            }
            Action::Aim(who, harm, for_ms) => {
                let Some(node) = self.cluster.find(who) else { return self.miss() };
                // A leader that was hit becomes a follower after the election, so another role may resolve to
                // the same node.
                let now = world.elapsed();
                if self
                    .faults
                    .strikes
                    .aimed
                    .iter()
                    .any(|&(hit, by, until)| hit == node && by == harm && now < until)
                {
                    self.faults
                        .strikes
                        .missed
                        .push(format!("{who} is b{node}, which has that fault already"));
                }
                self.faults.strikes.aimed.push((node, harm, now + Duration::from_millis(for_ms)));
                self.harm(node, harm, for_ms);
            }
            Action::FillDisk(node) => {
                // Recently removed files still use disk space. If they were not counted, the disk would lack
                // its reserve.
                let used = world.used_bytes(&name(node));
                let faults = DiskFaults { capacity_bytes: used + 1_000, ..DiskFaults::default() };
                self.set_disk_faults(node, faults);
            }
            Action::SlowSyncs(node, for_ms) => {
                let until = world.elapsed() + Duration::from_millis(for_ms);
                let faults = DiskFaults { syncs_from_ns: until.as_nanos() as u64, ..DiskFaults::default() };
                self.cluster.outages.delay_syncs(node, until);
                self.set_disk_faults(node, faults);
            }
            Action::FreezeDisk(node, for_ms) => self.freeze_disk(node, for_ms),
            Action::Rot { node, partition, is_readable } => self.rot(node, partition, is_readable),
            Action::StartCopy(node) => self.start_copies(&[node]).await,
            Action::EndCopies => self.end_copies().await,
            Action::Stop(node) => self.cluster.stop(node),
            Action::SwapDisks(..) | Action::SwapBack(..) => self.swap_disks(action).await,
            Action::CopyDisks(node) => {
                self.faults.losses.copies.insert(node, world.copy_disks(&name(node)));
            }
            Action::StaleDisks(node) => {
                self.cluster.nodes[node].downs += 1;
                let copy = self.faults.losses.copies.remove(&node);
                // A node with an old disk breaks its durability guarantees. So under `Oracle::Promise`, which
                // checks them, it only loses power.
                if let (Some(copy), Oracle::Everything) = (copy, plan.oracle) {
                    self.down(node, Crash::Power).await;
                    world.put_disks(&name(node), copy);
                    self.cluster.record(&name(node), Fact::DiskLost);
                } else {
                    let softened = self.faults.strikes.softened;
                    self.crash(node, Crash::Power).await;
                    if softened == self.faults.strikes.softened {
                        self.soften();
                    }
                }
            }
            Action::MemberDown(member) => {
                self.cluster.outages.member_downs[member] += 1;
                if world.is_up(&member_name(member)) {
                    world.crash(&member_name(member), Crash::Process).await;
                }
            }
            Action::MemberUp(member) => {
                self.cluster.outages.member_downs[member] -= 1;
                if self.cluster.outages.member_downs[member] == 0 {
                    self.clients.boot_member(member);
                }
            }
            Action::MemberHold(member) => {
                self.cluster.record(&member_name(member), Fact::Held(true));
                world.hold(&member_name(member));
            }
            Action::MemberRelease(member) => {
                self.cluster.record(&member_name(member), Fact::Held(false));
                world.release(&member_name(member));
            }
            Action::MemberReset(member) => world.reset_connections(&member_name(member)),
            Action::Damage(node, next) => {
                let may_damage = self.allow_data_loss();
                for node in [next, node] {
                    self.cluster.nodes[node].downs += 1;
                    self.down(node, Crash::Process).await;
                }
                if may_damage {
                    self.damage(node);
                }
            }
            Action::SplitVote(for_ms) => self.split_vote(for_ms).await,
            // Removing a voter while another voter's disk is lost may leave no majority.
            Action::Operate(Operation::RemoveVoter(_)) if self.is_any_voter_lost() || self.has_damage() => {
                self.soften()
            }
            Action::Operate(operation) => {
                if matches!(operation, Operation::RemoveVoter(_)) {
                    self.faults.losses.removal_at = Some(world.elapsed());
                }
                let (env, trimmed, notebook) = (
                    self.faults.operator.clone(),
                    self.clients.trimmed.clone(),
                    self.clients.notebook.clone(),
                );
                let confirmed = move |took, effect| notebook.confirmed(took, effect);
                let to = Target::of(plan);
                world.spawn(
                    OPERATOR,
                    operate(env, to.client_config(), to.tiering, operation, trimmed, confirmed),
                );
            }
        }
    }

    fn freeze_disk(&mut self, node: usize, for_ms: u64) {
        let node = if node == 0 { self.cluster.find(Who::Controller) } else { Some(node) };
        let Some(node) = node else { return self.miss() };
        let until = self.world.elapsed() + Duration::from_millis(for_ms);
        let until_ns = until.as_nanos() as u64;
        let outages = &mut self.cluster.outages;
        outages.delay_syncs(node, until);
        outages.freezes_end = outages.freezes_end.max(until);
        let faults =
            DiskFaults { syncs_from_ns: until_ns, blocks_until_ns: until_ns, ..DiskFaults::default() };
        self.set_disk_faults(node, faults);
    }

    /// Sets the faults of a node's disk, and records which checks they relax.
    pub(crate) fn set_disk_faults(&self, node: usize, faults: DiskFaults) {
        self.world.set_disk_faults(&name(node), faults);
        let ailments = self.checker.watch.lock().excuses.disks.set_faults(node, faults);
        for ailment in ailments {
            let words = match ailment {
                DiskFault::FailedWrites | DiskFault::FailedReads => "has a disk that returns errors",
                DiskFault::FullDisk => "has a full disk",
                DiskFault::HungDisk => "has a disk that completes no sync",
            };
            self.cluster.record(&name(node), Fact::Struck(words.to_owned()));
        }
    }

    fn block_clients(&mut self, links: ClientLinks, is_blocked: bool) {
        let host = self.plan.host(links.node);
        for client in self.faults.other_hosts.iter().filter(|other| **other != host) {
            if links.outward {
                self.cluster.block(&host, client, is_blocked);
            }
            if links.inward {
                self.cluster.block(client, &host, is_blocked);
            }
        }
    }
}
