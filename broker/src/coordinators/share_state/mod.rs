//! The share coordinator, which stores the states of share partitions, and the client through which a broker calls it.
//!
//! ```text
//!                                      ┌──► shards (this broker leads the key's partition)
//! leader, group coordinator ──► client ┤
//!                                      └──► remote ──► keys 83 to 87 ──► the other broker's shards
//! ```

pub(crate) mod call;
mod remote;
pub(crate) mod shards;
pub(crate) mod wire;

use std::{sync::Arc, time::Duration};

use ottla_core::share::state::Totals;
use ottla_core::{
    env::{Env, until},
    errors::ErrorCode,
    group::partition_of,
    share::{
        Refusal,
        config::STATE_TOPIC,
        state::{EpochHistory, Reply, ShareKey, StateWrite, StoredState, Summary},
    },
    types::{LeaderEpoch, Mono},
};

use self::{
    call::{Call, Calls, Outcome, UNAVAILABLE},
    remote::Remote,
    shards::StateShards,
};
use crate::controller::Common;

/// The first and the longest pause before a call is tried again.
const PAUSES: [Duration; 2] = [Duration::from_millis(5), Duration::from_millis(200)];

/// Calls the share coordinator of a key, wherever it is.
pub(crate) struct StateClient<E: Env> {
    common: Common<E>,
    pub(crate) shards: Arc<StateShards<E>>,
    remote: Arc<Remote<E>>,
}

impl<E: Env> StateClient<E> {
    pub(crate) fn new(common: &Common<E>) -> Arc<StateClient<E>> {
        Arc::new(StateClient {
            common: common.clone(),
            shards: StateShards::new(common),
            remote: Remote::new(common),
        })
    }

    /// Reads a share partition's state for its leader, and fences older leaders.
    ///
    /// # Errors
    /// `GroupIdNotFound` if there is no state, `FencedLeaderEpoch`, or as [`StateClient::ask`].
    pub(crate) async fn read(
        &self,
        key: &ShareKey,
        leader_epoch: LeaderEpoch,
    ) -> Result<(StoredState, EpochHistory, Totals), ErrorCode> {
        match self.ask_one(key, Call::Read(leader_epoch)).await {
            Ok(Reply::State(state, history, totals)) => Ok((state, history, totals)),
            Ok(_) => Err(ErrorCode::UnknownServerError),
            Err(ErrorCode::InvalidRequest) => Err(ErrorCode::GroupIdNotFound),
            Err(code) => Err(code),
        }
    }

    /// Stores a leader's changes, and waits until they are committed.
    ///
    /// # Errors
    /// `GroupIdNotFound` if the state was deleted, `FencedLeaderEpoch`, `FencedStateEpoch`, or as [`StateClient::ask`].
    pub(crate) async fn write(
        &self,
        key: &ShareKey,
        write: StateWrite,
        history: EpochHistory,
        totals: Totals,
    ) -> Result<(), ErrorCode> {
        let call = Call::Write(write, history, totals);
        let deadline = self.deadline();
        let outcome = match self.shards.write(key, &call).await.map(unless_retriable) {
            Some(outcome) if outcome != Err(UNAVAILABLE) || self.common.env.now() >= deadline => outcome,
            _ => Box::pin(self.ask_until(vec![(key.clone(), call)], deadline)).await.remove(0),
        };
        let written = outcome.map(drop).map_err(|refusal| refusal.code);
        // Kafka has one code for a missing state and for a malformed write.
        if written == Err(ErrorCode::InvalidRequest) && Box::pin(self.state_epoch(key)).await?.is_none() {
            return Err(ErrorCode::GroupIdNotFound);
        }
        written
    }

    /// Returns the epoch of a share partition's state, if it has one. A key never has the same epoch twice.
    ///
    /// # Errors
    /// As [`StateClient::ask`].
    pub(crate) async fn state_epoch(&self, key: &ShareKey) -> Result<Option<i32>, ErrorCode> {
        match self.ask_one(key, Call::Summarize).await? {
            Reply::Summary(summary) => Ok(Some(summary.state_epoch).filter(|epoch| *epoch != 0)),
            _ => Err(ErrorCode::UnknownServerError),
        }
    }

    async fn ask_one(&self, key: &ShareKey, call: Call) -> Result<Reply, ErrorCode> {
        let outcome = self.ask(vec![(key.clone(), call)]).await.pop();
        outcome.unwrap_or(Err(UNAVAILABLE)).map_err(|refusal| refusal.code)
    }

    /// Makes calls, all at once, and returns their outcomes in order.
    ///
    /// While a coordinator moves or loads, its calls are tried again for `share.coordinator.write.timeout.ms`. Then they fail
    /// with `CoordinatorNotAvailable`, although they may have been carried out, or may still be.
    pub(crate) async fn ask(&self, calls: Calls) -> Vec<Outcome> {
        self.ask_until(calls, self.deadline()).await
    }

    fn deadline(&self) -> Mono {
        self.common.env.now() + self.common.settings.latest().share.write_timeout
    }

    async fn ask_until(&self, calls: Calls, deadline: Mono) -> Vec<Outcome> {
        let Common { env, stopping, .. } = &self.common;
        let mut pause = PAUSES[0];
        let mut outcomes = vec![Err(UNAVAILABLE); calls.len()];
        loop {
            self.try_once(&calls, &mut outcomes, deadline).await;
            if !outcomes.contains(&Err(UNAVAILABLE))
                || deadline <= env.now() + pause
                || stopping.is_cancelled()
            {
                return outcomes;
            }
            env.sleep(pause).await;
            pause = (2 * pause).min(PAUSES[1]);
        }
    }

    /// Sends the calls whose coordinator was unavailable so far.
    async fn try_once(&self, calls: &[(ShareKey, Call)], outcomes: &mut [Outcome], deadline: Mono) {
        let (image, own) = (self.common.channel.quorum.image(), self.common.channel.node);
        let partitions = image.topic(STATE_TOPIC).map_or(&[][..], |topic| &topic.partitions);
        let (mut local, mut local_at, mut remote) = (Vec::new(), Vec::new(), Vec::new());
        for (at, call) in calls.iter().enumerate() {
            if outcomes[at] != Err(UNAVAILABLE) {
                continue;
            }
            if partitions.is_empty() {
                outcomes[at] = without_topic(&call.1);
                continue;
            }
            match partitions[partition_of(&call.0.to_string(), partitions.len() as i32) as usize].leader {
                Some(leader) if leader == own => {
                    local.push(call.clone());
                    local_at.push(at);
                }
                Some(leader) => remote.push((at, self.remote.send(leader, call.clone()))),
                None => {}
            }
        }
        if !local.is_empty() {
            let replies = self.shards.ask(local).await;
            local_at
                .into_iter()
                .zip(replies)
                .for_each(|(at, outcome)| outcomes[at] = unless_retriable(outcome));
        }
        for (at, receiver) in remote {
            if let Some(Ok(outcome)) = until(self.common.env.sleep_until(deadline), receiver).await {
                outcomes[at] = unless_retriable(outcome);
            }
        }
    }
}

/// The outcome of a call in a cluster that has never stored a state.
fn without_topic(call: &Call) -> Outcome {
    match call {
        Call::Summarize => Ok(Reply::Summary(Summary::default())),
        Call::Read(_) | Call::Write(..) => Err(Refusal {
            code: ErrorCode::InvalidRequest,
            message: "The share partition is not initialized.",
        }),
        Call::Initialize { .. } | Call::Delete { .. } => Err(UNAVAILABLE),
    }
}

fn unless_retriable(outcome: Outcome) -> Outcome {
    use ErrorCode::{CoordinatorLoadInProgress, CoordinatorNotAvailable, NotCoordinator, UnsupportedVersion};
    // The last is from a broker that has yet to learn of the cluster's format version.
    outcome.map_err(|refusal| match refusal.code {
        CoordinatorLoadInProgress | CoordinatorNotAvailable | NotCoordinator | UnsupportedVersion => {
            UNAVAILABLE
        }
        _ => refusal,
    })
}
