//! Joining the quorum: discovers the initial voters, asks the leader to add this node, and keeps its
//! endpoints up to date.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use ottla_client::ClientError;
use ottla_core::{
    env::{Env, until},
    errors::ErrorCode,
    raft::{Membership, Voter, VoterEndpoint, VoterSet},
    types::{LeaderEpoch, NodeId, Uuid},
};
use ottla_net::{
    messages::{
        ApiKey,
        generated::{
            add_raft_voter,
            describe_cluster::{DescribeClusterRequest, DescribeClusterResponse},
            remove_raft_voter, update_raft_voter,
        },
    },
    wire::Str,
};

use super::Quorum;
use crate::common::peers::ConnectionPurpose;

/// The timeout for requests to the leader.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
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
        let Some(address) = self.address_of(leader) else { return };
        if std::mem::replace(&mut self.state.lock().tasks.updates_voter, true) {
            return;
        }
        let quorum = self.clone();
        self.env.spawn("ask-for-place", async move {
            if quorum.leave_if_duplicate().await {
                return;
            }
            let told = match members.voters.get(quorum.node) {
                Some(_) if is_voter => quorum.ask_to_update(&address, epoch).await,
                // The voter set has this node's previous directory, whose records are lost.
                Some(lost) => match quorum.ask_to_remove(&address, lost.directory).await {
                    // Rejoin immediately, because until then the quorum looks healthy although it is one
                    // voter short.
                    Ok(ErrorCode::None) => quorum.ask_to_add(&address).await,
                    refused => refused,
                },
                None => quorum.ask_to_add(&address).await,
            };
            tracing::debug!(%leader, "requested to join the voters: {told:?}");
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

    async fn ask_to_update(&self, address: &str, epoch: LeaderEpoch) -> Result<ErrorCode, ClientError> {
        let request = update_raft_voter::UpdateRaftVoterRequest {
            cluster_id: self.cluster_text(),
            current_leader_epoch: epoch.0,
            voter_id: self.node.0,
            voter_directory_id: self.directory,
            listeners: self.own_listeners(|name, host, port| update_raft_voter::request::Listener {
                name,
                host,
                port,
            }),
            k_raft_version_feature: update_raft_voter::request::KRaftVersionFeature {
                min_supported_version: 0,
                max_supported_version: 1,
            },
        };
        let answer: update_raft_voter::UpdateRaftVoterResponse = self
            .peers
            .ask(address, ConnectionPurpose::Forward, ApiKey::UpdateRaftVoter, &request, REQUEST_TIMEOUT)
            .await?;
        Ok(ErrorCode::from_code(answer.error_code))
    }

    async fn ask_to_remove(&self, address: &str, lost: Uuid) -> Result<ErrorCode, ClientError> {
        let request = remove_raft_voter::RemoveRaftVoterRequest {
            cluster_id: self.cluster_text(),
            voter_id: self.node.0,
            voter_directory_id: lost,
        };
        let answer: remove_raft_voter::RemoveRaftVoterResponse = self
            .peers
            .ask(address, ConnectionPurpose::Forward, ApiKey::RemoveRaftVoter, &request, REQUEST_TIMEOUT)
            .await?;
        Ok(ErrorCode::from_code(answer.error_code))
    }

    async fn ask_to_add(&self, address: &str) -> Result<ErrorCode, ClientError> {
        let request = add_raft_voter::AddRaftVoterRequest {
            cluster_id: self.cluster_text(),
            timeout_ms: (REQUEST_TIMEOUT / 2).as_millis() as i32,
            voter_id: self.node.0,
            voter_directory_id: self.directory,
            listeners: self.own_listeners(|name, host, port| add_raft_voter::request::Listener {
                name,
                host,
                port,
            }),
            ack_when_committed: true,
        };
        let answer: add_raft_voter::AddRaftVoterResponse = self
            .peers
            .ask(address, ConnectionPurpose::Forward, ApiKey::AddRaftVoter, &request, REQUEST_TIMEOUT)
            .await?;
        Ok(ErrorCode::from_code(answer.error_code))
    }

    /// Converts this node's controller endpoints to a request's listener type.
    fn own_listeners<L>(&self, listener: impl Fn(Str, Str, u16) -> L) -> Vec<L> {
        let one = |at: &VoterEndpoint| {
            listener(Str::from(at.listener.clone()), Str::from(at.host.clone()), at.port)
        };
        self.members.own.iter().map(one).collect()
    }

    fn cluster_text(&self) -> Option<Str> {
        self.cluster_id().map(|id| Str::from(id.to_string()))
    }

    /// Updates the leader's own endpoints in the voter set if they differ from the configured ones.
    pub(super) async fn update_own_endpoints(self: Arc<Self>, epoch: LeaderEpoch) {
        while self.active_epoch() == Some(epoch) && !self.members.own.is_empty() {
            let members = self.members();
            let Some(own) = members.voters.get(self.node).filter(|_| members.voters.has(self.replica()))
            else {
                return;
            };
            let is_named = own.endpoints == self.members.own;
            if members.is_formed && is_named {
                return;
            }
            if members.is_formed {
                let place = Voter { endpoints: self.members.own.clone(), ..own.clone() };
                let told = self.change_voters(members.voters.with(self.node, place)).await;
                tracing::debug!("updating the quorum leader's endpoints: {told:?}");
            }
            self.env.sleep(self.settings.timing.election_timeout / 4).await;
        }
    }

    /// Polls the bootstrap servers for their node ids until all have responded. They become the initial
    /// voters of a new quorum, unless the log has a voter set by then.
    pub(super) async fn find_voters(self: Arc<Self>) {
        let servers = self.members.bootstrap.clone();
        let mut found: BTreeMap<String, (NodeId, VoterEndpoint)> = BTreeMap::new();
        let is_other = |(_, at): &&(NodeId, VoterEndpoint)| {
            self.members.own.iter().all(|own| own.address() != at.address())
        };
        let mut has_logged = false;
        while !servers.iter().all(|server| found.contains_key(server)) && !self.stopping.is_cancelled() {
            if self.members().at.is_some() {
                return;
            }
            // All must respond in the same round, because a node may have restarted with another id since the
            // last one.
            found.clear();
            for server in &servers {
                match self.identify(server).await {
                    Some(who) => drop(found.insert(server.clone(), who)),
                    None => tracing::debug!("{server} has not reported its identity yet"),
                }
            }
            let double = found.values().filter(is_other).find(|(node, _)| *node == self.node);
            if let Some((node, at)) = double.filter(|_| !std::mem::replace(&mut has_logged, true)) {
                tracing::error!(
                    "node.id: the node at {} has the id {node} too: give each its own",
                    at.address()
                );
            }
            self.env.sleep(self.settings.timing.election_timeout / 8).await;
        }
        if self.stopping.is_cancelled() {
            return;
        }
        if let Some((_, at)) = found.values().filter(is_other).find(|(node, _)| *node == self.node) {
            // Otherwise this node would mistake the other voter for itself, and form a cluster without it.
            self.leave_quorum(&format!(
                "node.id: another node with id {} is running at {}: stop it, or give this one a unique id",
                self.node,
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
        let mut voters = self.members.voters.lock();
        if voters.latest().0.at.is_none() {
            tracing::debug!("the servers of a quorum that may be new: {:?}", set.nodes().collect::<Vec<_>>());
            voters.restart(Membership { voters: set, ..Membership::default() });
        }
        drop(voters);
        self.wake.notify_one();
    }

    /// Returns the node id and endpoint of the controller at `server`.
    async fn identify(&self, server: &str) -> Option<(NodeId, VoterEndpoint)> {
        let (host, port) = server.rsplit_once(':')?;
        let own = self.members.own.iter().find(|own| own.address() == server);
        let listener = self.members.own.first().map_or(String::new(), |own| own.listener.clone());
        let (host, port) = (host.trim_matches(['[', ']']).to_owned(), port.parse().ok()?);
        let at = VoterEndpoint { listener, host, port };
        if own.is_some() {
            return Some((self.node, at));
        }
        let request = DescribeClusterRequest { endpoint_type: 2, ..Default::default() };
        let within = self.settings.timing.election_timeout;
        let asked = self
            .peers
            .ask(server, ConnectionPurpose::Election, ApiKey::DescribeCluster, &request, within)
            .await;
        let told: DescribeClusterResponse = asked.ok()?;
        if told.incarnation_id == self.incarnation {
            // The configured address is an alias of this node, such as `localhost`.
            return Some((self.node, self.members.own.first().cloned().unwrap_or(at)));
        }
        (0 <= told.node_id).then_some((NodeId(told.node_id), at))
    }
}
