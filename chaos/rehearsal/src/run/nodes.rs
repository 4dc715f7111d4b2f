//! The simulated nodes of a plan. They run the production broker.

use std::{collections::BTreeMap, mem, sync::Arc, time::Duration};

use ottla_broker::{Running, inspect::QuorumView};
use ottla_chaos_run::{start_broker, stop_broker};
use ottla_core::{collect::CollectTree, config::BrokerConfig, controller::Image, env::Env};
use ottla_sim::{Crash, SimEnv, World};
use parking_lot::Mutex;

use crate::plan::{Node, Plan};

/// How often a condition is checked.
const STEP: Duration = Duration::from_millis(100);

enum Process {
    /// It is down, starting or stopping.
    Absent,
    Serving(Box<Running<SimEnv>>),
    /// It has finished a controlled shutdown.
    Stopped,
    /// It has refused to start.
    Refused,
}

pub(super) struct Nodes<'a> {
    world: &'a World,
    plan: &'a Plan,
    processes: BTreeMap<i32, Arc<Mutex<Process>>>,
    /// Whether the replicas have left the in-sync sets. A lagging node then starts without replication.
    pub(super) are_lagging: bool,
}

pub(super) fn name(id: i32) -> String {
    format!("b{id}")
}

pub(super) fn address(id: i32) -> String {
    format!("b{id}:9092")
}

impl<'a> Nodes<'a> {
    pub(super) fn new(world: &'a World, plan: &'a Plan) -> Nodes<'a> {
        let processes = plan.nodes.iter().map(|node| (node.id, Arc::new(Mutex::new(Process::Absent))));
        Nodes { world, plan, processes: processes.collect_tree(), are_lagging: false }
    }

    fn config(&self, node: &Node) -> BrokerConfig {
        let (plan, host) = (self.plan, name(node.id));
        let voters = plan.nodes.iter().filter(|node| node.roles.is_voter());
        let voters: Vec<String> = voters.map(|node| format!("{}@{}:9093", node.id, name(node.id))).collect();
        let (mut roles, mut listeners, mut settings) = (Vec::new(), Vec::new(), Vec::new());
        if node.roles.is_broker() {
            roles.push("broker");
            listeners.push(format!("PLAINTEXT://{host}:9092"));
        }
        if node.roles.is_broker() && plan.nodes.iter().any(|node| node.state.is_lagging()) {
            // Followers look for their leader at the listener that they use themselves. This one is advertised on a closed
            // port, so a broker that uses it replicates nothing, and is healthy otherwise.
            listeners.push(format!("CLOSED://{host}:9094"));
            let own = if self.are_lagging && node.state.is_lagging() { "CLOSED" } else { "PLAINTEXT" };
            let protocols = "PLAINTEXT:PLAINTEXT,CLOSED:PLAINTEXT,CONTROLLER:PLAINTEXT";
            settings.extend([
                ("advertised.listeners", format!("PLAINTEXT://{host}:9092,CLOSED://{host}:9095")),
                ("listener.security.protocol.map", protocols.to_owned()),
                ("inter.broker.listener.name", own.to_owned()),
            ]);
        }
        if node.roles.is_voter() {
            roles.push("controller");
            listeners.push(format!("CONTROLLER://{host}:9093"));
            settings.push(("controller.quorum.auto.join.enable", "true".to_owned()));
        }
        settings.extend([
            ("node.id", node.id.to_string()),
            ("process.roles", roles.join(",")),
            ("listeners", listeners.join(",")),
            ("controller.quorum.voters", voters.join(",")),
            ("broker.session.timeout.ms", plan.session_ms.to_string()),
            ("broker.heartbeat.interval.ms", (plan.session_ms / 4).min(2_000).to_string()),
            ("log.dirs", "data".to_owned()),
            ("ottla.http.listener", String::new()),
            ("auto.create.topics.enable", "false".to_owned()),
            ("auto.leader.rebalance.enable", "false".to_owned()),
            // A checkpoint syncs the logs. One just before the fault would hide a loss.
            ("log.flush.offset.checkpoint.interval.ms", "3600000".to_owned()),
        ]);
        let mut config = BrokerConfig::default();
        for (name, value) in settings {
            config.set(name, &value).expect("the setting is valid");
        }
        config
    }

    /// Starts a node, unless it is up.
    pub(super) fn boot(&self, node: &Node) {
        let name = name(node.id);
        if self.world.is_up(&name) {
            return;
        }
        let (env, config, process) =
            (self.world.boot(&name), self.config(node), self.processes[&node.id].clone());
        self.world.spawn(&name, async move {
            match start_broker(env.clone(), config).await {
                Ok(running) => *process.lock() = Process::Serving(Box::new(running)),
                Err(error) => {
                    env.trace(format_args!("did not start: {error}"));
                    env.sleep(Duration::from_secs(1)).await;
                    *process.lock() = Process::Refused;
                }
            }
        });
    }

    /// Takes a node down. One that is down can still lose its page cache.
    pub(super) async fn crash(&self, id: i32, how: Crash) {
        let process = mem::replace(&mut *self.processes[&id].lock(), Process::Absent);
        if how == Crash::Power || self.world.is_up(&name(id)) {
            self.world.crash(&name(id), how).await;
        }
        drop(process);
    }

    /// Begins a controlled shutdown.
    pub(super) fn stop(&self, id: i32) {
        let process = self.processes[&id].clone();
        let taken = mem::replace(&mut *process.lock(), Process::Absent);
        if let Process::Serving(running) = taken {
            self.world.spawn(&name(id), async move {
                stop_broker(*running).await;
                *process.lock() = Process::Stopped;
            });
        }
    }

    /// Inspects a node, if it is serving.
    pub(super) fn inspect<T>(&self, id: i32, look: impl FnOnce(&Running<SimEnv>) -> T) -> Option<T> {
        match &*self.processes[&id].lock() {
            Process::Serving(running) => Some(look(running)),
            Process::Absent | Process::Stopped | Process::Refused => None,
        }
    }

    /// The quorum as the serving nodes among `included` see it.
    pub(super) fn views(&self, included: impl Fn(&Node) -> bool) -> Vec<QuorumView> {
        let nodes = self.plan.nodes.iter().filter(|node| included(node));
        nodes.filter_map(|node| self.inspect(node.id, Running::quorum)).collect()
    }

    /// The metadata of the active controller, if there is one.
    pub(super) fn image(&self) -> Option<Arc<Image>> {
        let controllers = self.views(|_| true).into_iter().filter(|view| view.controls.is_some());
        controllers.max_by_key(|view| view.controls).map(|view| view.image)
    }

    /// Whether these nodes serve, and the brokers among them are active in their present incarnation.
    pub(super) fn are_serving(&self, included: impl Fn(&Node) -> bool) -> bool {
        let Some(image) = self.image() else { return false };
        self.plan.nodes.iter().filter(|node| included(node)).all(|node| {
            let Some(epoch) = self.inspect(node.id, Running::broker_epoch) else { return false };
            let mut brokers = image.brokers();
            !node.roles.is_broker()
                || brokers.any(|b| b.node.0 == node.id && b.is_active() && b.epoch.0 == epoch)
        })
    }

    /// Lets time pass until a condition holds, and returns whether it did `within` the limit. Meanwhile it does what a
    /// supervisor would.
    pub(super) async fn wait(&self, within: Duration, holds: impl Fn() -> bool) -> bool {
        let deadline = self.world.elapsed() + within;
        while !holds() {
            if deadline <= self.world.elapsed() {
                return false;
            }
            self.world.sleep(STEP).await;
            for node in &self.plan.nodes {
                let (has_stopped, has_refused) = {
                    let process = self.processes[&node.id].lock();
                    (matches!(*process, Process::Stopped), matches!(*process, Process::Refused))
                };
                if has_stopped || has_refused {
                    self.crash(node.id, Crash::Process).await;
                }
                if has_refused {
                    self.boot(node);
                }
            }
        }
        true
    }

    /// Lets time pass.
    pub(super) async fn idle(&self, time: Duration) {
        self.wait(time, || false).await;
    }
}
