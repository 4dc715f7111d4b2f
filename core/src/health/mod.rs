//! What is wrong with a cluster, and the measurements that show it.

mod condition;
#[doc(hidden)]
pub mod directory;
#[doc(hidden)]
pub mod meter;
#[doc(hidden)]
pub mod report;
#[doc(hidden)]
pub mod verdict;

pub use condition::{Condition, METADATA_OUTDATED, Severity};
