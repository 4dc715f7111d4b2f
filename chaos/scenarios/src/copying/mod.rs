//! Scenarios with two clusters: a link, and a mirror. The nodes of the source begin with `s`, and those of the target with `t`.

pub(crate) mod link;
pub(crate) mod mirror;
mod producers;

use std::time::Duration;

use ottla_client::{Client, Security};
use ottla_sim::{SimEnv, World};

use crate::cluster::{Processes, broker_config, client, eventually, insist};

const TOPIC: &str = "orders";
const PARTITIONS: i32 = 2;
const GROUP: &str = "readers";
const FAULTS_LAST: Duration = Duration::from_secs(20);

struct Clusters {
    env: SimEnv,
    processes: Processes,
    source: Client<SimEnv>,
    target: Client<SimEnv>,
}

impl Clusters {
    /// Starts both, and creates the topic in the source.
    async fn start(world: &World, factor: i16, configs: &[(&str, &str)]) -> Result<Clusters, String> {
        const SETTINGS: [(&str, &str); 3] = [
            ("log.cleaner.backoff.ms", "1000"),
            ("group.initial.rebalance.delay.ms", "0"),
            ("group.min.session.timeout.ms", "1000"),
        ];
        let mut processes = Processes::new(world);
        for (prefix, id) in ["s", "t"].into_iter().flat_map(|prefix| (1..=3).map(move |id| (prefix, id))) {
            processes.start(format!("{prefix}{id}"), move |env| {
                ottla_chaos_run::serve(env, broker_config(prefix, id, &SETTINGS))
            });
        }
        let env = world.boot("clients");
        let [source, target] = ["s", "t"].map(|prefix| client(&env, prefix, Security::default()));
        for cluster in [&source, &target] {
            insist(&env, "waiting for all brokers", || cluster.create_topic("ready", 1, 3, &[])).await?;
        }
        let configs: Vec<_> = configs.iter().map(|(name, value)| ((*name).into(), (*value).into())).collect();
        insist(&env, "creating the topic", || source.create_topic(TOPIC, PARTITIONS, factor, &configs))
            .await?;
        Ok(Clusters { env, processes, source, target })
    }

    async fn eventually<T>(&self, check: impl AsyncFnMut() -> Result<T, String>) -> Result<T, String> {
        eventually(&self.env, check).await
    }
}
