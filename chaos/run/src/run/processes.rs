//! Starts and stops the processes of a run: its brokers and its clients.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use ottla_broker::{Broker, Running};
use ottla_core::env::Env;
use ottla_sim::Crash;
use tokio_util::sync::CancellationToken;

use super::{
    Run, auditor_name, client_name, member_name, name, reader_name, settings::config, spent,
    tiering::TieringRun, transactional_names,
};
use crate::{
    NO_PANIC, auditor, group,
    journal::Fact,
    readers, shared, transactions,
    workload::{Target, produce},
};

/// How long a supervisor waits before it starts a process again whose disk has failed: faults of disks go on for a second.
const RESTART_AFTER: Duration = Duration::from_secs(2);

impl Run<'_> {
    pub(super) fn clients(&self) -> Vec<String> {
        let producers = (0..self.plan.clients.len()).map(client_name);
        let readers = (0..self.plan.readers).map(reader_name);
        let members = (0..self.plan.members.len()).map(member_name);
        let shared = self.plan.shared.iter().flat_map(shared::names).flatten();
        let others = transactional_names(self.plan)
            .into_iter()
            .chain((0..self.plan.auditors).map(auditor_name))
            .chain(shared)
            .chain(self.queue.iter().flat_map(|queue| queue.supervisor.names()))
            .chain(self.tiering.iter().flat_map(TieringRun::names));
        producers.chain(readers).chain(members).chain(others).collect()
    }

    /// A supervisor starts processes again that have ended.
    pub(super) async fn start_again(&mut self) {
        for node in 1..=self.plan.nodes {
            let has_lost = self.nodes[node]
                .served
                .lock()
                .expect(NO_PANIC)
                .as_ref()
                .is_some_and(Running::has_lost_metadata);
            let since = self.nodes[node].ended.unwrap_or(self.world.elapsed());
            self.nodes[node].ended = has_lost.then_some(since);
            // A disk that fails for a moment is not mended by the start.
            let is_due = has_lost && RESTART_AFTER <= self.world.elapsed() - since;
            if is_due {
                self.nodes[node].refused.store(true, Ordering::Relaxed);
            }
            if self.nodes[node].refused.swap(false, Ordering::Relaxed) && self.world.is_up(&name(node)) {
                self.world.remark(&name(node), format_args!("supervisor: starts the ended process again"));
                self.down(node, Crash::Process).await;
                self.replace_if_refused(node);
                self.boot(node);
            }
        }
    }

    pub(super) fn boot(&mut self, node: usize) {
        let env = self.world.boot(&name(node));
        self.nodes[node].incarnation += 1;
        let (config, served) = (config(self.plan, node), self.nodes[node].served.clone());
        self.nodes[node].refused = Arc::default();
        let refused = self.nodes[node].refused.clone();
        self.nodes[node].starting = CancellationToken::new();
        let (told, recorder) = (self.nodes[node].starting.clone(), self.recorder.clone());
        self.world.spawn(&name(node), async move {
            match Broker::start_unless(env.clone(), config, &told).await {
                Ok(Some(running)) => {
                    env.trace(format_args!("serves on {:?}", running.addresses));
                    recorder.record(env.world().elapsed(), &name(node), || Fact::Serves);
                    *served.lock().expect(NO_PANIC) = Some(running);
                }
                Ok(None) => env.trace(format_args!("stops before it serves")),
                Err(e) => {
                    env.trace(format_args!("did not start: {e}"));
                    recorder.record(env.world().elapsed(), &name(node), || Fact::Refused(e.to_string()));
                    env.sleep(Duration::from_millis(200)).await;
                    refused.store(true, Ordering::Relaxed);
                }
            }
            // The node serves until it goes down.
            std::future::pending::<()>().await;
        });
    }

    pub(super) fn boot_clients(&self, stop: &Arc<AtomicBool>) {
        let (world, plan, target) = (self.world, self.plan, Target::of(self.plan));
        for (at, client) in plan.clients.iter().enumerate() {
            let (env, time) = (world.boot(&client_name(at)), world.clone());
            let (histories, stop) = (self.clients.histories.clone(), stop.clone());
            let elapsed = move || time.elapsed();
            let client = produce(env, elapsed, *client, at, target.clone(), histories, stop);
            world.spawn(&client_name(at), client);
        }
        for at in 0..plan.readers {
            let env = world.boot(&reader_name(at));
            world.spawn(
                &reader_name(at),
                readers::read(env, target.clone(), at, self.clients.readings.clone()),
            );
        }
        for name in (0..plan.auditors).map(auditor_name) {
            let auditor = auditor::audit(world.boot(&name), target.clone(), self.notebook.of(&name));
            world.spawn(&name, auditor);
        }
        self.tiering.iter().for_each(|tiering| tiering.start(world, &target, &self.notebook));
        let queue = self.queue.as_ref().map(|run| &run.queue);
        plan.shared
            .into_iter()
            .for_each(|shared| shared::boot(world, shared, queue, &target, &self.notebook));
        for (at, client) in transactional_names(plan).iter().enumerate() {
            let (env, stop) = (world.boot(client), stop.clone());
            let transactions = self.clients.transactions.clone();
            if at < plan.transactional {
                world.spawn(client, transactions::write(env, target.clone(), at, transactions, stop));
            } else if at < plan.writers() {
                let renews = plan.transactional < at;
                world.spawn(
                    client,
                    transactions::zombie::write(env, target.clone(), at, renews, transactions, stop),
                );
            } else {
                world.spawn(client, transactions::copy(env, target.clone(), Some(stop)));
            }
        }
    }

    pub(super) fn boot_member(&self, at: usize) {
        let env = self.world.boot(&member_name(at));
        let member = group::member_of(
            env,
            &Target::of(self.plan),
            at,
            self.plan.members[at],
            self.clients.group.clone(),
            Some(self.notebook.clone()),
        );
        self.world.spawn(&member_name(at), member);
    }

    pub(super) async fn down(&mut self, node: usize, how: Crash) {
        if how == Crash::Power {
            let before = spent::now();
            self.recover_images(node).await;
            self.stats.spent.images += spent::now() - before;
        }
        let running = self.nodes[node].served.lock().expect(NO_PANIC).take();
        if let Some(running) = &running {
            self.stats.groups += running.group_stats();
        }
        if self.world.is_up(&name(node)) {
            self.world.crash(&name(node), how).await;
        }
        self.damage_journal_block(node);
        self.monitor.watch().errors.restarted(node);
        self.set_disk_faults(node, self.losses.failing.get(&node).copied().unwrap_or_default());
    }
}
