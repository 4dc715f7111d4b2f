//! Ids for producers: a broker takes them from the controller in blocks.
//!
//! After a restore, ids lie far from those that the original gave out, so that no producer is taken for an earlier one. A node that is
//! the only controller steps over ids after each restart, because a snapshot of its volume looks like the original.

use std::{ops::Range, sync::Arc};

use ottla_core::{env::Env, errors::ErrorCode, types::ProducerId};

use crate::controller::Channel;

/// The ids that this broker may give.
pub(crate) struct ProducerIds<E: Env> {
    channel: Arc<Channel<E>>,
    block: tokio::sync::Mutex<Range<i64>>,
}

impl<E: Env> ProducerIds<E> {
    /// None yet.
    pub(crate) fn new(channel: Arc<Channel<E>>) -> ProducerIds<E> {
        ProducerIds { channel, block: tokio::sync::Mutex::new(0..0) }
    }

    /// An id that no other producer has.
    ///
    /// # Errors
    /// The controller does not give a block: COORDINATOR_LOAD_IN_PROGRESS, whatever the reason is. It is the one code at
    /// which every client asks the same broker again; at COORDINATOR_NOT_AVAILABLE Java's producers look for a
    /// coordinator that a producer without transactions does not have.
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
