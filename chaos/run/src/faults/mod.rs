//! Injects the faults of a plan, and tells the checks what each one excuses.

pub(crate) mod action;
pub(crate) mod aims;
pub(crate) mod apply;
pub(crate) mod backups;
pub(crate) mod chain;
pub(crate) mod copies;
pub(crate) mod harm;
pub(crate) mod postponed;
pub(crate) mod processes;
pub(crate) mod rot;
pub(crate) mod state;
pub(crate) mod store;
pub(crate) mod timeline;

use std::{collections::VecDeque, time::Duration};

use ottla_sim::{SimEnv, World, disk::DiskFaults, draw::Stream, net::LinkFaults};

use self::{
    action::Action,
    aims::SharedAims,
    chain::Chain,
    state::{Losses, Strikes},
    store::Store,
};
use crate::{
    checks::Checker,
    cluster::Cluster,
    common::{
        hosts::{OPERATOR, member_name, name},
        settings::links,
        spec::Spec,
    },
    workloads::clients::Clients,
};

/// The state of a run's faults.
pub(crate) struct Faults {
    /// The actions that are still to be done, by time.
    pub(crate) timeline: VecDeque<(Duration, Action)>,
    pub(crate) aims: SharedAims,
    pub(crate) chain: Chain,
    pub(crate) strikes: Strikes,
    pub(crate) store: Option<Store>,
    /// The hosts that an isolated node cannot reach, beside the brokers.
    pub(crate) other_hosts: Vec<String>,
    losses: Losses,
    operator: SimEnv,
    draws: Stream,
}

impl Faults {
    pub(crate) fn new(world: &World, plan: &Spec, other_hosts: Vec<String>) -> Faults {
        Faults {
            timeline: timeline::timeline(plan, plan.postpones),
            aims: SharedAims::new(world, plan),
            chain: Chain::new(plan),
            strikes: Strikes::default(),
            store: plan.tiering.map(|tiering| Store::new(world, tiering)),
            other_hosts,
            losses: Losses::default(),
            operator: world.boot(OPERATOR),
            draws: world.draws("image"),
        }
    }
}

/// The faults of a run, with everything that they act on.
pub(crate) struct Nemesis<'r, 'a> {
    pub(crate) world: &'a World,
    pub(crate) plan: &'a Spec,
    pub(crate) clients: &'a Clients<'a>,
    pub(crate) cluster: &'r mut Cluster<'a>,
    pub(crate) checker: &'r mut Checker<'a>,
    pub(crate) faults: &'r mut Faults,
}

impl Nemesis<'_, '_> {
    /// Notes which damage and which aimed faults are still in force.
    pub(crate) fn update_state(&mut self) {
        self.forget_repaired();
        self.cluster.outages.hindered = self.faults.aims.lock().hindered(self.world.elapsed());
    }

    /// Does what the plan has for the object store at this moment.
    pub(crate) fn advance_store(&mut self) {
        let (Some(store), Some(bucket)) = (&mut self.faults.store, &mut self.checker.tiering) else { return };
        let now = self.world.elapsed();
        store.advance(self.world);
        if let Some(key) = store.damaged_key() {
            bucket.note_damage(key);
        }
        if let Some(node) = store.faulty_node() {
            self.checker.watch.lock().excuses.store.note(node, now);
        }
        if self.cluster.outages.has_healed || now >= Duration::from_millis(bucket.plan.restore_at_ms) {
            bucket.back_up(self.world, || store.objects());
        }
    }

    /// Ends all faults, and boots every node and member that is down.
    pub(crate) async fn heal(&mut self) {
        self.world.trace("plan", format_args!("heal"));
        (self.cluster.outages.split, self.cluster.outages.has_healed) = (None, true);
        self.checker.disturb(&[]);
        self.faults.strikes.missed += self.faults.aims.lock().disarm();
        self.world.at_event(u64::MAX, |_, _| true);
        self.end_copies().await;
        self.world.set_link_faults(LinkFaults { loss: 0, ..links(self.plan) });
        self.faults.store.iter_mut().for_each(Store::heal);
        self.cluster.outages.held.clear();
        for node in 1..=self.plan.nodes {
            self.world.release(&name(node));
            self.set_disk_faults(node, DiskFaults::default());
            if !self.world.is_up(&name(node)) {
                self.cluster.boot(node);
            }
        }
        for member in 0..self.plan.members.len() {
            self.world.release(&member_name(member));
            if !self.world.is_up(&member_name(member)) {
                self.clients.boot_member(member);
            }
        }
        for ((from, to), count) in std::mem::take(&mut self.cluster.outages.blocks) {
            if 0 < count {
                self.world.block(&from, &to, false);
            }
        }
    }
}
