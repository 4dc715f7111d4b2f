//! What a fault can do to a partition or to the quorum.

use serde::Serialize;

/// The most severe comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Effect {
    QuorumLost,
    #[serde(rename = "loses_records")]
    Loses,
    NeedsUncleanElection,
    QuorumStops,
    #[serde(rename = "stops_reads_and_writes")]
    StopsAll,
    StopsWrites,
    StopsAcksAll,
    #[serde(rename = "loses_acks_1")]
    LosesAcksOne,
}

impl Effect {
    /// Whether a partition refuses service while the faults last.
    pub(crate) fn is_stop(self) -> bool {
        matches!(self, Effect::StopsAll | Effect::StopsWrites | Effect::StopsAcksAll)
    }

    /// The id of its violation.
    pub(crate) fn id(self) -> &'static str {
        match self {
            Effect::Loses | Effect::LosesAcksOne => "LOST",
            Effect::QuorumLost | Effect::NeedsUncleanElection => "STUCK",
            Effect::QuorumStops | Effect::StopsAll | Effect::StopsWrites | Effect::StopsAcksAll => "STOPPED",
        }
    }

    /// What happened in one run, after the name of the partition or the quorum.
    pub(crate) fn predicate(self) -> &'static str {
        match self {
            Effect::QuorumLost => "does not bring the cluster back after the faults",
            Effect::Loses => "has lost what it acknowledged with acks=all",
            Effect::NeedsUncleanElection => "has no leader after the faults, until an unclean election",
            Effect::QuorumStops => "has no active controller that clients can reach",
            Effect::StopsAll => "serves no reads and no writes",
            Effect::StopsWrites => "accepts no writes",
            Effect::StopsAcksAll => "accepts no writes with acks=all",
            Effect::LosesAcksOne => "has lost what it acknowledged with acks=1",
        }
    }

    /// The heading of a finding.
    pub(crate) fn heading(self) -> &'static str {
        match self {
            Effect::QuorumLost => "STOPS: the cluster, which does not come back after the fault",
            Effect::Loses => "CAN LOSE: acknowledged records, even with acks=all",
            Effect::NeedsUncleanElection => {
                "CAN LOSE: no leader even after the fault, until an operator accepts an unclean election"
            }
            Effect::QuorumStops => {
                "STOPS: the metadata quorum, so no leader, in-sync set or topic can change"
            }
            Effect::StopsAll => "STOPS: all reads and writes",
            Effect::StopsWrites => "STOPS: all writes",
            Effect::StopsAcksAll => "STOPS: writes with acks=all, and consumers see no new records",
            Effect::LosesAcksOne => "CAN LOSE: records acknowledged with acks=1",
        }
    }
}
