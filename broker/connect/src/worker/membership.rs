//! Shares the *slots* with the other workers. A slot is a partition of the offsets topic, and each task belongs to one.
//!
//! The group only spreads the work. If two workers believe that they own a task, its transactional id or its own consumer
//! group lets only one of them commit.

use std::time::Duration;

use ottla_base::env::Env;
use ottla_client::{
    ClientError, ErrorCode,
    assignor::Assignor,
    consumer::Position,
    group::{GroupConfig, GroupConsumer},
};

use super::{RETRY_AFTER, Worker};
use crate::Error;

/// This worker's part of the slots.
#[derive(Clone, Default, PartialEq)]
pub(super) struct Share {
    pub(super) own: Vec<i32>,
    /// How many slots there are.
    pub(super) count: i32,
    pub(super) generation: i32,
}

pub(super) fn member<E: Env>(worker: &Worker<E>) -> GroupConsumer<E> {
    let session_timeout =
        worker.config.all.millis("session.timeout.ms").expect("the setting has been validated");
    let config = GroupConfig {
        assignor: Assignor::CooperativeSticky,
        session_timeout,
        rebalance_timeout: session_timeout,
        heartbeat_interval: Duration::from_secs(1),
        auto_commit: None,
        from: Position::Latest,
        ..GroupConfig::new(worker.config.group(), &[worker.config.topic("offset")])
    };
    GroupConsumer::with(worker.client.clone(), config)
}

pub(super) async fn follow<E: Env>(worker: &Worker<E>, member: &mut GroupConsumer<E>) {
    let topic = worker.config.topic("offset");
    loop {
        let failure = member.poll().await.err();
        let own = member.assignment().get(topic).cloned().unwrap_or_default();
        own.iter().for_each(|index| member.pause(topic, *index));
        let known = worker.share.lock().clone();
        if (&own, member.generation()) != (&known.own, known.generation)
            && let Ok(count) = worker.client.partitions(topic).await
        {
            *worker.share.lock() = Share { own, count, generation: member.generation() };
            worker.changed.notify_one();
        }
        let outcome = match failure.as_ref().or(member.last_retriable_error()) {
            None | Some(ClientError::Broker(ErrorCode::RebalanceInProgress, _)) => Ok(()),
            Some(ClientError::Broker(ErrorCode::InconsistentGroupProtocol, _)) => Err(Error::task(
                "Kafka Connect's own workers are in this group, or it is another application's: stop them, or choose another group.id and other topics",
            )),
            Some(e) => Err(Error::task(e)),
        };
        worker.note("sharing the tasks", outcome);
        if failure.is_some() {
            worker.env.sleep(RETRY_AFTER).await;
        }
    }
}
