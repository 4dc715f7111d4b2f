//! Copies that are in trouble while they are served. Of a damaged one the controller is told, so that another replica leads,
//! and only then is it fetched again: an empty copy that still counted as in sync could be elected. A read that has failed
//! is tried again, and a log that had no room for a write is opened again.

use std::{collections::BTreeMap, future::pending, sync::Arc};

use ottla_core::{
    env::{Env, until},
    types::{Mono, Uuid},
};

use crate::{
    broker::{Broker, lifecycle::Identity},
    storage::{partition::storage_errors::READ_PAUSE, replicas::Doubted},
};

impl<E: Env> Broker<E> {
    /// Looks after copies that are in trouble for as long as the broker serves.
    pub(crate) async fn look_after(self: Arc<Self>, mut identity: Identity) {
        let mut reads_at: Option<Mono> = None;
        loop {
            let pause = async {
                match reads_at {
                    Some(at) => self.env.sleep_until(at).await,
                    None => pending().await,
                }
            };
            let woken = until(pause, self.replicas.node_wide().alerts.needs_repair.notified());
            let Some(notified) = self.stopping.run_until_cancelled(woken).await else { return };
            let all = self.replicas.all();
            if reads_at.take_if(|at| *at <= self.env.now()).is_some() {
                all.iter().for_each(|partition| partition.retry_read());
            }
            if reads_at.is_none() && all.iter().any(|partition| partition.has_read_to_retry()) {
                reads_at = Some(self.env.now() + READ_PAUSE);
            }
            if notified.is_some() {
                self.begin_to_open(&all);
                self.report_damage(&mut identity).await;
            }
        }
    }

    /// Tells the controller of damaged copies.
    async fn report_damage(&self, identity: &mut Identity) {
        let mut in_doubt: BTreeMap<Uuid, Doubted> = BTreeMap::new();
        for partition in self.replicas.all().into_iter().filter(|p| p.is_damaged()) {
            self.replicas.report_if_sole(&partition);
            let of_topic = in_doubt.entry(partition.topic_id).or_default();
            of_topic.partitions.push(partition.index.0);
            of_topic.damaged.push(partition.index.0);
        }
        if in_doubt.is_empty() {
            return;
        }
        identity.in_doubt = in_doubt;
        // A broker that is registered already only adds what it doubts.
        if let Err(e) = self.lifecycle.register(identity).await {
            tracing::error!("cannot report damaged replicas to the controller: {e}");
        }
    }
}
