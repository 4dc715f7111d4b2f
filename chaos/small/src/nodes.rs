//! The brokers' processes. Each has a supervisor, which ends its faults and starts it again.

use std::{cell::Cell, sync::Arc, time::Duration};

use futures_util::future::join_all;
use ottla_broker::{
    Running,
    inspect::{QuorumView, ReplicaState},
};
use ottla_chaos_run::{start_broker, stop_broker};
use ottla_core::{controller::Image, env::Env, types::PartitionIndex};
use ottla_sim::{Crash, SimEnv, World};
use parking_lot::Mutex;
use tokio::sync::mpsc::UnboundedReceiver;

use crate::{
    harms::{Event, set_isolated, working_disk},
    history::Harm,
    monitor::Monitor,
    shape::{Shape, TOPIC, host, pick},
};

#[derive(Default)]
struct Process {
    served: Arc<Mutex<Option<Running<SimEnv>>>>,
    incarnation: Cell<u64>,
    is_wanted: Cell<bool>,
}

pub(crate) struct Nodes<'a> {
    world: &'a World,
    shape: &'a Shape,
    monitor: &'a Arc<Monitor>,
    /// From node 1 on.
    processes: Vec<Process>,
}

impl<'a> Nodes<'a> {
    pub(crate) fn new(world: &'a World, shape: &'a Shape, monitor: &'a Arc<Monitor>) -> Nodes<'a> {
        world.set_cores(shape.cores);
        if shape.lacks_descriptors {
            world.limit_descriptors(1);
        }
        if shape.has_cold_reads {
            world.enable_cold_reads();
        }
        Nodes { world, shape, monitor, processes: (0..shape.nodes).map(|_| Process::default()).collect() }
    }

    pub(crate) fn start(&self, node: usize) {
        self.processes[node - 1].is_wanted.set(true);
        self.monitor.notify(node, Event::Start);
    }

    pub(crate) fn begin_stop(&self, node: usize, crash: Option<Crash>) {
        self.processes[node - 1].is_wanted.set(false);
        self.monitor.notify(node, Event::Stop(crash));
    }

    /// The nodes that the script has not stopped.
    pub(crate) fn wanted(&self) -> Vec<usize> {
        (1..=self.shape.nodes).filter(|node| self.processes[node - 1].is_wanted.get()).collect()
    }

    /// `None` unless the node serves.
    pub(crate) fn view(&self, node: usize) -> Option<QuorumView> {
        self.processes[node - 1].served.lock().as_ref().map(Running::quorum)
    }

    /// The newest metadata of the nodes that serve.
    pub(crate) fn image(&self) -> Arc<Image> {
        let views = (1..=self.shape.nodes).filter_map(|node| self.view(node));
        views.max_by_key(|view| view.replayed).map(|view| view.image).unwrap_or_default()
    }

    /// The state of a node's replica of the topic, with its local start, unless it is offline.
    pub(crate) fn replica(&self, node: usize, index: i32) -> Option<(ReplicaState, i64)> {
        let served = self.processes[node - 1].served.lock();
        let running = served.as_ref()?;
        let (id, index) = (running.quorum().image.topic(TOPIC)?.id, PartitionIndex(index));
        Some((running.replica(id, index)?, running.local_start(id, index)?.0))
    }

    pub(crate) async fn supervise(&self, receivers: Vec<UnboundedReceiver<Event>>) {
        let supervise = async |(node, mut events): (usize, UnboundedReceiver<Event>)| {
            let mut draw = self.world.draws("supervisor");
            while let Some(event) = events.recv().await {
                let long_ms = if self.shape.is_replicated() { 1_200 } else { 300 };
                self.handle(node, event, Duration::from_millis(pick(&mut draw, &[1, 10, 50, long_ms]))).await;
                if self.processes[node - 1].is_wanted.get() && !self.world.is_up(&host(node)) {
                    self.boot(node);
                }
                self.monitor.lock().pending_events -= 1;
            }
        };
        join_all((1..).zip(receivers).map(supervise)).await;
    }

    async fn handle(&self, node: usize, event: Event, time: Duration) {
        let (world, host, process) = (self.world, host(node), &self.processes[node - 1]);
        match event {
            Event::Start => {}
            Event::Stopped(of) | Event::Refused(of, _) if of != process.incarnation.get() => {}
            Event::Stopped(_) => self.crash(node, Crash::Process).await,
            Event::Refused(_, why) => {
                if !self.monitor.lock().faulty.contains(&node) {
                    let violation = format!("RECOVERY-1: node {node} does not start: {why}");
                    self.monitor.lock().violation.get_or_insert(violation);
                }
                self.crash(node, Crash::Process).await;
            }
            Event::Stop(crash) => {
                let running = process.served.lock().take_if(|_| crash.is_none());
                let Some(running) = running else {
                    return self.crash(node, crash.unwrap_or(Crash::Process)).await;
                };
                let (monitor, incarnation) = (self.monitor.clone(), process.incarnation.get());
                world.spawn(&host, async move {
                    stop_broker(running).await;
                    monitor.notify(node, Event::Stopped(incarnation));
                });
            }
            Event::Struck(harm @ (Harm::Process | Harm::Power)) => {
                self.crash(node, if harm == Harm::Power { Crash::Power } else { Crash::Process }).await;
                world.sleep(time).await;
            }
            Event::Struck(harm) => {
                world.sleep(time).await;
                world.set_disk_faults(&host, working_disk());
                let has_ended = process.served.lock().as_ref().is_some_and(Running::has_lost_metadata);
                match harm {
                    Harm::Pause => world.release(&host),
                    Harm::Isolate => set_isolated(world, &host, false),
                    Harm::FullDisk | Harm::SpaceTaken if !has_ended => {}
                    _ => self.crash(node, Crash::Process).await,
                }
            }
        }
    }

    async fn crash(&self, node: usize, how: Crash) {
        let process = &self.processes[node - 1];
        process.served.lock().take();
        process.incarnation.update(|incarnation| incarnation + 1);
        if how == Crash::Power {
            let mut seen = self.monitor.lock();
            if self.shape.brokers.contains(&node) {
                seen.with_broken_connection.extend(self.shape.brokers.clone().filter(|other| *other != node));
            } else {
                seen.controller_lost_at = Some(self.world.elapsed());
            }
        }
        self.world.crash(&host(node), how).await;
        self.monitor.lock().faulty.remove(&node);
        self.monitor.lock().with_broken_connection.remove(&node);
    }

    fn boot(&self, node: usize) {
        let (host, process) = (host(node), &self.processes[node - 1]);
        let env = self.world.boot(&host);
        for dir in self.shape.dirs {
            env.open_disk(dir).expect("the node is up");
        }
        self.world.set_disk_faults(&host, working_disk());
        let (served, incarnation) = (process.served.clone(), process.incarnation.get());
        let (monitor, config) = (self.monitor.clone(), self.shape.config(node));
        self.world.spawn(&host, async move {
            match start_broker(env, config).await {
                Ok(running) => *served.lock() = Some(running),
                Err(why) => monitor.notify(node, Event::Refused(incarnation, why.to_string())),
            }
        });
    }
}
