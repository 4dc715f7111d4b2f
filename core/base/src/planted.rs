//! Injected bugs, which can be enabled on purpose to show that the simulator and the tests find them.

use std::{
    cell::RefCell,
    sync::atomic::{AtomicBool, Ordering},
};

/// Injects a bug if it is enabled. The macro goes after the correct code, so that this code reads as if the
/// bug did not exist. `planted!("name": variable = wrong)` shadows a variable with a wrong value, and
/// `planted!("name", statement)` runs an additional statement.
#[macro_export]
macro_rules! planted {
    ($name:literal: $variable:ident = $wrong:expr) => {
        let $variable = if $crate::planted::is_planted($name) { $wrong } else { $variable };
    };
    ($name:literal, $($wrong:tt)+) => {
        if $crate::planted::is_planted($name) {
            $($wrong)+
        }
    };
}

/// Asserts an invariant that a single state machine maintains. The message begins with the invariant's id.
/// The assertion is disabled while a bug is injected, because those bugs test the simulator's own checkers.
#[macro_export]
macro_rules! invariant {
    ($holds:expr, $($message:tt)+) => {
        assert!($holds || $crate::planted::is_any_planted(), $($message)+)
    };
}

/// Whether the simulator can run in this build, which then contains the injected bugs. Release builds abort
/// on panic, so they contain none. A cargo feature would make the tests and `cargo build` compile every crate
/// separately.
pub const IS_SIMULATION_BUILD: bool = cfg!(all(madsim, panic = "unwind"));

/// Lets [`is_planted`] skip the fail points' shared lock until a bug is enabled.
static IS_ANY_ENABLED: AtomicBool = AtomicBool::new(false);

/// Enables an injected bug in this process, until its fail point is removed. Only the simulator and tests call this.
///
/// # Errors
/// This build has no injected bugs.
pub fn enable(name: &str) -> Result<(), String> {
    IS_ANY_ENABLED.store(true, Ordering::Relaxed);
    #[cfg(madsim)]
    if IS_SIMULATION_BUILD {
        return fail::cfg(name, "return");
    }
    Err(format!("{name} is not in this build: use `cargo chaos` in a clone of Ottla"))
}

thread_local! {
    /// The bugs of the simulation that runs on this thread.
    static OF_THREAD: RefCell<Vec<&'static str>> = const { RefCell::new(Vec::new()) };
}

/// Enables an injected bug for the simulation on the calling thread only. That is how a plan runs with a historical rule.
pub fn enable_on_thread(name: &'static str) {
    OF_THREAD.with_borrow_mut(|names| names.push(name));
}

/// Whether this thread has a bug, or this process has ever enabled one.
#[inline]
pub fn is_any_planted() -> bool {
    IS_SIMULATION_BUILD && is_any_enabled()
}

fn is_any_enabled() -> bool {
    IS_ANY_ENABLED.load(Ordering::Relaxed)
        || OF_THREAD.try_with(|names| !names.borrow().is_empty()) == Ok(true)
}

/// Whether the bug of this name is enabled.
#[inline]
pub fn is_planted(name: &str) -> bool {
    is_any_planted()
        && (is_enabled(name) || OF_THREAD.try_with(|names| names.borrow().contains(&name)) == Ok(true))
}

#[cold]
fn is_enabled(name: &str) -> bool {
    #[cfg(madsim)]
    fail::fail_point!(name, |_| true);
    let _ = name;
    false
}
