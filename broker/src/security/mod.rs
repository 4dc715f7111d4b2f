//! How a node authenticates its clients and itself, what it audits, and what it meters.
//!
//! Only the code that builds and accepts listeners asks whether security is configured. Behind it every connection has a
//! principal, which is `User:ANONYMOUS` if nobody has authenticated.

pub(crate) mod audit;
pub(crate) mod leases;
pub(crate) mod listener;
pub(crate) mod meters;
pub(crate) mod refresh;
pub(crate) mod setup;
pub(crate) mod shared;
pub(crate) mod stores;
pub(crate) mod unauthenticated;
