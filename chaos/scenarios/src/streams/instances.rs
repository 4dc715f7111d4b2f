//! The simulated instances of an application, and the faults that only they have.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use ottla_chaos_plan::{Api, Fate, Fault};
use ottla_chaos_run::run::scenario::Control;
use ottla_client::messages::ApiKey;
use ottla_core::env::until;
use ottla_sim::{Crash, SimEnv, disk::DiskFaults};
use ottla_streams::{Config, Storage, Streams};
use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

use super::{APPLICATION, Simulation};
use crate::{
    cluster::{client_of, is_under_load},
    features::Features,
};

/// `group.streams.session.timeout.ms` of the scenario's brokers.
const SESSION_MS: u64 = 3_000;

#[derive(Clone)]
pub(super) struct Instances {
    run: Control,
    simulation: Arc<Simulation>,
    /// The latest process of each instance, and its stop signal.
    running: Arc<Mutex<BTreeMap<usize, (Streams, CancellationToken)>>>,
}

impl Instances {
    pub(super) fn start(run: &Control, simulation: &Simulation) -> Instances {
        let (plan, mut draws) = (run.plan(), run.world().draws("instances"));
        let instances =
            Instances { run: run.clone(), simulation: Arc::new(simulation.clone()), running: Arc::default() };
        for node in run.processes() {
            let mut config = Config::new(APPLICATION);
            let is_in_memory =
                plan.word("storage") == "memory" || plan.word("storage") == "mixed" && draws.below(2) == 0;
            config.storage = if is_in_memory { Storage::Memory } else { Storage::Directory("state".into()) };
            if plan.is_on("small_cache") {
                config.cache_bytes = 4 << 10;
            }
            let factor = if plan.is_on("slow_commits") { 4 } else { 1 };
            config.commit_interval = Duration::from_millis(factor * draws.range(100, 600));
            config.checkpoint_interval = Duration::from_millis(draws.range(500, 5_000));
            (config.transaction_timeout, config.max_timestamp_ahead) =
                (Duration::from_secs(5), Duration::MAX);
            (simulation.configure)(&mut config);
            let own = instances.clone();
            run.start(node, move |env| own.clone().instance(node, env, config.clone()));
        }
        instances
    }

    async fn instance(self, node: usize, env: SimEnv, config: Config) -> Result<(), String> {
        let (client, stopping) = (client_of(&self.run, &env, self.run.brokers()), CancellationToken::new());
        let streams =
            Streams::start_in(&self.simulation.topology, client, config).map_err(|e| e.to_string())?;
        let earlier = self.running.lock().insert(node, (streams.clone(), stopping.clone()));
        earlier.into_iter().for_each(|(earlier, _)| self.count(&earlier));
        let query = async {
            if let Some(query) = &self.simulation.query {
                query(streams.clone(), self.run.plan().host(node)).await;
            }
            std::future::pending::<()>().await;
        };
        let ended = until(query, streams.run_until(stopping.cancelled())).await;
        ended.expect("only the instance ends").map_err(|e| e.to_string())
    }

    /// Now and then an instance leaves the group, and comes back later, at times without its disk.
    pub(super) async fn come_and_go(&self) {
        let (run, mut draws) = (&self.run, self.run.world().draws("rebalances"));
        while run.plan().is_on("rebalances") && is_under_load(run) {
            let node = run.processes().start + draws.below(run.processes().len() as u64) as usize;
            let host = run.plan().host(node);
            run.world()
                .set_disk_faults(&host, DiskFaults { write_delayed: 200_000, ..DiskFaults::default() });
            run.world().sleep(Duration::from_millis(draws.range(1_000, 6_000))).await;
            self.running.lock().get(&node).into_iter().for_each(|(_, stopping)| stopping.cancel());
            run.note(&host, format_args!("is told to stop"));
            run.world().sleep(Duration::from_millis(draws.below(300))).await;
            let for_ms = draws.range(10, 2_000);
            run.inject(match draws.below(3) {
                0 => Fault::LoseDisk { node, for_ms },
                _ => Fault::Down { node, how: Crash::Process, for_ms },
            });
        }
    }

    /// Now and then an instance loses its membership and survives that, with its state and its uncommitted work.
    pub(super) async fn evict(&self) {
        let (run, mut draws) = (&self.run, self.run.world().draws("evictions"));
        while run.plan().is_on("evictions") && is_under_load(run) {
            run.world().sleep(Duration::from_millis(draws.range(1_000, 3_000))).await;
            let node = run.processes().start + draws.below(run.processes().len() as u64) as usize;
            let (api, for_ms) = (Api(ApiKey::StreamsGroupHeartbeat), SESSION_MS + draws.range(300, 2_000));
            run.inject(match draws.below(3) {
                0 => Fault::Pause { node, for_ms },
                // It goes on processing meanwhile.
                _ => Fault::Message { api, response: false, node, one_in: 1, fate: Fate::Drop, for_ms },
            });
            run.note(&run.plan().host(node), format_args!("sends no heartbeat for {for_ms} ms"));
            run.count("evictions", 1);
            run.world().sleep(Duration::from_millis(for_ms)).await;
        }
    }

    fn count(&self, streams: &Streams) {
        let metrics = streams.metrics();
        let restored = metrics.tasks.iter().map(|task| task.restored).sum();
        for (name, count) in [
            ("starts", 1),
            ("commits", metrics.commits),
            ("rollbacks", metrics.rollbacks),
            ("records restored", restored),
        ] {
            self.run.count(name, count);
        }
    }

    /// Counts what the present processes have done.
    pub(super) fn finish(self) {
        let running = self.running.lock().clone();
        running.values().for_each(|(streams, _)| self.count(streams));
    }
}
