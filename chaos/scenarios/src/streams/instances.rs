//! The simulated instances of an application, and the faults that only they have.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use ottla_client::Security;
use ottla_core::env::until;
use ottla_sim::{Crash, SimEnv, World, disk::DiskFaults};
use ottla_streams::{Config, Storage, Streams};
use parking_lot::Mutex;

use super::{APPLICATION, Simulation};
use crate::{
    Counts,
    unconverted::{Processes, client},
};

#[derive(Default)]
struct Observed {
    /// The latest process of each instance.
    running: BTreeMap<String, Streams>,
    counts: Counts,
    failure: Option<String>,
}

pub(super) struct Instances {
    world: World,
    names: Vec<String>,
    observed: Arc<Mutex<Observed>>,
}

impl Observed {
    fn retire(&mut self, streams: &Streams) {
        let metrics = streams.metrics();
        let restored = metrics.tasks.iter().map(|task| task.restored).sum();
        for (name, count) in [
            ("starts", 1),
            ("commits", metrics.commits),
            ("rollbacks", metrics.rollbacks),
            ("records restored", restored),
        ] {
            *self.counts.entry(name).or_default() += count;
        }
    }
}

async fn instance(
    env: SimEnv,
    name: String,
    simulation: Arc<Simulation>,
    config: Config,
    observed: Arc<Mutex<Observed>>,
) {
    let run = async {
        let streams =
            Streams::start_in(&simulation.topology, client(&env, "b", Security::default()), config)?;
        let earlier = observed.lock().running.insert(name.clone(), streams.clone());
        earlier.into_iter().for_each(|earlier| observed.lock().retire(&earlier));
        streams.wait().await
    };
    if let Err(error) = run.await {
        observed.lock().failure.get_or_insert(format!("{name} has failed: {error}"));
    }
}

impl Instances {
    pub(super) fn start(world: &World, processes: &mut Processes, simulation: &Simulation) -> Instances {
        let (mut draws, observed, simulation) =
            (world.draws("instances"), Arc::<Mutex<Observed>>::default(), Arc::new(simulation.clone()));
        let names: Vec<String> = (1..=simulation.instances).map(|id| format!("i{id}")).collect();
        for name in &names {
            let mut config = Config::new(APPLICATION);
            config.storage =
                if draws.below(5) == 0 { Storage::Memory } else { Storage::Directory("state".into()) };
            // A small cache makes the stores read from their files.
            config.cache_bytes = [4 << 10, config.cache_bytes][draws.below(2) as usize];
            config.commit_interval = Duration::from_millis(draws.range(100, 600));
            config.checkpoint_interval = Duration::from_millis(draws.range(500, 5_000));
            (config.transaction_timeout, config.max_timestamp_ahead) =
                (Duration::from_secs(5), Duration::MAX);
            (simulation.configure)(&mut config);
            let (name, simulation, observed) = (name.clone(), simulation.clone(), observed.clone());
            processes.start(name.clone(), move |env| {
                instance(env, name.clone(), simulation.clone(), config.clone(), observed.clone())
            });
        }
        Instances { world: world.clone(), names, observed }
    }

    /// Strikes all processes for about `time`. In between, an instance leaves the group and comes back, at times without its disk.
    pub(super) async fn disturb(&self, processes: &Processes, time: Duration) -> u64 {
        let (world, mut draws, mut faults) = (&self.world, self.world.draws("rebalances"), 0);
        let (end, mut strikes) = (world.elapsed() + time, world.draws("scenario"));
        while world.elapsed() < end {
            let name = &self.names[draws.below(self.names.len() as u64) as usize];
            world.set_disk_faults(name, DiskFaults { write_delayed: 200_000, ..DiskFaults::default() });
            faults += 1 + processes.disturb_with(&mut strikes, Duration::from_secs(5)).await;
            let streams = self.observed.lock().running.get(name).cloned();
            if let Some(streams) = streams {
                until(world.sleep(Duration::from_secs(2)), streams.stop()).await;
            }
            world.crash(name, Crash::Process).await;
            if draws.below(3) == 0 {
                world.lose_disks(name);
            }
            world.sleep(Duration::from_millis(draws.range(10, 2_000))).await;
            processes.boot(name);
        }
        faults
    }

    pub(super) fn failure(&self) -> Option<String> {
        self.observed.lock().failure.clone()
    }

    pub(super) fn counts(&self) -> Counts {
        let mut observed = self.observed.lock();
        observed.running.clone().values().for_each(|streams| observed.retire(streams));
        observed.counts.clone()
    }
}
