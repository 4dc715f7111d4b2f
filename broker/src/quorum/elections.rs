//! The requests around an election: votes, the beginning and end of an epoch, and the search for a leader.

use std::{sync::Arc, time::Duration};

use ottla_core::{
    env::Env,
    raft::{Ballot, Input, ReplicaKey},
    types::{LeaderEpoch, NodeId},
};
use ottla_net::messages::{ApiKey, generated as m};

use super::{Quorum, requests};

pub(super) async fn request_vote<E: Env>(quorum: Arc<Quorum<E>>, voter: ReplicaKey, ballot: Ballot) {
    let request = requests::vote(quorum.cluster_id(), voter, quorum.directory, &ballot);
    let Some(address) = quorum.members.address_of(voter.node) else { return };
    let within = quorum.state.lock().raft.election_timeout();
    let asked = quorum.ask::<_, m::vote::VoteResponse>(&address, ApiKey::Vote, &request, within).await;
    if let Ok(answer) = &asked {
        let changed = &mut quorum.state.lock().contact.changed_disks;
        if requests::is_for_another_directory(answer) {
            changed.insert(voter.node, address.clone());
        } else {
            changed.remove(&voter.node);
        }
    }
    if let Ok(answer) = asked
        && let Some(vote) = requests::read_vote(&answer, voter.node, ballot.is_pre_vote)
    {
        for leader in &answer.node_endpoints {
            quorum.members.learn(NodeId(leader.node_id), &leader.host, leader.port);
        }
        quorum.enqueue(Input::Answered(vote));
    }
}

/// Sends `BeginQuorumEpoch` to each voter until it has fetched in this epoch.
pub(super) async fn announce<E: Env>(quorum: Arc<Quorum<E>>, epoch: LeaderEpoch) {
    for round in 0u32.. {
        let silent = {
            let raft = &quorum.state.lock().raft;
            if raft.leads() != Some(epoch) {
                return;
            }
            raft.silent_voters()
        };
        if silent.is_empty() {
            return;
        }
        for voter in silent {
            let Some(address) = quorum.members.address_of(voter.node) else { continue };
            let env = &quorum.env;
            let quorum = quorum.clone();
            env.spawn("begin-epoch-of", async move {
                let (leader, own) = (quorum.node, &quorum.members.own);
                let request = requests::begin_epoch(quorum.cluster_id(), leader, own, voter, epoch);
                let within = quorum.settings.timing.election_timeout;
                let asked = quorum.ask::<_, m::begin_quorum_epoch::BeginQuorumEpochResponse>(
                    &address,
                    ApiKey::BeginQuorumEpoch,
                    &request,
                    within,
                );
                // The next round repeats the request to voters that have not fetched yet.
                let _ = asked.await;
            });
        }
        quorum.env.sleep(quorum.settings.timing.election_timeout / 2 * round.clamp(1, 4)).await;
    }
}

/// Polls other nodes until a leader is known.
pub(super) async fn find_leader<E: Env>(quorum: Arc<Quorum<E>>) {
    while !std::mem::replace(&mut quorum.state.lock().tasks.finds_leader, true) {
        while quorum.leader().1.is_none() && !quorum.has_left() {
            if quorum.leave_if_duplicate().await {
                return;
            }
            let most = (quorum.settings.timing.election_timeout.as_nanos() as u64 / 4).max(1);
            let pause = Duration::from_nanos(quorum.env.random_u64() % most);
            quorum.env.sleep(quorum.settings.timing.election_timeout / 8 + pause).await;
            // Choose from a fresh list each time, because the voters may have changed.
            let contacts = quorum.members.contacts();
            if contacts.is_empty() {
                break;
            }
            let contact = &contacts[(quorum.env.random_u64() % contacts.len() as u64) as usize];
            quorum.request_leader(contact).await;
            quorum.identify_contact(contact).await;
        }
        quorum.state.lock().tasks.finds_leader = false;
        // If the leader was lost again before the flag was cleared, no other search has started, so this
        // one must continue.
        if quorum.leader().1.is_some() || quorum.has_left() || quorum.members.contacts().is_empty() {
            return;
        }
    }
}

/// Sends `EndQuorumEpoch` to the other voters.
pub(super) fn end_epoch<E: Env>(quorum: &Arc<Quorum<E>>, epoch: LeaderEpoch, successors: &[NodeId]) {
    for (voter, address) in quorum.members.others() {
        let env = &quorum.env;
        let quorum = quorum.clone();
        let successors = successors.to_vec();
        env.spawn("end-epoch", async move {
            tracing::debug!(%voter, %epoch, "the epoch ends");
            let request = requests::end_epoch(quorum.cluster_id(), quorum.node, epoch, &successors);
            let within = quorum.settings.timing.election_timeout;
            let asked = quorum.ask::<_, m::end_quorum_epoch::EndQuorumEpochResponse>(
                &address,
                ApiKey::EndQuorumEpoch,
                &request,
                within,
            );
            // A voter that does not get the request waits for its own timeout.
            let _ = asked.await;
        });
    }
}
