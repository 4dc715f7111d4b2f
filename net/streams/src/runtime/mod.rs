//! Runs a topology against a cluster.
//!
//! An instance has two tasks of the environment. The [member](membership) sends heartbeats and learns the assignment. The
//! [worker](worker) owns all state: it restores, processes, commits and answers queries. They share one [`Shared`].
//!
//! After any failure to write or commit, the worker undoes all uncommitted work, fences its own earlier transaction, and starts each
//! task again from the offsets that the cluster has committed. So a commit whose outcome is unknown needs no treatment of its own.

mod assignment;
mod calls;
mod commit;
mod continuity;
mod definitions;
mod directory;
mod fetching;
mod handle;
mod holding;
mod input;
mod lookup;
mod membership;
mod merge;
mod outbox;
mod pacing;
mod partitioning;
mod processing;
mod progress;
mod queries;
mod repartition_checks;
mod repartitions;
mod restore;
mod rewinds;
mod sampling;
mod snapshots;
mod survey;
mod tail;
mod task;
mod timing;
mod topics;
mod upstream;
mod verdict;
mod worker;

pub use handle::Streams;
pub use queries::Location;

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use futures_util::future::BoxFuture;

use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::{Config, Endpoint, Error, Metrics, Partitioner, TaskId, Topology, engine::StoreId};

/// Tasks by role.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Tasks {
    active: BTreeSet<TaskId>,
    standby: BTreeSet<TaskId>,
}

/// What the group has decided, and what the worker has made of it.
#[derive(Default)]
struct Standing {
    /// Counts the memberships that have ended. The worker's tasks belong to one, and none of them may commit under another.
    generation: u64,
    epoch: i32,
    /// `None` between memberships.
    assigned: Option<Tasks>,
    /// Whether the group has all its topics.
    is_ready: bool,
    /// Whether the group has said that tasks are still to be assigned.
    is_assignment_delayed: bool,
    /// The tasks that the worker may still commit for.
    held: Tasks,
    /// The instances that have each input partition.
    served: BTreeMap<(String, i32), (Option<Endpoint>, Vec<Endpoint>)>,
    /// The partition count of each store.
    widths: BTreeMap<StoreId, i32>,
    /// The partitioners that may have placed the keys of each key group, the one in use first. Empty until they have been looked at.
    partitioners: Vec<Vec<Partitioner>>,
    /// A query needs those to be brought up to date.
    wants_partitioners: bool,
    /// Why the group refuses the instance.
    failure: Option<Error>,
    is_stopping: bool,
    /// The worker has ended, so the member leaves.
    is_finished: bool,
}

struct Shared {
    topology: Topology,
    config: Config,
    standing: Mutex<Standing>,
    metrics: Mutex<Metrics>,
    queries: Mutex<Vec<queries::Query>>,
    /// The environment's timer and executor, for the parts that are not generic over it.
    sleep: Box<dyn Fn(Duration) -> BoxFuture<'static, ()> + Send + Sync>,
    spawn: Box<dyn Fn(BoxFuture<'static, ()>) + Send + Sync>,
    wakes_worker: Notify,
    wakes_member: Notify,
}
