//! Carries a plan out, and judges what clients saw. Users take these items from `ottla-chaos`.
//!
//! The broker's generic code is compiled here, and a run spends its time here.

pub mod group;
pub mod journal;
pub mod live;
pub mod logs;
pub mod readers;
pub mod run;
pub mod transactions;

mod auditor;
mod notebook;
mod operator;
mod queue;
mod serve;
mod shared;
mod tiering;
mod workload;

pub use ottla_chaos_check::{history, records as check};
use ottla_chaos_plan as plan;
pub use run::{LOOK, nemesis::aimed, verdict::is_invariant};
pub use run::{Verdict, run};
pub use serve::{serve, start_broker, stop_broker};
pub use workload::{TOPIC, name as record_name};

const NO_PANIC: &str = "a run ends with its first panic";
