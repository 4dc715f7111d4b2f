//! Records that are in no batch yet.

use ottla_base::types::Mono;
use tokio::sync::oneshot;

use super::{ProducerRecord, reports::Told};
use crate::ClientError;

/// The records that wait for the partitions of one topic, in their order.
pub(super) struct Unplaced {
    pub(super) records: Vec<Waiting>,
    /// The lowest partition that one of them may go to.
    pub(super) lowest: usize,
    /// Why the last look for the topic has failed.
    pub(super) hindrance: Option<ClientError>,
}

pub(super) struct Waiting {
    /// A flush waits for this number.
    pub(super) number: u64,
    pub(super) record: Taken,
    pub(super) sender: oneshot::Sender<Told>,
}

/// A record that has its room in the buffer.
pub(super) struct Taken {
    pub(super) record: ProducerRecord,
    pub(super) at: Mono,
    pub(super) timestamp: i64,
    /// The bytes that it needs in a batch, and those that it holds of the buffer.
    pub(super) size: usize,
    pub(super) held: usize,
}
