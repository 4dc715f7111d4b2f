//! How a log's offsets relate to those in its directory's checkpoint files.

use ottla_core::{env::Env, types::Offset};

use super::{Partition, storage_errors::Checkpointed};

/// A snapshot of a log's offsets, with the checkpointed offsets that recovery would use after a crash.
#[derive(Clone, Copy)]
pub(crate) struct CheckpointState {
    pub(crate) recovery_point: Offset,
    /// The log start offset, or the one at which the log is about to restart.
    pub(crate) log_start: Offset,
    /// The offset up to which the log is compacted.
    pub(crate) compacted_to: Offset,
    /// Whether segments cannot be deleted until a checkpoint has stored the producer state.
    pub(crate) needs_snapshot: bool,
    /// The offsets in the files.
    stored: Checkpointed,
    /// The present start and end of the log, unless it is offline.
    online: Option<(Offset, Offset)>,
    is_restarting: bool,
}

impl<E: Env> Partition<E> {
    pub(crate) fn checkpoint_state(&self) -> CheckpointState {
        let inner = self.lock();
        let (recovery_point, log_start, compacted_to) = match &inner.log {
            Ok(log) => (
                log.recovery_point(),
                inner.truncation.restart_at().unwrap_or(log.log_start()),
                log.compacted_to(),
            ),
            Err(offline) => {
                let compacted_to = offline.deferred.map_or(Offset(0), |deferred| deferred.compacted_to);
                (offline.recovery_point, offline.log_start, compacted_to)
            }
        };
        CheckpointState {
            recovery_point,
            log_start,
            compacted_to,
            needs_snapshot: inner.log.as_ref().is_ok_and(|log| log.needs_snapshot()),
            stored: inner.checkpointed,
            online: inner.log.as_ref().ok().map(|log| (log.log_start(), log.log_end())),
            is_restarting: inner.truncation.restart_at().is_some(),
        }
    }

    /// Records what was written to the directory's checkpoint files.
    pub(crate) fn note_checkpointed(&self, update: impl FnOnce(&mut Checkpointed)) {
        update(&mut self.lock().checkpointed);
    }
}

impl CheckpointState {
    /// Whether the log is online, and its last checkpoint covers all of it.
    pub(crate) fn is_complete(self) -> bool {
        self.online.is_some_and(|(_, end)| self.recovery_point == end)
    }

    /// Whether the stored recovery point covers the records below `offset`.
    pub(crate) fn covers(self, offset: Offset) -> bool {
        self.online.is_some() && offset <= self.recovery_point.min(self.stored.recovery_point)
    }

    /// Whether the records below `start` will stay deleted after a crash.
    pub(crate) fn has_stored_start(self, start: Offset) -> bool {
        start <= self.stored.log_start
    }

    /// Whether a crash could bring deleted records back.
    pub(crate) fn has_unstored_start(self) -> bool {
        self.online.is_some_and(|(start, _)| !self.has_stored_start(start))
    }

    /// Whether the log start offset is past the stored recovery point.
    pub(crate) fn starts_beyond_checkpoint(self) -> bool {
        self.online.is_some() && !self.is_restarting && self.stored.recovery_point < self.log_start
    }

    /// Returns the log start offset that is safe to store. It must not advance past the stored recovery
    /// point, or recovery would mistake an emptied file for the result of a power loss.
    pub(crate) fn start_to_store(self) -> Offset {
        if self.starts_beyond_checkpoint() {
            self.log_start.min(self.stored.log_start)
        } else {
            self.log_start
        }
    }
}
