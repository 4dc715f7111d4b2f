//! A broker that is cut off from the controller learns from the other brokers that it is fenced.

use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use ottla_core::{env::Env, types::Mono};
use ottla_net::messages::{
    ApiKey,
    generated::describe_cluster::{DescribeClusterRequest, DescribeClusterResponse},
};
use tokio_util::sync::CancellationToken;

use super::channel::Channel;
use crate::common::{peers::ConnectionPurpose, topology::address};

/// How often a broker that has lost the controller asks the other brokers whether it is fenced. Its clients
/// are not redirected until it finds out.
const ASK_INTERVAL: Duration = Duration::from_millis(250);
/// The timeout for each of those requests.
const ASK_MAX: Duration = Duration::from_millis(500);

impl<E: Env> Channel<E> {
    /// Detects that this broker was fenced while cut off from the controller, so that its clients can be sent
    /// to the new leaders.
    ///
    /// Another broker must confirm the fencing. Missing responses alone prove nothing: there may be no active
    /// controller, in which case this broker's metadata is as current as any other's.
    pub(crate) async fn watch(self: Arc<Self>, session: Duration, stopping: CancellationToken) {
        let reach = &self.reach;
        while !stopping.is_cancelled() {
            let heard_at = Mono(reach.controller_heard_at.load(Ordering::Relaxed));
            if self.env.now() < heard_at + session {
                self.env.sleep_until(heard_at + session).await;
                continue;
            }
            let is_deposed = self.is_fenced_elsewhere().await;
            // The controller may have responded in the meantime.
            let is_silent = reach.controller_heard_at.load(Ordering::Relaxed) == heard_at.0;
            if is_deposed && is_silent && !reach.is_deposed.swap(true, Ordering::Relaxed) {
                tracing::warn!(
                    "the controller has not responded for {} s, and other brokers report that this one is \
                     fenced: clients are sent to the new leaders until the controller is reached again",
                    session.as_secs()
                );
            }
            self.env.sleep(ASK_INTERVAL).await;
        }
    }

    /// Whether any reachable broker reports this one as fenced.
    async fn is_fenced_elsewhere(&self) -> bool {
        let image = self.quorum.image();
        let request =
            DescribeClusterRequest { endpoint_type: 1, include_fenced_brokers: true, ..Default::default() };
        for broker in image.brokers().filter(|broker| broker.node != self.node) {
            let Some(endpoint) = broker.endpoint(&self.inter_broker) else { continue };
            let address = address(&endpoint.host, endpoint.port as u16);
            let asked = self
                .brokers
                .ask(&address, ConnectionPurpose::Broker, ApiKey::DescribeCluster, &request, ASK_MAX)
                .await;
            let Ok::<DescribeClusterResponse, _>(answer) = asked else { continue };
            if answer.brokers.iter().any(|b| b.broker_id == self.node.0 && b.is_fenced) {
                return true;
            }
        }
        false
    }
}
