//! One instance, with all its flows.

use std::{sync::Arc, time::Duration};

use futures_util::future::{join, join_all, join4};
use ottla_admin::mirror_status::{self, FlowStatus};
use ottla_base::env::{Env, until};
use ottla_client::{ClientError, ErrorCode};
use ottla_security::tls::Reloader;
use tokio_util::sync::CancellationToken;

use crate::{
    acls::copy_acls,
    checkpoints,
    config::{Cluster, Config},
    flow::{Catalog, Flow},
    heartbeats,
    lane::{mirror_maker, positions},
    membership,
    report::{self, own_status},
    settings_sync::{copy_configs, while_leading},
    syncs, topics,
};

/// How often an instance checks that MirrorMaker has not been started beside it.
const MIRROR_MAKER_EVERY: Duration = Duration::from_secs(10);

/// An instance of the mirror.
pub struct Mirror<E: Env> {
    pub(crate) flows: Vec<Arc<Flow<E>>>,
}

impl<E: Env> Mirror<E> {
    /// Prepares the flows into these clusters, or all flows if none is named.
    ///
    /// # Errors
    /// No flow leads into one of the clusters.
    pub fn new(env: &E, mut config: Config, targets: &[String]) -> Result<Mirror<E>, String> {
        if let Some(name) =
            targets.iter().find(|name| config.flows.iter().all(|flow| flow.target.alias != **name))
        {
            return Err(format!("no enabled flow leads into a cluster named {name}"));
        }
        // An instance writes heartbeats only to the clusters that it runs for.
        for flow in config
            .flows
            .iter_mut()
            .filter(|flow| !targets.is_empty() && !targets.contains(&flow.source.alias))
        {
            flow.source_heartbeats = None;
        }
        let catalogs: Arc<[Catalog]> = config.flows.iter().map(|_| Catalog::default()).collect();
        let config = Arc::new(config);
        let chosen = (0..config.flows.len())
            .filter(|at| targets.is_empty() || targets.contains(&config.flows[*at].target.alias));
        Ok(Mirror {
            flows: chosen.map(|at| Arc::new(Flow::new(env, config.clone(), at, catalogs.clone()))).collect(),
        })
    }

    /// Copies until `stopping` is cancelled. Failures of the clusters are retried, and show in the status.
    ///
    /// # Errors
    /// Two clusters of a flow turn out to be the same. All flows have been stopped then.
    pub async fn run(&self, stopping: &CancellationToken) -> Result<(), String> {
        let stopping = &stopping.child_token();
        if let Some(first) = self.flows.first() {
            let clusters = self.flows.iter().flat_map(|flow| [&flow.config().source, &flow.config().target]);
            let watch = |all: Reloader, cluster: &Cluster| {
                all.watch(&format!("cluster {}", cluster.alias), cluster.security.tls())
            };
            clusters.fold(Reloader::default(), watch).spawn(first.env());
        }
        let run = |flow: Arc<Flow<E>>| async move {
            let tasks = async {
                let refusal = stopping
                    .run_until_cancelled(Box::pin(until(side_tasks(&flow), topics::run(&flow))))
                    .await;
                stopping.cancel();
                refusal.flatten()
            };
            join(tasks, Box::pin(membership::run(&flow, stopping))).await.0
        };
        let runs: Vec<_> = self.flows.iter().cloned().map(run).collect();
        join_all(runs).await.into_iter().flatten().next().map_or(Ok(()), Err)
    }

    /// The status of the lanes that this instance owns, for each flow.
    pub fn own_status(&self) -> Vec<FlowStatus> {
        self.flows.iter().map(|flow| own_status(flow, None)).collect()
    }

    /// The status of each flow, as all its instances have written it to the target. The mirror need not run here.
    pub async fn status(&self) -> Vec<FlowStatus> {
        let mut all = Vec::new();
        for flow in &self.flows {
            let mut status =
                mirror_status::read(&flow.target, &flow.config().source.alias).await.unwrap_or_else(|e| {
                    let why = match e {
                        ClientError::Broker(ErrorCode::UnknownTopicOrPartition, _) => {
                            "it has never run: start `ottla mirror`".into()
                        }
                        e => flow.at_target(&e),
                    };
                    report::with_problems(vec![why])
                });
            status.flow = flow.config().name();
            all.push(status);
        }
        all
    }
}

/// Everything that a flow does beside its lanes and its catalog. It never ends.
async fn side_tasks<E: Env>(flow: &Flow<E>) {
    let config = flow.config();
    let settings = join4(
        while_leading(flow, "configuration", config.sync_configs, || copy_configs(flow)),
        while_leading(flow, "ACLs", config.sync_acls, || copy_acls(flow)),
        while_leading(flow, "MirrorMaker", Some(MIRROR_MAKER_EVERY), || async {
            Vec::from_iter(mirror_maker(flow).await.ok().flatten())
        }),
        futures_util::future::join(positions::watch(flow), Box::pin(crate::shortfalls::watch(flow))),
    );
    let offsets = join(syncs::run(flow), checkpoints::run(flow));
    join4(
        settings,
        offsets,
        join(heartbeats::run(flow, false), heartbeats::run(flow, true)),
        join(report::run(flow), report::watch(flow)),
    )
    .await;
}
