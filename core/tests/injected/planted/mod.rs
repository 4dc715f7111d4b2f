//! Bugs that are put back for as long as something is tried.

use std::any::Any;

/// Runs `attempt` with a bug injected.
pub(crate) fn with_bug<T>(name: &str, attempt: impl FnOnce() -> T) -> T {
    without_bugs(|| {
        ottla_core::planted::enable(name).expect("the name of a bug");
        attempt()
    })
}

/// Runs `attempt` while no other test of this program has a bug injected.
pub(crate) fn without_bugs<T>(attempt: impl FnOnce() -> T) -> T {
    let _alone = fail::FailScenario::setup();
    attempt()
}

/// Returns the message of a panic.
pub(crate) fn said(panic: &(dyn Any + Send)) -> String {
    panic.downcast_ref::<String>().cloned().unwrap_or_default()
}
