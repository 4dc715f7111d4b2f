//! Stops a broker whose place in the cluster another process has taken.

use ottla_core::{
    controller::{BrokerImage, Image},
    env::Env,
    types::BrokerEpoch,
};

use crate::{broker::Broker, common::StartError};

impl<E: Env> Broker<E> {
    /// Stops this broker if another process has registered with its id, which the controller allows after its
    /// session has expired. Both would otherwise lead the same partitions.
    pub(crate) fn stop_if_displaced(&self, image: &Image) -> bool {
        let is_later =
            |b: &&BrokerImage| self.channel.epoch() < b.epoch && b.incarnation != self.quorum.incarnation();
        if self.channel.epoch() == BrokerEpoch::NONE
            || !image.broker(self.node).as_ref().is_some_and(is_later)
        {
            return false;
        }
        let place = self.channel.address_of(self.node);
        self.quorum.exit_as_duplicate(&format!(
            "node.id: another process has replaced node {} in the cluster while this one could not be \
             reached: it runs at {}. Stop one of them permanently and restart the other",
            self.node,
            place.unwrap_or_default()
        ));
        self.stopping.cancel();
        self.fetchers.stop();
        self.channel.close();
        true
    }

    /// Returns when another process has taken this node's place in the cluster.
    pub async fn displaced(&self) {
        self.quorum.displaced.cancelled().await;
    }

    /// Says which process that is.
    pub fn why_displaced(&self) -> StartError {
        StartError::Refused(self.quorum.why_ended())
    }
}
