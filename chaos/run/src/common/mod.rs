//! Definitions that all layers of a run share.

pub(crate) mod hosts;
pub(crate) mod settings;
pub(crate) mod slot;
pub(crate) mod spec;
pub(crate) mod spent;
