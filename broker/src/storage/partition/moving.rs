//! Partition operations for moving a log to another log directory.

use std::time::Duration;

use ottla_core::{
    env::{Env, disk::Trouble, until},
    log::{Log, layout::Layout},
};

use super::Partition;

/// How long a leader waits for its last records to be committed. Their producers would otherwise have to send
/// them again.
const COMMIT_WITHIN: Duration = Duration::from_millis(500);

/// A partition whose log is being copied to another directory.
pub(crate) struct MoveSource<'a, E: Env> {
    partition: &'a Partition<E>,
}

impl<E: Env> Partition<E> {
    /// Returns the operations of a move to another log directory.
    pub(crate) fn move_source(&self) -> MoveSource<'_, E> {
        MoveSource { partition: self }
    }
}

impl<E: Env> MoveSource<'_, E> {
    /// Suspends or resumes compaction, which would replace files that are being copied.
    pub(crate) fn set_moving(&self, is_moving: bool) {
        self.partition.lock().suspensions.set_moving(is_moving);
    }

    /// Returns the log's layout, or `None` if it is offline.
    pub(crate) fn layout(&self) -> Option<Layout> {
        self.partition.lock().log.as_ref().ok().map(Log::layout)
    }

    /// Stops appends, and waits for the earlier ones. The caller must prevent role changes, and
    /// [detach](MoveSource::detach) the log in any case.
    pub(crate) async fn stop_appends(&self) {
        self.partition.quiesce().await;
        if let Ok(end) = self.partition.own_end() {
            until(self.partition.env.sleep(COMMIT_WITHIN), self.partition.committed(&end)).await;
        }
    }

    /// Takes the log offline, so that nothing changes its files, and returns its last layout. Unless another
    /// [`Partition`] takes this one's place, the log is reopened where it is.
    pub(crate) fn detach(&self) -> Option<Layout> {
        let mut inner = self.partition.lock();
        let layout = inner.log.as_ref().ok().map(Log::layout);
        inner.take_offline("it was about to move to another log directory", Trouble::Exhausted);
        layout
    }
}
