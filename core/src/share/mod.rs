//! Share groups (KIP-932): queues whose records are acknowledged one by one.
//!
//! Their members and assignments are in the group coordinator: see [`crate::group::share`].

pub mod config;
pub mod limits;
pub mod partition;
mod refusal;
pub mod sessions;
pub mod state;

pub use self::refusal::Refusal;
