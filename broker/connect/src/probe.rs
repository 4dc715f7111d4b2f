//! What a sink that stores its own offsets can find out about a partition.

use async_trait::async_trait;
use ottla_client::{
    consumer::ConsumerRecord,
    position::{Continuity, LogPosition},
};

use crate::{Partition, Result};

/// What a partition has at one offset.
pub(crate) enum Probe {
    Record(ConsumerRecord),
    /// A record of an aborted transaction, and the sink reads only committed ones.
    Aborted,
    /// Retention or compaction has removed the record, or the offset is that of a transaction marker.
    Removed,
    /// The partition ends earlier.
    Unwritten,
}

#[async_trait]
pub(crate) trait Prober: Send + Sync {
    async fn check(&self, partition: &Partition, position: LogPosition) -> Result<Continuity>;

    async fn probe(&self, partition: &Partition, offset: i64) -> Result<Probe>;
}
