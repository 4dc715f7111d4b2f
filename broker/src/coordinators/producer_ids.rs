//! Allocates producer ids, which a broker obtains from the controller in blocks.
//!
//! After a restore, ids start far from those that the original cluster issued, so that no producer is
//! mistaken for an earlier one. A node that is the only controller skips ids after each restart, because a
//! snapshot of its volume is indistinguishable from the original.

use std::{ops::Range, sync::Arc};

use ottla_core::{env::Env, errors::ErrorCode, types::ProducerId};

use crate::controller::Channel;

/// The producer ids that this broker may issue.
pub(crate) struct ProducerIds<E: Env> {
    channel: Arc<Channel<E>>,
    block: tokio::sync::Mutex<Range<i64>>,
}

impl<E: Env> ProducerIds<E> {
    /// Creates an allocator that has no block yet.
    pub(crate) fn new(channel: Arc<Channel<E>>) -> ProducerIds<E> {
        ProducerIds { channel, block: tokio::sync::Mutex::new(0..0) }
    }

    /// Returns an unused producer id.
    ///
    /// # Errors
    /// `COORDINATOR_LOAD_IN_PROGRESS` if the controller does not provide a block, for any reason. It is the
    /// only code on which every client retries with the same broker. On `COORDINATOR_NOT_AVAILABLE`, Java
    /// producers look for a coordinator, which a non-transactional producer does not have.
    pub(crate) async fn next(&self) -> Result<ProducerId, ErrorCode> {
        let mut block = self.block.lock().await;
        if block.is_empty() {
            *block = self.channel.producer_ids().await.map_err(|code| {
                tracing::debug!("no producer ids: {code}");
                ErrorCode::CoordinatorLoadInProgress
            })?;
        }
        Ok(ProducerId(block.next().expect("the block is not empty")))
    }
}
