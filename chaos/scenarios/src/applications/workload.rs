//! The kinds of applications.

use std::collections::BTreeSet;

use ottla_chaos_plan::Plan;
use ottla_client::Client;
use ottla_core::collect::FromItems;
use ottla_sim::SimEnv;
use parking_lot::Mutex;

use super::{
    EVENTS,
    process::{Outside, Process, number_of, read_all},
    queue, readers, sink, streams,
};
use crate::features::Features;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Workload {
    Consumer,
    Table,
    Streams,
    Sink,
    Queue,
}

macro_rules! pairs {
    ($($workload:literal),+) => {
        [$([
            concat!($workload, " with quota"),
            concat!($workload, " with revoke"),
            concat!($workload, " with partitions"),
            concat!($workload, " with recreate"),
            concat!($workload, " with unclean"),
            concat!($workload, " with restore"),
            concat!($workload, " with restore-files"),
            concat!($workload, " with switch"),
            concat!($workload, " with forced-switch"),
        ]),+]
    };
}

impl Workload {
    pub(super) const ALL: [Workload; 5] =
        [Workload::Consumer, Workload::Table, Workload::Streams, Workload::Sink, Workload::Queue];

    pub(super) fn of(plan: &Plan) -> Vec<Workload> {
        Workload::ALL.into_iter().filter(|workload| plan.is_on(workload.name())).collect()
    }

    /// Also the name of its feature, its host and its input topic.
    pub(super) fn name(self) -> &'static str {
        ["consumer", "table", "streams", "sink", "queue"][self as usize]
    }

    /// The group that commits its offsets.
    pub(super) fn group(self) -> Option<&'static str> {
        match self {
            Workload::Streams => Some("counter"),
            Workload::Sink => Some("connect-rows"),
            _ => None,
        }
    }

    /// The name under which a sweep counts this combination.
    pub(super) fn paired_with(self, event: &str) -> &'static str {
        let at = EVENTS.iter().position(|known| *known == event).expect("the plan is valid");
        pairs!("consumer", "table", "streams", "sink", "queue")[self as usize][at]
    }

    /// Its topics of the kind that the feature `victim` names.
    pub(super) fn topics(self, victim: &str) -> Vec<&'static str> {
        Vec::from_iter(match (self, victim) {
            (_, "input") => Some(self.name()),
            (Workload::Streams | Workload::Sink | Workload::Queue, "offsets") => Some("__consumer_offsets"),
            (Workload::Streams, "changelog") => Some(streams::CHANGELOG),
            (Workload::Streams, "repartition") => Some(streams::REPARTITION),
            (Workload::Queue, "letters") => Some(queue::LETTERS),
            (Workload::Queue, "share-state") => Some("__share_group_state"),
            _ => None,
        })
    }

    /// Runs the application until it is told to stop. An error is the cause that it names.
    pub(super) async fn run(self, process: Process) -> Result<(), String> {
        match self {
            Workload::Consumer => Box::pin(readers::consume(process)).await,
            Workload::Table => Box::pin(readers::follow_table(process)).await,
            Workload::Streams => Box::pin(streams::run(process)).await,
            Workload::Sink => Box::pin(sink::run(process)).await,
            Workload::Queue => Box::pin(queue::work(process)).await,
        }
    }

    /// Says how its result differs from a batch computation over its input.
    pub(super) async fn compare(
        self,
        client: &Client<SimEnv>,
        outside: &Mutex<Outside>,
    ) -> Result<(), String> {
        let input = Vec::from_iter(read_all(client, self.name()).await?.iter().map(number_of));
        match self {
            Workload::Streams => streams::compare(client, &input).await,
            Workload::Queue => queue::compare(&outside.lock(), &input),
            _ => {
                let mut rows = Vec::from_iter(outside.lock().rows.iter().map(|(_, number)| *number));
                rows.sort_unstable();
                let (ours, theirs) =
                    (BTreeSet::from_items(rows.iter().copied()), BTreeSet::from_items(input));
                match ours == theirs && rows.len() == ours.len() {
                    true => Ok(()),
                    false => Err(format!(
                        "lacks the records {:?}, has {:?} which are lost, and has {} twice",
                        &theirs - &ours,
                        &ours - &theirs,
                        rows.len() - ours.len()
                    )),
                }
            }
        }
    }
}
