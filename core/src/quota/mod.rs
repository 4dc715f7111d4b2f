//! Client quotas: whom they apply to, and how long a client that exceeds one has to wait.

mod bucket;
mod table;

pub use bucket::Bucket;
pub use ottla_base::quota::*;
pub use table::{Applicable, Quotas};
