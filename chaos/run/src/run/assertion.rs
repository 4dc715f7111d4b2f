//! A failed assertion as a violation.

use std::{
    any::Any,
    cell::OnceCell,
    panic,
    sync::{Arc, Once, OnceLock},
};

use super::verdict::is_invariant;

/// The file and line of a run's first panic. Only a hook learns them, on the thread of the run.
#[derive(Clone, Default)]
pub(super) struct Place(Arc<OnceLock<String>>);

thread_local! {
    static WATCHED: OnceCell<Place> = const { OnceCell::new() };
}

impl Place {
    /// Notes the first panic of the calling thread.
    pub(super) fn watch(self) {
        static HOOK: Once = Once::new();
        HOOK.call_once(|| {
            let next = panic::take_hook();
            panic::set_hook(Box::new(move |panic| {
                if let (Ok(Some(place)), Some(at)) =
                    (WATCHED.try_with(|place| place.get().cloned()), panic.location())
                {
                    place.0.get_or_init(|| format!("{}:{}", at.file(), at.line()));
                }
                next(panic);
            }));
        });
        WATCHED.with(|place| _ = place.set(self));
    }

    /// The violation, in one line. The message of an assertion that checks an invariant begins with the invariant's id.
    pub(super) fn violation(&self, panic: &(dyn Any + Send)) -> String {
        let text =
            panic.downcast_ref::<&str>().copied().or(panic.downcast_ref::<String>().map(String::as_str));
        let text = text.unwrap_or_default().trim_start_matches("assertion `left == right` failed: ");
        let text = text.lines().map(str::trim).collect::<Vec<_>>().join(": ");
        let id = if is_invariant(&text) { "" } else { "PANIC: " };
        format!("{id}{text}: an assertion fails in {}", self.0.get().map_or("the run", |place| place))
    }
}
