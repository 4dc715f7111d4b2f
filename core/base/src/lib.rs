//! What brokers and clients have in common: types, error codes, limits, record batches and the environment's traits.
//!
//! The codec, the client and the simulator depend on this crate alone, so a change to the broker's state machines does not
//! rebuild them. `ottla-core` re-exports every module.

pub mod acl;
pub mod collect;
pub mod env;
pub mod errors;
pub mod jaas;
pub mod limits;
pub mod planted;
pub mod properties;
pub mod providers;
pub mod quota;
pub mod record;
#[doc(hidden)]
pub mod relay;
pub mod secret;
pub mod text;
pub mod topic_settings;
pub mod types;
