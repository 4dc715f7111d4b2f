//! Executes a plan and checks what its clients observed. Users import these items from `ottla-chaos`.
//!
//! The broker's generic code is compiled here, and a run spends its time here.
//!
//! Each layer uses only those before it: `common`, `workloads`, `excuses`, `cluster`, `checks`, `faults`,
//! `run`.

// The proof that a client's future is `Send` reaches through its login into the HTTP library.
#![recursion_limit = "256"]
pub mod journal;
pub mod live;
pub mod logs;
pub mod run;

mod checks;
mod cluster;
mod common;
mod excuses;
mod faults;
mod serve;
mod workloads;

pub use checks::{decisions::refusals::error_codes, excused::Excused, model::files::CoveredLog};
pub use faults::timeline::aimed;
pub use ottla_chaos_check::{
    Location, Subject, Violation, history, history::name as record_name, records as check,
};
use ottla_chaos_plan as plan;
pub use run::{CHECK_INTERVAL, Verdict, run, verdict::is_invariant};
pub use serve::{restore_directory, restore_from_bucket};
pub use serve::{serve, start_broker, stop_broker};
pub use workloads::{auditor::fetched_from, group, readers, target::TOPIC, transactions};
