//! The checks that a run can relax, as its verdict names them.

use std::collections::BTreeSet;

use ottla_core::collect::CollectTree;

use crate::{
    common::settings::producer_expiry,
    history::{ClientHistory, Outcome, Sent},
    plan::{Flush, Oracle, Plan},
};

/// The prefix of each probe that stands for a relaxed check.
pub(crate) const PROBE_PREFIX: &str = "relaxed: ";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Relaxed {
    Everything,
    NoAcks,
    PageCache,
    LeaderAck,
    IdleProducer,
    UncleanElection,
    FaultyDisk,
    DamagedFile,
    WrongClock,
    FaultyStore,
    OutrunReader,
    RefusedRestore,
    HeldUp,
    NoQuorum,
    ErraticGroup,
}

impl Relaxed {
    /// The checks that a plan relaxes without any fault, because its configuration guarantees less.
    pub(super) fn by_plan(plan: &Plan) -> impl Iterator<Item = Relaxed> {
        let is_everything = plan.oracle == Oracle::Everything;
        let all = [
            (Relaxed::Everything, is_everything),
            (Relaxed::ErraticGroup, plan.erratic.members),
            (Relaxed::NoAcks, !is_everything && plan.clients.iter().any(|client| client.acks == 0)),
            (Relaxed::PageCache, !is_everything && plan.flush == Flush::PageCache),
        ];
        all.into_iter().filter_map(|(relaxed, is)| is.then_some(relaxed))
    }

    pub(crate) fn describe(self) -> &'static str {
        match self {
            Relaxed::Everything => "invariants and models, with oracle=Everything",
            Relaxed::NoAcks => "loss of records with acks=0",
            Relaxed::PageCache => "syncs before acknowledgements, with flush=PageCache",
            Relaxed::LeaderAck => "loss of uncommitted records with acks=1 at a change of leader",
            Relaxed::IdleProducer => "duplicates of a producer that may have expired",
            Relaxed::UncleanElection => "loss in a partition after its unclean election",
            Relaxed::FaultyDisk => "deadlines and errors of a node while its disk is faulty",
            Relaxed::DamagedFile => "files and responses of a damaged replica",
            Relaxed::WrongClock => "ages that a node with a wrong clock has judged",
            Relaxed::FaultyStore => "errors and remote reads while the object store is faulty",
            Relaxed::OutrunReader => "progress of readers that retention outruns on a slow link",
            Relaxed::RefusedRestore => "a restore from a bucket without a complete restore point",
            Relaxed::HeldUp => "deadlines and progress while messages or tasks are held up",
            Relaxed::NoQuorum => {
                "progress while no majority of the controllers serves, or healthy nodes are partitioned"
            }
            Relaxed::ErraticGroup => "sessions and reported partitions of the erratic members",
        }
    }
}

/// The records that were in flight while a producer retried a batch for so long that a broker may have forgotten it. They
/// may be stored again, as in Kafka.
pub(crate) fn sent_while_forgotten(plan: &Plan, history: &ClientHistory) -> BTreeSet<Vec<u8>> {
    let expiry = producer_expiry(plan);
    let end = history.records.last().map(|last| last.sent).unwrap_or_default();
    let flight = |sent: &Sent| sent.sent..sent.told.unwrap_or(end);
    let accepted = history.records.iter().filter(|sent| sent.outcome != Outcome::Refused);
    let long: Vec<_> =
        accepted.map(flight).filter(|time| time.end.saturating_sub(time.start) >= expiry).collect();
    let overlaps =
        |sent: &&Sent| long.iter().any(|time| sent.sent <= time.end && flight(sent).end >= time.start);
    history.records.iter().filter(overlaps).map(|sent| sent.value.clone()).collect_tree()
}
