//! Why a partition waits for an operator, as the metadata stores it.
//!
//! A new leader finds the same cause as soon as the source responds. Until then it can only repeat what its predecessor found.

use std::fmt;

use ottla_client::link::State;
use ottla_core::types::Offset;

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Stop {
    pub(super) state: State,
    /// The log end offset. A log with another one has continued since.
    pub(super) end: Offset,
    pub(super) why: String,
}

impl Stop {
    pub(super) fn parse(stored: &str) -> Option<Stop> {
        let mut fields = stored.splitn(3, ' ');
        let (number, end) = (fields.next()?.parse::<i8>().ok()?, Offset(fields.next()?.parse().ok()?));
        let states = [State::Overtaken, State::Diverged, State::Recreated];
        let state = states.into_iter().find(|state| *state as i8 == number)?;
        Some(Stop { state, end, why: fields.next()?.into() })
    }
}

impl fmt::Display for Stop {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} {:.1000}", self.state as i8, self.end, self.why)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stop_keeps_its_stored_form() {
        let stop = Stop { state: State::Overtaken, end: Offset(7), why: "some words".into() };
        assert_eq!(stop.to_string(), "3 7 some words");
        assert_eq!(["3 7 some words", "99 7 later"].map(Stop::parse), [Some(stop), None]);
    }
}
