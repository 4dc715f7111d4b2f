//! The requests with which the operator adds a node, and removes one.

use ottla_admin::{membership, operation::Error, reassign};
use ottla_core::env::{Env, until};

use super::{DONE_WITHIN, DRAINED_WITHIN, PAUSE, Procedure, apply, ignore};
use crate::{
    common::hosts::name,
    workloads::effect::{CORDONED, Effect},
};

/// A request of a node's removal.
#[derive(Clone, Copy, Debug)]
pub(crate) enum RemovalRequest {
    Drain,
    RemoveVoter,
    Unregister,
    Uncordon,
}

impl Procedure {
    /// Waits for a new node to become active, makes it a voter if `votes` is set, and gives it its share of
    /// the partitions.
    pub(super) async fn add_node(&self, node: i32, votes: bool, gives_up: bool) -> Result<(), Error> {
        while !self.is_active(node).await {
            self.client.env().sleep(PAUSE).await;
        }
        let mut attempts = 1;
        if votes {
            while let Err(error) = self.add_voter(node).await {
                self.pause_after(error, &mut attempts).await?;
            }
        }
        while let Err(error) = self.balance().await {
            self.pause_after(error, &mut attempts).await?;
        }
        if gives_up {
            return self.cancel().await;
        }
        // The brokers finish the reassignments whether or not anybody waits.
        let balanced = reassign::progress::wait(&self.client, None, ignore);
        let result = until(self.client.env().sleep(DRAINED_WITHIN), Box::pin(balanced)).await;
        result.unwrap_or(Ok(())).map_err(Error::from)
    }

    async fn is_active(&self, node: i32) -> bool {
        let Ok(cluster) = self.client.describe_cluster().await else { return false };
        cluster.brokers.iter().any(|broker| broker.broker_id == node && !broker.is_fenced)
    }

    async fn add_voter(&self, node: i32) -> Result<(), Error> {
        let voter = format!("{node}@{}:9093", name(node as usize));
        let asked = self.now();
        let plan = membership::add_voter(&self.client, &voter, None, "CONTROLLER").await?;
        plan.apply().await?;
        self.report(asked, Effect::VoterAdded(node));
        Ok(())
    }

    async fn balance(&self) -> Result<(), Error> {
        let asked = self.now();
        let (change, layout) = reassign::balance(&self.client, &[], None).await?;
        apply(change.plan).await?;
        for partition in layout.changes() {
            self.report(asked, Effect::Reassigned(partition.place.clone(), partition.after.clone()));
        }
        Ok(())
    }

    /// Repeats a request until it succeeds or its time is up, and returns whether it has succeeded.
    pub(crate) async fn remove_node(self, node: i32, request: RemovalRequest) -> bool {
        let env = self.client.env();
        // A broker that was killed counts as running until its session has ended.
        let limit = if matches!(request, RemovalRequest::Unregister) { DONE_WITHIN } else { DRAINED_WITHIN };
        let repeated = async {
            while let Err(error) = self.try_removal(node, request).await {
                env.trace(format_args!("{request:?} b{node}: {}", error.message));
                env.sleep(2 * PAUSE).await;
            }
        };
        let has_succeeded = until(env.sleep(limit), Box::pin(repeated)).await.is_some();
        env.trace(format_args!("{request:?} b{node} has succeeded: {has_succeeded}"));
        has_succeeded
    }

    async fn try_removal(&self, node: i32, request: RemovalRequest) -> Result<(), Error> {
        let asked = self.now();
        let effect = match request {
            RemovalRequest::Drain => {
                let change = reassign::drain(&self.client, node, None).await?;
                apply(change.plan).await?;
                reassign::await_drained(&self.client, node, None, ignore).await?;
                Effect::Drained(node)
            }
            RemovalRequest::RemoveVoter => {
                let plan = membership::remove_voter(&self.client, node, None).await?;
                apply(plan).await?;
                Effect::VoterRemoved(node)
            }
            RemovalRequest::Unregister => {
                let plan = membership::unregister(&self.client, node).await?;
                apply(plan).await?;
                Effect::Unregistered(node)
            }
            RemovalRequest::Uncordon => {
                self.client.alter_broker_config(Some(node), CORDONED, None).await?;
                return Ok(());
            }
        };
        self.report(asked, effect);
        Ok(())
    }
}
