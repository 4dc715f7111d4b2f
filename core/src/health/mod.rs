//! What is wrong with a cluster, and the measurements that show it.

mod condition;
pub mod directory;
pub mod meter;
pub mod report;
pub mod verdict;

pub use condition::{COORDINATOR_FAILED, Condition, METADATA_OUTDATED, Severity};
