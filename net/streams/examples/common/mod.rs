//! Runs an example as a service.

use std::process::ExitCode;

use ottla_streams::{Client, Config, Result, Streams, Topology};
use tokio::signal::unix::{SignalKind, signal};

/// Runs until SIGINT or SIGTERM. Warnings and the reason for a failure go to standard error.
pub(crate) fn serve(topology: Result<Topology>, bootstrap: &str, config: Config) -> ExitCode {
    tracing_subscriber::fmt().with_writer(std::io::stderr).with_ansi(false).init();
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime can be started");
    let served = runtime.block_on(async {
        let mut terminated = signal(SignalKind::terminate()).expect("signals can be received");
        let stop = async {
            tokio::select! {
                _ = tokio::signal::ctrl_c() => {}
                _ = terminated.recv() => {}
            }
        };
        Streams::start(&topology?, Client::to(bootstrap)?, config)?.run_until(stop).await
    });
    served.map_or_else(|error| fail(&error.to_string()), |()| ExitCode::SUCCESS)
}

pub(crate) fn fail(why: &str) -> ExitCode {
    eprintln!("{why}");
    ExitCode::FAILURE
}
