//! What clients report to the checkers while a run goes on.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use ottla_chaos_check::log::Response;
use ottla_core::{collect::CollectTree, log::checkpoint, types::PartitionIndex};
use ottla_sim::World;
use parking_lot::{Mutex, MutexGuard};

use super::effect::Effect;
use crate::common::hosts::name;

/// The most nodes that a plan can have.
const NODES_MAX: usize = 9;

/// A response about a partition.
pub(crate) struct Reading {
    pub(crate) client: String,
    /// The partition's name, such as `shared-0`.
    pub(crate) partition: String,
    /// The node that responded, if the client chose it.
    pub(crate) node: Option<usize>,
    pub(crate) response: Response,
}

/// An operator's request that was confirmed.
pub(crate) struct Confirmation {
    pub(crate) asked: Duration,
    pub(crate) confirmed: Duration,
    pub(crate) effect: Effect,
    /// After a removal of records, the log start offset in each node's checkpoint at that moment.
    pub(crate) checkpointed_starts: BTreeMap<usize, i64>,
}

/// The reports that no checker has taken yet.
#[derive(Default)]
pub(crate) struct Notes {
    pub(crate) readings: Vec<Reading>,
    pub(crate) confirmations: Vec<Confirmation>,
    /// The clients that have owned partitions, with their member ids.
    pub(crate) members: BTreeSet<(String, String)>,
    /// How often each client has succeeded.
    pub(crate) progress: BTreeMap<String, u64>,
    /// When the last health check that passed had begun.
    pub(crate) health_passed: Option<Duration>,
    /// The partition that the operator has added to the shared topic.
    pub(crate) added_partition: Option<i32>,
    /// The first violation that a client has found by itself.
    pub(crate) violation: Option<String>,
}

/// A client's handle to the shared notes.
#[derive(Clone)]
pub(crate) struct Notebook {
    world: World,
    client: String,
    notes: Arc<Mutex<Notes>>,
}

impl Notebook {
    pub(crate) fn new(world: &World) -> Notebook {
        Notebook { world: world.clone(), client: String::new(), notes: Arc::default() }
    }

    /// The handle for a client, which is expected to make progress from now on.
    pub(crate) fn of(&self, client: &str) -> Notebook {
        self.notes().progress.entry(client.to_owned()).or_default();
        self.named(client)
    }

    /// The handle for a client whose progress is checked elsewhere.
    pub(crate) fn named(&self, client: &str) -> Notebook {
        Notebook { client: client.to_owned(), ..self.clone() }
    }

    pub(crate) fn client(&self) -> &str {
        &self.client
    }

    pub(crate) fn notes(&self) -> MutexGuard<'_, Notes> {
        self.notes.lock()
    }

    pub(crate) fn succeeded(&self) {
        *self.notes().progress.get_mut(&self.client).expect("the client has a counter") += 1;
    }

    pub(crate) fn received(&self, topic: &str, partition: i32, node: Option<usize>, response: Response) {
        let (client, partition) = (self.client.clone(), format!("{topic}-{partition}"));
        self.notes().readings.push(Reading { client, partition, node, response });
    }

    /// Records that a request was confirmed just now. `took` is its duration by the client's clock.
    pub(crate) fn confirmed(&self, took: Duration, effect: Effect) {
        // The client's clock drifts.
        let confirmed = self.world.elapsed();
        let asked = confirmed.saturating_sub(took + took / 1_000);
        let start_of = |node: usize| {
            let Effect::Trimmed((topic, index), _) = &effect else { return None };
            let file = self.world.read_file(&name(node), checkpoint::LOG_START_FILE)?;
            let starts = checkpoint::parse(&String::from_utf8(file).ok()?)?;
            Some((node, starts.get(&(topic.clone(), PartitionIndex(*index)))?.0))
        };
        let checkpointed_starts = (1..=NODES_MAX).filter_map(start_of).collect_tree();
        self.notes().confirmations.push(Confirmation { asked, confirmed, effect, checkpointed_starts });
    }

    /// Notes that a client owns partitions under this member id.
    pub(crate) fn owns_as(&self, client: &str, id: String) {
        self.notes().members.insert((client.to_owned(), id));
    }

    pub(crate) fn found(&self, violation: String) {
        self.notes().violation.get_or_insert(violation);
    }
}
