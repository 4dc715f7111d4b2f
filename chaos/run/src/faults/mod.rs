//! Injects the faults of a plan, and notifies the checkers of what each fault excuses.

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
pub(crate) mod script;
pub(crate) mod state;
pub(crate) mod store;
pub(crate) mod timeline;

use std::{collections::VecDeque, time::Duration};

use ottla_sim::{SimEnv, World, disk::DiskFaults, draw::Stream, net::LinkFaults};

use self::{
    action::Action,
    aims::SharedAims,
    chain::Chain,
    script::Script,
    state::{Losses, Strikes},
    store::Store,
};
use crate::{
    checks::Checker,
    cluster::{Cluster, recorder::Recorder},
    common::{
        hosts::{OPERATOR, member_name, name},
        settings::links,
        spec::Spec,
    },
    plan::{Event, Who},
    workloads::clients::Clients,
};

/// The state of a run's faults.
pub(crate) struct Faults {
    /// The pending actions, in time order.
    pub(crate) timeline: VecDeque<(Duration, Action)>,
    script: Script,
    pub(crate) aims: SharedAims,
    pub(crate) chain: Chain,
    pub(crate) strikes: Strikes,
    pub(crate) store: Option<Store>,
    /// The hosts other than brokers that an isolated node cannot reach.
    pub(crate) other_hosts: Vec<String>,
    losses: Losses,
    operator: SimEnv,
    draws: Stream,
}

impl Faults {
    pub(crate) fn new(world: &World, plan: &Spec, other_hosts: Vec<String>, recorder: &Recorder) -> Faults {
        let is_scripted = plan.is_scripted();
        let is_timed = |event: &&Event| !(is_scripted || plan.postpones && timeline::may_wait(event.fault));
        for event in plan.events.iter().filter(is_timed) {
            recorder.begin_fault(Duration::from_millis(event.at_ms), event.fault);
        }
        Faults {
            timeline: if is_scripted { VecDeque::new() } else { timeline::timeline(plan, plan.postpones) },
            script: Script::new(if is_scripted { &plan.events } else { &[] }),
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

    /// Describes the faults that have found no target.
    pub(crate) fn missed(&self) -> Vec<String> {
        let trap =
            self.strikes.is_event_fault_armed.then(|| "the run ends before the event of AtEvent".to_owned());
        self.strikes.missed.iter().cloned().chain(trap).collect()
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
    /// Updates which corruption and which aimed faults are still active.
    pub(crate) fn update_state(&mut self) {
        self.forget_repaired();
        let first = self.faults.aims.lock().first_controller;
        if first.is_some() && self.cluster.find(Who::Controller).is_some() {
            self.faults.aims.lock().first_controller = None;
        }
        self.cluster.outages.disrupted = self.faults.aims.lock().disrupted(self.world.elapsed());
    }

    /// Applies the object store faults that are due, and backs up the bucket when the plan says so.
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
        self.faults.strikes.missed.extend(self.faults.aims.lock().disarm());
        self.faults.strikes.missed.extend(self.faults.script.end());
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
