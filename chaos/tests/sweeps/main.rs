//! Sweeps over fixed seeds, with plans of full length. They take minutes, so `cargo test` leaves them to
//! `cargo test --workspace --test sweeps`.

mod cluster;
mod single;

/// Runs a plan. A run that does not end fails its test.
fn run(plan: &ottla_chaos::Plan, keep: usize) -> ottla_chaos::Verdict {
    let _watchdog = ottla_harness::Watchdog::start();
    ottla_chaos::run(plan, keep)
}
