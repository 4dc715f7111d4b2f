//! The client's connections. It repeats a request until the response is definite.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use ottla_client::{ClientConfig, ClientError, ErrorCode, connection::Connection};
use ottla_core::types::PartitionIndex;
use ottla_net::{
    messages::{
        ApiKey,
        generated::find_coordinator::{FindCoordinatorRequest, FindCoordinatorResponse},
    },
    wire::Message,
};
use ottla_sim::{SimEnv, World};

use crate::{Checked, monitor::Monitor, nodes::Nodes, shape::TOPIC};

/// The time in which the brokers get over any fault of a history.
pub(crate) const RECOVERY_MAX: Duration = Duration::from_secs(40);
/// The timeout in a request.
pub(crate) const TIMEOUT_MS: i32 = 1_000;
/// The time in which a broker responds if nothing has gone wrong. It is below every timer that could make up for a lost wake-up.
const PROMPT: Duration = Duration::from_millis(180);

/// The broker that a request goes to.
#[derive(Clone, Copy)]
pub(crate) enum To {
    Node(usize),
    Leader(i32),
    /// The same, for a request that may take long although nothing is wrong.
    SlowLeader(i32),
    GroupCoordinator,
    TransactionCoordinator,
    AnyBroker,
}

/// A request with its version, and the function that finds the error code in its response.
pub(crate) struct Call<Q, A>(pub(crate) ApiKey, pub(crate) i16, pub(crate) Q, pub(crate) fn(&A) -> i16);

pub(crate) struct Reply<A> {
    pub(crate) response: A,
    pub(crate) code: ErrorCode,
    pub(crate) node: usize,
    /// Whether an earlier attempt may have had an effect.
    pub(crate) is_retry: bool,
}

impl<A> Reply<A> {
    /// Fails unless the error code is `code`.
    pub(crate) fn expect(self, code: ErrorCode, what: &str) -> Checked<Reply<A>> {
        if self.code == code {
            return Ok(self);
        }
        Err(format!(
            "WRONG RESPONSE: node {} responds to {what} with {} instead of {code}",
            self.node, self.code
        ))
    }
}

pub(crate) struct Wire<'a> {
    world: &'a World,
    nodes: &'a Nodes<'a>,
    monitor: &'a Monitor,
    env: SimEnv,
    connections: BTreeMap<usize, Arc<Connection<SimEnv>>>,
    /// The number of disruptions when the cluster was last seen to have got over them.
    calm_at: Option<u64>,
    /// The same for the last write. Until then, a follower may be in a backoff, or in a fetch without this partition.
    written_at: Option<u64>,
    /// A move between directories ends at any time, with a moment in which its replica is offline.
    pub(crate) may_be_moving: bool,
}

impl<'a> Wire<'a> {
    pub(crate) fn new(world: &'a World, nodes: &'a Nodes<'a>, monitor: &'a Monitor) -> Wire<'a> {
        Wire {
            world,
            nodes,
            monitor,
            env: world.boot("client"),
            connections: BTreeMap::new(),
            calm_at: None,
            written_at: None,
            may_be_moving: false,
        }
    }

    /// Whether nothing has gone wrong since the cluster was last seen to be in order.
    pub(crate) fn is_calm(&self) -> bool {
        let seen = self.monitor.lock();
        // What a failed write leads to can come at any later time.
        self.calm_at == Some(seen.disruptions) && !seen.has_failed_writes
    }

    /// Notes that the cluster is in order. A power loss may have left the earlier connections silent.
    pub(crate) fn declare_calm(&mut self) {
        if self.calm_at != Some(self.monitor.disruptions()) {
            std::mem::take(&mut self.connections).values().for_each(|connection| connection.close());
        }
        self.calm_at = Some(self.monitor.disruptions());
    }

    pub(crate) fn leader(&self, topic: &str, index: i32) -> Option<usize> {
        Some(self.nodes.image().topic(topic)?.partition(PartitionIndex(index))?.leader?.0 as usize)
    }

    fn any_broker(&self) -> Option<usize> {
        let image = self.nodes.image();
        let active = image.brokers().filter(|broker| broker.is_active()).map(|broker| broker.node.0 as usize);
        active.filter(|node| self.nodes.view(*node).is_some()).last()
    }

    async fn route(&mut self, to: To) -> Option<usize> {
        let (topic, key_type) = match to {
            To::Node(node) => return Some(node),
            To::Leader(index) | To::SlowLeader(index) => return self.leader(TOPIC, index),
            To::AnyBroker => return self.any_broker(),
            To::GroupCoordinator => ("__consumer_offsets", 0),
            To::TransactionCoordinator => ("__transaction_state", 1),
        };
        if self.nodes.image().topic(topic).is_none() {
            // The search for a coordinator creates its topic.
            let request = FindCoordinatorRequest {
                key_type,
                coordinator_keys: vec!["any".into()],
                ..Default::default()
            };
            let connection = self.connect(self.any_broker()?).await.ok()?;
            connection.call::<_, FindCoordinatorResponse>(ApiKey::FindCoordinator, &request).await.ok()?;
        }
        self.leader(topic, 0)
    }

    async fn connect(&mut self, node: usize) -> Result<Arc<Connection<SimEnv>>, ClientError> {
        if let Some(open) = self.connections.get(&node).filter(|connection| !connection.is_closed()) {
            return Ok(open.clone());
        }
        let address = format!("b{node}:9092");
        let request_timeout = Duration::from_millis(TIMEOUT_MS as u64 + 500);
        let config = ClientConfig { request_timeout, ..ClientConfig::new(&address) };
        let connection = Connection::open(&self.env, &address, &config).await?;
        self.connections.insert(node, connection.clone());
        Ok(connection)
    }

    /// Forgets a connection that a power loss may have left silent.
    pub(crate) fn disconnect(&mut self, node: usize) {
        self.connections.remove(&node).iter().for_each(|connection| connection.close());
    }

    /// Sends requests without waiting for the responses in between. The result is `None` where none has come.
    pub(crate) async fn pipeline<Q: Message, A: Message>(
        &mut self,
        to: To,
        calls: &[&Call<Q, A>],
    ) -> Vec<Option<Reply<A>>> {
        let Some(node) = self.route(to).await else { return calls.iter().map(|_| None).collect() };
        let connection = self.connect(node).await.ok();
        let send = async |Call(api, version, request, code): &Call<Q, A>| {
            let response = connection.as_ref()?.call_version(*api, *version, request).await.ok()?;
            Some(Reply { code: ErrorCode::from_code(code(&response)), response, node, is_retry: false })
        };
        futures_util::future::join_all(calls.iter().copied().map(send)).await
    }

    pub(crate) async fn try_once<Q: Message, A: Message>(
        &mut self,
        to: To,
        call: &Call<Q, A>,
    ) -> Option<Reply<A>> {
        self.pipeline(to, &[call]).await.pop()?
    }

    /// Whether a leader may have asked a transaction coordinator over a connection that a power loss had broken.
    fn may_have_lost_coordinator<A>(&self, api: ApiKey, reply: &Reply<A>) -> bool {
        (api, reply.code) == (ApiKey::Produce, ErrorCode::NotEnoughReplicas)
            && self.monitor.lock().with_broken_connection.remove(&reply.node)
    }

    /// Repeats a request until it succeeds or is refused for good.
    pub(crate) async fn ask<Q: Message, A: Message>(
        &mut self,
        to: To,
        call: &Call<Q, A>,
    ) -> Checked<Reply<A>> {
        let (began, name) = (self.world.elapsed(), call.0.spec().name);
        let is_first_write = call.0 == ApiKey::Produce
            && std::mem::replace(&mut self.written_at, self.calm_at) != self.calm_at;
        let must_be_prompt =
            self.is_calm() && matches!(to, To::Leader(_)) && !is_first_write && !self.may_be_moving;
        let mut pause = Duration::ZERO;
        loop {
            let sent = self.world.elapsed();
            let reply = self.try_once(to, call).await;
            let code = reply.as_ref().map(|reply| reply.code);
            let (took, what) = (self.world.elapsed() - sent, code.map_or("no response", ErrorCode::name));
            let is_definite =
                code.is_some_and(|code| !code.is_retriable() && code != ErrorCode::ConcurrentTransactions);
            let is_prompt = took < PROMPT && (is_definite || code == Some(ErrorCode::ConcurrentTransactions));
            let is_excused = || {
                took < PROMPT
                    && reply.as_ref().is_some_and(|reply| self.may_have_lost_coordinator(call.0, reply))
            };
            if must_be_prompt && self.is_calm() && !is_prompt && !is_excused() {
                return Err(format!(
                    "UNSERVED: {name} gets {what} after {took:.3?}, although nothing is wrong"
                ));
            }
            if let Some(reply) = reply.filter(|_| is_definite) {
                return Ok(Reply { is_retry: !pause.is_zero(), ..reply });
            }
            if self.world.elapsed() > began + RECOVERY_MAX || self.monitor.lock().violation.is_some() {
                return Err(format!("STUCK: {name} still gets {what} after {RECOVERY_MAX:?}"));
            }
            pause = (2 * pause).clamp(Duration::from_millis(2), Duration::from_millis(200));
            self.world.sleep(pause).await;
        }
    }

    /// The same for a request that must succeed.
    pub(crate) async fn succeed<Q: Message, A: Message>(
        &mut self,
        to: To,
        call: &Call<Q, A>,
    ) -> Checked<Reply<A>> {
        self.ask(to, call).await?.expect(ErrorCode::None, call.0.spec().name)
    }
}
