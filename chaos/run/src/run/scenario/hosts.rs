//! The additional nodes of a scenario: the brokers of its second cluster, and the subsystem's processes.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use ottla_broker::{Broker, Running};
use ottla_core::{config::BrokerConfig, env::Env};
use ottla_sim::{Crash, SimEnv, World};
use parking_lot::Mutex;

use super::control::{Control, ProcessMain};
use crate::{
    common::settings::config_at,
    plan::{Flush, Plan},
};

/// A process that exits is restarted after this time. If an aimed fault caused the exit, it has crashed the
/// host by then.
const RESTART_AFTER: Duration = Duration::from_millis(200);

type Served = Arc<Mutex<Option<Running<SimEnv>>>>;

#[derive(Default)]
pub(super) struct Host {
    pub(super) name: String,
    /// The host's main function. A process has none until the workload starts it.
    main: Option<ProcessMain>,
    /// The broker of a peer, while it serves.
    pub(super) served: Served,
    /// How many times the host was started.
    pub(super) incarnation: u64,
    /// How many faults hold it down, and how many pause it.
    downs: u32,
    pauses: u32,
    /// The host's process has exited or was replaced, and must be restarted.
    is_due: Arc<AtomicBool>,
}

/// The settings of a peer: those of the plan's brokers, for a cluster of voters that sync each record.
fn peer_config(plan: &Plan, id: usize) -> BrokerConfig {
    let nodes = plan.peers();
    let min_in_sync = nodes.min(2);
    let second = Plan { nodes, voters: 0, replicas: 3, min_in_sync, flush: Flush::Each, ..plan.clone() };
    config_at(&second, id, |id| plan.host(plan.nodes + id))
}

async fn serve_peer(env: SimEnv, config: BrokerConfig, served: Served) -> Result<(), String> {
    match Broker::start(env.clone(), config).await {
        Ok(running) => {
            env.trace(format_args!("serves on {:?}", running.addresses));
            *served.lock() = Some(running);
            std::future::pending::<()>().await;
        }
        Err(e) => env.trace(format_args!("did not start: {e}")),
    }
    Ok(())
}

impl Host {
    pub(super) fn new(plan: &Plan, node: usize) -> Host {
        let (mut host, id) = (Host { name: plan.host(node), ..Host::default() }, node - plan.nodes);
        if id <= plan.peers() {
            let (config, served) = (peer_config(plan, id), host.served.clone());
            host.replace(Arc::new(move |env| Box::pin(serve_peer(env, config.clone(), served.clone()))));
        }
        host
    }

    /// Makes the supervisor start `main` in place of the current process.
    pub(super) fn replace(&mut self, main: ProcessMain) {
        self.main = Some(main);
        self.is_due.store(true, Ordering::Relaxed);
    }

    /// Restarts the process if that is due and no fault keeps the host down or paused.
    pub(super) async fn supervise(&mut self, control: &Control) {
        if self.downs + self.pauses == 0 && self.is_due.load(Ordering::Relaxed) {
            self.crash(control.world(), Crash::Process).await;
            self.boot(control);
        }
    }

    pub(super) async fn down(&mut self, world: &World, how: Crash) {
        self.downs += 1;
        self.crash(world, how).await;
    }

    pub(super) fn up(&mut self, control: &Control) {
        self.downs -= 1;
        if self.downs == 0 && !control.world().is_up(&self.name) {
            self.boot(control);
        }
    }

    /// Begins or ends one pause.
    pub(super) fn pause(&mut self, world: &World, is_paused: bool) {
        self.pauses = if is_paused { self.pauses + 1 } else { self.pauses - 1 };
        if 0 < self.pauses { world.hold(&self.name) } else { world.release(&self.name) }
    }

    async fn crash(&mut self, world: &World, how: Crash) {
        // The broker is dropped only after the crash, so that dropping it has no visible effect.
        let _running = self.served.lock().take();
        if world.is_up(&self.name) {
            world.crash(&self.name, how).await;
        }
    }

    fn boot(&mut self, control: &Control) {
        let Some(main) = self.main.clone() else { return };
        let (env, name) = (control.world().boot(&self.name), self.name.clone());
        self.incarnation += 1;
        self.is_due = Arc::default();
        let (is_due, reporter) = (self.is_due.clone(), control.clone());
        control.world().spawn(&self.name, async move {
            let result = main(env.clone()).await;
            env.sleep(RESTART_AFTER).await;
            match result {
                Ok(()) => is_due.store(true, Ordering::Relaxed),
                Err(why) => reporter.fail(format!("PROCESS FAILED: {name} has ended: {why}")),
            }
        });
    }
}
