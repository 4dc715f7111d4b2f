//! The storage on this disk: partitions with their logs, syncs, checkpoints, and leftover directories.

mod backlog;
pub(crate) mod flusher;
pub(crate) mod original;
pub(crate) mod partition;
mod pending_syncs;
pub(crate) mod replicas;
pub(crate) mod room;
pub(crate) mod sync_state;
