//! The differential test finds injected differences, and survives bad input.
#![allow(clippy::disallowed_methods)]

mod bad_input;
mod planted;
