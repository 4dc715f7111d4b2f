//! Joining the quorum: discovers the initial voters, asks the leader to add this node, and keeps its
//! endpoints up to date.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use ottla_core::{
    env::{Env, net::split_address, until},
    errors::ErrorCode,
    raft::{Membership, Voter, VoterEndpoint, VoterSet},
    types::{LeaderEpoch, NodeId},
};
use ottla_net::messages::{
    ApiKey,
    generated::describe_cluster::{DescribeClusterRequest, DescribeClusterResponse},
};

use super::{Quorum, voter_requests::VoterRequests};

/// The longest that a node waits to become a voter before its broker starts serving.
const JOIN_TIMEOUT: Duration = Duration::from_secs(30);
const JOIN_POLL_INTERVAL: Duration = Duration::from_millis(10);

impl<E: Env> Quorum<E> {
    /// Asks the leader to update this voter's endpoints if they have changed, or to add this node as a voter
    /// if auto-join is enabled.
    pub(super) fn join_or_update_voter(self: &Arc<Self>, epoch: LeaderEpoch, leader: NodeId) {
        let members = self.members();
        let is_voter = members.voters.has(self.replica());
        let is_wanted = if is_voter { self.has_changed_endpoints() } else { self.settings.joins };
        if !members.is_formed || self.members.own.is_empty() || !is_wanted {
            return;
        }
        let Some(address) = self.members.address_of(leader) else { return };
        if std::mem::replace(&mut self.state.lock().tasks.updates_voter, true) {
            return;
        }
        let quorum = self.clone();
        self.env.spawn("ask-for-place", async move {
            if quorum.leave_if_duplicate().await {
                return;
            }
            let requests = VoterRequests::new(&quorum, &address);
            let response = match members.voters.get(quorum.node) {
                Some(_) if is_voter => requests.update(epoch).await,
                // The voter set has this node's previous directory, whose records are lost.
                Some(lost) => match requests.remove(lost.directory).await {
                    // Rejoin immediately, because until then the quorum looks healthy although it is one
                    // voter short.
                    Ok(ErrorCode::None) => requests.add().await,
                    refused => refused,
                },
                None => requests.add().await,
            };
            tracing::debug!(%leader, "requested to join the voters: {response:?}");
            quorum.env.sleep(quorum.settings.timing.election_timeout).await;
            quorum.state.lock().tasks.updates_voter = false;
        });
    }

    /// Waits up to `JOIN_TIMEOUT` for auto-join to make this node a voter. Until then the cluster tolerates
    /// one failure fewer, so the node must not appear ready.
    pub(crate) async fn wait_for_vote(&self) {
        let settled = async {
            while self.settings.joins
                && self.members().is_formed
                && !self.members().voters.has(self.replica())
            {
                self.env.sleep(JOIN_POLL_INTERVAL).await;
            }
        };
        let settled = self.stopping.run_until_cancelled(settled);
        if until(self.env.sleep(JOIN_TIMEOUT), settled).await.is_none() {
            tracing::warn!(
                "this node is not a voter yet, although controller.quorum.auto.join.enable is set"
            );
        }
    }
}

/// Updates the leader's own endpoints in the voter set if they differ from the configured ones.
pub(super) async fn update_own_endpoints<E: Env>(quorum: Arc<Quorum<E>>, epoch: LeaderEpoch) {
    while quorum.controller.epoch() == Some(epoch) && !quorum.members.own.is_empty() {
        let members = quorum.members();
        let Some(own) = members.voters.get(quorum.node).filter(|_| members.voters.has(quorum.replica()))
        else {
            return;
        };
        let is_named = own.endpoints == quorum.members.own;
        if members.is_formed && is_named {
            return;
        }
        if members.is_formed {
            let place = Voter { endpoints: quorum.members.own.clone(), ..own.clone() };
            let response = quorum.change_voters(members.voters.with(quorum.node, place)).await;
            tracing::debug!("updating the quorum leader's endpoints: {response:?}");
        }
        quorum.env.sleep(quorum.settings.timing.election_timeout / 4).await;
    }
}

/// Polls the bootstrap servers for their node ids until all have responded. They become the initial
/// voters of a new quorum, unless the log has a voter set by then.
pub(super) async fn find_voters<E: Env>(quorum: Arc<Quorum<E>>) {
    let servers = quorum.members.bootstrap.clone();
    let mut found: BTreeMap<String, (NodeId, VoterEndpoint)> = BTreeMap::new();
    let is_other = |(_, at): &&(NodeId, VoterEndpoint)| {
        quorum.members.own.iter().all(|own| own.address() != at.address())
    };
    let mut has_logged = false;
    while !servers.iter().all(|server| found.contains_key(server)) && !quorum.stopping.is_cancelled() {
        if quorum.members().at.is_some() {
            return;
        }
        // All must respond in the same round, because a node may have restarted with another id since the
        // last one.
        found.clear();
        for server in &servers {
            match identify(&quorum, server).await {
                Some(who) => drop(found.insert(server.clone(), who)),
                None => tracing::debug!("{server} has not reported its identity yet"),
            }
        }
        let double = found.values().filter(is_other).find(|(node, _)| *node == quorum.node);
        if let Some((node, at)) = double.filter(|_| !std::mem::replace(&mut has_logged, true)) {
            tracing::error!("node.id: the node at {} has the id {node} too: give each its own", at.address());
        }
        quorum.env.sleep(quorum.settings.timing.election_timeout / 8).await;
    }
    if quorum.stopping.is_cancelled() {
        return;
    }
    if let Some((_, at)) = found.values().filter(is_other).find(|(node, _)| *node == quorum.node) {
        // Otherwise this node would mistake the other voter for itself, and form a cluster without it.
        quorum.leave_quorum(&format!(
            "node.id: another node with id {} is running at {}: stop it, or give this one a unique id",
            quorum.node,
            at.address()
        ));
        return;
    }
    let voter = |(node, at): &(NodeId, VoterEndpoint)| {
        (*node, Voter { endpoints: vec![at.clone()], ..Voter::default() })
    };
    let set: VoterSet = found.values().map(voter).collect();
    if set.len() < servers.len() {
        tracing::error!(
            "controller.quorum.bootstrap.servers: two of the servers are the same node or have the \
                 same id"
        );
        return;
    }
    let mut voters = quorum.members.voters.lock();
    if voters.latest().0.at.is_none() {
        tracing::debug!("the servers of a quorum that may be new: {:?}", set.nodes().collect::<Vec<_>>());
        voters.restart(Membership { voters: set, ..Membership::default() });
    }
    drop(voters);
    quorum.wake.notify_one();
}

/// Returns the node id and endpoint of the controller at `server`.
async fn identify<E: Env>(quorum: &Quorum<E>, server: &str) -> Option<(NodeId, VoterEndpoint)> {
    let (host, port) = split_address(server)?;
    let own = quorum.members.own.iter().find(|own| own.address() == server);
    let listener = quorum.members.own.first().map_or(String::new(), |own| own.listener.clone());
    let at = VoterEndpoint { listener, host: host.to_owned(), port };
    if own.is_some() {
        return Some((quorum.node, at));
    }
    let request = DescribeClusterRequest { endpoint_type: 2, ..Default::default() };
    let within = quorum.settings.timing.election_timeout;
    let asked = quorum.ask(server, ApiKey::DescribeCluster, &request, within).await;
    let response: DescribeClusterResponse = asked.ok()?;
    if response.incarnation_id == quorum.incarnation {
        // The configured address is an alias of this node, such as `localhost`.
        return Some((quorum.node, quorum.members.own.first().cloned().unwrap_or(at)));
    }
    (0 <= response.node_id).then_some((NodeId(response.node_id), at))
}
