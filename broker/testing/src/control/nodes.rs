//! Applies faults to nodes, and undoes them.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use ottla_base::collect::CollectTree;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::record::{FaultId, Record, State};
use crate::{
    cluster::{Cluster, NodeState},
    fault::{Action, Target},
};

/// What is wrong with a node. Conditions are undone in this order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Condition {
    Isolated,
    Paused,
    DiskFull,
    Down,
}

/// The fault that has put a node in a condition. A later fault replaces it, and with it the time of its end.
pub(super) struct Cause {
    pub(super) id: FaultId,
    pub(super) target: Target,
    pub(super) ends_at: Option<Instant>,
}

pub(super) struct Nodes {
    cluster: Cluster,
    by_id: BTreeMap<i32, Node>,
}

#[derive(Default)]
struct Node {
    /// Held while the node is changed. It is fair, so changes happen in the order in which they were asked for.
    turn: tokio::sync::Mutex<()>,
    conditions: Mutex<BTreeMap<Condition, Cause>>,
}

/// The right to change one node.
pub(super) struct Turn<'a> {
    cluster: &'a Cluster,
    node: i32,
    conditions: &'a Mutex<BTreeMap<Condition, Cause>>,
    _turn: tokio::sync::MutexGuard<'a, ()>,
}

impl Nodes {
    pub(super) fn new(cluster: Cluster) -> Nodes {
        let by_id = cluster.nodes().into_iter().map(|node| (node, Node::default())).collect_tree();
        Nodes { cluster, by_id }
    }

    pub(super) fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// Refuses a fault that this cluster can never be given.
    pub(super) fn check(&self, action: Action, target: &Target) -> Result<(), String> {
        let is_alone = self.by_id.len() == 1;
        match target {
            Target::Node(node) if !self.by_id.contains_key(node) => {
                let known: Vec<String> = self.by_id.keys().map(|node| format!("node {node}")).collect();
                Err(format!("there is no node {node}: the cluster has only {}", known.join(", ")))
            }
            Target::Follower(partition) if is_alone => {
                Err(format!("{partition} has no follower in a cluster of one node: start it with --nodes 3"))
            }
            _ if action == Action::Isolate && is_alone => {
                Err("a single node has no others to be isolated from: start the cluster with --nodes 3"
                    .into())
            }
            _ => Ok(()),
        }
    }

    /// Whether a node is running and not isolated.
    pub(super) fn is_reachable(&self, node: i32) -> bool {
        let is_connected = |node: &Node| !node.conditions.lock().contains_key(&Condition::Isolated);
        self.by_id.get(&node).is_some_and(is_connected)
            && matches!(self.cluster.state(node), NodeState::Running)
    }

    pub(super) fn is_down(&self, node: i32) -> bool {
        !self.by_id.contains_key(&node) || matches!(self.cluster.state(node), NodeState::Down)
    }

    /// Returns the node that `pause TARGET` has paused last. Its role has usually passed to another node since.
    pub(super) fn paused_as(&self, target: &Target) -> Result<i32, String> {
        let paused = self.by_id.iter().filter_map(|(id, node)| {
            let conditions = node.conditions.lock();
            conditions
                .get(&Condition::Paused)
                .filter(|cause| cause.target == *target)
                .map(|cause| (cause.id, *id))
        });
        let last = paused.max().map(|(_, node)| node);
        last.ok_or_else(|| format!("no node is paused by 'pause {target}': use 'resume node N'"))
    }

    /// Waits for earlier changes of a node, and undoes its faults whose time is over.
    pub(super) async fn turn(&self, node: i32, record: &Record) -> Turn<'_> {
        let Node { turn, conditions } = &self.by_id[&node];
        let turn = Turn { cluster: &self.cluster, node, conditions, _turn: turn.lock().await };
        while let Some((condition, id)) = turn.overdue() {
            if let Err(why) = turn.undo(condition).await {
                record.advance(id, State::Failed(format!("it could not be undone: {why}")));
            }
        }
        turn
    }

    /// Undoes all faults. Nodes are handled at the same time, since one that is stopping may wait for the others.
    pub(super) async fn heal(&self, record: &Record) -> Result<(), String> {
        let mut healing = Vec::new();
        for node in self.cluster.nodes() {
            healing.push(async move { self.turn(node, record).await.heal().await });
        }
        join_all(healing).await.into_iter().collect()
    }
}

impl Turn<'_> {
    pub(super) async fn apply(&self, action: Action, cause: Cause) -> Result<(), String> {
        self.check(action)?;
        let (cluster, node) = (self.cluster, self.node);
        let condition = match action {
            Action::Kill => {
                cluster.kill(node).await?;
                self.conditions.lock().remove(&Condition::Paused);
                Condition::Down
            }
            Action::Pause => cluster.pause(node).await.map(|()| Condition::Paused)?,
            Action::Isolate => {
                cluster.proxy().isolate(node, true);
                Condition::Isolated
            }
            Action::FillDisk => cluster.fill_disk(node, true).await.map(|()| Condition::DiskFull)?,
            Action::Stop => cluster.stop(node).await.map(|()| Condition::Down)?,
            Action::Start => return self.undo(Condition::Down).await,
            Action::Restart => {
                cluster.stop(node).await?;
                return cluster.start(node).await;
            }
            Action::Resume => return self.undo(Condition::Paused).await,
        };
        self.conditions.lock().insert(condition, cause);
        Ok(())
    }

    /// Refuses an action that does not fit the node's state.
    fn check(&self, action: Action) -> Result<(), String> {
        let node = self.node;
        let problem = match (self.cluster.state(node), action) {
            (NodeState::Down, Action::Start) | (NodeState::Paused, Action::Resume) => return Ok(()),
            (NodeState::Down, _) => format!("is down: 'start node {node}' starts it"),
            (NodeState::Paused, Action::Pause) => "is already paused".into(),
            (NodeState::Paused, Action::Stop | Action::Start | Action::Restart) => {
                format!("is paused: 'resume node {node}' lets it run")
            }
            (NodeState::Running, Action::Start) => "is already running".into(),
            (NodeState::Running, Action::Resume) => "is running, not paused".into(),
            (_, Action::Isolate) if self.has(Condition::Isolated) => "is already isolated".into(),
            (_, Action::FillDisk) if self.has(Condition::DiskFull) => "already has a full disk".into(),
            (NodeState::Running | NodeState::Paused, _) => return Ok(()),
        };
        Err(format!("node {node} {problem}"))
    }

    fn has(&self, condition: Condition) -> bool {
        self.conditions.lock().contains_key(&condition)
    }

    fn overdue(&self) -> Option<(Condition, FaultId)> {
        let (conditions, now) = (self.conditions.lock(), Instant::now());
        let found = conditions.iter().find(|(_, cause)| cause.ends_at.is_some_and(|end| end <= now));
        found.map(|(condition, cause)| (*condition, cause.id))
    }

    async fn undo(&self, condition: Condition) -> Result<(), String> {
        self.conditions.lock().remove(&condition);
        let (cluster, node) = (self.cluster, self.node);
        match condition {
            Condition::Isolated => {
                cluster.proxy().isolate(node, false);
                Ok(())
            }
            Condition::Paused => cluster.resume(node).await,
            Condition::DiskFull => cluster.fill_disk(node, false).await,
            Condition::Down => cluster.start(node).await,
        }
    }

    async fn heal(&self) -> Result<(), String> {
        for condition in [Condition::Isolated, Condition::Paused, Condition::DiskFull, Condition::Down] {
            // A node may also have ended by itself.
            let applies = match condition {
                Condition::Paused => matches!(self.cluster.state(self.node), NodeState::Paused),
                Condition::Down => matches!(self.cluster.state(self.node), NodeState::Down),
                Condition::Isolated | Condition::DiskFull => self.has(condition),
            };
            if applies {
                self.undo(condition).await?;
            }
        }
        self.conditions.lock().clear();
        Ok(())
    }
}
