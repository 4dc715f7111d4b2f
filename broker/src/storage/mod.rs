//! The storage on this node's disks: partitions with their logs, syncs, checkpoints, and leftover
//! directories.

mod backlog;
mod buffer_space;
mod descriptors;
pub(crate) mod flusher;
mod foreground;
pub(crate) mod last_mount;
pub(crate) mod log_dir;
mod log_states;
pub(crate) mod original;
pub(crate) mod partition;
mod pending_syncs;
pub(crate) mod placement;
pub(crate) mod replicas;
pub(crate) mod room;
pub(crate) mod sync_state;
pub(crate) mod sync_times;
pub(crate) mod time_search;
