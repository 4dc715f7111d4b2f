//! What a model provides to the searches: a state, the steps that are possible in it, and their checks.

use std::{
    fmt,
    hash::Hash,
    panic::{AssertUnwindSafe, catch_unwind},
};

use crate::bounds::Bounds;

/// The state of a model. Its hash must cover everything that a later step or check depends on.
pub(crate) trait Machine: Clone + Hash {
    type Step: Copy + PartialEq;

    /// Returns the initial state, or why these bounds are inconsistent.
    fn new(bounds: &Bounds) -> Result<Self, String>;

    /// Returns the steps that are possible now.
    fn steps(&self) -> Vec<Self::Step>;

    /// Whether a step disrupts the protocol. Random schedules take such steps rarely, so that it makes progress between them.
    fn is_fault(&self, step: Self::Step) -> bool;

    /// Whether a step ends a delay. Some random schedules put such steps off for long.
    fn ends_delay(_step: Self::Step) -> bool {
        false
    }

    /// Names a possible step. A replay finds it by this text, so no other possible step may have the same.
    fn describe(&self, step: Self::Step) -> String;

    /// Takes a possible step, and checks the properties. The state is discarded after an error.
    fn apply(&mut self, step: Self::Step, notes: &mut Notes) -> Checked;
}

/// Why a step has no successor state.
pub(crate) enum Halt {
    /// The step leads beyond the bounds, or only tested the state.
    Discard,
    /// A property does not hold. The text starts with its id.
    Violation(String),
}

pub(crate) type Checked = Result<(), Halt>;

/// Ends the step with a violation of the property `$id`, unless `$holds`.
macro_rules! check {
    ($holds:expr, $id:literal, $($why:tt)+) => {
        let holds: bool = $holds;
        if !holds {
            return Err($crate::machine::Halt::Violation(format!("{}: {}", $id, format_args!($($why)+))));
        }
    };
}
pub(crate) use check;

/// Declares a constant for each coverage probe of a model, and `PROBES` with all of them.
macro_rules! probes {
    ($($name:ident = $text:literal,)*) => {
        $(const $name: &str = $text;)*
        const PROBES: &[&str] = &[$($name),*];
    };
}
pub(crate) use probes;

/// Discards the step unless it stays within the bounds.
pub(crate) fn stay_within(is_within: bool) -> Checked {
    if is_within { Ok(()) } else { Err(Halt::Discard) }
}

/// What one step reports besides its result.
#[derive(Default)]
pub(crate) struct Notes {
    /// The coverage probes that it has reached.
    pub(crate) reached: Vec<&'static str>,
    /// Its effects in words. They are collected only for a counterexample.
    pub(crate) effects: Option<Vec<String>>,
}

impl Notes {
    pub(crate) fn reach(&mut self, probe: &'static str) {
        self.reached.push(probe);
    }

    pub(crate) fn reach_if(&mut self, is_reached: bool, probe: &'static str) {
        self.reached.extend(is_reached.then_some(probe));
    }

    pub(crate) fn log_effect(&mut self, effect: fmt::Arguments<'_>) {
        if let Some(effects) = &mut self.effects {
            effects.push(effect.to_string());
        }
    }
}

/// Returns the state after `step`. A failed assertion of the production code is a violation.
pub(crate) fn successor<M: Machine>(state: &M, step: M::Step, notes: &mut Notes) -> Result<M, Halt> {
    notes.reached.clear();
    let mut next = state.clone();
    match catch_unwind(AssertUnwindSafe(|| next.apply(step, notes))) {
        Ok(result) => result.map(|()| next),
        Err(panic) => {
            let text = panic.downcast_ref::<String>().map(String::as_str);
            let text = text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("no message");
            Err(Halt::Violation(format!("ASSERTION: {}", text.replace('\n', " "))))
        }
    }
}
