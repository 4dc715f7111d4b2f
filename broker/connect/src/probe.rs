//! What a sink that stores its own offsets can find out about a partition.

use std::{ops::Range, sync::Arc};

use futures_util::future::BoxFuture;
use ottla_client::consumer::ConsumerRecord;

use crate::{Partition, Result};

/// A partition around one offset.
#[derive(Default)]
pub(crate) struct Probe {
    /// The log start and the high watermark.
    pub(crate) offsets: Range<i64>,
    pub(crate) record: Option<ConsumerRecord>,
    /// The record's transaction is aborted, and the sink reads only committed ones.
    pub(crate) is_aborted: bool,
    /// Without a record: where the given leader epoch ends, if the partition has reached it.
    pub(crate) epoch_end: Option<i64>,
    /// Without a record: the offset of the sink's group.
    pub(crate) committed: Option<i64>,
}

/// Takes a partition, an offset, and the leader epoch that its record had.
pub(crate) type Prober = Arc<dyn Fn(Partition, i64, i32) -> BoxFuture<'static, Result<Probe>> + Send + Sync>;
