//! ShareFetch, ShareAcknowledge and DescribeQueues: the requests to the leader of a share group's partition.

mod acknowledge;
mod describe;
mod encode;
mod fetch;

use std::{collections::BTreeMap, sync::Arc};

use ottla_core::{
    acl::Operation,
    controller::version::check_share_groups,
    env::Env,
    errors::ErrorCode,
    share::{Refusal, config::ShareGroupConfig, sessions::SessionKey},
    types::{NodeId, PartitionId},
};
use ottla_net::{messages::generated::share_fetch::response::NodeEndpoint, wire::Str};
use tokio_util::sync::CancellationToken;

use crate::{
    broker::Broker,
    common::metrics::Metrics,
    common::{published::Published, settings::Settings},
    controller::Channel,
    handlers::{caller::Caller, message, rules::Error},
    queues::{Queue, Queues},
    storage::replicas::ReplicaManager,
};

/// The result of each partition's acknowledgements.
type Acknowledged = BTreeMap<PartitionId, Result<(), Refusal>>;

/// The parts of a broker that these handlers use.
pub(in crate::handlers) struct QueueApis<'a, E: Env> {
    caller: &'a Caller<'a>,
    env: &'a E,
    settings: &'a Published<Settings>,
    channel: &'a Channel<E>,
    replicas: &'a ReplicaManager<E>,
    queues: &'a Queues<E>,
    metrics: &'a Metrics,
    stopping: &'a CancellationToken,
}

impl<'a, E: Env> QueueApis<'a, E> {
    pub(in crate::handlers) fn of(broker: &'a Broker<E>, caller: &'a Caller<'a>) -> Self {
        let Broker { env, settings, channel, replicas, queues, metrics, stopping, .. } = broker;
        QueueApis { caller, env, settings, channel, replicas, queues, metrics, stopping }
    }
}

impl<E: Env> QueueApis<'_, E> {
    fn check_enabled(&self) -> Result<(), Error> {
        check_share_groups(&self.channel.quorum.image())
            .map_err(|refusal| Error { code: refusal.code.code(), message: message(refusal.message) })
    }

    fn authorize(&self, partition: PartitionId) -> Result<(), Refusal> {
        self.caller.require_on_topic(Operation::Read, "", Some(partition.topic)).map_err(|code| {
            let is_denied = code == ErrorCode::TopicAuthorizationFailed;
            let message =
                if is_denied { "Reading the topic is not allowed." } else { "There is no such partition." };
            Refusal { code, message }
        })
    }

    /// Returns a queue that the caller may read.
    fn open(&self, session: &SessionKey, partition: PartitionId) -> Result<Arc<Queue<E>>, Refusal> {
        self.authorize(partition)?;
        self.queues.open(&session.group, partition)
    }

    /// The group's `share.record.lock.duration.ms`. Any of its queues has it at hand.
    fn lock_duration_ms(&self, session: &SessionKey, queue: Option<&Queue<E>>) -> i32 {
        let computed = || {
            let (settings, image) = (self.settings.latest(), self.channel.quorum.image());
            ShareGroupConfig::new(&settings.share, &image, &session.group).lock_duration_ms
        };
        queue.map_or_else(computed, |queue| queue.config().lock_duration_ms)
    }

    /// Returns the leader and its epoch for a partition's entry in a response, and adds the leader's address to `endpoints`
    /// (KIP-951). As in Kafka, both are 0 unless the partition `has_moved`.
    fn current_leader(
        &self,
        id: PartitionId,
        has_moved: bool,
        endpoints: &mut Vec<NodeEndpoint>,
    ) -> (i32, i32) {
        if !has_moved {
            return (0, 0);
        }
        let image = self.channel.quorum.image();
        let known = image.partition(id.topic, id.index).and_then(|p| Some((p.leader?, p.leader_epoch)));
        let is_other = |leader: NodeId| leader != self.channel.node && !self.channel.reach.is_deposed();
        let Some((leader, epoch)) = known.filter(|(leader, _)| is_other(*leader)) else { return (-1, -1) };
        if let Some(broker) = image.broker(leader)
            && let Some(endpoint) = broker.endpoint(&self.caller.origin.listener)
            && endpoints.iter().all(|listed| listed.node_id != leader.0)
        {
            let (host, rack) = (Str::from(endpoint.host.as_str()), broker.rack.as_deref().map(Str::from));
            endpoints.push(NodeEndpoint { node_id: leader.0, host, port: endpoint.port as i32, rack });
        }
        (leader.0, epoch.0)
    }
}

fn session_key(group: Option<&str>, member: Option<&str>) -> Result<SessionKey, Error> {
    let missing =
        Refusal { code: ErrorCode::InvalidRequest, message: "The group id and the member id are required." };
    let (group, member) =
        group.zip(member.filter(|member| !member.is_empty())).ok_or_else(|| error(missing))?;
    Ok(SessionKey { group: group.into(), member: member.into() })
}

fn error(refusal: Refusal) -> Error {
    Error { code: refusal.code.code(), message: Some(Str::from_static(refusal.message)) }
}

fn has_moved(refusal: Option<Refusal>) -> bool {
    refusal.is_some_and(|refusal| refusal.code == ErrorCode::NotLeaderOrFollower)
}
