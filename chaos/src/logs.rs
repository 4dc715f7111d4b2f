//! The logs of simulated nodes.

use std::io::{self, IsTerminal, Write};

use tracing_subscriber::{
    EnvFilter,
    filter::{LevelFilter, Targets},
    fmt::layer,
    prelude::*,
};

/// Puts the warnings and errors of brokers into traces, and prints what `RUST_LOG` asks for. A process that has a logger keeps it.
pub fn install() {
    let asked = EnvFilter::try_from_default_env().ok();
    let printed = layer().with_ansi(io::stderr().is_terminal()).with_writer(io::stderr);
    let bare = layer().with_ansi(false).without_time().with_target(false);
    let traced =
        bare.with_writer(|| Remarks).with_filter(Targets::new().with_target("ottla", LevelFilter::WARN));
    let logger = tracing_subscriber::registry().with(traced);
    // A layer of `None` would take all spans, and madsim enters one at each poll: that is a third of a run's time.
    let _ = match asked {
        Some(asked) => logger.with(printed.with_filter(asked)).try_init(),
        None => logger.try_init(),
    };
}

/// Makes a remark of each line. The logger writes a line at once.
struct Remarks;

impl Write for Remarks {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        ottla_sim::remark(format_args!("log: logs {}", String::from_utf8_lossy(line).trim()));
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
