//! The requests by which a node changes its own entry in the voter set.

use std::time::Duration;

use ottla_client::ClientError;
use ottla_core::{
    env::Env,
    errors::ErrorCode,
    raft::VoterEndpoint,
    types::{LeaderEpoch, Uuid},
};
use ottla_net::{
    messages::{
        ApiKey,
        generated::{add_raft_voter, remove_raft_voter, update_raft_voter},
    },
    wire::{Message, Str},
};

use super::Quorum;
use crate::common::peers::ConnectionPurpose;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) struct VoterRequests<'a, E: Env> {
    quorum: &'a Quorum<E>,
    /// The leader's address.
    address: &'a str,
}

impl<'a, E: Env> VoterRequests<'a, E> {
    pub(super) fn new(quorum: &'a Quorum<E>, address: &'a str) -> Self {
        VoterRequests { quorum, address }
    }

    pub(super) async fn update(&self, epoch: LeaderEpoch) -> Result<ErrorCode, ClientError> {
        let request = update_raft_voter::UpdateRaftVoterRequest {
            cluster_id: self.cluster_text(),
            current_leader_epoch: epoch.0,
            voter_id: self.quorum.node.0,
            voter_directory_id: self.quorum.directory,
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
        let response: update_raft_voter::UpdateRaftVoterResponse =
            self.ask(ApiKey::UpdateRaftVoter, &request).await?;
        Ok(ErrorCode::from_code(response.error_code))
    }

    pub(super) async fn remove(&self, lost: Uuid) -> Result<ErrorCode, ClientError> {
        let request = remove_raft_voter::RemoveRaftVoterRequest {
            cluster_id: self.cluster_text(),
            voter_id: self.quorum.node.0,
            voter_directory_id: lost,
        };
        let response: remove_raft_voter::RemoveRaftVoterResponse =
            self.ask(ApiKey::RemoveRaftVoter, &request).await?;
        Ok(ErrorCode::from_code(response.error_code))
    }

    pub(super) async fn add(&self) -> Result<ErrorCode, ClientError> {
        let request = add_raft_voter::AddRaftVoterRequest {
            cluster_id: self.cluster_text(),
            timeout_ms: (REQUEST_TIMEOUT / 2).as_millis() as i32,
            voter_id: self.quorum.node.0,
            voter_directory_id: self.quorum.directory,
            listeners: self.own_listeners(|name, host, port| add_raft_voter::request::Listener {
                name,
                host,
                port,
            }),
            ack_when_committed: true,
        };
        let response: add_raft_voter::AddRaftVoterResponse = self.ask(ApiKey::AddRaftVoter, &request).await?;
        Ok(ErrorCode::from_code(response.error_code))
    }

    async fn ask<Q: Message, A: Message>(&self, key: ApiKey, request: &Q) -> Result<A, ClientError> {
        self.quorum.peers.ask(self.address, ConnectionPurpose::Forward, key, request, REQUEST_TIMEOUT).await
    }

    /// Converts this node's controller endpoints to a request's listener type.
    fn own_listeners<L>(&self, listener: impl Fn(Str, Str, u16) -> L) -> Vec<L> {
        let one = |at: &VoterEndpoint| {
            listener(Str::from(at.listener.clone()), Str::from(at.host.clone()), at.port)
        };
        self.quorum.members.own.iter().map(one).collect()
    }

    fn cluster_text(&self) -> Option<Str> {
        self.quorum.cluster_id().map(|id| Str::from(id.to_string()))
    }
}
