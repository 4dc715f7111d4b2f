//! All clients of a run.

use std::sync::{Arc, atomic::AtomicBool};

use ottla_sim::World;
use parking_lot::Mutex;

use super::{
    auditor, erratic,
    group::{self, GroupHistory},
    health,
    notebook::Notebook,
    operator::Trimmed,
    producers::{Histories, histories, produce},
    queue::{Queue, supervisor::Supervisor},
    readers::{self, Readings},
    shared,
    target::Target,
    tiering,
    transactions::{self, Transactions},
};
use crate::common::{
    hosts::{auditor_name, client_name, member_name, reader_name, transactional_names},
    spec::Spec,
};

/// What the clients have sent and received.
pub(crate) struct Clients<'a> {
    world: &'a World,
    plan: &'a Spec,
    pub(crate) notebook: Notebook,
    pub(crate) queue: Option<Queue>,
    pub(crate) histories: Histories,
    pub(crate) group: GroupHistory,
    pub(crate) readings: Readings,
    pub(crate) transactions: Transactions,
    /// The offsets below which the operator has asked to delete records.
    pub(crate) trimmed: Trimmed,
}

impl<'a> Clients<'a> {
    pub(crate) fn new(world: &'a World, plan: &'a Spec) -> Clients<'a> {
        Clients {
            world,
            plan,
            notebook: Notebook::new(world),
            queue: Queue::of(plan),
            histories: histories(&plan.clients),
            group: GroupHistory::default(),
            readings: Arc::new((0..plan.readers).map(|_| Mutex::default()).collect()),
            transactions: Transactions::default(),
            trimmed: Trimmed::default(),
        }
    }

    pub(crate) fn names(&self) -> Vec<String> {
        let producers = (0..self.plan.clients.len()).map(client_name);
        let readers = (0..self.plan.readers).map(reader_name);
        let members = (0..self.plan.members.len()).map(member_name);
        let shared = self.plan.shared.iter().flat_map(shared::names).flatten();
        let others = transactional_names(self.plan)
            .into_iter()
            .chain((0..self.plan.auditors).map(auditor_name))
            .chain(shared)
            .chain(erratic::host(self.plan.erratic).map(str::to_owned))
            .chain(health::host(self.plan.health).map(str::to_owned))
            .chain(self.plan.queue.into_iter().flat_map(Supervisor::names))
            .chain(self.plan.tiering.iter().flat_map(|_| tiering::HOSTS).map(str::to_owned));
        producers.chain(readers).chain(members).chain(others).collect()
    }

    pub(crate) fn boot(&self, stop: &Arc<AtomicBool>) {
        let (world, plan, target) = (self.world, self.plan, Target::of(self.plan));
        for (at, client) in plan.clients.iter().enumerate() {
            let (env, time) = (world.boot(&client_name(at)), world.clone());
            let (histories, stop) = (self.histories.clone(), stop.clone());
            let elapsed = move || time.elapsed();
            let client = produce(env, elapsed, *client, at, target.clone(), histories, stop);
            world.spawn(&client_name(at), client);
        }
        for at in 0..plan.readers {
            let env = world.boot(&reader_name(at));
            world.spawn(&reader_name(at), readers::read(env, target.clone(), at, self.readings.clone()));
        }
        for name in (0..plan.auditors).map(auditor_name) {
            let auditor = auditor::audit(world.boot(&name), target.clone(), self.notebook.of(&name));
            world.spawn(&name, auditor);
        }
        plan.tiering.into_iter().for_each(|tiering| tiering::start(world, tiering, &target, &self.notebook));
        erratic::boot(world, plan.erratic, &target, &self.notebook);
        health::boot(world, plan.health, &target, &self.notebook);
        let queue = self.queue.as_ref();
        plan.shared
            .into_iter()
            .for_each(|shared| shared::boot(world, shared, queue, &target, &self.notebook));
        for (at, client) in transactional_names(plan).iter().enumerate() {
            let (env, stop) = (world.boot(client), stop.clone());
            let transactions = self.transactions.clone();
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

    pub(crate) fn boot_member(&self, at: usize) {
        let env = self.world.boot(&member_name(at));
        let member = group::member_of(
            env,
            &Target::of(self.plan),
            at,
            self.plan.members[at],
            self.group.clone(),
            Some(self.notebook.clone()),
        );
        self.world.spawn(&member_name(at), member);
    }
}
