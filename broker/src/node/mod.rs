//! One process: starts, registers, applies what is committed, looks after its disk, and stops.

mod balancing;
mod catch_up;
mod checks;
mod compaction;
mod damage;
mod deferred;
mod directory;
mod disk_watch;
mod displacement;
mod empty_replicas;
pub mod inspect;
mod metadata;
mod missing;
mod moves;
pub mod preflight;
mod probing;
pub mod restore;
mod retention;
mod scrub;
mod secondary;
mod start;
mod stop;
mod survey;
pub mod testing;
mod warnings;
mod watch;
mod withdrawal;

pub use start::Running;
