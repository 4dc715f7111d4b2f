//! NEEDLESS FENCING: once the network has recovered, no late message may cause a broker to be fenced.

use std::{collections::BTreeSet, time::Duration};

use ottla_chaos_check::{Subject, Violation};
use ottla_net::messages::ApiKey;

use crate::{
    cluster::Cluster,
    plan::{Fate, Fault, Plan},
};

/// The time that a broker needs to abandon a request that a fault has delayed, and to reach the controller
/// again.
const RECONNECT_MS: u64 = 6_500;

/// Checks the fencing of brokers in a plan whose faults only delay messages between nodes.
pub(crate) struct Fencings {
    /// From this time on, nothing explains a fencing. `None` if the plan has other faults.
    recovered_at: Option<Duration>,
    /// The brokers that have been seen unfenced since then.
    unfenced: BTreeSet<i32>,
}

/// The duration of a fault that only delays messages between nodes. `None` for any other fault.
fn duration_ms(fault: Fault) -> Option<u64> {
    match fault {
        Fault::Cut { for_ms, .. } | Fault::Block { for_ms, .. } => Some(for_ms),
        Fault::Message { api, fate: Fate::Delay(_), for_ms, .. } if api.0 == ApiKey::BrokerHeartbeat => {
            Some(for_ms)
        }
        _ => None,
    }
}

impl Fencings {
    pub(crate) fn new(plan: &Plan) -> Fencings {
        let ends: Option<Vec<u64>> =
            plan.events.iter().map(|event| Some(event.at_ms + duration_ms(event.fault)?)).collect();
        let is_plain = plan.scenario.is_none()
            && plan.hold.is_none()
            && plan.operator.is_empty()
            && plan.lost_one_in == 0;
        let end_ms = ends.filter(|_| is_plain).and_then(|ends| ends.into_iter().max());
        let recovered_at = end_ms.map(|ms| Duration::from_millis(ms + RECONNECT_MS + 5 * plan.latency_ms));
        Fencings { recovered_at, unfenced: BTreeSet::new() }
    }

    /// Checks the newest metadata.
    ///
    /// # Errors
    /// Returns a violation if a broker was fenced after the network recovered.
    pub(crate) fn check(&mut self, now: Duration, cluster: &Cluster<'_>) -> Result<(), Violation> {
        if cluster.outages.has_healed || self.recovered_at.is_none_or(|at| now < at) {
            return Ok(());
        }
        let views = cluster.quorum();
        let Some((_, newest)) = views.iter().max_by_key(|(_, view)| view.replayed) else { return Ok(()) };
        for broker in newest.image.brokers() {
            if !broker.is_fenced {
                self.unfenced.insert(broker.node.0);
            } else if self.unfenced.contains(&broker.node.0) {
                return Err(Violation::new(format!(
                    "NEEDLESS FENCING: broker {} is fenced, although it runs and the network has recovered",
                    broker.node
                ))
                .about(Subject::Broker(broker.node.0)));
            }
        }
        Ok(())
    }
}
