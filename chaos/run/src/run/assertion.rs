//! Runs a simulation so that a failed assertion becomes a violation.

use std::{
    any::Any,
    cell::OnceCell,
    panic::{self, AssertUnwindSafe, catch_unwind},
    sync::{Arc, Once, OnceLock},
};

use ottla_net::messages::ApiKey;
use ottla_sim::{World, trace::Lines};

use super::verdict::is_invariant;
use crate::logs::LOGGER;

/// Runs `main` in a world whose observer gets the nodes' log lines.
///
/// # Errors
/// An assertion has failed. The error is the text of the violation.
pub fn simulate<T: Send + 'static, F: Future<Output = T> + 'static>(
    seed: u64,
    lines: &Lines,
    main: impl FnOnce(World) -> F + Send + 'static,
) -> Result<T, String> {
    let (location, logger) = (PanicLocation::default(), &*LOGGER);
    let watched = location.clone();
    let logged = move |world| async move {
        watched.watch();
        let _logger = tracing::dispatcher::set_default(logger);
        main(world).await
    };
    catch_unwind(AssertUnwindSafe(|| ottla_sim::run_traced(seed, lines.clone(), logged)))
        .map_err(|panic| location.violation(&*panic))
}

/// Replaces the API key in a line of the trace with the API's name. The simulated network knows only the key.
pub fn with_api_name(line: String) -> String {
    let key = |rest: &str| rest.split(' ').next()?.parse::<i16>().ok();
    let Some((before, rest)) = line.split_once(": api ") else { return line };
    match ApiKey::ALL.iter().find(|api| key(rest) == Some(**api as i16)) {
        Some(api) => {
            format!("{before}: {}{}", api.spec().name, rest.trim_start_matches(|c: char| c.is_ascii_digit()))
        }
        None => line,
    }
}

/// The file and line of a run's first panic. Only a panic hook on the run's thread has access to them.
#[derive(Clone, Default)]
struct PanicLocation(Arc<OnceLock<String>>);

thread_local! {
    static WATCHED: OnceCell<PanicLocation> = const { OnceCell::new() };
}

impl PanicLocation {
    /// Notes the first panic of the calling thread.
    fn watch(self) {
        static HOOK: Once = Once::new();
        HOOK.call_once(|| {
            let next = panic::take_hook();
            panic::set_hook(Box::new(move |panic| {
                if let (Ok(Some(location)), Some(at)) =
                    (WATCHED.try_with(|location| location.get().cloned()), panic.location())
                {
                    location.0.get_or_init(|| format!("{}:{}", at.file(), at.line()));
                }
                next(panic);
            }));
        });
        WATCHED.with(|location| _ = location.set(self));
    }

    /// Formats a panic as a one-line violation. An assertion that checks an invariant begins its message with
    /// the invariant's id.
    fn violation(&self, panic: &(dyn Any + Send)) -> String {
        let text =
            panic.downcast_ref::<&str>().copied().or(panic.downcast_ref::<String>().map(String::as_str));
        let text = text.unwrap_or_default().trim_start_matches("assertion `left == right` failed: ");
        let text = text.lines().map(str::trim).collect::<Vec<_>>().join(": ");
        let id = if is_invariant(&text) { "" } else { "PANIC: " };
        format!("{id}{text}: an assertion fails in {}", self.0.get().map_or("the run", |location| location))
    }
}
