//! The logs of simulated nodes.

use std::{
    cell::Cell,
    fmt::{self, Write as _},
    io::{self, IsTerminal},
    sync::LazyLock,
};

use ottla_sim::observer::LogLine;
use tracing::{
    Dispatch, Event, Level, Subscriber,
    field::{Field, Visit},
};
use tracing_subscriber::{
    Layer,
    filter::{LevelFilter, Targets},
    fmt::layer,
    layer::Context,
    prelude::*,
};

/// The logger for every run of a plan. The verdict depends on log lines, so a run uses it even if the process
/// has another logger.
pub(crate) static LOGGER: LazyLock<Dispatch> = LazyLock::new(|| {
    let reported = Reporter.with_filter(Targets::new().with_target("ottla", LevelFilter::DEBUG));
    let logger = tracing_subscriber::registry().with(reported);
    let printed = layer().with_ansi(io::stderr().is_terminal()).with_writer(io::stderr);
    // A `None` layer would enable all spans. madsim enters one at each poll, which would cost a third of a
    // run's time.
    match std::env::var("RUST_LOG").ok().and_then(|levels| levels.parse::<Targets>().ok()) {
        Some(asked) => logger.with(printed.with_filter(asked)).into(),
        None => logger.into(),
    }
});

/// Installs a global logger that adds the brokers' warnings and errors to the traces of all simulations, and
/// prints what `RUST_LOG` selects.
///
/// Does nothing if the process already has a logger. Running a plan does not require this call.
pub fn install() {
    let _ = tracing::dispatcher::set_global_default(LOGGER.clone());
}

/// The prefix that marks the text of a reported INFO line.
pub(crate) const INFO: &str = "INFO ";

thread_local! {
    /// Whether INFO lines are reported with their text. Formatting is slow, so only a run with a journal sets
    /// this.
    pub(crate) static REPORTS_INFO: Cell<bool> = const { Cell::new(false) };
    /// The id of the line that is being reported: the `name:` of its statement.
    pub(crate) static LINE_ID: Cell<&'static str> = const { Cell::new("") };
}

/// Reports each line to the world in which it is logged.
struct Reporter;

impl<S: Subscriber> Layer<S> for Reporter {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let (metadata, mut text) = (event.metadata(), Text::default());
        if *metadata.level() <= Level::WARN {
            event.record(&mut text);
            ottla_sim::remark(format_args!("log: logs {} {}", metadata.level(), text.0));
        } else if *metadata.level() == Level::INFO && REPORTS_INFO.get() {
            event.record(&mut text);
            text.0.insert_str(0, INFO);
        }
        let source = (metadata.file().unwrap_or_default(), metadata.line().unwrap_or_default());
        LINE_ID.set(metadata.name());
        ottla_sim::log(&LogLine { source, is_error: *metadata.level() == Level::ERROR, text: text.0 });
    }
}

/// The message of a line, followed by its other fields.
#[derive(Default)]
struct Text(String);

impl Visit for Text {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        match field.name() {
            "message" => self.0.insert_str(0, &format!("{value:?}")),
            name => _ = write!(self.0, " {name}={value:?}"),
        }
    }
}
