//! Scenarios with two clusters: a link, and a mirror. The nodes of the source begin with `s`, and those of the target with `t`.

mod instance;
pub(crate) mod link;
pub(crate) mod mirror;
mod operator;
mod producers;

use std::time::Duration;

use ottla_client::{Client, Security};
use ottla_sim::{SimEnv, World};

use crate::{
    cluster::{eventually, insist},
    unconverted::{Processes, broker_config, client_of_nodes},
};

const TOPIC: &str = "orders";
const PARTITIONS: i32 = 2;
const GROUP: &str = "readers";
const FAULTS_LAST: Duration = Duration::from_secs(20);

struct Clusters {
    env: SimEnv,
    processes: Processes,
    source: Client<SimEnv>,
    target: Client<SimEnv>,
    /// The number of nodes in each.
    size: usize,
}

impl Clusters {
    async fn boot(world: &World, size: usize) -> Result<Clusters, String> {
        let mut processes = Processes::new(world);
        for (prefix, id) in ["s", "t"].into_iter().flat_map(|prefix| (1..=size).map(move |id| (prefix, id))) {
            let voters = Vec::from_iter((1..=size).map(|id| format!("{id}@{prefix}{id}:9093"))).join(",");
            processes.start(format!("{prefix}{id}"), move |env| {
                let settings = [
                    ("controller.quorum.voters", &*voters),
                    ("default.replication.factor", &size.to_string()),
                    ("min.insync.replicas", &(size / 2 + 1).to_string()),
                    ("log.cleaner.backoff.ms", "1000"),
                    ("log.retention.check.interval.ms", "2000"),
                    ("group.initial.rebalance.delay.ms", "0"),
                    ("group.min.session.timeout.ms", "1000"),
                ];
                ottla_chaos_run::serve(env, broker_config(prefix, id, &settings))
            });
        }
        let env = world.boot("clients");
        let [source, target] =
            ["s", "t"].map(|prefix| client_of_nodes(&env, prefix, size, Security::default()));
        for cluster in [&source, &target] {
            insist(&env, "waiting for all brokers", || cluster.create_topic("ready", 1, size as i16, &[]))
                .await?;
        }
        Ok(Clusters { env, processes, source, target, size })
    }

    /// Starts two clusters of three nodes, and creates the topic in the source.
    async fn start(world: &World, factor: i16, configs: &[(&str, &str)]) -> Result<Clusters, String> {
        let clusters = Clusters::boot(world, 3).await?;
        let configs: Vec<_> = configs.iter().map(|(name, value)| ((*name).into(), (*value).into())).collect();
        let create = || clusters.source.create_topic(TOPIC, PARTITIONS, factor, &configs);
        insist(&clusters.env, "creating the topic", create).await?;
        Ok(clusters)
    }

    /// Cuts the network between the two clusters, or restores it.
    fn separate(&self, world: &World, is_cut: bool) {
        for (s, t) in
            (1..=self.size).flat_map(|s| (1..=self.size).map(move |t| (format!("s{s}"), format!("t{t}"))))
        {
            world.block(&s, &t, is_cut);
            world.block(&t, &s, is_cut);
        }
    }

    async fn eventually<T>(&self, check: impl AsyncFnMut() -> Result<T, String>) -> Result<T, String> {
        eventually(&self.env, check).await
    }
}
