//! Brings a new simulated cluster into the state that a plan describes.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use ottla_client::{
    Client, ErrorCode, check,
    messages::{
        ApiKey,
        generated::create_topics::{
            CreateTopicsRequest, CreateTopicsResponse,
            request::{CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig},
        },
    },
};
use ottla_core::collect::CollectTree;
use ottla_sim::{Crash, SimEnv, World};
use parking_lot::Mutex;

use super::{
    nodes::Nodes,
    probes::{self, History, topic},
};
use crate::plan::{Node, Partition, Plan, State};

const MIN_IN_SYNC: &str = "min.insync.replicas";
/// The limit for each step, in simulated time. It is above twice the longest session.
const WITHIN: Duration = Duration::from_secs(150);

pub(super) struct Stage<'a> {
    pub(super) world: &'a World,
    pub(super) plan: &'a Plan,
    pub(super) operator: &'a Client<SimEnv>,
    pub(super) history: &'a Arc<Mutex<History>>,
}

impl Stage<'_> {
    /// Replicas leave the in-sync sets in two rounds. Those of the first miss committed records. Those of the second leave too
    /// few in sync, and so stay eligible.
    pub(super) async fn set(&self, nodes: &mut Nodes<'_>) -> Result<(), String> {
        self.plan.nodes.iter().for_each(|node| nodes.boot(node));
        require("starting the nodes", nodes.wait(WITHIN, || nodes.are_serving(|_| true)).await)?;
        self.create_topics().await?;
        probes::start(self.world, self.plan, self.history);
        self.commit(nodes).await?;
        nodes.are_lagging = true;
        self.remove(nodes, |state| !state.is_complete(), State::is_complete).await?;
        self.commit(nodes).await?;
        for (at, partition) in self.plan.partitions.iter().enumerate() {
            let (name, wanted) = (topic(at), partition.settings.min_in_sync);
            if self.first_min_in_sync(partition) != wanted {
                let value = wanted.to_string();
                let alter = || self.operator.alter_topic_config(&name, MIN_IN_SYNC, Some(value.as_str()));
                self.operator.retry_for(WITHIN, alter).await.map_err(|e| format!("altering {name}: {e}"))?;
            }
        }
        // Leaders must learn of the change before replicas leave.
        nodes.idle(probes::PACE).await;
        self.remove(nodes, |state| state.is_complete() && state != State::Up, |state| state == State::Up)
            .await
    }

    /// The `min.insync.replicas` with which a partition still commits after the first round.
    fn first_min_in_sync(&self, partition: &Partition) -> usize {
        let complete = self.plan.replicas_that(partition, State::is_complete).len();
        let wanted = partition.settings.min_in_sync;
        if complete < partition.replicas.len() { wanted.min(complete) } else { wanted }
    }

    async fn create_topics(&self) -> Result<(), String> {
        if self.plan.partitions.is_empty() {
            return Ok(());
        }
        let topics = self.plan.partitions.iter().enumerate().map(|(at, partition)| {
            let flush_messages = if partition.settings.syncs { 1 } else { i64::MAX };
            let configs = [
                (MIN_IN_SYNC, self.first_min_in_sync(partition).to_string()),
                ("unclean.leader.election.enable", partition.settings.unclean.to_string()),
                ("flush.messages", flush_messages.to_string()),
            ];
            let configs = configs
                .map(|(name, value)| CreatableTopicConfig { name: name.into(), value: Some(value.into()) });
            let broker_ids = partition.replicas.clone();
            CreatableTopic {
                name: topic(at).into(),
                num_partitions: -1,
                replication_factor: -1,
                assignments: vec![CreatableReplicaAssignment { partition_index: 0, broker_ids }],
                configs: configs.into(),
            }
        });
        let request =
            CreateTopicsRequest { topics: topics.collect(), timeout_ms: 30_000, validate_only: false };
        let create = || async {
            let response: CreateTopicsResponse = self.operator.call(ApiKey::CreateTopics, &request).await?;
            let exists = ErrorCode::TopicAlreadyExists.code();
            let mut results = response.topics.iter().filter(|topic| topic.error_code != exists);
            results.try_for_each(|topic| check(topic.error_code, topic.error_message.as_ref()))
        };
        self.operator.retry_for(WITHIN, create).await.map_err(|e| format!("creating the topics: {e}"))
    }

    /// Waits until every partition has committed a record that was sent from now on.
    async fn commit(&self, nodes: &Nodes<'_>) -> Result<(), String> {
        let since = self.world.elapsed();
        let have_committed = || {
            let history = self.history.lock();
            // The first may have been on its way.
            (0..self.plan.partitions.len())
                .all(|at| 2 <= history.commits(at).filter(|at| since < *at).count())
        };
        require("writing to every partition", nodes.wait(WITHIN, have_committed).await)
    }

    /// Takes the nodes whose state `leaves` out of the in-sync sets, and starts the lagging ones again.
    async fn remove(
        &self,
        nodes: &Nodes<'_>,
        leaves: fn(State) -> bool,
        stays: fn(State) -> bool,
    ) -> Result<(), String> {
        let leaving: Vec<&Node> = self.plan.nodes.iter().filter(|node| leaves(node.state)).collect();
        for node in &leaving {
            nodes.crash(node.id, Crash::Process).await;
        }
        let have_left = || {
            let Some(image) = nodes.image() else { return false };
            let is_staged = |(at, planned): (usize, &Partition)| {
                let Some(found) = image.topic(&topic(at)).and_then(|topic| topic.partitions.first()) else {
                    return false;
                };
                let (in_sync, leader) =
                    (self.plan.replicas_that(planned, stays), found.leader.map(|id| id.0));
                match in_sync.is_empty() {
                    true => leader.is_none(),
                    false => {
                        leader == planned.replicas.first().copied()
                            && in_sync == found.in_sync.iter().copied().collect_tree::<BTreeSet<i32>>()
                    }
                }
            };
            leaving.iter().all(|node| !image.is_active(node.id))
                && self.plan.partitions.iter().enumerate().all(is_staged)
        };
        require("setting the leaders and in-sync replicas", nodes.wait(WITHIN, have_left).await)?;
        leaving.iter().filter(|node| node.state.is_lagging()).for_each(|node| nodes.boot(node));
        let are_back = || nodes.are_serving(|node| node.state.is_lagging());
        require("starting the lagging brokers", nodes.wait(WITHIN, are_back).await)
    }
}

fn require(step: &str, has_succeeded: bool) -> Result<(), String> {
    if has_succeeded { Ok(()) } else { Err(format!("{step} took more than {} s", WITHIN.as_secs())) }
}
