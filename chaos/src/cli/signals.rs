//! The end of a sweep by a signal.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use ottla_core::env::until;
use ottla_net::env::TokioEnv;
use tokio::signal::unix::{SignalKind, signal};

/// Ends a sweep at Ctrl-C or SIGTERM, after the runs that are under way: then it prints its summary. The next one ends the
/// process.
pub(super) fn stop_when_told() -> impl Fn() -> bool {
    let is_over = Arc::new(AtomicBool::new(false));
    let is_told = is_over.clone();
    let wait = move || {
        let told = TokioEnv::run(1, async |_| {
            let kinds = [SignalKind::interrupt(), SignalKind::terminate()];
            let [mut interrupt, mut terminate] = kinds.map(signal);
            let (Ok(interrupt), Ok(terminate)) = (&mut interrupt, &mut terminate) else { return false };
            until(async { interrupt.recv().await.unwrap_or(()) }, terminate.recv()).await;
            is_over.store(true, Ordering::Relaxed);
            eprintln!("stopping after the current runs; interrupt again to exit immediately");
            until(async { interrupt.recv().await.unwrap_or(()) }, terminate.recv()).await;
            true
        });
        if told {
            std::process::exit(1);
        }
    };
    // Without the thread a signal ends the process.
    let _ = std::thread::Builder::new().name("signals".into()).spawn(wait);
    move || is_told.load(Ordering::Relaxed)
}
