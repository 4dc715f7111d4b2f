//! The checks of a run. They read the cluster and the clients' histories, and change neither.

pub(crate) mod bucket;
pub(crate) mod catch_up;
pub(crate) mod changes;
pub(crate) mod comparison;
pub(crate) mod deadlines;
pub(crate) mod decisions;
pub(crate) mod ending;
pub(crate) mod excused;
pub(crate) mod exposures;
pub(crate) mod fencing;
pub(crate) mod frozen;
pub(crate) mod health;
pub(crate) mod images;
pub(crate) mod invariants;
pub(crate) mod journals;
pub(crate) mod model;
pub(crate) mod position;
pub(crate) mod probes;
pub(crate) mod queue;
pub(crate) mod remains;
pub(crate) mod retained;
pub(crate) mod scope;
pub(crate) mod service;
pub(crate) mod serving;
pub(crate) mod share_state;
pub(crate) mod steady;
pub(crate) mod units;
pub(crate) mod watch;
pub(crate) mod writes;

use ottla_chaos_check::{Subject, Violation};
use ottla_core::types::NodeId;
use ottla_sim::{World, draw::Stream};

use self::{
    bucket::BucketChecks,
    changes::Changes,
    deadlines::Deadlines,
    exposures::Exposures,
    fencing::Fencings,
    invariants::Invariants,
    model::{Context, Models},
    probes::Probe,
    queue::QueueChecks,
    service::Service,
    watch::SharedWatch,
};
use crate::{
    cluster::{Cluster, view::ClusterView},
    common::{hosts::copy_name, settings::config, spec::Spec, spent::Spent},
    plan::Oracle,
    workloads::clients::Clients,
};

/// The periodic and final checks of a run.
pub(crate) struct Checker<'a> {
    world: &'a World,
    plan: &'a Spec,
    clients: &'a Clients<'a>,
    pub(crate) watch: SharedWatch,
    pub(crate) invariants: Invariants,
    pub(crate) models: Models,
    pub(crate) queue: Option<QueueChecks>,
    pub(crate) tiering: Option<BucketChecks>,
    service: Service,
    deadlines: Deadlines,
    exposures: Exposures,
    fencings: Fencings,
    changes: Changes,
    pub(crate) meter: excused::Meter,
    /// The number of events at the last check of the nodes.
    checked_events: u64,
    /// The first violation that a recovered image showed.
    pub(crate) found: Option<Violation>,
    image_random: Stream,
    pub(crate) spent: Spent,
}

impl<'a> Checker<'a> {
    pub(crate) fn new(
        world: &'a World,
        plan: &'a Spec,
        clients: &'a Clients<'a>,
        watch: SharedWatch,
    ) -> Checker<'a> {
        Checker {
            world,
            plan,
            clients,
            watch,
            invariants: Invariants::new(plan.changes_cleanup()),
            models: Models::new(config(plan, 1)),
            queue: QueueChecks::of(plan, clients.queue.clone()),
            tiering: BucketChecks::of(world, plan),
            service: Service::default(),
            deadlines: Deadlines::new(plan),
            exposures: Exposures::default(),
            fencings: Fencings::new(plan),
            changes: Changes::default(),
            meter: excused::Meter::default(),
            checked_events: 0,
            found: None,
            image_random: world.draws("recovery"),
            spent: Spent::default(),
        }
    }

    /// Runs the periodic checks.
    pub(crate) fn check_cluster(&mut self, cluster: &Cluster<'_>) -> Result<(), Violation> {
        self.watch.lock().excuses.advance(self.world.elapsed());
        self.observe_outcomes(cluster);
        self.note_clocks(cluster);
        self.measure_excuses(cluster);
        self.check_copies(cluster)?;
        self.fencings.check(self.world.elapsed(), cluster)?;
        // Without an event, no node has sent or written anything.
        let events = self.world.trace_hash().1;
        if std::mem::replace(&mut self.checked_events, events) != events {
            self.check_nodes(cluster)?;
        }
        if !self.watch.lock().scope.is_off {
            self.check_deadlines(cluster);
        }
        self.check_frozen_disk(cluster)?;
        self.check_service(cluster)
    }

    /// Checks the nodes that serve against each other and against the models.
    fn check_nodes(&mut self, cluster: &Cluster<'_>) -> Result<(), Violation> {
        let (world, plan) = (self.world, self.plan);
        // Invariants need not hold under faults that the configuration does not cover.
        let is_checked = plan.oracle == Oracle::Promise;
        if !is_checked && !cluster.recorder.is_on() && self.queue.is_none() {
            return Ok(());
        }
        let guards: Vec<_> = cluster.nodes.iter().map(|node| node.served.lock()).collect();
        let up: Vec<_> = guards
            .iter()
            .enumerate()
            .filter_map(|(node, running)| Some((node, cluster.nodes[node].incarnation, running.as_ref()?)))
            .collect();

        if self.watch.lock().scope.is_off {
            return Ok(());
        }
        let mut look = ClusterView::at(&up);
        self.changes.note(world.elapsed(), &look, &cluster.recorder, &mut self.watch.lock().probes);
        self.queue.iter_mut().for_each(|queue| queue.observe(world.elapsed(), &look));
        if !is_checked {
            return Ok(());
        }
        self.watch.lock().scope.leave_out(&mut look.replicas);
        self.watch.lock().decision_checks().check_leaders(world, &look);
        let watch = &mut *self.watch.lock();
        up.iter().for_each(|(node, ..)| watch.excuses.disks.replaced(*node, ""));
        self.invariants.check(&look, &watch.excuses.elections)?;
        if plan.health.every_ms > 0 {
            self.exposures.observe(world, &look);
        }
        let passed = self.clients.notebook.notes().health_passed.take();
        if let Some(asked) = passed {
            watch.probes.reach(Probe::HealthPassed, world.elapsed());
            self.exposures.check_passed(asked)?;
        }
        let mut context = Context { world, plan, look: &look, watch, trimmed: &self.clients.trimmed };
        self.tiering.iter_mut().try_for_each(|tiering| tiering.check(&mut context))?;
        self.models.check(&mut context, &mut self.clients.notebook.notes())?;
        self.queue
            .iter_mut()
            .for_each(|queue| queue.classify(world, &look, &self.models, &mut watch.share_state));
        watch.errors.unexpected.take().map_or(Ok(()), Err)
    }

    /// APART: a second process with a clone of a node's disk never replaces that node's address in the
    /// metadata.
    pub(crate) fn check_copies(&self, cluster: &Cluster<'_>) -> Result<(), Violation> {
        if cluster.outages.copied.is_empty() {
            return Ok(());
        }
        let views = cluster.quorum();
        let Some((_, newest)) = views.iter().max_by_key(|(_, view)| view.replayed) else { return Ok(()) };
        for &node in &cluster.outages.copied {
            let Some(broker) = newest.image.broker(NodeId(node as i32)) else { continue };
            if let Some(at) = broker.endpoints.iter().find(|endpoint| endpoint.host == copy_name(node)) {
                return Err(Violation::new(format!(
                    "APART: a copy of node {node} took its place in the cluster, at {}:{}",
                    at.host, at.port
                ))
                .about(Subject::Broker(node as i32)));
            }
        }
        Ok(())
    }
}
