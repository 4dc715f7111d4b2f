//! Carries a plan out, and judges what clients saw. Users take these items from `ottla-chaos`.
//!
//! The broker's generic code is compiled here, and a run spends its time here. Only this part of `chaos` is optimised.

/// A run makes and drops millions of small values; the system's allocator takes a fifth of its time.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

pub mod check;
pub mod group;
pub mod history;
pub mod live;
pub mod readers;
pub mod run;
pub mod transactions;

mod serve;
mod workload;

use ottla_chaos_plan as plan;
pub use run::{LOOK, nemesis::aimed, verdict::is_invariant};
pub use run::{Verdict, run};
pub use serve::serve;
pub use workload::{TOPIC, name as record_name};

const NO_PANIC: &str = "a run ends with its first panic";
