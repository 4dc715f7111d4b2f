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
#[cfg(feature = "real")]
mod mounts;
mod moves;
mod probing;
#[cfg(feature = "real")]
pub mod real;
pub mod restore;
mod retention;
mod scrub;
mod secondary;
mod start;
mod stop;
mod survey;
#[cfg(feature = "real")]
pub mod testing;
mod warnings;
mod watch;
mod withdrawal;

pub use start::Running;
