//! The fault loop of the scenarios that do not run as plans yet.

use std::{panic, pin::Pin, time::Duration};

use ottla_client::{Client, ClientConfig, Security};
use ottla_core::config::BrokerConfig;
use ottla_sim::{Crash, SimEnv, World};

use crate::{Counts, Outcome};

pub(crate) type Run = Pin<Box<dyn Future<Output = Result<Counts, String>>>>;
type Main = Box<dyn Fn(SimEnv) -> Pin<Box<dyn Future<Output = ()> + Send>>>;

/// The processes that faults may strike.
pub(crate) struct Processes {
    world: World,
    all: Vec<(String, Main)>,
}

/// The configuration of the node `{prefix}{id}` in a cluster of three. Sessions are short and snapshots frequent.
pub(crate) fn broker_config(prefix: &str, id: usize, more: &[(&str, &str)]) -> BrokerConfig {
    let mut config = BrokerConfig::default();
    for (name, value) in [
        ("node.id", &*id.to_string()),
        ("controller.quorum.voters", &format!("1@{prefix}1:9093,2@{prefix}2:9093,3@{prefix}3:9093")),
        ("listeners", &format!("PLAINTEXT://{prefix}{id}:9092,CONTROLLER://{prefix}{id}:9093")),
        ("log.dirs", "data"),
        ("ottla.http.listener", ""),
        ("auto.create.topics.enable", "false"),
        ("default.replication.factor", "3"),
        ("min.insync.replicas", "2"),
        ("offsets.topic.num.partitions", "1"),
        ("transaction.state.log.num.partitions", "1"),
        ("broker.session.timeout.ms", "2000"),
        ("broker.heartbeat.interval.ms", "500"),
        ("metadata.log.max.record.bytes.between.snapshots", "2000"),
    ]
    .iter()
    .chain(more)
    {
        config.set(name, value).expect("the setting is valid");
    }
    config
}

/// A client of the cluster whose nodes begin with `prefix`.
pub(crate) fn client(env: &SimEnv, prefix: &str, security: Security) -> Client<SimEnv> {
    client_of_nodes(env, prefix, 3, security)
}

/// The same for a cluster of `size` nodes.
pub(crate) fn client_of_nodes(env: &SimEnv, prefix: &str, size: usize, security: Security) -> Client<SimEnv> {
    let config =
        ClientConfig::new(&Vec::from_iter((1..=size).map(|id| format!("{prefix}{id}:9092"))).join(","));
    Client::secured(env.clone(), ClientConfig { request_timeout: Duration::from_secs(3), ..config }, security)
}

impl Processes {
    pub(crate) fn new(world: &World) -> Processes {
        Processes { world: world.clone(), all: Vec::new() }
    }

    /// Starts a process on a machine of its own, and again after each crash.
    pub(crate) fn start<F: Future<Output = ()> + Send + 'static>(
        &mut self,
        name: String,
        main: impl Fn(SimEnv) -> F + 'static,
    ) {
        self.world.spawn(&name, main(self.world.boot(&name)));
        self.all.push((name, Box::new(move |env| Box::pin(main(env)))));
    }

    /// Starts a process again after the caller has crashed it.
    pub(crate) fn boot(&self, name: &str) {
        let (_, main) =
            self.all.iter().find(|(known, _)| known == name).expect("the process was started before");
        self.world.spawn(name, main(self.world.boot(name)));
    }

    /// Crashes and partitions processes for about `time`, and leaves all of them running. Returns the number of faults.
    pub(crate) async fn disturb(&self, time: Duration) -> u64 {
        self.disturb_with(&mut self.world.draws("scenario"), time).await
    }

    /// The same for a caller that disturbs several times, and so keeps the draws.
    pub(crate) async fn disturb_with(&self, draws: &mut ottla_sim::draw::Stream, time: Duration) -> u64 {
        let (world, mut faults) = (&self.world, 0);
        let end = world.elapsed() + time;
        while world.elapsed() < end {
            world.sleep(Duration::from_millis(draws.range(100, 3_000))).await;
            let at = draws.below(self.all.len() as u64) as usize;
            let (victim, lasts) = (&self.all[at].0, Duration::from_millis(draws.range(10, 4_000)));
            match draws.below(10) {
                0 => self.restart(&self.all, Crash::Power, lasts).await,
                1..=2 => self.restart(&self.all[at..=at], Crash::Power, lasts).await,
                3..=5 => self.restart(&self.all[at..=at], Crash::Process, lasts).await,
                6 => world.reset_connections(victim),
                _ => {
                    // Clients still reach it, so it may serve from stale state.
                    let isolate = |is_blocked| {
                        for (other, _) in self.all.iter().filter(|(other, _)| other != victim) {
                            world.block(victim, other, is_blocked);
                            world.block(other, victim, is_blocked);
                        }
                    };
                    isolate(true);
                    world.sleep(lasts).await;
                    isolate(false);
                }
            }
            faults += 1;
        }
        faults
    }

    async fn restart(&self, victims: &[(String, Main)], how: Crash, downtime: Duration) {
        for (name, _) in victims {
            self.world.crash(name, how).await;
        }
        self.world.sleep(downtime).await;
        victims.iter().for_each(|(name, main)| self.world.spawn(name, main(self.world.boot(name))));
    }
}

pub(crate) fn run(seed: u64, lines: usize, main: impl FnOnce(World) -> Run + Send + 'static) -> Outcome {
    let run = || {
        ottla_sim::run(seed, lines, move |world| async move {
            let result = main(world.clone()).await;
            Outcome { result, trace_hash: world.trace_hash().0, trace: world.trace_lines() }
        })
    };
    panic::catch_unwind(panic::AssertUnwindSafe(run)).unwrap_or_else(|panic| {
        let why = panic
            .downcast_ref::<String>()
            .map(String::as_str)
            .or(panic.downcast_ref().copied())
            .unwrap_or_default();
        Outcome { result: Err(format!("panic: {why}")), trace_hash: 0, trace: Vec::new() }
    })
}
