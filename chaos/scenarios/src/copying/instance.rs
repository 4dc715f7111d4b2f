//! A simulated instance of the mirror.

use std::collections::BTreeMap;

use ottla_client::Client;
use ottla_mirror::{Config, Mirror};
use ottla_sim::SimEnv;
use tokio_util::sync::CancellationToken;

/// The settings of a flow from `A` to `B`.
pub(super) fn file(
    source: &Client<SimEnv>,
    target: &Client<SimEnv>,
    topics: &str,
) -> BTreeMap<String, String> {
    let [sources, targets] = [source, target].map(|cluster| &cluster.config().bootstrap);
    [
        ("clusters", "A,B"),
        ("A.bootstrap.servers", &sources.join(",")),
        ("B.bootstrap.servers", &targets.join(",")),
        ("A->B.enabled", "true"),
        ("topics", topics),
        ("replication.factor", &targets.len().to_string()),
        ("sync.group.offsets.enabled", "true"),
        ("emit.heartbeats.enabled", "false"),
        ("offset.lag.max", "2"),
        ("session.timeout.ms", "2000"),
        ("request.timeout.ms", "3000"),
    ]
    .map(|(name, value)| (name.into(), value.into()))
    .into()
}

pub(super) async fn run(env: SimEnv, file: BTreeMap<String, String>) {
    let config = Config::read(&file, &|_| Ok(Vec::new())).expect("the file is valid");
    let mirror = Mirror::new(&env, config, &[]).expect("all flows run");
    mirror.run(&CancellationToken::new()).await.expect("the clusters differ");
}
